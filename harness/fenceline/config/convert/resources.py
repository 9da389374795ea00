"""The resources of a CIB and what binds them, as services.

Primitives that are colocated without a choice (score INFINITY) are one service, in the order that the constraints
give: this is what an ordered group is short for.
"""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert import clusterfs
from fenceline.config.formats.cib.values import (
    INFINITY,
    Settings,
    convert_duration,
    is_true,
    is_default,
    parse_score,
    read_settings,
    format_pair,
)
from fenceline.config.convert.constraintreader import ConstraintReader
from fenceline.config.convert.constraints import Constraints
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.draft_resources import DAEMONS
from fenceline.config.convert.fencedevices import import_stonith
from fenceline.config.convert.fencelevels import as_levels, levels_of
from fenceline.config.convert.mirrored import Mirrored
from fenceline.config.convert.operations import USUAL, import_operations, say_operation
from fenceline.config.convert.pings import attribute_of, import_ping, pings
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

#: What each group is, unless it says otherwise.
_OF_GROUPS = {("ordered", "true"), ("collocated", "true")}
#: Meta attributes of DRBD's clone that say what is so here anyway.
_USUAL = {"master-max": "1", "promoted-max": "1", "master-node-max": "1", "promoted-node-max": "1", "clone-max": "2",
          "clone-node-max": "1", "notify": "true", "interleave": "true", "promotable": "true",
          "globally-unique": "false", "ordered": "false"}


