"""Rule for misspelled file system types and iSCSI names."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.mounts import mounted_devices
from fenceline.config.source.source_config import SourceConfig

#: File system types that mount(8) and the Filesystem agent accept.
_FILESYSTEM_TYPES = (
    "ext2",
    "ext3",
    "ext4",
    "xfs",
    "btrfs",
    "gfs",
    "gfs2",
    "ocfs2",
    "nfs",
    "nfs4",
    "cifs",
    "smb3",
    "glusterfs",
    "ceph",
    "reiserfs",
    "jfs",
    "zfs",
    "vfat",
    "tmpfs",
    "f2fs",
    "lustre",
    "smbfs",
    "iso9660",
    "udf",
    "bind",
    "none",
    "auto",
)
#: File systems on block devices, both local and clustered.
_DISK_FILESYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "gfs2", "ocfs2", "reiserfs", "jfs")


@rule(
    "invalid-fstype-or-iscsi-target",
    "ocf_heartbeat_Filesystem(7): fstype; ocf_heartbeat_iscsi(7): target, portal",
    SHOWN_BY_POWER_LOSS,
)
def check_fstype_and_iscsi_target(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system type, iSCSI name or iSCSI port is misspelled, or the type does not fit the device."""
    mounted = list(mounted_devices(config))
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        # The resource's name takes the place of its device, so only the spelling of the type is checked.
        mounted += [
            (element.get("name"), element.get("fstype"), source.at(element.line))
            for element in root.walk()
            if element.tag in ("fs", "clusterfs", "netfs")
        ]
    for device, fstype, location in mounted:
        intended = intended_name(fstype, _FILESYSTEM_TYPES) if fstype and fstype not in _FILESYSTEM_TYPES else ""
        if intended:
            yield diagnostic_at(
                location,
                message=(
                    f"{device}: there is no file system type {fstype} (did you mean {intended}?): it cannot be mounted"
                ),
            )
        if fstype in _DISK_FILESYSTEMS and re.match(r"(?!/dev)([\w.-]+:|/)/", device):
            yield diagnostic_at(
                location,
                message=f"{device} is a network share, but {fstype} needs a block device: it cannot be mounted",
            )
        elif device.startswith("/dev/") and fstype in ("nfs", "nfs4", "cifs"):
            yield diagnostic_at(
                location,
                message=f"{device} is a block device, but {fstype} is a network file system: it cannot be mounted",
            )
    for resource in config.cib.resources if config.cib else ():
        target = resource.value("target") or resource.value("iqn")
        if resource.type in ("iscsi", "iSCSITarget") and re.match(r"(?!iqn)\w{2,4}\.\d{4}-\d\d\.", target):
            yield diagnostic_at(
                resource.location_of("target" if "target" in resource.parameters else "iqn"),
                message=(
                    f"{resource.id}: {target} is not a valid iSCSI name (iqn.YYYY-MM.domain:name): no target answers "
                    "to it"
                ),
            )
        port = resource.value("portal").rpartition(":")[2]
        if resource.type == "iscsi" and port != "3260" and sorted(port) == sorted("3260"):
            yield diagnostic_at(
                resource.location_of("portal"),
                message=f"{resource.id}: the port is {port}, but iSCSI uses 3260: nothing answers there",
            )
