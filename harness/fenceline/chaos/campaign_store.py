"""The record of a chaos campaign's episodes.

It is an SQLite file that survives ``kill -9``, so no episode is lost or counted twice.
"""

from __future__ import annotations

import fcntl
import functools
import os
import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import IO

import yaml

from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.migrations.campaigns import CAMPAIGNS, with_version_of_outcome
from fenceline.chaos.outcome import Outcome, outcome_from_json, outcome_to_json
from fenceline.chaos.plan import CampaignPlan
from fenceline.chaos.schedule import check_topology_path, dump_schedule, parse_schedule, schedule_text, topology_lookup
from fenceline.core.disk_space import reporting_full_disk
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, database_file, plain_file
from fenceline.model.documents import parse_yaml
from fenceline.model.saved_secrets import masked, reveal
from fenceline.model.stored_data import FORMAT_KEY
from fenceline.report.allure_html import RESULTS

STORE_FILE, LOCK_FILE = "campaign.sqlite", "campaign.lock"
EPISODES = "episodes"
#: The table ``fact`` has "plan" (the plan's hash) and "spent" (the running time in seconds). The table ``worker_time``
#: has the seconds for which each finished episode occupied its worker.
_SCHEMA = """
CREATE TABLE IF NOT EXISTS fact (name TEXT PRIMARY KEY, value TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS episode (
    number INTEGER PRIMARY KEY, schedule TEXT NOT NULL, begun TEXT NOT NULL, outcome TEXT, seconds REAL);
CREATE TABLE IF NOT EXISTS worker_time (number INTEGER PRIMARY KEY, seconds REAL NOT NULL);
"""


class CampaignFileError(FencelineError):
    """The file is not a campaign, belongs to another plan, or is in use."""

    status = 2


@dataclass(frozen=True)
class Episode:
    """One episode. ``schedule`` is YAML text with its secrets, and ``begun`` an ISO time.

    ``outcome`` is None until it has finished.
    """

    number: int
    schedule: str
    begun: str
    outcome: Outcome | None
    seconds: float

    @property
    def topology(self) -> str:
        """The name of the topology. It comes from the campaign's own schedule, and never from a worker."""
        return str(parse_yaml(self.schedule)["topology"])

    @property
    def shown_schedule(self) -> str:
        """The text of ``schedule`` with ``...`` for its secrets."""
        return schedule_text(masked(parse_yaml(self.schedule)))

    @property
    def findings(self) -> list[Finding]:
        """The findings of its outcome, with their topology."""
        findings = self.outcome.all_findings if self.outcome else ()
        return [replace(finding, topology=self.topology) for finding in findings]


def _lock(folder: Path) -> IO[str]:
    """Reserve the campaign in ``folder`` until the result is closed or this process ends. Workers do not inherit it."""
    file = plain_file(folder / LOCK_FILE).open("a")
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, PermissionError):
        file.close()
        raise CampaignFileError(
            f"{folder}: this campaign is still running in another process: wait for it or stop it, or name another "
            "folder with --output"
        ) from None
    return file


