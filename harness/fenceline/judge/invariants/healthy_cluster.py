"""Invariant: before the first fault, no node is fenced and no service moves."""

from __future__ import annotations

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.invariants.fencing_causes import fencings
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, History, describe_start
from fenceline.model.event import Event, is_self_shutdown
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "healthy cluster fences nobody",
    order=140,
    violated_when=(
        "Before the first fault, a node was fenced, even while the cluster was forming. Or, between the cluster "
        "being ready and the first fault, a node rebooted or shut down by itself, or a service moved. Manual changes "
        "to a cluster of `fenceline up` are logged as the fault `by-hand`."
    ),
)
def healthy_cluster_fences_nobody(history: History) -> CheckResult:
    """Check that no node is fenced or reboots, and nothing moves, between readiness and the first fault.

    Administrative actions count as faults. A fencing or a move gives UNKNOWN if the host had just starved a member of
    CPU time for longer than the failure detection timeout.

    While the cluster forms, it may move services but must not fence. For example, two nodes that start after a power
    failure must not fence each other.
    """
    tally = Tally("healthy cluster fences nobody")
    begin_ns = history.ready_ns() or history.start_ns
    fault_ns = history.first_fault_ns()

    def before_faults(ns: int) -> bool:
        return fault_ns is None or ns < fault_ns

    def is_healthy_period(ns: int) -> bool:
        return ns > begin_ns and before_faults(ns)

    def add(ns: int, reason: str, *events: Event | None) -> None:
        doubt = starvation_remark(history, ns)
        tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, ns, reason + doubt, *events)

    for fencing in fencings(history):
        # A fencing that began before the fault, such as a poison pill already written, is no reaction to it.
        if before_faults(fencing.requested_ns) and not fencing.was_off:
            phase = "before any fault" if fencing.requested_ns > begin_ns else "while the cluster formed"
            add(
                fencing.at_ns,
                f"{fencing.node} was fenced at {history.at(fencing.at_ns)}, {phase}",
                *fencing.events[-1:],
            )
    for event in history.events_of("power.off"):
        if is_self_shutdown(event) and is_healthy_period(event.t_ns):
            verb = "rebooted" if event.data["why"] == "reboot" else "shut down"
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f"{event.node} {verb} by itself at {history.at(event.t_ns)}, before any fault",
                event,
            )
    for event in history.events_of("bmc.request"):
        if event.data.get("action") in POWER_CUT_ACTIONS and is_healthy_period(event.t_ns):
            add(
                event.t_ns,
                f"{event.data.get('from', 'somebody')} asked the fence device of {event.node} for "
                f'"{event.data["action"]}" at {history.at(event.t_ns)}, before any fault',
                event,
            )
    for key, intervals in (*history.intervals_by_key("mount"), *history.intervals_by_key("address")):
        for earlier, later in zip(intervals, intervals[1:], strict=False):
            if later.node != earlier.node and is_healthy_period(later.start.latest_ns):
                add(
                    later.start.latest_ns,
                    f"{later.node} {describe_start(key)} at {history.at(later.start.latest_ns)}, which "
                    f"{earlier.node} had, before any fault",
                    *earlier.events,
                    *later.events,
                )
    return tally.result(
        "nobody was fenced and nothing moved before the first fault"
        if fault_ns is not None
        else "nobody was fenced and nothing moved"
    )
