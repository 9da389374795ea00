"""The switch of a simulated network: its ports, frame timing and fault rules.

Every packet fault is a ``Rule`` that selects frames and says what happens to them. Each rule has its own random stream,
derived from the simulation's seed, so adding a rule does not change what the others do.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.network.frames import Frame

LATENCY = 100_000  # the minimum from port to port, in ns: see ``fenceline.model.topology_fields.LinkQuality``
NS_PER_BYTE = 8  # 1 Gbit/s
#: Called with a port and a frame that passes it.
Tap = Callable[["Port", Frame], None]


class Port:
    """A device with a cable to a switch. ``is_up`` is False while the cable is cut."""

    mac: bytes

    def __init__(self, name: str) -> None:
        self.name, self.is_up = name, True
        self.busy_until = 0  # ns: its cable carries one frame at a time
        self.last_arrival = 0  # ns, of the last frame that it sent: frames do not overtake each other

    def deliver(self, frame: Frame) -> None:
        """Receive a frame."""
        raise NotImplementedError


@dataclass(eq=False)
class Rule:
    """A fault for frames that ``match`` and go from one of the MAC addresses ``sources`` to one of ``targets``.

    A selector that is None accepts all frames. Times are in ns. ``loss``, ``duplicate``, ``corrupt`` and ``reorder``
    are probabilities; a reordered frame skips the delay.

    Attributes:
        delay: The delay of each frame, plus or minus up to ``jitter``.
        bursts: Gilbert's loss model: the probabilities per frame that the line turns bad and loses everything, and that
            it recovers.
        period: Frames are held until the end of the current period of this length.
        rate: A limit in bytes per second. Up to ``burst`` bytes pass at once.
        queue: A frame that would wait longer than this for the rate limit is dropped.
        at_entry: Whether the rule is applied once per frame, whatever its destination. It can then only drop the frame.
        holds: Whether all frames are kept until ``Switch.release``.
    """

    name: str
    sources: frozenset[bytes] | None = None
    targets: frozenset[bytes] | None = None
    match: Callable[[Frame], bool] | None = None
    loss: float = 0.0
    delay: int = 0
    jitter: int = 0
    duplicate: float = 0.0
    corrupt: float = 0.0
    reorder: float = 0.0
    bursts: tuple[float, float] | None = None
    period: int = 0
    rate: int | None = None
    burst: int = 0
    queue: int = 1_000_000_000
    at_entry: bool = False
    holds: bool = False
    hits: int = 0  # frames that matched
    lost: int = 0
    held: list[tuple[Port, Frame]] = field(default_factory=list, repr=False)
    rng: random.Random = field(default_factory=random.Random, repr=False)
    _free_at: int = 0  # when the rate limit lets the next frame pass
    _is_bad: bool = False  # the state of the ``bursts`` model

    def concerns(self, source: Port, target: Port, frame: Frame) -> bool:
        """Return whether the rule applies to ``frame`` on its way from ``source`` to ``target``."""
        return (self.targets is None or target.mac in self.targets) and self.matches_source(source, frame)

    def matches_source(self, source: Port, frame: Frame) -> bool:
        """Return whether the rule applies to ``frame`` from ``source``, whatever its destination."""
        return (self.sources is None or source.mac in self.sources) and (self.match is None or self.match(frame))

    def roll_loss(self) -> bool:
        """Decide at random whether a matching frame is lost, and count the loss."""
        is_lost = bool(self.loss) and self.rng.random() < self.loss
        if self.bursts:
            is_lost = is_lost or self._is_bad
            fails, recovers = self.bursts
            if self.rng.random() < (recovers if self._is_bad else fails):
                self._is_bad = not self._is_bad
        self.lost += is_lost
        return is_lost

    def apply(self, target: Port, frame: Frame, now: int) -> list[tuple[int, Frame]]:
        """Return the resulting frames, each as (extra delay in ns, frame)."""
        self.hits += 1
        if self.holds:
            self.held.append((target, frame))
            return []
        random_fraction = self.rng.random
        if self.roll_loss():
            return []
        if self.corrupt and random_fraction() < self.corrupt:
            frame = frame.corrupted(self.rng.getrandbits(24))
        delay = self.delay
        if self.jitter:
            delay = max(0, delay + self.rng.randint(-self.jitter, self.jitter))
        if self.reorder and random_fraction() < self.reorder:
            delay = 0
        if self.period:
            delay += self.period - now % self.period
        if self.rate:
            begin = max(self._free_at, now - self.burst * 1_000_000_000 // self.rate)
            if begin - now > self.queue:
                self.lost += 1
                return []
            self._free_at = begin + len(frame.data) * 1_000_000_000 // self.rate
            delay += max(0, self._free_at - now)
        outputs = [(delay, frame)]
        if self.duplicate and random_fraction() < self.duplicate:
            outputs.append((delay, frame))
        return outputs


class Switch:
    """A learning switch.

    A frame takes ``ns_per_byte`` on the sender's cable, then ``latency`` ns plus a seeded random part of ``jitter`` ns.
    The frames of one port keep their order.
    """

    def __init__(
        self,
        calendar: Calendar,
        name: str,
        seed: int = 0,
        jitter: int = 0,
        latency: int = LATENCY,
        ns_per_byte: float = NS_PER_BYTE,
    ) -> None:
        self.name, self.jitter, self.latency, self.ns_per_byte = name, jitter, latency, ns_per_byte
        self.reseed(seed)
        self.frames = 0
        self.ports: list[Port] = []
        self.rules: list[Rule] = []
        self.taps: list[Tap] = []  # called with the incoming port, before any rule
        self.passing: list[Tap] = []  # called for frames that passed the entry rules
        self.arrivals: list[Tap] = []  # called with the outgoing port, after all rules
        self._calendar = calendar
        self._port_by_mac: dict[bytes, Port] = {}

    def reseed(self, seed: int) -> None:
        """Take the jitter, and the random choices of later rules, from ``seed``."""
        self._seed, self._random_fraction = seed, random.Random(f"{seed} {self.name}").random

    def plug_in(self, port: Port) -> None:
        """Connect ``port``."""
        self.ports.append(port)

    def unplug(self, port: Port) -> None:
        """Disconnect ``port``."""
        self.ports.remove(port)
        self._port_by_mac = {mac: known_port for mac, known_port in self._port_by_mac.items() if known_port is not port}

    def add(self, rule: Rule) -> None:
        """Append ``rule`` to the active rules, replacing any rule with the same name."""
        self.remove(rule.name)
        rule.rng.seed(f"{self._seed} {self.name} {rule.name}")
        self.rules.append(rule)

    def remove(self, name: str) -> None:
        """Remove the rule ``name`` if it exists. Frames that it holds are lost unless ``release`` is called first."""
        self.rules = [rule for rule in self.rules if rule.name != name]

    def release(self, rule: Rule) -> None:
        """Deliver the frames that ``rule`` holds, in their original order. The rule stays active."""
        held, rule.held = rule.held, []
        for target, frame in held:
            self._calendar.after(0, partial(self._deliver, target, frame))

    def send(self, source: Port, frame: Frame) -> None:
        """Accept a frame from ``source``, and schedule its delivery."""
        if not source.is_up:
            return
        self.frames += 1
        for tap in self.taps:
            tap(source, frame)
        calendar, now = self._calendar, self._calendar.now
        if not self._passes_entry_rules(source, frame):
            return
        for tap in self.passing:
            tap(source, frame)
        self._port_by_mac[frame.source] = source
        known_port = None if frame.is_multicast else self._port_by_mac.get(frame.target)
        targets = [port for port in self.ports if port is not source] if known_port is None else [known_port]
        source.busy_until = max(now, source.busy_until) + round(len(frame.data) * self.ns_per_byte)
        arrival_ns = source.last_arrival = max(
            source.last_arrival, source.busy_until + self.latency + int(self._random_fraction() * self.jitter)
        )
        for target in targets:
            if target is source:
                continue
            for delay, sent in self._apply_rules(source, target, frame, now):
                calendar.at(arrival_ns + delay, partial(self._deliver, target, sent))

    def _passes_entry_rules(self, source: Port, frame: Frame) -> bool:
        for rule in self.rules:
            if rule.at_entry and rule.matches_source(source, frame):
                rule.hits += 1
                if rule.roll_loss():
                    return False
        return True

    def _deliver(self, target: Port, frame: Frame) -> None:
        for tap in self.arrivals:
            tap(target, frame)
        target.deliver(frame)

    def _apply_rules(self, source: Port, target: Port, frame: Frame, now: int) -> list[tuple[int, Frame]]:
        outputs = [(0, frame)]
        for rule in self.rules:
            if outputs and not rule.at_entry and rule.concerns(source, target, frame):
                outputs = [
                    (before + delay, sent)
                    for before, pending_frame in outputs
                    for delay, sent in rule.apply(target, pending_frame, now)
                ]
        return outputs
