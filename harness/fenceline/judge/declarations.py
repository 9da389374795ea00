"""Expected violations: a scenario that sets up a known defect must violate the invariant that it names.

The check "evidence" is not an invariant: it decides whether the event log is good enough to judge the run.
"""

from __future__ import annotations

from dataclasses import replace

from fenceline.judge.check_results import Tally
from fenceline.judge.evidence import check_evidence
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History, first
from fenceline.model.event import Declaration, Step
from fenceline.model.evidence import available_evidence
from fenceline.model.verdict import CheckResult, Verdict


def check(name: str, history: History) -> CheckResult:
    """Check the invariant ``name`` (or "evidence"), and apply the scenario's declarations to the result.

    Raises:
        KeyError: If there is no such invariant.
    """
    run_check = check_evidence if name == "evidence" else INVARIANTS[name].check
    return apply_declarations(run_check(history), history)


def apply_declarations(result: CheckResult, history: History) -> CheckResult:
    """Return ``result`` adjusted by the scenario's declarations.

    An expected violation that occurred gives PASS. If a required violation did not occur, the result is FAIL, or
    UNKNOWN if a step that could neither pass nor fail ended the scenario early. A violation that was merely allowed
    need not occur. An UNKNOWN result stays UNKNOWN. The result of a check that cannot be observed is N/A.
    """
    result = observable_result(result, history)
    named = (declaration for declaration in history.of(Declaration) if declaration.invariant)
    declarations = [declaration for declaration in named if declaration.invariant == result.check]
    if declarations and result.verdict is Verdict.FAIL:
        reason = f"violated as expected: {result.reason}"
        return replace(result, verdict=Verdict.PASS, reason=reason, is_expected_violation=True)
    if not result.found_nothing or not any(declaration.always for declaration in declarations):
        return result
    tally = Tally(result.check)
    tally.use(result.exemptions)
    if step := first(step for step in history.of(Step) if step.status == "undecided"):
        reason = f"a violation was expected, and had not occurred when a step was left undecided: {result.reason}"
        tally.add(Verdict.UNKNOWN, step.t_ns, reason, step)
    elif result.is_unobservable:
        tally.add(Verdict.UNKNOWN, declarations[0].t_ns, f"a violation was expected, but it is {result.reason}")
    else:
        tally.fail(
            declarations[0].t_ns,
            f"a violation was expected and did not occur: {result.reason}",
            declarations[0],
            kind="not-violated",
        )
    return tally.result("")


def observable_result(result: CheckResult, history: History) -> CheckResult:
    """Return ``result``, or N/A if the run lacks evidence that its invariant needs. A violation always counts."""
    if result.check not in INVARIANTS or result.verdict is Verdict.FAIL:
        return result
    invariant = INVARIANTS[result.check]
    missing = [
        evidence.value for evidence in invariant.evidence if evidence not in available_evidence(history.topology)
    ]
    if not missing or (result.verdict is Verdict.NOT_APPLICABLE and not invariant.applies_widely):
        return result
    reason = f"not observable: {'; '.join(missing)}"
    return CheckResult(result.check, Verdict.NOT_APPLICABLE, reason, is_unobservable=True)
