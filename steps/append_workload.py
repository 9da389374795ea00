"""Steps of the append workload: a client writes numbered records through a service, and later reads them back."""

from __future__ import annotations

from fenceline.api.invariants import assert_invariant
from fenceline.api.step_patterns import phrase, then, when
from fenceline.core.clock import paced
from fenceline.core.errors import CheckFailed
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.records import lost_records
from fenceline.model.event import Append, Event, Request
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs

_INVARIANT = "durability"


def _acknowledged(service: str, count: int):
    """Return a predicate that becomes true once it has seen ``count`` distinct acknowledged records."""
    record_ids: set[int] = set()

    def has_enough(event: Event) -> bool:
        if isinstance(event, Append) and event.service == service and event.ok:
            record_ids.add(event.id)
        return len(record_ids) >= count

    return has_enough


def _lost(context: ScenarioContext, service: str) -> list[Request]:
    return lost_records(History(context.run.log.events(), context.cluster.topology), service)


@when(phrase(r"(?P<count>\d+) records have been acknowledged by <service> within <seconds>"))
@needs("records {service}")
def records_acknowledged(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    timeout_s = paced(float(seconds), context.clock)  # with a time scale, the client writes less often
    context.await_event(_acknowledged(service, int(count)), timeout_s, f"{count} acknowledged records of {service}")


@then(phrase(r"(?P<count>\d+) more records are acknowledged by <service> within <seconds>"))
@needs("records {service}")
@detects(Harm.DOWNTIME)
def more_records_acknowledged(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    since_ns, has_enough = context.clock.now_ns(), _acknowledged(service, int(count))
    # Records that were sent before this step prove nothing about the time after the fault.
    context.from_now.expect_next_event(
        lambda event: isinstance(event, Append) and event.sent_ns > since_ns and has_enough(event),
        float(seconds),
        f"{count} more acknowledged records of {service}",
    )


@then(phrase(r"no acknowledged record of <service> is lost"))
@needs("records {service}")
@detects(Harm.DATA_LOSS)
def nothing_lost(context: ScenarioContext, service: str) -> None:
    """Assert that every acknowledged record is read back, even if an RPO or DRBD's protocol allows a loss."""
    context.settle()
    # The invariant covers the records of all services.
    for name in dict.fromkeys([service, *context.cluster.append_client.services]):
        context.cluster.append_client.read_back(name)
    assert_invariant(context, _INVARIANT)
    if lost := _lost(context, service):
        raise CheckFailed(f"{len(lost)} acknowledged records of {service} are lost, which its replication allows")


@then(phrase(r"acknowledged records of <service> are lost"))
@needs("records {service}")
def something_lost(context: ScenarioContext, service: str) -> None:
    context.cluster.append_client.read_back(service)
    if not _lost(context, service):
        raise CheckFailed(f"{_INVARIANT}: {context.judge.check(_INVARIANT).reason}")
