"""The ``fencing`` section of an adopted CIB's topology: the method and its timing."""

from __future__ import annotations

from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.sbd import SbdDisks
from fenceline.config.formats.cib.fencing import is_sbd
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
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model.units import format_duration


def uses_sbd(cib: Cib) -> bool:
    """Return whether the cluster fences with SBD, either with disks or with the watchdog alone."""
    return any(is_sbd(device) for device in cib.devices) or _is_diskless(cib)


def _is_diskless(cib: Cib) -> bool:
    return not cib.devices and cib.has_watchdog


class Fencing:
    """Completes the section ``converted`` for the test cluster's method: SBD, SCSI reservations or power.

    Attributes:
        raw: The section, as YAML will have it.
        reserved_disks: The disks on which a lost node's SCSI reservation is revoked. Empty with any other method.
        sbd_disks: The disks that the input names for SBD.
        luns: The LUNs to create for SBD.
        start_delay_s: How long SBD waits at each start.
        links: {SBD device in the user's configuration: the device that replaces it in the test cluster}.
    """

    def __init__(
        self, config: SourceConfig, converted: dict[str, Any], dispositions: Dispositions, disks: list[str]
    ) -> None:
        self._config, self._cib = config, config.require_cib
        self.sbd_disks = SbdDisks(config, dispositions)
        self.luns: list[dict[str, Any]] = []
        self.links: dict[str, str] = {}
        self.start_delay_s = 0
        isolating_agents = {device.type for device in self._cib.devices} - set(NON_ISOLATING_AGENTS)
        self.reserved_disks = disks if isolating_agents and isolating_agents <= set(RESERVATION_AGENTS) else []
        self.raw = self._complete(converted)

    def _complete(self, fencing: dict[str, Any]) -> dict[str, Any]:
        if fencing["method"] == "none" or not (self._cib.devices or self._cib.has_watchdog):
            return {"method": "none"}
        if self.reserved_disks:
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
            names = list(self.sbd_disks.luns.values())
            self.luns = [{"name": name, "filesystem": None, "size": "16M"} for name in names]
            self.links = {disk: f"/dev/fenceline/{name}" for disk, name in self.sbd_disks.luns.items()}
            default_delay_s = msgwait_s(self._config) or 2 * watchdog_s
            sbd = {"luns": names, **sbd, "msgwait": format_duration(default_delay_s)}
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
