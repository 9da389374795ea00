"""The reaper removes the leftovers of dead runs and nothing else, using only their journals."""

from __future__ import annotations

import contextlib
import fcntl
import multiprocessing
import os
import secrets
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from fenceline.core.errors import HostError
from fenceline.host import process
from fenceline.journal import journal as journal_module
from fenceline.journal.journal import Journal, open_entries
from fenceline.machines import reaper as module
from fenceline.machines.network.fabric import Fabric
from fenceline.machines.reaper import reap, reap_journal
from fenceline.model.load import load_topology
from tests.clocks import WAIT_TIMEOUT_S, eventually

NETNS = Path("/var/run/netns")
needs_netns = pytest.mark.skipif(
    os.geteuid() != 0 or shutil.which("ip") is None or shutil.which("nft") is None, reason="needs root, ip and nft"
)


@pytest.fixture
def folder(tmp_path):
    directory = tmp_path / "journal"
    directory.mkdir()
    return directory


def dead_journal(folder, *entries, name="a.jsonl"):
    """Create the journal of a dead run. A child that another thread forks just then holds its lock until it execs."""
    journal = Journal(folder / name)
    for kind, undo in entries:
        journal.begin(kind, **undo)
    journal.close(remove=False)
    with (folder / name).open() as file:
        eventually(lambda: is_free(file), "the journal's lock")
    return folder / name


def is_free(file):
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    fcntl.flock(file, fcntl.LOCK_UN)
    return True


def sleeper(**options):
    return subprocess.Popen(["sleep", "1000"], start_new_session=True, **options)


@pytest.fixture
def child():
    process = sleeper()
    yield process
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def run_folder(tmp_path):
    directory = tmp_path / "fl-0123abcd"
    (directory / "deep").mkdir(parents=True)
    (directory / "deep" / "file").touch()
    return directory


def test_nothing_to_reap(tmp_path, folder):
    assert reap(folder) == [] == reap(tmp_path / "nowhere")


@pytest.mark.integration
def test_a_live_run_is_left_alone(folder, tmp_path, child):
    own_folder = run_folder(tmp_path)
    journal = Journal(folder / "a.jsonl")
    journal.begin("folder", path=str(own_folder))
    journal.begin("process", pid=child.pid, start_time=process.start_time(child.pid), group=True)
    (result,) = reap(folder)
    assert result.alive and result.undone == () == result.problems
    assert own_folder.exists() and child.poll() is None and (folder / "a.jsonl").exists()
    journal.close(remove=False)
    (result,) = reap(folder)
    assert not result.alive and len(result.undone) == 2
    assert (
        not own_folder.exists() and child.wait(WAIT_TIMEOUT_S) == -signal.SIGKILL and not (folder / "a.jsonl").exists()
    )


def test_a_fully_undone_journal_is_removed(folder):
    path = dead_journal(folder)
    assert reap_journal(path) == module.ReapResult(path, False)
    assert not path.exists()


def test_entries_are_undone_newest_first(folder, monkeypatch):
    order = []
    monkeypatch.setitem(module._UNDO, "test", lambda entry: order.append(entry.undo["n"]) or f"test {entry.undo['n']}")
    result = reap_journal(dead_journal(folder, *(("test", {"n": n}) for n in range(5))))
    assert order == [4, 3, 2, 1, 0] and result.undone == tuple(f"test {n}" for n in order)


def test_done_entries_are_not_undone_again(folder, monkeypatch):
    order = []
    monkeypatch.setitem(module._UNDO, "test", lambda entry: order.append(entry.undo["n"]) or "x")
    journal = Journal(folder / "a.jsonl")
    journal.done([journal.begin("test", n=n) for n in range(3)][1])
    journal.close(remove=False)
    reap(folder)
    assert order == [2, 0]


def test_reaping_twice_is_harmless(folder, tmp_path, child):
    own_folder = run_folder(tmp_path)
    path = dead_journal(
        folder,
        ("folder", {"path": str(own_folder)}),
        ("fault", {"name": "hang", "parameters": {}}),
        ("process", {"pid": child.pid, "start_time": process.start_time(child.pid), "group": True}),
    )
    text = path.read_bytes()
    assert reap(folder)[0].undone == (f"process {child.pid}", "fault hang (with its machines)", f"folder {own_folder}")
    child.wait()
    path.write_bytes(text)
    (result,) = reap(folder)
    assert result.problems == () and result.undone == ("fault hang (with its machines)",) and not path.exists()


def test_another_reaper_was_faster(folder):
    assert reap_journal(folder / "gone.jsonl") == module.ReapResult(folder / "gone.jsonl", False)


# Refusals


@pytest.mark.parametrize(
    "name", ["", "fl-", "fl-0123abc", "fl-0123ABCD", "fl-0123abcde", "eth0", "../fl-0123abcd", "fl-0123abcd\n", "-all"]
)
def test_a_foreign_namespace_is_refused(folder, monkeypatch, name):
    monkeypatch.setattr(module, "remove_namespace", lambda name: pytest.fail(f"removed {name!r}"))
    monkeypatch.setattr(module, "namespace_pids", lambda name: pytest.fail(f"looked into {name!r}"))
    path = dead_journal(folder, ("netns", {"name": name}))
    result = reap_journal(path)
    assert len(result.problems) == 1 and "refused" in result.problems[0] and path.exists()


