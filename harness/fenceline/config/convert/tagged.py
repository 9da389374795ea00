"""Constraints that name several resources by one word: a tag, or the template that they are made from."""

from __future__ import annotations

from fenceline.config.convert.xmltree import Element

#: {constraint: [(what it names, what it says of that)]}
_ENDS = {"rsc_colocation": (("rsc", "rsc-role"), ("with-rsc", "with-rsc-role")),
         "rsc_order": (("first", "first-action"), ("then", "then-action")),
         "rsc_location": (("rsc", ""),), "rsc_ticket": (("rsc", "rsc-role"),)}


def spell_out(configuration: Element) -> set[str]:
    """Puts the resources themselves into the constraints, in sets without an order, as Pacemaker does; returns the tags
    and templates that were named."""
    several = {tag.get("id"): [ref.get("id") for ref in tag.all("obj_ref")]
               for block in configuration.all("tags") for tag in block.all("tag")}
    for one in (one for block in configuration.all("resources") for one in block.walk()):
        if one.tag == "primitive" and one.get("template"):
            several.setdefault(one.get("template"), []).append(one.get("id"))
    named = set()
    for one in (one for block in configuration.all("constraints") for one in block.children):
        ends = [(one.get(word), word, says) for word, says in _ENDS.get(one.tag, ()) if one.get(word)]
        found = {name for name, _, _ in ends} | {ref.get("id") for block in one.all("resource_set")
                                                 for ref in block.all("resource_ref")}
        named |= found & several.keys()
        for block in one.all("resource_set"):
            block.children = [ref for told in block.children for ref in _refs(told.get("id"), several, told.line)]
        if any(name in several for name, _, _ in ends):
            for name, word, says in ends:
                told = {"role" if says.endswith("role") else "action": one.get(says)} if one.get(says) else {}
                one.children.append(Element("resource_set", {"sequential": "false", **told}, one.line,
                                            _refs(name, several, one.line)))
                one.attributes[word] = ""
    return named


def _refs(name: str, several: dict[str, list[str]], line: int) -> list[Element]:
    return [Element("resource_ref", {"id": part}, line) for part in several.get(name, [name])]
