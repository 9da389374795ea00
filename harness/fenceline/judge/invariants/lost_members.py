"""Invariant: a lost node is fenced, even if it ran no resources. Its state is unknown until then."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.exemptions.fencing import fencing_postponed, fencing_waived
from fenceline.judge.exemptions.registry import exempt_times
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.absences import absences
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fencings import DEVICE_TOLERANCE_NS, fencing_outcome, fencing_within_s, poison_pills
from fenceline.judge.timeline.history import History, first, times_of
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import Edge, IntervalSet, Span
from fenceline.judge.timeline.membership import Loss, all_losses, stopped_since_ns, unknown_span
from fenceline.model.fencing import SBD
from fenceline.model.verdict import CheckResult, ExemptionUse, Harm


@invariant(
    "lost member is fenced",
    harm=Harm.NO_FENCING,
    order=145,
    violated_when=(
        "A quorate member lost another node because of a fault, and that node was neither fenced nor back within the "
        "time that detection and fencing may take. With Heartbeat, this applies only to a node that ran services. "
        "The time starts again when the cluster regains quorum. It does not run while services are unmanaged, or while "
        "a fault holds up the fence device."
    ),
)
def lost_member_is_fenced(history: History) -> CheckResult:
    """Check that a node that a quorate member has lost is fenced or back within ``fencing_within_s``."""
    tally = Tally("lost member is fenced", manual_changes(history))
    if history.topology.fencing.method == "none":
        return tally.result("", otherwise="the topology has no fencing")
    for loss in all_losses(history):
        limit, uses = _unfenced(history, loss)
        tally.use(uses)
        if limit is not None:
            _, refused = fencing_outcome(history, loss.lost, Span(limit.start_ns))
            since = f" from {history.at(limit.start_ns)}, when fencing became possible"
            reason = (
                f"{loss.survivor}, which had quorum, lost {loss.lost} at {history.at(loss.seen.t_ns)}, and nobody "
                f"fenced it within {limit.seconds:.1f} s{since if limit.start_ns > loss.seen.t_ns else ''}{refused}"
            )
            certain_ns = min(limit.certain_ns, history.log_end_ns)
            end_ns = certain_ns if _is_safe(history, loss, certain_ns) else history.log_end_ns
            kind = "fencing-refused" if refused else "not-fenced"
            tally.check_limit(history, limit, end_ns, reason, loss.seen, kind=kind, nodes=(loss.lost,))
    lost = ", ".join(sorted({loss.lost for loss in all_losses(history)}))
    return tally.result(lost and f"no lost member was left unfenced: {lost}", otherwise="no member was lost")


def unfenced_losses(history: History) -> Iterator[tuple[Loss, TimeLimit]]:
    """Yield (loss, limit) for each lost node that has not been fenced in time. The log may end before that."""
    if history.topology.fencing.method == "none":
        return
    for loss in all_losses(history):
        limit = _unfenced(history, loss)[0]
        if limit and not exempt_times(fencing_postponed(history, loss)).holds_at(history.log_end_ns - 1):
            yield loss, limit


def _unfenced(history: History, loss: Loss) -> tuple[TimeLimit | None, list[ExemptionUse]]:
    """Return the limit by which the lost node was not fenced, if any, and the exemptions that its fencing needed."""
    is_brief = loss.span.seconds <= fencing_within_s(history.topology)  # a flapping link causes thousands of these
    if is_brief or not causes_of(history).is_legitimate_victim(loss.lost, loss.seen.t_ns):
        return None, []
    survivor = loss.survivor
    able = times_of(history.running(survivor)) & times_of(history.quorate(survivor)) & [Span(loss.seen.t_ns)]
    able -= absences(history)[survivor]
    if (limit := _missed_limit(history, loss, able)) is None:
        return None, []
    uses = list(fencing_postponed(history, loss))
    is_overdue, limit = limit.due_ns < history.log_end_ns, _missed_limit(history, loss, able, *uses)
    if limit and (waiver := first(fencing_waived(history, loss, min(limit.due_ns, history.log_end_ns)))):
        return None, [waiver] if is_overdue else []
    return limit, uses if is_overdue else []


def _missed_limit(history: History, loss: Loss, required: IntervalSet, *uses: ExemptionUse) -> TimeLimit | None:
    """Return the limit of the first span of ``required`` that is long enough, unless the node was safe by then."""
    for span in (span for span in required if span.start_ns < history.log_end_ns):
        limit = replace(_limit(history, loss, span.start_ns), exemptions=uses)
        until_ns = min(limit.due_ns, history.log_end_ns)
        if span.end_ns >= until_ns:
            return None if _is_safe(history, loss, until_ns) else limit
    return None


def _limit(history: History, loss: Loss, start_ns: int) -> TimeLimit:
    """Return how long the fencing may take.

    Without ``concurrent-fencing``, whose default depends on the build, Pacemaker fences lost nodes one after the other.
    """
    topology = history.topology
    others = (other for other in all_losses(history) if other.survivor == loss.survivor and start_ns in other.span)
    queue = {loss.lost, *(other.lost for other in others if unknown_span(history, other).holds_at(start_ns))}
    connection_s = 0.0 if loss.lost in topology.cluster_nodes else topology.stack.remote_timeout_s
    limit = TimeLimit(start_ns, len(queue) * fencing_within_s(topology) + connection_s)
    entries = impairments(history, Span(start_ns, limit.due_ns))
    return replace(limit, undecided_s=max(sum(map(entry.impact.fencing_delay_s, queue)) for entry in entries))


def _is_safe(history: History, loss: Loss, until_ns: int) -> bool:
    """Return whether the lost node was fenced, had rebooted or was back by ``until_ns``.

    With SBD, no device confirms the fencing of a node that is not running. The poison pill is the only evidence.
    """
    node, span, fencing = loss.lost, Span(stopped_since_ns(history, loss), until_ns), history.topology.fencing
    has_rebooted = any(off.span.start_ns in span and off.span.end_ns in span for off in history.off(node))
    if loss.back_ns <= until_ns or has_rebooted or fencing_outcome(history, node, span)[0]:
        return True
    if SBD not in fencing.devices or history.ran_throughout(node, Span(loss.seen.t_ns, until_ns)):
        return False
    # The log of a long run omits repetitive events, which may include a late poison pill.
    is_observable = fencing.required_sbd.luns and history.has("write") and not history.has("quiet")
    since_loss = Span(Edge.of(loss.seen).earliest_ns - DEVICE_TOLERANCE_NS, until_ns)
    return not is_observable or bool(poison_pills(history, node, since_loss))
