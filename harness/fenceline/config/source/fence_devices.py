"""How long fencing takes, device by device, and whom a delay protects."""

from __future__ import annotations

import re

from fenceline.config.source.cib_view import Primitive, short_name
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.convert.fencedevices import IPMI, hosts_in
from fenceline.config.formats.names import identifier

#: Agents that ask a manager elsewhere, with a login of some seconds (s) before each command.
_LOGIN_TIMES_S = {"fence_vmware_rest": 5.0, "fence_vmware_soap": 10.0, "fence_vmware": 10.0, "fence_aws": 10.0,
           "fence_gce": 10.0, "fence_azure_arm": 20.0, "fence_rhevm": 5.0, "fence_openstack": 10.0,
           "external/vcenter": 10.0}
_DEFAULT_LOGIN_TIME_S = 1.0
#: For how long (s) agents of fence-agents 4.12 wait until a node is off, where nothing says it (power_timeout).
_POWER_TIMEOUTS_S = {"fence_azure_arm": 150.0, "fence_gce": 60.0, "fence_aws": 60.0, "fence_aliyun": 60.0, "fence_openstack": 60.0,
          "fence_kubevirt": 40.0, "fence_ibm_vpc": 30.0, "fence_ibm_powervs": 30.0}
#: What a machine needs to go off and on (s), once it is told, as server boards do.
_POWER_CYCLE_TIMES_S = {"ipmi": 8.0, "pdu": 8.0}
#: Agents whose commands a virtual BMC answers, and what they call its address.
IPMI_AGENTS = (*IPMI, "fence_ilo_ssh")
ADDRESS_PARAMETERS = ("ip", "ipaddr", "hostname")
_SBD_AGENTS = ("external/sbd", "fence_sbd")
#: Agents that take the disks from a node by persistent reservations, and leave its power alone.
RESERVATION_AGENTS = ("fence_scsi", "fence_mpath")
#: Agents that make no node safe: they only ask, or wait.
NON_ISOLATING_AGENTS = ("fence_kdump", "fence_heuristics_ping")


def fence_targets(device: Primitive) -> list[str]:
    """The nodes that the device says it fences."""
    listed = next(filter(None, map(device.value, ("pcmk_host_list", "hostlist", "hostname", "nodename"))), "")
    return hosts_in(listed, device.value("pcmk_host_map"))


def single_member(config: SourceConfig, names: list[str]) -> str:
    """The member that ``names`` are, as its machine is called; "" where they are several, or none."""
    short = {name.split(".")[0] for name in names} & {name.split(".")[0] for name in config.members}
    return identifier(short.pop(), "node") if len(short) == 1 else ""


def fencing_delays_s(config: SourceConfig) -> dict[str, float]:
    """For how long the fencing of each member is put off (s): the longest of those of its devices."""
    found = dict.fromkeys(config.members, 0.0)
    for device in config.cib.devices if config.cib else ():
        text = device.value("pcmk_delay_base") or device.value("delay")
        told: dict[str, float] = {}
        if ":" in text:
            for one in re.split(r"[;,\s]+", text.strip()):
                host, _, wait = one.partition(":")
                told[host] = parse_seconds(wait) or 0.0
        else:
            # one delay for several nodes tells none of them from the others
            told = dict.fromkeys(fence_targets(device) or found, parse_seconds(text) or 0.0)
        for host, wait in told.items():
            for name in found:
                if short_name(host) == short_name(name):
                    found[name] = max(found[name], wait)
    return found


def power_timeout_s(device: Primitive) -> float:
    """For how long the agent waits until the node is off (s)."""
    return parse_seconds(device.value("power_timeout")) or _POWER_TIMEOUTS_S.get(device.type, 20.0)


def is_sbd(device: Primitive) -> bool:
    """Whether the device is poison pills."""
    return device.type in _SBD_AGENTS


def msgwait_s(config: SourceConfig) -> float | None:
    """What the disks' headers say (s); None where nobody handed them over."""
    told = [float(values["msgwait"].value) for _, values in config.sbd_dump if "msgwait" in values]
    return max(told) if told else None


def minimum_fencing_s(config: SourceConfig, device: Primitive) -> tuple[float, str]:
    """(the least that a reboot by ``device`` takes in s, how that comes about)."""
    if is_sbd(device):
        wait = msgwait_s(config) or 10.0
        return round(1.2 * wait, 2), f"1.2 x msgwait {wait:g} s"
    login = _LOGIN_TIMES_S.get(device.type, _DEFAULT_LOGIN_TIME_S)
    wait = parse_seconds(device.value("power_wait", "0")) or 0.0
    sum_ = f"power_wait {wait:g} s after off and again after on, two logins of {login:g} s" if wait else (
        f"two commands of {login:g} s")
    return 2 * wait + 2 * login, sum_


def typical_fencing_s(config: SourceConfig) -> tuple[float, str]:
    """(how long the fencing of a node usually takes in s, how that comes about), for the failover budget."""
    devices = config.cib.devices if config.cib else []
    if any(is_sbd(one) for one in devices):
        wait = msgwait_s(config)
        return (wait, "msgwait") if wait else (10.0, "msgwait, which nobody told: 10 s assumed")
    if not devices:
        return 0.0, "no fencing"
    needs = max(minimum_fencing_s(config, one)[0] for one in devices)
    dump = max((parse_seconds(one.value("timeout", "60")) or 60.0 for one in devices if one.type == "fence_kdump"),
               default=0.0)
    return dump + needs + _POWER_CYCLE_TIMES_S["ipmi"], ("the slowest device, and a server that goes off and on" if not dump else
                                               "a kernel dump that is waited for in vain, then the slowest device")
