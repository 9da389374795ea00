"""Invariant: the membership settles. One that keeps re-forming prevents the cluster from deciding anything."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import connected_partitions
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.fencing import LOSSY_LINKS
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import Cause, Split, causes_of
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.host_load import host_delay_s, starvation_remark
from fenceline.judge.timeline.intervals import Edge, IntervalSet, Span, to_ns
from fenceline.judge.timeline.membership import Loss, member_losses
from fenceline.model.event import (
    AgentStart,
    FaultBegin,
    FaultStage,
    HostWait,
    LinkChange,
    Power,
    PoweredOff,
    Recovery,
    View,
)
from fenceline.model.impact import Impact
from fenceline.model.verdict import CheckResult, ExemptionUse, Harm, Verdict

#: The number of rounds (token loss plus consensus) that one cause may trigger: the others see a node leave, that node
#: sees itself alone, they merge, and one of these rounds fails and is repeated.
_ROUNDS = 5
#: This many consecutive memberships without a cause are a violation.
_MIN_BURST_LENGTH = 3


@invariant(
    "membership settles",
    needs_known_stack=True,
    harm=Harm.NO_RECOVERY,
    order=200,
    step_text="the membership settled",
    needs=("quorum",),
    violated_when=(
        "The membership kept changing without a cause: three or more memberships formed in a row, or a running node "
        "stayed excluded for longer than the settling time. The settling time is five times the sum of Corosync's "
        "`token` and `consensus` (Heartbeat: `deadtime` and `keepalive`), counted from the last fault, healing, or "
        "change of a machine, cluster stack or link. Active faults extend it by the delay that they declare. Nothing "
        "is required while links are lossy or flapping."
    ),
)
def membership_settles(history: History) -> CheckResult:
    """Check that the membership is stable within ``_ROUNDS`` membership rounds after each cause.

    A cause is a fault, its healing, or a machine, cluster stack or link going down or up.
    """
    tally, stack, formed = Tally("membership settles"), history.topology.stack, 0
    if stack.forming_s is None:
        return tally.result("", otherwise=f"{stack.kind} has no membership")
    allowed_ns = to_ns(_ROUNDS * stack.forming_s)
    settling = IntervalSet(span.widened(after_ns=allowed_ns) for span in _causes(history))
    unstable = list(_unstable_periods(history, allowed_ns))
    for node in history.topology.cluster_nodes:
        views = (pair for pair in pairwise(history.of(View, node)) if all(view.members for view in pair))
        changes = [view for before, view in views if (before.ring, before.members) != (view.ring, view.members)]
        unexplained = [
            view
            for view in changes
            if not any(map(Edge.of(view).span.touches, settling))
            and not tally.use(use for use in unstable if Span(use.start_ns, use.end_ns).touches(Edge.of(view).span))
        ]
        formed = max(formed, len(changes))
        _judge_bursts(history, tally, unexplained, allowed_ns)
        unexplained_ns = {view.t_ns for view in unexplained}
        for loss in (loss for loss in member_losses(history) if loss.survivor == node):
            _judge_exclusion(history, tally, loss, allowed_ns, loss.seen.t_ns in unexplained_ns)
    reason = f"at most {formed} memberships were formed, the last ones for a cause" if history.has("quorum") else ""
    return tally.result(reason, otherwise="no membership was reported")


def _causes(history: History) -> Iterator[Span]:
    """Yield the time of everything that may change the membership."""
    yield Span(history.start_ns, history.ready_ns)
    for cls in (Power, LinkChange, AgentStart, FaultBegin, FaultStage):
        yield from (Edge.of(event).span for event in history.of(cls))
    for record in fault_records(history):
        # A fault that only lengthens the timeouts changes how long a membership takes to form.
        longer_ns = to_ns(record.impact.reaction_s) if replace(record.impact, reaction_s=0.0) == Impact() else 0
        yield from (Span(ns, ns + longer_ns) for ns in (record.span.start_ns, record.span.end_ns))
    for node in history.topology.cluster_nodes:
        views = pairwise(history.of(View, node))
        yield from (Edge.of(view).span for before, view in views if bool(before.members) != bool(view.members))


def _unstable_periods(history: History, allowed_ns: int) -> Iterator[ExemptionUse]:
    for record in fault_records(history):
        if record.impact.unstable_membership or record.impact.lossy_links:
            yield from LOSSY_LINKS.over(
                history, record.span.widened(after_ns=allowed_ns), record.title, is_observed=not record.unconfirmed
            )


def _judge_bursts(history: History, tally: Tally, unexplained: list[View], allowed_ns: int) -> None:
    for with_pause in IntervalSet(Span(view.t_ns, view.t_ns + allowed_ns) for view in unexplained):
        burst = [view for view in unexplained if view.t_ns in with_pause]
        if len(burst) >= _MIN_BURST_LENGTH:
            span = Span(burst[0].t_ns, burst[-1].t_ns)
            doubt = _host_delay_remark(history, span)
            reason = (
                f"{burst[0].node} had {len(burst)} new memberships {history.from_to(span)}, one every "
                f"{span.seconds / (len(burst) - 1):.1f} s, without a new cause: they had to settle within "
                f"{allowed_ns / SECOND:g} s{doubt}"
            )
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                span,
                reason,
                *burst,
                kind="keeps-changing",
                nodes=(burst[0].node,),
            )


def _judge_exclusion(history: History, tally: Tally, loss: Loss, allowed_ns: int, began_unexplained: bool) -> None:
    """Check that a running member is not excluded without a cause for longer than the settling time.

    A node that went off has to rejoin. If the final recovery check failed, the recovery invariant reports that, and
    this check ends where the run began to heal its remaining faults.
    """
    if loss.span.length_ns <= allowed_ns:
        return
    causes, pair, span = causes_of(history), (loss.survivor, loss.lost), history.logged(loss.span)
    has_not_recovered = any(check.problems for check in history.of(Recovery))
    healing_ns = first_ns(history.events_of("healing") if has_not_recovered else ())
    until_ns = min(span.end_ns, healing_ns, *(first_ns(history.of(PoweredOff, node, span)) for node in pair))
    all_causes: list[Cause | Split] = [*causes.faults, *causes.splits]
    ends = {cause.span.end_ns + 1 for cause in all_causes}
    ends |= {down.end_ns + causes.reaction_ns + 1 for node in pair for down in causes.downtime.get(node, ())}
    candidates = (*([span.start_ns] if began_unexplained else []), *sorted(ends))
    for ns in (ns for ns in candidates if span.start_ns <= ns < until_ns - allowed_ns):
        partitions = connected_partitions(history.topology, Impact(dead_links=causes.impact_at(ns).dead_links))
        are_running = all(history.ran_throughout(node, Span(ns, ns + allowed_ns)) for node in pair)
        is_explained = any(causes.explains_stop(node, ns) for node in pair)
        if are_running and not is_explained and any(partition.issuperset(pair) for partition in partitions):
            doubt = starvation_remark(history, span.start_ns) or _host_delay_remark(history, span)
            since = "" if ns == span.start_ns else f" since {history.at(ns)}"
            reason = f"{loss.survivor} excluded {loss.lost}, which kept running, {history.from_to(span)}"
            reason += f", without a cause{since}{doubt}"
            tally.add(
                Verdict.UNKNOWN if doubt else Verdict.FAIL,
                span,
                reason,
                loss.seen,
                kind="excluded",
                nodes=(loss.survivor, loss.lost),
            )
            return


def _host_delay_remark(history: History, span: Span) -> str:
    """Return a clause for the message if members waited so long for a host CPU that they may lose the token, or ""."""
    delay_s = host_delay_s(history.of(HostWait), span)
    return f"; but machines waited {delay_s:.1f} s for a host CPU" if 2 * delay_s >= span.seconds else ""
