"""Tracking the cluster's state from its events."""

from __future__ import annotations

import pytest

from fenceline.chaos.states import State, StateTracker, track_states
from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from fenceline.model.load import load_topology
from tests.provision.declared import etcd_topology

A, B, S = "rs-01", "rs-02", "san-01"


class Log:
    """Builds an event log that starts with a healthy web-iscsi. Times are in seconds."""

    def __init__(self, topology) -> None:
        self.tracker, self.events, self.now = StateTracker(topology), [], 0.0
        for node in (A, B):
            self.at(0, node, "agent.start", source="guest").at(0, node, "quorum", quorate=True, members=[A, B])
        self.holds(A).serves(A).at(0, None, "ready").after(5).serves(A)

    def after(self, seconds: float) -> Log:
        self.now += seconds
        return self

    def at(self, seconds: float, node: str | None, kind: str, source: str = "x", **data) -> Log:
        self.now += seconds
        event = Event(round(self.now * SECOND), source, node, kind, data)
        self.events.append(event)
        self.tracker.add_event(event)
        return self

    def holds(self, node: str, *, mount=True, address=True, port=True) -> Log:
        return (
            self.at(0, node, "mount", mountpoint="/srv/www", mounted=mount)
            .at(0, node, "address", ip="192.168.98.244/24", present=address)
            .at(0, node, "listen", port=80, present=port)
        )

    def serves(self, node: str | None) -> Log:
        return self.at(0.2, node, "reply", service="web", ok=node is not None, sent_ns=0, sender=node)

    def silent(self, seconds: float = 1.0) -> Log:
        for _ in range(int(seconds / 0.2)):
            self.serves(None)
        return self

    @property
    def state(self) -> State:
        return self.tracker.state


@pytest.fixture
def log(web):
    return Log(web)


def test_a_healthy_cluster_is_steady(log):
    assert log.state is State.STEADY and log.tracker.role(A) == "serves" and log.tracker.role(B) == "stands by"
    assert log.tracker.role(S) == "storage" and log.tracker.role(None) == "cluster"
    assert log.tracker.role(B, "fence-device-dead") == "fencing device"
    assert log.tracker.active_node("web") == A


def test_a_dead_node_is_being_detected_until_the_membership_changes(log):
    log.at(0, A, "power.off", why="power_off")
    assert log.state is State.DETECTING
    log.at(1, B, "quorum", quorate=True, members=[B])
    assert log.state is State.FORMING
    log.after(2).serves(B)
    assert log.state is State.DEGRADED


def test_fencing_lasts_from_the_request_until_the_power_is_off(log):
    log.at(0, B, "quorum", quorate=True, members=[B]).at(0.1, A, "bmc.request", action="reset")
    assert log.state is State.FENCING
    log.at(0.5, A, "power.off", why="fence")
    assert log.state is not State.FENCING


def test_fencing_a_node_that_is_already_off_ends_with_the_bmc_reply(log):
    log.at(0, A, "power.off", why="fault").at(2, A, "bmc.request", action="off")
    assert log.state is State.FENCING
    log.at(0.1, A, "bmc.done", action="off", ok=True)
    assert log.state is not State.FENCING


def test_the_activity_names_the_next_resource_of_the_group(log):
    log.at(0, A, "power.off", why="fence").at(0, B, "quorum", quorate=True, members=[B]).silent()
    assert log.tracker.activity == "taking over: filesystem"
    log.holds(B, address=False, port=False).silent()
    assert log.tracker.activity == "taking over: vip"
    log.holds(B, port=False).silent()
    assert log.tracker.activity == "taking over: daemon"
    log.holds(B).after(1).serves(B)
    assert log.tracker.role(B) == "serves" and log.state is State.DEGRADED


def test_a_return_to_the_preferred_node_of_a_healthy_cluster_is_a_failback(log):
    log.holds(A, mount=False, address=False, port=False).holds(B).serves(B).after(1)
    log.holds(B, mount=False, address=False, port=False).holds(A, address=False, port=False).silent()
    assert log.tracker.activity == "failing back: vip"


def test_a_restart_on_the_preferred_node_is_not_a_failback(log):
    log.holds(A, port=False).silent()
    assert log.tracker.activity == "taking over: daemon"


