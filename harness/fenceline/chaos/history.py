"""The coverage of all chaos campaigns so far.

Coverage is how often each fault was injected in each cluster state, and on a node of which role. It is stored in the
SQLite file that holds the measurements of all runs. In the tables, ``course`` is an episode's sequence of cluster
states (in ``chaos_course``, a hash of it), and ``beside`` has the other active faults joined by "+".
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml

from fenceline.chaos.generation.generator import Situation
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, ScheduleError, dump_schedule, parse_schedule
from fenceline.chaos.states import sequence_key
from fenceline.model.documents import parse_yaml
from fenceline.report import history
from fenceline.report.stats import Duration

_SCHEMA = """
CREATE TABLE IF NOT EXISTS chaos_episode (
    id INTEGER PRIMARY KEY, folder TEXT NOT NULL UNIQUE, begun TEXT NOT NULL, topology TEXT NOT NULL,
    profile TEXT NOT NULL, seed INTEGER NOT NULL, schedule TEXT NOT NULL, verdict TEXT NOT NULL, course TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS chaos_injection (
    episode INTEGER NOT NULL REFERENCES chaos_episode(id) ON DELETE CASCADE,
    state TEXT NOT NULL, fault TEXT NOT NULL, role TEXT NOT NULL, beside TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS chaos_course (
    topology TEXT NOT NULL, course TEXT NOT NULL, schedule TEXT NOT NULL, seen INTEGER NOT NULL,
    PRIMARY KEY (topology, course));
CREATE INDEX IF NOT EXISTS chaos_injection_what ON chaos_injection (state, fault, role);
"""


class ChaosHistory:
    """The chaos tables of an open history database (see ``fenceline.report.history``)."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        db.executescript(_SCHEMA)

    def learn(self, schedule: Schedule, outcome: Outcome, begun: str) -> bool:
        """Add an episode that started at ``begun`` (ISO time), unless it is already recorded.

        Returns:
            Whether its state sequence is new for its topology.
        """
        inserted = self._db.execute(
            "INSERT OR IGNORE INTO chaos_episode VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?)",
            (
                outcome.folder,
                begun,
                schedule.topology,
                schedule.profile or "",
                schedule.seed,
                schedule.key,
                str(outcome.verdict),
                " > ".join(outcome.course),
            ),
        )
        if not inserted.rowcount:
            return False
        self._db.executemany(
            "INSERT INTO chaos_injection VALUES (?, ?, ?, ?, ?)",
            [(inserted.lastrowid, *injection) for injection in outcome.hits],
        )
        if not outcome.course:
            return False
        key = sequence_key(outcome.course)
        was_known = self._db.execute(
            "UPDATE chaos_course SET seen = seen + 1 WHERE topology = ? AND course = ?", (schedule.topology, key)
        ).rowcount
        if not was_known:
            self._db.execute(
                "INSERT INTO chaos_course VALUES (?, ?, ?, 1)", (schedule.topology, key, dump_schedule(schedule))
            )
        return not was_known

    def situation_counts(self, topology: str | None = None) -> Counter[Situation]:
        """Return how often each situation occurred, on ``topology`` or on any."""
        rows = self._db.execute(
            "SELECT state, fault, role, beside, count(*) FROM chaos_injection JOIN chaos_episode ON episode = id "
            "WHERE ? IS NULL OR topology = ? GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4",
            (topology, topology),
        )
        return Counter(
            {
                Situation(state, fault, role, tuple(filter(None, other_faults.split("+")))): count
                for state, fault, role, other_faults, count in rows
            }
        )

    def coverage_counts(self, topology: str | None = None) -> Counter[tuple[str, str, str]]:
        """Return how often each (state, fault, role) occurred, whichever other faults were active."""
        counts: Counter[tuple[str, str, str]] = Counter()
        for situation, count in self.situation_counts(topology).items():
            counts[situation.state, situation.fault, situation.role] += count
        return counts

    def corpus(self, topology: str) -> list[tuple[Schedule, int]]:
        """Return the schedules that found a new state sequence on ``topology``, oldest first.

        Each comes with how often its sequence was seen. Schedules that this version cannot read are left out.
        """
        schedules = []
        for text, seen in self._db.execute(
            "SELECT schedule, seen FROM chaos_course WHERE topology = ? ORDER BY rowid", (topology,)
        ):
            try:
                schedules.append((parse_schedule(parse_yaml(text), "history"), seen))
            except (ScheduleError, yaml.YAMLError):
                continue
        return schedules

    def failovers(self, topology: str, before: str) -> list[Duration]:
        """Return the failover times of the episodes on ``topology`` before the ISO time ``before``."""
        rows = self._db.execute(
            "SELECT outage.seconds, finished FROM outage JOIN run ON outage.run = run.id WHERE topology = ? AND "
            "begun < ? AND scenario LIKE 'chaos:%' AND NOT has_old_definition ORDER BY begun, number",
            (topology, before),
        )
        return [Duration(seconds, bool(finished)) for seconds, finished in rows]

    def episodes(self) -> list[tuple[str, str, str, str]]:
        """Return (start time, topology, profile, verdict) for each episode, oldest first."""
        return list(self._db.execute("SELECT begun, topology, profile, verdict FROM chaos_episode ORDER BY begun, id"))


@contextmanager
def open_chaos_history(path: Path | str) -> Iterator[ChaosHistory]:
    """Yield the chaos history in the file ``path``. Changes are committed when the block ends.

    Raises:
        sqlite3.Error: If it is not an SQLite file, or cannot be written.
    """
    with history.opened(path) as db:
        yield ChaosHistory(db)
