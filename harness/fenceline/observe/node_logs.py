"""Keeps the log lines and files that the guest agents stream, and records the stack's decisions as events."""

from __future__ import annotations

import base64
import bz2
import contextlib
import gzip
import re
import threading
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.core.paths import create_file, replace_file
from fenceline.model.event import DECISION_SOURCE, Event, LoggedLine
from fenceline.model.log_format import SYSTEM_LOGS, LogFormat
from fenceline.model.node_logs import FILE, OPEN_FILE
from fenceline.model.private_files import CLUSTER_FOLDER, private_folder
from fenceline.observe.log import EventLog

_MAX_FILES_BYTES, _MAX_UNPACKED_BYTES = 64 * 2**20, 16 * 2**20
#: Enough for a line that the agent has cut, with its note.
_MAX_LINE_LENGTH = 4000
_DAY_S = 86_400
#: The error bound of a line's time: the delay of the serial line, and a guest clock that advances in steps of 10 ms.
_LATE_NS = 30_000_000
#: The lines of one stream that are kept at once, and then for each second.
_BURST_LINES, _LINES_PER_S = 20_000, 20


@dataclass
class _Stream:
    """A token bucket for the lines of one level, or the decisions, in one file of one node.

    Each stream has its own, so that a flood does not displace the lines that explain a failover.
    """

    filled_ns: int
    tokens: float = _BURST_LINES
    dropped: int = 0
    first_drop_ns: int = 0
    last_drop_ns: int = 0

    def admit(self, now_ns: int) -> bool:
        """Count a line that arrived at ``now_ns``, and return whether it is kept."""
        self.tokens = min(_BURST_LINES, self.tokens + (now_ns - self.filled_ns) * _LINES_PER_S / SECOND)
        self.filled_ns = now_ns
        if self.tokens >= 1:
            self.tokens -= 1
            return True
        self.dropped += 1
        self.first_drop_ns, self.last_drop_ns = self.first_drop_ns or now_ns, now_ns
        return False


class _Lines(EventLog):
    """A log that keeps its lines as they are given."""

    def _without_secrets(self, event: Event) -> Event:
        return event


