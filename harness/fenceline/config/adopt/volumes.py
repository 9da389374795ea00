"""Storage for the file systems of an adopted CIB: the LUNs, DRBD resources and NFS exports that replace its devices.

A "group entry" is one item of a service's ``group`` (its list of resources) in the topology.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.drbd_files import DrbdFiles
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.software.lvm import VolumeGroup, volume_groups
from fenceline.config.convert.members import Members
from fenceline.config.convert.mount_options import ext4_options, is_bind, nfs_options
from fenceline.config.describe.resources import filesystem_entry, has_locks, is_nfs_mount
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.names import identifier
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.guest_paths import is_guest_path, is_mountpoint
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.topology import Filesystem, Topology
from fenceline.storage.mounting import mount_of

STORAGE_HOST, NFS_HOST = "storage-host", "nfs-server"
#: The size of a file system that may hold a database.
_VOLUME_MIB = 256

#: The names that the kernel gives to the guests' own disks and LUNs. A link there would hide that disk.
_KERNEL_NAME = re.compile(r"/dev/((sd|vd|ubd)[a-z]|dm-\d+)")


class Volumes:
    """Builds the topology's ``storage``.

    Attributes:
        raw: The section, as YAML will have it.
        links: The symbolic links to create in each guest: {path: target}.
        groups: The volume groups that run for real, by name.
    """

    def __init__(
        self, config: SourceConfig, members: Members, dispositions: Dispositions, forced_stubs: frozenset[str]
    ) -> None:
        self._config, self._cib, self.dispositions = config, config.require_cib, dispositions
        self._has_locks = has_locks(self._cib)
        self.drbd = DrbdFiles(config, members, dispositions)
        self.raw: dict[str, Any] = {"drbd": self.drbd.raw} if self.drbd.raw else {}
        self.links: dict[str, str] = {}
        #: {resource id: {parameter: new value}}. "@device PATH@", "@group PATH@" and "@volume PATH@" stand for the
        #: device, volume group and logical volume that the topology mounts at PATH.
        self.parameters: dict[str, dict[str, str]] = {
            name: {"drbd_resource": drbd_name} for name, drbd_name in self.drbd.names.items()
        }
        #: {mount point: {relative path: text}}: the files, such as index pages, to create on each cluster file system
        #: once it is mounted.
        self.pages: dict[str, dict[str, str]] = {}
        #: The group entry of each file system, by mount point.
        self.mounts: dict[str, dict[str, Any]] = {}
        #: The name of the LUN or export that replaces each device.
        self._names: dict[str, str] = {}
        #: The ids of the Filesystem resources whose mount point has no such entry.
        self._unobserved: set[str] = set()
        self.groups = volume_groups(self._cib, forced_stubs)
        for group in self.groups.values():
            self._add_physical_volume(group)

    def _add_physical_volume(self, group: VolumeGroup) -> None:
        """Put ``group`` on the DRBD resource that it is colocated with, or else on a new LUN."""
        size = f"{_VOLUME_MIB * len(group.volumes)}M"
        mounted = [
            self.drbd.resource_under(other, other.value("device"))
            for other in self._cib.resources
            if _is_on_drbd(other)
        ]
        if (mirror := self.drbd.colocated_with(group.resources[0])) is not None and mirror not in mounted:
            mirror["size"] = size
            group.disk, group.device = {"drbd": mirror["name"]}, self.drbd.device(mirror)
        else:
            name = self._volume_name(group.name, group.name)
            self.luns().append({"name": name, "size": size})
            group.disk, group.device = {"lun": name}, f"/dev/fenceline/{name}"
        self.dispositions.record(
            group.resources[0].location,
            "kept",
            f"the volume group {group.name} is created on {group.device}, with {' and '.join(group.volumes)}",
        )

    def enlarge(self, entry: dict[str, Any]) -> None:
        """Make the disk of the file system ``entry`` large enough for a database."""
        disks = (
            *self.raw.get("iscsi", {}).get("luns", ()),
            *self.drbd.raw,
            *self.raw.get("nfs", {}).get("exports", ()),
        )
        for disk in disks:
            if disk["name"] in (entry.get("lun"), entry.get("drbd"), entry.get("export")):
                disk.setdefault("size", f"{_VOLUME_MIB}M")

    def disks(self) -> list[str]:
        """Return the device paths, on a member, of the LUNs that have a file system."""
        return [
            f"/dev/fenceline/{lun['name']}"
            for lun in self.raw.get("iscsi", {}).get("luns", ())
            if lun.get("filesystem", "ext4")
        ]

    def luns(self) -> list[dict[str, Any]]:
        """Return the storage host's list of LUNs. The caller may append to it."""
        return self.raw.setdefault("iscsi", {"target": STORAGE_HOST, "luns": []})["luns"]

    def mount(self, resource: Primitive) -> Iterator[dict[str, Any]]:
        """Yield the group entry for a Filesystem resource, and create its disk or export.

        Yield nothing if the mount point is unusable, or if it or the device (except for a cluster file system) is
        already in use. The resource then still runs, but Fenceline does not watch its mounts.
        """
        device, mountpoint, fstype = (
            resource.value("device"),
            resource.value("directory"),
            resource.value("fstype").lower(),
        )
        is_mounted_twice = device in self._names and fstype not in CLUSTER_FILESYSTEMS
        mountpoint = mountpoint.rstrip("/")
        entry = filesystem_entry(resource)
        if entry is None or mountpoint in self.mounts or is_mounted_twice:
            if mountpoint not in self.mounts:
                self._unobserved.add(resource.id)
            self.dispositions.record(
                resource.location,
                "left out",
                f"{resource.id}: {mountpoint or 'no directory'}: runs, but is not observed",
            )
            return
        if is_nfs_mount(resource):
            self.mounts[mountpoint] = {**entry, "export": self._export(resource, device, mountpoint)}
            yield self.mounts[mountpoint]
            return
        group_name, volume = parse_lvm_path(device)
        if (group := self.groups.get(group_name)) is not None:
            group.volumes[volume] = file_commands(
                "$ROOT", dict(_expected_files(self._config, mountpoint, self.dispositions))
            )
            if fstype != "ext4":
                self._use_ext4(resource, device, fstype)
            self.mounts[mountpoint] = entry | group.disk
            yield self.mounts[mountpoint]
            return
        if device.startswith("/dev/drbd"):
            drbd_resource = self._drbd_device(resource, device)
            if drbd_resource is not None:
                if not self.drbd.format(drbd_resource, resource):
                    self._use_ext4(resource, device, fstype)
                self.mounts[mountpoint] = {**entry, "drbd": drbd_resource["name"]}
                yield self.mounts[mountpoint]
                return
        if self._has_locks and fstype in CLUSTER_FILESYSTEMS:
            self.mounts[mountpoint] = {**entry, "lun": self._shared_lun(resource, device, mountpoint, fstype)}
            yield self.mounts[mountpoint]
            return
        name = self._volume_name(device, PurePosixPath(device).name or mountpoint)
        lun: dict[str, Any] = {"name": name, "filesystem": fstype if fstype in ("ext3", "ext4") else "ext4"}
        files = dict(_expected_files(self._config, mountpoint, self.dispositions))
        if files:
            lun["files"] = files
        self.luns().append(lun)
        if fstype not in ("ext3", "ext4"):
            self._use_ext4(resource, device, fstype)
        if device.startswith("/dev/"):
            self.links[device] = f"/dev/fenceline/{name}"
        else:  # a label, a UUID, or the share of a file server
            self.parameters.setdefault(resource.id, {})["device"] = f"/dev/fenceline/{name}"
        self.mounts[mountpoint] = {**entry, "lun": name}
        self.dispositions.record(
            resource.parameters.get("device", ("", resource.location))[1],
            "stood in",
            f"{device}: replaced by a LUN on the machine {STORAGE_HOST}",
        )
        yield self.mounts[mountpoint]

    def _drbd_device(self, user: Primitive, device: str) -> dict[str, Any] | None:
        """Return the DRBD resource of ``device``, and create that path unless the input's DRBD files lack it."""
        mirror = self.drbd.resource_under(user, device)
        if mirror is not None and not self.drbd.is_undefined(device):
            self.links[device] = self.drbd.device(mirror)
        return mirror

    def back(self, lun: Primitive) -> None:
        """Provide the disk that the iSCSILogicalUnit ``lun`` exports."""
        path = lun.value("path")
        if path.startswith("/dev/drbd") and self._drbd_device(lun, path):
            return
        mirror = self.drbd.colocated_with(lun)
        is_mounted = mirror is not None and any(entry.get("drbd") == mirror["name"] for entry in self.mounts.values())
        if mirror is not None and not is_mounted and self.drbd.device(mirror) not in self.links.values():
            device = self.drbd.device(mirror)
        else:
            self.luns().append({"name": (name := self._volume_name(path, PurePosixPath(path).name))})
            device = f"/dev/fenceline/{name}"
        self.parameters[lun.id] = {"path": device}
        self.links[device] = device  # marks it as taken
        self.dispositions.record(lun.location_of("path"), "stood in", f"{path}: replaced by {device}")

    def install(self, installation: Installation) -> None:
        """Add the commands that create the links, the mount points and the pages on cluster file systems."""
        for resource in (resource for resource in self._cib.resources if resource.type == "Filesystem"):
            if is_bind(resource.value("fstype"), resource.value("options")) and is_guest_path(resource.value("device")):
                installation.run_before_start(resource, f"mkdir -p {resource.value('device')}")
            directory = resource.value("directory")
            if is_guest_path(directory) or is_mountpoint(directory):
                installation.run(f"mkdir -p {shlex.quote(directory)}")
            if resource.id in self._unobserved:
                installation.not_tested.append(f"where the file system {resource.id} is mounted")
        if any(
            path.startswith("/dev/drbd") and not target.startswith("/dev/drbd") for path, target in self.links.items()
        ):
            installation.not_tested.append("DRBD, which a shared disk replaces")
        for path, target in self.links.items():
            if path != target and path.startswith("/") and not _KERNEL_NAME.fullmatch(path):
                folder = shlex.quote(path.rpartition("/")[0] or "/")
                installation.run(f"mkdir -p {folder}; ln -sfn {target} {shlex.quote(path)}")
        for mountpoint, files in self.pages.items():
            if commands := "; ".join(file_commands(shlex.quote(mountpoint), files)):
                escaped = mountpoint.replace(" ", r"\\040")
                wait = f"until grep -q ' {escaped} ' /proc/mounts; do sleep 1; done"
                installation.run(f"({wait}; {commands}) </dev/null >/dev/null 2>&1 &")

    def parameters_of(self, resource: Primitive, topology: Topology) -> dict[str, str]:
        """Return the entry of ``parameters`` for ``resource``, with the devices of ``topology`` filled in."""

        def filled(match: re.Match[str]) -> str:
            device = mount_of(topology, Filesystem.model_validate(self.mounts[match[2]])).device
            return device if match[1] == "device" else device.split("/")[-2 if match[1] == "group" else -1]

        values = dict(self.parameters.get(resource.id, {}))
        device = resource.value("device")
        if resource.type == "Filesystem" and _KERNEL_NAME.fullmatch(device) and device in self.links:
            values.setdefault("device", self.links[device])
        return {name: re.sub(r"^@(device|group|volume) (.+)@$", filled, text) for name, text in values.items()}

    def _export(self, resource: Primitive, device: str, mountpoint: str) -> str:
        """Add an export in place of the NFS share ``device``, and return its name."""
        name = self._volume_name(device, PurePosixPath(device.rpartition(":")[2] or mountpoint).name)
        nfs = self.raw.setdefault("nfs", {"server": NFS_HOST, "exports": []})
        nfs["exports"].append({"name": name})
        self.parameters[resource.id] = {"device": f"@device {mountpoint}@"}
        # The test cluster's server requires a reserved source port.
        options = [option for option in resource.value("options").split(",") if option not in ("", "noresvport")]
        if (version := nfs_options(resource.value("options"))[1].get("version")) is not None:
            # The version that the server offers. The client's options are in the CIB.
            nfs.setdefault("version", version)
            options += ["nolock"] if version == "3" and "nolock" not in options else []
        self.parameters[resource.id]["options"] = ",".join(options)
        self.dispositions.record(
            resource.parameters.get("device", ("", resource.location))[1],
            "stood in",
            f"{device}: replaced by the export {name} on the machine {NFS_HOST}",
        )
        return name

    def _use_ext4(self, resource: Primitive, device: str, fstype: str) -> None:
        """Replace an unsupported file system type with ext4, in the CIB too."""
        self.parameters[resource.id] = {"fstype": "ext4", "options": ext4_options(fstype, resource.value("options"))[0]}
        self.dispositions.record(
            resource.parameters.get("fstype", ("", resource.location))[1],
            "stood in",
            f"{fstype or 'the file system'} on {device}: replaced by ext4",
        )

    def _shared_lun(self, resource: Primitive, device: str, mountpoint: str, fstype: str) -> str:
        """Add a LUN with a cluster file system, on a shared volume group if the source uses one. Return its name."""
        volume = next(
            (
                other
                for other in self._cib.resources
                if other.type == "LVM-activate" and other.value("vgname") and other.value("vgname") in device.split("/")
            ),
            None,
        )
        name = self._volume_name(device, PurePosixPath(device).name)
        lun: dict[str, Any] = {"name": name, "filesystem": fstype, "size": "256M"}
        if volume is not None:
            lun["clustered_lvm"] = True
            self.parameters[volume.id] = {"vgname": f"@group {mountpoint}@", "lvname": f"@volume {mountpoint}@"}
            self.dispositions.record(
                volume.location,
                "stood in",
                f"the volume group {volume.value('vgname')} is renamed, and is on the LUN {name} of {STORAGE_HOST}",
            )
        self.parameters[resource.id] = {"device": f"@device {mountpoint}@"}
        self.luns().append(lun)
        self.pages[mountpoint] = dict(_expected_files(self._config, mountpoint, self.dispositions))
        self.dispositions.record(
            resource.parameters.get("device", ("", resource.location))[1],
            "stood in",
            f"{device}: {fstype} on the LUN {name}",
        )
        return name

    def _volume_name(self, device: str, wanted: str) -> str:
        if device not in self._names:
            name = identifier(wanted, "disk")
            while name in self._names.values():
                name = f"{name[:27]}-{len(self._names)}"
            self._names[device] = name
        return self._names[device]


