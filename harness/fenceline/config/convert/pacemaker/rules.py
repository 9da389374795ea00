"""Evaluate the rules of location constraints: which nodes they match, and with which score."""

from __future__ import annotations

import operator
import re
from collections.abc import Mapping

from fenceline.config.convert.members import Members
from fenceline.config.formats.cib.values import score_or_zero
from fenceline.config.formats.xml_tree import Element

_COMPARISONS = {
    "lt": operator.lt,
    "lte": operator.le,
    "gt": operator.gt,
    "gte": operator.ge,
    "eq": operator.eq,
    "ne": operator.ne,
}
_NUMBER = re.compile(r"[+-]?\d{1,9}(\.\d{1,9})?")
_SCORE = re.compile(r"[+-]?(\d{1,9}|INF(INITY)?)", re.IGNORECASE)
#: {permanent node attribute: {node: value}}
Attributes = Mapping[str, Mapping[str, str]]


def matching_nodes(members: Members, rule: Element, attributes: Attributes) -> set[str] | None:
    """Return the nodes that ``rule`` matches, or None if it depends on more than node names and ``attributes``."""
    nodes, matches = members.machines, []
    for child in rule.children:
        if child.tag == "rule":
            nested = matching_nodes(members, child, attributes)
            if nested is None:
                return None
            matches.append(nested)
            continue
        if (
            child.tag != "expression"
            or child.get("operation") not in (*_COMPARISONS, "defined", "not_defined")
            or (child.get("value-source", "literal") != "literal")
        ):
            return None
        values = attributes.get(child.get("attribute"))
        if child.get("attribute") == "#kind":
            values = dict.fromkeys(nodes, "cluster")
        elif child.get("attribute") == "#uname" and child.get("operation") in ("eq", "ne"):
            # a node may have aliases
            values = {name: child.get("value") if name == members.machine(child.get("value")) else "" for name in nodes}
        if values is None:
            return None
        matches.append({name for name in nodes if _holds(child, values.get(name))})
    if not matches:
        return None
    return set.union(*matches) if rule.get("boolean-op").lower() == "or" else set.intersection(*matches)


def _holds(expression: Element, value: str | None) -> bool:
    """Evaluate ``expression`` for a node's attribute ``value``, which is None if the node lacks the attribute."""
    operation, kind = expression.get("operation"), expression.get("type").lower()
    if operation.endswith("defined"):
        return (value is not None) is (operation == "defined")
    if value is None:
        return operation == "ne"
    operands = (value, expression.get("value"))
    if kind == "version":
        return _COMPARISONS[operation](*([int(part) for part in re.findall(r"\d+", operand)] for operand in operands))
    by_number = kind in ("number", "integer") or (not kind and operation not in ("eq", "ne"))
    if by_number and all(_NUMBER.fullmatch(operand) for operand in operands):
        return _COMPARISONS[operation](*map(float, operands))
    return _COMPARISONS[operation](*(operand.lower() for operand in operands))


def rule_scores(members: Members, rule: Element, attributes: Attributes) -> list[tuple[str, int]] | None:
    """Return (node, score) for the nodes that ``rule`` matches, or None if that cannot be determined."""
    nodes, score_attribute = matching_nodes(members, rule, attributes), rule.get("score-attribute")
    if nodes is None or not (score_attribute or rule.get("score")):
        return None
    scores = attributes.get(score_attribute, {}) if score_attribute else dict.fromkeys(sorted(nodes), rule.get("score"))
    if not all(_SCORE.fullmatch(scores.get(node, "")) for node in nodes):
        return None
    return [(node, score_or_zero(scores[node])) for node in sorted(nodes)]
