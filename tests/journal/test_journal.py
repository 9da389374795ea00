"""The undo journal: entries are on disk before their step, and the lock distinguishes live runs from dead ones."""

from __future__ import annotations

import fcntl
import os
import resource
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from fenceline.core.errors import HostError
from fenceline.journal import journal as module
from fenceline.journal.journal import Journal, open_entries, state_dir


@pytest.fixture
def path(tmp_path):
    return tmp_path / "journal" / "x.jsonl"


@pytest.fixture
def journal(path):
    opened = Journal(path)
    yield opened
    opened.close(remove=False)


def kinds(path):
    return [entry.kind for entry in open_entries(path)]


def test_open_entries_are_on_disk_at_once_newest_first(journal, path):
    first = journal.begin("folder", path="/x")
    second = journal.begin("netns", name="fl-1", extra=[1, None])
    assert first != second
    assert [(e.id, e.kind, e.undo) for e in open_entries(path)] == [
        (second, "netns", {"name": "fl-1", "extra": [1, None]}),
        (first, "folder", {"path": "/x"}),
    ]
    assert path.stat().st_mode & 0o077 == 0


def test_a_done_entry_is_not_open(journal, path):
    first, second = journal.begin("a"), journal.begin("b")
    journal.done(first)
    assert kinds(path) == ["b"]
    journal.done(second)
    journal.done(second)
    assert kinds(path) == []


def test_an_entry_is_flushed_before_begin_returns(journal, monkeypatch):
    order = []
    write, sync = os.write, os.fdatasync

    def written(fd, raw):
        if fd == journal._fd:  # ignore other tests' threads
            order.append("write")
        return write(fd, raw)

    monkeypatch.setattr(module.os, "write", written)
    monkeypatch.setattr(module.os, "fdatasync", lambda fd: (order.append("sync"), sync(fd))[1])
    journal.begin("a")
    assert order == ["write", "sync"]


def test_a_truncated_line_is_ignored(journal, path):
    journal.begin("a")
    journal.begin("b", text="ü" * 50)
    content = path.read_bytes()
    begin = content.index(b"\n") + 1
    for end in range(begin, len(content) - 1):
        path.write_bytes(content[:end])
        assert kinds(path) == ["a"], content[begin:end]
    path.write_bytes(content[:-1])  # only the newline is missing
    assert kinds(path) == ["b", "a"]


def test_garbage_is_skipped(journal, path):
    journal.begin("a")
    with path.open("ab") as file:
        file.write(b"\x00\xff\n\n{}x\n")
    journal.begin("b")
    assert kinds(path) == ["b", "a"]


def test_a_full_disk_is_an_error_and_later_entries_are_not_lost():
    """This runs in a separate process whose files are limited to 150 bytes."""
    code = """
import resource, sys, pathlib, tempfile
from fenceline.core.errors import HostError
from fenceline.journal.journal import Journal, open_entries
path = pathlib.Path(tempfile.mkdtemp()) / "x.jsonl"
journal = Journal(path)
first = journal.begin("first", text="x" * 40)
soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
resource.setrlimit(resource.RLIMIT_FSIZE, (150, hard))
for attempt in range(2):  # the first is cut short, the second finds no room at all
    try:
        journal.begin("second", text="y" * 100)
        print("began")
    except HostError as error:
        print(error.message.partition(": ")[2])
resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
journal.begin("third")
print([entry.kind for entry in open_entries(path)])
path.unlink()
path.parent.rmdir()
"""
    done = subprocess.run(
        [sys.executable, "-c", code],
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
        cwd=Path(__file__).parents[2],
    )
    first, second, entries = done.stdout.splitlines() or [done.stderr] * 3
    assert first.startswith("can't write the journal: No space left")
    assert second.startswith("can't write the journal: File too large")
    assert entries == "['third', 'first']"
    assert resource.getrlimit(resource.RLIMIT_FSIZE)[0] != 150


def is_locked(path) -> bool:
    with path.open("r+") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def test_the_lock_is_held_while_the_owner_lives(path):
    journal = Journal(path)
    journal.begin("a")
    assert is_locked(path)
    journal.close(remove=False)
    journal.close(remove=True)  # a second close does nothing
    assert path.exists() and not is_locked(path)


def test_the_lock_is_released_when_the_owner_dies(path):
    code = (
        "import sys; from fenceline.journal.journal import Journal; from pathlib import Path; "
        f"j = Journal(Path({str(path)!r})); j.begin('a'); print('ready', flush=True); sys.stdin.read()"
    )
    child = subprocess.Popen(
        [sys.executable, "-c", code],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        cwd=Path(__file__).parents[2],
    )
    try:
        assert child.stdout.readline() == "ready\n"
        assert is_locked(path)
    finally:
        child.kill()
        child.communicate()
    assert not is_locked(path) and kinds(path) == ["a"]


def test_children_of_the_owner_do_not_keep_the_lock(path):
    journal = Journal(path)
    with subprocess.Popen(["sleep", "30"], close_fds=False) as child:
        journal.close(remove=False)
        locked = is_locked(path)
        child.kill()
    assert not locked


def test_a_second_owner_is_refused(journal, path):
    with pytest.raises(HostError, match="can't open the journal"):
        Journal(path)
    journal.begin("a")
    assert kinds(path) == ["a"]


def test_close_removes_the_journal(path):
    journal = Journal(path)
    journal.close(remove=True)
    assert not path.exists()


def test_a_folder_that_cannot_be_created_is_an_error(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(HostError, match="can't open the journal.*set FENCELINE_STATE"):
        Journal(tmp_path / "file" / "x.jsonl")


def test_the_journal_survives_a_reaper_between_open_and_lock(path, monkeypatch):
    """The reaper mistakes the new file for a dead run's and removes it. The journal must end up on disk anyway."""
    real, calls = fcntl.flock, []

    def flock(fd, operation):
        if not calls:
            path.unlink()
        calls.append(fd)
        return real(fd, operation)

    monkeypatch.setattr(module.fcntl, "flock", flock)
    journal = Journal(path)
    journal.begin("a")
    assert len(calls) == 2 and kinds(path) == ["a"]
    monkeypatch.undo()
    assert is_locked(path)
    journal.close(remove=True)


def test_a_reaper_that_briefly_holds_the_lock(path):
    path.parent.mkdir(parents=True)
    with path.open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        timer = threading.Timer(0.05, held.close)
        timer.start()
        Journal(path).close(remove=True)
        timer.join()


def test_threads_do_not_share_lines_or_numbers(journal, path):
    threads = [
        threading.Thread(target=lambda: [journal.begin("a", text="x" * 100) for _ in range(10)]) for _ in range(5)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(entry.id for entry in open_entries(path)) == list(range(1, 51))


@pytest.mark.parametrize(
    ("variables", "wanted"),
    [
        ({"FENCELINE_STATE": "/a", "XDG_STATE_HOME": "/b"}, "/a"),
        ({"XDG_STATE_HOME": "/b"}, "/b/fenceline"),
        ({"HOME": "/h"}, "/h/.local/state/fenceline"),
    ],
)
def test_the_state_folder(monkeypatch, variables, wanted):
    for name in ("FENCELINE_STATE", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert state_dir() == Path(wanted)
