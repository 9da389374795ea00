"""Classify fence agents, and read the targets and levels of the fence devices in a CIB."""

from __future__ import annotations

import re

from fenceline.config.formats.xml_tree import Element

#: Agents that use IPMI, as Fenceline's own fence devices do.
IPMI_AGENTS = ("fence_ipmilan", "external/ipmi", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm")
#: Agents that report a node as off without switching it off.
DUMMY_AGENTS = ("null", "fence_dummy", "external/nothing")
#: Agents that are suitable only for testing: the dummies, and those that need a person or a responsive node.
TEST_ONLY_AGENTS = (*DUMMY_AGENTS, "external/ssh", "ssh", "fence_ssh", "meatware", "fence_manual", "suicide")
#: Connection parameters of a BMC. The virtual BMCs have their own.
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
