"""Rules that compare lvm.conf, mdadm.conf and mkfs commands with what the cluster's storage agents need."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig, nodes_of

#: (pattern of a line in lvm.conf, the vg_access_mode that it breaks, consequence)
_HARMFUL_LVM_SETTINGS = (
    (r'system_id_source\s*=\s*"?none', "system_id", "no node has a system ID, so no node can own the volume group"),
    (r"use_lvmlockd\s*=\s*0", "lvmlockd", "LVM does not use lvmlockd and refuses the shared volume group"),
    (
        r'extra_system_ids\s*=\s*\[\s*"',
        "system_id",
        "this node may take volume groups that another node owns, so two nodes can activate one at once",
    ),
)
#: Matches ``filter = [ "r|.*|" ]``, with any delimiter.
_REJECT_ALL_FILTER = r'(global_)?filter\s*=\s*\[\s*"r(.)\.\*\2"\s*,?\s*\]'


@rule("lvm-settings", "lvm.conf(5): system_id_source, use_lvmlockd; ocf_heartbeat_LVM-activate(7)", SHOWN_BY_POWER_LOSS)
def check_lvm_conf(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """lvm.conf disables the locking or ownership method that the cluster's volume groups use."""
    modes = {resource.value("vg_access_mode") for resource in config.cib.resources} if config.cib else set()
    harmful = [(pattern, mode, consequence) for pattern, mode, consequence in _HARMFUL_LVM_SETTINGS if mode in modes]
    harmful += [
        (_REJECT_ALL_FILTER, mode, "LVM rejects every disk and does not find the volume group")
        for mode in sorted(modes - {""})[:1]
    ]
    for source, number, line in numbered_lines(config.service_files):
        for pattern, mode, consequence in harmful:
            if re.match(rf"\s*(?:global/)?{pattern}", line):
                yield diagnostic_at(
                    source.at(number), message=f"{line.strip()}, but vg_access_mode is {mode}: {consequence}"
                )


