"""Checks of the present state: which node has the VIP, the mount or the service, and which has quorum."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from fenceline.api.commands import expect_no_problem
from fenceline.core.errors import FencelineError, Undecided
from fenceline.machines.protocol import Power
from fenceline.scenario.context import ScenarioContext


def resources_held(context: ScenarioContext, node: str, service: str) -> list[str]:
    """Return the resources of a service that a node holds.

    These are the mounts, the VIPs and the applications' ports. A port counts only if the cluster starts the
    application and no other service uses it. If the service has none of these, use the resources that the cluster
    reports.
    """
    topology = context.cluster.topology
    settings = topology.services[service]
    resources = {f"mount {resource.mountpoint}" for resource in settings.filesystems}
    resources |= {f"address {resource.address}" for resource in settings.vips}
    other_ports = {each.port for name, other in topology.services.items() if name != service for each in other.daemons}
    if not topology.runs_everywhere(service):
        resources |= {f"listen {daemon.port}" for daemon in settings.daemons if daemon.port not in other_ports}
    if not resources:
        return sorted(
            resource.name for resource in context.cluster.state().resources_of(service) if node in resource.nodes
        )
    return sorted(resources & set(context.cluster.agents.holdings_of(node)))


def expect_state(context: ScenarioContext, within_s: float | None, what: str, problem: Callable[[], str]) -> None:
    """Assert that ``problem`` returns "" after the cluster has reacted to the faults, and ``within_s`` if given.

    Right after a fault, every node still reports its state from before the fault.
    """
    if within_s is None:
        context.settle()
    since_fault = context.since_fault  # a scheduled step must not move the deadline
    expect_no_problem(since_fault, within_s, what, problem)

    def check_again() -> None:
        with contextlib.suppress(FencelineError):  # a cluster may not report its state during a failover
            if not problem():
                return
        expect_no_problem(since_fault, within_s, what, problem)

    if within_s is not None:
        context.wait_for_changes(within_s, check_again)


def expect_recovery(context: ScenarioContext, within_s: float) -> None:
    """Assert that the cluster is healthy ``within_s`` of the last action, and still is when that has had its effect."""
    since_fault = context.since_fault
    since_fault.expect_healthy(within_s)
    context.wait_for_interruptions(
        within_s, lambda: context.cluster.problems() and since_fault.expect_healthy(within_s)
    )


def vips_of(context: ScenarioContext, service: str) -> list[str]:
    """Return the addresses of ``service`` as resources. Raise ``Undecided`` if it has none."""
    if vips := context.cluster.topology.services[service].vips:
        return [f"address {vip.address}" for vip in vips]
    raise Undecided(f"{service} has no VIP")


def mounts_of(context: ScenarioContext, service: str) -> list[str]:
    """Return the mounts of ``service`` as resources. Raise ``Undecided`` if it has none."""
    if filesystems := context.cluster.topology.services[service].filesystems:
        return [f"mount {filesystem.mountpoint}" for filesystem in filesystems]
    raise Undecided(f"{service} has no file system")


def powered_nodes(context: ScenarioContext) -> list[str]:
    """Return the nodes that can hold a resource. A paused one does: it carries on when it resumes."""
    cluster = context.cluster
    return [node for node in cluster.topology.service_nodes if cluster.machine(node).power() is not Power.OFF]


def _holders(context: ScenarioContext, resource: str) -> list[str]:
    return [node for node in powered_nodes(context) if resource in context.cluster.agents.holdings_of(node)]


def expect_holder(
    context: ScenarioContext, node: str, resources: list[str], within_s: float | None, is_exclusive: bool = True
) -> None:
    """Require that ``node`` holds all ``resources``."""
    name = context.node(node)

    def problem() -> str:
        for resource in resources:
            holders = _holders(context, resource)
            if name not in holders or (is_exclusive and holders != [name]):
                return f"the {resource} is on {' and '.join(holders) or 'no node'}"
        return "" if context.cluster.is_running(name) else f"{name} is not running"

    expect_state(
        context, within_s, f"{'only ' if is_exclusive else ''}{name} to have the {', '.join(resources)}", problem
    )


def expect_no_holder(context: ScenarioContext, node: str, resources: list[str], within_s: float | None) -> None:
    """Require that ``node`` holds none of ``resources``."""
    name = context.node(node)

    def problem() -> str:
        return next((f"it has the {resource}" for resource in resources if name in _holders(context, resource)), "")

    expect_state(context, within_s, f"{name} not to have the {', '.join(resources)}", problem)


def runs_on(context: ScenarioContext, service: str, node: str, within_s: float | None = None) -> None:
    """Assert that the cluster runs the service on ``node``, that the node holds resources of it, and that it
    answers."""
    name, cluster = context.node(node), context.cluster

    def problem() -> str:
        holders = [other for other in powered_nodes(context) if resources_held(context, other, service)]
        if name not in holders or (holders != [name] and cluster.topology.services[service].active == "one"):
            return f"its resources are on {' and '.join(holders) or 'no node'}"
        if not cluster.is_running(name) or name not in cluster.state().owners(service):
            return f"the cluster does not run all of it on {name}"
        is_probed = service in cluster.client.services
        return "it does not answer" if is_probed and not cluster.services.is_answering(service) else ""

    expect_state(context, within_s, f"{service} to run on {name}", problem)


def _has_quorum(context: ScenarioContext, node: str) -> bool:
    cluster = context.cluster
    return cluster.is_running(node) and bool((cluster.agents.quorum_of(node) or {}).get("quorate"))


def expect_quorum(context: ScenarioContext, node: str | None, is_wanted: bool, within_s: float | None) -> None:
    """Require that ``node``, or else some running member, has quorum. Unless ``is_wanted``, require the opposite."""
    members = context.cluster.topology.cluster_nodes
    if node is not None and node not in members and not is_wanted:
        raise Undecided(f"{node} is not a member, so it never has quorum")

    def problem() -> str:
        quorate = [member for member in ([node] if node else members) if _has_quorum(context, member)]
        if is_wanted:
            return "" if quorate else "it has none" if node else "no running member has it"
        return f"{quorate[0]} has it" if quorate else ""

    expect_state(
        context, within_s, f"{node or 'the cluster'} to have {'quorum' if is_wanted else 'no quorum'}", problem
    )
