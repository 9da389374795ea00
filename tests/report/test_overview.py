"""Tests of the history's table, its builds and its regressions."""

import json
import os
import shutil
from dataclasses import replace

import pytest

from benchmarks import regression_detection
from fenceline.cli import main
from fenceline.core.build import begin_session, build_facts
from fenceline.core.lock import mark_in_use
from fenceline.report import history
from fenceline.report.changes import flat_settings, topology_changes
from fenceline.report.history import Figures, IncidentFigures, RunKind, Series
from fenceline.report.history_page import history_page
from fenceline.report.overview import overview
from fenceline.report.stats import Duration, t_test
from tests.report.history_helpers import make_run, make_runs

SERIES = Series("web", "Power-off", "uml")
USUAL = [14.7, 14.5, 14.9, 14.6, 14.8]


@pytest.fixture(autouse=True)
def outside_ci(monkeypatch):
    for name in ("GITHUB_RUN_ID", "CI_PIPELINE_ID", "BUILD_TAG"):
        monkeypatch.delenv(name, raising=False)


def figures(night, seconds, verdict="PASS", is_over=True, **more):
    time = None if seconds is None else Duration(seconds, is_over)
    phases = (("detect", 0.1 * seconds), ("fence", 0.9 * seconds)) if seconds else ()
    run = Figures(
        SERIES, f"{night:03d}", f"/{night}-{seconds}", verdict, "", seconds or 0, 0.02, phases, "", {}, time, 30
    )
    return replace(run, **{"build": str(night), "build_number": str(night)} | more)


@pytest.mark.parametrize(
    ("verdict", "reason", "result"),
    [
        ("FAIL", 'steps: "Then it moves" failed at 3 s: late', "FAIL (step)"),
        ("FAIL", "single mount: twice", "FAIL (single mount)"),
        ("PASS", "violated as the scenario expected: single mount", "PASS"),
    ],
)
def test_a_failure_within_the_budget_names_its_check(verdict, reason, result):
    assert overview([figures(1, 3.29, verdict, reason=reason)]).rows[0].cells["Result"] == result


def nightly(values, updates=(), **more):
    return [
        figures(night, seconds, versions={"sbd": sum(night >= update for update in updates)}, **more)
        for night, seconds in enumerate(values, 1)
    ]


@pytest.mark.parametrize(
    ("values", "updates", "since"),
    [
        pytest.param([*USUAL[:3], 19.4], [4], 4, id="few builds"),
        pytest.param([14.7, 14.7, 19.4], [3], 3, id="no noise"),
        pytest.param([14.7] * 5 + [15.0] * 5, [6], None, id="no noise, small step"),
        pytest.param([*USUAL, 19.4, 19.4], [], None, id="unconfirmed"),
        pytest.param([*USUAL, 19.4, 19.4, 19.4], [3], 6, id="confirmed"),
        pytest.param(USUAL + [19.4, 19.6] * 50, [6, 40], 6, id="never the baseline"),
        pytest.param([*USUAL, 19.4, 19.4, 19.4, 14.7], [6], None, id="fixed"),
        pytest.param([*USUAL, 19.4, 90], [6], 6, id="slower still"),
        pytest.param([*USUAL, 90, *USUAL, 19.4], [12], 12, id="earlier outlier"),
        pytest.param([*[19.4] * 9, *USUAL, 19.4], [10, 15], 15, id="improvement undone"),
        pytest.param([19.4] * 9 + USUAL + [19.4] * 3, [], 15, id="unrecorded improvement undone"),
        pytest.param(USUAL * 4 + [19.4] * 20 + USUAL + [19.4] * 3, [21, 41, 46], 46, id="again"),
        pytest.param([4, 8, 4, 4, 8, 4, 8, 4, 8, 8, 8], [9], None, id="bimodal"),
        pytest.param([4, 8, 8, 4, 8, 4, 4, 4, 8], [6, 9], None, id="fast by chance after a change"),
        pytest.param([0, 0, 0, 2], [4], 4, id="from zero"),
        pytest.param([0] * 9, [4], None, id="always zero"),
    ],
)
def test_the_first_slow_build(values, updates, since):
    (row,) = overview(nightly(values, updates)).rows
    assert (row.regression and int(row.regression.since.number)) == since


