"""The history of failover times across the upgrade from Fenceline 1.0."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from fenceline.chaos.history import open_chaos_history
from fenceline.cli import main
from fenceline.model.load import dump_topology, load_topology
from fenceline.report import history
from fenceline.report.overview import overview
from tests.report.history_helpers import make_run

OLD, NEW = "boot_time: 0ms\nstack: {token: 1s}\n", "hardware: server\nstack: {token: 3s}\n"
UPGRADE_IS_BLAMED = "the cause may be the upgrade"


@pytest.fixture(autouse=True)
def outside_ci(monkeypatch):
    for name in ("GITHUB_RUN_ID", "CI_PIPELINE_ID", "BUILD_TAG"):
        monkeypatch.delenv(name, raising=False)


def upgraded(base, old_s, new_s):
    for number, seconds in enumerate([*old_s, *new_s], 1):
        (make_run(base, number, seconds) / "topology.yaml").write_text(OLD if number <= len(old_s) else NEW)
    return overview(history.load(base))


def test_a_real_history_of_1_0_is_kept_and_its_changed_defaults_are_named(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["init"]) == 0
    path = tmp_path / "reports" / history.NAME
    path.parent.mkdir()
    with closing(sqlite3.connect(path)) as db:
        db.executescript((Path(__file__).parent / "data/history-1.0.sql").read_text())
    (old,) = history.load(path)
    folder = make_run(path.parent / "runs", 1, 3.47, scenario=old.series.scenario, topology="my-web", driver="virtual")
    facts = json.loads((folder / "run.json").read_text())
    (folder / "run.json").write_text(json.dumps(facts | {"begun": "2999-01-01T00:00:00+00:00"}))
    (folder / "topology.yaml").write_text(dump_topology(load_topology("topologies/my-web.yaml")))

    assert main(["runs", "trend"]) == 0 and main(["report"]) == 0
    for text in (capsys.readouterr().out, (path.parent / "history.html").read_text().replace("→", "->")):
        assert "0.42 s with Fenceline 1.0" in text and "not comparable" in text
        assert "stack.dc_deadtime 2s -> 20s" in text and "hardware unset -> server" in text
        assert "+729 %" not in text and "too short to decide" not in text
    first, second = history.load(path)
    assert first == old and (first.era, second.era) == ("Fenceline 1.0", "")


def test_a_rise_at_the_upgrade_is_flagged_with_its_possible_cause_until_it_is_accepted(tmp_path):
    table = upgraded(tmp_path / "runs", [4] * 5, [8] * 8)
    assert UPGRADE_IS_BLAMED in table.text() and "perhaps only by the upgrade" in table.sentence
    command = ["runs", "trend", "--runs-dir", str(tmp_path / "runs"), "--fail-on-regression"]
    assert (main(command), main([*command, "--accept"])) == (1, 0)
    assert len(history.load(tmp_path / history.NAME)) == 13


def test_a_drop_at_the_upgrade_is_no_improvement(tmp_path):
    (row,) = upgraded(tmp_path, [8] * 5, [4]).rows
    assert (row.cells["Change"], row.cells["p95"], len(row.points)) == ("-", "-", 6)


@pytest.mark.parametrize("old_s", [1, 30])
def test_the_upgrade_hides_no_later_regression(tmp_path, old_s):
    table = upgraded(tmp_path, [old_s] * 12, [10, 10.1, 12, 12.1, 12])
    (row,) = table.regressions
    assert row.regression.since == row.points[14].build and UPGRADE_IS_BLAMED not in table.text()


def test_an_upgrade_that_makes_the_failover_faster_hides_no_earlier_regression(tmp_path):
    assert "Under Fenceline 1.0: Slower since" in upgraded(tmp_path, [4] * 5 + [8] * 3, [3]).text()


@pytest.mark.parametrize(("old_s", "new_s"), [([4] * 3, []), ([], [4] * 3), ([4] * 3, [4] * 6)])
def test_only_a_recent_upgrade_is_mentioned(tmp_path, old_s, new_s):
    assert "Fenceline 1.0" not in upgraded(tmp_path, old_s, new_s).text()


def test_each_row_of_an_outline_keeps_its_history(tmp_path):
    titles = [("<what> dies", "nginx"), ("<what> dies", "sbd"), ("nginx dies", "nginx"), ("sbd dies", "sbd")]
    for number, (title, row) in enumerate(titles, 1):
        make_run(tmp_path, number, number, scenario=title, origin=f"a.feature::test_what_dies[{row}]")
    rows = overview(history.load(tmp_path)).rows
    assert {row.series.scenario: [point.downtime.seconds for point in row.points] for row in rows} == {
        "nginx dies [nginx]": [1, 3],
        "sbd dies [sbd]": [2, 4],
    }


def test_a_campaign_is_not_compared_with_those_of_1_0(tmp_path):
    for number, topology in enumerate((OLD, NEW), 1):
        (make_run(tmp_path, number, number, scenario="chaos: power") / "topology.yaml").write_text(topology)
    with history.opened(tmp_path / history.NAME) as db:
        history.record_new_runs(db, tmp_path)
    with open_chaos_history(tmp_path / history.NAME) as chaos:
        assert [time.seconds for time in chaos.failovers("web", "2999")] == [2]
