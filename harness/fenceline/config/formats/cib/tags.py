"""Expand constraints that refer to several resources through a tag or a resource template."""

from __future__ import annotations

from fenceline.config.formats.xml_tree import Element

#: {constraint tag: [(attribute that names a resource, attribute with its role or action)]}
_REFERENCE_ATTRIBUTES = {
    "rsc_colocation": (("rsc", "rsc-role"), ("with-rsc", "with-rsc-role")),
    "rsc_order": (("first", "first-action"), ("then", "then-action")),
    "rsc_location": (("rsc", ""),),
    "rsc_ticket": (("rsc", "rsc-role"),),
}


def expand_tags(configuration: Element) -> set[str]:
    """Replace tags and templates in constraints with unordered resource sets, as Pacemaker does.

    Returns:
        The ids of the tags and templates that constraints refer to.
    """
    members = {
        tag.get("id"): [ref.get("id") for ref in tag.all("obj_ref")]
        for block in configuration.all("tags")
        for tag in block.all("tag")
    }
    for resource in (resource for block in configuration.all("resources") for resource in block.walk()):
        if resource.tag == "primitive" and resource.get("template"):
            members.setdefault(resource.get("template"), []).append(resource.get("id"))
    referenced = set()
    for constraint in (constraint for block in configuration.all("constraints") for constraint in block.children):
        operands = [
            (constraint.get(key), key, qualifier_key)
            for key, qualifier_key in _REFERENCE_ATTRIBUTES.get(constraint.tag, ())
            if constraint.get(key)
        ]
        ids = {name for name, _, _ in operands} | {
            ref.get("id") for block in constraint.all("resource_set") for ref in block.all("resource_ref")
        }
        referenced |= ids & members.keys()
        for block in constraint.all("resource_set"):
            block.children = [
                ref
                for original_ref in block.children
                for ref in _resource_refs(original_ref.get("id"), members, original_ref.line)
            ]
        if any(name in members for name, _, _ in operands):
            for name, key, qualifier_key in operands:
                attributes = {"sequential": "false"}
                if qualifier := constraint.get(qualifier_key):
                    attributes["role" if qualifier_key.endswith("role") else "action"] = qualifier
                refs = _resource_refs(name, members, constraint.line)
                constraint.children.append(Element("resource_set", attributes, constraint.line, refs))
                constraint.attributes[key] = ""
    return referenced


def _resource_refs(name: str, members: dict[str, list[str]], line: int) -> list[Element]:
    return [Element("resource_ref", {"id": member}, line) for member in members.get(name, [name])]
