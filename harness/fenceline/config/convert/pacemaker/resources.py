"""Convert the resources of a CIB, with their constraints, to services.

Primitives with a mandatory colocation (score INFINITY) become one service, ordered by their order constraints. A group
is shorthand for the same thing. A "unit" in this package is a top-level primitive or group.
"""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.draft_resources import DAEMONS
from fenceline.config.convert.pacemaker import cluster_filesystems
from fenceline.config.convert.pacemaker.constraint_reader import ConstraintReader
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.convert.pacemaker.drbd_clones import DrbdClones
from fenceline.config.convert.pacemaker.fence_devices import import_stonith
from fenceline.config.convert.pacemaker.fence_levels import convert_levels, read_levels
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS, import_operations, note_operation_settings
from fenceline.config.convert.pacemaker.ping import find_ping, import_ping, ping_attribute, require_ping
from fenceline.config.formats.cib.values import (
    INFINITY,
    Settings,
    convert_duration,
    format_pair,
    is_default,
    is_true,
    parse_score,
    read_settings,
)
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

#: The default meta attributes of a group.
_GROUP_DEFAULTS = {("ordered", "true"), ("collocated", "true")}
#: Meta attributes of a DRBD clone with the values that a topology uses anyway.
_DRBD_CLONE_DEFAULTS = {
    "master-max": "1",
    "promoted-max": "1",
    "master-node-max": "1",
    "promoted-node-max": "1",
    "clone-max": "2",
    "clone-node-max": "1",
    "notify": "true",
    "interleave": "true",
    "promotable": "true",
    "globally-unique": "false",
    "ordered": "false",
}


