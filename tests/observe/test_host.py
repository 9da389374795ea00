"""CPU wait times of process trees, as the kernel counts them."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from fenceline.observe import host
from fenceline.observe.host import HostObserver, waited_ns, waited_s
from fenceline.observe.log import EventLog
from tests.clocks import WAIT_TIMEOUT_S


def task(proc: Path, pid: int, thread: int, waited: int, children: str = "") -> None:
    folder = proc / str(pid) / "task" / str(thread)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "schedstat").write_text(f"123456 {waited} 99\n")
    (folder / "children").write_text(children)


def test_threads_and_children_count(tmp_path):
    task(tmp_path, 10, 10, 1000, "20 30 ")
    task(tmp_path, 10, 11, 200)
    task(tmp_path, 20, 20, 30)  # 30 has gone since
    assert waited_ns({"rs-01": [10], "rs-02": [], "gone": [99]}, str(tmp_path)) == {
        "rs-01": {10: 1000, 11: 200, 20: 30},
        "rs-02": {},
        "gone": {},
    }


def test_a_kernel_without_schedstats_or_children(tmp_path):
    task(tmp_path, 10, 10, 1000)
    (tmp_path / "10/task/10/children").unlink()
    assert waited_ns({"rs-01": [10]}, str(tmp_path)) == {"rs-01": {10: 1000}}
    (tmp_path / "10/task/10/schedstat").unlink()
    assert waited_ns({"rs-01": [10]}, str(tmp_path)) == {"rs-01": {}}


def test_wait_time_between_two_samples():
    before = {"rs-01": {1: 10**9, 2: 10**9}, "rs-02": {5: 7}}
    after = {"rs-01": {1: 15 * 10**8, 3: 10**9}, "rs-02": {}, "rs-03": {9: 10**8}}
    assert waited_s(before, after) == {"rs-01": 1.5, "rs-02": 0.0, "rs-03": 0.1}


@pytest.mark.integration
@pytest.mark.alone
@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="this kernel counts no waits")
def test_tasks_that_share_a_cpu_wait_for_it(monkeypatch):
    """Two busy tasks on one CPU each wait half of the time. A sleeping task does not wait."""
    monkeypatch.setattr(host, "SAMPLE_INTERVAL_S", 0.3)
    cpu = min(os.sched_getaffinity(0))
    busy = [
        subprocess.Popen([sys.executable, "-c", f"import os; os.sched_setaffinity(0, [{cpu}])\nwhile True: pass"])
        for _ in range(2)
    ]
    idle = subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE)
    log = EventLog()
    observer = HostObserver(lambda: {"busy": [busy[0].pid], "idle": [idle.pid]}, log)
    try:
        observer.start()
        event, _ = log.wait_for(
            lambda event: event.kind == "host.waited" and event.waits_s["busy"] > 0.1 and event.waits_s["idle"] < 0.05,
            WAIT_TIMEOUT_S,
            "a wait",
        )
        assert event.period_s >= 0.3 and event.source == "host"
    finally:
        observer.stop()
        for process in (*busy, idle):
            process.kill()
            process.wait(WAIT_TIMEOUT_S)
    assert not [thread for thread in threading.enumerate() if thread.name == "fenceline-host"]


def test_no_event_without_waiting(monkeypatch):
    monkeypatch.setattr(host, "SAMPLE_INTERVAL_S", 0.01)
    was_sampled = threading.Event()
    samples = []

    def tasks():
        samples.append(1)
        if len(samples) > 3:
            was_sampled.set()
        return {"off": []}

    log = EventLog()
    observer = HostObserver(tasks, log)
    observer.start()
    assert was_sampled.wait(WAIT_TIMEOUT_S)
    observer.stop()
    assert log.events() == []
