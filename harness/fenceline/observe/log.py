"""The event log: every observation of a scenario, in memory and as one line each in a file.

A *segment* holds the events of one scenario. A reused cluster switches its log to a new segment, so that no verdict
depends on another scenario's events.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import Timeout
from fenceline.core.interrupts import waiting
from fenceline.core.masking import KnownSecrets
from fenceline.core.wait import Deadline
from fenceline.model.event import NOW, E, Event, HarnessFailure, LoggedLine
from fenceline.model.event_masking import masked_event
from fenceline.model.saved_secrets import masked
from fenceline.observe.log_file import LogFile

Predicate = Callable[[Event], bool]
Listener = Callable[[Event], None]


class NodeLogSink(Protocol):
    """Receives the nodes' own logs during one run; see ``node_logs.NodeLogs``."""

    lines: EventLog
    markers: dict[str, bool]
    unproven: dict[str, str]

    def add_lines(self, node: str, report: dict[str, Any], arrived_ns: int) -> None: ...
    def add_file_part(self, node: str, report: dict[str, Any]) -> None: ...
    def add_dump(self, node: str, text: str) -> None: ...
    def drop_notes(self) -> list[LoggedLine]: ...
    def forget_begun(self, node: str) -> None: ...
    def move_to(self, folder: Path | None) -> None: ...
    def close(self) -> None: ...


