"""The reaper (``fenceline reap``): removes the processes, namespaces and folders that killed runs left on the host.

It uses only the runs' undo journals, in which each run lists what it created (``fenceline.journal.journal``).
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from fenceline.core import lock
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.paths import remove_folder
from fenceline.host import process
from fenceline.host.namespace import namespace_pids, remove_namespace
from fenceline.journal.journal import ATTACHED_AGENT, ATTACHED_POWER, Entry, open_entries, state_dir
from fenceline.machines.kinds import HasUndoActions, kinds_with

_NAMESPACE = re.compile(r"fl-[0-9a-f]{8}")  # the name of a run's network namespace, and of its temporary folder
#: For each kind of entry, the function that undoes it and describes what it removed.
UndoActions = dict[str, Callable[[Entry], str]]


@dataclass(frozen=True)
class ReapResult:
    """The result of reaping one journal.

    Attributes:
        alive: Whether the journal's run is still running. Nothing was removed in that case.
        undone: Descriptions of the removed items.
        problems: Descriptions of the items that could not be removed.
    """

    journal: Path
    alive: bool
    undone: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()


def reap(folder: Path | None = None, remote_actions: UndoActions | None = None) -> list[ReapResult]:
    """Undo the journals of all dead runs in ``folder``. Safe to repeat and to run concurrently.

    ``remote_actions`` undo the entries for attached clusters, by kind. Without them, such an entry is a problem.
    """
    base = folder or state_dir() / "journal"
    return [reap_journal(path, remote_actions) for path in sorted(base.glob("*.jsonl"))] if base.is_dir() else []


@contextmanager
def _try_lock(path: Path):
    """Try to lock the journal at ``path``, and yield whether that worked, which means that its run is dead."""
    fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    try:
        yield lock.try_lock(fd)
    finally:
        os.close(fd)


def is_running(journal: Path) -> bool:
    """Return whether the run that writes ``journal`` is still running."""
    try:
        with _try_lock(journal) as is_dead:
            return not is_dead
    except FileNotFoundError:
        return False


def reap_journal(path: Path, remote_actions: UndoActions | None = None) -> ReapResult:
    """Undo the journal at ``path`` if its run is dead."""
    try:
        with _try_lock(path) as is_dead:
            if not is_dead:
                return ReapResult(path, alive=True)
            undone, problems = [], []
            for entry in open_entries(path):
                try:
                    undone.append((remote_actions or {}).get(entry.kind, _undo)(entry))
                except KeyError:
                    problems.append(f"{entry.kind}: not known to this version of Fenceline: {entry.undo}")
                except (FencelineError, OSError) as error:
                    problems.append(f"{entry.kind}: {error}")
            if not problems:
                path.unlink(missing_ok=True)
            return ReapResult(path, False, tuple(filter(None, undone)), tuple(problems))
    except FileNotFoundError:
        return ReapResult(path, alive=False)  # another reaper was faster


def _undo_process(entry: Entry) -> str:
    pid, started = entry.undo["pid"], entry.undo["start_time"]
    if not entry.undo.get("group"):
        return f"process {pid}" if process.kill(pid, started) else ""
    # The group may outlive its leader. If another process now has the leader's pid, the group is not ours.
    killed = process.kill_all(lambda: process.group_members(pid) if process.start_time(pid) in (None, started) else [])
    return f"process {pid}" if pid in killed else ""


def _undo_netns(entry: Entry) -> str:
    name = entry.undo["name"]
    if not _NAMESPACE.fullmatch(name):
        raise HostError(f"refused: {name!r} is not a namespace of a run")
    # A run may be killed after it starts a machine and before it records the pid. The namespace still finds it.
    process.kill_all(lambda: namespace_pids(name))
    remove_namespace(name)
    return f"namespace {name}"


def _undo_folder(entry: Entry) -> str:
    path = Path(entry.undo["path"])
    # Remove only a folder that is named after a run, or lies inside one.
    if not any(_NAMESPACE.fullmatch(part) for part in path.parts) or ".." in path.parts:
        raise HostError(f"refused: {path} is not a folder of a run (below {tempfile.gettempdir()}/fl-...)")
    if path.exists():
        remove_folder(path)
        if path.exists():
            raise HostError(f"{path} cannot be removed")
        return f"folder {path}"
    return ""


def _undo_fault(entry: Entry) -> str:
    # A fault goes away with its machines and their network namespace, or with the agents of an attached cluster.
    return f"fault {entry.undo['name']} (with its machines)"


_UNDO: UndoActions = {
    "process": _undo_process,
    "netns": _undo_netns,
    "folder": _undo_folder,
    "fault": _undo_fault,
}


def _undo(entry: Entry) -> str:
    """Run one undo action and return its description. Raise KeyError if its kind is unknown."""
    if entry.kind in _UNDO:
        return _UNDO[entry.kind](entry)
    if entry.kind in (ATTACHED_AGENT, ATTACHED_POWER):
        raise HostError("a run on an attached cluster was killed: run `fenceline reap`")
    drivers_by_entry_kind = {
        kind: driver for driver in kinds_with(HasUndoActions).values() for kind in driver.entry_kinds
    }
    return drivers_by_entry_kind[entry.kind].remove(entry.undo)
