"""The worker processes of a campaign on this host: each plays one episode at a time, and one that hangs is ended."""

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

#: A worker that was asked to end is given so long (s) to take its cluster down.
ENDS_WITHIN_S = 90.0
#: However busy the host is, an episode is ended after so many times what it may take.
_AT_MOST = 10


@dataclass(frozen=True)
class Order:
    """The episode ``number``: its ``schedule`` as text, the ``folder`` for what it leaves, and the seconds ``within``
    which it must end, without those that it waits for a CPU. On a fleet's worker, ``session`` names its client."""

    number: int
    topology: str
    schedule: str
    folder: Path
    origin: str
    within: float
    session: str = ""


@dataclass(frozen=True)
class News:
    """What a worker tells: a line (``say``), an ``outcome`` as JSON, or that it is ``gone``, ended as it ``hung``."""

    worker: int
    number: int | None
    say: str = ""
    outcome: str = ""
    gone: bool = False
    hung: bool = False


@dataclass
class _Hand:
    process: subprocess.Popen
    order: Order | None = None
    begun: float = 0.0
    topology: str = ""
    hung: bool = False
    #: How long its tasks had waited for a CPU when it got its order, as ``waited_ns`` has it.
    waited: dict[str, dict[int, int]] = field(default_factory=dict)
    reader: threading.Thread | None = None
    is_interrupted: bool = False

    def hangs(self) -> bool:
        """Whether it is at its order for too long: on a busy host without what its tasks waited for a CPU."""
        if self.order is None or self.hung:
            return False
        took, within = HOST_CLOCK.now() - self.begun, self.order.within
        return took > _AT_MOST * within or (
            took > within and took - waited_s(self.waited, waited_ns({"": [self.process.pid]}))[""] > within)


@dataclass
class Crew:
    """At most ``size`` workers, each started by ``command`` when it is first needed."""

    command: Sequence[str]
    size: int
    _hands: dict[int, _Hand] = field(default_factory=dict)
    _news: queue.Queue[News] = field(default_factory=queue.Queue)

    @property
    def free(self) -> list[int]:
        """The workers that have nothing to do."""
        return [number for number in range(self.size)
                if number not in self._hands or self._hands[number].order is None]

    @property
    def busy(self) -> dict[int, Order]:
        """What is being played, by worker."""
        return {number: hand.order for number, hand in self._hands.items() if hand.order is not None}

    def best_for(self, topology: str) -> int:
        """The free worker whose cluster is of ``topology``, else any."""
        fitting = [number for number in self.free
                   if number in self._hands and self._hands[number].topology == topology]
        return (fitting or self.free)[0]

    def give(self, worker: int, order: Order) -> None:
        """Has ``worker`` play ``order``."""
        if worker not in self._hands:
            self._start(worker)
        hand = self._hands[worker]
        hand.order, hand.begun, hand.topology = order, HOST_CLOCK.now(), order.topology
        hand.waited = waited_ns({"": [hand.process.pid]})
        try:
            hand.process.stdin.write(json.dumps({"number": order.number, "schedule": order.schedule,
                                                 "folder": str(order.folder), "origin": order.origin}) + "\n")
            hand.process.stdin.flush()
        except OSError:  # it died while it was idle: its end is in the news
            return

    def _start(self, worker: int) -> None:
        # a group of its own: Ctrl-C is not for the workers, and all of one that hangs can be ended
        process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                   start_new_session=True)
        reader = threading.Thread(target=self._read, args=(worker, process, self._news), daemon=True)
        self._hands[worker] = _Hand(process, reader=reader)
        reader.start()

    @staticmethod
    def _read(worker: int, process: subprocess.Popen, messages: queue.Queue[News]) -> None:
        for line in process.stdout:
            try:
                told: dict[str, Any] = json.loads(line)
            except ValueError:
                continue  # it was killed while it wrote
            messages.put(News(worker, told.get("number"), told.get("say", ""), told.get("outcome", "")))
        process.wait()
        messages.put(News(worker, None, gone=True))

    def news(self, within: float) -> News | None:
        """The next that a worker tells; None if nobody does within so many seconds. What hangs is ended, and is then
        told to be gone."""
        self._end_what_hangs()
        try:
            news = self._news.get(timeout=within)
        except queue.Empty:
            return None
        hand = self._hands.get(news.worker)
        if hand is None:
            return None
        if news.gone:
            del self._hands[news.worker]
            number = hand.order.number if hand.order else None
            why = f"it hung: no end after {HOST_CLOCK.now() - hand.begun:.0f} s" if hand.hung else (
                f"its process ended with {hand.process.returncode}")
            return News(news.worker, number, say=why, gone=True, hung=hand.hung)
        if news.outcome:
            hand.order = None
        return news

    def _end_what_hangs(self) -> None:
        for hand in self._hands.values():
            if hand.hangs():
                hand.hung = True
                signal_group(hand.process, signal.SIGKILL)

    def interrupt(self, worker: int) -> None:
        """End the episode of ``worker``, and its process, as Ctrl-C would. May be repeated."""
        hand = self._hands[worker]
        if not hand.is_interrupted:
            hand.is_interrupted = True
            signal_child(hand.process, signal.SIGTERM)

    def close(self) -> list[News]:
        """End all workers, which remove their clusters; kill one that does not end in time. The crew stays usable.

        Returns:
            The messages with an outcome that ``news`` had not returned yet.
        """
        with uninterrupted():
            for worker, hand in self._hands.items():
                with contextlib.suppress(OSError):  # it is gone already
                    hand.process.stdin.close()
                if hand.order is not None:
                    self.interrupt(worker)
            deadline = HOST_CLOCK.now() + ENDS_WITHIN_S
            for hand in self._hands.values():
                try:
                    hand.process.wait(max(0.1, deadline - HOST_CLOCK.now()))
                except subprocess.TimeoutExpired:
                    signal_group(hand.process, signal.SIGKILL)
                    hand.process.wait()
                hand.reader.join(1.0)
            self._hands.clear()
            unread, self._news = self._news, queue.Queue()
            return [news for _ in range(unread.qsize()) if (news := unread.get()).outcome]
