"""The topology of an adopted CIB: its machines, networks and disks, and the services to observe.

Pacemaker runs the CIB itself. The topology only tells the observers and the judge what to expect.
A unit is a top-level resource of the CIB: a group, a clone or a standalone primitive. A stub is a dummy that
replaces software that the guests lack. A group entry, or part, is an item of a service's ``group`` in the topology.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from itertools import product
from typing import Any

from fenceline.applications.nfs_server import NFS_SETUP
from fenceline.config.adopt.adoption import CONFIG, Adoption
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.fencing import Fencing, uses_sbd
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.network_layout import QUORUM_HOST, Layout
from fenceline.config.adopt.project_paths import is_guest_path, is_mountpoint
from fenceline.config.adopt.quorum import quorum_section, votes
from fenceline.config.adopt.running_state import stopped_ids
from fenceline.config.adopt.software import iscsi, lvm, nfs
from fenceline.config.adopt.software.recipe import Recipe, Site
from fenceline.config.adopt.software.selection import assign_ports, may_listen, real_software, runs_unchanged
from fenceline.config.adopt.stubs import ADDRESS_PROBE_PORT, MODELLED_PARAMETERS, Stub, registers_by_itself
from fenceline.config.adopt.volumes import NFS_DEVICE, NFS_HOST, STORAGE_HOST, Volumes, monitor_setting
from fenceline.config.convert.pacemaker.constraint_reader import ConstraintReader
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.convert.pacemaker.fence_levels import FenceLevels
from fenceline.config.convert.validation import validate_topology
from fenceline.config.formats.cib.fencing import fencing_delays_s
from fenceline.config.formats.cib.tags import expand_tags
from fenceline.config.formats.cib.values import INFINITY, UNPROMOTED_ROLES, parse_seconds, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive, deep_copy
from fenceline.config.formats.names import identifier
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic
from fenceline.config.source.agent_catalog import (
    CLUSTER_FILESYSTEMS,
    GUEST_AGENTS,
    NFS_SERVERS,
    STUB_START_TIMES_S,
    WEB_SERVER,
)
from fenceline.config.source.failover_budget import Durations, failover_budget, nfs_grace_s
from fenceline.config.source.placement import allowed_nodes, is_leftover, units_on_replicas
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.addressing import address
from fenceline.model.hardware import HARDWARE
from fenceline.model.installation import cib_changes as changes
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.stacks.state import ClusterState

_CLIENT, _NFS_PORT = "storage-client", 2049
PING_AGENTS = ("ping", "pingd")
#: How long the test cluster takes to start a resource that has neither a recipe nor a stub, and to cycle the power of a
#: machine. benchmarks/budget_formula.py compares the resulting budgets with measurements.
_START_TIMES_S, _DEFAULT_START_S, _POWER_CYCLE_S = {"Filesystem": 2.0, "drbd": 2.0}, 0.5, 2.0
#: The time that Pacemaker needs for an action besides the agent's own, and in addition for that of a systemd unit.
_ACTION_S, _UNIT_S = 0.25, 2.0


class CibTopology:
    """Builds the topology for a configuration that has a CIB.

    Args:
        config: The source configuration.
        name: The topology's name.
        explicit_budget: The failover budget that the user has set, such as "45s".
        dispositions: Receives what happened to each line of the input.
        forced_stubs: Ids of resources that get a stub even though their software could run.
        suspects: Ids of resources whose failure would go unhandled, according to lint. Their services are listed
            first, so that the generated scenarios test them.
        state: That of the running cluster. Its bans and stopped clone instances are then expected.

    Attributes:
        raw: The topology, as YAML will have it.
        budget: The failover budget of every service.
        real: The recipes of the resources that run for real, by resource id.
        stubs: The stubs, by resource id.
        limitations: Behaviours by design that make a scenario fail.
        questions: (location, question, assumed answer) for everything that the input does not say.
        ids: The resource id of each service whose name differs from it.
    """

    def __init__(
        self,
        config: SourceConfig,
        name: str,
        explicit_budget: str | None,
        dispositions: Dispositions,
        forced_stubs: frozenset[str],
        suspects: frozenset[str] = frozenset(),
        state: ClusterState | None = None,
    ) -> None:
        self.config, self.cib, self.dispositions = config, config.require_cib, dispositions
        self._services: dict[str, dict[str, Any]] = {}
        self._probed: list[str] = []
        self._suspects, self._state = suspects, state
        #: The group entry of each stub that clients can probe, by resource id.
        self._probed_stubs: dict[str, dict[str, Any]] = {}
        self.stubs: dict[str, Stub] = {}
        self.questions: list[tuple[str, str, str]] = []
        self.ids: dict[str, str] = {}
        self.limitations: list[Diagnostic] = []
        self._promoted_clones: dict[str, str] = {}
        self._included_clones: dict[str, list[str]] = {}
        self._avoids: dict[str, list[str]] = {}
        self._cloned_ports: set[int] = set()
        self.layout = Layout(config, dispositions)
        self.levels = FenceLevels(self.layout.members, self.cib)
        self.volumes = Volumes(config, self.layout.members, dispositions, forced_stubs)
        self.real = self._real_software(forced_stubs)
        self._ports = assign_ports(config, self.real)
        self.raw: dict[str, Any] = {
            "name": identifier(name, "adopted"),
            "description": "adopted from " + ", ".join(file.name for file in config.files)[:200],
        }
        self._add_question(
            self.cib.source.name,
            "How long does a server take from power-on until its kernel runs?",
            f"{HARDWARE['server'].boot_s:g} s (boot_time)",
        )
        self._add_services()
        if not (services := self._services):
            raise FencelineError(
                f"{self.cib.source.name} has nothing that a client could reach: none of its resources is an address, "
                "a file system or an application"
            )
        for resource in self.cib.resources:
            if resource.type == "iSCSILogicalUnit" and resource.id in self.real:
                self.volumes.back(resource)
        self._has_client = any("client" in service for service in services.values())
        self.budget = failover_budget(config, explicit_budget, self._durations())
        for service in services.values():
            service["failover_budget"] = format_duration(self.budget.total)
        self.fencing = Fencing(config, self._fencing(), dispositions, self.volumes.disks())
        # A start may also wait for each timeout of a failover, and for SBD.
        self.raw["form_deadline"] = format_duration(120 + 2 * (self.budget.total + self.fencing.start_delay_s))
        self.volumes.links |= self.fencing.links
        if self.fencing.luns:
            self.volumes.luns().extend(self.fencing.luns)
        self.raw["networks"] = self.layout.networks(bool(self.volumes.raw), self.volumes.drbd.network())
        self.raw["nodes"] = self._nodes()
        if self.volumes.raw:
            self.raw["storage"] = self.volumes.raw
        self.raw["stack"] = self._stack()
        self.raw["fencing"] = self.fencing.raw
        self.raw["services"] = services

    def install(self) -> tuple[Topology, Installation]:
        """Return the valid topology, and what its machines need besides the cluster software's own files.

        Raises:
            FencelineError: If the topology cannot describe the cluster.
        """
        installation = Installation(self.config, self.layout.members, self.layout.new_addresses, self.dispositions)
        topology = validate_topology(self.raw, self.cib.source.name)
        members = self.layout.members.machines if self.volumes.drbd.raw else ()
        addresses = {machine: str(address(topology, machine, "storage")) for machine in members}
        self.volumes.drbd.install(installation, addresses)
        self.volumes.install(installation)
        for resource in self.cib.resources:
            if (recipe := self.real.get(resource.id)) is not None:
                installation.add_recipe(resource, recipe)
                if recipe.entry and resource.id not in self._probed:
                    installation.not_tested.append(f"whether {resource.id} answers: no client probes it")
            elif resource.id in self.stubs:
                installation.add_stub(resource, self.stubs[resource.id])
        real_types = {resource.type for resource in self.cib.resources if resource.id in self.real}
        if real_types & {"exportfs", *NFS_SERVERS}:
            installation.run(*NFS_SETUP)
            if real_types.isdisjoint(NFS_SERVERS):  # The real nodes must start the server at boot.
                installation.run("systemctl --no-block start nfs-server.service")
        return topology, installation

    def adoption(self, installation: Installation) -> Adoption:
        """Return the result, with the ``installation`` that ``install`` began."""
        return Adoption(
            self.raw, installation, self.budget, self.questions, self.limitations, self.layout.new_addresses
        )

    def _add_question(self, location: str, question: str, assumed: str) -> None:
        self.questions.append((location, question, assumed))

    # Software

    def _real_software(self, forced_stubs: frozenset[str]) -> dict[str, Recipe]:
        vips, is_alone = tuple(map(str, self.layout.vips.values())), sum(map(may_listen, self.cib.resources)) == 1
        sites = [
            Site(resource, self.config, self.layout, vips, self._primary_address(resource), is_alone)
            for resource in self.cib.resources
        ]
        groups = self.volumes.groups.values()
        # The recipes of the volume groups are completed when their file systems are known.
        real = real_software(sites, forced_stubs) | {
            resource.id: Recipe() for group in groups for resource in group.resources
        }
        for resource, recipe in (
            (resource, real[resource.id]) for resource in self.cib.resources if resource.id in real
        ):
            self.limitations += filter(None, [recipe.limitation])
            if recipe.assumption:
                self._add_question(resource.location, f"{resource.id}: {recipe.assumption[0]}", recipe.assumption[1])
        return real

    def _primary_address(self, resource: Primitive) -> str:
        follower = self._address_following(resource.top_level_id)
        return str(self.layout.vips[follower.id]) if follower else ""

    def _address_following(self, clone: str) -> Primitive | None:
        """Return the address that is most strongly colocated with ``clone``, or with its promoted instance."""
        candidates = [
            (score_or_zero(constraint.get("score", "INFINITY")), resource)
            for constraint in self.cib.constraints("rsc_colocation")
            if constraint.get("with-rsc-role").lower() not in UNPROMOTED_ROLES
            for dependent, target in self.cib.dependencies(constraint)
            if target == clone and clone in self.cib.clones
            for resource in self.cib.primitives_in.get(dependent, ())
            if resource.id in self.layout.vips
        ]
        score, resource = max(candidates, key=lambda candidate: candidate[0], default=(0, None))
        return resource if score > 0 else None

    def _durations(self) -> Durations:
        has_nfs_client = any("path" in service.get("client", ()) for service in self._services.values())
        return Durations(self._start_s, self._stop_s, _POWER_CYCLE_S, has_nfs_client)

    def _start_s(self, resource: Primitive) -> float:
        known = self.real.get(resource.id) or self.stubs.get(resource.id)
        if known is None:
            return _START_TIMES_S.get(resource.type, _DEFAULT_START_S)
        return known.start_s + _ACTION_S + (_UNIT_S if resource.kind != "ocf" and isinstance(known, Stub) else 0.0)

    def _stop_s(self, resource: Primitive) -> float:
        known = self.real.get(resource.id) or self.stubs.get(resource.id)
        return (known.stop_s if known else 0.0) + (_ACTION_S if resource.kind == "ocf" else _UNIT_S)

    # Machines

    def _nodes(self) -> dict[str, Any]:
        nodes: dict[str, Any] = {name: {} for name in self.layout.names.values()}
        nodes |= {machine: {"bmc": str(bmc)} for machine, bmc in self.layout.bmcs.items()}
        for machine, count in votes(self.config, self.layout):
            nodes[machine]["votes"] = count
        helpers = {
            STORAGE_HOST: ("storage", "iscsi" in self.volumes.raw or uses_sbd(self.cib)),
            NFS_HOST: ("storage", "nfs" in self.volumes.raw),
            QUORUM_HOST: ("quorum-device", self.config.has_quorum_device),
            _CLIENT: ("client", self._has_client),
        }
        nodes |= {name: {"role": role, "memory": "256M"} for name, (role, is_needed) in helpers.items() if is_needed}
        drbd_network = str(self.volumes.drbd.network())
        member_addresses = {self.layout.names[name]: self.layout.addresses(name) for name in self.config.members}
        for index, (name, node) in enumerate(nodes.items()):
            has_clients = name in member_addresses or name == _CLIENT
            addresses = member_addresses.get(name, {}) | (self.layout.service_address(index) if has_clients else {})
            if name in self.volumes.drbd.addresses and self.raw["networks"]["storage"]["subnet"] == drbd_network:
                addresses["storage"] = self.volumes.drbd.addresses[name]
            if addresses := addresses | self.layout.management(index):
                node["addresses"] = addresses
        return nodes

    # Cluster software

    def _fencing(self) -> dict[str, Any]:
        """Return the method, timeout, action, delays and levels of the topology's ``fencing``."""
        if not self.cib.is_on("stonith-enabled", True):
            return {"method": "none"}
        fencing: dict[str, Any] = {"method": "ipmi"}
        if timeout_s := parse_seconds(self.cib.properties.get("stonith-timeout", ("", ""))[0]):
            fencing["timeout"] = format_duration(timeout_s)
        if action := self.cib.properties.get("stonith-action"):
            fencing["action"] = "off" if action[0].lower() in ("off", "poweroff") else "reboot"
        delays_s = fencing_delays_s(self.cib.devices, self.layout.members.machines, self.layout.machine)
        # A delay decides which node wins a fence race only if the nodes' delays differ.
        if len(set(delays_s.values())) > 1:
            fencing["delay"] = {node: format_duration(delay_s) for node, delay_s in delays_s.items() if delay_s}
        return fencing | self.levels.settings()

    def _stack(self) -> dict[str, Any]:
        stack: dict[str, Any] = {
            "kind": "pacemaker",
            "config": CONFIG,
            **self.layout.timing(),
            "quorum": quorum_section(self.config, self.layout),
        }
        placement = self.config.option("placement-strategy")
        if placement and placement.value != "default":
            stack["properties"] = {"placement-strategy": placement.value}
        stopped = stopped_ids(self._state) if self._state else set()
        described = {
            "resource_ids": self.ids,
            "promoted_clones": self._promoted_clones,
            "avoids": self._avoids,
            "cloned_ports": sorted(self._cloned_ports),
            "expected_down": [
                resource.id
                for resource in self.cib.primitives
                if resource.id in stopped or not self.allowed_members(resource)
            ],
        }
        return stack | {key: value for key, value in described.items() if value}

    def allowed_members(self, resource: Primitive) -> Collection[str]:
        """Return the members on which the location constraints allow ``resource``."""
        return allowed_nodes(self.config, {resource.id, *(parent.get("id") for parent in resource.parents)})

    # Services

    def _add_services(self) -> None:
        """Make a service of the units with a mandatory colocation, and one of each clone that clients reach."""
        cib, machines = self.cib, self.layout.members.machines
        units = [unit for unit in cib.top_level if self._resources_in([unit])]
        intended = _intended_constraints(cib, self._state is not None)
        constraints = ConstraintReader(self.layout.members, cib, intended, units).read()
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
        constraints.link_services(self._services, names)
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
        groups = self.volumes.groups.values()
        self.real |= {each.id: lvm.recipe(group, groups, self.config) for group in groups for each in group.resources}

    def _stickiness(self, units: Collection[str]) -> int:
        """Return the total stickiness of ``units``. Pacemaker adds up that of all their primitives."""
        names = ("resource-stickiness", "resource_stickiness")  # the second is from before Pacemaker 1
        scores = (
            score_or_zero(next((value for name, (value, _) in reversed(primitive.meta.items()) if name in names), ""))
            for unit in units
            for primitive in self.cib.primitives_in.get(unit, ())
        )
        return min(INFINITY, sum(scores))

    def _resources_in(self, units: Iterable[str]) -> list[Primitive]:
        """Return the resources of ``units``, without the connections to remote nodes."""
        resources = (resource for unit in units for resource in self.cib.primitives_in.get(unit, ()))
        return [resource for resource in resources if not resource.is_remote]

    def _add_service(self, members: list[str], domain: dict[str, Any] | None, constraints: Constraints) -> str | None:
        """Add the service of the units ``members``, and return its name, or None if it has nothing to observe."""
        services, resources = self._services, self._resources_in(members)
        # Name the service after a unit that no other depends on: moving that unit takes the others along.
        needed = {target for dependent, target in constraints.together if dependent in members and dependent != target}
        in_file_order = [unit for unit in self.cib.top_level if unit in members]
        leader = next((unit for unit in in_file_order if unit not in needed), in_file_order[0])
        # "of" is the id of the entry's resource. It is removed again below.
        group = [entry | {"of": resource.id} for resource in resources for entry in self._group_entries(resource)]
        group = self._without_extra_exports(group)
        client = self._add_nfs_server(resources, group) or self._iscsi_client(resources, group)
        clone, cloned = self._cloned_application(resources, group)
        waits_for_promotion = any(
            order.get("first-action") == "promote" and leader in dict(self.cib.dependencies(order))
            for order in self.cib.constraints("rsc_order")
        )
        is_real = any(entry["of"] in self.real for entry in cloned)
        group = [*cloned, *group] if waits_for_promotion or is_real else [*group, *cloned]
        if not group:
            return None
        probed = self._choose_probe(group, cloned if self.cib.is_promotable(clone) else [], has_client=bool(client))
        self._probed.append(probed)
        name = identifier(leader, "service")
        while name in services:
            name = f"{name[:27]}-{len(services)}"
        if name != leader:
            self.ids[name] = leader
        service: dict[str, Any] = {
            "group": group,
            # A service that no node may run is still expected to run, so that the scenarios show the mistake.
            "domain": domain or {"nodes": self.layout.members.machines, "ordered": False, "failback": False},
        }
        service |= {"client": client} if client else {}
        if probed in self.real and (guarantees := self.real[probed].guarantees) is not None:
            service["guarantees"] = dict(guarantees)
            for entry in group:
                self.volumes.enlarge(entry)
        if cloned:
            self._included_clones[name] = [clone]
            self._describe_clone(name, service, clone, cloned)
        for entry in group:
            del entry["of"]
        # The first service gets all scenarios.
        is_suspect = self._suspects & {resource.id for resource in resources}
        self._services = {name: service} | services if is_suspect else services | {name: service}
        return name

    def _without_extra_exports(self, group: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Return ``group`` with either its disks or one NFS mount. Mounting an export twice does no harm."""
        exports = [entry for entry in group if "export" in entry]
        has_disk = sum(entry["kind"] == "filesystem" for entry in group) > len(exports)
        extra = exports if has_disk else exports[1:]
        for entry in extra:
            location = self.cib.primitives_in[entry["of"]][0].location
            self.dispositions.record(location, "kept", f"{entry['mountpoint']} is mounted, but is not observed")
        return [entry for entry in group if entry not in extra]

    def _cloned_application(
        self, resources: list[Primitive], group: list[dict[str, Any]]
    ) -> tuple[str, list[dict[str, Any]]]:
        """Return (id, group entries) of the clone that clients reach at an address among ``resources``.

        That is a clone which the address follows, or else a web server that runs everywhere. There is none if ``group``
        has an application of its own, unless the address follows a promoted instance.
        """
        followed = [clone for clone in self.cib.clones if self._address_following(clone) in resources]
        candidates = [clone for clone in followed if self.cib.is_promotable(clone)]
        has_vip, has_port = (any(key in entry for entry in group) for key in ("address", "port"))
        if has_vip and not has_port:
            candidates += followed + [
                resource.top_level_id
                for resource in self.cib.resources
                if resource.clone and WEB_SERVER.search(resource.type)
            ]
        for clone in candidates:
            entries = [
                entry | {"of": resource.id}
                for resource in self.cib.primitives_in.get(clone, ())
                if self._ports.get(resource.id)
                for entry in self._group_entries(resource)
            ]
            if entries:
                return clone, entries
        return "", []

    def _describe_clone(self, name: str, service: dict[str, Any], clone: str, entries: list[dict[str, Any]]) -> None:
        """Tell the judge where the ``entries`` of ``clone`` run, which the service ``name`` follows."""
        is_promotable, application = self.cib.is_promotable(clone), self.cib.primitives_in[entries[0]["of"]][0]
        if is_promotable:
            self._promoted_clones[name] = clone
        runs_everywhere = len(self.allowed_members(application)) == len(self.config.members)
        if (
            is_promotable
            and application.id in self.real
            and runs_everywhere
            and not service["domain"].get("restricted")
        ):
            entries[0]["promotable"] = True
        elif not is_promotable or application.id in self.real:  # a promotable stub listens only on the primary
            self._cloned_ports |= {entry["port"] for entry in entries if "port" in entry}

    def _add_nfs_server(self, resources: list[Primitive], group: list[dict[str, Any]]) -> dict[str, Any] | None:
        """If the service exports a file system, add the server to ``group``. Return the ``client`` that mounts it."""
        real = [resource for resource in self.cib.resources if resource.id in self.real]
        exports = [resource for resource in real if resource.type == "exportfs"]
        server = next((resource for resource in real if resource.type in NFS_SERVERS), None)
        path = nfs.mounted_path([resource for resource in exports if resource in resources], exports)
        disks = [entry for entry in group if entry["kind"] == "filesystem" and "export" not in entry]
        has_usable_disk = bool(disks) and " " not in disks[0]["mountpoint"]
        if path is None or not has_usable_disk or not any(entry["kind"] == "vip" for entry in group):
            return None
        daemon = {
            "kind": "daemon",
            "name": "nfs-server",
            "agent": self.agent_of(server) if server else "systemd:nfs-server",
            "port": _NFS_PORT,
            "grace": format_duration(max(10.0, nfs_grace_s(self.config))),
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
        keys = iscsi.client([resource for resource in resources if resource.id in self.real])
        return self._next_client() | keys if keys and any(entry["kind"] == "vip" for entry in group) else None

    def _next_client(self) -> dict[str, Any]:
        return {"node": _CLIENT, "port": 80 + sum("client" in service for service in self._services.values())}

    def _add_clone_service(self, clone: str) -> str | None:
        """Add a clone that has a cluster file system or a listening application. Others run, but are not observed."""
        resources = self._resources_in([clone])
        group = []
        for resource in resources:
            if resource.type == "Filesystem" and resource.value("fstype").lower() not in CLUSTER_FILESYSTEMS:
                if NFS_DEVICE.match(resource.value("device")):
                    list(self.volumes.mount(resource))  # only to create the export
                continue
            entries = self._group_entries(resource)
            group += [part | {"of": resource.id} for part in entries if part["kind"] == "filesystem" or "port" in part]
        inner_id = next((parent.get("id") for parent in resources[0].parents if parent.tag == "group"), resources[0].id)
        name = identifier(inner_id, "service")
        meta = self.cib.meta_of(self.cib.clones[clone])
        promoted_max = score_or_zero((meta.get("promoted-max") or meta.get("master-max") or ("1", ""))[0])
        is_uniform = not self.cib.is_promotable(clone) or (
            promoted_max >= len(self.config.members) and self._address_following(clone) is None
        )
        if not group or not is_uniform:
            self.dispositions.record(resources[0].location, "kept", f"{clone} runs on every node")
            return None
        for entry in [entry for entry in group if "probe" in entry][:-1]:
            del entry["probe"]
        for entry in group:
            resource_id = entry.pop("of")
            self._probed += [resource_id] if "probe" in entry else []
        if name != inner_id:
            self.ids[name] = inner_id
        self._services[name] = {"group": group, "active": "all"}
        return name

    def _group_entries(self, resource: Primitive) -> Iterator[dict[str, Any]]:
        if resource.id in self._probed_stubs:
            yield self._probed_stubs[resource.id]
        elif resource.id in self.layout.vips:
            yield {"kind": "vip", "address": str(self.layout.vips[resource.id]), **monitor_setting(resource)}
        elif resource.agent == "ocf:heartbeat:Filesystem":
            yield from self.volumes.mount(resource)
        elif self._runs_unchanged(resource):
            return
        elif (recipe := self.real.get(resource.id)) is not None:
            if recipe.entry:
                yield {
                    "kind": "resource",
                    "agent": self.agent_of(resource),
                    **recipe.entry,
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
        return runs_unchanged(resource) or resource.id in self.layout.unconnected or resource.type in PING_AGENTS

    def agent_of(self, resource: Primitive) -> str:
        """Return the agent that runs ``resource`` in the test cluster. An init script becomes a systemd unit."""
        recipe = self.real.get(resource.id)
        if recipe is not None and recipe.agent:
            return recipe.agent
        name = re.sub(r"[^A-Za-z0-9_.@-]", "-", resource.type) or "unknown"
        provider = re.sub(r"[^A-Za-z0-9_.-]", "-", resource.provider) or "heartbeat"
        return f"ocf:{provider}:{name.replace('@', '-')}" if resource.kind == "ocf" else f"systemd:{name}"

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
            yield {"kind": "resource", "agent": self.agent_of(resource), **monitor_setting(resource)}
            return
        mounts = [
            other.value("directory")
            for other in siblings
            if other.type == "Filesystem"
            and (is_guest_path(other.value("directory")) or is_mountpoint(other.value("directory")))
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
            registers_by_itself(resource),
        )
        if not stub.registers:
            self.limitations.append(_manual_registration(resource))
        listens = f"listens on port {port}, " if port else ""
        listens += f"has the address {address}, " if address else ""
        writes = f"writes to {stub.folder}, " if stub.folder != "-" else ""
        self.dispositions.record(
            resource.location,
            "stood in",
            f"{resource.id} ({resource.agent}): replaced by a stub with the same id, operations and meta attributes; "
            f"{listens}{writes}starts in {stub.start_s:g} s, stops in {stub.stop_s:g} s",
        )
        self.dispositions.record_ignored(resource, MODELLED_PARAMETERS.get(resource.type, set()))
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
        part: dict[str, Any] = {"kind": "resource", "agent": self.agent_of(resource), **monitor_setting(resource)}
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

    def _choose_probe(self, group: list[dict[str, Any]], promoted: list[dict[str, Any]], has_client: bool) -> str:
        """Leave one probe in ``group``, and return the id of its resource, or "" if there is none.

        A suspect resource is preferred, then the ``promoted`` one, then real software, then the last that listens. A
        group without a VIP has no probe. If nothing listens, clients probe the VIP itself.
        """
        vips = [entry for entry in group if entry["kind"] == "vip"]
        probed = sorted(
            (entry for entry in group if "probe" in entry),
            key=lambda entry: (entry["of"] in self._suspects, entry in promoted, entry["of"] in self.real),
        )
        chosen = probed.pop()["of"] if probed and vips and not has_client else ""
        for entry in probed:
            del entry["probe"]
        if vips and not chosen and not has_client:
            vips[0]["probe_port"] = ADDRESS_PROBE_PORT
        return chosen


def _manual_registration(resource: Primitive) -> Diagnostic:
    return Diagnostic(
        (resource.location_of("AUTOMATED_REGISTER"),),
        f"{resource.id}: AUTOMATED_REGISTER is false: after a takeover the former primary stays stopped until an "
        "administrator registers it. Until then there is no secondary",
        rule="manual-rejoin",
        reference="ocf_suse_SAPHana(7), AUTOMATED_REGISTER",
        shown_by=SHOWN_BY_REJOIN,
        severity="note",
        changes=(changes.set_parameter(resource.id, "AUTOMATED_REGISTER", "true"),),
    )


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
