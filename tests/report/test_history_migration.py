"""The histories that 1.0 and 2.0 wrote open whole, and their series continue."""

import sqlite3
from contextlib import closing

import pytest

from fenceline.chaos.history import open_chaos_history
from fenceline.model.load import dump_topology, load_topology
from fenceline.report import history
from fenceline.report.changes import topology_changes
from tests.chaos.migrations.saved_files import SAVED, execute, restore
from tests.report.history_helpers import make_run

UNCHANGED = ("run", "outage", "budget", "build", "accepted", "gate", "chaos_episode", "chaos_injection")


@pytest.fixture
def path(tmp_path):
    return tmp_path / history.NAME


@pytest.mark.parametrize(("release", "era"), [("1.0", "Fenceline 1.0"), ("2.0", "")])
def test_every_record_is_kept(path, release, era):
    restore(f"{release}/history.sql", path)
    execute(path, "INSERT INTO accepted SELECT name, begun, host FROM run WHERE id = 2")
    before, content = [execute(path, f"SELECT * FROM {table}") for table in UNCHANGED], path.read_bytes()
    runs = history.load(path)
    assert [(run.era, run.budget) for run in runs] == [(era, 10)] * 3 and sum(run.is_accepted for run in runs) == 1
    assert path.read_bytes() == content, "reading alone converts a copy"
    for _ in range(2):
        with open_chaos_history(path) as chaos:
            assert len(chaos.failovers("haproxy-keepalived", "2999")) == (0 if era else 3)
    assert [execute(path, f"SELECT * FROM {table}") for table in UNCHANGED] == before
    assert history.load(path) == runs and execute(path, "PRAGMA user_version") == [(2,)]


def test_the_upgrade_from_2_0_is_no_change_of_a_topology(path, tmp_path):
    restore("2.0/history.sql", path)
    folder = make_run(tmp_path, 1, 2.0)
    (folder / "topology.yaml").write_text(dump_topology(load_topology(str(SAVED / "haproxy-keepalived.yaml"))))
    with history.opened(path) as db:
        history.record_run(db, folder)
    old, new = (
        [run for run in history.load(path) if (run.folder == str(folder)) is is_new] for is_new in (False, True)
    )
    assert old[0].settings and new[0].settings and topology_changes(old[0].settings, new[0].settings) == []


def test_the_coverage_of_a_merged_fault_counts_for_its_successor(path):
    restore("1.0/history.sql", path)
    execute(path, "UPDATE chaos_injection SET fault = 'link-loss' WHERE fault = 'service-hang'")
    with open_chaos_history(path) as chaos:
        assert chaos.coverage_counts()["steady", "one-way", "serves"] == 1


def test_a_migration_that_fails_changes_nothing(path):
    restore("1.0/history.sql", path)
    execute(path, "INSERT INTO settings VALUES ('z', 'damaged')")
    with pytest.raises(sqlite3.DataError, match="damaged"), history.opened(path):
        pass
    assert execute(path, "PRAGMA user_version") == [(1,)] and not execute(path, "SELECT * FROM era")


def test_a_newer_history_is_refused_and_not_to_be_deleted(path):
    restore("2.0/history.sql", path)
    with closing(sqlite3.connect(path)) as db:
        db.execute("PRAGMA user_version = 3")
    with pytest.raises(ValueError, match="format 3, .* up to 2: upgrade Fenceline$"):
        history.load(path)
