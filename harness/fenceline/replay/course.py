"""Whether a run that is played again takes the course of the saved one: event by event, to the byte."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from fenceline.model.event import Event


class Course:
    """The events of a run in progress beside the ``saved`` lines of the one that it is to be."""

    def __init__(self, saved: Sequence[str]) -> None:
        self._saved = saved
        self._digest = hashlib.sha256()
        self.count = 0
        self.last: list[Event] = []
        self.departure = ""  # where it took another course, in words
        self.is_watched = True  # until somebody meddles

    def take(self, event: Event) -> None:
        """The next event; what comes before the run's own first, or after its end, does not belong to it."""
        if (not self.count and event.kind != "scenario.begin") or self.count >= len(self._saved):
            return
        line = event.to_json()
        self.last.append(event)
        if self.is_watched and not self.departure and line != self._saved[self.count]:
            self.departure = (f"event {self.count + 1} departs from the saved run's:\n  saved: "
                              f"{self._saved[self.count]}\n  now:   {line}")
        self.count += 1
        self._digest.update(line.encode() + b"\n")

    @property
    def is_over(self) -> bool:
        """Whether all of the saved run has come."""
        return self.count >= len(self._saved)

    @property
    def told(self) -> str:
        """Whether it is the same so far, in words."""
        if self.departure:
            return self.departure
        return f"the same {self.count} events as in the saved run (sha256 {self._digest.hexdigest()[:16]})"
