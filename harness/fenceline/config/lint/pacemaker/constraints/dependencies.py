"""Rules for resources that need both a colocation and an order constraint, with the right role and action.

A *unit* is the id of a top-level resource: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.config.formats.cib.values import PROMOTED_ROLES, UNPROMOTED_ROLES, score_or_zero
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.lint.pacemaker.constraints.prerequisites import HELPER_AGENTS, is_mandatory_order
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model.installation import cib_changes as changes

#: Roles that match any instance. "Unpromoted" is not one: a read-only address may follow those instances on purpose.
ANY_ROLE = ("", "started")
#: (promotable agent, agent that must wait for the promotion, consequence if it does not)
_PROMOTED_FIRST = (
    ("drbd", "Filesystem", "its first mount fails"),
    *(
        ("drbd", type_, "a replica's disk cannot be opened yet")
        for type_ in ("iSCSILogicalUnit", "LVM", "LVM-activate", "ZFS", "nvmet-namespace")
    ),
    (
        "pgsqlms",
        "IPaddr2",
        "the replica that is about to be promoted finds itself at the address and replicates from no primary",
    ),
)


def is_node_local(cib: Cib, unit: str) -> bool:
    """Return whether ``unit`` has only storage, addresses and exports, which are useful only on their own node."""
    members = cib.primitives_in.get(unit, ())
    return bool(members) and all(
        resource.type in STORAGE_AGENTS or resource.type in ("IPaddr2", "IPaddr", "exportfs") for resource in members
    )


def is_storage(cib: Cib, unit: str) -> bool:
    """Return whether ``unit`` has only storage and lock manager resources."""
    members = cib.primitives_in.get(unit, ())
    return bool(members) and all(resource.type in STORAGE_AGENTS for resource in members)


def _constraint_values(cib: Cib, constraint: Element, end: str, key: str) -> dict[str, str]:
    """Return the role or action (``key``) that ``constraint`` gives each top-level resource.

    All members of a resource set share the set's value. Without sets, only the resource at ``end`` is returned.
    """
    return {
        cib.top_level_id_of(ref.get("id")): block.get(key)
        for block in constraint.all("resource_set")
        for ref in block.all("resource_ref")
    } or {cib.top_level_id_of(constraint.get(end)): constraint.get(f"{end}-{key}")}


def _is_remote_service_address(cib: Cib, unit: str, colocated_with: dict[str, set[str]]) -> bool:
    """Return whether ``unit`` is the address of another service, which is reached over the network."""
    return all(resource.type in ADDRESS_AGENTS for resource in cib.primitives_in[unit]) and any(
        resource.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)
        for other in colocated_with.get(unit, ())
        for resource in cib.primitives_in.get(other, ())
    )


def _uses_address_of(cib: Cib, web: str, other: str, colocated_with: dict[str, set[str]]) -> bool:
    """Return whether the web server ``web`` has no address of its own, so that clients use the address of ``other``."""
    web_has_address, other_has_address = (
        any(
            resource.type in ADDRESS_AGENTS
            for name in (unit, *colocated_with.get(unit, ()))
            for resource in cib.primitives_in.get(name, ())
        )
        for unit in (web, other)
    )
    return (
        other_has_address
        and not web_has_address
        and web not in cib.clones
        and any(WEB_SERVER.match(resource.type) for resource in cib.primitives_in.get(web, ()))
    )


@cib_rule(
    "order-without-colocation",
    "Pacemaker Explained, constraints: an order does not affect placement",
    SHOWN_BY_TAKEOVER,
)
def check_order_without_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource is ordered after one that it needs locally, but is not colocated with it."""
    cib = config.cib
    colocated_with = _connected_components(
        pair
        for constraint in cib.constraints("rsc_colocation")
        if score_or_zero(constraint.get("score", "INFINITY")) > 0
        for pair in cib.dependencies(constraint)
    )
    apart = _anti_colocated_pairs(cib)
    for constraint in cib.constraints("rsc_order"):
        if not is_mandatory_order(constraint):
            continue
        for then, first in cib.dependencies(constraint):
            # A clone instance may have failed, or may not have mounted yet, on one of the nodes.
            may_be_absent = not _is_anonymous_clone(cib, first) or (
                then not in cib.clones and any(resource.type == "Filesystem" for resource in cib.primitives_in[first])
            )
            is_needed_locally = _uses_address_of(cib, then, first, colocated_with) or (
                is_node_local(cib, first) and not _is_remote_service_address(cib, first, colocated_with)
            )
            is_other_unit = then != first and then in cib.primitives_in
            has_colocation = first in colocated_with.get(then, ()) or frozenset((then, first)) in apart
            needs_colocation = is_other_unit and is_needed_locally and may_be_absent
            if needs_colocation and not has_colocation:
                yield diagnostic_at(
                    cib.at(constraint),
                    message=(
                        f"{constraint.get('then') or then} starts after {constraint.get('first') or first}, but no "
                        "colocation keeps it on the same node"
                    ),
                    change=changes.add_colocation(then, first, cib.is_promotable(first)),
                )
                break


