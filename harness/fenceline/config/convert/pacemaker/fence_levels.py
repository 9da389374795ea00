"""Convert fencing levels: the devices to try when a node's first device fails.

A topology supports levels of BMCs and power distribution units (PDUs), if all nodes have the same number of levels.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.cib.fencing import IPMI_AGENTS, level_devices, parse_targets
from fenceline.config.formats.cib.values import read_settings
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_BMC = re.compile(
    r"fence_(ipmilan\w*|idrac|ilo\w*|drac\w*|imm|redfish|rsa\w*|xvm|virt|vmware\w*)|"
    r"external/(ipmi|riloe|drac\w*|ibmrsa\w*|libvirt)"
)
_PDU = re.compile(
    r"fence_(apc|apc_snmp|eaton\w*|raritan\w*|wti|cyberpower\w*|tripplite\w*|emerson|netio|rackpdu)|"
    r"external/rackpdu|apcmaster\w*|apcsmart"
)
_MAX_OUTLETS = 48


@dataclass(frozen=True, slots=True)
class FenceDevice:
    """A fence device as one node uses it. For a PDU, ``outlets`` are that node's outlets."""

    name: str
    agent: str
    outlets: tuple[str, ...]
    location: str


Levels = Mapping[str, Sequence[Sequence[FenceDevice]]]


def convert_levels(draft: Draft, levels: Levels) -> dict[str, Any] | None:
    """Return the ``fencing`` settings for each node's ``levels``, or None if a topology cannot express them as
    levels."""
    depths = {len(node_levels) for node_levels in levels.values()}
    if set(levels) != set(draft.cluster_nodes) or len(depths) != 1 or min(depths) < 2:
        return None
    level_names: list[list[str]] = []
    pdus: dict[str, dict[int, str]] = {}
    for index in range(min(depths)):
        kinds = {machine: {_kind(device) for device in node_levels[index]} for machine, node_levels in levels.items()}
        if len({tuple(sorted(kind)) for kind in kinds.values()}) != 1 or "" in set().union(*kinds.values()):
            return None
        names: dict[str, None] = {}
        for machine, node_levels in levels.items():
            for device in node_levels[index]:
                name = "ipmi" if _kind(device) == "bmc" else identifier(device.name, "pdu")
                names[name] = None
                for outlet in device.outlets if name != "ipmi" else ():
                    if pdus.setdefault(name, {}).setdefault(int(outlet), machine) != machine:
                        return None
        level_names.append(list(names))
    if not pdus:
        return None
    for device in dict.fromkeys(device for node_levels in levels.values() for level in node_levels for device in level):
        if _kind(device) == "unit" and device.agent != "fence_apc_snmp":
            draft.note(device.location, f"{device.name}: {device.agent}: replaced by a virtual PDU and fence_apc_snmp")
        elif _kind(device) == "bmc" and device.agent not in IPMI_AGENTS:
            draft.note(
                device.location, f"{device.name}: {device.agent}: replaced by a virtual BMC per node and fence_ipmilan"
            )
    return {
        "method": "levels",
        "levels": level_names,
        "pdus": {name: {"outlets": outlets} for name, outlets in pdus.items()},
    }


def read_levels(draft: Draft, source: Source, configuration: Element, devices: Sequence[Element]) -> Levels:
    """Return each node's levels from ``<fencing-topology>``, or {} if a level does not target a known node by name."""
    by_id = {device.get("id"): device for device in devices}
    levels: dict[str, dict[int, list[FenceDevice]]] = {}
    for level in (device for block in configuration.all("fencing-topology") for device in block.all("fencing-level")):
        machine, index = draft.known_node(level.get("target")) if level.get("target") else None, level.get("index")
        names = level_devices(level)
        if machine is None or not index.isdigit() or not names or not set(names) <= set(by_id):
            return {}
        node_entry = levels.setdefault(machine, {}).setdefault(int(index), [])
        node_entry += [_device(draft, source, by_id[name], level.get("target")) for name in names]
    return {machine: [node_entry[index] for index in sorted(node_entry)] for machine, node_entry in levels.items()}


def _device(draft: Draft, source: Source, primitive: Element, target: str) -> FenceDevice:
    parameters = {
        name: value for name, (value, _) in read_settings(draft, source, primitive, "instance_attributes").items()
    }
    mapped = dict(
        re.split(r"[:=]", pair, maxsplit=1)
        for pair in re.split(r"[;\s]+", parameters.get("pcmk_host_map", ""))
        if re.search(r"[:=]", pair)
    )
    outlets = mapped.get(target, "")
    if not outlets and len(parse_targets(parameters.get("pcmk_host_list", ""), "")) == 1:
        outlets = parameters.get("port") or parameters.get("plug", "")
    return FenceDevice(
        primitive.get("id"), primitive.get("type"), tuple(filter(None, outlets.split(","))), source.at(primitive.line)
    )


def _kind(device: FenceDevice) -> str:
    """Return "bmc", "unit" (a PDU), or "" for a device that a topology does not support."""
    if _BMC.fullmatch(device.agent):
        return "bmc"
    has_outlets = device.outlets and all(
        outlet.isdigit() and 1 <= int(outlet) <= _MAX_OUTLETS for outlet in device.outlets
    )
    return "unit" if has_outlets and _PDU.fullmatch(device.agent) else ""
