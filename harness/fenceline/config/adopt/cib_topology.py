"""The topology of an adopted CIB: its machines, networks and disks, and the services to observe.

Pacemaker runs the CIB itself. The topology only tells the observers and the judge what to expect.
A unit is a top-level resource of the CIB: a group, a clone or a standalone primitive. A stub is a dummy that
replaces software that the guests lack. A group entry, or part, is an item of a service's ``group`` in the topology.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import product
from typing import Any

from fenceline.config.adopt.applications import assign_ports, real_applications, runs_unchanged
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.fencing import Fencing, uses_sbd
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.project_paths import is_guest_path
from fenceline.config.adopt.stubs import Stub
from fenceline.config.adopt.volumes import NFS_DEVICE, NFS_HOST, STORAGE_HOST, Volumes, monitor_setting
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.constraints import Constraints, Units
from fenceline.config.convert.pacemaker.converter import CibConverter
from fenceline.config.convert.pacemaker.fence_levels import FenceLevels
from fenceline.config.convert.pacemaker.votequorum import QUORUM_HOST
from fenceline.config.formats.cib.tags import expand_tags
from fenceline.config.formats.cib.values import is_true, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive, deep_copy
from fenceline.config.formats.names import identifier
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.agent_catalog import BOOT_TIME_S, CLUSTER_FILESYSTEMS, GUEST_AGENTS, STUB_START_TIMES_S
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.placement import allowed_nodes, is_leftover
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration


class CibTopology(CibConverter):
    """Builds the topology for a configuration that has a CIB.

    Args:
        config: The source configuration.
        name: The topology's name.
        budget: The failover budget of every service.
        dispositions: Receives what happened to each line of the input.
        forced_stubs: Ids of resources that get a stub even though their software could run.
        suspects: Ids of resources whose failure would go unhandled, according to lint. Their services are listed
            first, so that the generated scenarios test them.

    Attributes:
        raw: The topology, as YAML will have it.
        stubs: The stubs, by resource id.
        questions: (location, question, assumed answer) for everything that the input does not say.
        ids: The resource id of each service whose name differs from it.
    """

    def __init__(
        self,
        config: SourceConfig,
        name: str,
        budget: Budget,
        dispositions: Dispositions,
        forced_stubs: frozenset[str],
        suspects: frozenset[str] = frozenset(),
    ) -> None:
        super().__init__(Draft(name, config.require_cib.source.name), config.require_cib)
        self.config, self.dispositions = config, dispositions
        self._budget = format_duration(budget.total)
        self._suspects = suspects
        #: The group entry of each stub that clients can probe, by resource id.
        self._probed_stubs: dict[str, dict[str, Any]] = {}
        self.stubs: dict[str, Stub] = {}
        self.questions: list[tuple[str, str, str]] = []
        self.ids: dict[str, str] = {}
        self.layout = Layout(config, dispositions)
        for member, machine in self.layout.names.items():
            self.draft.add_node(member, machine)
        self.levels = FenceLevels(self.draft, self.cib, keeps_sbd=True)
        self._real = real_applications(config, forced_stubs)
        self._ports = assign_ports(config, self._real)
        #: Promotable clones that clients already probe at a service's address.
        self._served: set[str] = set()
        self.raw: dict[str, Any] = {
            "name": identifier(name, "adopted"),
            "description": "adopted from " + ", ".join(file.name for file in config.files)[:200],
        }
        self.raw["boot_time"] = format_duration(BOOT_TIME_S)
        self._add_question(
            self.cib.source.name,
            "How long does a server take from power-on until its kernel runs?",
            f"{BOOT_TIME_S:g} s (boot_time)",
        )
        self.volumes = Volumes(config, self.draft, dispositions)
        services = self._services()
        if not services:
            raise FencelineError(
                f"{self.cib.source.name} has no service that can be observed: it needs a group, a resource that runs "
                "on one node at a time, or a clone with an address"
            )
        self.fencing = Fencing(config, self.convert_fencing(self.levels), dispositions, self.volumes.disks())
        self.volumes.links |= self.fencing.links
        if self.fencing.luns:
            self.volumes.luns().extend(self.fencing.luns)
        fencing = self.fencing.raw
        if fencing["method"] == "none":
            for mirror in self.volumes.drbd.raw:
                if mirror.get("fencing") == "resource-and-stonith":
                    mirror["fencing"] = "resource-only"
                    dispositions.record(
                        config.drbd[0].source.name,
                        "stood in",
                        f"{mirror['name']}: fencing resource-only, because the cluster has no fencing",
                    )
        self.raw["nodes"] = self._nodes()
        self.raw["networks"] = self.layout.networks(bool(self.volumes.raw))
        if self.volumes.raw:
            self.raw["storage"] = self.volumes.raw
        self.raw["stack"] = self._stack()
        self.raw["fencing"] = fencing
        self.raw["services"] = services

    def _add_question(self, location: str, question: str, assumed: str) -> None:
        self.questions.append((location, question, assumed))

    # Machines

    def _nodes(self) -> dict[str, Any]:
        nodes: dict[str, Any] = {name: {} for name in self.layout.names.values()}
        nodes |= {machine: {"bmc": str(address)} for machine, address in self.layout.bmcs.items()}
        helpers = {
            STORAGE_HOST: ("storage", "iscsi" in self.volumes.raw or uses_sbd(self.cib)),
            NFS_HOST: ("storage", "nfs" in self.volumes.raw),
            QUORUM_HOST: ("quorum-device", self.config.has_quorum_device),
        }
        nodes |= {name: {"role": role, "memory": "256M"} for name, (role, is_needed) in helpers.items() if is_needed}
        member_addresses = {self.layout.names[name]: self.layout.addresses(name) for name in self.config.members}
        for index, (name, node) in enumerate(nodes.items()):
            if addresses := member_addresses.get(name, {}) | self.layout.management(index):
                node["addresses"] = addresses
        return nodes

    # Cluster software

    def _stack(self) -> dict[str, Any]:
        corosync = self.config.corosync
        quorum: dict[str, Any] = {"policy": "two_node" if self.config.is_two_node else "majority"}
        if self.config.has_quorum_device:
            assert corosync is not None
            algorithm = corosync.last("quorum", "device", "net", "algorithm")
            quorum = {
                "policy": "qdevice",
                "device": QUORUM_HOST,
                "algorithm": algorithm.value if algorithm and algorithm.value in ("ffsplit", "lms") else "ffsplit",
            }
        elif corosync is not None:
            wait_for_all, two_node = corosync.last("quorum", "wait_for_all"), corosync.last("quorum", "two_node")
            quorum["wait_for_all"] = (
                wait_for_all.value == "1" if wait_for_all else two_node is not None and two_node.value == "1"
            )
        policy = self.config.option("no-quorum-policy")
        without_quorum = {"fence": "suicide", "demote": "stop"}.get(policy.value, policy.value) if policy else "stop"
        if without_quorum in ("stop", "freeze", "ignore", "suicide"):
            quorum["without_quorum"] = without_quorum
        stack: dict[str, Any] = {"kind": "pacemaker", "config": "../adopted", **self.layout.timing(), "quorum": quorum}
        placement = self.config.option("placement-strategy")
        if placement and placement.value != "default":
            stack["properties"] = {"placement-strategy": placement.value}
        if self.ids:
            stack["resource_ids"] = self.ids
        if down := _configured_down(self.config, self.layout):
            stack["expected_down"] = down
        return stack

    # Services

    def _services(self) -> dict[str, Any]:
        cib, units = self.cib, Units()
        for unit in cib.top_level:
            if resources := self._resources_in([unit]):
                units.primitives[unit] = [resource.element for resource in resources]
        units.clones = units.primitives.keys() & cib.clones.keys()
        units.promotable = set(filter(cib.is_promotable, units.clones))
        constraints = self.read_constraints(_intended_constraints(cib), units)
        constraints.inherit_bans()
        for clone, followers in constraints.with_promoted.items():
            for unit, (node, score) in product(dict.fromkeys(followers), constraints.promotion_scores.get(clone, ())):
                constraints.add_score(unit, node, score)
        self.convert_services(units, constraints)
        return self.draft.raw["services"]

    def _resources_in(self, units: Iterable[str]) -> list[Primitive]:
        """Return the resources of ``units``, without the connections to remote nodes."""
        resources = (resource for unit in units for resource in self.cib.primitives_in.get(unit, ()))
        return [resource for resource in resources if not resource.is_remote]

    def exclusive_kinds(self, unit: str) -> list[str]:
        """Never merge two colocated groups into one service: an administrator moves each by its own id."""
        return ["group"] if self.cib.top_level[unit].tag == "group" else []

    def add_service(self, members: list[str], domain: dict[str, Any] | None, constraints: Constraints) -> str | None:
        services, resources = self.draft.raw["services"], self._resources_in(members)
        # Name the service after a unit that no other depends on: moving that unit takes the others along.
        needed = {target for dependent, target in constraints.together if dependent in members and dependent != target}
        in_file_order = [unit for unit in self.cib.top_level if unit in members]
        leader = next((unit for unit in in_file_order if unit not in needed), in_file_order[0])
        # Leave a stopped service out, unless all are stopped: there would be nothing left to observe.
        if _are_stopped(resources) and not _are_stopped(
            self._resources_in(self.cib.top_level.keys() - self.cib.clones)
        ):
            self.dispositions.record(
                resources[0].location, "kept", f"{leader} has target-role=Stopped: clients do not probe it"
            )
            return None
        # "of" is the id of the entry's resource. ``_choose_probe`` uses and removes it.
        group = [entry | {"of": resource.id} for resource in resources for entry in self._group_entries(resource)]
        promoted = list(self._promoted_parts(set(members), group))
        waits_for_promotion = any(
            order.get("first-action") == "promote" and leader in dict(self.cib.dependencies(order))
            for order in self.cib.constraints("rsc_order")
        )
        group = [*promoted, *group] if waits_for_promotion else [*group, *promoted]
        if not group:
            return None
        self._choose_probe(group)
        name = identifier(leader, "service")
        while name in services:
            name = f"{name[:27]}-{len(services)}"
        if name != leader:
            self.ids[name] = leader
        service = {
            "group": group,
            # A service that no node may run is still expected to run, so that the scenarios show the mistake.
            "domain": domain or {"nodes": self.draft.cluster_nodes, "ordered": False, "failback": False},
            "failover_budget": self._budget,
        }
        # Scenarios target the first service.
        is_suspect = self._suspects & {resource.id for resource in resources}
        self.draft.raw["services"] = {name: service} | services if is_suspect else services | {name: service}
        return name

    def _promoted_parts(self, units: set[str], group: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
        """Yield the group entries of a promoted clone that clients reach at an address in ``group``.

        ``units`` are the top-level ids of the service. The clone is not part of it, but is colocated with its address.
        """
        if not any(part["kind"] == "vip" for part in group) or any(part.get("port") for part in group):
            return
        colocations = [
            (score_or_zero(constraint.get("score", "INFINITY")), dependent, target)
            for constraint in self.cib.constraints("rsc_colocation")
            if constraint.get("with-rsc-role").lower() not in ("slave", "unpromoted")
            for dependent, target in self.cib.dependencies(constraint)
            if any(part.type.startswith("IPaddr") for part in self.cib.primitives_in.get(dependent, ()))
        ]
        for score, dependent, clone in colocations:
            # If several addresses are colocated with the clone, the one with the highest score is used.
            if (
                dependent in units
                and self.cib.is_promotable(clone)
                and clone not in self._served
                and 0 < score >= max(best for best, _, target in colocations if target == clone)
            ):
                self._served.add(clone)  # One address is enough to probe it.
                yield from (
                    part | {"of": resource.id}
                    for resource in self.cib.primitives_in.get(clone, ())
                    for part in self._group_entries(resource)
                    if part["kind"] == "resource" and part.get("port")
                )
                return

    def add_clone_service(self, clone: str, constraints: Constraints) -> str | None:
        """Add a clone that has a cluster file system or a listening application. Others run, but are not observed."""
        resources = self._resources_in([clone])
        group = []
        for resource in resources:
            if resource.type == "Filesystem" and resource.value("fstype").lower() not in CLUSTER_FILESYSTEMS:
                if NFS_DEVICE.match(resource.value("device")):
                    list(self.volumes.mount(resource))  # only to create the export
                continue
            group += [
                part for part in self._group_entries(resource) if part["kind"] == "filesystem" or part.get("port")
            ]
        inner_id = next((parent.get("id") for parent in resources[0].parents if parent.tag == "group"), resources[0].id)
        name = identifier(inner_id, "service")
        if not group or self.cib.is_promotable(clone):
            self.dispositions.record(
                resources[0].location, "kept", f"{clone} runs on every node; clients do not probe it"
            )
            return None
        if name != inner_id:
            self.ids[name] = inner_id
        self.draft.raw["services"][name] = {"group": group, "active": "all", "failover_budget": self._budget}
        return name

    def _group_entries(self, resource: Primitive) -> Iterator[dict[str, Any]]:
        if resource.id in self._probed_stubs:
            yield self._probed_stubs[resource.id]
        elif resource.type in ("IPaddr2", "IPaddr") and resource.provider == "heartbeat":
            address = self.layout.vip(resource)
            if address is not None:
                yield {"kind": "vip", "address": str(address), **monitor_setting(resource)}
        elif resource.type == "Filesystem" and resource.provider == "heartbeat":
            yield from self.volumes.mount(resource)
        elif self._runs_unchanged(resource):
            return
        elif (software := self._real.get(resource.id)) is not None:
            yield {
                "kind": "resource",
                "agent": resource.agent,
                "port": software.port,
                "process": software.process,
                "packages": list(software.packages),
                "probe": dict(software.ask),
                **monitor_setting(resource),
            }
        else:
            yield from self._stub_entries(resource, self.cib.primitives_in[resource.top_level_id])

    def _runs_unchanged(self, resource: Primitive) -> bool:
        """Return whether ``resource`` runs unchanged and needs no observing. This includes lock managers and shared
        volumes.
        """
        if self.volumes.has_locks and (
            resource.type in ("controld", "lvmlockd")
            or (resource.type == "LVM-activate" and resource.value("vg_access_mode") == "lvmlockd")
        ):
            return True
        return runs_unchanged(resource)

    def _stub_entries(self, resource: Primitive, siblings: list[Primitive]) -> Iterator[dict[str, Any]]:
        if resource.kind != "ocf" and (
            same_unit := next(
                (
                    other
                    for other in self.cib.resources
                    if other.id in self.stubs and (other.kind, other.type) == (resource.kind, resource.type)
                ),
                None,
            )
        ):
            self.dispositions.record(
                resource.location,
                "stood in",
                f"{resource.id}: uses the same systemd unit as {same_unit.id}, and so the same stub",
            )
            yield {"kind": "resource", "agent": _topology_agent(resource), **monitor_setting(resource)}
            return
        mounts = [
            other.value("directory")
            for other in siblings
            if other.type == "Filesystem"
            and is_guest_path(other.value("directory"))
            and siblings.index(other) < siblings.index(resource)
            and "ro" not in other.value("options").split(",")
        ]
        port = self._ports.get(resource.id, 0)
        stop_s = self._stop_time_s(resource)
        address = (
            self.layout.allocate_address()
            if resource.type in GUEST_AGENTS and port and resource.clone is None
            else None
        )
        stub = self.stubs[resource.id] = Stub(
            resource.id,
            port,
            STUB_START_TIMES_S.get(resource.type, 1.0) if port else 0.0,
            stop_s,
            mounts[-1] if mounts and port else "-",
            f"{address}/24" if address else "-",
        )
        listens = f"listens on port {port}, " if port else ""
        listens += f"has the address {address}, " if address else ""
        writes = f"writes to {stub.folder}, " if stub.folder != "-" else ""
        self.dispositions.record(
            resource.location,
            "stood in",
            f"{resource.id} ({resource.agent}): replaced by a stub with the same id, operations and meta attributes; "
            f"{listens}{writes}starts in {stub.start_s:g} s, stops in {stub.stop_s:g} s",
        )
        if port:
            self._add_question(
                resource.location,
                f"How long does {resource.id} take to start and to stop, and on which port does it listen?",
                f"starts in {stub.start_s:g} s, stops in {stub.stop_s:g} s, port {port}",
            )
        if address:
            self._add_question(
                resource.location,
                f"Which address does {resource.id} have, and on which port does it listen?",
                f"{address}, port {port}",
            )
            yield {"kind": "vip", "address": str(address), **monitor_setting(resource)}
        part: dict[str, Any] = {"kind": "resource", "agent": _topology_agent(resource), **monitor_setting(resource)}
        if port:
            part |= {"port": port, "process": stub.process, "probe": {"http": "/"}}
            self._probed_stubs[resource.id] = part
        yield part

    def _stop_time_s(self, resource: Primitive) -> float:
        """Return the stub's stop time in seconds. It is long for a database that is configured for a slow shutdown."""
        for file in self.config.service_files:
            if resource.type in ("mariadb", "mysql", "mysqld") and re.search(
                r"^\s*innodb_fast_shutdown\s*=\s*0", file.source.text, re.MULTILINE
            ):
                return 30.0
        return 0.0

    def _choose_probe(self, group: list[dict[str, Any]]) -> None:
        """Leave one probe in ``group``: on a suspect resource, or else on the last that listens.

        If the group has no VIP, remove all probes.
        """
        probed = sorted((part for part in group if part.get("probe")), key=lambda part: part["of"] in self._suspects)
        for part in probed[:-1]:
            del part["probe"]
        for part in group:
            del part["of"]
        if not any(part["kind"] == "vip" for part in group):
            for part in probed:
                part.pop("probe", None)


