"""The formats of a campaign's files. 1 is that of Fenceline 1.0, and 2 that of 2.0. Neither states its format.

In campaign.sqlite, each schedule and each outcome has its own format, so a resumed campaign keeps its earlier rows.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol, runtime_checkable

from fenceline.model.documents import parse_json
from fenceline.model.stored_data import FORMAT_KEY, Document, StoredFormat

_NO_CAUSE = "Fenceline 1.0 recorded no cause. Run `fenceline chaos triage` on the run's folder to find it."


def _finding(violations: Sequence[Mapping[str, Any]]) -> Document:
    """Return the violations of one incident of 1.0 as a symptom without a cause, which no baseline accepts."""
    kinds = dict.fromkeys((each["invariant"], each["kind"]) for each in violations)
    return {
        "violations": [{"invariant": invariant, "kind": kind} for invariant, kind in kinds],
        "is_symptom": True,
        "faults": sorted({suspect for each in violations for suspect in each["suspects"]}),
        "explanation": [*dict.fromkeys(map(_sentence, violations)), _NO_CAUSE],
    }


def _sentence(violation: Mapping[str, Any]) -> str:
    details = (
        violation["kind"],
        violation["service"] and f"service {violation['service']}",
        " and ".join(violation["nodes"]),
        "after a safety violation" if violation["after_safety_violation"] else "",
        f"suspects: {' + '.join(violation['suspects']) or 'no fault'}",
    )
    return f"{violation['invariant']}: {', '.join(filter(None, details))}."


def _outcome_from_1(outcome: Document) -> Document:
    incidents: dict[int, list[Document]] = {}
    for violation in outcome.pop("violations"):
        incidents.setdefault(violation["incident"], []).append(violation)
    return outcome | {"findings": list(map(_finding, incidents.values()))}


OUTCOMES = StoredFormat("outcome", (_outcome_from_1,), lambda outcome: 1 if "violations" in outcome else 2)


def findings_document(content: Any) -> Document:
    """Return the ``content`` of findings.json as a mapping. Up to format 2, it was a bare list."""
    return content if isinstance(content, dict) else {"findings": content}


def _findings_version(document: Mapping[str, Any]) -> int:
    findings = document.get("findings")
    is_first = isinstance(findings, list) and any(isinstance(each, dict) and "cause" not in each for each in findings)
    return 1 if is_first else 2


def _findings_from_1(document: Document) -> Document:
    return {
        "findings": [_finding(each["violations"]) | {"topology": each["topology"]} for each in document["findings"]]
    }


FINDING_LISTS = StoredFormat("list of findings", (_findings_from_1,), _findings_version)


def with_version_of_outcome(schedule: Document, outcome: str | None) -> Document:
    """Return an episode's ``schedule`` with the format of the release that wrote its ``outcome``, if it has none."""
    if FORMAT_KEY in schedule or not outcome:
        return schedule
    fields = parse_json(outcome)
    if FORMAT_KEY in fields:  # a later release has resumed the episode
        return schedule
    return {FORMAT_KEY: OUTCOMES.version_without_key(fields), **schedule}


@runtime_checkable
class _SweepPlan(Protocol):
    def key_with(self, base: str) -> str: ...


def _facts_from_2(facts: Document, plan: object, first_schedule: Callable[[], tuple[str, str]]) -> Document:
    """The key of a sweep's plan covers the text of its first schedule, which now has another format."""
    if isinstance(plan, _SweepPlan):
        then, now = first_schedule()
        if facts["plan"] == plan.key_with(then):
            facts["plan"] = plan.key_with(now)
    return facts


#: The table ``fact``, whose format is the file's ``user_version``. 1 and 2 are the same, and 0 stands for them.
CAMPAIGNS = StoredFormat("campaign", (lambda facts, *context: facts, _facts_from_2), lambda facts: 2)
