"""The attachments of a run in the Allure report.

Nothing here may fail a test: an unreadable file is replaced by a note, and a missing one is left out. The report is one
HTML file with all scenarios, so each run has a size limit (``BUDGET_BYTES``). It gets the picture of the timeline, the
significant events and the ends of the logs, and a link to the run folder, which has everything.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from pathlib import Path

import allure
import allure_commons
from allure_commons.types import AttachmentType

from fenceline.model.event import Append, DiskWrite, Event, Reply
from fenceline.model.verdict import Judgement, Verdict
from fenceline.report.pages import phases_html, results_html

LOGGER = logging.getLogger("fenceline.allure")
#: The total size of one run's attachments. Base64 adds a third in the page, so 240 runs take less than 50 MB.
BUDGET_BYTES = 150 * 2**10
#: A larger picture, from a run of many minutes, stays in the run folder.
MAX_PICTURE_BYTES = 90 * 2**10
#: At most this much of the end of the event log is attached.
MAX_EVENTS_BYTES = 32 * 2**10
#: A longer event is truncated. A ``ledger.read`` event, for example, lists every record that the client wrote.
MAX_LINE_BYTES = 2000
#: A smaller piece of a log is not worth attaching.
MIN_LOG_BYTES = 2 * 2**10
_RUN_FILES = (
    ("verdict.json", AttachmentType.JSON),
    ("topology.yaml", AttachmentType.YAML),
    ("run.json", AttachmentType.JSON),
)


def is_active() -> bool:
    """Return whether Allure accepts attachments, which it does only with --alluredir."""
    return bool(allure_commons.plugin_manager.hook.attach_data.get_hookimpls())


def attach_run_files(folder: Path, judgement: Judgement) -> None:
    """Attach the run in ``folder`` to the current test, with the summaries first.

    If the run did not pass, also attach the ends of the consoles and guest logs. The total stays within
    ``BUDGET_BYTES``.
    """
    run = _RunAttachments(folder)
    _guarded(_link, folder)
    _guarded(_attach_tables, run, judgement)
    _guarded(_attach_picture, run, judgement)
    for name, kind in _RUN_FILES:
        _guarded(_attach_file, run, folder / name, name, kind)
    _guarded(_attach_events, run)
    if judgement.verdict is not Verdict.PASS:
        logs = list(_log_files(folder))
        for number, path in enumerate(logs):
            # Later logs may use what an earlier log leaves of its share.
            share = run.left // (len(logs) - number)
            _guarded(_attach_file, run, path, str(path.relative_to(folder)), AttachmentType.TEXT, share)


class _RunAttachments:
    """A run folder, and the number of bytes that are left for its attachments."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.left = BUDGET_BYTES

    def attach(self, body: str | bytes, name: str, kind: AttachmentType) -> None:
        body = body.encode() if isinstance(body, str) else body
        self.left = max(0, self.left - len(body))
        allure.attach(body, name, kind)


def _guarded(attach: Callable[..., object], *arguments: object) -> None:
    try:
        attach(*arguments)
    except Exception as error:
        # A failed attachment must not change the verdict, but the reader should learn why it is missing.
        LOGGER.warning("%s%r: %s: %s", attach.__name__, arguments[1:2], type(error).__name__, error)
        allure.attach(f"{type(error).__name__}: {error}", "attachment missing", AttachmentType.TEXT)


def _link(folder: Path) -> None:
    page = folder / "report.html"
    allure.dynamic.link(
        (page if page.is_file() else folder).resolve().as_uri(),
        name=f"run {'viewer' if page.is_file() else 'folder'} {folder.name}",
    )


def _attach_tables(run: _RunAttachments, judgement: Judgement) -> None:
    run.attach(results_html(judgement), "verdict and checks", AttachmentType.HTML)
    run.attach(phases_html(judgement), "failover phases", AttachmentType.HTML)


def _attach_picture(run: _RunAttachments, judgement: Judgement) -> None:
    from fenceline.judge import load_run
    from fenceline.report.timeline import PNG_FILE, SVG_FILE, timeline_svg, write_timeline

    if not (run.folder / "events.jsonl").is_file():
        return  # the cluster never came up: there is nothing to draw
    picture = run.folder / SVG_FILE
    if not picture.is_file():
        write_timeline(run.folder, timeline_svg(*load_run(run.folder), judgement))
    size = picture.stat().st_size
    if size <= MAX_PICTURE_BYTES:
        run.attach(picture.read_bytes(), "timeline", AttachmentType.SVG)
    else:
        run.attach(
            f"{size} bytes: see {picture}, or {PNG_FILE} beside it\n",
            "timeline (in the run folder)",
            AttachmentType.TEXT,
        )


def _attach_events(run: _RunAttachments) -> None:
    """Attach the events, without guests' signs of life (``tick``) and replies or writes with an unchanged outcome."""
    path = run.folder / "events.jsonl"
    if not path.is_file():
        return
    significant: list[bytes] = []
    last: dict[tuple[object, ...], object] = {}
    count = 0
    with path.open("rb") as file:
        for line in file:
            count += 1
            try:
                event = Event.from_json(line.decode())
            except ValueError:
                significant.append(line)  # an incomplete or invalid line is worth showing
                continue
            if not _is_routine(event, last):
                significant.append(line if len(line) <= MAX_LINE_BYTES else line[:MAX_LINE_BYTES] + b"...\n")
    tail, size = [], 0
    for line in reversed(significant):
        size += len(line)
        if size > min(MAX_EVENTS_BYTES, run.left):
            break
        tail.append(line)
    note = (
        f"(the last {len(tail)} of {len(significant)} significant events, of {count}: ticks and repeated replies are "
        f"left out; full log: {path})\n"
    )
    run.attach(note.encode() + b"".join(reversed(tail)), "events", AttachmentType.TEXT)


def _is_routine(event: Event, last: dict[tuple[object, ...], object]) -> bool:
    """Return whether ``event`` adds nothing new. ``last`` holds the latest outcome for each source, and is updated."""
    if event.kind == "tick":
        return True
    if isinstance(event, Reply | Append):
        source, is_ok = (event.kind, event.service, event.recipient), event.ok
    elif isinstance(event, DiskWrite):
        source, is_ok = (event.kind, event.lun, None), True
    else:
        return False
    previous, last[source] = last.get(source), (is_ok, event.node)
    return previous == last[source]


def _attach_file(
    run: _RunAttachments, path: Path, name: str, kind: AttachmentType, max_bytes: int | None = None
) -> None:
    """Attach ``path``, or only its end if it is longer than ``max_bytes`` (by default, the remaining budget)."""
    if not path.is_file():
        return
    size, max_bytes = path.stat().st_size, run.left if max_bytes is None else max_bytes
    if size <= max_bytes:
        run.attach(path.read_bytes(), name, kind)
        return
    if max_bytes < MIN_LOG_BYTES:
        return  # it is in the linked run folder
    with path.open("rb") as file:
        file.seek(size - max_bytes)
        tail = file.read(max_bytes).partition(b"\n")[2]
    note = f"(the last {len(tail)} of {size} bytes; full log: {path})\n"
    run.attach(note.encode() + tail, f"{name} (end)", AttachmentType.TEXT)


def _log_files(folder: Path) -> Iterator[Path]:
    yield from sorted(path for path in (folder / "logs").rglob("*") if path.is_file())