def _are_stopped(resources: list[Primitive]) -> bool:
    return all(resource.meta.get("target-role", ("", ""))[0].lower() == "stopped" for resource in resources)


def _intended_constraints(cib: Cib) -> Element:
    """Return a copy of the configuration with the constraints that define the expected placement.

    The topology must expect what the administrator meant, or a mistake would pass. So constraints that a move or a
    fence handler left behind are dropped, a colocation without a score is mandatory, and a colocation by node
    attribute means the same node.
    """
    configuration = deep_copy(cib.root)
    expand_tags(configuration)
    for block in configuration.all("constraints"):
        block.children = [
            constraint
            for constraint in block.children
            if constraint.tag != "rsc_location" or not is_leftover(constraint)
        ]
        for colocation in block.all("rsc_colocation"):
            colocation.attributes.setdefault("score", "INFINITY")
            colocation.attributes.pop("node-attribute", None)
        for element in block.walk():
            if element.get("score"):  # Pacemaker reads an invalid score as 0
                element.attributes["score"] = str(score_or_zero(element.get("score")))
    return configuration


def _configured_down(config: SourceConfig, layout: Layout) -> list[str]:
    """Return the members and resources that the configuration itself keeps down.

    These are members in standby or maintenance; resources that are stopped, unmanaged or banned from every node; and,
    if a member is down, all cloned resources.
    """
    cib, down = config.require_cib, []
    for name, node in cib.nodes.items():
        attributes = cib.settings(node, "instance_attributes")
        if any(is_true(attributes, state, False) for state in ("standby", "maintenance")):
            down.append(layout.names[name])
    has_down_member = bool(down)
    for resource in cib.primitives:
        is_banned = not allowed_nodes(config, {resource.id, *(parent.get("id") for parent in resource.parents)})
        is_off = _are_stopped([resource]) or not is_true(resource.meta, "is-managed", True)
        if is_banned or is_off or (has_down_member and resource.clone):
            down.append(resource.id)
    return down


def _topology_agent(resource: Primitive) -> str:
    """Return the agent's name in a form that a topology accepts."""
    kind = resource.kind if resource.kind in ("ocf", "systemd", "lsb") else "ocf"
    name = re.sub(r"[^A-Za-z0-9_.@-]", "-", resource.type) or "unknown"
    provider = re.sub(r"[^A-Za-z0-9_.-]", "-", resource.provider) or "heartbeat"
    return f"ocf:{provider}:{name.replace('@', '-')}" if kind == "ocf" else f"{kind}:{name}"


def check_unique_ids(cib: Cib) -> None:
    """Check that every primitive has an id of its own.

    Raises:
        FencelineError: If an id is missing or occurs twice.
    """
    seen: set[str] = set()
    for primitive in cib.primitives:
        if primitive.id in seen or not primitive.id:
            problem = f"the resource id {primitive.id} occurs twice" if primitive.id else "a resource has no id"
            raise FencelineError(f"{primitive.location}: {problem}")
        seen.add(primitive.id)
