"""An action can be anchored to the moments of a failover that came shortly before it."""

from __future__ import annotations

from fenceline.chaos import anchoring
from fenceline.chaos.outcome import Outcome
from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict


def test_only_the_moments_just_before_the_action_are_found(web, monkeypatch):
    events = [
        Event(0, "scenario", None, "chaos", {}),
        Event(1 * SECOND, "guest", "rs-02", "mount", {"mountpoint": "/srv", "mounted": True}),
        Event(8 * SECOND, "guest", "rs-02", "address", {"ip": "10.0.0.1", "present": True}),
        Event(9 * SECOND, "scenario", None, "chaos.hit", {"number": 1}),
    ]
    monkeypatch.setattr(anchoring, "load_run", lambda folder: (events, web))
    assert anchoring.moments_before(Outcome(Verdict.FAIL, ""), 1) == [("node rs-02 has the VIP", 1.0)]
