"""The fence devices in a CIB's configuration, as Pacemaker would call them. See Pacemaker Explained, "Fencing"."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

from fenceline.stacks.attached import FenceDevice

#: Fence agents that cannot switch a machine off and on.
_NO_POWER_AGENT = re.compile(r"fence_(sbd|watchdog|kdump|scsi|mpath|heuristics_ping|dummy|manual|ack_manual|legacy)")
#: Agents whose device belongs to one machine, whatever plug they are asked for.
_BMC_AGENT = re.compile(r"fence_(ipmi|ilo|idrac|drac|imm|redfish|amt|irmc|rsb)")
#: cibsecret(8) puts this value into the CIB, and the real one into a file on each member.
_SECRET_VALUE, _SECRETS_FOLDER = "lrm://", "/var/lib/pacemaker/lrm/secrets"


def enabled_devices(configuration: ET.Element) -> list[ET.Element]:
    """Return the stonith resources that are neither disabled nor banned from all members."""
    members = {node.get("uname") for node in configuration.iterfind("nodes/node")}
    devices = []
    for resource in configuration.iterfind("resources/*"):
        for primitive in (each for each in resource.iter("primitive") if each.get("class") == "stonith"):
            owners = [each for each in resource.iter() if primitive in each.iter()]
            if not _is_disabled(configuration, owners) and members - _banned_nodes(configuration, owners):
                devices.append(primitive)
    return devices


def _is_disabled(configuration: ET.Element, owners: list[ET.Element]) -> bool:
    """Return whether any of ``owners``, which are a resource and its parents, may have the target role Stopped."""
    by_id = {element.get("id"): element for element in configuration.iterfind(".//*[@id]")}

    def roles(elements: list[ET.Element]) -> list[str]:
        sets = [by_id.get(each.get("id-ref"), each) for owner in elements for each in owner.iterfind("meta_attributes")]
        pairs = [by_id.get(pair.get("id-ref"), pair) for each in sets for pair in each]
        return [pair.get("value", "").lower() for pair in pairs if pair.get("name") == "target-role"]

    return "stopped" in (roles(owners) or roles(configuration.findall("rsc_defaults")))


def _banned_nodes(configuration: ET.Element, owners: list[ET.Element]) -> set[str | None]:
    bans = configuration.iterfind("constraints/rsc_location[@score='-INFINITY']")
    return {ban.get("node") for ban in bans if any(ban.get("rsc") == owner.get("id") for owner in owners)}


def power_levels(configuration: ET.Element, member: str) -> list[list[FenceDevice]]:
    """Return the cluster's ways to switch ``member``, the preferred one first. Each needs all its devices."""
    primitives = [
        primitive
        for primitive in enabled_devices(configuration)
        if re.fullmatch(r"fence_\w+", agent := primitive.get("type", ""))
        and re.fullmatch(r"\w[\w.-]*", primitive.get("id", ""))
        and not _NO_POWER_AGENT.match(agent)
    ]
    devices = {
        device.name: device
        for primitive in primitives
        if (device := _device_for(member, primitive, is_only_device=len(primitives) == 1))
    }
    all_levels = sorted(configuration.iterfind("fencing-topology/*"), key=lambda level: level.get("index", ""))
    # A level for a pattern or an attribute counts if all its devices are the member's own.
    levels = [level for level in all_levels if level.get("target") == member] or [
        level for level in all_levels if level.get("target") is None
    ]
    # Such a device, like fence_heuristics_ping, may share a level with those that switch.
    powerless = {each.get("id") for each in enabled_devices(configuration) if each not in primitives}
    choices = [
        [name for name in re.findall(r"[^,\s]+", level.get("devices", "")) if name not in powerless] for level in levels
    ] or [[name] for name in devices]
    return [[devices[name] for name in names] for names in choices if names and devices.keys() >= set(names)]


def _device_for(member: str, primitive: ET.Element, is_only_device: bool) -> FenceDevice | None:
    """Return the stonith resource ``primitive`` for ``member``, or None unless it is certainly meant for that."""
    device, agent = primitive.get("id", ""), primitive.get("type", "")
    values = {pair.get("name", ""): pair.get("value", "") for pair in primitive.iterfind("instance_attributes/nvpair")}
    plugs = dict(re.findall(r"([^\s;:=]+)[:=]([^\s;]+)", values.get("pcmk_host_map", "")))
    hosts = re.findall(r"[^\s,;]+", values.get("pcmk_host_list", "")) or list(plugs)
    if member not in hosts and (hosts or not is_only_device or _BMC_AGENT.match(agent)):
        return None
    if _BMC_AGENT.match(agent) and len(hosts) > 1:
        return None
    plug_parameter = values.get("pcmk_host_argument", "plug")
    if plug_parameter != "none" and not values.keys() & {"plug", "port"}:
        values[plug_parameter] = plugs.get(member, member)
    parameters = {
        name: value
        for name, value in values.items()
        if re.fullmatch(r"[\w-]+", name) and not name.startswith("pcmk_") and name not in ("action", "delay")
    }
    secrets = [name for name, value in parameters.items() if value == _SECRET_VALUE]
    return FenceDevice(device, agent, parameters, {name: f"{_SECRETS_FOLDER}/{device}/{name}" for name in secrets})
