"""Before the first fault a healthy cluster does nothing: nobody is fenced, and nothing moves."""

from __future__ import annotations

from fenceline.judge.invariants.exclusive_access import POWER_CUT_ACTIONS
from fenceline.judge.invariants.fencing_causes import fencings
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History, describe_start
from fenceline.judge.registry import invariant
from fenceline.judge.starving import not_run
from fenceline.model.event import Event, is_self_shutdown
from fenceline.model.verdict import CheckResult, Verdict


@invariant("healthy cluster fences nobody", order=140,
         violated_when="a fence before the first fault, also while the cluster forms; once it is ready, a reboot or shutdown "
                "that the guest made itself, or a move. (By hand, on a cluster of `fenceline up`, that is the fault "
                "`by-hand` in the log)")
def healthy_cluster_fences_nobody(history: History) -> CheckResult:
    """Between ready and the first fault (administrative ones count as faults) nothing is fenced, no node reboots and
    nothing moves. UNKNOWN where the host had just kept a member from running for longer than the others wait for it.

    While the cluster forms it may place its services; a node that is fenced then was well all the same: two that start
    after a power failure and shoot each other are that.
    """
    tally = Tally("healthy cluster fences nobody")
    begin_ns = history.ready_ns() or history.start_ns
    fault_ns = history.first_fault_ns()

    def before_faults(ns: int) -> bool:
        return fault_ns is None or ns < fault_ns

    def healthy(ns: int) -> bool:
        return ns > begin_ns and before_faults(ns)

    def add(ns: int, reason: str, *events: Event | None) -> None:
        doubt = not_run(history, ns)
        tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, ns, reason + doubt, *events)

    for one in fencings(history):
        # what was begun before the fault (a pill was written) is no answer to it
        if before_faults(one.requested_ns) and not one.was_off:
            when = "before any fault" if one.requested_ns > begin_ns else "while the cluster formed"
            add(one.at_ns, f"{one.node} was fenced at {history.at(one.at_ns)}, {when}", *one.events[-1:])
    for event in history.events_of("power.off"):
        if is_self_shutdown(event) and healthy(event.t_ns):
            did = "rebooted" if event.data["why"] == "reboot" else "shut down"
            tally.add(Verdict.FAIL, event.t_ns, f"{event.node} {did} at {history.at(event.t_ns)}, told to from "
                      "inside: nobody here had asked for it", event)
    for event in history.events_of("bmc.request"):
        if event.data.get("action") in POWER_CUT_ACTIONS and healthy(event.t_ns):
            add(event.t_ns, f"{event.data.get('from', 'somebody')} asked the fencing device of {event.node} for "
                f"\"{event.data['action']}\" at {history.at(event.t_ns)}, before any fault", event)
    for key, intervals in (*history.intervals_by_key("mount"), *history.intervals_by_key("address")):
        for before, now in zip(intervals, intervals[1:], strict=False):
            if now.node != before.node and healthy(now.start.latest_ns):
                add(now.start.latest_ns, f"{now.node} {describe_start(key)} at {history.at(now.start.latest_ns)}, which "
                    f"{before.node} had, before any fault", *before.events, *now.events)
    return tally.result("nobody was fenced and nothing moved before the first fault" if fault_ns is not None
                         else "nobody was fenced and nothing moved")
