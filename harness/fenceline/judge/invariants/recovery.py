"""Invariant: the cluster recovers after the faults have been healed.

At the end of a scenario the harness heals all faults, waits for a healthy cluster, and records the result.
"""

from __future__ import annotations

import re

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.incidents import all_incidents
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.redundancy import skipped_boot_s
from fenceline.judge.timeline.scsi_reservations import locked_out_nodes
from fenceline.model.cluster_status import classified_problems
from fenceline.model.event import (
    BootSkipped,
    CommandRun,
    ConsideredFenced,
    Declaration,
    FaultBegin,
    HealthCheck,
    InitialState,
    ManualStep,
    PoweredOff,
    Recovery,
    Status,
    is_fencing,
)
from fenceline.model.verdict import CheckResult, Harm, Verdict

#: Such a level exists only in the fencer's memory, and stonith_admin(8) has no option that lists it.
_LEVEL_OUTSIDE_CIB = re.compile(r"""stonith_admin\b[^;&|]*\s(?:--register-level[= ]|-r)\s*['"]?(?P<target>[^\s'"]+)""")


@invariant(
    "recovery",
    harm=Harm.NO_RECOVERY,
    order=250,
    needs_healing=True,
    violated_when=(
        "After all faults were healed, the cluster did not recover within the sum of `boot_time`, `boot_deadline` "
        "and `form_deadline`, or it lost a node after recovering. It has not recovered while a member is missing, a "
        "resource is stopped or unmanaged, maintenance mode is on, an action has failed, a fencing is pending, "
        "a service could no longer fail over, "
        "replicas differ, or the configuration differs between nodes. The result is UNKNOWN if a fault could not be "
        "healed, an outage lasted until Fenceline did an administrator's work, "
        "a member was still locked out of its disks, or the stack could not say whether services can fail over and "
        "nodes can be fenced."
    ),
)
def cluster_recovers(history: History) -> CheckResult:
    """Check that the cluster recovered in time after the faults were healed, and lost no node afterwards.

    The harness skips the recovery if the verdict is already decided, and in a manual session.
    """
    tally, healing = Tally("recovery"), first(history.events_of("healing"))
    check = first(history.of(Recovery))
    if healing is None or (check and check.skipped):
        skipped = check.skipped if check else ""
        return tally.result("", otherwise=skipped or "the run ended without a final check of recovery")
    unhealed = [record for record in fault_records(history) if record.unhealed and record.healed_ns is None]
    for record in unhealed:
        reason = f"the fault {record.title} could not be healed: {record.unhealed and record.unhealed.reason}"
        tally.add(Verdict.UNKNOWN, healing.t_ns, reason, record.begin)
    if check is None:
        reason = f"the faults were healed from {history.at(healing.t_ns)} on; the log does not say whether the cluster"
        tally.add(Verdict.UNKNOWN, healing.t_ns, f"{reason} recovered", healing)
        return tally.result("")
    if not check.problems:
        _judge_recovered(history, tally, check)
    elif not unhealed:  # problems prove nothing while an unhealed fault may cause them
        skipped_s = skipped_boot_s(history.of(BootSkipped), Span(healing.t_ns, check.t_ns))
        skipped = f" (with {skipped_s:.1f} s of skipped boot time)" if skipped_s else ""
        tally.fail(
            check.t_ns,
            f"not recovered {check.seconds:.1f} s after the faults were healed{skipped}, "
            f"{check.within:g} s are allowed: {'; '.join(check.problems)}",
            check,
            kind=_kind_of_failure(history, Span(healing.t_ns, check.t_ns)),
        )
    _judge_manual_steps(history, tally, healing.t_ns)
    repairs = (
        (check.switched_on, "{} was left off and switched on by hand"),
        (check.rebooted, "{} had lost its disks and was rebooted by hand"),
        (check.cleaned, "failures were cleaned up: {}"),
    )
    notes = [text.format(", ".join(names)) for names, text in repairs if names]
    notes += dict.fromkeys(step.description for step in history.of(ManualStep))
    notes += [f"as at the start, {', '.join(state.conditions)}" for state in history.of(InitialState)]
    if pinned := sorted({service for health in history.of(HealthCheck) for service in health.pinned}):
        notes.append(f"even at the start, the stack did not show that {', '.join(pinned)} could fail over")
    return tally.result("; ".join(["the cluster recovered in time after the faults were healed", *notes]))


def _judge_manual_steps(history: History, tally: Tally, healing_ns: int) -> None:
    """Keep an outage that a manual step may have ended from passing: an administrator would have come later."""
    expected = {declaration.outage for declaration in history.of(Declaration)}
    for step in history.of(ManualStep, during=Span(end_ns=healing_ns)):
        for outage in (outage for incident in all_incidents(history) for outage in incident.outages):
            if outage.service not in expected and step.t_ns in history.span_of(outage):
                reason = f"{outage.service} was still down when {step.description}: it may not return by itself"
                tally.add(Verdict.UNKNOWN, step.t_ns, reason, step)


def _kind_of_failure(history: History, waited: Span) -> str:
    """Return a kind such as "not-recovered+node-unclean", so that accepting one bad state does not accept another."""
    statuses = history.of(Status, during=waited)[-1:]
    kinds = {kind for status in statuses for kind, _ in classified_problems(history.topology, status.data)}
    return "+".join(["not-recovered", *sorted(kinds if statuses else ["no-status"])])


def _judge_recovered(history: History, tally: Tally, check: Recovery) -> None:
    """Check a cluster that was reported healthy. One with a pending fencing has not recovered."""
    nodes, events = history.topology.service_nodes, history.events_of("scsi.key", "power.on", "power.off")
    locked_out = sorted(locked_out_nodes(event for event in events if event.t_ns <= check.t_ns).keys() & nodes)
    if locked_out:
        reason = (
            f"the cluster was reported healthy at {history.at(check.t_ns)}, while {', '.join(locked_out)} could not "
            "write to its disks: it was not seen to regain access"
        )
        tally.add(Verdict.UNKNOWN, check.t_ns, reason, check)
    for health in history.of(HealthCheck)[-1:]:
        if health.failover_doubt:
            reason = f"it is unknown whether the services can fail over as at the start: {health.failover_doubt}"
            tally.add(Verdict.UNKNOWN, check.t_ns, reason, health)
    for command in history.of(CommandRun):
        if level := _LEVEL_OUTSIDE_CIB.search(command.command):
            fencings = history.of(ConsideredFenced, during=Span(command.t_ns))
            if level["target"] not in {fencing.target for fencing in fencings}:
                reason = f"a fencing level of {level['target']} is not in the CIB, and no fencing showed that it works"
                tally.add(Verdict.UNKNOWN, check.t_ns, reason, command)
    afterwards = Span(check.t_ns + 1, history.end_ns)
    afterwards &= Span(end_ns=first_ns(history.of(FaultBegin, during=afterwards)))
    stops = (event for event in events if isinstance(event, PoweredOff) or is_fencing(event))
    if lost := first(event for event in stops if event.t_ns in afterwards and event.node in nodes):
        reason = f"the cluster was healthy at {history.at(check.t_ns)}, and lost {lost.node} at {history.at(lost.t_ns)}"
        tally.fail_unless_starved(
            history,
            Span(lost.t_ns, lost.t_ns),
            f"{reason}, with no fault left",
            check,
            lost,
            kind="lost-again",
            nodes=(str(lost.node),),
        )
