"""Kills a run at every step of its journal and at random moments, reaps it, and checks that nothing is left.

The runs are miniatures, but use the real journal, fabric, process groups and folders. ``benchmarks/reap_kill.py`` does
the same with whole clusters.
"""

from __future__ import annotations

import os
import random
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from fenceline.host import process
from fenceline.journal.journal import Journal
from fenceline.machines.network.fabric import Fabric
from fenceline.machines.reaper import reap
from fenceline.model.load import load_topology
from tests.clocks import WAIT_TIMEOUT_S, eventually

TOPOLOGY = Path(__file__).parents[2] / "topologies" / "web-iscsi.yaml"
RANDOM_KILLS = 300  # runs without a fabric, about 10 ms each
RANDOM_FABRIC_KILLS = 60  # runs with a fabric, about 200 ms each
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root to make a network namespace"),
]


class KillingJournal(Journal):
    """Kills its own process at its ``step``-th write: ``before`` it, with half the line ``torn``, or ``after`` it."""

    def __init__(self, path: Path, step: int, kill_point: str) -> None:
        self._left, self._kill_point = step, kill_point
        super().__init__(path)

    def _write(self, line: dict) -> None:
        self._left -= 1
        if self._left == 0 and self._kill_point == "before":
            os.kill(os.getpid(), signal.SIGKILL)
        if self._left == 0 and self._kill_point == "torn":
            os.write(self._fd, b'{"op":"do","id":99,"ki')
            os.kill(os.getpid(), signal.SIGKILL)
        super()._write(line)
        if self._left == 0 and self._kill_point == "after":
            os.kill(os.getpid(), signal.SIGKILL)


def miniature_run(journal: Journal, identity: str, with_fabric: bool) -> None:
    """Use the journal from start to end, in the same order as ``Cluster``."""
    folder = Path(tempfile.gettempdir()) / f"fl-{identity}"
    folder_entry = journal.begin("folder", path=str(folder))
    folder.mkdir()
    (folder / "lun.raw").write_bytes(bytes(1000))
    fabric = None
    if with_fabric:
        fabric = Fabric(identity, load_topology(TOPOLOGY), journal)
        fabric.create()
    machines = []
    for _ in range(3):
        # A machine is a process group with one member that forks, and its pid is recorded only once it runs. In the
        # fabric the reaper finds an unrecorded machine. Outside it, the machine waits for a go-ahead that a dead run
        # never sends.
        command = ["sh", "-c", "read go || exit 0; sleep 600 & exec sleep 600"]
        started = subprocess.Popen(
            fabric.command(command) if fabric else command,
            start_new_session=True,
            cwd=folder,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={"FENCELINE_TEST": identity, "PATH": os.environ["PATH"]},
        )
        if fabric:
            started.stdin.write(b"go\n")
            started.stdin.flush()
        entry = journal.begin("process", pid=started.pid, start_time=process.start_time(started.pid), group=True)
        if not fabric:
            started.stdin.write(b"go\n")
            started.stdin.flush()
        machines.append((started, entry))
    fault = journal.begin("fault", name="network-cut", parameters={})
    if fabric:
        fabric.set_link("rs-01", "heartbeat", up=False)
    journal.done(fault)
    for started, entry in reversed(machines):
        process.kill_group(started.pid)
        started.wait()
        journal.done(entry)
    if fabric:
        fabric.close()
    shutil.rmtree(folder)
    journal.done(folder_entry)
    journal.close(remove=True)


class Moments:
    """Random moments within a run, whose length is estimated from the latest runs. Two thirds fall before its end."""

    def __init__(self, length: float) -> None:
        self._length, self._chance = length, random.Random(20260214)

    def next(self) -> float:
        return self._chance.uniform(0, self._length)

    def reported(self, was_running: bool) -> bool:
        self._length *= 1.1 if was_running else 0.8
        return was_running


def killed(
    make: Callable[[Path], Journal], state: Path, identity: str, with_fabric: bool, after: float | None = None
) -> bool:
    """Do a run in a forked process that kills itself or is killed ``after`` seconds. Return whether it was killed."""
    pid = os.fork()
    if pid == 0:
        try:
            miniature_run(make(state / f"{identity}.jsonl"), identity, with_fabric)
        finally:
            os._exit(7 if (state / f"{identity}.jsonl").exists() else 0)
    if after is not None:
        time.sleep(after)
        os.kill(pid, signal.SIGKILL)
    _, status = os.waitpid(pid, 0)
    assert os.WIFSIGNALED(status) or os.WEXITSTATUS(status) == 0, "the fake run failed by itself"
    return os.WIFSIGNALED(status)


