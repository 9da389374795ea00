"""Turns the events of one node into intervals: when it was running, had quorum and held each resource."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.intervals import Edge, Ended, Interval, Key
from fenceline.judge.timeline.resources import LEADER
from fenceline.model.event import Address, AgentStart, Drbd, Event, FilesystemUse, Leader, Listen, Mount, Power, View

#: The guest agent reports the complete state when it starts. A resource that it reports again within this time was
#: held without a break. Any other resource had been released by then.
BASELINE_NS = 2 * SECOND

ON, PAUSED, OFF = "on", "paused", "off"
_POWER_STATES = {"power.on": ON, "power.resumed": ON, "power.paused": PAUSED, "power.off": OFF}
QUORUM: Key = ("quorum", "")
POWER: Key = ("power", "")


def node_intervals(node: str, events: Sequence[Event], start_ns: int) -> list[Interval]:
    """Return all intervals of ``node``, given its typed ``events`` in a log that begins at ``start_ns``."""
    tracker = _NodeTracker(node, _initial_state(events), start_ns)
    for event in events:
        if isinstance(event, Power):
            tracker.change_power(event)
        elif isinstance(event, AgentStart):
            tracker.restart_agent(event)
        elif isinstance(event, FilesystemUse):
            tracker.report(event.key, event.present or None, event)
        elif (reported := reported_state(event)) is not None:
            tracker.report(*reported, event)
        if event.source == "guest":
            tracker.heard_ns = event.t_ns
    return tracker.finish()


def reported_state(event: Event) -> tuple[Key, bool | None] | None:
    """Return the key that ``event`` reports on and its value, which is None for a resource that is absent."""
    match event:
        case View():
            return QUORUM, event.quorate
        case Mount():
            return ("mount", event.mountpoint), event.mounted or None
        case Address():
            return ("address", event.ip.split("/")[0]), event.present or None
        case Listen():
            return ("listen", event.port), event.present or None
        case Leader():
            return LEADER, event.present or None
        case Drbd(kind="drbd.role"):
            return ("primary", event.resource), event.role == "Primary" or None
    return None


def _initial_state(events: Sequence[Event]) -> str:
    """Return the power state before the first event, which the first power event states or implies."""
    was_heard = False
    for event in events:
        was_heard = was_heard or event.source == "guest"
        if isinstance(event, Power):
            before = {"power.on": ON if was_heard else OFF, "power.resumed": PAUSED}.get(event.kind, ON)
            return _POWER_STATES[event.kind] if event.baseline else before
    return ON


class _NodeTracker:
    """Tracks one node while the log is read: its open intervals and those that have ended."""

    def __init__(self, name: str, state: str, start_ns: int) -> None:
        self._name = name
        self.heard_ns = start_ns
        self._closed: list[Interval] = []
        self._open = {POWER: Interval(name, POWER, Edge(start_ns, start_ns), value=state)}
        #: The intervals that were open when the agent restarted, each with the time of its possible end.
        self._unconfirmed: dict[Key, tuple[Interval, Edge]] = {}

    def change_power(self, event: Power) -> None:
        """Apply a power event. Ignore one that changes nothing, such as a repeated baseline."""
        state, before = _POWER_STATES[event.kind], self._open[POWER].value
        if state == before or (before == OFF and event.kind != "power.on"):
            return
        ended = {ON: Ended.RELEASED, PAUSED: Ended.PAUSED, OFF: Ended.OFF}[state]
        if state == OFF:
            self._close_unconfirmed()
        for key in list(self._open) if state == OFF else [POWER]:
            self._close(self._open.pop(key), Edge.of(event), ended)
        self._open[POWER] = Interval(self._name, POWER, Edge.of(event), value=state)

    def restart_agent(self, event: Event) -> None:
        """Handle an agent start: everything that the node held is unconfirmed until the agent reports it again."""
        self._close_unconfirmed()
        # The resource may have been released at any time since the agent was last heard.
        edge = Edge(min(self.heard_ns, event.t_ns - event.late_ns), event.t_ns, event)
        self._unconfirmed = {key: (self._open.pop(key), edge) for key in list(self._open) if key != POWER}

    def report(self, key: Key, value: bool | None, event: Event) -> None:
        """Record that ``key`` now has ``value``. None means that it is gone."""
        if self._open[POWER].value == OFF:
            return  # a late report from the pipe of a dead machine: its intervals ended with the power
        if key in self._unconfirmed:
            interval, edge = self._unconfirmed[key]
            is_baseline = event.t_ns - edge.latest_ns <= BASELINE_NS
            if is_baseline and value is None:
                return  # a starting agent may report a resource, such as DRBD, as absent before it has looked
            del self._unconfirmed[key]
            if is_baseline and interval.value == value:
                self._open[key] = interval
            else:
                self._close(interval, edge, Ended.AGENT_RESTARTED)
        if key in self._open and self._open[key].value != value:
            self._close(self._open.pop(key), Edge.of(event), Ended.RELEASED)
        if key not in self._open and value is not None:
            self._open[key] = Interval(self._name, key, Edge.of(event), value=value)

    def finish(self) -> list[Interval]:
        """Return all intervals, at the end of the log."""
        self._close_unconfirmed()
        return [*self._closed, *self._open.values()]

    def _close(self, interval: Interval, edge: Edge, ended: Ended) -> None:
        self._closed.append(replace(interval, end=edge, ended=ended))

    def _close_unconfirmed(self) -> None:
        for interval, edge in self._unconfirmed.values():
            self._close(interval, edge, Ended.AGENT_RESTARTED)
        self._unconfirmed = {}
