"""The CIB of a running cluster, whose current state is the healthy one."""

from __future__ import annotations

from dataclasses import replace

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Cib, deep_copy
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import Diagnostic, run_rules
from fenceline.config.source.source_config import SourceConfig
from fenceline.stacks.state import ClusterState

#: The lint rules that report such a state.
_STATE_RULES = frozenset({"leftover-location-constraint", "node-in-standby", "resource-stopped-or-unmanaged"})
#: {an element: the children without which it is invalid}
_CONTENTS = {
    "group": ("primitive",),
    "clone": ("primitive", "group"),
    "master": ("primitive", "group"),
    "tag": ("obj_ref",),
    "resource_set": ("resource_ref",),
    "rsc_location": ("resource_set",),
    "rsc_colocation": ("resource_set",),
    "rsc_order": ("resource_set",),
    "rsc_ticket": ("resource_set",),
}


def as_running(config: SourceConfig, state: ClusterState) -> tuple[SourceConfig, list[Element], list[Element]]:
    """Return ``config`` with a CIB that runs what the cluster runs in ``state``, its bundles, and what it lacks.

    Stopped resources are left out, a standby becomes a ban, and a bundle with one container becomes a group.
    """
    cib = config.require_cib
    root = deep_copy(cib.as_written)
    bundles = [each for block in root.all("resources") for each in list(block.all("bundle")) if _convert_to_group(each)]
    stopped = stopped_ids(state) - {each.name.partition(":")[0] for each in state.resources if each.nodes}
    blocks = (block for tag in ("resources", "tags", "constraints", "fencing-topology") for block in root.all(tag))
    unused = [element for block in blocks for element in _remove(block, stopped)]
    standby = [name for name, node in cib.nodes.items() if _is_in_standby(cib, node)]
    units = [unit for block in root.all("resources") for unit in block.children if unit.get("id") in cib.top_level]
    for block in root.all("constraints"):
        block.children += [_ban(unit, node) for unit in units if unit.tag != "template" for node in standby]
    running = Cib(cib.source, root, cib.by_pcs)
    running.obsolete_properties = cib.obsolete_properties
    return replace(config, cib=running), bundles, unused


def running_diagnostics(config: SourceConfig, state: ClusterState, budget_s: float) -> list[Diagnostic]:
    """Return the diagnostics of ``config``. An error about ``state``, or only about stopped resources, is a warning."""
    running = run_rules(as_running(config, state)[0], budget_s)
    in_effect = {each.location for each in running if not _STATE_RULES.issuperset(each.rule_ids)}
    return [
        each if each.is_note or each.location in in_effect else replace(each, severity="warning")
        for each in run_rules(config, budget_s)
    ]


def stopped_ids(state: ClusterState) -> set[str]:
    """Return the ids of the primitives that have a stopped instance. Those of a unique clone are named ID:NUMBER."""
    return {resource.name.partition(":")[0] for resource in state.resources if resource.is_stopped}


def _is_in_standby(cib: Cib, node: Element) -> bool:
    return is_true(cib.settings(node, "instance_attributes"), "standby", False)


def _ban(unit: Element, node: str) -> Element:
    attributes = {"id": f"standby-{unit.get('id')}-{node}", "rsc": unit.get("id"), "node": node, "score": "-INFINITY"}
    return Element("rsc_location", attributes, unit.line, [])


def _remove(parent: Element, ids: set[str]) -> list[Element]:
    """Remove and return the descendants that have or name one of ``ids``, or become empty. Add theirs to ``ids``."""
    removed = []
    for child in list(parent.children):
        inner = _remove(child, ids) if child.tag in _CONTENTS else []
        named = {*map(child.get, ("id", "rsc", "with-rsc", "first", "then")), *child.get("devices").split(",")} - {""}
        removed += inner
        if named & ids or (inner and not list(child.all(*_CONTENTS[child.tag]))):
            parent.children.remove(child)
            ids.add(child.get("id"))
            removed.append(child)
    return removed


def _convert_to_group(bundle: Element) -> bool:
    """Make ``bundle`` a group of its address and its container, unless it has several. Return whether it did.

    The ids are those of Pacemaker's implicit resources (lib/pengine/bundle.c).
    """
    engine = next(bundle.all("docker", "podman", "rkt"), None)
    if engine is None or engine.get("replicas", "1") != "1":
        return False
    if engine.get("promoted-max", engine.get("masters", "0")) != "0":
        return False
    name, children = bundle.get("id"), list(bundle.all("meta_attributes"))
    for network in bundle.all("network"):
        if ip := network.get("ip-range-start"):
            children.append(_primitive(f"{name}-ip-{ip.replace(':', '.')}", "IPaddr2", "ip", ip, network.line))
    children.append(_primitive(f"{name}-{engine.tag}-0", engine.tag, "image", engine.get("image"), engine.line))
    bundle.tag, bundle.children = "group", children
    return True


def _primitive(name: str, agent: str, parameter: str, value: str, line: int) -> Element:
    pair = Element("nvpair", {"id": f"{name}-{parameter}", "name": parameter, "value": value}, line, [])
    monitor = Element("op", {"id": f"{name}-monitor", "name": "monitor", "interval": "60s"}, line, [])  # bundle.c
    children = [
        Element("instance_attributes", {"id": f"{name}-parameters"}, line, [pair]),
        Element("operations", {}, line, [monitor]),
    ]
    return Element("primitive", {"id": name, "class": "ocf", "provider": "heartbeat", "type": agent}, line, children)
