"""Processes that we started, told apart from a stranger that later got the same pid.

Two ways of signalling, and no third, and nobody else does it: the group of a child of ours that was not waited for yet,
whose number is therefore nobody else's; and everything else through a pidfd, which is tied to a process, not to its
number. What we adopted is reaped by its pidfd too.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import os
import select
import signal
import subprocess
import threading
from collections.abc import Callable, Collection, Iterator
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK, Flag, Task
from fenceline.core.errors import MachineError
from fenceline.core.wait import Deadline

#: How long (s) what was killed or stopped may still be there: it needs a CPU of the host to end, and on a busy one its
#: memory takes long to give back.
PATIENCE = 60.0
_PR_SET_CHILD_SUBREAPER = 36  # linux/prctl.h


def adopt_orphans() -> None:
    """From now on what our children started, and left behind when they ended, is our child (prctl(2)): we learn of its
    end at once, and reap it (``wait_exit``), however long the host's init takes for that."""
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


@contextlib.contextmanager
def reaping(program: str) -> Iterator[None]:
    """While it lasts, what runs ``program`` and is our child is reaped as soon as it has ended: one that we
    adopted, and whose pid nobody told us."""
    over = Flag(HOST_CLOCK)

    def reap() -> None:
        while not over.wait(0.01):
            for pid in children(os.getpid()):
                with contextlib.suppress(OSError):
                    if Path(f"/proc/{pid}/comm").read_text().strip() == program[:15]:  # all that the kernel keeps
                        wait_exit(pid, 0, reap=True)
    task = Task(HOST_CLOCK, reap, f"reaping-{program}")
    try:
        yield
    finally:
        over.set()
        task.join()


@contextlib.contextmanager
def ordinary_priority() -> Iterator[None]:
    """While it lasts the calling thread is as nice as our main thread: what it starts inherits that. The observers'
    thread goes before all others, and its children, and theirs, would (sched(7))."""
    own, usual = threading.get_native_id(), os.getpriority(os.PRIO_PROCESS, os.getpid())
    before = os.getpriority(os.PRIO_PROCESS, own)
    if before == usual:
        yield
        return
    os.setpriority(os.PRIO_PROCESS, own, usual)
    try:
        yield
    finally:
        with contextlib.suppress(PermissionError):  # who may not be before others any more
            os.setpriority(os.PRIO_PROCESS, own, before)


def keep_to_one_cpu() -> set[int]:
    """From now on the calling thread, and what it starts, keep to one CPU: that one of ours to which the fewest others
    are kept (a process and its children count once). Returns the CPUs that it had.

    Who asks at the same time waits: two that saw the same shared one, and took twice as long, with another one idle.
    """
    ours = os.sched_getaffinity(0)
    choosing = os.open("/proc", os.O_RDONLY)
    try:
        fcntl.flock(choosing, fcntl.LOCK_EX)
        kept = _kept_to(ours)
        os.sched_setaffinity(0, {min(kept, key=kept.__getitem__)})
    finally:
        os.close(choosing)
    return ours


def spare_cpus(ours: set[int]) -> list[int]:
    """Those of the CPUs ``ours`` to which nobody is kept, nor the calling thread."""
    return [cpu for cpu, kept in _kept_to(ours).items() if not kept and cpu not in os.sched_getaffinity(0)]


def _kept_to(ours: set[int]) -> dict[int, int]:
    """How many keep to each of the CPUs ``ours``."""
    kept = dict.fromkeys(sorted(ours), 0)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):  # it is gone
            its = os.sched_getaffinity(pid)
            if (len(its) == 1 and its <= ours and os.getpgid(pid)  # 0: a thread of the kernel's
                    and os.sched_getaffinity(parent(pid)) != its
                    and start_time(pid) is not None):  # of machines that ended init has a hundred zombies for 2 s
                kept[min(its)] += 1
    return kept


@contextlib.contextmanager
def on_one_cpu() -> Iterator[None]:
    """``keep_to_one_cpu``, while it lasts; for good, what is started meanwhile.

    It is for a group of which one process runs at a time, and wakes the next: on another CPU that costs more.
    """
    ours = keep_to_one_cpu()
    try:
        yield
    finally:
        os.sched_setaffinity(0, ours)


def parent(pid: int) -> int:
    """The parent of the process ``pid`` (/proc/PID/stat, proc(5)). Raises OSError: it is gone."""
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


def children(pid: int) -> list[int]:
    """The processes that ``pid`` has for children now (/proc/PID/task/TID/children, proc(5)); none if it is gone."""
    found: list[int] = []
    with contextlib.suppress(OSError):
        for task in os.listdir(f"/proc/{pid}/task"):
            found += map(int, Path(f"/proc/{pid}/task/{task}/children").read_text().split())
    return found


def start_time(pid: int) -> int | None:
    """When ``pid`` started, in clock ticks since boot (field 22 of /proc/PID/stat, see proc(5)); None: no such
    process, or only its zombie is left."""
    try:
        # the command's name, in parentheses, may hold spaces: count from its end
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return None
    return None if fields[0] in "ZX" else int(fields[19])


def is_ours(pid: int, started: int) -> bool:
    """Whether ``pid`` is still the process that started at ``started`` (clock ticks)."""
    return start_time(pid) == started


def group_members(group: int) -> list[int]:
    """Pids of the living processes whose process group is ``group``."""
    members = []
    for entry in os.listdir("/proc"):
        if entry.isdigit():
            try:
                fields = Path(f"/proc/{entry}/stat").read_text().rpartition(")")[2].split()
            except (FileNotFoundError, ProcessLookupError):
                continue
            if int(fields[2]) == group and fields[0] not in "ZX":
                members.append(int(entry))
    return members


