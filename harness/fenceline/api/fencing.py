"""Checks that a node is fenced, or is not."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.faults.node import lost_power_since
from fenceline.model.event import (
    ConsideredFenced,
    DeviceReply,
    DeviceRequest,
    Event,
    Power,
    PoweredOff,
    is_event,
    is_fencing,
)
from fenceline.scenario.context import ScenarioContext


def _fencing_of(context: ScenarioContext, node: str | None) -> Callable[[Event], bool]:
    """Return a predicate for the events that show a fencing of ``node``, or of any node.

    Fencing a node that is off cuts no power, so the report of its fence device or of the cluster counts instead.
    """

    def was_off(name: str, at_ns: int) -> bool:
        changes = (event for event in reversed(context.run.log.events()) if isinstance(event, Power))
        last = next((event for event in changes if event.node == name and event.t_ns < at_ns), None)
        return isinstance(last, PoweredOff) and not is_fencing(last)

    def matches(event: Event) -> bool:
        if isinstance(event, ConsideredFenced) and node in (None, event.target):
            if context.cluster.topology.attached:  # the node may be back before its power cut is known
                return lost_power_since(context.cluster, event.target, context.moments.when_steps_start_ns)
            return was_off(event.target, event.t_ns)
        if isinstance(event, DeviceReply) and event.ok and (event.cuts_power or event.action == "on"):
            # To reboot a node that is off, an agent only switches it on. It may be running before the reply.
            requests = filter(is_event(DeviceRequest, event.node), context.run.log.events())
            asked_ns = max((request.t_ns for request in requests if request.t_ns <= event.t_ns), default=event.t_ns)
            return node in (None, event.node) and was_off(event.node, asked_ns)
        return node in (None, event.node) and is_fencing(event)

    return matches


def expect_fenced(context: ScenarioContext, node: str | None, within_s: float) -> None:
    """Require that ``node`` is fenced, or else any node, as in a split that either side may win."""
    context.expect_event_since_last_action(_fencing_of(context, node), within_s, f"{node or 'somebody'} fenced")


def expect_not_fenced(context: ScenarioContext, node: str | None, for_s: float | None) -> None:
    """Require that the last When steps get no node fenced, or not ``node``. ``for_s`` limits the wait."""
    if for_s is None:
        context.settle()
    assertions = context.assertions_from(context.moments.unawaited_fencings_start_ns)
    assertions.expect_no_event(_fencing_of(context, node), for_s or 0.0, f"{node or 'a node'} was fenced")
