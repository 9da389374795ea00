"""When the cluster stack began to start or stop a resource, which may be long before the effect is observed."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Edge, Key, Span, to_ns
from fenceline.judge.timeline.resources import resource_key
from fenceline.model.event import ResourceAction
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.topology import Topology


def resource_names(topology: Topology, services: Iterable[str], key: Key | None = None) -> set[str | None]:
    """Return the stack's names for the resources of ``services``, or those with ``key``. None is an unknown name."""
    return {
        resource_manager(topology.stack).resource_of(topology, name, resource)
        for name in services
        for resource in topology.services[name].group
        if key in (None, resource_key(resource))
    }


def may_be_among(resource: str, names: set[str | None]) -> bool:
    """Return whether ``resource`` is in ``names``. Any is if there are none (as for a replica), or one is unknown."""
    return not names or None in names or resource in names


def resource_actions(
    history: History, kind: str, node: str | None, names: set[str | None], span: Span
) -> list[ResourceAction]:
    """Return the events of ``kind``, such as "stop.begin", that may have happened on ``node`` within ``span``.

    They concern the resources with these ``names``.
    """
    return [
        action
        for action in history.of(ResourceAction, node, Span(span.start_ns), kind)
        if Edge.of(action).span.touches(span) and may_be_among(action.resource, names)
    ]


def action_begun(history: History, kind: str, node: str, names: set[str | None], span: Span) -> Edge | None:
    """Return the beginning of the action whose effect was observed at the end of ``span``, if the stack logged it."""
    span &= Span(span.end_ns - to_ns(history.topology.stack.action_timeout_s))
    return next(map(Edge.of, resource_actions(history, kind, node, names, span)), None)
