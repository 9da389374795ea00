"""Exemptions that the scenario or the user declares."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.requests import LONG_GAP_NS
from fenceline.model.event import Declaration, Recovery
from fenceline.model.verdict import ExemptionUse, Outage

EXPECTED_OUTAGE = Exemption(
    "expected outage",
    "The service may be down or interrupted from the first fault until the final recovery, after the last step.",
    "The scenario declares that it expects an outage of this service.",
)
MANUAL_CHANGES = Exemption(
    "manual changes",
    "Invariants about the cluster's decisions, such as placement and takeover, are not checked while a person changes "
    "a cluster of `fenceline cluster up`, or a step runs a command. Safety invariants still are.",
    "The log marks the period as one of manual changes.",
)


def manual_changes(history: History) -> list[ExemptionUse]:
    """Return the periods of manual changes, including the cluster's reaction time."""
    causes = (cause for cause in causes_of(history).faults if cause.record.begin.is_manual)
    return [use for cause in causes for use in MANUAL_CHANGES.over(history, cause.span)]


def recovered_ns(history: History) -> int:
    """Return when the final recovery check succeeded, or FOREVER."""
    return first_ns(check for check in history.of(Recovery) if not (check.problems or check.skipped))


def expected_outage(history: History, service: str, span: Span, slack_ns: int = 0) -> list[ExemptionUse]:
    """Return the expected part of an outage or interruption, which may have begun ``slack_ns`` after ``span`` does."""
    reasons = [declaration.why for declaration in history.of(Declaration) if declaration.outage == service]
    has_faults = history.first_fault_ns < FOREVER
    expected = Span(history.first_fault_ns if has_faults else history.start_ns, recovered_ns(history))
    if not reasons or min(span.start_ns + slack_ns, span.end_ns) not in expected:
        return []
    return EXPECTED_OUTAGE.over(history, span & Span(end_ns=expected.end_ns), reasons[-1], service=service)


def split_expected(history: History, outages: Iterable[Outage]) -> tuple[list[Outage], list[ExemptionUse]]:
    """Return the outages that are not expected, and the uses for the rest. An outage may outlast the expectation."""
    unexpected, all_uses = [], []
    for outage in outages:
        # An outage starts at the last good reply, which precedes the fault.
        span = history.span_of(outage)
        uses = expected_outage(history, outage.service, span, max(LONG_GAP_NS, to_ns(outage.plus_minus)))
        rest = Span(uses[0].end_ns, span.end_ns) if uses else span
        if not uses or rest.length_ns:
            unexpected.append(replace(outage, start_ns=rest.start_ns, seconds=rest.seconds * outage.failed_share))
        all_uses += uses
    return unexpected, all_uses
