"""Then steps about services that real servers provide behind a director (a load balancer)."""

from __future__ import annotations

from fenceline.api.service import (
    answers,
    expect_lasting_reply,
    expect_return,
    failed_reply,
    last_failure_ns,
    only_answered_by,
    served_by,
)
from fenceline.api.step_patterns import phrase, then
from fenceline.model.event import Reply
from fenceline.model.verdict import Harm
from fenceline.observe.client import PROBE_TIMEOUT_S
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects

#: For this long, every request must be answered within the client timeout.
_STABLE_S = 1.0


@then(phrase(r"every client of <service> is answered again within <seconds>"))
@detects(Harm.DOWNTIME)
def all_answered(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert that all clients get replies, including those behind a router, which may have missed the move of the
    VIP."""
    since_fault = context.since_fault
    answers(context, service, float(seconds))  # which includes the writes
    recovery_s = since_fault.expect_quiet_period(
        lambda since: failed_reply(service, since, ("reply", "reply.routed")),
        float(seconds),
        _STABLE_S + PROBE_TIMEOUT_S,
        f"{service} to answer every client",
    )
    context.progress(
        f"  every client of {service} that asked later than {recovery_s:.2f} s after the fault was answered"
    )


def _answers_through_others(context: ScenarioContext, service: str, node: str) -> bool:
    """Return whether other machines answer on behalf of ``node``: a director's real servers, or the machine that
    mounts an NFS server's export and answers the probes."""
    real_servers = context.cluster.topology.services[service].real_servers
    return bool(real_servers) and node not in real_servers


@then(phrase(r"only <node> answers for <service> during <seconds>"))
def only_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    only_answered_by(context, service, name, float(seconds), "machine")


@then(phrase(r"<node> answers for <service> within <seconds>"))
def machine_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    if _answers_through_others(context, service, name):
        since_fault, failure_ns = context.since_fault, last_failure_ns(context, service, float(seconds), Reply)
        is_served = served_by(context, service, failure_ns, name)
        expect_return(context, service, is_served, float(seconds), f"{service} answered by way of {name}", since_fault)
        return
    expect_lasting_reply(context, service, float(seconds), f"{service} answered by {name}", Reply, name)
