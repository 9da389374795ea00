"""Invariant: a lost node is fenced, even if it ran no resources.

Its state is unknown until then, and the next failover may need it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes, manual_change_spans
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.exemptions.survivability import unfenceable_nodes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import OFF, ON, POWER_CUT_ACTIONS, History, resource_keys, slowdown
from fenceline.judge.timeline.impairment import (
    Impairment,
    fencing_within_s,
    impairment_spans,
    impairment_timeline,
    impairments_during,
)
from fenceline.judge.timeline.node_losses import (
    CONFIRMATION_TOLERANCE_NS,
    Loss,
    earliest_confirmation_ns,
    fencing_outcome,
    member_losses,
    remote_losses,
    was_member,
)
from fenceline.judge.timeline.remote_nodes import CONNECTION_TIMEOUT_S
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult

#: Pacemaker stops retrying after this many failed attempts, which take at least this long if a device does not answer.
_MAX_ATTEMPTS, _GIVEN_UP_S = 10, 60.0


@invariant(
    "lost member is fenced",
    order=145,
    violated_when=(
        "A quorate member lost another node because of a fault, and that node was neither fenced nor back within the "
        "time that detection and fencing may take. With Heartbeat, this applies only to a node that ran services. "
        "The time starts again when the cluster regains quorum, when its services are managed again, or when a fence "
        "device that failed for less than a minute works again."
    ),
)
def lost_member_is_fenced(history: History) -> CheckResult:
    """Check that a node that a quorate member has lost is fenced or back within ``fencing_within_s``.

    This includes a standby, whose loss no client notices.
    """
    tally = Tally("lost member is fenced", manual_change_spans(history))
    if not _has_fencing(history.topology):
        return tally.result("not judged: the topology has no fencing")
    for loss, begin_ns, due_ns in unfenced_losses(history):
        end_ns = history.log_end_ns
        if end_ns <= due_ns:
            continue
        allowed_s = (due_ns - begin_ns) / SECOND
        verdict, doubt = judge_overrun(
            history.events_of("host.waited"), begin_ns, end_ns, (end_ns - begin_ns) / SECOND, allowed_s
        )
        _, refused = fencing_outcome(history, loss.lost, begin_ns, end_ns)
        since = "" if begin_ns == loss.seen.t_ns else f" from {history.at(begin_ns)}, when fencing became possible"
        tally.add(
            verdict,
            begin_ns,
            f"{loss.survivor}, which had quorum, lost {loss.lost} at {history.at(loss.seen.t_ns)}, and nobody fenced "
            f"it within {allowed_s:.1f} s{since}{refused}{doubt}",
            loss.seen,
        )
    lost = sorted({loss.lost for loss in _all_losses(history)})
    return tally.result(f"no lost member was left unfenced: {', '.join(lost)}" if lost else "no member was lost")


def unfenced_losses(history: History) -> Iterator[tuple[Loss, int, int]]:
    """Yield (loss, start, deadline) for each lost member that has not been fenced in time.

    From the start to the deadline, the survivor was continuously required to fence. The log may end before the
    deadline.
    """
    if not _has_fencing(history.topology):
        return
    causes, timeline, all_losses = Causes(history), impairment_timeline(history), _all_losses(history)
    within_ns = round(fencing_within_s(history.topology) * SECOND)
    for loss in all_losses:
        if loss.back_ns is not None and loss.back_ns <= loss.seen.t_ns + within_ns:
            continue  # a flapping link causes thousands of these
        if not causes.is_legitimate_victim(loss.lost, loss.seen.t_ns) or _left_after_rejoining(history, causes, loss):
            continue
        if history.topology.stack.spares_idle and not _had_services(history, loss):
            continue
        for begin_ns, end_ns in _required_spans(history, loss, timeline):
            due_ns = begin_ns + _allowed_ns(history, loss, begin_ns, all_losses, timeline)
            until_ns = min(due_ns, history.log_end_ns)
            if end_ns < until_ns:
                continue
            if not (_is_safe(history, loss, until_ns) or _is_given_up(history, loss, until_ns, timeline)):
                yield loss, begin_ns, due_ns
            break


def _all_losses(history: History) -> tuple[Loss, ...]:
    return *member_losses(history), *remote_losses(history)


def _has_fencing(topology: Topology) -> bool:
    return topology.fencing.method != "none"


def _had_services(history: History, loss: Loss) -> bool:
    """Return whether the lost node held a resource of any service when it was last heard."""
    since_ns = earliest_confirmation_ns(history, loss.lost, loss.seen)
    keys = (key for service in history.topology.services.values() for key in resource_keys(service))
    return any(
        held.node == loss.lost
        and held.start.latest_ns <= loss.seen.t_ns
        and (held.end is None or held.end.latest_ns >= since_ns)
        for key in keys
        for held in history.facts.get(key, ())
    )


def _left_after_rejoining(history: History, causes: Causes, loss: Loss) -> bool:
    """Return whether the lost node had been fenced and had rejoined, with no new fault since.

    Then it left by itself, as a node does when it learns that it was fenced. The recovery invariant reports
    that it is missing.
    """
    last_ns = max(
        (
            event.t_ns
            for event in history.fencing_events()
            if event.node == loss.lost
            and event.t_ns < loss.seen.t_ns
            and was_member(history, loss.lost, event.t_ns, loss.seen.t_ns)
        ),
        default=None,
    )
    return last_ns is not None and not any(
        last_ns < ns <= loss.seen.t_ns
        for ns in (*(cause.begin_ns for cause in causes.faults), *(split.cut_ns for split in causes.splits))
    )


def _allowed_ns(
    history: History, loss: Loss, begin_ns: int, all_losses: Iterable[Loss], timeline: list[tuple[int, Impairment]]
) -> int:
    """Return how long the fencing may take.

    Without ``concurrent-fencing``, whose default depends on the build, Pacemaker fences lost nodes one after the other.
    """
    awaiting_fencing = {
        other.lost
        for other in all_losses
        if other.survivor == loss.survivor and other.seen.t_ns <= begin_ns < other.until_ns(history)
    } | {loss.lost}
    impacts = [impairment.impact for _, impairment in impairments_during(timeline, begin_ns, history.log_end_ns)]
    slower_s = max(
        impact.slower_s + sum(seconds for node, seconds in impact.fencing_slower if node in awaiting_fencing)
        for impact in impacts
    )
    if loss.lost not in history.topology.cluster_nodes:
        slower_s += CONNECTION_TIMEOUT_S
    return round((len(awaiting_fencing) * fencing_within_s(history.topology) + slower_s) * slowdown(history) * SECOND)


def _required_spans(history: History, loss: Loss, timeline: list[tuple[int, Impairment]]) -> Iterator[tuple[int, int]]:
    """Yield the spans in which the survivor was required to fence: it was running and quorate, and no fault blocked it.

    A survivor that gains quorum later, or is unblocked later, must fence then.
    """
    node, since_ns, last_ns = loss.survivor, loss.seen.t_ns, history.log_end_ns
    breaks = [
        (ns, until_ns)
        for ns, until_ns, impairment in impairment_spans(timeline, since_ns, last_ns)
        if _is_postponed(history.topology, loss, impairment.impact)
    ]
    for required_value, intervals in ((ON, history.running_intervals(node)), (True, history.quorum.get(node, ()))):
        held = [interval for interval in intervals if interval.value == required_value]
        breaks += zip(
            [since_ns, *(interval.end.latest_ns if interval.end else last_ns for interval in held)],
            [*(interval.start.latest_ns for interval in held), last_ns],
            strict=True,
        )
    begin_ns = since_ns
    for from_ns, until_ns in sorted(breaks):
        if until_ns <= begin_ns:
            continue
        if from_ns > begin_ns:
            yield begin_ns, from_ns
        begin_ns = until_ns
    if begin_ns < last_ns:
        yield begin_ns, last_ns


def _is_safe(history: History, loss: Loss, until_ns: int) -> bool:
    """Return whether the lost node was fenced, had rebooted or was back by ``until_ns``.

    It also counts as fenced if a fault makes the cluster treat it so (``assumed_fenced``), as a manual confirmation
    does. With SBD, no device confirms the fencing of a node that is not running. The poison pill is the only evidence.
    """
    begin_ns = earliest_confirmation_ns(history, loss.lost, loss.seen)
    is_back = loss.back_ns is not None and loss.back_ns <= until_ns
    is_fenced, _ = fencing_outcome(history, loss.lost, begin_ns, until_ns)
    has_rebooted = any(
        begin_ns <= off.start.latest_ns and off.end.latest_ns <= until_ns
        for off in history.power.get(loss.lost, ())
        if off.value == OFF and off.end is not None
    )
    if is_back or is_fenced or has_rebooted:
        return True
    is_declared_off = any(
        loss.lost in record.impact.assumed_fenced and begin_ns <= (record.injected_ns or 0) <= until_ns
        for record in fault_records(history)
    )
    return is_declared_off or (
        SBD in history.topology.fencing.devices
        and not history.ran_throughout(loss.lost, loss.seen.t_ns, until_ns)
        and _has_poison_pill(history, loss, until_ns)
    )


def _has_poison_pill(history: History, loss: Loss, until_ns: int) -> bool:
    """Return whether another member has written to an SBD device since the loss.

    Also return True if that cannot be seen: there is no such device, writes were not observed, or the log of a
    long run omits repetitive events (a ``quiet`` event marks this), which may include a late poison pill.
    """
    luns = history.topology.fencing.required_sbd.luns
    writes = history.by_kind.get("write", ())
    if not luns or not writes or "quiet" in history.by_kind:
        return True
    since_ns = loss.seen.t_ns - loss.seen.late_ns - CONFIRMATION_TOLERANCE_NS
    return any(
        event.data.get("lun") in luns and event.node != loss.lost and since_ns <= event.t_ns <= until_ns
        for event in writes
    )


def _is_postponed(topology: Topology, loss: Loss, impact: Impact) -> bool:
    """Return whether ``impact`` exempts ``loss.survivor`` from fencing for now."""
    survivor_is_affected = loss.survivor in impact.lost | impact.left | impact.victims
    is_unmanaged = bool(impact.unmanaged or impact.unmanaged_on)
    is_not_needed = loss.lost in impact.assumed_fenced or is_unmanaged
    return survivor_is_affected or is_not_needed or _fencing_fails(topology, loss, impact)


def _fencing_fails(topology: Topology, loss: Loss, impact: Impact) -> bool:
    """Return whether ``impact`` makes this fencing fail, or that of another lost node, which may come first."""
    return loss.survivor in impact.unable_to_fence or not unfenceable_nodes(topology, impact).isdisjoint(
        {loss.lost, *impact.lost}
    )


def _is_given_up(history: History, loss: Loss, until_ns: int, timeline: list[tuple[int, Impairment]]) -> bool:
    """Return whether the node left cleanly, or its fencing failed so often that Pacemaker gave up.

    After ``stonith-max-attempts`` failures, Pacemaker waits for ``cluster-recheck-interval``: 15 minutes by default,
    and 60 s in the CIB that Fenceline generates.
    """
    spans = list(impairment_spans(timeline, loss.seen.t_ns, until_ns))
    failing_ns = sum(
        end_ns - max(ns, loss.seen.t_ns)
        for ns, end_ns, impairment in spans
        if _fencing_fails(history.topology, loss, impairment.impact)
    )
    refusals = sum(
        event.data.get("action") in POWER_CUT_ACTIONS and not event.data.get("ok")
        for event in history.by_kind.get("bmc.done", ())
        if event.node == loss.lost and loss.seen.t_ns <= event.t_ns <= until_ns
    )
    left_cleanly = any(loss.lost in impairment.impact.left for _, _, impairment in spans)
    has_used_all_attempts = failing_ns > 0 and refusals >= _MAX_ATTEMPTS
    return left_cleanly or failing_ns > _GIVEN_UP_S * SECOND or has_used_all_attempts
