"""Tests of the run history: recording, loading, comparing and drawing."""

from __future__ import annotations

import json
import re
import shutil
import sqlite3
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.report import history
from fenceline.report.compare import compare, comparison_text
from fenceline.report.history_page import history_page
from tests.report.history_helpers import OLD, make_run, make_runs


def test_a_run_is_recorded_once(tmp_path):
    folder = make_run(tmp_path / "runs", 1)
    with history.opened(tmp_path / "h.sqlite") as db:
        assert history.record_run(db, folder)
        assert not history.record_run(db, folder)
        assert history.record_new_runs(db, tmp_path / "runs") == 0
        (run,) = history.runs(db)
    assert (run.series.topology, run.series.scenario, run.series.driver) == ("web", "Power-off", "uml")
    assert (run.downtime_s, run.verdict, run.host, run.versions) == (
        4.0,
        "PASS",
        "box",
        {"pacemaker": "2.1.5", "image": "1"},
    )
    assert run.phases == (("detect", 2.0), ("fence", 2.0))
    assert history.load(tmp_path / "h.sqlite") == [run]


def test_rows_of_an_outline_are_separate_series(tmp_path):
    for number, row in enumerate(["web", "web-2 s", "web-9 s", "web-9 s"], 1):
        make_run(tmp_path, number, origin=f"x.feature::test_hangs[{row}]")
    grouped = history.by_series(history.load(tmp_path))
    assert {series.scenario: len(runs) for series, runs in grouped.items()} == {
        "Power-off": 1,
        "Power-off [web-2 s]": 1,
        "Power-off [web-9 s]": 2,
    }


@pytest.mark.parametrize("missing", ["run.json", "verdict.json", "topology.yaml"])
def test_folders_that_are_not_runs(tmp_path, missing):
    folder = make_run(tmp_path, 1)
    (folder / missing).unlink()
    with history.opened(tmp_path / "h.sqlite") as db:
        with pytest.raises(history.NoRunFolder, match="not a finished run"):
            history.record_run(db, folder)
        assert history.record_new_runs(db, tmp_path) == 0


def test_files_that_are_not_histories(tmp_path):
    (tmp_path / "text").write_text("not SQLite, but long enough to be taken for a header of it" * 20)
    with pytest.raises(ValueError, match="not a history"):
        history.load(tmp_path / "text")
    (tmp_path / "one-run").mkdir()
    (tmp_path / "one-run" / "run.json").write_text("{}")
    with pytest.raises(ValueError, match="one run; name a folder of run folders"):
        history.load(tmp_path / "one-run")
    with pytest.raises(OSError, match="no such history"):
        history.load(tmp_path / "nothing")
    with pytest.raises(sqlite3.Error), history.opened(tmp_path / "text"):
        pass


