"""Recipes for an iSCSI target of the cluster, and the initiator that writes to one of its LUNs."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from fenceline.config.adopt.software.recipe import Recipe, Site
from fenceline.config.formats.cib.view import Primitive

_PORT = 3260
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:_-]{0,222}")


def target(site: Site) -> Recipe:
    """Return the recipe for iSCSITarget or iSCSILogicalUnit. Of the implementations, Debian has lio-t and tgt."""
    is_tgt = site.resource.value("implementation") == "tgt"
    parameters = {"implementation": "tgt" if is_tgt else "lio-t"}
    if portals := site.resource.value("portals"):
        parameters["portals"] = re.sub(r"[\d.]{7,}", lambda ip: site.layout.new_addresses.get(ip[0], ip[0]), portals)
    start = "systemctl --no-block start tgt" if is_tgt else "mount -t configfs configfs /sys/kernel/config"
    return Recipe(
        start_s=4.0, stop_s=3.0, parameters=parameters, setup=("modprobe -a configfs iscsi_target_mod", start)
    )


def portblock(site: Site) -> Recipe:
    """Return the recipe for portblock, which holds the initiators' packets back while the target starts."""
    address = site.resource.value("ip")
    return Recipe(parameters={"ip": site.layout.new_addresses.get(address, address)})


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
