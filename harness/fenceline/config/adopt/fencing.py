"""The fencing of a cluster whose CIB was handed over, as the topology says it: who is made safe by what, and how long
that takes."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.source.agent_catalog import POWER_OFF_DELAY_S
from fenceline.config.source.cib_view import Cib
from fenceline.config.adopt.fate import Fates
from fenceline.config.source.fence_devices import NON_ISOLATING_AGENTS, RESERVATION_AGENTS, fencing_delays_s, is_sbd, msgwait_s
from fenceline.config.adopt.layout import Layout
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.adopt.outlets import Outlets
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration


def uses_sbd(cib: Cib) -> bool:
    """Whether SBD makes a node safe, by its disks or by the watchdog alone."""
    return any(is_sbd(one) for one in cib.devices) or _is_diskless(cib)


def _is_diskless(cib: Cib) -> bool:
    return not cib.devices and cib.has_watchdog


class Fencing:
    """``raw`` is the part of the topology; ``by_keys`` the disks that a lost node is shut out of by their reservations,
    as members have them: none where something else makes it safe. ``luns`` are the disks of SBD's pills, ``links``
    {what a member calls one: what it is here}."""

    def __init__(self, config: SourceConfig, layout: Layout, outlets: Outlets, fates: Fates, disks: list[str]) -> None:
        self._original, self._cib, self._layout, self._outlets = config, config.cib, layout, outlets
        self._fates = fates
        self.luns: list[dict[str, Any]] = []
        self.links: dict[str, str] = {}
        switching = {one.type for one in self._cib.devices} - set(NON_ISOLATING_AGENTS)
        self.by_keys = disks if switching and switching <= set(RESERVATION_AGENTS) else []
        self.raw = self._made()

    def _made(self) -> dict[str, Any]:
        cib = self._cib
        if not cib.is_on("stonith-enabled", True) or not (cib.devices or cib.has_watchdog):
            return {"method": "none"}
        timeout = self._original.option("stonith-timeout")
        found: dict[str, Any] = {"method": "ipmi", "timeout": format_duration((parse_seconds(timeout.value) if timeout
                                                                               else None) or 60.0)}
        action = self._original.option("stonith-action")
        if action and action.value.lower() in ("off", "poweroff"):
            found["action"] = "off"
        names = self._layout.names
        told = {names[name]: format_duration(wait) for name, wait in fencing_delays_s(self._original).items() if wait}
        if told and len(set(told.values())) + (len(told) < len(self._original.members)) > 1:
            found["delay"] = told
        found |= self._outlets.fencing()
        if self.by_keys:
            found["method"] = "scsi"
        elif uses_sbd(self._cib):
            found |= {"method": "sbd", "sbd": self._sbd(), "action": "reboot"}
        else:
            found["cut_time"] = format_duration(POWER_OFF_DELAY_S)
        return found

    def _sbd(self) -> dict[str, Any]:
        dump = self._original.sbd_dump
        settings = self._original.sbd_settings
        told = settings.all("sbd_device") if settings else []
        disks = [one for _, words in told for one in re.split(r"[;\s]+", " ".join(words)) if one] or [
            disk for disk, _ in dump] or ["/dev/fenceline/sbd"]
        told = settings.all("sbd_watchdog_timeout") if settings else []
        usual = parse_seconds(told[-1][1][0]) if told and told[-1][1] else None
        watchdog = max((float(values["watchdog"].value) for _, values in dump if "watchdog" in values),
                       default=usual or 5.0)
        if _is_diskless(self._cib):
            if self._original.is_two_node:
                told = self._cib.properties.get("have-watchdog") or self._cib.properties["stonith-watchdog-timeout"]
                raise FencelineError(f"{told[1]}: SBD without a disk, and two nodes "
                                     "without a quorum device: when they lose each other neither knows that it has to "
                                     "go, and nothing is taken over safely: add a disk, a quorum device, or other "
                                     "fencing")
            return {"watchdog_timeout": format_duration(min(60.0, watchdog))}
        if len(disks) == 2:
            self._fates.say(self._cib.source.name, "stood in", f"SBD's disks {' and '.join(disks)} are one here")
            self.links[disks.pop()] = "/dev/fenceline/sbd-1"
        for index, disk in enumerate(disks[:3], 1):
            name = f"sbd-{index}"
            self.links[disk] = f"/dev/fenceline/{name}"
            self.luns.append({"name": name, "filesystem": None, "size": "16M"})
        return {"luns": [one["name"] for one in self.luns], "watchdog_timeout": format_duration(min(60.0, watchdog)),
                "msgwait": format_duration(msgwait_s(self._original) or 2 * watchdog)}
