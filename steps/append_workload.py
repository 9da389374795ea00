"""Steps of the append workload: a client writes numbered records through a service, and later reads them back."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then, when
from fenceline.core.clock import paced
from fenceline.model.event import Append, Event
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


def _acknowledged(service: str, count: int):
    """Return a predicate that becomes true once it has seen ``count`` distinct acknowledged records."""
    record_ids: set[int] = set()

    def has_enough(event: Event) -> bool:
        if isinstance(event, Append) and event.service == service and event.ok:
            record_ids.add(event.id)
        return len(record_ids) >= count

    return has_enough


@when(phrase(r"(?P<count>\d+) records have been acknowledged by <service> within <seconds>"))
@needs("records {service}")
def records_acknowledged(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    timeout_s = paced(float(seconds), context.clock)  # with a time scale, the client writes less often
    context.await_event(_acknowledged(service, int(count)), timeout_s, f"{count} acknowledged records of {service}")


@then(phrase(r"(?P<count>\d+) more records are acknowledged by <service> within <seconds>"))
@needs("records {service}")
def more_records_acknowledged(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    Scenario(context).expect("acknowledges", service=service, count=int(count), within_s=float(seconds))


@then(phrase(r"no acknowledged record of <service> is lost"))
@needs("records {service}")
def nothing_lost(context: ScenarioContext, service: str) -> None:
    """Assert that every acknowledged record is read back, even if an RPO or DRBD's protocol allows a loss."""
    Scenario(context).expect("loses at most", service=service, count=0)


@then(phrase(r"acknowledged records of <service> are lost"))
@needs("records {service}")
def something_lost(context: ScenarioContext, service: str) -> None:
    Scenario(context).expect("loses records", service=service)