class ResourceConverter(DrbdClones):
    """Converts the resources of ``configuration`` to services."""

    def __init__(
        self, draft: Draft, source: Source, configuration: Element, defaults: Settings, properties: Settings
    ) -> None:
        self._draft, self._source = draft, source
        self._configuration, self._defaults, self._properties = configuration, defaults, properties
        #: Whether resource priorities decide which node's fencing is delayed.
        self._uses_priorities = draft.raw["fencing"]["method"] != "none" and bool(
            re.search(r"[1-9]", properties.get("priority-fencing-delay", ("", ""))[0])
        )
        #: {id of a unit: its primitives}, and {id of a unit: its element}
        self._units: dict[str, list[Element]] = {}
        self._elements: dict[str, Element] = {}
        self._devices: list[Element] = []
        #: Groups and clones that contain only fence devices.
        self._device_containers: set[str] = set()
        #: {id of a DRBD clone: its DRBD resource}
        self._mirrors: dict[str, str] = {}
        #: The DRBD clones that are promoted on both nodes.
        self._doubled: set[str] = set()
        #: {service without stickiness or a preferred node: its location}
        self._without_stickiness: dict[str, str] = {}
        self._has_unsupported = False
        #: The clone of the ping resource.
        self._ping: Element | None = None
        #: Clones that become a service that is active on all nodes.
        self._everywhere: set[str] = set()
        #: Clones of an NFS server or a lock manager, which the topology starts as part of other services.
        self._implicit_clones: set[str] = set()

    def convert(self) -> None:
        """Add all services and the fence devices to the draft.

        Raises:
            FencelineError: If no resource could become a service.
        """
        draft = self._draft
        configured_devices = set(draft.drbd_devices)
        for block in self._configuration.all("resources"):
            for element in block.children:
                if element.get("id") and element.get("id") in (*self._units, *self._mirrors):
                    draft.note(
                        self._source.at(element.line),
                        f"{element.get('id')} is defined twice, which Pacemaker rejects: the first definition is used",
                    )
                    continue
                self._classify(element)
        if not self._units and self._mirrors and not self._has_unsupported:
            self._mount_bare_drbd()
            return
        if not self._units:
            raise draft.error_with_notes(f"{self._source.name} has no primitive and no group that could be a service")
        self._import_fencing()
        attribute = ping_attribute(draft, self._source, require_ping(self._ping)) if self._ping else ""
        constraints = ConstraintReader(
            draft,
            self._source,
            self._configuration,
            list(self._units),
            {element.get("id") for element in self._devices} | self._device_containers,
            set(self._mirrors),
            attribute,
            self._implicit_clones,
        ).read()
        unconfigured = self._import_drbd(constraints, configured_devices)
        services: dict[str, str | None] = {}
        kinds = {name: _exclusive_kinds(primitives) for name, primitives in self._units.items()}
        for members in constraints.merge_units(list(self._units), kinds, self._everywhere):
            services |= dict.fromkeys(members, self._add_service(members, constraints))
        constraints.link_services(draft, self._source.name, services)
        self._note_rebalancing()
        cluster_filesystems.require_freeze(draft, self._source.name)
        self._import_priority_delay()
        if self._ping:
            import_ping(draft, self._source, self._ping, constraints, services)
        used = {resource.get("drbd") for service in draft.raw["services"].values() for resource in service["group"]}
        for clone, name in unconfigured.items():
            if name not in used:
                draft.note(
                    self._location_of(clone),
                    f"{clone}: none of the resources on the DRBD resource {name} can be converted",
                )

    def _note_rebalancing(self) -> None:
        """Note that Pacemaker may rebalance services without stickiness when a node returns."""
        independent = [
            name
            for name, service in self._draft.raw["services"].items()
            if service.get("active") != "all" and not service.get("colocated_with")
        ]
        moved = [name for name in self._without_stickiness if name in independent]
        if moved and len(independent) > 1:
            self._draft.note(
                self._without_stickiness[moved[0]],
                f"{', '.join(moved)}: resource-stickiness is 0: Pacemaker may move them to balance the load when a "
                "node returns: in the topology they stay",
            )

    def _import_fencing(self) -> None:
        enabled = self._draft.raw["fencing"]["method"] != "none"
        levels = (
            convert_levels(self._draft, read_levels(self._draft, self._source, self._configuration, self._devices))
            if enabled
            else None
        )
        self._draft.raw["fencing"] |= levels or {}
        import_stonith(
            self._draft,
            self._source,
            self._devices,
            enabled,
            self._properties.get("stonith-watchdog-timeout", ("", ""))[0],
            levels is not None,
        )

    def _import_priority_delay(self) -> None:
        """Convert priority-fencing-delay, if any service has a priority."""
        delay, location = self._properties.get("priority-fencing-delay", ("", ""))
        if self._uses_priorities and any(
            "priority" in service.get("meta", ()) for service in self._draft.raw["services"].values()
        ):
            self._draft.raw["fencing"]["priority_delay"] = convert_duration(self._draft, delay, location)
        elif delay:
            reason = "nothing has a priority" if self._uses_priorities else "no fencing is delayed by it"
            self._draft.note(location, f"priority-fencing-delay={delay}: without effect: {reason}")

    def _mount_bare_drbd(self) -> None:
        """Convert a cluster that only promotes DRBD, by mounting each resource under /srv."""
        draft = self._draft
        self._import_fencing()
        for clone, drbd_name in self._mirrors.items():
            location = self._location_of(clone)
            name = draft.drbd_resource(drbd_name, location)
            draft.note(
                location, f"{clone}: nothing is on the DRBD resource {drbd_name}: the topology mounts it on /srv/{name}"
            )
            draft.service(
                name, location, [{"kind": "filesystem", "drbd": name, "mountpoint": f"/srv/{name}"}], {"ordered": False}
            )

    def _classify(self, element: Element) -> None:
        """Classify a top-level resource as a unit, a fence device or a special kind of clone."""
        inner = list(element.all("primitive"))
        if element.tag == "primitive" and element.get("class") == "stonith":
            self._devices.append(element)
        elif element.tag in ("clone", "master", "group") and {primitive.get("class") for primitive in inner} == {
            "stonith"
        }:
            self._devices += inner
            self._device_containers.add(element.get("id"))
        elif element.tag in ("clone", "master") and (drbd_resource := self._drbd_resource_of(element)):
            self._mirrors[element.get("id")] = drbd_resource
            self._import_drbd_clone(element)
        elif element.tag in ("primitive", "group"):
            self._units[element.get("id")] = [element] if element.tag == "primitive" else inner
            self._elements[element.get("id")] = element
        elif element.tag == "clone" and self._ping is None and find_ping(element):
            self._ping = element
        elif element.tag == "clone" and self._runs_everywhere(element):
            self._units[element.get("id")] = cluster_filesystems.service_primitives(element)
            self._elements[element.get("id")] = element
            self._everywhere.add(element.get("id"))
        elif element.tag == "clone" and (
            self._serves_exports(element) or cluster_filesystems.is_lock_clone(element, self._configuration)
        ):
            self._implicit_clones.add(element.get("id"))
            for primitive in cluster_filesystems.volume_group_primitives(element):
                self._draft.daemon(primitive.get("type"), self._source.at(primitive.line), [])  # only adds the note
        elif element.tag != "template":
            self._has_unsupported = True
            agents = ", ".join(
                dict.fromkeys(primitive.get("type") for primitive in element.walk() if primitive.tag == "primitive")
            )
            self._draft.note(
                self._source.at(element.line),
                f"<{element.tag}> {element.get('id')}{agents and f' ({agents})'}: not expressed",
            )

    def _serves_exports(self, clone: Element) -> bool:
        types = [element.get("type") for element in clone.walk() if element.tag == "primitive"]
        return [DAEMONS.get(agent) for agent in types] == ["nfs-server"] and any(
            element.get("type") == "exportfs" for element in self._configuration.walk()
        )

    def _runs_everywhere(self, clone: Element) -> bool:
        """Return whether ``clone`` can be an all-active service: a web server or cluster file system, without an
        address.
        """
        meta = read_settings(self._draft, self._source, clone, "meta_attributes")
        types = [element.get("type") for element in clone.walk() if element.tag == "primitive"]
        kinds = {DAEMONS.get(agent.lower(), agent) for agent in types}
        mounts = cluster_filesystems.mounts_cluster_filesystem(clone)
        single_node_agents = {"IPaddr", "IPaddr2"} if mounts else {"IPaddr", "IPaddr2", "Filesystem"}
        return (
            (mounts or "nginx" in kinds)
            and not kinds & single_node_agents
            and not (is_true(meta, "promotable", False) or is_true(meta, "globally-unique", False))
        )

    def _drbd_resource_of(self, clone: Element) -> str:
        """Return the DRBD resource of an ocf:linbit:drbd clone, or "" for any other clone."""
        for element in clone.all("primitive"):
            if (element.get("provider"), element.get("type")) == ("linbit", "drbd"):
                return self._settings(element).get("drbd_resource", ("", ""))[0]
        return ""

    def _import_drbd_clone(self, clone: Element) -> None:
        """Convert the meta attributes of a DRBD clone. Two promoted instances mean dual-primary."""
        for element in (clone, *clone.all("primitive")):
            for name, (value, location) in read_settings(self._draft, self._source, element, "meta_attributes").items():
                key = name.replace("_", "-")
                if key in ("master-max", "promoted-max") and value not in ("0", "1") and element is not clone:
                    self._draft.note(
                        location, f"{element.get('id')}: {name}={value}: without effect: it must be set on the clone"
                    )
                elif key in ("master-max", "promoted-max") and value not in ("0", "1"):
                    mirror = self._drbd_entry(self._mirrors[clone.get("id")])
                    if not mirror.get("dual_primary") and not any(
                        cluster_filesystems.mounts_cluster_filesystem(other)
                        for block in self._configuration.all("resources")
                        for other in block.all("clone")
                    ):
                        self._draft.note(
                            location,
                            f"{clone.get('id')}: {name}={value}: both nodes are primary, and one "
                            "of them mounts what is on it: a cluster file system is not expressed",
                        )
                    mirror["dual_primary"] = True
                    self._doubled.add(clone.get("id"))
                elif key == "target-role" and value.lower() in ("slave", "unpromoted"):
                    self._draft.note(
                        location,
                        f"{element.get('id')} is never promoted (target-role={value}): the topology promotes it",
                    )
                elif not _is_clone_default(key, value) and not is_default(DEFAULT_SETTINGS, key, value):
                    self._draft.note(location, f"{clone.get('id')}: {name}={value}: not expressed")
        for element in clone.all("primitive"):
            for op in (op for block in element.all("operations") for op in block.all("op")):
                note_operation_settings(self._draft, self._source, op)
                self._draft.note(
                    self._source.at(element.line), f"{element.get('id')}: its operations use Fenceline's defaults"
                )

    def _drbd_entry(self, drbd_name: str) -> dict[str, Any]:
        clone = next(clone for clone, drbd_resource in self._mirrors.items() if drbd_resource == drbd_name)
        name = self._draft.drbd_resource(drbd_name, self._location_of(clone))
        return next(mirror for mirror in self._draft.raw["storage"]["drbd"] if mirror["name"] == name)

    def _settings(self, element: Element) -> Settings:
        return read_settings(self._draft, self._source, element, "instance_attributes")

    def _add_service(self, members: list[str], constraints: Constraints) -> str | None:
        group: list[dict[str, Any]] = []
        location = self._source.at(self._elements[members[0]].line)
        if members[0] in self._everywhere:
            return self._add_all_active_service(members[0], location, constraints)
        weights = [self._stickiness_and_priority(name) for name in members]
        stickiness = sum(
            score
            for score, _ in (
                *weights,
                *(
                    self._stickiness_and_priority(name)
                    for name in constraints.colocated_units(members)
                    if name in self._units and name not in self._everywhere
                ),
            )
        )
        opt_in = not is_true(self._properties, "symmetric-cluster", True)
        domain = constraints.domain(self._draft, location, members, min(stickiness, INFINITY), opt_in)
        if domain is None:
            reason = "it is banned from all of them"
            if opt_in:
                reason = "symmetric-cluster is false, and no location lets it run"
            self._draft.note(location, f"{', '.join(members)}: no node may run it, as {reason}; left out")
            return None
        for name in members:
            for primitive in self._units[name]:
                resource = self._convert_primitive(primitive, group)
                if resource:
                    group.append(resource)
        service_name = self._draft.service(members[0], location, group, domain)
        if service_name and stickiness == 0 and not domain["failback"] and len(domain["nodes"]) > 1:
            self._without_stickiness[service_name] = location
        priority = sum(score for _, score in weights)
        if service_name and priority and self._uses_priorities:
            service = self._draft.raw["services"][service_name]
            # Pacemaker adds up the priorities of a service's resources.
            service["meta"] = {"priority": round(priority / len(service["group"])) or 1}
        return service_name

    def _add_all_active_service(self, name: str, location: str, constraints: Constraints) -> str | None:
        """Convert the clone ``name`` to a service that is active on all nodes."""
        nodes = str(len(self._draft.cluster_nodes))
        meta = read_settings(self._draft, self._source, self._elements[name], "meta_attributes")
        before = cluster_filesystems.preceding_clones(self._elements[name], self._configuration)
        if before and "interleave" not in {**self._defaults, **meta}:
            self._draft.note(
                location,
                f"{name} is not interleaved: it waits until {' and '.join(before)} runs on every node, but in the "
                "topology only for its own node",
            )
        for key, (value, value_location) in meta.items():
            if not _is_clone_default(key, value) and not is_default(
                DEFAULT_SETTINGS | {("clone-max", nodes)}, key, value
            ):
                self._draft.note(value_location, f"{name}: {key}={value}: not expressed: it is on every node")
        if any(constraints.scores.get(name, {}).values()):
            self._draft.note(location, f"{name}: its location constraints: not expressed: it is on every node")
        group: list[dict[str, Any]] = []
        for primitive in self._units[name]:
            self._meta(primitive)
            if resource := self._convert_primitive(primitive, group, everywhere=True):
                group.append(resource)
                if resource["kind"] == "filesystem":
                    resource["monitor_depth"] = 0  # a read test would mistake a frozen file system for a failed one
        return self._draft.service(name, location, group, {}, everywhere=True)

    def _stickiness_and_priority(self, name: str) -> tuple[int, int]:
        """Return (stickiness, priority) of the unit ``name``, summed over its primitives. Note other meta
        attributes."""
        outer = self._meta(self._elements[name])
        default = self._defaults.get(
            "resource-stickiness", self._properties.get("default-resource-stickiness", ("0", ""))
        )
        total = priority = 0
        for primitive in self._units[name]:
            meta = outer if primitive is self._elements[name] else {**outer, **self._meta(primitive)}
            value, location = meta.get("resource-stickiness", default)
            total += parse_score(self._draft, value, location or self._source.name)
            value, location = meta.get("priority", self._defaults.get("priority", ("0", "")))
            priority += parse_score(self._draft, value, location or self._source.name) if self._uses_priorities else 0
        return total, priority

    def _meta(self, element: Element) -> Settings:
        """Return the meta attributes of ``element``, and note those that are not converted."""
        # Before Pacemaker 1, the names had underscores.
        meta = {
            key.replace("_", "-"): setting
            for key, setting in read_settings(self._draft, self._source, element, "meta_attributes").items()
        }
        for key, (value, location) in meta.items():
            if key == "target-role" and value.lower() == "stopped":
                self._draft.note(location, f"{element.get('id')} is stopped (target-role): the topology starts it")
            elif (
                key != "resource-stickiness"
                and (key != "priority" or not self._uses_priorities)
                and not is_default(DEFAULT_SETTINGS | _GROUP_DEFAULTS, key, value)
            ):
                self._draft.note(location, f"{element.get('id')}: {key}={value}: not expressed")
        for block in element.all("utilization"):
            self._draft.note(self._source.at(block.line), f"{element.get('id')}: utilization: not expressed")
        return meta

    def _convert_primitive(
        self, primitive: Element, group: list[dict[str, Any]], everywhere: bool = False
    ) -> dict[str, Any] | None:
        draft, location, name = self._draft, self._source.at(primitive.line), primitive.get("id")
        parameters = self._settings(primitive)
        values = {key: value for key, (value, _) in parameters.items()}
        kind, agent = primitive.get("class"), primitive.get("type")
        if primitive.get("template"):
            draft.note(location, f"{name}: there is no resource template {primitive.get('template')}; left out")
            return None
        resource: dict[str, Any] | None
        if agent in ("IPaddr", "IPaddr2", "IPv6addr") or _moves_an_address(primitive):
            if agent not in ("IPaddr", "IPaddr2", "IPv6addr"):
                draft.note(location, f"{name}: {agent}: replaced by IPaddr2")
            address = values.pop("ip", "") or values.pop("ipv6addr", "")
            resource = draft.vip("/".join(filter(None, (address, values.get("cidr_netmask")))), location, group)
            known = {"cidr_netmask", "nic", "broadcast", "lvs_support"}
        elif agent == "Filesystem":
            resource = draft.filesystem(
                values.pop("device", ""),
                values.pop("directory", ""),
                values.pop("fstype", ""),
                values.pop("options", ""),
                location,
                group,
                everywhere,
            )
            known = {"force_unmount", "fast_stop", "run_fsck"}
        elif agent == "exportfs":
            resource = draft.export(
                values.pop("directory", ""), values.pop("fsid", ""), values.pop("options", ""), location, group
            )
            known = set()
        else:
            resource = draft.daemon(agent, location, group, f"{kind}:{agent}" if kind in ("lsb", "systemd") else None)
            known = set()
        for key, value in values.items():
            if resource is not None and key not in known:
                draft.note(parameters[key][1], f"{name}: {format_pair(key, value)}: not expressed")
        if resource is not None:
            import_operations(draft, self._source, primitive, resource)
        return resource