class EventLog:
    """A thread-safe, append-only log. Without a ``path`` it is kept in memory only.

    ``clock`` is the cluster's clock. It timestamps events and measures waits. To use the log for another cluster, set
    ``clock`` to that cluster's clock before calling ``switch``.

    Each of ``listeners`` is called with every event, in the recording thread, with no lock held. A listener that raises
    does not stop the observer that recorded the event. It adds a ``broken`` event, which gives the run the verdict
    BROKEN (a failure of the harness, not of the cluster).

    Raises:
        HostError: If the file cannot be created (also from ``switch``).
    """

    def __init__(self, path: Path | None = None, clock: Clock = HOST_CLOCK) -> None:
        self.clock = clock
        self.listeners: list[Listener] = []
        #: These get the lines of the nodes' own logs, which are no part of this log.
        self.line_listeners: list[Listener] = []
        self.path: Path | None = None
        #: Where the nodes' own logs go during this segment. They are discarded while this is None.
        self.node_logs: NodeLogSink | None = None
        #: The secrets of the cluster and the scenario. ``emit`` masks them in each event.
        self.secrets = KnownSecrets()
        #: Takes the secrets out of a fault's parameters. A run replaces it, to keep the originals for a replay.
        self.hide: Callable[[Any], Any] = masked
        self._changed = threading.Condition()
        self._events: list[Event] = []
        self._segment = 0
        self._file: LogFile | None = None  # None if there is no file, or it has been closed
        self._open(path)

    def record(
        self,
        source: str,
        node: str | None,
        kind: str,
        data: dict[str, Any] | None = None,
        t_ns: int | None = None,
        late_ns: int = 0,
    ) -> Event:
        """Like ``add``, for an event whose kind and data a guest or a driver has reported."""
        event = Event(self.clock.now_ns() if t_ns is None else t_ns, source, node, kind, data or {}, late_ns)
        self.emit(event)
        return event

    def add(self, event: E) -> E:
        """Add ``event`` and return it. Unless it has a timestamp, it gets the current time."""
        event = replace(event, t_ns=self.clock.now_ns()) if event.t_ns == NOW else event
        self.emit(event)
        return event

    def emit(self, event: Event) -> None:
        """Add ``event``. This never raises.

        A write error gives the run the verdict BROKEN and ends the file. Later events are kept in memory only.
        """
        event = self._without_secrets(event)
        with self._changed:
            for stored in self._events_to_store(event):
                self._append(stored)
            self._changed.notify_all()
        for listener in list(self.listeners):
            try:
                listener(event)
            except Exception as error:  # the listener's bug must not stop the observer
                self._record_broken(f"a listener of the event log failed at {event.kind}: {error!r}")

    def mask(self, text: str) -> str:
        """Return the text of a node or of an error without secrets."""
        return self.secrets.remove(text)

    def _without_secrets(self, event: Event) -> Event:
        return masked_event(event, self.secrets, self.hide)

    def _events_to_store(self, event: Event) -> Iterable[Event]:
        """Return the events to store when ``event`` arrives. Subclasses may hold events back."""
        return (event,)

    def events(self) -> list[Event]:
        """Return the current segment's events in order of arrival. Their timestamps may be slightly out of order."""
        with self._changed:
            return list(self._events)

    def complete_events(self) -> list[Event]:
        """Like ``events``, but first wait for observations that are still on their way. Use this for judging."""
        return self.events()

    def switch(self, path: Path | None) -> None:
        """Close the current segment and start an empty one in ``path``. Waits in progress see only the new events."""
        with self._changed:
            self._close_file()
            self._events = []
            self._segment += 1
            self._open(path)
            self._changed.notify_all()

    def move_to(self, path: Path | None, first: Event | None = None) -> None:
        """Write the current segment to ``path``, from its start and from now on. ``first`` replaces its first event.

        Observers do not notice this. Without a path the log has no thread, and the process can fork.
        """
        with self._changed:
            self._close_file()
            self._open(path)
            events, self._events = self._events, []
            for event in [first, *events[1:]] if first else events:
                self._append(event)

    def close(self) -> None:
        """Close the file. Later events are kept in memory only."""
        with self._changed:
            self._close_file()

    def seal(self) -> list[Event]:
        """Close the file and return exactly the events in it, or all events if there is no file.

        Judging the returned events therefore gives the same verdict as judging the file later, even if the disk was
        full. Later events are kept in memory only.
        """
        with self._changed:
            self._close_file()
            return list(self._events if self._written_count is None else self._events[: self._written_count])

    @property
    def segment(self) -> int:
        """The number of the current segment. Observers that suppress repetitions reset their state when it changes."""
        return self._segment

    def wait_for(self, predicate: Predicate, within: float, what: str, since_ns: int = 0) -> tuple[Event, float]:
        """Wait for an event that satisfies ``predicate``. Events already in the segment count too.

        Args:
            predicate: Runs in the caller's thread.
            within: The timeout in seconds.
            what: Completes "waited 5 s for ..." in the error message: "rs-01 to be fenced".
            since_ns: Events with an earlier timestamp are ignored.

        Returns:
            The event, and the seconds waited.

        Raises:
            Timeout: If no such event came in time.
        """
        deadline = Deadline(self.clock, within)
        checked_count, segment = 0, self._segment
        while True:
            with self._changed:
                if segment != self._segment:
                    checked_count, segment = 0, self._segment
                while len(self._events) == checked_count and segment == self._segment:
                    remaining_s = deadline.remaining_s
                    if remaining_s <= 0:
                        waited = deadline.elapsed_s
                        raise Timeout(f"waited {waited:.1f} s for {what}; it did not happen", waited)
                    with waiting():
                        self.clock.wait(self._changed, remaining_s)
                new_events = self._events[checked_count:] if segment == self._segment else []
                checked_count += len(new_events)
            for event in new_events:
                if event.t_ns >= since_ns and predicate(event):
                    return event, deadline.elapsed_s

    def _append(self, event: Event) -> None:
        self._events.append(event)
        if self._file is not None:
            self._file.put(event)

    def _record_broken(self, reason: str) -> None:
        with self._changed:
            self._append(HarnessFailure(t_ns=self.clock.now_ns(), reason=reason))
            self._changed.notify_all()

    def _open(self, path: Path | None) -> None:
        self.path = path
        #: Why the segment's file ended early. A full disk may have left no space to say so in the file.
        self.write_failure: str | None = None
        self.write_error: OSError | None = None
        self._file = None if path is None else LogFile(path, self._on_write_failure, self.clock)
        self._written_count: int | None = None  # the number of events in the file, once it is closed

    def _on_write_failure(self, file: LogFile) -> None:
        """Stop using ``file`` after a write error. Its ``broken`` event goes before the unwritten events."""
        with self._changed:
            if file is self._file:
                self._end_file(file)
                self._changed.notify_all()

    def _close_file(self) -> None:
        if self._file is not None:
            self._file.close()
            self._end_file(self._file)

    def _end_file(self, file: LogFile) -> None:
        self._file, self._written_count = None, file.written
        if file.broken is not None:
            self._events.insert(file.broken_at, file.broken)
            self.write_failure, self.write_error = file.broken.reason, file.error
