"""The result of an episode (one run of a chaos schedule), in the form that workers send to their campaign."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from fenceline.core.aliases import current_invariant
from fenceline.model.verdict import Verdict
from fenceline.report.untrusted import printable

#: Limits for the outcome of an untrusted worker.
_MAX_JSON_BYTES = 2**20
_MAX_SECONDS = 1e9
_MAX_FAILOVERS = 10_000


@dataclass(frozen=True)
class Outcome:
    """The result of an episode. The field names are the keys of outcome.json.

    Attributes:
        broken: The names of the violated invariants.
        folder: The run folder.
        confirmed: The number of faults that took effect.
        hits: (state, fault, role of the target, other active faults joined by "+") for each injection and role. The
            state is a ``fenceline.chaos.states.State``.
        course: The sequence of states that the cluster went through.
        redundancy_s: The time until redundancy was restored, if it was lost.
        seconds: The episode's duration, including the cluster's start.
        state: The cluster's state at the first violation.
        faults: The faults that were active then.
    """

    verdict: Verdict
    reason: str
    broken: tuple[str, ...] = ()
    folder: str = ""
    confirmed: int = 0
    hits: tuple[tuple[str, str, str, str], ...] = ()
    course: tuple[str, ...] = ()
    failovers_s: tuple[float, ...] = ()
    redundancy_s: float | None = None
    seconds: float = 0.0
    state: str = ""
    faults: tuple[str, ...] = ()

    @property
    def kind(self) -> str:
        """The invariant, state and faults of a failure. Failures of the same kind are one finding."""
        return " | ".join(filter(None, (self.broken[0] if self.broken else "", self.state, " + ".join(self.faults))))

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
    return json.dumps(outcome.__dict__ | {"verdict": str(outcome.verdict)})


def outcome_from_json(text: str) -> Outcome:
    """Parse the result of ``outcome_to_json``.

    Raises:
        ValueError: If ``text`` is not an outcome.
    """
    raw = json.loads(text)
    try:
        return Outcome(
            **{
                **raw,
                "verdict": Verdict(raw["verdict"]),
                "broken": tuple(map(current_invariant, raw["broken"])),
                "hits": tuple(tuple(injection) for injection in raw["hits"]),
                "course": tuple(raw["course"]),
                "failovers_s": tuple(raw["failovers_s"]),
                "faults": tuple(raw["faults"]),
            }
        )
    except (KeyError, TypeError) as error:
        raise ValueError(f"not an outcome: {error!r}") from error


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
        outcome = _OUTCOME.validate_json(text, strict=True)
    except ValidationError:
        return malformed
    times_s = (outcome.seconds, outcome.redundancy_s or 0.0, *outcome.failovers_s)
    names = (
        *outcome.broken,
        *outcome.course,
        *outcome.faults,
        outcome.state,
        *(name for injection in outcome.hits for name in injection),
    )
    if not all(abs(time_s) <= _MAX_SECONDS for time_s in times_s) or not all(map(str.isprintable, names)):
        return malformed
    if (outcome.failed and not outcome.broken) or len(outcome.failovers_s) > _MAX_FAILOVERS:
        return malformed
    run_folders = (
        path for path in episode_folder.glob("*") if path.name == Path(outcome.folder).name and path.is_dir()
    )
    return replace(
        outcome, reason=printable(outcome.reason), folder=outcome.folder and str(next(run_folders, episode_folder))
    )


_OUTCOME = TypeAdapter(Outcome)
