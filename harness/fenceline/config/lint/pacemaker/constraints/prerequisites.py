"""Rules for constraints and groups that ignore what a resource needs.

A *unit* is a top-level resource: a group, a clone or a standalone primitive.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, PROMOTED_ROLES, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.constraints.needed_resources import dependencies
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS
from fenceline.config.source.source_config import CibConfig

#: Agents that need no file system, or that only help to provide one.
HELPER_AGENTS = (
    "IPaddr2",
    "IPaddr",
    "IPsrcaddr",
    "IPv6addr",
    "MailTo",
    "portblock",
    "SendArp",
    "VIPArip",
    "Delay",
    "Raid1",
    "aws-vpc-move-ip",
    "awsvip",
    "awseip",
    "azure-lb",
    "gcp-vpc-move-vip",
    "rpcbind",
    "iscsid",
    "multipathd",
    "attribute",
    "Dummy",
    "anything",
)
_CONSTRAINTS_REFERENCE = "Pacemaker Explained, constraints: order and colocation"


def is_mandatory_order(order: Element) -> bool:
    """Return whether an order constraint is mandatory. The old syntax makes it optional with a score of 0."""
    return order.get("kind", "Mandatory").lower() == "mandatory" and order.get("score", "INFINITY") != "0"


def is_constrained_to(cib: Cib, tag: str, start: str, target: str) -> bool:
    """Return whether a chain of constraints leads from the unit ``start`` to the unit ``target``.

    Args:
        tag: ``rsc_order``, which is followed from ``then`` to ``first``, or ``rsc_colocation``, which is followed in
            both directions.
    """
    edges: dict[str, set[str]] = {}
    for constraint in cib.constraints(tag):
        if tag == "rsc_colocation" and score_or_zero(constraint.get("score", "INFINITY")) <= 0:
            continue
        if tag == "rsc_order" and not is_mandatory_order(constraint):
            continue  # an optional order applies only when both start in the same transition
        for dependent, dependency in cib.dependencies(constraint):
            edges.setdefault(dependent, set()).add(dependency)
            if tag == "rsc_colocation":
                edges.setdefault(dependency, set()).add(dependent)
    seen, queue = {start}, [start]
    for name in queue:  # the queue grows during the loop
        queue += [dependency for dependency in edges.get(name, ()) if dependency not in seen]
        seen |= edges.get(name, set())
    return target in seen


def _needs_by_agent(resource: Primitive, prerequisite: Primitive) -> bool:
    """Return whether the agents alone show that a group must start ``prerequisite`` before ``resource``."""
    if prerequisite.type == "iscsi":
        mounts_block_device = resource.type == "Filesystem" and resource.value("device").startswith("/dev/")
        return mounts_block_device or resource.type in ("mdraid", "Raid1")
    return prerequisite.type == "CTDB" and re.fullmatch(r"[sn]mbd?|samba|winbindd?", resource.type) is not None


@cib_rule("group-out-of-order", "Pacemaker Explained, groups: members start in the listed order", SHOWN_BY_TAKEOVER)
def check_group_order(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group starts a resource before the storage or other resource that it needs."""
    cib = config.cib
    pairs = list(dependencies(cib)) + [
        (resource, prerequisite)
        for resource in cib.resources
        for prerequisite in cib.primitives_in.get(resource.top_level_id, ())
        if _needs_by_agent(resource, prerequisite)
    ]
    for members in {
        resource.top_level_id: cib.primitives_in[resource.top_level_id] for resource in cib.resources
    }.values():
        volume_groups = [member for member in members if member.type in ("LVM", "LVM-activate")]
        logins = [member for member in members if member.type == "iscsi"]
        # An earlier volume group may be on other disks, so only the last one counts.
        if volume_groups and logins and members.index(volume_groups[-1]) < members.index(logins[0]):
            pairs.append((volume_groups[-1], logins[0]))
    dependent_ids = {resource.id for resource, _ in pairs}
    # One late prerequisite is one diagnostic, however many resources need it.
    late_prerequisites: dict[str, list[Primitive]] = {}
    for dependent_id, prerequisite_id in dict.fromkeys((resource.id, needed.id) for resource, needed in pairs):
        unit = cib.primitives_in[cib.top_level_id_of(dependent_id)]
        names = [member.id for member in unit]
        if prerequisite_id in names and names.index(dependent_id) < names.index(prerequisite_id):
            late_prerequisites.setdefault(prerequisite_id, [unit[names.index(prerequisite_id)]]).append(
                unit[names.index(dependent_id)]
            )
    for prerequisite_id, (prerequisite, *dependents) in late_prerequisites.items():
        verb = "is mounted" if dependents[0].type == "Filesystem" else "starts"
        # In crm syntax the group has a line of its own, which defines the order.
        yield diagnostic_at(
            *(dependent.location for dependent in dependents),
            prerequisite.location,
            *(cib.at(group) for group in prerequisite.parents[:1]),
            message=(
                f"{' and '.join(dependent.id for dependent in dependents)} {verb} before {prerequisite_id}, which it "
                "needs"
            ),
        )
    for group in (element for element in cib.root.walk() if element.tag == "group"):
        members = cib.primitives_in.get(group.get("id"), [])
        mounts = [index for index, member in enumerate(members) if member.type in ("Filesystem", "ZFS")]
        services = [
            index for index, member in enumerate(members) if member.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)
        ]
        is_mounted_last = mounts and services and services[-1] < mounts[0]
        if is_mounted_last and not dependent_ids & {members[index].id for index in services}:
            yield diagnostic_at(
                *(members[index].location for index in services),
                members[mounts[0]].location,
                message=(
                    f"{' and '.join(members[index].id for index in services)} starts before {members[mounts[0]].id} "
                    "is mounted, and no application starts after the mount"
                ),
            )


