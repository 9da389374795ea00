"""How long the cluster ran without full redundancy, so that another failure could have taken the service down."""

from __future__ import annotations

from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.survivability import partition_victims
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.model.event import Event

_POWER = ("power.on", "power.off", "power.paused", "power.resumed")


def redundancy(history: History) -> dict[str, Any] | None:
    """Return the longest time without full redundancy, or None if it was never lost.

    The time starts at the first sign of a loss: a stopped machine, a missing member, a replica that fell behind, or a
    fault that keeps a node from running services. It ends when all members see each other, all replicas are up to date,
    and no such fault is active.

    Returns:
        ``lost_s`` and ``restored_s`` in seconds from the start of the log (``restored_s`` is None if the log ends
        first), ``seconds`` with its error bound ``plus_minus``, and ``after_heal_s``, the part after the last healing.
    """
    ready_ns = history.ready_ns()
    if ready_ns is None:
        return None
    tracker = _RedundancyTracker(history)
    spans: list[tuple[Event, Event | None]] = []
    begun: Event | None = None
    for event in history.between(ready_ns + 1, history.end_ns):
        if not tracker.apply(event):
            continue
        if begun is None and not tracker.is_full():
            begun = event
        elif begun is not None and tracker.is_full():
            spans.append((begun, event))
            begun = None
    if begun is not None:
        spans.append((begun, None))
    if not spans:
        return None
    first, last = max(spans, key=lambda span: (span[1].t_ns if span[1] else history.end_ns) - span[0].t_ns)
    end_ns = last.t_ns if last else history.end_ns
    healed_ns = max(
        (
            record.healed_ns
            for record in fault_records(history)
            if record.healed_ns is not None and first.t_ns <= record.healed_ns <= end_ns
        ),
        default=None,
    )
    return {
        "lost_s": (first.t_ns - history.start_ns) / SECOND,
        "restored_s": (last.t_ns - history.start_ns) / SECOND if last else None,
        "seconds": (end_ns - first.t_ns) / SECOND,
        "plus_minus": (first.late_ns + (last.late_ns if last else 0)) / SECOND,
        "after_heal_s": None if healed_ns is None else (end_ns - healed_ns) / SECOND,
    }


class _RedundancyTracker:
    """Tracks what is missing while the log is read, starting from the ready cluster, in which nothing is."""

    def __init__(self, history: History) -> None:
        topology = self._topology = history.topology
        self._members = frozenset(topology.cluster_nodes)
        self._nodes = frozenset(topology.service_nodes)
        # VRRP has no membership: each director sees only itself.
        self._sees_all = not topology.stack.moves_addresses_only
        self._records = {record.id: record for record in fault_records(history)}
        self._down: set[str] = set()  # off, paused, or on again and not yet a member
        self._alone: set[str] = set()  # members that lack another member or quorum
        self._behind: set[tuple[str, str, str]] = set()  # (node, DRBD resource, event kind) of replicas out of sync
        self._degrading_faults: set[str] = set()  # active faults that keep a node from running services or cut it off

    def is_full(self) -> bool:
        """Return whether nothing is missing."""
        return not (self._down or self._alone or self._behind or self._degrading_faults)

    def apply(self, event: Event) -> bool:
        """Apply ``event``, and return whether it may have changed the redundancy."""
        kind, node = event.kind, event.node
        if kind in ("fault.injected", "fault.healed"):
            return self._apply_fault(event)
        if node not in self._nodes:
            return False
        if kind in _POWER:
            # A node that is powered on counts as down until it is a member.
            if kind in ("power.off", "power.paused"):
                self._down.add(node)
            elif kind == "power.resumed":
                self._down.discard(node)
            if kind == "power.off":
                self._alone.discard(node)
                self._behind = {replica for replica in self._behind if replica[0] != node}
        elif kind == "quorum":
            is_complete = event.data["quorate"] and (not self._sees_all or self._members <= set(event.data["members"]))
            (self._alone.discard if is_complete else self._alone.add)(node)
            if is_complete:
                self._down.discard(node)
        elif kind == "agent.start" and node not in self._members:
            self._down.discard(node)  # a remote node has no quorum of its own
        elif kind in ("drbd.disk", "drbd.connection"):
            is_synced = event.data.get("disk") == "UpToDate" or event.data.get("connection") == "Connected"
            key = (node, str(event.data["resource"]), kind)
            (self._behind.discard if is_synced else self._behind.add)(key)
        else:
            return False
        return True

    def _apply_fault(self, event: Event) -> bool:
        record = self._records.get(str(event.data.get("id")))
        if record is None:
            return False
        impact = record.impact
        if (
            not (impact.lost | impact.left | impact.ineligible | partition_victims(self._topology, impact))
            & self._nodes
        ):
            return False
        (self._degrading_faults.add if event.kind == "fault.injected" else self._degrading_faults.discard)(record.id)
        return True