@pytest.mark.parametrize(("repeats", "is_flagged"), [(1, False), (12, True)])
@pytest.mark.parametrize(("values", "error_s"), [([10] * 6 + [12] * 3, 3), ([9.5, 10.5] * 3 + [12] * 3, 0.02)])
def test_repeats_reveal_a_step_within_the_error_bound_or_the_noise(values, error_s, repeats, is_flagged):
    runs = [
        replace(run, folder=f"{run.folder}-{index}")
        for run in nightly(values, plus_minus=error_s)
        for index in range(repeats)
    ]
    assert bool(overview(runs).regressions) == is_flagged


def builds(values, updates=()):
    """Return the runs of one build for each list of downtimes in ``values``."""
    return [
        replace(run, folder=f"{run.folder}-{index}")
        for night, seconds in enumerate(values, 1)
        for index, each in enumerate(seconds)
        for run in [figures(night, each, versions={"sbd": sum(night >= update for update in updates)})]
    ]


def test_noisy_single_runs_do_not_hide_a_step_in_the_nights():
    days = [[[7 * factor], [13 * factor], [7 * factor, 13 * factor] * 6] for factor in [1] * 11 + [1.2] * 3]
    assert overview(builds([build for day in days for build in day])).regressions


def test_the_loss_of_a_recent_improvement_is_a_regression():
    (row,) = overview(builds([USUAL * 3] * 9 + [[5, 5.1, 4.9] * 4] * 2 + [USUAL * 3], [10, 12])).regressions
    assert row.regression.since.number == "12"


def test_the_p95_starts_again_at_a_regression():
    (row,) = overview(builds([USUAL] * 29 + [[60] * 5], [30])).rows
    assert row.cells["p95"] == "60.00 s"


def test_the_change_is_not_measured_against_a_broken_run():
    (row,) = overview([figures(1, 10), figures(2, 90, "BROKEN"), figures(3, 11)]).rows
    assert row.cells["Change"] == "+10 %"


@pytest.mark.parametrize(("origin", "kind"), [("a.feature::test", RunKind.SCENARIO), ("chaos", RunKind.CHAOS)])
def test_a_title_does_not_make_a_scenario_chaos(tmp_path, origin, kind):
    assert make_runs(tmp_path, [4], scenario="chaos: cut", origin=origin)[0].kind is kind


@pytest.mark.parametrize(("slow_runs", "is_flagged"), [(20, True), (8, True), (1, False), (0, False)])
def test_two_sessions_are_enough_to_try_a_change(slow_runs, is_flagged):
    before = [14.5 + number / 100 for number in range(20)]
    assert bool(overview(builds([before, [40] * slow_runs + before[slow_runs:]], [2])).regressions) is is_flagged


def test_one_run_in_twelve_that_doubles_is_a_regression():
    assert overview(builds([[10] * 12] * 14 + [[10] * 11 + [20]] * 10, [15])).regressions


def test_one_earlier_build_is_enough_with_repeats():
    runs = [figures(night, seconds + 4.7 * night, versions={"sbd": night}) for night in (0, 1) for seconds in USUAL]
    (row,) = overview(runs).regressions
    assert row.title == "Power-off (web, longest of 5 runs)" and row.cells["Downtime"] == "19.60 s"


def test_repeats_in_one_quiet_first_night_prove_nothing():
    levels = (9.0, 10.4, 9.9, 10.8)
    runs = [figures(night, level + repeat / 100) for night, level in enumerate(levels) for repeat in range(5)]
    assert not overview(runs).regressions


def test_a_regression_names_its_phase_and_a_change_from_a_build_that_measured_nothing():
    runs = nightly([*USUAL, None, 19.4], [6])
    assert str(overview(runs).rows[0].regression) == (
        'Slower since build 7: 14.70 -> 19.40 s (+32 %). The phase "fence" grew from 13.23 to 17.46 s. '
        "Changed: sbd 0 -> 1."
    )
    assert "No change of a package" in overview(nightly(USUAL + [19.4] * 3, [3])).text()


