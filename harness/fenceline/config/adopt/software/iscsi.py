"""Recipes for an iSCSI target of the cluster, and the initiator that writes to one of its LUNs."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from fenceline.config.adopt.software.recipe import Recipe, Site
from fenceline.config.formats.cib.view import Primitive

_PORT = 3260
_ALL_ADDRESSES = f"0.0.0.0:{_PORT}"
#: iptables 1.8.9 lists protocols by number. The agent of resource-agents 4.12 then never finds its rule to remove it.
_PROTOCOL_NUMBER_FIX = (
    r"sed -i 's/\^DROP${w}${1}${w}/^DROP${w}[a-z0-9]*${w}/' /usr/lib/ocf/resource.d/heartbeat/portblock"
)
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:_-]{0,222}")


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
    return Recipe(
        start_s=4.0, stop_s=3.0, parameters=parameters, setup=("modprobe -a configfs iscsi_target_mod", start)
    )


def portblock(site: Site) -> Recipe:
    """Return the recipe for portblock, which holds the initiators' packets back while the target starts."""
    address = site.resource.value("ip")
    return Recipe(
        parameters={"ip": site.layout.new_addresses.get(address, address)},
        setup=(_PROTOCOL_NUMBER_FIX,),
        not_tested=("Debian 12's portblock agent as it is: it is too old for its iptables, and was patched",),
    )


def client(resources: Sequence[Primitive]) -> dict[str, Any] | None:
    """Return the keys of an ``IscsiClient`` for the first LUN among ``resources``, or None if there is none."""
    targets = {each.value("iqn"): each for each in resources if each.type == "iSCSITarget"}
    lun = next((each for each in resources if each.type == "iSCSILogicalUnit"), None)
    if lun is None or not targets or not _NAME.fullmatch(name := lun.value("target_iqn")):
        return None
    own = targets.get(name) or next(iter(targets.values()))
    port = re.search(r":(\d{2,4})\b", own.value("portals"))
    number = lun.value("lun")
    keys: dict[str, Any] = {"target": name, "lun": int(number) if re.fullmatch(r"\d{1,4}", number) else 0}
    keys["portal_port"] = int(port[1]) if port else _PORT
    allowed = (own.value("allowed_initiators") or lun.value("allowed_initiators")).split()
    if allowed and allowed[0].startswith("iqn.") and _NAME.fullmatch(allowed[0]):
        keys["initiator"] = allowed[0]
    if own.value("incoming_username"):
        keys["chap"] = [own.value("incoming_username"), own.value("incoming_password")]
    return keys
