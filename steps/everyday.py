"""Then steps that name no node or no time, as people write them before they know either."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.api.ownership import expect_state, mounts_of, powered_nodes, vips_of
from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, then, then_now_or_within
from fenceline.core.errors import CheckFailed, Undecided
from fenceline.model.event import Address, Event, PoweredOff, View, good_reply, is_event
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.scenario.vip_tracker import responders


def _expect_one_holder(context: ScenarioContext, resources: list[str], seconds: str | None) -> None:
    def problem() -> str:
        held = {node: set(resources) & set(context.cluster.agents.holdings_of(node)) for node in powered_nodes(context)}
        holders = [node for node in held if held[node]]
        if len(holders) != 1:
            return f"it is on {' and '.join(holders) or 'no node'}"
        if held[holders[0]] != set(resources):
            return f"{holders[0]} has only a part"
        return "" if context.cluster.is_running(holders[0]) else f"{holders[0]} is not running"

    expect_state(context, optional_seconds(seconds), f"exactly one node to have the {', '.join(resources)}", problem)


@then_now_or_within("exactly one node owns the VIP")
@then_now_or_within("exactly one node owns the VIP of <service>")
def one_vip_owner(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Assert that one running node has all addresses of the service, and that no other powered node has any.

    This is a state, like ``NODE has the VIP``: it holds once the cluster has reacted, or from the deadline on.
    """
    _expect_one_holder(context, vips_of(context, service or context.service), seconds)


@then_now_or_within("the file system is mounted on exactly one node")
@then_now_or_within("the file system of <service> is mounted on exactly one node")
def one_mount(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Like ``one_vip_owner``, for the file systems of the service."""
    _expect_one_holder(context, mounts_of(context, service or context.service), seconds)


def _is_takeover(context: ScenarioContext, service: str, since_ns: int) -> Callable[[Event], bool]:
    """Return a predicate for a sign that another node has the service than the last to answer before ``since_ns``."""
    settings = context.cluster.topology.services[service]
    responder, vips = responders(context.run.log, settings), {str(vip.address) for vip in settings.vips}
    earlier = (event for event in reversed(context.run.log.events()) if event.t_ns <= since_ns)
    last = next(filter(good_reply(service, -1), earlier), None)
    if last is None or settings.active == "all":
        raise Undecided(f"no single node had answered for {service} before the fault")
    owner, is_good = responder(last), good_reply(service, since_ns)

    def is_takeover(event: Event) -> bool:
        if isinstance(event, Address):
            return event.present and event.ip in vips and event.node != owner
        return is_good(event) and responder(event) not in (None, owner)

    return is_takeover


@then("no failover occurs")
@then(phrase("no failover occurs for <seconds>"))
@then(phrase("<service> does not fail over"))
@then(phrase("<service> does not fail over for <seconds>"))
@detects(Harm.INTERRUPTION)
def no_failover(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Assert that no other node than the last owner answers for the service or takes its VIP.

    Without a service, that applies to all that run on one node at a time. The window is that of ``nobody is fenced``:
    from the preceding When steps until the cluster has reacted, or for ``seconds`` more. The service may be down.
    """
    since_ns, services = context.moments.when_steps_start_ns, context.cluster.topology.services
    names = [service] if service else [name for name in services if services[name].active == "one"]
    takeovers = [_is_takeover(context, name, since_ns) for name in names or [context.service]]
    if seconds is None:
        context.settle()
    context.assertions_from(since_ns).expect_no_event(
        lambda event: any(is_takeover(event) for is_takeover in takeovers), float(seconds or 0), "a service failed over"
    )


@then(phrase("<service> stays on <node>"))
@detects(Harm.INTERRUPTION)
def stays_on(context: ScenarioContext, service: str, node: str) -> None:
    """Assert both ``"SERVICE" does not fail over`` and ``"SERVICE" runs on NODE``."""
    no_failover(context, service)
    Scenario(context).expect_running(node, service=service)


@then(phrase("<node> is not fenced"))
@detects(Harm.INTERRUPTION)
def not_fenced(context: ScenarioContext, node: str) -> None:
    """Like ``nobody is fenced``, for one node."""
    Scenario(context).expect_not_fenced(node)


@then("the cluster keeps quorum")
@then(phrase("<node> keeps quorum"))
@needs("quorum")
@detects(Harm.DOWNTIME)
def keeps_quorum(context: ScenarioContext, node: str | None = None) -> None:
    """Assert that the node, or else one and the same member, has quorum throughout.

    The window is that of ``nobody is fenced``. In it the node neither reports a loss of quorum nor goes off, and at its
    end the node runs and has quorum.
    """
    context.settle()
    cluster, since_ns = context.cluster, context.moments.when_steps_start_ns
    events = [event for event in context.run.log.events() if event.t_ns >= since_ns]

    def has_kept_quorum(member: str) -> bool:
        losses = is_event(View, member, quorate=False), is_event(PoweredOff, member)
        has_quorum = cluster.is_running(member) and (cluster.agents.quorum_of(member) or {}).get("quorate")
        return bool(has_quorum) and not any(is_loss(event) for event in events for is_loss in losses)

    members = [context.node(node)] if node else cluster.topology.cluster_nodes
    if not any(map(has_kept_quorum, members)):
        raise CheckFailed(f"{' and '.join(members)} did not keep quorum")


@then("the cluster is healthy")
@detects(Harm.NO_RECOVERY)
def is_healthy(context: ScenarioContext) -> None:
    """Like ``the cluster has recovered within``, once the cluster has reacted. A node that is still off fails it."""
    expect_state(context, None, "the cluster to be healthy", lambda: "; ".join(context.cluster.problems()))
