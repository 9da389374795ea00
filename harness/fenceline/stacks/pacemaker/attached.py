"""Pacemaker on a cluster that Fenceline did not build. It uses only Pacemaker's own tools, not pcs or crmsh."""

from __future__ import annotations

import re
import shlex
import uuid
import zlib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from xml.etree import ElementTree as ET

from fenceline.core.errors import FaultError, UnreadableOutput
from fenceline.core.terminal import one_line
from fenceline.guest.ssh import Session
from fenceline.model import booleans
from fenceline.model.topology import Topology
from fenceline.stacks.attached import Change, FenceDevice, Site, start_units_script
from fenceline.stacks.pacemaker import crm_mon, marked_changes
from fenceline.stacks.pacemaker.fence_devices import enabled_devices, member_names, possible_devices, power_levels
from fenceline.stacks.pacemaker.logs import COROSYNC_LOG, PACEMAKER_LOG
from fenceline.stacks.pacemaker.marked_changes import MarkedOption
from fenceline.stacks.pacemaker.settings import settings_of
from fenceline.stacks.pacemaker.stack import PacemakerStack
from fenceline.stacks.state import ClusterState, ResourceState

#: Seconds for a running transition to end. Until then, a stopped resource may be about to start.
_SETTLE_TIMEOUT_S = 30
_LOG_PATHS_COMMAND = (
    "corosync-cmapctl -g logging.logfile; tr '\\0' '\\n' </proc/$(pgrep -ox pacemakerd)/environ | grep ^PCMK_logfile="
)


