"""Generation of the CIB (Pacemaker's configuration) for a topology.

The CIB is installed as a file before Pacemaker starts, which is much faster than running configuration commands. A
resource in a group is named ``<service>-<kind>``, and the fence device of a node ``fence-<node>``.

A service's ``mistakes`` are seeded defects: deliberate misconfigurations that test whether Fenceline detects them.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.applications import declared
from fenceline.applications.seeding import EXPORT_AGENT, agent_parameters, export_parameters
from fenceline.impacts.common_impacts import MONITOR_TIMEOUT_S
from fenceline.model.addressing import vip_with_prefix
from fenceline.model.declared_daemons import AgentResource
from fenceline.model.managed_resources import Promotable
from fenceline.model.pacemaker_options import cib_header
from fenceline.model.stack import StackModel
from fenceline.model.storage import StorageKind, storage_kinds_in
from fenceline.model.topology import Daemon, Filesystem, NfsExport, Resource, Service, Topology, Vip
from fenceline.model.units import format_duration
from fenceline.model.virtual_machines import is_virtual_machine
from fenceline.stacks.pacemaker import dlm
from fenceline.stacks.pacemaker.corosync import node_id
from fenceline.stacks.pacemaker.elements import (
    add_attributes,
    add_clone,
    add_location,
    add_managed,
    add_operation,
    clone_of,
    override_operations,
    resource_of,
)
from fenceline.stacks.pacemaker.fencing import add_devices, add_levels
from fenceline.stacks.pacemaker.ping import add_ping
from fenceline.stacks.pacemaker.placement import migration_orders, on_fail, recovery_meta, service_constraints
from fenceline.stacks.pacemaker.remote import add_connections
from fenceline.stacks.pacemaker.scores import NO_FAILBACK_STICKINESS, PREFERENCE_STEP
from fenceline.stacks.pacemaker.settings import settings_of
from fenceline.storage.mounting import mount_of

SCHEMA = "pacemaker-3.9"
PREPARE_TIMEOUT_S = 120.0  # for the one-time creation of an application's files on a new disk


def resource_name(service: str, resource: Resource, group: tuple[Resource, ...] = ()) -> str:
    """Return the CIB id of a resource in ``group``. The second and later resources of a kind get a number."""
    same_kind = [member for member in group if member.kind == resource.kind]
    position = next((position for position, member in enumerate(same_kind, 1) if member is resource), 1)
    return f"{service}-{resource.kind}" + (f"-{position}" if position > 1 else "")


def cib_xml(topology: Topology, bmc_password: str) -> str:
    """Return the complete CIB document for ``topology``."""
    cib = ET.Element("cib", cib_header(SCHEMA))
    configuration = ET.SubElement(cib, "configuration")
    config = ET.SubElement(configuration, "crm_config")
    add_attributes(config, "cluster_property_set", "cib-bootstrap-options", cluster_properties(topology))
    nodes = ET.SubElement(configuration, "nodes")
    for node in topology.cluster_nodes:
        ET.SubElement(nodes, "node", {"id": str(node_id(topology, node)), "uname": node})
    resources = ET.SubElement(configuration, "resources")
    constraints = ET.SubElement(configuration, "constraints")
    add_connections(resources, topology)
    add_devices(resources, constraints, topology, bmc_password)
    for kind in storage_kinds_in(topology):
        for promotable in kind.promotables(topology):
            _add_promotable(resources, topology, promotable)
    if topology.cluster_mountpoints:
        dlm.add_lock_manager(resources, topology)
    for name, service in topology.services.items():
        if service.active == "all":
            # Pacemaker reads some attributes, such as allow-unhealthy-nodes, only from the outermost resource.
            _add_group(add_clone(resources, name, service.meta), topology, name, service)
        else:
            if service.promotable is not None:
                _add_promotable_application(resources, topology, name, service.promotable)
                _follow_promotion(constraints, topology, name, "primary", promotable_id(topology, name))
            _add_group(resources, topology, name, service)
            _add_domain_constraints(constraints, topology, name, service)
        _add_promotion_constraints(constraints, topology, name)
        if service.filesystem and service.filesystem.mountpoint in topology.cluster_mountpoints:
            dlm.add_constraints(constraints, resource_of(topology, name))
        constraints.extend(service_constraints(topology, name))
        if is_virtual_machine(service):
            constraints.extend(
                migration_orders(topology, name, resource_name(name, service.builtin_daemon, service.group))
            )
    add_ping(resources, constraints, topology)
    add_levels(configuration, topology)
    defaults = ET.SubElement(configuration, "rsc_defaults")
    stickiness = settings_of(topology).resource_stickiness
    meta = {} if stickiness is None else {"resource-stickiness": str(stickiness)}
    if settings_of(topology).migration_threshold:
        meta["migration-threshold"] = str(settings_of(topology).migration_threshold)
    add_attributes(defaults, "meta_attributes", "rsc-options", meta | settings_of(topology).resource_defaults)
    if settings_of(topology).operation_defaults:
        add_attributes(
            ET.SubElement(configuration, "op_defaults"),
            "meta_attributes",
            "op-options",
            settings_of(topology).operation_defaults,
        )
    ET.SubElement(cib, "status")
    ET.indent(cib)
    return '<?xml version="1.0"?>\n' + ET.tostring(cib, encoding="unicode") + "\n"


def cluster_properties(topology: Topology) -> dict[str, str]:
    """Return the cluster properties (cib-bootstrap-options) for ``topology``."""
    stack, fencing = settings_of(topology), topology.fencing
    # With diskless SBD, a lost node counts as fenced after this time, because its watchdog must have fired.
    watchdog = (
        {"stonith-watchdog-timeout": format_duration(fencing.required_sbd.message_wait)}
        if (fencing.method == "sbd" and not fencing.required_sbd.luns)
        else {}
    )
    priority = {"priority-fencing-delay": format_duration(fencing.priority_delay)} if fencing.priority_delay else {}
    return {
        **watchdog,
        **priority,
        "cluster-infrastructure": "corosync",
        "cluster-name": topology.name,
        "dc-deadtime": format_duration(stack.dc_deadtime),
        "stonith-enabled": "true" if fencing.method != "none" else "false",
        "stonith-action": fencing.action,
        "stonith-timeout": format_duration(fencing.timeout),
        "no-quorum-policy": stack.quorum.without_quorum,
        "start-failure-is-fatal": str(stack.start_failure_is_fatal).lower(),
        **stack.properties,
    }


def _add_promotable(resources: ET.Element, topology: Topology, promotable: Promotable) -> None:
    """Add a promotable clone for a replicated disk."""
    meta = {"promoted-max": str(promotable.promoted_max)}
    add_managed(_add_promotable_clone(resources, topology, promotable.managed.name, meta), promotable.managed)


def promotable_id(topology: Topology, service: str) -> str:
    """Return the CIB id of the promotable resource of ``service``, which is the first of its group."""
    return resource_name(service, topology.services[service].group[0])


def _add_promotable_application(resources: ET.Element, topology: Topology, name: str, resource: AgentResource) -> None:
    """Add a promotable clone for an application that replicates its data."""
    identity, timeout_s = promotable_id(topology, name), StackModel.action_timeout_s
    clone = _add_promotable_clone(resources, topology, identity, resource.extra.meta)
    parameters = declared.parameters(topology, name, resource) | resource.extra.parameters
    operations = _add_primitive(clone, identity, resource.agent, parameters, 0)
    if resource.monitor:
        # Pacemaker tells the monitors of the two roles apart by their intervals.
        add_operation(operations, identity, "monitor", resource.monitor, MONITOR_TIMEOUT_S, role="Promoted")
        add_operation(operations, identity, "monitor", resource.monitor + 1, MONITOR_TIMEOUT_S, role="Unpromoted")
    for action in ("promote", "demote", "notify"):
        add_operation(operations, identity, action, 0, timeout_s)
    override_operations(operations, identity, resource.extra.operations)


def _add_promotable_clone(resources: ET.Element, topology: Topology, name: str, meta: dict[str, str]) -> ET.Element:
    """Add and return an empty promotable clone for the resource ``name``."""
    identity = clone_of(name)
    clone = ET.SubElement(resources, "clone", {"id": identity})
    add_attributes(
        clone,
        "meta_attributes",
        f"{identity}-meta",
        {
            "promotable": "true",
            "notify": "true",
            "interleave": "true",
            "clone-max": str(len(topology.cluster_nodes)),
            "clone-node-max": "1",
            "promoted-max": "1",
            "promoted-node-max": "1",
            **meta,
        },
    )
    return clone


def _disks_of(topology: Topology, service: str) -> list[tuple[StorageKind, str]]:
    """Return (storage kind, disk name) for each file system of ``service``."""
    return [
        (kind, resource.disks[kind.disk_field])
        for resource in topology.services[service].group
        if isinstance(resource, Filesystem)
        for kind in storage_kinds_in(topology)
        if kind.disk_field in resource.disks
    ]


def _add_promotion_constraints(constraints: ET.Element, topology: Topology, service: str) -> None:
    """Colocate ``service`` with the promoted instances of its disks, and start it after the promotion."""
    for promotable in (
        promotable
        for kind, disk in _disks_of(topology, service)
        for promotable in kind.promotables(topology)
        if promotable.disk == disk
    ):
        _follow_promotion(constraints, topology, service, promotable.disk, promotable.managed.name)


def _follow_promotion(constraints: ET.Element, topology: Topology, service: str, label: str, promotable: str) -> None:
    """Keep ``service`` on a promoted instance of the resource ``promotable``. ``label`` names the constraints."""
    resource_id, clone = resource_of(topology, service), clone_of(promotable)
    colocation = {"rsc": resource_id, "with-rsc": clone, "with-rsc-role": "Promoted", "score": "INFINITY"}
    ET.SubElement(constraints, "rsc_colocation", {"id": f"{service}-with-{label}", **colocation})
    order = {"first": clone, "then": resource_id, "first-action": "promote", "then-action": "start"}
    order["kind"] = "Mandatory"
    application, *followers = topology.services[service].group
    if application is topology.services[service].promotable and all(member.kind == "vip" for member in followers):
        # Replicas may connect to the VIP, and a primary cannot shut down until they have all its data. So the VIP stops
        # after the demotion (PAF, "Quick Start").
        order["symmetrical"] = "false"
        stop_order = order | {"first-action": "demote", "then-action": "stop"}
        if application.extra.meta.get("promoted-max", "1") != "1":
            # The VIP may outlast the last of several demotions. A mandatory order would then block its stop for ever.
            stop_order["kind"] = "Optional"
        ET.SubElement(constraints, "rsc_order", {"id": f"{service}-stops-after-{label}", **stop_order})
    ET.SubElement(constraints, "rsc_order", {"id": f"{service}-after-{label}", **order})


def _add_group(resources: ET.Element, topology: Topology, name: str, service: Service) -> None:
    group = ET.SubElement(resources, "group", {"id": name})
    mistakes = service.mistakes
    fails_back = "not-sticky" in mistakes or (service.domain.failback and "sticky" not in mistakes)
    meta = {"resource-stickiness": "0" if fails_back else str(NO_FAILBACK_STICKINESS)}
    if "not-together" in mistakes:
        meta["collocated"] = "false"
    add_attributes(group, "meta_attributes", f"{name}-meta", meta | recovery_meta(service.recovery) | service.meta)
    for kind, disk in _disks_of(topology, name):
        activation = kind.activation(topology, disk)
        if activation is not None:
            add_managed(group, activation, f"{name}-{activation.name}")
    # The sort is stable, so it only moves the VIP to the front, and only for the seeded defect.
    for resource in sorted(service.group, key=lambda resource: "vip-first" in mistakes and resource.kind != "vip"):
        # A virtual machine configures its own address.
        if resource is not service.promotable and (resource.kind != "vip" or not is_virtual_machine(service)):
            _add_group_member(group, topology, name, service, resource)


def _add_group_member(group: ET.Element, topology: Topology, name: str, service: Service, resource: Resource) -> None:
    identity = resource_name(name, resource, service.group)
    if isinstance(resource, AgentResource) and resource.prepare is not None:
        parameters = declared.prepare_parameters(topology, name, resource)
        prepare_operations = _add_primitive(group, f"{identity}-prepare", declared.PREPARE_AGENT, parameters, 10)
        override_operations(
            prepare_operations, f"{identity}-prepare", {"start": {"timeout": f"{PREPARE_TIMEOUT_S:g}s"}}
        )
    assert resource.kind != "virtual-server"  # validation refuses it for this stack
    agent = resource.agent if isinstance(resource, (Daemon, AgentResource)) else _AGENT_BY_TYPE[type(resource)]
    depth = resource.monitor_depth if isinstance(resource, Filesystem) else 0
    # Init scripts and systemd units have no parameters.
    parameters = _parameters(topology, name, resource) if agent.startswith("ocf:") else {}
    operations = _add_primitive(
        group, identity, agent, parameters | resource.extra.parameters, resource.monitor, depth, resource.extra.meta
    )
    # A node that lost access to a cluster file system can neither unmount nor remount it without a reboot.
    is_shared = isinstance(resource, Filesystem) and resource.mountpoint in topology.cluster_mountpoints
    for op in operations:
        op.attrib.update(on_fail(service.recovery, op.attrib["name"]))
        if is_shared and op.get("name") == "monitor":
            op.set("on-fail", "fence")
    override_operations(operations, identity, resource.extra.operations)
    if isinstance(resource, Daemon) and (seconds := resource.deep_monitor):
        policy = on_fail(service.recovery, "monitor").get("on-fail")
        add_operation(operations, identity, "monitor", seconds, seconds, depth=10, on_fail=policy)


def _add_primitive(
    group: ET.Element,
    identity: str,
    agent: str,
    parameters: dict[str, str],
    monitor_interval_s: float,
    depth: int = 0,
    meta: dict[str, str] | None = None,
) -> ET.Element:
    """Add a primitive to ``group`` and return its ``operations`` element."""
    agent_class, *rest = agent.split(":")
    primitive_attributes = {"id": identity, "class": agent_class, "type": rest[-1]}
    if agent_class == "ocf":
        primitive_attributes["provider"] = rest[0]
    primitive = ET.SubElement(group, "primitive", primitive_attributes)
    if parameters:
        add_attributes(primitive, "instance_attributes", f"{identity}-parameters", parameters)
    if meta:
        add_attributes(primitive, "meta_attributes", f"{identity}-meta", meta)
    operations = ET.SubElement(primitive, "operations")
    if monitor_interval_s:
        add_operation(operations, identity, "monitor", monitor_interval_s, 20, depth)
    add_operation(operations, identity, "start", 0, StackModel.action_timeout_s)
    add_operation(operations, identity, "stop", 0, StackModel.action_timeout_s)
    return operations


_AGENT_BY_TYPE = {Vip: "ocf:heartbeat:IPaddr2", Filesystem: "ocf:heartbeat:Filesystem", NfsExport: EXPORT_AGENT}


def _parameters(topology: Topology, name: str, resource: Resource) -> dict[str, str]:
    if isinstance(resource, Vip):
        # By default IPaddr2 sends five gratuitous ARPs, 200 ms apart, in the background. That is the desired behavior.
        parameters = dict(
            zip(("ip", "cidr_netmask"), vip_with_prefix(topology, resource.address).split("/"), strict=True)
        )
        # The seeded defect passes -U, an option that send_arp does not know, so no ARP is sent. The agent would reject
        # an arp_count of 0.
        is_unannounced = "not-announced" in topology.services[name].mistakes
        return parameters | {"send_arp_opts": "-U"} if is_unannounced else parameters
    if isinstance(resource, Filesystem):
        mount = mount_of(topology, resource)
        return {
            "device": mount.device,
            "directory": resource.mountpoint,
            "fstype": mount.fstype,
            "options": mount.options,
        }
    if isinstance(resource, NfsExport):
        return export_parameters(topology, topology.services[name])
    if isinstance(resource, AgentResource):
        return declared.parameters(topology, name, resource)
    return agent_parameters(topology, name)


def _add_domain_constraints(constraints: ET.Element, topology: Topology, name: str, service: Service) -> None:
    """Add the location constraints for the service's failover domain: the nodes that it prefers or is limited to."""
    domain = service.domain
    for index, node in enumerate(domain.nodes):
        score = PREFERENCE_STEP * (len(domain.nodes) - index) if domain.ordered else PREFERENCE_STEP
        add_location(constraints, name, node, str(score))
    if domain.restricted:
        for node in topology.service_nodes:
            if node not in domain.nodes:
                add_location(constraints, name, node, "-INFINITY")
