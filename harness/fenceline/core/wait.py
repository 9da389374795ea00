"""Deadlines, and polling for conditions that no event announces."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.core.clock import Clock
from fenceline.core.errors import Timeout
from fenceline.core.interrupts import waiting

#: The default time between two polls, in seconds.
POLL_INTERVAL_S = 0.1


class Deadline:
    """A deadline that is ``within`` seconds from now on ``clock``."""

    def __init__(self, clock: Clock, within: float) -> None:
        self._clock = clock
        self.within = within
        self.start_ns = clock.now_ns()

    @property
    def elapsed_s(self) -> float:
        """Seconds since the deadline was created."""
        return (self._clock.now_ns() - self.start_ns) / 1e9

    @property
    def remaining_s(self) -> float:
        """Seconds until the deadline, or 0 if it has passed."""
        return max(0.0, self.within - self.elapsed_s)

    @property
    def has_passed(self) -> bool:
        """Whether the deadline has passed."""
        return self.elapsed_s > self.within


def timed_out(text: str, waited: float) -> Exception:
    """Return the default error of ``poll_until``."""
    return Timeout(text, waited)


def pause(clock: Clock, seconds: float) -> None:
    """Sleep for ``seconds`` between two changes. Ctrl-C ends it."""
    with waiting():
        clock.sleep(seconds)


def poll_until(
    clock: Clock,
    condition: Callable[[], object],
    within: float,
    what: str,
    error: Callable[[str, float], BaseException] = timed_out,
    interval_s: float = POLL_INTERVAL_S,
    backoff: float = 0.0,
) -> float:
    """Poll ``condition`` until it is true, and return the seconds that this took.

    The condition is checked at once, and a last time after the deadline. A true result counts even if it comes late.

    Args:
        clock: The clock to wait on.
        condition: The predicate to poll.
        within: The timeout in seconds.
        what: Completes "waited 5 s for ..." in the error message.
        error: Builds the exception from the message and the seconds waited.
        interval_s: The time between two polls.
        backoff: Wait at least this fraction of the elapsed time before the next poll. For expensive conditions.

    Raises:
        Exception: The result of ``error``, by default a ``Timeout``, if the condition is still false at the deadline.
    """
    deadline = Deadline(clock, within)
    while True:
        if condition():
            return deadline.elapsed_s
        if deadline.has_passed:
            raise error(f"waited {round(within, 1):g} s for {what}", deadline.elapsed_s)
        pause(clock, max(interval_s, min(backoff * deadline.elapsed_s, deadline.remaining_s)))