@cib_rule(
    "vip-starts-before-nfs-exports",
    "Red Hat, Configuring an active/passive NFS server: the address starts after the exports",
    SHOWN_BY_TAKEOVER,
)
def check_address_before_exports(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The address of an NFS server starts before its exports, so clients get stale file handles."""
    for name, members in config.cib.primitives_in.items():
        exports = [index for index, member in enumerate(members) if member.type == "exportfs"]
        addresses = [member for member in members[: exports[0] if exports else 0] if member.type in ADDRESS_AGENTS]
        # portblock keeps clients out until the exports are ready.
        if addresses and name == members[0].top_level_id and not any(member.type == "portblock" for member in members):
            yield diagnostic_at(
                *(member.location for member in addresses),
                members[exports[0]].location,
                message=(
                    f"{' and '.join(member.id for member in addresses)} starts before {members[exports[0]].id}: "
                    "during a failover, clients connect before anything is exported and get a stale file handle"
                ),
            )


@cib_rule("storage-constraint-missing", _CONSTRAINTS_REFERENCE, SHOWN_BY_TAKEOVER)
def check_missing_storage_constraint(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource has no constraint on the storage that it needs, or the order is reversed.

    Other rules report an order without a colocation, and a colocation without an order.
    """
    cib, seen = config.cib, set()
    unconstrained: dict[str, list[Primitive]] = {}
    for resource, prerequisite in dependencies(cib):
        unit, needed_unit = resource.top_level_id, prerequisite.top_level_id
        if unit == needed_unit or (unit, needed_unit) in seen:
            continue
        seen.add((unit, needed_unit))
        is_reversed = is_constrained_to(cib, "rsc_order", needed_unit, unit)
        if is_reversed and not is_constrained_to(cib, "rsc_order", unit, needed_unit):
            location = next(
                (
                    cib.at(order)
                    for order in cib.constraints("rsc_order")
                    if (needed_unit, unit) in cib.dependencies(order)
                ),
                resource.location,
            )
            yield diagnostic_at(
                location,
                message=(
                    f"{prerequisite.id} starts after {resource.id}, which needs it: the order is the wrong way "
                    f"round, so {resource.id} starts without it or fails"
                ),
            )
        elif not any(is_constrained_to(cib, tag, unit, needed_unit) for tag in ("rsc_order", "rsc_colocation")):
            unconstrained.setdefault(prerequisite.id, [prerequisite]).append(resource)
    for prerequisite, *dependents in unconstrained.values():
        # If several resources need it, the prerequisite is the one that was forgotten: report it first.
        yield diagnostic_at(
            *(
                resource.location
                for resource in ((prerequisite, *dependents) if len(dependents) > 1 else (*dependents, prerequisite))
            ),
            message=(
                f"{' and '.join(resource.id for resource in dependents)} needs {prerequisite.id}, but no constraint "
                "says so: it may run on another node or start too early"
            ),
        )


@cib_rule("colocation-not-mandatory", "Pacemaker Explained, colocation: only INFINITY is mandatory", SHOWN_BY_TAKEOVER)
def check_advisory_colocation(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A colocation with required storage or with a promoted instance has a finite score, so it is only advisory."""
    cib = config.cib
    required = {(resource.top_level_id, prerequisite.top_level_id) for resource, prerequisite in dependencies(cib)}
    drbd_units = {resource.top_level_id for resource in cib.resources if resource.agent == "ocf:linbit:drbd"}
    mandatory = {
        pair
        for colocation in cib.constraints("rsc_colocation")
        if score_or_zero(colocation.get("score", "INFINITY")) >= INFINITY
        for pair in cib.dependencies(colocation)
    }
    for colocation in cib.constraints("rsc_colocation"):
        score = score_or_zero(colocation.get("score", "INFINITY"))
        for pair in cib.dependencies(colocation):
            if not 0 < score < INFINITY or pair in mandatory:
                continue
            dependent, primary = pair
            if pair in required or primary in drbd_units:
                yield diagnostic_at(
                    cib.at(colocation),
                    message=(
                        f"{dependent} needs {primary}, but the colocation has the score {score}: a higher score can "
                        "place it on a node without its disk"
                    ),
                )
                continue
            members = cib.primitives_in.get(dependent, ())
            stickiness = sum(
                score_or_zero(resource.meta.get("resource-stickiness", ("0", ""))[0]) for resource in members
            )
            has_address = dependent not in cib.clones and any(resource.type in ADDRESS_AGENTS for resource in members)
            follows_promoted = colocation.get("with-rsc-role").lower() in PROMOTED_ROLES
            if has_address and follows_promoted and score <= stickiness:
                yield diagnostic_at(
                    cib.at(colocation),
                    message=(
                        f"{dependent} is colocated with the promoted {primary} with a score of {score}, but its "
                        f"stickiness is {min(stickiness, INFINITY)}: after a promotion on another node, the address "
                        "stays with a replica"
                    ),
                )
