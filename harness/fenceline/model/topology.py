"""A validated topology: one cluster as a YAML file describes it. Its fields are in ``topology_fields.py``."""

from __future__ import annotations

from pydantic import model_validator

from fenceline.model.consistency import topology_problems
from fenceline.model.mistakes import remaining_problems
from fenceline.model.service import Daemon, Filesystem, NfsExport, Resource, Service, Vip, VirtualServer
from fenceline.model.topology_fields import TopologyFields

__all__ = ["Daemon", "Filesystem", "NfsExport", "Resource", "Service", "Topology", "Vip", "VirtualServer"]


class Topology(TopologyFields):
    """A cluster: its machines, networks, storage, cluster software, fencing and services."""

    @model_validator(mode="after")
    def _check_consistency(self) -> Topology:
        problems = [] if self.attached else remaining_problems(topology_problems(self), self.mistakes)
        if problems:
            raise ValueError("\n".join(problems))
        return self