@pytest.mark.parametrize(
    "last",
    [
        figures(7, 2.0, "FAIL"),
        figures(7, 2.0, is_over=False),
        figures(7, None, "BROKEN", series=replace(SERIES, driver="auto")),
    ],
)
def test_an_incomplete_run_is_no_improvement(last, tmp_path):
    runs = [*nightly([*USUAL, 19.4], [6]), last]
    (row,) = overview(runs).rows
    assert row.regression and row.cells["Change"] == "-" and row.verdict == last.verdict
    assert "Slower since build 6" in history_page(runs, tmp_path)


def test_a_lower_bound_is_shown_as_one():
    table = overview([*nightly(USUAL), figures(6, 60.0, "FAIL", is_over=False, versions={"sbd": 1})])
    assert all(table.rows[0].cells[name].startswith("≥") for name in ("Downtime", "Used", "Change", "p95"))
    assert "still down" in table.sentence and "-> ≥ 60.00 s (≥ +308 %)" in table.text()


def test_each_service_has_its_own_budget_and_regression():
    def row(mail_s):
        runs = nightly([14.7] * 4, [4], settings={"services.mail.failover_budget": "5s"})
        web = IncidentFigures("web", Duration(14.7), 0.02, ())
        mails = (web._replace(service="mail", time=Duration(seconds)) for seconds in mail_s)
        (row,) = overview([replace(run, incidents=(mail, web)) for run, mail in zip(runs, mails, strict=True)]).rows
        return row.service, row.cells["Used"], bool(row.regression)

    assert row([1] * 4) == ("web", "49 %", False)
    assert row([4] * 4) == ("mail", "80 %", False)
    assert row([1, 1, 1, 2]) == ("mail", "40 %", True)


@pytest.mark.parametrize("kind", [RunKind.CHAOS, RunKind.SEEDED_DEFECT])
def test_chaos_and_seeded_defects_come_last_and_are_not_flagged(kind):
    table = overview([*nightly([*USUAL, 99], [6], kind=kind), figures(6, 3, series=replace(SERIES, scenario="Other"))])
    assert (
        not table.regressions and table.rows[1].kind is kind and "10 % (3.00 s of 30 s), not counting" in table.sentence
    )


def test_a_scenario_that_stopped_running_is_named_and_fails_no_build():
    table = overview([*nightly([*USUAL, 19.4], [6]), figures(7, 3, series=replace(SERIES, scenario="Other"))])
    assert "1 more did not run" in table.sentence and "last ran" in table.rows[1].title
    assert table.rows[1].regression and not table.regressions
    assert "of which 1 had not passed or had become slower" in table.sentence


def test_the_sentence_names_the_rows_that_its_figures_leave_out():
    def chaos(seconds, verdict):
        return figures(2, seconds, verdict, kind=RunKind.CHAOS, series=replace(SERIES, scenario="chaos: basic"))

    runs = [figures(1, 15), figures(2, 3, series=replace(SERIES, scenario="Other"))]
    assert overview(runs).sentence.endswith("10 % (3.00 s of 30 s), not counting earlier builds.")
    sentence = overview([*runs, chaos(20, "PASS"), chaos(40, "FAIL")]).sentence
    assert sentence.startswith("1 scenario passed; 1 of 2 chaos runs did not pass; 1 more did not run")
    assert sentence.endswith("not counting chaos or earlier builds.")


def test_chosen_runs_are_compared_with_those_before_them():
    runs = nightly([10, 12, 30])
    assert overview(runs, [runs[1].folder]).row_of(runs[1].folder).cells["Change"] == "+20 %"
    assert overview(runs, []).rows == ()


def test_runs_without_a_build_are_divided_at_pauses():
    times = ("01T23:50", "02T00:10", "02T00:30", "02T23:50")
    runs = [figures(number, 4, build="", begun=f"2026-01-{time}") for number, time in enumerate(times)]
    assert [len(point.runs) for point in overview(runs).rows[0].points] == [3, 1]


def test_sessions_share_a_build_only_in_ci(monkeypatch):
    def new_build():
        begin_session()
        return build_facts()

    assert new_build() != new_build()
    monkeypatch.setenv("CI_PIPELINE_ID", "9007")
    monkeypatch.setenv("CI_PIPELINE_IID", "7")
    assert new_build() == new_build() == {"build": "9007", "build_number": "7"}


