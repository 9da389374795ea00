"""Steps about states: which node has the VIP, the mount or the service, and which has quorum."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, sole_service, then, then_now_or_within
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs

sole_vip = sole_service("address", 'the VIP of "{}"')
sole_file_system = sole_service("mount", 'the file system of "{}"')


@then_now_or_within("<node> has the VIP")
@then_now_or_within("<node> has the VIP of <service>")
@sole_vip
def has_vip(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    Scenario(context).expect_vip(node, within_s=optional_seconds(seconds), service=service)


@then_now_or_within("<node> does not have the VIP")
@then_now_or_within("<node> does not have the VIP of <service>")
@sole_vip
def lacks_vip(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    Scenario(context).expect_vip(node, present=False, within_s=optional_seconds(seconds), service=service)


@then(phrase("<node> never has the VIP"))
@then(phrase("<node> never has the VIP of <service>"))
@sole_vip
def never_has_vip(context: ScenarioContext, node: str, service: str | None = None) -> None:
    Scenario(context).expect("never holds", service=service, kind="address", node=node)


@then(phrase("the file system is never mounted on <node>"))
@then(phrase("the file system of <service> is never mounted on <node>"))
@sole_file_system
def is_never_mounted(context: ScenarioContext, node: str, service: str | None = None) -> None:
    Scenario(context).expect("never holds", service=service, kind="mount", node=node)


@then_now_or_within("the file system is mounted on <node>")
@then_now_or_within("the file system of <service> is mounted on <node>")
@sole_file_system
def is_mounted(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    Scenario(context).expect_mount(node, exclusive=False, within_s=optional_seconds(seconds), service=service)


@then_now_or_within("the file system is mounted only on <node>")
@then_now_or_within("the file system of <service> is mounted only on <node>")
@sole_file_system
def is_mounted_only(
    context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None
) -> None:
    Scenario(context).expect_mount(node, within_s=optional_seconds(seconds), service=service)


@then_now_or_within("the file system is not mounted on <node>")
@then_now_or_within("the file system of <service> is not mounted on <node>")
@sole_file_system
def is_not_mounted(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    Scenario(context).expect_mount(node, present=False, within_s=optional_seconds(seconds), service=service)


@then_now_or_within("<service> runs on <node>")
@detects(Harm.DOWNTIME)
def runs_on(context: ScenarioContext, service: str, node: str, seconds: str | None = None) -> None:
    Scenario(context).expect_running(node, within_s=optional_seconds(seconds), service=service)


@then_now_or_within("the cluster has quorum")
@needs("quorum")
def cluster_has_quorum(context: ScenarioContext, seconds: str | None = None) -> None:
    Scenario(context).expect_quorum(within_s=optional_seconds(seconds))


@then_now_or_within("the cluster has no quorum")
@needs("quorum")
def cluster_lacks_quorum(context: ScenarioContext, seconds: str | None = None) -> None:
    Scenario(context).expect_quorum(present=False, within_s=optional_seconds(seconds))


@then_now_or_within("<node> has quorum")
@needs("quorum")
def node_has_quorum(context: ScenarioContext, node: str, seconds: str | None = None) -> None:
    Scenario(context).expect_quorum(node, within_s=optional_seconds(seconds))


@then_now_or_within("<node> has no quorum")
@needs("quorum")
def node_lacks_quorum(context: ScenarioContext, node: str, seconds: str | None = None) -> None:
    Scenario(context).expect_quorum(node, present=False, within_s=optional_seconds(seconds))
