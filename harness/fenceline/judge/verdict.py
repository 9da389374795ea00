"""The verdict of a run, computed from its event log alone."""

from __future__ import annotations

import json
import traceback
from collections.abc import Iterable, Iterator
from dataclasses import asdict
from pathlib import Path

from fenceline.judge.alterations import ALTERATIONS, check_alterations
from fenceline.judge.check_results import Tally
from fenceline.judge.declarations import apply_declarations
from fenceline.judge.evidence import check_evidence
from fenceline.judge.exemptions.downtime import with_exempt_parts
from fenceline.judge.expectations.decision import check_steps
from fenceline.judge.figures import conditions, run_figures
from fenceline.judge.registry import INVARIANTS, Check, all_invariants
from fenceline.judge.side_clients import with_worse_endpoints
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import all_incidents
from fenceline.model.documents import regular_file
from fenceline.model.event import LOG_VERSION, Event, ScenarioBegin, events_of
from fenceline.model.load import load_run_topology
from fenceline.model.run_folder import (
    MAX_EVENT_LOG_BYTES,
    AlteredRunError,
    check_hashes,
    reporting_bad_events,
    run_file,
)
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Harm, Judgement, Verdict


def judge(events: Iterable[Event], topology: Topology) -> Judgement:
    """Check all invariants over ``events``, and return the verdict with its results, outages and figures.

    The first rule that applies gives the verdict:

    1. FAIL if a safety invariant was certainly violated. A violation such as a double mount is real even if the
    harness or a fault failed, so a broken run must never hide it.
    2. BROKEN, then INVALID. The other results prove nothing in such a run: a late service, a failed step or an
    unexplained fencing may come from a stalled host or from a fault that had no effect.
    3. FAIL if a step failed, another invariant was violated, or an expected violation did not occur.
    4. UNKNOWN if the evidence leaves any check undecided, or the run depends on one of the topology's alterations.
    5. PASS.
    """
    return judge_history(History(events, topology))


def judge_history(history: History) -> Judgement:
    """Judge ``history``, as ``judge`` describes."""
    checks = {"evidence": check_evidence, **{invariant.name: invariant.check for invariant in all_invariants()}}
    raw_results = [_isolated(name, check, history) for name, check in checks.items()]
    results = [apply_declarations(result, history) for result in raw_results]
    results += [_isolated("steps", check_steps, history)]
    if history.topology.alterations and not history.topology.attached:  # there they describe the virtual copy
        results.append(_isolated(ALTERATIONS, check_alterations, history))
    # The result must be FAIL both before and after expectations are applied. An expected violation that did not occur
    # is also FAIL, but it is no safety violation.
    pairs = zip(raw_results, results, strict=False)
    is_unsafe = any(_is_safety(result) and result.verdict is final.verdict is Verdict.FAIL for result, final in pairs)
    # The first result with the run's verdict gives the reason: lost data, then safety, then their consequences.
    # A missing violation comes last, because a failed step may have ended the scenario before it was due.
    results.sort(key=lambda result: (_is_missing_violation(result), not _is_data_loss(result), not _is_safety(result)))
    try:
        # The time in which a cluster failed to start is no failover time.
        incidents = with_worse_endpoints(history, all_incidents(history)) if history.is_ready else ()
        incidents = tuple(with_exempt_parts(history, incident) for incident in incidents)
        figures = run_figures(history)
    except Exception as error:  # noqa: BLE001 - a missing figure must not cost a proven violation
        incidents, figures = (), {}
        results.append(_crashed("figures", error))
    worst = max((Verdict.PASS, *(result.verdict for result in results)), key=Tally.SEVERITY.index)
    verdict = Verdict.FAIL if is_unsafe else worst
    return Judgement(verdict, tuple(results), incidents, figures, history.topology.not_tested, conditions(history))


def _isolated(name: str, check: Check, history: History) -> CheckResult:
    """Run one check. If it raises an exception, only its own result is lost."""
    try:
        return check(history)
    except Exception as error:  # noqa: BLE001 - a plug-in's check may raise anything
        return _crashed(name, error)


