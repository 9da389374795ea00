"""The nodes' cluster logs and kernel logs: how a run folder stores them.

A stored line is an ``Event`` of the kind ``log``. Its ``source`` is the program that wrote it, and its data is
{level, line}. The lines are kept apart from the event log, because the judge does not read them.
"""

from __future__ import annotations

import gzip
import io
import zlib
from collections.abc import Iterable
from pathlib import Path

from fenceline.model.event import Event
from fenceline.model.log_format import LEVELS
from fenceline.model.run_folder import read_run_file

#: The file to which lines are written during a run, and the file that replaces it at the end.
OPEN_FILE, FILE = "logs.jsonl", "logs.jsonl.gz"
MAX_BYTES = 512 * 2**20


def load_node_logs(folder: Path, events: Iterable[Event] = ()) -> list[Event]:
    """Return the log lines of the run in ``folder`` in time order, with the ``log`` events among ``events``.

    A run without saved logs has only the latter. An incomplete last line is skipped.

    Raises:
        OSError: If the file cannot be read, is too large, or is a link that leads out of the folder.
        ValueError: If it is damaged.
    """
    name = FILE if (folder / FILE).exists() else OPEN_FILE
    try:
        content = read_run_file(folder, name, MAX_BYTES) if (folder / name).exists() else b""
        if name == FILE:
            content = gzip.GzipFile(fileobj=io.BytesIO(content)).read(MAX_BYTES)
        saved = [Event.from_json(line.decode()) for line in content.split(b"\n")[:-1]]
    except (ValueError, EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise ValueError(f"{folder / name} is damaged: {error}") from error
    lines = (_normalised(event) for event in (*saved, *events) if event.kind == "log")
    return sorted(lines, key=lambda line: line.t_ns)


def _normalised(line: Event) -> Event:
    source = Path(str(line.data["file"])).stem if "file" in line.data else line.source
    level = line.data.get("level")
    data = {"level": level if level in LEVELS else "info", "line": str(line.data.get("line"))}
    return Event(line.t_ns, source, line.node, "log", data)
