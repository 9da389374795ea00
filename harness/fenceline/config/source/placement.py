"""Placement of resources according to the constraints of a CIB: on which nodes each may run."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, PROMOTED_ROLES, UNPROMOTED_ROLES, score_or_zero
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.source_config import CibConfig, SourceConfig


def _node_scores(cib: Cib, constraint: Element) -> Iterator[tuple[str, int]]:
    """Yield (member, score) for a location constraint, and for its rules on node names and permanent attributes."""
    if constraint.get("node"):
        yield constraint.get("node"), score_or_zero(constraint.get("score", "INFINITY"))
    for rule in constraint.all("rule"):
        for name, node in cib.nodes.items():
            if _rule_matches(cib, rule, name, node):
                yield name, score_or_zero(rule.get("score", "INFINITY"))


def _rule_matches(cib: Cib, rule: Element, name: str, node: Element) -> bool:
    """Return whether ``rule`` matches a member. Dates and transient attributes never match."""
    results = []
    for expression in rule.children:
        if expression.tag == "rule":
            results.append(_rule_matches(cib, expression, name, node))
            continue
        attributes = {key: value for key, (value, _) in cib.settings(node, "instance_attributes").items()}
        actual = {"#uname": name, "#id": node.get("id"), **attributes}.get(expression.get("attribute"))
        operation, value = expression.get("operation"), expression.get("value")
        # A transient attribute is absent from the CIB, but may be set while the cluster runs.
        is_permanent = expression.get("attribute") in ("#uname", "#id", *_permanent_attributes(cib))
        result_by_operation = {
            "defined": actual is not None,
            "eq": actual == value,
            "not_defined": is_permanent and actual is None,
            "ne": is_permanent and actual != value,
        }
        results.append(expression.tag == "expression" and result_by_operation.get(operation, False))
    return bool(results) and (any(results) if rule.get("boolean-op") == "or" else all(results))


def _permanent_attributes(cib: Cib) -> set[str]:
    """Return the names of the node attributes in the CIB. All others are set while the cluster runs."""
    return {name for node in cib.nodes.values() for name in cib.settings(node, "instance_attributes")}


def location_scores(
    config: SourceConfig, names: set[str], with_leftovers: bool = False, promoted: bool = False
) -> dict[str, int]:
    """Return the location score of each member for the resources ``names``.

    Args:
        config: A configuration with a CIB.
        names: Ids of resources, groups or clones.
        with_leftovers: Include the constraints for which ``is_leftover`` is true.
        promoted: Include the constraints for the promoted role.
    """
    cib = config.require_cib
    totals: dict[str, int] = {}
    for constraint in cib.locations_of(names):
        if (with_leftovers or not is_leftover(constraint)) and (promoted or not is_for_promoted_role(constraint)):
            for node, score in _node_scores(cib, constraint):
                totals[node] = max(-INFINITY, min(INFINITY, totals.get(node, 0) + score))
    exclusive_nodes = {
        node
        for constraint in cib.locations_of(names)
        if constraint.get("resource-discovery") == "exclusive"
        for node, _ in _node_scores(cib, constraint)
    }
    return totals | dict.fromkeys(set(config.members) - exclusive_nodes if exclusive_nodes else (), -INFINITY)


def is_leftover(location: Element) -> bool:
    """Return whether a move, a ban or DRBD's fence-peer handler created the constraint as a temporary one."""
    return location.get("id").startswith(("cli-", "drbd-fence-by-handler-"))


def is_for_promoted_role(location: Element) -> bool:
    """Return whether a location constraint applies only to the promoted role."""
    return any(is_promoted_role(element.get("role")) for element in (location, *location.all("rule")))


def is_promoted_role(role: str) -> bool:
    return role.lower() in PROMOTED_ROLES


def allowed_nodes(config: SourceConfig, names: set[str], promoted: bool = False) -> list[str]:
    """Return the members on which the resources ``names`` may run or, with ``promoted``, be promoted.

    Any negative score excludes a node. For promotion only -INFINITY does, because the agent adds its own score.
    """
    node_scores = location_scores(config, names, with_leftovers=True)
    promotion_scores = location_scores(config, names, with_leftovers=True, promoted=True) if promoted else {}
    opt_in = not config.require_cib.is_on("symmetric-cluster", True)
    return [
        name
        for name in config.members
        if node_scores.get(name, -1 if opt_in else 0) >= 0 and promotion_scores.get(name, 0) > -INFINITY
    ]


def units_on_replicas(cib: Cib, clone: str) -> set[str]:
    """Return the top-level resources that follow a replica of the promotable ``clone``, such as a read-only address.

    They are colocated with its unpromoted role, or a rule prefers the replication state "HS:" of the agent pgsql.
    """
    colocated = {
        dependent
        for constraint in cib.constraints("rsc_colocation")
        if constraint.get("with-rsc-role").lower() in UNPROMOTED_ROLES
        and score_or_zero(constraint.get("score", "INFINITY")) > 0
        for dependent, target in cib.dependencies(constraint)
        if target == clone
    }
    attributes = {f"{resource.id}-status" for resource in cib.primitives_in.get(clone, ())}
    return colocated | {
        constraint.get("rsc")
        for constraint in cib.constraints("rsc_location")
        for element in constraint.walk()
        if element.get("attribute") in attributes and element.get("value").startswith("HS:")
    }


def nothing_may_run(config: CibConfig) -> bool:
    """Return whether symmetric-cluster is off and no location constraint allows any resource on any node."""
    return not config.cib.is_on("symmetric-cluster", True) and not any(
        score >= 0
        for constraint in config.cib.constraints("rsc_location")
        for _, score in _node_scores(config.cib, constraint)
    )
