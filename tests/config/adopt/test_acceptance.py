"""The acceptance report of an adopted cluster, and the commands ``adopt`` and ``acceptance``."""

import json
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.config.adopt import acceptance
from fenceline.core.errors import FencelineError
from fenceline.judge.verdict import judgement_to_json
from fenceline.model.event import Event
from fenceline.model.private_files import private_folder
from fenceline.report.start_problems import start_problems
from fenceline.signoff import suite
from tests.clocks import eventually
from tests.config.adopt.acceptance_helpers import (
    BANNED,
    project,  # noqa: F401  (a fixture)
    run_folder,
)
from tests.config.clusters import CLEAN
from tests.config.source.tools_helpers import TOOLS, in_image
from tests.judge.logs import Log
from tests.report import sample
from tests.signoff.helpers import planned, write_report


def test_report_has_summary_scenarios_and_diagnostics(project):
    base = project / "reports" / "a"
    run_folder(base, "The active node loses power")
    report = write_report(project, base)
    page = report.page.read_text()
    assert "Its configuration has 1 error." in report.first_page and "no objective was stated" in report.first_page
    assert "adopted/cib.xml" in page
    assert "pacemaker" in page and "2.1.5" in page
    assert "crm.txt:19" in page and "cli-ban-g-on-two" in page
    assert "<h3>Kept</h3>" in page and "The active node loses power" in page
    without_known_urls = page.replace("http://www.w3.org", "").replace("statusurl=http://127.0.0.1:80/", "")
    assert "<script" not in page and "http://" not in without_known_urls
    assert not report.accepted  # The configuration has a problem.


def test_expected_outage_is_marked_as_expected(project, monkeypatch):
    base = project / "reports" / "a"
    incident = replace(sample.web_incident(), seconds=80.0, expected_s=62.0)
    judgement = replace(sample.passed(), incidents=(incident,))
    monkeypatch.setattr("fenceline.signoff.evidence.judge", lambda events, _: judgement)
    run_folder(base, "All nodes lose their power")
    report = write_report(project, base, "All nodes lose their power")
    assert re.search(r"80\.00 ± [\d.]+ s, of which 62\.00 s expected", report.text)
    assert re.search(r"18\.00 ± [\d.]+ s, besides 62 s that were expected", report.first_page)


@pytest.mark.integration
def test_killing_accept_stops_the_scenarios(project, tmp_path):
    """The scenarios must not keep running after `fenceline acceptance` is killed."""
    scenarios = tmp_path / "python"
    scenarios.write_text(f"#!/bin/sh\necho $$ >{tmp_path}/new && mv {tmp_path}/new {tmp_path}/pid\nexec sleep 600\n")
    scenarios.chmod(0o755)
    accepting = subprocess.Popen(
        [
            sys.executable,
            "-c",
            (
                "import sys, pathlib; from fenceline.signoff import suite; sys.executable = sys.argv[1]; "
                "suite.run_pytest(pathlib.Path(sys.argv[2]), [], pathlib.Path(sys.argv[2]), [])"
            ),
            scenarios,
            project,
        ]
    )
    eventually((tmp_path / "pid").is_file)
    stat = Path("/proc", (tmp_path / "pid").read_text().strip(), "stat")
    accepting.kill()
    accepting.wait()
    eventually(lambda: not stat.exists() or ") Z " in stat.read_text())


def test_a_project_without_runs_is_not_accepted(project):
    report = write_report(project, project / "reports" / "none")
    assert report.decision.exit_status == 2 and "Its configuration has 1 error." in report.summary


def test_an_edit_of_the_input_files_was_not_tested(project):
    run_folder(project / "reports" / "a", "The active node loses power")
    (project / "config/corosync.conf").write_text("totem {}")
    assert "The edits of config/corosync.conf were not tested" in write_report(project, project / "reports/a").summary


@pytest.fixture
def one_scenario(monkeypatch):
    monkeypatch.setattr(suite, "collect_scenarios", lambda project: [planned("The active node loses power")])


@pytest.fixture
def failed_run(monkeypatch):
    """Return a function like ``run_folder``, whose runs fail. All other runs pass."""
    length = len(sample.heartbeat_cut())
    monkeypatch.setattr(
        "fenceline.signoff.evidence.judge",
        lambda events, _: sample.passed() if len(events) == length else sample.failed(),
    )
    return lambda base, scenario: run_folder(base, scenario, sample.heartbeat_cut()[:-1])


def test_a_failure_has_its_recommended_change_and_the_result_with_it(project, failed_run):
    base = project / "reports" / "a"
    failed_run(base, "The active node loses power")
    run_folder(base / "changed", "The active node loses power")
    page = write_report(project, base).page.read_text()
    assert "pcs constraint remove cli-ban-g-on-two\n# or\ncrm configure delete cli-ban-g-on-two" in page
    assert re.search(r'After this change: <a href="changed/runs/[^"]*">PASS', page)


