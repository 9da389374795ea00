"""Exemptions for a service that did not go to an eligible node."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Ended, Span, to_ns
from fenceline.judge.timeline.ownership import Interruption, interruptions, ownership_intervals, resource_intervals
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.model.event import PoweredOn
from fenceline.model.verdict import ExemptionUse

FAILED_THERE = Exemption(
    "failed there before",
    "A fail count keeps a service off a node on which it has failed.",
    "Since the node booted, it has logged a failed monitor of the service, or a start that did not complete. If "
    "operations are not logged: the service has stopped there.",
)
PLACEMENT_OVERRIDDEN = Exemption(
    "placement overridden",
    "An administrator's move takes precedence over the failover domain.",
    "The service went to the node to which it was moved.",
)
BACK_BEFORE_TAKEOVER = Exemption(
    "back before msgwait",
    "With SBD, no node may take a service over before `msgwait` has passed.",
    "The old owner was a member again within `msgwait` of its loss.",
)


def failed_there(history: History, interruption: Interruption, node: str) -> list[ExemptionUse]:
    """Return an exemption if the service may have failed on ``node`` since it booted."""
    name, boot = interruption.service, history.last(PoweredOn, node, interruption.start_ns)
    since = Span(boot.t_ns if boot else history.start_ns, interruption.span.end_ns)
    starts_ns = (held.start.latest_ns for held in resource_intervals(history, name, node))
    start_was_tried = any(ns in interruption.span.widened(-1, -1) for ns in starts_ns)
    # The result of a remote node's monitor is logged by a member.
    are_operations_logged = history.has("start.begin") and node in history.topology.cluster_nodes
    has_failed = _has_logged_failure if are_operations_logged else _has_stopped
    if start_was_tried or has_failed(history, name, node, since):
        return FAILED_THERE.over(history, interruption.span, service=name, nodes=[node])
    for cause in () if are_operations_logged else causes_of(history).during(since):
        if (name, node) in cause.impact.ineligible_for or node in cause.impact.victims or name in cause.impact.stopped:
            return FAILED_THERE.over(history, interruption.span, cause.title, service=name, is_observed=False)
    return []


def _has_logged_failure(history: History, service: str, node: str, span: Span) -> bool:
    names, timeout_ns = resource_names(history.topology, [service]), to_ns(history.topology.stack.action_timeout_s)
    completed = [held.span.widened(timeout_ns) for held in ownership_intervals(history, service, node)]
    starts = resource_actions(history, "start.begin", node, names, span)
    has_incomplete_start = any(all(start.t_ns not in owned for owned in completed) for start in starts)
    return has_incomplete_start or bool(resource_actions(history, "monitor.failed", node, names, span))


def _has_stopped(history: History, service: str, node: str, span: Span) -> bool:
    stops = (stop for stop in interruptions(history, service) if (stop.old_owner, stop.how) == (node, Ended.RELEASED))
    return any(stop.start_ns in span for stop in stops)


def placement_overridden(history: History, move: Interruption) -> Iterator[ExemptionUse]:
    """Yield an exemption if a fault may have decided where the service went, and not only that it had to leave."""
    for cause in causes_of(history).during(move.span):
        impact, targets = cause.impact, cause.record.begin.targets
        if move.service in impact.disturbed | impact.unmanaged | impact.stopped and targets != (move.old_owner,):
            is_observed = cause.is_move_to(move.service, move.new_owner)
            yield from PLACEMENT_OVERRIDDEN.over(
                history, move.span, cause.title, service=move.service, is_observed=is_observed
            )