def _is_clone_default(key: str, value: str) -> bool:
    default = _DRBD_CLONE_DEFAULTS.get(key, "")
    if default in ("true", "false"):
        return is_true({key: (value, "")}, key, default == "false") is (default == "true")
    return value == default


def _moves_an_address(primitive: Element) -> bool:
    """Return whether this is a custom or cloud agent (aws-vpc-move-ip, ns_IPaddr2) that moves an IPv4 address."""
    return (
        primitive.get("class") == "ocf"
        and "ip" in primitive.get("type").lower()
        and any(
            pair.get("name") == "ip" and re.fullmatch(r"\d+(\.\d+){3}", pair.get("value"))
            for block in primitive.all("instance_attributes")
            for pair in block.all("nvpair")
        )
    )


def _exclusive_kinds(primitives: list[Element]) -> list[str]:
    """Return the kinds among ``primitives`` that a service can have only once: vip, filesystem and daemon."""
    kinds = [
        "vip"
        if primitive.get("type") in ("IPaddr", "IPaddr2") or _moves_an_address(primitive)
        else "filesystem"
        if primitive.get("type") == "Filesystem"
        else "daemon"
        for primitive in primitives
        if primitive.get("type").lower() in ("ipaddr", "ipaddr2", "filesystem", *DAEMONS)
        or _moves_an_address(primitive)
    ]
    return list(dict.fromkeys(kinds))
