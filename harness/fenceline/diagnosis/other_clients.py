"""The part of an outage that only a workload, or the client of a further endpoint, suffered."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from fenceline.diagnosis.base import Cause, Diagnosis, Wait
from fenceline.diagnosis.failure import shortened
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.outages import service_outages
from fenceline.judge.timeline.ownership import interruptions_during
from fenceline.judge.timeline.workloads import WorkloadRun, workloads_of


class OtherClients(Diagnosis):
    """Asked first: while the probes are answered, the failover is over, and its waits explain nothing."""

    def waits(self) -> Iterator[Wait]:
        failure, history = self.failure, self.history
        if not (client := failure.incident and failure.incident.endpoint):
            return
        alone = failure.downtime - IntervalSet(map(history.span_of, service_outages(history, failure.service)))
        # While a resource of the service is missing, the cluster has something to do, and its waits do explain.
        alone -= IntervalSet(gap.span for gap in interruptions_during(history, failure.service, failure.outage))
        workload = next((each for each in workloads_of(history, failure.service) if each.title == client), None)
        fate = _fate(workload, alone) if workload else "was not"
        cause = Cause("client-left-out", f"new connections to {failure.service} were answered, but {client} {fate}")
        yield from (Wait(span, cause) for span in alone)


def _fate(workload: WorkloadRun, times: IntervalSet) -> str:
    """Return what became of most of the operations that ``workload`` lost in ``times``."""
    late = f"took more than {workload.begins[0].timeout_s:g} s for its operations"
    operations = [operation for span in times for operation in workload.operations(span.widened(-1))]
    fates = Counter(
        late if operation.error is None else f'failed with "{shortened(operation.error)}"'
        for operation in operations
        if not workload.is_served(operation)
    )
    if fates:
        return fates.most_common(1)[0][0]
    return "was not answered on each of its connections" if operations else "completed no operation"