@pytest.mark.integration
@in_image
def test_only_failed_scenarios_are_repeated_and_only_the_copy_is_changed(project, monkeypatch, failed_run):
    base, calls = project / "reports" / "a", []
    failed = failed_run(base, "The active node loses power")
    origin = "features/acceptance.feature::test_the_active_node_loses_power"
    (failed / "run.json").write_text(json.dumps({"scenario": "The active node loses power", "origin": origin}))
    (failed / "verdict.json").write_text('{"verdict": "FAIL"}')
    run_folder(base, "The active node hangs")
    monkeypatch.setattr(acceptance, "run_pytest", lambda folder, tests, *_: calls.append((folder, tests)))
    acceptance.retry_with_changes(project, acceptance.read_adoption(project), base, [], TOOLS)
    copy = private_folder(base) / "changed"
    assert calls == [(copy, [origin])]
    assert "cli-ban" not in (copy / "adopted/cib.xml").read_text()
    assert not list(base.rglob("cib.xml"))
    assert "cli-ban" in (project / "adopted/cib.xml").read_text()


def test_accept_stops_if_the_cluster_does_not_come_up(project, monkeypatch, capsys, one_scenario):
    def failed_start(_project, tests, runs, _options):
        assert tests == [acceptance.BRING_UP_FEATURE], "no scenario may run"
        resources = [{"name": name, "active": False, "failed": False} for name in ("ip", "web")]
        lines = [("info", "web is configured"), ("error", "web: no such file: /etc/web.conf"), ("error", "other")]
        log = [
            Event(1, "cluster", None, "state", {"resources": resources, "failures": ["web_start_0 on one: error"]}),
            *(Event(2, "apache", "one", "log", {"level": level, "line": line}) for level, line in lines),
            Event(3, "scenario", None, "broken", {"reason": "pair was not healthy"}),
        ]
        run_folder(runs, "start", log).rename(runs / "start")
        return 1

    monkeypatch.chdir(project)
    monkeypatch.setattr(acceptance, "run_pytest", failed_start)
    assert main(["acceptance", "--driver=virtual"]) == 2
    assert "web does not start: one apache: web: no such file: /etc/web.conf" in capsys.readouterr().err


def test_a_damaged_adoption_json_is_refused(tmp_path):
    assert acceptance.read_adoption(tmp_path) is None
    (tmp_path / "adoption.json").write_text("{")
    with pytest.raises(FencelineError, match="adopt the cluster again"):
        acceptance.read_adoption(tmp_path)
    (tmp_path / "adoption.json").write_text("{}")
    with pytest.raises(FencelineError, match="lacks the keys budget"):
        acceptance.read_adoption(tmp_path)


@pytest.mark.parametrize(
    ("arguments", "xdist_options"),
    [
        (["--driver=virtual"], ["-n", "3", "--dist=worksteal"]),
        (["--driver=virtual", "--jobs=1"], []),
        (["--driver=uml"], []),
        (["--driver=uml", "-j2"], ["-n", "2", "--dist=worksteal"]),
    ],
)
def test_simulations_run_in_parallel_one_per_cpu(project, monkeypatch, arguments, xdist_options, one_scenario):
    passed = []
    monkeypatch.chdir(project)
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: {0, 1, 5})
    monkeypatch.setattr(suite, "run_scenarios", lambda project, scenarios, runs, options: passed.extend(options))
    monkeypatch.setattr(acceptance, "bring_up", lambda *_: None)
    assert main(["acceptance", *arguments]) == 2
    assert passed[1:] == xdist_options


@pytest.mark.integration
def test_adopt_prints_diagnostics_and_the_path_of_adoption_md(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name, text in {**CLEAN["pacemaker"], "crm.txt": BANNED}.items():
        (tmp_path / name).write_text(text)
    assert main(["adopt", "crm.txt", "corosync.conf"]) == 0
    out = capsys.readouterr().out
    assert (
        "crm.txt:19: error: cli-ban-g-on-two was left" in out and "1 error," in out and ".fenceline/adoption.md" in out
    )
    assert "failover budget: token 3 s + consensus 3.6 s" in out
    assert main(["adopt", "crm.txt", "corosync.conf"]) == 1
    assert "pair already exists" in capsys.readouterr().err


def test_incomplete_run_is_ignored(project):
    base = project / "reports" / "a"
    (base / "runs" / "half").mkdir(parents=True)
    (base / "runs" / "half" / "events.jsonl").write_text("{")
    assert write_report(project, base).assessment.runs == []


def test_report_shows_the_verdict_of_the_judge(project):
    base = project / "reports" / "a"
    folder = run_folder(base, "The active node hangs")
    from fenceline.judge import judge_folder

    verdict = json.loads(judgement_to_json(judge_folder(folder)))["verdict"]
    assert f"<td>{verdict}</td>" in write_report(project, base, "The active node hangs").page.read_text()


def test_masking_leaves_generated_text_intact(project):
    text = (project / "config/.fenceline/adoption.md").read_text()
    assert "with its login" in text


@pytest.mark.parametrize(
    ("failures", "expected"),
    [
        (["p_db_start_0 on rs-01: error"], "p_db does not start: rs-01 mysql(p_db): no datadir"),
        ([], "from the logs: rs-01 pacemaker-schedulerd: start-up disabled"),
    ],
)
def test_a_failed_bring_up_names_the_resource_and_the_log_line(tmp_path, failures, expected):
    log = Log().baseline().add(9, "stack", None, "state", failures=failures)
    lines = {"pacemaker-schedulerd": "start-up disabled", "mysql(p_db)": "no datadir", "nfsserver(nfs)": "not running"}
    for source, line in lines.items():
        log.add(5, source, "rs-01", "log", level="error", line=line)
    assert start_problems(run_folder(tmp_path, "up", log.events))[1:] == [expected]


def test_a_good_bring_up_has_no_problems(tmp_path):
    assert start_problems(run_folder(tmp_path, "up")) == []
