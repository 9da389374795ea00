"""Pacemaker on a cluster that Fenceline did not build. It uses only Pacemaker's own tools, not pcs or crmsh."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Mapping
from dataclasses import replace
from xml.etree import ElementTree as ET

from fenceline.core.errors import UnreadableOutput
from fenceline.guest.ssh import Session
from fenceline.model import booleans
from fenceline.model.topology import Topology
from fenceline.stacks.attached import Change, FenceDevice, Site
from fenceline.stacks.pacemaker.stack import PacemakerStack, move_constraints
from fenceline.stacks.state import ClusterState

#: Fence agents that cannot switch a machine off and on.
_NO_POWER_AGENT = re.compile(r"fence_(sbd|watchdog|kdump|scsi|mpath|heuristics_ping|dummy|manual|ack_manual|legacy)")
#: Agents whose device belongs to one machine, whatever plug they are asked for.
_BMC_AGENT = re.compile(r"fence_(ipmi|ilo|idrac|drac|imm|redfish|amt|irmc|rsb)")


class AttachedPacemaker(PacemakerStack):
    """Implements ``AttachedStack`` and ``RestoresConfiguration``. Nodes have their names in the topology."""

    def __init__(
        self, topology: Topology, sessions: Mapping[str, Session], is_reachable: Callable[[str], bool], site: Site
    ) -> None:
        super().__init__(topology, sessions, "", is_reachable)
        self._site, self._names = site, site.member_names
        self._configuration = ET.Element("configuration")

    def _parse_state(self, node: str, output: str) -> ClusterState:
        state, machines = super()._parse_state(node, output), {real: name for name, real in self._names.items()}

        def machine(name: str) -> str:
            return machines.get(name, name)

        return replace(
            state,
            coordinator=state.coordinator and machine(state.coordinator),
            members=tuple(replace(member, name=machine(member.name)) for member in state.members),
            resources=tuple(replace(each, nodes=tuple(map(machine, each.nodes))) for each in state.resources),
            failures=tuple(
                re.sub(r"(?<= on )[^\s:]+", lambda on: machine(on[0]), text, count=1) for text in state.failures
            ),
            fencing=tuple(event | {"target": machine(event["target"])} for event in state.fencing),
        )

    def _cib(self) -> str:
        return ET.tostring(self._configuration, encoding="unicode")

    def _member_name(self, node: str) -> str:
        return self._names[node]

    def repair_by_hand(self) -> bool:
        """Do nothing: a virtual copy's repairs, such as discarding a former primary's data, would harm real data."""
        return False

    def read_configuration(self) -> list[str]:
        try:
            self._configuration = ET.fromstring(self.command(["cibadmin", "--query", "--scope", "configuration"]))
        except ET.ParseError as error:
            raise UnreadableOutput(f"cibadmin gave no XML: {error}") from error
        members = sorted(node.get("uname", "") for node in self._configuration.iterfind("nodes/node"))
        name = self._value("crm_config", "cluster-name") or self._site.cluster_name
        if name != self._site.cluster_name or members != sorted(self._names.values()):
            return [f"these machines are the cluster {name} of {', '.join(members)}: run `fenceline attach` again"]
        has_device = self._configuration.find(".//primitive[@class='stonith']") is not None
        has_watchdog = booleans.PACEMAKER.is_true(self._value("crm_config", "have-watchdog") or "")
        is_enabled = all(
            not booleans.PACEMAKER.is_false(self._value("crm_config", option) or "")
            for option in ("stonith-enabled", "fencing-enabled")  # the second is its name since Pacemaker 3.0.2
        )
        if not is_enabled or not (has_device or has_watchdog):
            return ["it has no fencing, so a test could corrupt its data: configure a device and set stonith-enabled"]
        state = self.state()
        if state.maintenance:
            return ["it is in maintenance mode"]
        kept_stopped = self.topology.stack.kept_stopped
        return [
            f"{each.name} is not managed" for each in state.resources if not (each.managed or each.name in kept_stopped)
        ] + [
            f"{member.name} is {'pending' if member.pending else 'in standby or maintenance'}"
            for member in state.members
            if member.standby or member.maintenance
        ]

    def _value(self, path: str, name: str) -> str | None:
        pair = self._configuration.find(f"{path}/*/nvpair[@name='{name}']")
        return None if pair is None else pair.get("value")

    def power_devices(self, node: str) -> list[FenceDevice]:
        member = self._names[node]
        primitives = [
            primitive
            for primitive in self._configuration.iterfind(".//primitive[@class='stonith']")
            if re.fullmatch(r"fence_\w+", agent := primitive.get("type", "")) and not _NO_POWER_AGENT.match(agent)
        ]
        devices = {
            device.name: device
            for primitive in primitives
            if (device := _device_for(member, primitive, is_only_device=len(primitives) == 1))
        }
        levels = self._configuration.findall(f"fencing-topology/fencing-level[@target='{member}']")
        levels.sort(key=lambda level: level.get("index", ""))
        choices = [re.split(r"[,\s]+", level.get("devices", "")) for level in levels] + [[name] for name in devices]
        return next(([devices[name] for name in names] for names in choices if devices.keys() >= set(names)), [])

    def start_script(self, daemon: str = "") -> str:
        return shlex.join(["systemctl", "--no-block", "start", *self.topology.stack.units(self.topology)])

    def cleanup_script(self) -> str:
        return "crm_resource --cleanup"

    def refresh_script(self, service: str, node: str) -> str:
        return shlex.join(["crm_resource", "--refresh", "--resource", self._id(service), "--node", self._names[node]])

    def restore_script(self, change: Change, subject: str) -> str:
        if change == "constraints":
            resource = self._moved_id(subject)
            commands = [["crm_resource", "--clear", "--resource", resource]] + [
                ["cibadmin", "--modify", "--allow-create", "--scope", "constraints", "--xml-text", constraint]
                for constraint in sorted(move_constraints(self._cib(), resource))
            ]
            return " && ".join(map(shlex.join, commands))
        if change == "target-role":
            role = self._value(f"resources//*[@id='{self._id(subject)}']", change)
            action = ["--set-parameter", change, "--parameter-value", role] if role else ["--delete-parameter", change]
            return shlex.join(["crm_resource", "--resource", self._id(subject), "--meta", *action])
        if change == "maintenance-mode":
            path, scope = "crm_config", ["--type", "crm_config"]
        else:
            path, scope = f"nodes/node[@uname='{self._names[subject]}']", ["--node", self._names[subject]]
        value = self._value(path, change)
        return shlex.join(
            ["crm_attribute", *scope, "--name", change, *(["--update", value] if value else ["--delete"])]
        )


def _device_for(member: str, primitive: ET.Element, is_only_device: bool) -> FenceDevice | None:
    """Return the stonith resource ``primitive`` as Pacemaker would call it for ``member``.

    Return None unless it is certain to switch that member. See Pacemaker Explained, "Fencing".
    """
    agent = primitive.get("type", "")
    values = {pair.get("name", ""): pair.get("value", "") for pair in primitive.iterfind("instance_attributes/nvpair")}
    plugs = dict(re.findall(r"([^\s;:=]+)[:=]([^\s;]+)", values.get("pcmk_host_map", "")))
    hosts = re.findall(r"[^\s,;]+", values.get("pcmk_host_list", "")) or list(plugs)
    if member not in hosts and (hosts or not is_only_device or _BMC_AGENT.match(agent)):
        return None
    if _BMC_AGENT.match(agent) and len(hosts) > 1:
        return None
    parameters = {
        name: value
        for name, value in values.items()
        if re.fullmatch(r"[\w-]+", name) and not name.startswith("pcmk_") and name not in ("action", "delay")
    }
    plug_parameter = values.get("pcmk_host_argument", "plug")
    if plug_parameter != "none" and not parameters.keys() & {"plug", "port"}:
        parameters[plug_parameter] = plugs.get(member, member)
    return FenceDevice(primitive.get("id", agent), agent, parameters)
