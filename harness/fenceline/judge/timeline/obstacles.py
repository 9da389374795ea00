"""What kept a service from running: the times in which its faults were not survivable, and what the log shows then."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import StrEnum
from itertools import pairwise, product

from fenceline.impacts.survivability import find_obstacle, required_services, unfenceable_nodes
from fenceline.judge.timeline.history import History, once_per_run, times_of
from fenceline.judge.timeline.impairment import Impairment, impairments
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span, to_ns
from fenceline.judge.timeline.operations import ACTIONS, fencing_attempts, logged_operations, operations
from fenceline.judge.timeline.ownership import interruptions_during, last_holder, resource_intervals
from fenceline.judge.timeline.resource_actions import may_be_among, resource_actions, resource_names
from fenceline.model.event import Status
from fenceline.model.stack import NO_QUORUM
from fenceline.model.stack_protocols import resource_manager

#: Around the end of a fencing, the time in which a service answers again that has only been blocked by it.
_THAW_BEFORE_NS, _THAW_AFTER_NS = to_ns(1.0), to_ns(10.0)


class Kind(StrEnum):
    """The obstacles that a log can show. Each is the name of an exemption."""

    MACHINES = "machines down"
    QUORUM = "no quorum"
    UNMANAGED = "unmanaged"
    FENCING = "fencing waits"
    START = "start waits"


@dataclass(frozen=True, slots=True)
class Obstacle:
    """An obstacle that the log shows during ``times``. ``text`` says what was seen."""

    kind: Kind
    text: str
    times: IntervalSet


@once_per_run
def unsurvivable_times(history: History, service: str) -> IntervalSet:
    """Return the times in which ``service`` could not run or be recovered, if the faults are as they declare."""
    times = IntervalSet()
    for entry in impairments(history, Span()):
        times |= _unsurvivable_part(history, service, entry)
    return times


def _unsurvivable_part(history: History, service: str, entry: Impairment) -> IntervalSet:
    topology, whole = history.topology, IntervalSet([entry.span])
    if entry.impact.is_unmanaged(service, last_holder(history, service, entry.span.start_ns)):
        return whole
    if obstacle := find_obstacle(topology, service, entry.impact, stays_in_place=True):
        # Another service needs the last node only while it runs.
        return whole & times_of(resource_intervals(history, obstacle.rival)) if obstacle.rival else whole
    if not find_obstacle(topology, service, entry.impact, stays_in_place=False):
        return IntervalSet()
    # A fence device that does not work matters only once the cluster needs it.
    nodes = () if entry.impact.unable_to_fence else unfenceable_nodes(topology, entry.impact)
    return whole & fencing_times(history, nodes) if history.has("unclean.watch") or history.has("unclean") else whole


def fencing_times(history: History, nodes: Collection[str] = ()) -> IntervalSet:
    """Return the times in which the cluster tried to fence one of ``nodes``, or by default any node."""
    nodes = nodes or history.topology.service_nodes
    return IntervalSet(span for node in nodes for span in fencing_attempts(history, node))


def may_wait_for_fencing(history: History, service: str, down: Span) -> bool:
    """Return whether a fencing can have prolonged the outage ``down``.

    It can if the service's own node was to be fenced, or the cluster had to recover the service. A service that stayed
    in place, and that the cluster took for healthy, was blocked by a fencing only if it returned when that was over.
    """
    topology, holder = history.topology, last_holder(history, service, down.start_ns)
    names = resource_names(topology, required_services(topology, service))
    if interruptions_during(history, service, down) or resource_actions(history, "monitor.failed", None, names, down):
        return True
    if down.end_ns >= history.end_ns or (holder and fencing_attempts(history, holder) & [down]):
        return True
    thaw = Span(down.end_ns - _THAW_AFTER_NS, down.end_ns + _THAW_BEFORE_NS)
    return any(attempt.end_ns in thaw for attempt in fencing_times(history))


@once_per_run
def observed_obstacles(history: History, service: str) -> list[Obstacle]:
    """Return all that the log shows in the way of ``service``, the most fundamental first."""
    obstacles = list(_missing_machines(history, service))
    if history.has("quorum"):
        quorate = times_of(history.while_running(history.quorate()))
        has_votes = history.topology.stack.quorum is not NO_QUORUM
        text = "no running member had quorum" if has_votes else "no node was ready to run it"
        obstacles.append(Obstacle(Kind.QUORUM if has_votes else Kind.MACHINES, text, quorate.complement()))
    obstacles.append(
        Obstacle(Kind.UNMANAGED, "the cluster reported it as unmanaged", unmanaged_times(history, service))
    )
    for node in history.topology.service_nodes:
        text = f"the cluster was waiting for the fencing of {node}"
        obstacles.append(Obstacle(Kind.FENCING, text, fencing_attempts(history, node)))
    return [*obstacles, *_held_up_starts(history, service)]


def _missing_machines(history: History, service: str) -> Iterator[Obstacle]:
    for entry in impairments(history, Span()):
        if obstacle := find_obstacle(history.topology, service, entry.observed, stays_in_place=True):
            yield Obstacle(Kind.MACHINES, obstacle.text, IntervalSet([entry.span]))


@once_per_run
def unmanaged_times(history: History, service: str | None = None) -> IntervalSet:
    """Return the times in which the latest status showed maintenance mode, or an unmanaged resource of ``service``."""
    spans = []
    for status, following in pairwise([*history.of(Status), None]):
        if status and (status.data.get("maintenance") or (service and _is_unmanaged(history, status, service))):
            spans.append(Span(status.t_ns, following.t_ns if following else FOREVER))
    return IntervalSet(spans)


def _is_unmanaged(history: History, status: Status, service: str) -> bool:
    names = resource_names(history.topology, [service])
    for resource in status.resources:
        if resource["managed"] or resource["name"] in resource_manager(history.topology.stack).kept_stopped:
            continue
        if may_be_among(resource["name"], names) and not resource.get("agent", "").startswith("stonith"):
            return True
    return False


def _held_up_starts(history: History, service: str) -> Iterator[Obstacle]:
    """Yield the starts and stops while they ran. One that failed counts until the service's next start."""
    topology = history.topology
    for name, node, action in product(sorted(required_services(topology, service)), topology.service_nodes, ACTIONS):
        for operation in operations(history, name, node, action):
            text = f"the cluster was waiting for the {action} of {operation.resource} on {node}"
            yield Obstacle(Kind.START, text, IntervalSet([operation.span]))
    starts_ns = [held.span.start_ns for held in resource_intervals(history, service)]
    for begin, end in logged_operations(history):
        if end and end.action in ("start", "promote") and not end.has_succeeded:
            until_ns = min((ns for ns in starts_ns if ns > end.t_ns), default=FOREVER)
            text = f"the {end.action} of {end.resource} on {end.on} had not succeeded"
            yield Obstacle(Kind.START, text, IntervalSet([Span(begin.t_ns, until_ns)]))


def main_obstacle(history: History, service: str, during: IntervalSet) -> Obstacle | None:
    """Return the obstacle that the log shows for the longest part of ``during``, cut to it. None if it shows none."""
    by_text: dict[str, Obstacle] = {}
    for obstacle in observed_obstacles(history, service):
        earlier = by_text[obstacle.text].times if obstacle.text in by_text else ()
        by_text[obstacle.text] = Obstacle(obstacle.kind, obstacle.text, (obstacle.times & during) | earlier)
    shown = (obstacle for obstacle in by_text.values() if obstacle.times)
    return max(shown, key=lambda obstacle: obstacle.times.seconds, default=None)
