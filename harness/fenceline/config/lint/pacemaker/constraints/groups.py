"""Rules for groups that disable their implicit constraints, and for constraints that contradict a group."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import INFINITY, is_true, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.agent_catalog import STORAGE_AGENTS
from fenceline.config.source.source_config import CibConfig

_CONSEQUENCES = {
    "ordered": "its members start at the same time, so one that needs a disk may start before it is mounted",
    "collocated": "its members may be on different nodes",
}


@cib_rule("group-not-ordered-or-colocated", "Pacemaker Explained, groups: ordered, collocated", SHOWN_BY_TAKEOVER)
def check_group_options(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group has ordered or collocated switched off."""
    cib = config.cib
    for group in cib.root.walk():
        members = cib.primitives_in.get(group.get("id"), ()) if group.tag == "group" else ()
        meta = cib.meta_of(group) if len(members) > 1 else {}
        for option, consequence in _CONSEQUENCES.items():
            # The order is known to matter only if a member provides storage for the others.
            matters = option != "ordered" or any(member.type in STORAGE_AGENTS for member in members)
            if matters and not is_true(meta, option, True):
                yield diagnostic_at(meta[option][1], message=f"{group.get('id')}: {option} is off: {consequence}")


@cib_rule(
    "constraint-contradicts-group",
    "Pacemaker Explained, groups: members run together and start in order",
    SHOWN_BY_TAKEOVER,
)
def check_constraints_within_group(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint contradicts the order or the colocation that a group implies."""
    cib = config.cib
    for constraint in cib.constraints("rsc_colocation", "rsc_order"):
        is_order = constraint.tag == "rsc_order"
        dependent, primary = (constraint.get(key) for key in (("then", "first") if is_order else ("rsc", "with-rsc")))
        group = _common_group(cib, dependent, primary)
        container = next(
            (
                name
                for name, resource in ((dependent, primary), (primary, dependent))
                if name != resource
                and name not in cib.clones
                and resource in {member.id for member in cib.primitives_in.get(name, ())}
            ),
            None,
        )
        is_mandatory_order = (
            is_order and constraint.get("kind", "Mandatory") == "Mandatory" and constraint.get("score") != "0"
        )
        if container and is_mandatory_order:
            yield diagnostic_at(
                cib.at(constraint),
                message=(
                    f"{constraint.get('id')}: {dependent} waits for {primary}, but one of them contains the other: "
                    "neither finishes starting"
                ),
            )
        if group is None or dependent == primary:
            continue
        names = [resource.id for resource in group]
        if (
            is_mandatory_order
            and names.index(dependent) < names.index(primary)
            and constraint.get("first-action") in ("", "start")
        ):
            yield diagnostic_at(
                cib.at(constraint),
                message=f"{constraint.get('id')}: {dependent} waits for {primary}, which comes later in their group: "
                "neither starts",
            )
        elif not is_order and score_or_zero(constraint.get("score", "INFINITY")) <= -INFINITY:
            yield diagnostic_at(
                cib.at(constraint),
                message=(
                    f"{constraint.get('id')}: {dependent} must not run with {primary}, but both are in one group: "
                    f"{names[max(names.index(dependent), names.index(primary))]} never starts"
                ),
            )


def _common_group(cib: Cib, first: str, second: str) -> list[Primitive] | None:
    """Return the members of the group that has both primitives. A primitive is its own smallest group."""
    for primitive in cib.primitives_in.get(first, [])[:1]:
        for name in (primitive.id, *(parent.get("id") for parent in primitive.parents)):
            members = cib.primitives_in[name]
            if name not in cib.clones and {first, second} <= {member.id for member in members}:
                return members
    return None
