"""Evaluate the rules of location constraints: which nodes they match, and whether they test connectivity."""

from __future__ import annotations

import operator
import re
from collections.abc import Mapping

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.cib.values import INFINITY, parse_score
from fenceline.config.formats.source import Source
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


def matching_nodes(draft: Draft, rule: Element, attributes: Attributes) -> set[str] | None:
    """Return the nodes that ``rule`` matches, or None if it depends on more than node names and ``attributes``."""
    nodes, matches = draft.cluster_nodes, []
    for child in rule.children:
        if child.tag == "rule":
            nested = matching_nodes(draft, child, attributes)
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
            values = {
                name: child.get("value") if name == draft.known_node(child.get("value")) else "" for name in nodes
            }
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


def rule_scores(
    draft: Draft, source: Source, rule: Element, attributes: Attributes
) -> list[tuple[set[str], int]] | None:
    """Return [(nodes, the score that ``rule`` gives them)], or None if that cannot be determined."""
    nodes, score_attribute = matching_nodes(draft, rule, attributes), rule.get("score-attribute")
    if nodes is None or not (score_attribute or rule.get("score")):
        return None
    if not score_attribute:
        return [(nodes, parse_score(draft, rule.get("score"), source.at(rule.line)))]
    values = attributes.get(score_attribute, {})
    if not all(_SCORE.fullmatch(values.get(node, "")) for node in nodes):
        return None
    return [({node}, parse_score(draft, values[node], source.at(rule.line))) for node in sorted(nodes)]


def format_rule(rule: Element) -> str:
    """Return ``rule`` in crm shell syntax."""
    parts = []
    for child in rule.children:
        words = [
            child.get(key) for key in ("attribute", "operation", "value", "start", "end", "text") if child.get(key)
        ]
        words += [
            f"{key}={value}" for inner in child.children for key, value in inner.attributes.items() if key != "id"
        ]
        is_date = child.tag == "date_expression"
        parts.append(
            f"({format_rule(child)})" if child.tag == "rule" else " ".join(["date", *words] if is_date else words)
        )
    score = rule.get("score") or rule.get("score-attribute")
    return (f"{score}: " if score else "") + f" {rule.get('boolean-op', 'and')} ".join(parts)


def connectivity_rule(draft: Draft, source: Source, location: Element, attribute: str) -> str:
    """Return how ``location`` uses the ping ``attribute``: "must" (ban without connectivity), "prefer", or ""."""
    rules = list(location.all("rule"))
    expressions = [expression for rule in rules for expression in rule.children]
    if (
        len(rules) != 1
        or location.get("node")
        or not expressions
        or any(expression.tag != "expression" or expression.get("attribute") != attribute for expression in expressions)
    ):
        return ""
    rule, comparisons = rules[0], {expression.get("operation"): expression.get("value") for expression in expressions}
    if rule.get("score-attribute") == attribute and set(comparisons) == {"defined"}:
        return "prefer"
    upper_bounds = [operation for operation in comparisons if operation in ("lt", "lte", "eq")]
    is_either = len(expressions) == 1 or rule.get("boolean-op").lower() == "or"
    is_ban = rule.get("score") and parse_score(draft, rule.get("score"), source.at(rule.line)) <= -INFINITY
    return (
        "must" if upper_bounds and is_ban and is_either and set(comparisons) <= {*upper_bounds, "not_defined"} else ""
    )
