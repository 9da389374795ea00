"""A second fault at every point of a fail-over's course: the course is played once, in virtual time, and then once more
for each point of it and each node, the same up to there to the nanosecond.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.chaos.anchoring import moments_before
from fenceline.chaos.campaign import Campaign
from fenceline.chaos.feature_writer import FailingSchedule, feature_text
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Action, Schedule, check, dump_schedule
from fenceline.core.errors import FencelineError
from fenceline.judge.verdict import load_run
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.scenario.anchors import Predicate, moment
from fenceline.scenario.points import JUST_AFTER, between, spread

#: What is said for the node of the second fault where each is meant.
EACH = "each"


class SweepError(FencelineError):
    """What was asked of a sweep makes no sense."""

    status = 2


@dataclass(frozen=True)
class Point:
    """The event ``number`` (from 1) of the base run's log, ``at`` s after its schedule began; ``what`` says which."""

    number: int
    at: float
    what: str


@dataclass(frozen=True)
class SweepPlan:
    """``base`` and, at each point between two moments (in words; none: from the first fault, to the end), the fault
    ``second`` with its ``parameters``. ``most`` points at most; begin no further one after ``time`` s."""

    base: Schedule
    second: str
    parameters: dict[str, Any]
    first: str | None = None
    last: str | None = None
    most: int = 0
    lasts: float | None = None
    time: float = 3600.0
    episodes: int = 1
    disk: int = 10 * 2**30
    hang: float = 1800.0
    length: float = field(init=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "length", self.base.length)

    @property
    def key(self) -> str:
        """By which one sees that a sweep goes on with another plan."""
        told = [dump_schedule(self.base), self.second, self.parameters, self.first, self.last, self.most, self.lasts]
        return hashlib.sha256(json.dumps(told, sort_keys=True, default=str).encode()).hexdigest()[:12]


def points(events: Sequence[Event], first: str | None, last: str | None) -> list[Point]:
    """The points of a run between the moments ``first`` and ``last``, each of another time; of writes to a disk in
    a row only the first.

    Raises:
        SweepError: the run played no schedule, or one of the moments did not come.
        FaultError: there is no such moment.
    """
    begun = next((event for event in events if event.kind == "chaos"), None)
    if begun is None:
        raise SweepError("the run has no schedule that was played: its cluster never came up; see its folder")
    end = next((event.t_ns for event in events if event.kind == "chaos.end"), events[-1].t_ns)
    start = (_first(events, begun.t_ns, first) if first else
             next((event.t_ns for event in events if event.kind == "fault.injected"), begun.t_ns))
    stop = _first(events, start, last) if last else end
    return [Point(number, (event.t_ns - begun.t_ns) / 1e9, f"{event.kind} {event.node or ''}".strip())
            for number, event in between(events, start, stop)]


def _predicate(words: str) -> Predicate:
    return moment(words, lambda name: name.removeprefix("node "))


def _first(events: Iterable[Event], since_ns: int, words: str) -> int:
    predicate = _predicate(words)
    for event in events:
        if event.t_ns >= since_ns and predicate(event):
            return event.t_ns
    raise SweepError(f"the moment {words!r} did not come in the run without a second fault")


def variants(plan: SweepPlan, topology: Topology) -> list[dict[str, Any]]:
    """The second fault's parameters: one set for each member where a node is ``each``."""
    if EACH not in plan.parameters.values():
        return [plan.parameters]
    return [{name: node if value == EACH else value for name, value in plan.parameters.items()}
            for node in topology.cluster_nodes]


def fits(plan: SweepPlan, topology: Topology) -> None:
    """Looks whether the second fault and the moments of ``plan`` make sense on ``topology``.

    Raises:
        ScheduleError: the fault can't be injected there.
        FaultError: there is no such moment.
    """
    begin = Point(0, 0.0, "the begin")
    check(plan.base.with_actions([second(plan, begin, parameters) for parameters in variants(plan, topology)]),
          topology, "the second fault")
    for words in filter(None, (plan.first, plan.last)):
        _predicate(words)


@dataclass
class Sweep(Campaign):
    """The campaign of a sweep: its first episode is the base, each further one of ``cases``."""

    cases: list[tuple[Point, dict[str, Any]]] = field(default_factory=list)

    def _schedule(self, number: int) -> Schedule:
        base = self.plan.base
        if number == 0:
            return base
        point, parameters = self.cases[number - 1]
        return base.with_actions([*base.actions, second(self.plan, point, parameters)])

    def _needs_full_folder(self, number: int) -> bool:
        return number == 0  # its log has the points


def second(plan: SweepPlan, point: Point, parameters: dict[str, Any]) -> Action:
    """The second fault at ``point``."""
    return Action.model_validate({"fault": plan.second, "with": parameters, "at": round(point.at + JUST_AFTER, 9),
                                  "for": plan.lasts})


def cases_of(plan: SweepPlan, outcome: Outcome, topology: Topology) -> tuple[list[Point], list]:
    """All points of the base run that came to ``outcome``; and what is to be played: (point, parameters).

    Raises:
        SweepError: the base run does not stand, or has no point between the moments.
    """
    try:
        events, _ = load_run(Path(outcome.folder))
    except (OSError, ValueError) as error:
        raise SweepError(f"the base run can't be read: {error}") from error
    found = points(events, plan.first, plan.last)
    if not found:
        raise SweepError("nothing happens between these moments: no point for a second fault")
    sets = variants(plan, topology)
    chosen = spread(found, max(1, plan.most // len(sets)) if plan.most else 0)
    return found, [(point, parameters) for point in chosen for parameters in sets]


def features_of(plan: SweepPlan, cases: Sequence[tuple[Point, dict[str, Any]]],
                outcomes: dict[int, Outcome], topology: Topology) -> Iterator[tuple[int, str]]:
    """A feature for each episode that broke a promise: (its number, the text). The second fault is anchored to the
    moment before it where there is one, to the millisecond."""
    for number, outcome in sorted(outcomes.items()):
        if not number or not outcome.failed:
            continue
        point, parameters = cases[number - 1]
        action = second(plan, point, parameters)
        near = next(iter(moments_before(outcome, len(plan.base.actions), plan.base.service)), None)
        if near is not None:
            action = action.model_copy(update={"at": None, "after": near[0], "delay": round(near[1], 3)})
        schedule = plan.base.with_actions([*plan.base.actions, action])
        notes = [f"found by fenceline sweep: {plan.second} {_words(parameters)} at {point.at:.9f} s, just after "
                 f"{point.what}",
                 f"to the nanosecond: fenceline replay {outcome.folder} --until 'event {point.number}'"]
        yield number, feature_text(FailingSchedule(schedule, outcome.broken[0], "1 of 1"), topology, notes)


def _words(parameters: dict[str, Any]) -> str:
    return " ".join(f"{name}={value}" for name, value in parameters.items())


def coverage(found: Sequence[Point], cases: Sequence[tuple[Point, dict[str, Any]]],
             outcomes: dict[int, Outcome]) -> str:
    """How much of the course was covered, in a line."""
    played = [cases[number - 1][0].number for number in outcomes if number]
    hit = set(played)
    gap, last = 0.0, found[0].at
    for point in found:
        if point.number in hit or point is found[-1]:
            gap, last = max(gap, point.at - last), point.at
    return (f"{len(hit)} of {len(found)} points of the course ({len(played)} of {len(cases)} runs), from "
            f"{found[0].at:.3f} s to {found[-1].at:.3f} s; the longest stretch without one: {gap:.3f} s")
