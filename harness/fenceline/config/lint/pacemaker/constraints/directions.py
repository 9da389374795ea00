"""Rules for order and colocation constraints whose direction, score or action is not what was meant.

A *unit* is the id of a top-level resource: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, PROMOTED_ROLES, UNPROMOTED_ROLES, is_true, score_or_zero
from fenceline.config.lint.diagnostic import SHOWN_BY_MOVE, SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.constraints.dependencies import ANY_ROLE, is_node_local, is_storage
from fenceline.config.lint.pacemaker.constraints.needed_resources import dependencies
from fenceline.config.lint.pacemaker.constraints.prerequisites import is_mandatory_order
from fenceline.config.source.source_config import CibConfig


def _unit_dependencies(config: CibConfig) -> set[tuple[str, str]]:
    """Return (unit, unit that it needs on the same node) pairs.

    They follow from parameters, such as a path below another resource's mount point, and from mandatory orders whose
    first resource is storage, an address or an export.
    """
    cib = config.cib
    pairs = {(resource.top_level_id, prerequisite.top_level_id) for resource, prerequisite in dependencies(cib)}
    for order in cib.constraints("rsc_order"):
        if is_mandatory_order(order):
            pairs |= {(then, first) for then, first in cib.dependencies(order) if is_node_local(cib, first)}
    return {(unit, prerequisite) for unit, prerequisite in pairs if unit != prerequisite}


@cib_rule(
    "anti-colocated-with-storage", "Pacemaker Explained, colocation: a negative score keeps apart", SHOWN_BY_TAKEOVER
)
def check_negative_storage_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A negative colocation keeps a resource away from the storage that it needs."""
    cib = config.cib
    needed = _unit_dependencies(config)
    for colocation in cib.constraints("rsc_colocation"):
        is_negative = score_or_zero(colocation.get("score", "INFINITY")) < 0
        if is_negative and colocation.get("with-rsc-role").lower() not in UNPROMOTED_ROLES:
            for unit, other_unit in cib.dependencies(colocation):
                if {(unit, other_unit), (other_unit, unit)} & needed:
                    yield diagnostic_at(
                        cib.at(colocation),
                        message=(
                            f"{colocation.get('id')}: {unit} is kept away from {other_unit} (score "
                            f"{colocation.get('score')}), but the two must run on the same node: the service never "
                            "works"
                        ),
                    )


@cib_rule(
    "colocation-reversed", "Pacemaker Explained, colocation: rsc is placed by where with-rsc is", SHOWN_BY_TAKEOVER
)
def check_reversed_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The promoted role is colocated with its service instead of the reverse, so stale data may be promoted."""
    cib = config.cib
    pairs = {pair for colocation in cib.constraints("rsc_colocation") for pair in cib.dependencies(colocation)}
    for colocation in cib.constraints("rsc_colocation"):
        unit, with_unit = cib.top_level_id_of(colocation.get("rsc")), cib.top_level_id_of(colocation.get("with-rsc"))
        places_promoted_role = colocation.get("rsc-role").lower() in PROMOTED_ROLES and cib.is_promotable(unit)
        follows_plain_resource = with_unit in cib.primitives_in and with_unit not in cib.clones
        is_mandatory = score_or_zero(colocation.get("score", "INFINITY")) >= INFINITY
        if not (places_promoted_role and follows_plain_resource and is_mandatory):
            continue
        # All conntrackd instances know the same connections, so its promoted role may follow the VIP.
        is_conntrackd = any(resource.type == "conntrackd" for resource in cib.primitives_in.get(unit, ()))
        if (with_unit, unit) not in pairs and not is_conntrackd:
            yield diagnostic_at(
                cib.at(colocation),
                message=(
                    f"{colocation.get('id')}: {unit} is promoted where {with_unit} runs, instead of the other way "
                    f"round: {with_unit} is placed first, whether or not the data on that node is up to date"
                ),
            )


@cib_rule(
    "clone-colocated-with-primitive",
    "Pacemaker Explained, colocation: rsc is placed by where with-rsc is",
    SHOWN_BY_TAKEOVER,
)
def check_clone_colocated_with_primitive(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A clone is colocated with a single resource, so only one instance of the clone runs."""
    cib = config.cib
    for colocation in cib.constraints("rsc_colocation"):
        is_mandatory = (
            score_or_zero(colocation.get("score", "INFINITY")) >= INFINITY
            and colocation.get("rsc-role").lower() in ANY_ROLE
        )
        if not is_mandatory:
            continue
        for unit, with_unit in cib.dependencies(colocation):
            if (
                unit in cib.clones
                and with_unit in cib.primitives_in.keys() - cib.clones.keys()
                and cib.meta_of(cib.clones[unit]).get("clone-max", ("", ""))[0] != "1"
            ):
                yield diagnostic_at(
                    cib.at(colocation),
                    message=(
                        f"{colocation.get('id')}: {unit} may run only where {with_unit} runs, so only one instance "
                        "starts. Reverse the colocation"
                    ),
                )


