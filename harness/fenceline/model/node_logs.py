"""The nodes' cluster logs and kernel logs: how a run folder stores them.

A stored line is an ``Event`` of the kind ``log``. Its ``source`` is the program that wrote it, and its data is
{level, line}, with the ``tag`` of the level if the program calls it otherwise.
The lines are kept apart from the event log, because the judge does not read them.
"""

from __future__ import annotations

import gzip
import zlib
from collections.abc import Iterable
from pathlib import Path

from fenceline.model.documents import regular_file
from fenceline.model.event import Event, LoggedLine, events_of
from fenceline.model.log_format import LEVELS
from fenceline.model.run_folder import MAX_EVENT_LOG_BYTES, run_file

#: The file to which lines are written during a run, and the file that replaces it at the end.
OPEN_FILE, FILE = "logs.jsonl", "logs.jsonl.gz"
#: The PATH of a setting that the running software reported.
LIVE = "live"
MAX_LINES, _MAX_LINE_BYTES = 500_000, 16 * 1024


def load_node_logs(folder: Path) -> list[LoggedLine]:
    """Return the log lines of the run in ``folder`` in time order. ``load_run`` converts them to today's format.

    A run may have none. At most ``MAX_LINES`` are read.

    Raises:
        OSError: If the file cannot be read, is too large, or is a link that leads out of the folder.
        ValueError: If it is damaged.
    """
    name = FILE if (folder / FILE).exists() else OPEN_FILE
    saved: list[Event] = []
    if (folder / name).exists():
        path = regular_file(run_file(folder, name), MAX_EVENT_LOG_BYTES)
        try:
            with gzip.open(path) if name == FILE else path.open("rb") as file:
                # Line by line, because a small file may expand to gigabytes.
                while (line := file.readline(_MAX_LINE_BYTES)).endswith(b"\n") and len(saved) < MAX_LINES:
                    saved.append(Event.from_json(line.decode()))
        except (ValueError, EOFError, zlib.error, gzip.BadGzipFile) as error:
            raise ValueError(f"{path} is damaged: {error}") from error
        if line and saved:
            note = "[fenceline: cut] the rest of the log is incomplete or too long, and was not read"
            saved.append(LoggedLine(t_ns=saved[-1].t_ns, source="fenceline", level="warning", line=note))
    return logged_lines(saved)


def logged_lines(events: Iterable[Event]) -> list[LoggedLine]:
    """Return the ``log`` events among ``events`` in time order."""
    return sorted(map(_normalised, events_of(LoggedLine, events)), key=lambda line: line.t_ns)


def _normalised(line: LoggedLine) -> LoggedLine:
    source = line.source if line.file is None else Path(line.file).stem
    level = line.level if line.level in LEVELS else "info"
    return LoggedLine(t_ns=line.t_ns, source=source, node=line.node, level=level, line=line.line)
