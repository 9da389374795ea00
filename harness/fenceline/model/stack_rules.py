"""Validation of a topology against what its cluster software supports."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fenceline.model.fencing import SBD
from fenceline.model.stack import stacks_with

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields


def stack_problems(topology: TopologyFields) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    mistake_problems = [
        f"services.{name}.mistakes: these can only be seeded with the stack {stacks_with('manages_resources')}"
        for name, service in topology.services.items()
        if service.mistakes and not topology.stack.manages_resources
    ]
    return mistake_problems + _remote_node_problems(topology) + topology.stack.problems(topology)


def _remote_node_problems(topology: TopologyFields) -> list[str]:
    problems = []
    for node in topology.nodes_with("remote"):
        path = f"nodes.{node}.role"
        if not topology.stack.manages_resources:
            problems.append(f"{path}: remote nodes are for the stack {stacks_with('manages_resources')}")
        if topology.has_storage:
            problems.append(f"{path}: remote nodes cannot use shared storage: remove the storage section")
        if SBD in topology.fencing.devices:
            problems.append(f"{path}: SBD is not supported on remote nodes: use ipmi or no fencing")
    return problems
