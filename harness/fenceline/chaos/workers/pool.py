"""The worker processes of a chaos campaign on this host. Each runs one episode at a time, and is killed if it hangs."""

from __future__ import annotations

import contextlib
import json
import queue
import signal
import subprocess
import threading
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.interrupts import uninterrupted
from fenceline.host.process import signal_child, signal_group
from fenceline.observe.host import waited_ns, waited_s

#: How long a worker may take to remove its cluster after it was asked to stop.
STOP_TIMEOUT_S = 90.0
#: However busy the host is, a job is killed after this multiple of its timeout.
_MAX_TIMEOUT_FACTOR = 10


@dataclass(frozen=True)
class Job:
    """One episode, or one batch of scenarios, for a worker.

    Attributes:
        number: The episode's number in its campaign.
        schedule: The episode's fault schedule as YAML text, or the request for a batch as JSON.
        folder: Where the results go.
        origin: What started the job, for the run's records.
        timeout_s: The time limit, not counting the time spent waiting for a CPU.
        session: For a job from another host (see ``fenceline.chaos.workers.fleet``), the id of its sender.
    """

    number: int
    topology: str
    schedule: str
    folder: Path
    origin: str
    timeout_s: float
    session: str = ""


@dataclass(frozen=True)
class WorkerMessage:
    """A message from a worker about the job ``number``.

    Attributes:
        text: A line of progress, or why the worker exited.
        outcome: The job's result as JSON, once it has one.
        has_exited: Whether the worker's process has ended.
        hung: Whether it was killed because it exceeded the job's timeout.
    """

    worker: int
    number: int | None
    text: str = ""
    outcome: str = ""
    has_exited: bool = False
    hung: bool = False


@dataclass
class _WorkerState:
    process: subprocess.Popen
    job: Job | None = None
    started_s: float = 0.0
    topology: str = ""
    hung: bool = False
    #: The result of ``waited_ns`` when the job was submitted.
    initial_cpu_wait: dict[str, dict[int, int]] = field(default_factory=dict)
    reader: threading.Thread | None = None
    is_interrupted: bool = False

    def is_overdue(self) -> bool:
        """Return whether the job has exceeded its timeout, not counting the time spent waiting for a CPU."""
        if self.job is None or self.hung:
            return False
        elapsed_s, timeout_s = HOST_CLOCK.now() - self.started_s, self.job.timeout_s
        if elapsed_s <= timeout_s:
            return False
        if elapsed_s > _MAX_TIMEOUT_FACTOR * timeout_s:
            return True
        # Both functions work on named groups of processes. There is only one group here, so its name is empty.
        cpu_wait_s = waited_s(self.initial_cpu_wait, waited_ns({"": [self.process.pid]}))[""]
        return elapsed_s - cpu_wait_s > timeout_s


@dataclass
class WorkerPool:
    """At most ``size`` workers, each started with ``command`` when it is first needed."""

    command: Sequence[str]
    size: int
    _workers: dict[int, _WorkerState] = field(default_factory=dict)
    _messages: queue.Queue[WorkerMessage] = field(default_factory=queue.Queue)

    @property
    def free(self) -> list[int]:
        """The numbers of the idle workers."""
        return [
            number for number in range(self.size) if number not in self._workers or self._workers[number].job is None
        ]

    @property
    def busy(self) -> dict[int, Job]:
        """The running jobs, by worker number."""
        return {number: state.job for number, state in self._workers.items() if state.job is not None}

    def best_for(self, topology: str) -> int:
        """Return an idle worker, preferably one that already has a cluster of ``topology``."""
        matching = [
            number for number in self.free if number in self._workers and self._workers[number].topology == topology
        ]
        return (matching or self.free)[0]

    def submit(self, worker: int, job: Job) -> None:
        """Send ``job`` to the worker with the number ``worker``."""
        if worker not in self._workers:
            self._start(worker)
        state = self._workers[worker]
        state.job, state.started_s, state.topology = job, HOST_CLOCK.now(), job.topology
        state.initial_cpu_wait = waited_ns({"": [state.process.pid]})
        assert state.process.stdin is not None
        try:
            state.process.stdin.write(
                json.dumps(
                    {"number": job.number, "schedule": job.schedule, "folder": str(job.folder), "origin": job.origin}
                )
                + "\n"
            )
            state.process.stdin.flush()
        except OSError:  # It died while it was idle. ``next_message`` reports that.
            return

    def _start(self, worker: int) -> None:
        # In its own process group, the worker gets no Ctrl-C, and can be killed together with its children.
        process = subprocess.Popen(
            self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True
        )
        reader = threading.Thread(target=self._read, args=(worker, process, self._messages), daemon=True)
        self._workers[worker] = _WorkerState(process, reader=reader)
        reader.start()

    @staticmethod
    def _read(worker: int, process: subprocess.Popen, messages: queue.Queue[WorkerMessage]) -> None:
        assert process.stdout is not None
        for line in process.stdout:
            try:
                fields: dict[str, Any] = json.loads(line)
            except ValueError:
                continue  # It was killed in the middle of a line.
            messages.put(WorkerMessage(worker, fields.get("number"), fields.get("say", ""), fields.get("outcome", "")))
        process.wait()
        messages.put(WorkerMessage(worker, None, has_exited=True))

    def next_message(self, timeout_s: float) -> WorkerMessage | None:
        """Return the next message from any worker, or None after ``timeout_s``. Kill workers that hang."""
        self._kill_overdue()
        try:
            message = self._messages.get(timeout=timeout_s)
        except queue.Empty:
            return None
        state = self._workers.get(message.worker)
        if state is None:
            return None
        if message.has_exited:
            del self._workers[message.worker]
            number = state.job.number if state.job else None
            reason = (
                f"it hung and was killed after {HOST_CLOCK.now() - state.started_s:.0f} s"
                if state.hung
                else (f"its process ended with status {state.process.returncode}")
            )
            return WorkerMessage(message.worker, number, text=reason, has_exited=True, hung=state.hung)
        if message.outcome:
            state.job = None
        return message

    def _kill_overdue(self) -> None:
        for state in self._workers.values():
            if state.is_overdue():
                state.hung = True
                signal_group(state.process, signal.SIGKILL)

    def interrupt(self, worker: int) -> None:
        """End the episode of ``worker``, and its process, as Ctrl-C would. May be repeated."""
        state = self._workers[worker]
        if not state.is_interrupted:
            state.is_interrupted = True
            signal_child(state.process, signal.SIGTERM)

    def close(self) -> list[WorkerMessage]:
        """Stop all workers, which remove their clusters. Kill any that take too long. The pool stays usable.

        Returns:
            The messages with an outcome that ``next_message`` had not returned yet.
        """
        with uninterrupted():
            for worker, state in self._workers.items():
                assert state.process.stdin is not None
                with contextlib.suppress(OSError):  # it is gone already
                    state.process.stdin.close()
                if state.job is not None:
                    self.interrupt(worker)
            deadline = HOST_CLOCK.now() + STOP_TIMEOUT_S
            for state in self._workers.values():
                try:
                    state.process.wait(max(0.1, deadline - HOST_CLOCK.now()))
                except subprocess.TimeoutExpired:
                    signal_group(state.process, signal.SIGKILL)
                    state.process.wait()
                assert state.reader is not None
                state.reader.join(1.0)
            self._workers.clear()
            unread, self._messages = self._messages, queue.Queue()
            return [message for _ in range(unread.qsize()) if (message := unread.get()).outcome]
