"""Placement of resources according to the constraints of a CIB: where each may run, and with which others."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.xml_tree import Element


def colocated_services(cib: Cib) -> dict[str, list[Primitive]]:
    """Group the resources into services.

    Resources with a mandatory colocation form one service, as a group would. Two groups stay two services.

    Returns:
        The primitives of each service in start order, by the top-level id that is used to move the service.
    """
    units: dict[str, list[Primitive]] = {}
    for resource in cib.resources:
        if not resource.is_remote:
            units.setdefault(resource.top_level_id, []).append(resource)
    service_of = {name: name for name in units}
    colocations = [(dependent, target) for constraint in cib.constraints("rsc_colocation")
                   if score_or_zero(constraint.get("score", "INFINITY")) >= INFINITY
                   for dependent, target in cib.dependencies(constraint)
                   if dependent != target and {dependent, target} <= units.keys() - cib.clones.keys()]
    for dependent, target in colocations:
        kept, merged = service_of[dependent], service_of[target]
        groups = [name for name in units if service_of[name] in (kept, merged) and units[name][0].parents]
        if kept != merged and len(groups) < 2:
            service_of |= {name: kept for name in units if service_of[name] == merged}
    orders = [(first, then) for constraint in cib.constraints("rsc_order") for then, first in cib.dependencies(constraint)]
    services: dict[str, list[Primitive]] = {}
    for name in dict.fromkeys(service_of.values()):
        pending = [unit for unit in units if service_of[unit] == name]
        # Moving the resource that depends on the others takes them along.
        needed = {target for dependent, target in colocations if dependent in pending}
        leader = next((unit for unit in pending if unit not in needed), pending[0])
        primitives = services[leader] = []
        while pending:
            ready = next((unit for unit in pending if not any(
                then == unit and first in pending for first, then in orders if first != then)), pending[0])
            primitives += units[ready]
            pending.remove(ready)
    return services


def failover_domain(config: SourceConfig, layout: Layout, resources: list[Primitive]) -> dict[str, Any]:
    """Return a topology's ``domain`` for the service of ``resources``, from its location constraints and stickiness."""
    top_level_ids = {resource.top_level_id for resource in resources}
    node_scores = location_scores(config, top_level_ids | {resource.id for resource in resources})
    members = config.members
    # A negative score excludes a node even if no other node is left.
    banned = {name for name in members if node_scores.get(name, 0) < 0}
    colocated = {(target, is_promoted_role(constraint.get("with-rsc-role"))) for constraint in config.cib.constraints("rsc_colocation")
              if score_or_zero(constraint.get("score", "INFINITY")) >= INFINITY
              for mine, target in config.cib.dependencies(constraint) if mine in top_level_ids}
    for clone, is_promoted in sorted(colocated):
        names = {clone, *(resource.id for resource in config.cib.primitives_in.get(clone, ()))}
        any_role_scores, role_scores = location_scores(config, names), location_scores(config, names, promoted=is_promoted)
        # The service prefers the node where the clone is promoted.
        for name in role_scores if clone in config.cib.clones else ():
            extra = -INFINITY if role_scores[name] <= -INFINITY else role_scores[name] - any_role_scores.get(name, 0)
            node_scores[name] = max(-INFINITY, min(INFINITY, node_scores.get(name, 0) + extra))
    opt_in = not config.cib.is_on("symmetric-cluster", True)
    eligible = [name for name in members if name not in banned and node_scores.get(name, 0) > -INFINITY
           and (not opt_in or name in node_scores)]
    order = sorted(eligible or members, key=lambda name: -node_scores.get(name, 0))
    stickiness = sum(score_or_zero(resource.meta.get("resource-stickiness", ("0", ""))[0]) for resource in resources)
    ranks = [node_scores.get(name, 0) for name in order]
    return {"nodes": [layout.names[name] for name in order], "ordered": len(set(ranks)) > 1,
            "restricted": len(eligible) < len(members), "failback": len(ranks) > 1 and ranks[0] - ranks[1] > stickiness}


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
        results.append(expression.tag == "expression" and (
            (operation == "defined" and actual is not None) or (operation == "eq" and actual == value)
            or (operation in ("not_defined", "ne") and expression.get("attribute") in (
                "#uname", "#id", *_permanent_attributes(cib)) and (actual is None if operation == "not_defined" else actual != value))))
    return bool(results) and (any(results) if rule.get("boolean-op") == "or" else all(results))


def _permanent_attributes(cib: Cib) -> set[str]:
    """Return the names of the node attributes in the CIB. All others are set while the cluster runs."""
    return {name for node in cib.nodes.values() for name in cib.settings(node, "instance_attributes")}


