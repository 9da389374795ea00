"""Rules for resources that work together and need matching parameters: SAP, iSCSI, portblock and cloud addresses.

A *unit* is the id of a top-level resource: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true, score_or_zero
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.addresses import colocated_units, network_24, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule(
    "sap-or-iscsi-parameter-mismatch",
    "the agents' metadata: InstanceNumber, START_PROFILE, target_iqn",
    SHOWN_BY_POWER_LOSS,
)
def check_related_parameters(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Related SAP or iSCSI resources disagree about the instance, profile, directory or target."""
    hana = [
        resource for resource in config.cib.resources if re.match("SAPHana", resource.type) and resource.value("SID")
    ]
    for resource in hana:
        first = next(other for other in hana if other.value("SID") == resource.value("SID"))
        if (
            resource.value("InstanceNumber") != first.value("InstanceNumber")
            and "InstanceNumber" in resource.parameters
        ):
            yield diagnostic_at(
                resource.location_of("InstanceNumber"),
                first.location_of("InstanceNumber"),
                message=(
                    f"{resource.id} has the instance number {resource.value('InstanceNumber')}, but {first.id} has "
                    f"{first.value('InstanceNumber')}: one of them manages an instance that does not exist"
                ),
            )
    systems = {resource.value("SID") for resource in hana if resource.type.startswith("SAPHanaTopology")}
    for resource in hana if systems else ():
        if resource.value("SID") not in systems:
            yield diagnostic_at(
                resource.location_of("SID"),
                message=(
                    f"{resource.id} has the SID {resource.value('SID')}, but SAPHanaTopology has "
                    f"{', '.join(sorted(systems))}: it gets no topology information and is never promoted"
                ),
            )
    units = {resource.top_level_id for resource in hana}
    topology_units = {resource.top_level_id for resource in hana if resource.type.startswith("SAPHanaTopology")}
    for order in config.cib.constraints("rsc_order"):
        if any(
            then in topology_units and first in units - topology_units for then, first in config.cib.dependencies(order)
        ):
            yield diagnostic_at(
                config.cib.at(order),
                message=(
                    f"{order.get('id')}: SAPHanaTopology starts after the database, which needs its information: the "
                    "order is the wrong way round"
                ),
            )
    targets = {resource.value("iqn"): resource for resource in config.cib.resources if resource.type == "iSCSITarget"}
    for resource in config.cib.resources:
        name, profile = resource.value("InstanceName"), resource.value("START_PROFILE").rpartition("/")[2]
        if profile and name and profile.removeprefix("START_").partition("_")[2] != name.partition("_")[2]:
            yield diagnostic_at(
                resource.location_of("START_PROFILE"),
                message=(
                    f"{resource.id} is the instance {name}, but is started with {profile}, the profile of another "
                    "instance"
                ),
            )
        # For example, the instance QAS_ASCS00_host uses /usr/sap/QAS/ASCS00.
        directory = f"/usr/sap/{'/'.join(name.split('_')[:2])}"
        instance_mounts = [
            member
            for member in config.cib.primitives_in.get(resource.top_level_id, ())
            if member is not resource and re.fullmatch(r"/usr/sap/\w{3}/\w+", member.value("directory").rstrip("/"))
        ]
        is_sap_instance = resource.type == "SAPInstance" and name.count("_") > 1
        mounted = {member.value("directory").rstrip("/") for member in instance_mounts}
        if is_sap_instance and instance_mounts and directory not in mounted:
            yield diagnostic_at(
                instance_mounts[0].location_of("directory"),
                resource.location,
                message=(
                    f"{resource.id} is the instance {name}, whose directory is {directory}, but "
                    f"{instance_mounts[0].id} is mounted on {instance_mounts[0].value('directory')}: the instance "
                    "does not start"
                ),
            )
        # A name in /dev/disk/by-path contains the name of the iSCSI target.
        disk = (
            re.search(
                r"-iscsi-(.+)-lun-\d",
                " ".join(member.value("device") for member in config.cib.primitives_in.get(resource.top_level_id, ())),
            )
            if resource.type == "iscsi"
            else None
        )
        if disk and resource.value("target") and resource.value("target") != disk[1]:
            yield diagnostic_at(
                resource.location_of("target"),
                message=(
                    f"{resource.id} logs in to {resource.value('target')}, but the mounted disk belongs to "
                    f"{disk[1]}: the disk does not appear"
                ),
            )
        name = resource.value("target_iqn")
        implementation = targets[name].value("implementation") if name in targets else ""
        if implementation and resource.value("implementation") and resource.value("implementation") != implementation:
            yield diagnostic_at(
                resource.location_of("implementation"),
                targets[name].location_of("implementation"),
                message=(
                    f"{resource.id} uses the implementation {resource.value('implementation')}, but its target uses "
                    f"{implementation}: it does not start"
                ),
            )
        if resource.type == "iSCSILogicalUnit" and targets and name not in targets:
            yield diagnostic_at(
                resource.location_of("target_iqn"),
                message=f"{resource.id}: there is no target {name} (defined: {', '.join(targets)}): it does not start",
            )


