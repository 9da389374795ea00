"""The controls: changes to a log that do not alter its meaning. None of them may make a passing run fail."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from tests.judge.planted.scenes import Scene

_SAID_AGAIN = ("mount", "address", "listen", "quorum", "state", "drbd.role", "drbd.disk")


def delay_reports(scene: Scene) -> list[Event]:
    """Each agent's reports arrive a little later, with a larger error bound."""
    late_ns = {node: scene.random.randrange(20_000_000) for node in scene.topology.nodes}
    return [
        replace(event, t_ns=event.t_ns + late_ns[event.node], late_ns=event.late_ns + late_ns[event.node])
        if event.source == "guest"
        else event
        for event in scene.events
    ]


def skip_probes(scene: Scene) -> list[Event]:
    """A client occasionally skips a probe."""
    return scene.but(
        lambda event: event.kind in ("reply", "reply.routed") and event.data["ok"] and scene.random.random() < 0.02
    )


def repeat_reports(scene: Scene) -> list[Event]:
    """An agent repeats a report a moment later."""
    return [
        *scene.events,
        *(
            replace(event, t_ns=event.t_ns + 1_000_000)
            for event in scene.events
            if event.kind in _SAID_AGAIN and scene.random.random() < 0.5
        ),
    ]


def add_unrelated_events(scene: Scene) -> list[Event]:
    """The log gains journal lines and status queries to a fence device."""
    new = []
    for ns in range(scene.history.start_ns + SECOND, scene.history.end_ns, 3 * SECOND):
        node = scene.random.choice(scene.topology.cluster_nodes)
        if scene.history.power_at(node, ns) == "on" and scene.history.power_at(node, ns - SECOND) == "on":
            new += [
                scene.tell(ns, "bmc", node, "bmc.request", action="status", **{"from": "10.0.0.12"}),
                scene.tell(ns, "bmc", node, "bmc.done", action="status", ok=True, error=None),
            ]
    return [*scene.events, *new]


HARMLESS: tuple[Callable[[Scene], list[Event]], ...] = (
    delay_reports,
    skip_probes,
    repeat_reports,
    add_unrelated_events,
)
