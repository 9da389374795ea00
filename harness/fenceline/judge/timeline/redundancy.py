"""How long the cluster ran without full redundancy, so that another failure could have taken the service down."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import partition_victims
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import (
    AgentStart,
    BootSkipped,
    Drbd,
    Event,
    FaultHealed,
    FaultStage,
    HealthCheck,
    ManualStep,
    NodeEvent,
    Paused,
    PoweredOff,
    Recovery,
    Resumed,
    View,
    events_of,
)

_KINDS = ("fault.injected", "quorum", "agent.start", "drbd.disk", "drbd.connection")
_POWER_KINDS = ("power.off", "power.paused", "power.resumed")


def redundancy(history: History) -> dict[str, Any] | None:
    """Return the longest time without full redundancy, or None if it was never lost.

    The time starts at the first sign of a loss: a stopped machine, a missing member, a replica that fell behind, or a
    fault that keeps a node from running services. It ends with the next health check that finds no problem, because
    only that shows that the replicas replicate and the services could fail over.

    Returns:
        ``lost_s`` and ``restored_s`` in seconds from the start of the log, ``seconds`` with its error bound
        ``plus_minus``, which includes the time in which nobody checked, and ``after_heal_s``, the part after the last
        healing. If no check followed the last loss, ``restored_s`` is None and ``seconds`` is a lower bound.
        The same holds after a manual step, since nobody knows when an administrator would have done it.
        Both lengths include the boot time that the final healing skipped, which is ``skipped_boot_s`` if there was any.
        If it was also lost at other times, ``other_losses_s`` has a lower bound for each of them.
    """
    losses = _losses(history) if history.is_ready else []
    if not losses:
        return None
    longest_seen = max(losses, key=lambda loss: loss.seen.seconds)
    is_restored = losses[-1].restored_ns is not None and not history.of(ManualStep)
    loss = max(losses, key=lambda loss: loss.possible.seconds) if is_restored else longest_seen
    span = loss.possible if is_restored else loss.seen
    healings = history.of(FaultHealed, during=span)
    skips, after_heal = history.of(BootSkipped), Span(healings[-1].t_ns, span.end_ns) if healings else None
    skipped_s = skipped_boot_s(skips, span)
    others_s = [other.seen.seconds for other in losses if not other.possible.touches(span)]
    return {
        "lost_s": (span.start_ns - history.start_ns) / SECOND,
        "restored_s": (span.end_ns - history.start_ns) / SECOND if is_restored else None,
        "seconds": span.seconds + skipped_s,
        "plus_minus": span.seconds - longest_seen.seen.seconds + (loss.first.late_ns + longest_seen.late_ns) / SECOND,
        "after_heal_s": after_heal.seconds + skipped_boot_s(skips, after_heal) if after_heal is not None else None,
        **({"skipped_boot_s": skipped_s} if skipped_s else {}),
        **({"other_losses_s": others_s} if others_s else {}),
    }


def skipped_boot_s(events: Iterable[Event], span: Span) -> float:
    """Return how much longer ``span`` would have been without quick boots. Several nodes boot at the same time."""
    return max((skip.seconds for skip in events_of(BootSkipped, events) if skip.t_ns in span), default=0.0)


@dataclass
class _Loss:
    """A loss of redundancy that began with the event ``first``.

    It lasted at least until ``seen_until_ns``, which may be ``late_ns`` late, and at most until ``restored_ns``.
    """

    first: Event
    seen_until_ns: int
    late_ns: int = 0
    restored_ns: int | None = None

    @property
    def seen(self) -> Span:
        return Span(self.first.t_ns, self.seen_until_ns)

    @property
    def possible(self) -> Span:
        return Span(self.first.t_ns, self.restored_ns or self.seen_until_ns)


def _losses(history: History) -> list[_Loss]:
    # In virtual time, the first fault may have the same timestamp as the ready event.
    tracker, period = _RedundancyTracker(history), Span(history.ready_ns, history.end_ns)
    losses: list[_Loss] = []
    is_degraded = is_recovering = False
    events = [*history.events_of(*_KINDS, *_POWER_KINDS, "health", "recovery")]
    events += [FaultHealed(t_ns=record.span.end_ns, id=record.begin.id) for record in fault_records(history)]
    for event in sorted(events, key=lambda event: event.t_ns):
        if event.t_ns not in period:
            continue
        was_degraded, is_degraded = is_degraded, tracker.is_degraded_after(event)
        if is_degraded:
            losses += [] if was_degraded else [_Loss(event, history.end_ns)]
        elif was_degraded:
            losses[-1].seen_until_ns, losses[-1].late_ns, is_recovering = event.t_ns, event.late_ns, True
        elif _shows_health(event):
            is_recovering = False
            for loss in losses:
                loss.restored_ns = loss.restored_ns or event.t_ns
        elif event.kind == "fault.injected":
            is_recovering = False  # problems from now on may be new ones
        elif is_recovering and isinstance(event, HealthCheck):
            losses[-1].seen_until_ns = max(losses[-1].seen_until_ns, event.asked_ns)
    return losses


def _shows_health(event: Event) -> bool:
    if isinstance(event, Recovery):
        return not (event.problems or event.skipped)
    return isinstance(event, HealthCheck) and not event.problems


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
            case PoweredOff():  # it stays down until it is a member again
                self._missing = {entry for entry in self._missing if entry[0] != event.node} | {(event.node, "power")}
            case Paused() | Resumed():
                self._set(event.node, "power", isinstance(event, Paused))
            case View() if event.quorate and self._members <= event.members:
                self._missing -= {(event.node, "members"), (event.node, "power")}
            case View():
                self._set(event.node, "members", True)
            case AgentStart() if event.node not in self._topology.cluster_nodes or not self._topology.stack.is_known:
                self._set(event.node, "power", False)  # it reports no quorum
            case Drbd():
                is_synced = event.disk == "UpToDate" or event.connection == "Connected"
                self._set(event.node, f"{event.kind} {event.resource}", not is_synced)

    def _set(self, subject: str, what: str, is_missing: bool) -> None:
        (self._missing.add if is_missing else self._missing.discard)((subject, what))