def test_a_service_that_runs_nowhere_in_a_complete_cluster_is_stopped(log):
    log.holds(A, mount=False, address=False, port=False).silent()
    assert log.state is State.STOPPED


def test_a_member_without_quorum(log):
    log.at(0, B, "quorum", quorate=False, members=[B])
    assert log.state is State.NO_QUORUM


def test_the_quorum_of_a_powered_off_node_is_ignored(log):
    log.at(0, B, "quorum", quorate=False, members=[B]).at(0, B, "power.off", why="fence").after(2).serves(A)
    log.at(0, A, "quorum", quorate=True, members=[A]).after(2).serves(A)
    assert log.state is State.DEGRADED


def test_an_inconsistent_replica_means_resyncing():
    tracker = StateTracker(load_topology("ledger-drbd"))
    tracker.add_event(Event(10 * SECOND, "guest", "rs-02", "drbd.disk", {"resource": "r0", "disk": "Inconsistent"}))
    assert tracker.state is State.RESYNCING
    tracker.add_event(Event(11 * SECOND, "guest", "rs-02", "drbd.disk", {"resource": "r0", "disk": "UpToDate"}))
    assert tracker.state is State.STEADY


def test_a_cluster_without_a_leader_is_electing(log):
    log.at(0, A, "state", coordinator=None)
    assert log.state is State.ELECTING
    log.at(0, A, "state", coordinator=B)
    assert log.state is State.STEADY and log.tracker.role(B) == "coordinator"


def test_the_vip_owner_is_the_active_node_of_an_application_that_names_none(log):
    log.at(0.2, None, "reply", service="web", ok=True, sent_ns=0)
    assert log.tracker.active_node("web") == A


def test_there_is_no_active_node_if_the_last_reply_is_old(log):
    log.silent(3)
    assert log.tracker.active_node("web") is None


def test_live_and_saved_events_give_the_same_states(log):
    log.at(0, A, "power.off", why="power_off").at(1, B, "quorum", quorate=True, members=[B]).silent()
    log.at(0.1, A, "bmc.request", action="off").at(0.4, A, "power.off", why="fence").holds(B).after(2).serves(B)
    assert track_states(log.events, log.tracker.topology).states == log.tracker.states
    assert log.tracker.states[:2] == ["forming", "steady"] and log.tracker.states[-1] == "degraded"


def test_with_load_balancers_the_vip_owner_is_the_active_node():
    """Regression: chaos took the real server that replied for the active node, and killed keepalived there."""
    tracker = StateTracker(load_topology("haproxy-keepalived"))
    vip = str(tracker.topology.services["web"].vip.address)
    for node in ("lb1", "lb2"):
        tracker.add_event(Event(1, "guest", node, "address", {"ip": vip, "present": node == "lb2"}))
    tracker.add_event(
        Event(2, "client", "www2", "reply", {"service": "web", "ok": True, "sent_ns": 0, "sender": "www2"})
    )
    assert tracker.active_node("web") == "lb2" and tracker.role("www2") == "real server"


def test_directors_without_a_shared_membership_are_steady():
    tracker = StateTracker(load_topology("haproxy-keepalived"))
    for node in ("lb1", "lb2"):
        tracker.add_event(Event(1, "guest", node, "quorum", {"quorate": True, "members": [node]}))
    tracker.add_event(Event(5 * SECOND, "guest", "lb1", "tick", {}))
    assert tracker.state is State.STEADY
    tracker.add_event(Event(6 * SECOND, "machine", "lb2", "power.off", {"why": "power_off"}))
    assert tracker.state is State.DEGRADED


def test_the_leader_of_a_declared_service_is_its_active_node():
    log = Log(etcd_topology()).at(0, "e2", "leader", present=True)
    assert log.at(0.2, "e1", "reply", service="store", ok=True, sent_ns=0).tracker.active_node("store") == "e2"
    log.at(0, "e2", "power.paused").at(0, "e3", "leader", present=True)
    assert log.at(0.2, "e1", "reply", service="store", ok=True, sent_ns=0).tracker.active_node("store") == "e3"
