"""What stands in a CIB's attributes: sets of name and value, scores, times, and elements that refer to others."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.limits import Allowance
from fenceline.config.convert.source import Source
from fenceline.config.convert.xmltree import Element
from fenceline.core.masking import is_secret
from fenceline.model.units import format_duration

INFINITY = 1_000_000
_MAX_ELEMENTS = 300_000
#: {name: (value, place)}
Settings = dict[str, tuple[str, str]]
_UNITS = {"ms": 0.001, "msec": 0.001, "us": 1e-6, "usec": 1e-6, "s": 1, "sec": 1, "": 1, "m": 60, "min": 60, "h": 3600,
          "hr": 3600, "d": 86400}
_ISO = re.compile(r"p(?:(\d{1,4})d)?t?(?:(\d{1,5})h)?(?:(\d{1,6})m)?(?:(\d{1,9})s)?")
#: States of a node, and what they mean.
STATES = {"standby": "nothing is run", "maintenance": "nothing is looked after"}
#: Truths, in small letters, as Pacemaker and Heartbeat read them.
TRUE = ("true", "on", "yes", "y", "1")
FALSE = ("false", "off", "no", "n", "0")
BOOLEANS = (*TRUE, *FALSE)


def resolve(draft: Draft, source: Source, configuration: Element) -> None:
    """Puts what is referred to by ``id-ref``, and what resource templates, groups and clones give, where it has its
    effect.

    Raises:
        InputLimitError: If the references multiply, as XML entities can.
    """
    allowance = Allowance(_MAX_ELEMENTS, f"references expand to more than {_MAX_ELEMENTS:,} elements: write them out")

    def walk(element: Element) -> Iterator[Element]:
        for inner in element.walk():
            allowance.spend(1, source.at(inner.line))
            yield inner
    everything = list(configuration.walk())
    named = {(one.tag, one.get("id")): one for one in everything if one.get("id") and not one.get("id-ref")}
    for one in everything:
        if not one.get("id-ref"):
            continue
        target = named.get((one.tag, one.get("id-ref")))
        if target is None or any(inner is one for inner in walk(target)):
            draft.note(source.at(one.line), f"<{one.tag}> id-ref={one.get('id-ref')}: there is none")
        else:
            one.attributes = {**target.attributes, **one.attributes}
            one.children = target.children
    for one in everything:
        template = named.get(("template", one.get("template"))) if one.tag == "primitive" else None
        if template is not None:
            one.attributes = {**template.attributes, **one.attributes, "template": ""}
            own = {_looks_at(op) for block in one.all("operations") for op in block.all("op")}
            one.children = one.children + [replace(block, children=[
                op for op in block.children if _looks_at(op) not in own]) if block.tag == "operations" else block
                for block in template.children]
    for outer in reversed([one for one in everything if one.tag in ("group", "clone", "master")]):  # the inner first
        for told in outer.all("instance_attributes"):
            for one in (one for one in walk(outer) if one.tag == "primitive"):
                # parameters that it has itself count before those that it has from there
                one.children.append(Element(told.tag, {"score": "-INFINITY"}, told.line, told.children))
    for _ in walk(configuration):  # every later reader walks the expanded tree
        pass


def _looks_at(op: Element) -> tuple[str, str]:
    """What tells whether a resource has an operation of its template itself, whatever their intervals are."""
    role = op.get("role").lower()
    return op.get("name"), "" if role in ("started", "slave", "unpromoted") else role


def settings(draft: Draft, source: Source, element: Element, tag: str) -> Settings:
    """What the sets called ``tag`` in ``element`` come to: the set with the highest score counts, then the first."""
    found: Settings = {}
    blocks = sorted(element.all(tag), key=lambda one: (one.get("id") != "cib-bootstrap-options",
                                                        -points(one.get("score"))))
    for block in blocks:
        rule = block.first("rule")
        for pair in block.all("nvpair"):
            name, place = pair.get("name"), source.at(pair.line)
            if rule is not None:
                draft.note(place, f"{shown(name, pair.get('value'))}: by a rule: not expressed")
            elif name:
                found.setdefault(name, (pair.get("value"), place))
    return found


def points(text: str) -> int:
    """A score, INFINITY is a million; 0 where it is none."""
    word = text.strip().upper().lstrip("+")
    if word.lstrip("-") in ("INF", "INFINITY"):
        return -INFINITY if word.startswith("-") else INFINITY
    return max(-INFINITY, min(INFINITY, int(word))) if re.fullmatch(r"-?\d{1,9}", word) else 0


def shown(name: str, value: str) -> str:
    """``name=value``, a secret without its value."""
    return f"{name}=..." if is_secret(name) else f"{name}={value}"


def is_true(found: Mapping[str, tuple[str, str]], name: str, otherwise: bool) -> bool:
    """The truth of ``name``, as Pacemaker reads it."""
    word = found[name][0].strip().lower() if name in found else ""
    return True if word in TRUE else False if word in FALSE else otherwise


def attribute_told(node: str, word: str, value: str) -> str:
    """What to say of the attribute ``word`` of a ``node``; nothing of a state that it is not in."""
    means = STATES.get(word)
    if means and not is_true({word: (value, "")}, word, False):
        return ""
    why = f": {means} there, here it is" if means else ""
    return f"attribute {word}={value} of the node {node}: not expressed{why}"


def says_nothing(usual: Collection[tuple[str, str]], name: str, value: str) -> bool:
    """Whether ``name`` is what it is anyway, by the ``usual`` pairs: a boolean has several words."""
    word, value = name.replace("_", "-"), value.strip().lower()
    boolean = "true" if value in TRUE else "false" if value in FALSE else value
    return bool({(word, value), (word, boolean)} & set(usual))


def seconds(text: str) -> float | None:
    """A time of a CIB ("20", "20s", "1min", "PT1M") in s, or in days ("1d"), which Pacemaker does not know; None where
    it is none."""
    word = text.strip().lower()
    match = re.fullmatch(r"(\d{1,9}(?:\.\d{1,9})?)\s*([a-z]*)", word)
    if match and match[2] in _UNITS:
        return float(match[1]) * _UNITS[match[2]]
    iso = _ISO.fullmatch(word)
    if iso and any(iso.groups()):
        days, hours, minutes, rest = (int(part or 0) for part in iso.groups())
        return float(((days * 24 + hours) * 60 + minutes) * 60 + rest)
    return None


def duration(draft: Draft, text: str, place: str) -> str:
    """A time as Pacemaker reads it, as a topology has it."""
    time = seconds(text)
    if time is not None and not re.fullmatch(r"[\d.]+\s*d", text.strip().lower()):
        return format_duration(time)
    draft.note(place, f"{text!r} is no time that can be imported: 20s in its place")
    return "20s"


def score(draft: Draft, text: str, place: str) -> int:
    """A score as Pacemaker counts: INFINITY is a million."""
    word = text.strip().upper()
    if word.lstrip("+-") in ("INF", "INFINITY"):
        return -INFINITY if word.startswith("-") else INFINITY
    points = min(draft.number(text.strip().lstrip("+-") or "0", place), INFINITY)
    return -points if word.startswith("-") else points
