"""The acceptance report and the commands ``adopt`` and ``acceptance``."""

import html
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
from fenceline.model.verdict import Verdict
from fenceline.report.acceptance import Row, summary
from fenceline.report.start_problems import start_problems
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


def test_report_has_summary_scenarios_and_diagnostics(project):
    base = project / "reports" / "a"
    run_folder(base, "The active node loses power")
    report = acceptance.write_report(project, base, expected=1)
    page = report.page.read_text()
    assert report.summary in re.sub("</?b>", "", html.unescape(page))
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
    monkeypatch.setattr("fenceline.report.acceptance.judge", lambda events, _: judgement)
    run_folder(base, "All nodes lose their power")
    report = acceptance.write_report(project, base, expected=1)
    assert re.search(r"80\.00 ± [\d.]+, of which 62\.00 s expected", report.page.read_text())
    assert "was 18.0 s, not counting expected outages." in report.summary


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
                "import sys, pathlib; from fenceline.config.adopt import acceptance; sys.executable = sys.argv[1]; "
                "acceptance.run_scenarios(pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[2]), [])"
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
    report = acceptance.write_report(project, project / "reports" / "none")
    assert not report.accepted and not report.is_decided
    assert report.summary == "No scenario was run on the cluster pair. Its configuration has 1 error."


def row(verdict, outage=None, name="The node hangs", expected_s=0.0):
    return Row(name, verdict, "because", outage, expected_s=expected_s, counted_s=(outage or 0.0) - expected_s)


def adoption(errors=0, **changes):
    diagnostics = [[{"severity": "error"}] * errors, [{"severity": "warning"}]]
    defaults = {"topology": "pair", "budget": 45.0, "is_budget_explicit": False, "diagnostics": diagnostics}
    return defaults | {"not_tested": []} | changes


@pytest.mark.parametrize(
    ("rows", "planned", "facts", "expected"),
    [
        (
            [row(Verdict.PASS, 12.3)],
            1,
            adoption(),
            "The longest downtime of the cluster pair was 12.3 s. It passed all 1 scenarios, which shows only that it "
            "works as configured: the limit of 45 s comes from its own timeouts",
        ),
        ([row(Verdict.PASS, 12.3)], 1, adoption(is_budget_explicit=True), "scenarios within the required 45 s."),
        ([row(Verdict.PASS)], 1, adoption(), "No client of the cluster pair saw an outage."),
        ([row(Verdict.INVALID)], 1, adoption(), "a scenario that ended early may have caused one."),
        (
            [row(Verdict.PASS, 12.3), row(Verdict.PASS, 207.5, expected_s=200)],
            2,
            adoption(),
            "was 12.3 s, not counting",
        ),
        (
            [row(Verdict.PASS), row(Verdict.FAIL)],
            2,
            adoption(1),
            'It failed 1 of 2 scenarios, first "The node hangs". Its configuration has 1 error.',
        ),
        ([row(Verdict.PASS, 50), replace(row(Verdict.FAIL, 9), is_over=False)], 2, adoption(), "at least 9.0 s"),
        ([row(Verdict.PASS), row(Verdict.INVALID)], 2, adoption(), "1 of 2 scenarios passed, and 1 were not decided"),
        ([row(Verdict.PASS)], 3, adoption(), "not accepted yet: 1 of 3 scenarios passed, and 2 were not run"),
        ([row(Verdict.PASS)], 1, adoption(not_tested=["a", "b"]), "Not tested: a; b."),
    ],
)
def test_the_summary_has_the_downtime_the_verdict_and_what_was_not_tested(rows, planned, facts, expected):
    assert expected in " ".join(summary(facts, rows, planned))


@pytest.fixture
def failed_run(monkeypatch):
    """Return a function like ``run_folder``, whose runs fail. All other runs pass."""
    length = len(sample.heartbeat_cut())
    monkeypatch.setattr(
        "fenceline.report.acceptance.judge",
        lambda events, _: sample.passed() if len(events) == length else sample.failed(),
    )
    return lambda base, scenario: run_folder(base, scenario, sample.heartbeat_cut()[:-1])


def test_a_failure_has_its_recommended_change_and_the_result_with_it(project, failed_run):
    base = project / "reports" / "a"
    failed_run(base, "The active node loses power")
    run_folder(base / "changed", "The active node loses power")
    page = acceptance.write_report(project, base, expected=1).page.read_text()
    assert "pcs constraint remove cli-ban-g-on-two\n# or\ncrm configure delete cli-ban-g-on-two" in page
    assert re.search(r"before the change</a></td><td>not survived.*\n.*after the change</a></td><td>survived", page)


@pytest.mark.integration
@in_image
def test_only_failed_scenarios_are_repeated_and_only_the_copy_is_changed(project, monkeypatch, failed_run):
    base, calls = project / "reports" / "a", []
    failed_run(base, "The active node loses power")
    run_folder(base, "The active node hangs")
    monkeypatch.setattr(acceptance, "run_pytest", lambda folder, tests, *_: calls.append((folder, tests)))
    acceptance.retry_with_changes(project, base, [], TOOLS)
    copy = private_folder(base) / "changed"
    assert calls == [(copy, ["features/acceptance.feature::test_the_active_node_loses_power"])]
    assert "cli-ban" not in (copy / "adopted/cib.xml").read_text()
    assert not list(base.rglob("cib.xml"))
    assert "cli-ban" in (project / "adopted/cib.xml").read_text()


def test_accept_stops_if_the_cluster_does_not_come_up(project, monkeypatch, capsys):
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


def test_accept_needs_an_adopted_project(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["acceptance"]) == 2
    assert "there is no adoption.json" in capsys.readouterr().err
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
def test_simulations_run_in_parallel_one_per_cpu(project, monkeypatch, arguments, xdist_options):
    passed = []
    monkeypatch.chdir(project)
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: {0, 1, 5})
    monkeypatch.setattr(acceptance, "run_scenarios", lambda project, folder, options: passed.extend(options))
    monkeypatch.setattr(acceptance, "bring_up", lambda project, folder, options: None)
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
    assert acceptance.write_report(project, base).summary.startswith("No scenario was run")


def test_report_shows_the_verdict_of_the_judge(project):
    base = project / "reports" / "a"
    folder = run_folder(base, "The active node hangs")
    from fenceline.judge import judge_folder

    verdict = json.loads(judgement_to_json(judge_folder(folder)))["verdict"]
    page = acceptance.write_report(project, base, expected=1).page.read_text()
    assert f"<td>{verdict}</td>" in page


def test_a_pdf_needs_a_browser_that_prints(project, monkeypatch, tmp_path):
    page = acceptance.write_report(project, project / "reports" / "a").page
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    with pytest.raises(FencelineError, match="no Chromium"):
        acceptance.write_pdf(page)
    browser = tmp_path / "bin" / "chromium"
    browser.parent.mkdir()
    browser.write_text("#!/bin/sh\nexit 1\n")
    browser.chmod(0o755)
    with pytest.raises(FencelineError, match="did not print"):
        acceptance.write_pdf(page)
    browser.write_text('#!/bin/sh\nfor a; do case $a in --print-to-pdf=*) : > "${a#*=}";; esac; done\n')
    assert acceptance.write_pdf(page) == page.with_suffix(".pdf")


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
