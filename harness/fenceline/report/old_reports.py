"""Takes the secrets out of the histories, pages and Allure results that 1.0 and 2.0 left where they may be published.

A CI job has these files without their runs. The originals go into the private store.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.core.paths import database_file
from fenceline.model.private_files import store_of
from fenceline.model.verdict import Verdict
from fenceline.report import history
from fenceline.report.allure_files import Result, label_of, read_results, run_folders
from fenceline.report.allure_history import mask_history
from fenceline.report.old_texts import keep_original

#: The head of a page that was made from masked histories has this, directly after its title.
MASKED_PAGE = '<meta name="fenceline" content="masked">'
_OLD_TITLE = re.compile(rf"<title> ?Fenceline(: failover times)? ?</title>(?!{MASKED_PAGE})")
_HEAD_BYTES = 4096
_ATTACHMENT = re.compile(r'"source": ?"([\w-]+-attachment\.\w+)"')


def mark_as_masked(page: str) -> str:
    """Return the new history.html or allure.html ``page`` with the mark that those of earlier releases lack."""
    return page.replace("</title>", f"</title>{MASKED_PAGE}", 1)


def make_reports_publishable(reports: Path, progress: Callable[[str], object]) -> None:
    """Convert the two histories in ``reports``, and move the pages that were made from them. Report to ``progress``."""
    for name in (history.NAME, "allure.history.jsonl", "history.html", "allure.html"):
        path = reports / name
        if not path.is_file() or path.is_symlink():
            continue
        try:
            if name == history.NAME:
                _convert_history(path)
            elif path.suffix == ".jsonl":
                mask_history(path)
            elif _is_old_page(path):
                copy = keep_original(path)
                path.unlink()
                progress(f"moved {path}, which may have secrets, to {copy}: `fenceline report` writes it again")
        except (OSError, sqlite3.Error, FencelineError) as error:
            progress(f"{path} may still have secrets: move it away before you publish {reports} ({error})")
    move_old_results(reports / "allure-results", progress)


def move_old_results(folder: Path, progress: Callable[[str], object]) -> None:
    """Move the scenarios that an earlier release left in Allure's results ``folder``, with their attachments.

    pytest adds to that folder, and a report shows the earlier results as retries. Only today's name their run folder.
    """
    try:
        results = read_results(folder)
        old = [path for path, result in results.items() if _is_judged_scenario(result) and not run_folders([result])]
        for result in old:
            sources = _ATTACHMENT.findall(result.read_text(errors="replace"))
            for path in filter(Path.is_file, [*(folder / name for name in sources), result]):
                if not path.is_symlink():
                    keep_original(path)
                path.unlink()
        if old:
            progress(f"moved {len(old)} earlier results, which may have secrets, from {folder} to {store_of(old[0])}")
    except OSError as error:
        progress(f"{folder} may still have secrets: delete it, and run pytest again ({error})")


def _is_judged_scenario(result: Result) -> bool:
    return label_of(result, "framework") == "pytest" and label_of(result, "verdict") in tuple(Verdict)


def _convert_history(path: Path) -> None:
    with closing(sqlite3.connect(database_file(path), timeout=30)) as db:
        is_old = history.has_earlier_format(db)
    if is_old:
        with history.opened(path):
            pass


def _is_old_page(path: Path) -> bool:
    with path.open("rb") as file:
        return bool(_OLD_TITLE.search(file.read(_HEAD_BYTES).decode(errors="replace")))
