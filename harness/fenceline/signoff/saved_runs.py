"""Finds saved runs, and decides from their run.json whether they are evidence for a cluster."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fenceline.attach import DRIVER as ATTACH
from fenceline.core.paths import confined
from fenceline.model.documents import parse_json
from fenceline.model.run_folder import original_name, read_run_facts, read_run_file, without_repetition
from fenceline.scenario.cluster_provenance import OVERRIDES
from fenceline.scenario.provenance import attachment_hash
from fenceline.signoff.subject import Subject
from fenceline.signoff.suite import LIVE, RUNS


@dataclass(frozen=True)
class SavedRun:
    """A run that has not been judged again.

    Attributes:
        name: The name that its folder had at first, which begins with the time.
        facts: The content of run.json. It is empty if that is damaged.
        verdict: The one that it saved, or "".
    """

    folder: Path
    name: str
    facts: Mapping[str, Any]
    verdict: str

    @property
    def test_id(self) -> str:
        """See ``PlannedScenario.id``."""
        origin = str(self.facts.get("origin", ""))
        return without_repetition(origin) if self.facts.get("repeated") else origin

    @property
    def is_live(self) -> bool:
        """Whether it ran on the real cluster."""
        return bool(self.facts.get("driver") == ATTACH)


def runs_in(folder: Path) -> list[SavedRun]:
    """Return the runs in ``folder``, or in the folders for runs that a report's ``folder`` has. The oldest is first.

    Raises:
        UnsafePathError: If a symbolic link leads out of it.
    """
    parents = [folder, *(confined(folder, name) for name in (RUNS, LIVE))]
    runs: dict[Path, SavedRun] = {}
    for parent in filter(Path.is_dir, parents):
        for path in filter(is_run, sorted(parent.iterdir())):
            confined(parent, f"{path.name}/run.json")
            runs.setdefault(path.resolve(), _saved_run(path))  # a link such as "latest" is no further run
    return sorted(runs.values(), key=lambda run: run.name)


def is_run(folder: Path) -> bool:
    """Return whether ``folder`` is that of a run."""
    return any((folder / name).is_file() for name in ("events.jsonl", "verdict.json"))


def _saved_run(folder: Path) -> SavedRun:
    name, facts, verdict = folder.name, {}, ""
    with contextlib.suppress(OSError, ValueError):
        facts = read_run_facts(folder)
        name = original_name(folder)
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
        verdict = str(parse_json(read_run_file(folder, "verdict.json"))["verdict"])
    return SavedRun(folder, name, facts, verdict)


def other_runs(root: Path, known: list[SavedRun]) -> list[SavedRun]:
    """Return the runs below reports/ of the project in ``root``, whichever command made them, except ``known``."""
    reports = root / "reports"
    # The walk follows no link, but these folders may be links to another disk.
    usual = filter(Path.is_dir, (reports / RUNS, *sorted(reports.glob("acceptance-*"))))
    found = [run for folder in usual for run in runs_in(folder)]
    listed = {run.folder for run in found}
    found += [_saved_run(folder) for folder in _run_folders_below(reports) if folder not in listed]
    runs = {_identity(run): run for run in reversed(found)}
    for run in known:
        runs.pop(_identity(run), None)
    return list(runs.values())


def _identity(run: SavedRun) -> tuple[str, str | None]:
    """Return what a run shares with its copies."""
    return run.name, run.facts.get("verdict_sha256")


def _run_folders_below(top: Path) -> Iterator[Path]:
    for folder, children, _ in os.walk(top):
        children.sort()
        if is_run(Path(folder)):
            children.clear()
            yield Path(folder)


def why_foreign(run: SavedRun, subject: Subject) -> str:
    """Return how the cluster of ``run`` differs from ``subject``, or "" if the run records no difference."""
    name, recorded = run.facts.get("topology"), run.facts.get("fingerprint")
    if name and name != subject.topology.name:
        return f"it tested another cluster, {name}"
    parts = {**subject.fingerprint, **recorded} if recorded else {}
    if changed := [part for part in parts if (recorded or {}).get(part) != subject.fingerprint.get(part)]:
        return f"it tested a cluster of this name that differs in its {' and its '.join(changed)}"
    if recorded and run.is_live and run.facts.get("attachment") != attachment_hash(subject.root):
        return "it ran with another attach.yaml"
    return ""


def why_refused(run: SavedRun, subject: Subject) -> str:
    """Return why ``run`` says nothing about the cluster ``subject``, or "" if it does."""
    if reason := why_foreign(run, subject):
        return reason
    options = [name for name in run.facts.get("varied_by", ()) if name != OVERRIDES]
    if options or run.facts.get("variation"):
        return f"its cluster was varied by {' and '.join(options) or 'a setting'}"
    if not run.facts.get("fingerprint") or not run.facts.get("definition"):
        return "it does not record which files and steps it tested"
    return ""
