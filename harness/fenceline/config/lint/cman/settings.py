"""Rules for the quorum disk, fencing and services in cluster.conf."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import MANUAL_AGENTS
from fenceline.config.formats.cib.view import short_name
from fenceline.config.formats.cluster_conf import service_resources, shared_resources
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.fence_devices import RESERVATION_AGENTS
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_RECOVERY_POLICIES = ("", "restart", "relocate", "disable", "restart-disable")
_MAX_POST_FAIL_DELAY_S = 30  # A node that is gone for this long does not return by itself.


def _elements(config: SourceConfig) -> tuple[Source, list[Element]]:
    """Return the source of cluster.conf and all its elements. The list is empty if there is no such file."""
    source, root = config.cluster_conf or (Source("", ""), None)
    return source, list(root.walk()) if root is not None else []


def _integer(element: Element, attribute: str, default: int) -> int:
    return int(element.get(attribute)) if element.get(attribute).isdecimal() else default


@rule(
    "quorum-disk-misconfigured",
    "qdisk(5), heuristic: ping a host outside the cluster, such as a router",
    SHOWN_BY_PARTITION,
)
def check_quorum_disk(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The quorum disk holds data, its heuristic tests the cluster itself, or its timeouts do not match."""
    source, elements = _elements(config)
    cluster_addresses = floating_addresses(config) | {"127.0.0.1", "localhost"} | set(config.members)
    for disk in (element for element in elements if element.tag == "quorumd"):
        disk_timeout_s = _integer(disk, "interval", 1) * _integer(disk, "tko", 10)
        for element in (
            element for element in elements if element.tag in ("fs", "clusterfs") and element.get("device")
        ):
            if element.get("device") == disk.get("device"):
                yield diagnostic_at(
                    source.at(disk.line),
                    source.at(element.line),
                    message=(
                        f"{disk.get('device')} is the quorum disk, but {element.get('name')} stores its data on it: "
                        "each overwrites the other"
                    ),
                )
        for element in disk.all("heuristic"):
            arguments = set(element.get("program").split())
            if "ping" in element.get("program") and arguments & cluster_addresses:
                yield diagnostic_at(
                    source.at(element.line),
                    message=(
                        f"{element.get('program')}: {' '.join(arguments & cluster_addresses)} belongs to the "
                        "cluster: the node that holds it always gets a reply, so this does not test the network"
                    ),
                )
            heuristic_timeout_s = _integer(element, "interval", 2) * _integer(element, "tko", 1)
            if heuristic_timeout_s > disk_timeout_s:
                yield diagnostic_at(
                    source.at(element.line),
                    message=(
                        f"the heuristic fails after {heuristic_timeout_s} s, but the quorum disk decides after "
                        f"{disk_timeout_s} s: a node that has lost its network keeps the votes"
                    ),
                )
        for cman in (element for element in elements if element.tag == "cman"):
            poll = cman.get("quorum_dev_poll")
            if poll.isdecimal() and int(poll) < 1000 * disk_timeout_s:
                yield diagnostic_at(
                    source.at(cman.line),
                    source.at(disk.line),
                    message=(
                        f"quorum_dev_poll is {int(poll) / 1000:g} s, but the quorum disk may be silent for "
                        f"{disk_timeout_s} s: cman drops its votes in the meantime"
                    ),
                )


