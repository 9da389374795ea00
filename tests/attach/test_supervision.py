"""What stops a live run: `fenceline cluster abort`, a violated safety invariant, and the user's probe."""

from __future__ import annotations

import contextlib
import threading
from types import SimpleNamespace

import pytest

from fenceline.attach import supervision
from fenceline.attach.cleanup import abort_marker
from fenceline.attach.stop import StopSwitch
from fenceline.cli import main
from fenceline.core.clock import HOST_CLOCK
from fenceline.journal.journal import ATTACHED_AGENT, Journal
from tests.clocks import eventually
from tests.judge.logs import B, Log


@pytest.fixture
def supervise(tmp_path, monkeypatch):
    """Return a function that supervises a run whose events ``read_events`` returns, and returns its cluster."""
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    for interval in ("_MARKER_INTERVAL_S", "_SAFETY_INTERVAL_S", "_PROBE_INTERVAL_S"):
        monkeypatch.setattr(supervision, interval, 0.01)
    with contextlib.ExitStack() as stack:

        def start(read_events, abort_probe=None):
            cluster = SimpleNamespace(
                clock=HOST_CLOCK,
                journal=Journal(tmp_path / "journal/run.jsonl"),
                stop_switch=StopSwitch(),
                topology=Log().topology,
                log=SimpleNamespace(complete_events=read_events),
            )
            stack.callback(cluster.journal.close, remove=False)
            stack.callback(supervision.Supervision(cluster, abort_probe).close)
            return cluster

        yield start


def _healthy() -> Log:
    return Log().baseline().ready()


def _stop_reason(cluster) -> str:
    eventually(lambda: cluster.stop_switch.reason)
    return cluster.stop_switch.reason


def test_a_second_mount_stops_the_run_and_a_healthy_cluster_does_not(supervise):
    healthy, broken = _healthy().end(5).events, _healthy().mount(2, B).end(5).events
    logs = [broken, healthy, healthy]
    assert _stop_reason(supervise(logs.pop)) == 'the safety invariant "single mount" was violated'
    assert not logs


def test_a_failed_abort_probe_stops_the_run(supervise):
    assert _stop_reason(supervise(lambda: _healthy().events, "exit 3")) == "the abort probe exited with status 3"


def test_an_error_in_the_supervision_stops_the_run(supervise):
    assert _stop_reason(supervise([].pop)).startswith("its supervision failed: IndexError")


def test_abort_stops_the_run_and_waits_for_its_end(supervise, capsys):
    cluster = supervise(lambda: _healthy().events)
    assert main(["cluster", "abort"]) == 0 and "no run on an attached cluster is active" in capsys.readouterr().out
    cluster.journal.begin(ATTACHED_AGENT, node=B)

    def end_when_stopped():
        _stop_reason(cluster)
        cluster.journal.close(remove=True)

    run = threading.Thread(target=end_when_stopped)
    run.start()
    assert main(["cluster", "abort"]) == 0 and "the run has ended" in capsys.readouterr().out
    run.join()
    assert cluster.stop_switch.reason == "`fenceline cluster abort` was called"
    assert not abort_marker(cluster.journal.path).exists()
