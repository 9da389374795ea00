"""Convert the settings of a CIB's fence devices to a topology. A virtual BMC or PDU replaces each device.

A *note* tells the user about a setting that was replaced, or that is "not expressed": the topology has no equivalent.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.fence_levels import PDU_AGENT, FenceLevels
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS, note_operation_settings
from fenceline.config.formats.cib.fencing import (
    CONNECTION_PARAMETERS,
    DUMMY_AGENTS,
    IPMI_AGENTS,
    TEST_ONLY_AGENTS,
    configured_delays,
    fence_targets,
)
from fenceline.config.formats.cib.values import convert_duration, format_pair, is_default, parse_seconds, read_settings
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.model.units import parse_duration

_KNOWN_PARAMETERS = CONNECTION_PARAMETERS | {
    "pcmk_host_list",
    "pcmk_host_map",
    "pcmk_host_check",
    "pcmk_delay_base",
    "delay",
}


def import_fence_devices(draft: Draft, cib: Cib, levels: FenceLevels) -> None:
    """Add the devices' action, random delay and monitoring to the draft's ``fencing``, and note everything else."""
    fencing, source, devices = draft.raw["fencing"], cib.source, cib.devices
    why_disabled = "stonith-enabled is false: no node is fenced" if fencing["method"] == "none" else ""
    if not why_disabled and not devices:
        _note_no_device(draft, source, cib.properties.get("stonith-watchdog-timeout", ("", ""))[0])
    elif not why_disabled and all(device.type in DUMMY_AGENTS for device in devices):
        why_disabled = "it reports a node as off without switching it off: the topology has no fencing either"
        fencing["method"] = "none"
        fencing.pop("delay", None)
    converted = set(_KNOWN_PARAMETERS)
    if devices and all(device.value("pcmk_reboot_action").lower() in ("off", "poweroff") for device in devices):
        converted.add("pcmk_reboot_action")
        fencing["action"] = "off"  # the devices switch off, whatever action Pacemaker requests
    if not why_disabled:
        max_delays = {device.value("pcmk_delay_max", "0") for device in devices}
        if len(max_delays) == 1 and max_delays != {"0"}:
            converted.add("pcmk_delay_max")
            fencing["delay_max"] = convert_duration(draft, *devices[0].parameters["pcmk_delay_max"])
        _import_monitoring(draft, source, [device.element for device in devices])
        _note_unfenced_nodes(draft, devices)
    if why_disabled or not levels.matches_source():
        _note_levels(draft, cib)
    for device in devices:
        _note_settings(draft, source, device, converted)
        if why_disabled:
            draft.note(device.location, f"{device.id}: {why_disabled}")
        else:
            _note_replacement(draft, device, levels)
            _note_delays(draft, device)


def _note_replacement(draft: Draft, device: Primitive, levels: FenceLevels) -> None:
    if device.id in levels.pdu_of:
        if device.type != PDU_AGENT:
            draft.note(device.location, f"{device.id}: {device.type}: replaced by a virtual PDU and {PDU_AGENT}")
    elif device.type not in IPMI_AGENTS:
        draft.note(
            device.location,
            f"{device.id}: {device.type}: replaced by a virtual BMC per node and fence_ipmilan"
            + stronger_fencing_remark(device.type),
        )


def _note_settings(draft: Draft, source: Source, device: Primitive, converted: set[str]) -> None:
    """Add a note for each meta attribute of ``device``, and for each parameter that is not in ``converted``."""
    for key, (value, location) in read_settings(draft, source, device.element, "instance_attributes").items():
        if key not in converted:
            draft.note(location, f"{device.id}: {format_pair(key, value)}: not expressed")
    for key, (value, location) in read_settings(draft, source, device.element, "meta_attributes").items():
        if (key, value.lower()) == ("target-role", "stopped"):
            draft.note(
                location,
                f"{device.id} is stopped (target-role), so Pacemaker does not fence with it: the topology does",
            )
        elif not is_default(DEFAULT_SETTINGS, key, value):
            draft.note(location, f"{device.id}: {key}={value}: not expressed")


def _note_levels(draft: Draft, cib: Cib) -> None:
    for level in (level for block in cib.root.all("fencing-topology") for level in block.all("fencing-level")):
        by_attribute = f"{level.get('target-attribute')}={level.get('target-value')}"
        nodes = level.get("target") or level.get("target-pattern") or by_attribute
        draft.note(
            cib.at(level),
            f"<fencing-topology>: level {level.get('index')} of {nodes}: {level.get('devices')}: not expressed",
        )


def _note_no_device(draft: Draft, source: Source, watchdog: str) -> None:
    """Note what replaces the fencing of a cluster that has it enabled but has no device."""
    if re.search(r"[1-9]", watchdog):
        draft.note(
            source.name, "diskless SBD, where a lost node is reset by its watchdog: replaced by a virtual BMC per node"
        )
    elif any("stonith" in note and "not read" in note for note in draft.notes):
        draft.note(source.name, "the fencing devices that are not read are replaced by a virtual BMC per node")
    else:
        draft.note(
            source.name,
            "stonith-enabled without a device: Pacemaker would start no resource; the topology has a virtual BMC per "
            "node",
        )


def stronger_fencing_remark(agent: str) -> str:
    """Return a remark to append when a BMC replaces an ``agent`` that cannot really fence a lost node, or else ""."""
    return ": this switches a lost node off, which the original agent does not" if agent in TEST_ONLY_AGENTS else ""


def _note_unfenced_nodes(draft: Draft, devices: Sequence[Primitive]) -> None:
    """Note the nodes that no device can fence, if every device lists its targets."""
    hosts = [fence_targets(device) for device in devices]
    if not hosts or not all(hosts):
        return
    fenced = {draft.known_node(host) for device_hosts in hosts for host in device_hosts}
    if unfenced := [node for node in draft.cluster_nodes if node not in fenced]:
        draft.note(
            devices[0].location,
            f"no fencing device is for {' and '.join(unfenced)}: in the topology each node has one",
        )


def _import_monitoring(draft: Draft, source: Source, devices: Sequence[Element]) -> None:
    """Convert the monitor interval of the devices. The topology uses the shortest for all."""
    ops = [
        (source.at(op.line), device.get("id"), op)
        for device in devices
        for block in device.all("operations")
        for op in block.all("op")
    ]
    monitors = [
        (convert_duration(draft, op.get("interval", "0"), location), name, location)
        for location, name, op in ops
        if op.get("name") == "monitor" and not is_default({("enabled", "false")}, "enabled", op.get("enabled"))
    ]
    shortest = min((monitor[0] for monitor in monitors if parse_duration(monitor[0])), key=parse_duration, default="")
    if shortest:
        draft.raw["fencing"]["monitor_interval"] = shortest
    for interval, name, location in monitors:
        if shortest and interval != shortest:
            draft.note(
                location, f"{name}: monitor interval {interval}: replaced by {shortest}, as for the other devices"
            )
    for location, name, op in ops:
        note_operation_settings(draft, source, op)
        if op.get("timeout"):
            draft.note(location, f"{name}: {op.get('name')} timeout={op.get('timeout')}: not expressed")


def _note_delays(draft: Draft, device: Primitive) -> None:
    """Add a note for each delay of ``device`` that differs from its node's delay in the topology."""
    _, location = device.parameters.get("pcmk_delay_base") or device.parameters.get("delay") or ("", "")
    if "pcmk_delay_base" in device.parameters and (agent_delay := device.parameters.get("delay")):
        draft.note(
            agent_delay[1], f"{device.id}: delay={agent_delay[0]}: in addition to pcmk_delay_base: not expressed"
        )
    for host, delay in configured_delays(device):
        node, delay_s = draft.known_node(host), parse_seconds(delay)
        converted = draft.raw["fencing"].get("delay", {}).get(node)
        if delay_s is None:
            draft.note(location, f"{device.id}: {delay!r} is not a valid duration: left out")
        elif host and node is None:
            draft.note(location, f"{device.id}: {host} is not a node: its delay {delay} is left out")
        elif delay_s and "delay" not in draft.raw["fencing"]:
            draft.note(location, f"{device.id}: its delay {delay} is the same for all nodes: not expressed")
        elif delay_s and converted and parse_duration(converted) != delay_s:
            draft.note(
                location,
                f"{device.id}: delay {delay} for {node}: another device has a different delay; the topology uses "
                f"{converted}",
            )
