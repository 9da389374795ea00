"""Invariant: a service with failback returns to its preferred node once the cluster has recovered."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.impacts.survivability import is_independent, spans_nodes
from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.exemptions.scenario import manual_changes, recovered_ns
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.ownership import interruptions, owner_at
from fenceline.model.cluster_status import status_problems, unmanaged_problems
from fenceline.model.event import FaultBegin, Status
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Harm

#: A recovered cluster starts the failback at once. A busy one gets this much time.
_WITHIN_S = 30.0


@dataclass(frozen=True, slots=True)
class MissingFailback:
    """``service`` stayed on ``node`` until ``until_ns``, and had to be back on ``preferred`` within ``limit``."""

    service: str
    node: str
    preferred: str
    limit: TimeLimit
    until_ns: int


@invariant(
    "failback",
    needs_known_stack=True,
    harm=Harm.PLACEMENT,
    order=185,
    needs_healing=True,
    violated_when=(
        "A service with `failback: true` was not back on its preferred node 30 s after the cluster had recovered, "
        "either between two faults or at the end. `preempt_delay`, or the monitor interval of a replica, is added. "
        "This does not apply if other services affect its placement, or if the cluster runs configuration files of "
        "its own without a `preempt_delay`."
    ),
)
def failback(history: History) -> CheckResult:
    """Check that a service with ``failback: true`` returns to its preferred node once the cluster is healthy again."""
    tally, names = Tally("failback", manual_changes(history)), ", ".join(_failback_services(history.topology))
    if not names:
        return tally.result("", otherwise="no service fails back by its failover domain alone")
    for missing in missing_failbacks(history):
        seconds = Span(missing.limit.start_ns, missing.until_ns).seconds
        reason = (
            f"{missing.service} was still on {missing.node} {seconds:.1f} s after the cluster had recovered, though it "
            f"should fail back to {missing.preferred}"
        )
        tally.check_limit(
            history,
            missing.limit,
            missing.until_ns,
            reason,
            kind="no-failback",
            service=missing.service,
            nodes=(missing.node, missing.preferred),
        )
    reason = f"{names} failed back, or still had time to" if any(_healthy_spans(history)) else ""
    return tally.result(reason, otherwise="the cluster was never found recovered")


def missing_failbacks(history: History) -> Iterator[MissingFailback]:
    """Yield each service that stayed off its preferred node after a recovery, past its deadline or to the log's end."""
    topology, stack = history.topology, history.topology.stack
    for name in _failback_services(topology):
        # Only the next monitor updates the promotion score of a replica.
        follows_replica = stack.manages_resources and spans_nodes(topology, name)
        within_s = _WITHIN_S + (stack.placement_s(topology, name) if follows_replica else stack.failback_s or 0)
        for healthy in _healthy_spans(history):
            limit = TimeLimit(healthy.start_ns, within_s)
            waiting = history.logged(Span(healthy.start_ns, limit.due_ns))
            node = owner_at(history, name, waiting.end_ns)
            if waiting.end_ns not in healthy or node is None or node != owner_at(history, name, healthy.start_ns):
                continue
            better = (
                other for other in topology.preferred_nodes(name) if topology.services[name].domain.prefers(other, node)
            )
            running = (other for other in better if history.ran_throughout(other, waiting))
            if preferred := first(other for other in running if _can_regain(history, name, other)):
                yield MissingFailback(name, node, preferred, limit, healthy.end_ns)


def _healthy_spans(history: History) -> Iterator[Span]:
    """Yield the spans after a fault in which the cluster was healthy and no new fault began.

    The final recovery check gives the last span. Earlier ones come from the cluster's own status, while no fault had an
    impact. A failed action keeps a service off its node until it is cleaned up.
    """
    topology, final_ns, since_ns = history.topology, recovered_ns(history), FOREVER
    for event in history.events_of("state", "fault.begin", "healing", "recovery"):
        # A status without resources means that the configuration has not been read yet.
        has_status = isinstance(event, Status) and event.resources
        if has_status and not (status_problems(topology, event.data) or unmanaged_problems(topology, event.data)):
            since_ns = min(since_ns, event.t_ns if event.t_ns > history.first_fault_ns else FOREVER)
            continue
        span, since_ns = Span(since_ns, event.t_ns), FOREVER
        if (
            span.length_ns
            and span.end_ns <= final_ns
            and all(entry.impact == Impact() for entry in impairments(history, span))
        ):
            yield span
    if final_ns < FOREVER:
        yield history.logged(Span(final_ns, first_ns(history.of(FaultBegin, during=Span(final_ns + 1)))))


def _failback_services(topology: Topology) -> list[str]:
    """Return the services that their failover domain alone makes fail back."""
    return [
        name
        for name, service in topology.services.items()
        if service.domain.failback and topology.stack.failback_s is not None and is_independent(topology, name)
    ]


def _can_regain(history: History, name: str, node: str) -> bool:
    """Return whether the stack moves the service back to ``node``. Heartbeat does so only when the node rejoins."""
    stack = history.topology.stack
    departures = [move for move in interruptions(history, name) if move.old_owner == node]
    has_rejoined = bool(departures and history.boots(node, Span(departures[-1].start_ns + 1)))
    return stack.manages_resources or stack.moves_addresses_only or has_rejoined
