"""The undo journal: before Fenceline changes the host, it writes to disk how to reverse the change.

Each cluster has one append-only JSON-lines file in the state folder. A ``do`` line holds an undo action; a ``done``
line records that the action has run. The reaper (``fenceline reap``) runs the remaining actions of a run that was
killed. The owner of a journal keeps it locked for its whole life, so the reaper can distinguish a dead run from a live
one without trusting a pid.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import json
import os
import secrets
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.paths import remove_folder

#: The kinds of entry for the nodes of an attached cluster. ``fenceline.attach.cleanup`` undoes them.
ATTACHED_AGENT, ATTACHED_POWER = "attached agent", "attached power"


def state_dir() -> Path:
    """Return the folder for journals: $FENCELINE_STATE, $XDG_STATE_HOME/fenceline or ~/.local/state/fenceline."""
    if configured := os.environ.get("FENCELINE_STATE"):
        return Path(configured)
    base = os.environ.get("XDG_STATE_HOME")
    return (Path(base) if base else Path.home() / ".local/state") / "fenceline"


@dataclass(frozen=True, slots=True)
class Entry:
    """One undo action. ``kind`` selects the function in ``fenceline.machines.reaper``; ``undo`` holds its arguments."""

    id: int
    kind: str
    undo: dict[str, Any]


class Journal:
    """The journal of a running cluster. Thread-safe.

    Raises:
        HostError: If the state folder cannot be written.
    """

    def __init__(self, path: Path) -> None:
        self._lock = threading.Lock()
        self._last_id = 0
        #: Ids of the entries that were undone, including those that a full disk kept from being recorded.
        self.undone: set[int] = set()
        self.open(path)

    def open(self, path: Path) -> None:
        """Start the file ``path``. A forked process does this after ``close``, to get a journal of its own."""
        self.path = path
        self._is_torn = False  # the last line on disk was cut short
        try:
            path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            self._fd = _open_locked(path)
            folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)
        except OSError as error:
            raise HostError(
                f"{path}: can't open the journal: {error.strerror}; free space there or set FENCELINE_STATE to a "
                "writable folder"
            ) from error

    @property
    def lock_fd(self) -> int:
        """The descriptor that holds the lock.

        A child that inherits it keeps the run alive in the reaper's view, so the child cannot create anything after the
        reaper has cleaned up.
        """
        return self._fd

    def begin(self, kind: str, **undo: Any) -> int:
        """Record the undo action for the next change, flush it to disk, and return the entry's id."""
        with self._lock:
            self._last_id += 1
            self._write({"op": "do", "id": self._last_id, "kind": kind, "undo": undo})
            return self._last_id

    def done(self, entry: int) -> None:
        """Record that an entry has been undone.

        Write errors are ignored: a full disk must not stop a teardown, and undoing an entry twice is harmless.
        """
        with self._lock, contextlib.suppress(HostError):
            self.undone.add(entry)
            self._write({"op": "done", "id": entry})

    def close(self, remove: bool) -> None:
        """Release the lock. Pass ``remove`` to delete the file once everything has been undone."""
        with self._lock:
            if self._fd < 0:
                return
            if remove:
                self.path.unlink(missing_ok=True)
            os.close(self._fd)
            self._fd = -1

    def _write(self, line: dict[str, Any]) -> None:
        raw = (json.dumps(line, separators=(",", ":")) + "\n").encode()
        if self._is_torn:
            raw = b"\n" + raw  # start a new line, or this entry would be lost with the torn one
        try:
            if os.write(self._fd, raw) != len(raw):
                self._is_torn = True
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            self._is_torn = False
            os.fdatasync(self._fd)
        except OSError as error:
            raise HostError(f"{self.path}: can't write the journal: {error.strerror}") from error


def _open_locked(path: Path) -> int:
    """Open or create the journal at ``path``, lock it, and return the descriptor."""
    # A reaper that runs between open and flock mistakes the new file for a dead run's journal. It holds the lock
    # briefly and removes the file, so retry.
    for retries_left in reversed(range(20)):
        # O_APPEND: a reaper may append its own lines after this process has died
        fd = os.open(path, os.O_CREAT | os.O_RDWR | os.O_APPEND | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if path.stat().st_ino == os.fstat(fd).st_ino:
                return fd
        except (BlockingIOError, FileNotFoundError):
            if not retries_left:
                os.close(fd)
                raise
            HOST_CLOCK.sleep(0.01)
        os.close(fd)
    raise AssertionError("unreachable")


def open_entries(path: Path) -> list[Entry]:
    """Return the entries of the journal at ``path`` that have not been undone, newest first.

    A line truncated by a crash is skipped, because its change never began.
    """
    entries: dict[int, Entry] = {}
    for line in path.read_text(errors="replace").splitlines():
        try:
            record = json.loads(line)
        except ValueError:
            continue
        if record["op"] == "do":
            entries[record["id"]] = Entry(record["id"], record["kind"], record["undo"])
        else:
            entries.pop(record["id"], None)
    return sorted(entries.values(), key=lambda entry: -entry.id)


def open_journal(identity: str, undo: contextlib.ExitStack, inherited: Journal | None = None) -> Journal:
    """Open the undo journal of the cluster ``identity``, which lists what the run has created on the host.

    ``undo`` closes the journal, and removes it if nothing is left to undo. In a forked process, the closed journal
    ``inherited`` is opened again and returned, because many objects refer to it.
    """
    path = state_dir() / "journal" / f"{identity}.jsonl"
    journal = inherited or Journal(path)
    if inherited:
        inherited.open(path)

    def close() -> None:
        # keep the journal for `fenceline reap` if anything could not be removed; faults ended with their machines
        remaining = [
            entry for entry in open_entries(journal.path) if entry.kind != "fault" and entry.id not in journal.undone
        ]
        journal.close(remove=not remaining)

    undo.callback(close)
    return journal


def run_folder(identity: str, journal: Journal, undo: contextlib.ExitStack) -> Path:
    """Create the temporary folder of the run ``identity``. It is not the run folder that holds the report.

    ``undo`` removes it, or `fenceline reap` after a crash.
    """
    # the path is short because socket paths are limited to 108 bytes
    folder = Path(tempfile.gettempdir()) / f"fl-{identity}"
    entry = journal.begin("folder", path=str(folder))
    folder.mkdir(mode=0o700)
    undo.callback(journal.done, entry)
    undo.callback(remove_folder, folder)
    return folder


@contextlib.contextmanager
def temporary_folder() -> Iterator[Path]:
    """Yield a temporary folder with a journal of its own, so that `fenceline reap` removes it after a crash."""
    identity = secrets.token_hex(4)
    with contextlib.ExitStack() as undo:
        yield run_folder(identity, open_journal(identity, undo), undo)
