"""The attachments of a run in the Allure report.

Allure's results must hold the evidence itself, because a report may be published without the run folders. Every run
gets its tables, which are small. The run viewer, the timeline and the logs are attached only for the runs that a
reader opens first, and have size limits, because the report may be one HTML file with all scenarios.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import allure
import allure_commons
from allure_commons.types import AttachmentType
from allure_commons.utils import uuid4

from fenceline.core.paths import create_file
from fenceline.model.run_folder import read_run_file, run_file
from fenceline.model.verdict import Judgement
from fenceline.report.pages import phases_html, results_html
from fenceline.report.run_page import PAGE
from fenceline.report.timeline import SVG_FILE
from fenceline.report.untrusted import safe_svg

#: An entry of the list ``attachments`` of a result or a step.
Attachment = dict[str, str]

VIEWER = "run viewer"
#: A larger viewer or picture, from a run of many minutes, stays in the run folder.
MAX_VIEWER_BYTES, MAX_PICTURE_BYTES = 2 * 2**20, 90 * 2**10
#: The logs of one run share this size.
MAX_LOGS_BYTES = 64 * 2**10
#: A smaller piece of a log is not worth attaching.
_MIN_LOG_BYTES = 2**10
#: The other files of the run folder are not beside an attachment, so the viewer's links to them become text.
_NO_FILE_LINKS = b'<style>a:not([href^="#"], [href^="https:"]) { all: unset; pointer-events: none }</style>\n'


def is_active() -> bool:
    """Return whether Allure accepts attachments, which it does only with --alluredir."""
    return bool(allure_commons.plugin_manager.hook.attach_data.get_hookimpls())


def attach_tables(judgement: Judgement) -> None:
    """Attach the checks and the phases to the current test."""
    for name, table in (("verdict and checks", results_html), ("failover phases", phases_html)):
        # Allure names no encoding for an attachment that is downloaded.
        page = f'<!DOCTYPE html>\n<meta charset="utf-8">\n{table(judgement)}'
        allure.attach(page, name, AttachmentType.HTML)


def save_attachment(results: Path, name: str, body: str | bytes, kind: AttachmentType) -> Attachment:
    """Write ``body`` into the folder ``results``.

    Raises:
        OSError: If it cannot be written.
    """
    path = create_file(results, f"{uuid4()}-attachment.{kind.extension}", body)
    return {"name": name, "source": path.name, "type": kind.mime_type}


def save_evidence(run: Path, results: Path, has_passed: bool) -> list[Attachment]:
    """Copy the viewer and the timeline of ``run`` into ``results``, and the ends of its logs unless it ``has_passed``.

    Raises:
        OSError: If ``results`` cannot be written. A file of the run that cannot be read is no error.
    """
    attachments = [*_save_viewer(run, results), *save_timeline(run, results)]
    if not has_passed:
        attachments += [save_attachment(results, name, end, AttachmentType.TEXT) for name, end in _log_ends(run)]
    return attachments


def save_timeline(run: Path, results: Path) -> list[Attachment]:
    """Copy the picture of the timeline of ``run`` into ``results``, unless it is missing or too large."""
    picture = safe_svg(run / SVG_FILE).encode()
    if not 0 < len(picture) <= MAX_PICTURE_BYTES:
        return []
    return [save_attachment(results, "timeline", picture, AttachmentType.SVG)]


def _save_viewer(run: Path, results: Path) -> list[Attachment]:
    try:
        page = read_run_file(run, PAGE, MAX_VIEWER_BYTES)
    except FileNotFoundError:
        return []
    except OSError as error:
        note = f"The {VIEWER} is not attached: {error.strerror}. Open {run / PAGE}\n"
        return [save_attachment(results, f"{VIEWER} (in the run folder)", note, AttachmentType.TEXT)]
    return [save_attachment(results, VIEWER, page + _NO_FILE_LINKS, AttachmentType.HTML)]


def _log_ends(run: Path) -> list[tuple[str, bytes]]:
    """Return (name, content) for the logs of ``run``. Those that exceed their share are cut at the start."""
    paths = [path for path in (run / "logs").rglob("*") if path.is_file() and path.stat().st_size]
    paths.sort(key=lambda path: path.stat().st_size)  # the larger logs use what the smaller ones leave of their share
    ends, left = [], MAX_LOGS_BYTES
    for number, path in enumerate(paths):
        name, share = str(path.relative_to(run)), max(left // (len(paths) - number), _MIN_LOG_BYTES)
        if left < share:
            break
        with suppress(OSError), run_file(run, name).open("rb") as file:
            size = path.stat().st_size
            file.seek(max(size - share, 0))
            end = file.read(share)
            left -= len(end)
            if size > share:
                note = f"(the end of {size} bytes; the run folder has more)\n"
                name, end = f"{name} (end)", note.encode() + end.partition(b"\n")[2]
            ends.append((name, end))
    return sorted(ends)
