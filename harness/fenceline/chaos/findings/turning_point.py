"""From which moment a failure was inevitable: a study that heals all faults earlier and earlier."""

from __future__ import annotations

import math
from collections.abc import Callable
from itertools import zip_longest

from fenceline.chaos.experiment import Trials
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule
from fenceline.model.verdict import Verdict


def turning_point(schedule: Schedule, recurs_in: Callable[[Outcome], bool], trials: Trials) -> str:
    """Return how soon after its last fault the failing ``schedule`` must be healed, to the second, or "".

    It is "" if an action waits for a moment, or if a run neither passes nor fails.

    Raises:
        OutOfTime: If a run is missing.
    """
    if not schedule.actions or any(action.at is None for action in schedule.actions):
        return ""
    (failed,) = trials.outcomes([schedule], can_wait=True)
    last_s = max(action.at or 0.0 for action in schedule.actions)
    ends_s = (
        failed.settled_s if each.lasts is None else (each.at or 0.0) + each.lasts - last_s for each in schedule.actions
    )

    def run(seconds: int) -> Outcome:
        return trials.outcomes([_healed_at(schedule, last_s + seconds)], can_wait=True)[0]

    return latest_healing(failed, math.ceil(max(ends_s)), run, recurs_in)


def latest_healing(
    failed: Outcome, failed_s: int, run: Callable[[int], Outcome], recurs_in: Callable[[Outcome], bool]
) -> str:
    """Bisect the time of the healing, which came ``failed_s`` after the last fault in the run that ``failed``.

    ``run`` repeats that run with another time. The result is that of ``turning_point``.
    """
    passed, passed_s = None, 0
    if not recurs_in(failed):
        return ""
    while failed_s - passed_s > 1:
        seconds = (passed_s + failed_s) // 2
        outcome = run(seconds)
        if recurs_in(outcome):
            failed, failed_s = outcome, seconds
        elif outcome.verdict in (Verdict.PASS, Verdict.FAIL):
            passed, passed_s = outcome, seconds
        else:
            return ""
    if passed is None:
        return f"it occurs even if all faults are healed {failed_s} s after the last began" if failed_s else ""
    result = "fails differently" if passed.failed else "passes"
    text = f"it occurs if all faults are healed {failed_s} s after the last began, and the run {result}"
    return f"{text} with {passed_s} s{_difference(failed, passed)}"


def _healed_at(schedule: Schedule, at_s: float) -> Schedule:
    lasts_s = (min(action.lasts or math.inf, round(at_s - (action.at or 0.0), 9)) for action in schedule.actions)
    pairs = zip(schedule.actions, lasts_s, strict=True)
    return schedule.with_actions([action.model_copy(update={"lasts": seconds}) for action, seconds in pairs])


def _difference(failed: Outcome, passed: Outcome) -> str:
    """Return a clause on the first thing that the cluster did differently, or ""."""
    if failed.reaction and not (passed.reaction and passed.reaction.text == failed.reaction.text):
        return f"; the failing run reacts differently: {failed.reaction.text}"
    for state, other in zip_longest(failed.trace, passed.trace):
        if state and state != other:
            return f'; the failing run then has the state "{state}"' + (f', and the other "{other}"' if other else "")
    return ""
