"""How a slow CPU is confirmed."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults import make_fault

SLOW = make_fault("cpu-slow", node="rs-01", times=100)


def takes(cluster, node: str, seconds: float | None) -> None:
    """The calls take ``seconds`` on ``node``; None: longer than anybody waits."""
    def answer(command):
        if seconds is None:
            raise Timeout("no answer", 3.0)
        cluster.clock.sleep(0.01)
        return 0, f"100 bytes copied, {seconds} s, 1 kB/s"
    cluster.sessions[node].answer = answer


def test_it_is_confirmed_by_the_calls_of_another_machine(cluster):
    takes(cluster, "rs-02", 0.002)
    takes(cluster, "rs-01", 0.2)
    assert SLOW.confirm(cluster, 0) == {"times": 100}
    takes(cluster, "rs-01", 0.1)
    with pytest.raises(FaultError, match="not confirmed: a system call takes 500.0 us on rs-01"):
        SLOW.confirm(cluster, 0)


def test_one_that_is_too_slow_to_answer_is_not_waited_for_unless_it_stands_still(cluster):
    takes(cluster, "rs-02", 0.002)
    takes(cluster, "rs-01", None)
    assert SLOW.confirm(cluster, 0)["times_at_least"] >= 100
    cluster.machines["rs-01"].pause()
    with pytest.raises(Timeout):
        SLOW.confirm(cluster, 0)
