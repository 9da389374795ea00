"""Upgrade of a Pacemaker 1 configuration to Pacemaker 2, following Pacemaker's own upgrade-2.10.xsl."""

from __future__ import annotations

from typing import Literal

from fenceline.config.formats.xml_tree import Element

#: Properties that became resource or operation defaults: {old name: (section, new name)}.
_MOVED_PROPERTIES = {
    "default-action-timeout": ("op_defaults", "timeout"),
    "default-resource-stickiness": ("rsc_defaults", "resource-stickiness"),
    "is-managed-default": ("rsc_defaults", "is-managed"),
}
#: Properties that Pacemaker no longer reads. expected-quorum-votes is obsolete because Corosync counts the votes.
_REMOVED_PROPERTIES = (
    "default-migration-threshold",
    "default-resource-failure-stickiness",
    "notification-agent",
    "notification-recipient",
    "expected-quorum-votes",
)
_RENAMED_PROPERTIES = {"transition-idle-timeout": "cluster-delay"}
_OLD_STACKS = ("heartbeat", "openais", "classic openais", "classic openais (with plugin)", "cman")


def upgrade_to_pacemaker_2(configuration: Element) -> list[tuple[Element, Literal["translated", "left out"], str]]:
    """Upgrade ``configuration`` in place. Every element keeps its line number.

    Returns:
        (nvpair, "translated" or "left out", explanation) for each property that was moved or removed.
    """
    changes: list[tuple[Element, Literal["translated", "left out"], str]] = []
    for block in (child for section in configuration.all("crm_config") for child in section.children):
        kept = []
        for pair in block.children:
            if pair.tag == "nvpair":
                key = pair.get("name").replace("_", "-")
                if key in _MOVED_PROPERTIES:
                    section, name = _MOVED_PROPERTIES[key]
                    _add_default(configuration, section, name, pair)
                    changes.append((pair, "translated", f"{key} became {name} in {section} in Pacemaker 2"))
                    continue
                if key in _REMOVED_PROPERTIES or (key == "cluster-infrastructure" and pair.get("value") in _OLD_STACKS):
                    changes.append((pair, "left out", f"{key}: Pacemaker 2 does not read it"))
                    continue
                if pair.get("name"):
                    pair.attributes["name"] = _RENAMED_PROPERTIES.get(key, key)
            kept.append(pair)
        block.children = kept
    for element in configuration.walk():
        if element.tag == "node" and element.get("type") == "normal":
            element.attributes["type"] = "member"
        elif element.tag == "rsc_colocation":
            for key in ("score-attribute", "score-attribute-mangle"):  # These never had an effect.
                element.attributes.pop(key, None)
        elif (
            element.tag == "nvpair" and element.get("name").startswith("pcmk_") and element.get("name").endswith("_cmd")
        ):
            element.attributes["name"] = element.get("name").removesuffix("cmd") + "action"
    return changes


def _add_default(configuration: Element, section: str, name: str, pair: Element) -> None:
    """Add the value of ``pair`` to ``section`` as ``name``, unless the section already sets it."""
    block = next(configuration.all(section), None)
    if block is None:
        block = Element(section, {}, pair.line)
        configuration.children.append(block)
    unconditional = [
        attribute_set
        for attribute_set in block.all("meta_attributes")
        if not any(True for _ in attribute_set.all("rule"))
    ]
    if any(existing.get("name") == name for attribute_set in unconditional for existing in attribute_set.all("nvpair")):
        return
    if not unconditional:
        unconditional = [Element("meta_attributes", {"id": f"{section}-of-old"}, pair.line)]
        block.children += unconditional
    unconditional[0].children.append(
        Element(
            "nvpair", {"id": pair.get("id") or f"{section}-{name}", "name": name, "value": pair.get("value")}, pair.line
        )
    )