@pytest.mark.parametrize("relative_path", ["", "other", "fl-xyz", "fl-0123abcd/../other", "xfl-0123abcd"])
def test_a_foreign_folder_is_refused(folder, tmp_path, relative_path):
    (tmp_path / "other").mkdir()
    (tmp_path / "fl-0123abcd").mkdir()
    victim = tmp_path / relative_path
    if ".." not in relative_path:
        victim.mkdir(exist_ok=True)
    path = dead_journal(folder, ("folder", {"path": f"{tmp_path}/{relative_path}"}))
    result = reap_journal(path)
    assert "refused" in result.problems[0] and path.exists()
    assert victim.exists() and (tmp_path / "other").exists()


def test_a_link_is_not_followed(folder, tmp_path):
    own_folder = run_folder(tmp_path)
    (tmp_path / "precious").mkdir()
    (tmp_path / "precious" / "file").touch()
    (own_folder / "link").symlink_to(tmp_path / "precious")
    reap_journal(dead_journal(folder, ("folder", {"path": str(own_folder)})))
    assert not own_folder.exists() and (tmp_path / "precious" / "file").exists()


@pytest.mark.parametrize("entry", [("wormhole", {"x": 1}), ("process", {}), ("netns", {})])
def test_an_unknown_entry_is_a_problem_and_stays_in_the_journal(folder, tmp_path, entry):
    own_folder = run_folder(tmp_path)
    path = dead_journal(folder, ("folder", {"path": str(own_folder)}), entry)
    result = reap_journal(path)
    assert len(result.problems) == 1 and result.problems[0].startswith(entry[0])
    assert result.undone == (f"folder {own_folder}",) and not own_folder.exists()  # the other entries are still undone
    assert path.exists() and len(open_entries(path)) == 2


def test_a_problem_in_one_journal_does_not_stop_the_next(folder, tmp_path):
    own_folder = run_folder(tmp_path)
    dead_journal(folder, ("wormhole", {}), name="a.jsonl")
    dead_journal(folder, ("folder", {"path": str(own_folder)}), name="b.jsonl")
    first, second = reap(folder)
    assert first.problems and second.undone and not own_folder.exists()


@pytest.mark.parametrize("error", [HostError("busy"), PermissionError(13, "denied")])
def test_a_failed_removal_is_reported(folder, monkeypatch, error):
    def fail(entry):
        raise error

    monkeypatch.setitem(module._UNDO, "test", fail)
    path = dead_journal(folder, ("test", {}))
    result = reap_journal(path)
    assert result.problems[0].startswith("test: ") and path.exists()


# Processes


def test_an_unrelated_process_with_the_same_pid_survives(folder, child):
    started = process.start_time(child.pid)
    for group in (True, False):
        path = dead_journal(folder, ("process", {"pid": child.pid, "start_time": started - 1, "group": group}))
        assert reap_journal(path) == module.ReapResult(path, False)
        assert child.poll() is None


def test_a_single_process_is_killed(folder, child):
    path = dead_journal(folder, ("process", {"pid": child.pid, "start_time": process.start_time(child.pid)}))
    assert reap_journal(path).undone == (f"process {child.pid}",)
    assert child.wait(WAIT_TIMEOUT_S) == -signal.SIGKILL


def test_a_group_without_its_leader_is_killed(folder):
    leader = subprocess.Popen(
        ["sh", "-c", "sleep 1000 & echo $!"], stdout=subprocess.PIPE, text=True, start_new_session=True
    )
    started = process.start_time(leader.pid) or 1
    member = int(leader.stdout.readline())
    leader.wait()
    assert process.start_time(member) is not None
    reap_journal(dead_journal(folder, ("process", {"pid": leader.pid, "start_time": started, "group": True})))
    assert process.start_time(member) is None
    leader.stdout.close()


# Runs that are killed at every step

#: The steps of a run, in order. There is a kill point before and after each.
POINTS = 40


def _run_until_killed(folder: str, base: str, identity: str, kill_at: int, with_netns: bool) -> None:
    """A miniature run: journal, folder, namespace and a process in it. It kills itself at point ``kill_at``."""
    count = 0

    def point() -> None:
        nonlocal count
        count += 1
        if count == kill_at:
            os.kill(os.getpid(), signal.SIGKILL)

    write, run, popen = os.write, subprocess.run, subprocess.Popen

    def slow_write(fd: int, raw: bytes) -> int:
        point()
        half = len(raw) // 2
        write(fd, raw[:half])
        point()
        write(fd, raw[half:])
        point()
        return len(raw)

    def counted_run(*arguments, **options):
        point()
        done = run(*arguments, **options)
        point()
        return done

    journal_module.os.write = slow_write
    subprocess.run = counted_run

    journal = Journal(Path(folder) / f"{identity}.jsonl")
    point()
    own_folder = Path(base) / f"fl-{identity}"
    journal.begin("folder", path=str(own_folder))
    own_folder.mkdir()
    point()
    (own_folder / "disk").write_text("x")
    point()
    command = sleep_of(identity)
    if with_netns:
        fabric = Fabric(identity, load_topology("web-iscsi"), journal)
        fabric.create()
        command = fabric.command(command)
    point()
    child = popen(command, start_new_session=True)
    point()
    if with_netns:
        # As in a driver, the pid is known only once the process runs.
        journal.begin("process", pid=child.pid, start_time=process.start_time(child.pid), group=True)
    point()
    journal.begin("fault", name="hang", parameters={})
    point()
    while True:
        point()


