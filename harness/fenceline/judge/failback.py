"""Failback: a service whose failover domain asks for it is on its preferred node again once the cluster is whole."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.expected_outages import expected_outages, recovered_ns
from fenceline.judge.exemptions.causes import manual_change_spans
from fenceline.judge.exemptions.survivability import spans_nodes
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.eligibility import is_independent
from fenceline.judge.timeline.history import History
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.timeline.impairment import impairment_timeline, impairments_during
from fenceline.judge.invariants.liveness import slowdown
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.ownership import interruptions, owner_at
from fenceline.judge.timeline.cluster_status import unmanaged_problems, status_problems
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult

#: A cluster in which nothing is missing any more begins with it at once; so much (s) is left to a busy one.
_WITHIN_S = 30.0


@dataclass(frozen=True, slots=True)
class Stay:
    """``service`` was on ``node`` from ``whole_ns`` on, when the cluster was whole, to ``until_ns``, and had to be back
    on the ``preferred`` one by ``due_ns``."""

    service: str
    node: str
    preferred: str
    whole_ns: int
    due_ns: int
    until_ns: int


@invariant("failback", order=185, needs_healing=True,
         violated_when="a service whose failover domain says `failback: true` was still on another node than the one that it "
                "prefers, half a minute (and `preempt_delay`) after the cluster was whole again, at the end or between "
                "two faults (as it told itself); not where other services have a say in where it runs")
def goes_back(history: History) -> CheckResult:
    """Once the faults are healed, nothing has failed and every member is there, a service with ``failback: true`` goes
    back to the node that it prefers."""
    tally = Tally("failback", manual_change_spans(history))
    names = _going_back(history.topology)
    times = _whole_times(history) if names else []
    if not times:
        return tally.result("not judged: " + ("the cluster was not found whole" if names else
                                               "no failover domain alone sends a service back"))
    for stay in _stays(history, names, times):
        if stay.until_ns <= stay.due_ns:
            continue
        seconds = (stay.until_ns - stay.whole_ns) / SECOND
        verdict, doubt = judge_overrun(history.events_of("host.waited"), stay.whole_ns, stay.until_ns, seconds,
                                      (stay.due_ns - stay.whole_ns) / SECOND)
        tally.add(verdict, stay.due_ns, f"{stay.service} was still on {stay.node} {seconds:.1f} s after the cluster "
                  f"was whole again, though its failover domain goes back to {stay.preferred}{doubt}")
    return tally.result(f"{', '.join(names)} went back, or may yet")


def staying(history: History) -> Iterator[Stay]:
    """Each service that has been away from a node that it prefers since the cluster was whole again, for longer than it
    may, or to the end of the log."""
    names = _going_back(history.topology)
    return _stays(history, names, _whole_times(history) if names else [])


def _stays(history: History, names: list[str], times: list[tuple[int, int]]) -> Iterator[Stay]:
    """Those of the services ``names``, of each of the ``times`` at which the cluster was whole."""
    topology, expected = history.topology, expected_outages(history)
    within_ns = round((_WITHIN_S * slowdown(history) + (topology.stack.failback_s or 0)) * SECOND)
    for name, (whole_ns, end_ns) in product((name for name in names if name not in expected), times):
        due_ns = whole_ns + within_ns
        until_ns = min(due_ns, end_ns)
        node = owner_at(history, name, until_ns)
        if until_ns < min(due_ns, history.log_end_ns) or node is None or node != owner_at(history, name, whole_ns):
            continue
        preferred = next((other for other in topology.preferred_nodes(name)
                          if topology.services[name].domain.prefers(other, node)
                          and history.ran_throughout(other, whole_ns, until_ns)
                          and _was_given_up(history, name, other)), None)
        if preferred is not None:
            yield Stay(name, node, preferred, whole_ns, due_ns, end_ns)


def _whole_times(history: History) -> list[tuple[int, int]]:
    """From when until when (ns) the cluster was whole after a fault, and nothing new began: as it was found at the end,
    and before that as it told itself, while no fault cost it anything."""
    when, found = impairment_timeline(history), []
    whole_ns, first_ns = recovered_ns(history), history.first_fault_ns()
    since_ns: int | None = None
    for event in history.events_of("state", "fault.begin", "healing", "whole"):
        # what failed on a node keeps a service away from it until that is cleaned up; who has read no configuration yet
        # has nothing that could fail
        is_whole = (event.kind == "state" and bool(event.data["resources"])
                    and not status_problems(history.topology, event.data)
                    and not unmanaged_problems(history.topology, event.data))
        if not is_whole and since_ns is not None:
            if all(now.impact == Impact() for _, now in impairments_during(when, since_ns, event.t_ns)):
                found.append((since_ns, event.t_ns))
            since_ns = None
        elif is_whole and since_ns is None and first_ns is not None and event.t_ns > first_ns:
            since_ns = event.t_ns
        if event.t_ns == whole_ns:
            break
    if whole_ns is not None:
        found.append((whole_ns, min((event.t_ns for event in history.events_of("fault.begin") if event.t_ns > whole_ns),
                                    default=history.log_end_ns)))
    return found


def _going_back(topology: Topology) -> list[str]:
    """The services that go back."""
    return [name for name in topology.services if _goes_back(topology, name)]


def _goes_back(topology: Topology, name: str) -> bool:
    """Whether its failover domain alone has the service ``name`` go back."""
    stack, service = topology.stack, topology.services[name]
    return (service.domain.failback and stack.failback_s is not None and "resource-stickiness" not in service.meta
            and is_independent(topology, name)
            # where the replica is promoted is decided first
            and not (stack.manages_resources and spans_nodes(topology, name)))


def _was_given_up(history: History, name: str, node: str) -> bool:
    """Whether ``node`` gets the service ``name`` back: heartbeat gives it to who joins, and to nobody who never
    left."""
    stack = history.topology.stack
    if stack.manages_resources or stack.moves_addresses_only:
        return True
    left_ns = max((one.begin_ns for one in interruptions(history, name) if one.old_owner == node), default=None)
    return left_ns is not None and any(event.node == node and event.t_ns > left_ns
                                       for event in history.events_of("power.on"))
