"""The services of a CIB: which resources belong together, where they may run, and what clients use.

A unit is a top-level resource of the CIB: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from itertools import product
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.convert.members import Members
from fenceline.config.convert.pacemaker.constraint_reader import ConstraintReader
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.describe.resources import NFS_DEVICE, Resources, monitor_setting
from fenceline.config.formats.cib.tags import expand_tags
from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive, deep_copy
from fenceline.config.formats.names import identifier
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.agent_catalog import (
    CLUSTER_FILESYSTEMS,
    NFS_SERVERS,
    WEB_SERVER,
)
from fenceline.config.source.failover_budget import nfs_grace_s
from fenceline.config.source.placement import allowed_nodes, is_leftover, units_on_replicas
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.units import format_duration

#: The name of the machine that uses an NFS server or an iSCSI target.
CLIENT = "storage-client"
_NFS_PORT, _ISCSI_PORT = 2049, 3260
_ISCSI_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:_-]{0,222}")


class CibServices:
    """Makes services of ``resources``.

    Args:
        suspects: Ids of resources whose failure would go unhandled, according to lint. Their services are listed
            first, so that the generated scenarios test them.
        keeps_moves: Whether the constraints of a move or a ban are intended.

    Attributes:
        raw: The section ``services``. Each entry has the id of its resource, or "", under the further key "of".
        probed: By service, the id of the application that its clients use, or "".
        unobserved: (location, text) for what runs, but is in no service.
    """

    def __init__(self, resources: Resources, members: Members, suspects: frozenset[str], keeps_moves: bool) -> None:
        self._config, self._cib, self._known = resources.config, resources.cib, resources.known
        self._resources, self._members, self._suspects, self._keeps_moves = resources, members, suspects, keeps_moves
        self.raw: dict[str, dict[str, Any]] = {}
        self.probed: dict[str, str] = {}
        self.unobserved: list[tuple[str, str]] = []
        self._ids: dict[str, str] = {}
        self._promoted_clones: dict[str, str] = {}
        self._included_clones: dict[str, list[str]] = {}
        self._avoids: dict[str, list[str]] = {}
        self._cloned_ports: set[int] = set()
        self._add_services()

    def stack_fields(self) -> dict[str, Any]:
        """Return the fields of the section ``stack`` that describe the services."""
        return {
            "resource_ids": self._ids,
            "promoted_clones": self._promoted_clones,
            "avoids": self._avoids,
            "cloned_ports": sorted(self._cloned_ports),
        }

    def _add_services(self) -> None:
        """Make a service of the units with a mandatory colocation, and one of each clone that clients reach."""
        cib, machines = self._cib, self._members.machines
        units = [unit for unit in cib.top_level if self._resources_in([unit])]
        intended = _intended_constraints(cib, self._keeps_moves)
        constraints = ConstraintReader(self._members, cib, intended, units).read()
        constraints.inherit_bans()
        for clone, followers in constraints.with_promoted.items():
            for unit, (node, score) in product(dict.fromkeys(followers), constraints.promotion_scores.get(clone, ())):
                constraints.add_score(unit, node, score)
        names: dict[str, str | None] = {}
        for members in constraints.merge_units(units, [unit for unit in units if cib.top_level[unit].tag == "group"]):
            if members[0] in cib.clones:
                names[members[0]] = self._add_clone_service(members[0])
                continue
            stickiness = self._stickiness([*members, *constraints.colocated_units(members)])
            domain = constraints.domain(machines, members, stickiness, not cib.is_on("symmetric-cluster", True))
            names |= dict.fromkeys(members, self._add_service(members, domain, constraints))
        # A service that includes a clone's application cannot start after it.
        included = {
            (clone, unit) for unit, name in names.items() for clone in self._included_clones.get(name or "", ())
        }
        constraints.ordered = [pair for pair in constraints.ordered if pair not in included]
        constraints.link_services(self.raw, names)
        for constraint in cib.constraints("rsc_colocation"):
            # The constraints that are mandatory have become ``apart_from``.
            is_preference = -INFINITY < score_or_zero(constraint.get("score")) < 0
            if not is_preference:
                continue
            for pair in cib.dependencies(constraint):
                if (dependent := names.get(pair[0])) and (other := names.get(pair[1])):
                    self._avoids.setdefault(dependent, []).append(other)
        for primary, clone in self._promoted_clones.items():
            for unit in sorted(units_on_replicas(cib, clone)):
                if (reader := names.get(unit)) and reader != primary:
                    self._avoids.setdefault(reader, []).append(primary)

    def _stickiness(self, units: Collection[str]) -> int:
        """Return the total stickiness of ``units``. Pacemaker adds up that of all their primitives."""
        names = ("resource-stickiness", "resource_stickiness")  # the second is from before Pacemaker 1
        scores = (
            score_or_zero(next((value for name, (value, _) in reversed(primitive.meta.items()) if name in names), ""))
            for unit in units
            for primitive in self._cib.primitives_in.get(unit, ())
        )
        return min(INFINITY, sum(scores))

    def _resources_in(self, units: Iterable[str]) -> list[Primitive]:
        """Return the resources of ``units``, without the connections to remote nodes."""
        resources = (resource for unit in units for resource in self._cib.primitives_in.get(unit, ()))
        return [resource for resource in resources if not resource.is_remote]

    def _add_service(self, members: list[str], domain: dict[str, Any] | None, constraints: Constraints) -> str | None:
        """Add the service of the units ``members``, and return its name, or None if it has nothing to observe."""
        services, resources = self.raw, self._resources_in(members)
        # Name the service after a unit that no other depends on: moving that unit takes the others along.
        needed = {target for dependent, target in constraints.together if dependent in members and dependent != target}
        in_file_order = [unit for unit in self._cib.top_level if unit in members]
        leader = next((unit for unit in in_file_order if unit not in needed), in_file_order[0])
        group = [entry | {"of": resource.id} for resource in resources for entry in self._resources.entries(resource)]
        group = self._without_extra_exports(group)
        client = self._add_nfs_server(resources, group) or self._iscsi_client(resources, group)
        clone, cloned = self._cloned_application(resources, group)
        waits_for_promotion = any(
            order.get("first-action") == "promote" and leader in dict(self._cib.dependencies(order))
            for order in self._cib.constraints("rsc_order")
        )
        is_known = any(entry["of"] in self._known for entry in cloned)
        group = [*cloned, *group] if waits_for_promotion or is_known else [*group, *cloned]
        if not group:
            return None
        probed = "" if client else self._main_application(group, cloned if self._cib.is_promotable(clone) else [])
        name = identifier(leader, "service")
        while name in services:
            name = f"{name[:27]}-{len(services)}"
        if name != leader:
            self._ids[name] = leader
        self.probed[name] = probed
        service: dict[str, Any] = {
            "group": group,
            # A service that no node may run is still expected to run, so that the scenarios show the mistake.
            "domain": domain or {"nodes": self._members.machines, "ordered": False, "failback": False},
        }
        service |= {"client": client} if client else {}
        if probed in self._known and (guarantees := self._known[probed].guarantees) is not None:
            service["guarantees"] = dict(guarantees)
        if cloned:
            self._included_clones[name] = [clone]
            self._describe_clone(name, service, clone, cloned)
        # The first service gets all scenarios.
        is_suspect = self._suspects & {resource.id for resource in resources}
        self.raw = {name: service} | services if is_suspect else services | {name: service}
        return name

    def _without_extra_exports(self, group: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Return ``group`` with either its disks or one NFS mount. Mounting an export twice does no harm."""
        exports = [entry for entry in group if "export" in entry]
        has_disk = sum(entry["kind"] == "filesystem" for entry in group) > len(exports)
        extra = exports if has_disk else exports[1:]
        for entry in extra:
            location = self._cib.primitives_in[entry["of"]][0].location
            self.unobserved.append((location, f"{entry['mountpoint']} is mounted, but is not observed"))
        return [entry for entry in group if entry not in extra]

    def _cloned_application(
        self, resources: list[Primitive], group: list[dict[str, Any]]
    ) -> tuple[str, list[dict[str, Any]]]:
        """Return (id, group entries) of the clone that clients reach at an address among ``resources``.

        That is a clone which the address follows, or else a web server that runs everywhere. There is none if ``group``
        has an application of its own, unless the address follows a promoted instance.
        """
        followed = [clone for clone in self._cib.clones if self._resources.address_following(clone) in resources]
        candidates = [clone for clone in followed if self._cib.is_promotable(clone)]
        has_vip, has_port = (any(key in entry for entry in group) for key in ("address", "port"))
        if has_vip and not has_port:
            candidates += followed + [
                resource.top_level_id
                for resource in self._cib.resources
                if resource.clone and WEB_SERVER.search(resource.type)
            ]
        for clone in candidates:
            entries = [
                entry | {"of": resource.id}
                for resource in self._cib.primitives_in.get(clone, ())
                if self._resources.listens(resource)
                for entry in self._resources.entries(resource)
            ]
            if entries:
                return clone, entries
        return "", []

    def _describe_clone(self, name: str, service: dict[str, Any], clone: str, entries: list[dict[str, Any]]) -> None:
        """Tell the judge where the ``entries`` of ``clone`` run, which the service ``name`` follows."""
        is_promotable, application = self._cib.is_promotable(clone), self._cib.primitives_in[entries[0]["of"]][0]
        if is_promotable:
            self._promoted_clones[name] = clone
        runs_everywhere = len(allowed_members(self._config, application)) == len(self._config.members)
        if (
            is_promotable
            and application.id in self._known
            and runs_everywhere
            and not service["domain"].get("restricted")
        ):
            entries[0]["promotable"] = True
        elif not is_promotable or application.id in self._known:  # an unknown one may listen only on the primary
            self._cloned_ports |= {entry["port"] for entry in entries if entry.get("port")}

    def _add_nfs_server(self, resources: list[Primitive], group: list[dict[str, Any]]) -> dict[str, Any] | None:
        """If the service exports a file system, add the server to ``group``. Return the ``client`` that mounts it."""
        known = [resource for resource in self._cib.resources if resource.id in self._known]
        exports = [resource for resource in known if resource.type == "exportfs"]
        server = next((resource for resource in known if resource.type in NFS_SERVERS), None)
        path = mounted_path([resource for resource in exports if resource in resources], exports)
        disks = [entry for entry in group if entry["kind"] == "filesystem" and "export" not in entry]
        has_usable_disk = bool(disks) and " " not in disks[0]["mountpoint"]
        if path is None or not has_usable_disk or not any(entry["kind"] == "vip" for entry in group):
            return None
        daemon = {
            "kind": "daemon",
            "name": "nfs-server",
            "agent": self._resources.agent_of(server) if server else "systemd:nfs-server",
            "port": _NFS_PORT,
            "grace": format_duration(max(10.0, nfs_grace_s(self._config))),
            **(monitor_setting(server) if server else {}),
        }
        if server in resources:
            earlier = {resource.id for resource in resources[: resources.index(server)]}
            position = sum(entry["of"] in earlier for entry in group)
        else:
            position = 0
            self._cloned_ports.add(_NFS_PORT)
        group[position:position] = [daemon | {"of": ""}, {"kind": "export", "of": ""}]
        client = self._next_client()
        return client | {"path": path, "mountpoint": f"/mnt/nfs{client['port'] - 80 or ''}"}

    def _iscsi_client(self, resources: list[Primitive], group: list[dict[str, Any]]) -> dict[str, Any] | None:
        keys = _iscsi_login([resource for resource in resources if resource.id in self._known])
        return self._next_client() | keys if keys and any(entry["kind"] == "vip" for entry in group) else None

    def _next_client(self) -> dict[str, Any]:
        return {"node": CLIENT, "port": 80 + sum("client" in service for service in self.raw.values())}

    def _add_clone_service(self, clone: str) -> str | None:
        """Add a clone that has a cluster file system or a listening application. Others run, but are not observed."""
        resources = self._resources_in([clone])
        group = []
        for resource in resources:
            if resource.type == "Filesystem" and resource.value("fstype").lower() not in CLUSTER_FILESYSTEMS:
                if NFS_DEVICE.match(resource.value("device")):
                    list(self._resources.entries(resource))  # every node mounts it, so it is no part of a service
                continue
            entries = self._resources.entries(resource)
            group += [part | {"of": resource.id} for part in entries if part["kind"] == "filesystem" or "port" in part]
        inner_id = next((parent.get("id") for parent in resources[0].parents if parent.tag == "group"), resources[0].id)
        name = identifier(inner_id, "service")
        meta = self._cib.meta_of(self._cib.clones[clone])
        promoted_max = score_or_zero((meta.get("promoted-max") or meta.get("master-max") or ("1", ""))[0])
        is_uniform = not self._cib.is_promotable(clone) or (
            promoted_max >= len(self._config.members) and self._resources.address_following(clone) is None
        )
        if not group or not is_uniform:
            self.unobserved.append((resources[0].location, f"{clone} runs on every node"))
            return None
        self.probed[name] = next((entry["of"] for entry in reversed(group) if "port" in entry), "")
        if name != inner_id:
            self._ids[name] = inner_id
        self.raw[name] = {"group": group, "active": "all"}
        return name

    def _main_application(self, group: list[dict[str, Any]], promoted: list[dict[str, Any]]) -> str:
        """Return the id of the resource that clients use at an address of ``group``, or "" if there is none.

        A suspect resource is preferred, then the ``promoted`` one, then a known one, then the last that listens.
        """
        listening = sorted(
            (entry for entry in group if "port" in entry),
            key=lambda entry: (entry["of"] in self._suspects, entry in promoted, entry["of"] in self._known),
        )
        return listening[-1]["of"] if listening and any(entry["kind"] == "vip" for entry in group) else ""


