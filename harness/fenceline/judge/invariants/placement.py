"""Invariant: services respect their ordering, colocation and failover domain constraints."""

from __future__ import annotations

from itertools import product

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import is_independent
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.placement import failed_there, placement_overridden
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.eligibility import eligible_nodes
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Ended, Interval, IntervalSet, Span, check_overlap, is_after, to_ns
from fenceline.judge.timeline.node_states import BASELINE_NS
from fenceline.judge.timeline.ownership import Interruption, interruptions, resource_intervals
from fenceline.judge.timeline.resources import describe_start, resource_keys
from fenceline.model.event import View
from fenceline.model.stack_protocols import moved_with
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict

#: If colocated services are on two nodes for this long, they are not merely moving at different moments.
MAX_SPLIT_NS = 5 * SECOND
#: After this long as an eligible member, the cluster knows that the node is eligible. This allows for the ping
#: resource, which reports restored connectivity only after its next monitor and its ``dampen`` delay.
_ELIGIBLE_AFTER_S = 30.0


@invariant(
    "placement",
    order=110,
    step_text="every service was where it belongs",
    violated_when=(
        "A service broke a constraint of the topology. It started while a service that it comes `after` was not "
        "running, or that service stopped first. Two services that are `apart_from` each other shared a node. Two "
        "services that are `colocated_with` each other, or in one VRRP sync group, were on different nodes for 5 s. "
        "A service ran outside its `restricted` failover domain, or did not move to the most preferred eligible node."
    ),
)
def placement(history: History) -> CheckResult:
    """Check the topology's constraints on services.

    Only mounts, addresses and listening ports can be observed. A service is located where the first of these in its
    group is, and counts as started once the last one is there.
    """
    tally, topology, judged = Tally("placement", manual_changes(history)), history.topology, []
    for name, service in topology.services.items():
        peers = moved_with(topology.stack, topology, name) if topology.stack.moves_addresses_only else ()
        for relation, others, judge in (
            ("after", service.after, _judge_order),
            ("apart from", service.apart_from, _judge_apart),
            ("colocated with", service.colocated_with, _judge_colocation),
            ("in a sync group with", [other for other in peers if other > name], _judge_colocation),
        ):
            for other in others:
                judged.append(f"{name} {relation} {other}")
                judge(history, tally, name, other)
        if service.domain.restricted and service.domain.nodes:
            judged.append(f"{name} on {', '.join(service.domain.nodes)} only")
            _judge_domain(history, tally, name)
        if _is_placed_by_domain(topology, name):
            judged.append(f"{name} where its failover domain prefers it")
            for interruption in (move for move in interruptions(history, name) if not move.is_in_place):
                _judge_preference(history, tally, interruption)
    return tally.result("; ".join(judged), otherwise="no constraint between services or nodes")


def _located(history: History, name: str, index: int = 0) -> tuple[Interval, ...]:
    """Return the intervals of the service's observable resource number ``index``."""
    keys = resource_keys(history.topology.services[name])
    return history.held(keys[index]) if keys else ()


def _judge_order(history: History, tally: Tally, name: str, other: str) -> None:
    # A start that is only in the guest agent's initial report was not observed.
    for held in (held for held in _located(history, name) if held.span.start_ns > history.start_ns + BASELINE_NS):
        # (the other service had started, it had stopped); None where the error bounds leave the order open
        states = {
            (is_after(run.start, held.start), is_after(run.end, held.start)) for run in _located(history, other, -1)
        }
        if (True, False) not in states:
            may_have_run = any(started is not False and not stopped for started, stopped in states)
            reason = f"{name} started on {held.node} at {history.at(held.span.start_ns)}, while {other} did not run"
            tally.add(
                Verdict.UNKNOWN if may_have_run else Verdict.FAIL,
                held.span.start_ns,
                reason,
                held.start.event,
                kind="started-too-early",
                service=name,
                nodes=(held.node,),
            )
    runs_everywhere = history.topology.services[other].active == "all"
    for needed, held in product(_located(history, other), _located(history, name)):
        if (
            needed.ended is not Ended.RELEASED
            or held.ended is Ended.OFF
            or (runs_everywhere and needed.node != held.node)
        ):
            continue
        if is_after(held.start, needed.end) and is_after(held.end, needed.end) is False:
            reason = f"{other} stopped on {needed.node} at {history.at(needed.span.end_ns)}, before {name}"
            tally.fail(
                needed.span.end_ns,
                f"{reason}, which still ran on {held.node}",
                needed.end.event,
                *held.events,
                kind="stopped-too-late",
                service=name,
                nodes=(held.node,),
            )


