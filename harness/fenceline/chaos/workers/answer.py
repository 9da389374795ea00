"""Receives the answer of a worker on another host. The answer is untrusted, and a bad one fails only its own job."""

from __future__ import annotations

import contextlib
import re
from pathlib import Path

from fenceline.chaos.workers.archive import BadArchiveError, unpack
from fenceline.chaos.workers.pool import Job, WorkerMessage
from fenceline.core.disk_space import reporting_full_disk
from fenceline.core.paths import replace_file
from fenceline.core.terminal import printable
from fenceline.model.private_files import POINTER_FILE, move_out_of_run
from fenceline.report.untrusted import safe_svg

#: The ``origin`` of a job that runs scenarios, as opposed to an episode.
PYTEST_ORIGIN = "pytest"
#: Names of files that neither a browser nor pytest runs. pytest collects test*.txt as doctests.
_DATA_FILE = re.compile(r"[^.]*|.*\.(jsonl?|jsonl\.gz|yaml|log|csv|png|bz2|pcap\d*)|(?!test).*\.txt")


def failure(job: Job, reason: str) -> WorkerMessage:
    """Return the message that ``job`` has no result. Unlike a crash of a local worker, it never ends a campaign."""
    # ``hung`` keeps the campaign from counting this as a crash, although nothing need have hung.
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
                    _neutralise_files(job.folder, has_allure_results=job.origin == PYTEST_ORIGIN)
                    if job.origin != PYTEST_ORIGIN:  # the runs of scenarios are not in their place yet
                        for run in [path for path in job.folder.iterdir() if path.is_dir()]:
                            move_out_of_run(run)
            except (BadArchiveError, OSError) as error:
                return failure(job, f"the worker's files cannot be saved: {error}")
            return WorkerMessage(0, job.number, outcome=outcome)
    return failure(job, "the worker's answer is malformed")


def _neutralise_files(folder: Path, has_allure_results: bool) -> None:
    """Leave only harmless data in ``folder``, because it lies inside the user's project and reports link to it.

    SVG files are sanitised, and other files that could be executed get the suffix ``.untrusted``. Allure's results are
    left to ``import_allure_results``.
    """
    for path in sorted(folder.rglob("*")):
        if not path.is_file() or (has_allure_results and path.parent == folder / "allure"):
            continue
        if path.name == POINTER_FILE:  # it names a folder of the worker's host
            path.unlink()
        elif path.suffix == ".svg":
            picture = safe_svg(path)
            path.unlink()
            replace_file(path, picture)
        elif not _DATA_FILE.fullmatch(path.name):
            # The name may be too long for a further suffix, or the new name may be taken.
            with contextlib.suppress(OSError):
                path.rename(f"{path}.untrusted")
            path.unlink(missing_ok=True)


def regenerate_page(run_folder: Path) -> None:
    """Replace the report page that a worker sent in ``run_folder`` with one generated here from the event log."""
    from fenceline.report.run_page import PAGE, write_run_page

    with contextlib.suppress(Exception):  # any malformed log: the run then has no page
        (run_folder / f"{PAGE}.untrusted").unlink()
        write_run_page(run_folder)
