"""Takes the secrets out of the runs that releases 1.0 and 2.0 left in a folder which may be published.

Nothing is lost: raw files, and the original of each file that is masked, move into the run's private folder. The run
keeps its format. Its run.json then states that format, which shows that this has been done.
"""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import os
import shutil
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.lock import try_lock
from fenceline.core.masking import KnownSecrets, mask_value
from fenceline.core.paths import real_path, replace_file
from fenceline.model import node_logs
from fenceline.model.documents import parse_json, parse_yaml
from fenceline.model.event import Event
from fenceline.model.event_masking import masked_event, secrets_of_run
from fenceline.model.private_files import make_private_folder, make_store, move_out_of_run, store_of
from fenceline.model.run_folder import MAX_EVENT_LOG_BYTES, read_run_file
from fenceline.model.run_migration import RUNS
from fenceline.model.saved_secrets import hide
from fenceline.model.stored_data import FORMAT_KEY
from fenceline.report.old_campaigns import make_campaigns_publishable
from fenceline.report.old_reports import make_reports_publishable
from fenceline.report.own_files import ORIGINALS

_AUDIT_LOG = "audit.log"
#: These are made from the other files, and `fenceline open` makes them again.
_PAGES = ("report.html", "trace.json.gz", "timeline.svg", "timeline.png")
_ERRORS = OSError, ValueError, TypeError, AttributeError, EOFError, zlib.error, yaml.YAMLError, FencelineError


