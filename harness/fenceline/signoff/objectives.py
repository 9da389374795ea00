"""Compares each service's recovery time and recovery point objectives (RTO, RPO) with the worst that was measured."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fenceline.judge.timeline.resources import serves_clients
from fenceline.model.topology import Service
from fenceline.model.verdict import Harm, Incident, Verdict
from fenceline.signoff.assessment import Assessment, Result
from fenceline.signoff.evidence import Evidence, measured_text

MET, MISSED, UNDECIDED, NOT_MEASURED = "met", "missed", "not decided", "not measured"
_RTO, _RPO = "Downtime (RTO)", "Data loss (RPO)"


@dataclass(frozen=True)
class Objective:
    """One objective of ``service``, in words. ``run`` is the one in which the worst value was ``measured``."""

    service: str
    name: str
    target: str
    measured: str
    status: str
    run: Evidence | None = None


def objectives(assessment: Assessment) -> Iterator[Objective]:
    """Yield the RTO and the RPO of each service."""
    runs = [run for run in assessment.runs if run.is_valid and run.faults]
    # A run also knows the services of a cluster that this host has not provisioned, and the probes of a real one.
    topology = next((run.topology for run in reversed(runs) if run.topology), assessment.subject.topology)
    is_complete = not assessment.having(Result.NOT_RUN) and not assessment.having(Result.UNDECIDED)
    met = MET if is_complete else f"{MET} so far"
    for name, service in topology.services.items():
        target = f"at most {service.failover_budget:g} s"
        if not assessment.subject.states_budget(name):
            target += " (Fenceline's value; no objective was stated)"
        yield _recovery_time(name, service, target, runs, met)
        yield _recovery_point(name, service, runs, met)


def _recovery_time(name: str, service: Service, target: str, runs: Sequence[Evidence], met: str) -> Objective:
    if not serves_clients(service):
        return Objective(name, _RTO, target, "no client probes it", NOT_MEASURED)
    if not runs:
        return Objective(name, _RTO, target, "no fault was tested", NOT_MEASURED)
    incidents = [
        (incident, run)
        for run in runs
        for incident in run.judgement.incidents
        if incident.service == name and (incident.counted_s or incident.end_ns is None)
    ]
    if not incidents:
        is_decided = all(run.verdict is not Verdict.UNKNOWN for run in runs)
        return Objective(name, _RTO, target, "no outage that counts", met if is_decided else UNDECIDED)
    statuses = {_status(incident, run, service.failover_budget) for incident, run in incidents}
    status = next((status for status in (MISSED, UNDECIDED) if status in statuses), met)
    worst, run = max(incidents, key=lambda pair: (pair[0].end_ns is None, pair[0].counted_s))
    measured = measured_text(worst, worst.counted_s)
    if worst.expected_s or worst.excused_s:
        measured += f", besides {worst.expected_s + worst.excused_s:.0f} s that were expected or not judged"
    return Objective(name, _RTO, target, measured, status, run)


def _status(incident: Incident, run: Evidence, budget_s: float) -> str:
    if run.judgement.is_clean:
        return MET
    if incident.counted_s - incident.plus_minus > budget_s:
        return MISSED
    at_most_s = incident.counted_s + incident.plus_minus + incident.uncharged_s
    is_measured = incident.end_ns is not None and run.verdict is not Verdict.UNKNOWN
    return MET if is_measured and at_most_s <= budget_s else UNDECIDED


def _recovery_point(name: str, service: Service, runs: Sequence[Evidence], met: str) -> Objective:
    target = f"at most the last {service.rpo_s:g} s" if service.rpo_s else "no acknowledged write"
    checked = [run for run in runs if name in run.data_loss and run.data_loss[name].acknowledged]
    if not checked:
        if service.supports_appends:
            return Objective(name, _RPO, target, "no writes were read back", NOT_MEASURED)
        return Objective(name, _RPO, "none", "no client writes to it", NOT_MEASURED)
    losing = [run for run in checked if run.data_loss[name].lost]
    if not losing:
        measured = f"0 of {sum(run.data_loss[name].acknowledged for run in checked):,} writes lost"
        if len(checked) < len(runs):
            measured += f" (read back in {len(checked)} of {len(runs)} runs)"
        return Objective(name, _RPO, target, measured, met)
    worst = max(losing, key=lambda run: (run.data_loss[name].seconds, run.data_loss[name].lost))
    loss = worst.data_loss[name]
    if any(run.violations(Harm.DATA_LOSS) for run in losing):
        status = MISSED
    elif service.rpo_s and loss.seconds <= service.rpo_s:
        status = met
    else:
        status = f"{MISSED}, as its replication allows"
    # The span ends at the first and the last lost write, so the unprotected time may be longer.
    measured = f"{loss.lost:,} of {loss.acknowledged:,} writes lost, over at least {loss.seconds:.2f} s"
    return Objective(name, _RPO, target, measured, status, worst)
