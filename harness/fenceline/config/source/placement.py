"""Where a service of a CIB may run, and beside whom: what its constraints promise."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.adopt.layout import Layout
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.xml_tree import Element


def colocated_services(cib: Cib) -> dict[str, list[Primitive]]:
    """{the unit that is moved: the parts of a service, in the order in which they start}. Single resources that must be
    where others are make one service with them, as a group would; two groups stay two."""
    units: dict[str, list[Primitive]] = {}
    for one in cib.resources:
        if not one.is_remote:
            units.setdefault(one.top_level_id, []).append(one)
    root = {name: name for name in units}
    ties = [(mine, other) for one in cib.constraints("rsc_colocation")
            if score_or_zero(one.get("score", "INFINITY")) >= INFINITY for mine, other in cib.dependencies(one)
            if mine != other and {mine, other} <= units.keys() - cib.clones.keys()]
    for mine, other in ties:
        one, its = root[mine], root[other]
        groups = [name for name in units if root[name] in (one, its) and units[name][0].parents]
        if one != its and len(groups) < 2:
            root |= {name: one for name in units if root[name] == its}
    before = [(first, then) for one in cib.constraints("rsc_order") for then, first in cib.dependencies(one)]
    found: dict[str, list[Primitive]] = {}
    for name in dict.fromkeys(root.values()):
        left = [unit for unit in units if root[unit] == name]
        # who depends on the others takes them along
        needed = {other for mine, other in ties if mine in left}
        leader = next((unit for unit in left if unit not in needed), left[0])
        parts = found[leader] = []
        while left:
            ready = next((unit for unit in left if not any(
                then == unit and first in left for first, then in before if first != then)), left[0])
            parts += units[ready]
            left.remove(ready)
    return found


def failover_domain(config: SourceConfig, layout: Layout, parts: list[Primitive]) -> dict[str, Any]:
    """Where the service of ``parts`` may run, best first, whether it goes back there, by its locations and its
    stickiness."""
    units = {one.top_level_id for one in parts}
    told = location_scores(config, units | {one.id for one in parts})
    members = config.members
    kept_off = {name for name in members if told.get(name, 0) < 0}  # where nothing else is left, too
    beside = {(other, is_promoted_role(one.get("with-rsc-role"))) for one in config.cib.constraints("rsc_colocation")
              if score_or_zero(one.get("score", "INFINITY")) >= INFINITY
              for mine, other in config.cib.dependencies(one) if mine in units}
    for clone, is_promoted in sorted(beside):
        names = {clone, *(one.id for one in config.cib.primitives_in.get(clone, ()))}
        anywhere, there = location_scores(config, names), location_scores(config, names, promoted=is_promoted)
        for name in there if clone in config.cib.clones else ():  # it is preferred where the clone is promoted
            more = -INFINITY if there[name] <= -INFINITY else there[name] - anywhere.get(name, 0)
            told[name] = max(-INFINITY, min(INFINITY, told.get(name, 0) + more))
    opt_in = not config.cib.is_on("symmetric-cluster", True)
    fit = [name for name in members if name not in kept_off and told.get(name, 0) > -INFINITY
           and (not opt_in or name in told)]
    order = sorted(fit or members, key=lambda name: -told.get(name, 0))
    sticky = sum(score_or_zero(one.meta.get("resource-stickiness", ("0", ""))[0]) for one in parts)
    ranks = [told.get(name, 0) for name in order]
    return {"nodes": [layout.names[name] for name in order], "ordered": len(set(ranks)) > 1,
            "restricted": len(fit) < len(members), "failback": len(ranks) > 1 and ranks[0] - ranks[1] > sticky}


def _node_scores(cib: Cib, constraint: Element) -> Iterator[tuple[str, int]]:
    """(member, score) of a location, of its rules too as far as they are about names and attributes."""
    if constraint.get("node"):
        yield constraint.get("node"), score_or_zero(constraint.get("score", "INFINITY"))
    for rule in constraint.all("rule"):
        for name, node in cib.nodes.items():
            if _rule_matches(cib, rule, name, node):
                yield name, score_or_zero(rule.get("score", "INFINITY"))


def _rule_matches(cib: Cib, rule: Element, name: str, node: Element) -> bool:
    """Whether ``rule`` holds for a member; never where it is about a time, or an attribute that agents set."""
    told = []
    for one in rule.children:
        if one.tag == "rule":
            told.append(_rule_matches(cib, one, name, node))
            continue
        attributes = {word: value for word, (value, _) in cib.settings(node, "instance_attributes").items()}
        has = {"#uname": name, "#id": node.get("id"), **attributes}.get(one.get("attribute"))
        how, value = one.get("operation"), one.get("value")
        told.append(one.tag == "expression" and (
            (how == "defined" and has is not None) or (how == "eq" and has == value)
            or (how in ("not_defined", "ne") and one.get("attribute") in (
                "#uname", "#id", *_permanent_attributes(cib)) and (has is None if how == "not_defined" else has != value))))
    return bool(told) and (any(told) if rule.get("boolean-op") == "or" else all(told))


def _permanent_attributes(cib: Cib) -> set[str]:
    """The attributes that members have in the CIB itself: others are set while the cluster runs."""
    return {word for node in cib.nodes.values() for word in cib.settings(node, "instance_attributes")}


def configured_down(config: SourceConfig, layout: Layout) -> list[str]:
    """The resources and members that the configuration itself keeps down: stopped or let go by hand, banned from
    everywhere, in standby or maintenance; and the clones, which have an instance on such a member."""
    cib, found = config.cib, []
    for name, node in cib.nodes.items():
        told = cib.settings(node, "instance_attributes")
        if any(is_true(told, word, False) for word in ("standby", "maintenance")):
            found.append(layout.names[name])
    with_clones = bool(found)
    for one in cib.primitives:
        banned = not allowed_nodes(config, {one.id, *(outer.get("id") for outer in one.parents)})
        stopped = one.meta.get("target-role", ("", ""))[0].lower() == "stopped"
        if banned or stopped or not is_true(one.meta, "is-managed", True) or (with_clones and one.clone):
            found.append(one.id)
    return found


def location_scores(config: SourceConfig, names: set[str], with_left: bool = False, promoted: bool = False) -> dict[str, int]:
    """{member: its score} for what is called one of ``names``, by its locations; those that a move or a ban left behind
    only ``with_left``, those of the ``promoted`` role only where it is asked for."""
    found: dict[str, int] = {}
    for one in config.cib.constraints("rsc_location"):
        if config.cib.location_targets(one) & names and (with_left or not is_leftover(one)) and (
                promoted or not is_for_promoted_role(one)):
            for node, score in _node_scores(config.cib, one):
                found[node] = max(-INFINITY, min(INFINITY, found.get(node, 0) + score))
    only = {node for one in config.cib.constraints("rsc_location") if one.get("resource-discovery") == "exclusive"
            and config.cib.location_targets(one) & names for node, _ in _node_scores(config.cib, one)}
    return found | dict.fromkeys(set(config.members) - only if only else (), -INFINITY)


def is_leftover(location: Element) -> bool:
    """Whether a move, a ban, or DRBD's fencing of a peer made it: all are meant to go again."""
    return location.get("id").startswith(("cli-", "drbd-fence-by-handler-"))


