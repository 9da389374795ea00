"""Work for a supervisor's main thread: a world with a time of its own goes on only in threads that it knows."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any

from fenceline.core.errors import ClusterError


class MainThread:
    """Has the main thread do what others ask for, one after the other; between that it waits, and so does its world."""

    def __init__(self) -> None:
        self._asked: SimpleQueue[tuple[Future, Callable[[], Any]] | None] = SimpleQueue()
        self._lock = threading.Lock()
        self._is_over = False

    def do(self, work: Callable[[], Any]) -> Any:
        """What ``work`` returns, or raises, in the main thread.

        Raises:
            ClusterError: it has ended.
        """
        done: Future = Future()
        with self._lock:
            if self._is_over:
                raise ClusterError("it is being taken down")
            self._asked.put((done, work))
        return done.result()

    def serve(self) -> None:
        """From the main thread: does what is asked for, until ``end``; what was asked before that is still done."""
        while (asked := self._asked.get()) is not None:
            done, work = asked
            try:
                done.set_result(work())
            except Exception as error:
                done.set_exception(error)

    def end(self) -> None:
        """Nothing more is done. May be repeated."""
        with self._lock:
            if not self._is_over:
                self._is_over = True
                self._asked.put(None)
