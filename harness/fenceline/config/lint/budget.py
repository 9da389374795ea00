"""Rule for a failover budget that the configuration cannot meet."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.failover_budget import configured_waits
from fenceline.config.source.source_config import SourceConfig

#: It needs a real budget, so it is skipped if the configuration is too incomplete to calculate one.
BUDGET_RULE = "budget-cannot-be-met"


@rule(BUDGET_RULE, "the timeouts and delays that precede a takeover", SHOWN_BY_POWER_LOSS)
def check_budget(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """The configured waits before a takeover add up to more than the budget that ``adopt --budget`` sets."""
    waits = sorted(configured_waits(config), key=lambda term: -term.seconds)
    if (total_s := sum(term.seconds for term in waits)) > budget:
        yield diagnostic_at(
            *([term.location for term in waits if term.location] or [config.files[0].source.at(1)]),
            message=(
                f"the budget is {budget:g} s, but the cluster waits {total_s:g} s before it takes over: "
                + ", ".join(f"{term.label} {term.seconds:g} s" for term in waits)
            ),
        )