@cib_rule(
    "vip-not-colocated-with-service",
    "Pacemaker Explained, constraints: an order does not affect placement",
    SHOWN_BY_KILL,
)
def check_address_without_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address is ordered after a service, but is not colocated with it."""
    cib = config.cib
    colocated_with = _connected_components(
        pair
        for constraint in cib.constraints("rsc_colocation")
        if score_or_zero(constraint.get("score", "INFINITY")) >= 0
        for pair in cib.dependencies(constraint)
    )
    apart = _anti_colocated_pairs(cib)
    for constraint in cib.constraints("rsc_order"):
        for then, first in cib.dependencies(constraint):
            if frozenset((then, first)) in apart:
                continue
            first_members = cib.primitives_in.get(first, ())
            then_members = cib.primitives_in.get(then, ())
            is_address = (
                then not in cib.clones
                and then_members
                and all(resource.type in ADDRESS_AGENTS for resource in then_members)
            )
            is_cloned_service = first in cib.clones and any(
                resource.type not in (*STORAGE_AGENTS, "ping", "pingd") for resource in first_members
            )
            if is_address and is_cloned_service and first not in colocated_with.get(then, ()):
                instance = "the promoted instance" if cib.is_promotable(first) else "an instance"
                yield diagnostic_at(
                    cib.at(constraint),
                    message=(
                        f"{then} starts after {first}, but no colocation binds it to {instance}: if the local "
                        "instance fails, the address stays and nothing answers"
                    ),
                    change=changes.add_colocation(then, first, cib.is_promotable(first)),
                )
                continue
            colocated_types = [
                resource.type
                for name in (first, *colocated_with.get(first, ()))
                for resource in cib.primitives_in.get(name, ())
            ]
            is_plain_service = first_members and first not in cib.clones and not is_node_local(cib, first)
            is_service_address = is_address and is_plain_service
            if (
                is_service_address
                and then not in colocated_with
                and not set(colocated_types) & {*ADDRESS_AGENTS, *HELPER_AGENTS}
            ):
                yield diagnostic_at(
                    cib.at(constraint),
                    message=(
                        f"{then} starts after {first}, which has no other address, but no colocation keeps the two "
                        "on one node: the address may be on a node where nothing answers"
                    ),
                    change=changes.add_colocation(then, first),
                )


@cib_rule("vip-not-colocated-with-promoted", "Pacemaker Explained, colocation: with-rsc-role", SHOWN_BY_KILL)
def check_unconstrained_address(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """No constraint binds the address of a replicated database to the promoted instance."""
    cib = config.cib
    databases = [name for name in cib.clones if cib.is_promotable(name) and not is_node_local(cib, name)]
    colocated = {
        name
        for constraint in cib.constraints("rsc_colocation")
        for pair in cib.dependencies(constraint)
        for name in pair
    }
    # A location rule on the promotion score works like a colocation.
    bound = {
        cib.top_level_id_of(name)
        for constraint in cib.constraints("rsc_location")
        for name in cib.location_targets(constraint)
        if any(element.get("attribute").startswith("master-") for element in constraint.walk())
    }
    if len(databases) != 1 or databases[0] in colocated:
        return
    for unit, members in cib.primitives_in.items():
        if (
            unit == members[0].top_level_id
            and unit not in cib.constrained_ids | cib.clones.keys() | bound
            and all(resource.type in ADDRESS_AGENTS for resource in members)
        ):
            yield diagnostic_at(
                members[0].location,
                message=(
                    f"{unit} has no constraints: it may run on a different node from the promoted instance of "
                    f"{databases[0]}, so that clients cannot write"
                ),
            )


@cib_rule("colocation-without-score", "Pacemaker Explained, colocation: score, 0 by default", SHOWN_BY_TAKEOVER)
def check_colocation_score(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A colocation has no score, or a score of 0, so Pacemaker ignores it.

    The other rules read a missing score as INFINITY, so that the mistake is reported only once.
    """
    cib = config.cib
    for constraint in cib.constraints("rsc_colocation"):
        if score_or_zero(constraint.get("score")) == 0 and not any(
            block.get("score") for block in constraint.all("resource_set")
        ):
            names = " and ".join(dict.fromkeys(name for pair in cib.dependencies(constraint) for name in pair))
            yield diagnostic_at(
                cib.at(constraint),
                is_note=bool(constraint.get("score")),
                message=f"{constraint.get('id')} has "
                f"{'the score 0' if constraint.get('score') else 'no score, which is 0'}: "
                f"Pacemaker ignores it, and {names} may be on different nodes",
            )