class AttachedPacemaker(PacemakerStack):
    """Implements ``AttachedStack`` and ``RestoresConfiguration``. Nodes have their names in the topology."""

    def __init__(
        self, topology: Topology, sessions: Mapping[str, Session], is_reachable: Callable[[str], bool], site: Site
    ) -> None:
        super().__init__(topology, sessions, "", is_reachable)
        self._site, self._names = site, site.member_names
        self._configuration = ET.Element("configuration")
        # The state at the start: the stopped instances of each resource, the started resources, the members in standby.
        self._stopped: Counter[str] = Counter()
        self._started: set[str] = set()
        self._standby: set[str] = set()
        self._has_initial_state = False
        self._scenario_id = ""

    def _parse_state(self, node: str, output: str) -> ClusterState:
        state, machines = super()._parse_state(node, output), {real: name for name, real in self._names.items()}

        def machine(name: str) -> str:
            return machines.get(name, name)

        return replace(
            state,
            coordinator=state.coordinator and machine(state.coordinator),
            members=tuple(
                replace(each, name=machine(each.name), standby=each.standby and machine(each.name) not in self._standby)
                for each in state.members
            ),
            resources=tuple(
                replace(each, nodes=tuple(map(machine, each.nodes))) for each in self._expected_to_run(state)
            ),
            failures=tuple(
                re.sub(r"(?<= on )[^\s:]+", lambda on: machine(on[0]), text, count=1) for text in state.failures
            ),
            fencing=tuple(event | {"target": machine(event["target"])} for event in state.fencing),
        )

    def _expected_to_run(self, state: ClusterState) -> Iterator[ResourceState]:
        """Yield the resources, except as many stopped instances of each as there were at the start."""
        allowed = self._stopped.copy()
        for resource in state.resources:
            if resource.is_stopped and allowed[resource.name]:
                allowed[resource.name] -= 1
            else:
                yield resource

    def _cib(self) -> str:
        return ET.tostring(self._configuration, encoding="unicode")

    def _member_name(self, node: str) -> str:
        return self._names[node]

    def repair_by_hand(self) -> bool:
        """Do nothing: a virtual copy's repairs, such as discarding a former primary's data, would harm real data."""
        return False

    def _query_configuration(self) -> ET.Element:
        try:
            return ET.fromstring(self.command(["cibadmin", "--query", "--scope", "configuration"]))
        except ET.ParseError as error:
            raise UnreadableOutput(f"cibadmin gave no XML: {error}") from error

    def read_configuration(self) -> list[str]:
        self._configuration, self._scenario_id = self._query_configuration(), uuid.uuid4().hex[:8]
        members = sorted(member_names(self._configuration))
        name = self._value("crm_config", "cluster-name") or self._site.cluster_name
        if name != self._site.cluster_name or members != sorted(self._names.values()):
            return [f"these machines are the cluster {name} of {', '.join(members)}: run `fenceline attach` again"]
        has_device = bool(enabled_devices(self._configuration))
        has_watchdog = booleans.PACEMAKER.is_true(self._value("crm_config", "have-watchdog") or "")
        is_enabled = all(
            not booleans.PACEMAKER.is_false(self._value("crm_config", option) or "")
            for option in ("stonith-enabled", "fencing-enabled")  # the second is its name since Pacemaker 3.0.2
        )
        if not is_enabled or not (has_device or has_watchdog):
            return ["it has no fencing, so a test could corrupt its data: configure a device and set stonith-enabled"]
        return ([] if self._has_initial_state else self._accept_initial_state()) or self._state_problems()

    def _accept_initial_state(self) -> list[str]:
        """Take the stopped resources and the members in standby as healthy, or return why that is impossible."""
        outputs = (session.run(crm_mon.VERSION_COMMAND).out for session in self._sessions.values())
        self._version = min(map(crm_mon.parse_version, outputs), default=self._version)
        state = self.state()
        if any(each.is_stopped for each in state.resources):
            if not self._wait_until_idle(_SETTLE_TIMEOUT_S):
                return ["Pacemaker has pending actions: wait until `crm_resource --wait` returns"]
            state = self.state()
        if state.failures:
            return [f"it has failed actions ({state.failures[0]}): fix them, and run `crm_resource --cleanup`"]
        devices = [each for each in state.resources if each.agent.startswith("stonith:")]
        if devices and all(each.is_stopped for each in devices):
            return ["all its fence devices are stopped, so a test could corrupt its data: enable them"]
        for name, service in self.topology.services.items():
            resources = state.resources_of(name)
            if service.vips and resources and all(each.is_stopped for each in resources):
                return [f"the service {name} is stopped: start it, or run `fenceline attach` again to test without it"]
        self._started = {each.name for each in state.resources if each.nodes}
        self._stopped = Counter(each.name for each in state.resources if each.is_stopped)
        eligible = {node for service in self.topology.services for node in self.topology.preferred_nodes(service)}
        self._standby = {  # only a permanent attribute survives a reboot
            node
            for node in self._names.keys() - eligible
            if booleans.PACEMAKER.is_true(self._value(f"nodes/node[@uname='{self._names[node]}']", "standby") or "")
        }
        self._has_initial_state = True
        return []

    def _state_problems(self) -> list[str]:
        state = self.state()
        if state.maintenance:
            return ["it is in maintenance mode"]
        return [f"{each.name} is not managed" for each in state.resources if not each.managed] + [
            f"{member.name} is pending"
            if member.pending
            else f"{member.name} is in standby or maintenance: end that (or attach again to test with a standby)"
            for member in state.members
            if member.standby or member.maintenance
        ]

    def initial_conditions(self) -> list[str]:
        constraints = self._configuration.iterfind("constraints/rsc_location")
        tested = set(map(self._id, self.topology.services))
        bundles = (bundle.get("id") for bundle in self._configuration.iterfind("resources/bundle"))
        conditions = [
            *(
                f"{name} has a stopped instance" if name in self._started else f"{name} is stopped"
                for name in self._stopped
            ),
            *(f"{node} is in standby" for node in sorted(self._standby)),
            *(
                f"the constraint {each.get('id')} is set"
                for each in constraints
                if each.get("id", "").startswith("cli-")
            ),
            *(f"the bundle {name} must recover, but no client probes it" for name in bundles if name not in tested),
        ]
        return list(map(one_line, conditions))

    def member_names_by_id(self) -> dict[str, str]:
        return {node.get("id", ""): node.get("uname", "") for node in self._configuration.iterfind("nodes/node")}

    def log_paths(self, node: str) -> dict[str, str]:
        output = self._sessions[node].run(_LOG_PATHS_COMMAND, check=False).out
        patterns = {COROSYNC_LOG: r"^logging\.logfile \(str\) = (/.*)", PACEMAKER_LOG: "^PCMK_logfile=(/.*)"}
        return {usual: match[1] for usual, pattern in patterns.items() if (match := re.search(pattern, output, re.M))}

    def is_idle(self) -> bool:
        return self._wait_until_idle(2)

    def _value(self, path: str, name: str) -> str | None:
        pair = self._configuration.find(f"{path}/*/nvpair[@name='{name}']")
        return None if pair is None else pair.get("value")

    def power_levels(self, node: str) -> list[list[FenceDevice]]:
        return power_levels(self._configuration, self._names[node])

    def fence_devices(self, node: str) -> list[FenceDevice]:
        return possible_devices(self._configuration, self._names[node])

    def start_script(self, daemon: str = "") -> str:
        return start_units_script(self.topology.stack.member_units(self.topology))

    def cleanup_script(self, service: str, node: str) -> str:
        return shlex.join(["crm_resource", "--cleanup", "--resource", self._id(service), "--node", self._names[node]])

    def refresh_script(self, service: str, node: str) -> str:
        return shlex.join(["crm_resource", "--refresh", "--resource", self._id(service), "--node", self._names[node]])

    # -- changes of the configuration ------------------------------------------------------------------------

    def restore_script(self, change: Change, subject: str) -> str:
        return marked_changes.once_joined(self._undo_script(change, subject), self._mark(change, subject))

    def _mark(self, change: Change, subject: str) -> str:
        return f"fenceline-{self._scenario_id}-{zlib.crc32(f'{change} {subject}'.encode()):08x}"

    def _location_marks(self, service: str) -> dict[str | None, str]:
        """Return the ids of the bans of ``service`` by node, and under None that of its move."""
        mark = self._mark("constraints", service)
        return {None: f"{mark}-move", **{node: f"{mark}-ban-{node}" for node in self._names}}

    def _undo_script(self, change: Change, subject: str) -> str:
        if change == "constraints":
            return "\n".join(map(marked_changes.remove_location_script, self._location_marks(subject).values()))
        return "\n".join(option.undo_script() for option in self._options(self._configuration, change, subject))

    def _options(self, configuration: ET.Element, change: Change, subject: str) -> list[MarkedOption]:
        if change == "maintenance-mode":
            owners, set_tag, value = configuration.findall("crm_config"), "cluster_property_set", "true"
        elif change == "target-role":
            owners = [each for each in configuration.iterfind("resources//*") if each.get("id") == self._id(subject)]
            # The role of a resource overrides that of its group or clone.
            path = f"*//meta_attributes/nvpair[@name='{change}']/../.."
            owners += [child for owner in owners for child in owner.iterfind(path)]
            set_tag, value = "meta_attributes", "Stopped"
        else:
            owners = [each for each in configuration.iterfind("nodes/*") if each.get("uname") == self._names[subject]]
            set_tag, value = "instance_attributes", "on" if change == "standby" else "true"
        mark = self._mark(change, subject)
        return [MarkedOption(f"{mark}-{number}", owner, set_tag, change, value) for number, owner in enumerate(owners)]

    def _switch(self, change: Change, subject: str, on: bool) -> None:
        """Make or undo a marked change. Raise ``FaultError`` rather than overwrite one of the administrator."""
        if not on:
            self.command(["sh", "-c", self._undo_script(change, subject)])
            return
        options = self._options(self._query_configuration(), change, subject)
        expected = self._options(self._configuration, change, subject)
        if [option.previous for option in options] != [option.previous for option in expected]:
            raise FaultError(f"somebody else has changed {change} since the scenario began")
        self.command(["sh", "-c", " && ".join(option.apply_script() for option in options)])

    def standby(self, node: str, on: bool) -> None:
        self._switch("standby", node, on)

    def node_maintenance(self, node: str, on: bool) -> None:
        self._switch("maintenance", node, on)

    def switch_service(self, service: str, on: bool) -> None:
        self._switch("target-role", service, not on)

    def set_property(self, name: str, value: str) -> None:
        """Switch maintenance-mode. Raise ``FaultError`` for other properties, which nothing would restore."""
        if name != "maintenance-mode":
            raise FaultError(f"the property {name} is not changed on an attached cluster")
        self._switch("maintenance-mode", "", booleans.PACEMAKER.is_true(value))

    def move_refusal(self, service: str, node: str) -> str | None:
        moved = (
            each for each in self._configuration.iterfind("resources//*") if each.get("id") == self._moved_id(service)
        )
        resources = {self._moved_id(service), *(child.get("id") for each in moved for child in each.iter())}
        for location in self._configuration.iterfind("constraints/rsc_location[@rsc][@node]"):
            is_here = location.get("node") == self._names[node]
            obstacles = ("-INFINITY",) if is_here else ("INFINITY", "+INFINITY")
            if location.get("rsc") in resources and location.get("score") in obstacles:
                return f"the constraint {location.get('id')} keeps {service} away from {node}, and is not lifted"
        if node not in self.topology.preferred_nodes(service):  # in an opt-in cluster, our constraint would allow it
            return f"the configuration does not let {service} run on {node}"
        return None

    def move(self, service: str, target: str) -> None:
        self._add_location(self._location_marks(service)[None], service, target, "INFINITY")

    def ban(self, service: str, node: str) -> None:
        self._add_location(self._location_marks(service)[node], service, node, "-INFINITY")

    def _add_location(self, mark: str, service: str, node: str, score: str) -> None:
        is_promoted = service in settings_of(self.topology).promoted_clones
        script = marked_changes.add_location_script(
            mark, self._moved_id(service), self._names[node], score, is_promoted
        )
        self.command(["sh", "-c", script])

    def clear_moves(self, service: str) -> None:
        self._switch("constraints", service, on=False)

    def has_moves(self, service: str) -> bool:
        return self._mark("constraints", service) in self.command(["cibadmin", "--query", "--scope", "constraints"])
