"""Firewall rules inside a guest (nftables), as an administrator or an update might add them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.network.bridge_rule import table_of
from fenceline.faults.node import GuestFault
from fenceline.faults.parameters import Choice, Networks, Nodes, Service
from fenceline.faults.step_text import StepText
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import parse_nft_counters
from fenceline.model import common_impacts
from fenceline.model.addressing import address, device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, firewalls", "inside the guest, with nftables", "the rules are deleted; a reboot does the same")

_HOOKS = {"in": "input", "out": "output"}
_CONNECT_TIMEOUT_S = 2.0  # timeout of the connection attempt to the blocked port


@dataclass(frozen=True)
class _FirewallFault(GuestFault):
    """Base class of faults that add an nftables table in the guest. Each rule counts the packets that it blocks."""

    # Debian's User-Mode Linux kernel can only filter bridges. With this requirement, a scenario that needs such a fault
    # is refused before it starts.
    needs: ClassVar[tuple[str, ...]] = ("guest module nft_reject_ipv4",)

    @property
    def _table(self) -> str:
        return table_of(self, "firewall")

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the rules {self._table}", self.node)})

    def incompatibility(self, topology: Topology) -> str | None:
        ipv6 = [name for name in getattr(self, "networks", topology.networks) if topology.networks[name].subnet6]
        return f"its rules are for IPv4, and the network {ipv6[0]!r} has IPv6" if ipv6 else None

    def _add_rules(self, cluster: ClusterHandle, hook: str, rules: dict[str, str], verdict: str) -> None:
        """Add the table. ``rules`` maps counter names to matches, and ``verdict`` is "drop" or "reject"."""
        lines = [
            f"table ip {self._table} {{",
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
        return parse_nft_counters(self._run(cluster, f"nft -j list counters table ip {self._table}"))

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"! nft list table ip {self._table} >/dev/null 2>&1 || nft delete table ip {self._table}"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._table in self._run(cluster, "nft list tables ip").split():
            raise FaultError(f"the rules in the firewall of {self.node} are still there")
        return {"rules": "gone"}


@fault
@dataclass(frozen=True)
class Firewall(_FirewallFault):
    """Makes the firewall of ``node`` block traffic from or to ``peers`` in ``networks``. The link stays up, and ARP and
    SSH still pass.
    """

    networks: Annotated[Networks, "networks of the node"]
    peers: Annotated[Nodes, "the other machines (* for all, including clients)"] = ("*",)
    way: Annotated[str, Choice(("in", "out")), "direction of the blocked traffic"] = "in"
    answer: Annotated[str, Choice(("drop", "reject")), "reject notifies the sender, drop does not"] = "drop"
    name: ClassVar[str] = "firewall"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-nets}",
        "node={active} networks={heartbeat-nets} way=out",
        "node={active} networks={heartbeat-nets} peers={standby}",
        "node={active} networks={service-net}",
        "node={active} networks={storage-net}",
        "node={active} networks={management-net}",
    )
    # Chaos does not block clients from the service: the link is up and the service runs, so most clusters cannot detect
    # it.
    chaos_samples: ClassVar[tuple[str, ...]] = (samples[0], samples[1], samples[4])
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what comes from the <networks>"),
        StepText("the firewall of <node> rejects what comes from the <networks>", answer="reject"),
        StepText("the firewall of <node> drops what goes to the <networks>", way="out"),
        StepText("the firewall of <node> drops what comes from <peers> on the <networks>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the firewall of <node> is open again"),)

    def _peers_in(self, topology: Topology, network: str) -> list[str]:
        return [
            node
            for node in topology.nodes_in(network)
            if node != self.node and ("*" in self.peers or node in self.peers)
        ]

    def impact(self, topology: Topology) -> Impact:
        connected = topology.networks_of(self.node) if self.node in topology.nodes else ()
        networks = [network for network in self.networks if network in connected]
        links = frozenset(
            (network, other, self.node) if self.way == "in" else (network, self.node, other)
            for network in networks
            for other in self._peers_in(topology, network)
        )
        impact = common_impacts.links_lost(topology, links)
        if "*" in self.peers and networks:
            return impact | common_impacts.external_access_lost(topology, self.node, networks)
        return impact

    def inject(self, cluster: ClusterHandle) -> None:
        topology, rules = cluster.topology, {}
        for number, network in enumerate(self.networks):
            others = self._peers_in(topology, network)
            if not others:
                raise FaultError(f"none of {', '.join(self.peers)} shares {network} with {self.node}")
            interface_key, address_key = ("iifname", "saddr") if self.way == "in" else ("oifname", "daddr")
            match = f'{interface_key} "{device(topology, self.node, network)}"'
            if "*" not in self.peers:
                addresses = ", ".join(str(address(topology, other, network)) for other in others)
                match += f" ip {address_key} {{ {addresses} }}"
            rules[f"shut{number}"] = match
        self._add_rules(cluster, _HOOKS[self.way], rules, self.answer)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for network in self.networks:
            peer = next(
                (other for other in self._peers_in(cluster.topology, network) if cluster.is_running(other)), None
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


@fault
@dataclass(frozen=True)
class PortBlocked(_FirewallFault):
    """Makes the firewall of ``node`` drop or reject traffic from other machines to the port of ``service``. Local
    connections, including the cluster's monitor operations, still work.
    """

    service: Annotated[Service, "the service whose port is blocked"]
    answer: Annotated[str, Choice(("drop", "reject")), "reject notifies the sender, drop does not"] = "drop"
    name: ClassVar[str] = "port-shut"
    samples: ClassVar[tuple[str, ...]] = ("node={active} service={service}", "node={standby} service={service}")
    # Excluded from chaos: a cluster monitors its services locally, so it cannot detect this fault.
    chaos_samples: ClassVar[tuple[str, ...]] = ()
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what is sent to the port of <service>"),
        StepText("the firewall of <node> rejects what is sent to the port of <service>", answer="reject"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> lets the port of <service> through again"),
    )

    def impact(self, topology: Topology) -> Impact:
        return Impact(ineligible_for=frozenset({(self.service, self.node)}))

    def _port(self, cluster: ClusterHandle) -> int:
        return cast(int, cluster.topology.services[self.service].port)

    def inject(self, cluster: ClusterHandle) -> None:
        match = f'iifname != "lo" meta l4proto {{ tcp, udp }} th dport {self._port(cluster)}'
        self._add_rules(cluster, "input", {"shut": match}, self.answer)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        topology = cluster.topology
        network = topology.networks_with("service")[0]
        source = next(
            (
                node
                for node in topology.nodes
                if node != self.node and network in topology.networks_of(node) and cluster.is_running(node)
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
