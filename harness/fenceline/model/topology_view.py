"""The view of a topology that stack, storage and application plug-ins get.

A topology is built from the plug-ins' models, so they cannot import it. These protocols break that cycle.
``fenceline.model.topology_fields`` documents the members.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol


class TopologyView(Protocol):
    """The members of a topology that a plug-in may use."""

    name: str
    nodes: Mapping[str, Any]
    networks: Mapping[str, Any]
    services: Mapping[str, Any]
    storage: Any
    stack: Any
    fencing: Any

    @property
    def cluster_nodes(self) -> tuple[str, ...]: ...
    @property
    def service_nodes(self) -> tuple[str, ...]: ...
    def nodes_with(self, role: Any) -> tuple[str, ...]: ...
    def networks_with(self, role: Any) -> tuple[str, ...]: ...
    def networks_of(self, node: str) -> tuple[str, ...]: ...
    def preferred_nodes(self, service: str) -> tuple[str, ...]: ...


class MountedResource(Protocol):
    """A file system resource of a service."""

    mountpoint: str
    options: str
