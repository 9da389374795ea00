"""``Then`` steps about special clients: one that mounts the service's file system, and one behind a router."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.service import expect_lasting_reply
from fenceline.api.step_patterns import phrase, then
from fenceline.core.errors import CheckFailed
from fenceline.model.event import Append, Ready, Reply, RoutedReply
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs

#: Errors that start like this are timeouts, which count as a pause. All others are real errors.
_TIMEOUT_PREFIXES = ("no answer within", "connected, but no answer within", "no connection within")


@then(phrase(r"<service> answers clients behind a router within <seconds>"))
@detects(Harm.UNANNOUNCED)
def answers_routed(context: ScenarioContext, service: str, seconds: str) -> None:
    expect_lasting_reply(context, service, float(seconds), f"{service} answering a client behind a router", RoutedReply)


@then(phrase(r"the client of <service> saw no more than a pause of <seconds>"))
@needs("client")
@detects(Harm.DOWNTIME)
def only_a_pause(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert that, since the scenario began, the client's file system returned no error and paused only briefly."""
    Scenario(context).expect_downtime(float(seconds), service=service)
    begin_ns = next(event.t_ns for event in context.run.log.events() if isinstance(event, Ready))
    errors = [
        event
        for event in context.run.log.events()
        if isinstance(event, Reply | Append)
        and not event.ok
        and event.service == service
        and event.sent_ns >= begin_ns
        and not str(event.error).startswith(_TIMEOUT_PREFIXES)
    ]
    if errors:
        raise CheckFailed(
            f"{len(errors)} requests of {service}'s client ended with an error, the first with {errors[0].error!r}"
        )
