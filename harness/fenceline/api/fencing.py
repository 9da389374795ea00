"""Checks that a node is fenced, or is not."""

from __future__ import annotations

from fenceline.faults.node import lost_power_since
from fenceline.model.event import (
    ConsideredFenced,
    DeviceReply,
    Event,
    is_event,
    is_fencing,
)
from fenceline.scenario.context import ScenarioContext


def was_fenced(node: str | None = None):
    """Return a predicate for events in which ``node``, or any node, is fenced by its BMC, its watchdog or a poison
    pill.
    """
    return lambda event: is_fencing(event) and (node is None or event.node == node)


def was_already_off(context: ScenarioContext, node: str):
    """Return a predicate for events in which a fence device reports success for a node that had already lost power.

    No power is cut in that case, but the cluster regards the node as fenced.
    """

    def matches(event: Event) -> bool:
        if context.cluster.topology.attached and is_event(ConsideredFenced, target=node)(event):
            # Nothing observes the fence devices, so the cluster's own log has to do.
            return lost_power_since(context.cluster, node, context.moments.when_steps_start_ns)
        if not isinstance(event, DeviceReply) or event.node != node or not event.ok:
            return False
        power_events = [
            earlier.kind
            for earlier in context.cluster.log.events()
            if earlier.node == node and earlier.kind in ("power.on", "power.off") and earlier.t_ns <= event.t_ns
        ]
        return power_events[-1:] == ["power.off"]

    return matches


def expect_fenced(context: ScenarioContext, node: str | None, within_s: float) -> None:
    """Require that ``node`` is fenced, or else any node, as in a split that either side may win."""
    candidates = [node] if node else context.cluster.topology.nodes
    matches = [was_fenced(node), *(was_already_off(context, name) for name in candidates)]
    context.since_fault.expect_event(
        lambda event: any(is_match(event) for is_match in matches),
        within_s,
        f"{node or 'somebody'} fenced",
        context.moments.fault_step_start_ns,
    )


def expect_not_fenced(context: ScenarioContext, node: str | None, for_s: float | None) -> None:
    """Require that neither the last When steps nor the next ``for_s`` get ``node``, or any node, fenced."""
    if for_s is None:
        context.wait_for_fault_effects()
    context.since_when_steps.expect_no_event(was_fenced(node), for_s or 0.0, f"{node or 'a node'} was fenced")
