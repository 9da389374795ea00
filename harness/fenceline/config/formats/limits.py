"""Resource limits for reading untrusted files. Exceeding a limit is an error; nothing is truncated silently."""

from __future__ import annotations

import resource
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fenceline.core.errors import FencelineError

MIB = 2**20
#: The largest configuration file, as it is read and after its includes and parameters are expanded.
MAX_FILE_BYTES = 8 * MIB
#: The most lines that a file may have after its includes are expanded.
MAX_LINES = 200_000
#: The deepest nesting of elements or blocks.
MAX_DEPTH = 100
_MAX_CPU_S = 120.0
_MAX_MEMORY_BYTES = 2048 * MIB


class InputLimitError(FencelineError):
    """Input is larger, deeper or more costly than any cluster's configuration."""


class Allowance:
    """A budget of bytes, files or steps that several readers share."""

    def __init__(self, limit: int, message: str) -> None:
        """Set the ``limit``, and the error message (problem and remedy) for exceeding it."""
        self._remaining, self._message = limit, message

    def spend(self, amount: int, location: str) -> None:
        """Take ``amount``, on behalf of ``location`` (a file, or ``file:line``).

        Raises:
            InputLimitError: If less is left.
        """
        self._remaining -= amount
        if self._remaining < 0:
            raise InputLimitError(f"{location}: {self._message}")


class _OutOfTime(BaseException):
    """Not an Exception, so that no reader takes it for a parse error and goes on."""


@contextmanager
def cpu_limit(limit_s: float, message: str) -> Iterator[None]:
    """Raise InputLimitError(``message``) when the block has used ``limit_s`` of CPU time.

    A signal also interrupts a regular expression that backtracks. Limits may be nested. Outside the main thread, where
    Python delivers no signals, there is no limit.
    """
    outer_s = signal.getitimer(signal.ITIMER_PROF)[0]
    if threading.current_thread() is not threading.main_thread() or 0 < outer_s <= limit_s:
        yield
        return

    def interrupt(*_: object) -> None:
        raise _OutOfTime

    handler = signal.signal(signal.SIGPROF, interrupt)
    signal.setitimer(signal.ITIMER_PROF, limit_s)
    try:
        yield
    except _OutOfTime:
        raise InputLimitError(message) from None
    finally:
        used_s = limit_s - signal.setitimer(signal.ITIMER_PROF, 0)[0]
        signal.signal(signal.SIGPROF, handler)
        signal.setitimer(signal.ITIMER_PROF, outer_s and outer_s - used_s)


@contextmanager
def resource_limits(origin: str) -> Iterator[None]:
    """Limit the CPU time, memory and recursion of a block that reads the files ``origin``.

    This catches costly input that no parser's own limit catches. The error therefore cannot name a line.

    Raises:
        InputLimitError: If a limit is exceeded.
    """
    remedy = "give only the cluster's configuration files, as they are on a node"
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    limit = int(Path("/proc/self/statm").read_text().split()[0]) * resource.getpagesize() + _MAX_MEMORY_BYTES
    resource.setrlimit(resource.RLIMIT_AS, (limit if soft == resource.RLIM_INFINITY else min(soft, limit), hard))
    try:
        with cpu_limit(_MAX_CPU_S, f"{origin}: reading takes more than {_MAX_CPU_S:g} s of CPU time: {remedy}"):
            yield
    except RecursionError:
        raise InputLimitError(f"{origin}: something is nested too deeply, or refers to itself: {remedy}") from None
    except MemoryError:
        raise InputLimitError(f"{origin}: reading takes more than {_MAX_MEMORY_BYTES // MIB} MiB: {remedy}") from None
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft, hard))
