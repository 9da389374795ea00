"""Deletes a project's old runs and campaigns. The history and the latest evidence of each finding stay."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.interrupts import uninterrupted
from fenceline.core.lock import try_lock
from fenceline.core.paths import remove_folder
from fenceline.core.project import KEEP_DAYS_INI, Project
from fenceline.model.documents import parse_json
from fenceline.model.private_files import orphans
from fenceline.model.run_folder import original_name, read_run_facts, read_run_file, without_repetition
from fenceline.model.verdict import Verdict
from fenceline.report.old_runs import make_all_publishable
from fenceline.report.own_files import delete_own_files

#: The name of a run's or a campaign's folder: its start time and its title.
_GENERATED_NAME = re.compile(r"\d{8}T\d{6}(\.\d{3})?-[\w-]*")
_DAY_S = 86_400


def delete_expired(project: Project, progress: Callable[[str], object]) -> None:
    """Delete the runs and campaigns of ``project`` in which nothing has changed for its ``keep_days``.

    A folder stays if it is in use (``core.lock.mark_in_use``), or has the latest run with some finding. Files that
    Fenceline did not write stay too. A folder that cannot be deleted is reported to ``progress``.
    The private files of runs that somebody deleted expire too. Those that an earlier release left are moved out first.

    Raises:
        ProjectError: If the setting is invalid.
    """
    make_all_publishable(project.runs.parent, progress)
    if (days := project.keep_days()) is None:
        return
    limit_s, deleted = HOST_CLOCK.time_of_day() - days * _DAY_S, 0
    for base in (project.runs, project.campaigns):
        later_failures: set[tuple[str, ...]] = set()
        for folder in sorted(base.glob("*"), reverse=True):
            try:
                runs = _runs_in(folder)
                failures = set(_failures(folder, runs))
                if runs and failures <= later_failures:
                    deleted += _delete_if_idle(folder, limit_s)
                later_failures |= failures
            except FileNotFoundError:  # another process is changing or deleting it
                continue
            except OSError as error:
                progress(f"{folder} was not deleted: {error}")
    with contextlib.suppress(OSError):  # another process is deleting them
        for private in orphans(project.root):
            if private.stat().st_mtime <= limit_s:
                remove_folder(private)
    if deleted:
        progress(f"deleted {deleted} runs and campaigns that were older than {days} days ({KEEP_DAYS_INI})")


def _runs_in(folder: Path) -> list[Path]:
    """Return the runs in or below ``folder``, or none unless Fenceline made that folder for this user."""
    if not _GENERATED_NAME.fullmatch(folder.name) or folder.is_symlink() or folder.stat().st_uid != os.geteuid():
        return []
    if original_name(folder) != folder.name:  # a name with a suffix such as "-keep" still looks generated
        return []
    return [path.parent for path in folder.rglob("run.json") if path.with_name("topology.yaml").exists()]


def _failures(folder: Path, runs: list[Path]) -> Iterator[tuple[str, ...]]:
    """Yield a key for each distinct way in which the ``runs`` in ``folder`` did not pass."""
    for run in runs:
        with contextlib.suppress(FileNotFoundError, ValueError, LookupError, TypeError, AttributeError):  # not judged
            if (judgement := parse_json(read_run_file(run, "verdict.json")))["verdict"] != Verdict.PASS:
                facts = read_run_facts(run)
                test = without_repetition(facts["origin"]) if facts.get("repeated") else facts["origin"]
                name = test if run == folder else folder.name.partition("-")[2]
                # A run whose log the disk limit has removed cannot replace a complete one.
                for evidence in ("verdict", "log") if (run / "events.jsonl").exists() else ("verdict",):
                    yield from ((name, facts["topology"], evidence, repr(key)) for key in _findings(run, judgement))


def _findings(run: Path, judgement: dict[str, Any]) -> Iterator[object]:
    """Yield the verdict, each problem and each step that did not pass, and an episode's violations."""
    yield judgement["verdict"]
    for result in judgement.get("results", ()):
        if result["verdict"] not in (Verdict.PASS, Verdict.NOT_APPLICABLE):
            for problem in result.get("problems") or [{}]:
                yield result["check"], result["verdict"], problem.get("kind"), problem.get("service")
            yield from (event["data"]["text"] for event in result.get("evidence", ()) if event["kind"] == "step")
    with contextlib.suppress(FileNotFoundError):  # a violation also names the suspected faults
        for violation in parse_json(read_run_file(run.parent, "outcome.json")).get("violations", ()):
            yield violation | {"incident": 0}


def _delete_if_idle(folder: Path, limit_s: float) -> bool:
    """Delete ``folder`` unless it is in use or has changed after the Unix time ``limit_s``. Return whether it went."""
    if folder.stat().st_mtime > limit_s or any(path.lstat().st_mtime > limit_s for path in folder.rglob("*")):
        return False
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if not try_lock(fd):
            return False
        with uninterrupted():  # the rest of a folder would not be recognised again
            delete_own_files(folder)
        return True
    finally:
        os.close(fd)
