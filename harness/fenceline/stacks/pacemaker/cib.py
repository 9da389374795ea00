"""The CIB of a topology, as XML put in place before Pacemaker starts: one file instead of ten slow shell calls.

Names: a resource of a group is called ``<service>-<kind>``, the fencing device of a node ``fence-<node>``.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.daemons import declared
from fenceline.daemons.seeding import EXPORT_AGENT, agent_parameters, export_parameters
from fenceline.model.addressing import service_subnet
from fenceline.model.declared_daemons import AgentResource
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.model.managed_resources import Promotable
from fenceline.model.pacemaker_options import cib_header
from fenceline.model.stack import StackModel
from fenceline.model.storage import StorageKind, storage_kinds_in
from fenceline.model.topology import Daemon, Filesystem, NfsExport, Resource, Service, Topology, Vip
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker import dlm
from fenceline.stacks.pacemaker.corosync import node_id
from fenceline.stacks.pacemaker.elements import (
    add_clone,
    add_managed,
    attributes,
    clone_of,
    location,
    operation,
    pass_through,
    resource_of,
)
from fenceline.stacks.pacemaker.fencing import add_devices, add_levels
from fenceline.stacks.pacemaker.ping import add_ping
from fenceline.stacks.pacemaker.placement import before_migration, bonds, on_fail, recovery_meta
from fenceline.stacks.pacemaker.remote import add_connections
from fenceline.storage.mounting import mount_of

SCHEMA = "pacemaker-3.9"
PREPARE_TIMEOUT = 120.0  # s that the making of a daemon's files on a new disk may take, once in its life
_PREFERENCE = 100  # points between one node of an ordered domain and the next
_STICKY = 100_000  # outweighs any preference of a domain of 16 nodes


def resource_name(service: str, part: Resource, group: tuple[Resource, ...] = ()) -> str:
    """The id of a part of ``group``: those of one kind after the first are numbered."""
    alike = [one for one in group if one.kind == part.kind]
    place = next((place for place, one in enumerate(alike, 1) if one is part), 1)
    return f"{service}-{part.kind}" + (f"-{place}" if place > 1 else "")


def cib_xml(topology: Topology, bmc_password: str) -> str:
    """The whole document."""
    cib = ET.Element("cib", cib_header(SCHEMA))
    configuration = ET.SubElement(cib, "configuration")
    config = ET.SubElement(configuration, "crm_config")
    attributes(config, "cluster_property_set", "cib-bootstrap-options", cluster_properties(topology))
    nodes = ET.SubElement(configuration, "nodes")
    for node in topology.cluster_nodes:
        ET.SubElement(nodes, "node", {"id": str(node_id(topology, node)), "uname": node})
    resources = ET.SubElement(configuration, "resources")
    constraints = ET.SubElement(configuration, "constraints")
    add_connections(resources, topology)
    add_devices(resources, constraints, topology, bmc_password)
    for kind in storage_kinds_in(topology):
        for one in kind.promotables(topology):
            _promotable(resources, topology, one)
    if topology.cluster_mountpoints:
        dlm.add_lock_manager(resources, topology)
    for name, service in topology.services.items():
        if service.active == "all":
            _group(add_clone(resources, name), topology, name, service)
        else:
            _group(resources, topology, name, service)
            _domain(constraints, topology, name, service)
        _where_promoted(constraints, topology, name)
        if service.filesystem and service.filesystem.mountpoint in topology.cluster_mountpoints:
            dlm.add_constraints(constraints, resource_of(topology, name))
        constraints.extend(bonds(topology, name))
        if is_virtual_machine(service):
            constraints.extend(before_migration(topology, name, resource_name(name, service.daemon, service.group)))
    add_ping(resources, constraints, topology)
    add_levels(configuration, topology)
    defaults = ET.SubElement(configuration, "rsc_defaults")
    meta = {"resource-stickiness": str(topology.stack.resource_stickiness)}
    if topology.stack.migration_threshold:
        meta["migration-threshold"] = str(topology.stack.migration_threshold)
    attributes(defaults, "meta_attributes", "rsc-options", meta | topology.stack.resource_defaults)
    if topology.stack.operation_defaults:
        attributes(ET.SubElement(configuration, "op_defaults"), "meta_attributes", "op-options",
                   topology.stack.operation_defaults)
    ET.SubElement(cib, "status")
    ET.indent(cib)
    return '<?xml version="1.0"?>\n' + ET.tostring(cib, encoding="unicode") + "\n"


def cluster_properties(topology: Topology) -> dict[str, str]:
    """The properties of the cluster as a whole."""
    stack, fencing = topology.stack, topology.fencing
    # without a disk a lost node is taken to be dead after so long: its watchdog fired, or nothing can
    watchdog = {"stonith-watchdog-timeout": format_duration(fencing.sbd.message_wait)} if (
        fencing.method == "sbd" and not fencing.sbd.luns) else {}
    priority = {"priority-fencing-delay": format_duration(fencing.priority_delay)} if fencing.priority_delay else {}
    return {
        **watchdog, **priority,
        "cluster-infrastructure": "corosync",
        "cluster-name": topology.name,
        "dc-deadtime": format_duration(stack.dc_deadtime),
        "stonith-enabled": "true" if fencing.method != "none" else "false",
        "stonith-action": fencing.action,
        "stonith-timeout": format_duration(fencing.timeout),
        "no-quorum-policy": stack.quorum.without_quorum,
        "start-failure-is-fatal": str(stack.start_failure_is_fatal).lower(),
        "transition-delay": "0s",
        "cluster-recheck-interval": "60s",
        **stack.properties,
    }


def _promotable(resources: ET.Element, topology: Topology, one: Promotable) -> None:
    """A promotable clone for the disk that ``one`` is about."""
    identity = clone_of(one.managed.name)
    clone = ET.SubElement(resources, "clone", {"id": identity})
    attributes(clone, "meta_attributes", f"{identity}-meta", {
        "promotable": "true", "notify": "true", "interleave": "true", "clone-max": str(len(topology.cluster_nodes)),
        "clone-node-max": "1", "promoted-max": str(one.promoted_max), "promoted-node-max": "1"})
    add_managed(clone, one.managed)


def _disks_of(topology: Topology, service: str) -> list[tuple[StorageKind, str]]:
    """What the file systems of ``service`` are on: a kind of storage, and a disk of it, for each."""
    return [(kind, part.disks[kind.disk_field]) for part in topology.services[service].group
            if isinstance(part, Filesystem) for kind in storage_kinds_in(topology) if kind.disk_field in part.disks]


def _where_promoted(constraints: ET.Element, topology: Topology, service: str) -> None:
    """The group runs where all that it is on has been promoted, and after that."""
    which = resource_of(topology, service)
    for one in (one for kind, disk in _disks_of(topology, service) for one in kind.promotables(topology)
                if one.disk == disk):
        clone = clone_of(one.managed.name)
        ET.SubElement(constraints, "rsc_colocation", {
            "id": f"{service}-with-{one.disk}", "rsc": which, "with-rsc": clone, "with-rsc-role": "Promoted",
            "score": "INFINITY"})
        ET.SubElement(constraints, "rsc_order", {
            "id": f"{service}-after-{one.disk}", "first": clone, "then": which, "first-action": "promote",
            "then-action": "start", "kind": "Mandatory"})


def _group(resources: ET.Element, topology: Topology, name: str, service: Service) -> None:
    group = ET.SubElement(resources, "group", {"id": name})
    mistakes = service.mistakes
    goes_back = "not-sticky" in mistakes or (service.domain.failback and "sticky" not in mistakes)
    meta = {"resource-stickiness": "0" if goes_back else str(_STICKY)}
    if "not-together" in mistakes:
        meta["collocated"] = "false"
    attributes(group, "meta_attributes", f"{name}-meta", meta | recovery_meta(service.recovery) | service.meta)
    for kind, disk in _disks_of(topology, name):
        activation = kind.activation(topology, disk)
        if activation is not None:
            add_managed(group, activation, f"{name}-{activation.name}")
    for part in sorted(service.group, key=lambda part: "vip-first" in mistakes and part.kind != "vip"):
        if part.kind != "vip" or not is_virtual_machine(service):  # a machine has its address itself
            _primitive(group, topology, name, service, part)


def _primitive(group: ET.Element, topology: Topology, name: str, service: Service, part: Resource) -> None:
    identity = resource_name(name, part, service.group)
    if isinstance(part, AgentResource) and part.prepare is not None:
        told = declared.prepare_parameters(name, service, part)
        before = _add(group, f"{identity}-prepare", declared.PREPARE_AGENT, told, 10)
        pass_through(before, f"{identity}-prepare", {"start": {"timeout": f"{PREPARE_TIMEOUT:g}s"}})
    has_agent = isinstance(part, (Daemon, AgentResource))
    agent = part.agent if has_agent else _AGENT[type(part)]
    depth = part.monitor_depth if isinstance(part, Filesystem) else 0
    # an init script and a unit have no parameters
    told = _parameters(topology, name, part) if agent.startswith("ocf:") else {}
    operations = _add(group, identity, agent, told | part.extra.parameters, part.monitor, depth, part.extra.meta)
    # a cluster file system that a node lost can be neither unmounted nor mounted again without a reboot
    is_shared = isinstance(part, Filesystem) and part.mountpoint in topology.cluster_mountpoints
    for one in operations:
        one.attrib.update(on_fail(service.recovery, one.get("name")))
        if is_shared and one.get("name") == "monitor":
            one.set("on-fail", "fence")
    pass_through(operations, identity, part.extra.operations)


def _add(group: ET.Element, identity: str, agent: str, parameters: dict[str, str], monitor: float, depth: int = 0,
         meta: dict[str, str] | None = None) -> ET.Element:
    """A primitive; returns its operations."""
    agent_class, *rest = agent.split(":")
    described = {"id": identity, "class": agent_class, "type": rest[-1]}
    if agent_class == "ocf":
        described["provider"] = rest[0]
    primitive = ET.SubElement(group, "primitive", described)
    if parameters:
        attributes(primitive, "instance_attributes", f"{identity}-parameters", parameters)
    if meta:
        attributes(primitive, "meta_attributes", f"{identity}-meta", meta)
    operations = ET.SubElement(primitive, "operations")
    if monitor:
        operation(operations, identity, "monitor", monitor, 20, depth)
    operation(operations, identity, "start", 0, StackModel.action_timeout_s)
    operation(operations, identity, "stop", 0, StackModel.action_timeout_s)
    return operations


_AGENT = {Vip: "ocf:heartbeat:IPaddr2", Filesystem: "ocf:heartbeat:Filesystem", NfsExport: EXPORT_AGENT}


def _parameters(topology: Topology, name: str, part: Resource) -> dict[str, str]:
    if isinstance(part, Vip):
        # IPaddr2 sends five announcements 200 ms apart in the background by default, which is what is wanted
        found = {"ip": str(part.address), "cidr_netmask": str(service_subnet(topology).prefixlen)}
        # another announcer's option: send_arp, in the background, complains and ends (an arp_count of 0 is refused)
        mistaken = "not-announced" in topology.services[name].mistakes
        return found | {"send_arp_opts": "-U"} if mistaken else found
    if isinstance(part, Filesystem):
        mount = mount_of(topology, part)
        return {"device": mount.device, "directory": part.mountpoint, "fstype": mount.fstype,
                "options": mount.options, "force_unmount": "safe"}
    if isinstance(part, NfsExport):
        return export_parameters(topology, topology.services[name])
    if isinstance(part, AgentResource):
        return declared.parameters(name, topology.services[name], part)
    return agent_parameters(name, topology.services[name])


def _domain(constraints: ET.Element, topology: Topology, name: str, service: Service) -> None:
    domain = service.domain
    for index, node in enumerate(domain.nodes):
        score = _PREFERENCE * (len(domain.nodes) - index) if domain.ordered else _PREFERENCE
        location(constraints, name, node, str(score))
    if domain.restricted:
        for node in topology.service_nodes:
            if node not in domain.nodes:
                location(constraints, name, node, "-INFINITY")
