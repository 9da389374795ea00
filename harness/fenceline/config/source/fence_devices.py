"""Fence devices in a CIB: which nodes they fence, their delays, and how long fencing takes."""

from __future__ import annotations

import re

from fenceline.config.formats.cib.fencing import IPMI_AGENTS as IPMI
from fenceline.config.formats.cib.fencing import fencing_delays_s, is_sbd
from fenceline.config.formats.cib.values import parse_seconds, score_or_zero
from fenceline.config.formats.cib.view import Primitive, short_name
from fenceline.config.formats.names import identifier
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

#: Agents that log in to a remote manager before each command, and how long the login takes.
_LOGIN_TIMES_S = {
    "fence_vmware_rest": 5.0,
    "fence_vmware_soap": 10.0,
    "fence_vmware": 10.0,
    "fence_aws": 10.0,
    "fence_gce": 10.0,
    "fence_azure_arm": 20.0,
    "fence_rhevm": 5.0,
    "fence_openstack": 10.0,
    "external/vcenter": 10.0,
}
_DEFAULT_LOGIN_TIME_S = 1.0
#: The default power_timeout of these agents in fence-agents 4.12.
_POWER_TIMEOUTS_S = {
    "fence_azure_arm": 150.0,
    "fence_gce": 60.0,
    "fence_aws": 60.0,
    "fence_aliyun": 60.0,
    "fence_openstack": 60.0,
    "fence_kubevirt": 40.0,
    "fence_ibm_vpc": 30.0,
    "fence_ibm_powervs": 30.0,
}
#: Agents that work with the test cluster's virtual BMCs, and the names of their parameter for the BMC's address.
IPMI_AGENTS = (*IPMI, "fence_ilo_ssh")
ADDRESS_PARAMETERS = ("ip", "ipaddr", "hostname")
#: Agents that revoke a node's disk access with SCSI persistent reservations, and leave it powered on.
RESERVATION_AGENTS = ("fence_scsi", "fence_mpath")
#: Agents that only test or wait for something, and do not isolate the node.
NON_ISOLATING_AGENTS = ("fence_kdump", "fence_heuristics_ping")


def single_member(config: SourceConfig, names: list[str]) -> str:
    """Return the topology's name for the only member among ``names``, or "" if there are none or several."""
    short = {name.split(".")[0] for name in names} & {name.split(".")[0] for name in config.members}
    return identifier(short.pop(), "node") if len(short) == 1 else ""


def member_delays_s(config: SourceConfig) -> dict[str, float]:
    """Return the fencing delay of each member."""
    by_short_name = {short_name(member): member for member in config.members}
    devices = config.cib.devices if config.cib else []
    return fencing_delays_s(devices, config.members, lambda host: by_short_name.get(short_name(host)))


def power_timeout_s(device: Primitive) -> float:
    """Return how long the agent waits for the node to be off."""
    return parse_seconds(device.value("power_timeout")) or _POWER_TIMEOUTS_S.get(device.type, 20.0)


def msgwait_s(config: SourceConfig) -> float | None:
    """Return the longest msgwait in the SBD disk headers, or None if the input has no header."""
    timeouts = [float(values["msgwait"].value) for _, values in config.sbd_dump if "msgwait" in values]
    return max(timeouts) if timeouts else None


def minimum_fencing_s(config: SourceConfig, device: Primitive) -> tuple[float, str]:
    """Return the shortest time that a reboot by ``device`` takes, and an explanation of that figure.

    For SBD, this is the time to allow: msgwait plus a margin of 20%.
    """
    if is_sbd(device):
        wait = msgwait_s(config) or 10.0
        return round(1.2 * wait, 2), f"1.2 x msgwait {wait:g} s"
    login = _LOGIN_TIMES_S.get(device.type, _DEFAULT_LOGIN_TIME_S)
    wait = parse_seconds(device.value("power_wait", "0")) or 0.0
    explanation = (
        f"power_wait {wait:g} s after off and again after on, two logins of {login:g} s"
        if wait
        else (f"two commands of {login:g} s")
    )
    return 2 * wait + 2 * login, explanation


def random_delay_s(device: Primitive) -> float:
    """Return the longest random delay that the device adds to its fixed one."""
    base_s = parse_seconds(device.value("pcmk_delay_base")) or 0.0
    return max(0.0, (parse_seconds(device.value("pcmk_delay_max")) or 0.0) - base_s)


def priority_delay_s(config: SourceConfig) -> float:
    """Return priority-fencing-delay, or 0 if no resource has a priority."""
    setting = config.option("priority-fencing-delay")
    priorities = (
        score_or_zero(resource.meta.get("priority", ("", ""))[0]) for resource in config.require_cib.resources
    )
    return (parse_seconds(setting.value) or 0.0) if setting and any(priorities) else 0.0


def sbd_watchdog_timeout_s(config: SourceConfig) -> float:
    """Return SBD's watchdog timeout: from the disk headers, from its sysconfig file, or the default of sbd(8)."""
    configured_s = parse_seconds(_sbd_setting(config, "sbd_watchdog_timeout"))
    in_headers = (float(values["watchdog"].value) for _, values in config.sbd_dump if "watchdog" in values)
    return max(in_headers, default=configured_s or 5.0)


def sbd_start_delay_s(config: SourceConfig, msgwait: float) -> float:
    """Return how long a node waits at boot. For SBD_DELAY_START=yes that is ``msgwait`` seconds (sbd(8))."""
    value = _sbd_setting(config, "sbd_delay_start")
    return msgwait if booleans.SBD.is_true(value) else parse_seconds(value) or 0.0


def sbd_has_watchdog(config: SourceConfig) -> bool:
    """Return whether SBD uses a watchdog. /dev/null and the option -W, given twice, switch it off (sbd(8))."""
    switches = "".join(re.findall(r"(?<!\S)-(W+)", _sbd_setting(config, "sbd_opts")))
    is_switched_off = bool(switches) and len(switches) % 2 == 0
    return _sbd_setting(config, "sbd_watchdog_dev") != "/dev/null" and not is_switched_off


def _sbd_setting(config: SourceConfig, name: str) -> str:
    """Return the last value of ``name`` in SBD's sysconfig file, or ""."""
    lines = config.sbd_settings.all(name) if config.sbd_settings else []
    return lines[-1][1][0] if lines and lines[-1][1] else ""


def watchdog_fencing_s(config: SourceConfig) -> float:
    """Return how long the survivors wait for a lost node to reset itself, or 0 if they do not.

    A negative stonith-watchdog-timeout means twice SBD's timeout (Pacemaker Explained, "Cluster Options").
    """
    setting = config.option("stonith-watchdog-timeout")
    if setting is None:
        return 0.0
    return 2 * sbd_watchdog_timeout_s(config) if setting.value.startswith("-") else parse_seconds(setting.value) or 0.0
