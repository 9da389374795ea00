"""Takes the secrets out of the campaigns and the shrunk schedules that 1.0 and 2.0 left in a publishable folder.

``old_runs`` does the same for their episodes. Nothing is lost: each file with a secret, and the reports that were made
from it, go into the private folder. Resuming the campaign writes its reports again.
"""

from __future__ import annotations

import json
import os
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import yaml

from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.masking import KnownSecrets, mask_value
from fenceline.core.paths import confined, database_file, replace_file
from fenceline.model.documents import parse_json, parse_yaml, read_mapping
from fenceline.model.private_files import make_private_folder
from fenceline.model.saved_secrets import hide, secrets_in
from fenceline.model.stored_data import FORMAT_KEY
from fenceline.report.own_files import ORIGINALS

_STORE, _SCHEDULE = "campaign.sqlite", "schedule.yaml"
_REPORTS = ("report.html", "junit.xml", "findings.json", "allure-results", "found*.feature", "episodes/*/outcome.json")
_ERRORS = OSError, ValueError, TypeError, AttributeError, sqlite3.Error, yaml.YAMLError, FencelineError


def make_campaigns_publishable(reports: Path, progress: Callable[[str], object]) -> None:
    """Take the secrets out of each campaign and shrunk schedule below ``reports``. Report to ``progress``."""
    for name, folders, files in os.walk(reports):
        folder = Path(name)
        if "run.json" in files:
            folders.clear()
            continue
        try:
            with uninterrupted():
                has_secrets = _STORE in files and _mask_store(folder)
                has_secrets |= _SCHEDULE in files and _mask_schedule(folder)
        except _ERRORS as error:
            progress(f"{folder} may still have secrets: move it away before you publish {reports} ({error})")
        else:
            if has_secrets:
                progress(f"moved the reports of {folder}, which have secrets, to {make_private_folder(folder)}")


def _mask_store(folder: Path) -> bool:
    """Mask the episodes that state no format, once. Return whether any had a secret."""
    with closing(sqlite3.connect(database_file(folder / _STORE), timeout=30)) as db:
        if not db.execute("SELECT 1 FROM sqlite_master WHERE name = 'episode'").fetchone():
            return False
        if db.execute("SELECT 1 FROM fact WHERE name = 'masked'").fetchone():
            return False
        query = "SELECT number, schedule, outcome FROM episode WHERE schedule NOT LIKE 'format:%'"
        if not (rows := db.execute(query).fetchall()):
            return False
        changed = [new for row in rows if (new := _masked_row(folder, *row)) != row]
        times = {path: path.stat() for path in (folder, folder / _STORE)}
        if changed:
            _keep_originals(folder, _STORE)
        with db:
            db.executemany("UPDATE episode SET schedule = ?2, outcome = ?3 WHERE number = ?1", changed)
            db.execute("INSERT OR IGNORE INTO fact VALUES ('masked', '')")
        if changed:
            db.execute("VACUUM")
    for path, status in times.items():  # the campaign expires by these
        os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
    return bool(changed)


def _masked_row(folder: Path, number: int, schedule: str, outcome: str | None) -> tuple[int, str, str | None]:
    fields = parse_yaml(schedule)
    secrets = secrets_in(fields)
    if (hidden := hide(fields, folder, secrets)) != fields:
        schedule = yaml.safe_dump(hidden, sort_keys=False)
    return number, schedule, outcome and _masked_outcome(outcome, secrets)


def _masked_outcome(text: str, secrets: KnownSecrets) -> str:
    """Only its sentences can have a secret. The names of causes and faults must stay, because baselines have them."""
    outcome = parse_json(text)
    sentences = [(outcome, "reason"), (outcome, "harness_error")]
    sentences += [(finding, "explanation") for finding in outcome.get("findings", ())]
    for owner, key in sentences:
        owner[key] = mask_value(owner.get(key, ""), secrets.remove)
    return text if outcome == parse_json(text) else json.dumps(outcome)


def _mask_schedule(folder: Path) -> bool:
    fields = read_mapping(confined(folder, _SCHEDULE), FencelineError, "topology and actions")
    if FORMAT_KEY in fields or (hidden := hide(fields, folder)) == fields:
        return False
    _keep_originals(folder, _SCHEDULE)
    replace_file(folder / _SCHEDULE, yaml.safe_dump(hidden, sort_keys=False))
    return True


def _keep_originals(folder: Path, name: str) -> None:
    """Copy the file ``name`` into the private folder, and move the reports there."""
    originals = make_private_folder(folder) / ORIGINALS
    originals.mkdir(exist_ok=True)
    if not (originals / name).exists():  # an earlier attempt may have been cut short
        shutil.copy2(folder / name, originals / name)
    for path in [path for pattern in _REPORTS for path in folder.glob(pattern)]:
        relative = path.relative_to(folder)
        (originals / relative).parent.mkdir(parents=True, exist_ok=True)
        shutil.move(confined(folder, relative.parent) / path.name, originals / relative)
