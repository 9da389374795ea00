"""The state that a cluster reports about itself, in one form for all stacks (Pacemaker, keepalived, Heartbeat)."""

from __future__ import annotations

from dataclasses import asdict, dataclass, field
from typing import Any


@dataclass(frozen=True, slots=True)
class MemberState:
    """A node as the cluster sees it."""

    name: str
    online: bool
    standby: bool = False
    pending: bool = False
    unclean: bool = False
    maintenance: bool = False


@dataclass(frozen=True, slots=True)
class ResourceState:
    """The state of a resource. A clone has one for each instance, all with the same name.

    Attributes:
        role: The role in the stack's own terms.
        nodes: The nodes on which the resource is active.
        active: Whether the resource is running. False while it is still starting.
        group: The group that contains the resource, if any.
    """

    name: str
    agent: str
    role: str
    nodes: tuple[str, ...]
    active: bool
    failed: bool
    managed: bool
    group: str | None = None

    @property
    def is_promoted(self) -> bool:
        """Whether it has the promoted role, which is called Master before Pacemaker 2.1."""
        return self.role in ("Promoted", "Master")

    @property
    def is_stopped(self) -> bool:
        """Whether it is cleanly stopped."""
        return self.role == "Stopped" and not (self.nodes or self.failed)


@dataclass(frozen=True, slots=True)
class ClusterState:
    """A snapshot of the cluster, taken on the node ``seen_by``.

    Attributes:
        coordinator: The DC, if the stack has one.
        failures: Failed actions, as the stack describes them.
        fencing: The history of fence actions, newest first.
    """

    seen_by: str
    quorate: bool
    coordinator: str | None
    members: tuple[MemberState, ...]
    resources: tuple[ResourceState, ...]
    failures: tuple[str, ...] = ()
    fencing: tuple[dict[str, str], ...] = ()
    maintenance: bool = False
    versions: dict[str, str] = field(default_factory=dict)

    def online(self) -> tuple[str, ...]:
        """Return the names of the nodes that are online."""
        return tuple(member.name for member in self.members if member.online)

    def owner(self, service: str) -> str | None:
        """Return the node that runs all resources of ``service``.

        Returns None if the service is down, partly down or spread over nodes. Also returns None if its node is lost,
        because the state of an unclean node is unknown.
        """
        resources = self.resources_of(service)
        nodes = {node for resource in resources for node in resource.nodes}
        are_all_running = all(resource.active and not resource.failed for resource in resources)
        if len(nodes) != 1 or not are_all_running:
            return None
        node = nodes.pop()
        return node if node in self.online() else None

    def owners(self, service: str) -> tuple[str, ...]:
        """Return the nodes that run all resources of ``service``. A cloned service may have several.

        Unlike ``owner``, this also counts resources that have failed or are still starting.
        """
        nodes_by_resource: dict[str, set[str]] = {}
        for resource in self.resources_of(service):
            nodes_by_resource.setdefault(resource.name, set()).update(resource.nodes)
        return tuple(
            node
            for node in self.online()
            if nodes_by_resource and all(node in nodes for nodes in nodes_by_resource.values())
        )

    def resources_of(self, service: str) -> tuple[ResourceState, ...]:
        """Return the resources of ``service``."""
        return tuple(resource for resource in self.resources if service in (resource.group, resource.name))

    def holder(self, remote: str) -> str | None:
        """Return the member that holds the connection to the remote node ``remote``, or None until it is connected."""
        for resource in self.resources:
            is_running = resource.active and not resource.failed
            if resource.name == remote and is_running and len(resource.nodes) == 1:
                return resource.nodes[0]
        return None

    def as_dict(self) -> dict[str, Any]:
        """Return the snapshot as data for the event log."""
        return asdict(self)
