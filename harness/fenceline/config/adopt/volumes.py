"""What the file systems of a cluster that was handed over are on here: disks, mirrors and exports in the places of its
own."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.cib_view import Primitive
from fenceline.config.adopt.fate import Fates
from fenceline.config.adopt.mirrors import Mirrors
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.adopt.project_paths import is_guest_path
from fenceline.config.convert.mount_options import nfs_options
from fenceline.config.formats.names import identifier
from fenceline.model.units import format_duration

STORAGE_HOST, NFS_HOST = "storage-host", "nfs-server"
#: The device of an NFS mount.
NFS = re.compile(r"^[\w.-]+:/|^\[?[0-9a-f:]+\]?:/")


class Volumes:
    """``raw`` is the topology's part ``storage``; ``links`` {path in a guest: what it points to}; ``has_locks``: there
    is a lock manager, or a file system that needs one."""

    def __init__(self, config: SourceConfig, fates: Fates) -> None:
        self._original, self._cib, self.fates = config, config.cib, fates
        self.has_locks = any(one.type == "controld" or one.value("fstype").lower() in CLUSTER_FILESYSTEMS
                              for one in self._cib.resources)
        self.mirrors = Mirrors(config, fates)
        self.raw: dict[str, Any] = {"drbd": self.mirrors.raw} if self.mirrors.raw else {}
        self.links: dict[str, str] = {}
        #: {id of a resource: {parameter: what takes its value's place}}; "@device PATH@", "@group PATH@" and
        #: "@volume PATH@" are those of what the topology mounts at PATH
        self.parameters: dict[str, dict[str, str]] = {
            name: {"drbd_resource": own} for name, own in self.mirrors.names.items()}
        #: {path: {file below it: its text}} of what is mounted by all, and can be filled only when it is there
        self.pages: dict[str, dict[str, str]] = {}
        #: {path: the file system there}
        self.mounts: dict[str, dict[str, Any]] = {}
        #: {device: the name of what it is here}
        self._names: dict[str, str] = {}

    def disks(self) -> list[str]:
        """The LUNs with a file system, as members have them."""
        return [f"/dev/fenceline/{lun['name']}" for lun in self.raw.get("iscsi", {}).get("luns", ())
                if lun.get("filesystem", "ext4")]

    def luns(self) -> list[dict[str, Any]]:
        """The disks of the storage host, to which more may be added."""
        return self.raw.setdefault("iscsi", {"target": STORAGE_HOST, "luns": []})["luns"]

    def mount(self, one: Primitive) -> Iterator[dict[str, Any]]:
        """The part of a group that the resource ``one`` of the type Filesystem is, with a disk or an export for it;
        none where it is not watched."""
        device, where, fstype = one.value("device"), one.value("directory"), one.value("fstype").lower()
        again = device in self._names and fstype not in CLUSTER_FILESYSTEMS
        is_plain = is_guest_path(where) and re.fullmatch(r"[A-Za-z0-9/_.-]+", where)
        if not is_plain or where in self.mounts or again:
            self.fates.say(one.location, "left out", f"{one.id}: {where or 'no directory'}: not watched; it is run")
            return
        part = {"kind": "filesystem", "mountpoint": where, "options": one.value("options") or "defaults",
                "monitor_depth": 0, **monitor(one)}
        if NFS.match(device) or fstype.startswith("nfs"):
            name = self._name(device, PurePosixPath(device.rpartition(":")[2] or where).name)
            nfs = self.raw.setdefault("nfs", {"server": NFS_HOST, "exports": []})
            nfs["exports"].append({"name": name})
            self.parameters[one.id] = {"device": f"@device {where}@"}
            if (version := nfs_options(one.value("options"))[1].get("version")) is not None:
                nfs.setdefault("version", version)  # what the server offers; the client's options are in the CIB
                if version == "3" and "nolock" not in one.value("options"):
                    self.parameters[one.id]["options"] = f"{one.value('options')},nolock"
            self.fates.say(one.parameters.get("device", ("", one.location))[1], "stood in",
                           f"{device}: the export {name} of the machine {NFS_HOST}")
            self.mounts[where] = {**part, "export": name}
            yield self.mounts[where]
            return
        if device.startswith("/dev/drbd"):
            mirror = self.mirrors.of(one)
            if mirror is not None:
                if device != (own := f"/dev/drbd{self.mirrors.raw.index(mirror)}"):
                    self.links[device] = own
                if fstype in ("ext3", "ext4", *CLUSTER_FILESYSTEMS):
                    mirror["filesystem"] = fstype
                    if one.clone is not None and fstype in CLUSTER_FILESYSTEMS:
                        mirror["dual_primary"] = True
                else:
                    self._as_ext4(one, device, fstype)
                self.mounts[where] = {**part, "drbd": mirror["name"]}
                yield self.mounts[where]
                return
        if self.has_locks and fstype in CLUSTER_FILESYSTEMS:
            self.mounts[where] = {**part, "lun": self._shared(one, device, where, fstype)}
            yield self.mounts[where]
            return
        name = self._name(device, PurePosixPath(device).name or where)
        lun: dict[str, Any] = {"name": name, "filesystem": fstype if fstype in ("ext3", "ext4") else "ext4"}
        files = dict(_pages(self._original, where, self.fates))
        if files:
            lun["files"] = files
        self.luns().append(lun)
        self.links[device] = f"/dev/fenceline/{name}"
        if fstype not in ("ext3", "ext4"):
            self._as_ext4(one, device, fstype)
        self.mounts[where] = {**part, "lun": name}
        self.fates.say(one.parameters.get("device", ("", one.location))[1], "stood in",
                       f"{device}: a LUN of the machine {STORAGE_HOST} under this name")
        yield self.mounts[where]

    def _as_ext4(self, one: Primitive, device: str, fstype: str) -> None:
        """What is on a disk and can't be had is ext4, in the CIB too."""
        self.parameters[one.id] = {"fstype": "ext4"}
        self.fates.say(one.parameters.get("fstype", ("", one.location))[1], "stood in",
                       f"{fstype or 'what is'} on {device}: ext4 in its place")

    def _shared(self, one: Primitive, device: str, where: str, fstype: str) -> str:
        """A LUN with a cluster file system, on the volume group that all nodes share where the original is on one."""
        volume = next((other for other in self._cib.resources if other.type == "LVM-activate"
                       and other.value("vgname") and other.value("vgname") in device.split("/")), None)
        name = self._name(device, PurePosixPath(device).name)
        lun: dict[str, Any] = {"name": name, "filesystem": fstype, "size": "256M"}
        if volume is not None:
            lun["clustered_lvm"] = True
            self.parameters[volume.id] = {"vgname": f"@group {where}@", "lvname": f"@volume {where}@"}
            self.fates.say(volume.location, "stood in", f"the volume group {volume.value('vgname')} has another name, "
                                                     f"on the LUN {name} of {STORAGE_HOST}")
        self.parameters[one.id] = {"device": f"@device {where}@"}
        self.luns().append(lun)
        self.pages[where] = dict(_pages(self._original, where, self.fates))
        self.fates.say(one.parameters.get("device", ("", one.location))[1], "stood in",
                       f"{device}: {fstype} on the LUN {name}")
        return name

    def _name(self, device: str, wanted: str) -> str:
        if device not in self._names:
            name = identifier(wanted, "disk")
            while name in self._names.values():
                name = f"{name[:27]}-{len(self._names)}"
            self._names[device] = name
        return self._names[device]


