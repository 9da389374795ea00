"""Recipes for an iSCSI target of the cluster."""

from __future__ import annotations

import re

from fenceline.config.adopt.software.recipe import Recipe, Site

_PORT = 3260
_ALL_ADDRESSES = f"0.0.0.0:{_PORT}"
#: iptables 1.8.9 lists protocols by number. The agent of resource-agents 4.12 then never finds its rule to remove it.
_PROTOCOL_NUMBER_FIX = (
    r"sed -i 's/\^DROP${w}${1}${w}/^DROP${w}[a-z0-9]*${w}/' /usr/lib/ocf/resource.d/heartbeat/portblock"
)


def target(site: Site) -> Recipe:
    """Return the recipe for iSCSITarget or iSCSILogicalUnit. Of the implementations, Debian has lio-t and tgt."""
    is_tgt = site.resource.value("implementation") == "tgt"
    parameters = {"implementation": "tgt" if is_tgt else "lio-t"}
    portals = site.resource.value("portals", _ALL_ADDRESSES)
    if site.resource.type == "iSCSITarget" and not is_tgt:
        parameters["portals"] = re.sub(r"[\d.]{7,}", lambda ip: site.layout.new_addresses.get(ip[0], ip[0]), portals)
        if (
            portals == _ALL_ADDRESSES
        ):  # resource-agents 4.12 creates every portal but one that is spelt like its default
            parameters["portals"] = f"0.0.0.0:0{_PORT}"
    start = "systemctl --no-block start tgt" if is_tgt else "mount -t configfs configfs /sys/kernel/config"
    return Recipe(parameters=parameters, setup=("modprobe -a configfs iscsi_target_mod", start))


def portblock(site: Site) -> Recipe:
    """Return the recipe for portblock, which holds the initiators' packets back while the target starts."""
    address = site.resource.value("ip")
    return Recipe(
        parameters={"ip": site.layout.new_addresses.get(address, address)},
        setup=(_PROTOCOL_NUMBER_FIX,),
        not_tested=("Debian 12's portblock agent as it is: it is too old for its iptables, and was patched",),
    )
