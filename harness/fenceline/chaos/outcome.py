"""The result of an episode (one run of a chaos schedule), in the form that workers send to their campaign."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Annotated

from pydantic import Field, TypeAdapter, ValidationError

from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.migrations.campaigns import OUTCOMES
from fenceline.core.terminal import one_line, printable
from fenceline.model.documents import parse_json
from fenceline.model.strict import SingleLine
from fenceline.model.verdict import Verdict
from fenceline.report.availability import Availability
from fenceline.report.stats import Duration

#: Limits for the outcome of an untrusted worker.
_MAX_JSON_BYTES = 2**20
_MAX_SECONDS = 1e9
_MAX_FAILOVERS = 10_000
_MAX_FINDINGS = 1000
_Seconds = Annotated[float, Field(ge=-_MAX_SECONDS, le=_MAX_SECONDS)]


@dataclass(frozen=True)
class Reaction:
    """A fencing, a move or a restart: its ``text``, and the number of the last ``action`` that began before it."""

    action: Annotated[int, Field(ge=0)]
    text: SingleLine


@dataclass(frozen=True)
class Failover:
    """A downtime of ``seconds``, which may be too low by ``error_s``, and (name, seconds) for each of its phases.

    If it ``needed_healing``, the service was still down when the faults were healed, so it did not fail over at all.
    """

    seconds: _Seconds
    error_s: _Seconds = 0.0
    phases: tuple[tuple[SingleLine, _Seconds], ...] = ()
    needed_healing: bool = False


@dataclass(frozen=True)
class Outcome:
    """The result of an episode. The field names are the keys of outcome.json.

    Attributes:
        violated: The names of the violated invariants.
        folder: The run folder.
        confirmed: The number of faults that took effect.
        hits: (state, fault, role of the target, other active faults joined by "+") for each injection and role. The
            state is a ``fenceline.chaos.states.State``.
        trace: The sequence of states that the cluster went through.
        failovers: The downtime of each incident.
        last_failover: The longest incident that was not over when the last action began, if any.
        reaction: The first thing that the cluster did to a node or a service, if any.
        starved_s: The longest time for which a member waited for a CPU of the host.
        redundancy: The time until redundancy was restored, if it was lost.
        seconds: The episode's duration, including the cluster's start.
        findings: The incidents in which invariants were violated.
        harness_error: Why the harness or its host failed, in an episode that is FAIL all the same.
        full_folder: The episode's folder on the worker's host, if a write to it found no space.
        counted_s: The part of each of ``failovers`` that counts against the budget. Earlier releases recorded none.
        availability: For how long availability was not judged, if that is known.
        settled_s: The time from the last action until the cluster had settled, and the healing began.
    """

    verdict: Verdict
    reason: str
    violated: tuple[str, ...] = ()
    folder: str = ""
    confirmed: int = 0
    hits: tuple[tuple[str, str, str, str], ...] = ()
    trace: tuple[str, ...] = ()
    failovers: tuple[Duration, ...] = ()
    redundancy: Duration | None = None
    seconds: float = 0.0
    findings: tuple[Finding, ...] = ()
    harness_error: str = ""
    full_folder: str = ""
    last_failover: Failover | None = None
    reaction: Reaction | None = None
    starved_s: _Seconds = 0.0
    counted_s: tuple[_Seconds, ...] = ()
    availability: Availability | None = None
    settled_s: Annotated[_Seconds, Field(ge=0)] = 0.0

    @property
    def result_text(self) -> str:
        """The ``reason``, and for how long availability was not judged."""
        return f"{self.reason}; {self.availability}" if self.availability else self.reason

    @property
    def all_findings(self) -> tuple[Finding, ...]:
        """The ``findings``, and one without a cause for the violated invariants that they leave out.

        A failed episode has at least one. A baseline never accepts a finding without a cause.
        """
        names = self.violated or (("unknown invariant",) if self.failed else ())
        others = tuple(Violation(name) for name in names if not any(each.violates(name) for each in self.findings))
        return (*self.findings, Finding(others, explanation=(one_line(self.reason),))) if others else self.findings

    @property
    def is_broken(self) -> bool:
        """Whether the harness or its host failed, whatever the verdict."""
        return self.verdict is Verdict.BROKEN or bool(self.harness_error)

    @property
    def failed(self) -> bool:
        """Whether an invariant was violated."""
        return self.verdict is Verdict.FAIL


class InterruptedAfterVerdict(KeyboardInterrupt):
    """Ctrl-C came when an episode had its ``outcome`` already. The caller records the outcome, then stops."""

    def __init__(self, outcome: Outcome) -> None:
        super().__init__()
        self.outcome = outcome


def outcome_to_json(outcome: Outcome) -> str:
    """Return ``outcome`` as one line of JSON."""
    return json.dumps(OUTCOMES.stamped(asdict(outcome)))


def outcome_from_json(text: str) -> Outcome:
    """Parse the result of ``outcome_to_json``.

    Raises:
        ValueError: If ``text`` is not an outcome.
    """
    if not isinstance(fields := parse_json(text), dict):
        raise ValueError("not an outcome: expected a mapping")
    try:
        return _OUTCOME.validate_json(json.dumps(OUTCOMES.upgraded(fields, "an episode")), strict=True)
    except ValidationError as error:
        raise ValueError(f"not an outcome: {error.errors()[0]['msg']}") from error


def checked_outcome(text: str, episode_folder: Path) -> Outcome:
    """Return the outcome that a worker reported as ``text``. A malformed one is BROKEN.

    Args:
        text: JSON from ``outcome_to_json``, untrusted.
        episode_folder: The episode's folder on this host. The outcome's run folder is taken to be inside it.
    """
    malformed = Outcome(Verdict.BROKEN, "the worker's outcome is malformed", folder=str(episode_folder))
    if len(text) > _MAX_JSON_BYTES:
        return malformed
    try:
        outcome = outcome_from_json(text)
    except ValueError:
        return malformed
    times_s = (outcome.seconds, *(time.seconds for time in (outcome.redundancy, *outcome.failovers) if time))
    names = (*outcome.violated, *outcome.trace, *(name for injection in outcome.hits for name in injection))
    if not all(abs(time_s) <= _MAX_SECONDS for time_s in times_s) or not all(map(str.isprintable, names)):
        return malformed
    availability = outcome.availability
    if availability and not 0 <= availability.unjudged_s <= availability.seconds <= _MAX_SECONDS:
        return malformed
    described = {violation.invariant for finding in outcome.findings for violation in finding.violations}
    if outcome.failed != bool(outcome.violated) or not described <= set(outcome.violated):
        return malformed
    if max(len(outcome.failovers), len(outcome.counted_s)) > _MAX_FAILOVERS or len(outcome.findings) > _MAX_FINDINGS:
        return malformed
    run_folders = (
        path for path in episode_folder.glob("*") if path.name == Path(outcome.folder).name and path.is_dir()
    )
    return replace(
        outcome,
        reason=printable(outcome.reason),
        harness_error=printable(outcome.harness_error),
        folder=outcome.folder and str(next(run_folders, episode_folder)),
    )


_OUTCOME = TypeAdapter(Outcome)
