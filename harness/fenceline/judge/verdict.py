"""The verdict of a run, computed from its event log alone."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.evidence import check_evidence
from fenceline.judge.expectations import apply_expectations
from fenceline.judge.invariants.durability import lost_records
from fenceline.judge.registry import INVARIANTS, all_invariants
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History, build_history
from fenceline.judge.timeline.outages import certain_outages, outages, routed_outages
from fenceline.judge.timeline.redundancy import redundancy
from fenceline.judge.timeline.requests import requests_of
from fenceline.model.event import Event
from fenceline.model.load import load_run_topology
from fenceline.model.run_folder import MAX_EVENT_LOG_BYTES, read_run_file, reporting_bad_events
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement, Outage, Verdict


def judge(events: Iterable[Event], topology: Topology) -> Judgement:
    """Check all invariants over ``events``, and return the verdict with its results, outages and figures.

    The first rule that applies gives the verdict:

    1. FAIL if a safety invariant was certainly violated. A violation such as a double mount is real even if the
    harness or a fault failed, so a broken run must never hide it.
    2. BROKEN, then INVALID. The other results prove nothing in such a run: a late service, a failed step or an
    unexplained fencing may come from a stalled host or from a fault that had no effect.
    3. FAIL if a step failed, another invariant was violated, or an expected violation did not occur.
    4. UNKNOWN if the evidence leaves any check undecided.
    5. PASS.
    """
    history = build_history(events, topology)
    all_outages = outages(history)
    raw_results = [check_evidence(history), *(invariant.check(history) for invariant in all_invariants())]
    results = [apply_expectations(result, history) for result in raw_results] + [_check_steps(history)]
    # The result must be FAIL both before and after expectations are applied. An expected violation that did not occur
    # is also FAIL, but it is no safety violation.
    violated = any(
        _is_safety(result) and result.verdict is final.verdict is Verdict.FAIL
        for result, final in zip(raw_results, results, strict=False)
    )
    verdict = Verdict.FAIL if violated else _worst_verdict(results)
    # The first result with the run's verdict gives the reason, so put safety violations before their consequences.
    results.sort(key=lambda result: not _is_safety(result))
    reported_outages = certain_outages(all_outages)
    return Judgement(verdict, tuple(results), reported_outages, _figures(history, reported_outages))


def _is_safety(result: CheckResult) -> bool:
    return result.check in INVARIANTS and INVARIANTS[result.check].safety


def _worst_verdict(results: Iterable[CheckResult]) -> Verdict:
    seen = {result.verdict for result in results}
    order = (Verdict.BROKEN, Verdict.INVALID, Verdict.FAIL, Verdict.UNKNOWN)
    return next((verdict for verdict in order if verdict in seen), Verdict.PASS)


def _check_steps(history: History) -> CheckResult:
    """Check the scenario's own steps. A failed step counts like a violated invariant."""
    tally = Tally("steps")
    passed = 0
    for event in history.events_of("step"):
        if event.data.get("status") == "failed":
            tally.add(
                Verdict.FAIL,
                event.t_ns,
                f'"{event.data.get("text")}" failed at {history.at(event.t_ns)}: '
                f"{event.data.get('error') or 'no error given'}",
                event,
            )
        if event.data.get("status") == "undecided":
            tally.add(Verdict.UNKNOWN, event.t_ns, f'"{event.data.get("text")}": {event.data.get("error")}', event)
        passed += event.data.get("status") == "passed"
    return tally.result(f"{passed} steps passed")


