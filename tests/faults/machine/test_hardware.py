"""How a slow CPU is confirmed."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults import make_fault

SLOW = make_fault("cpu-slow", node="rs-01", times=100)


def set_call_duration(cluster, node: str, seconds: float | None) -> None:
    """Make the system calls take ``seconds`` on a node. None makes them time out."""

    def answer(command):
        if seconds is None:
            raise Timeout("no answer", 3.0)
        cluster.clock.sleep(0.01)
        return 0, f"100 bytes copied, {seconds} s, 1 kB/s"

    cluster.sessions[node].answer = answer


def test_slowdown_is_confirmed_against_another_machine(cluster):
    set_call_duration(cluster, "rs-02", 0.002)
    set_call_duration(cluster, "rs-01", 0.2)
    assert SLOW.confirm(cluster, 0) == {"times": 100}
    set_call_duration(cluster, "rs-01", 0.1)
    with pytest.raises(FaultError, match="not confirmed: a system call takes 500.0 us on rs-01"):
        SLOW.confirm(cluster, 0)


def test_timeout_confirms_the_slowdown_unless_the_node_is_paused(cluster):
    set_call_duration(cluster, "rs-02", 0.002)
    set_call_duration(cluster, "rs-01", None)
    assert SLOW.confirm(cluster, 0)["times_at_least"] >= 100
    cluster.machines["rs-01"].pause()
    with pytest.raises(Timeout):
        SLOW.confirm(cluster, 0)
