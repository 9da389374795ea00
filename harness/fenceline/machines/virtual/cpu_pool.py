"""Distributes simulated machines over host CPUs, to run in parallel. The assignment does not affect the results."""

from __future__ import annotations

import contextlib
import os
import queue
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from fenceline.machines.virtual.time_travel import Job, TimeTravelClient


class CpuPool:
    """The caller's CPU, plus one worker thread on each of ``extra_cpus``.

    A machine stays on one CPU with the thread that serves it, because a message between CPUs takes twice as long.
    Moving machines to idle CPUs costs as much as it saves.
    """

    def __init__(self, extra_cpus: Sequence[int] = ()) -> None:
        self.extra_cpus = extra_cpus
        self._workers = [_Worker(cpu) for cpu in extra_cpus]

    @contextlib.contextmanager
    def pinned_for(self, number: int) -> Iterator[None]:
        """Pin the processes that the calling thread starts in the block to the CPU of the machine ``number``."""
        affinity = os.sched_getaffinity(0)
        if (worker := self._worker_of(number)) is not None:
            os.sched_setaffinity(0, {worker.cpu})
        try:
            yield
        finally:
            os.sched_setaffinity(0, affinity)

    def distribute(
        self, machines: Sequence[TimeTravelClient], run: Callable[[Sequence[TimeTravelClient]], None]
    ) -> None:
        """Call ``run`` on each CPU with its share of ``machines``. Wait for all calls, and re-raise their errors."""
        if not self._workers:
            run(machines)
            return
        shares: dict[_Worker | None, list[TimeTravelClient]] = defaultdict(list)
        for machine in machines:
            shares[self._worker_of(machine.number)].append(machine)
        local_machines = shares.pop(None, ())
        with contextlib.ExitStack() as pending:
            for worker, share in shares.items():
                assert worker is not None  # the local share was removed above
                pending.callback(worker.finish)
                worker.begin(partial(run, share))
            run(local_machines)

    def close(self) -> None:
        """Stop the threads. Idempotent."""
        while self._workers:
            self._workers.pop().close()

    def _worker_of(self, number: int) -> _Worker | None:
        """Return the worker for the machine ``number``, or None if it runs on the caller's CPU."""
        share = number % (len(self._workers) + 1)
        return self._workers[share - 1] if share else None


class _Worker:
    """A thread that runs one job at a time on ``cpu``, in parallel with its caller."""

    def __init__(self, cpu: int) -> None:
        self.cpu = cpu
        self._work: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._busy = threading.Lock()
        self._failure: BaseException | None = None
        self._thread = threading.Thread(target=self._main, name=f"machines-on-cpu-{cpu}", daemon=True)
        self._thread.start()

    def begin(self, work: Job) -> None:
        """Start ``work``. ``finish`` waits for it."""
        self._busy.acquire()
        self._work.put(work)

    def finish(self) -> None:
        """Wait until the worker is idle, and re-raise the error of its job, if any."""
        try:
            self._wait()
        except BaseException:  # Ctrl-C: teardown must not begin while the worker still runs a machine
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
