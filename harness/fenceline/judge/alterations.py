"""The check that a run does not owe its success to one of the topology's ``alterations``."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import Span
from fenceline.model.alteration import Alteration, Circumstance
from fenceline.model.event import (
    DrbdConnection,
    DrbdDisk,
    Event,
    FaultBegin,
    Healing,
    Paused,
    PoweredOff,
    Ready,
    Unclean,
    View,
)
from fenceline.model.verdict import CheckResult, Verdict

ALTERATIONS = "alterations"
#: The values of ``PoweredOff.why`` after a fence device, a poison pill or a watchdog has stopped a machine.
_FENCING_STOPS = ("fence", "sysrq", "watchdog")


def check_alterations(history: History) -> CheckResult:
    """Return UNKNOWN if the run depends on an alteration: the real cluster might have failed it."""
    tally = Tally(ALTERATIONS)
    for alteration in history.topology.alterations:
        if event := min(_dependent_events(history, alteration), key=lambda event: event.t_ns, default=None):
            reason = f"this run depends on a change of your configuration: {alteration.change}"
            tally.add(Verdict.UNKNOWN, event.t_ns, reason, event, kind="altered")
    return tally.result("this run depends on no change of your configuration")


def _dependent_events(history: History, alteration: Alteration) -> Iterator[Event]:
    for circumstance in alteration.matters:
        yield from _EVENTS[circumstance](history, Span(history.ready_ns))
    yield from (begin for begin in history.of(FaultBegin) if begin.fault in alteration.faults)


def _readiness(history: History, _span: Span) -> Iterator[Event]:
    yield from history.of(Ready) or history.events[:1]


def _member_losses(history: History, span: Span) -> Iterator[Event]:
    members = history.topology.cluster_nodes
    for node in members:
        yield from history.of(PoweredOff, node, span)
        yield from history.of(Paused, node, span)
        yield from (view for view in history.of(View, node, span) if len(view.members) < len(members))


def _rejoins(history: History, _span: Span) -> Iterator[Event]:
    """Yield the faults that took a member away, and that were healed before the final healing."""
    healing_ns = first_ns(history.of(Healing))
    for record in fault_records(history):
        impact = record.begin.impact
        is_about_member = not (impact.lost | impact.left).isdisjoint(history.topology.cluster_nodes)
        if is_about_member and record.healed_ns is not None and record.healed_ns < healing_ns:
            yield record.begin


def _fencings(history: History, span: Span) -> Iterator[Event]:
    yield from history.of(Unclean, during=span)
    yield from (stop for stop in history.of(PoweredOff, during=span) if stop.why in _FENCING_STOPS)


def _replica_losses(history: History, span: Span) -> Iterator[Event]:
    yield from (change for change in history.of(DrbdConnection, during=span) if change.connection != "Connected")
    yield from (change for change in history.of(DrbdDisk, during=span) if change.disk not in ("", "UpToDate"))


def _storage_losses(history: History, span: Span) -> Iterator[Event]:
    for begin in history.of(FaultBegin, during=span):
        if begin.impact.io_timeout_s or begin.impact.lost_paths or begin.impact.lost_sbd_disks:
            yield begin


_EVENTS: dict[Circumstance, Callable[[History, Span], Iterator[Event]]] = {
    "always": _readiness,
    "member-loss": _member_losses,
    "rejoin": _rejoins,
    "fencing": _fencings,
    "replica-loss": _replica_losses,
    "storage-loss": _storage_losses,
}
