"""Checks of the invariants on the log so far."""

from __future__ import annotations

from fenceline.core.errors import CheckFailed, Undecided
from fenceline.model.verdict import Verdict
from fenceline.scenario.context import ScenarioContext


def assert_invariant(context: ScenarioContext, invariant: str, *, may_be_vacuous: bool = False) -> None:
    """Wait until the check of an invariant is decided, and require that it passes.

    Raises:
        Undecided: If the check is UNKNOWN, or had nothing to look at, unless it ``may_be_vacuous``.
        AssertionError: If it found a violation.
    """
    result = context.judge.decided_check(invariant)
    if result.verdict is Verdict.NOT_APPLICABLE and not may_be_vacuous:
        raise Undecided(f"{invariant}: nothing was checked ({result.reason}); remove the step, or change the scenario")
    if result.verdict is Verdict.UNKNOWN:
        raise Undecided(f"{invariant}: {result.reason}")
    if not result.found_nothing:
        raise CheckFailed(f"{invariant}: {result.reason}")
