"""Finds active faults that the harness itself has ended, by healing another fault.

Such a run did not test what its scenario says, so it is BROKEN. The rule trusts nothing that the faults declare about
their state. It compares observations: a change that a fault brought about was reversed while that fault was active,
just after the healing of another one, and neither the cluster nor a step explains that.
"""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.node_states import OFF
from fenceline.model.event import (
    FAULT_STOPS,
    CommandRun,
    DeviceRequest,
    FaultHealed,
    FaultUnhealed,
    Healing,
    LinkDown,
    LinkUp,
    ManualStep,
    NodeEvent,
    OutletSwitched,
    Paused,
    PoweredOff,
    Restored,
    Resumed,
    View,
)
from fenceline.model.verdict import Verdict

_ROUNDING_NS = SECOND // 1000  # of FaultHealed.seconds
_REPORT_NS = 2 * SECOND  # time until an agent has reported that the cluster software has stopped
_START_NS = 30 * SECOND  # time from a healing until the software that it started is a member
_DEVICE_NS = 5 * SECOND  # time from a request until a fence device has carried it out

#: An observation that a fault's effect has ended, its description, and how long after its cause it may come.
_Reversal = tuple[NodeEvent, str, int]


def judge_ended_faults(history: History, tally: Tally) -> None:
    """Add BROKEN to ``tally`` for each fault that the healing of another one has ended."""
    records = {record.begin.id: record for record in fault_records(history)}
    healings = {
        healed.id: Span(healed.t_ns - to_ns(healed.seconds or 0.0) - _ROUNDING_NS, healed.t_ns)
        for healed in history.of(FaultHealed)
    }
    # The log does not say when these healings began.
    untimed = {stage.id for stage in history.of(FaultUnhealed)}
    untimed |= {healed.id for healed in history.of(FaultHealed) if healed.seconds is None}
    for fault_id, record in records.items():
        if record.confirmed_ns is None or fault_id in untimed or record.begin.once or record.begin.is_manual:
            continue
        ends_ns = [first_ns(history.of(Healing, during=Span(record.confirmed_ns)))]
        ends_ns += [healings[fault_id].start_ns] if fault_id in healings else []
        ends_ns += [] if record.begin.lasts_s is None else [record.begin.t_ns + to_ns(record.begin.lasts_s)]
        active = Span(record.confirmed_ns, min(ends_ns) - 1)
        for event, what, delay_ns in _reversals(history, record, active):
            causes = (
                records[other]
                for other, healing in healings.items()
                if other in records and healing.start_ns in active and event.t_ns in healing.widened(after_ns=delay_ns)
            )
            if (cause := first(causes)) and not _was_requested(history, event, active):
                reason = f"the harness ended the active fault {record.title} when it healed {cause.title}"
                tally.add(Verdict.BROKEN, event.t_ns, f"{reason}: {what} at {history.at(event.t_ns)}", event)


def _is_effect_of(history: History, record: FaultRecord, event: NodeEvent | None) -> bool:
    """Return whether ``event`` came while ``record``, and no other fault, was being injected into its node."""

    def was_injecting(other: FaultRecord, event: NodeEvent) -> bool:
        end_ns = other.unconfirmed.t_ns if other.unconfirmed else other.confirmed_ns or FOREVER
        return event.node in other.begin.targets and other.begin.t_ns <= event.t_ns < end_ns

    return event is not None and [other for other in fault_records(history) if was_injecting(other, event)] == [record]


def _reversals(history: History, record: FaultRecord, active: Span) -> Iterator[_Reversal]:
    for node in history.topology.nodes:
        yield from _continuations(history, record, node, Span(record.begin.t_ns, active.end_ns))
        was_cut = _is_effect_of(history, record, history.last(PoweredOff, node, active.start_ns))
        is_kept_off = was_cut and history.power_at(node, active.start_ns) == OFF
        boot = first(history.boots(node, active)) if is_kept_off else None
        if boot and not _was_restarted_by_cluster(history, node, Span(record.begin.t_ns, boot.t_ns)):
            yield boot, f"{node} was switched on", to_ns(history.topology.timing.boot_s)
        view = _first_membership(history, node, active) if node in record.impact.left else None
        if view and not _was_restarted_by_cluster(history, node, Span(record.begin.t_ns, view.t_ns)):
            yield view, f"the cluster software of {node} ran again", _START_NS


def _continuations(history: History, record: FaultRecord, node: str, whole: Span) -> Iterator[_Reversal]:
    """Yield the ends of the pauses and cable cuts of a fault, unless it repeats them, as a flapping link does."""
    pauses, resumed = history.of(Paused, node, whole), first(history.of(Resumed, node, whole))
    if len(pauses) == 1 and _is_effect_of(history, record, pauses[0]) and resumed:
        yield resumed, f"{node} was resumed", 0
    for network in history.topology.networks_of(node):
        cuts = [cut for cut in history.of(LinkDown, node, whole) if cut.network == network]
        up = first(up for up in history.of(LinkUp, node, whole) if up.network == network)
        if not (cuts and up and _is_effect_of(history, record, cuts[0]) and cuts[-1].t_ns < up.t_ns):
            continue
        # The cut of an attached node consists of rules, which go with its power.
        if history.topology.has_fabric or not history.of(PoweredOff, node, whole):
            yield up, f"the cable of {node} in {network} was plugged in", 0


def _first_membership(history: History, node: str, active: Span) -> View | None:
    """Return the first sign of the cluster software of ``node``, if that was stopped at the start of ``active``."""
    stopped = history.last(View, node, active.start_ns)
    if stopped and stopped.members:
        stopped = first(history.of(View, node, Span(active.start_ns, active.start_ns + _REPORT_NS)))
    if stopped is None or stopped.members or history.boots(node, Span(stopped.t_ns, active.start_ns)):
        return None
    return first(view for view in history.of(View, node, active & Span(stopped.t_ns)) if view.members)


def _was_restarted_by_cluster(history: History, node: str, span: Span) -> bool:
    """Return whether a fence device, a watchdog or the node itself may have caused a boot of ``node`` in ``span``."""
    boots = history.boots(node, span)
    if not boots or not history.topology.has_virtual_hardware:  # the log does not show what real fence devices do
        return bool(boots)
    # A BMC may be wired to another node.
    lead = Span(boots[0].t_ns - to_ns(history.topology.timing.boot_s) - _DEVICE_NS, boots[0].t_ns)
    requests = (*history.of(DeviceRequest, node, span), *history.of(DeviceRequest, during=lead))
    return (
        any(request.action in ("on", "cycle", "reset") for request in requests)
        or any(not outlet.on for outlet in history.of(OutletSwitched, node, span))
        or any(stop.why not in FAULT_STOPS for stop in history.of(PoweredOff, node, span))
    )


def _was_requested(history: History, event: NodeEvent, active: Span) -> bool:
    """Return whether a step may have asked for ``event``."""
    before = Span(active.start_ns, event.t_ns)
    steps = (Restored, CommandRun, ManualStep) if isinstance(event, View) else (Restored,)
    return any(history.of(step, event.node, before) for step in steps)
