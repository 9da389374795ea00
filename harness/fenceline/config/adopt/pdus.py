"""Power distribution units (PDUs) among a CIB's fence devices: their outlets, and the fencing levels."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.adopt.network_layout import Layout
from fenceline.config.formats.cib.fencing import level_devices
from fenceline.config.formats.names import identifier
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.source.fence_devices import PDU_AGENTS, fence_targets, is_sbd
from fenceline.model.fencing import IPMI, SBD

#: The only agent that the virtual PDUs support.
PDU_AGENT = "fence_apc_snmp"


class Pdus:
    """The virtual PDUs of an adopted cluster.

    Attributes:
        pdu_of: The PDU that each fence device switches, by device id.
        raw: {PDU: {outlet: machine}}.
    """

    def __init__(self, cib: Cib, layout: Layout) -> None:
        self._cib = cib
        self.pdu_of: dict[str, str] = {}
        self.raw: dict[str, dict[int, str]] = {}
        by_address: dict[str, str] = {}
        for device in cib.devices:
            if device.type not in PDU_AGENTS:
                continue
            plugged = {outlet: machine for host, outlet in _plugs(device) if (machine := layout.machine(host))}
            if not plugged:
                continue
            address = device.value("ip") or device.value("ipaddr") or device.id
            pdu = by_address.setdefault(address, identifier(device.id, "pdu"))
            self.pdu_of[device.id] = pdu
            self.raw.setdefault(pdu, {}).update(plugged)
        levels = self.levels() if self.raw else []
        used = {name for level in levels for name in level}
        # In a topology, each level must cover all nodes. Otherwise the PDUs are treated as any other fence device.
        if self.raw.keys() - used or not all(self._fences_all(level, set(layout.names.values())) for level in levels):
            self.pdu_of, self.raw = {}, {}

    def levels(self) -> list[list[str]]:
        """Return the devices of each level: as in the fencing topology, or else BMCs before PDUs."""
        by_index: dict[int, list[str]] = {}
        known = {device.id: device for device in self._cib.devices}
        for level in (
            level for block in self._cib.root.all("fencing-topology") for level in block.all("fencing-level")
        ):
            for name in level_devices(level):
                if name in known and level.get("index").isdigit():
                    by_index.setdefault(int(level.get("index")), []).append(self._kind(known[name]))
        levels = [list(dict.fromkeys(by_index[index])) for index in sorted(by_index)]
        if levels:
            return levels[:9]
        others = [self._kind(device) for device in self._cib.devices if device.id not in self.pdu_of]
        return [*([list(dict.fromkeys(others))] if others else []), sorted(self.raw)]

    def _fences_all(self, level: list[str], machines: set[str]) -> bool:
        return bool({IPMI, SBD} & set(level)) or machines <= {
            machine for pdu in level for machine in self.raw[pdu].values()
        }

    def _kind(self, device: Primitive) -> str:
        return self.pdu_of.get(device.id) or (SBD if is_sbd(device) else IPMI)

    def fencing(self) -> dict[str, Any]:
        """Return the PDUs' keys of the topology's ``fencing``. Empty if there is no PDU."""
        if not self.raw:
            return {}
        return {
            "method": "levels",
            "levels": self.levels(),
            "pdus": {pdu: {"outlets": plugged} for pdu, plugged in self.raw.items()},
        }


def _plugs(device: Primitive) -> list[tuple[str, int]]:
    """Return the (node, outlet) pairs of a device."""
    plugs = []
    for pair in re.split(r"[;\s]+", device.value("pcmk_host_map")):
        host, _, outlets = pair.replace("=", ":").partition(":")
        plugs += [(host, int(outlet)) for outlet in outlets.split(",") if re.fullmatch(r"[1-9]\d?", outlet)]
    port = device.value("port") or device.value("plug")
    if not plugs and re.fullmatch(r"[1-9]\d?", port):
        plugs = [(host, int(port)) for host in fence_targets(device)]
    return [(host, outlet) for host, outlet in plugs if outlet <= 48]
