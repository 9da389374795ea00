"""Ctrl-C takes effect at waits, and not in the middle of a change."""

from __future__ import annotations

import signal

import pytest
from greenlet import greenlet

from fenceline.core.interrupts import interruptible_only_at_waits, uninterrupted, waiting
from fenceline.faults import FAULTS, make_fault
from fenceline.model.load import load_topology
from tests.fakes import make_cluster


@pytest.fixture(autouse=True)
def default_handler():
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    assert signal.signal(signal.SIGINT, handler) is signal.default_int_handler
    assert signal.SIGINT not in signal.pthread_sigmask(signal.SIG_BLOCK, ())


def press_ctrl_c(*_) -> None:
    signal.raise_signal(signal.SIGINT)


def test_interrupt_is_postponed_to_the_next_wait():
    done = []
    with pytest.raises(KeyboardInterrupt), interruptible_only_at_waits():
        with waiting():
            done.append("first wait")
        press_ctrl_c()
        done.append("change")
        with waiting():
            done.append("second wait")
    assert done == ["first wait", "change"]


def test_interrupt_ends_a_wait():
    done = []
    with pytest.raises(KeyboardInterrupt), interruptible_only_at_waits(), waiting():
        press_ctrl_c()
        done.append("wait")
    assert done == []


def test_wait_inside_uninterrupted_work_or_another_thread_is_no_exception():
    def wait():
        with waiting():
            done.append("wait")

    done = []
    with pytest.raises(KeyboardInterrupt), interruptible_only_at_waits():
        press_ctrl_c()
        with uninterrupted():
            wait()
        greenlet(wait).switch()
    assert done == ["wait", "wait"]


def test_injection_is_completed_and_logged_but_its_confirmation_is_not_awaited(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        cluster.log.listeners.append(lambda event: event.kind == "fault.begin" and press_ctrl_c())
        with pytest.raises(KeyboardInterrupt):
            cluster.faults.inject(make_fault("power-off", node="rs-01"))
        assert [event.kind for event in cluster.log.events()] == ["fault.begin", "power.off", "fault.injected"]
        assert len(cluster.faults.active) == 1


def test_healing_is_completed_on_all_nodes(tmp_path, monkeypatch):
    for method in ("confirm", "confirm_healed"):
        monkeypatch.setattr(FAULTS["software-stop"], method, lambda *_: {})
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        active = cluster.faults.inject(make_fault("software-stop", nodes="rs-01,rs-02"))
        cluster.sessions["rs-01"].answer = press_ctrl_c
        with pytest.raises(KeyboardInterrupt):
            cluster.faults.heal(active)
        assert "start" in cluster.sessions["rs-02"].commands[-1]
        assert active.healed and cluster.log.events()[-1].kind == "fault.healed"
