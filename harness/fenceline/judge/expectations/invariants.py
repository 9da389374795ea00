"""Predicates about the invariants. They ignore whether the scenario has declared a violation."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.declarations import observable_result
from fenceline.judge.expectations.predicates import Mode, Observation, Watch, predicate
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Declaration, Expectation, FaultBegin, FaultHealed
from fenceline.model.verdict import CheckResult, Verdict

#: The event that decides an open check, such as the old owner's release of an address, comes within this time.
_DECIDED_NS = 2 * SECOND
_SPLIT_BRAIN_INVARIANTS = (
    *("single mount", "single writer", "single VIP owner", "single primary"),
    *("one instance", "no split brain"),
)


@once_per_run
def until(history: History, end_ns: int) -> History:
    """Return the log up to ``end_ns``, without the scenario's declarations."""
    events = (*history.events, *history.decisions)
    kept = (event for event in events if event.t_ns <= end_ns and not isinstance(event, Declaration))
    return History(kept, history.topology, history.disabled_exemptions)


def _result(history: History, window: Expectation, invariant: str) -> CheckResult:
    past = until(history, window.t_ns)
    return observable_result(INVARIANTS[invariant].check(past), past)


@predicate("invariant holds", Mode.ALWAYS)
def holds(history: History, window: Expectation, invariant: str, may_be_vacuous: bool = False) -> Observation:
    """The invariant has held since the log began, and it had something to check."""
    result, what = _result(history, window, invariant), invariant
    if result.verdict is Verdict.NOT_APPLICABLE and not (may_be_vacuous or INVARIANTS[invariant].may_be_vacuous):
        doubt = f"nothing was checked ({result.reason}); remove the step, or change the scenario"
        return Observation(what, doubt=doubt)
    if result.verdict is Verdict.UNKNOWN:
        return Observation(what, doubt=result.reason, watch_ns=window.begun_ns + _DECIDED_NS)
    if result.found_nothing:
        return Observation(f"{invariant} held")
    return Observation(what, result.at_ns or window.t_ns, f"{invariant}: {result.reason}")


@predicate("no split brain", Mode.ALWAYS, Watch.REST)
def no_split_brain(history: History, window: Expectation) -> Observation:
    """Every invariant holds that two owners of one resource would violate. At least one of them must apply."""
    seen = [holds(history, window, name, may_be_vacuous=True) for name in _SPLIT_BRAIN_INVARIANTS]
    for problem in [each for each in seen if each.at_ns is not None] + [each for each in seen if each.doubt]:
        return problem
    fine = Observation("no split brain")
    for name, service in history.topology.services.items():
        if service.guarantees and not service.guarantees.single_primary:
            doubt = f"{name} has single_primary: false, so two primaries would go unnoticed"
            return replace(fine, doubt=f"{doubt}; set it to true, or remove the step")
    if all(_result(history, window, name).verdict is Verdict.NOT_APPLICABLE for name in _SPLIT_BRAIN_INVARIANTS):
        return replace(fine, doubt="nothing was checked: the cluster has no resource that only one node may hold")
    return fine


@predicate("invariant violated", Mode.EVENTUALLY)
def violated(history: History, window: Expectation, invariant: str) -> Observation:
    """The invariant is violated. A violation under faults that were healed before others came does not count."""
    result, what = _result(history, window, invariant), f"a violation of the invariant {invariant!r}"
    if result.verdict is Verdict.UNKNOWN:
        return Observation(what, doubt=f"the check is undecided: {result.reason}")
    if result.verdict is not Verdict.FAIL or result.at_ns is None:
        return Observation(what)
    healed_ns = first_ns(history.of(FaultHealed, during=Span(result.at_ns)))
    later = history.of(FaultBegin, during=Span(healed_ns, window.t_ns))
    # An incident may begin long before it exceeds a limit.
    is_old = result.at_ns < window.since_ns and any(not fault.is_manual for fault in later)
    if is_old and _result(history, replace(window, t_ns=window.since_ns), invariant).verdict is Verdict.FAIL:
        return Observation(what, doubt="it was violated under earlier faults, and only the first violation is known")
    return Observation(what, result.at_ns)
