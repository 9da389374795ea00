"""Rules in the fabric that drop some of the packets of a network."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError, MachineError, Timeout
from fenceline.core.wait import poll_until
from fenceline.faults.boot import has_kernel
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.network.bridge_rule import BridgeRule
from fenceline.faults.network.sampling_error import min_sample_size, tolerance_percent
from fenceline.guest.ping import BACK_TO_BACK, parse_ping, ping_command
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import address

_MIN_PACKETS = 60  # the smallest sample from which a loss rate is measured
_COUNT_TIMEOUT_S = 20.0  # the longest time for counting packets
_LISTEN_S = 2.0  # after this time, extra traffic is generated if there is too little
_ARP_TIMEOUT_S = 0.5


def running_in(cluster: ClusterHandle, network: str) -> list[str]:
    """Return the running machines that are connected to a network."""
    return [node for node in cluster.topology.nodes_in(network) if has_kernel(cluster, node)]


@dataclass(frozen=True)
class SwitchRules(BridgeRule):
    """Base class of effects that are a ``table`` of rules in the fabric."""

    table: str
    _subject: ClassVar[str]  # for messages, with the fields as placeholders

    @property
    def _table(self) -> str:
        return self.table

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError(f"{self._subject.format(**vars(self))} is still there")
        return {"rule": "gone"}


@dataclass(frozen=True)
class DroppedPackets(SwitchRules):
    """See ``PacketFilter.packets``."""

    network: str
    packets: Packets
    percent: float
    _subject = "the drop rule on {network}"

    def inject(self, cluster: ClusterHandle) -> None:
        topology, fabric = cluster.topology, cluster.fabric
        if self.network not in topology.networks:
            raise FaultError(f"no network {self.network!r}; there are {', '.join(topology.networks)}")
        interfaces = [(node, self.network) for node in topology.nodes_in(self.network)]
        # The probes must lose as many packets as any client's. A total loss in one direction already stops them all.
        hits_probes = topology.networks[self.network].role == "service" and self.percent < 100
        fabric.drop_packets(self._table, [Drop(self.packets, interfaces, hits_probes)], self.percent)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if self.packets.protocol == "arp":
            self._generate_arp_traffic(cluster)
        total = dropped = 0

        def is_enough() -> bool:
            nonlocal total, dropped
            total, dropped = cluster.fabric.drop_counts(self._table)
            return total >= self._min_packets

        with contextlib.suppress(Timeout):
            poll_until(cluster.clock, is_enough, _LISTEN_S, "packets")
        projected_total = total * _COUNT_TIMEOUT_S / _LISTEN_S
        if projected_total < self._min_packets and not self.packets.protocol:  # pings match none of the protocols
            self._make_traffic(cluster)
        poll_until(
            cluster.clock,
            is_enough,
            _COUNT_TIMEOUT_S - _LISTEN_S,
            "packets",
            lambda text, took: FaultError(
                f"not confirmed: only {total} packets on {self.network} in {_COUNT_TIMEOUT_S:g} s, {dropped} dropped"
            ),
        )
        measured_percent = 100 * dropped / total
        if abs(measured_percent - self.percent) > tolerance_percent(self.percent, total) + 0.5:
            raise FaultError(
                f"not confirmed: {measured_percent:.1f} % of {total} packets dropped, {self.percent:g} % wanted"
            )
        return {"packets": total, "dropped": dropped, "percent": round(measured_percent, 2)}

    @property
    def _min_packets(self) -> int:
        """The number of packets needed to measure the loss rate and distinguish it from zero."""
        if self.percent == 100:
            return 5  # senders soon give up if all their packets are dropped
        return max(_MIN_PACKETS, min_sample_size(self.percent))

    def _make_traffic(self, cluster: ClusterHandle) -> None:
        """Generate traffic with ping. A management network is almost idle between two monitor operations."""
        running = running_in(cluster, self.network)
        if len(running) > 1:
            command = ping_command(
                str(address(cluster.topology, running[1], self.network)), self._min_packets, BACK_TO_BACK
            )
            with contextlib.suppress(MachineError):  # the existing traffic is still counted
                cluster.session(running[0]).run(command, within=_COUNT_TIMEOUT_S, check=False)

    def _generate_arp_traffic(self, cluster: ClusterHandle) -> None:
        # Nodes with a warm ARP cache rarely send ARP, so make them answer our requests.
        for node in cluster.topology.nodes:
            if self.network in cluster.topology.networks_of(node):
                try:
                    has_answered = cluster.fabric.answers_arp(node, self.network, _ARP_TIMEOUT_S)
                except FencelineError as error:
                    raise FaultError(f"not confirmed: {error.message}") from error
                if has_answered and self.percent == 100:
                    raise FaultError(f"not confirmed: {node} still answers ARP on {self.network}")


@dataclass(frozen=True)
class LargePackets(SwitchRules):
    """See ``PacketFilter.large_packets``."""

    network: str
    size: int
    _subject = "the rule on {network}"

    def inject(self, cluster: ClusterHandle) -> None:
        if self.network not in cluster.topology.networks:
            raise FaultError(f"no network {self.network!r}; there are {', '.join(cluster.topology.networks)}")
        interfaces = [(node, self.network) for node in cluster.topology.nodes_in(self.network)]
        cluster.fabric.drop_packets(self._table, [Drop(Packets(longer_than=self.size), interfaces)])

    def _pings(self, cluster: ClusterHandle) -> tuple[str, int, int]:
        """Send small and large pings. Return a description, and the number of replies to each size."""
        running = running_in(cluster, self.network)
        if len(running) < 2:
            raise FaultError(f"not confirmed: no other machine is running on {self.network} to ping")
        source, destination = running[:2]
        replies = []
        # The payloads are ping's default, and one that makes the packet 72 bytes too large (the ICMP and IP headers
        # take 28 bytes). "-M do" forbids fragmentation.
        for size in (56, self.size - 28 + 72):
            command = [
                *ping_command(str(address(cluster.topology, destination, self.network)), 5, 0.2),
                "-M",
                "do",
                "-s",
                str(size),
            ]
            try:
                replies.append(parse_ping(cluster.session(source).run(command, within=30, check=False).out).received)
            except ValueError as error:
                raise FaultError(f"not confirmed: {error}") from error
        return f"{source} pinged {destination}", replies[0], replies[1]

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        description, small, big = self._pings(cluster)
        if not small or big:
            raise FaultError(f"not confirmed: {description}: of 5 small packets {small} came back, of 5 big ones {big}")
        return {"pings": description, "small": f"{small} of 5", "big": f"{big} of 5"}


@dataclass(frozen=True)
class Replication(SwitchRules):
    """See ``PacketFilter.replication``."""

    resource: str
    network: str
    port: int
    _subject = "the rule that cuts the link of {resource}"

    def inject(self, cluster: ClusterHandle) -> None:
        interfaces, port = [(node, self.network) for node in cluster.topology.cluster_nodes], self.port
        # Drop the packets both to and from the replication port.
        cluster.fabric.drop_packets(
            self._table, [Drop(Packets("tcp", ((port, port),), sender), interfaces) for sender in (False, True)]
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if not (dropped := cluster.fabric.drop_counts(self._table)[1]):
            raise FaultError(f"not confirmed: no packet of {self.resource} was dropped")
        return {"dropped": dropped}