def test_a_changed_file_shows_its_timeout_but_no_secret():
    old, new = (
        dict(flat_settings({"conf": f"token: {n}000\nauth_pass 777{n}", "url": f"x://u:777{n}@h", "passwd": 7770 + n}))
        for n in (1, 3)
    )
    changes = topology_changes(old, new)
    assert len(changes) == 3 and changes[0].new.startswith("token: 3000; (text") and "777" not in json.dumps(new)


def test_names_are_escaped(tmp_path):
    name = "<img>|[a](b)\n\x1b"
    runs = nightly(USUAL, series=replace(SERIES, scenario=name), build_number=name, phases=((name, 1),))
    runs.append(replace(runs[-1], begun="9", folder="/9", build="9", versions={"sbd": name}))
    assert "<img" not in history_page(runs, tmp_path) and "\x1b" not in overview(runs).text()
    assert r"| \<img>\|\[a\](b) " in overview(runs).markdown()


def test_the_command_fails_until_the_regressions_are_accepted(tmp_path, capsys, monkeypatch):
    make_runs(tmp_path / "runs", USUAL + [19.4] * 4 + [25.0] * 4)
    command = ["runs", "trend", "--runs-dir", str(tmp_path / "runs")]
    assert main([*command, "--markdown"]) == 0 and "| PASS, slower | 25.00 s |" in capsys.readouterr().out
    assert main([*command, "--fail-on-regression"]) == 1
    assert main([*command, "--accept"]) == 0
    moved = shutil.move(tmp_path / "runs", tmp_path / "moved")
    command = ["runs", "trend", "--fail-on-regression", "--runs-dir", str(moved)]
    assert main(command) == 0
    make_run(moved, 20, 31.0, pacemaker="3")
    assert main(command) == 1
    monkeypatch.setenv("BUILD_TAG", "job-7")
    monkeypatch.setenv("BUILD_NUMBER", "7")
    assert main(command) == 2 and "build 7 has no finished runs" in capsys.readouterr().err
    with history.opened(tmp_path / history.NAME) as db:
        db.execute("UPDATE settings SET settings = '[]'")
    assert main(command) == 2 and "not a usable history" in capsys.readouterr().err


def edit(path, **values):
    path.write_text(json.dumps(json.loads(path.read_text()) | values))


@pytest.mark.parametrize(("is_over", "text"), [(True, "is 103 % (31.00 s of 30 s)"), (False, "still down")])
def test_a_regression_does_not_hide_a_service_that_is_worse_off(is_over, text):
    runs = nightly([31] * 4, [4], settings={"services.mail.failover_budget": "10s"})
    web = IncidentFigures("web", Duration(31, is_over), 0.02, ())
    mails = (web._replace(service="mail", time=Duration(seconds)) for seconds in (1, 1, 1, 2))
    table = overview([replace(run, incidents=(mail, web)) for run, mail in zip(runs, mails, strict=True)])
    assert text in table.sentence and "service mail, web was down" in table.regressions[0].title


def test_the_phase_is_named_if_only_some_runs_became_slower():
    runs = [figures(night, seconds) for night in range(9) for seconds in (10, 10, 10 if night < 6 else 40)]
    assert overview(runs).rows[0].regression.phase == ("fence", 9, 18)


@pytest.mark.parametrize(
    ("files", "builds", "places"),
    [("ab", "11", ["a, web", "b, web"]), ("aba", "123", ["a, web", "b, web"]), ("aabb", "1234", ["web"])],
    ids=["same build", "in turns", "moved"],
)
def test_namesakes_are_separate_but_a_moved_scenario_is_not(tmp_path, files, builds, places):
    for number, (file, build) in enumerate(zip(files, builds, strict=True), 1):
        edit(make_run(tmp_path / "new", number, origin=f"{file}::test") / "run.json", build=build)
    runs = history.load(tmp_path / "new")
    assert [row.where for row in overview(runs).rows] == places


