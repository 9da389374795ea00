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
    for resource in (constraint for block in configuration.all("constraints") for constraint in block.children):
        ends = [
            (resource.get(key), key, qualifier_key)
            for key, qualifier_key in _REFERENCE_ATTRIBUTES.get(resource.tag, ())
            if resource.get(key)
        ]
        ids = {name for name, _, _ in ends} | {
            ref.get("id") for block in resource.all("resource_set") for ref in block.all("resource_ref")
        }
        referenced |= ids & members.keys()
        for block in resource.all("resource_set"):
            block.children = [
                ref
                for original_ref in block.children
                for ref in _resource_refs(original_ref.get("id"), members, original_ref.line)
            ]
        if any(name in members for name, _, _ in ends):
            for name, key, qualifier_key in ends:
                qualifiers = (
                    {"role" if qualifier_key.endswith("role") else "action": resource.get(qualifier_key)}
                    if resource.get(qualifier_key)
                    else {}
                )
                resource.children.append(
                    Element(
                        "resource_set",
                        {"sequential": "false", **qualifiers},
                        resource.line,
                        _resource_refs(name, members, resource.line),
                    )
                )
                resource.attributes[key] = ""
    return referenced


def _resource_refs(name: str, members: dict[str, list[str]], line: int) -> list[Element]:
    return [Element("resource_ref", {"id": member}, line) for member in members.get(name, [name])]
