"""Progress output for long operations: one line per step, with its duration."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from fenceline.core.clock import HOST_CLOCK

LineWriter = Callable[[str], None]


class Progress:
    """Prints lines prefixed with the seconds since its creation. ``write_line`` defaults to stderr.

    If it ``is_quiet``, it prints only notices.
    """

    def __init__(self, write_line: LineWriter | None = None, is_quiet: bool = False) -> None:
        self.is_quiet = is_quiet
        self._start_s = HOST_CLOCK.now()
        self._write_line = write_line or (lambda line: print(line, file=sys.stderr, flush=True))

    def restart(self, write_line: LineWriter, is_quiet: bool) -> None:
        """Count the seconds from now, and print with ``write_line``."""
        self.is_quiet, self._write_line = is_quiet, write_line
        self._start_s = HOST_CLOCK.now()

    def mute(self) -> None:
        """Discard all further output."""
        self._write_line = lambda line: None

    def __call__(self, text: str) -> None:
        if not self.is_quiet:
            self.notice(text)

    def notice(self, text: str) -> None:
        """Print a result, a warning, or the progress of work that takes minutes."""
        self._write_line(f"[{HOST_CLOCK.now() - self._start_s:6.1f} s] {text}")

    @contextmanager
    def step(self, text: str) -> Iterator[None]:
        """Print ``text`` before the block, and again with the duration after it."""
        start_s = HOST_CLOCK.now()
        self(f"{text} ...")
        yield
        self(f"{text}: {HOST_CLOCK.now() - start_s:.1f} s")
