"""The harness does not power on a node while its fencing is in progress."""

from __future__ import annotations

import pytest

from fenceline.fencing.progress import is_being_fenced
from fenceline.machines.protocol import Power
from fenceline.model.event import Event

SECOND = 10**9
NODE = "rs-01"


def at(seconds, kind, node=NODE, **data):
    source = "bmc" if kind.startswith("bmc") else "machine"
    return Event(round(seconds * SECOND), source, node, kind, data)


CUT = (
    at(1, "bmc.request", action="off"),
    at(1.1, "power.off", why="fence"),
    at(1.2, "bmc.done", action="off", ok=True),
)
POWERED_ON_AGAIN = (*CUT, at(2, "bmc.request", action="on"), at(2.1, "bmc.done", action="on", ok=True))


@pytest.mark.parametrize(
    ("events", "seconds", "is_at_work"),
    [
        (CUT, 1.3, True),
        (CUT, 6.0, True),
        (CUT, 6.3, False),  # no further request: it stays off
        (CUT[:2], 30, True),  # a slow device that has not replied yet
        ((*CUT, at(2, "bmc.request", action="status")), 30, True),
        (POWERED_ON_AGAIN, 2.2, False),
        ((*CUT, at(2, "power.on")), 2.2, False),
        ((at(1, "power.off", why="power_off"), at(1.1, "bmc.request", action="status")), 1.2, False),
        ((), 1.0, False),
    ],
)
def test_fencing_is_in_progress_until_power_on_or_silence(events, seconds, is_at_work):
    assert is_being_fenced(events, NODE, round(seconds * SECOND)) is is_at_work
    others = tuple(Event(event.t_ns, event.source, "rs-02", event.kind, event.data) for event in events)
    assert not is_being_fenced(others, NODE, round(seconds * SECOND))


def test_a_manual_power_on_waits_for_the_device(cluster):
    log, machine = cluster.log, cluster.machines[NODE]
    machine.power_off()
    log.record("bmc", NODE, "bmc.request", {"action": "off"})
    log.record("machine", NODE, "power.off", {"why": "fence"})
    started_at = cluster.clock.now_ns()

    def device():
        machine.start()
        log.record("bmc", NODE, "bmc.done", {"action": "on", "ok": True})

    cluster.clock.soon(0.1, log.record, "bmc", NODE, "bmc.done", {"action": "off", "ok": True})
    cluster.clock.soon(4, device)
    cluster.power_on(NODE)
    assert machine.power() is Power.ON and cluster.clock.now_ns() - started_at >= 4 * SECOND
    assert [event.kind for event in log.events() if event.t_ns >= started_at and event.kind == "power.on"] == [
        "power.on"
    ]