def _is_on_drbd(resource: Primitive) -> bool:
    return resource.type == "Filesystem" and resource.value("device").startswith("/dev/drbd")


def file_commands(folder: str, files: dict[str, str]) -> list[str]:
    """Return shell commands that create ``files``, {relative path: text}. The shell expands ``folder``."""
    return [
        f"mkdir -p {folder}/{shlex.quote(str(PurePosixPath(name).parent))}; "
        f"printf %s {shlex.quote(text)} >{folder}/{shlex.quote(name)}"
        for name, text in files.items()
    ]


def _expected_files(config: SourceConfig, mountpoint: str, dispositions: Dispositions) -> Iterator[tuple[str, str]]:
    """Yield (relative path, text) of the files that applications expect below ``mountpoint``.

    These are an index page in each document root, and a placeholder in each log folder.
    """
    for file in config.service_files:
        for match in re.finditer(r"^[ \t]*(\w+)\s+[\"']?(/[\w./-]+)", file.source.text, re.MULTILINE):
            directive, path = match.groups()
            full_path = PurePosixPath(path)
            if not full_path.is_relative_to(mountpoint) or str(full_path) == mountpoint:
                continue
            relative = full_path.relative_to(mountpoint)
            if not is_guest_path(str(full_path)) or str(relative)[0] in ".-":
                dispositions.record(
                    file.source.at(file.source.line_of(match.start())),
                    "left out",
                    f"{path}: no page is created there: use a plain path without '..'",
                )
                continue
            if directive.lower() in ("documentroot", "root"):
                yield f"{relative}/index.html", "adopted\n"
            elif relative.suffix and str(relative.parent) != ".":
                yield f"{relative.parent}/keep", ""
