"""Whether the cluster was whole again once the faults had been healed."""

from __future__ import annotations

from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.registry import invariant
from fenceline.judge.reservations import shut_out
from fenceline.judge.starving import not_run
from fenceline.model.event import Event, is_fencing
from fenceline.model.verdict import CheckResult, Verdict


@invariant("whole again", order=250, needs_healing=True,
         violated_when="the faults were healed and the cluster did not become whole within `boot_time`, `boot_deadline` "
                "and `form_deadline` together: a member missing, a resource that does not run or is not managed, "
                "maintenance mode, a failed action, a pending fencing, replicas that differ, a configuration that is "
                "not the same on all nodes; or it was whole, and lost a node after that; UNKNOWN where a fault could "
                "not be healed, or a member was still shut out of its disks")
def whole_again(history: History) -> CheckResult:
    """At the end of a scenario, its faults healed, the cluster became whole within its time: all members, all
    resources, no failed action, replicas equal, the configuration the same on all nodes.

    Not asked for where the run had decided itself before, and of a log that was not brought to an end (one by hand).
    """
    tally = Tally("whole again")
    healing = history.events_of("healing")
    event = next(iter(history.events_of("whole")), None)
    if event is not None and event.data.get("skipped"):
        return tally.result(f"not asked for: {event.data['skipped']}")
    if not healing:
        return tally.result("not asked for: the log was closed before anything was healed")
    unhealed = [record for record in fault_records(history) if record.unhealed and record.healed_ns is None]
    for record in unhealed:
        tally.add(Verdict.UNKNOWN, healing[0].t_ns, f"the fault {record.title} could not be healed: {record.unhealed}",
                  record.begin)
    if event is None:
        tally.add(Verdict.UNKNOWN, healing[0].t_ns, f"the faults were healed from {history.at(healing[0].t_ns)} on; "
                  "whether the cluster became whole is not told", healing[0])
        return tally.result("")
    problems = [str(problem) for problem in event.data.get("problems") or ()]
    # what a fault that is still in force keeps from becoming whole proves nothing
    if problems and not unhealed:
        tally.add(Verdict.FAIL, event.t_ns, f"not whole {float(event.data['seconds']):.1f} s after the faults were "
                  f"healed, {float(event.data['within']):g} s are allowed: {'; '.join(problems)}", event)
    barred = sorted(set(history.topology.service_nodes) & shut_out(
        other for other in history.events_of("scsi.key", "power.on", "power.off") if other.t_ns <= event.t_ns).keys())
    if barred and not problems:
        tally.add(Verdict.UNKNOWN, event.t_ns, f"the cluster was said to be whole at {history.at(event.t_ns)}, while "
                  f"{', '.join(barred)} could not write to its disks: it was not seen to be let in again", event)
    lost = None if problems else _lost_since(history, event)
    if lost is not None:
        doubt = not_run(history, lost.t_ns)
        tally.add(Verdict.UNKNOWN if doubt else Verdict.FAIL, lost.t_ns, f"the cluster was whole at "
                  f"{history.at(event.t_ns)}, and lost {lost.node} at {history.at(lost.t_ns)}, with no fault left"
                  f"{doubt}", event, lost)
    return tally.result(f"the cluster was whole {float(event.data['seconds']):.1f} s after the faults were healed"
                         + _by_hand(event.data))


def _lost_since(history: History, whole: Event) -> Event | None:
    """The first time that a node stopped, or was fenced, after the cluster had been ``whole``, and before another
    fault: an order that was given before is no excuse, as nothing that is about to be shot is whole."""
    end_ns = min([history.end_ns, *(event.t_ns for event in history.events_of("fault.begin") if event.t_ns > whole.t_ns)])
    return next((event for event in history.events_of("power.off", "scsi.key")
                 if whole.t_ns < event.t_ns <= end_ns and event.node in history.topology.service_nodes
                 and (event.kind == "power.off" or is_fencing(event))), None)


def _by_hand(told: dict) -> str:
    """What the administrator had to do beside mending what the faults broke."""
    done = [f"{', '.join(told['switched_on'])} was left off and switched on by hand"] if told.get("switched_on") else []
    if told.get("rebooted"):
        done.append(f"{', '.join(told['rebooted'])} had lost its disks and was rebooted by hand")
    done += [f"failures were cleaned up: {', '.join(told['cleaned'])}"] if told.get("cleaned") else []
    return "; " + "; ".join(done) if done else ""
