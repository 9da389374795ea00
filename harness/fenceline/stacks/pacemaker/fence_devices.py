"""The fence devices in a CIB's configuration, as Pacemaker would call them. See Pacemaker Explained, "Fencing"."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

from fenceline.stacks.attached import FenceDevice

#: Fence agents that cannot switch a machine off and on.
_NO_POWER_AGENT = re.compile(r"fence_(sbd|watchdog|kdump|scsi|mpath|heuristics_ping|dummy|manual|ack_manual|legacy)")
#: Agents and cluster-glue plug-ins that have no address or plug by which they could switch a wrong machine.
_HARMLESS_AGENT = re.compile(
    r"fence_(sbd|watchdog|kdump|scsi|mpath|heuristics_ping|dummy|manual|ack_manual)"
    r"|external/(sbd|kdumpcheck)|meatware|null|suicide"
)
#: Agents whose device belongs to one machine, whatever plug they are asked for.
_BMC_AGENT = re.compile(r"fence_(ipmi|ilo|idrac|drac|imm|redfish|amt|irmc|rsb)")
#: cibsecret(8) puts this value into the CIB, and the real one into a file on each member.
_SECRET_VALUE, _SECRETS_FOLDER = "lrm://", "/var/lib/pacemaker/lrm/secrets"
#: The fencer's own parameters that say how it calls an agent.
_CALL_PARAMETER = re.compile(r"pcmk_(on|off|reboot|status)_(timeout|retries|action)")


def member_names(configuration: ET.Element) -> list[str]:
    """Return the members. The CIB's nodes also include the remote and guest nodes that have attributes."""
    return [node.get("uname", "") for node in configuration.iterfind("nodes/node") if node.get("type") != "remote"]


def enabled_devices(configuration: ET.Element) -> list[ET.Element]:
    """Return the stonith resources that are neither disabled nor banned from all members."""
    members = set(member_names(configuration))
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
        if (device := _device_for(configuration, member, primitive, is_only_device=len(primitives) == 1))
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


def _device_for(
    configuration: ET.Element, member: str, primitive: ET.Element, is_only_device: bool
) -> FenceDevice | None:
    """Return the stonith resource ``primitive`` for ``member``, or None unless it is certainly meant for that."""
    device, agent = primitive.get("id", ""), primitive.get("type", "")
    values = {pair.get("name", ""): pair.get("value", "") for pair in primitive.iterfind("instance_attributes/nvpair")}
    hosts = _hosts(values) or list(_plugs(values))
    if member not in hosts and (hosts or not is_only_device or _BMC_AGENT.match(agent)):
        return None
    if _BMC_AGENT.match(agent) and len(hosts) > 1:
        return None
    return _device(configuration, member, device, agent, values)


def _hosts(values: dict[str, str]) -> list[str]:
    return re.findall(r"[^\s,;]+", values.get("pcmk_host_list", ""))


def _plugs(values: dict[str, str]) -> dict[str, str]:
    return dict(re.findall(r"([^\s;:=]+)[:=]([^\s;]+)", values.get("pcmk_host_map", "")))


def possible_devices(configuration: ET.Element, member: str) -> list[FenceDevice]:
    """Return the devices that the cluster might use to switch ``member``. In doubt, a device is among them."""
    by_id = {element.get("id"): element for element in configuration.iterfind(".//*[@id]")}
    levels = [level for level in configuration.iterfind("fencing-topology/*") if level.get("target") == member]
    in_levels = {name for level in levels for name in re.findall(r"[^,\s]+", level.get("devices", ""))}
    devices = []
    for primitive in configuration.iterfind("resources//primitive"):
        name, template = primitive.get("id", ""), by_id.get(primitive.get("template"), primitive)
        agent = template.get("type", "")
        if template.get("class") != "stonith" or _HARMLESS_AGENT.fullmatch(agent):
            continue
        is_stopped = _values(by_id, [primitive], "meta_attributes").get("target-role", "").lower() == "stopped"
        if is_stopped or (levels and name not in in_levels):
            continue
        values = _values(by_id, [primitive, template], "instance_attributes")
        hosts = [*_hosts(values), *_plugs(values)]
        if values.get("pcmk_host_check") in ("none", "status"):  # the lists are not consulted
            hosts = []
        if not hosts or member.lower() in map(str.lower, hosts):
            devices.append(_device(configuration, member, name, agent, values))
    return devices


def _values(by_id: dict[str | None, ET.Element], owners: list[ET.Element], tag: str) -> dict[str, str]:
    """Return the attributes in the sets ``tag`` of ``owners``. A name with several values has all, joined by spaces."""
    values: dict[str, list[str]] = {}
    for attributes in (each for owner in owners for each in owner.iterfind(tag)):
        for reference in by_id.get(attributes.get("id-ref"), attributes).iterfind("nvpair"):
            pair = by_id.get(reference.get("id-ref"), reference)
            values.setdefault(reference.get("name") or pair.get("name", ""), []).append(pair.get("value", ""))
    return {name: " ".join(dict.fromkeys(each)) for name, each in values.items()}


def _device(configuration: ET.Element, member: str, device: str, agent: str, values: dict[str, str]) -> FenceDevice:
    plug_parameter = values.get("pcmk_host_argument", "plug")
    if plug_parameter != "none" and not values.keys() & {"plug", "port"}:
        values[plug_parameter] = _plugs(values).get(member, member)
    parameters = {
        name: value
        for name, value in values.items()
        if re.fullmatch(r"[\w-]+", name) and not name.startswith("pcmk_") and name not in ("action", "delay")
    }
    parameters |= {name: value for name, value in values.items() if _CALL_PARAMETER.fullmatch(name)}
    for name in ("stonith-timeout", "fencing-timeout"):  # the second is its name since Pacemaker 3.0.2
        if (pair := configuration.find(f"crm_config/*/nvpair[@name='{name}']")) is not None:
            parameters["stonith-timeout"] = pair.get("value", "")
    secrets = [name for name, value in parameters.items() if value == _SECRET_VALUE]
    return FenceDevice(device, agent, parameters, {name: f"{_SECRETS_FOLDER}/{device}/{name}" for name in secrets})
