"""Invariant: one member at a time says that it leads."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import overlaps, to_ns
from fenceline.judge.timeline.resources import LEADER, service_of
from fenceline.model.verdict import CheckResult, Harm, Verdict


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
    return tally.result(f"two members led for at most {longest_s:.1f} s" if longest_s else "one member led at a time")
