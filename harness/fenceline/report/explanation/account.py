"""The causal account of a violation or an incident: fault, detection, decision, action and violation, in time order.

An account only selects and words what the run recorded. Where the events show no cause, it says so.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, replace

from fenceline.diagnosis.failure import failure_of
from fenceline.diagnosis.links import (
    ACTION,
    DECISION,
    DETECTION,
    FAULT,
    LOG,
    VIOLATION,
    Link,
    links_during,
)
from fenceline.diagnosis.merged_log import fault_text
from fenceline.diagnosis.opening import opening
from fenceline.diagnosis.result_text import violation_text, violations
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord
from fenceline.judge.timeline.intervals import Span

MAX_LINKS, MAX_VIOLATIONS, MAX_LOG_LINES = 10, 3, 3


@dataclass(frozen=True, slots=True)
class Account:
    """The ``opening`` sentences (harm, cause, settings), and the ``links`` in time order with the violations last."""

    links: tuple[Link, ...] = ()
    opening: tuple[str, ...] = ()


def explain(run: RunRecord) -> Account:
    """Return the account of the first violation in ``run``, or else of its longest failover. It may be empty."""
    if (failure := failure_of(run)) is None:
        return Account()
    span, violated = failure.span, violations(run.judgement)[:MAX_VIOLATIONS]
    links = [link for record in failure.faults for link in _fault_links(record, span)]
    links += _shortened(run, links_during(run, span), failure.start_ns)
    links += [
        Link(line.t_ns, LOG, f"{line.node} logged this for the first time", f"{line.node} {line.source}: {line.line}")
        for line in failure.new_lines.ranked(span, terms=failure.service_terms)[:MAX_LOG_LINES]
        if violated
    ]
    links.sort(key=_time)
    links += [Link(result.at_ns or failure.end_ns, VIOLATION, violation_text(result)) for result in violated]
    return Account(tuple(links), opening(failure))


def _time(link: Link) -> tuple[int, int]:
    return link.t_ns, (FAULT, DETECTION, DECISION, ACTION, LOG).index(link.stage)


def _fault_links(record: FaultRecord, span: Span) -> list[Link]:
    begin = record.begin
    if begin.fault == COMMAND and "command" in begin.params:
        return [Link(begin.t_ns, FAULT, f"Run on {begin.params.get('node')}: {begin.params['command']}")]
    verb = "A manual action" if begin.is_manual else "Fenceline injected"
    links = [Link(begin.t_ns, FAULT, f"{verb}: {fault_text(begin)}")]
    if record.healed_ns is not None and record.healed_ns in span:
        links.append(Link(record.healed_ns, FAULT, f"Ended: {record.title}"))
    return links


def _shortened(run: RunRecord, links: list[Link], at_ns: int) -> list[Link]:
    """Return the first of each repeated link, and of those the ``MAX_LINKS`` weightiest and closest to ``at_ns``."""
    repeats: dict[str, list[Link]] = defaultdict(list)
    for link in sorted(links, key=_time):
        repeats[link.text].append(link)
    firsts = [
        replace(first, text=f"{first.text} ({len(others) + 1} times, last at {run.seconds(others[-1].t_ns):.1f} s)")
        if others
        else first
        for first, *others in repeats.values()
    ]
    kept = sorted(firsts, key=lambda link: (-link.weight, abs(link.t_ns - at_ns)))[:MAX_LINKS]
    return sorted(kept, key=_time)
