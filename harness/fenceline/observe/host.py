"""Observe host overload: how long runnable machines waited for a CPU of the host.

A failover budget assumes that the machines get to run. On an overloaded host even a healthy node is late. The kernel
counts the waiting time for every task, in field 2 of /proc/PID/schedstat (see the kernel's
Documentation/scheduler/sched-stats.rst).
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from pathlib import Path

from fenceline.core.clock import Flag, Task
from fenceline.model.event import HostWait
from fenceline.observe.log import EventLog

#: Seconds between two samples.
SAMPLE_INTERVAL_S = 1.0
#: No event is recorded if every machine waited less than this in an interval.
MIN_WAIT_S = 0.05
#: Returns {machine: the pids of its processes on the host}.
Tasks = Callable[[], dict[str, Iterable[int]]]


class HostObserver:
    """Samples the machines' CPU wait times once per second, in its own thread, and records ``host.waited`` events.

    In an event, ``seconds`` is the wait of each machine, and ``over`` the length of the sample in seconds.

    ``tasks`` returns the pids of each machine, by name. Without schedstats in the kernel nothing is recorded, so the
    judge cannot attribute a late failover to host load.
    """

    def __init__(self, tasks: Tasks, log: EventLog) -> None:
        self._tasks, self._log = tasks, log
        self._stopping = Flag(log.clock)
        self._task: Task | None = None

    def start(self) -> None:
        """Start sampling, except in virtual time, which the host's load does not affect. Idempotent."""
        if self._task is None and not self._log.clock.is_repeatable:
            stopping = self._stopping = Flag(self._log.clock)
            self._task = Task(self._log.clock, lambda: self._main(stopping), "fenceline-host")

    def stop(self) -> None:
        """Stop sampling. Idempotent."""
        self._stopping.set()
        task, self._task = self._task, None
        if task is not None:
            task.join(10)

    def _main(self, stopping: Flag) -> None:
        clock = self._log.clock
        before, sampled_at = waited_ns(self._tasks()), clock.now()
        while not stopping.wait(SAMPLE_INTERVAL_S):
            now, after = clock.now(), waited_ns(self._tasks())
            seconds = {name: host_s / clock.time_scale for name, host_s in waited_s(before, after).items()}
            if any(value >= MIN_WAIT_S for value in seconds.values()):
                self._log.add(
                    HostWait(
                        period_s=round(now - sampled_at, 3),
                        waits_s={name: round(value, 3) for name, value in seconds.items()},
                    )
                )
            before, sampled_at = after, now


def waited_s(before: dict[str, dict[int, int]], after: dict[str, dict[int, int]]) -> dict[str, float]:
    """Return the seconds that each machine's tasks waited between two samples of ``waited_ns``.

    A task that started in between counts in full. A task that ended in between does not count.
    """
    return {
        name: sum(max(0, ns - before.get(name, {}).get(task, 0)) for task, ns in tasks.items()) / 1e9
        for name, tasks in after.items()
    }


def waited_ns(tasks: dict[str, Iterable[int]], proc: str = "/proc") -> dict[str, dict[int, int]]:
    """Return {machine: {thread id: nanoseconds waited for a CPU since its start}}.

    Descendants of the processes in ``tasks`` are included, because a UML guest's processes are such children.
    """
    return {
        name: {task: ns for pid in pids for task, ns in _process_tree_waits(pid, proc)} for name, pids in tasks.items()
    }


def _process_tree_waits(pid: int, proc: str) -> list[tuple[int, int]]:
    waits: list[tuple[int, int]] = []
    try:
        threads = [int(name) for name in os.listdir(f"{proc}/{pid}/task")]
    except OSError:
        return waits  # the process has exited
    for thread in threads:
        folder = Path(f"{proc}/{pid}/task/{thread}")
        try:
            waits.append((thread, int((folder / "schedstat").read_text().split()[1])))
        except (OSError, ValueError, IndexError):
            continue
        try:
            children = [int(child_pid) for child_pid in (folder / "children").read_text().split()]
        except (OSError, ValueError):  # a kernel without CONFIG_PROC_CHILDREN
            children = []
        for child in children:
            waits += _process_tree_waits(child, proc)
    return waits
