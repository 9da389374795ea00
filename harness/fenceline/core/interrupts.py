"""Work that Ctrl-C must not cut short: changing a cluster, removing machines, and recording a finished result."""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Iterator

from greenlet import getcurrent

#: The signals that ask Fenceline to stop.
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

#: The main thread's open blocks of ``uninterrupted``, and the block that its waits may suspend.
_blocks: list[list[int]] = []
_suspendable: list[contextlib.ExitStack] = []


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Postpone the handlers of SIGINT, SIGTERM and SIGHUP to the end of the block. Blocks may be nested.

    Every wait inside the block needs a deadline. Outside the main thread, which alone runs signal handlers, this does
    nothing.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    received: list[int] = []
    handlers = {number: handler for number in SIGNALS if callable(handler := signal.getsignal(number))}
    for number in handlers:
        signal.signal(number, lambda number, frame: received.append(number))
    # The terminal sends Ctrl-C to our children too, such as `ip netns delete`. They inherit this mask.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    _blocks.append(received)
    try:
        yield
    finally:
        _blocks.pop()
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        for number, handler in handlers.items():
            signal.signal(number, handler)
        if received:
            handlers[signal.Signals(received[0])](received[0], None)


def _is_main() -> bool:
    # The threads of a simulation are greenlets in the main thread.
    return threading.current_thread() is threading.main_thread() and getcurrent().parent is None


@contextlib.contextmanager
def interruptible_only_at_waits() -> Iterator[None]:
    """Postpone the signals as ``uninterrupted`` does, but only until the block is ``waiting``."""
    if _blocks or not _is_main():
        yield
        return
    with contextlib.ExitStack() as block:
        block.enter_context(uninterrupted())
        _suspendable.append(block)
        try:
            yield
        finally:
            _suspendable.pop()


@contextlib.contextmanager
def waiting() -> Iterator[None]:
    """Mark a wait between two changes, at which Ctrl-C takes effect. Inside ``uninterrupted`` it still does not."""
    if not _suspendable or len(_blocks) != 1 or not _is_main():
        yield
        return
    block = _suspendable.pop()
    try:
        block.close()
        yield
    finally:
        _suspendable.append(block)
        block.enter_context(uninterrupted())
