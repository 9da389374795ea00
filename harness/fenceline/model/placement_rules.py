"""Validation of constraints between services, and of conflicts between services that may share a node."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import combinations, product
from typing import TYPE_CHECKING

from fenceline.model.stack import stacks_with
from fenceline.model.stack_protocols import resource_manager

if TYPE_CHECKING:
    from fenceline.model.declared_daemons import AgentResource
    from fenceline.model.service import Daemon
    from fenceline.model.topology_fields import TopologyFields

_CONSTRAINTS = ("after", "colocated_with", "apart_from")


def placement_problems(topology: TopologyFields) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    problems = []
    services = topology.services
    for name, service in services.items():
        path = f"services.{name}"
        for constraint in _CONSTRAINTS:
            for other in getattr(service, constraint):
                if other not in services:
                    problems.append(
                        f"{path}.{constraint}: there is no service {other!r}; there are {', '.join(services)}"
                    )
                elif other == name:
                    problems.append(f"{path}.{constraint}: a service cannot refer to itself")
            if getattr(service, constraint) and not topology.stack.manages_resources:
                problems.append(
                    f"{path}.{constraint}: services that depend on each other are for the stack "
                    f"{stacks_with('manages_resources')}"
                )
        problems += [
            f"{path}.apart_from: {other!r} is also in colocated_with"
            for other in service.apart_from
            if other in service.colocated_with
        ]
        if service.recovery != "restart" and not topology.stack.manages_resources:
            problems.append(f"{path}.recovery: {service.recovery} is for the stack {stacks_with('manages_resources')}")
    for constraint in ("after", "colocated_with"):
        cycle = find_cycle({name: getattr(service, constraint) for name, service in services.items()})
        if cycle:
            problems.append(f"services.{cycle[0]}.{constraint}: forms a cycle: {' - '.join(cycle)}")
    return problems + _conflict_problems(topology)


def find_cycle(edges: Mapping[str, Sequence[str]]) -> list[str]:
    """Return a cycle of two or more names in ``edges``, as a list that ends with its first name, or else []."""

    def walk(path: list[str]) -> list[str]:
        for other in edges.get(path[-1], ()):
            if other == path[0]:
                return [*path, other]
            if other not in path and (cycle := walk([*path, other])):
                return cycle
        return []

    return next((cycle for name in edges if (cycle := walk([name])) and len(cycle) > 2), [])


def _conflict_problems(topology: TopologyFields) -> list[str]:
    """Return the conflicts between the applications of services that may run on the same node."""
    problems = []
    for (first_name, first), (second_name, second) in combinations(topology.services.items(), 2):
        if _may_share_node(topology, first_name, second_name):
            for first_daemon, second_daemon in product(first.daemons, second.daemons):
                if second_daemon.port in resource_manager(topology.stack).ports_on_every_member:
                    continue  # both services use the same instance
                problems += _daemon_conflicts(
                    f"services.{second_name}.group.{second.group.index(second_daemon)}",
                    first_name,
                    first_daemon,
                    second_daemon,
                )
    return problems


def _daemon_conflicts(
    path: str, first_service: str, first: Daemon | AgentResource, second: Daemon | AgentResource
) -> list[str]:
    if any(daemon.kind == "daemon" and daemon.daemon_kind.is_proxy for daemon in (first, second)):
        return []  # a proxy runs on every node anyway
    problems = []
    if first.port == second.port:
        problems.append(f"{path}.port: {second.port} is already used by {first_service}, and both may run on one node")
    if first.name == second.name and not (first.agent.startswith("ocf:") or second.agent.startswith("ocf:")):
        # an init script or a unit has only one configuration and one process
        problems.append(
            f"{path}.agent: {second.agent} and {first_service}'s {first.agent} would be the same {first.name} on a "
            "node that runs both"
        )
    return problems


def _may_share_node(topology: TopologyFields, first: str, second: str) -> bool:
    """Return whether two services may run on the same node."""
    if first in topology.services[second].apart_from or second in topology.services[first].apart_from:
        return False
    return bool(set(topology.preferred_nodes(first)) & set(topology.preferred_nodes(second)))
