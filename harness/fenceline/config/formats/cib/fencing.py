"""Classify fence agents, and read the targets, delays and levels of the fence devices in a CIB."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.xml_tree import Element

#: Agents that use IPMI, as Fenceline's own fence devices do.
IPMI_AGENTS = ("fence_ipmilan", "external/ipmi", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm")
#: Agents that report a node as off without switching it off.
DUMMY_AGENTS = ("null", "fence_dummy", "external/nothing")
#: Agents that wait for an administrator's confirmation.
MANUAL_AGENTS = ("fence_manual", "fence_ack_manual")
#: Agents that are suitable only for testing: the dummies, and those that need a person or a responsive node.
TEST_ONLY_AGENTS = (*DUMMY_AGENTS, "external/ssh", "ssh", "fence_ssh", "meatware", *MANUAL_AGENTS, "suicide")
#: Agents of power distribution units.
PDU_AGENTS = (
    "fence_apc_snmp",
    "fence_apc",
    "fence_eaton_snmp",
    "fence_ipdu",
    "fence_wti",
    "fence_raritan",
    "fence_emerson",
    "fence_tripplite_snmp",
)
_SBD_AGENTS = ("external/sbd", "fence_sbd")
#: Parameters that say how to reach a real BMC. Conversion to a topology drops them: its BMCs are virtual.
CONNECTION_PARAMETERS = frozenset(
    {
        "hostname",
        "hostlist",
        "nodename",
        "ip",
        "ipaddr",
        "username",
        "login",
        "userid",
        "password",
        "passwd",
        "password_script",
        "passwd_script",
        "lanplus",
        "interface",
        "auth",
        "cipher",
        "passwd_method",
        "ipport",
        "port",
        "plug",
    }
)


def level_devices(level: Element) -> list[str]:
    """Return the device ids of a ``<fencing-level>``."""
    return [name for name in re.split(r"[,\s]+", level.get("devices")) if name]


def parse_targets(host_list: str, host_map: str) -> list[str]:
    """Return the hosts in a device's ``host_list`` or, if that is empty, in its ``host_map``."""
    if host_list:  # external/libvirt uses host:domain
        return [host.partition(":")[0] for host in re.split(r"[ ,;\s]+", host_list) if host]
    # "alpha:1;beta:2,3": the ports of a host are separated by commas
    pairs = re.split(r"[;\s]+", host_map)
    return list(dict.fromkeys(re.split(r"[:=]", pair)[0] for pair in pairs if pair))


def fence_targets(device: Primitive) -> list[str]:
    """Return the nodes that the device is configured to fence."""
    listed = next(filter(None, map(device.value, ("pcmk_host_list", "hostlist", "hostname", "nodename"))), "")
    return parse_targets(listed, device.value("pcmk_host_map"))


def is_sbd(device: Primitive) -> bool:
    """Return whether the device fences with SBD poison pills."""
    return device.type in _SBD_AGENTS


def configured_delays(device: Primitive) -> list[tuple[str, str]]:
    """Return (host, delay as written) for a device. The host is "" if the device has a delay but names no target."""
    text = device.value("pcmk_delay_base") or device.value("delay")
    if ":" in text:  # a delay for each node (Pacemaker 2.1.2 and later)
        entries = (entry.partition(":") for entry in re.split(r"[;,\s]+", text.strip()))
        return [(host, delay) for host, _, delay in entries if host]
    return [(host, text) for host in fence_targets(device) or [""]] if text else []


def fencing_delays_s(
    devices: Iterable[Primitive], nodes: Iterable[str], node_of: Callable[[str], str | None]
) -> dict[str, float]:
    """Return the delay before each of ``nodes`` is fenced: the longest among its devices.

    ``node_of`` returns the node for a host name in a device's parameters, or None if there is no such node.
    """
    delays_s = dict.fromkeys(nodes, 0.0)
    for device in devices:
        for host, delay in configured_delays(device):
            for node in (node for node in delays_s if not host or node == node_of(host)):
                delays_s[node] = max(delays_s[node], parse_seconds(delay) or 0.0)
    return delays_s
