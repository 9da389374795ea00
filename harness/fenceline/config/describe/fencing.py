"""The ``fencing`` section of a cluster with a CIB."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert.members import Members
from fenceline.config.convert.pacemaker.fence_levels import FenceLevels
from fenceline.config.formats.cib.fencing import fencing_delays_s, is_sbd
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import Cib
from fenceline.config.source.fence_devices import (
    NON_ISOLATING_AGENTS,
    RESERVATION_AGENTS,
    member_delays_s,
    msgwait_s,
    priority_delay_s,
    random_delay_s,
    sbd_has_watchdog,
    sbd_start_delay_s,
    sbd_watchdog_timeout_s,
    watchdog_fencing_s,
)
from fenceline.config.source.line_files import LineFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration

#: The parameters in which fence_sbd and external/sbd name the disks.
DISK_PARAMETERS = ("devices", "sbd_device")
_MAX_DISKS = 3
#: Only some of these separators are valid. The others stay in the text, so that SBD refuses them.
DISK_NAME = re.compile(r"""[^;,\s"']+""")


def uses_sbd(cib: Cib) -> bool:
    """Return whether the cluster fences with SBD, either with disks or with the watchdog alone."""
    return any(is_sbd(device) for device in cib.devices) or _is_diskless(cib)


def _is_diskless(cib: Cib) -> bool:
    return not cib.devices and cib.has_watchdog


def uses_reservations(cib: Cib) -> bool:
    """Return whether all devices that isolate a node revoke its SCSI reservation."""
    agents = {device.type for device in cib.devices} - set(NON_ISOLATING_AGENTS)
    return bool(agents) and agents <= set(RESERVATION_AGENTS)


def sbd_luns(config: SourceConfig) -> dict[str, str]:
    """Return {a disk for SBD's poison pills, as the input names it: its name in a topology}."""
    devices = filter(is_sbd, config.require_cib.devices)
    in_cib = " ".join(device.value(name) for device in devices for name in DISK_PARAMETERS)
    names = disks_in(config.sbd_settings) or [disk for disk, _ in config.sbd_dump] or DISK_NAME.findall(in_cib)
    distinct = list(dict.fromkeys(names or ["/dev/fenceline/sbd"]))[:_MAX_DISKS]
    return {name: f"sbd-{number}" for number, name in enumerate(distinct, 1)}


def disks_in(settings: LineFile | None) -> list[str]:
    """Return the disks in the last SBD_DEVICE of a file, or in all those of a pcs command."""
    lines = settings.all("sbd_device") if settings else []
    if settings is not None and re.search(r"(?m)^\s*SBD_DEVICE=", settings.source.text):
        lines = lines[-1:]
    return DISK_NAME.findall(" ".join(value for _, values in lines for value in values))


class Fencing:
    """Reads the method (SBD, SCSI reservations or power) and its timing.

    Attributes:
        raw: The section, as YAML has it.
        start_delay_s: How long SBD waits at each start.
    """

    def __init__(self, config: SourceConfig, members: Members) -> None:
        self._config, self._cib = config, config.require_cib
        self.levels = FenceLevels(members, self._cib)
        self.start_delay_s = 0
        self.raw = self._complete(self._settings(members))

    def _settings(self, members: Members) -> dict[str, Any]:
        """Return the method, timeout, action, delays and levels of the section."""
        if not self._cib.is_on("stonith-enabled", True):
            return {"method": "none"}
        fencing: dict[str, Any] = {"method": "ipmi"}
        if timeout_s := parse_seconds(self._cib.properties.get("stonith-timeout", ("", ""))[0]):
            fencing["timeout"] = format_duration(timeout_s)
        if action := self._cib.properties.get("stonith-action"):
            fencing["action"] = "off" if action[0].lower() in ("off", "poweroff") else "reboot"
        delays_s = fencing_delays_s(self._cib.devices, members.machines, members.machine)
        # A delay decides which node wins a fence race only if the nodes' delays differ.
        if len(set(delays_s.values())) > 1:
            fencing["delay"] = {node: format_duration(delay_s) for node, delay_s in delays_s.items() if delay_s}
        return fencing | self.levels.settings()

    def _complete(self, fencing: dict[str, Any]) -> dict[str, Any]:
        if fencing["method"] == "none" or not (self._cib.devices or self._cib.has_watchdog):
            return {"method": "none"}
        if uses_reservations(self._cib):
            fencing["method"] = "scsi"
        elif uses_sbd(self._cib):
            fencing |= {"method": "sbd", "sbd": self._sbd(), "action": "reboot"}
        if delay_s := self._other_delays_s(has_node_delays="delay" in fencing):
            fencing["delay_max"] = format_duration(delay_s)
        if _is_diskless(self._cib):  # Pacemaker raises a shorter stonith-timeout in the same way.
            fencing["timeout"] = format_duration(max(60.0, 1.2 * watchdog_fencing_s(self._config) + 1))
        return fencing

    def _other_delays_s(self, has_node_delays: bool) -> float:
        """Return the longest wait before a fencing that does not depend on the node, so that the judge allows it."""
        common_s = 0.0 if has_node_delays else max(member_delays_s(self._config).values(), default=0.0)
        return common_s + max(map(random_delay_s, self._cib.devices), default=0.0) + priority_delay_s(self._config)

    def _sbd(self) -> dict[str, Any]:
        watchdog_s = sbd_watchdog_timeout_s(self._config)
        sbd: dict[str, Any] = {"watchdog_timeout": format_duration(watchdog_s)}
        if _is_diskless(self._cib):
            self._require_quorum()
            # The survivors wait for stonith-watchdog-timeout, as they would for a poison pill.
            if (wait_s := watchdog_fencing_s(self._config)) > watchdog_s:
                sbd["msgwait"] = format_duration(round(wait_s))
            default_delay_s = 2 * watchdog_s
        else:
            default_delay_s = msgwait_s(self._config) or 2 * watchdog_s
            sbd = {"luns": list(sbd_luns(self._config).values()), **sbd, "msgwait": format_duration(default_delay_s)}
        self.start_delay_s = round(sbd_start_delay_s(self._config, default_delay_s))
        if self.start_delay_s:
            sbd["delay_start"] = format_duration(self.start_delay_s)
        if not sbd_has_watchdog(self._config):
            sbd["has_watchdog"] = False
        return sbd

    def _require_quorum(self) -> None:
        if self._config.is_two_node:
            setting = self._cib.properties.get("have-watchdog") or self._cib.properties["stonith-watchdog-timeout"]
            raise FencelineError(
                f"{setting[1]}: diskless SBD cannot fence safely in a two-node cluster without a quorum device, "
                "because neither node knows that it must reset after a split: add an SBD disk, a quorum device, "
                "or another fence device"
            )
