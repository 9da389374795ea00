"""The answer of a worker on another host. It is untrusted: a bad one costs its own job and nothing else."""

from __future__ import annotations

import contextlib
import re
from pathlib import Path

from fenceline.chaos.workers.archive import BadArchiveError, unpack
from fenceline.chaos.workers.pool import Job, WorkerMessage
from fenceline.core.disk_space import reporting_full_disk
from fenceline.core.paths import replace_file
from fenceline.report.untrusted import printable, safe_svg

#: The ``origin`` of a job that runs scenarios, as opposed to an episode.
PYTEST_ORIGIN = "pytest"
#: Names of files that neither a browser nor pytest runs. pytest collects test*.txt as doctests.
_DATA_FILE = re.compile(r"[^.]*|.*\.(jsonl?|yaml|log|csv|png|pcap\d*)|(?!test).*\.txt")


def failure(job: Job, reason: str) -> WorkerMessage:
    """Return the message that ``job`` has no result. Unlike a crash of a local worker, it never ends a campaign."""
    return WorkerMessage(0, job.number, text=printable(reason[:2000]), has_exited=True, hung=True)


def receive(answer: object, job: Job) -> WorkerMessage:
    """Unpack a worker's ``answer`` into ``job.folder`` and return its outcome, as text that is still unchecked.

    Args:
        answer: ``{"outcome": TEXT, "folder": ARCHIVE}``, or ``{"error": TEXT}``. Anything else is a ``failure``.
        job: The job that was answered.

    Raises:
        DiskFullError: If this host has no space for the folder.
    """
    match answer:
        case {"error": str(reason)}:
            return failure(job, reason)
        case {"outcome": str(outcome), "folder": str(archive)} if outcome:
            try:
                with reporting_full_disk(job.folder):
                    unpack(archive, job.folder)
                    _disarm(job.folder, has_allure_results=job.origin == PYTEST_ORIGIN)
            except (BadArchiveError, OSError) as error:
                return failure(job, f"the worker's files cannot be saved: {error}")
            return WorkerMessage(0, job.number, outcome=outcome)
    return failure(job, "the worker's answer is malformed")


def _disarm(folder: Path, has_allure_results: bool) -> None:
    """Leave only data in ``folder``: it lies inside the user's project, and reports link to it.

    Allure's results are left to ``import_allure_results``.
    """
    for path in sorted(folder.rglob("*")):
        if not path.is_file() or (has_allure_results and path.parent == folder / "allure"):
            continue
        if path.suffix == ".svg":
            picture = safe_svg(path)
            path.unlink()
            replace_file(path, picture)
        elif not _DATA_FILE.fullmatch(path.name):
            # the name may be too long for a further ending, or the new name may be taken
            with contextlib.suppress(OSError):
                path.rename(f"{path}.untrusted")
            path.unlink(missing_ok=True)


def redraw_page(run_folder: Path) -> None:
    """Replace the page that a worker sent in ``run_folder`` with one that is drawn here from the event log."""
    from fenceline.report.run_page import PAGE, write_run_page

    with contextlib.suppress(Exception):  # any malformed log: the run then has no page
        (run_folder / f"{PAGE}.untrusted").unlink()
        write_run_page(run_folder)
