"""What each resource of a CIB is for the observers.

An *entry* is an item of a service's ``group``, as YAML has it. That of an application which may listen has the key
``port``, with the value None if the files do not say on which.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from fenceline.config.convert.mount_options import is_bind
from fenceline.config.describe.applications import Application, application_of, is_passive, may_listen, usual_port
from fenceline.config.describe.drbd import DrbdResources
from fenceline.config.formats.cib.values import UNPROMOTED_ROLES, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.source.agent_catalog import (
    ADDRESS_AGENTS,
    ASSUMED_START_TIMES_S,
    CLOUD_ADDRESS_AGENTS,
    CLUSTER_FILESYSTEMS,
)
from fenceline.config.source.guest_paths import is_mountpoint
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.units import format_duration

Entry = dict[str, Any]
PING_AGENTS = ("ping", "pingd")
#: Matches the device of an NFS mount.
NFS_DEVICE = re.compile(r"^[\w.-]+:/|^\[?[0-9a-f:]+\]?:/")
#: How long Fenceline's machines take to start a resource that is no application. benchmarks/budget_formula.py compares
#: the resulting budgets with measurements.
_START_TIMES_S, _DEFAULT_START_S = {"Filesystem": 2.0, "drbd": 2.0}, 0.5
#: The time that Pacemaker needs for an action besides the agent's own, and in addition for that of a systemd unit.
_ACTION_S, _UNIT_S = 0.25, 2.0


class Resources:
    """The resources as they are configured. ``adopt`` overrides what runs in their place.

    Attributes:
        vips: The IPv4 address of each resource that clients reach, by resource id.
        known: The applications that Fenceline knows, by resource id.
    """

    def __init__(self, config: SourceConfig) -> None:
        self.config, self.cib = config, config.require_cib
        self.drbd = DrbdResources(config)
        self.known = {each.id: known for each in self.cib.resources if (known := application_of(config, each))}
        self.vips: dict[str, str] = {}
        self._ipv6: set[str] = set()
        for resource, text in floating_addresses(self.cib):
            if ":" in text:
                self._ipv6.add(resource.id)
            elif text not in self.vips.values():
                self.vips[resource.id] = text
        self._has_locks = has_locks(self.cib)
        self._assumed: dict[str, Application] = {}
        self._mounts: dict[str, str] = {}  # the device of each mount point

    def entries(self, resource: Primitive) -> Iterator[Entry]:
        """Yield the entries of ``resource``. It has none if nothing observes it."""
        if resource.id in self.vips:
            yield {"kind": "vip", "address": self.vips[resource.id], **monitor_setting(resource)}
        elif resource.agent == "ocf:heartbeat:Filesystem":
            yield from self._mount_entries(resource)
        elif not self._needs_no_observing(resource):
            yield from self._application_entries(resource)

    def listens(self, resource: Primitive) -> bool:
        """Return whether ``resource`` may serve clients on a port of its own."""
        known = self.known.get(resource.id)
        return bool(known.process) if known else may_listen(resource)

    def agent_of(self, resource: Primitive) -> str:
        """Return the agent of ``resource``. The class ``service`` means a systemd unit."""
        return resource.agent if resource.kind in ("ocf", "lsb", "systemd") else f"systemd:{resource.type}"

    def address_following(self, clone: str) -> Primitive | None:
        """Return the address that is most strongly colocated with ``clone``, or with its promoted instance."""
        candidates = [
            (score_or_zero(constraint.get("score", "INFINITY")), resource)
            for constraint in self.cib.constraints("rsc_colocation")
            if constraint.get("with-rsc-role").lower() not in UNPROMOTED_ROLES
            for dependent, target in self.cib.dependencies(constraint)
            if target == clone and clone in self.cib.clones
            for resource in self.cib.primitives_in.get(dependent, ())
            if resource.id in self.vips
        ]
        score, resource = max(candidates, key=lambda candidate: candidate[0], default=(0, None))
        return resource if score > 0 else None

    def start_s(self, resource: Primitive) -> float:
        """Return how long Fenceline's machines take to start or promote ``resource``, once its entries were read."""
        if known := self.known.get(resource.id):
            return known.start_s + _ACTION_S
        if assumed := self._assumed.get(resource.id):
            return assumed.start_s + _ACTION_S + (_UNIT_S if resource.kind != "ocf" else 0.0)
        return _START_TIMES_S.get(resource.type, _DEFAULT_START_S)

    def stop_s(self, resource: Primitive) -> float:
        """Return the same for a stop."""
        known = self.known.get(resource.id) or self._assumed.get(resource.id)
        return (known.stop_s if known else 0.0) + (_ACTION_S if resource.kind == "ocf" else _UNIT_S)

    def _needs_no_observing(self, resource: Primitive) -> bool:
        is_shared_volume = resource.type == "LVM-activate" and resource.value("vg_access_mode") == "lvmlockd"
        if self._has_locks and (resource.type in ("controld", "lvmlockd") or is_shared_volume):
            return True
        return is_passive(resource) or resource.id in self._ipv6 or resource.type in PING_AGENTS

    def _mount_entries(self, resource: Primitive) -> Iterator[Entry]:
        entry, device = filesystem_entry(resource), resource.value("device")
        is_shared = resource.value("fstype").lower() in CLUSTER_FILESYSTEMS
        if entry is None or entry["mountpoint"] in self._mounts or (device in self._mounts.values() and not is_shared):
            return
        self._mounts[entry["mountpoint"]] = device
        if is_nfs_mount(resource):
            entry["export"] = device
        elif device.startswith("/dev/drbd") and (mirror := self.drbd.resource_under(resource, device)):
            self.drbd.format(mirror, resource)
            entry["drbd"] = mirror["name"]
        yield entry

    def _application_entries(self, resource: Primitive) -> Iterator[Entry]:
        entry: Entry = {"kind": "resource", "agent": self.agent_of(resource), **monitor_setting(resource)}
        if (known := self.known.get(resource.id)) is None:
            self._assume(resource)
            yield entry | ({"port": usual_port(resource.type) or None} if self.listens(resource) else {})
        elif known.process:
            yield entry | {"port": known.port, "process": known.process}

    def _assume(self, resource: Primitive) -> Application:
        """Return the times that the budget assumes for an application that is not ``known``."""
        start_s = ASSUMED_START_TIMES_S.get(resource.type, 1.0) if self.listens(resource) else 0.0
        texts = (file.source.text for file in self.config.service_files)
        is_mysql = resource.type in ("mariadb", "mysql", "mysqld")
        stops_slowly = is_mysql and any(re.search(r"(?m)^\s*innodb_fast_shutdown\s*=\s*0", text) for text in texts)
        self._assumed[resource.id] = Application("", start_s, stop_s=30.0 if stops_slowly else 0.0)
        return self._assumed[resource.id]


