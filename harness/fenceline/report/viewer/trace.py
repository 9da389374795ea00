"""A run as a trace file for Perfetto (ui.perfetto.dev) and chrome://tracing, in the JSON Trace Event Format."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from fenceline.diagnosis.merged_log import LogLine
from fenceline.diagnosis.run_record import RunRecord
from fenceline.report.viewer.tracks import Track

TRACE_FILE = "trace.json.gz"


def trace_of(run: RunRecord, tracks: list[Track], lines: list[LogLine]) -> dict[str, Any]:
    """Return the trace: a process for each group of ``tracks``, a thread for each row, and ``lines`` as instants."""
    return {"displayTimeUnit": "ms", "traceEvents": list(_trace_events(run, tracks, lines))}


def _trace_events(run: RunRecord, tracks: list[Track], lines: list[LogLine]) -> Iterator[dict[str, Any]]:
    groups = dict.fromkeys([*(track.group for track in tracks), *(line.node or "scenario" for line in lines)])
    pids = {group: pid for pid, group in enumerate(groups, 1)}
    for group, pid in pids.items():  # the thread with the process's own number holds its log
        yield {"ph": "M", "name": "process_name", "pid": pid, "args": {"name": group}}
        yield {"ph": "M", "name": "thread_name", "pid": pid, "tid": pid, "args": {"name": "log"}}
    rows = ((track, row) for track in tracks for row in track.rows)
    for tid, (track, row) in enumerate(rows, len(pids) + 1):
        thread = {"pid": pids[track.group], "tid": tid}
        yield {"ph": "M", "name": "thread_name", **thread, "args": {"name": track.name}}
        for bar in row:
            start_us, end_us = (round(run.seconds(t_ns) * 1e6) for t_ns in (bar.start_ns, bar.end_ns))
            timing = {"ts": start_us, "dur": end_us - start_us}
            yield {"ph": "X", "name": bar.label or track.name, **thread, **timing, "args": {"detail": bar.detail}}
    for line in lines:
        pid, args = pids[line.node or "scenario"], {"level": line.level, "line": line.text}
        yield {"ph": "i", "name": line.source, "pid": pid, "tid": pid, "ts": round(line.t_s * 1e6), "args": args}