@cib_rule(
    "volume-group-at-boot",
    "lvm.conf(5): auto_activation_volume_list, volume_list; Red Hat, Configuring HA LVM",
    SHOWN_BY_REJOIN,
)
def check_activation_at_boot(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Every node activates a cluster-managed volume group at boot, or no node may activate it."""
    managed = [resource for resource in config.cib.resources if resource.type in ("LVM", "LVM-activate")]
    groups = {resource.value("vgname") or resource.value("volgrpname") for resource in managed} - {""}
    # rgmanager uses tags unless clvmd does the locking.
    by_tags = config.cluster_conf is not None and not any(
        re.match(r"\s*(?:global/)?locking_type\s*=\s*3", line) for _, _, line in numbered_lines(config.service_files)
    )
    # Tags protect a volume group only if volume_list limits what a node activates.
    tagged = {
        resource.value("vgname") or resource.value("volgrpname")
        for resource in managed
        if resource.value("vg_access_mode") == "tagging" or is_true(resource.parameters, "exclusive", False) or by_tags
    } - {""}
    for file in config.service_files if tagged else ():
        section = re.search(r"^\s*activation\s*\{", file.source.text, re.MULTILINE)
        if section and not re.search(r"^\s*volume_list\s*=", file.source.text, re.MULTILINE):
            yield diagnostic_at(
                file.source.at(file.source.line_of(section.end() - 1)),
                message=(
                    f"volume_list is not set: every booting node activates {' '.join(sorted(tagged))} regardless of "
                    "its tag, so it is active on two nodes at once"
                ),
            )
    for source, number, line in numbered_lines(config.service_files if groups else ()):
        match = re.match(r"\s*(?:activation/)?(auto_activation_volume_list|volume_list)\s*=\s*\[([^]]*)\]", line)
        if not match:
            continue
        listed = set(re.findall(r'"([^"/]+)', match[2]))
        is_volume_list = match[1] == "volume_list"
        allows_by_tag = any(name.startswith("@") for name in listed) or any(
            "tagging" in resource.value("vg_access_mode") for resource in config.cib.resources
        )
        if not is_volume_list and groups & listed:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(sorted(groups & listed))} is managed by the cluster, but every booting node "
                    "activates it: it is active on two nodes at once"
                ),
            )
        elif is_volume_list and tagged & listed:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(sorted(tagged & listed))} is in volume_list: every booting node activates it "
                    "regardless of its tag, so it is active on two nodes at once"
                ),
            )
        elif is_volume_list and groups - listed and not allows_by_tag:
            yield diagnostic_at(
                source.at(number),
                message=f"{' '.join(sorted(groups - listed))} is not in volume_list: no node can activate it",
            )


@rule(
    "lvm-local-locking-on-shared-vg", "Red Hat, LVM Administration (RHEL 6), clvmd: locking_type", SHOWN_BY_POWER_LOSS
)
def check_lvm_locking_type(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """All nodes use a shared volume group, but LVM uses local locking instead of clvmd."""
    if config.cluster_conf is None:
        return
    _, root = config.cluster_conf
    shared = next(
        (
            element
            for element in root.walk()
            if element.tag == "clusterfs"
            and re.match(r"/dev/(?!mapper/mpath|sd|disk|emcpower)[\w-]+/", element.get("device"))
        ),
        None,
    )
    if shared is None:
        return
    for lvm_conf, number, line in numbered_lines(config.service_files):
        if re.match(r"\s*(?:global/)?locking_type\s*=\s*1\b", line):
            yield diagnostic_at(
                lvm_conf.at(number),
                message=(
                    f"locking_type is 1, but all nodes use {shared.get('device')}: LVM does not lock through clvmd "
                    "(locking_type 3), so two nodes can change the volume group at once"
                ),
            )


@rule("raid-assembled-at-boot", "mdadm.conf(5): ARRAY, AUTO; ocf_heartbeat_mdraid(7): mdadm_conf", SHOWN_BY_REJOIN)
def check_raid_assembly_at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Every node assembles a cluster-managed RAID array at boot."""
    arrays = {
        resource.value("md_dev") or resource.value("raiddev"): resource
        for resource in (config.cib.resources if config.cib else ())
        if resource.type in ("mdraid", "Raid1")
    }
    for source, number, line in numbered_lines(
        file for file in config.service_files if (file.path_on_node or file.name).endswith("mdadm.conf")
    ):
        match = re.match(r"\s*ARRAY\s+(/dev/\S+)", line)
        if match and match[1] in arrays:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{match[1]} is managed by the cluster ({arrays[match[1]].id}), but every booting node assembles "
                    "it: two nodes write to its disks"
                ),
            )


@rule(
    "cluster-filesystem-mkfs-mismatch",
    "mkfs.gfs2(8): -t CLUSTER:NAME, -j JOURNALS; mkfs.ocfs2(8): --cluster-name, -N SLOTS",
    SHOWN_BY_POWER_LOSS,
)
def check_cluster_filesystem_creation(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A GFS2 or OCFS2 file system is created for another cluster name, or with fewer journals than nodes."""
    cluster_name = config.corosync.last("totem", "cluster_name") if config.corosync else None
    for source, number, line in numbered_lines(config.files):
        command = re.search(r"\b(?:mkfs\.|mkfs\s+-t\s+)(?:gfs2|ocfs2)\b(.*)", line.partition("#")[0])
        lock_table = re.search(r"-t\s*[\"']?([\w.-]+):|--cluster-name[=\s]([\w.-]+)", command[1]) if command else None
        journals = re.search(r"(?:-j|-N|--node-slots[=\s])\s*(\d+)", command[1]) if command else None
        is_gfs = command is not None and "gfs2" in command[0]
        if lock_table and cluster_name and cluster_name.value not in lock_table.groups():
            yield diagnostic_at(
                source.at(number),
                cluster_name.location,
                message=(
                    f"the file system is created for the cluster {lock_table[1] or lock_table[2]}, but this cluster "
                    f"is {cluster_name.value}: it cannot be mounted"
                ),
            )
        node_count = len(nodes_of(config.corosync)) if config.corosync else len(config.members)
        # mkfs.gfs2 creates one journal by default. OCFS2's default of 4 to 8 slots is taken to be enough.
        default_journals = 1 if is_gfs else node_count
        if command and node_count > (int(journals[1]) if journals else default_journals):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{journals[1] if journals else 1} journals for {node_count} nodes: the last node cannot mount "
                    "the file system"
                ),
            )
