"""Runs scenarios on the host of a ``qemu+ssh://HOST/system`` URI, with the Fenceline that is installed there.

The machines' networks and BMCs must be on the same host as the machines, so the whole scenario runs remotely. The
connection is ``ssh HOST fenceline fleet worker -``. The first line of JSON is the host's identity: which code and guest
image it has. After it, each job and each answer is one line. pytest's output arrives on standard error.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from typing import Any, TextIO
from urllib.parse import parse_qs, urlsplit

from fenceline.chaos.workers.answer import failure, receive
from fenceline.chaos.workers.archive import MAX_TEXT_BYTES
from fenceline.chaos.workers.fleet import identity_mismatch
from fenceline.chaos.workers.identity import package_warning
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, Job, WorkerMessage
from fenceline.chaos.workers.remote_scenarios import run_scenario_job
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.terminal import printable
from fenceline.core.trust import PERMISSIONS
from fenceline.host.process import signal_child, signal_own_group

#: Given to ``fleet worker`` in place of a Dask scheduler's address, this makes it read jobs from standard input.
STDIN = "-"
#: How long the host may take to send its identity.
_CONNECT_TIMEOUT_S = 60.0
_MAX_ANSWER_BYTES = MAX_TEXT_BYTES + 32 * 2**20
_MAX_OUTPUT_LINE_BYTES = 4096


def serve(identity: dict[str, str], jobs: TextIO, answers: TextIO) -> None:
    """On the remote host: run the job on each line of ``jobs``.

    When the input ends, interrupt the running job and wait for it.
    """
    if os.getpgrp() != os.getpid():  # A child of sshd already leads a process group.
        os.setpgid(0, 0)  # One signal then reaches pytest and its children.
    # A background process ignores SIGINT, and pytest would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    print(json.dumps(identity), file=answers, flush=True)
    waiting: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def run_jobs() -> None:
        while (line := waiting.get()) is not None:
            job = json.loads(line)
            answer = run_scenario_job(job, sys.stderr.fileno())
            print(json.dumps({"number": job.get("number"), **answer}), file=answers, flush=True)

    runner = threading.Thread(target=run_jobs, name="jobs", daemon=True)
    runner.start()
    for line in jobs:
        waiting.put(line)
    waiting.put(None)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal_own_group(signal.SIGINT)
    runner.join(STOP_TIMEOUT_S)


class SshWorker:
    """One remote host, with the part of ``Fleet``'s interface that ``run_remotely`` uses.

    Args:
        uri: Its parameters ``keyfile`` and ``command`` are libvirt's. ``fenceline`` is the path of the remote program.
        identity: The code and guest image that the host must have.
        log_progress: Receives each line of the remote pytest's output.

    Raises:
        HostError: If the host cannot be reached, has no Fenceline, or has another version.
    """

    def __init__(self, uri: str, identity: dict[str, str], log_progress: Callable[[str], None]) -> None:
        parts = urlsplit(uri)
        parameters = {name: values[-1] for name, values in parse_qs(parts.query).items()}
        self._host = parts.hostname or ""
        if not self._host:
            raise HostError(f"{uri} names no host: qemu+ssh://HOST/system")
        destination = f"{parts.username}@{self._host}" if parts.username else self._host
        program = parameters.get("fenceline", "fenceline")
        self._command = [
            parameters.get("command", "ssh"),
            "-T",
            "-o",
            "BatchMode=yes",
            "-o",
            "ServerAliveInterval=15",
            *(["-p", str(parts.port)] if parts.port else []),
            *(["-i", parameters["keyfile"]] if "keyfile" in parameters else []),
            destination,
            f"{program} fleet worker {STDIN}",
        ]
        self._log_progress, self._last_output = log_progress, ""
        self._job: Job | None = None
        self._answers: queue.Queue[dict[str, Any] | None] = queue.Queue()
        # These variables relax security, such as the sandbox. ssh must not pass them on to the other host (SendEnv).
        trust_variables = {permission.variable for permission in PERMISSIONS}
        environment = {name: value for name, value in os.environ.items() if name not in trust_variables}
        try:
            self._process = subprocess.Popen(
                self._command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
                env=environment,
                start_new_session=True,
            )
        except OSError as error:
            raise HostError(f"can't run {self._command[0]}: {error}") from error
        assert self._process.stdin and self._process.stdout and self._process.stderr
        self._stdin, self._stdout, self._stderr = self._process.stdin, self._process.stdout, self._process.stderr
        self._readers = [
            threading.Thread(target=reader, daemon=True) for reader in (self._read_answers, self._relay_output)
        ]
        for reader in self._readers:
            reader.start()
        try:
            self._check(identity)
        except BaseException:
            self.close()
            raise

    def _read_answers(self) -> None:
        """Queue each line as a JSON object, or as {} if it is not one. Queue None at the end."""
        while line := self._stdout.readline(_MAX_ANSWER_BYTES):
            try:
                answer = json.loads(line)
            except (ValueError, RecursionError):
                answer = None
            while line and not line.endswith("\n"):  # the rest of a line that is too long
                line = self._stdout.readline(_MAX_OUTPUT_LINE_BYTES)
            self._answers.put(answer if isinstance(answer, dict) else {})
        self._answers.put(None)

    def _relay_output(self) -> None:
        while line := self._stderr.readline(_MAX_OUTPUT_LINE_BYTES):
            if line.strip():
                self._last_output = printable(line.strip())
                self._log_progress(f"{self._host}: {self._last_output}")

    def _check(self, identity: dict[str, str]) -> None:
        try:
            remote_identity = self._answers.get(timeout=_CONNECT_TIMEOUT_S)
        except queue.Empty:
            raise HostError(
                f"{self._host} did not answer within {_CONNECT_TIMEOUT_S:g} s: {' '.join(self._command)}"
            ) from None
        if remote_identity is None:
            self._readers[1].join(5)
            raise HostError(
                f"{self._host} cannot run scenarios: {self._last_output or 'the connection ended'}. It needs SSH "
                "login by key, this version of Fenceline, and the guest image (fenceline image build)"
            )
        mismatch = identity_mismatch(identity, remote_identity)
        if mismatch:
            raise HostError(f"{self._host} is refused: {printable(mismatch)}")
        if warning := package_warning(identity, remote_identity):
            self._log_progress(f"{self._host}: {printable(warning)}")

    @property
    def free(self) -> list[int]:
        """``[0]`` while the host is idle, and otherwise empty."""
        return [0] if self._job is None else []

    def submit(self, worker: int, job: Job) -> None:
        """Send ``job`` to the host."""
        self._job = job
        with contextlib.suppress(OSError):  # ``next_message`` reports a closed connection.
            self._stdin.write(
                json.dumps({"number": job.number, "schedule": job.schedule, "within": job.timeout_s}) + "\n"
            )
            self._stdin.flush()

    def next_message(self, timeout_s: float) -> WorkerMessage | None:
        """Return the result of the running job, or None after ``timeout_s``.

        Raises:
            HostError: If the connection ended while no job was running.
            DiskFullError: If this host has no space for the result.
        """
        try:
            answer = self._answers.get(timeout=timeout_s)
        except queue.Empty:
            return None
        job = self._job
        if answer is not None and (job is None or answer.get("number", job.number) != job.number):
            return None  # a late answer to a job that has failed already
        if job is None:
            raise HostError(f"the connection to {self._host} ended: {self._last_output}")
        self._job = None
        if answer is None:
            self._answers.put(None)  # Let the next call see the end too.
            return failure(job, f"the connection to {self._host} ended: {self._last_output}")
        return receive(answer, job)

    def close(self) -> list[WorkerMessage]:
        """End the running job as Ctrl-C would, then the connection. Return the job's answer, if one came."""
        with uninterrupted():
            with contextlib.suppress(OSError):
                self._stdin.close()
            try:
                self._process.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                signal_child(self._process, signal.SIGKILL)
                self._process.wait()
            for reader in self._readers:
                reader.join(5)
            self._stdout.close()
            self._stderr.close()
            with contextlib.suppress(HostError):
                if (message := self.next_message(0)) and message.outcome:
                    return [message]
            return []
