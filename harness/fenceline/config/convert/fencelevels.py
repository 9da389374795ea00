"""Fencing in levels: what is tried where the first device of a node fails. A topology has them where all nodes have as
many, of BMCs and power distribution units."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.config.formats.cib.values import read_settings
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.fencedevices import IPMI, hosts_in
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_BMC = re.compile(r"fence_(ipmilan\w*|idrac|ilo\w*|drac\w*|imm|redfish|rsa\w*|xvm|virt|vmware\w*)|"
                  r"external/(ipmi|riloe|drac\w*|ibmrsa\w*|libvirt)")
_UNIT = re.compile(r"fence_(apc|apc_snmp|eaton\w*|raritan\w*|wti|cyberpower\w*|tripplite\w*|emerson|netio|rackpdu)|"
                   r"external/rackpdu|apcmaster\w*|apcsmart")
_MOST_OUTLETS = 48


@dataclass(frozen=True, slots=True)
class Device:
    """A fencing device as one node has it: at a unit, in its ``outlets``."""

    name: str
    agent: str
    outlets: tuple[str, ...]
    place: str


Levels = Mapping[str, Sequence[Sequence[Device]]]


def as_levels(draft: Draft, levels: Levels) -> dict[str, Any] | None:
    """What stands under ``fencing`` for the ``levels`` of each machine; None where there is one only, or a topology has
    no such devices."""
    depths = {len(own) for own in levels.values()}
    if set(levels) != set(draft.cluster_nodes) or len(depths) != 1 or min(depths) < 2:
        return None
    found: list[list[str]] = []
    units: dict[str, dict[int, str]] = {}
    for index in range(min(depths)):
        kinds = {machine: {_kind(device) for device in own[index]} for machine, own in levels.items()}
        if len({tuple(sorted(kind)) for kind in kinds.values()}) != 1 or "" in set().union(*kinds.values()):
            return None
        names: dict[str, None] = {}
        for machine, own in levels.items():
            for device in own[index]:
                name = "ipmi" if _kind(device) == "bmc" else identifier(device.name, "pdu")
                names[name] = None
                for outlet in device.outlets if name != "ipmi" else ():
                    if units.setdefault(name, {}).setdefault(int(outlet), machine) != machine:
                        return None
        found.append(list(names))
    if not units:
        return None
    for device in dict.fromkeys(device for own in levels.values() for level in own for device in level):
        if _kind(device) == "unit" and device.agent != "fence_apc_snmp":
            draft.note(device.place, f"{device.name}: {device.agent}: in its place a virtual unit and fence_apc_snmp")
        elif _kind(device) == "bmc" and device.agent not in IPMI:
            draft.note(device.place, f"{device.name}: {device.agent}: in its place a virtual BMC per node and "
                                     "fence_ipmilan")
    return {"method": "levels", "levels": found,
            "pdus": {name: {"outlets": outlets} for name, outlets in units.items()}}


def devices_in(level: Element) -> list[str]:
    """The ids of the devices that a CIB's fencing-level names."""
    return [name for name in re.split(r"[,\s]+", level.get("devices")) if name]


def levels_of(draft: Draft, source: Source, configuration: Element, devices: Sequence[Element]) -> Levels:
    """Those that a CIB's fencing-topology has, by machine; empty where it speaks of nodes otherwise than by name."""
    named = {one.get("id"): one for one in devices}
    found: dict[str, dict[int, list[Device]]] = {}
    for level in (one for block in configuration.all("fencing-topology") for one in block.all("fencing-level")):
        machine, index = draft.known_node(level.get("target")) if level.get("target") else None, level.get("index")
        names = devices_in(level)
        if machine is None or not index.isdigit() or not names or not set(names) <= set(named):
            return {}
        own = found.setdefault(machine, {}).setdefault(int(index), [])
        own += [_device(draft, source, named[name], level.get("target")) for name in names]
    return {machine: [own[index] for index in sorted(own)] for machine, own in found.items()}


def _device(draft: Draft, source: Source, primitive: Element, target: str) -> Device:
    told = {name: value for name, (value, _) in read_settings(draft, source, primitive, "instance_attributes").items()}
    mapped = dict(re.split(r"[:=]", pair, maxsplit=1) for pair in re.split(r"[;\s]+", told.get("pcmk_host_map", ""))
                  if re.search(r"[:=]", pair))
    outlets = mapped.get(target, "")
    if not outlets and len(hosts_in(told.get("pcmk_host_list", ""), "")) == 1:
        outlets = told.get("port") or told.get("plug", "")
    return Device(primitive.get("id"), primitive.get("type"), tuple(filter(None, outlets.split(","))),
                  source.at(primitive.line))


def _kind(device: Device) -> str:
    """bmc, unit, or nothing that a topology has."""
    if _BMC.fullmatch(device.agent):
        return "bmc"
    plugged = device.outlets and all(one.isdigit() and 1 <= int(one) <= _MOST_OUTLETS for one in device.outlets)
    return "unit" if plugged and _UNIT.fullmatch(device.agent) else ""
