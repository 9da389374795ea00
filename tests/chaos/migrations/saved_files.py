"""The files that earlier releases wrote: see ../saved/README.md."""

import sqlite3
from contextlib import closing
from pathlib import Path

SAVED = Path(__file__).parents[1] / "saved"


def restore(dump, database):
    """Create the SQLite file ``database`` from the saved ``dump``, and return its folder."""
    database = Path(database).absolute()
    database.parent.mkdir(parents=True, exist_ok=True)
    with closing(sqlite3.connect(database)) as db:
        db.executescript((SAVED / dump).read_text())
    return database.parent


def execute(database, statement):
    with closing(sqlite3.connect(database)) as db, db:
        return db.execute(statement).fetchall()


def change_topology():
    file = Path("topologies/haproxy-keepalived.yaml")
    file.write_text(file.read_text() + "boot_time: 77s\n")
