"""Firewall rules on the members, which a reboot removes."""

from __future__ import annotations

import contextlib
import itertools
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal

from fenceline.attach.backend.effect import NodeEffect, key_of
from fenceline.attach.firewall import Rule
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.settings import FILE, AttachSettings
from fenceline.core.errors import FaultError, FencelineError, MachineError
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.network.sampling_error import min_sample_size
from fenceline.faults.node import lost_power_since
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import Packets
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


def _subject(rule: Rule) -> str:
    protocol = f"{rule.protocol}/{rule.ports}" if rule.ports else rule.protocol and f"protocol {rule.protocol}"
    return " ".join(filter(None, (rule.device or "every interface", protocol, rule.local, rule.peer)))


@dataclass(frozen=True)
class NodeRules(NodeEffect):
    """The ``rules`` of each node, which drop ``percent`` % of the packets that they match.

    Pings with ``ping_options`` must be lost on ``probed_links``, which are (network, sender, receiver).
    """

    nodes: Mapping[str, AttachedMachine]
    key: str
    rules: Mapping[str, list[Rule]]
    probed_links: Sequence[tuple[str, str, str]] = ()
    percent: float = 100.0
    ping_options: Sequence[str] = ()

    def refusal(self) -> str | None:
        if unknown := [node for node, rules in self.rules.items() if not rules]:
            return f"{FILE} does not say which interface or traffic of {unknown[0]} that is"
        return None

    def describe(self, firewall: str) -> str:
        """Return what the program ``firewall`` would drop on which nodes."""
        subjects = dict.fromkeys(map(_subject, next(iter(self.rules.values()))))
        return f"{', '.join(self.rules)}: drop packets with {firewall} ({', '.join(subjects)}), except SSH"

    def inject(self, cluster: ClusterHandle) -> None:
        for node in filter(cluster.is_running, self.rules):
            self.nodes[node].add_rules(self.key, self.rules[node])

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        try:
            pings = self._confirm_lost_pings(cluster)
            dropped: list[int] = []

            def has_dropped() -> bool:
                dropped[:] = [
                    self.nodes[node].dropped_packets(self.key) for node in filter(cluster.is_running, self.rules)
                ]
                return any(dropped)

            cluster.poll(has_dropped, _COUNT_TIMEOUT_S, "the rules to drop a packet", FaultError)
        except FencelineError:
            cluster.log.complete_events()
            if fenced := [node for node in self.nodes if lost_power_since(cluster, node, since_ns)]:
                return {"fenced_for_it": fenced}
            raise
        return {"dropped": sum(dropped)} | ({"pings": pings} if pings else {})

    def _confirm_lost_pings(self, cluster: ClusterHandle) -> str:
        """Ping across the first link that the rules cover completely, and return the result, or "" if there is none."""
        count = 2 if self.percent == 100 else min(_MAX_PINGS, min_sample_size(self.percent))
        for network, sender, receiver in self.probed_links:
            address = str(self.nodes[receiver].settings.networks[network].address)
            if cluster.is_running(sender) and cluster.is_running(receiver):
                # The cluster reacts meanwhile, so do not wait as long as ping would.
                command = ["timeout", "-s", "INT", f"{count * _PING_INTERVAL_S + 0.5:g}"]
                command += [*ping_command(address, count, _PING_INTERVAL_S), *self.ping_options]
                with contextlib.suppress(ValueError):  # ping is not installed
                    ping = parse_ping(cluster.session(sender).run(command, check=False).out)
                    if ping.received > (0 if self.percent == 100 else ping.sent - 1):
                        raise FaultError(f"not confirmed: {receiver} still answers {sender} on {network}: {ping}")
                    return f"{ping.received} of {ping.sent} answered"
        return ""

    def heal(self, cluster: ClusterHandle) -> None:
        for node in self.rules:
            if self.nodes[node].watch.is_up:
                with contextlib.suppress(MachineError):  # it is being fenced; ``confirm_healed`` checks the result
                    self.nodes[node].remove_rules(self.key)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        cluster.log.complete_events()
        for node in self.rules:
            if self.nodes[node].watch.is_up and self.nodes[node].has_rules(self.key):
                raise FaultError(f"the rules are still in the firewall of {node}")
        return {"rules": "gone"}


@dataclass(frozen=True, kw_only=True)
class _Cables(NodeRules):
    node: str
    networks: Sequence[str]
    devices: Sequence[str]

    def inject(self, cluster: ClusterHandle) -> None:
        self.nodes[self.node].add_rules(self.key, self.rules[self.node], self.networks, self.devices)

    def switch(self, cluster: ClusterHandle, is_down: bool) -> None:
        with contextlib.suppress(FencelineError):  # it is being fenced, or is booting
            self.inject(cluster) if is_down else self.heal(cluster)

    def confirm_flapping(self, cluster: ClusterHandle, since_ns: int, down: float, up: float) -> dict[str, Any]:
        def has_dropped() -> bool:
            with contextlib.suppress(FencelineError):  # the rules are there only while the link is down
                return bool(self.nodes[self.node].dropped_packets(self.key))
            return lost_power_since(cluster, self.node, since_ns)

        cluster.poll(has_dropped, down + up + _COUNT_TIMEOUT_S, "the rules to drop a packet", FaultError)
        return {"rules": "drop packets"}


