"""Runs requests in the main thread of the supervisor (the background process that owns a cluster).

Virtual time advances only when the main thread, or a thread that the simulation's clock started, waits on that clock.
The threads that receive requests are neither.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any

from fenceline.core.errors import ClusterError


class MainThread:
    """A queue of work for the main thread. Virtual time is paused while the queue is empty."""

    def __init__(self) -> None:
        self._queue: SimpleQueue[tuple[Future, Callable[[], Any]] | None] = SimpleQueue()
        self._lock = threading.Lock()
        self._is_closed = False

    def call(self, work: Callable[[], Any]) -> Any:
        """Run ``work`` in the main thread, and return its result or raise its exception.

        Raises:
            ClusterError: If ``end`` has been called.
        """
        future: Future = Future()
        with self._lock:
            if self._is_closed:
                raise ClusterError("the cluster is being taken down")
            self._queue.put((future, work))
        return future.result()

    def serve(self) -> None:
        """In the main thread: run the queued work until ``end`` is called and the queue is empty."""
        while (item := self._queue.get()) is not None:
            future, work = item
            try:
                future.set_result(work())
            except Exception as error:
                future.set_exception(error)

    def end(self) -> None:
        """Accept no more work. This may be repeated."""
        with self._lock:
            if not self._is_closed:
                self._is_closed = True
                self._queue.put(None)