def _crashed(name: str, error: Exception) -> CheckResult:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    where = f"{Path(frame.filename).name}:{frame.lineno}"
    reason = f"the check raised {repr(error)[:200]} in {where}. Please report this, with the run folder"
    # Without the evidence check, the run may be one that proves nothing.
    return CheckResult(name, Verdict.BROKEN if name == "evidence" else Verdict.UNKNOWN, reason)


def _is_safety(result: CheckResult) -> bool:
    return result.check in INVARIANTS and INVARIANTS[result.check].safety


def _is_missing_violation(result: CheckResult) -> bool:
    return any(problem.kind == "not-violated" for problem in result.problems)


def _is_data_loss(result: CheckResult) -> bool:
    is_about_data = result.check in INVARIANTS and INVARIANTS[result.check].harm is Harm.DATA_LOSS
    return is_about_data and (result.verdict is Verdict.FAIL or result.is_expected_violation)


def judgement_to_json(judgement: Judgement) -> str:
    """Return ``judgement`` as JSON text. Equal judgements give identical text."""
    keys = "check", "verdict", "reason", "at_ns", "evidence", "is_expected_violation", "is_unobservable"
    raw = {
        "verdict": judgement.verdict,
        "reason": judgement.reason,
        "results": [
            {key: getattr(result, key) for key in keys} | {"problems": list(map(asdict, result.problems))}
            for result in judgement.results
        ],
        "exemptions": [asdict(use) | {"check": check, "seconds": use.seconds} for check, use in judgement.exemptions],
        "incidents": [asdict(incident) for incident in judgement.incidents],
        "figures": judgement.figures,
    }
    return json.dumps(raw, indent=2, sort_keys=True, ensure_ascii=False) + "\n"


def load_run(
    folder: Path | str, node_lines: list[Event] | None = None, for_replay: bool = False
) -> tuple[list[Event], Topology]:
    """Read the events and the topology of a saved run from events.jsonl and topology.yaml in ``folder``.

    An incomplete last line is skipped: the harness died while writing it. A run of an earlier format is converted,
    and so are its ``node_lines``, in place. For ``for_replay``, see ``read_run_facts``.

    Raises:
        AlteredRunError: If a file does not match its hash.
        OSError: If events.jsonl is missing, too large, or a link that leads out of the folder.
        ValueError: If any other line is not an event, or the log has another version.
        fenceline.model.load.TopologyError: If the topology is missing or invalid.
    """
    folder = Path(folder)
    check_hashes(folder)
    events = list(_read_events(folder))
    for begin in events_of(ScenarioBegin, events):
        if begin.version != LOG_VERSION:
            raise ValueError(
                f"{folder / 'events.jsonl'}: the log has version {begin.version}, and this Fenceline reads version "
                f"{LOG_VERSION}: use the Fenceline that wrote it, or run the scenario again"
            )
    count = len(events)
    events += node_lines or []
    topology = load_run_topology(folder, events, for_replay)
    if node_lines:
        node_lines[:] = events[count:]
    return events[:count], topology


def _read_events(folder: Path) -> Iterator[Event]:
    with regular_file(run_file(folder, "events.jsonl"), MAX_EVENT_LOG_BYTES).open("rb") as file:
        for number, line in enumerate(file, 1):
            if not line.strip():
                continue
            try:
                yield Event.from_json(line.removesuffix(b"\n").decode())
            except ValueError as error:  # UnicodeDecodeError and JSONDecodeError too
                if line.endswith(b"\n"):
                    raise ValueError(f"{folder / 'events.jsonl'}:{number}: {error}") from error


def judge_folder(folder: Path | str) -> Judgement:
    """Judge the saved run in ``folder``. A run that was altered is BROKEN, whatever its log shows.

    Raise the other errors of ``load_run``, and those of ``reporting_bad_events``.
    """
    try:
        events, topology = load_run(folder)
    except AlteredRunError as error:
        return Judgement(Verdict.BROKEN, (CheckResult("evidence", Verdict.BROKEN, error.reason),))
    with reporting_bad_events(folder):
        return judge(events, topology)
