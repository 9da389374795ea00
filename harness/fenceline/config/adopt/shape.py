"""The topology of a cluster whose CIB was handed over: what is promised, and what its machines, networks and disks are.
The CIB itself is run as it is; here stands what the witnesses look at and the judge goes by."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from fenceline.config.source.agent_catalog import BOOT_TIME_S, CLUSTER_FILESYSTEMS, GUEST_AGENTS, STUB_START_TIMES_S
from fenceline.config.adopt.agents import is_plain, ports, themselves
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.adopt.fate import Fates
from fenceline.config.adopt.fencing import Fencing, uses_sbd
from fenceline.config.adopt.layout import Layout
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.adopt.outlets import Outlets
from fenceline.config.source.placement import service_relations, failover_domain, configured_down, colocated_services
from fenceline.config.adopt.project_paths import is_guest_path
from fenceline.config.adopt.standins import StandIn
from fenceline.config.adopt.volumes import NFS, NFS_HOST, STORAGE_HOST, Volumes, monitor
from fenceline.config.formats.cib.values import score_or_zero
from fenceline.config.formats.names import identifier
from fenceline.config.convert.votequorum import QUORUM_HOST
from fenceline.core.errors import FencelineError
from fenceline.model.placement_rules import find_cycle
from fenceline.model.units import format_duration


class Shape:
    """``raw`` is the topology; ``standins`` what runs in the place of what; ``questions`` what was assumed.
    Scenarios are about what is ``blamed`` (ids of resources) where there is a choice."""

    def __init__(self, config: SourceConfig, name: str, budget: Budget, fates: Fates, stood_in: frozenset[str],
                 blamed: frozenset[str] = frozenset()) -> None:
        self.original, self.cib, self.fates = config, config.cib, fates
        self._blamed = blamed
        #: {id of a stand-in: the part that clients may ask}
        self._asking: dict[str, dict[str, Any]] = {}
        self.standins: dict[str, StandIn] = {}
        self.questions: list[tuple[str, str, str]] = []
        self.ids: dict[str, str] = {}
        self.layout = Layout(config, fates)
        self.outlets = Outlets(self.cib, self.layout)
        self._real = themselves(config, stood_in)
        self._ports = ports(config, self._real)
        #: Promotable clones that clients ask at the address of a service.
        self._served: set[str] = set()
        self.raw: dict[str, Any] = {"name": identifier(name, "adopted"), "description": "adopted from "
                                    + ", ".join(one.name for one in config.files)[:200]}
        self.raw["boot_time"] = format_duration(BOOT_TIME_S)
        self._ask(self.cib.source.name, "How long does a server take from its power-on until its kernel runs?",
                  f"{BOOT_TIME_S:g} s (boot_time)")
        self.volumes = Volumes(config, fates)
        services = self._services(budget)
        if not services:
            raise FencelineError(f"{self.cib.source.name}: nothing that it runs can be watched: there is no group and "
                                 "no resource that runs on one node at a time, nor a clone with an address")
        self.fencing = Fencing(config, self.layout, self.outlets, fates, self.volumes.disks())
        self.volumes.links |= self.fencing.links
        if self.fencing.luns:
            self.volumes.luns().extend(self.fencing.luns)
        fencing = self.fencing.raw
        if fencing["method"] == "none":
            for mirror in self.volumes.mirrors.raw:
                if mirror.get("fencing") == "resource-and-stonith":
                    mirror["fencing"] = "resource-only"
                    fates.say(config.drbd[0].source.name, "stood in",
                              f"{mirror['name']}: fencing resource-only, as the cluster fences nobody")
        self.raw["nodes"] = self._nodes()
        self.raw["networks"] = self.layout.networks(bool(self.volumes.raw))
        if self.volumes.raw:
            self.raw["storage"] = self.volumes.raw
        self.raw["stack"] = self._stack()
        self.raw["fencing"] = fencing
        self.raw["services"] = services

    def _ask(self, place: str, question: str, assumed: str) -> None:
        self.questions.append((place, question, assumed))

    # machines

    def _nodes(self) -> dict[str, Any]:
        found: dict[str, Any] = {name: {} for name in self.layout.names.values()}
        found |= {own: {"bmc": str(address)} for own, address in self.layout.bmcs.items()}
        helpers = {STORAGE_HOST: ("storage", "iscsi" in self.volumes.raw or uses_sbd(self.cib)),
                   NFS_HOST: ("storage", "nfs" in self.volumes.raw),
                   QUORUM_HOST: ("quorum-device", self.original.has_quorum_device)}
        found |= {name: {"role": role, "memory": "256M"} for name, (role, there) in helpers.items() if there}
        told = {self.layout.names[name]: self.layout.addresses(name) for name in self.original.members}
        for index, (name, node) in enumerate(found.items()):
            if own := told.get(name, {}) | self.layout.management(index):
                node["addresses"] = own
        return found

    # cluster software

    def _stack(self) -> dict[str, Any]:
        corosync = self.original.corosync
        quorum: dict[str, Any] = {"policy": "two_node" if self.original.is_two_node else "majority"}
        if self.original.has_quorum_device:
            told = corosync.last("quorum", "device", "net", "algorithm")
            quorum = {"policy": "qdevice", "device": QUORUM_HOST,
                      "algorithm": told.value if told and told.value in ("ffsplit", "lms") else "ffsplit"}
        elif corosync is not None:
            waits, two = corosync.last("quorum", "wait_for_all"), corosync.last("quorum", "two_node")
            quorum["wait_for_all"] = waits.value == "1" if waits else two is not None and two.value == "1"
        policy = self.original.option("no-quorum-policy")
        word = {"fence": "suicide", "demote": "stop"}.get(policy.value, policy.value) if policy else "stop"
        if word in ("stop", "freeze", "ignore", "suicide"):
            quorum["without_quorum"] = word
        found: dict[str, Any] = {"kind": "pacemaker", "config": "../adopted", **self.layout.timing(), "quorum": quorum}
        placement = self.original.option("placement-strategy")
        if placement and placement.value != "default":
            found["properties"] = {"placement-strategy": placement.value}
        if self.ids:
            found["ids"] = self.ids
        if down := configured_down(self.original, self.layout):
            found["down"] = down
        return found

    # services

    def _services(self, budget: Budget) -> dict[str, Any]:
        cib = self.cib
        found: dict[str, Any] = {}
        own: dict[str, str] = {}
        units = colocated_services(cib)
        stopped = {unit for unit, parts in units.items() if unit not in cib.clones and all(
            one.meta.get("target-role", ("", ""))[0].lower() == "stopped" for one in parts)}
        if stopped == units.keys() - cib.clones.keys():
            stopped = set()  # there is nothing else that somebody could ask
        for unit, parts in units.items():
            if unit in cib.clones:
                if everywhere := self._clone(unit, parts, budget):
                    found |= everywhere
                    own[unit] = next(iter(everywhere))
                continue
            name = identifier(unit, "service")
            while name in found:
                name = f"{name[:27]}-{len(found)}"
            if unit in stopped:
                self.fates.say(parts[0].location, "kept", f"{unit} is stopped by hand: nobody asks it")
                continue
            group = [part | {"of": one.id} for one in parts for part in self._part(one)]
            promoted = list(self._promoted({one.top_level_id for one in parts}, group))
            waits = any(one.get("first-action") == "promote" and unit in {then for then, _ in cib.dependencies(one)}
                        for one in cib.constraints("rsc_order"))
            group = [*promoted, *group] if waits else [*group, *promoted]
            if not any(part["kind"] in ("vip", "filesystem", "resource") for part in group):
                continue
            self._asked(group)
            if self._blamed & {one.id for one in parts}:
                found = {name: {}, **found}
            found[name] = {"group": group, "domain": failover_domain(self.original, self.layout, parts),
                           "failover_budget": format_duration(budget.total)}
            own |= {one.top_level_id: name for one in parts}
            if name != unit:
                self.ids[name] = unit
        for name in dict.fromkeys(own.values()):
            if "active" not in found[name]:
                found[name] |= service_relations(self.cib, name, own)
        _without_circles(found)
        return found

    def _promoted(self, units: set[str], group: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
        """What listens where ``units`` are, though it is no part of it: an address that is with a promoted instance."""
        if not any(part["kind"] == "vip" for part in group) or any(part.get("port") for part in group):
            return
        told = [(score_or_zero(one.get("score", "INFINITY")), *pair) for one in self.cib.constraints("rsc_colocation")
                if one.get("with-rsc-role").lower() not in ("slave", "unpromoted") for pair in self.cib.dependencies(one)
                if any(part.type.startswith("IPaddr") for part in self.cib.primitives_in.get(pair[0], ()))]
        for score, mine, other in told:
            # who only would like to be there leaves it to who must
            if mine in units and self.cib.is_promotable(other) and other not in self._served and 0 < score >= max(
                    best for best, _, its in told if its == other):
                self._served.add(other)  # one address is enough to ask it
                yield from (part | {"of": inner.id} for inner in self.cib.primitives_in.get(other, ())
                            for part in self._part(inner) if part["kind"] == "resource" and part.get("port"))
                return

    def _clone(self, unit: str, parts: list[Primitive], budget: Budget) -> dict[str, Any]:
        """What runs on every node: a service that is active on all, where it has a cluster file system or a daemon that
        clients ask; else it is run, and not watched."""
        group = []
        for one in parts:
            if one.type == "Filesystem" and one.value("fstype").lower() not in CLUSTER_FILESYSTEMS:
                if NFS.match(one.value("device")):
                    list(self.volumes.mount(one))
                continue
            group += [part for part in self._part(one) if part["kind"] == "filesystem" or part.get("port")]
        inner = next((outer.get("id") for outer in parts[0].parents if outer.tag == "group"), parts[0].id)
        name = identifier(inner, "service")
        if not group or self.cib.is_promotable(unit):
            self.fates.say(parts[0].location, "kept", f"{unit} runs on every node; no client of ours asks it")
            return {}
        if name != inner:
            self.ids[name] = inner
        return {name: {"group": group, "active": "all", "failover_budget": format_duration(budget.total)}}

    def _part(self, one: Primitive) -> Iterator[dict[str, Any]]:
        if one.id in self._asking:
            yield self._asking[one.id]
        elif one.type in ("IPaddr2", "IPaddr") and one.provider == "heartbeat":
            address = self.layout.vip(one)
            if address is not None:
                yield {"kind": "vip", "address": str(address), **monitor(one)}
        elif one.type == "Filesystem" and one.provider == "heartbeat":
            yield from self.volumes.mount(one)
        elif self._is_plain(one):
            return
        elif (known := self._real.get(one.id)) is not None:
            yield {"kind": "resource", "agent": one.agent, "port": known.port, "process": known.process,
                   "packages": list(known.packages), "ask": dict(known.ask), **monitor(one)}
        else:
            yield from self._stand_in(one, [other for other in self.cib.primitives_in.get(one.top_level_id, ())])

    def _is_plain(self, one: Primitive) -> bool:
        """Whether ``one`` is run as it is and has nothing to be watched: lock managers and shared volumes, too."""
        if self.volumes.has_locks and (one.type in ("controld", "lvmlockd") or (
                one.type == "LVM-activate" and one.value("vg_access_mode") == "lvmlockd")):
            return True
        return is_plain(one)

    def _stand_in(self, one: Primitive, beside: list[Primitive]) -> Iterator[dict[str, Any]]:
        if one.kind != "ocf" and (twin := next((other for other in self.cib.resources if other.id in self.standins
                                                and (other.kind, other.type) == (one.kind, one.type)), None)):
            self.fates.say(one.location, "stood in", f"{one.id}: the same unit as {twin.id}: the same stand-in")
            yield {"kind": "resource", "agent": _agent(one), **monitor(one)}
            return
        mounts = [other.value("directory") for other in beside if other.type == "Filesystem"
                  and is_guest_path(other.value("directory")) and beside.index(other) < beside.index(one)
                  and "ro" not in other.value("options").split(",")]
        port = self._ports.get(one.id, 0)
        stops = self._slow_stop(one)
        own = self.layout.own_address() if one.type in GUEST_AGENTS and port and one.clone is None else None
        made = self.standins[one.id] = StandIn(one.id, port, STUB_START_TIMES_S.get(one.type, 1.0) if port else 0.0, stops,
                                               mounts[-1] if mounts and port else "-", f"{own}/24" if own else "-")
        where = f"listens on {port}, " if port else ""
        where += f"has the address {own}, " if own else ""
        writes = f"writes into {made.folder}, " if made.folder != "-" else ""
        self.fates.say(one.location, "stood in", f"{one.id} ({one.agent}): a stand-in of the same id, operations and meta "
                                              f"attributes; {where}{writes}starts in {made.starts:g} s, stops in "
                                              f"{made.stops:g} s")
        if port:
            self._ask(one.location, f"How long do the start and the stop of {one.id} take, and where does it listen?",
                      f"starts in {made.starts:g} s, stops in {made.stops:g} s, port {port}")
        if own:
            self._ask(one.location, f"Which address has {one.id}, and where does it listen?", f"{own}, port {port}")
            yield {"kind": "vip", "address": str(own), **monitor(one)}
        part: dict[str, Any] = {"kind": "resource", "agent": _agent(one), **monitor(one)}
        if port:
            part |= {"port": port, "process": made.process, "ask": {"http": "/"}}
            self._asking[one.id] = part
        yield part

    def _slow_stop(self, one: Primitive) -> float:
        """A database that is told to shut down slowly does."""
        for own in self.original.service_files:
            if one.type in ("mariadb", "mysql", "mysqld") and re.search(
                    r"^\s*innodb_fast_shutdown\s*=\s*0", own.source.text, re.MULTILINE):
                return 30.0
        return 0.0

    def _asked(self, group: list[dict[str, Any]]) -> None:
        """Clients ask what is blamed, else what stands in front: the last that listens."""
        asked = sorted((part for part in group if part.get("ask")), key=lambda part: part["of"] in self._blamed)
        for part in asked[:-1]:
            del part["ask"]
        for part in group:
            del part["of"]
        if not any(part["kind"] == "vip" for part in group):
            for part in asked:
                part.pop("ask", None)

def _without_circles(services: dict[str, Any]) -> None:
    """Takes away what makes services wait for each other: nothing of that kind is promised."""
    for word in ("after", "colocated_with"):
        while names := find_cycle({name: service.get(word, ()) for name, service in services.items()}):
            first = services[names[0]]
            first[word].remove(names[1])
            if not first[word]:
                del first[word]


def _agent(one: Primitive) -> str:
    """The agent as a topology takes it."""
    kind = one.kind if one.kind in ("ocf", "systemd", "lsb") else "ocf"
    name = re.sub(r"[^A-Za-z0-9_.@-]", "-", one.type) or "unknown"
    provider = re.sub(r"[^A-Za-z0-9_.-]", "-", one.provider) or "heartbeat"
    return f"ocf:{provider}:{name.replace('@', '-')}" if kind == "ocf" else f"{kind}:{name}"


def check(cib: Cib) -> None:
    """Raises:
        FencelineError: two resources have one id.
    """
    seen: set[str] = set()
    for one in cib.primitives:
        if one.id in seen or not one.id:
            raise FencelineError(f"{one.location}: {one.id + ' is there twice' if one.id else 'a resource without an id'}")
        seen.add(one.id)
