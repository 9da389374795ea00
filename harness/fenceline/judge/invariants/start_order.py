"""Invariant: the resources of a group start in order."""

from __future__ import annotations

from itertools import combinations

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import TRUSTED_LATE_NS, Interval
from fenceline.judge.timeline.resources import Key, describe_start, resource_groups
from fenceline.model.service import Service
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "start order",
    order=90,
    violated_when="A resource of a group started on a node before a resource that precedes it in the group.",
)
def start_order(history: History) -> CheckResult:
    """Check that no resource starts on a node before an earlier resource of its group that starts there afterwards.

    Restarting an earlier resource in place while later ones run is no violation: it was running when they started.
    A user's own configuration may start an address and an application in any order, but neither before its file system.
    """
    tally, count = Tally("start order", manual_changes(history)), 0
    for name, keys in resource_groups(history.topology).items():
        count += len(history.held_any(keys))
        for earlier_key, key in combinations(keys, 2):
            if history.topology.stack.runs_own_configuration and earlier_key[0] != "mount":
                continue
            if earlier_key in _ports_of_units(history.topology.services[name]):
                continue
            for started in history.held(key):
                _judge_order(history, tally, name, started, history.held(earlier_key, started.node))
    reason = f"every resource started in the order of its group (starts: {count})" if count else ""
    return tally.result(reason, otherwise="no group that the cluster starts in order")


def _ports_of_units(service: Service) -> list[Key]:
    """Return the ports that may open long after their start has succeeded, as with a unit of the type simple."""
    units = (each for each in service.daemons if each.kind == "resource" and each.agent.startswith("systemd:"))
    return [("listen", each.port) for each in units if each.port]


def _judge_order(history: History, tally: Tally, name: str, started: Interval, needed: tuple[Interval, ...]) -> None:
    at_ns = started.span.start_ns
    present = [held.start for held in needed if held.possible.touches(started.start.span)]
    late = first(held for held in needed if held.span.start_ns in started.span.widened(-1, -1))
    if late is None or any(start.latest_ns <= at_ns or start.error_ns <= TRUSTED_LATE_NS for start in present):
        return
    doubt = "; within the error bounds it may have been the other way round" if present else ""
    reason = (
        f"{started.node} {describe_start(started.key)} at {history.at(at_ns)} and {describe_start(late.key)} only at "
        f"{history.at(late.span.start_ns)}: in the group of {name} it is the other way round{doubt}"
    )
    tally.add(
        Verdict.UNKNOWN if present else Verdict.FAIL,
        at_ns,
        reason,
        started.start.event,
        late.start.event,
        kind="wrong-order",
        service=name,
        nodes=(started.node,),
    )
