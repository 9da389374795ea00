"""The sweep step: "at every moment between fencing starts and NODE has the VIP: STEP".

The scenario first runs once without the inner step. It then runs again for each injection point between the two events.
A point is a logged change, such as of power, quorum or an address. Each rerun is identical up to its point, and
performs the inner step just after it. This needs virtual time.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.event import Event
from fenceline.scenario.anchors import Predicate, anchor_predicate
from fenceline.scenario.injection_points import ACTION_DELAY_S, points_between, sample_evenly

if TYPE_CHECKING:
    from fenceline.scenario.context import ScenarioContext


@dataclass(frozen=True)
class SweepRange:
    """The range of a sweep.

    Attributes:
        first: Matches the event that starts the range, at or after ``since_ns``.
        last: Matches the event that ends the range.
        texts: The step's texts for these two events.
        max_points: The largest number of points to run, or 0 for all.
    """

    first: Predicate
    last: Predicate
    texts: tuple[str, str]
    since_ns: int
    max_points: int

    def points(self, events: Sequence[Event]) -> list[int]:
        """Return the times, in nanoseconds, of the injection points of this range in ``events``.

        Raises:
            FaultError: If one of the two events did not occur, or there is no point between them.
        """
        start = self._first(events, self.first, self.since_ns, self.texts[0])
        stop = self._first(events, self.last, start, self.texts[1])
        times = [event.t_ns for _, event in points_between(events, start, stop)]
        if not times:
            raise FaultError(f"nothing happened between the events {' and '.join(map(repr, self.texts))}")
        return sample_evenly(times, self.max_points)

    @staticmethod
    def _first(events: Sequence[Event], predicate: Predicate, since_ns: int, text: str) -> int:
        for event in events:
            if event.t_ns >= since_ns and predicate(event):
                return event.t_ns
        raise FaultError(f"the event {text!r} did not occur in the scenario")


def is_swept(text: str) -> bool:
    """Return whether the step ``text`` is a sweep step."""
    return re.match(r"at (every moment|\d+ moments) between ", text) is not None


def arm_sweep(
    context: ScenarioContext, first: str, last: str, max_points: int, action: Callable[[], Any], what: str
) -> None:
    """Store the range of the sweep in ``context``. In a rerun, also schedule ``action`` for that run's point.

    ``what`` describes the action in messages.

    Raises:
        ClusterError: If the machines are not deterministic, or the scenario already has a sweep step.
        FaultError: If ``first`` or ``last`` is not an event that a step can wait for.
    """
    if not context.clock.is_repeatable:
        raise ClusterError(
            "at every moment: this step needs deterministic runs, which only machines in virtual time have: choose "
            "another --driver, and tag the scenario for it"
        )
    if context.sweep_range is not None:
        raise ClusterError("a scenario can have only one step that runs at every moment")
    context.sweep_range = SweepRange(
        anchor_predicate(first, context.node),
        anchor_predicate(last, context.node),
        (first, last),
        context.clock.now_ns(),
        max_points,
    )
    point = context.run.info.point_ns
    if point is not None:
        context.anchors.after_event(lambda event: event.t_ns == point, ACTION_DELAY_S, action, what)