@cib_rule("order-not-symmetrical", "Pacemaker Explained, order: symmetrical", SHOWN_BY_MOVE)
def check_asymmetrical_order(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An order after storage is not symmetrical, so the storage may stop before the resources that use it."""
    cib = config.cib
    orders = cib.constraints("rsc_order")
    stop_orders = {
        (cib.top_level_id_of(order.get("first")), cib.top_level_id_of(order.get("then")))
        for order in orders
        if {"stop", "demote"} & {order.get("first-action"), order.get("then-action")}
    }
    for order in orders:
        if (
            is_true({"symmetrical": (order.get("symmetrical"), "")}, "symmetrical", True)
            or order.get("kind", "Mandatory").lower() != "mandatory"
            or order.get("first-action") in ("stop", "demote")
        ):
            continue
        for then, first in cib.dependencies(order):
            if is_storage(cib, first) and (then, first) not in stop_orders:
                yield diagnostic_at(
                    cib.at(order),
                    message=f"{order.get('id')}: symmetrical is off: {first} may stop before {then}, which uses it",
                )
                break


@cib_rule(
    "order-without-then-action", "Pacemaker Explained, order: then-action is first-action by default", SHOWN_BY_TAKEOVER
)
def check_missing_then_action(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An order after a promotion has no then-action, so it does not delay the start of the dependent resource.

    In ``order o ms:promote fs`` the then-action defaults to promote, and ``fs`` is never promoted.
    """
    cib = config.cib
    for order in cib.constraints("rsc_order"):
        action, then = order.get("first-action").lower(), cib.top_level_id_of(order.get("then"))
        inherits_role_action = action in ("promote", "demote") and not order.get("then-action")
        has_no_roles = then in cib.primitives_in and not cib.is_promotable(then)
        if inherits_role_action and has_no_roles and order.get("kind", "Mandatory").lower() != "optional":
            yield diagnostic_at(
                cib.at(order),
                message=(
                    f"{order.get('id')}: {order.get('then')} has no action, so it defaults to {action}, which "
                    f"{order.get('then')} never does: the order has no effect, and {order.get('then')} starts before "
                    f"{order.get('first')} is promoted. Add :start"
                ),
            )


@cib_rule(
    "order-against-colocation", "Pacemaker Explained, constraints: a dependent resource starts later", SHOWN_BY_TAKEOVER
)
def check_order_against_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A file system or other local resource starts after a resource that is colocated with it."""
    cib = config.cib
    colocated = {
        pair
        for colocation in cib.constraints("rsc_colocation")
        if score_or_zero(colocation.get("score", "INFINITY")) > 0
        for pair in cib.dependencies(colocation)
    }
    needed = {(resource.top_level_id, prerequisite.top_level_id) for resource, prerequisite in dependencies(cib)}
    for order in cib.constraints("rsc_order"):
        for then, first in cib.dependencies(order):
            if first in cib.clones and then not in cib.clones:
                continue  # clone-colocated-with-primitive reports this
            first_follows_then = (first, then) in colocated and (then, first) not in colocated
            only_then_is_local = is_node_local(cib, then) and not is_node_local(cib, first)
            provides_storage = cib.is_promotable(first) or any(
                re.search("clvm|dlm|lock|multipath|iscsi", member.type) for member in cib.primitives_in.get(first, ())
            )
            is_exempt = provides_storage or (first, then) in needed
            if first_follows_then and only_then_is_local and not is_exempt:
                yield diagnostic_at(
                    cib.at(order),
                    message=(
                        f"{order.get('id')}: {then} starts after {first}, but {first} is colocated with {then}: the "
                        f"order is the wrong way round, so {first} starts without it"
                    ),
                )
                break
