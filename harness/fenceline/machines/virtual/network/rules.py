"""Packet faults on simulated switches. The methods are documented in ``fenceline.machines.network.bridge_rules``."""

from __future__ import annotations

import selectors
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from fenceline.core.clock import SECOND
from fenceline.core.errors import HostError
from fenceline.machines.network import frame_layout as layout
from fenceline.machines.network.measurement import MARKER_ETHERTYPE, Watch, mac_bytes
from fenceline.machines.network.packets import Drop, Shaping
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.frames import Frame
from fenceline.machines.virtual.network.host import Host
from fenceline.machines.virtual.network.nic import NetworkCard
from fenceline.machines.virtual.network.sockets import VirtualSocket
from fenceline.machines.virtual.network.switch import Port, Rule, Switch

_MAX_QUEUED_FRAMES = 256  # for an external host


def _matches(drop: Drop, frame: Frame) -> bool:
    return drop.packets.matches(frame.data, frame.packet_length)


class SwitchRules:
    """The mixin of ``VirtualFabric`` that manages rules.

    One call may add several rules. The ``name`` that the caller gives is the first word of each rule's name.
    """

    clock: VirtualClock
    switches: dict[str, Switch]
    cards: dict[tuple[str, str], NetworkCard]
    hosts: dict[str, Host]
    external_hosts: dict[str, VirtualExternalHost]

    def tap(self, node: str, network: str) -> str:
        """Return the name of the switch port of ``node`` in ``network``."""
        raise NotImplementedError

    def mac(self, node: str, network: str) -> str:
        """Return the MAC address of ``node`` in ``network``."""
        raise NotImplementedError

    # Packet loss

    def drop_frames(self, name: str, links: Sequence[tuple[str, str, str]], percent: float = 100.0) -> None:
        by_sender: dict[tuple[str, str], set[str]] = {}
        for network, sender, receiver in links:
            by_sender.setdefault((network, sender), set()).add(receiver)
        for (network, sender), receivers in by_sender.items():
            self.switches[network].add(
                Rule(
                    f"{name} {sender}",
                    frozenset({self._mac_bytes(sender, network)}),
                    frozenset(self._mac_bytes(receiver, network) for receiver in receivers),
                    loss=percent / 100,
                )
            )

    def drop_packets(self, name: str, drops: Sequence[Drop], percent: float = 100.0) -> None:
        for number, drop in enumerate(drops):
            for network, switch in self.switches.items():
                sources = (
                    None
                    if drop.senders is None
                    else frozenset(
                        self._mac_bytes(node, sender_network)
                        for node, sender_network in drop.senders
                        if sender_network == network
                    )
                )
                if sources is None or sources:
                    switch.add(
                        Rule(
                            f"{name} {number}",
                            None if drop.includes_harness else sources,
                            loss=percent / 100,
                            at_entry=True,
                            match=partial(_matches, drop),
                        )
                    )

    def drop_counts(self, name: str) -> tuple[int, int]:
        rules = [rule for _, rule in self._rules_of(name)]
        return sum(rule.hits for rule in rules), sum(rule.lost for rule in rules)

    def has_rules(self, name: str) -> bool:
        return any(self._rules_of(name))

    def remove_rules(self, name: str) -> None:
        for switch, rule in list(self._rules_of(name)):
            switch.release(rule)
            switch.remove(rule.name)

    def _rules_of(self, name: str) -> Iterator[tuple[Switch, Rule]]:
        for switch in self.switches.values():
            for rule in switch.rules:
                if rule.name.split()[0] == name:
                    yield switch, rule

    # Traffic shaping

    def shape(self, node: str, network: str, shaping: Shaping) -> None:
        if any(self.is_shaped(node, network, discipline) for discipline in ("netem", "tbf")):
            raise HostError(f"the traffic to {node} in {network} is shaped already")
        burst_begins, burst_ends = shaping.bursts or (0.0, 0.0)
        self.switches[network].add(
            Rule(
                _shape_name(node, shaping.discipline),
                targets=frozenset({self._mac_bytes(node, network)}),
                delay=round(shaping.delay * SECOND),
                jitter=round(shaping.jitter * SECOND),
                duplicate=shaping.duplicated / 100,
                corrupt=shaping.corrupted / 100,
                reorder=shaping.reordered / 100,
                bursts=(burst_begins / 100, burst_ends / 100) if shaping.bursts else None,
                period=round(shaping.period * SECOND),
                rate=round(shaping.rate * 1000 / 8) or None,
                burst=Shaping.BURST,
                queue=round(Shaping.QUEUE * SECOND),
            )
        )

    def is_shaped(self, node: str, network: str, discipline: str) -> bool:
        return any(rule.name == _shape_name(node, discipline) for rule in self.switches[network].rules)

    def unshape(self, node: str, network: str, discipline: str) -> None:
        self.switches[network].remove(_shape_name(node, discipline))

    # Measurements and extra ports

    def count_frames(
        self, watches: Sequence[Watch], seconds: float, provoke: Callable[[], None] | None = None
    ) -> list[int]:
        counts = [0] * len(watches)
        cables = {self.tap(*key): card for key, card in self.cards.items()}
        watched_cards = [cables[watch.tap] for watch in watches]

        def count_frame(port: Port, frame: Frame) -> None:
            for number, (card, watch) in enumerate(zip(watched_cards, watches, strict=True)):
                counts[number] += card is port and watch.counts(frame.data)

        switches = list(self.switches.values())
        for switch in switches:
            switch.taps.append(count_frame)
            switch.arrivals.append(count_frame)
        try:
            if provoke is not None:
                provoke()
            self.clock.sleep(seconds)
        finally:
            for switch in switches:
                switch.taps.remove(count_frame)
                switch.arrivals.remove(count_frame)
        return counts

    def flood(self, node: str, network: str, rate: float, seconds: float, size: int) -> tuple[int, int]:
        switch, host, card = self.switches[network], self.hosts[network], self.cards[node, network]
        frame = Frame((self._mac_bytes(node, network) + host.mac + MARKER_ETHERTYPE).ljust(size, b"\0"))
        delivered = 0

        def count_delivery(port: Port, arrived: Frame) -> None:
            nonlocal delivered
            if port is card and arrived.data[layout.ETHERTYPE] == MARKER_ETHERTYPE:
                delivered += size

        switch.arrivals.append(count_delivery)
        try:
            frames = round(rate * seconds / size)
            for _ in range(frames):
                switch.send(host, frame)
                self.clock.sleep(seconds / frames)
        finally:
            switch.arrivals.remove(count_delivery)
        return frames * size, delivered

    def plug_in(self, name: str, network: str) -> VirtualExternalHost:
        external_host = self.external_hosts[name] = VirtualExternalHost(self.clock, name, self.switches[network])
        return external_host

    def unplug(self, name: str) -> None:
        external_host = self.external_hosts.pop(name, None)
        if external_host is not None:
            external_host.close()

    def is_plugged(self, name: str) -> bool:
        return name in self.external_hosts

    def _mac_bytes(self, node: str, network: str) -> bytes:
        return mac_bytes(self.mac(node, network))


