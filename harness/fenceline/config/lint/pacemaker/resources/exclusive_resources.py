"""Rules for resources that must be active only once: file systems, addresses and systemd units."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS
from fenceline.config.source.source_config import CibConfig

#: File systems that only one node may mount at a time.
_LOCAL_FILESYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "reiserfs", "jfs", "f2fs")
#: Distributed storage that keeps its replicas on the nodes' local disks.
_LOCAL_DISK_AGENTS = ("glusterd", "glusterfs-server", "glusterfsd", "minio", "ceph-osd")


def _is_exclusive_mount(resource: Primitive) -> bool:
    """Return whether ``resource`` mounts all of a non-cluster file system for writing."""
    options = resource.value("options")
    is_shareable = {"ro", "bind"} & set(options.split(",")) or "subvol" in options
    return resource.type == "Filesystem" and resource.value("fstype").lower() in _LOCAL_FILESYSTEMS and not is_shareable


def _runs_everywhere(cib: Cib, clone: Element) -> bool:
    """Return whether ``clone`` has several instances, all in the same role."""
    return cib.meta_of(clone).get("clone-max", ("", ""))[0] != "1" and not cib.is_promotable(clone.get("id"))


def _may_run_apart(cib: Cib, first: Primitive, second: Primitive) -> bool:
    """Return whether two resources may run on different nodes at the same time."""
    if first.top_level_id == second.top_level_id:
        return first.clone is not None
    return not any(
        {first.top_level_id, second.top_level_id} == set(pair)
        for colocation in cib.constraints("rsc_colocation")
        if score_or_zero(colocation.get("score", "INFINITY")) >= INFINITY
        for pair in cib.dependencies(colocation)
    )


@cib_rule(
    "disk-mounted-twice",
    "mount(8); Red Hat, Configuring GFS2: a local file system is mounted by one node",
    SHOWN_BY_REJOIN,
)
def check_double_mount(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system that is not cluster-aware can be mounted twice at the same time."""
    cib = config.cib
    mounts = [resource for resource in cib.resources if _is_exclusive_mount(resource)]
    uses_local_disks = any(resource.type in _LOCAL_DISK_AGENTS for resource in cib.resources)
    for resource in mounts:
        if resource.clone is not None and _runs_everywhere(cib, resource.clone) and not uses_local_disks:
            yield diagnostic_at(
                resource.location,
                cib.at(resource.clone),
                resource.location_of("fstype"),
                message=(
                    f"{resource.id}: all nodes mount {resource.value('fstype')} on {resource.value('device')} at "
                    "once: it is not a cluster file system and will be corrupted"
                ),
            )
    for resource in cib.resources:
        uses_lvmlockd = resource.type == "LVM-activate" and resource.value("vg_access_mode") == "lvmlockd"
        if uses_lvmlockd and resource.clone is not None and resource.value("activation_mode", "exclusive") != "shared":
            yield diagnostic_at(
                resource.parameters.get("activation_mode", resource.parameters["vg_access_mode"])[1],
                cib.at(resource.clone),
                message=(
                    f"{resource.id} is cloned, but activates the volume group exclusively (activation_mode): the "
                    "second node cannot activate it"
                ),
            )
    for index, resource in enumerate(mounts):
        for other in mounts[:index]:
            if (
                resource.value("device") != other.value("device")
                or not resource.value("device")
                or not (resource.clone is other.clone is None)
            ):
                continue
            if resource.top_level_id == other.top_level_id and resource.value("directory") != other.value("directory"):
                yield diagnostic_at(
                    resource.location_of("device"),
                    other.location_of("device"),
                    message=(
                        f"{resource.id} and {other.id} both mount {resource.value('device')}: "
                        f"{resource.value('directory')} and {other.value('directory')} show the same files, and the "
                        "data meant for one of them is missing"
                    ),
                )
            elif _may_run_apart(cib, resource, other):
                yield diagnostic_at(
                    resource.location_of("device"),
                    other.location_of("device"),
                    message=(
                        f"{resource.id} and {other.id} both mount {resource.value('device')} and may run on "
                        "different nodes: the file system will be corrupted"
                    ),
                )


@cib_rule("duplicate-vip", "ocf_heartbeat_IPaddr2(7): ip", SHOWN_BY_POWER_LOSS)
def check_duplicate_address(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A VIP is also a node's fixed address, belongs to two resources, or is cloned to all nodes."""
    seen: dict[str, Primitive] = {}
    nodes_by_address = {
        address: node
        for node in config.corosync_nodes
        for address in (directive.value for directive in node.body or () if directive.name.startswith("ring"))
    }
    for resource in config.cib.resources:
        if config.corosync and resource.type in ADDRESS_AGENTS and resource.value("ip") in nodes_by_address:
            yield diagnostic_at(
                resource.location_of("ip"),
                config.corosync.at(nodes_by_address[resource.value("ip")]),
                message=(
                    f"{resource.id}: {resource.value('ip')} is the fixed address of a node: two nodes have it when "
                    "the service runs elsewhere"
                ),
            )
        is_on_network = resource.type == "IPaddr2" and not resource.value("nic").startswith("lo")
        if (
            is_on_network
            and resource.clone is not None
            and _runs_everywhere(config.cib, resource.clone)
            and not is_true(config.cib.meta_of(resource.clone), "globally-unique", False)
        ):
            yield diagnostic_at(
                config.cib.at(resource.clone),
                message=(
                    f"{resource.id} is in a clone that is not globally unique: all nodes have the address "
                    f"{resource.value('ip')} at once"
                ),
            )
        address = resource.value("ip").split("/")[0]
        is_vip = resource.type in ADDRESS_AGENTS and resource.clone is None and resource.value("nic") != "lo"
        if is_vip and address:
            if address in seen and _may_run_apart(config.cib, resource, seen[address]):
                yield diagnostic_at(
                    resource.location_of("ip"),
                    seen[address].location_of("ip"),
                    message=(
                        f"{resource.id} and {seen[address].id} both have the address {address}: two nodes may answer "
                        "for it"
                    ),
                )
            elif address in seen and resource.top_level_id == seen[address].top_level_id:
                yield diagnostic_at(
                    resource.location_of("ip"),
                    seen[address].location_of("ip"),
                    message=(
                        f"{resource.id} and {seen[address].id} both have the address {address}: the address meant "
                        "for one of them is missing"
                    ),
                )
            seen.setdefault(address, resource)
