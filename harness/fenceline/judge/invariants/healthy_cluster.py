"""Invariant: before the first fault, no node is fenced and no service moves."""

from __future__ import annotations

from itertools import pairwise

from fenceline.judge.check_results import Tally
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fencings import (
    cut_requests,
    describe_fencing,
    describe_request,
    describe_shutdown,
    fencings,
)
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.resources import all_resource_keys, describe_start
from fenceline.model.event import Event, PoweredOff, is_self_shutdown
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "healthy cluster fences nobody",
    harm=Harm.INTERRUPTION,
    order=140,
    violated_when=(
        "Before the first fault, a node was fenced, even while the cluster was forming. Or, between the cluster "
        "being ready and the first fault, a node rebooted or shut down by itself, or a service moved. Manual changes "
        "to a cluster of `fenceline cluster up` are logged as the fault `by-hand`."
    ),
)
def healthy_cluster_fences_nobody(history: History) -> CheckResult:
    """Check that no node is fenced or reboots, and nothing moves, between readiness and the first fault.

    Administrative actions count as faults. While the cluster forms, it may move services but must not fence. For
    example, two nodes that start after a power failure must not fence each other.
    """
    tally, healthy = Tally("healthy cluster fences nobody"), Span(history.ready_ns + 1, history.first_fault_ns - 1)

    def add(kind: str, node: str, ns: int, action: str, *events: Event, phase: str = "before any fault") -> None:
        tally.fail_unless_starved(history, Span(ns, ns), f"{action}, {phase}", *events, kind=kind, nodes=(node,))

    # A fencing that began before the fault, such as a poison pill already written, is no reaction to it.
    for fencing in fencings(history):
        if fencing.requested_ns < history.first_fault_ns and not fencing.was_off:
            phase = "before any fault" if fencing.requested_ns in healthy else "while the cluster formed"
            kind = "fenced" if fencing.requested_ns in healthy else "fenced-while-forming"
            add(kind, fencing.node, fencing.at_ns, describe_fencing(history, fencing), fencing.events[-1], phase=phase)
    for stop in filter(is_self_shutdown, history.of(PoweredOff, during=healthy)):
        tally.fail(
            stop.t_ns,
            f"{describe_shutdown(history, stop)}, before any fault",
            stop,
            kind="shut-down",
            nodes=(stop.node,),
        )
    for request in cut_requests(history, during=healthy):
        add("fencing-requested", request.node, request.t_ns, describe_request(history, request), request)
    for key in (key for key in all_resource_keys(history.topology) if key[0] in ("mount", "address", "leader")):
        for earlier, later in pairwise(history.held(key)):
            if later.node != earlier.node and (ns := later.span.start_ns) in healthy:
                action = f"{later.node} {describe_start(key)} at {history.at(ns)}, which {earlier.node} had"
                add("moved", later.node, ns, action, *earlier.events, *later.events)
    period = " before the first fault" if history.first_fault_ns < FOREVER else ""
    return tally.result(f"nobody was fenced and nothing moved{period}")