@pytest.mark.parametrize(
    ("new", "answer"),
    [
        ([value + 1 for value in OLD], "slower"),
        ([value - 1 for value in OLD], "faster"),
        (OLD[::-1], "same"),
        ([value + 0.04 for value in OLD], "same"),  # within random variation
        ([5.0, 5.1, 5.2], "too few"),
    ],
)
def test_comparison_detects_a_slowdown(tmp_path, new, answer):
    (comparison,) = compare(make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", new))
    assert comparison.outcome == answer
    assert answer in comparison_text([comparison])


def test_a_change_within_the_error_bound_is_not_slower(tmp_path):
    (comparison,) = compare(
        make_runs(tmp_path / "a", OLD, plus_minus=2.0),
        make_runs(tmp_path / "b", [value + 1 for value in OLD], plus_minus=2.0),
    )
    assert comparison.p_slower < 0.05 and comparison.outcome == "same"


@pytest.mark.parametrize(
    ("slow_runs", "verdict"), [(20, "FAIL"), (10, "FAIL"), (10, "UNKNOWN"), (5, "FAIL"), (5, "PASS")]
)
def test_slow_runs_count_whatever_their_verdict_and_even_as_a_minority(tmp_path, slow_runs, verdict):
    make_runs(tmp_path / "a", [14.6] * 20)
    make_runs(tmp_path / "b", [40.0] * slow_runs, verdict=verdict)
    for number in range(slow_runs + 1, 21):
        make_run(tmp_path / "b", number, 14.5)
    assert main(["compare", str(tmp_path / "a"), str(tmp_path / "b")]) == 1


def test_downtime_where_there_was_none_is_slower(tmp_path):
    (comparison,) = compare(make_runs(tmp_path / "a", [0] * 6), make_runs(tmp_path / "b", OLD))
    assert comparison.outcome == "slower"


def test_a_run_that_failed_before_any_downtime_is_not_fast(tmp_path):
    (comparison,) = compare(make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", [0] * 6, verdict="FAIL"))
    assert (comparison.outcome, comparison.failed_after, comparison.after) == ("too few", 6, None)


def test_one_imprecise_run_hides_no_slowdown(tmp_path):
    make_run(tmp_path / "b", 9, 5.0, plus_minus=3.0)
    (comparison,) = compare(make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", [value + 1 for value in OLD]))
    assert comparison.outcome == "slower"


@pytest.mark.parametrize("transfer", [shutil.copytree, shutil.move])
def test_runs_in_another_place_are_the_same_runs(tmp_path, transfer):
    make_runs(tmp_path / "a" / "runs", OLD)
    with history.opened(tmp_path / "a" / history.NAME) as db:
        history.record_new_runs(db, tmp_path / "a" / "runs")
    transfer(tmp_path / "a", tmp_path / "b")
    base = tmp_path / "b" / "runs"
    transfer(base / "20260101-run", base / "keep")
    with history.opened(tmp_path / "b" / history.NAME) as db:
        assert history.record_new_runs(db, base) == 0
        assert [Path(run.folder).parent for run in history.runs(db)] == [base] * len(OLD)


def test_a_history_of_another_version_is_refused_and_left_alone(tmp_path):
    path = tmp_path / history.NAME
    with history.opened(path) as db:
        history.record_run(db, make_run(tmp_path, 1))
        db.execute("PRAGMA user_version = 0")
    content = path.read_bytes()
    with pytest.raises(ValueError, match="another version wrote this history; delete it"):
        history.load(path)
    with pytest.raises(sqlite3.Error, match="another version"), history.opened(path):
        pass
    assert path.read_bytes() == content


def test_versions_form_separate_series_that_can_be_compared(tmp_path):
    (comparison,) = compare(
        make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", [value + 1 for value in OLD], pacemaker="2.1.6")
    )
    assert (comparison.outcome, comparison.changed) == ("slower", ("pacemaker 2.1.5 -> 2.1.6",))
    assert "pacemaker 2.1.5 -> 2.1.6" in comparison_text([comparison])


def test_a_package_that_older_runs_did_not_record_does_not_split_the_series(tmp_path):
    make_run(tmp_path, 1, pacemaker="2.1.5")
    make_run(tmp_path, 2, drbd="9.22")
    make_run(tmp_path, 3, drbd="9.23")
    first, second, third = history.load(tmp_path)
    assert first.series == second.series != third.series


def test_a_mixture_of_versions_is_not_compared(tmp_path):
    make_runs(tmp_path / "a" / "old", [9.0] * 6, pacemaker="2.1.4")
    for folder in (tmp_path / "a" / "old").iterdir():
        folder.rename(tmp_path / "a" / f"older-{folder.name}")
    for number, seconds in enumerate(OLD, 11):
        make_run(tmp_path / "a", number, seconds)
    mixed = history.load(tmp_path / "a")
    assert {len(runs) for runs in history.by_series(mixed).values()} == {6}
    (comparison,) = compare(mixed, make_runs(tmp_path / "b", OLD))
    assert (comparison.outcome, comparison.left_out, comparison.before.n, comparison.changed) == ("same", (6, 0), 6, ())
    assert "left out, with other versions: 6 before, 0 after" in comparison_text([comparison])


def test_hosts_are_not_compared_unless_asked_for(tmp_path, capsys):
    local_runs, remote_runs = (
        make_runs(tmp_path / "a", OLD),
        make_runs(tmp_path / "b", [value + 1 for value in OLD], host="other"),
    )
    assert compare(local_runs, remote_runs) == []
    assert [comparison.outcome for comparison in compare(local_runs, remote_runs, any_host=True)] == ["slower"]
    assert main(["compare", str(tmp_path / "a"), str(tmp_path / "b")]) == 3
    assert "on the same host; across hosts: --any-host" in capsys.readouterr().err
    assert main(["compare", "--any-host", str(tmp_path / "a"), str(tmp_path / "b")]) == 1
    assert "slower" in capsys.readouterr().out


def test_a_service_that_never_returned_gives_a_lower_bound(tmp_path):
    make_run(tmp_path / "b", 9, 60.0, end_ns=None)
    before, after = make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", OLD)
    (comparison,) = compare(before, after)
    assert comparison.outcome == "slower" and " 4.30 (p95 ≥ 43.35, n=7)" in comparison_text([comparison])
    assert compare(after, after)[0].outcome == "same"
    assert not re.search(r"(?<!≥ )60\.00", history_page(after, tmp_path))


def test_a_lower_bound_never_proves_a_speedup(tmp_path):
    finished, unfinished = make_runs(tmp_path / "a", OLD), make_runs(tmp_path / "b", [1.0] * 6, end_ns=None)
    assert compare(finished, unfinished)[0].outcome == "slower"
    assert compare(unfinished, finished)[0].outcome == "same"


def test_the_commands(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)  # no Allure results here
    make_runs(tmp_path / "a", OLD)
    make_runs(tmp_path / "b", [value + 1 for value in OLD])
    assert main(["compare", str(tmp_path / "a"), str(tmp_path / "b")]) == 1
    assert "slower" in capsys.readouterr().out
    assert main(["compare", str(tmp_path / "b"), str(tmp_path / "a")]) == 0
    assert main(["compare", str(tmp_path / "a"), str(tmp_path / "nothing")]) == 2
    make_runs(tmp_path / "c", [4.0])
    assert main(["compare", str(tmp_path / "a"), str(tmp_path / "c")]) == 3
    page, db = tmp_path / "page.html", tmp_path / "h.sqlite"
    assert main(["report", "--runs-dir", str(tmp_path / "a"), "--history", str(db), "-o", str(page)]) == 0
    assert "Power-off" in page.read_text()
    assert len(history.load(db)) == 6


def test_the_page_is_self_contained_and_links_to_the_runs(tmp_path):
    runs = make_runs(tmp_path / "runs", OLD) + make_runs(tmp_path / "more", [0, 0], scenario="Nothing <happens>")
    page = history_page(runs, tmp_path)
    assert "http" not in page and "<script" not in page
    assert 'href="runs/20260101-run"' in page
    assert "Nothing &lt;happens&gt;" in page and "every &lt;promise&gt; was kept" in page
    assert "web, uml, box; pacemaker 2.1.5" in page


def test_a_run_whose_folder_is_gone_has_no_link(tmp_path):
    """CI keeps the history between builds, but not the run folders."""
    runs = make_runs(tmp_path / "runs", OLD)
    gone = Path(runs[0].folder)
    shutil.rmtree(gone)
    page = history_page(runs, tmp_path)
    assert gone.name not in page and page.count("(its folder is gone)") == 1
    assert page.count('<a href="runs') == 2 * (len(runs) - 1), "of the dot, and of the line"


def test_a_page_without_runs(tmp_path):
    assert "No runs yet." in history_page([], tmp_path)


def test_virtual_time_detects_a_millisecond_change_and_its_phase_across_hosts(tmp_path):
    def side(name, fence, host, driver):
        for number in range(1, 7):
            jitter = number / 1e5
            make_run(
                tmp_path / name,
                number,
                2.0 + fence + jitter,
                host=host,
                driver=driver,
                phases={"detect": 2.0 + jitter, "fence": fence},
            )
        return history.load(tmp_path / name)

    (comparison,) = compare(side("a", 0.100, "box", "virtual"), side("b", 0.103, "other", "virtual"))
    assert comparison.outcome == "slower" and [name for name, *_ in comparison.phases] == ["fence"]
    text = comparison_text([comparison])
    assert "2.1000 (p95" in text and "; fence: 0.1000 -> 0.1030 s" in text and "virtual time" in text
    (comparison,) = compare(side("c", 0.100, "box", "uml"), side("d", 0.103, "box", "uml"))
    assert comparison.outcome == "same" and comparison.phases == ()


def test_virtual_and_real_time_are_never_compared(tmp_path):
    real = make_runs(tmp_path / "real", [4.0] * 5)
    virtual = make_runs(tmp_path / "virtual", [2.0] * 5, driver="virtual")
    assert compare(real, virtual) == compare(real, virtual, any_host=True) == []


def test_a_scaled_run_is_not_in_the_series_of_unscaled_runs(tmp_path):
    plain, scaled = (make_run(tmp_path, number, driver="libvirt") for number in (1, 2))
    (scaled / "run.json").write_text(json.dumps(json.loads((scaled / "run.json").read_text()) | {"time_scale": 5}))
    with history.opened(tmp_path / history.NAME) as db:
        assert history.record_run(db, plain) and history.record_run(db, scaled)
        drivers = [row[0] for row in db.execute("SELECT driver FROM run ORDER BY driver")]
    assert drivers == ["libvirt", "libvirt at time scale 5"]


def test_the_slowest_service_does_not_hide_that_another_became_slower(tmp_path):
    def runs_with(seconds: float) -> list[history.Figures]:
        for number in range(4):
            make_run(tmp_path / str(seconds), number)
        for path in (tmp_path / str(seconds)).glob("*/verdict.json"):
            verdict = json.loads(path.read_text())
            verdict["incidents"].append(verdict["incidents"][0] | {"service": "mail", "seconds": seconds})
            path.write_text(json.dumps(verdict))
        return history.load(tmp_path / str(seconds))

    slower = [row.series.scenario for row in compare(runs_with(0.3), runs_with(2.7)) if row.outcome == "slower"]
    assert slower == ["Power-off, service mail"]
