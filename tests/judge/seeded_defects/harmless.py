"""The controls: changes to a log that do not alter its meaning. None of them may make a passing run fail."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from tests.judge.seeded_defects.log_span import LogSpan

_REPEATABLE_KINDS = ("mount", "address", "listen", "quorum", "state", "drbd.role", "drbd.disk")


def delay_reports(span: LogSpan) -> list[Event]:
    """Each agent's reports arrive a little later, with a larger error bound."""
    late_ns = {node: span.random.randrange(20_000_000) for node in span.topology.nodes}
    return [
        replace(event, t_ns=event.t_ns + late_ns[event.node], late_ns=event.late_ns + late_ns[event.node])
        if event.source == "guest"
        else event
        for event in span.events
    ]


def skip_probes(span: LogSpan) -> list[Event]:
    """A client occasionally skips a probe."""
    return span.events_without(
        lambda event: event.kind in ("reply", "reply.routed") and event.data["ok"] and span.random.random() < 0.02
    )


def repeat_reports(span: LogSpan) -> list[Event]:
    """An agent repeats a report a moment later."""
    return [
        *span.events,
        *(
            replace(event, t_ns=event.t_ns + 1_000_000)
            for event in span.events
            if event.kind in _REPEATABLE_KINDS and span.random.random() < 0.5
        ),
    ]


def add_unrelated_events(span: LogSpan) -> list[Event]:
    """The log gains journal lines and status queries to a fence device."""
    new = []
    for ns in range(span.history.start_ns + SECOND, span.history.end_ns, 3 * SECOND):
        node = span.random.choice(span.topology.cluster_nodes)
        if span.history.power_at(node, ns) == "on" and span.history.power_at(node, ns - SECOND) == "on":
            new += [
                span.event(ns, "bmc", node, "bmc.request", action="status", sender="10.0.0.12"),
                span.event(ns, "bmc", node, "bmc.done", action="status", ok=True, error=None),
            ]
    return [*span.events, *new]


HARMLESS: tuple[Callable[[LogSpan], list[Event]], ...] = (
    delay_reports,
    skip_probes,
    repeat_reports,
    add_unrelated_events,
)