class CampaignStore:
    """Opens the campaign of ``plan`` in ``folder``, or creates it.

    Raises:
        CampaignFileError: If the existing file is not a campaign, belongs to another plan, or is in use.
        FormatError: If a newer Fenceline wrote it.
        DiskFullError: If there is no space for the file.
        UnsafePathError: If the campaign would write, or remove files, through a symbolic link out of ``folder``.
    """

    def __init__(self, folder: Path, plan: CampaignPlan) -> None:
        self.path = database_file(folder / STORE_FILE)
        self._topology_for = topology_lookup(self.path)
        #: The results of ``_schedule`` and of ``outcome_from_json``, by the stored text.
        self._schedules: dict[str, str] = {}
        self._parse_outcome = functools.cache(outcome_from_json)
        confined(folder, RESULTS)
        episodes = confined(folder, EPISODES)
        for path in (*episodes.glob("*"), *episodes.glob("*/*")):
            confined(episodes, path.relative_to(episodes))
        try:
            with reporting_full_disk(folder):
                folder.mkdir(parents=True, exist_ok=True)
                self._lock = _lock(folder)
                # Each change must be on the disk before the campaign acts on it.
                self._db = sqlite3.connect(self.path, timeout=30, isolation_level=None)
                self._db.execute("PRAGMA synchronous = FULL")
                self._prepare(plan)
        except (sqlite3.Error, OSError, yaml.YAMLError) as error:
            raise CampaignFileError(f"{self.path}: not a usable campaign: {error}") from error

    def _prepare(self, plan: CampaignPlan) -> None:
        """Create the tables, or check that the file has a known format and belongs to ``plan``."""
        (version,) = self._db.execute("PRAGMA user_version").fetchone()
        stated = {FORMAT_KEY: version} if version else {}
        CAMPAIGNS.version_of(stated, str(self.path))  # before anything is written
        self._db.executescript(_SCHEMA)
        self._db.execute("INSERT OR IGNORE INTO fact VALUES ('plan', ?)", (plan.key,))
        self._db.execute("INSERT OR IGNORE INTO fact VALUES ('spent', '0')")
        facts = CAMPAIGNS.upgraded(stated | {"plan": self._fact("plan")}, str(self.path), plan, self._first_schedule)
        if facts["plan"] != plan.key:
            raise CampaignFileError(
                f"{self.path}: this campaign was started with another plan: use that plan, or name another folder "
                "with --output"
            )
        if version != CAMPAIGNS.version:
            self._db.execute("UPDATE fact SET value = ? WHERE name = 'plan'", (plan.key,))
            self._db.execute(f"PRAGMA user_version = {CAMPAIGNS.version}")

    def _first_schedule(self) -> tuple[str, str]:
        """Return the first episode's schedule as its release dumped it, and as it is dumped today, or else ""."""
        for text, outcome in self._db.execute("SELECT schedule, outcome FROM episode WHERE number = 0").fetchall():
            return schedule_text(reveal(parse_yaml(text), self.path.parent)), self._schedule(text, outcome)
        return "", ""

    def _fact(self, name: str) -> str:
        return self._db.execute("SELECT value FROM fact WHERE name = ?", (name,)).fetchone()[0]

    @property
    def elapsed_s(self) -> float:
        """The campaign's running time, summed over every time that it was started or resumed."""
        return float(self._fact("spent"))

    def add_elapsed(self, seconds: float) -> None:
        """Add ``seconds`` to the running time."""
        self._db.execute("UPDATE fact SET value = ? WHERE name = 'spent'", (repr(self.elapsed_s + seconds),))

    def begin(self, number: int, schedule: str, begun: str) -> None:
        """Record that the episode ``number`` starts. An episode that is already recorded keeps its schedule.

        ``schedule`` is the text of a ``hidden_schedule`` for the campaign's folder.
        """
        self._db.execute("INSERT OR IGNORE INTO episode VALUES (?, ?, ?, NULL, NULL)", (number, schedule, begun))

    def end(self, number: int, outcome: Outcome, seconds: float) -> bool:
        """Record an episode's outcome. Return False, and change nothing, if it already has one."""
        return bool(
            self._db.execute(
                "UPDATE episode SET outcome = ?, seconds = ? WHERE number = ? AND outcome IS NULL",
                (outcome_to_json(outcome), seconds, number),
            ).rowcount
        )

    def set_worker_time(self, number: int, seconds: float) -> None:
        """Record for how many seconds the episode ``number`` occupied its worker."""
        self._db.execute("INSERT OR REPLACE INTO worker_time VALUES (?, ?)", (number, seconds))

    def worker_times_s(self) -> dict[int, float]:
        """Return the seconds from ``set_worker_time``, by episode."""
        return dict(self._db.execute("SELECT number, CAST(seconds AS REAL) FROM worker_time WHERE seconds IS NOT NULL"))

    def episodes(self) -> Iterator[Episode]:
        """Yield all episodes, ordered by number."""
        for number, schedule, begun, outcome, seconds in self._db.execute(
            "SELECT number, schedule, begun, outcome, seconds FROM episode ORDER BY number"
        ):
            parsed = self._outcome(number, outcome) if outcome else None
            yield Episode(number, self._schedule(schedule, outcome), begun, parsed, seconds or 0.0)

    def _schedule(self, text: str, outcome: str | None) -> str:
        """Return the saved schedule ``text`` as ``dump_schedule`` writes it, because trials are found by their text."""
        if text not in self._schedules:
            if not isinstance(raw := parse_yaml(text), dict):
                return text  # ``check`` refuses it
            raw = with_version_of_outcome(reveal(raw, self.path.parent), outcome)
            self._schedules[text] = dump_schedule(parse_schedule(raw, str(self.path), self._topology_for))
        return self._schedules[text]

    def _outcome(self, number: int, text: str) -> Outcome:
        """Return the saved outcome. Its run folder is mapped into the campaign's folder, which may have moved."""
        outcome = self._parse_outcome(text)
        episode_folder, run = self.path.parent / EPISODES / f"{number:05d}", Path(os.path.normpath(outcome.folder))
        if not outcome.folder or episode_folder in (run, run.parent):
            return outcome
        return replace(
            outcome,
            folder=str(episode_folder if run.name in (episode_folder.name, "..") else episode_folder / run.name),
        )

    def check(self, project_folders: Sequence[Path], planned: Sequence[str] = ()) -> None:
        """Validate the episodes already in the file. They are untrusted, because the file may come from another user.

        Args:
            project_folders: The topology folders of the user's project.
            planned: Topologies that the command has checked already.

        Raises:
            CampaignFileError: If an episode is malformed.
            ScheduleError: If an episode's schedule is malformed.
            TopologyError: If an episode's topology lies outside the folders that the user named.
        """
        try:
            float(self._fact("spent"))
            entries = [(parse_yaml(entry.schedule), datetime.fromisoformat(entry.begun)) for entry in self.episodes()]
        except (sqlite3.Error, yaml.YAMLError, ValueError, TypeError, AttributeError) as error:
            raise CampaignFileError(f"{self.path}: not a usable campaign: {error}") from error
        schedules = [parse_schedule(raw, str(self.path)) for raw, _ in entries]
        for schedule in {schedule.topology: schedule for schedule in schedules}.values():
            if schedule.topology not in planned:
                check_topology_path(schedule, self.path, project_folders)

    def unfinished(self) -> list[Episode]:
        """Return the episodes that were started and have no outcome."""
        return [episode for episode in self.episodes() if episode.outcome is None]

    @property
    def next_number(self) -> int:
        """The number of the first episode that has not been started."""
        last = self._db.execute("SELECT max(number) FROM episode").fetchone()[0]
        return 0 if last is None else last + 1

    def close(self) -> None:
        """Close the file."""
        self._db.close()
        self._lock.close()
