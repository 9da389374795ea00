"""Finds the build since which a scenario's failover is slower."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

from fenceline.report.builds import Build, Point
from fenceline.report.changes import Change
from fenceline.report.compare import changed_phases
from fenceline.report.stats import Duration


@dataclass(frozen=True, slots=True)
class Regression:
    """A lasting rise of the median failover time.

    Attributes:
        since: The first slow build.
        phase: (name, seconds before, seconds after) for the phase that grew most, if one did.
        changes: The differences between that build and the last one that was measured before it.
    """

    since: Build
    before_s: float
    after: Duration
    phase: tuple[str, float, float] | None
    changes: tuple[Change, ...]

    def __str__(self) -> str:
        return f"Slower since {self.since}: {self.before_s:.2f} -> {self.after.text()} s."


def find_regression(points: Sequence[Point]) -> Regression | None:
    """Return the regression that lasts until the last of ``points``, if there is one."""
    for index in range(3, len(points)):
        old, new = ([run for point in part for run in point.runs] for part in (points[:index], points[index:]))
        if min(run.downtime_s for run in new) > 1.1 * max(run.downtime_s for run in old):
            phase = max(changed_phases(old, new, 0), key=lambda phase: phase[2] - phase[1], default=None)
            before_s, after_s = (median(run.downtime_s for run in runs) for runs in (old, new))
            is_over = all(run.failover and run.failover.is_over for run in new)
            return Regression(points[index].build, before_s, Duration(after_s, is_over), phase, points[index].changes)
    return None
