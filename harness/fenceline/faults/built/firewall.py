"""nftables rules in our guests. Each rule counts the packets that it blocks."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, cast

from fenceline.core.errors import FaultError
from fenceline.faults.boot import has_kernel
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.network.firewall import peers_in
from fenceline.faults.node import GuestFault
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import parse_nft_counters
from fenceline.model.addressing import address, device

_CONNECT_TIMEOUT_S = 2.0  # timeout of the connection attempt to the blocked port


@dataclass(frozen=True)
class _GuestRules(GuestFault):
    table: str

    def _add_rules(self, cluster: ClusterHandle, hook: str, rules: dict[str, str], rejects: bool) -> None:
        """Add the table. ``rules`` maps counter names to matches."""
        verdict = "reject" if rejects else "drop"
        lines = [
            f"table ip {self.table} {{",
            *(f"counter {name} {{ }}" for name in rules),
            f"chain {hook} {{",
            f"type filter hook {hook} priority -10;",
            # Keep SSH open, because healing needs it.
            "tcp dport 22 accept",
            "tcp sport 22 accept",
            *(f"{match} counter name {name} {verdict}" for name, match in rules.items()),
            "}",
            "}",
            "",
        ]
        cluster.session(self.node).run(["nft", "-f", "-"], within=20, text="\n".join(lines))

    def _blocked_counts(self, cluster: ClusterHandle) -> dict[str, int]:
        """Return the number of packets that each rule has blocked."""
        return parse_nft_counters(self._run(cluster, f"nft -j list counters table ip {self.table}"))

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"! nft list table ip {self.table} >/dev/null 2>&1 || nft delete table ip {self.table}"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self.table in self._run(cluster, "nft list tables ip").split():
            raise FaultError(f"the rules in the firewall of {self.node} are still there")
        return {"rules": "gone"}


@dataclass(frozen=True)
class BlockedPeers(_GuestRules):
    """See ``PacketFilter.firewall``."""

    networks: Sequence[str]
    peers: Sequence[str]
    is_inbound: bool
    rejects: bool

    def inject(self, cluster: ClusterHandle) -> None:
        topology, rules = cluster.topology, {}
        for number, network in enumerate(self.networks):
            others = peers_in(topology, network, self.node, self.peers)
            if not others:
                raise FaultError(f"none of {', '.join(self.peers)} shares {network} with {self.node}")
            interface_key, address_key = ("iifname", "saddr") if self.is_inbound else ("oifname", "daddr")
            match = f'{interface_key} "{device(topology, self.node, network)}"'
            if "*" not in self.peers:
                addresses = ", ".join(str(address(topology, other, network)) for other in others)
                match += f" ip {address_key} {{ {addresses} }}"
            rules[f"shut{number}"] = match
        self._add_rules(cluster, "input" if self.is_inbound else "output", rules, self.rejects)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for network in self.networks:
            peer = next(
                (
                    other
                    for other in peers_in(cluster.topology, network, self.node, self.peers)
                    if has_kernel(cluster, other)
                ),
                None,
            )
            if peer is None:
                raise FaultError(f"not confirmed: no peer is running on {network} for {self.node} to ping")
            command = ping_command(str(address(cluster.topology, peer, network)), 3, 0.2)
            try:
                replies = parse_ping(cluster.session(self.node).run(command, within=30, check=False).out).received
            except ValueError as error:
                raise FaultError(f"not confirmed: {error}") from error
            if replies:
                raise FaultError(f"not confirmed: {peer} still answers {self.node} on {network}")
        # A ping can fail for other reasons, so check the counters too.
        blocked = self._blocked_counts(cluster)
        if len(blocked) < len(self.networks) or not all(blocked.values()):
            raise FaultError(
                f"not confirmed: the firewall of {self.node} has blocked no packets on at least one of "
                f"{', '.join(self.networks)}"
            )
        return {"kept_out": sum(blocked.values()), "pings": "no answer"}


@dataclass(frozen=True)
class BlockedPort(_GuestRules):
    """See ``PacketFilter.port``."""

    service: str
    rejects: bool

    def _port(self, cluster: ClusterHandle) -> int:
        return cast(int, cluster.topology.services[self.service].port)

    def inject(self, cluster: ClusterHandle) -> None:
        match = f'iifname != "lo" meta l4proto {{ tcp, udp }} th dport {self._port(cluster)}'
        self._add_rules(cluster, "input", {"shut": match}, self.rejects)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        topology = cluster.topology
        network = topology.networks_with("service")[0]
        source = next(
            (
                node
                for node in topology.nodes
                if node != self.node and network in topology.networks_of(node) and has_kernel(cluster, node)
            ),
            None,
        )
        # make a connection attempt, because clients connect only to the node that runs the service
        if source is not None:
            destination = f"/dev/tcp/{address(topology, self.node, network)}/{self._port(cluster)}"
            cluster.session(source).run(
                ["timeout", f"{_CONNECT_TIMEOUT_S:g}", "bash", "-c", f": <{destination}"], within=20, check=False
            )
        blocked = sum(self._blocked_counts(cluster).values())
        if not blocked:
            raise FaultError(f"not confirmed: no packet was sent to the port of {self.service} on {self.node}")
        return {"kept_out": blocked}