def _shape_name(node: str, discipline: str) -> str:
    return f"{discipline} {node}"


class VirtualExternalHost(Port, VirtualSocket):
    """The simulated counterpart of ``ExternalHost``: a port on ``switch`` for a host outside the cluster."""

    mac = bytes(6)  # each frame carries its own source address

    def __init__(self, clock: VirtualClock, name: str, switch: Switch) -> None:
        Port.__init__(self, name)
        VirtualSocket.__init__(self, clock)
        self._switch = switch
        self._waiting: deque[bytes] = deque(maxlen=_MAX_QUEUED_FRAMES)
        switch.plug_in(self)

    def deliver(self, frame: Frame) -> None:
        if frame.data[layout.ETHERTYPE] == layout.ARP:
            self._waiting.append(frame.data)
            self.notify_waiters()

    def ready(self) -> int:
        return selectors.EVENT_WRITE | (selectors.EVENT_READ if self._waiting else 0)

    def send(self, frame: bytes) -> None:
        self._switch.send(self, Frame(frame.ljust(layout.MIN_FRAME_BYTES, b"\0")))

    def receive(self, within: float) -> bytes | None:
        try:
            self._wait(selectors.EVENT_READ, within)
        except TimeoutError:
            return None
        return self._waiting.popleft()

    def close(self) -> None:
        if not self.is_closed:
            self._switch.unplug(self)
        super().close()
