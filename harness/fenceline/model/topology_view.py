"""The view of a topology that stack, storage and application plug-ins get.

A topology is built from the plug-ins' models, so they cannot import it. These protocols break that cycle.
``fenceline.model.topology_fields`` documents the attributes and methods.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, Protocol

from fenceline.model.declared_daemons import Options
from fenceline.model.fencing import Fencing
from fenceline.model.strict import Strict

NodeRole = Literal["cluster", "remote", "storage", "quorum-device", "real-server", "client", "balancer"]
NetworkRole = Literal["heartbeat", "service", "storage", "management"]


class NodeView(Protocol):
    """A machine."""

    @property
    def role(self) -> NodeRole: ...
    @property
    def memory(self) -> int: ...


class ResourceView(Protocol):
    """A resource of a service."""

    @property
    def kind(self) -> str: ...


class ApplicationView(ResourceView, Protocol):
    """The resource that clients probe."""

    @property
    def name(self) -> str: ...
    @property
    def agent(self) -> str: ...


class VirtualServerView(Protocol):
    """An IPVS service. ``interval`` is the time in seconds between two checks of a real server."""

    @property
    def interval(self) -> float: ...


class DomainView(Protocol):
    """The failover domain of a service."""

    @property
    def nodes(self) -> tuple[str, ...]: ...
    @property
    def ordered(self) -> bool: ...
    @property
    def failback(self) -> bool: ...


class ServiceView(Protocol):
    """A group of resources."""

    @property
    def group(self) -> tuple[ResourceView, ...]: ...
    @property
    def daemon(self) -> ApplicationView | None: ...
    @property
    def domain(self) -> DomainView: ...
    @property
    def recovery(self) -> str: ...
    @property
    def meta(self) -> Options: ...
    @property
    def virtual_server(self) -> VirtualServerView | None: ...
    @property
    def balancer(self) -> object: ...


class StackView(Protocol):
    """What applications need to know about the cluster software."""

    @property
    def manages_resources(self) -> bool: ...
    @property
    def moves_addresses_only(self) -> bool: ...


class TopologyView(Protocol):
    """The members of a topology that a plug-in may use."""

    @property
    def name(self) -> str: ...
    @property
    def attached(self) -> bool: ...
    @property
    def nodes(self) -> Mapping[str, NodeView]: ...
    @property
    def services(self) -> Mapping[str, ServiceView]: ...
    @property
    def storage(self) -> Strict: ...
    @property
    def stack(self) -> StackView: ...
    @property
    def fencing(self) -> Fencing: ...
    @property
    def cluster_nodes(self) -> tuple[str, ...]: ...
    @property
    def service_nodes(self) -> tuple[str, ...]: ...
    def nodes_with(self, role: NodeRole) -> tuple[str, ...]: ...
    def networks_with(self, role: NetworkRole) -> tuple[str, ...]: ...
    def networks_of(self, node: str) -> tuple[str, ...]: ...
    def preferred_nodes(self, service: str) -> tuple[str, ...]: ...
    def is_replicated(self, service: str) -> bool: ...


class MountedResource(Protocol):
    """A file system resource of a service."""

    @property
    def mountpoint(self) -> str: ...
    @property
    def options(self) -> str: ...