@dataclass(frozen=True)
class NodeFilter:
    """Implements ``PacketFilter``. The methods raise ``FaultError`` if a node that needs rules is not a member."""

    nodes: Mapping[str, AttachedMachine]
    settings: AttachSettings
    topology: Topology

    def _rules(self, node: str, networks: Sequence[str], templates: Iterable[Rule]) -> list[Rule]:
        if node not in self.nodes:
            raise FaultError(f"{node} is not a member")
        return [rule for each in dict.fromkeys(templates) for rule in rules_for(self.settings, node, networks, each)]

    def _addresses(self, node: str, networks: Sequence[str]) -> list[str]:
        interfaces = self.settings.nodes[node].networks if node in self.nodes else {}
        return [str(interfaces[network].address) for network in networks if network in interfaces]

    def _probed(self, networks: Sequence[str], links: Iterable[tuple[str, str]]) -> list[tuple[str, str, str]]:
        """Return those ``links`` on which rules for ``networks`` cover the receiver's whole interface."""
        return [
            (network, sender, receiver)
            for sender, receiver in links
            for network, interface in self.settings.nodes[receiver].networks.items()
            if sender != receiver and interface.device in dedicated_devices(self.settings, receiver, networks)
        ]

    def cables(self, table: str, node: str, networks: Sequence[str]) -> _Cables:
        rules = {node: self._rules(node, networks, map(Rule, _DIRECTIONS))}
        # The node pings, because another one would get no answer to its ARP request, and so never reach the rules.
        probed = self._probed(networks, ((node, other) for other in self.nodes))
        devices = dedicated_devices(self.settings, node, networks)
        return _Cables(self.nodes, key_of(table), rules, probed, node=node, networks=networks, devices=devices)

    def links(
        self, table: str, networks: Sequence[str], links: Collection[tuple[str, str]], percent: float = 100.0
    ) -> NodeRules:
        templates: dict[str, list[Rule]] = defaultdict(list)
        for sender, receiver in sorted(links):
            templates[receiver] += [Rule("in", peer=ip, percent=percent) for ip in self._addresses(sender, networks)]
            if percent == 100:  # at both ends, so that the loss outlasts the reboot of one
                templates[sender] += [Rule("out", peer=ip) for ip in self._addresses(receiver, networks)]
        rules = {node: self._rules(node, networks, templates[node]) for node in templates}
        return NodeRules(self.nodes, key_of(table), rules, self._probed(networks, sorted(links)), percent)

    lossy_link = links

    def _on_every_member(self, table: str, network: str, template: Rule, *ping_options: str) -> NodeRules:
        rules = {node: self._rules(node, [network], [template]) for node in self.nodes}
        first, *others = self.nodes
        probed = self._probed([network], ((first, other) for other in others))
        return NodeRules(self.nodes, key_of(table), rules, probed, template.percent, ping_options)

    def packets(self, table: str, network: str, packets: Packets, percent: float) -> NodeRules:
        if not packets.protocol:
            return self._on_every_member(table, network, Rule("in", percent=percent))
        selectors = [f"{packets.protocol}/{first}-{last}" for first, last in packets.ports] or [packets.protocol]
        rules: dict[str, list[Rule]] = {node: [] for node in self.nodes}
        for node, selector in itertools.product(self.nodes, selectors):
            if (interface := self.settings.nodes[node].networks.get(network)) and selector != "arp":
                rules[node] += Rule("in", interface.device, percent=percent).narrowed(selector)
        return NodeRules(self.nodes, key_of(table), rules)

    def large_packets(self, table: str, network: str, size: int) -> NodeRules:
        # The pings are larger than every ``size``, and not fragmented.
        return self._on_every_member(table, network, Rule("in", longer_than=size), "-s", "1420")

    def replication(self, table: str, resource: str, network: str, port: int) -> NodeRules:
        selectors = self.settings.traffic.get(f"drbd-{resource}", ())
        rules = [rule for way in _DIRECTIONS for selector in selectors for rule in Rule(way).narrowed(selector)]
        return NodeRules(self.nodes, key_of(table), dict.fromkeys(self.nodes, rules))

    def firewall(
        self, node: str, table: str, networks: Sequence[str], peers: Sequence[str], is_inbound: bool, rejects: bool
    ) -> NodeRules:
        addresses = [""] if "*" in peers else [ip for peer in peers for ip in self._addresses(peer, networks)]
        templates = (Rule("in" if is_inbound else "out", peer=ip, rejects=rejects) for ip in addresses)
        rules = {node: self._rules(node, networks, templates)}
        probed = self._probed(networks, ((other, node) for other in self.nodes if {"*", other} & set(peers)))
        return NodeRules(self.nodes, key_of(table), rules, probed)

    def port(self, node: str, table: str, service: str, rejects: bool) -> NodeRules:
        port = self.topology.services[service].port
        rules = [Rule("in", protocol="tcp", ports=str(port), rejects=rejects)] if port else []
        return NodeRules(self.nodes, key_of(table), {node: rules})