def _judge_apart(history: History, tally: Tally, name: str, other: str) -> None:
    for held, other_held in product(_located(history, name), _located(history, other)):
        if held.node == other_held.node:
            verdict, at_ns = check_overlap(held, other_held)
            reason = f"{name} and {other} were both on {held.node} at {history.at(at_ns)}"
            tally.add(
                verdict,
                at_ns,
                reason,
                *held.events,
                *other_held.events,
                kind="not-apart",
                service=name,
                nodes=(held.node,),
            )


def _judge_colocation(history: History, tally: Tally, name: str, other: str) -> None:
    for held, other_held in product(_located(history, name), _located(history, other)):
        together = (interval.possible for interval in _located(history, other) if interval.node == held.node)
        for span in IntervalSet([history.logged(held.certain & other_held.certain)]) - together:
            if span.length_ns >= MAX_SPLIT_NS:
                reason = f"{history.from_to(span)} {name} was on {held.node} and {other} on {other_held.node}"
                tally.fail(
                    span,
                    reason,
                    *held.events,
                    *other_held.events,
                    kind="not-together",
                    service=name,
                    nodes=(held.node, other_held.node),
                )


def _judge_domain(history: History, tally: Tally, name: str) -> None:
    """Check that the service stays in its restricted domain. Ports are ignored: another program may use them."""
    outside = set(history.topology.service_nodes) - set(history.topology.preferred_nodes(name))
    for held in resource_intervals(history, name):
        if held.node in outside and held.key[0] != "listen":
            action = f"{describe_start(held.key)} at {history.at(held.span.start_ns)}"
            tally.fail(
                held.span.start_ns,
                f"{held.node}, which may never run {name}, {action}",
                *held.events,
                kind="outside-domain",
                service=name,
                nodes=(held.node,),
            )


def _is_placed_by_domain(topology: Topology, name: str) -> bool:
    """Return whether the failover domain alone chooses among several nodes for the service ``name``.

    With VRRP, the first node to miss the master may win. A cluster's own configuration may rank two nodes equally,
    which a failover domain cannot express.
    """
    has_choice = bool(topology.services[name].domain.nodes) and len(topology.service_nodes) > 2
    stack_may_choose = topology.stack.moves_addresses_only or topology.stack.runs_own_configuration
    return has_choice and not stack_may_choose and is_independent(topology, name)


def _judge_preference(history: History, tally: Tally, move: Interruption) -> None:
    """Check that a service that leaves its node moves to the most preferred eligible node."""
    if move.new_owner is None:
        return
    name, arrived_ns = move.service, move.span.end_ns
    span = move.span.widened(to_ns(_ELIGIBLE_AFTER_S)) & Span(history.ready_ns)
    view, domain = history.last(View, move.new_owner, arrived_ns), history.topology.services[name].domain
    for node in eligible_nodes(history, move, span):
        if not domain.prefers(node, move.new_owner) or (view and node not in view.members):
            continue
        uses = [*placement_overridden(history, move), *failed_there(history, move, node)]
        if not tally.use(uses):
            reason = (
                f"{name} left {move.old_owner} at {history.at(move.start_ns)} and moved to {move.new_owner} at "
                f"{history.at(arrived_ns)}, though its failover domain prefers {node}, which was eligible all the time"
            )
            nodes = move.new_owner, node
            tally.fail(arrived_ns, reason, move.event, unless=uses, kind="not-preferred", service=name, nodes=nodes)
            return