def monitor(one: Primitive) -> dict[str, str]:
    """How often a part is looked at, as a topology says it."""
    told = [op.interval for op in one.ops("monitor") if op.interval > 0]
    return {"monitor": format_duration(min(told) if told else 0.0)}


def _pages(config: SourceConfig, mountpoint: str, fates: Fates) -> Iterator[tuple[str, str]]:
    """Files that a daemon's own configuration wants to find below ``mountpoint``: a page at its root, the folders of
    its logs."""
    for own in config.service_files:
        for match in re.finditer(r"^[ \t]*(\w+)\s+[\"']?(/[\w./-]+)", own.source.text, re.MULTILINE):
            word, path = match.groups()
            inside = PurePosixPath(path)
            if not inside.is_relative_to(mountpoint) or str(inside) == mountpoint:
                continue
            relative = inside.relative_to(mountpoint)
            if not is_guest_path(str(inside)) or str(relative)[0] in ".-":
                fates.say(own.source.at(own.source.line_of(match.start())), "left out",
                          f"{path}: no page is put there: use a plain path without '..'")
                continue
            if word.lower() in ("documentroot", "root"):
                yield f"{relative}/index.html", "adopted\n"
            elif relative.suffix and str(relative.parent) != ".":
                yield f"{relative.parent}/keep", ""
