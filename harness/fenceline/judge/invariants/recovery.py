"""Invariant: the cluster recovers after the faults have been healed.

At the end of a scenario the harness heals all faults (the event ``healing``), waits for a healthy cluster, and records
the result as the event ``whole``. The wait is limited by the sum of three topology settings: ``boot_time`` (the delay
after power-on), ``boot_deadline`` (for a machine to boot) and ``form_deadline`` (for the cluster to form).
"""

from __future__ import annotations

from typing import Any

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.scsi_reservations import locked_out_nodes
from fenceline.model.event import Event, is_fencing
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "recovery",
    order=250,
    needs_healing=True,
    violated_when=(
        "After all faults were healed, the cluster did not recover within the sum of `boot_time`, `boot_deadline` "
        "and `form_deadline`, or it lost a node after recovering. It has not recovered while a member is missing, a "
        "resource is stopped or unmanaged, maintenance mode is on, an action has failed, a fencing is pending, "
        "replicas differ, or the configuration differs between nodes. The result is UNKNOWN if a fault could not be "
        "healed or a member was still locked out of its disks."
    ),
)
def cluster_recovers(history: History) -> CheckResult:
    """Check that the cluster recovered in time after the faults were healed at the end of the scenario.

    All members and resources are up, no action has failed, replicas are equal, and all nodes have the same
    configuration. The check is skipped if the verdict was already decided, or if the log was closed without healing, as
    in a manual session.
    """
    tally = Tally("recovery")
    healing = history.events_of("healing")
    event = next(iter(history.events_of("whole")), None)
    if event is not None and event.data.get("skipped"):
        return tally.result(f"not checked: {event.data['skipped']}")
    if not healing:
        return tally.result("not checked: the log was closed before anything was healed")
    unhealed = [record for record in fault_records(history) if record.unhealed and record.healed_ns is None]
    for record in unhealed:
        tally.add(
            Verdict.UNKNOWN,
            healing[0].t_ns,
            f"the fault {record.title} could not be healed: {record.unhealed}",
            record.begin,
        )
    if event is None:
        tally.add(
            Verdict.UNKNOWN,
            healing[0].t_ns,
            f"the faults were healed from {history.at(healing[0].t_ns)} on; the log does not say whether the cluster "
            "recovered",
            healing[0],
        )
        return tally.result("")
    problems = [str(problem) for problem in event.data.get("problems") or ()]
    # Problems prove nothing while an unhealed fault may cause them.
    if problems and not unhealed:
        tally.add(
            Verdict.FAIL,
            event.t_ns,
            f"not recovered {float(event.data['seconds']):.1f} s after the faults were healed, "
            f"{float(event.data['within']):g} s are allowed: {'; '.join(problems)}",
            event,
        )
    locked_out = sorted(
        set(history.topology.service_nodes)
        & locked_out_nodes(
            other for other in history.events_of("scsi.key", "power.on", "power.off") if other.t_ns <= event.t_ns
        ).keys()
    )
    if locked_out and not problems:
        tally.add(
            Verdict.UNKNOWN,
            event.t_ns,
            f"the cluster was reported healthy at {history.at(event.t_ns)}, while {', '.join(locked_out)} could not "
            "write to its disks: it was not seen to regain access",
            event,
        )
    lost = None if problems else _lost_since(history, event)
    if lost is not None:
        doubt = starvation_remark(history, lost.t_ns)
        tally.add(
            Verdict.UNKNOWN if doubt else Verdict.FAIL,
            lost.t_ns,
            f"the cluster was healthy at {history.at(event.t_ns)}, and lost {lost.node} at {history.at(lost.t_ns)}, "
            f"with no fault left{doubt}",
            event,
            lost,
        )
    return tally.result(
        f"the cluster recovered {float(event.data['seconds']):.1f} s after the faults were healed"
        + _manual_actions(event.data)
    )


def _lost_since(history: History, recovery: Event) -> Event | None:
    """Return the first stop or fencing of a node after ``recovery`` and before another fault.

    An earlier fencing request is no exemption: a cluster with a pending fencing has not recovered.
    """
    end_ns = min(
        [history.end_ns, *(event.t_ns for event in history.events_of("fault.begin") if event.t_ns > recovery.t_ns)]
    )
    return next(
        (
            event
            for event in history.events_of("power.off", "scsi.key")
            if recovery.t_ns < event.t_ns <= end_ns
            and event.node in history.topology.service_nodes
            and (event.kind == "power.off" or is_fencing(event))
        ),
        None,
    )


def _manual_actions(recovery: dict[str, Any]) -> str:
    """Describe what an administrator had to do in addition to healing the faults."""
    actions = (
        [f"{', '.join(recovery['switched_on'])} was left off and switched on by hand"]
        if recovery.get("switched_on")
        else []
    )
    if recovery.get("rebooted"):
        actions.append(f"{', '.join(recovery['rebooted'])} had lost its disks and was rebooted by hand")
    actions += [f"failures were cleaned up: {', '.join(recovery['cleaned'])}"] if recovery.get("cleaned") else []
    return "; " + "; ".join(actions) if actions else ""