def make_all_publishable(reports: Path, progress: Callable[[str], object]) -> None:
    """Do ``make_publishable`` for each run in ``reports``, and the like for campaigns, histories and the audit log."""
    count, store = 0, store_of(reports / "run")
    for folder in _runs_below(reports):
        try:
            count += make_publishable(folder)
        except _ERRORS as error:
            progress(f"{folder} may still have secrets: move it away before you publish {reports} ({error})")
    for copy in reports.glob("acceptance-*/changed/pytest.ini"):
        try:
            _move_project_copy(copy.parent)
        except OSError as error:
            progress(f"{copy.parent} may have secrets: move it away before you publish {reports} ({error.strerror})")
    make_campaigns_publishable(reports, progress)
    make_reports_publishable(reports, progress)
    if count:
        progress(f"moved the private files of {count} earlier runs from {reports} to {store}")
    if (audit_log := reports / _AUDIT_LOG).is_file() and not audit_log.is_symlink():
        try:
            make_store(store)
            with open(os.open(store / _AUDIT_LOG, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "wb") as file:
                file.write(audit_log.read_bytes())
            audit_log.unlink()
        except OSError as error:
            progress(f"{audit_log} may have secrets: move it away before you publish {reports} ({error.strerror})")


def _move_project_copy(folder: Path) -> None:
    """Move the copy of an adopted project on which `fenceline acceptance` tried its changes. Its runs stay."""
    if real_path(folder) != real_path(folder.parent.parent) / folder.parent.name / folder.name:
        return
    private = make_private_folder(folder.parent) / ORIGINALS / folder.name
    private.mkdir(parents=True, exist_ok=True)
    for name in ("adopted", "features", "topologies", "pytest.ini"):
        if (folder / name).exists():
            shutil.move(folder / name, private)


def _runs_below(reports: Path) -> Iterator[Path]:
    """Yield the runs, the oldest of each folder first."""
    for folder, folders, files in os.walk(reports):
        folders.sort()
        if "run.json" in files and "topology.yaml" in files:
            folders.clear()
            yield Path(folder)


def make_publishable(folder: Path) -> bool:
    """Take the secrets out of the run in ``folder``, if it may have any and has ended. Return whether that was done.

    Raises:
        OSError, ValueError and the like: If a file cannot be moved, or is damaged.
    """
    with contextlib.suppress(ValueError, TypeError):
        if FORMAT_KEY in parse_json(read_run_file(folder, "run.json")):
            return False
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if not try_lock(fd):
            return False
        with uninterrupted(), _keeping_age(folder):
            move_out_of_run(folder)
            _mask_files(folder)
        return True
    finally:
        os.close(fd)


@contextlib.contextmanager
def _keeping_age(folder: Path) -> Iterator[None]:
    """Keep the time of the last change in ``folder``, by which it expires."""
    changed_s = max(path.lstat().st_mtime for path in (folder, *folder.rglob("*")))
    try:
        yield
    finally:
        for path in (folder, *folder.rglob("*")):
            if path.lstat().st_mtime > changed_s:
                os.utime(path, (changed_s, changed_s), follow_symlinks=False)


def _mask_files(folder: Path) -> None:
    facts = parse_json(read_run_file(folder, "run.json"))
    topology = parse_yaml(read_run_file(folder, "topology.yaml").decode())
    secrets = secrets_of_run(topology)
    settings, events = partial(_masked_settings, folder, secrets), partial(_masked_events, folder, secrets)
    maskers: dict[str, Callable[[bytes], bytes]] = {
        "topology.yaml": settings,
        "schedule.yaml": settings,
        "events.jsonl": events,  # before the logs, which may repeat the secret of a step
        node_logs.OPEN_FILE: events,
        node_logs.FILE: partial(_masked_archive, events),
        "verdict.json": partial(_masked_verdict, secrets),
    }
    for path in sorted(folder.glob("logs/*/*")):
        maskers[str(path.relative_to(folder))] = partial(_masked_log, secrets)
    masked_files: dict[str, bytes] = {}
    renewed: dict[str, str] = {}  # the hash of each masked file, by that of its original
    for name in (name for name in maskers if (folder / name).is_file()):
        original = read_run_file(folder, name, MAX_EVENT_LOG_BYTES)
        if (masked := maskers[name](original)) != original:
            masked_files[name] = masked
            # The hash of a file that somebody had altered stays, so that run stays BROKEN.
            renewed[hashlib.sha256(original).hexdigest()] = hashlib.sha256(masked).hexdigest()
    new_facts = mask_value(facts, lambda text: renewed.get(text, text))
    new_facts |= hide({key: facts[key] for key in ("given", "variation") if key in facts}, folder, secrets)
    if "scenario" in facts:
        new_facts["scenario"] = secrets.remove_from_title(facts["scenario"])
    pages = [name for name in _PAGES if (folder / name).is_file()] if new_facts != facts or masked_files else []
    for name in [*masked_files, *pages, "run.json"] if masked_files or pages else []:
        copy = make_private_folder(folder) / ORIGINALS / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        if not copy.exists():  # an earlier attempt may have been cut short
            shutil.copy2(folder / name, copy, follow_symlinks=False)
    for name in pages:
        (folder / name).unlink()
    for name, content in masked_files.items():
        replace_file(folder / name, content)
    version = RUNS.version_of({"topology": topology}, str(folder))
    replace_file(folder / "run.json", json.dumps({FORMAT_KEY: version, **new_facts}, indent=1) + "\n")
    if pages:
        from fenceline.report.run_page import write_run_page

        with contextlib.suppress(Exception):  # a run without a log has no page
            write_run_page(folder)


def _masked_settings(folder: Path, secrets: KnownSecrets, content: bytes) -> bytes:
    settings = parse_yaml(content.decode())
    hidden = hide(settings, folder, secrets)
    return content if hidden == settings else yaml.safe_dump(hidden, sort_keys=False).encode()


def _masked_events(folder: Path, secrets: KnownSecrets, content: bytes) -> bytes:
    lines = content.split(b"\n")
    for number, line in enumerate(lines):
        with contextlib.suppress(ValueError):  # the last line is empty or incomplete
            event = Event.from_json(line.decode())
            if (masked := masked_event(event, secrets, lambda params: hide(params, folder, secrets))) is not event:
                lines[number] = masked.to_json().encode()
    return b"\n".join(lines)


def _masked_archive(mask: Callable[[bytes], bytes], content: bytes) -> bytes:
    unpacked = zlib.decompressobj(wbits=31).decompress(content, MAX_EVENT_LOG_BYTES)
    return content if (masked := mask(unpacked)) == unpacked else gzip.compress(masked, 6, mtime=0)


def _masked_verdict(secrets: KnownSecrets, content: bytes) -> bytes:
    def masked_texts(data: Any, key: str = "") -> Any:
        if isinstance(data, dict):
            return {name: masked_texts(value, name) for name, value in data.items()}
        if isinstance(data, list):
            return [masked_texts(item, key) for item in data]
        is_sentence = isinstance(data, str) and key != "check" and (" " in data or "=" in data)
        return secrets.remove(data) if is_sentence else data

    verdict = parse_json(content)
    masked = masked_texts(verdict)
    return content if masked == verdict else f"{json.dumps(masked, indent=2, ensure_ascii=False)}\n".encode()


def _masked_log(secrets: KnownSecrets, content: bytes) -> bytes:
    text = content.decode(errors="replace")
    return content if (masked := secrets.remove(text)) == text else masked.encode()