def floating_addresses(cib: Cib) -> list[tuple[Primitive, str]]:
    """Return (resource, its address as written) for the resources that move an address between the members.

    Those that add it to an interface come first, because a cloud's agent may only route the same address there.
    """
    addresses = []
    for resource in cib.resources:
        parameters = CLOUD_ADDRESS_AGENTS.get(resource.type, ("ip",) if "ip" in resource.type.lower() else ())
        text = next(filter(None, map(resource.value, parameters)), "").split("/")[0]
        if text and resource.kind == "ocf" and resource.clone is None and resource.type != "IPsrcaddr":
            addresses.append((resource, text))
    return sorted(addresses, key=lambda item: item[0].type not in ADDRESS_AGENTS)


def filesystem_entry(resource: Primitive) -> Entry | None:
    """Return the entry of a Filesystem resource without its disk, or None if its mounts cannot be observed."""
    mountpoint, options = resource.value("directory").rstrip("/"), resource.value("options")
    if not is_mountpoint(mountpoint) or is_bind(resource.value("fstype").lower(), options):
        return None
    entry = {"kind": "filesystem", "mountpoint": mountpoint, "options": options or "defaults", "monitor_depth": 0}
    return entry | monitor_setting(resource)


def is_nfs_mount(resource: Primitive) -> bool:
    """Return whether a Filesystem resource mounts an NFS share."""
    return bool(NFS_DEVICE.match(resource.value("device"))) or resource.value("fstype").lower().startswith("nfs")


def has_locks(cib: Cib) -> bool:
    """Return whether the cluster has a lock manager, or a file system that needs one."""
    return any(each.type == "controld" or each.value("fstype").lower() in CLUSTER_FILESYSTEMS for each in cib.resources)


def monitor_setting(resource: Primitive) -> dict[str, str]:
    """Return the resource's shortest monitor interval, as a key of a topology's group entry."""
    intervals = [op.interval for op in resource.ops("monitor") if op.interval > 0]
    return {"monitor": format_duration(min(intervals) if intervals else 0.0)}
