"""The sweep step: "at every moment between fencing starts and NODE has the VIP: STEP".

The scenario first runs once without the inner step. It then runs again for each injection point between the two events.
A point is a logged change, such as of power, quorum or an address. Each rerun is identical up to its point, and
performs the inner step just after it. This needs virtual time.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from fenceline.core.errors import ClusterError
from fenceline.scenario.anchors import anchor_predicate
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.injection_points import ACTION_DELAY_S, SweepRange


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