def leftovers(identity: str) -> list[str]:
    """Return the leftovers of the run ``identity``."""
    name = f"fl-{identity}"
    left = [str(path) for path in (Path("/var/run/netns") / name, Path(tempfile.gettempdir()) / name) if path.exists()]
    if name in Path("/proc/self/mountinfo").read_text():
        left.append("a mount")
    for entry in os.listdir("/proc"):
        if entry.isdigit():
            try:
                marked = f"FENCELINE_TEST={identity}".encode() in Path(f"/proc/{entry}/environ").read_bytes()
            except (OSError, ValueError):
                continue
            if marked and process.start_time(int(entry)) is not None and int(entry) != os.getpid():
                left.append(f"process {entry}")
    return left


def reaped_clean(state: Path, identity: str) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    # A child that the run was forking when it died briefly holds the journal's lock, so the run still looks alive.
    while True:
        done = reap(state)
        if not any(result.alive for result in done) or time.monotonic() > deadline:
            break
        time.sleep(0.01)
    assert not [problem for result in done for problem in result.problems]
    reap(state)  # safe to run twice
    assert not list(state.iterdir())
    while (left := leftovers(identity)) and time.monotonic() < deadline:
        time.sleep(0.01)  # a child that was forked as its run died is about to notice that
    assert left == []


def steps(with_fabric: bool) -> int:
    """Return how many lines ``miniature_run`` writes: two for each entry."""
    return 2 * (1 + with_fabric + 3 + 1)


@pytest.mark.parametrize("kill_point", ["before", "torn", "after"])
def test_killed_at_every_step_of_the_journal(tmp_path, kill_point):
    for step in range(1, steps(with_fabric=True) + 1):
        identity = secrets.token_hex(4)
        assert killed(lambda path, step=step: KillingJournal(path, step, kill_point), tmp_path, identity, True)
        reaped_clean(tmp_path, identity)


def test_the_run_writes_the_expected_number_of_lines(tmp_path):
    assert not killed(lambda path: KillingJournal(path, steps(True) + 1, "before"), tmp_path, "0badc0de", True)
    assert leftovers("0badc0de") == [] and not list(tmp_path.iterdir())


def test_a_namespace_created_after_its_run_was_killed_is_removed(tmp_path, monkeypatch):
    """``ip netns add`` outlives the run that started it, so nothing may be reaped before it has finished."""
    started_marker, finished_marker = tmp_path / "begun", tmp_path / "over"
    slow = tmp_path / "bin" / "ip"
    slow.parent.mkdir()
    slow.write_text(
        f'#!/bin/sh\n[ "$2" = add ] || exec {shutil.which("ip")} "$@"\n'
        f'touch {started_marker}; sleep 0.5; {shutil.which("ip")} "$@"; touch {finished_marker}\n'
    )
    slow.chmod(0o755)
    monkeypatch.setenv("PATH", f"{slow.parent}:{os.environ['PATH']}")
    identity, state = secrets.token_hex(4), tmp_path / "state"
    pid = os.fork()
    if pid == 0:
        try:
            miniature_run(Journal(state / f"{identity}.jsonl"), identity, True)
        finally:
            os._exit(7)
    eventually(started_marker.exists)
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    reaped_clean(state, identity)
    eventually(finished_marker.exists)
    assert leftovers(identity) == []


def test_killed_at_random_moments_with_a_fabric(tmp_path):
    started_at = time.monotonic()
    assert not killed(Journal, tmp_path, "0badc0de", True)
    moments, kills_while_running = Moments(time.monotonic() - started_at), 0
    for _ in range(RANDOM_FABRIC_KILLS):
        identity = secrets.token_hex(4)
        kills_while_running += moments.reported(killed(Journal, tmp_path, identity, True, after=moments.next()))
        reaped_clean(tmp_path, identity)
    print(f"{kills_while_running} of {RANDOM_FABRIC_KILLS} killed in their life, residue 0")
    assert kills_while_running >= RANDOM_FABRIC_KILLS // 3


def test_killed_at_random_moments(tmp_path):
    moments, kills_while_running = Moments(0.03), 0
    for _ in range(RANDOM_KILLS):
        identity = secrets.token_hex(4)
        kills_while_running += moments.reported(killed(Journal, tmp_path, identity, False, after=moments.next()))
        reaped_clean(tmp_path, identity)
    print(f"{kills_while_running} of {RANDOM_KILLS} killed in their life, residue 0")
    assert kills_while_running >= RANDOM_KILLS // 3
