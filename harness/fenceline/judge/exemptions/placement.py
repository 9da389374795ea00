"""Exemptions for a service that did not go to an eligible node."""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.events import PowerOn
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Ended, Span
from fenceline.judge.timeline.ownership import Interruption, interruptions, resource_intervals
from fenceline.model.verdict import ExemptionUse

FAILED_THERE = Exemption(
    "failed there before",
    "A fail count keeps a service off a node on which it has failed.",
    "Since the node booted, the service has stopped there, a start was tried there, or a fault hit it there.",
)
ADMINISTERED = Exemption(
    "placed by an administrator",
    "An administrator's move, stop or maintenance takes precedence over the failover domain.",
    "Such a fault was active for this service when it moved.",
)
BACK_BEFORE_TAKEOVER = Exemption(
    "back before msgwait",
    "With SBD, no node may take a service over before `msgwait` has passed.",
    "The old owner was a member again within `msgwait` of its loss.",
)


def failed_there(history: History, interruption: Interruption, node: str) -> list[ExemptionUse]:
    """Return an exemption if the service may have failed on ``node`` since it booted."""
    name, boot = interruption.service, history.last(PowerOn, node, interruption.start_ns)
    since = Span(boot.t_ns if boot else history.start_ns, interruption.span.end_ns)
    starts_ns = (held.start.latest_ns for held in resource_intervals(history, name, node))
    start_was_tried = any(ns in interruption.span.widened(-1, -1) for ns in starts_ns)
    has_stopped_there = any(
        (other.old_owner, other.how) == (node, Ended.RELEASED)
        and since.start_ns <= other.start_ns < interruption.start_ns
        for other in interruptions(history, name)
    )
    was_hit = any(
        (name, node) in impact.ineligible_for or node in impact.victims or name in impact.disturbed | impact.stopped
        for impact in (cause.impact for cause in causes_of(history).during(since))
    )
    applies = start_was_tried or has_stopped_there or was_hit
    return FAILED_THERE.over(history, interruption.span, service=name, nodes=[node]) if applies else []


def administered(history: History, interruption: Interruption) -> list[ExemptionUse]:
    """Return an exemption if an administrator had moved, stopped or unmanaged the service at that time."""
    name, causes = interruption.service, causes_of(history).during(interruption.span)
    acting = (
        cause for cause in causes if name in cause.impact.disturbed | cause.impact.unmanaged | cause.impact.stopped
    )
    return [use for cause in acting for use in ADMINISTERED.over(history, interruption.span, cause.title, service=name)]