@cib_rule("port-stays-blocked", "ocf_heartbeat_portblock(7): action, and the order in a group", SHOWN_BY_POWER_LOSS)
def check_portblock_pairs(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A portblock resource blocks a port that no later resource unblocks."""
    portblocks = [blocker for blocker in config.cib.resources if blocker.type == "portblock"]
    for index, blocker in enumerate(portblocks):
        if blocker.value("action") != "block":
            continue
        unblockers = [
            other
            for other in portblocks
            if other.value("action") == "unblock" and other.top_level_id == blocker.top_level_id
        ]
        parameters = "ip", "portno", "protocol"
        matching = [
            other
            for other in unblockers
            if all(other.value(parameter) == blocker.value(parameter) for parameter in parameters)
        ]
        if blocker.parents and not any(
            other in portblocks[index:] for other in matching if _starts_after(config, blocker, other)
        ):
            if matching:
                problem = "is unblocked before it is blocked"
            elif unblockers:
                problem = f"is not the port that {unblockers[0].id} unblocks"
            else:
                problem = "is never unblocked"
            yield diagnostic_at(
                blocker.location,
                *(other.location for other in matching or unblockers),
                message=(
                    f"{blocker.id}: {blocker.value('protocol')} {blocker.value('portno')} at {blocker.value('ip')} "
                    f"{problem}: clients stay locked out"
                ),
            )


def _starts_after(config: CibConfig, earlier: Primitive, later: Primitive) -> bool:
    """Return whether ``later`` comes after ``earlier`` in their group."""
    names = [member.id for member in config.cib.primitives_in[earlier.top_level_id]]
    return names.index(later.id) > names.index(earlier.id)


@cib_rule(
    "load-balancer-probe-not-colocated",
    "ocf_heartbeat_azure-lb(7): the probe listener must run with the address",
    SHOWN_BY_POWER_LOSS,
)
def check_probe_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The health probe resource of a cloud load balancer is not colocated with any service."""
    cib = config.cib
    for resource in cib.resources:
        colocated = colocated_units(cib, resource)
        if resource.type in ("azure-lb", "gcp-ilb") and not any(
            other.top_level_id in colocated for other in cib.resources if other is not resource
        ):
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id} is not colocated with anything: the load balancer sends clients to its node, "
                    "wherever the service runs"
                ),
            )


@cib_rule(
    "cloud-vip-not-routed", "ocf_heartbeat_azure-lb(7); ocf_heartbeat_aws-vpc-move-ip(7): ip", SHOWN_BY_POWER_LOSS
)
def check_cloud_vip_routing(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cloud network cannot route to a VIP: it has no azure-lb probe, or it is inside the VPC's address range."""
    cib = config.cib
    probed = {
        unit for resource in cib.resources if resource.type == "azure-lb" for unit in colocated_units(cib, resource)
    }
    if not any(resource.type == "IPaddr2" and resource.top_level_id in probed for resource in cib.resources):
        probed = set()  # load-balancer-probe-not-colocated reports a probe that is not with any VIP
    node_networks = {network_24(address) for address in node_addresses(config)} - {""}
    for resource in cib.resources:
        is_vip = resource.type == "IPaddr2" and resource.clone is None
        if is_vip and probed and not colocated_units(cib, resource) & probed:
            yield diagnostic_at(
                resource.location,
                message=(
                    f"no azure-lb is colocated with {resource.id}, unlike the other VIP: the load balancer does not "
                    "know which node has it"
                ),
            )
        elif resource.type == "aws-vpc-move-ip" and network_24(resource.value("ip")) in node_networks:
            yield diagnostic_at(
                resource.location_of("ip"),
                message=(
                    f"{resource.id}: {resource.value('ip')} is in the network of a node, so no route can point to "
                    "it. Use an address outside the VPC's range"
                ),
            )


@cib_rule("duplicate-lun-or-probe-port", "the agents' metadata: lun, port", SHOWN_BY_POWER_LOSS)
def check_duplicate_lun_or_probe_port(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two LUNs of one iSCSI target have the same number, or two azure-lb probes have the same port."""
    seen: dict[tuple[str, ...], Primitive] = {}
    for resource in config.cib.resources:
        key = {
            "iSCSILogicalUnit": (resource.value("target_iqn"), resource.value("lun")),
            "azure-lb": ("", resource.value("port")),
        }.get(resource.type)
        if not key or not key[1]:
            continue
        first = seen.setdefault((resource.type, *key), resource)
        if first is not resource:
            parameter = "lun" if resource.type == "iSCSILogicalUnit" else "port"
            yield diagnostic_at(
                resource.location_of(parameter),
                first.location_of(parameter),
                message=f"{resource.id} and {first.id} both have the {parameter} {key[1]}: clients reach the wrong one",
            )


@cib_rule(
    "sap-ers-misconfigured",
    "SAP, enqueue replication: the replication server must run on another node",
    SHOWN_BY_POWER_LOSS,
)
def check_ers_placement(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """SAP's enqueue replication server is colocated with the central services, or lacks IS_ERS."""
    cib = config.cib
    instances = [resource for resource in cib.resources if resource.type == "SAPInstance"]
    ers_units = {resource.top_level_id for resource in instances if is_true(resource.parameters, "IS_ERS", False)}
    other_units = {resource.top_level_id for resource in instances} - ers_units
    for resource in instances:
        if re.search(r"_ERS\d\d_", resource.value("InstanceName")) and not is_true(
            resource.parameters, "IS_ERS", False
        ):
            yield diagnostic_at(
                resource.location,
                message=(
                    f"{resource.id} is an enqueue replication server, but IS_ERS is not set: the central services "
                    "cannot take over its locks"
                ),
            )
    for colocation in cib.constraints("rsc_colocation"):
        if score_or_zero(colocation.get("score", "INFINITY")) > 0 and any(
            {unit, with_unit} & ers_units and {unit, with_unit} & other_units
            for unit, with_unit in cib.dependencies(colocation)
        ):
            yield diagnostic_at(
                cib.at(colocation),
                message=(
                    f"{colocation.get('id')}: the enqueue replication server is colocated with the enqueue server: "
                    "when that node is lost, all locks are lost"
                ),
            )
