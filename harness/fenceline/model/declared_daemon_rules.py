"""Validation of resources that name their own agent in YAML, and of settings passed on to the cluster software."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from fenceline.model.declared_daemons import AgentResource, fill_markers
from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.pacemaker_options import FIELD_BY_PROPERTY, misspelt_options
from fenceline.model.stack import stacks_with

if TYPE_CHECKING:
    from fenceline.model.service import Resource, Service
    from fenceline.model.topology_fields import TopologyFields

#: For each kind of resource, the agent parameters that a topology field already sets.
_PARAMETERS = {
    "vip": {"ip": "address", "cidr_netmask": "the service network's subnet"},
    "filesystem": {
        "device": "lun, export or drbd",
        "directory": "mountpoint",
        "fstype": "its disk's filesystem",
        "options": "options",
    },
}
#: The kinds of resource that may occur more than once in a group.
REPEATABLE_KINDS = ("vip", "filesystem", "resource")


def declared_problems(topology: TopologyFields) -> list[str]:
    """Return one line per problem, each starting with the path to the field."""
    problems = []
    for name, service in topology.services.items():
        for index, resource in enumerate(service.group):
            path = f"services.{name}.group.{index}"
            if isinstance(resource, AgentResource):
                problems += _agent_problems(topology, path, service, resource)
            problems += _extra_problems(topology, path, resource)
        if service.meta and not topology.stack.manages_resources:
            problems.append(f"services.{name}.meta: {topology.stack.kind} has no meta attributes")
        problems += _duplicate_problems(topology, name, service)
        problems += _replication_problems(topology, name, service)
    if topology.stack.manages_resources:
        options = {field: getattr(topology.stack, field) for field in ("properties", "resource_defaults")}
        problems += [
            f"stack.properties.{key}: is already set by {field}"
            for key, field in FIELD_BY_PROPERTY.items()
            if key in options["properties"]
        ]
        for field, values in options.items():
            problems += misspelt_options(f"stack.{field}", values)
        for name, service in topology.services.items():
            problems += misspelt_options(f"services.{name}.meta", service.meta)
    return problems


def _agent_problems(topology: TopologyFields, path: str, service: Service, resource: AgentResource) -> list[str]:
    problems = []
    is_generated = not topology.stack.runs_own_configuration
    if topology.stack.moves_addresses_only and is_generated:
        problems.append(f"{path}: {topology.stack.kind} only moves addresses and cannot run a resource")
    if not topology.stack.manages_resources and resource.prepare is not None:
        problems.append(f"{path}.prepare: is for the stack pacemaker")
    if is_generated and topology.stack.moves_by_preferred_node and (resource.port is None or len(service.daemons) > 1):
        problems.append(
            f"{path}.port: with heartbeat a group can have only one application, and it needs a port to be observed"
        )
    if resource.probe and resource.port is None:
        problems.append(f"{path}.port: required, because clients probe it")
    if resource.probe and service.client is not None:
        problems.append(f"{path}.probe: not allowed, because this service is probed through {service.client.node}")
    if resource.parameters and not resource.agent.startswith("ocf:"):
        problems.append(f"{path}.parameters: only OCF agents take parameters; configure {resource.agent} with files")
    if resource.login and next(iter(resource.probe), "") not in DATABASE_PROTOCOLS:
        problems.append(f"{path}.login: needs one of the probes {', '.join(DATABASE_PROTOCOLS)}")
    if resource.records is not None:
        problems += _records_problems(f"{path}.records", service, resource)
    if resource.unknown_markers:
        problems.append(
            f"{path}: there is no @{resource.unknown_markers[0]}@; there are @address@, @mountpoint@, @nodes@, "
            "@port@ and @service@"
        )
    disk = service.filesystem or service.local_disk
    for marker, value in (
        ("mountpoint", disk),
        ("address", service.vip or service.endpoints or None),
        ("port", resource.port),
    ):
        if value is None and _mentions(resource, marker):
            problems.append(f"{path}: uses @{marker}@, but the group has none")
    if (
        service.filesystem is not None
        and _mentions(resource, "mountpoint")
        and (service.group.index(resource) < service.group.index(service.filesystem))
    ):
        problems.append(f"{path}: uses @mountpoint@, so it must come after the file system in the group")
    if service.filesystem is not None and " " in service.filesystem.mountpoint and _mentions(resource, "mountpoint"):
        problems.append(f"{path}: @mountpoint@ is not quoted, and the path has a space: write the path itself")
    return problems


def _records_problems(path: str, service: Service, resource: AgentResource) -> list[str]:
    reasons = {
        "must be in the resource that clients probe: the first with a port and a probe": resource is not service.daemon,
        "needs a vip in the group": not service.has_address,
        "excludes active: all": service.active == "all",
        "excludes writable, guarantees and client, which write their own records": bool(
            resource.writable or service.guarantees or service.client
        ),
    }
    return [f"{path}: {reason}" for reason, applies in reasons.items() if applies]


def _replication_problems(topology: TopologyFields, name: str, service: Service) -> Iterator[str]:
    path = f"services.{name}"
    meta_by_path = {f"{path}.meta": service.meta}
    for index, resource in enumerate(service.group):
        if resource.kind != "virtual-server":
            meta_by_path[f"{path}.group.{index}.extra.meta"] = resource.extra.meta
        if isinstance(resource, AgentResource) and resource.promotable:
            yield from _promotable_problems(topology, f"{path}.group.{index}", service, resource)
        if isinstance(resource, AgentResource) and resource.local_disk and not topology.is_replicated(name):
            yield f"{path}.group.{index}.local_disk: the data would not move with the service; use a filesystem"
    for meta_path in (meta_path for meta_path, meta in meta_by_path.items() if "promotable" in meta):
        yield (
            f"{meta_path}.promotable: only a clone has this attribute; make the first resource of the group "
            "{kind: resource, agent: ..., promotable: true}"
        )
    if service.endpoints and (service.vip or not topology.stack.leader_command):
        yield f"{path}.endpoints: is for a service without a vip, whose stack has a command for its leader"
    reachable = [node for network in topology.networks_with("service") for node in topology.nodes_in(network)]
    for node in (node for node in service.endpoints if node not in reachable):
        yield f"{path}.endpoints: there is no {node!r} in the service network; there are {', '.join(reachable)}"
    if (guarantees := service.guarantees) is None:
        return
    is_database = isinstance(service.daemon, AgentResource) and service.protocol in DATABASE_PROTOCOLS
    if not is_database or not (service.vip or service.fronts):
        protocols = ", ".join(DATABASE_PROTOCOLS)
        yield f"{path}.guarantees: the group needs a vip, and a {{kind: resource}} with one of the probes {protocols}"
    if guarantees.write_quorum > (copies := len(topology.cluster_nodes) if topology.is_replicated(name) else 1):
        yield f"{path}.guarantees.write_quorum: is {guarantees.write_quorum}, but the data has only {copies} copies"
    for field in ("vip_reads", "node_reads"):
        if guarantees.rpo and getattr(guarantees, field).linearizable:
            yield f"{path}.guarantees.{field}.linearizable: a database that may lose writes is not; set rpo: 0s"


def _promotable_problems(
    topology: TopologyFields, path: str, service: Service, resource: AgentResource
) -> Iterator[str]:
    reasons = {
        f"is for the stack {stacks_with('manages_resources')}": not topology.stack.manages_resources,
        f"needs an OCF agent, because {resource.agent} cannot promote": not resource.agent.startswith("ocf:"),
        "must be the first resource of its group": resource is not service.group[0],
        "needs another resource in its group, such as a vip, that follows the promotion": len(service.group) == 1,
        "excludes active: all": service.active == "all",
        "excludes prepare, which is for a shared disk; use setup": resource.prepare is not None,
        "is not supported with remote nodes": bool(topology.nodes_with("remote")),
        "is not supported with a restricted domain": service.domain.restricted,
    }
    yield from (f"{path}.promotable: {reason}" for reason, applies in reasons.items() if applies)


def _mentions(resource: AgentResource, marker: str) -> bool:
    """Return whether ``resource`` uses a placeholder: the ``marker`` "port" stands for ``@port@``."""
    texts = [*resource.settings_texts, *resource.file_texts]
    return any(fill_markers(text, {marker: ""}) != text for text in texts)


def _extra_problems(topology: TopologyFields, path: str, resource: Resource) -> list[str]:
    extra = getattr(resource, "extra", None)
    if extra is None or not (extra.parameters or extra.meta or extra.operations):
        return []
    if not topology.stack.manages_resources:
        return [f"{path}.extra: holds Pacemaker settings, but the stack is {topology.stack.kind}"]
    agent = getattr(resource, "agent", "ocf:")
    problems = [
        f"{path}.extra.parameters.{key}: is already set by {field}"
        for key, field in _PARAMETERS.get(resource.kind, {}).items()
        if key in extra.parameters
    ]
    if extra.parameters and not agent.startswith("ocf:"):
        problems.append(f"{path}.extra.parameters: only OCF agents take parameters, not {agent}")
    problems += misspelt_options(f"{path}.extra.meta", extra.meta)
    if "interval" in extra.operations.get("monitor", {}):
        problems.append(f"{path}.extra.operations.monitor.interval: is already set by monitor")
    return problems


def _duplicate_problems(topology: TopologyFields, name: str, service: Service) -> list[str]:
    path = f"services.{name}.group"
    problems = []
    for kind in ("daemon", "export", "virtual-server"):
        if sum(resource.kind == kind for resource in service.group) > 1:
            problems.append(f"{path}: more than one {kind}")
    for kind in REPEATABLE_KINDS:
        may_repeat = topology.stack.manages_resources or topology.stack.runs_own_configuration
        if sum(resource.kind == kind for resource in service.group) > 1 and not may_repeat:
            problems.append(
                f"{path}: more than one {kind}: this is supported with pacemaker, not with {topology.stack.kind}"
            )
    disks = [resource for resource in service.group if resource.kind == "filesystem"]
    if len(disks) > 1 and any(topology.filesystem_type(resource) == "nfs" for resource in disks):
        problems.append(f"{path}: more than one filesystem: all of them must be on disks (lun, drbd), not on an export")
    ports = [resource.port for resource in service.daemons if resource.port is not None]
    problems += [f"{path}: port {port} is there twice" for port in sorted(set(ports)) if ports.count(port) > 1]
    return problems
