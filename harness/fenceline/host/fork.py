"""A forked copy of this process that answers requests. Whatever happens to it, the state of this process stays."""

from __future__ import annotations

import contextlib
import gc
import os
import pickle
import signal
import sys
import traceback
import warnings
from collections.abc import Callable
from dataclasses import dataclass
from multiprocessing.connection import Connection, Pipe
from typing import Any, NoReturn

from fenceline.core.errors import HostError
from fenceline.core.interrupts import SIGNALS, uninterrupted
from fenceline.host import process

#: Seconds that an interrupted process may take to remove its machines.
_STOP_TIMEOUT_S = 60.0


class ForkDied(HostError):
    """A forked process ended without an answer."""


class InterruptedWithResult(KeyboardInterrupt):
    """Ctrl-C came while a forked process worked on a request, and the process still answered with ``result``."""

    def __init__(self, result: Any) -> None:
        super().__init__()
        self.result = result


@dataclass
class _Answer:
    """A result, or the parts of an exception. Most exceptions with their own arguments cannot be unpickled whole."""

    result: Any = None
    error: tuple[type[BaseException], tuple, dict[str, Any]] | None = None

    def unwrap(self) -> Any:
        if self.error is None:
            return self.result
        cls, arguments, attributes = self.error
        error = cls.__new__(cls, *arguments)
        error.args = arguments
        vars(error).update(attributes)
        raise error


class ForkedProcess:
    """A child that calls ``serve`` for each request, until ``close``. It is killed when this process dies.

    Only the calling thread is forked. Requests and results must be picklable. The child ignores Ctrl-C, and gets a
    ``KeyboardInterrupt`` when this process is interrupted in ``call``.

    Args:
        lifetime: Returns a context that the child enters first, and leaves before it exits.
        on_death: Called in this process if the child has ended without leaving that context.

    Raises:
        HostError: If the host cannot fork.
    """

    def __init__(
        self,
        serve: Callable[[Any], Any],
        lifetime: Callable[[], contextlib.AbstractContextManager] = contextlib.nullcontext,
        on_death: Callable[[], object] = lambda: None,
    ) -> None:
        self._on_death = on_death
        self._status: int | None = None
        self._connection, theirs = Pipe()
        _flush_output()  # both processes would write what is buffered
        parent, mask = os.getpid(), signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
        try:
            with warnings.catch_warnings():  # about other threads, such as xdist's, whose locks the child never takes
                warnings.simplefilter("ignore", DeprecationWarning)
                self.pid = os.fork()
            if not self.pid:
                self._connection.close()
                _run_child(serve, lifetime, theirs, parent)
        except OSError as error:
            raise HostError(f"can't fork a process: {error.strerror}") from error
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def call(self, request: Any = None) -> Any:
        """Return the result of ``serve(request)`` in the child, or raise its exception.

        There is no deadline here, because all waits of the child have their own.

        Raises:
            ForkDied: If the child has ended.
            InterruptedWithResult: After Ctrl-C, if there is a result all the same. The child has ended.
        """
        answer = None
        try:
            with contextlib.suppress(OSError):  # the child is dead, which the next read shows
                self._connection.send(request)
            while not self._connection.poll(0.5):
                pass  # a signal does not end the wait if it came just before, or went to another thread
            with uninterrupted():
                answer = self._receive()
        except BaseException as interrupt:
            with uninterrupted():
                process.send(self.pid, signal.SIGTERM, lambda: self._status is None)
                answer = answer or (self._receive() if self._connection.poll(_STOP_TIMEOUT_S) else None)
                self.close()
            if answer is not None and isinstance(interrupt, KeyboardInterrupt):
                with contextlib.suppress(Exception):  # the interrupt must not be replaced by an error
                    raise InterruptedWithResult(answer.unwrap()) from None
            raise
        if answer is None:
            self.close()
            raise ForkDied(f"the process that ran a copy of the simulation ended with status {self._status}")
        return answer.unwrap()

    def close(self) -> None:
        """Let the child exit, and kill it if that takes too long. Idempotent."""
        if self._status is not None:
            return
        with uninterrupted():
            with contextlib.suppress(OSError):  # a child that was forked later may also hold this end open
                self._connection.send_bytes(b"")
            self._connection.close()
            if not process.wait_exit(self.pid, _STOP_TIMEOUT_S):
                process.send(self.pid, signal.SIGKILL, lambda: True)
            self._status = process.exit_status(self.pid)
            if self._status:
                self._on_death()

    def _receive(self) -> _Answer | None:
        try:
            return self._connection.recv()
        except (EOFError, OSError):
            return None


def abort_fork() -> NoReturn:
    """In a forked process, exit without an answer and without any clean-up. The parent gets ``ForkDied``."""
    _flush_output()
    os._exit(1)


def _run_child(
    serve: Callable[[Any], Any],
    lifetime: Callable[[], contextlib.AbstractContextManager],
    connection: Connection,
    parent: int,
) -> NoReturn:
    status = 1
    try:
        process.signal_on_parent_death(signal.SIGKILL)
        if os.getppid() == parent:
            gc.freeze()  # a collection would copy all pages of the parent
            with lifetime():
                _serve_until_interrupted(serve, connection)
            status = 0
    except BaseException:
        traceback.print_exc()
    finally:
        _flush_output()
        os._exit(status)  # the parent's finally blocks and exit handlers are not ours


def _serve_until_interrupted(serve: Callable[[Any], Any], connection: Connection) -> None:
    def interrupt(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # a second signal must not interrupt the clean-up
        raise KeyboardInterrupt

    for number in SIGNALS:
        signal.signal(number, interrupt if number == signal.SIGTERM else signal.SIG_IGN)
    with contextlib.suppress(KeyboardInterrupt, EOFError):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)
        while request := connection.recv_bytes():
            answer = _answer(serve, pickle.loads(request))
            with uninterrupted():
                _flush_output()
                connection.send_bytes(answer)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)


def _answer(serve: Callable[[Any], Any], request: Any) -> bytes:
    try:
        return pickle.dumps(_Answer(serve(request)))
    except BaseException as error:
        trace = traceback.format_exc()
        error.add_note(f"in a forked process:\n{trace}")
        try:
            return pickle.dumps(_Answer(error=(type(error), error.args, vars(error))))
        except Exception:
            return pickle.dumps(_Answer(error=(RuntimeError, (trace,), {})))


def _flush_output() -> None:
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError, ValueError):  # the terminal may be gone
            stream.flush()
