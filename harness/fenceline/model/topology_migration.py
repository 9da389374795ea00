"""Converts a topology that an earlier release saved with a run, so that it describes the same cluster today.

A saved topology states every field that its release had. This adds the fields for what that release did without a
field, and whose defaults now differ. The names and values here are those of the past, and never change.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from typing import Any

from fenceline.model.stored_data import Document
from fenceline.model.units import parse_duration

#: Up to 2.0, HAProxy had this placeholder. Nothing ran it.
HAPROXY_AGENT_OF_2_0 = "ocf:heartbeat:nginx"
_HAPROXY_DEFAULTS = {
    "default-server": "fall 1 rise 1",
    "retries": "1",
    "option": "redispatch 1",
    "timeout connect": "500ms",
    "timeout client": "5s",
    "timeout server": "2s",
}


def is_topology_of_1_0(saved: Mapping[str, Any]) -> bool:
    """Return whether 1.0 saved the topology. It always wrote ``cpu_cost``, and later releases write ``hardware``."""
    return "cpu_cost" in saved and "hardware" not in saved


def topology_from_1_0(saved: Mapping[str, Any]) -> Document:
    """Return the unvalidated topology ``saved`` with the fields that keep its meaning.

    Raises:
        LookupError, TypeError, ValueError, AttributeError: If it is damaged. ``StoredFormat`` reports these.
    """
    topology = deepcopy(dict(saved))
    topology.setdefault("hardware", "virtual-machine")
    _note_own_images(topology)
    if topology.get("attached"):
        return topology
    if iscsi := topology["storage"].get("iscsi"):
        iscsi.setdefault("login_timeout", "3s")
        iscsi.setdefault("login_retries", 100000 if iscsi.get("multipath") else 30)
    stack = topology["stack"]
    if topology.get("provision") or stack.get("config"):
        return topology
    if stack["kind"] == "pacemaker":
        topology["fencing"].setdefault("power_wait", "0s")
    elif stack["kind"] == "keepalived":
        _state_keepalived_settings(topology)
    elif stack["kind"] == "patroni":
        _declare_unused_watchdog(topology)
    return topology


def _note_own_images(topology: Document) -> None:
    """Move each ``guest.image`` into ``not_tested``. In 1.0 it was a prepared disk, and not a cloud image."""
    for owner in (topology, *topology["nodes"].values()):
        if image := (owner.get("guest") or {}).pop("image", None):
            note = f"Fenceline's own guest: version 1.0 booted the disk image {image}"
            topology["not_tested"] = [*topology.get("not_tested", ()), note]


def _state_keepalived_settings(topology: Document) -> None:
    extra = topology["stack"]["extra"]
    extra["global_defs"].setdefault("vrrp_garp_master_delay", "1")
    resources = (resource for service in topology["services"].values() for resource in service["group"])
    if any(resource.get("name") == "haproxy" for resource in resources):
        extra.setdefault("haproxy", dict(_HAPROXY_DEFAULTS))


def _declare_unused_watchdog(topology: Document) -> None:
    """Declare the mistake that 1.0 did not notice: a ``safety_margin`` with which Patroni uses no watchdog."""
    stack = topology["stack"]
    ttl_s, margin_s, loop_s = (round(parse_duration(stack[key])) for key in ("ttl", "safety_margin", "loop_wait"))
    if 0 < ttl_s - margin_s < loop_s and "no-watchdog" not in topology["mistakes"]:
        topology["mistakes"].append("no-watchdog")
