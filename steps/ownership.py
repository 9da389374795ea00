"""Then steps about the present state: which node has the VIP, the mount or the service, and which has quorum."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.core.errors import Undecided
from fenceline.machines.protocol import Power
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.steps.assertions import resources_held
from fenceline.steps.commands import expect_no_problem
from fenceline.steps.patterns import then_now_or_within


def _expect(context: ScenarioContext, seconds: str | None, what: str, problem: Callable[[], str]) -> None:
    """Assert that ``problem`` returns "" after the cluster has reacted to the faults, and within ``seconds`` if given.

    Right after a fault, every node still reports its state from before the fault.
    """
    if seconds is None:
        context.settle()
    else:
        expect_no_problem(context, seconds, what, problem)
        context.wait_for_interruptions(float(seconds))
        if not problem():
            return
    expect_no_problem(context, seconds, what, problem)


def _vips(context: ScenarioContext, service: str | None) -> list[str]:
    service = service or context.service
    if vips := context.cluster.topology.services[service].vips:
        return [f"address {vip.address}" for vip in vips]
    raise Undecided(f"{service} has no VIP")


def _mounts(context: ScenarioContext, service: str | None) -> list[str]:
    service = service or context.service
    if filesystems := context.cluster.topology.services[service].filesystems:
        return [f"mount {filesystem.mountpoint}" for filesystem in filesystems]
    raise Undecided(f"{service} has no file system")


def _powered_nodes(context: ScenarioContext) -> list[str]:
    """Return the nodes that can hold a resource. A paused one does: it carries on when it resumes."""
    cluster = context.cluster
    return [node for node in cluster.topology.service_nodes if cluster.machine(node).power() is not Power.OFF]


def _holders(context: ScenarioContext, resource: str) -> list[str]:
    return [node for node in _powered_nodes(context) if resource in context.cluster.agents.holdings_of(node)]


def _expect_holder(
    context: ScenarioContext, node: str, resources: list[str], seconds: str | None, is_exclusive: bool = True
) -> None:
    name = context.node(node)

    def problem() -> str:
        for resource in resources:
            holders = _holders(context, resource)
            if name not in holders or (is_exclusive and holders != [name]):
                return f"the {resource} is on {' and '.join(holders) or 'no node'}"
        return "" if context.cluster.is_running(name) else f"{name} is not running"

    _expect(context, seconds, f"{'only ' if is_exclusive else ''}{name} to have the {', '.join(resources)}", problem)


def _expect_no_holder(context: ScenarioContext, node: str, resources: list[str], seconds: str | None) -> None:
    name = context.node(node)

    def problem() -> str:
        return next((f"it has the {resource}" for resource in resources if name in _holders(context, resource)), "")

    _expect(context, seconds, f"{name} not to have the {', '.join(resources)}", problem)


@then_now_or_within("<node> has the VIP")
@then_now_or_within("<node> has the VIP of <service>")
def has_vip(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    """Assert that ``node`` has all VIPs of the service, and that no other node has one."""
    _expect_holder(context, node, _vips(context, service), seconds)


@then_now_or_within("<node> does not have the VIP")
@then_now_or_within("<node> does not have the VIP of <service>")
def lacks_vip(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    _expect_no_holder(context, node, _vips(context, service), seconds)


@then_now_or_within("the file system is mounted on <node>")
@then_now_or_within("the file system of <service> is mounted on <node>")
def is_mounted(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    _expect_holder(context, node, _mounts(context, service), seconds, is_exclusive=False)


@then_now_or_within("the file system is mounted only on <node>")
@then_now_or_within("the file system of <service> is mounted only on <node>")
def is_mounted_only(
    context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None
) -> None:
    _expect_holder(context, node, _mounts(context, service), seconds)


@then_now_or_within("the file system is not mounted on <node>")
@then_now_or_within("the file system of <service> is not mounted on <node>")
def is_not_mounted(context: ScenarioContext, node: str, service: str | None = None, seconds: str | None = None) -> None:
    _expect_no_holder(context, node, _mounts(context, service), seconds)


@then_now_or_within("<service> runs on <node>")
@detects(Harm.DOWNTIME)
def runs_on(context: ScenarioContext, service: str, node: str, seconds: str | None = None) -> None:
    """Assert that the cluster runs the service on ``node``, that the node holds resources of it, and that it
    answers."""
    name, cluster = context.node(node), context.cluster

    def problem() -> str:
        holders = [other for other in _powered_nodes(context) if resources_held(context, other, service)]
        if name not in holders or (holders != [name] and cluster.topology.services[service].active == "one"):
            return f"its resources are on {' and '.join(holders) or 'no node'}"
        if not cluster.is_running(name) or name not in cluster.state().owners(service):
            return f"the cluster does not run all of it on {name}"
        is_probed = service in cluster.client.services
        return "it does not answer" if is_probed and not cluster.services.is_answering(service) else ""

    _expect(context, seconds, f"{service} to run on {name}", problem)


def _has_quorum(context: ScenarioContext, node: str) -> bool:
    cluster = context.cluster
    return cluster.is_running(node) and bool((cluster.agents.quorum_of(node) or {}).get("quorate"))


@then_now_or_within("the cluster has quorum")
@needs("quorum")
@detects(Harm.DOWNTIME)
def cluster_has_quorum(context: ScenarioContext, seconds: str | None = None) -> None:
    """Assert that a running member is in a partition with quorum."""

    def problem() -> str:
        is_quorate = any(_has_quorum(context, node) for node in context.cluster.topology.cluster_nodes)
        return "" if is_quorate else "no running member has it"

    _expect(context, seconds, "the cluster to have quorum", problem)


@then_now_or_within("the cluster has no quorum")
@needs("quorum")
def cluster_lacks_quorum(context: ScenarioContext, seconds: str | None = None) -> None:
    def problem() -> str:
        members = context.cluster.topology.cluster_nodes
        return next((f"{node} has it" for node in members if _has_quorum(context, node)), "")

    _expect(context, seconds, "no member to have quorum", problem)


@then_now_or_within("<node> has quorum")
@needs("quorum")
def node_has_quorum(context: ScenarioContext, node: str, seconds: str | None = None) -> None:
    name = context.node(node)
    _expect(context, seconds, f"{name} to have quorum", lambda: "" if _has_quorum(context, name) else "it has none")


@then_now_or_within("<node> has no quorum")
@needs("quorum")
def node_lacks_quorum(context: ScenarioContext, node: str, seconds: str | None = None) -> None:
    name = context.node(node)
    if name not in context.cluster.topology.cluster_nodes:
        raise Undecided(f"{name} is not a member, so it never has quorum")
    _expect(context, seconds, f"{name} to have no quorum", lambda: "it has" if _has_quorum(context, name) else "")
