"""Finds the moments of a failover, such as "fencing starts", that came shortly before an action of a schedule.

The action can then be anchored: it waits for that moment instead of a fixed time.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from fenceline.chaos.generation.moments import failover_moments
from fenceline.chaos.outcome import Outcome
from fenceline.judge.verdict import load_run
from fenceline.model.event import EpisodeAction, EpisodeBegin
from fenceline.model.load import TopologyError
from fenceline.scenario.anchors import anchor_predicate

#: An earlier moment is considered unrelated to the action.
_MAX_DISTANCE_S = 3.0


def moments_before(outcome: Outcome, number: int, service: str | None = None) -> Sequence[tuple[str, float]]:
    """Return the failover moments within 3 s before the action ``number`` of a finished run.

    Returns:
        (the moment's text, seconds from the moment to the action), nearest first. Empty if the run cannot be read or
        the action was skipped.
    """
    try:
        events, topology = load_run(Path(outcome.folder))
    except (OSError, ValueError, TopologyError):
        return []
    injection = next((event for event in events if isinstance(event, EpisodeAction) and event.number == number), None)
    schedule_start = next((event for event in events if isinstance(event, EpisodeBegin)), None)
    if injection is None or schedule_start is None:
        return []
    recent = []
    for candidate in failover_moments(topology, service or next(iter(topology.services))):
        predicate = anchor_predicate(candidate, lambda text: text.removeprefix("node "))
        # An anchored action waits for the first occurrence of its moment.
        first = next((event for event in events if event.t_ns >= schedule_start.t_ns and predicate(event)), None)
        if first is not None and 0 <= injection.t_ns - first.t_ns <= _MAX_DISTANCE_S * 1e9:
            recent.append((candidate, (injection.t_ns - first.t_ns) / 1e9))
    return sorted(recent, key=lambda pair: pair[1])
