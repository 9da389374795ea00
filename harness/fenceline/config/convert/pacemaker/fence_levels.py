"""Convert the power distribution units (PDUs) among a CIB's fence devices, and the fencing levels that use them."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert.members import Members
from fenceline.config.formats.cib.fencing import PDU_AGENTS, fence_targets, is_sbd, level_devices
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.names import identifier
from fenceline.model.fencing import IPMI, SBD

#: The only agent that the virtual PDUs support.
PDU_AGENT = "fence_apc_snmp"
_MAX_OUTLETS, _MAX_LEVELS = 48, 9


class FenceLevels:
    """The virtual PDUs and fencing levels of a cluster.

    A topology has the same levels for all nodes, and each level must be able to fence every node. If the CIB does not
    fit that, or has no PDU, the result is empty and the PDUs are treated as any other fence device.

    Attributes:
        pdu_of: The PDU that each fence device switches, by device id.
    """

    def __init__(self, members: Members, cib: Cib) -> None:
        self._cib = cib
        self.pdu_of: dict[str, str] = {}
        #: {PDU: {outlet: node}}
        self._outlets: dict[str, dict[int, str]] = {}
        by_address: dict[str, str] = {}
        for device in cib.devices:
            outlets = {outlet: node for host, outlet in _plugs(device) if (node := members.machine(host))}
            if device.type in PDU_AGENTS and outlets:
                address = device.value("ip") or device.value("ipaddr") or device.id
                pdu = self.pdu_of[device.id] = by_address.setdefault(address, identifier(device.id, "pdu"))
                self._outlets.setdefault(pdu, {}).update(outlets)
        self._levels = self._read_levels()
        unused = self._outlets.keys() - {name for level in self._levels for name in level}
        if unused or not all(self._fences_all(level, set(members.machines)) for level in self._levels):
            self.pdu_of, self._outlets = {}, {}

    def settings(self) -> dict[str, Any]:
        """Return the keys ``method``, ``levels`` and ``pdus`` of the topology's ``fencing``, or {} without a PDU."""
        if not self._outlets:
            return {}
        pdus = {pdu: {"outlets": outlets} for pdu, outlets in self._outlets.items()}
        return {"method": "levels", "levels": self._levels, "pdus": pdus}

    def _configured_levels(self) -> list[tuple[str, int, list[str]]]:
        """Return (target, index, the topology's devices) for each ``<fencing-level>``."""
        known = {device.id: self._topology_device(device) for device in self._cib.devices}
        return [
            (level.get("target"), int(level.get("index")), devices)
            for block in self._cib.root.all("fencing-topology")
            for level in block.all("fencing-level")
            if re.fullmatch(r"[0-9]{1,9}", level.get("index"))
            and (devices := [known[name] for name in level_devices(level) if name in known])
        ]

    def _read_levels(self) -> list[list[str]]:
        """Return the devices of each level: as in the fencing topology, or else the PDUs after all other devices."""
        by_index: dict[int, list[str]] = {}
        for _, index, devices in self._configured_levels():
            by_index.setdefault(index, []).extend(devices)
        if not by_index:
            others = [self._topology_device(device) for device in self._cib.devices if device.id not in self.pdu_of]
            by_index = {1: others, 2: sorted(self._outlets)}
        return [list(dict.fromkeys(by_index[index])) for index in sorted(by_index) if by_index[index]][:_MAX_LEVELS]

    def _fences_all(self, level: list[str], nodes: set[str]) -> bool:
        if {IPMI, SBD} & set(level):
            return True
        return nodes <= {node for pdu in level for node in self._outlets[pdu].values()}

    def _topology_device(self, device: Primitive) -> str:
        return self.pdu_of.get(device.id) or (SBD if is_sbd(device) else IPMI)


def _plugs(device: Primitive) -> list[tuple[str, int]]:
    """Return the (host, outlet) pairs of a device, from its ``pcmk_host_map`` or its single port."""
    plugs = []
    for pair in re.split(r"[;\s]+", device.value("pcmk_host_map")):
        host, _, outlets = pair.replace("=", ":").partition(":")
        plugs += [(host, int(outlet)) for outlet in outlets.split(",") if re.fullmatch(r"[1-9][0-9]?", outlet)]
    port = device.value("port") or device.value("plug")
    if not plugs and re.fullmatch(r"[1-9][0-9]?", port):
        plugs = [(host, int(port)) for host in fence_targets(device)]
    return [(host, outlet) for host, outlet in plugs if outlet <= _MAX_OUTLETS]
