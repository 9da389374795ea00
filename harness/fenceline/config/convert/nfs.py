"""An NFS server as a service: a topology has its threads, its export and its address in one group, whatever of it the
original leaves to the nodes' own start."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

Group = list[dict[str, Any]]
#: Takes a place and what is said about it.
Note = Callable[[str, str], None]


def export(note: Note, directory: str, fsid: str, options: str, place: str, group: Group) -> dict[str, Any] | None:
    """The export of the group's file system; None, with a note, where there is none that it could be of."""
    disks = [part for part in group if part["kind"] == "filesystem"]
    disk = next((one for one in disks if f"{directory}/".startswith(f"{one['mountpoint']}/")), next(iter(disks), None))
    if any(part["kind"] == "export" for part in group):
        note(place, f"{directory}: a service has one export, and has it already; left out")
        return None
    if disk is None or "export" in disk:
        note(place, f"{directory}: not expressed: an export needs a file system on a disk that starts before it")
        return None
    if disk is not disks[0]:
        note(place, f"{disk['mountpoint']} is mounted before {disks[0]['mountpoint']} here: the first file system is "
                    "that which is exported")
        group.insert(group.index(disks[0]), group.pop(group.index(disk)))
    if directory.rstrip("/") != disk["mountpoint"]:
        note(place, f"{directory}: the whole of {disk['mountpoint']} is exported")
    words = [word for word in re.split(r"[,\s]+", options) if word]
    for word in words:
        if word not in ("rw", "sync", "async", "no_root_squash"):
            note(place, f"export option {word}: not expressed")
    number = int(fsid) if re.fullmatch(r"[1-9]\d{0,8}", fsid) else 1
    if fsid not in ("", str(number)):
        note(place, f"fsid {fsid}: {number} in its place")
    return {"kind": "export", "fsid": number, **({"sync": False} if "async" in words else {})}


def completed(note: Note, config: str, place: str, group: Group, stack: str) -> Group:
    """``group`` with all that an NFS server is, or without it where it has no address, or no disk, or the ``stack`` has
    none."""
    kinds = [part.get("name", part["kind"]) for part in group]
    if not {"nfs-server", "export"} & set(kinds):
        return group
    disk = next((part for part in group if part["kind"] == "filesystem" and "export" not in part), None)
    if stack != "pacemaker":
        note(place, f"{config}: an NFS server is a service of Pacemaker here; left out")
        return _without(group)
    if disk is None or "vip" not in kinds:
        missing = [what for kind, what in (("nfs-server", "nfsserver"), ("export", "exportfs"), ("vip", "address"))
                   if kind not in kinds]
        if missing:
            note(place, f"{config}: an NFS server is a nfsserver, an exportfs and an address in one service: "
                        f"there is no {' and no '.join(missing)}; what there is of it is left out")
            return _without(group)
    elif "export" not in kinds:
        note(place, f"{config}: there is no exportfs: /etc/exports is not read, the whole of "
                    f"{disk['mountpoint']} is exported")
        group.insert(kinds.index("nfs-server") + 1, {"kind": "export", "fsid": 1})
    elif "nfs-server" not in kinds:
        note(place, f"{config}: the NFS server runs on every node there: here it starts with its export, and is "
                    "looked after as Fenceline does it")
        group.insert(kinds.index("export"), {"kind": "daemon", "name": "nfs-server"})
    return group


def _without(group: Group) -> Group:
    return [part for part in group if part.get("name", part["kind"]) not in ("nfs-server", "export")]
