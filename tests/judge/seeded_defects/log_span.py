"""The log of a passing run as material for seeded defects.

A ``LogSpan`` finds what was stable during a span, and adds events as the observers would have reported them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from random import Random
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.scenario import declared_outage
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Interval, Key, Span
from fenceline.judge.timeline.resources import resource_key
from fenceline.model.addressing import mac
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Service, Topology

#: The events that repeat while nothing happens, and the interval that is enough for the judge.
PERIODIC_INTERVAL_NS = {"reply": SECOND // 10, "reply.routed": SECOND // 4, "tick": SECOND // 4, "arp": SECOND}
#: How late an agent reports a port, which it polls, and anything else, of which it is notified.
POLLED_LATE_NS = {"listen": 120_000_000}
_DEFAULT_LATE_NS = 20_000_000
#: A fault that ended this long ago grants no exemption in any cluster.
EXEMPTION_LIMIT_NS = 40 * SECOND
_NONE: frozenset = frozenset()


@dataclass(frozen=True)
class LogSpan:
    """A passing log and a span in it. ``end_ns`` is None if the span lasts to the end of the log."""

    events: tuple[Event, ...]
    topology: Topology
    begin_ns: int = 0
    end_ns: int | None = None
    random: Random = field(default_factory=Random)

    @cached_property
    def history(self) -> History:
        """The history of the unchanged log."""
        return History(self.events, self.topology)

    def with_span(self, begin_ns: int, end_ns: int | None, random: Random) -> LogSpan:
        """Return the same log with another span."""
        span = replace(self, begin_ns=begin_ns, end_ns=end_ns, random=random)
        span.__dict__["history"] = self.history
        return span

    @property
    def until_ns(self) -> int:
        """The end of the span."""
        return self.history.log_end_ns if self.end_ns is None else self.end_ns

    def between(self, first_ns: int, last_ns: int) -> list[Event]:
        """Return the events from ``first_ns`` to ``last_ns``."""
        return [event for event in self.history.events if first_ns <= event.t_ns <= last_ns]

    # -- stable state --

    def is_up(self, node: str) -> bool:
        """Return whether ``node`` was running and its agent reported throughout the span."""
        if not any(
            interval.start.latest_ns < self.begin_ns
            and interval.end.latest_ns > self.until_ns
            and any(
                event.node == node and event.source == "guest"
                for event in self.between(interval.start.latest_ns, self.begin_ns)
            )
            for interval in self.history.running(node)
        ):
            return False
        return not any(
            event.node == node and self.begin_ns <= event.t_ns <= self.until_ns
            for event in self.history.events_of("agent.start")
        )

    def holders(self, key: Key) -> list[str]:
        """Return the nodes that held ``key`` throughout the span."""
        return [interval.node for interval in self.history.held(key) if self._lasts(interval)]

    def _lasts(self, interval: Interval) -> bool:
        return interval.start.latest_ns < self.begin_ns and interval.end.latest_ns > self.until_ns

    def nodes_without(self, *keys: Key) -> list[str]:
        """Return the nodes that were up and quorate throughout the span, and never held any of ``keys``."""

        def touches(interval: Interval) -> bool:
            return interval.start.latest_ns <= self.until_ns and interval.end.latest_ns >= self.begin_ns

        taken = {interval.node for key in keys for interval in self.history.held(key) if touches(interval)}
        return [
            node
            for node in self.topology.cluster_nodes
            if node not in taken
            and self.is_up(node)
            and any(self._lasts(interval) for interval in self.history.quorate(node))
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

    def holder_pairs(self, kind: str, active_passive_only: bool = True) -> Iterator[tuple[Key, str, str]]:
        """Return (key, its holder, a running node without it) for each resource of this ``kind``.

        The holder of a mount need not be running.
        """
        for service in self.topology.services.values():
            for resource in service.group:
                key = resource_key(resource)
                if key and key[0] == kind and not (active_passive_only and service.active == "all"):
                    for owner in (holder for holder in self.holders(key) if kind == "mount" or self.is_up(holder)):
                        yield from ((key, owner, node) for node in self.nodes_without(key) if node != owner)

    def is_served(self, service: str) -> bool:
        """Return whether clients were answered throughout the span, which shows that no fault prevented that."""
        replies = [
            event
            for event in self.between(self.begin_ns - SECOND, self.until_ns)
            if event.kind == "reply" and event.data.get("service") == service
        ]
        return bool(replies) and all(event.data["ok"] for event in replies) and not self.expects_outage(service)

    def expects_outage(self, service: str) -> bool:
        """Return whether the scenario expects ``service`` to be down during the span."""
        return any(declared_outage(self.history, service, Span(ns, ns)) for ns in (self.begin_ns, self.until_ns))

    def is_unaffected(self, node: str) -> bool:
        """Return whether all faults so far affected only other members."""
        for record in fault_records(self.history):
            if record.begin.t_ns > self.until_ns:
                continue
            impact = record.impact
            others = (
                impact.lost
                | impact.left
                | impact.ineligible
                | impact.victims
                | {ineligible for _, ineligible in impact.ineligible_for}
            )
            other_effects = replace(
                impact,
                lost=_NONE,
                left=_NONE,
                ineligible=_NONE,
                victims=_NONE,
                ineligible_for=_NONE,
                unfenceable=_NONE,
                dead_devices=_NONE,
                unable_to_fence=_NONE,
            )
            if other_effects != Impact() or node in others or not others <= set(self.topology.cluster_nodes):
                return False
        return True

    def is_quiet(self) -> bool:
        """Return whether all faults ended so long before the span that they explain nothing."""
        return all(
            not record.span.widened(after_ns=EXEMPTION_LIMIT_NS).touches(Span(self.begin_ns, self.until_ns))
            for record in fault_records(self.history)
        )

    # -- building events --

    def event(self, t_ns: int, source: str, node: str | None, kind: str, /, **data: Any) -> Event:
        """Return one event, with the lateness of its observer."""
        late_ns = POLLED_LATE_NS.get(kind, _DEFAULT_LATE_NS) if source == "guest" else 0
        return Event(int(t_ns), source, node, kind, data, late_ns)

    def ownership_event(self, t_ns: int, node: str, key: Key, present: bool) -> Event:
        """Report that ``node`` acquires or releases ``key``."""
        kind, value = key
        data: dict[str, Any] = {
            "mount": {"mountpoint": value, "source": "/dev/sda", "fstype": "ext4", "mounted": present},
            "address": {"ip": value, "device": "eth1", "present": present},
            "listen": {"port": value, "present": present},
            "primary": {"resource": value, "role": "Primary" if present else "Secondary"},
        }[kind]
        return self.event(t_ns, "guest", node, "drbd.role" if kind == "primary" else kind, **data)

    def ownership_events(self, node: str, *keys: Key) -> list[Event]:
        """Report that ``node`` holds ``keys`` during the span, acquiring them in order."""
        events = [
            self.ownership_event(self.begin_ns + index * 10_000_000, node, key, True) for index, key in enumerate(keys)
        ]
        if self.end_ns is not None:
            events += [
                self.ownership_event(self.end_ns + index * 10_000_000, node, key, False)
                for index, key in enumerate(reversed(keys))
            ]
        return events

    def arp_event(self, t_ns: int, node: str | None, ip: str, how: str = "reply") -> Event:
        """Report an ARP claim for ``ip``."""
        address = "00:16:3e:00:00:66"
        if node:
            networks = self.topology.networks_with("service")
            address = mac(
                self.topology, node, next(network for network in networks if network in self.topology.networks_of(node))
            )
        return self.event(t_ns, "wire", node, "arp", ip=ip, mac=address, how=how)

    def timestamps(self, seconds: float) -> range:
        """Return evenly spaced timestamps within the span."""
        return range(self.begin_ns, self.until_ns, round(seconds * SECOND))

    def events_without(self, is_removed: Callable[[Event], bool]) -> list[Event]:
        """Return the events without the removed ones."""
        return [event for event in self.events if not is_removed(event)]

    def contains(self, event: Event) -> bool:
        """Return whether ``event`` is within the span."""
        return self.begin_ns <= event.t_ns <= self.until_ns


def thinned(events: Iterable[Event]) -> list[Event]:
    """Return ``events`` with fewer repetitions, which makes judging ten times faster."""
    last: dict[tuple, int] = {}
    kept = []
    for event in sorted(events, key=lambda event: event.t_ns):
        if event.kind in PERIODIC_INTERVAL_NS and event.data.get("ok", True) and event.data.get("how") != "gratuitous":
            stream = event.kind, event.node, event.data.get("service"), event.data.get("ip")
            if event.t_ns - last.get(stream, -SECOND) < PERIODIC_INTERVAL_NS[event.kind] * 0.9:
                continue
            last[stream] = event.t_ns
        elif event.kind == "reply":  # From here on, every reply counts again.
            last = {stream: ns for stream, ns in last.items() if stream[0] != "reply"}
        if event.kind != "log":
            kept.append(event)
    return kept


def stretched(events: list[Event], kind: str, seconds: float) -> list[Event]:
    """Return the sorted ``events`` with ``seconds`` of steady state inserted after the first event of ``kind``.

    Only periodic events are repeated in that time. Writes are not.
    """
    split_index = next(index for index, event in enumerate(events) if event.kind == kind) + 1
    at_ns, more_ns = events[split_index - 1].t_ns, round(seconds * SECOND)
    # The log of a reused cluster may begin so shortly before that an agent's first tick is still to come.
    tick_ns = PERIODIC_INTERVAL_NS["tick"]
    next_ticks = (event for event in events[split_index:] if event.kind == "tick" and event.t_ns <= at_ns + tick_ns)
    last = {
        (event.kind, event.data.get("service"), event.data.get("ip"), event.kind == "tick" and event.node): event
        for event in (*(shifted(tick, -tick_ns) for tick in next_ticks), *events[:split_index])
        if event.kind in PERIODIC_INTERVAL_NS
    }
    extended = [*events[:split_index], *(shifted(event, more_ns) for event in events[split_index:])]
    for event in last.values():
        pause_ns = PERIODIC_INTERVAL_NS[event.kind]
        if at_ns - event.t_ns < max(3 * pause_ns, SECOND) and event.data.get("ok", True):
            extended += [shifted(event, by_ns) for by_ns in range(pause_ns, at_ns + more_ns - event.t_ns, pause_ns)]
    return sorted(extended, key=lambda event: event.t_ns)


def shifted(event: Event, by_ns: int) -> Event:
    """Return ``event`` shifted to a later time."""
    times = "sent_ns", "asked_ns", "since_ns", "earliest_ns", "acted_ns", "begun_ns"
    data = {key: value + by_ns if key in times else value for key, value in event.data.items()}
    return replace(event, t_ns=event.t_ns + by_ns, data=data)


def keys_of(service: Service) -> list[Key]:
    """Return the keys of the resources of ``service``, such as ("mount", "/srv/www") or ("listen", 80)."""
    return [key for resource in service.group if (key := resource_key(resource)) is not None]


# -- seeded defects --

#: Returns an altered log, or nothing if the defect does not fit into the span.
AlteredLog = list[Event] | None


@dataclass(frozen=True)
class Defect:
    """A defect that violates one of ``invariants`` if it lasts at least ``min_s``.

    Durations beyond ``max_s`` make no difference.
    """

    invariants: tuple[str, ...]
    name: str
    make: Callable[[LogSpan], AlteredLog]
    min_s: float
    max_s: float


DEFECTS: list[Defect] = []


def seeded_defect(
    *invariants: str, min_s: float = 0.5, max_s: float = 20.0
) -> Callable[[Callable[[LogSpan], AlteredLog]], None]:
    """Register a defect that violates one of ``invariants``.

    It must do so under any active fault, or else check itself that no fault justifies it.
    """

    def register(make: Callable[[LogSpan], AlteredLog]) -> None:
        DEFECTS.append(Defect(invariants, make.__name__.replace("_", " "), make, min_s, max_s))

    return register


def add(span: LogSpan, events: Iterable[Event]) -> AlteredLog:
    """Return the log with ``events`` added, if there are any."""
    new = list(events)
    return [*span.events, *new] if new else None


def pick(span: LogSpan, candidates: Iterable[Any]) -> Any:
    """Return one of ``candidates``, or None if there are none."""
    ordered = sorted(candidates, key=str)
    return span.random.choice(ordered) if ordered else None
