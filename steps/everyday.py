"""Then steps that name no node or no time, as people write them before they know either."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, optional_seconds, phrase, sole_service, then, then_now_or_within
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.stacks.capabilities import FENCER


@then_now_or_within("exactly one node owns the VIP")
@then_now_or_within("exactly one node owns the VIP of <service>")
@sole_service("address", 'the VIP of "{}"')
def one_vip_owner(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Assert that one running node has all addresses of the service, and that no other powered node has any.

    This is a state, like ``NODE has the VIP``: it must last until the cluster has settled.
    """
    Scenario(context).expect("holds", service=service, kind="address", within_s=optional_seconds(seconds))


@then_now_or_within("the file system is mounted on exactly one node")
@then_now_or_within("the file system of <service> is mounted on exactly one node")
@sole_service("mount", 'the file system of "{}"')
def one_mount(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Like ``one_vip_owner``, for the file systems of the service."""
    Scenario(context).expect("holds", service=service, kind="mount", within_s=optional_seconds(seconds))


@then_now_or_within("<service> runs on exactly one node")
@detects(Harm.DOWNTIME)
def one_owner(context: ScenarioContext, service: str, seconds: str | None = None) -> None:
    Scenario(context).expect_running(within_s=optional_seconds(seconds), service=service)


@then("no failover occurs")
@then(phrase("no failover occurs for <seconds>"))
@then(phrase("<service> does not fail over"))
@then(phrase("<service> does not fail over for <seconds>"))
def no_failover(context: ScenarioContext, service: str | None = None, seconds: str | None = None) -> None:
    """Without a service, this applies to all that run on one node at a time."""
    services, for_s = context.cluster.topology.services, optional_seconds(seconds)
    names = [service] if service else [name for name in services if services[name].active == "one"]
    for name in names or [context.service]:
        Scenario(context).expect("does not fail over", service=name, for_s=for_s)
        for_s = for_s and 0.0  # the windows of the others have lasted as long


@then(phrase("<service> stays on <node>"))
def stays_on(context: ScenarioContext, service: str, node: str) -> None:
    Scenario(context).expect("stays", service=service, node=node)


@then(phrase("<node> is not fenced"))
def not_fenced(context: ScenarioContext, node: str) -> None:
    """Like ``nobody is fenced``, for one node."""
    Scenario(context).expect_not_fenced(node)


@then("exactly one node is fenced")
@then(phrase("exactly one node is fenced within <seconds>"))
@needs(FENCER)
def one_fenced(context: ScenarioContext, seconds: str | None = None) -> None:
    Scenario(context).expect_fenced(within_s=optional_seconds(seconds))
    at_most_one_fenced(context)


@then("at most one node is fenced")
def at_most_one_fenced(context: ScenarioContext) -> None:
    """Assert that there is no fence race in which two nodes lose."""
    Scenario(context).expect("at most one fenced")


@then("the cluster keeps quorum")
@then(phrase("<node> keeps quorum"))
@needs("quorum")
def keeps_quorum(context: ScenarioContext, node: str | None = None) -> None:
    Scenario(context).expect("keeps quorum", node=node)


@given("there are no failed resource actions")
@then("there are no failed resource actions")
@needs("fail counts")
def no_failed_actions(context: ScenarioContext) -> None:
    """Assert that the cluster's status lists none. It keeps one until a cleanup, or the ``failure-timeout``."""
    Scenario(context).expect_state(lambda: "; ".join(context.cluster.state().failures), "no failed resource action")


@given("the cluster is healthy")
@then("the cluster is healthy")
@detects(Harm.NO_RECOVERY)
def is_healthy(context: ScenarioContext) -> None:
    """Like ``the cluster has recovered within``, once the cluster has reacted. A node that is still off fails it."""
    Scenario(context).expect_state(lambda: "; ".join(context.cluster.problems()), "a healthy cluster", is_recovery=True)
