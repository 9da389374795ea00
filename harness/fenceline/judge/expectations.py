"""What a scenario expects of the promises: one that it plants a mistake for is to break."""

from __future__ import annotations

from dataclasses import replace

from fenceline.judge.evidence import check_evidence
from fenceline.judge.check_results import Tally, event_to_dict
from fenceline.judge.timeline.history import History
from fenceline.judge.registry import INVARIANTS, all_invariants
from fenceline.model.verdict import VIOLATED_AS_EXPECTED, CheckResult, Verdict


def check(name: str, history: History) -> CheckResult:
    """What the promise ``name``, or the evidence, came to, expected breaks taken into account.

    Raises:
        KeyError: there is no such promise.
    """
    judged = check_evidence if name == "evidence" else INVARIANTS[name].check
    return expected(judged(history), history)


def expected(finding: CheckResult, history: History) -> CheckResult:
    """``finding`` as the scenario's ``expect`` events turn it: an expected break that came is PASS, one that did
    not come is FAIL, unless it only may. What is undecided stays so, also where a step was left open and so ended the
    scenario before the break could come; and evidence can't be expected to be missing."""
    if finding.check == "evidence":
        return _with_expectations(finding, history)
    wanted = [event for event in history.events_of("expect") if event.data.get("break") == finding.check]
    if not wanted:
        return finding
    if finding.verdict is Verdict.FAIL:
        return replace(finding, verdict=Verdict.PASS, reason=f"{VIOLATED_AS_EXPECTED}: {finding.reason}")
    if finding.verdict is Verdict.PASS and any(event.data.get("always", True) for event in wanted):
        for step in history.events_of("step"):
            if step.data.get("status") == "undecided":
                return replace(finding, verdict=Verdict.UNKNOWN, at_ns=step.t_ns, evidence=(event_to_dict(step),),
                               reason=f"expected to break, and had not when a step was left open: {finding.reason}")
        return replace(finding, verdict=Verdict.FAIL, at_ns=wanted[0].t_ns, evidence=(event_to_dict(wanted[0]),),
                       reason=f"expected to break and did not: {finding.reason}")
    return finding


def _with_expectations(finding: CheckResult, history: History) -> CheckResult:
    """A scenario that expects something which does not exist would never be disappointed: INVALID."""
    tally = Tally("evidence")
    for event in history.events_of("expect"):
        if "break" in event.data and event.data["break"] not in INVARIANTS:
            tally.add(Verdict.INVALID, event.t_ns, f"the scenario expects a break of {event.data['break']!r}; there "
                      f"are {', '.join(one.name for one in all_invariants())}", event)
        if "outage" in event.data and event.data["outage"] not in history.topology.services:
            tally.add(Verdict.INVALID, event.t_ns, f"the scenario expects an outage of {event.data['outage']!r}; "
                      f"there are {', '.join(history.topology.services)}", event)
    wrong = tally.result("")
    if wrong.verdict is Verdict.PASS or finding.verdict in (Verdict.INVALID, Verdict.BROKEN):
        return finding
    return wrong
