"""Convert the resources of a CIB for ``fenceline import``: to a topology from which Fenceline generates its own CIB.

Each resource becomes an address, a file system, an export or one of Fenceline's applications. Everything else gets a
note for the user, in which "not expressed" means dropped. A *unit* is a top-level resource of the CIB, not a systemd
unit. A variable called ``location`` holds a ``file:line``, not a location constraint.
"""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.draft_resources import DAEMONS
from fenceline.config.convert.pacemaker import cluster_filesystems
from fenceline.config.convert.pacemaker.constraints import Constraints, Units
from fenceline.config.convert.pacemaker.converter import CibConverter
from fenceline.config.convert.pacemaker.drbd_clones import DrbdClones
from fenceline.config.convert.pacemaker.fence_devices import import_fence_devices
from fenceline.config.convert.pacemaker.fence_levels import FenceLevels
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS, import_operations, is_clone_default
from fenceline.config.convert.pacemaker.ping import find_ping, import_ping, ping_attribute, require_ping
from fenceline.config.formats.cib.values import (
    convert_duration,
    format_pair,
    is_default,
    is_true,
    parse_score,
    read_settings,
)
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element

#: The default meta attributes of a group.
_GROUP_DEFAULTS = {("ordered", "true"), ("collocated", "true")}


class StandaloneConverter(CibConverter):
    """Converts a CIB to a topology that does not need it."""

    def __init__(self, draft: Draft, cib: Cib) -> None:
        super().__init__(draft, cib)
        #: Whether resource priorities decide which node's fencing is delayed.
        self._uses_priorities = cib.is_on("stonith-enabled", True) and bool(
            re.search(r"[1-9]", cib.properties.get("priority-fencing-delay", ("", ""))[0])
        )
        self._units = Units()
        self._drbd = DrbdClones(draft, cib, self._units)
        #: {service without stickiness or a preferred node: its file:line}
        self._without_stickiness: dict[str, str] = {}
        self._has_unsupported = False
        #: The clone of the ping resource.
        self._ping: Element | None = None

    def convert(self) -> None:
        """Add the fencing and all services to the draft.

        Raises:
            FencelineError: If no resource could become a service.
        """
        draft, source, units = self.draft, self.cib.source, self._units
        for element in self.cib.top_level.values():
            self._classify(element)
        if not units.primitives and (self._has_unsupported or not units.promotable):
            raise draft.error_with_notes(f"{source.name} has no primitive and no group that could be a service")
        levels = FenceLevels(draft, self.cib, keeps_sbd=False)
        draft.raw["fencing"] |= self.convert_fencing(levels)
        import_fence_devices(draft, self.cib, levels)
        if not units.primitives:
            self._drbd.mount_all()
            return
        attribute = ping_attribute(draft, source, require_ping(self._ping)) if self._ping else ""
        constraints = self.read_constraints(self.cib.root, units, attribute)
        self._drbd.bind_to_filesystems(constraints)
        services = self.convert_services(units, constraints)
        self._note_rebalancing()
        cluster_filesystems.require_freeze(draft, source.name)
        self._import_priority_delay()
        if self._ping:
            import_ping(draft, source, self._ping, constraints, services)
        self._drbd.note_unused()

    def exclusive_kinds(self, unit: str) -> list[str]:
        """Return the kinds of resource in ``unit`` that a service can have only once: vip, filesystem and daemon."""
        return list(dict.fromkeys(filter(None, map(_exclusive_kind, self._units.primitives[unit]))))

    def _note_rebalancing(self) -> None:
        """Note that Pacemaker may rebalance services without stickiness when a node returns."""
        independent = [
            name
            for name, service in self.draft.raw["services"].items()
            if service.get("active") != "all" and not service.get("colocated_with")
        ]
        moved = [name for name in self._without_stickiness if name in independent]
        if moved and len(independent) > 1:
            self.draft.note(
                self._without_stickiness[moved[0]],
                f"{', '.join(moved)}: resource-stickiness is 0: Pacemaker may move them to balance the load when a "
                "node returns: in the topology they stay",
            )

    def _import_priority_delay(self) -> None:
        """Convert priority-fencing-delay, if any service has a priority."""
        delay, location = self.cib.properties.get("priority-fencing-delay", ("", ""))
        if self._uses_priorities and any(
            "priority" in service.get("meta", ()) for service in self.draft.raw["services"].values()
        ):
            self.draft.raw["fencing"]["priority_delay"] = convert_duration(self.draft, delay, location)
        elif delay:
            reason = "nothing has a priority" if self._uses_priorities else "no fencing is delayed by it"
            self.draft.note(location, f"priority-fencing-delay={delay}: without effect: {reason}")

    def _classify(self, element: Element) -> None:
        """Record in ``_units`` what a top-level resource becomes, unless it has only fence devices."""
        units, name = self._units, element.get("id")
        inner = [element] if element.tag == "primitive" else list(element.all("primitive"))
        if {primitive.get("class") for primitive in inner} == {"stonith"} or element.tag == "template":
            return
        is_clone = element.tag == "clone"
        if element.tag in ("primitive", "group"):
            units.primitives[name] = inner
        elif self._drbd.add(element):
            units.promotable.add(name)
        elif is_clone and self._ping is None and find_ping(element):
            self._ping = element
        elif is_clone and self._runs_everywhere(element):
            units.primitives[name] = cluster_filesystems.service_primitives(element)
            units.clones.add(name)
        elif is_clone and (self._serves_exports(element) or cluster_filesystems.is_lock_clone(element, self.cib.root)):
            units.implicit.add(name)
            for primitive in cluster_filesystems.volume_group_primitives(element):
                self.draft.daemon(primitive.get("type"), self.cib.at(primitive), [])  # only adds the note
        else:
            self._has_unsupported = True
            agents = ", ".join(
                dict.fromkeys(primitive.get("type") for primitive in element.walk() if primitive.tag == "primitive")
            )
            self.draft.note(self.cib.at(element), f"<{element.tag}> {name}{agents and f' ({agents})'}: not expressed")

    def _serves_exports(self, clone: Element) -> bool:
        types = [element.get("type") for element in clone.walk() if element.tag == "primitive"]
        return [DAEMONS.get(agent) for agent in types] == ["nfs-server"] and any(
            element.get("type") == "exportfs" for element in self.cib.root.walk()
        )

    def _runs_everywhere(self, clone: Element) -> bool:
        """Return whether ``clone`` can be a service that is active on all nodes: a web server or cluster file system,
        without an address.
        """
        meta = read_settings(self.draft, self.cib.source, clone, "meta_attributes")
        types = [element.get("type") for element in clone.walk() if element.tag == "primitive"]
        kinds = {DAEMONS.get(agent.lower(), agent) for agent in types}
        mounts = cluster_filesystems.mounts_cluster_filesystem(clone)
        single_node_agents = {"IPaddr", "IPaddr2"} if mounts else {"IPaddr", "IPaddr2", "Filesystem"}
        return (
            (mounts or "nginx" in kinds)
            and not kinds & single_node_agents
            and not (is_true(meta, "promotable", False) or is_true(meta, "globally-unique", False))
        )

    def add_service(self, members: list[str], domain: dict[str, Any] | None, constraints: Constraints) -> str | None:
        location = self.location_of(members[0])
        primitives = [primitive for unit in members for primitive in self._units.primitives[unit]]
        for element in (*(self.cib.top_level[unit] for unit in members), *primitives):
            self._note_meta_attributes(element)
        if domain is None:
            reason = "it is banned from all of them"
            if not self.cib.is_on("symmetric-cluster", True):
                reason = "symmetric-cluster is false, and no location lets it run"
            self.draft.note(location, f"{', '.join(members)}: no node may run it, as {reason}; left out")
            return None
        group: list[dict[str, Any]] = []
        for primitive in primitives:
            if resource := self._convert_primitive(primitive, group):
                group.append(resource)
        name = self.draft.service(members[0], location, group, domain)
        if name is None:
            return None
        can_drift = not domain["failback"] and len(domain["nodes"]) > 1
        if can_drift and self.stickiness([*members, *constraints.colocated_units(members)]) == 0:
            self._without_stickiness[name] = location
        if self._uses_priorities and (priority := self.total_score(members, "priority")):
            service = self.draft.raw["services"][name]
            # Pacemaker adds up the priorities of a service's resources.
            service["meta"] = {"priority": round(priority / len(service["group"])) or 1}
        return name

    def add_clone_service(self, clone: str, constraints: Constraints) -> str | None:
        location = self.location_of(clone)
        nodes = str(len(self.draft.cluster_nodes))
        meta = read_settings(self.draft, self.cib.source, self.cib.top_level[clone], "meta_attributes")
        before = cluster_filesystems.preceding_clones(self.cib.top_level[clone], self.cib.root)
        if before and "interleave" not in {**self.cib.defaults, **meta}:
            self.draft.note(
                location,
                f"{clone} is not interleaved: it waits until {' and '.join(before)} runs on every node, but in the "
                "topology only for its own node",
            )
        for key, (value, value_location) in meta.items():
            if not is_clone_default(key, value) and not is_default(
                DEFAULT_SETTINGS | {("clone-max", nodes)}, key, value
            ):
                self.draft.note(value_location, f"{clone}: {key}={value}: not expressed: it is on every node")
        if any(constraints.scores.get(clone, {}).values()):
            self.draft.note(location, f"{clone}: its location constraints: not expressed: it is on every node")
        group: list[dict[str, Any]] = []
        for primitive in self._units.primitives[clone]:
            self._note_meta_attributes(primitive)
            if resource := self._convert_primitive(primitive, group, everywhere=True):
                group.append(resource)
                if resource["kind"] == "filesystem":
                    resource["monitor_depth"] = 0  # a write test would mistake a frozen file system for a failed one
        return self.draft.service(clone, location, group, {}, everywhere=True)

    def _note_meta_attributes(self, element: Element) -> None:
        """Add a note for each meta attribute of ``element`` that is not converted.

        Raises:
            FencelineError: If its stickiness is not a score.
        """
        # Before Pacemaker 1, the names had underscores.
        meta = {
            key.replace("_", "-"): setting
            for key, setting in read_settings(self.draft, self.cib.source, element, "meta_attributes").items()
        }
        for key, (value, location) in meta.items():
            if key == "resource-stickiness" or (key == "priority" and self._uses_priorities):
                parse_score(self.draft, value, location)
            elif key == "target-role" and value.lower() == "stopped":
                self.draft.note(location, f"{element.get('id')} is stopped (target-role): the topology starts it")
            elif not is_default(DEFAULT_SETTINGS | _GROUP_DEFAULTS, key, value):
                self.draft.note(location, f"{element.get('id')}: {key}={value}: not expressed")
        for block in element.all("utilization"):
            self.draft.note(self.cib.source.at(block.line), f"{element.get('id')}: utilization: not expressed")

    def _convert_primitive(
        self, primitive: Element, group: list[dict[str, Any]], everywhere: bool = False
    ) -> dict[str, Any] | None:
        draft, location, name = self.draft, self.cib.source.at(primitive.line), primitive.get("id")
        parameters = read_settings(draft, self.cib.source, primitive, "instance_attributes")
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
            import_operations(draft, self.cib.source, primitive, resource)
        return resource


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


def _exclusive_kind(primitive: Element) -> str:
    """Return "vip", "filesystem" or "daemon" for what ``primitive`` becomes, or "" for anything else."""
    agent = primitive.get("type").lower()
    if agent in ("ipaddr", "ipaddr2") or _moves_an_address(primitive):
        return "vip"
    if agent == "filesystem":
        return "filesystem"
    return "daemon" if agent in DAEMONS else ""