@cib_rule(
    "colocation-without-order",
    "Pacemaker Explained, constraints: a colocation does not affect the start order",
    SHOWN_BY_TAKEOVER,
)
def check_colocation_without_order(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource is colocated with storage that it needs, but may start before it."""
    cib = config.cib
    serial = {
        frozenset(pair): cib.at(constraint)
        for constraint in cib.constraints("rsc_order")
        for pair in cib.dependencies(constraint)
        # Serialize prevents concurrent actions, but does not set an order.
        if constraint.get("kind").lower() == "serialize"
    }
    # An optional order does not wait for a promotion.
    ordered = _connected_components(
        pair
        for constraint in cib.constraints("rsc_order")
        for pair in cib.dependencies(constraint)
        if frozenset(pair) not in serial
        and (
            (constraint.get("kind", "Mandatory").lower() != "optional" and constraint.get("score", "INFINITY") != "0")
            or not any(map(cib.is_promotable, pair))
            or set(pair) <= cib.clones.keys()
        )
    )
    for constraint in cib.constraints("rsc_colocation"):
        for dependent, primary in cib.dependencies(constraint):
            is_unordered = (
                dependent != primary and dependent in cib.primitives_in and primary not in ordered.get(dependent, ())
            )
            # The colocation may also make the storage follow the resource that uses it.
            needs_order = is_storage(cib, primary) or (is_storage(cib, dependent) and not is_node_local(cib, primary))
            needs_order = needs_order or (
                is_node_local(cib, primary)
                and any(resource.type == "Filesystem" for resource in cib.primitives_in[primary])
            )
            if is_unordered and score_or_zero(constraint.get("score", "INFINITY")) > 0 and needs_order:
                serialize_locations = [location for pair, location in serial.items() if pair == {dependent, primary}]
                yield diagnostic_at(
                    cib.at(constraint),
                    *serialize_locations,
                    message=(
                        f"{constraint.get('rsc') or dependent} is colocated with "
                        f"{constraint.get('with-rsc') or primary}, but no mandatory order says which starts first"
                    ),
                    change=(
                        changes.add_order(primary, dependent, cib.is_promotable(primary))
                        if is_storage(cib, primary)
                        else changes.add_order(dependent, primary, cib.is_promotable(dependent))
                    ),
                )
                break


@cib_rule(
    "colocation-without-role",
    "Pacemaker Explained, colocation: with-rsc-role",
    "the service fails to start on the active node",
)
def check_colocation_role(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource needs the promoted instance of a clone, but is colocated with any instance."""
    cib = config.cib
    ordered_after_promotion = {
        (cib.top_level_id_of(constraint.get("first")), cib.top_level_id_of(constraint.get("then")))
        for constraint in cib.constraints("rsc_order")
        if constraint.get("first-action").lower() == "promote"
    }
    for constraint in cib.constraints("rsc_colocation"):
        roles = _constraint_values(cib, constraint, "with-rsc", "role")
        for unit, clone in cib.dependencies(constraint):
            needs_promoted = (
                (clone, unit) in ordered_after_promotion
                or any(resource.type == "drbd" for resource in cib.primitives_in.get(clone, ()))
                or any(resource.type in ADDRESS_AGENTS for resource in cib.primitives_in.get(unit, ()))
            )
            is_colocated = unit != clone and score_or_zero(constraint.get("score", "INFINITY")) > 0
            accepts_any_instance = cib.is_promotable(clone) and roles.get(clone, "").lower() in ANY_ROLE
            if needs_promoted and is_colocated and accepts_any_instance:
                yield diagnostic_at(
                    cib.at(constraint),
                    message=(
                        f"{constraint.get('rsc') or unit} is colocated with any instance of "
                        f"{constraint.get('with-rsc') or clone}, not with the promoted one: it may be placed on an "
                        "unpromoted node; an order does not prevent that"
                    ),
                    change=changes.add_colocation(unit, clone, is_promoted=True),
                )
                break


@cib_rule("vip-colocated-with-unpromoted", "Pacemaker Explained, colocation: with-rsc-role", SHOWN_BY_KILL)
def check_address_on_replica(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The only address of a database is colocated with a read-only replica."""
    cib = config.cib
    colocations_by_clone: dict[str, list[tuple[str, Element]]] = {}
    for constraint in cib.constraints("rsc_colocation"):
        roles = _constraint_values(cib, constraint, "with-rsc", "role")
        score = score_or_zero(constraint.get("score", "INFINITY"))
        for unit, clone in cib.dependencies(constraint):
            types = {resource.type for resource in cib.primitives_in.get(unit, ())}
            if not cib.is_promotable(clone) or types.isdisjoint(ADDRESS_AGENTS):
                continue
            role = roles.get(clone, "").lower()
            if score > 0:
                colocations_by_clone.setdefault(clone, []).append((role, constraint))
            elif score < 0 and role in PROMOTED_ROLES and types <= {*ADDRESS_AGENTS, *HELPER_AGENTS}:
                # An anti-colocation with the promoted instance places the address on a replica, if on any instance.
                # A unit with more than addresses and helper agents is left to another rule.
                colocations_by_clone.setdefault(clone, []).append(("unpromoted", constraint))
    for clone, colocations in colocations_by_clone.items():
        if all(role in UNPROMOTED_ROLES for role, _ in colocations):
            yield diagnostic_at(
                *(cib.at(constraint) for _, constraint in colocations),
                message=(
                    f"the address is colocated with an unpromoted instance of {clone}, and no address is with the "
                    "promoted one: clients cannot write"
                ),
            )


@rule("order-without-promote", "Pacemaker Explained, order: first-action=promote", SHOWN_BY_TAKEOVER)
def check_order_after_promotion(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource is ordered after the start of a clone, but needs its promotion."""
    cib = config.cib
    if cib is None:
        return
    for constraint in cib.constraints("rsc_order"):
        actions = _constraint_values(cib, constraint, "first", "action")
        for unit, clone in cib.dependencies(constraint):
            consequence = next(
                (
                    effect
                    for agent, type_, effect in _PROMOTED_FIRST
                    if agent in (resource.type for resource in cib.primitives_in.get(clone, ()))
                    and type_ in (resource.type for resource in cib.primitives_in.get(unit, ()))
                ),
                None,
            )
            waits_only_for_start = constraint.get("kind", "Mandatory").lower() == "mandatory" and actions.get(
                clone, ""
            ).lower() in ("", "start")
            if cib.is_promotable(clone) and consequence and waits_only_for_start:
                yield diagnostic_at(
                    cib.at(constraint),
                    message=f"{constraint.get('then') or unit} waits for the start of "
                    f"{constraint.get('first') or clone}, not for its promotion: {consequence}",
                )
                break


@cib_rule("order-cycle", "Pacemaker Explained, constraints: order", SHOWN_BY_TAKEOVER)
def check_order_cycle(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Mandatory order constraints form a cycle."""
    cib = config.cib
    orders = [
        (then, first, constraint)
        for constraint in cib.constraints("rsc_order")
        if is_mandatory_order(constraint)
        for then, first in cib.dependencies(constraint)
        if then != first
    ]
    waits_for: dict[str, set[str]] = {}
    for then, first, constraint in orders:
        seen, queue = {first}, [first]
        for name in queue:  # The list grows during the iteration.
            queue += waits_for.get(name, set()) - seen
            seen |= waits_for.get(name, set())
        if then in seen:
            yield diagnostic_at(
                cib.at(constraint), message=f"{then} waits for {first}, which waits for {then}: neither starts"
            )
        else:
            waits_for.setdefault(then, set()).add(first)


def _connected_components(pairs: Iterable[tuple[str, str]]) -> dict[str, set[str]]:
    """Return, for each name in the pairs, all names that are connected to it directly or indirectly."""
    components: dict[str, set[str]] = {}
    for left, right in pairs:
        component = components.get(left, {left}) | components.get(right, {right})
        components |= dict.fromkeys(component, component)
    return components


def _anti_colocated_pairs(cib: Cib) -> set[frozenset[str]]:
    """Return the pairs that a negative colocation keeps apart. Another rule reports a mistaken minus sign."""
    return {
        frozenset(pair)
        for constraint in cib.constraints("rsc_colocation")
        if score_or_zero(constraint.get("score", "INFINITY")) < 0
        for pair in cib.dependencies(constraint)
    }


def _is_anonymous_clone(cib: Cib, unit: str) -> bool:
    """Return whether ``unit`` is a clone that is not promotable. ``globally-unique`` is not considered."""
    return unit in cib.clones and not cib.is_promotable(unit)
