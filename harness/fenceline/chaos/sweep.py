"""A sweep injects a second fault just after each change in a base run, to find windows in which the cluster is unsafe.

The base schedule is run once in virtual time. Each further run is identical to it, to the nanosecond, until its second
fault. A schedule is a timed list of faults. A moment is the name of an event, such as "fencing starts". A point is an
event of the base run after which the second fault can be injected.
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
from fenceline.chaos.schedule import Action, Schedule, check_schedule, dump_schedule, hidden_schedule
from fenceline.core.errors import FencelineError
from fenceline.judge.verdict import load_run
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.scenario.anchors import Predicate, anchor_predicate
from fenceline.scenario.injection_points import ACTION_DELAY_S, points_between, sample_evenly

#: As a node parameter of the second fault, this means every cluster node in turn.
EACH = "each"


class SweepError(FencelineError):
    """The arguments of a sweep are invalid."""

    status = 2


@dataclass(frozen=True)
class Point:
    """An event of the base run: its line ``number`` in the log (from 1), and its time since the schedule started."""

    number: int
    at_s: float
    description: str


@dataclass(frozen=True)
class SweepPlan:
    """The plan of a sweep. It has the attributes that ``Campaign`` reads from a plan.

    Attributes:
        second_fault: The name of the fault to add, with its ``parameters``.
        first_moment: Where the sweep starts. The default is the first fault.
        last_moment: Where it ends. The default is the end of the schedule.
        max_runs: The maximum number of runs with a second fault, or 0 for no limit.
        duration_s: The seconds after which the second fault is healed. By default it stays active.
        time: No run starts after this many seconds.
        episodes: The number of runs to perform, including the base run.
        disk: The space that the run folders may take, in bytes.
        hang_timeout: The seconds by which a run may exceed the schedule's ``length``.
    """

    base: Schedule
    second_fault: str
    parameters: dict[str, Any]
    first_moment: str | None = None
    last_moment: str | None = None
    max_runs: int = 0
    duration_s: float | None = None
    time: float = 3600.0
    episodes: int = 1
    disk: int = 10 * 2**30
    hang_timeout: float = 1800.0
    length: float = field(init=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "length", self.base.length)

    @property
    def key(self) -> str:
        """A hash that detects a resumption with a different plan."""
        return self.key_with(dump_schedule(self.base))

    def key_with(self, base: str) -> str:
        """Return the ``key`` of this plan for the schedule with the text ``base``."""
        content = [
            base,
            self.second_fault,
            self.parameters,
            self.first_moment,
            self.last_moment,
            self.max_runs,
            self.duration_s,
        ]
        return hashlib.sha256(json.dumps(content, sort_keys=True, default=str).encode()).hexdigest()[:12]


def points(events: Sequence[Event], first: str | None, last: str | None) -> list[Point]:
    """Return the points of a run between the moments ``first`` and ``last``.

    No two points have the same time. Of consecutive disk writes by one node, only the first counts.

    Raises:
        SweepError: If the run has no schedule, or a moment did not occur.
        FaultError: If there is no such moment.
    """
    schedule_start = next((event for event in events if event.kind == "chaos"), None)
    if schedule_start is None:
        raise SweepError(
            "the base run never started its schedule, because its cluster did not come up; see its run folder"
        )
    end_ns = next((event.t_ns for event in events if event.kind == "chaos.end"), events[-1].t_ns)
    start_ns = (
        _first_occurrence_ns(events, schedule_start.t_ns, first)
        if first
        else next((event.t_ns for event in events if event.kind == "fault.injected"), schedule_start.t_ns)
    )
    stop_ns = _first_occurrence_ns(events, start_ns, last) if last else end_ns
    return [
        Point(number, (event.t_ns - schedule_start.t_ns) / 1e9, f"{event.kind} {event.node or ''}".strip())
        for number, event in points_between(events, start_ns, stop_ns)
    ]


def _predicate(text: str) -> Predicate:
    return anchor_predicate(text, lambda name: name.removeprefix("node "))


def _first_occurrence_ns(events: Iterable[Event], since_ns: int, text: str) -> int:
    predicate = _predicate(text)
    for event in events:
        if event.t_ns >= since_ns and predicate(event):
            return event.t_ns
    raise SweepError(f"the moment {text!r} did not occur in the base run")


def variants(plan: SweepPlan, topology: Topology) -> list[dict[str, Any]]:
    """Return the parameter sets of the second fault: one for each cluster node if a parameter is ``each``."""
    if EACH not in plan.parameters.values():
        return [plan.parameters]
    return [
        {name: node if value == EACH else value for name, value in plan.parameters.items()}
        for node in topology.cluster_nodes
    ]


def check_sweep(plan: SweepPlan, topology: Topology) -> None:
    """Check the second fault and the moments of ``plan`` against ``topology``.

    Raises:
        ScheduleError: If the fault cannot be injected there.
        FaultError: If there is no such moment.
    """
    start = Point(0, 0.0, "the start")
    check_schedule(
        plan.base.with_actions([second_action(plan, start, parameters) for parameters in variants(plan, topology)]),
        topology,
        "the second fault",
    )
    for text in filter(None, (plan.first_moment, plan.last_moment)):
        _predicate(text)


@dataclass
class Sweep(Campaign):
    """A campaign that runs the base schedule, and then one episode for each of ``cases``."""

    plan: SweepPlan
    cases: list[tuple[Point, dict[str, Any]]] = field(default_factory=list)

    def _schedule(self, number: int) -> Schedule:
        base = self.plan.base
        if number == 0:
            return base
        point, parameters = self.cases[number - 1]
        return base.with_actions([*base.actions, second_action(self.plan, point, parameters)])

    def _needs_full_folder(self, number: int) -> bool:
        return number == 0  # The points come from its log.


def second_action(plan: SweepPlan, point: Point, parameters: dict[str, Any]) -> Action:
    """Return the action that injects the second fault just after ``point``."""
    return Action.model_validate(
        {
            "fault": plan.second_fault,
            "with": parameters,
            "at": round(point.at_s + ACTION_DELAY_S, 9),
            "for": plan.duration_s,
        }
    )


def cases_of(plan: SweepPlan, outcome: Outcome, topology: Topology) -> tuple[list[Point], list]:
    """Return all points of the base run, and the (point, parameters) pairs to run.

    Raises:
        SweepError: If the base run cannot be read, or has no point between the moments.
    """
    try:
        events, _ = load_run(Path(outcome.folder))
    except (OSError, ValueError) as error:
        raise SweepError(f"the base run can't be read: {error}") from error
    all_points = points(events, plan.first_moment, plan.last_moment)
    if not all_points:
        raise SweepError("nothing happens between these moments, so there is no point for a second fault")
    parameter_sets = variants(plan, topology)
    chosen = sample_evenly(all_points, max(1, plan.max_runs // len(parameter_sets)) if plan.max_runs else 0)
    return all_points, [(point, parameters) for point in chosen for parameters in parameter_sets]


def features_of(
    plan: SweepPlan,
    cases: Sequence[tuple[Point, dict[str, Any]]],
    outcomes: dict[int, Outcome],
    topology: Topology,
    folder: Path,
) -> Iterator[tuple[int, str]]:
    """Yield (episode number, feature text) for each failed episode, to be saved in the sweep's ``folder``.

    If a moment shortly precedes the second fault, the fault is timed from that moment, to the millisecond.
    """
    for number, outcome in sorted(outcomes.items()):
        if not number or not outcome.failed:
            continue
        point, parameters = cases[number - 1]
        action = second_action(plan, point, parameters)
        anchor = next(iter(moments_before(outcome, len(plan.base.actions), plan.base.service)), None)
        if anchor is not None:
            action = action.model_copy(update={"at": None, "after": anchor[0], "delay": round(anchor[1], 3)})
        schedule = hidden_schedule(plan.base.with_actions([*plan.base.actions, action]), folder)
        parameters = schedule.actions[-1].parameters
        notes = [
            f"found by fenceline chaos sweep: {plan.second_fault} {_assignments_text(parameters)} at "
            f"{point.at_s:.9f} s, "
            "just after "
            f"{point.description}",
            f"to the nanosecond: fenceline runs replay {outcome.folder} --until 'event {point.number}'",
        ]
        yield number, feature_text(FailingSchedule(schedule, outcome.violated[0], "1 of 1"), topology, notes)


def _assignments_text(parameters: dict[str, Any]) -> str:
    return " ".join(f"{name}={value}" for name, value in parameters.items())


def coverage(
    all_points: Sequence[Point], cases: Sequence[tuple[Point, dict[str, Any]]], outcomes: dict[int, Outcome]
) -> str:
    """Return one line that says how many of the points were tested."""
    tested_numbers = [cases[number - 1][0].number for number in outcomes if number]
    tested = set(tested_numbers)
    longest_gap_s, previous_s = 0.0, all_points[0].at_s
    for point in all_points:
        if point.number in tested or point is all_points[-1]:
            longest_gap_s, previous_s = max(longest_gap_s, point.at_s - previous_s), point.at_s
    return (
        f"{len(tested)} of {len(all_points)} points tested ({len(tested_numbers)} of {len(cases)} runs), from "
        f"{all_points[0].at_s:.3f} s to {all_points[-1].at_s:.3f} s; the longest untested gap is {longest_gap_s:.3f} "
        "s"
    )
