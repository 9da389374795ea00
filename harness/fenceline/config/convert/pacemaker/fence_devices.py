"""Convert fence devices. Whatever the source uses, every node of the topology gets a virtual BMC."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS, note_operation_settings
from fenceline.config.formats.cib.fencing import (
    CONNECTION_PARAMETERS,
    DUMMY_AGENTS,
    IPMI_AGENTS,
    TEST_ONLY_AGENTS,
    parse_targets,
)
from fenceline.config.formats.cib.values import Settings, convert_duration, format_pair, is_default, read_settings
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


def import_stonith(
    draft: Draft, source: Source, devices: Sequence[Element], enabled: bool, watchdog: str, has_levels: bool = False
) -> None:
    """Convert the fence ``devices`` of a CIB: their action, delays and monitoring.

    Args:
        draft: The topology under construction.
        source: The file of the CIB.
        devices: The stonith primitives.
        enabled: The value of stonith-enabled.
        watchdog: The value of stonith-watchdog-timeout.
        has_levels: Whether fencing levels were converted, which already noted each replaced agent.
    """
    if enabled and not devices:
        _note_no_device(draft, source, watchdog)
    reason = "stonith-enabled is false: no node is fenced"
    if enabled and devices and all(device.get("type") in DUMMY_AGENTS for device in devices):
        enabled, reason = False, "it reports a node as off without switching it off: the topology has no fencing either"
        draft.raw["fencing"]["method"] = "none"
    parameters = [read_settings(draft, source, device, "instance_attributes") for device in devices]
    converted = (
        {"pcmk_reboot_action"}
        if parameters
        and all(values.get("pcmk_reboot_action", ("",))[0].lower() in ("off", "poweroff") for values in parameters)
        else set()
    )
    if converted:  # the devices switch off, whatever action Pacemaker requests
        draft.raw["fencing"]["action"] = "off"
    max_delays = {values.get("pcmk_delay_max", ("0", ""))[0] for values in parameters}
    if enabled and len(max_delays) == 1 and max_delays != {"0"}:  # all devices have the same maximum delay
        converted.add("pcmk_delay_max")
        draft.raw["fencing"]["delay_max"] = convert_duration(
            draft, max_delays.pop(), parameters[0]["pcmk_delay_max"][1]
        )
    if enabled:
        _import_monitoring(draft, source, devices)
        _note_unfenced_nodes(draft, source, devices)
    for device, values in zip(devices, parameters, strict=True):
        location, name = source.at(device.line), device.get("id")
        if enabled and device.get("type") not in IPMI_AGENTS and not has_levels:
            draft.note(
                location,
                f"{name}: {device.get('type')}: replaced by a virtual BMC per node and fence_ipmilan"
                + stronger_fencing_remark(device.get("type")),
            )
        _import_delays(draft, name, values)
        for key, (value, value_location) in values.items():
            if key not in _KNOWN_PARAMETERS | converted:
                draft.note(value_location, f"{name}: {format_pair(key, value)}: not expressed")
        for key, (value, value_location) in read_settings(draft, source, device, "meta_attributes").items():
            if (key, value.lower()) == ("target-role", "stopped"):
                draft.note(
                    value_location,
                    f"{name} is stopped (target-role), so Pacemaker does not fence with it: the topology does",
                )
            elif not is_default(DEFAULT_SETTINGS, key, value):
                draft.note(value_location, f"{name}: {key}={value}: not expressed")
        if not enabled:
            draft.note(location, f"{name}: {reason}")
    if not enabled:
        draft.raw["fencing"].pop("delay", None)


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


def _note_unfenced_nodes(draft: Draft, source: Source, devices: Sequence[Element]) -> None:
    """Note the nodes that no device can fence, if every device lists its targets."""
    hosts = [device_targets(device) for device in devices]
    if not hosts or not all(hosts):
        return
    fenced = {draft.known_node(host) for device_hosts in hosts for host in device_hosts}
    if unfenced := [node for node in draft.cluster_nodes if node not in fenced]:
        draft.note(
            source.at(devices[0].line),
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


def _import_delays(draft: Draft, name: str, values: Settings) -> None:
    """Convert the fencing delay of the device ``name``, for its only target or for each node that it lists."""
    text, location = values.get("pcmk_delay_base") or values.get("delay") or ("", "")
    if not text:
        return
    if "pcmk_delay_base" in values and "delay" in values:
        draft.note(
            values["delay"][1], f"{name}: delay={values['delay'][0]}: in addition to pcmk_delay_base: not expressed"
        )
    if ":" in text:  # a delay for each node (Pacemaker 2.1.2 and later)
        for entry in re.split(r"[;,\s]+", text.strip()):
            host, _, delay = entry.partition(":")
            if host:
                _set_delay(draft, name, host, convert_duration(draft, delay, location), location)
        return
    hosts = _targets_in_settings(values)
    if len(hosts) == 1:
        _set_delay(draft, name, hosts[0], convert_duration(draft, text, location), location)
    elif parse_duration(convert_duration(draft, text, location)):
        draft.note(
            location,
            f"{name}: its delay is for {len(hosts)} nodes: not expressed"
            if hosts
            else f"{name}: its delay {text} is for nodes that it does not name: not expressed",
        )


def _targets_in_settings(values: Settings) -> list[str]:
    return _targets_in_parameters({key: value for key, (value, _) in values.items()})


def device_targets(device: Element) -> list[str]:
    """Return the hosts that ``device`` is configured to fence."""
    return _targets_in_parameters(
        {
            pair.get("name"): pair.get("value")
            for block in device.all("instance_attributes")
            for pair in block.all("nvpair")
        }
    )


def _targets_in_parameters(values: Mapping[str, str]) -> list[str]:
    text = next((values[key] for key in ("pcmk_host_list", "hostlist", "hostname") if values.get(key)), "")
    return parse_targets(text, values.get("pcmk_host_map", ""))


def _set_delay(draft: Draft, device: str, host: str, delay: str, location: str) -> None:
    node = draft.known_node(host)
    if node is None:
        draft.note(location, f"{device}: {host} is not a node: its delay {delay} is left out")
    elif parse_duration(delay):
        delays = draft.raw["fencing"].setdefault("delay", {})
        if delays.setdefault(node, delay) != delay:
            longer = max(delays[node], delay, key=parse_duration)
            draft.note(
                location,
                f"{device}: delay {delay} for {node}: another device has a different delay; the topology uses {longer}",
            )
            delays[node] = longer