@rule("cman-fencing-late", "fenced(8): post_fail_delay", SHOWN_BY_POWER_LOSS)
def check_fencing_methods(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Fencing is delayed for a long time, waits for an operator first, or only powers the node on."""
    source, elements = _elements(config)
    manual = {element.get("name"): element for element in elements if element.get("agent") in MANUAL_AGENTS}
    for element in elements:
        if element.tag == "fence_daemon" and _integer(element, "post_fail_delay", 0) >= _MAX_POST_FAIL_DELAY_S:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"post_fail_delay is {element.get('post_fail_delay')} s: no node takes over from a lost node for "
                    "that long"
                ),
            )
        methods = list(element.all("method")) if element.tag == "fence" else []
        for method in methods:
            devices = list(method.all("device"))
            powering_off = {device.get("name") for device in devices if device.get("action") != "on"}
            for device in devices:
                if device.get("action") == "on" and device.get("name") not in powering_off:
                    yield diagnostic_at(
                        source.at(device.line),
                        message=(
                            f"{device.get('name')} only powers on: the lost node counts as fenced while it still runs"
                        ),
                    )
        for device in (device for method in methods[:-1] for device in method.all("device")):
            if device.get("name") in manual:
                yield diagnostic_at(
                    source.at(manual[device.get("name")].line),
                    source.at(device.line),
                    message=f"{device.get('name')} waits for an operator: the methods after it are never tried",
                )


@rule("cman-not-unfenced", "fence_scsi(8), fence_mpath(8); cluster.conf(5): unfence", SHOWN_BY_PARTITION)
def check_unfence_missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that is fenced by SCSI reservations or by a fabric switch has no unfence section."""
    source, elements = _elements(config)
    reservation_devices = {
        element.get("name")
        for element in elements
        if element.tag == "fencedevice" and element.get("agent") in RESERVATION_AGENTS
    }
    # A device with which any node is unfenced is taken to be a fabric switch.
    unfence_devices = {
        element.get("name")
        for block in elements
        if block.tag == "unfence"
        for element in block.walk()
        if element.tag == "device"
    }
    missing = [
        element
        for element in elements
        if element.tag == "clusternode"
        and not any(element.all("unfence"))
        and any(
            device.tag == "device" and device.get("name") in reservation_devices | unfence_devices
            for device in element.walk()
        )
    ]
    if missing:
        yield diagnostic_at(
            *(source.at(node.line) for node in missing),
            message=f"{' and '.join(node.get('name') for node in missing)} without <unfence>: "
            + (
                "the node has no key on the disk, so it either cannot write or cannot be fenced"
                if reservation_devices
                else "once the node is fenced, its path to the disks stays closed"
            ),
        )


#: Resources that run an application, and resources that provide its storage.
_APPLICATION_TAGS = frozenset(
    {
        "script",
        "apache",
        "mysql",
        "postgres-8",
        "openldap",
        "named",
        "samba",
        "tomcat-5",
        "tomcat-6",
        "oracledb",
        "orainstance",
        "SAPInstance",
        "SAPDatabase",
    }
)
_STORAGE_TAGS = frozenset({"fs", "netfs", "clusterfs", "lvm"})
#: Matches scripts that provide storage themselves.
_STORAGE_SCRIPT = re.compile("clvm|lvm|gfs|dlm|iscsi|multipath|drbd|rpc|mount|raid|vg|zfs|nfs", re.IGNORECASE)


@rule(
    "cman-resource-nesting",
    "Red Hat, Cluster Administration (RHEL 6), HA resource behaviour: a parent starts first",
    SHOWN_BY_POWER_LOSS,
)
def check_resource_nesting(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system is nested inside the application that needs it, or a resource belongs to no service."""
    source, elements = _elements(config)
    for element in (
        element
        for service in elements
        if service.tag == "service"
        for element in service.walk()
        if element.tag in _APPLICATION_TAGS
        and not _STORAGE_SCRIPT.search(element.get("file") + element.get("name") + element.get("ref"))
    ):
        for disk in (disk for disk in element.walk() if disk.tag in _STORAGE_TAGS):
            yield diagnostic_at(
                source.at(disk.line),
                *([] if disk.line == element.line else [source.at(element.line)]),
                message=(
                    f"{disk.get('ref') or disk.get('name')} is nested inside "
                    f"{element.get('ref') or element.get('name')}, which therefore starts first: a parent must "
                    "provide what its children need"
                ),
            )
    used = {(element.tag, element.get("ref")) for element in elements if element.get("ref")}
    tags_in_services = {element.tag for service in elements if service.tag == "service" for element in service.walk()}
    for element in (element for block in elements if block.tag == "resources" for element in block.children):
        name = element.get("name") or element.get("address")
        must_be_used = element.tag in _APPLICATION_TAGS | (_STORAGE_TAGS - {"lvm"}) | {"ip"}
        if name and must_be_used and (element.tag, name) not in used:
            # If a service has a similar resource, this one may be a leftover.
            similar_tags = next(
                (tags for tags in (_APPLICATION_TAGS, _STORAGE_TAGS) if element.tag in tags), {element.tag}
            )
            yield diagnostic_at(
                source.at(element.line),
                is_note=bool(similar_tags & tags_in_services),
                message=f"{name} is in no service: nothing starts it",
            )


@rule(
    "cman-domain-without-order",
    "Red Hat, Cluster Administration (RHEL 6), failover domains: ordered",
    SHOWN_BY_POWER_LOSS,
)
def check_domain_ordered(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A failover domain has priorities, but is not ordered."""
    source, elements = _elements(config)
    for element in elements:
        priorities = {node.get("priority") for node in element.all("failoverdomainnode")}
        if (
            element.tag == "failoverdomain"
            and len(priorities) > 1
            and booleans.RGMANAGER.is_false(element.get("ordered", "0"))
        ):
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"{element.get('name')} has priorities, but ordered is off: they are ignored, and the service "
                    "starts on any of its nodes"
                ),
            )


