"""Invariants: only legitimate victims of a fault are fenced, and no node is fenced twice for one fault.

These two cover the time from the first fault on. ``healthy_cluster_fences_nobody`` covers the time before it. The
events ``bmc.request`` and ``bmc.done`` are a request to a node's fence device and the device's reply. A split is a
network partition.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import DECISION_S, Cause, Causes, Split, manual_change_spans
from fenceline.judge.exemptions.failure_detection import was_detected
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.invariants.exclusive_access import BMC_TOLERANCE_NS
from fenceline.judge.invariants.interruption_causes import was_frozen
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, History, node_of
from fenceline.judge.timeline.node_losses import member_losses
from fenceline.model.event import Event, is_self_shutdown
from fenceline.model.verdict import CheckResult, Verdict

#: If more membership losses than this are expected, they cannot be distinguished from a fencing loop.
_MAX_EXPECTED_LOSSES = 100.0


@dataclass(frozen=True, slots=True)
class Fencing:
    """The fencing of ``node``, first requested at ``requested_ns`` and effective at ``at_ns``.

    ``was_off`` is true if the node was already off, so that the device only had to confirm it.
    """

    node: str
    at_ns: int
    requested_ns: int
    events: tuple[Event, ...]
    was_off: bool = False


def fencings(history: History) -> list[Fencing]:
    """Return all fencings in the log, in time order."""
    result = []
    for event in history.fencing_events():
        request = _first_request(history, event) if event.kind == "power.off" else None
        result.append(
            Fencing(
                node_of(event),
                event.t_ns,
                request.t_ns if request else event.t_ns,
                (request, event) if request else (event,),
            )
        )
    for event in history.by_kind.get("bmc.done", ()):
        if event.node is None or event.data.get("action") not in POWER_CUT_ACTIONS or not event.data.get("ok"):
            continue
        if not any(
            fencing.node == event.node
            and fencing.requested_ns - BMC_TOLERANCE_NS <= event.t_ns
            and fencing.at_ns + history.topology.fencing.timeout * SECOND >= event.t_ns
            for fencing in result
        ):
            result.append(Fencing(event.node, event.t_ns, event.t_ns, (event,), was_off=True))
    return sorted(result, key=lambda fencing: fencing.at_ns)


def _first_request(history: History, cut: Event) -> Event | None:
    """Return the first request that led to the power-off ``cut``, since the last boot and within the fencing timeout.

    For a node that SBD reset, return the last poison pill that another node wrote.
    """
    sbd = history.topology.fencing.sbd
    if sbd is not None and cut.data.get("why") == "sysrq":
        since_ns = cut.t_ns - round(sbd.message_wait * SECOND)
        return next(
            (
                event
                for event in reversed(history.by_kind.get("write", ()))
                if event.node != cut.node and event.data.get("lun") in sbd.luns and since_ns <= event.t_ns <= cut.t_ns
            ),
            None,
        )
    begin_ns = cut.t_ns - round(history.topology.fencing.timeout * SECOND)
    on_ns = max(
        (
            event.t_ns
            for event in history.by_kind.get("power.on", ())
            if event.node == cut.node and event.t_ns < cut.t_ns
        ),
        default=begin_ns,
    )
    return next(
        (
            event
            for event in history.by_kind.get("bmc.request", ())
            if event.node == cut.node
            and event.data.get("action") in POWER_CUT_ACTIONS
            and max(begin_ns, on_ns) <= event.t_ns <= cut.t_ns
        ),
        None,
    )


@invariant(
    "fenced only for cause",
    order=150,
    violated_when=(
        "After the first fault, a node was fenced (or its fence device was asked to fence it), or it rebooted or "
        "shut down by itself, although no active fault made it a legitimate victim."
    ),
)
def fenced_only_for_cause(history: History) -> CheckResult:
    """Check that, from the first fault on, only legitimate victims of an active or just healed fault are fenced.

    The same applies to fencing requests, and to nodes that reboot or shut down by themselves. The result is UNKNOWN if
    the host starved a member of CPU so that it looked lost.

    A node is a legitimate victim in these cases:

    - The fault's ``Impact`` lists it as lost or as a victim.
    - It may be on the losing side of a split. In a symmetric split, either side may be fenced.
    - Packet loss or delay may get it or a peer declared dead.
    - Faults left it without quorum, and it must then reset itself (diskless SBD, or the policy ``suicide``).
    - It lost power for one of these reasons, and is not yet a quorate member again.
    - It could not stop its cluster file system, which was frozen because of another node.
    - It left in maintenance mode with a cluster file system mounted, or was still down when maintenance ended.
    - A fault made it unclean while all its peers were down, and none has been back long enough to fence it.
    """
    tally = Tally("fenced only for cause")
    first_fault_ns = history.first_fault_ns()
    causes = Causes(history)
    judged = []
    all_fencings = fencings(history)
    for fencing in all_fencings:
        if first_fault_ns is None or fencing.requested_ns < first_fault_ns:
            continue
        judged.append(fencing.node)
        recovered_remark = _recovered_remark(history, causes, fencing, all_fencings)
        lacks_cause = recovered_remark or not causes.is_legitimate_victim(fencing.node, fencing.requested_ns)
        if lacks_cause and not was_frozen(history, fencing.node, fencing.requested_ns):
            doubt = starvation_remark(history, fencing.requested_ns)
            remark = recovered_remark or _no_cause_remark(causes, fencing.node, fencing.requested_ns)
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                fencing.at_ns,
                f"{fencing.node} was fenced at {history.at(fencing.at_ns)}{remark}{doubt}",
                *fencing.events,
            )
    for event in history.by_kind.get("bmc.request", ()):
        if event.data.get("action") not in POWER_CUT_ACTIONS or event.node is None:
            continue
        if first_fault_ns is None or event.t_ns < first_fault_ns:
            continue
        is_judged_above = any(
            fencing.node == event.node and fencing.requested_ns <= event.t_ns <= fencing.at_ns
            for fencing in all_fencings
        )
        if not is_judged_above and not causes.is_legitimate_victim(event.node, event.t_ns):
            doubt = starvation_remark(history, event.t_ns)
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                event.t_ns,
                f"{event.data.get('from', 'somebody')} asked the fence device of {event.node} for "
                f'"{event.data["action"]}" at '
                f"{history.at(event.t_ns)}{_no_cause_remark(causes, event.node, event.t_ns)}{doubt}",
                event,
            )
    for event in history.by_kind.get("power.off", ()):
        if not is_self_shutdown(event) or event.node not in history.topology.service_nodes:
            continue
        is_after_first_fault = first_fault_ns is not None and first_fault_ns <= event.t_ns <= history.end_ns
        if is_after_first_fault and not causes.explains_stop(event.node, event.t_ns):
            verb = "rebooted" if event.data["why"] == "reboot" else "shut down"
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f"{event.node} {verb} by itself at "
                f"{history.at(event.t_ns)}{_no_cause_remark(causes, event.node, event.t_ns)}",
                event,
            )
    return tally.result(f"each had a cause: {', '.join(judged)}" if judged else "nobody was fenced after a fault")


def _recovered_remark(history: History, causes: Causes, fencing: Fencing, all_fencings: list[Fencing]) -> str:
    """Return a clause for the violation's message if ``fencing`` hit a node that had long recovered, or else "".

    The node had been off or lost for a fault that has ended, and had been a member again for longer than an earlier
    fencing request could be pending. ``one_fault_one_fencing`` covers nodes that were already fenced for that fault.
    """
    absences = [
        (loss.seen.t_ns, loss.back_ns) for loss in member_losses(history) if loss.lost == fencing.node and loss.back_ns
    ]
    gone_ns, back_ns = max(
        (span for span in (*causes.downtime.get(fencing.node, ()), *absences) if span[1] < fencing.requested_ns),
        key=lambda span: span[1],
        default=(0, 0),
    )
    pending_ns = causes.reaction_ns - round(DECISION_S * SECOND)
    nearby = [cause for cause in causes.faults if cause.begin_ns <= fencing.requested_ns and cause.until_ns >= gone_ns]
    # A node that was never off may still have a stop that fails, or be fenced by a peer that could not do it before.
    fencing_was_hindered = any(
        cause.impact.unable_to_fence or cause.impact.unfenceable or cause.impact.dead_devices for cause in nearby
    )
    was_victim = any(fencing.node in cause.impact.victims for cause in nearby)
    is_pending = (gone_ns, back_ns) in absences and (was_victim or fencing_was_hindered)
    settled_ns = back_ns + pending_ns
    if not gone_ns or is_pending or fencing.requested_ns <= max(gone_ns + causes.reaction_ns, settled_ns):
        return ""
    fault_lasted = any(cause.record.ended_ns is None or cause.record.ended_ns > settled_ns for cause in nearby)
    fencing_was_delayed = any(
        cause.impact.affects_only_fencing or cause.impact.slower_s or cause.impact.fencing_slower for cause in nearby
    )
    was_fenced_already = any(
        other is not fencing and other.node == fencing.node and gone_ns <= other.at_ns < fencing.at_ns
        for other in all_fencings
    )
    if fault_lasted or fencing_was_delayed or was_fenced_already:
        return ""
    if was_detected(history, fencing.node, settled_ns, fencing.requested_ns):
        return ""  # it was lost again
    return f", though it had been back since {history.at(back_ns)}, and no fault had affected it since"


def _no_cause_remark(causes: Causes, node: str, ns: int) -> str:
    """Return a remark that names the active faults, none of which justifies the fencing."""
    titles = [cause.title for cause in causes.active_at(ns)]
    if not titles:
        return ", with no fault active"
    return f", which {' and '.join(dict.fromkeys(titles))} does not justify"


@invariant(
    "one fault, one fencing",
    order=160,
    violated_when=(
        "A node was fenced twice for the same fault, or the survivor of a network partition was fenced too after the "
        "other side had been. Or a node that had already been off for a fault rebooted or shut down by itself again."
    ),
)
def one_fault_one_fencing(history: History) -> CheckResult:
    """Check that no node is fenced again without a new fault, and that the survivor of a split is not fenced for it.

    If both sides of a split requested fencing before either was off, that is a fence race, and neither counts as the
    survivor. With intermittent heartbeat loss, each loss is a new cause, up to the number that the loss rate explains.
    ``fenced_only_for_cause`` reports fencings that have no cause at all.
    """
    tally = Tally("one fault, one fencing", manual_change_spans(history))
    causes = Causes(history)
    first_fault_ns = history.first_fault_ns()
    all_fencings: list[Fencing] = []
    for fencing in fencings(history):
        if first_fault_ns is None or fencing.requested_ns < first_fault_ns:
            continue
        targeting = causes.targeting_faults(fencing.node, fencing.requested_ns)
        splitting = causes.splits_against(fencing.node, fencing.requested_ns)
        degrading = causes.link_degrading_faults(fencing.node, fencing.requested_ns)
        last = next((other for other in reversed(all_fencings) if other.node == fencing.node), None)
        all_fencings.append(fencing)
        has_cause = bool(targeting or splitting or degrading)
        is_other_cause = fencing.was_off or has_cause
        if last is not None and not is_other_cause and _is_same_quorum_loss(history, causes, fencing, last):
            tally.add(
                Verdict.FAIL,
                fencing.at_ns,
                f"{fencing.node} was fenced again at {history.at(fencing.at_ns)} for lack of quorum, which it had "
                f"not regained since it was fenced at {history.at(last.at_ns)}",
                *last.events,
                *fencing.events,
            )
        if not has_cause or (fencing.was_off and last is not None):
            continue  # a device may confirm more than once that a node is off
        if any(last is None or cause.begin_ns > last.at_ns for cause in targeting):
            continue
        if degrading:
            # While heartbeats are lost intermittently, each loss is a new cause.
            since_ns = min(cause.begin_ns for cause in degrading)
            count = 1 + sum(other.requested_ns >= since_ns for other in all_fencings[:-1])
            explained = _max_explained_fencings(degrading, fencing.requested_ns - since_ns)
            if count > explained:
                tally.add(
                    Verdict.FAIL,
                    fencing.at_ns,
                    f"{fencing.node} was fenced at {history.at(fencing.at_ns)}, fencing {count} in "
                    f"{(fencing.requested_ns - since_ns) / SECOND:.0f} s of {degrading[0].title}: the loss rate "
                    f"explains at most {explained} in that time",
                    *fencing.events,
                )
            continue
        conflicts = [_conflicting_fencing(split, fencing, last, all_fencings[:-1]) for split in splitting]
        if None in conflicts:
            continue
        before = conflicts[0] if conflicts else last
        assert before is not None  # a first fencing for a targeting fault was accepted above
        title = splitting[0].title if conflicts else targeting[0].title
        again = (
            f"{fencing.node} was fenced again at {history.at(fencing.at_ns)}"
            if before.node == fencing.node
            else (
                f"{fencing.node}, which had survived the fencing of {before.node}, was fenced at "
                f"{history.at(fencing.at_ns)}"
            )
        )
        tally.add(
            Verdict.FAIL,
            fencing.at_ns,
            f"{again}, because of {title}, for which {before.node} had been fenced at {history.at(before.at_ns)}",
            *before.events,
            *fencing.events,
        )
    for event, previous_stop in _repeated_self_stops(history, causes):
        verb = "rebooted" if event.data["why"] == "reboot" else "shut down"
        tally.add(
            Verdict.FAIL,
            event.t_ns,
            f"{event.node} {verb} by itself again at {history.at(event.t_ns)}, though no fault had begun since it "
            f"went off at {history.at(previous_stop.t_ns)}",
            previous_stop,
            event,
        )
    return tally.result(
        f"{len(all_fencings)} fencings, none of them a second one for the same fault"
        if all_fencings
        else "nobody was fenced after a fault"
    )


def _repeated_self_stops(history: History, causes: Causes) -> Iterator[tuple[Event, Event]]:
    """Yield (event, previous power-off) for each node that rebooted or shut down by itself again for the same fault."""
    last: dict[str | None, Event] = {}
    for event in history.events_of("power.off"):
        before, last[event.node] = last.get(event.node), event
        if before is None or not is_self_shutdown(event):
            continue
        if event.node not in history.topology.service_nodes or event.t_ns > history.end_ns:
            continue
        has_new_fault = any(before.t_ns < cause.begin_ns <= event.t_ns for cause in causes.faults)
        if not has_new_fault and causes.explains_stop(event.node, event.t_ns):
            yield event, before


def _is_same_quorum_loss(history: History, causes: Causes, fencing: Fencing, last: Fencing) -> bool:
    """Return whether ``fencing`` is for the same loss of quorum as ``last``, with no new fault and no quorum since.

    A node that boots without quorum must wait for it, and not reset itself in a loop.
    """
    faults = causes.quorum_removing_faults(fencing.node, fencing.requested_ns)
    return (
        bool(faults)
        and all(cause.begin_ns <= last.at_ns for cause in faults)
        and not any(
            event.node == fencing.node and event.data["quorate"] and last.at_ns < event.t_ns <= fencing.requested_ns
            for event in history.by_kind.get("quorum", ())
        )
    )


def _max_explained_fencings(degrading: list[Cause], duration_ns: int) -> float:
    """Return how many fencings the packet loss explains within ``duration_ns``: the 99.9 % Poisson quantile.

    There is no limit if a fault does not declare how often per minute members lose each other (``losses_per_minute``).
    """
    if any(not cause.impact.losses_per_minute for cause in degrading):
        return math.inf
    # Measured counts ranged from half to twice what ``losses_per_minute`` predicts.
    mean = 2 * sum(cause.impact.losses_per_minute for cause in degrading) * duration_ns / SECOND / 60
    if mean > _MAX_EXPECTED_LOSSES:
        return math.inf
    count, chance = 0, math.exp(-mean)
    tail = 1 - chance
    while tail > 0.001:
        count += 1
        chance *= mean / count
        tail -= chance
    return max(count, 1)


def _conflicting_fencing(
    split: Split, fencing: Fencing, last: Fencing | None, all_fencings: list[Fencing]
) -> Fencing | None:
    """Return the earlier fencing for ``split`` that makes ``fencing`` a violation, or None."""
    if last is not None and last.at_ns >= split.cut_ns:
        return last
    before = [other for other in all_fencings if other.requested_ns >= split.cut_ns and split.may_exclude(other.node)]
    gone = {other.node for other in before} | {fencing.node}
    side_is_intact = any(not gone & side for side in split.sides)
    is_fence_race = all(fencing.requested_ns <= other.at_ns for other in before)
    if side_is_intact or is_fence_race:
        return None
    return before[-1]