def _figures(history: History, reported_outages: tuple[Outage, ...]) -> dict[str, Any]:
    ready_ns = history.ready_ns() or history.start_ns  # failures while the cluster formed do not count
    requests = [
        request
        for name in history.topology.services
        for request in requests_of(history, name)
        if request.sent_ns >= ready_ns
    ]
    # Every run ends by healing its remaining faults. An outage during that is not a failover time.
    longest = max(
        (outage for outage in reported_outages if not outage.healing), key=lambda outage: outage.seconds, default=None
    )
    return {
        "seconds": (history.end_ns - history.start_ns) / SECOND,
        "events": len(history.events),
        "requests": len(requests),
        "requests_failed": sum(not request.ok for request in requests),
        "requests_slow": sum(request.slow for request in requests),
        "outages": sum(not outage.healing for outage in reported_outages),
        "longest_outage_s": longest.seconds if longest else 0.0,
        "longest_outage_plus_minus_s": longest.plus_minus if longest else 0.0,
        "total_outage_s": round(sum((outage.seconds for outage in reported_outages if not outage.healing), 0.0), 9),
        "healing_outage_s": max((outage.seconds for outage in reported_outages if outage.healing), default=0.0),
        # the time that the harness waited for the cluster to settle, before that healing
        "settled_s": _reported_seconds(
            event for event in history.events_of("settled") if event.data.get("after") != "healing"
        ),
        "whole_again_s": _reported_seconds(history.events_of("whole")),  # the time to recover after the healing
        "redundancy": redundancy(history),
        "routed_outages": [
            {
                "service": outage.service,
                "start_s": (outage.start_ns - history.start_ns) / SECOND,
                "seconds": outage.seconds,
                "plus_minus": outage.plus_minus,
                "is_over": outage.end_ns is not None,
            }
            for outage in routed_outages(history)
        ],
        "fenced": [
            {"node": event.node, "at_s": (event.t_ns - history.start_ns) / SECOND} for event in history.fencing_events()
        ],
        "acknowledged_lost": {
            name: len(lost_records(history, name))
            for name in sorted({str(event.data.get("service")) for event in history.events_of("append")})
        },
        "faults": [_fault_figures(history, record) for record in fault_records(history)],
    }


def _reported_seconds(events: Iterable[Event]) -> float | None:
    """Return the ``seconds`` of the last event, or None if it has none or lists problems."""
    last = list(events)[-1:]
    return last[0].data.get("seconds") if last and not last[0].data.get("problems") else None


def _fault_figures(history: History, record: FaultRecord) -> dict[str, Any]:
    def seconds(ns: int | None) -> float | None:
        return None if ns is None else (ns - history.start_ns) / SECOND

    return {
        "id": record.id,
        "fault": record.name,
        "targets": list(record.targets),
        "begin_s": seconds(record.begin.t_ns),
        "confirmed_s": seconds(record.confirmed_ns),
        "healed_s": seconds(record.healed_ns),
    }


def judgement_to_json(judgement: Judgement) -> str:
    """Return ``judgement`` as JSON text. Equal judgements give identical text."""
    raw = {
        "verdict": judgement.verdict,
        "reason": judgement.reason,
        "findings": [asdict(result) for result in judgement.results],
        "outages": [asdict(outage) for outage in judgement.outages],
        "figures": judgement.figures,
    }
    return json.dumps(raw, indent=2, sort_keys=True, ensure_ascii=False) + "\n"


def load_run(folder: Path | str) -> tuple[list[Event], Topology]:
    """Read the events and the topology of a saved run from events.jsonl and topology.yaml in ``folder``.

    An incomplete last line is skipped: the harness died while writing it.

    Raises:
        OSError: If events.jsonl is missing, too large, or a link that leads out of the folder.
        ValueError: If any other line is not an event, or a fault has no recorded impact.
        fenceline.model.load.TopologyError: If the topology is missing or invalid.
    """
    folder = Path(folder)
    topology = load_run_topology(folder)
    text = read_run_file(folder, "events.jsonl", MAX_EVENT_LOG_BYTES)
    lines = text.split(b"\n")
    events = []
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        try:
            events.append(Event.from_json(line.decode()))
        except ValueError as error:  # UnicodeDecodeError and JSONDecodeError too
            if number == len(lines):
                break
            raise ValueError(f"{folder / 'events.jsonl'}:{number}: {error}") from error
    if _lacks_impact(events):
        raise ValueError(
            f"{folder / 'events.jsonl'}: this log does not record the impact of its faults, so it can't be "
            "judged. It is from an older version of Fenceline: run the scenario again"
        )
    return events, topology


def _lacks_impact(events: list[Event]) -> bool:
    """Return whether a fault was injected whose ``fault.begin`` event lacks its impact (the key ``cost``)."""
    injected = {str(event.data.get("id")) for event in events if event.kind == "fault.injected"}
    return any(
        event.kind == "fault.begin" and "cost" not in event.data and str(event.data.get("id")) in injected
        for event in events
    )


def judge_folder(folder: Path | str) -> Judgement:
    """Judge the saved run in ``folder``. Raise the errors of ``load_run`` and ``reporting_bad_events``."""
    events, topology = load_run(folder)
    with reporting_bad_events(folder):
        return judge(events, topology)