@rule(
    "cman-invalid-service-attribute",
    "Red Hat, Cluster Administration (RHEL 6), HA services: recovery, depend",
    SHOWN_BY_KILL,
)
def check_service_attributes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service has an invalid recovery policy or dependency, or is exclusive without a spare node."""
    source, elements = _elements(config)
    services = [service for service in elements if service.tag in ("service", "vm") and not service.get("ref")]
    known = {f"{service.tag}:{service.get('name')}" for service in services}
    for service in services:
        if service.get("recovery") not in _RECOVERY_POLICIES:
            yield diagnostic_at(
                source.at(service.line),
                message=(
                    f"{service.get('name')}: recovery={service.get('recovery')} is not one of "
                    f"{', '.join(_RECOVERY_POLICIES[1:])}: the service is only restarted on the node where it failed"
                ),
            )
        if not booleans.RGMANAGER.is_false(service.get("exclusive", "0")) and len(services) >= len(config.members) > 1:
            yield diagnostic_at(
                source.at(service.line),
                message=f"{service.get('name')} is exclusive, and there are {len(services)} services on "
                f"{len(config.members)} nodes: when a node is lost none is free for it",
            )
        dependency = service.get("depend") if ":" in service.get("depend") else f"service:{service.get('depend')}"
        if dependency == f"{service.tag}:{service.get('name')}":
            yield diagnostic_at(
                source.at(service.line), message=f"{service.get('name')} depends on itself: it waits for its own start"
            )
        elif service.get("depend") and dependency not in known:
            yield diagnostic_at(
                source.at(service.line),
                message=(
                    f"{service.get('name')} depends on {service.get('depend')}, which does not exist (defined: "
                    f"{', '.join(sorted(known))}): it never starts"
                ),
            )


@rule(
    "cman-service-storage-mismatch", "a service's files must be on the storage that moves with it", SHOWN_BY_POWER_LOSS
)
def check_service_storage(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service uses files on another service's disk, or mounts a volume that it does not activate."""
    source, elements = _elements(config)
    for rm in (element for element in elements if element.tag == "rm"):
        shared = shared_resources(rm)
        resources_by_service = {
            service.get("name"): service_resources(service, shared) for service in rm.all("service")
        }
        mounts = {
            name: {resource.get("mountpoint").rstrip("/") for _, resource in resources if resource.tag == "fs"} - {""}
            for name, resources in resources_by_service.items()
        }
        volume_groups = {
            resource.get("vg_name"): resource
            for block in rm.all("resources")
            for resource in block.all("lvm")
            if resource.get("vg_name")
        }
        for name, resources in resources_by_service.items():
            for reference, resource in resources:
                if resource.tag not in ("fs", "netfs", "clusterfs"):
                    for attribute, value in resource.attributes.items():
                        other_service = next(
                            (
                                other
                                for other, folders in mounts.items()
                                if other != name
                                and any(value.startswith(f"{folder}/") for folder in folders - mounts[name])
                            ),
                            None,
                        )
                        if other_service:
                            yield diagnostic_at(
                                source.at(resource.line),
                                source.at(reference.line),
                                message=(
                                    f"{name}: {attribute}={value} is on the disk of {other_service}: the service does "
                                    "not start when the two are on different nodes"
                                ),
                            )
                group, volume = parse_lvm_path(resource.get("device")) if resource.tag == "fs" else ("", "")
                active = [lvm for _, lvm in resources if group and lvm.get("vg_name") == group]
                if active and all(lvm.get("lv_name") not in ("", volume) for lvm in active):
                    yield diagnostic_at(
                        *(source.at(lvm.line) for lvm in active),
                        source.at(resource.line),
                        message=(
                            f"{name} mounts {resource.get('device')}, but activates only the volume "
                            f"{active[0].get('lv_name')}: the mount fails"
                        ),
                    )
                elif group in volume_groups and not active:
                    yield diagnostic_at(
                        source.at(reference.line),
                        source.at(volume_groups[group].line),
                        message=(
                            f"{name} mounts {resource.get('device')}, but has no <lvm "
                            f'ref="{volume_groups[group].get("name")}"/>: nothing activates the volume group for it'
                        ),
                    )


@rule("cman-duplicate-vm-uuid", "fence_vmware_soap(8): uuid, port", SHOWN_BY_POWER_LOSS)
def check_duplicate_uuid(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fence devices of two nodes name the same virtual machine."""
    source, elements = _elements(config)
    seen: dict[str, tuple[str, Element]] = {}
    for node in (element for element in elements if element.tag == "clusternode"):
        for device in (device for device in node.walk() if device.tag == "device" and device.get("uuid")):
            name, first = seen.setdefault(device.get("uuid").lower(), (node.get("name"), device))
            if name != node.get("name") and (not device.get("port") or device.get("port") != first.get("port")):
                yield diagnostic_at(
                    source.at(device.line),
                    source.at(first.line),
                    message=(
                        f"{short_name(node.get('name'))} and {short_name(name)} have the same uuid: fencing one of "
                        "them powers off the other"
                    ),
                )
