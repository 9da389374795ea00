"""A scenario that is read before it is played: whom its words mean, as far as the topology alone can tell."""

from __future__ import annotations

from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

from fenceline.model.topology import Topology
from fenceline.scenario.roles import THE_DC, meant, roles


@dataclass(frozen=True)
class Reading:
    """Stands for a ``Scene`` while its sentences are looked through. Who will serve is not known yet: ``active`` is
    taken to, and the first member to decide and to hold connections."""

    topology: Topology
    service: str
    active: str

    @property
    def cluster(self) -> Any:
        """What the words of a sentence ask of a cluster."""
        return SimpleNamespace(topology=self.topology, services=self, state=lambda: self)

    def node(self, words: str) -> str:
        """The node that ``words`` mean.

        Raises:
            ClusterError: no such role, node or service.
        """
        first = self.topology.cluster_nodes[0]
        if words == THE_DC:
            return first
        nobody = self.topology.services[self.service].active == "all"
        known = roles(self.topology, self.service, "" if nobody else self.active)
        return meant(words, known, self.topology, serving=lambda service: self.serving(service or self.service),
                     holder=lambda node: first)

    def serving(self, service: str) -> str:
        """The node that runs ``service``."""
        return self.active if service == self.service else self.topology.preferred_nodes(service)[0]

    def owners(self, service: str) -> tuple[str, ...]:
        """Likewise, as a state of the cluster has it."""
        return (self.serving(service),)


def readings(topology: Topology, service: str) -> tuple[Reading, ...]:
    """One for each node that may have ``service`` when the scenario begins, the one that it prefers first."""
    return tuple(Reading(topology, service, node) for node in topology.preferred_nodes(service))
