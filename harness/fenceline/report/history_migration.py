"""Converts the history of earlier releases, and the runs that they saved. Fenceline 1.0 and 2.0 wrote format 1.

The runs of an earlier *era* were measured in another way. They stay in the history, but are not compared with later
ones as if nothing had changed.
"""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Callable, Container, Mapping
from contextlib import suppress

from fenceline.core.masking import KnownSecrets, mask
from fenceline.model.documents import parse_json
from fenceline.model.fault_migration import MERGED_FAULTS
from fenceline.model.saved_secrets import masked, masked_setting, secrets_in
from fenceline.model.topology_migration import HAPROXY_AGENT_OF_2_0
from fenceline.model.verdict import Verdict
from fenceline.report.changes import HIDDEN
from fenceline.report.old_texts import opening_of

_FIRST_ERA = "Fenceline 1.0"
#: By the name of each earlier era: why its figures are not comparable with today's.
ERAS = {
    _FIRST_ERA: (
        "the default hardware is now a server, and a setting that a topology does not state has the software's own "
        "default"
    )
}
_PLACEHOLDER = re.compile(r"<[^<>]+>")
_NAMED = re.compile(r"(?:nodes|networks|services)\.(.+)\.(?:role|failover_budget)")
_GUEST_RELEASE = re.compile(r"((?:nodes\.[^.]+\.)?guest|upgrade)\.release")


def era_of(saved_fields: Container[str]) -> str:
    """Return the era of a run whose topology, as it was saved, has these fields. It is "" for the present one."""
    return _FIRST_ERA if "boot_time" in saved_fields and "hardware" not in saved_fields else ""


def upgraded_settings(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the ``flat_settings`` of any release as today's has them, so that an upgrade is no change of a cluster."""
    upgraded = dict(settings)
    for path, value in settings.items():
        if guest := _GUEST_RELEASE.fullmatch(path):
            upgraded.setdefault(f"{guest[1]}.firmware", "uefi")
        owner, _, field = path.rpartition(".")
        if (field, value, settings.get(f"{owner}.name")) == ("agent", HAPROXY_AGENT_OF_2_0, "haproxy"):
            upgraded[path] = "systemd:haproxy"
    return upgraded


def filled_titles(db: sqlite3.Connection) -> dict[tuple[str, str], str]:
    """Return the latest title without placeholders of each test, for ``title_of``."""
    rows = db.execute("SELECT origin, topology, scenario FROM run ORDER BY begun, folder")
    return {
        _test(origin, topology): title
        for origin, topology, title in rows
        if "::" in origin and not _PLACEHOLDER.search(title)
    }


def title_of(row: sqlite3.Row, filled: dict[tuple[str, str], str]) -> str:
    """Return the title of a ``row`` of the table ``run``.

    1.0 left an outline's placeholders in the title. A later run of the same test has the values, and joins the two
    series. That run may be added at any time, so this is done on reading.
    """
    title: str = row["scenario"]
    return filled.get(_test(row["origin"], row["topology"]), title) if _PLACEHOLDER.search(title) else title


def _test(origin: str, topology: str) -> tuple[str, str]:
    return origin.partition("::")[2], topology


def _from_1(db: sqlite3.Connection) -> None:
    """Format 1 has no eras, and may have secrets."""
    names: dict[str, set[str]] = {}  # those of the nodes, networks and services of each topology
    for key, text in db.execute("SELECT topology_key, settings FROM settings").fetchall():
        settings = {path: _without_secret(path, str(value)) for path, value in json.loads(text).items()}
        names[key] = {match[1] for match in map(_NAMED.fullmatch, settings) if match}
        if era := era_of(settings):
            db.execute("INSERT OR IGNORE INTO era VALUES (?, ?)", (key, era))
        converted = json.dumps(upgraded_settings(settings))
        db.execute("UPDATE settings SET settings = ? WHERE topology_key = ?", (converted, key))
    without_secrets = KnownSecrets().remove_from_title
    query = "SELECT id, topology_key, verdict, scenario, origin, reason FROM run"
    for run, key, verdict, *texts in db.execute(query).fetchall():
        # The reason for a pass quotes neither a step nor a node.
        reason = mask(texts[2]) if verdict == Verdict.PASS else opening_of(texts[2], names.get(key, ()))
        shown = [without_secrets(texts[0]), without_secrets(texts[1]), reason]
        if shown != texts:
            db.execute("UPDATE run SET scenario = ?, origin = ?, reason = ? WHERE id = ?", (*shown, run))
    tables = {name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")}
    if "chaos_injection" in tables:
        _rename_faults(db)
    if "chaos_finding" in tables:
        _mask_findings(db)


def _without_secret(path: str, value: str) -> str:
    setting = f"{path}={value}"
    return value if masked_setting(setting) == setting else HIDDEN


def _mask_findings(db: sqlite3.Connection) -> None:
    """Leave out a reproducer that has a secret, as ``record_finding`` does. Its campaign still has it."""
    for key, text in db.execute("SELECT id, record FROM chaos_finding").fetchall():
        with suppress(ValueError, TypeError, AttributeError, KeyError):  # readers skip a damaged record
            record = parse_json(text)
            finding = record["finding"]
            secrets = secrets_in(record.get("reproducer"))
            finding["explanation"] = [secrets.mask(sentence) for sentence in finding.get("explanation", ())]
            if masked(record.get("reproducer")) != record.get("reproducer"):
                del record["reproducer"]
            db.execute("UPDATE chaos_finding SET record = ? WHERE id = ?", (json.dumps(record), key))


def _rename_faults(db: sqlite3.Connection) -> None:
    """Count the coverage of each fault that was merged for its successor."""
    successors = {name: successor for name, (successor, _) in MERGED_FAULTS.items()}
    for row, fault, beside in db.execute("SELECT rowid, fault, beside FROM chaos_injection").fetchall():
        others = "+".join(sorted({successors.get(name, name) for name in beside.split("+")}))
        query = "UPDATE chaos_injection SET fault = ?, beside = ? WHERE rowid = ?"
        db.execute(query, (successors.get(fault, fault), others, row))


#: The first converts format 1 to 2, and so on. The tables of today's format exist by then.
MIGRATIONS: tuple[Callable[[sqlite3.Connection], None], ...] = (_from_1,)
