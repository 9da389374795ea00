"""Outages that the scenario expects: what a service owes nobody, and from when on it owes it again."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.requests import LONG_GAP_NS
from fenceline.model.verdict import Outage


def expected_outages(history: History) -> dict[str, str]:
    """{service: why} of the outages that the scenario expects."""
    return {event.data["outage"]: str(event.data.get("why", "")) for event in history.events_of("expect")
            if "outage" in event.data}


def is_expected(history: History, service: str, ns: int) -> bool:
    """Whether the scenario expects ``service`` to be away at ``ns``: it does from the first fault on, until the cluster
    is whole again."""
    first_ns, whole_ns = history.first_fault_ns(), whole_again_ns(history)
    return (service in expected_outages(history) and (first_ns is None or ns >= first_ns)
            and (whole_ns is None or ns <= whole_ns))


def whole_again_ns(history: History) -> int | None:
    """When (ns) the cluster was found whole at the end; None where it was not, or nobody asked."""
    return next((event.t_ns for event in history.events_of("whole")
                 if not event.data.get("problems") and not event.data.get("skipped")), None)


def owed(history: History, found: Iterable[Outage]) -> list[Outage]:
    """What is left of ``found`` without what the scenario expects: of an outage that goes on in a whole cluster, the
    time since then."""
    left = []
    whole_ns = whole_again_ns(history)
    for outage in found:
        # it begins with the last answer, which is before the fault
        seen_ns = outage.start_ns + max(LONG_GAP_NS, round(outage.plus_minus * SECOND))
        if not is_expected(history, outage.service, min(seen_ns, outage.end_ns or history.end_ns)):
            left.append(outage)
        elif whole_ns is not None and (outage.end_ns or history.end_ns) > whole_ns:
            seconds = ((outage.end_ns or history.end_ns) - whole_ns) / SECOND
            left.append(replace(outage, start_ns=whole_ns, seconds=seconds))
    return left