def test_a_killed_run_is_broken_but_a_running_one_is_not(tmp_path):
    make_run(tmp_path, 1)
    folder = make_run(tmp_path, 2, origin="x.feature::test")
    (folder / "verdict.json").unlink()
    fd = mark_in_use(folder)
    assert [run.verdict for run in history.load(tmp_path)] == ["PASS"]
    os.close(fd)
    assert overview(history.load(tmp_path)).sentence == "1 of 1 scenario did not pass."


@pytest.mark.parametrize(
    ("verdict", "faults", "owner", "counts"),
    [("BROKEN", [], None, False), ("BROKEN", ["x"], None, True), ("BROKEN", [], "a", True), ("FAIL", [], None, True)],
)
def test_a_cluster_that_never_came_up_has_no_failover_time(tmp_path, verdict, faults, owner, counts):
    path = make_run(tmp_path, 1, 130, verdict, end_ns=None) / "verdict.json"
    edit(path, incidents=[json.loads(path.read_text())["incidents"][0] | {"faults": faults, "owner_before": owner}])
    assert bool(history.load(tmp_path)[0].failover) is counts


def test_a_repeated_ci_job_shows_its_own_build(tmp_path, monkeypatch, capsys):
    for number, (build, verdict) in enumerate([("7", "PASS"), ("8", "PASS"), ("7", "FAIL")], 1):
        edit(make_run(tmp_path / "runs", number, verdict=verdict) / "run.json", build=build)
    monkeypatch.setenv("GITHUB_RUN_ID", "7")
    monkeypatch.setenv("GITHUB_RUN_NUMBER", "7")
    main(["runs", "trend", "--runs-dir", str(tmp_path / "runs")])
    assert "did not pass" in capsys.readouterr().out


def test_the_t_test_gives_the_value_for_students_sleep_data():
    first = [0.7, -1.6, -0.2, -1.2, -0.1, 3.4, 3.7, 0.8, 0.0, 2.0]
    second = [1.9, 0.8, 1.1, 0.1, -0.1, 4.4, 5.5, 1.6, 4.6, 3.4]
    assert t_test(first, second) == pytest.approx(0.07919 / 2, rel=1e-3)
    assert t_test(second, first) == pytest.approx(1 - 0.07919 / 2, rel=1e-3)


def test_the_benchmark_finds_a_step_in_moderate_noise():
    noise = dict(regression_detection.noises())["Synthetic: normal, ± 5 %"]
    assert regression_detection.rates(noise, day=[5], trials=10, seed=1) == [1, 1, 0, 0]


@pytest.mark.parametrize(
    ("seconds", "verdict", "reason", "is_explained"),
    [
        (90, "PASS", "", True),
        (90, "FAIL", "failover budget", False),
        (90, "FAIL", "durability", True),
        (9, "PASS", "", False),
    ],
)
def test_a_pass_above_the_budget_is_explained(seconds, verdict, reason, is_explained):
    assert (
        "that budget does not apply" in overview([figures(1, seconds, verdict, reason=reason)]).sentence
    ) is is_explained


def phased(starts_s, detections_s=(3.1, 6.4, 4.2, 7.0, 3.6, 3.3)):
    """Return one run for each build. The last follows an update, and the detection scatters far more than the start."""
    return [
        figures(night, a + b, phases=(("detect", a), ("start", b)), versions={"app": night == len(starts_s)})
        for night, (a, b) in enumerate(zip(detections_s, starts_s, strict=False), 1)
    ]


def test_a_step_in_one_phase_is_found_in_its_first_build():
    (row,) = overview(phased([0.76, 0.74, 0.77, 0.75, 0.76, 2.78])).regressions
    assert row.regression.since.number == "6" and '"start" grew from 0.76 to 2.78 s' in row.trend_text
    assert not overview(phased([0.76, 0.74, 0.77, 0.75, 0.76, 0.86])).regressions


def test_a_history_that_is_too_short_to_decide_says_so():
    short = overview(phased([0.76, 2.78], [4.0, 4.0]))
    assert not short.regressions and "(1 earlier build) is too short to decide" in short.text()
    assert "too short" not in overview(phased([0.76, 0.77], [4.0, 4.0])).text()