def is_for_promoted_role(location: Element) -> bool:
    """Whether a location is about the promoted role only."""
    return any(is_promoted_role(one.get("role")) for one in (location, *location.all("rule")))


def is_promoted_role(role: str) -> bool:
    return role.lower() in ("master", "promoted")


def allowed_nodes(config: SourceConfig, names: set[str], promoted: bool = False) -> list[str]:
    """The members on which what is called one of ``names`` may run, or be ``promoted``: any score below 0 keeps it
    away, but one of the promoted role, to which the agent's own is added."""
    told = location_scores(config, names, with_left=True)
    there = location_scores(config, names, with_left=True, promoted=True) if promoted else {}
    opt_in = not config.cib.is_on("symmetric-cluster", True)
    return [name for name in config.members if told.get(name, -1 if opt_in else 0) >= 0
            and there.get(name, 0) > -INFINITY]


def nothing_may_run(config: SourceConfig) -> bool:
    """Whether nothing may run anywhere, as symmetric-cluster is off, and no location lets it."""
    return not config.cib.is_on("symmetric-cluster", True) and not any(
        score >= 0 for one in config.cib.constraints("rsc_location") for _, score in _node_scores(config.cib, one))


def service_relations(cib: Cib, service: str, own: dict[str, str]) -> dict[str, Any]:
    """What must run before ``service``, with it, and apart from it; ``own`` is {unit: the service that it is in}."""
    found: dict[str, list[str]] = {}
    for one in cib.constraints("rsc_order", "rsc_colocation"):
        if one.tag == "rsc_order":
            word = "after" if one.get("kind", "Mandatory").lower() == "mandatory" and one.get(
                "score", "INFINITY") != "0" else ""
        else:
            score = score_or_zero(one.get("score", "INFINITY"))
            word = {INFINITY: "colocated_with", -INFINITY: "apart_from"}.get(score, "")
        for mine, other in cib.dependencies(one) if word else ():
            if own.get(mine) == service and own.get(other, service) != service and (
                    word != "apart_from" or other not in cib.clones):
                told = found.setdefault(word, [])
                told += [own[other]] if own[other] not in told else []
    return found
