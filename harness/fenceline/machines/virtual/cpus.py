"""The host's CPUs on which machines run side by side. Which one has which machine is no part of a world's course."""

from __future__ import annotations

import contextlib
import os
import queue
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from fenceline.machines.virtual.place import Job, Place


class Cpus:
    """The CPU of whoever calls, and a thread on each of the CPUs ``more``.

    A machine stays on one, with the thread that serves it: from one CPU to another each of its messages would take
    twice as long. (To move it to whichever is free cost as much as it saved.)
    """

    def __init__(self, more: Sequence[int] = ()) -> None:
        self._workers = [_Worker(cpu) for cpu in more]

    @contextlib.contextmanager
    def of(self, number: int) -> Iterator[None]:
        """What the calling thread starts meanwhile keeps to the CPU of the machine with this number."""
        ours = os.sched_getaffinity(0)
        if (worker := self._worker_of(number)) is not None:
            os.sched_setaffinity(0, {worker.cpu})
        try:
            yield
        finally:
            os.sched_setaffinity(0, ours)

    def share(self, machines: Sequence[Place], run: Callable[[Sequence[Place]], None]) -> None:
        """Has ``run`` called on each CPU with those of ``machines`` that are there; returns when all are done, and
        raises what one of them raised."""
        if not self._workers:
            run(machines)
            return
        shares: dict[_Worker | None, list[Place]] = defaultdict(list)
        for machine in machines:
            shares[self._worker_of(machine.number)].append(machine)
        own = shares.pop(None, ())
        with contextlib.ExitStack() as others:
            for worker, share in shares.items():
                others.callback(worker.finish)
                worker.begin(partial(run, share))
            run(own)

    def close(self) -> None:
        """Ends the threads. May be repeated."""
        while self._workers:
            self._workers.pop().close()

    def _worker_of(self, number: int) -> _Worker | None:
        share = number % (len(self._workers) + 1)
        return self._workers[share - 1] if share else None


class _Worker:
    """A thread that does one piece of work at a time on ``cpu``, while whoever gave it does his own."""

    def __init__(self, cpu: int) -> None:
        self.cpu = cpu
        self._work: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._busy = threading.Lock()
        self._failure: BaseException | None = None
        self._thread = threading.Thread(target=self._main, name=f"machines-on-cpu-{cpu}", daemon=True)
        self._thread.start()

    def begin(self, work: Job) -> None:
        """Has ``work`` done; ``finish`` waits for that."""
        self._busy.acquire()
        self._work.put(work)

    def finish(self) -> None:
        """Waits until it has nothing to do, and raises what its work has raised."""
        try:
            self._wait()
        except BaseException:  # Ctrl-C: nothing is taken down under a machine's turn
            self._wait()
            raise
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    def close(self) -> None:
        self._work.put(None)
        self._thread.join()

    def _wait(self) -> None:
        with self._busy:
            pass

    def _main(self) -> None:
        os.sched_setaffinity(0, {self.cpu})
        while (work := self._work.get()) is not None:
            try:
                work()
            except BaseException as error:
                self._failure = error
            finally:
                self._busy.release()