class NodeLogs:
    """The logs of all nodes during the run in ``folder``. Decisions go to ``events``, the run's event log.

    Attributes:
        lines: The lines so far, in the form that ``fenceline.model.node_logs`` describes. Only the saved ones are
            masked: a step that looks for a leaked password must find it.
        markers: {a marker line that was written to a log: whether it has arrived}. These are not among ``lines``.
        unproven: {node: why its logs may be incomplete}, according to its latest marker lines.

    Raises:
        HostError: If the file cannot be created.
    """

    def __init__(self, folder: Path, log_format: LogFormat, events: EventLog) -> None:
        self.lines: EventLog = _Lines(None, events.clock)
        self._saved = _Lines(folder / OPEN_FILE, events.clock)
        self._folder, self._format, self._events = folder, log_format, events
        self.markers: dict[str, bool] = {}
        self.unproven: dict[str, str] = {}
        self._lock = threading.Lock()
        self._is_closed = False
        self._begun: dict[tuple[str, str], list[Event]] = defaultdict(list)  # by (node, kind without its stage)
        self._last_ns: dict[tuple[str, str], int] = {}  # by (node, file)
        self._streams: dict[tuple[str, str, str], _Stream] = {}  # by (node, file, level or "decision")
        self._files: list[tuple[str, str, bytearray]] = []  # (node, name, content)
        self._files_bytes = 0
        self._first_dropped_files: dict[str, str] = {}  # by node
        self._masked_lines: dict[str, str] = {}

    def add_lines(self, node: str, report: dict[str, Any], arrived_ns: int) -> None:
        """Add the lines of an agent's ``log.lines`` report.

        A line's timestamp is converted by its age on the guest's clock. The agent's bounds on that age keep a clock
        that was set from displacing the line.

        Raises:
            ValueError, TypeError, OverflowError: If the report is malformed.
        """
        file, clock_s = str(report["file"]), float(report["clock_s"])
        if file not in (*SYSTEM_LOGS, *self._format.files):
            raise ValueError(f"lines of an unknown file: {file[:80]!r}")
        min_age_s, max_age_s = (min(max(float(age), 0.0), _DAY_S) for age in report["age_s"])
        for text in str(report["text"]).split("\n"):
            is_cut = len(text) > _MAX_LINE_LENGTH
            line = self._format.parse(file, f"{text[:_MAX_LINE_LENGTH]}... [fenceline: cut]" if is_cut else text)
            if line.message in self.markers:
                self.markers[line.message] = True
                continue
            message = self._events.mask(line.message)
            age_s = 0.0 if line.clock_s is None else clock_s - line.clock_s
            if file not in SYSTEM_LOGS:
                age_s = (age_s + _DAY_S / 2) % _DAY_S - _DAY_S / 2  # across midnight
            t_ns = arrived_ns - round(min(max(age_s, min_age_s), max_age_s) * SECOND)
            # The error of the conversion differs between reports, and must not reorder the lines of a file.
            t_ns = self._last_ns[node, file] = max(t_ns, self._last_ns.get((node, file), t_ns))
            category = "decision" if any(self._format.decisions_in(line.message)) else line.level
            with self._lock:
                if self._is_closed:
                    return
                if not self._streams.setdefault((node, file, category), _Stream(arrived_ns)).admit(arrived_ns):
                    continue
                tag = None if line.tag in ("", line.level) else line.tag
                logged = partial(LoggedLine, source=line.source, node=node, level=line.level, tag=tag, t_ns=t_ns)
                raw = self.lines.add(logged(line=line.message))
                self._saved.add(raw if message == line.message else logged(line=message))
            for listener in list(self._events.line_listeners):
                listener(raw)
            if category == "decision":
                self._record_decisions(node, line.source, line.message, t_ns)

    def drop_notes(self) -> list[LoggedLine]:
        """Return a line for each stream that has exceeded its limit, at the time of its latest dropped line."""
        notes = []
        with self._lock:
            for (node, file, category), stream in self._streams.items():
                if stream.dropped:
                    seconds = (stream.last_drop_ns - stream.first_drop_ns) / SECOND
                    text = f"[fenceline: {stream.dropped} lines dropped] too many {category} lines in {file}"
                    text = f"{text} during the last {seconds:.1f} s"
                    notes.append(
                        LoggedLine(t_ns=stream.last_drop_ns, source="fenceline", node=node, level="warning", line=text)
                    )
        return notes

    def _record_decisions(self, node: str, source: str, message: str, t_ns: int) -> None:
        for kind, groups in self._format.decisions_in(message):
            groups |= {name: self._events.mask(groups[name]) for name in ("result", "why", "detail") if name in groups}
            data: dict[str, Any] = groups
            subject, _, stage = kind.rpartition(".")
            begun = self._begun[node, subject]
            if stage == "end" and (begin := _matching_begin(begun, groups)):
                begun.remove(begin)
                data = begin.data | groups | {"seconds": round(max(t_ns - begin.t_ns, 0) / SECOND, 3)}
            data = data | {"program": source, "line": message}
            event = self._events.record(DECISION_SOURCE, node, kind, data, t_ns, _LATE_NS)
            if stage == "begin":
                begun.append(event)
                del begun[:-1000]

    def forget_begun(self, node: str) -> None:
        """Forget the operations in progress on ``node``, because it has booted."""
        for (begun_on, _), begun in self._begun.items():
            if begun_on == node:
                begun.clear()

    def add_file_part(self, node: str, report: dict[str, Any]) -> None:
        """Add a piece of a file from an agent's ``file.part`` report. Files that the stack does not name are ignored.

        Raises:
            ValueError, TypeError: If the report is malformed.
        """
        name, content = str(report["name"]), base64.b64decode(report["content"])
        self._files_bytes += len(content) + 1024  # empty files are not free either
        is_named = any(re.fullmatch(pattern, name) for pattern in self._format.saved_files.values())
        if not is_named:
            return
        if self._files_bytes > _MAX_FILES_BYTES:
            self._first_dropped_files.setdefault(node, name)
            return
        if report["offset"] == 0:
            self._files.append((node, name, bytearray()))
        for file_node, file_name, so_far in reversed(self._files):
            if (file_node, file_name, len(so_far)) == (node, name, report["offset"]):
                so_far += content
                return

    def add_dump(self, node: str, text: str) -> None:
        """Record the decisions that the stack's configuration ``text``, read from ``node``, implies."""
        for line in text.splitlines():
            self._record_decisions(node, "configuration", line.strip()[:_MAX_LINE_LENGTH], self._events.clock.now_ns())

    def move_to(self, folder: Path | None) -> None:
        """Keep all lines and files in the run folder ``folder`` instead, or for now only in memory."""
        self._folder = folder or self._folder
        self._saved.move_to(folder and folder / OPEN_FILE)

    def close(self) -> None:
        """Compress the lines, and save the files. Idempotent. If the disk is full, the uncompressed lines stay."""
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
        for note in self.drop_notes():
            self._saved.emit(self.lines.add(note))
        for node, name in self._first_dropped_files.items():
            text = f"[fenceline: cut] {name} and later files were not saved: the limit is {_MAX_FILES_BYTES >> 20} MiB"
            self._saved.add(LoggedLine(source="fenceline", node=node, level="warning", line=text))
        self._saved.close()
        with contextlib.suppress(OSError):
            replace_file(self._folder / FILE, gzip.compress((self._folder / OPEN_FILE).read_bytes(), 6, mtime=0))
            (self._folder / OPEN_FILE).unlink()
            counts: dict[tuple[str, str], int] = defaultdict(int)
            for node, name, content in self._files:
                # A node that lost its power may use a name again.
                counts[node, name] += 1
                prefix = f"{counts[node, name]}-" if counts[node, name] > 1 else ""
                with contextlib.suppress(OSError):  # a node may lose its power while it writes the file
                    path = f"{CLUSTER_FOLDER}/{node}/{prefix}{name}"
                    create_file(private_folder(self._folder), path, self._masked_file(name, bytes(content)), 0o600)

    def _masked_file(self, name: str, content: bytes) -> bytes:
        if name.endswith(".bz2"):
            return bz2.compress(self._masked_file("", bz2.BZ2Decompressor().decompress(content, _MAX_UNPACKED_BYTES)))
        # The files of a run have most of their lines in common.
        lines = content.decode(errors="replace").splitlines(keepends=True)
        self._masked_lines |= {line: self._events.mask(line) for line in set(lines) - self._masked_lines.keys()}
        return "".join(self._masked_lines[line] for line in lines).encode()


def _matching_begin(begun: list[Event], end: dict[str, str]) -> Event | None:
    """Return the latest of the events ``begun`` that agrees with the data ``end`` wherever both have a value."""
    return next(
        (begin for begin in reversed(begun) if all(begin.data.get(key, value) == value for key, value in end.items())),
        None,
    )
