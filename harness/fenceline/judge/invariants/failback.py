"""Invariant: a service with failback returns to its preferred node once the cluster has recovered."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import manual_change_spans
from fenceline.judge.exemptions.eligibility import is_independent
from fenceline.judge.exemptions.expected_outages import expected_outages, recovered_ns
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.exemptions.survivability import spans_nodes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.cluster_status import status_problems, unmanaged_problems
from fenceline.judge.timeline.history import History, slowdown
from fenceline.judge.timeline.impairment import impairment_timeline, impairments_during
from fenceline.judge.timeline.ownership import interruptions, owner_at
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult

#: A recovered cluster starts the failback at once. A busy one gets this much time.
_WITHIN_S = 30.0


@dataclass(frozen=True, slots=True)
class MissingFailback:
    """A service that had not failed back.

    ``service`` was on ``node`` from the cluster's recovery at ``healthy_ns`` to ``until_ns``, and had to be back on
    ``preferred`` by ``due_ns``.
    """

    service: str
    node: str
    preferred: str
    healthy_ns: int
    due_ns: int
    until_ns: int


@invariant(
    "failback",
    order=185,
    needs_healing=True,
    violated_when=(
        "A service with `failback: true` was not back on its preferred node 30 s (plus `preempt_delay`) after the "
        "cluster had recovered, either between two faults or at the end. This does not apply if other services "
        "affect its placement."
    ),
)
def failback(history: History) -> CheckResult:
    """Check that a service with ``failback: true`` returns to its preferred node once the cluster is healthy again."""
    tally = Tally("failback", manual_change_spans(history))
    names = _failback_services(history.topology)
    healthy_spans = _healthy_spans(history) if names else []
    if not healthy_spans:
        if names:
            return tally.result("not judged: the cluster was never found recovered")
        return tally.result("not judged: no service fails back by its failover domain alone")
    for missing in _missing_failbacks(history, names, healthy_spans):
        if missing.until_ns <= missing.due_ns:
            continue
        seconds = (missing.until_ns - missing.healthy_ns) / SECOND
        verdict, doubt = judge_overrun(
            history.events_of("host.waited"),
            missing.healthy_ns,
            missing.until_ns,
            seconds,
            (missing.due_ns - missing.healthy_ns) / SECOND,
        )
        tally.add(
            verdict,
            missing.due_ns,
            f"{missing.service} was still on {missing.node} {seconds:.1f} s after the cluster had recovered, though "
            f"it should fail back to {missing.preferred}{doubt}",
        )
    return tally.result(f"{', '.join(names)} failed back, or still had time to")


def missing_failbacks(history: History) -> Iterator[MissingFailback]:
    """Yield each service that stayed off its preferred node after a recovery, past its deadline or to the log's end."""
    names = _failback_services(history.topology)
    return _missing_failbacks(history, names, _healthy_spans(history) if names else [])


def _missing_failbacks(
    history: History, names: list[str], healthy_spans: list[tuple[int, int]]
) -> Iterator[MissingFailback]:
    """Yield the missing failbacks of the services ``names`` in each of the ``healthy_spans``."""
    topology, expected = history.topology, expected_outages(history)
    within_ns = round((_WITHIN_S * slowdown(history) + (topology.stack.failback_s or 0)) * SECOND)
    for name, (healthy_ns, end_ns) in product((name for name in names if name not in expected), healthy_spans):
        due_ns = healthy_ns + within_ns
        until_ns = min(due_ns, end_ns)
        node = owner_at(history, name, until_ns)
        if until_ns < min(due_ns, history.log_end_ns) or node is None or node != owner_at(history, name, healthy_ns):
            continue
        preferred = next(
            (
                other
                for other in topology.preferred_nodes(name)
                if topology.services[name].domain.prefers(other, node)
                and history.ran_throughout(other, healthy_ns, until_ns)
                and _can_regain(history, name, other)
            ),
            None,
        )
        if preferred is not None:
            yield MissingFailback(name, node, preferred, healthy_ns, due_ns, end_ns)


def _healthy_spans(history: History) -> list[tuple[int, int]]:
    """Return the spans after a fault in which the cluster was healthy and no new fault began.

    The final recovery check (the event ``whole``) gives the last span. Earlier ones come from the cluster's own status
    (``state`` events), while no fault had an impact.
    """
    timeline, spans = impairment_timeline(history), []
    healthy_ns, first_fault_ns = recovered_ns(history), history.first_fault_ns()
    since_ns: int | None = None
    for event in history.events_of("state", "fault.begin", "healing", "whole"):
        # A failed action keeps a service off its node until it is cleaned up. A status without resources means that the
        # configuration has not been read yet.
        has_status = event.kind == "state" and bool(event.data["resources"])
        is_healthy = has_status and not (
            status_problems(history.topology, event.data) or unmanaged_problems(history.topology, event.data)
        )
        if not is_healthy and since_ns is not None:
            if all(
                impairment.impact == Impact() for _, impairment in impairments_during(timeline, since_ns, event.t_ns)
            ):
                spans.append((since_ns, event.t_ns))
            since_ns = None
        elif is_healthy and since_ns is None and (first_fault_ns is not None and event.t_ns > first_fault_ns):
            since_ns = event.t_ns
        if event.t_ns == healthy_ns:
            break
    if healthy_ns is not None:
        later_faults_ns = (event.t_ns for event in history.events_of("fault.begin") if event.t_ns > healthy_ns)
        spans.append((healthy_ns, min(later_faults_ns, default=history.log_end_ns)))
    return spans


def _failback_services(topology: Topology) -> list[str]:
    """Return the names of the services that must fail back."""
    return [name for name in topology.services if _must_fail_back(topology, name)]


def _must_fail_back(topology: Topology, name: str) -> bool:
    """Return whether the failover domain alone makes the service ``name`` fail back."""
    stack, service = topology.stack, topology.services[name]
    has_failback = (
        service.domain.failback and stack.failback_s is not None and "resource-stickiness" not in service.meta
    )
    # A replicated service follows the promoted replica, whatever its failover domain prefers.
    follows_replica = stack.manages_resources and spans_nodes(topology, name)
    return has_failback and is_independent(topology, name) and not follows_replica


def _can_regain(history: History, name: str, node: str) -> bool:
    """Return whether the stack moves the service back to ``node``. Heartbeat does so only when the node rejoins."""
    stack = history.topology.stack
    if stack.manages_resources or stack.moves_addresses_only:
        return True
    left_ns = max(
        (interruption.begin_ns for interruption in interruptions(history, name) if interruption.old_owner == node),
        default=None,
    )
    return left_ns is not None and any(
        event.node == node and event.t_ns > left_ns for event in history.events_of("power.on")
    )
