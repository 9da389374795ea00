"""A CIB of heartbeat 2 (pacemaker-0.6), said as Pacemaker 1 has it: what its own upgrade06.xsl does."""

from __future__ import annotations

import re

from fenceline.config.convert.xmltree import Element

_SETS = ("instance_attributes", "meta_attributes", "cluster_property_set")
#: Meta attributes that stood among a resource's own parameters.
_META = frozenset({"resource_stickiness", "resource_failure_stickiness", "allow_migrate", "globally_unique",
                   "target_role", "is_managed", "clone_max", "clone_node_max", "master_max", "master_node_max",
                   "notify", "ordered", "interleave"})
_RESOURCES = ("primitive", "group", "clone", "master")
_OWN = ("id", "class", "provider", "type", "description")


def modernised(root: Element) -> Element:
    """``root``, changed in its place if it is that old; each element keeps its line."""
    found = list(root.walk())
    if not any(one.tag in ("attributes", "master_slave") or (one.tag in ("rsc_order", "rsc_colocation") and "from" in
                                                            one.attributes) for one in found):
        return root
    for one in found:
        if one.tag in _SETS:
            one.children = [part for child in one.children
                            for part in (child.children if child.tag == "attributes" else [child])]
        one.tag = "master" if one.tag == "master_slave" else one.tag
        _constraint(one)
        one.attributes = {"requires" if word == "prereq" else word if one.tag == "cib" else word.replace("_", "-"): told
                          for word, told in one.attributes.items()}
        if "disabled" in one.attributes:
            one.attributes["enabled"] = "false" if one.attributes.pop("disabled").lower() == "true" else "true"
        if one.tag != "node" and re.match(r"\d", one.get("id")):
            one.attributes["id"] = f"{one.tag}-{one.get('id')}"
    for one in found:
        if one.tag in _RESOURCES:
            _resource(one)
        elif one.tag == "crm_config" and not any(
                pair.get("name").replace("_", "-") == "stonith-enabled" for pair in one.walk()):
            one.children.append(Element("cluster_property_set", {"id": "as-heartbeat-had-it"}, one.line, [Element(
                "nvpair", {"id": "stonith-was-off", "name": "stonith-enabled", "value": "false"}, one.line)]))
    return root


def _constraint(one: Element) -> None:
    """``from`` and ``to``: an order is of what comes after, unless it says ``before``."""
    told = one.attributes
    if "from" not in told:
        return
    here, there = told.pop("from"), told.pop("to", "")
    if one.tag == "rsc_colocation":
        told |= {"rsc": here, "with-rsc": there}
        for word, new in (("from_role", "rsc-role"), ("to_role", "with-rsc-role")):
            if word in told:
                told[new] = told.pop(word).capitalize()
        told.pop("symmetrical", None)
    elif one.tag == "rsc_order":
        action, its = told.pop("action", ""), told.pop("to_action", "")
        if told.pop("type", "after") == "before":
            new = {"first": here, "then": there, "first-action": action, "then-action": its}
        else:
            new = {"first": there, "then": here, "first-action": its or action, "then-action": action}
        told |= {word: value for word, value in new.items() if value}


def _resource(one: Element) -> None:
    """Attributes of a resource, and some of its parameters, are meta attributes now."""
    moved = [Element("nvpair", {"id": f"{one.get('id')}-{word}", "name": word, "value": one.attributes.pop(word)},
                     one.line) for word in list(one.attributes) if word not in _OWN]
    for block in one.all("instance_attributes"):
        moved += [pair for pair in block.children if pair.get("name") in _META]
        block.children = [pair for pair in block.children if pair.get("name") not in _META]
    for pair in (*moved, *(pair for block in one.all("meta_attributes") for pair in block.children)):
        if pair.tag == "nvpair":
            pair.attributes["name"] = pair.get("name").replace("_", "-")
    if moved:
        one.children.insert(0, Element("meta_attributes", {"id": f"{one.get('id')}-of-old"}, one.line, moved))
