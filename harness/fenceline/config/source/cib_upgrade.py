"""Pacemaker 1's words said as Pacemaker 2 has them, as its own upgrade of a CIB does (upgrade-2.10.xsl)."""

from __future__ import annotations

from typing import Literal

from fenceline.config.formats.xml_tree import Element

#: Properties that are defaults of resources and operations now: {name: (section, name there)}.
_MOVED = {"default-action-timeout": ("op_defaults", "timeout"),
          "default-resource-stickiness": ("rsc_defaults", "resource-stickiness"),
          "is-managed-default": ("rsc_defaults", "is-managed")}
#: Properties that nothing reads any more; the votes are Corosync's own, and today's schema refuses them here.
_REMOVED = ("default-migration-threshold", "default-resource-failure-stickiness", "notification-agent",
         "notification-recipient", "expected-quorum-votes")
_RENAMED = {"transition-idle-timeout": "cluster-delay"}
_OLD_STACKS = ("heartbeat", "openais", "classic openais", "classic openais (with plugin)", "cman")


def upgrade_to_pacemaker_2(configuration: Element) -> list[tuple[Element, Literal["translated", "left out"], str]]:
    """Changes ``configuration``; each element keeps its line. Returns what became of the properties that are none any
    more."""
    told: list[tuple[Element, Literal["translated", "left out"], str]] = []
    for block in (one for section in configuration.all("crm_config") for one in section.children):
        kept = []
        for pair in block.children:
            if pair.tag == "nvpair":
                word = pair.get("name").replace("_", "-")
                if word in _MOVED:
                    section, name = _MOVED[word]
                    _add_default(configuration, section, name, pair)
                    told.append((pair, "translated", f"{word} is {name} in {section} since Pacemaker 2"))
                    continue
                if word in _REMOVED or (word == "cluster-infrastructure" and pair.get("value") in _OLD_STACKS):
                    told.append((pair, "left out", f"{word}: Pacemaker 2 does not read it"))
                    continue
                if pair.get("name"):
                    pair.attributes["name"] = _RENAMED.get(word, word)
            kept.append(pair)
        block.children = kept
    for one in configuration.walk():
        if one.tag == "node" and one.get("type") == "normal":
            one.attributes["type"] = "member"
        elif one.tag == "rsc_colocation":
            for word in ("score-attribute", "score-attribute-mangle"):  # never had an effect
                one.attributes.pop(word, None)
        elif one.tag == "nvpair" and one.get("name").startswith("pcmk_") and one.get("name").endswith("_cmd"):
            one.attributes["name"] = one.get("name").removesuffix("cmd") + "action"
    return told


def _add_default(configuration: Element, section: str, name: str, pair: Element) -> None:
    """Puts the value of ``pair`` into ``section``, where nothing says it yet."""
    block = next(configuration.all(section), None)
    if block is None:
        block = Element(section, {}, pair.line)
        configuration.children.append(block)
    plain = [one for one in block.all("meta_attributes") if not any(True for _ in one.all("rule"))]
    if any(told.get("name") == name for one in plain for told in one.all("nvpair")):
        return
    if not plain:
        plain = [Element("meta_attributes", {"id": f"{section}-of-old"}, pair.line)]
        block.children += plain
    plain[0].children.append(Element("nvpair", {"id": pair.get("id") or f"{section}-{name}", "name": name,
                                                "value": pair.get("value")}, pair.line))
