"""Recipes for the kernel's NFS server and its exports."""

from __future__ import annotations

import ipaddress
import zlib

from fenceline.config.adopt.software.recipe import Recipe, Site, removed
from fenceline.config.adopt.supplied import Supplied
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, SHOWN_BY_MOVE, SHOWN_BY_REJOIN, Diagnostic
from fenceline.model.installation import cib_changes as changes

_UNIT = "systemd:nfs-server"


def server(site: Site) -> Recipe:
    """Return the recipe for the NFS server."""
    edits = (site.listening_edit("host"),)
    supplied = tuple(
        Supplied(file.source, "/etc/nfs.conf", edits, file.node) for file in site.files(r"(^|/)nfs\.conf$")
    )
    if site.resource.kind != "ocf":
        return Recipe(agent=_UNIT, supplied=supplied)
    state = site.path("nfs_shared_infodir", "")
    return Recipe(
        parameters=removed("nfs_init_script", "nfs_ip", "rpcpipefs_dir") | {"nfs_no_notify": "1"},
        before_start=site.if_mounted(state, f"mkdir -p {state}") if state else "",
        supplied=supplied,
        limitation=None if "nfs_server_scope" in site.resource.parameters else _scope_limitation(site.resource),
    )


def export(site: Site) -> Recipe | None:
    """Return the recipe for an export, or None if its directories are not plain paths."""
    directory = site.path("directory", "")
    if not directory:
        return None
    has_fsid = site.resource.value("fsid") or "fsid=" in site.resource.value("options")
    fsid = {} if has_fsid else {"fsid": str(1 + zlib.crc32(directory.encode()) % 2**30)}
    too_old = f"{site.resource.id} without an fsid: the guest's exportfs agent is too old for that, so one was added"
    return Recipe(
        not_tested=(too_old,) if fsid else (),
        parameters={"clientspec": _test_clients(site)} | fsid,
        # Clients write as nobody unless the export has no_root_squash.
        before_start=site.if_mounted(directory, f"mkdir -p {directory} && chmod a+rwx {directory}"),
    )


def _test_clients(site: Site) -> str:
    """Return a clientspec for the test cluster. Of several exports of one directory, only the first admits its client.

    The real clients' names cannot be resolved, and their networks do not exist.
    """
    resource = site.resource
    same_directory = [
        other.id
        for other in site.config.require_cib.resources
        if other.type == "exportfs" and other.value("directory") == resource.value("directory")
    ]
    if index := same_directory.index(resource.id):
        return str(ipaddress.IPv4Address("192.0.2.0") + index)  # RFC 5737
    return "*"


def _scope_limitation(resource: Primitive) -> Diagnostic:
    return Diagnostic(
        (resource.location,),
        f"{resource.id}: without nfs_server_scope each node is another server to an NFSv4.1 client, which then does "
        "not reclaim its locks after a failover",
        rule="nfs-server-scope",
        reference="ocf:heartbeat:nfsserver, nfs_server_scope; RFC 8881, 2.10.4",
        shown_by=f"{SHOWN_BY_HANG}; {SHOWN_BY_MOVE}; {SHOWN_BY_REJOIN}",
        severity="note",
        changes=(changes.set_parameter(resource.id, "nfs_server_scope", resource.top_level_id),),
    )
