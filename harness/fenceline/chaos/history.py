"""The coverage and the findings of all chaos campaigns so far.

Coverage is how often each fault was injected in each cluster state, and on a node of which role. It is stored in the
SQLite file that holds the measurements of all runs. In the tables, ``trace`` is an episode's sequence of cluster
states, and ``beside`` has the other active faults joined by "+".
"""

from __future__ import annotations

import json
import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated

from pydantic import Field, TypeAdapter, ValidationError

from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, ScheduleError, parse_schedule, schedule_fields
from fenceline.model.documents import parse_json
from fenceline.model.saved_secrets import masked
from fenceline.model.stored_data import FormatError
from fenceline.report import history
from fenceline.report.stats import Duration

_SCHEMA = """
CREATE TABLE IF NOT EXISTS chaos_episode (
    id INTEGER PRIMARY KEY, folder TEXT NOT NULL UNIQUE, begun TEXT NOT NULL, topology TEXT NOT NULL,
    profile TEXT NOT NULL, seed INTEGER NOT NULL, schedule TEXT NOT NULL, verdict TEXT NOT NULL, trace TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS chaos_injection (
    episode INTEGER NOT NULL REFERENCES chaos_episode(id) ON DELETE CASCADE,
    state TEXT NOT NULL, fault TEXT NOT NULL, role TEXT NOT NULL, beside TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS chaos_injection_what ON chaos_injection (state, fault, role);
CREATE TABLE IF NOT EXISTS chaos_finding (id TEXT PRIMARY KEY, record TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS chaos_search (
    topology_key TEXT NOT NULL, name TEXT NOT NULL, result TEXT NOT NULL, PRIMARY KEY (topology_key, name));
"""


@dataclass(frozen=True)
class KnownFinding:
    """A ``finding`` of an earlier campaign. The times are ISO times.

    Attributes:
        reproducer: A schedule that has shown it with every seed, if one is known and it has not been fixed since.
        fixed: When its reproducer was last found to pass, or "" if never.
    """

    finding: Finding
    first_seen: str
    last_seen: str
    reproducer: Schedule | None = None
    fixed: str = ""


@dataclass(frozen=True)
class SearchResult:
    """What a case of the systematic search has shown. The cluster had settled in ``state`` after ``settled_s``."""

    took_effect: bool
    failed: bool
    has_reacted: bool
    settled_s: Annotated[float, Field(ge=0, le=1e9)]
    state: str


_KNOWN_FINDING, _SEARCH_RESULT = TypeAdapter(KnownFinding), TypeAdapter(SearchResult)


def _parse_record(record: str) -> KnownFinding:
    """A reproducer is run on the topology as it is now, so its ``topology_key`` needs no lookup."""
    fields = parse_json(record)
    reproducer = fields.pop("reproducer", None)
    known = _KNOWN_FINDING.validate_python(fields)
    return replace(known, reproducer=parse_schedule(reproducer, "the history")) if reproducer else known


class ChaosHistory:
    """The chaos tables of an open history database (see ``fenceline.report.history``)."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        db.executescript(_SCHEMA)

    def record(self, schedule: Schedule, outcome: Outcome, begun: str) -> None:
        """Add an episode that started at ``begun`` (ISO time), unless it is already recorded."""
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
                " > ".join(outcome.trace),
            ),
        )
        if inserted.rowcount:
            self._db.executemany(
                "INSERT INTO chaos_injection VALUES (?, ?, ?, ?, ?)",
                [(inserted.lastrowid, *injection) for injection in outcome.hits],
            )

    def findings(self) -> dict[str, KnownFinding]:
        """Return the findings so far by their ids, without those whose record is damaged.

        Raises:
            FormatError: If a newer Fenceline wrote a reproducer.
        """
        known = {}
        for finding_id, record in self._db.execute("SELECT id, record FROM chaos_finding"):
            try:
                known[finding_id] = _parse_record(record)
            except FormatError:
                raise
            except (ValueError, ScheduleError, AttributeError, TypeError):
                continue
        return known

    def record_finding(self, known: KnownFinding) -> None:
        """Add or replace the record of a finding. A reproducer that has a secret is left out."""
        record = _KNOWN_FINDING.dump_python(known, mode="json", exclude_defaults=True, exclude={"reproducer"})
        # A reproducer must not pass for a fix only because it has lost a password.
        if known.reproducer and masked(fields := schedule_fields(known.reproducer)) == fields:
            record["reproducer"] = fields
        self._db.execute("INSERT OR REPLACE INTO chaos_finding VALUES (?, ?)", (known.finding.id, json.dumps(record)))

    def search_results(self, topology_key: str) -> dict[str, SearchResult]:
        """Return the results of the search on a topology by the names of their cases, without damaged ones."""
        results = {}
        for name, text in self._db.execute(
            "SELECT name, result FROM chaos_search WHERE topology_key = ?", (topology_key,)
        ):
            with suppress(ValidationError):
                results[name] = _SEARCH_RESULT.validate_json(text)
        return results

    def record_search(self, topology_key: str, name: str, result: SearchResult) -> None:
        """Add or replace the result of the search's case ``name``."""
        text = _SEARCH_RESULT.dump_json(result).decode()
        self._db.execute("INSERT OR REPLACE INTO chaos_search VALUES (?, ?, ?)", (topology_key, name, text))

    def coverage_counts(self, topology: str | None = None) -> Counter[tuple[str, str, str]]:
        """Return how often each (state, fault, role) occurred, on ``topology`` or on any."""
        rows = self._db.execute(
            "SELECT state, fault, role, count(*) FROM chaos_injection JOIN chaos_episode ON episode = id "
            "WHERE ? IS NULL OR topology = ? GROUP BY 1, 2, 3 ORDER BY 1, 2, 3",
            (topology, topology),
        )
        return Counter({(state, fault, role): count for state, fault, role, count in rows})

    def failovers(self, topology: str, before: str) -> list[Duration]:
        """Return the failover times of the episodes on ``topology`` before the ISO time ``before``.

        Those of an earlier era are not comparable, and are left out (see ``Figures``).
        """
        rows = self._db.execute(
            "SELECT outage.seconds, finished FROM outage JOIN run ON outage.run = run.id WHERE topology = ? AND "
            "begun < ? AND scenario LIKE 'chaos:%' AND topology_key NOT IN (SELECT topology_key FROM era) "
            "ORDER BY begun, number",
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