def allowed_members(config: SourceConfig, resource: Primitive) -> Collection[str]:
    """Return the members on which the location constraints allow ``resource``."""
    return allowed_nodes(config, {resource.id, *(parent.get("id") for parent in resource.parents)})


def mounted_path(exports: Sequence[Primitive], all_exports: Sequence[Primitive]) -> str | None:
    """Return the NFSv4 path of one of ``exports`` that clients may write to, or None if there is none.

    An export with fsid=0 is the root of all paths (exports(5)).
    """
    root = next((other.value("directory") for other in all_exports if _is_root(other)), "/")
    directories = [
        PurePosixPath(resource.value("directory"))
        for resource in sorted(exports, key=_is_root)
        if "rw" in resource.value("options").split(",")
    ]
    paths = (f"/{directory.relative_to(root)}" for directory in directories if directory.is_relative_to(root))
    return next((path.removesuffix(".") for path in paths), None)


def _is_root(resource: Primitive) -> bool:
    options = set(resource.value("options").split(","))
    return resource.value("fsid") in ("0", "root") or not options.isdisjoint({"fsid=0", "fsid=root"})


def _iscsi_login(resources: Sequence[Primitive]) -> dict[str, Any] | None:
    """Return the keys of an ``IscsiClient`` for the first LUN among ``resources``, or None if there is none."""
    targets = {each.value("iqn"): each for each in resources if each.type == "iSCSITarget"}
    lun = next((each for each in resources if each.type == "iSCSILogicalUnit"), None)
    if lun is None or not targets or not _ISCSI_NAME.fullmatch(name := lun.value("target_iqn")):
        return None
    own = targets.get(name) or next(iter(targets.values()))
    port = re.search(r":(\d{2,4})\b", own.value("portals"))
    number = lun.value("lun")
    keys: dict[str, Any] = {"target": name, "lun": int(number) if re.fullmatch(r"\d{1,4}", number) else 0}
    keys["portal_port"] = int(port[1]) if port else _ISCSI_PORT
    allowed = (own.value("allowed_initiators") or lun.value("allowed_initiators")).split()
    if allowed and allowed[0].startswith("iqn.") and _ISCSI_NAME.fullmatch(allowed[0]):
        keys["initiator"] = allowed[0]
    if own.value("incoming_username"):
        keys["chap"] = [own.value("incoming_username"), own.value("incoming_password")]
    return keys


def _intended_constraints(cib: Cib, keeps_moves: bool) -> Element:
    """Return a copy of the configuration with the constraints that define the expected placement.

    The topology must expect what the administrator meant, or a mistake would pass. So constraints that a move or a
    fence handler left behind are dropped, a colocation without a score is mandatory, and a colocation by node
    attribute means the same node. With ``keeps_moves``, the constraints of a move or a ban stay.
    """
    configuration = deep_copy(cib.root)
    expand_tags(configuration)
    for block in configuration.all("constraints"):
        block.children = [
            constraint
            for constraint in block.children
            if constraint.tag != "rsc_location"
            or not is_leftover(constraint)
            or (keeps_moves and constraint.get("id").startswith("cli-"))
        ]
        for colocation in block.all("rsc_colocation"):
            colocation.attributes.setdefault("score", "INFINITY")
            colocation.attributes.pop("node-attribute", None)
        for element in block.walk():
            if element.get("score"):  # Pacemaker reads an invalid score as 0
                element.attributes["score"] = str(score_or_zero(element.get("score")))
    return configuration
