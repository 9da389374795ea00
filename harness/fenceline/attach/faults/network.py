"""Live network faults. They are firewall rules and queueing disciplines on the members, which a reboot removes."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Collection, Iterator
from dataclasses import replace
from typing import Any, Literal, cast

from fenceline.attach.faults.base import LiveCluster, LiveFault, live
from fenceline.attach.firewall import Rule
from fenceline.attach.settings import FILE, AttachSettings
from fenceline.core.errors import FaultError, FencelineError, MachineError
from fenceline.faults.background import start_worker, stop_worker
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.network import cables, firewall, flap, netem, partition, traffic
from fenceline.faults.network.sampling_error import min_sample_size
from fenceline.faults.node import is_up_after_boot, lost_power_since, prepare_for_heal
from fenceline.faults.storage import drbd
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.model.topology import Topology

_DIRECTIONS: tuple[Literal["in", "out"], ...] = ("in", "out")
_COUNT_TIMEOUT_S = 10.0
_MAX_PINGS, _PING_INTERVAL_S = 1000, 0.01


def dedicated_devices(settings: AttachSettings, node: str, networks: Collection[str]) -> list[str]:
    """Return the interfaces of ``node`` that carry some of ``networks``, and no other network."""
    interfaces = settings.nodes[node].networks
    used_by_others = {interface.device for name, interface in interfaces.items() if name not in networks}
    return sorted({interface.device for interface in interfaces.values()} - used_by_others)


def rules_for(settings: AttachSettings, node: str, networks: Collection[str], template: Rule) -> list[Rule]:
    """Return ``template`` for the traffic of ``networks`` on ``node``: whole interfaces, or a part of a shared one."""
    whole = dedicated_devices(settings, node, networks)
    return [replace(template, device=device) for device in whole] + [
        rule
        for network, interface in settings.nodes[node].networks.items()
        if network in networks and interface.device not in whole
        for selector in settings.traffic.get(network, ())
        for rule in replace(template, device=interface.device).narrowed(selector)
    ]


def _address(settings: AttachSettings, node: str, network: str) -> str | None:
    interface = settings.nodes[node].networks.get(network) if node in settings.nodes else None
    return str(interface.address) if interface else None


class _Drops(LiveFault):
    """A fault that drops packets. It lasts until it is healed, or until all nodes that have its rules have rebooted."""

    procedure = "drop packets with firewall rules, except SSH"
    _ping_options: tuple[str, ...] = ()

    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        """Return the rules for ``node``, one of ``holders``."""
        raise NotImplementedError

    def holders(self, topology: Topology) -> tuple[str, ...]:
        """Return the nodes that get rules."""
        return topology.cluster_nodes

    def probed_links(self, cluster: LiveCluster) -> Iterator[tuple[str, str, str]]:
        """Yield (network, sender, receiver) for the links on which pings must be lost."""
        return iter(())

    @property
    def _loss_percent(self) -> float:
        return getattr(self, "percent", 100.0)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(guest_claim(f"the rules {self.key}", node) for node in self.holders(topology))

    def refusal(self, cluster: LiveCluster) -> str | None:
        for node in self.holders(cluster.topology):
            if node not in cluster.nodes:
                return f"{node} is not a member"
            if not self.rules(cluster, node):
                return f"{FILE} does not say which interface or traffic of {node} that is"
        return None

    def describe(self, cluster: LiveCluster) -> str:
        holders = self.holders(cluster.topology)
        subjects = dict.fromkeys(_subject(rule) for rule in self.rules(cluster, holders[0]))
        return (
            f"{', '.join(holders)}: drop packets with {cluster.settings.firewall} ({', '.join(subjects)}), except SSH"
        )

    def apply(self, cluster: LiveCluster) -> None:
        for node in filter(cluster.is_running, self.holders(cluster.topology)):
            cluster.nodes[node].add_rules(self.key, self.rules(cluster, node))

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        holders = self.holders(cluster.topology)
        try:
            pings = self._confirm_lost_pings(cluster)
            dropped: list[int] = []

            def has_dropped() -> bool:
                dropped[:] = [
                    cluster.nodes[node].dropped_packets(self.key) for node in filter(cluster.is_running, holders)
                ]
                return any(dropped)

            cluster.poll(has_dropped, _COUNT_TIMEOUT_S, "the rules to drop a packet", FaultError)
        except FencelineError:
            cluster.log.complete_events()
            if fenced := [node for node in cluster.nodes if lost_power_since(cluster, node, since_ns)]:
                return {"fenced_for_it": fenced}
            raise
        return {"dropped": sum(dropped)} | ({"pings": pings} if pings else {})

    def _confirm_lost_pings(self, cluster: LiveCluster) -> str:
        """Ping across the first link that the rules cover completely, and return the result, or "" if there is none."""
        count = 2 if self._loss_percent == 100 else min(_MAX_PINGS, min_sample_size(self._loss_percent))
        for network, sender, receiver in self.probed_links(cluster):
            address = _address(cluster.settings, receiver, network)
            if address and cluster.is_running(sender) and cluster.is_running(receiver):
                # The cluster reacts meanwhile, so do not wait as long as ping would.
                command = ["timeout", "-s", "INT", f"{count * _PING_INTERVAL_S + 0.5:g}"]
                command += [*ping_command(address, count, _PING_INTERVAL_S), *self._ping_options]
                with contextlib.suppress(ValueError):  # ping is not installed
                    ping = parse_ping(cluster.session(sender).run(command, check=False).out)
                    if ping.received > (0 if self._loss_percent == 100 else ping.sent - 1):
                        raise FaultError(f"not confirmed: {receiver} still answers {sender} on {network}: {ping}")
                    return f"{ping.received} of {ping.sent} answered"
        return ""

    def heal(self, cluster: Any) -> None:
        for node in self.holders(cluster.topology):
            if cluster.nodes[node].watch.is_up:
                with contextlib.suppress(MachineError):  # it is being fenced; ``confirm_healed`` checks the result
                    cluster.nodes[node].remove_rules(self.key)

    def confirm_healed(self, cluster: Any) -> dict[str, Any]:
        cluster.log.complete_events()
        for node in self.holders(cluster.topology):
            if cluster.nodes[node].watch.is_up and cluster.nodes[node].has_rules(self.key):
                raise FaultError(f"the rules are still in the firewall of {node}")
        return {"rules": "gone"}


def _subject(rule: Rule) -> str:
    protocol = f"{rule.protocol}/{rule.ports}" if rule.ports else rule.protocol and f"protocol {rule.protocol}"
    return " ".join(filter(None, (rule.device or "every interface", protocol, rule.local, rule.peer)))


def _has_dedicated_device(cluster: LiveCluster, node: str, network: str, networks: Collection[str]) -> bool:
    interface = cluster.settings.nodes[node].networks.get(network) if node in cluster.nodes else None
    return interface is not None and interface.device in dedicated_devices(cluster.settings, node, networks)


class _OnOneNode(_Drops):
    node: str
    networks: tuple[str, ...]

    def holders(self, topology: Topology) -> tuple[str, ...]:
        return (self.node,)

    def probed_links(self, cluster: LiveCluster) -> Iterator[tuple[str, str, str]]:
        peers = getattr(self, "peers", ("*",))
        for network in self.networks:
            if _has_dedicated_device(cluster, self.node, network, self.networks):
                others = (other for other in cluster.nodes if other != self.node and {"*", other} & set(peers))
                yield from ((network, other, self.node) for other in others)


@live
class NetworkCut(_OnOneNode, cables.NetworkCut):
    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        return [rule for way in _DIRECTIONS for rule in rules_for(cluster.settings, node, self.networks, Rule(way))]

    def apply(self, cluster: LiveCluster) -> None:
        devices = dedicated_devices(cluster.settings, self.node, self.networks)
        cluster.nodes[self.node].add_rules(self.key, self.rules(cluster, self.node), self.networks, devices)


@live
class LinkFlap(NetworkCut, flap.LinkFlap):
    procedure = "add and remove firewall rules in turn"

    def apply(self, cluster: LiveCluster) -> None:
        phases = flap.Phases(self.down, self.up)

        def switch_rules() -> float:
            with contextlib.suppress(FencelineError):  # it is being fenced, or is booting
                NetworkCut.apply(self, cluster) if phases.next() else NetworkCut.heal(self, cluster)
            return phases.remaining_s(cluster.clock.now())

        start_worker(cluster, self, switch_rules, 0.0)

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        def has_dropped() -> bool:
            with contextlib.suppress(FencelineError):  # the rules are there only while the link is down
                return bool(cluster.nodes[self.node].dropped_packets(self.key))
            return lost_power_since(cluster, self.node, since_ns)

        cluster.poll(has_dropped, self.down + self.up + _COUNT_TIMEOUT_S, "the rules to drop a packet", FaultError)
        return {"rules": "drop packets"}

    def heal(self, cluster: Any) -> None:
        try:
            stop_worker(cluster, self)
        finally:
            super().heal(cluster)


@live
class CutOneByOne(LiveFault, cables.CutOneByOne):
    procedure = "drop packets with firewall rules on one node after the other, except SSH"

    def _cuts(self) -> list[Any]:
        return [NetworkCut(node, self.networks) for node in self.nodes]

    def refusal(self, cluster: LiveCluster) -> str | None:
        return next(filter(None, (cut.refusal(cluster) for cut in self._cuts())), None)

    def apply(self, cluster: LiveCluster) -> None:
        self._one_by_one(cluster, self._cuts(), lambda cut: cut.inject(cluster))

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        return {cut.node: cut.confirm(cluster, since_ns) for cut in self._cuts()}

    def heal(self, cluster: Any) -> None:
        self._one_by_one(cluster, self._cuts()[::-1], lambda cut: cut.heal(cluster))

    def confirm_healed(self, cluster: Any) -> dict[str, Any]:
        return {cut.node: cut.confirm_healed(cluster) for cut in self._cuts()}


@live
class Firewall(_OnOneNode, firewall.Firewall):
    def incompatibility(self, topology: Topology) -> None:
        return None

    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        template, settings = Rule(cast(Any, self.way), rejects=self.answer == "reject"), cluster.settings
        if "*" in self.peers:
            return rules_for(settings, node, self.networks, template)
        peers = filter(None, (_address(settings, peer, network) for peer in self.peers for network in self.networks))
        return [
            rule for peer in peers for rule in rules_for(settings, node, self.networks, replace(template, peer=peer))
        ]


@live
class PortBlocked(_Drops, firewall.PortBlocked):
    def holders(self, topology: Topology) -> tuple[str, ...]:
        return (self.node,)

    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        port = cluster.topology.services[self.service].port
        return [Rule("in", protocol="tcp", ports=str(port), rejects=self.answer == "reject")] if port else []


class _LostLinks(_Drops):
    """A complete loss has rules at both ends of each link, so that it outlasts the reboot of one."""

    networks: tuple[str, ...]

    def _ends(self, topology: Topology) -> Iterator[tuple[str, Literal["in", "out"], str]]:
        for sender, receiver in sorted(cast(Any, self).links(topology)):
            yield receiver, "in", sender
            if self._loss_percent == 100:
                yield sender, "out", receiver

    def holders(self, topology: Topology) -> tuple[str, ...]:
        return tuple(dict.fromkeys(node for node, _, _ in self._ends(topology)))

    def refusal(self, cluster: LiveCluster) -> str | None:
        return cast(Any, self).incompatibility(cluster.topology) or super().refusal(cluster)

    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        settings = cluster.settings
        templates = dict.fromkeys(
            Rule(direction, peer=address, percent=self._loss_percent)
            for holder, direction, peer in self._ends(cluster.topology)
            for network in self.networks
            if holder == node and (address := _address(settings, peer, network))
        )
        return [rule for template in templates for rule in rules_for(settings, node, self.networks, template)]

    def probed_links(self, cluster: LiveCluster) -> Iterator[tuple[str, str, str]]:
        for sender, receiver in sorted(cast(Any, self).links(cluster.topology)):
            whole = (
                network for network in self.networks if _has_dedicated_device(cluster, receiver, network, self.networks)
            )
            yield from ((network, sender, receiver) for network in whole)


@live
class Partition(_LostLinks, partition.Partition):
    pass


@live
class OneWay(_LostLinks, partition.OneWay):
    pass


@live
class LinkLoss(_LostLinks, partition.LinkLoss):
    pass


@live
class PartitionBridge(_LostLinks, partition.PartitionBridge):
    pass


@live
class PartitionRing(_LostLinks, partition.PartitionRing):
    pass


class _OnEveryMember(_Drops):
    network: str

    def probed_links(self, cluster: LiveCluster) -> Iterator[tuple[str, str, str]]:
        first, *others = cluster.nodes
        whole = (other for other in others if _has_dedicated_device(cluster, other, self.network, [self.network]))
        return ((self.network, first, other) for other in whole)


@live
class PacketDrop(_OnEveryMember, cables.PacketDrop):
    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        return rules_for(cluster.settings, node, [self.network], Rule("in", percent=self.percent))


@live
class PacketSizeDrop(_OnEveryMember, traffic.PacketSizeDrop):
    _ping_options = ("-s", "1420")  # larger than every ``size``, and not fragmented

    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        return rules_for(cluster.settings, node, [self.network], Rule("in", longer_than=self.size))


@live
class PacketKindDrop(_Drops, traffic.PacketKindDrop):
    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        packets, interface = (
            self._packet_filter(cluster.topology),
            cluster.settings.nodes[node].networks.get(self.network),
        )
        if interface is None or packets.protocol == "arp":
            return []
        selectors = [f"{packets.protocol}/{first}-{last}" for first, last in packets.ports] or [packets.protocol]
        template = Rule("in", interface.device, percent=self.percent)
        return [rule for selector in selectors for rule in template.narrowed(selector)]


@live
class DrbdLinkCut(_Drops, drbd.DrbdLinkCut):
    def rules(self, cluster: LiveCluster, node: str) -> list[Rule]:
        selectors = cluster.settings.traffic.get(f"drbd-{self.resource}", ())
        return [rule for way in _DIRECTIONS for selector in selectors for rule in Rule(way).narrowed(selector)]

    def confirm(self, cluster: Any, since_ns: int) -> dict[str, Any]:
        return drbd.DrbdLinkCut.confirm(self, cluster, since_ns)

    def _dropped_packets(self, cluster: Any) -> int:
        return sum(cluster.nodes[node].dropped_packets(self.key) for node in filter(cluster.is_running, cluster.nodes))


class _Netem(LiveFault):
    """netem on the packets that the node sends. It affects the whole interface."""

    procedure = "add the queueing discipline netem to its interface"
    node: str
    network: str

    def _device(self, cluster: LiveCluster) -> str:
        return shlex.quote(cluster.settings.nodes[self.node].networks[self.network].device)

    def _is_shaped(self, cluster: object) -> bool:
        return False  # the registered fault asks whether its switch port is

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the queue in {self.network}", self.node)})

    def refusal(self, cluster: LiveCluster) -> str | None:
        is_management = cluster.topology.networks[self.network].role == "management"
        if is_management or not _has_dedicated_device(cluster, self.node, self.network, [self.network]):
            return f"the network {self.network} has no interface of its own on {self.node}, apart from SSH"
        return None

    def held_scripts(self, cluster: LiveCluster) -> dict[str, str]:
        device = self._device(cluster)
        return {self.node: f"! tc qdisc show dev {device} root | grep -q ' fe:' || tc qdisc del dev {device} root"}

    def apply(self, cluster: LiveCluster) -> None:
        # The handle marks it as ours. This fails if the administrator has set a queueing discipline.
        shaping = shlex.join(cast(Any, self)._shaping().tc)
        cluster.session(self.node).run(f"tc qdisc add dev {self._device(cluster)} root handle fe: {shaping}")

    def heal(self, cluster: Any) -> None:
        if prepare_for_heal(cluster, self.node):
            cluster.nodes[self.node].agent.undo(self.key)

    def confirm_healed(self, cluster: Any) -> dict[str, Any]:
        command = f"tc qdisc show dev {self._device(cluster)}"
        if is_up_after_boot(cluster, self.node) and "netem" in cluster.session(self.node).run(command).out:
            raise FaultError(f"netem is still on {self._device(cluster)} of {self.node}")
        return {"netem": "gone"}


for _fault in (
    netem.PacketDelay,
    netem.PacketDuplicate,
    netem.PacketReorder,
    netem.PacketCorrupt,
    netem.PacketLossBursts,
    netem.PacketHold,
):
    live(type(_fault.__name__, (_Netem, _fault), {}))
