"""The rules of a CIB's locations: for which nodes they hold, and whether they look at who is reached."""

from __future__ import annotations

import operator
import re
from collections.abc import Mapping

from fenceline.config.formats.cib.values import INFINITY, parse_score
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element

_COMPARED = {"lt": operator.lt, "lte": operator.le, "gt": operator.gt, "gte": operator.ge, "eq": operator.eq,
             "ne": operator.ne}
_NUMBER = re.compile(r"[+-]?\d{1,9}(\.\d{1,9})?")
_SCORE = re.compile(r"[+-]?(\d{1,9}|INF(INITY)?)", re.IGNORECASE)
#: {name: {machine: value}} of the attributes that nodes have for good.
Attributes = Mapping[str, Mapping[str, str]]


def matching(draft: Draft, rule: Element, attributes: Attributes) -> set[str] | None:
    """The nodes that ``rule`` holds for, if it speaks of nothing but what they are and their ``attributes``."""
    every, found = draft.cluster_nodes, []
    for one in rule.children:
        if one.tag == "rule":
            part = matching(draft, one, attributes)
            if part is None:
                return None
            found.append(part)
            continue
        if one.tag != "expression" or one.get("operation") not in (*_COMPARED, "defined", "not_defined") or (
                one.get("value-source", "literal") != "literal"):
            return None
        values = attributes.get(one.get("attribute"))
        if one.get("attribute") == "#kind":
            values = dict.fromkeys(every, "cluster")
        elif one.get("attribute") == "#uname" and one.get("operation") in ("eq", "ne"):
            # a node has more than one name here
            values = {name: one.get("value") if name == draft.known_node(one.get("value")) else "" for name in every}
        if values is None:
            return None
        found.append({name for name in every if _holds(one, values.get(name))})
    if not found:
        return None
    return set.union(*found) if rule.get("boolean-op").lower() == "or" else set.intersection(*found)


def _holds(expression: Element, value: str | None) -> bool:
    """Whether ``expression`` holds for a node that has ``value``; None: it has no such attribute, and is in no order
    then."""
    operation, kind = expression.get("operation"), expression.get("type").lower()
    if operation.endswith("defined"):
        return (value is not None) is (operation == "defined")
    if value is None:
        return operation == "ne"
    both = (value, expression.get("value"))
    if kind == "version":
        return _COMPARED[operation](*([int(part) for part in re.findall(r"\d+", one)] for one in both))
    by_number = kind in ("number", "integer") or (not kind and operation not in ("eq", "ne"))
    if by_number and all(_NUMBER.fullmatch(one) for one in both):
        return _COMPARED[operation](*map(float, both))
    return _COMPARED[operation](*(one.lower() for one in both))


def scored(draft: Draft, source: Source, rule: Element, attributes: Attributes) -> list[tuple[set[str], int]] | None:
    """[(nodes, the score that ``rule`` gives them)]; None where that is not known of all that it holds for."""
    found, named = matching(draft, rule, attributes), rule.get("score-attribute")
    if found is None or not (named or rule.get("score")):
        return None
    if not named:
        return [(found, parse_score(draft, rule.get("score"), source.at(rule.line)))]
    values = attributes.get(named, {})
    if not all(_SCORE.fullmatch(values.get(node, "")) for node in found):
        return None
    return [({node}, parse_score(draft, values[node], source.at(rule.line))) for node in sorted(found)]


def said_by(rule: Element) -> str:
    """What ``rule`` says, in crm's words."""
    parts = []
    for one in rule.children:
        words = [one.get(word) for word in ("attribute", "operation", "value", "start", "end", "text") if one.get(word)]
        words += [f"{word}={value}" for inner in one.children for word, value in inner.attributes.items()
                  if word != "id"]
        is_date = one.tag == "date_expression"
        parts.append(f"({said_by(one)})" if one.tag == "rule" else " ".join(["date", *words] if is_date else words))
    points = rule.get("score") or rule.get("score-attribute")
    return (f"{points}: " if points else "") + f" {rule.get('boolean-op', 'and')} ".join(parts)


def looks_at(draft: Draft, source: Source, location: Element, attribute: str) -> str:
    """How ``location`` looks at ``attribute``: "must" (nobody reached: no service), "prefer", or not at all."""
    rules = list(location.all("rule"))
    told = [one for rule in rules for one in rule.children]
    if len(rules) != 1 or location.get("node") or not told or any(
            one.tag != "expression" or one.get("attribute") != attribute for one in told):
        return ""
    rule, how = rules[0], {one.get("operation"): one.get("value") for one in told}
    if rule.get("score-attribute") == attribute and set(how) == {"defined"}:
        return "prefer"
    few = [word for word in how if word in ("lt", "lte", "eq")]
    is_either = len(told) == 1 or rule.get("boolean-op").lower() == "or"
    is_ban = rule.get("score") and parse_score(draft, rule.get("score"), source.at(rule.line)) <= -INFINITY
    return "must" if few and is_ban and is_either and set(how) <= {*few, "not_defined"} else ""
