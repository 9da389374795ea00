"""Background threads for faults that act repeatedly, such as a flapping link.

A thread ends when its fault is healed or its cluster is gone.
"""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fenceline.core.clock import Clock, Flag, Task
from fenceline.core.errors import FaultError, FencelineError
from fenceline.model.event import HarnessFailure

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle

_STOP_TIMEOUT_S = 10.0  # time that the last iteration may take


#: One iteration of a worker. It returns False to end the loop, or a number of seconds to override the next pause.
Iteration = Callable[[], bool | float | None]


class Worker:
    """Calls ``iteration`` every ``pause_s`` seconds until it is stopped, or ``iteration`` raises or returns False.

    An unexpected exception is also reported to ``on_bug``.
    """

    def __init__(
        self, name: str, iteration: Iteration, pause_s: float, on_bug: Callable[[str], None], clock: Clock
    ) -> None:
        self._iteration, self._pause_s, self._on_bug = iteration, pause_s, on_bug
        self._name = name
        self._stop = Flag(clock)
        self.problem: str | None = None
        self._task = Task(clock, self._loop, name)

    def _loop(self) -> None:
        try:
            while (result := self._iteration()) is not False:
                next_pause_s = self._pause_s if result is None or result is True else max(0.0, result)
                if self._stop.wait(next_pause_s):
                    return
        except (FencelineError, OSError) as error:  # the cluster may be gone; stop() reports the problem
            self.problem = str(error)
        except Exception as error:  # a bug in the harness: the fault no longer does what the log says
            self.problem = repr(error)
            self._on_bug(f"the {self._name} ended early: {error!r}")

    def stop(self) -> None:
        """Stop the worker and wait for it.

        Raises:
            FaultError: If it does not stop in time, or has already failed.
        """
        self._stop.set()
        if not self._task.join(_STOP_TIMEOUT_S):
            raise FaultError(f"{self._name} does not end")
        if self.problem:
            raise FaultError(f"{self._name} ended early: {self.problem}")

    @property
    def is_alive(self) -> bool:
        """Whether the worker is still running."""
        return self._task.is_alive


# Faults are immutable, so their workers are kept here: {the cluster's FaultControl: {id of the fault: its worker}}.
# An equal fault may follow one that has ended but is not healed yet.
_workers: weakref.WeakKeyDictionary[Any, dict[int, Worker]] = weakref.WeakKeyDictionary()


def start_worker(cluster: ClusterHandle, fault: Any, iteration: Iteration, pause_s: float) -> None:
    """Start the background worker of a fault.

    Raises:
        FaultError: If it already has one.
    """
    workers = _workers.setdefault(cluster.faults, {})
    if id(fault) in workers:
        raise FaultError(f"{fault.name} is already active")

    def report_bug(reason: str) -> None:
        cluster.log.add(HarnessFailure(reason=reason))

    workers[id(fault)] = Worker(f"fault {fault.name}", iteration, pause_s, report_bug, cluster.clock)


def stop_worker(cluster: ClusterHandle, fault: Any) -> None:
    """Stop the background worker of a fault, if it has one.

    Raises:
        FaultError: If the worker has already failed, or does not stop in time.
    """
    worker = _workers.get(cluster.faults, {}).pop(id(fault), None)
    if worker is not None:
        worker.stop()


def stop_workers(cluster: ClusterHandle) -> None:
    """Stop all background workers of ``cluster``, without healing their faults."""
    for worker in _workers.pop(cluster.faults, {}).values():
        with contextlib.suppress(FaultError):
            worker.stop()


def worker_of(cluster: ClusterHandle, fault: Any) -> Worker | None:
    """Return the background worker of a fault, or None if it has none."""
    return _workers.get(cluster.faults, {}).get(id(fault))
