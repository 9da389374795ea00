"""The placement of an adopted CIB's services, in the terms of a topology."""

from __future__ import annotations

from typing import Any

from fenceline.config.adopt.network_layout import Layout
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.source.placement import allowed_nodes, is_promoted_role, location_scores
from fenceline.config.source.source_config import SourceConfig


def failover_domain(config: SourceConfig, layout: Layout, resources: list[Primitive]) -> dict[str, Any]:
    """Return a topology's ``domain`` for the service of ``resources``, from its location constraints and stickiness."""
    top_level_ids = {resource.top_level_id for resource in resources}
    node_scores = location_scores(config, top_level_ids | {resource.id for resource in resources})
    members = config.members
    # A negative score excludes a node even if no other node is left.
    banned = {name for name in members if node_scores.get(name, 0) < 0}
    colocated = {
        (target, is_promoted_role(constraint.get("with-rsc-role")))
        for constraint in config.require_cib.constraints("rsc_colocation")
        if score_or_zero(constraint.get("score", "INFINITY")) >= INFINITY
        for dependent, target in config.require_cib.dependencies(constraint)
        if dependent in top_level_ids
    }
    for clone, is_promoted in sorted(colocated):
        names = {clone, *(resource.id for resource in config.require_cib.primitives_in.get(clone, ()))}
        any_role_scores, role_scores = (
            location_scores(config, names),
            location_scores(config, names, promoted=is_promoted),
        )
        # The service prefers the node where the clone is promoted.
        for name in role_scores if clone in config.require_cib.clones else ():
            extra = -INFINITY if role_scores[name] <= -INFINITY else role_scores[name] - any_role_scores.get(name, 0)
            node_scores[name] = max(-INFINITY, min(INFINITY, node_scores.get(name, 0) + extra))
    opt_in = not config.require_cib.is_on("symmetric-cluster", True)
    eligible = [
        name
        for name in members
        if name not in banned and node_scores.get(name, 0) > -INFINITY and (not opt_in or name in node_scores)
    ]
    order = sorted(eligible or members, key=lambda name: -node_scores.get(name, 0))
    stickiness = sum(score_or_zero(resource.meta.get("resource-stickiness", ("0", ""))[0]) for resource in resources)
    ranks = [node_scores.get(name, 0) for name in order]
    return {
        "nodes": [layout.names[name] for name in order],
        "ordered": len(set(ranks)) > 1,
        "restricted": len(eligible) < len(members),
        "failback": len(ranks) > 1 and ranks[0] - ranks[1] > stickiness,
    }


def configured_down(config: SourceConfig, layout: Layout) -> list[str]:
    """Return the members and resources that the configuration itself keeps down.

    These are members in standby or maintenance; resources that are stopped, unmanaged or banned from every node; and,
    if a member is down, all cloned resources.
    """
    cib, down = config.require_cib, []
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


def service_relations(cib: Cib, service: str, service_of: dict[str, str]) -> dict[str, Any]:
    """Return a topology's ``after``, ``colocated_with`` and ``apart_from`` for ``service``.

    ``service_of`` maps each top-level resource id to the name of its service.
    """
    relations: dict[str, list[str]] = {}
    for constraint in cib.constraints("rsc_order", "rsc_colocation"):
        if constraint.tag == "rsc_order":
            relation = (
                "after"
                if constraint.get("kind", "Mandatory").lower() == "mandatory"
                and constraint.get("score", "INFINITY") != "0"
                else ""
            )
        else:
            score = score_or_zero(constraint.get("score", "INFINITY"))
            relation = {INFINITY: "colocated_with", -INFINITY: "apart_from"}.get(score, "")
        for dependent, target in cib.dependencies(constraint) if relation else ():
            if (
                service_of.get(dependent) == service
                and service_of.get(target, service) != service
                and (relation != "apart_from" or target not in cib.clones)
            ):
                related = relations.setdefault(relation, [])
                related += [service_of[target]] if service_of[target] not in related else []
    return relations
