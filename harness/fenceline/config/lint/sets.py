"""Resource sets that say nothing."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import is_true, score_or_zero


@cib_rule("set-binds-nobody", "Pacemaker Explained, resource sets: sequential", SHOWN_BY_MOVE)
def binds_nobody(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A set without an order is bound to the sets beside it, and there is none: ``colocation c inf: ( a b )``."""
    cib = config.cib
    for one in cib.constraints("rsc_colocation", "rsc_order"):
        sets = list(one.all("resource_set"))
        names = [ref.get("id") for block in sets for ref in block.all("resource_ref")]
        if len(sets) != 1 or len(names) < 2 or one.get("kind").lower() == "serialize" or is_true(
                {"it": (sets[0].get("sequential"), "")}, "it", True):
            continue
        what = ("each may start before the others" if one.tag == "rsc_order" else "they may be on different nodes"
                if score_or_zero(one.get("score", "0")) > 0 else "they may be on one node")
        yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: {' and '.join(names)} are in a set that is not sequential (crm: "
                                   f"in brackets), and there is no other: that binds none of them, and {what}")
