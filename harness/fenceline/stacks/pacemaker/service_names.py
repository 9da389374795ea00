"""The names of services whose resources have other ids in the user's own CIB."""

from __future__ import annotations

import dataclasses

from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.settings import settings_of
from fenceline.stacks.state import ClusterState


def resource_id(topology: Topology, service: str) -> str:
    """Return the CIB id of ``service``."""
    return settings_of(topology).resource_ids.get(service, service)


def with_service_names(topology: Topology, state: ClusterState) -> ClusterState:
    """Return ``state`` with the CIB ids replaced by the topology's service names."""
    names = {cib_id: service for service, cib_id in settings_of(topology).resource_ids.items()}
    if not names:
        return state
    return dataclasses.replace(
        state,
        resources=tuple(
            dataclasses.replace(
                resource,
                group=None if resource.group is None else names.get(resource.group, resource.group),
                name=names.get(resource.name, resource.name) if resource.group is None else resource.name,
            )
            for resource in state.resources
        ),
    )
