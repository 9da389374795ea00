"""Compares a replay with the saved run, event by event."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from fenceline.model.event import Event, Uncharged, is_repeatable_line


class TraceComparison:
    """Compares the events of a replay with the lines of the ``saved`` event log.

    Attributes:
        count: The number of events so far.
        divergence: A description of the first difference, or "".
        is_comparing: False once the user has quit, or has run a command in a machine, which changes the run.
    """

    def __init__(self, saved: Sequence[str]) -> None:
        self._saved = [(number, line) for number, line in enumerate(saved, 1) if is_repeatable_line(line)]
        self._digest = hashlib.sha256()
        self.count = 0
        self.events: list[Event] = []
        self.divergence = ""
        self.is_comparing = True

    def add_event(self, event: Event) -> None:
        """Add the next event. Events before the scenario's start and after the saved run's end are ignored."""
        if isinstance(event, Uncharged) or (not self.count and event.kind != "scenario.begin") or self.is_complete:
            return
        line = event.to_json()
        self.events.append(event)
        number, saved = self._saved[self.count]
        if self.is_comparing and not self.divergence and line != saved:
            self.divergence = f"event {number} differs from the saved run:\n  saved: {saved}\n  now:   {line}"
        self.count += 1
        self._digest.update(line.encode() + b"\n")

    def line_number(self, ahead: int = 0) -> int:
        """Return the line of the saved log that has the last event so far, or the one that is ``ahead`` of it."""
        count = min(self.count + ahead, len(self._saved))
        return self._saved[count - 1][0] if count > 0 else 0

    @property
    def is_complete(self) -> bool:
        """Whether the replay has reached the end of the saved run."""
        return self.count >= len(self._saved)

    @property
    def summary(self) -> str:
        """One message that says whether the replay has been identical so far."""
        if self.divergence:
            return self.divergence
        return f"the same {self.count} events as in the saved run (sha256 {self._digest.hexdigest()[:16]})"
