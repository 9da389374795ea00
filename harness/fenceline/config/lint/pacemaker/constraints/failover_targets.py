"""Rule for services that have no node to fail over to.

A *unit* is the id of a top-level resource: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.lint.pacemaker.constraints.dependencies import is_storage
from fenceline.config.source.placement import allowed_nodes, is_leftover, nothing_may_run
from fenceline.config.source.source_config import CibConfig


@cib_rule("no-failover-target", "Pacemaker Explained, location constraints", SHOWN_BY_POWER_LOSS)
def check_failover_targets(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service can run, or be promoted, on at most one node, so it cannot fail over.

    The rule accepts a layout in which each node has its own service of the same kind. Another rule reports bans left by
    ``crm_resource --move``.
    """
    cib = config.cib
    if nothing_may_run(config):
        yield diagnostic_at(
            config.option_location("symmetric-cluster"),
            message=(
                "symmetric-cluster is off, and no location constraint allows any resource on any node: nothing starts"
            ),
        )
        return
    for name, clone in cib.clones.items():
        clone_max, clone_max_location = cib.meta_of(clone).get("clone-max", ("", ""))
        # One instance is enough if the clone follows another resource: by colocation, or as a stacked DRBD resource.
        follows_another = any(
            dependent == name for entry in cib.constraints("rsc_colocation") for dependent, _ in cib.dependencies(entry)
        ) or any(
            drbd.is_stacked
            and drbd.block.value in {member.value("drbd_resource") for member in cib.primitives_in.get(name, ())}
            for drbd in drbd_resources(config)
        )
        needs_second_instance = cib.is_promotable(name) and len(config.members) > 1 and not follows_another
        if clone_max == "1" and needs_second_instance:
            yield diagnostic_at(
                clone_max_location,
                message=(
                    f"{name} has only one instance (clone-max=1): there is no other instance to promote when it is lost"
                ),
            )
        dependents = {
            dependent
            for colocation in cib.constraints("rsc_colocation")
            for dependent, dependency in cib.dependencies(colocation)
            if dependency == name != dependent
        }
        nodes = allowed_nodes(config, {name, *(member.id for member in cib.primitives_in.get(name, ()))})
        is_cloned_storage = is_storage(cib, name) and not cib.is_promotable(name)
        has_too_few_instances = clone_max.isdecimal() and int(clone_max) < len(nodes)
        # A single instance with a single dependent behaves like a plain resource.
        restricts_dependents = len(dependents) > 1 or (dependents and clone_max != "1")
        if is_cloned_storage and has_too_few_instances and restricts_dependents:
            yield diagnostic_at(
                clone_max_location,
                message=(
                    f"{name} has clone-max={clone_max}, but {len(nodes)} nodes may run it: "
                    f"{', '.join(sorted(dependents))} cannot move to the other nodes"
                ),
            )
    units = dict.fromkeys(
        resource.top_level_id
        for resource in cib.resources
        if not resource.is_remote and (resource.clone is None or cib.is_promotable(resource.top_level_id))
    )
    # A resource that stops before another is promoted or started makes room for it, and is allowed to be down.
    displaceable = {
        cib.top_level_id_of(order.get("first"))
        for order in cib.constraints("rsc_order")
        if order.get("first-action") == "stop" and order.get("then-action") in ("start", "promote")
    }
    pinned: dict[str, tuple[str, list[Element]]] = {}
    for unit in (candidate for candidate in units if candidate not in displaceable):
        names = {unit, *(member.id for member in cib.primitives_in[unit])}
        nodes = allowed_nodes(config, names, promoted=True)
        constraints = cib.locations_of(names)
        if any(map(is_leftover, constraints)):
            continue
        if not nodes and not cib.remotes:
            yield diagnostic_at(
                *(map(cib.at, constraints) if constraints else [cib.primitives_in[unit][0].location]),
                message=f"no node may run {unit}: "
                + (
                    "it is banned from all nodes"
                    if constraints
                    else "symmetric-cluster is off, and no location constraint allows it"
                ),
            )
        elif len(nodes) == 1 and len(config.members) > 1 and constraints:
            # An opt-in cluster has no bans, so report the constraints that allow it.
            pinned[unit] = nodes[0], [constraint for constraint in constraints if _is_ban(constraint)] or constraints
    for unit, (node, constraints) in pinned.items():
        agents = {member.agent for member in cib.primitives_in[unit]}
        if not any(
            other_node != node and agents == {member.agent for member in cib.primitives_in[other]}
            for other, (other_node, _) in pinned.items()
        ):
            verb = "run the promoted instance of" if unit in cib.clones else "run"
            finite_score = next(
                (
                    constraint.get("score")
                    for constraint in constraints
                    if -INFINITY < score_or_zero(constraint.get("score", "0")) < 0
                ),
                "",
            )
            hint = f" (any negative score bans a node, even {finite_score})" if finite_score else ""
            yield diagnostic_at(
                *(cib.at(constraint) for constraint in constraints),
                message=f"only {node} may {verb} {unit}{hint}: when that node is lost, {unit} is down",
            )


def _is_ban(location: Element) -> bool:
    """Return whether a location constraint, or one of its rules, has a negative score."""
    return any(score_or_zero(element.get("score", "0")) < 0 for element in (location, *location.all("rule")))