def processes_in(identity: str) -> list[int]:
    name = f"fl-{identity}"
    if not (NETNS / name).exists():
        return []
    return [
        int(pid)
        for pid in subprocess.run(
            ["ip", "netns", "pids", name], capture_output=True, text=True, check=True
        ).stdout.split()
    ]


def sleep_of(identity: str) -> list[str]:
    """Return a command line that is unique to this run."""
    return ["sleep", str(10**6 + int(identity, 16))]


def sleepers_of(identity: str) -> list[int]:
    """Return the live processes with that command line, in any namespace or while still entering one."""
    wanted, matches = "\0".join(sleep_of(identity)).encode() + b"\0", []
    for entry in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if (
                Path(f"/proc/{entry}/cmdline").read_bytes().endswith(wanted)
                and process.start_time(int(entry)) is not None
            ):
                matches.append(int(entry))
    return matches


@pytest.mark.integration
@needs_netns
def test_a_run_killed_at_any_step_leaves_nothing(folder, tmp_path):
    """Kill about three dozen runs, each one step later than the last, and reap them."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(["tests.machines.test_reaper"])
    survived = 0
    for kill_at in range(1, POINTS + 1):
        identity = secrets.token_hex(4)
        try:
            child = context.Process(
                target=_run_until_killed, args=(str(folder), str(tmp_path), identity, kill_at, True)
            )
            child.start()
            child.join(WAIT_TIMEOUT_S)
            assert child.exitcode == -signal.SIGKILL, f"point {kill_at}: {child.exitcode}"
            created = [
                (NETNS / f"fl-{identity}").exists(),
                bool(sleepers_of(identity)),
                (tmp_path / f"fl-{identity}").exists(),
            ]
            survived += any(created)
            for result in reap(folder):
                assert not result.problems, f"point {kill_at}: {result.problems}"
            assert not (tmp_path / f"fl-{identity}").exists(), f"point {kill_at}: its folder is left"
            assert not (NETNS / f"fl-{identity}").exists(), f"point {kill_at}: its namespace is left"
            assert list(folder.iterdir()) == [], f"point {kill_at}: its journal is left"
            assert sleepers_of(identity) == [], f"point {kill_at}: its process is left"
        finally:
            for pid in sleepers_of(identity):
                os.kill(pid, signal.SIGKILL)
            subprocess.run(["ip", "netns", "del", f"fl-{identity}"], capture_output=True, check=False)
    assert survived > POINTS // 2  # most runs left something, so the test is meaningful
    assert all(created)  # the last run created everything


@pytest.mark.integration
def test_the_folder_of_a_killed_run_without_a_namespace_is_removed(folder, tmp_path):
    """This part needs no root."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(["tests.machines.test_reaper"])
    for kill_at in range(1, 8):
        identity = secrets.token_hex(4)
        # Stop before the process: without a namespace the reaper could not find it.
        child = context.Process(target=_run_until_killed, args=(str(folder), str(tmp_path), identity, kill_at, False))
        child.start()
        child.join(WAIT_TIMEOUT_S)
        assert child.exitcode == -signal.SIGKILL
        assert sleepers_of(identity) == [] and not any(result.problems for result in reap(folder))
        assert not (tmp_path / f"fl-{identity}").exists() and list(folder.iterdir()) == []


@pytest.mark.integration
@needs_netns
def test_a_process_in_the_namespace_is_found_without_a_journal_entry(folder):
    """The run is killed between starting a machine and recording its pid."""
    identity = secrets.token_hex(4)
    subprocess.run(["ip", "netns", "add", f"fl-{identity}"], check=True)
    inside = sleeper_in(identity)
    outside = sleeper()
    try:
        result = reap_journal(dead_journal(folder, ("netns", {"name": f"fl-{identity}"})))
        assert result.problems == () and not (NETNS / f"fl-{identity}").exists()
        assert inside.wait(WAIT_TIMEOUT_S) == -signal.SIGKILL
        assert outside.poll() is None
    finally:
        for started in (inside, outside):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(started.pid, signal.SIGKILL)
            started.wait()
        subprocess.run(["ip", "netns", "del", f"fl-{identity}"], capture_output=True, check=False)


def sleeper_in(identity):
    """Start a process, and wait until it has entered the namespace."""
    process = subprocess.Popen(["ip", "netns", "exec", f"fl-{identity}", "sleep", "1000"], start_new_session=True)
    eventually(lambda: process.pid in processes_in(identity), "it to enter its namespace")
    return process
