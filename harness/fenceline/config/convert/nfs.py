"""Convert an NFS server in an existing cluster's configuration (the source) to a service of a topology.

A topology has the server, its export and its address in one group, even if the source starts some of them at boot.
In a note, "not expressed" means that the topology leaves the setting out.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

#: The resources of one service as topology data, in start order.
Group = list[dict[str, Any]]
#: Records a note, given its location (``file:line``) and text.
Note = Callable[[str, str], None]


def convert_export(
    note: Note, directory: str, fsid: str, options: str, location: str, group: Group
) -> dict[str, Any] | None:
    """Return an NFS export of the group's file system, or None (with a note) if there is none to export."""
    disks = [resource for resource in group if resource["kind"] == "filesystem"]
    disk = next(
        (candidate for candidate in disks if f"{directory}/".startswith(f"{candidate['mountpoint']}/")),
        next(iter(disks), None),
    )
    if any(resource["kind"] == "export" for resource in group):
        note(location, f"{directory}: a service can have only one export; left out")
        return None
    if disk is None or "export" in disk:  # a file system with an "export" is itself mounted over NFS
        note(location, f"{directory}: not expressed: an export needs a file system on a disk that starts before it")
        return None
    if disk is not disks[0]:
        note(
            location,
            f"{disk['mountpoint']} is mounted before {disks[0]['mountpoint']} in the topology, which exports the "
            "first file system",
        )
        group.insert(group.index(disks[0]), group.pop(group.index(disk)))
    if directory.rstrip("/") != disk["mountpoint"]:
        note(location, f"{directory}: the whole of {disk['mountpoint']} is exported")
    option_list = [option for option in re.split(r"[,\s]+", options) if option]
    for option in option_list:
        if option not in ("rw", "sync", "async", "no_root_squash"):
            note(location, f"export option {option}: not expressed")
    number = int(fsid) if re.fullmatch(r"[1-9]\d{0,8}", fsid) else 1
    if fsid not in ("", str(number)):
        note(location, f"fsid {fsid}: replaced by {number}")
    return {"kind": "export", "fsid": number, **({"sync": False} if "async" in option_list else {})}


def complete_nfs_group(note: Note, source_name: str, location: str, group: Group, stack: str) -> Group:
    """Return ``group`` with the missing resources of its NFS server added.

    The NFS resources are removed instead if the group has no address or disk, or if the stack is not Pacemaker.
    """
    kinds = [resource.get("name", resource["kind"]) for resource in group]
    if not {"nfs-server", "export"} & set(kinds):
        return group
    disk = next((resource for resource in group if resource["kind"] == "filesystem" and "export" not in resource), None)
    if stack != "pacemaker":
        note(location, f"{source_name}: a topology supports an NFS server only with Pacemaker; left out")
        return _without_nfs(group)
    if disk is None or "vip" not in kinds:
        missing = [
            label
            for kind, label in (("nfs-server", "nfsserver"), ("export", "exportfs"), ("vip", "address"))
            if kind not in kinds
        ]
        if missing:
            note(
                location,
                f"{source_name}: an NFS server needs an nfsserver, an exportfs and an address in one service: there "
                f"is no {' and no '.join(missing)}; the rest is left out",
            )
            return _without_nfs(group)
    elif "export" not in kinds:
        note(
            location,
            f"{source_name}: there is no exportfs: /etc/exports is not read, the whole of "
            f"{disk['mountpoint']} is exported",
        )
        group.insert(kinds.index("nfs-server") + 1, {"kind": "export", "fsid": 1})
    elif "nfs-server" not in kinds:
        note(
            location,
            f"{source_name}: the NFS server runs on every node in the source: in the topology it starts with its "
            "export, and has Fenceline's default monitoring",
        )
        group.insert(kinds.index("export"), {"kind": "daemon", "name": "nfs-server"})
    return group


def _without_nfs(group: Group) -> Group:
    return [resource for resource in group if resource.get("name", resource["kind"]) not in ("nfs-server", "export")]
