"""Expected violations: a scenario that sets up a known defect must violate the invariant that it names.

An ``expect`` event names that invariant under the key ``break``, or a service that may be down under ``outage``.
The check "evidence" is not an invariant: it decides whether the event log is good enough to judge the run.
"""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.aliases import current_invariant
from fenceline.judge.check_results import Tally, event_to_dict
from fenceline.judge.evidence import check_evidence
from fenceline.judge.registry import INVARIANTS, all_invariants
from fenceline.judge.timeline.history import History
from fenceline.model.verdict import VIOLATED_AS_EXPECTED, CheckResult, Verdict


def check(name: str, history: History) -> CheckResult:
    """Check the invariant ``name`` (or "evidence"), and apply the scenario's expectations to the result.

    Raises:
        KeyError: If there is no such invariant.
    """
    run_check = check_evidence if name == "evidence" else INVARIANTS[current_invariant(name)].check
    return apply_expectations(run_check(history), history)


def apply_expectations(result: CheckResult, history: History) -> CheckResult:
    """Return ``result`` adjusted by the scenario's ``expect`` events.

    An expected violation that occurred gives PASS. If a required violation did not occur, the result is FAIL, or
    UNKNOWN if a step that could neither pass nor fail ("undecided") ended the scenario early. A violation that was
    merely allowed (``always`` is false) need not occur. An UNKNOWN result stays UNKNOWN, and the evidence check cannot
    be expected to fail.
    """
    if result.check == "evidence":
        return _validate_expectations(result, history)
    expectations = [
        event for event in history.events_of("expect") if current_invariant(event.data.get("break")) == result.check
    ]
    if not expectations:
        return result
    if result.verdict is Verdict.FAIL:
        return replace(result, verdict=Verdict.PASS, reason=f"{VIOLATED_AS_EXPECTED}: {result.reason}")
    if result.verdict is Verdict.PASS and any(event.data.get("always", True) for event in expectations):
        for step in history.events_of("step"):
            if step.data.get("status") == "undecided":
                return replace(
                    result,
                    verdict=Verdict.UNKNOWN,
                    at_ns=step.t_ns,
                    evidence=(event_to_dict(step),),
                    reason=(
                        "a violation was expected, and had not occurred when a step was left undecided: "
                        f"{result.reason}"
                    ),
                )
        return replace(
            result,
            verdict=Verdict.FAIL,
            at_ns=expectations[0].t_ns,
            evidence=(event_to_dict(expectations[0]),),
            reason=f"a violation was expected and did not occur: {result.reason}",
        )
    return result


def _validate_expectations(result: CheckResult, history: History) -> CheckResult:
    """Make the evidence check INVALID if an expectation names an unknown invariant or service."""
    tally = Tally("evidence")
    for event in history.events_of("expect"):
        if "break" in event.data and current_invariant(event.data["break"]) not in INVARIANTS:
            tally.add(
                Verdict.INVALID,
                event.t_ns,
                f"the scenario expects a violation of {event.data['break']!r}; the invariants are "
                f"{', '.join(invariant.name for invariant in all_invariants())}",
                event,
            )
        if "outage" in event.data and event.data["outage"] not in history.topology.services:
            tally.add(
                Verdict.INVALID,
                event.t_ns,
                f"the scenario expects an outage of {event.data['outage']!r}; the services are "
                f"{', '.join(history.topology.services)}",
                event,
            )
    validation = tally.result("")
    if validation.verdict is Verdict.PASS or result.verdict in (Verdict.INVALID, Verdict.BROKEN):
        return result
    return validation
