"""Invariant: a takeover waits until the old owner has released the resource or has really been fenced."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.vrrp import handover, is_handover_pending, paused_master
from fenceline.judge.invariants.fence_before_takeover.false_fencings import judge_fencings
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fencings import cut_replies
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Ended, Interval, is_after
from fenceline.judge.timeline.node_states import OFF, ON, PAUSED
from fenceline.judge.timeline.resources import addresses, describe_start, exclusive_mounts, exclusive_ports, service_of
from fenceline.judge.timeline.scsi_reservations import held_with_access
from fenceline.model.event import ConsideredFenced
from fenceline.model.verdict import CheckResult, Harm, Verdict

_POWER_TEXTS = {ON: "kept running", PAUSED: "was only paused, not fenced", OFF: "was off"}
_END_TEXTS = {
    Ended.OPEN: "it never released it",
    Ended.RELEASED: "it released it only at {}",
    Ended.OFF: "it was powered off only at {}",
    Ended.PREEMPTED: "its key was taken from the disk only at {}",
    Ended.AGENT_RESTARTED: "its agent restarted at {}",
}


@invariant(
    "fence before takeover",
    harm=Harm.TWO_OWNERS,
    order=60,
    safety=True,
    step_text="nothing was taken over before the fencing",
    may_be_vacuous=True,
    violated_when=(
        "A node took over a mount, VIP or application from a node that had neither released it nor been fenced. Or "
        "fencing did not work: a fence device reported success while the machine kept running, it cut another node's "
        "power, or a node's redundant power supplies were never all off at the same time."
    ),
)
def fence_before_takeover(history: History) -> CheckResult:
    """Check that a resource that was not released starts elsewhere only after its node stopped or lost its disk.

    A paused node has not stopped. Every fencing that a device or the cluster reports must have taken effect.
    """
    tally, topology, takeovers = Tally("fence before takeover"), history.topology, 0
    for key in (*exclusive_mounts(topology), *addresses(topology), *exclusive_ports(topology)):
        last: dict[str, Interval] = {}
        for later in held_with_access(history, key):
            for earlier in (earlier for earlier in last.values() if earlier.node != later.node):
                takeovers += 1
                _judge_takeover(history, tally, earlier, later)
            last[later.node] = later
    judge_fencings(history, tally)
    notes = [
        "nothing was taken over from a node that might still have used it" if takeovers else "",
        "every reported fencing took effect" if cut_replies(history) or history.of(ConsideredFenced) else "",
    ]
    return tally.result("; ".join(filter(None, notes)), otherwise="nothing was taken over, and no fencing was reported")


def _judge_takeover(history: History, tally: Tally, earlier: Interval, later: Interval) -> None:
    came_after, at_ns = is_after(earlier.end, later.start), later.start.latest_ns
    if came_after:
        return
    doubt = "; within the error bounds it may have been the other way round" if came_after is None else ""
    doubt = "; but the log ends there" if is_handover_pending(history, earlier, later) else doubt
    tally.add(
        Verdict.UNKNOWN if doubt else Verdict.FAIL,
        at_ns,
        f"{later.node} {describe_start(later.key)} at {history.at(at_ns)} while {earlier.node}, which had it since "
        f"{history.at(earlier.start.latest_ns)}, {_POWER_TEXTS[history.power_at(earlier.node, at_ns)]}: "
        f"{_END_TEXTS[earlier.ended].format(history.at(earlier.end.latest_ns))}{doubt}",
        *earlier.events,
        *later.events,
        unless=paused_master(history, earlier, later) or handover(history, earlier, later),
        kind=f"{later.key[0]}-taken-while-{history.power_at(earlier.node, at_ns)}",
        service=service_of(history.topology, later.key),
        nodes=(earlier.node, later.node),
    )
