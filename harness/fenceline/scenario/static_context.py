"""Resolve the roles in a scenario's steps ("the standby") from the topology alone, before the scenario runs."""

from __future__ import annotations

from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

from fenceline.model.topology import Topology
from fenceline.scenario.roles import THE_DC, assign_roles, resolve_node


@dataclass(frozen=True)
class StaticContext:
    """A stub for ``ScenarioContext`` while steps are checked at collection time.

    It assumes that ``active`` runs the service, and that the first member is the DC and holds all remote connections.
    """

    topology: Topology
    service: str
    active: str

    @property
    def cluster(self) -> Any:
        """A stub with the cluster attributes that step arguments need."""
        return SimpleNamespace(topology=self.topology, services=self, state=lambda: self)

    def node(self, text: str) -> str:
        """Return the node that the role ``text`` refers to.

        Raises:
            ClusterError: If there is no such role, node or service.
        """
        first = self.topology.cluster_nodes[0]
        if text == THE_DC:
            return first
        is_clone = self.topology.services[self.service].active == "all"
        may_be_synchronous = self.topology.cluster_nodes
        node_by_role = assign_roles(self.topology, self.service, "" if is_clone else self.active, may_be_synchronous)
        return resolve_node(
            text,
            node_by_role,
            self.topology,
            serving=lambda service: self.serving(service or self.service),
            holder=lambda node: first,
        )

    def serving(self, service: str) -> str:
        """Return the node that runs ``service``."""
        return self.active if service == self.service else self.topology.preferred_nodes(service)[0]

    def owners(self, service: str) -> tuple[str, ...]:
        """Return the nodes that run ``service``, like ``ClusterState.owners``."""
        return (self.serving(service),)


def static_contexts(topology: Topology, service: str) -> tuple[StaticContext, ...]:
    """Return one context for each node that may run ``service`` when the scenario starts, most preferred first."""
    return tuple(StaticContext(topology, service, node) for node in topology.preferred_nodes(service))
