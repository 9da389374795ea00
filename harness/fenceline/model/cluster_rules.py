"""Validation of services that are active on all nodes, and of cluster file systems."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.stack import stacks_with

if TYPE_CHECKING:
    from fenceline.model.service import Service
    from fenceline.model.topology_fields import TopologyFields


def cluster_problems(topology: TopologyFields) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    problems = []
    for name, service in topology.services.items():
        problems += _service_problems(topology, f"services.{name}", service)
        problems += [
            f"services.{name}.apart_from: {other!r} is on every node"
            for other in service.apart_from
            if other in topology.services and topology.services[other].active == "all"
        ]
    if topology.cluster_mountpoints:
        problems += _lock_manager_problems(topology)
    return problems


def _service_problems(topology: TopologyFields, path: str, service: Service) -> list[str]:
    problems = []
    for index, resource in enumerate(service.group):
        resource_path = f"{path}.group.{index}"
        if resource.kind == "filesystem":
            fstype = topology.filesystem_type(resource)
            if fstype in CLUSTER_FILESYSTEMS and resource.monitor_depth == 20:
                problems.append(
                    f"{resource_path}.monitor_depth: set it to 10 or 0: a monitor that writes would mistake a "
                    "frozen file system for a failed one"
                )
            if service.active == "all" and fstype not in {None, *CLUSTER_FILESYSTEMS}:
                problems.append(
                    f"{resource_path}: {fstype} on all nodes at once would be corrupted; use "
                    f"{' or '.join(sorted(CLUSTER_FILESYSTEMS))}"
                )
            # "The ledger" is the test application that appends numbered records to a file, under a file lock.
            if service.active == "all" and service.supports_appends and "localflocks" in resource.options.split(","):
                problems.append(f"{resource_path}.options: localflocks: the ledger's locks would hold on one node only")
        if resource.kind == "vip" and service.active == "all":
            problems.append(
                f"{resource_path}: a service that is active on all nodes has no VIP: each node answers on its own "
                "address"
            )
    if service.active == "all":
        if not topology.stack.manages_resources:
            problems.append(
                f"{path}.active: all is for the stack {stacks_with('manages_resources')}, not {topology.stack.kind}"
            )
        if service.after or service.colocated_with or service.apart_from:
            problems.append(
                f"{path}: a service that is active on all nodes cannot have after, colocated_with or apart_from; "
                "other services may depend on it"
            )
        if service.domain.restricted or service.domain.failback:
            problems.append(
                f"{path}.domain: nothing to restrict or to fail back where the service is active on all nodes"
            )
    return problems


def _lock_manager_problems(topology: TopologyFields) -> list[str]:
    stack = topology.stack
    if not stack.on_corosync:
        return [
            f"stack.kind: a cluster file system needs Corosync's membership for its locks, which {stack.kind} does "
            "not provide"
        ]
    problems: list[str] = []
    if stack.runs_own_configuration:
        return problems
    if stack.quorum.without_quorum != "freeze":
        problems.append(
            f"stack.quorum.without_quorum: use freeze, not {stack.quorum.without_quorum}: a cluster file system "
            "cannot be stopped without quorum, because its locks wait for it"
        )
    if len(topology.networks_with("heartbeat")) > 1:
        problems.append("networks: the lock manager supports only one heartbeat network here (SCTP is not set up)")
    return problems
