"""Outages that the scenario expects. The service is exempt from the first fault until the cluster has recovered."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.requests import LONG_GAP_NS
from fenceline.model.verdict import Outage


def expected_outages(history: History) -> dict[str, str]:
    """Return the services whose outage the scenario expects, each with the stated reason."""
    return {
        event.data["outage"]: str(event.data.get("why", ""))
        for event in history.events_of("expect")
        if "outage" in event.data
    }


def is_expected(history: History, service: str, ns: int) -> bool:
    """Return whether the scenario expects ``service`` to be down at ``ns``."""
    first_ns, recovery_ns = history.first_fault_ns(), recovered_ns(history)
    return (
        service in expected_outages(history)
        and (first_ns is None or ns >= first_ns)
        and (recovery_ns is None or ns <= recovery_ns)
    )


def recovered_ns(history: History) -> int | None:
    """Return when the final recovery check (the event ``whole``) succeeded, or None if it failed or never ran."""
    return next(
        (
            event.t_ns
            for event in history.events_of("whole")
            if not event.data.get("problems") and not event.data.get("skipped")
        ),
        None,
    )


def unexpected_outages(history: History, outages: Iterable[Outage]) -> list[Outage]:
    """Return ``outages`` without the expected ones. Of an outage that outlasts the recovery, keep the part after it."""
    unexpected = []
    recovery_ns = recovered_ns(history)
    for outage in outages:
        # An outage starts at the last good reply, which precedes the fault.
        seen_ns = outage.start_ns + max(LONG_GAP_NS, round(outage.plus_minus * SECOND))
        if not is_expected(history, outage.service, min(seen_ns, outage.end_ns or history.end_ns)):
            unexpected.append(outage)
        elif recovery_ns is not None and (outage.end_ns or history.end_ns) > recovery_ns:
            seconds = ((outage.end_ns or history.end_ns) - recovery_ns) / SECOND
            unexpected.append(replace(outage, start_ns=recovery_ns, seconds=seconds))
    return unexpected
