"""Upgrade a Heartbeat 2 CIB (schema pacemaker-0.6) to Pacemaker 1 syntax, as Pacemaker's upgrade06.xsl does."""

from __future__ import annotations

import re

from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans

_SETS = ("instance_attributes", "meta_attributes", "cluster_property_set")
#: Meta attributes that the old schema kept among a resource's parameters.
_META = frozenset(
    {
        "resource_stickiness",
        "resource_failure_stickiness",
        "allow_migrate",
        "globally_unique",
        "target_role",
        "is_managed",
        "clone_max",
        "clone_node_max",
        "master_max",
        "master_node_max",
        "notify",
        "ordered",
        "interleave",
    }
)
_RESOURCES = ("primitive", "group", "clone", "master")
_RESOURCE_ATTRIBUTES = ("id", "class", "provider", "type", "description")


def upgrade_cib(root: Element) -> Element:
    """Upgrade ``root`` in place if it uses the old schema, and return it. Elements keep their line numbers."""
    elements = list(root.walk())
    if not any(
        element.tag in ("attributes", "master_slave")
        or (element.tag in ("rsc_order", "rsc_colocation") and "from" in element.attributes)
        for element in elements
    ):
        return root
    for element in elements:
        if element.tag in _SETS:
            element.children = [
                item
                for child in element.children
                for item in (child.children if child.tag == "attributes" else [child])
            ]
        element.tag = "master" if element.tag == "master_slave" else element.tag
        _upgrade_constraint(element)
        element.attributes = {_attribute_name(element, key): value for key, value in element.attributes.items()}
        if "disabled" in element.attributes:
            element.attributes["enabled"] = (
                "false" if booleans.PACEMAKER.is_true(element.attributes.pop("disabled")) else "true"
            )
        if element.tag != "node" and re.match(r"\d", element.get("id")):
            element.attributes["id"] = f"{element.tag}-{element.get('id')}"
    for element in elements:
        if element.tag in _RESOURCES:
            _upgrade_resource(element)
        elif element.tag == "crm_config" and not any(
            pair.get("name").replace("_", "-") == "stonith-enabled" for pair in element.walk()
        ):
            # Fencing was off by default in Heartbeat 2.
            element.children.append(
                Element(
                    "cluster_property_set",
                    {"id": "as-heartbeat-had-it"},
                    element.line,
                    [
                        Element(
                            "nvpair",
                            {"id": "stonith-was-off", "name": "stonith-enabled", "value": "false"},
                            element.line,
                        )
                    ],
                )
            )
    return root


def _attribute_name(element: Element, old_name: str) -> str:
    if old_name == "prereq":
        return "requires"
    return old_name if element.tag == "cib" else old_name.replace("_", "-")


def _upgrade_constraint(constraint: Element) -> None:
    """Rename ``from`` and ``to``. In an order constraint, ``from`` starts last unless the type is ``before``."""
    attributes = constraint.attributes
    if "from" not in attributes:
        return
    from_id, to_id = attributes.pop("from"), attributes.pop("to", "")
    if constraint.tag == "rsc_colocation":
        attributes |= {"rsc": from_id, "with-rsc": to_id}
        for key, new_key in (("from_role", "rsc-role"), ("to_role", "with-rsc-role")):
            if key in attributes:
                attributes[new_key] = attributes.pop(key).capitalize()
        attributes.pop("symmetrical", None)
    elif constraint.tag == "rsc_order":
        action, to_action = attributes.pop("action", ""), attributes.pop("to_action", "")
        if attributes.pop("type", "after") == "before":
            new = {"first": from_id, "then": to_id, "first-action": action, "then-action": to_action}
        else:
            new = {"first": to_id, "then": from_id, "first-action": to_action or action, "then-action": action}
        attributes |= {key: value for key, value in new.items() if value}


def _upgrade_resource(resource: Element) -> None:
    """Move the XML attributes of a resource, and some of its parameters, to its meta attributes."""
    moved = [
        Element(
            "nvpair",
            {"id": f"{resource.get('id')}-{key}", "name": key, "value": resource.attributes.pop(key)},
            resource.line,
        )
        for key in list(resource.attributes)
        if key not in _RESOURCE_ATTRIBUTES
    ]
    for block in resource.all("instance_attributes"):
        moved += [pair for pair in block.children if pair.get("name") in _META]
        block.children = [pair for pair in block.children if pair.get("name") not in _META]
    for pair in (*moved, *(pair for block in resource.all("meta_attributes") for pair in block.children)):
        if pair.tag == "nvpair":
            pair.attributes["name"] = pair.get("name").replace("_", "-")
    if moved:
        resource.children.insert(
            0, Element("meta_attributes", {"id": f"{resource.get('id')}-of-old"}, resource.line, moved)
        )
