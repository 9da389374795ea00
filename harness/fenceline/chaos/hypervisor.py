"""The host of a libvirt URI by SSH, ``qemu+ssh://HOST/system``: the scenarios are played there, by its own Fenceline.

A machine's cards are in the fabric, so the fabric, its libvirtd and its BMCs are on that host. What leads there is one
pipe, ``ssh HOST fenceline worker -``: a line of JSON says what the host runs, then each order is a line, and so is what
came of it. What pytest says there comes by the other output.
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

from fenceline.chaos.archive import MAX_TEXT_BYTES
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, WorkerMessage, Job
from fenceline.chaos.fleet import difference
from fenceline.chaos.spread import run_here
from fenceline.chaos.worker_answer import failure, receive
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.trust import PERMISSIONS
from fenceline.host.process import signal_child, signal_own_group
from fenceline.report.untrusted import printable

#: ``fenceline worker`` in the place of a scheduler: orders come by the standard input.
BY_PIPE = "-"
#: The host must say within so many seconds what it runs.
_ANSWERS_WITHIN = 60.0
_MAX_ANSWER_BYTES = MAX_TEXT_BYTES + 32 * 2**20
_MAX_OUTPUT_LINE_BYTES = 4096


def serve(identity: dict[str, str], orders: TextIO, answers: TextIO) -> None:
    """On the hypervisor: plays what ``orders`` tell, until they end. What is being played then is interrupted as by
    Ctrl-C, and waited for."""
    if os.getpgrp() != os.getpid():  # sshd's child leads one already
        os.setpgid(0, 0)  # one signal reaches pytest and what it started
    # who is started in the background ignores it, and so would pytest
    signal.signal(signal.SIGINT, signal.default_int_handler)
    print(json.dumps(identity), file=answers, flush=True)
    waiting: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def play() -> None:
        while (line := waiting.get()) is not None:
            order = json.loads(line)
            answer = run_here(order, sys.stderr.fileno())
            print(json.dumps({"number": order.get("number"), **answer}), file=answers, flush=True)
    player = threading.Thread(target=play, name="player", daemon=True)
    player.start()
    for line in orders:
        waiting.put(line)
    waiting.put(None)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal_own_group(signal.SIGINT)
    player.join(STOP_TIMEOUT_S)


class Hypervisor:
    """The one host of ``uri``, as ``fenceline.chaos.spread`` sees a fleet; ``identity`` is what it must run, ``say``
    gets what pytest says there.

    The URI's parameters are libvirt's: ``keyfile``, and ``command`` for another ssh; ``fenceline`` is the program
    there, where it is not on the PATH.

    Raises:
        HostError: it can't be reached, has no Fenceline, or runs another one.
    """

    def __init__(self, uri: str, identity: dict[str, str], say: Callable[[str], None]) -> None:
        parts = urlsplit(uri)
        asked = {name: values[-1] for name, values in parse_qs(parts.query).items()}
        self._host = parts.hostname or ""
        if not self._host:
            raise HostError(f"{uri} names no host: qemu+ssh://HOST/system")
        to = f"{parts.username}@{self._host}" if parts.username else self._host
        program = asked.get("fenceline", "fenceline")
        self._command = [asked.get("command", "ssh"), "-T", "-o", "BatchMode=yes", "-o", "ServerAliveInterval=15",
                         *(["-p", str(parts.port)] if parts.port else []),
                         *(["-i", asked["keyfile"]] if "keyfile" in asked else []), to, f"{program} worker {BY_PIPE}"]
        self._say, self._order, self._last = say, None, ""
        self._answers: queue.Queue[dict[str, Any] | None] = queue.Queue()
        # ssh may be set up to pass variables on (SendEnv), and the other host decides about its own trust options
        trusting = {permission.variable for permission in PERMISSIONS}
        environment = {name: value for name, value in os.environ.items() if name not in trusting}
        try:
            self._process = subprocess.Popen(self._command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             stderr=subprocess.PIPE, text=True, errors="replace", env=environment,
                                             start_new_session=True)
        except OSError as error:
            raise HostError(f"can't run {self._command[0]}: {error}") from error
        self._readers = [threading.Thread(target=reader, daemon=True) for reader in (self._hear, self._relay)]
        for reader in self._readers:
            reader.start()
        try:
            self._check(identity)
        except BaseException:
            self.close()
            raise

    def _hear(self) -> None:
        """Queue each line as a JSON object, an empty one if the line is none; and None at the end."""
        while line := self._process.stdout.readline(_MAX_ANSWER_BYTES):
            try:
                answer = json.loads(line)
            except (ValueError, RecursionError):
                answer = None
            while line and not line.endswith("\n"):  # the rest of a line that is too long
                line = self._process.stdout.readline(_MAX_OUTPUT_LINE_BYTES)
            self._answers.put(answer if isinstance(answer, dict) else {})
        self._answers.put(None)

    def _relay(self) -> None:
        while line := self._process.stderr.readline(_MAX_OUTPUT_LINE_BYTES):
            if line.strip():
                self._last = printable(line.strip())
                self._say(f"{self._host}: {self._last}")

    def _check(self, identity: dict[str, str]) -> None:
        try:
            told = self._answers.get(timeout=_ANSWERS_WITHIN)
        except queue.Empty:
            raise HostError(f"{self._host} said nothing for {_ANSWERS_WITHIN:g} s: {' '.join(self._command)}") from None
        if told is None:
            self._readers[1].join(5)
            raise HostError(f"{self._host} plays no scenarios: {self._last or 'the connection ended'}. It needs SSH by "
                            "key, and this Fenceline installed there, with its guest image (fenceline image build)")
        other = difference(identity, told)
        if other:
            raise HostError(f"{self._host} is no good: {printable(other)}")

    @property
    def free(self) -> list[int]:
        """Its number, while it has nothing to do."""
        return [0] if self._order is None else []

    def give(self, worker: int, order: Job) -> None:
        """Has it play ``order``."""
        self._order = order
        with contextlib.suppress(OSError):  # the end of its answers tells
            self._process.stdin.write(json.dumps({"number": order.number, "schedule": order.schedule,
                                                  "within": order.timeout_s}) + "\n")
            self._process.stdin.flush()

    def news(self, within: float) -> WorkerMessage | None:
        """What came of the order, if that is known ``within`` so many seconds.

        Raises:
            HostError: the connection is gone, and nothing was being played.
            DiskFullError: If this host has no space for the result.
        """
        try:
            told = self._answers.get(timeout=within)
        except queue.Empty:
            return None
        order = self._order
        if told is not None and (order is None or told.get("number", order.number) != order.number):
            return None  # a late answer to a job that has failed already
        if order is None:
            raise HostError(f"the connection to {self._host} ended: {self._last}")
        self._order = None
        if told is None:
            self._answers.put(None)  # whoever asks next is told as well
            return failure(order, f"the connection to {self._host} ended: {self._last}")
        return receive(told, order)

    def close(self) -> list[WorkerMessage]:
        """End the running job as Ctrl-C would, then the connection. Return the job's answer, if one came."""
        with uninterrupted():
            with contextlib.suppress(OSError):
                self._process.stdin.close()
            try:
                self._process.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                signal_child(self._process, signal.SIGKILL)
                self._process.wait()
            for reader in self._readers:
                reader.join(5)
            self._process.stdout.close()
            self._process.stderr.close()
            with contextlib.suppress(HostError):
                if (news := self.news(0)) and news.outcome:
                    return [news]
            return []
