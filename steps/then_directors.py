"""Then: what must be seen of services that real servers answer behind a director."""

from __future__ import annotations

from fenceline.model.event import good_reply
from fenceline.observe.client import PATIENCE
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.then import failed_reply, only_answered_by, relocates, stays
from fenceline.steps.words import phrase, then

#: So long (s) everybody's questions must be answered, each within the clients' patience.
_ASKED_S = 1.0


@then(phrase(r"every client of <service> is answered again within <seconds>"))
def all_answered(context: ScenarioContext, service: str, seconds: str) -> None:
    """Those behind a router, too: for them an address may have moved without a word."""
    took = context.since_fault.expect_quiet_period(lambda since: failed_reply(service, since, ("reply", "reply.routed")),
                                     float(seconds), _ASKED_S + PATIENCE, f"{service} to answer everybody")
    context.progress(f"  every client of {service} that asked later than {took:.2f} s after the fault was answered")


def _is_in_front(context: ScenarioContext, service: str, node: str) -> bool:
    """Whether others than ``node`` answer for it: the real servers behind a director, the client of an NFS server."""
    behind = context.cluster.topology.services[service].real_servers
    return bool(behind) and node not in behind


@then(phrase(r"only <node> answers for <service> during <seconds>"))
def only_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    if _is_in_front(context, service, name):
        stays(context, service, node, seconds)
        return
    only_answered_by(context, service, name, float(seconds), "machine")


@then(phrase(r"<node> answers for <service> within <seconds>"))
def machine_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    if _is_in_front(context, service, name):
        relocates(context, service, node, seconds)
        return
    context.since_fault.expect_event(good_reply(service, context.moments.fault_injected_ns, name), float(seconds),
                            f"{service} answered by {name}")
