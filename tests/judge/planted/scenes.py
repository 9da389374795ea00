"""The log of a passing run as material for seeded defects.

A ``Scene`` finds what was stable during a span, and adds events as the observers would have reported them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from random import Random
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge import build_history
from fenceline.judge.exemptions.expected_outages import is_expected
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, Interval, Key, resource_key
from fenceline.model.addressing import mac
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Service, Topology

#: The events that repeat while nothing happens, and the interval that is enough for the judge.
STEADY = {"reply": SECOND // 10, "reply.routed": SECOND // 4, "tick": SECOND // 4, "arp": SECOND}
#: How late an agent reports a port, which it polls, and anything else, of which it is notified.
LATE_NS = {"listen": 120_000_000}
_LATE_NS = 20_000_000
#: A fault that ended this long ago grants no exemption in any cluster.
LONG_NS = 40 * SECOND
_NONE: frozenset = frozenset()


@dataclass(frozen=True)
class Scene:
    """A passing log and a span in it. ``end_ns`` is None if the span lasts to the end of the log."""

    events: tuple[Event, ...]
    topology: Topology
    begin_ns: int = 0
    end_ns: int | None = None
    random: Random = field(default_factory=Random)

    @cached_property
    def history(self) -> History:
        """The history of the unchanged log."""
        return build_history(self.events, self.topology)

    def at(self, begin_ns: int, end_ns: int | None, random: Random) -> Scene:
        """Return the same log with another span."""
        scene = replace(self, begin_ns=begin_ns, end_ns=end_ns, random=random)
        scene.__dict__["history"] = self.history
        return scene

    @property
    def until_ns(self) -> int:
        """The end of the span."""
        return self.history.log_end_ns if self.end_ns is None else self.end_ns

    # -- stable state --

    def up(self, node: str) -> bool:
        """Return whether ``node`` was running and its agent reported throughout the span."""
        if not any(
            piece.start.latest_ns < self.begin_ns
            and (piece.end is None or piece.end.latest_ns > self.until_ns)
            and any(
                event.node == node and event.source == "guest"
                for event in self.history.between(piece.start.latest_ns, self.begin_ns)
            )
            for piece in self.history.running_intervals(node)
        ):
            return False
        return not any(
            event.node == node and self.begin_ns <= event.t_ns <= self.until_ns
            for event in self.history.events_of("agent.start")
        )

    def held(self, key: Key) -> list[str]:
        """Return the nodes that held ``key`` throughout the span."""
        return [interval.node for interval in self.history.facts.get(key, ()) if self._lasts(interval)]

    def _lasts(self, interval: Interval) -> bool:
        return interval.start.latest_ns < self.begin_ns and (
            interval.end is None or interval.end.latest_ns > self.until_ns
        )

    def free(self, *keys: Key) -> list[str]:
        """Return the nodes that were up and quorate throughout the span, and never held any of ``keys``."""

        def touches(interval: Interval) -> bool:
            return interval.start.latest_ns <= self.until_ns and (
                interval.end is None or interval.end.latest_ns >= self.begin_ns
            )

        taken = {interval.node for key in keys for interval in self.history.facts.get(key, ()) if touches(interval)}
        return [
            node
            for node in self.topology.cluster_nodes
            if node not in taken
            and self.up(node)
            and any(interval.value and self._lasts(interval) for interval in self.history.quorum.get(node, ()))
        ]

    def exclusive_keys(self) -> list[Key]:
        """Return the keys that only one node may hold."""
        return [
            key
            for service in self.topology.services.values()
            for key in keys_of(service)
            if service.active == "one"
            and key[1] not in self.topology.cluster_mountpoints
            and not (key[0] == "listen" and self.topology.stack.runs_everywhere)
        ]

    def pairs(self, kind: str, one_only: bool = True) -> Iterator[tuple[Key, str, str]]:
        """Return (key, its holder, a running node without it) for each resource of this ``kind``.

        The holder of a mount need not be running.
        """
        for service in self.topology.services.values():
            for part in service.group:
                key = resource_key(part)
                if key and key[0] == kind and not (one_only and service.active == "all"):
                    for owner in (holder for holder in self.held(key) if kind == "mount" or self.up(holder)):
                        yield from ((key, owner, node) for node in self.free(key) if node != owner)

    def served(self, service: str) -> bool:
        """Return whether clients were answered throughout the span, which shows that no fault prevented that."""
        replies = [
            event
            for event in self.history.between(self.begin_ns - SECOND, self.until_ns)
            if event.kind == "reply" and event.data.get("service") == service
        ]
        return bool(replies) and all(event.data["ok"] for event in replies) and not self.expects(service)

    def expects(self, service: str) -> bool:
        """Return whether the scenario expects ``service`` to be down during the span."""
        return any(is_expected(self.history, service, ns) for ns in (self.begin_ns, self.until_ns))

    def untouched(self, node: str) -> bool:
        """Return whether all faults so far affected only other members."""
        for record in fault_records(self.history):
            if record.begin.t_ns > self.until_ns:
                continue
            cost = record.impact
            others = (
                cost.lost | cost.left | cost.unfit | cost.victims | {ineligible for _, ineligible in cost.unfit_for}
            )
            rest = replace(
                cost,
                lost=_NONE,
                left=_NONE,
                unfit=_NONE,
                victims=_NONE,
                unfit_for=_NONE,
                unfenceable=_NONE,
                devices_out=_NONE,
                disarmed=_NONE,
            )
            if rest != Impact() or node in others or not others <= set(self.topology.cluster_nodes):
                return False
        return True

    def quiet(self) -> bool:
        """Return whether all faults ended so long before the span that they explain nothing."""
        return all(
            record.begin.t_ns > self.until_ns
            or (record.ended_ns is not None and record.ended_ns < self.begin_ns - LONG_NS)
            for record in fault_records(self.history)
        )

    # -- building events --

    def tell(self, t_ns: int, source: str, node: str | None, kind: str, /, **data: Any) -> Event:
        """Return one event, with the lateness of its observer."""
        late_ns = LATE_NS.get(kind, _LATE_NS) if source == "guest" else 0
        return Event(int(t_ns), source, node, kind, data, late_ns)

    def fact(self, t_ns: int, node: str, key: Key, present: bool) -> Event:
        """Report that ``node`` acquires or releases ``key``."""
        kind, value = key
        data: dict[str, Any] = {
            "mount": {"mountpoint": value, "source": "/dev/sda", "fstype": "ext4", "mounted": present},
            "address": {"ip": value, "device": "eth1", "present": present},
            "listen": {"port": value, "present": present},
            "primary": {"resource": value, "role": "Primary" if present else "Secondary"},
        }[kind]
        return self.tell(t_ns, "guest", node, "drbd.role" if kind == "primary" else kind, **data)

    def holds(self, node: str, *keys: Key) -> list[Event]:
        """Report that ``node`` holds ``keys`` during the span, acquiring them in order."""
        events = [self.fact(self.begin_ns + index * 10_000_000, node, key, True) for index, key in enumerate(keys)]
        if self.end_ns is not None:
            events += [
                self.fact(self.end_ns + index * 10_000_000, node, key, False)
                for index, key in enumerate(reversed(keys))
            ]
        return events

    def claim(self, t_ns: int, node: str | None, ip: str, how: str = "reply") -> Event:
        """Report an ARP claim for ``ip``."""
        address = "00:16:3e:00:00:66"
        if node:
            ways = self.topology.networks_with("service")
            address = mac(
                self.topology, node, next(network for network in ways if network in self.topology.networks_of(node))
            )
        return self.tell(t_ns, "wire", node, "arp", ip=ip, mac=address, how=how)

    def every(self, seconds: float) -> range:
        """Return evenly spaced timestamps within the span."""
        return range(self.begin_ns, self.until_ns, round(seconds * SECOND))

    def but(self, is_gone: Callable[[Event], bool]) -> list[Event]:
        """Return the events without the removed ones."""
        return [event for event in self.events if not is_gone(event)]

    def within(self, event: Event) -> bool:
        """Return whether ``event`` is within the span."""
        return self.begin_ns <= event.t_ns <= self.until_ns


def thinned(events: Iterable[Event]) -> list[Event]:
    """Return ``events`` with fewer repetitions, which makes judging ten times faster."""
    last: dict[tuple, int] = {}
    kept = []
    for event in sorted(events, key=lambda event: event.t_ns):
        if event.kind in STEADY and event.data.get("ok", True) and event.data.get("how") != "gratuitous":
            about = event.kind, event.node, event.data.get("service"), event.data.get("ip")
            if event.t_ns - last.get(about, -SECOND) < STEADY[event.kind] * 0.9:
                continue
            last[about] = event.t_ns
        elif event.kind == "reply":  # From here on, every reply counts again.
            last = {about: ns for about, ns in last.items() if about[0] != "reply"}
        if event.kind != "log":
            kept.append(event)
    return kept


def stretched(events: list[Event], kind: str, seconds: float) -> list[Event]:
    """Return the sorted ``events`` with ``seconds`` of steady state inserted after the first event of ``kind``.

    Only periodic events are repeated in that time. Writes are not.
    """
    place = next(index for index, event in enumerate(events) if event.kind == kind) + 1
    at_ns, more_ns = events[place - 1].t_ns, round(seconds * SECOND)
    last = {
        (event.kind, event.data.get("service"), event.data.get("ip"), event.kind == "tick" and event.node): event
        for event in events[:place]
        if event.kind in STEADY
    }
    extended = [*events[:place], *(moved(event, more_ns) for event in events[place:])]
    for event in last.values():
        pause_ns = STEADY[event.kind]
        if at_ns - event.t_ns < max(3 * pause_ns, SECOND) and event.data.get("ok", True):
            extended += [moved(event, by_ns) for by_ns in range(pause_ns, at_ns + more_ns - event.t_ns, pause_ns)]
    return sorted(extended, key=lambda event: event.t_ns)


def moved(event: Event, by_ns: int) -> Event:
    """Return ``event`` shifted to a later time."""
    data = {key: value + by_ns if key in ("sent_ns", "asked_ns") else value for key, value in event.data.items()}
    return replace(event, t_ns=event.t_ns + by_ns, data=data)


def keys_of(service: Service) -> list[Key]:
    """Return the keys that the owner of ``service`` holds."""
    return [key for part in service.group if (key := resource_key(part)) is not None]


# -- seeded defects --

#: Returns an altered log, or nothing if the defect does not fit into the scene.
Made = list[Event] | None


@dataclass(frozen=True)
class Plant:
    """A defect that violates one of ``invariants`` if it lasts at least ``least_s``.

    Durations beyond ``most_s`` make no difference.
    """

    invariants: tuple[str, ...]
    name: str
    make: Callable[[Scene], Made]
    least_s: float
    most_s: float


PLANTS: list[Plant] = []


def plant(*invariants: str, least_s: float = 0.5, most_s: float = 20.0) -> Callable[[Callable[[Scene], Made]], None]:
    """Register a defect that violates one of ``invariants``.

    It must do so under any active fault, or else check itself that no fault justifies it.
    """

    def mark(make: Callable[[Scene], Made]) -> None:
        PLANTS.append(Plant(invariants, make.__name__.replace("_", " "), make, least_s, most_s))

    return mark


def add(scene: Scene, events: Iterable[Event]) -> Made:
    """Return the log with ``events`` added, if there are any."""
    new = list(events)
    return [*scene.events, *new] if new else None


def pick(scene: Scene, candidates: Iterable[Any]) -> Any:
    """Return one of ``candidates``, or None if there are none."""
    ordered = sorted(candidates, key=str)
    return scene.random.choice(ordered) if ordered else None