def kill_group(group: int, within: float = PATIENCE) -> None:
    """SIGKILL to every process of ``group``, at one instant; returns when none executes any more. Its leader is a
    child of ours that has not been waited for.

    Raises:
        MachineError: some are still there after ``within`` seconds.
    """
    deadline = Deadline(HOST_CLOCK, within)
    while True:
        try:
            os.killpg(group, signal.SIGKILL)
        except ProcessLookupError:
            return
        members = group_members(group)
        if not members:
            return
        if deadline.has_passed:
            raise MachineError(f"process group {group} survives SIGKILL for {within:g} s: pids {members}")
        # a killed process has gone when its pidfd becomes readable; no polling by sleep
        for pid in members:
            wait_exit(pid, 0.5)


def stop_group(group: int, within: float = PATIENCE) -> None:
    """SIGSTOP to every process of ``group``, as for ``kill_group``; returns when no thread of it executes any more.

    Raises:
        MachineError: some still do after ``within`` seconds; the group goes on.
    """
    deadline = Deadline(HOST_CLOCK, within)
    os.killpg(group, signal.SIGSTOP)
    while running := [pid for pid in group_members(group) if _executes(pid)]:
        if deadline.has_passed:
            os.killpg(group, signal.SIGCONT)
            raise MachineError(f"process group {group} is not stopped {within:g} s after SIGSTOP: pids {running}")
        HOST_CLOCK.sleep(0.001)  # nobody tells of the stop of a child's child


def _executes(pid: int) -> bool:
    """Whether a thread of ``pid`` is neither stopped (T, or t: by its tracer) nor dead."""
    try:
        threads = os.listdir(f"/proc/{pid}/task")
    except (FileNotFoundError, ProcessLookupError):
        return False
    for thread in threads:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if Path(f"/proc/{pid}/task/{thread}/stat").read_text().rpartition(")")[2].split()[0] not in "TtZX":
                return True
    return False


@contextlib.contextmanager
def _held(pid: int) -> Iterator[int | None]:
    """A pidfd of ``pid``; None: there is no such process."""
    try:
        fd = os.pidfd_open(pid)
    except ProcessLookupError:
        yield None
        return
    try:
        yield fd
    finally:
        os.close(fd)


def _sent(pidfd: int, number: signal.Signals) -> bool:
    with contextlib.suppress(ProcessLookupError):
        signal.pidfd_send_signal(pidfd, number)
        return True
    return False


def send(pid: int, number: signal.Signals, is_it: Callable[[], bool]) -> bool:
    """Sends ``number`` to ``pid`` if it is the one that is meant, by ``is_it``; whether it was."""
    with _held(pid) as fd:
        # the descriptor is tied to the process before its identity is looked at: no other can slip in between
        return fd is not None and is_it() and _sent(fd, number)


def signal_child(child: subprocess.Popen, number: signal.Signals) -> None:
    """Sends ``number`` to ``child``, one of ours; nothing if it has ended."""
    send(child.pid, number, lambda: child.poll() is None)


def signal_group(child: subprocess.Popen, number: signal.Signals) -> None:
    """Sends ``number`` to the group that ``child`` leads, one of ours; nothing if it was waited for: the number may be
    another's. Without poll(), which would wait for it."""
    if child.returncode is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, number)


def signal_own_group(number: signal.Signals) -> None:
    """Sends ``number`` to every process of the group that we lead, ourselves too."""
    os.killpg(0, number)


def kill(pid: int, started: int | None, within: float = PATIENCE) -> bool:
    """SIGKILL to ``pid`` if it is still the process that started at ``started`` (clock ticks); returns when it executes
    no more: whether it was there.

    Raises:
        MachineError: it still does after ``within`` seconds.
    """
    with _held(pid) as fd:
        if fd is None or started is None or not is_ours(pid, started) or not _sent(fd, signal.SIGKILL):
            return False
        if not _ended(fd, within):
            raise MachineError(f"process {pid} survives SIGKILL for {within:g} s")
    return True


def kill_all(find: Callable[[], Collection[int]], within: float = PATIENCE, reap: bool = False) -> list[int]:
    """SIGKILL to every process that ``find`` lists, until it lists none; returns their pids. ``reap``: of those that we
    adopted no zombie stays.

    Raises:
        MachineError: it still lists some after ``within`` seconds.
    """
    deadline = Deadline(HOST_CLOCK, within)
    killed: list[int] = []
    while pids := find():
        if deadline.has_passed:
            raise MachineError(f"processes survive SIGKILL for {within:g} s: pids {sorted(pids)}")
        with contextlib.ExitStack() as stack:
            held = {pid: fd for pid in pids if (fd := stack.enter_context(_held(pid))) is not None}
            # listed again: what got the number of one that ended since is not on this list, or not behind the pidfd
            chosen = set(find()) & set(held)
            for pid in sorted(chosen):
                _sent(held[pid], signal.SIGKILL)
            for pid in sorted(chosen):
                if _ended(held[pid], 0.5) and reap:
                    _reap(held[pid])
            killed += chosen - set(killed)
    return killed


def wait_exit(pid: int, within: float, reap: bool = False) -> bool:
    """Waits up to ``within`` seconds for ``pid`` to stop executing; True if it did. ``reap``: its zombie does not stay,
    where we adopted it."""
    with _held(pid) as fd:
        if fd is None:
            return True
        ended = _ended(fd, within)
        if ended and reap:
            _reap(fd)
        return ended


def _ended(pidfd: int, within: float) -> bool:
    poll = select.poll()
    poll.register(pidfd, select.POLLIN)
    return bool(poll.poll(within * 1000))


def _reap(pidfd: int) -> None:
    with contextlib.suppress(ChildProcessError):  # it is another's to reap
        os.waitid(os.P_PIDFD, pidfd, os.WEXITED | os.WNOHANG)