class Resources(Mirrored):
    """The resources of ``configuration``."""

    def __init__(self, draft: Draft, source: Source, configuration: Element, defaults: Settings,
                 properties: Settings) -> None:
        self._draft, self._source = draft, source
        self._configuration, self._defaults, self._properties = configuration, defaults, properties
        #: Whether priorities decide whose fencing waits.
        self._weighs = draft.raw["fencing"]["method"] != "none" and bool(
            re.search(r"[1-9]", properties.get("priority-fencing-delay", ("", ""))[0]))
        #: {id of a primitive or group: its primitives}, and the elements themselves
        self._units: dict[str, list[Element]] = {}
        self._metas: dict[str, Element] = {}
        self._devices: list[Element] = []
        #: Groups and clones of nothing but devices.
        self._around_devices: set[str] = set()
        #: {id of a clone: the DRBD resource that it mirrors}
        self._mirrors: dict[str, str] = {}
        #: Those that are promoted on both nodes.
        self._doubled: set[str] = set()
        #: {a service that nothing holds where it is: its place}
        self._restless: dict[str, str] = {}
        self._left_out = False
        #: The clone of what says who is reached.
        self._ping: Element | None = None
        #: Clones that are a service on all nodes.
        self._everywhere: set[str] = set()
        #: Clones of the NFS server that exports need, or of a lock manager: they start with others here.
        self._served: set[str] = set()

    def services(self) -> None:
        """Adds every service, and the fencing devices.

        Raises:
            FencelineError: there is nothing that could be one.
        """
        draft = self._draft
        told = set(draft.drbd_devices)
        for block in self._configuration.all("resources"):
            for one in block.children:
                if one.get("id") and one.get("id") in (*self._units, *self._mirrors):
                    draft.note(self._source.at(one.line), f"{one.get('id')} is there twice, which Pacemaker does not "
                                                          "take: the first counts")
                    continue
                self._sort(one)
        if not self._units and self._mirrors and not self._left_out:
            self._bare_mirrors()
            return
        if not self._units:
            raise draft.error_with_notes(f"{self._source.name} has no primitive and no group that could be a service")
        self._fencing()
        attribute = attribute_of(draft, self._source, pings(self._ping)) if self._ping else ""
        constraints = ConstraintReader(draft, self._source, self._configuration, list(self._units),
                                       {one.get("id") for one in self._devices} | self._around_devices,
                                       set(self._mirrors), attribute, self._served).read()
        bare = self._drbd(constraints, told)
        services: dict[str, str | None] = {}
        kinds = {name: _kinds(parts) for name, parts in self._units.items()}
        for members in constraints.merged(list(self._units), kinds, self._everywhere):
            services |= dict.fromkeys(members, self._service(members, constraints))
        constraints.bind(draft, self._source.name, services)
        self._say_restless()
        clusterfs.settle(draft, self._source.name)
        self._wait_for_priority()
        if self._ping:
            import_ping(draft, self._source, self._ping, constraints, services)
        used = {part.get("drbd") for made in draft.raw["services"].values() for part in made["group"]}
        for clone, name in bare.items():
            if name not in used:
                draft.note(self._place(clone), f"{clone}: nothing of what is on the DRBD resource {name} can be "
                                              "expressed")

    def _say_restless(self) -> None:
        """Pacemaker spreads what it runs, whenever a node comes back, unless something holds it."""
        free = [name for name, one in self._draft.raw["services"].items()
                if one.get("active") != "all" and not one.get("colocated_with")]
        moved = [name for name in self._restless if name in free]
        if moved and len(free) > 1:
            self._draft.note(self._restless[moved[0]], f"{', '.join(moved)}: resource-stickiness is 0: Pacemaker may "
                                                       "move them when a node is back, to spread what runs: here they "
                                                       "stay")

    def _fencing(self) -> None:
        enabled = self._draft.raw["fencing"]["method"] != "none"
        levels = as_levels(self._draft, levels_of(self._draft, self._source, self._configuration, self._devices)
                           ) if enabled else None
        self._draft.raw["fencing"] |= levels or {}
        import_stonith(self._draft, self._source, self._devices, enabled,
                       self._properties.get("stonith-watchdog-timeout", ("", ""))[0], levels is not None)

    def _wait_for_priority(self) -> None:
        """Whose services matter more is fenced later, where anything has a priority."""
        wait, place = self._properties.get("priority-fencing-delay", ("", ""))
        if self._weighs and any("priority" in one.get("meta", ()) for one in self._draft.raw["services"].values()):
            self._draft.raw["fencing"]["priority_delay"] = convert_duration(self._draft, wait, place)
        elif wait:
            why = "nothing has a priority" if self._weighs else "nobody waits for it"
            self._draft.note(place, f"priority-fencing-delay={wait}: without effect: {why}")

    def _bare_mirrors(self) -> None:
        """A cluster that promotes DRBD, and has nothing on it yet: each is mounted somewhere."""
        draft = self._draft
        self._fencing()
        for clone, config in self._mirrors.items():
            place = self._place(clone)
            name = draft.drbd_resource(config, place)
            draft.note(place, f"{clone}: nothing is on the DRBD resource {config}: here it is mounted on /srv/{name}")
            draft.service(name, place, [{"kind": "filesystem", "drbd": name, "mountpoint": f"/srv/{name}"}],
                          {"ordered": False})

    def _sort(self, one: Element) -> None:
        """What ``one`` of the resources is."""
        inner = list(one.all("primitive"))
        if one.tag == "primitive" and one.get("class") == "stonith":
            self._devices.append(one)
        elif one.tag in ("clone", "master", "group") and {part.get("class") for part in inner} == {"stonith"}:
            self._devices += inner
            self._around_devices.add(one.get("id"))
        elif one.tag in ("clone", "master") and (mirrored := self._mirrored(one)):
            self._mirrors[one.get("id")] = mirrored
            self._clone(one)
        elif one.tag in ("primitive", "group"):
            self._units[one.get("id")] = [one] if one.tag == "primitive" else inner
            self._metas[one.get("id")] = one
        elif one.tag == "clone" and self._ping is None and pings(one):
            self._ping = one
        elif one.tag == "clone" and self._runs_everywhere(one):
            self._units[one.get("id")] = clusterfs.parts(one)
            self._metas[one.get("id")] = one
            self._everywhere.add(one.get("id"))
        elif one.tag == "clone" and (self._serves_exports(one) or clusterfs.locks(one, self._configuration)):
            self._served.add(one.get("id"))
            for part in clusterfs.volumes(one):
                self._draft.daemon(part.get("type"), self._source.at(part.line), [])  # says why there is none
        elif one.tag != "template":
            self._left_out = True
            runs = ", ".join(dict.fromkeys(part.get("type") for part in one.walk() if part.tag == "primitive"))
            self._draft.note(self._source.at(one.line), f"<{one.tag}> {one.get('id')}{runs and f' ({runs})'}: not "
                                                        "expressed")

    def _serves_exports(self, clone: Element) -> bool:
        types = [one.get("type") for one in clone.walk() if one.tag == "primitive"]
        return [DAEMONS.get(word) for word in types] == ["nfs-server"] and any(
            one.get("type") == "exportfs" for one in self._configuration.walk())

    def _runs_everywhere(self, clone: Element) -> bool:
        """Whether a topology has what ``clone`` runs, the same on each node: a web server, without a disk or an address
        of its own."""
        found = read_settings(self._draft, self._source, clone, "meta_attributes")
        types = [one.get("type") for one in clone.walk() if one.tag == "primitive"]
        kinds = {DAEMONS.get(word.lower(), word) for word in types}
        mounts = clusterfs.mounts(clone)
        own = {"IPaddr", "IPaddr2"} if mounts else {"IPaddr", "IPaddr2", "Filesystem"}
        return (mounts or "nginx" in kinds) and not kinds & own and not (
            is_true(found, "promotable", False) or is_true(found, "globally-unique", False))

    def _mirrored(self, clone: Element) -> str:
        """The resource that a clone of ocf:linbit:drbd mirrors; empty for another clone."""
        for one in clone.all("primitive"):
            if (one.get("provider"), one.get("type")) == ("linbit", "drbd"):
                return self._settings(one).get("drbd_resource", ("", ""))[0]
        return ""

    def _clone(self, clone: Element) -> None:
        """What the clone of a DRBD resource says beside that; two masters are two primaries."""
        for one in (clone, *clone.all("primitive")):
            for name, (value, place) in read_settings(self._draft, self._source, one, "meta_attributes").items():
                word = name.replace("_", "-")
                if word in ("master-max", "promoted-max") and value not in ("0", "1") and one is not clone:
                    self._draft.note(place, f"{one.get('id')}: {name}={value}: without effect: it counts on the clone")
                elif word in ("master-max", "promoted-max") and value not in ("0", "1"):
                    mirror = self._mirror(self._mirrors[clone.get("id")])
                    if not mirror.get("dual_primary") and not any(
                            clusterfs.mounts(other) for block in self._configuration.all("resources")
                            for other in block.all("clone")):
                        self._draft.note(place, f"{clone.get('id')}: {name}={value}: both nodes are primary, and one "
                                                "of them mounts what is on it: a cluster file system is not expressed")
                    mirror["dual_primary"] = True
                    self._doubled.add(clone.get("id"))
                elif word == "target-role" and value.lower() in ("slave", "unpromoted"):
                    self._draft.note(place, f"{one.get('id')} is never promoted (target-role={value}): here it is")
                elif not _is_usual(word, value) and not is_default(USUAL, word, value):
                    self._draft.note(place, f"{clone.get('id')}: {name}={value}: not expressed")
        for one in clone.all("primitive"):
            for op in (op for block in one.all("operations") for op in block.all("op")):
                say_operation(self._draft, self._source, op)
                self._draft.note(self._source.at(one.line), f"{one.get('id')}: its operations are Fenceline's own")

    def _mirror(self, config: str) -> dict[str, Any]:
        clone = next(clone for clone, mirrored in self._mirrors.items() if mirrored == config)
        name = self._draft.drbd_resource(config, self._place(clone))
        return next(one for one in self._draft.raw["storage"]["drbd"] if one["name"] == name)

    def _settings(self, element: Element) -> Settings:
        return read_settings(self._draft, self._source, element, "instance_attributes")

    def _service(self, members: list[str], constraints: Constraints) -> str | None:
        group: list[dict[str, Any]] = []
        place = self._source.at(self._metas[members[0]].line)
        if members[0] in self._everywhere:
            return self._service_everywhere(members[0], place, constraints)
        held = [self._held(name) for name in members]
        sticky = sum(points for points, _ in (*held, *(self._held(name) for name in constraints.kin(members)
                                                       if name in self._units and name not in self._everywhere)))
        opt_in = not is_true(self._properties, "symmetric-cluster", True)
        domain = constraints.domain(self._draft, place, members, min(sticky, INFINITY), opt_in)
        if domain is None:
            why = "it is banned from all of them"
            if opt_in:
                why = "symmetric-cluster is false, and no location lets it run"
            self._draft.note(place, f"{', '.join(members)}: no node may run it, as {why}; left out")
            return None
        for name in members:
            for primitive in self._units[name]:
                part = self._part(primitive, group)
                if part:
                    group.append(part)
        made = self._draft.service(members[0], place, group, domain)
        if made and sticky == 0 and not domain["failback"] and len(domain["nodes"]) > 1:
            self._restless[made] = place
        priority = sum(points for _, points in held)
        if made and priority and self._weighs:
            service = self._draft.raw["services"][made]
            # a node counts it once for each part
            service["meta"] = {"priority": round(priority / len(service["group"])) or 1}
        return made

    def _service_everywhere(self, name: str, place: str, constraints: Constraints) -> str | None:
        """The clone ``name`` as a service that is active on all nodes."""
        nodes = str(len(self._draft.cluster_nodes))
        told = read_settings(self._draft, self._source, self._metas[name], "meta_attributes")
        before = clusterfs.awaited(self._metas[name], self._configuration)
        if before and "interleave" not in {**self._defaults, **told}:
            self._draft.note(place, f"{name} is not interleaved: there it waits until {' and '.join(before)} runs on "
                                    "every node, here on its own")
        for word, (value, where) in told.items():
            if not _is_usual(word, value) and not is_default(USUAL | {("clone-max", nodes)}, word, value):
                self._draft.note(where, f"{name}: {word}={value}: not expressed: it is on every node")
        if any(constraints.scores.get(name, {}).values()):
            self._draft.note(place, f"{name}: where it may run or would rather be: not expressed: it is on every node")
        group: list[dict[str, Any]] = []
        for primitive in self._units[name]:
            self._meta(primitive)
            if part := self._part(primitive, group, everywhere=True):
                group.append(part)
                if part["kind"] == "filesystem":
                    part["monitor_depth"] = 0  # one that reads would take a frozen file system for a failed one
        return self._draft.service(name, place, group, {}, everywhere=True)

    def _held(self, name: str) -> tuple[int, int]:
        """(what holds the unit ``name`` where it is, how much it matters): the sums over its parts. Their other meta
        attributes are notes."""
        outer = self._meta(self._metas[name])
        default = self._defaults.get("resource-stickiness", self._properties.get("default-resource-stickiness",
                                                                                ("0", "")))
        total = priority = 0
        for primitive in self._units[name]:
            own = outer if primitive is self._metas[name] else {**outer, **self._meta(primitive)}
            value, place = own.get("resource-stickiness", default)
            total += parse_score(self._draft, value, place or self._source.name)
            value, place = own.get("priority", self._defaults.get("priority", ("0", "")))
            priority += parse_score(self._draft, value, place or self._source.name) if self._weighs else 0
        return total, priority

    def _meta(self, element: Element) -> Settings:
        """The meta attributes of ``element``."""
        # with underscores, as before Pacemaker 1
        found = {word.replace("_", "-"): told for word, told in read_settings(
            self._draft, self._source, element, "meta_attributes").items()}
        for word, (value, place) in found.items():
            if word == "target-role" and value.lower() == "stopped":
                self._draft.note(place, f"{element.get('id')} is stopped (target-role): here it starts")
            elif word != "resource-stickiness" and (word != "priority" or not self._weighs) and not is_default(
                    USUAL | _OF_GROUPS, word, value):
                self._draft.note(place, f"{element.get('id')}: {word}={value}: not expressed")
        for one in element.all("utilization"):
            self._draft.note(self._source.at(one.line), f"{element.get('id')}: utilization: not expressed")
        return found

    def _part(self, primitive: Element, group: list[dict[str, Any]],
              everywhere: bool = False) -> dict[str, Any] | None:
        draft, place, name = self._draft, self._source.at(primitive.line), primitive.get("id")
        found = self._settings(primitive)
        values = {key: value for key, (value, _) in found.items()}
        kind, agent = primitive.get("class"), primitive.get("type")
        if primitive.get("template"):
            draft.note(place, f"{name}: there is no resource template {primitive.get('template')}; left out")
            return None
        part: dict[str, Any] | None
        if agent in ("IPaddr", "IPaddr2", "IPv6addr") or _moves_an_address(primitive):
            if agent not in ("IPaddr", "IPaddr2", "IPv6addr"):
                draft.note(place, f"{name}: {agent}: in its place an IPaddr2")
            address = values.pop("ip", "") or values.pop("ipv6addr", "")
            part = draft.vip("/".join(filter(None, (address, values.get("cidr_netmask")))), place, group)
            known = {"cidr_netmask", "nic", "broadcast", "lvs_support"}
        elif agent == "Filesystem":
            part = draft.filesystem(values.pop("device", ""), values.pop("directory", ""), values.pop("fstype", ""),
                                    values.pop("options", ""), place, group, everywhere)
            known = {"force_unmount", "fast_stop", "run_fsck"}
        elif agent == "exportfs":
            part = draft.export(values.pop("directory", ""), values.pop("fsid", ""), values.pop("options", ""), place,
                                group)
            known = set()
        else:
            part = draft.daemon(agent, place, group, f"{kind}:{agent}" if kind in ("lsb", "systemd") else None)
            known = set()
        for key, value in values.items():
            if part is not None and key not in known:
                draft.note(found[key][1], f"{name}: {format_pair(key, value)}: not expressed")
        if part is not None:
            import_operations(draft, self._source, primitive, part)
        return part


def _is_usual(word: str, value: str) -> bool:
    usual = _USUAL.get(word, "")
    if usual in ("true", "false"):
        return is_true({word: (value, "")}, word, usual == "false") is (usual == "true")
    return value == usual


def _moves_an_address(primitive: Element) -> bool:
    """Whether an agent of somebody's own, or a cloud's (aws-vpc-move-ip, ns_IPaddr2), has an address that it moves."""
    return primitive.get("class") == "ocf" and "ip" in primitive.get("type").lower() and any(
        pair.get("name") == "ip" and re.fullmatch(r"\d+(\.\d+){3}", pair.get("value"))
        for block in primitive.all("instance_attributes") for pair in block.all("nvpair"))


def _kinds(primitives: list[Element]) -> list[str]:
    """What of these a service has only one: its address, its file system, its daemon."""
    found = ["vip" if one.get("type") in ("IPaddr", "IPaddr2") or _moves_an_address(one) else
             "filesystem" if one.get("type") == "Filesystem" else "daemon" for one in primitives
             if one.get("type").lower() in ("ipaddr", "ipaddr2", "filesystem", *DAEMONS) or _moves_an_address(one)]
    return list(dict.fromkeys(found))
