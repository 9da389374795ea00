"""Exemptions for a service that did not go to an eligible node."""

from __future__ import annotations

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
    "operations are not logged: the service has stopped there, or a confirmed fault hit it there.",
)
PLACEMENT_OVERRIDDEN = Exemption(
    "placement overridden",
    "An administrator's move, stop or maintenance takes precedence over the failover domain. So do lost pings.",
    "A confirmed fault acted on this service when it moved, and did not target only the node that it left.",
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
    has_failed = _has_logged_failure if are_operations_logged else _may_have_failed
    applies = start_was_tried or has_failed(history, name, node, since)
    return FAILED_THERE.over(history, interruption.span, service=name, nodes=[node]) if applies else []


def _has_logged_failure(history: History, service: str, node: str, span: Span) -> bool:
    names, timeout_ns = resource_names(history.topology, [service]), to_ns(history.topology.stack.action_timeout_s)
    completed = [held.span.widened(timeout_ns) for held in ownership_intervals(history, service, node)]
    starts = resource_actions(history, "start.begin", node, names, span)
    has_incomplete_start = any(all(start.t_ns not in owned for owned in completed) for start in starts)
    return has_incomplete_start or bool(resource_actions(history, "monitor.failed", node, names, span))


def _may_have_failed(history: History, service: str, node: str, span: Span) -> bool:
    stops = (stop for stop in interruptions(history, service) if (stop.old_owner, stop.how) == (node, Ended.RELEASED))
    impacts = (cause.impact for cause in causes_of(history).during(span) if not cause.record.unconfirmed)
    return any(stop.start_ns in span for stop in stops) or any(
        (service, node) in impact.ineligible_for or node in impact.victims or service in impact.stopped
        for impact in impacts
    )


def placement_overridden(history: History, move: Interruption) -> list[ExemptionUse]:
    """Return an exemption if a fault may have decided where the service went, and not only that it had to leave."""
    acting = (
        cause
        for cause in causes_of(history).during(move.span)
        if move.service in cause.impact.disturbed | cause.impact.unmanaged | cause.impact.stopped
        if not cause.record.unconfirmed and cause.record.begin.targets != (move.old_owner,)
    )
    return [
        use
        for cause in acting
        for use in PLACEMENT_OVERRIDDEN.over(history, move.span, cause.title, service=move.service)
    ]