def configured_down(config: SourceConfig, layout: Layout) -> list[str]:
    """Return the members and resources that the configuration itself keeps down.

    These are members in standby or maintenance; resources that are stopped, unmanaged or banned from every node; and,
    if a member is down, all cloned resources.
    """
    cib, down = config.cib, []
    for name, node in cib.nodes.items():
        attributes = cib.settings(node, "instance_attributes")
        if any(is_true(attributes, state, False) for state in ("standby", "maintenance")):
            down.append(layout.names[name])
    has_down_member = bool(down)
    for resource in cib.primitives:
        banned = not allowed_nodes(config, {resource.id, *(parent.get("id") for parent in resource.parents)})
        stopped = resource.meta.get("target-role", ("", ""))[0].lower() == "stopped"
        if banned or stopped or not is_true(resource.meta, "is-managed", True) or (has_down_member and resource.clone):
            down.append(resource.id)
    return down


def location_scores(config: SourceConfig, names: set[str], with_leftovers: bool = False, promoted: bool = False) -> dict[str, int]:
    """Return the location score of each member for the resources ``names``.

    Args:
        config: A configuration with a CIB.
        names: Ids of resources, groups or clones.
        with_leftovers: Include the constraints for which ``is_leftover`` is true.
        promoted: Include the constraints for the promoted role.
    """
    totals: dict[str, int] = {}
    for constraint in config.cib.constraints("rsc_location"):
        if config.cib.location_targets(constraint) & names and (with_leftovers or not is_leftover(constraint)) and (
                promoted or not is_for_promoted_role(constraint)):
            for node, score in _node_scores(config.cib, constraint):
                totals[node] = max(-INFINITY, min(INFINITY, totals.get(node, 0) + score))
    exclusive_nodes = {node for constraint in config.cib.constraints("rsc_location") if constraint.get("resource-discovery") == "exclusive"
            and config.cib.location_targets(constraint) & names for node, _ in _node_scores(config.cib, constraint)}
    return totals | dict.fromkeys(set(config.members) - exclusive_nodes if exclusive_nodes else (), -INFINITY)


def is_leftover(location: Element) -> bool:
    """Return whether a move, a ban or DRBD's fence-peer handler created the constraint. These are meant to be
    temporary.
    """
    return location.get("id").startswith(("cli-", "drbd-fence-by-handler-"))


def is_for_promoted_role(location: Element) -> bool:
    """Return whether a location constraint applies only to the promoted role."""
    return any(is_promoted_role(element.get("role")) for element in (location, *location.all("rule")))


def is_promoted_role(role: str) -> bool:
    return role.lower() in ("master", "promoted")


def allowed_nodes(config: SourceConfig, names: set[str], promoted: bool = False) -> list[str]:
    """Return the members on which the resources ``names`` may run or, with ``promoted``, be promoted.

    Any negative score excludes a node. For promotion only -INFINITY does, because the agent adds its own score.
    """
    node_scores = location_scores(config, names, with_leftovers=True)
    promotion_scores = location_scores(config, names, with_leftovers=True, promoted=True) if promoted else {}
    opt_in = not config.cib.is_on("symmetric-cluster", True)
    return [name for name in config.members if node_scores.get(name, -1 if opt_in else 0) >= 0
            and promotion_scores.get(name, 0) > -INFINITY]


def nothing_may_run(config: SourceConfig) -> bool:
    """Return whether symmetric-cluster is off and no location constraint allows any resource on any node."""
    return not config.cib.is_on("symmetric-cluster", True) and not any(
        score >= 0 for constraint in config.cib.constraints("rsc_location") for _, score in _node_scores(config.cib, constraint))


def service_relations(cib: Cib, service: str, service_of: dict[str, str]) -> dict[str, Any]:
    """Return a topology's ``after``, ``colocated_with`` and ``apart_from`` for ``service``.

    ``service_of`` maps each top-level resource id to the name of its service.
    """
    relations: dict[str, list[str]] = {}
    for constraint in cib.constraints("rsc_order", "rsc_colocation"):
        if constraint.tag == "rsc_order":
            relation = "after" if constraint.get("kind", "Mandatory").lower() == "mandatory" and constraint.get(
                "score", "INFINITY") != "0" else ""
        else:
            score = score_or_zero(constraint.get("score", "INFINITY"))
            relation = {INFINITY: "colocated_with", -INFINITY: "apart_from"}.get(score, "")
        for dependent, target in cib.dependencies(constraint) if relation else ():
            if service_of.get(dependent) == service and service_of.get(target, service) != service and (
                    relation != "apart_from" or target not in cib.clones):
                related = relations.setdefault(relation, [])
                related += [service_of[target]] if service_of[target] not in related else []
    return relations
