"""Rules for leftovers of manual work (bans, standby, maintenance, stopped resources) and for stickiness."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime

from fenceline.config.formats.cib.values import INFINITY, NODE_STATES, UNPROMOTED_ROLES, is_true, score_or_zero
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_NOTHING,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model.installation import cib_changes as changes


def _has_expired(constraint: Element) -> bool:
    """Return whether the constraint's lifetime (``crm_resource --lifetime``) has ended."""
    dates = " ".join(
        f"{expression.get('end')} {expression.get('text')}"
        for expression in constraint.walk()
        if expression.tag in ("date_expression", "other_expression")
    )
    ends = re.findall(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d", dates)
    # ISO dates sort as text, even invalid ones. Time zones are ignored.
    return bool(ends) and all(end.replace(" ", "T") < datetime.now().isoformat() for end in ends)


@cib_rule(
    "leftover-location-constraint",
    "crm_resource(8): --ban and --move make a constraint, --clear removes it",
    SHOWN_BY_POWER_LOSS,
)
def check_leftover_constraints(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint from a manual move, a ban or DRBD's fence-peer handler was never cleared."""
    for constraint in config.cib.constraints("rsc_location"):
        name = constraint.get("id")
        if name.startswith("drbd-fence-by-handler-"):
            yield diagnostic_at(
                config.cib.at(constraint),
                message=(
                    f"{name} was left by DRBD's fence-peer handler: the other replica was outdated, and cannot be "
                    "promoted until it is up to date again"
                ),
                change=changes.remove_constraint(name),
            )
        if not name.startswith(("cli-ban-", "cli-prefer-", "cli-standby-")):
            continue
        node = constraint.get("node") or next(
            (element.get("value") for element in constraint.walk() if element.tag == "expression"), "?"
        )
        is_banned = any(
            score_or_zero(element.get("score", "0")) < 0 for element in (constraint, *constraint.all("rule"))
        )
        effect = (
            f"{node} may never run {constraint.get('rsc')}"
            if is_banned or name.startswith("cli-ban-")
            else f"{constraint.get('rsc')} always goes back to {node}"
        )
        if _has_expired(constraint):
            yield diagnostic_at(
                config.cib.at(constraint),
                is_note=True,
                message=f"{name} was left by a move or a ban that has expired: it has no effect any more",
            )
        else:
            yield diagnostic_at(
                config.cib.at(constraint),
                message=f"{name} was left by a move or a ban that was never cleared: {effect}",
                change=changes.remove_constraint(name),
            )


@cib_rule("node-in-standby", "Pacemaker Explained, node attributes: standby, maintenance", SHOWN_BY_NOTHING)
def check_standby_nodes(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node is in standby or in maintenance."""
    for name, node in config.cib.nodes.items():
        attributes = config.cib.settings(node, "instance_attributes")
        for mode, effect in (("standby", "runs nothing"), ("maintenance", "is not managed")):
            if is_true(attributes, mode, False):
                yield diagnostic_at(attributes[mode][1], message=f"{name} is in {mode}: it {effect}")
    source = config.cib.source
    if source.text.lstrip()[:1] != "<":
        return
    for name, mode, _, line in _transient_node_states(parse_xml(source)):
        yield diagnostic_at(source.at(line), message=f"{name} is in {mode} until it restarts: it takes over nothing")


@rule("negative-stickiness", "Pacemaker Explained, meta attributes: resource-stickiness", SHOWN_BY_REJOIN)
def check_negative_stickiness(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource has negative stickiness."""
    locations: dict[str, list[str]] = {}
    if config.cib:
        for resource in config.cib.resources:
            value, location = resource.meta.get("resource-stickiness", ("", ""))
            if score_or_zero(value) < 0:
                locations.setdefault(location, []).append(resource.id)
    for location, names in locations.items():
        yield diagnostic_at(
            location,
            message=(
                f"resource-stickiness is less than 0 ({', '.join(names)}): the resource leaves its node whenever "
                "another node can run it"
            ),
            change=changes.set_meta_attribute(names[0], "resource-stickiness", "100"),
        )


@cib_rule(
    "location-overrides-stickiness",
    "Pacemaker Explained, location: the highest sum of scores wins",
    SHOWN_BY_REJOIN,
    severity="note",
)
def check_automatic_failback(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A location preference outweighs a resource's stickiness, which causes an automatic failback."""
    cib = config.cib
    for constraint in cib.constraints("rsc_location"):
        resources = [
            resource for name in cib.location_targets(constraint) for resource in cib.primitives_in.get(name, ())
        ]
        sticky_resources = [
            resource
            for resource in resources
            if score_or_zero(resource.meta.get("resource-stickiness", ("", ""))[0]) > 0
        ]
        stickiness = sum(score_or_zero(resource.meta["resource-stickiness"][0]) for resource in sticky_resources)
        score = score_or_zero(constraint.get("score"))
        # A stickiness of 1 per resource shows no intent: on RHEL 9 every new cluster starts with it.
        outweighs = score >= INFINITY or score > stickiness > len(sticky_resources)
        prefers_node = constraint.get("node") and not constraint.get("id").startswith("cli-")
        if sticky_resources and outweighs and prefers_node:
            comparison = (
                "all other nodes"
                if score >= INFINITY
                else f"other nodes by {score}, more than its stickiness of {stickiness}"
            )
            yield diagnostic_at(
                cib.at(constraint),
                message=(
                    f"{sticky_resources[0].top_level_id} prefers {constraint.get('node')} to {comparison}, so its "
                    "resource-stickiness has no effect: it fails back, with a second outage, when that node returns"
                ),
            )


@cib_rule(
    "no-resource-stickiness",
    "Pacemaker Explained, meta attributes: resource-stickiness is 0 by default",
    SHOWN_BY_REJOIN,
    severity="note",
)
def check_missing_stickiness(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Several services have no stickiness, so Pacemaker rebalances them when a node returns."""
    cib = config.cib
    placed = {name for constraint in cib.constraints("rsc_location") for name in cib.location_targets(constraint)}
    sticky = {
        resource.top_level_id
        for resource in cib.resources
        if score_or_zero(resource.meta.get("resource-stickiness", ("0", ""))[0])
    }
    movable_services = [
        members
        for unit in cib.top_level
        if (members := [resource for resource in cib.primitives_in.get(unit, ()) if not resource.is_remote])
        and unit not in cib.clones.keys() | cib.constrained_ids | sticky
        and not placed & {unit, *(resource.id for resource in members)}
    ]
    if len(movable_services) > 1 and len(config.members) > 1:
        yield diagnostic_at(
            *(members[0].location for members in movable_services),
            message=(
                f"{' and '.join(members[0].top_level_id for members in movable_services)} have no "
                "resource-stickiness, so Pacemaker spreads them evenly: when a lost node returns, one of them moves "
                "there, with a second outage"
            ),
        )


@rule("cluster-in-maintenance", "Pacemaker Explained, cluster options: maintenance-mode", SHOWN_BY_NOTHING)
def check_maintenance_mode(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """maintenance-mode or stop-all-resources is on."""
    for option, effect in (("maintenance-mode", "does nothing"), ("stop-all-resources", "runs nothing")):
        if config.cib is not None and config.cib.is_on(option, False):
            yield diagnostic_at(
                config.option_location(option),
                message=f"{option} is on: the cluster {effect}",
                change=changes.set_property(option, "false"),
            )


@rule(
    "resource-stopped-or-unmanaged",
    "Pacemaker Explained, meta attributes: target-role, is-managed",
    SHOWN_BY_NOTHING,
)
def check_stopped_resources(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource was manually stopped, demoted, unmanaged or put in maintenance."""
    locations: dict[str, list[str]] = {}
    if config.cib:
        for resource in config.cib.resources:
            value, location = resource.meta.get("target-role", ("", ""))
            if value.lower() == "stopped":
                locations.setdefault(location, []).append(f"{resource.id} is stopped (target-role)")
            if value.lower() in UNPROMOTED_ROLES and resource.clone is not None:
                locations.setdefault(location, []).append(f"{resource.id} is never promoted (target-role={value})")
            if "is-managed" in resource.meta and not is_true(resource.meta, "is-managed", True):
                locations.setdefault(resource.meta["is-managed"][1], []).append(
                    f"{resource.id} is not managed (is-managed=false)"
                )
            if is_true(resource.meta, "maintenance", False):
                locations.setdefault(resource.meta["maintenance"][1], []).append(f"{resource.id} is in maintenance")
    for location, problems in locations.items():
        yield diagnostic_at(location, message=f"{', '.join(problems)}: the cluster does not recover it")


def _transient_node_states(root: Element) -> Iterator[tuple[str, str, str, int]]:
    """Yield (node, "standby" or "maintenance", value, line) for the transient node states in the status section."""
    for state in (state for block in root.all("status") for state in block.all("node_state")):
        for element in state.walk():
            if (
                element.tag == "nvpair"
                and element.get("name") in NODE_STATES
                and is_true({"it": (element.get("value"), "")}, "it", False)
            ):
                yield state.get("uname"), element.get("name"), element.get("value"), element.line
