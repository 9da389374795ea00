"""Read the values in a CIB: name-value sets, scores, durations and references to other elements.

In a note, "not expressed" means that the topology cannot express the setting, so it is left out.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from fenceline.config.formats.limits import Allowance
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.core.masking import is_secret
from fenceline.model import booleans

INFINITY = 1_000_000
#: The names of the roles of a promotable clone, in lower case, before and since Pacemaker 2.1.
PROMOTED_ROLES, UNPROMOTED_ROLES = ("master", "promoted"), ("slave", "unpromoted")
_MAX_ELEMENTS = 300_000
#: {name: (value, location)}
Settings = dict[str, tuple[str, str]]
_SECONDS_PER_UNIT = {
    "ms": 0.001,
    "msec": 0.001,
    "us": 1e-6,
    "usec": 1e-6,
    "s": 1,
    "sec": 1,
    "": 1,
    "m": 60,
    "min": 60,
    "h": 3600,
    "hr": 3600,
    "d": 86400,
}
_ISO_8601_DURATION = re.compile(r"p(?:(\d{1,4})d)?t?(?:(\d{1,5})h)?(?:(\d{1,6})m)?(?:(\d{1,9})s)?")
#: Node attributes that set a state, and the effect of each.
NODE_STATES = {"standby": "the node runs no resources", "maintenance": "resources are unmanaged"}


def resolve_references(notes: NoteCollector, source: Source, configuration: Element) -> None:
    """Expand ``id-ref`` references and resource templates, and copy group and clone parameters to their primitives.

    ``configuration`` is changed in place.

    Raises:
        InputLimitError: If the references multiply, as XML entities can.
    """
    allowance = Allowance(_MAX_ELEMENTS, f"references expand to more than {_MAX_ELEMENTS:,} elements: write them out")

    def walk(element: Element) -> Iterator[Element]:
        for inner in element.walk():
            allowance.spend(1, source.at(inner.line))
            yield inner

    elements = list(configuration.walk())
    by_id = {(node.tag, node.get("id")): node for node in elements if node.get("id") and not node.get("id-ref")}
    for node in elements:
        if not node.get("id-ref"):
            continue
        target = by_id.get((node.tag, node.get("id-ref")))
        if target is None or any(inner is node for inner in walk(target)):
            notes.note(source.at(node.line), f"<{node.tag}> id-ref={node.get('id-ref')}: there is no such element")
        else:
            node.attributes = {**target.attributes, **node.attributes}
            node.children = target.children
    for node in elements:
        template = by_id.get(("template", node.get("template"))) if node.tag == "primitive" else None
        if template is not None:
            node.attributes = {**template.attributes, **node.attributes, "template": ""}
            overridden = {_operation_key(op) for block in node.all("operations") for op in block.all("op")}
            node.children = node.children + [
                replace(block, children=[op for op in block.children if _operation_key(op) not in overridden])
                if block.tag == "operations"
                else block
                for block in template.children
            ]
    for outer in reversed([node for node in elements if node.tag in ("group", "clone", "master")]):  # innermost first
        for parameters in outer.all("instance_attributes"):
            for node in (node for node in walk(outer) if node.tag == "primitive"):
                # The primitive's own parameters take precedence over inherited ones.
                node.children.append(
                    Element(parameters.tag, {"score": "-INFINITY"}, parameters.line, parameters.children)
                )
    for _ in walk(configuration):  # every later reader walks the expanded tree
        pass


def _operation_key(op: Element) -> tuple[str, str]:
    """Return the key by which a resource's operation overrides that of its template. The interval is not part of it."""
    role = op.get("role").lower()
    return op.get("name"), "" if role in ("started", *UNPROMOTED_ROLES) else role


def read_settings(notes: NoteCollector, source: Source, element: Element, tag: str) -> Settings:
    """Merge the ``tag`` sets of ``element``. cib-bootstrap-options wins, then the highest score, then the first."""
    merged: Settings = {}
    blocks = sorted(
        element.all(tag),
        key=lambda block: (block.get("id") != "cib-bootstrap-options", -score_or_zero(block.get("score"))),
    )
    for block in blocks:
        rule = block.first("rule")
        for pair in block.all("nvpair"):
            name, location = pair.get("name"), source.at(pair.line)
            if rule is not None:
                notes.note(location, f"{format_pair(name, pair.get('value'))}: depends on a rule: not expressed")
            elif name:
                merged.setdefault(name, (pair.get("value"), location))
    return merged


def score_or_zero(text: str) -> int:
    """Parse a score, with INFINITY as one million. Return 0 if ``text`` is not a score."""
    normalised = text.strip().upper().lstrip("+")
    if normalised.lstrip("-") in ("INF", "INFINITY"):
        return -INFINITY if normalised.startswith("-") else INFINITY
    return max(-INFINITY, min(INFINITY, int(normalised))) if re.fullmatch(r"-?\d{1,9}", normalised) else 0


def format_pair(name: str, value: str) -> str:
    """Return ``name=value``, without the value if it is a secret."""
    return f"{name}=..." if is_secret(name) else f"{name}={value}"


def is_true(values: Mapping[str, tuple[str, str]], name: str, default: bool) -> bool:
    """Return the setting ``name`` as Pacemaker reads a boolean, or ``default`` if it is absent or invalid."""
    value = booleans.PACEMAKER.parse(values[name][0]) if name in values else None
    return default if value is None else value


def node_attribute_note(node: str, name: str, value: str) -> str:
    """Return the note for a node attribute, or "" if it only turns off a state such as standby."""
    effect = NODE_STATES.get(name)
    if effect and not is_true({name: (value, "")}, name, False):
        return ""
    explanation = f": {effect} in the source, but not in the topology" if effect else ""
    return f"attribute {name}={value} of the node {node}: not expressed{explanation}"


def parse_seconds(text: str) -> float | None:
    """Parse a CIB duration ("20", "20s", "1min", "PT1M") into seconds, or return None if it is invalid.

    Days ("1d") are accepted too, although Pacemaker does not know that unit.
    """
    normalised = text.strip().lower()
    match = re.fullmatch(r"(\d{1,9}(?:\.\d{1,9})?)\s*([a-z]*)", normalised)
    if match and match[2] in _SECONDS_PER_UNIT:
        return float(match[1]) * _SECONDS_PER_UNIT[match[2]]
    iso = _ISO_8601_DURATION.fullmatch(normalised)
    if iso and any(iso.groups()):
        days, hours, minutes, rest = (int(part or 0) for part in iso.groups())
        return float(((days * 24 + hours) * 60 + minutes) * 60 + rest)
    return None


def merged_section(configuration: Element, tag: str) -> Element:
    """Merge all ``tag`` sections into one element."""
    return Element(tag, {}, 1, [element for block in configuration.all(tag) for element in block.children])


def canonical_property(name: str) -> str:
    """Return the name that the property had before Pacemaker 3."""
    key = name.replace("_", "-")
    return "stonith-" + key.removeprefix("fencing-") if key.startswith("fencing-") else key
