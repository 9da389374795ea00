"""Invariant: one member at a time says that it leads."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import affects_service
from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records
from fenceline.judge.timeline.history import History, times_of
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span, overlaps, to_ns
from fenceline.judge.timeline.resources import LEADER, service_of
from fenceline.model.event import Leader
from fenceline.model.verdict import CheckResult, Harm, Verdict

#: The time within which an agent reports the result of the command.
_REPORT_NS = SECOND


@invariant(
    "single leader",
    harm=Harm.TWO_OWNERS,
    order=83,
    safety=True,
    step_text="there were never two leaders",
    needs=("leader",),
    violated_when=(
        "The command that tells the leader succeeded on two running members for longer than the stack's `timeout` "
        "(Patroni: `retry_timeout`). A leader that is cut off needs that long to notice it."
    ),
)
def single_leader(history: History) -> CheckResult:
    """Check that a former leader steps down within the member timeout after another member has begun to lead."""
    tally, stack = Tally("single leader"), history.topology.stack
    if not stack.leader_command:
        return tally.result("", otherwise="the stack has no command that tells the leader")
    if history.is_ready and not history.held(LEADER):
        tally.add(Verdict.UNKNOWN, history.ready_ns, "no member was seen to lead")
    allowed_ns, longest_s = to_ns(stack.member_timeout_s), 0.0
    for _, overlap, earlier, later in overlaps(history.while_running(history.held(LEADER))):
        span = history.logged(overlap)
        longest_s = max(longest_s, span.seconds)
        if span.length_ns > allowed_ns:
            is_certain = history.logged(earlier.certain & later.certain).length_ns > allowed_ns
            tally.add(
                Verdict.FAIL if is_certain else Verdict.UNKNOWN,
                span,
                f"{earlier.node} and {later.node} both led for {span.seconds:.1f} s, {history.from_to(span)}; "
                f"a former leader must step down within {stack.member_timeout_s:g} s",
                *earlier.events,
                *later.events,
                kind="two-leaders",
                service=service_of(history.topology, LEADER),
                nodes=(earlier.node, later.node),
            )
    for node, other, span in _silent_former_leaders(history):
        if span.length_ns > allowed_ns:
            reason = f"stack.leader timed out on the former leader {node} while {other} led, {history.from_to(span)}"
            tally.add(Verdict.UNKNOWN, span, f"{reason}: use a command that asks only the local process")
    return tally.result(f"two members led for at most {longest_s:.1f} s" if longest_s else "one member led at a time")


def pending_step_downs(history: History) -> Iterator[tuple[str, int]]:
    """Yield (a former leader that may still lead beside another, the time at which the invariant is decided)."""
    if not history.topology.stack.leader_command:
        return
    allowed_ns = to_ns(history.topology.stack.member_timeout_s)
    for _, _, earlier, later in overlaps(history.while_running(history.held(LEADER))):
        if (both := earlier.certain & later.certain).end_ns >= history.log_end_ns:
            yield earlier.node, both.start_ns + allowed_ns + _REPORT_NS
    for node, _, span in _silent_former_leaders(history):
        if span.end_ns >= history.log_end_ns:
            yield node, span.start_ns + allowed_ns + _REPORT_NS


def _silent_former_leaders(history: History) -> Iterator[tuple[str, str, Span]]:
    """Yield (node, leader, span) where the command timed out on a former leader that no fault had stalled."""
    leaders = history.while_running(history.held(LEADER))
    for node in history.topology.cluster_nodes:
        reports = history.of(Leader, node)
        stalls = IntervalSet(record.span for record in fault_records(history) if _stalls(history, record, node))
        for before, report, after in zip(reports, reports[1:], [*reports[2:], None], strict=False):
            if before.present and report.timed_out:
                silence = IntervalSet([Span(report.t_ns, after.t_ns if after else FOREVER)])
                silence = silence - stalls - times_of(history.off(node))
                for held in leaders:
                    yield from ((node, held.node, history.logged(span)) for span in silence & times_of([held]))


def _stalls(history: History, record: FaultRecord, node: str) -> bool:
    """Return whether the fault keeps the service on ``node`` from running, and not just from being heard."""
    if node not in record.begin.targets or record.impact.dead_links or record.begin.fault == COMMAND:
        return False
    return affects_service(history.topology, next(iter(history.topology.services)), node, record.impact, in_place=True)
