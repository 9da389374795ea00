"""How long the cluster ran without full redundancy, so that another failure could have taken the service down."""

from __future__ import annotations

from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.events import AgentStart, Drbd, FaultStage, NodeEvent, Paused, PowerOff, Resumed, View
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Event
from fenceline.model.survivability import partition_victims

_KINDS = ("fault.injected", "fault.healed", "quorum", "agent.start", "drbd.disk", "drbd.connection")
_POWER_KINDS = ("power.off", "power.paused", "power.resumed")


def redundancy(history: History) -> dict[str, Any] | None:
    """Return the longest time without full redundancy, or None if it was never lost.

    The time starts at the first sign of a loss: a stopped machine, a missing member, a replica that fell behind, or a
    fault that keeps a node from running services. It ends when all members see each other, all replicas are up to date,
    and no such fault is active.

    Returns:
        ``lost_s`` and ``restored_s`` in seconds from the start of the log (``restored_s`` is None if the log ends
        first), ``seconds`` with its error bound ``plus_minus``, and ``after_heal_s``, the part after the last healing.
    """
    tracker, period = _RedundancyTracker(history), Span(history.ready_ns + 1, history.end_ns)
    changes: list[Event] = []  # a loss, its end, the next loss, ...
    for event in history.events_of(*_KINDS, *_POWER_KINDS) if history.is_ready else ():
        if event.t_ns in period and tracker.is_degraded_after(event) != len(changes) % 2:
            changes.append(event)
    if not changes:
        return None
    end = Event(history.end_ns, "scenario", None, "scenario.end")
    pairs = zip(changes[::2], [*changes[1::2], end], strict=False)
    lost, restored = max(pairs, key=lambda pair: pair[1].t_ns - pair[0].t_ns)
    span = Span(lost.t_ns, restored.t_ns)
    healings = history.of(FaultStage, during=span, kind="fault.healed")
    return {
        "lost_s": (lost.t_ns - history.start_ns) / SECOND,
        "restored_s": None if restored is end else (restored.t_ns - history.start_ns) / SECOND,
        "seconds": span.seconds,
        "plus_minus": (lost.late_ns + restored.late_ns) / SECOND,
        "after_heal_s": (span.end_ns - healings[-1].t_ns) / SECOND if healings else None,
    }


class _RedundancyTracker:
    """Tracks what is missing while the log is read, starting from the ready cluster, in which nothing is."""

    def __init__(self, history: History) -> None:
        topology = self._topology = history.topology
        # VRRP has no membership: each director sees only itself.
        self._members = frozenset(() if topology.stack.moves_addresses_only else topology.cluster_nodes)
        self._degrading_faults = {
            record.begin.id
            for record in fault_records(history)
            if (record.impact.unavailable | partition_victims(topology, record.impact)) & set(topology.service_nodes)
        }
        #: (node or fault id, what it lacks)
        self._missing: set[tuple[str, str]] = set()

    def is_degraded_after(self, event: Event) -> bool:
        """Apply ``event``, and return whether anything is missing."""
        if isinstance(event, FaultStage) and event.id in self._degrading_faults:
            self._set(event.id, "fault", event.kind == "fault.injected")
        elif isinstance(event, NodeEvent) and event.node in self._topology.service_nodes:
            self._apply(event)
        return bool(self._missing)

    def _apply(self, event: NodeEvent) -> None:
        match event:
            case PowerOff():  # it stays down until it is a member again
                self._missing = {entry for entry in self._missing if entry[0] != event.node} | {(event.node, "power")}
            case Paused() | Resumed():
                self._set(event.node, "power", isinstance(event, Paused))
            case View() if event.quorate and self._members <= event.members:
                self._missing -= {(event.node, "members"), (event.node, "power")}
            case View():
                self._set(event.node, "members", True)
            case AgentStart() if event.node not in self._topology.cluster_nodes:
                self._set(event.node, "power", False)  # a remote node has no quorum of its own
            case Drbd():
                is_synced = event.disk == "UpToDate" or event.connection == "Connected"
                self._set(event.node, f"{event.kind} {event.resource}", not is_synced)

    def _set(self, subject: str, what: str, is_missing: bool) -> None:
        (self._missing.add if is_missing else self._missing.discard)((subject, what))
