"""Rule for resource sets that have no effect."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true, score_or_zero
from fenceline.config.lint.diagnostic import SHOWN_BY_MOVE, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule("resource-set-ineffective", "Pacemaker Explained, resource sets: sequential", SHOWN_BY_MOVE)
def check_ineffective_set(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A constraint has a single non-sequential resource set, so it constrains nothing.

    Such a set only relates to other sets of the same constraint. Example: ``colocation c inf: ( a b )``.
    """
    cib = config.cib
    for constraint in cib.constraints("rsc_colocation", "rsc_order"):
        sets = list(constraint.all("resource_set"))
        names = [ref.get("id") for block in sets for ref in block.all("resource_ref")]
        if len(sets) != 1 or len(names) < 2:
            continue
        is_sequential = is_true({"sequential": (sets[0].get("sequential"), "")}, "sequential", True)
        if is_sequential or constraint.get("kind").lower() == "serialize":
            continue
        if constraint.tag == "rsc_order":
            consequence = "they may start in any order"
        elif score_or_zero(constraint.get("score", "0")) > 0:
            consequence = "they may run on different nodes"
        else:
            consequence = "they may run on the same node"
        yield diagnostic_at(
            cib.at(constraint),
            message=(
                f"{constraint.get('id')}: {' and '.join(names)} are in the only set, which is not sequential (in crm "
                f"syntax: in brackets): the constraint has no effect, and {consequence}"
            ),
        )
