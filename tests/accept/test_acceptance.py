"""The acceptance report and the commands ``adopt`` and ``accept``."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.config.adopt import acceptance
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError
from fenceline.judge.verdict import judgement_to_json
from fenceline.model.event import Event
from fenceline.model.load import dump_topology
from fenceline.model.verdict import Verdict
from fenceline.report.acceptance import Row, summary_sentence
from tests.accept.clusters import CLEAN
from tests.clocks import eventually
from tests.reports import sample

BANNED = CLEAN["pacemaker"]["crm.txt"].replace("location home g 50: one", "location cli-ban-g-on-two g -inf: two")


@pytest.fixture
def project(tmp_path):
    files = {**CLEAN["pacemaker"], "crm.txt": BANNED}
    make_project(classify_sources([Source(name, text) for name, text in files.items()])).write(tmp_path)
    return tmp_path


def run_folder(base, scenario, events=None):
    """Create a run folder as the pytest plugin leaves it."""
    folder = base / "runs" / re.sub(r"\W+", "-", scenario)
    folder.mkdir(parents=True)
    topology = sample.web_iscsi()
    (folder / "topology.yaml").write_text(dump_topology(topology))
    (folder / "run.json").write_text(json.dumps({"scenario": scenario, "versions": {"pacemaker": "2.1.5"}}))
    log = sample.heartbeat_cut() if events is None else events
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log))
    return folder


def test_report_has_summary_scenarios_and_diagnostics(project):
    base = project / "reports" / "a"
    run_folder(base, "The active node loses power")
    report = acceptance.write_report(project, base, expected=1)
    page = report.page.read_text()
    assert report.summary in page.replace("&#39;", "'")
    assert "pacemaker" in page and "2.1.5" in page
    assert "crm.txt:19" in page and "cli-ban-g-on-two" in page
    assert "Replaced by stubs" in page and "The active node loses power" in page
    assert "<script" not in page and "http://" not in page.replace("http://www.w3.org", "")
    assert not report.accepted  # The configuration has a problem.


def test_expected_outage_is_marked_as_expected(project):
    base = project / "reports" / "a"
    log = sample.heartbeat_cut()
    expect = Event(log[0].t_ns + 1, "scenario", None, "expect", {"outage": "web", "why": "no node has power"})
    run_folder(base, "All nodes lose their power", [log[0], expect, *log[1:]])
    assert ", as expected" in acceptance.write_report(project, base, expected=1).page.read_text()


def test_killing_accept_stops_the_scenarios(project, tmp_path):
    """The scenarios must not keep running after `fenceline accept` is killed."""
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
    assert report.summary == "pair was not tried: no scenario was run; 1 mistake can be seen in its configuration."


def row(verdict, outage=None, name="The node hangs", expected=False):
    return Row(name, verdict, "because", outage, expected=expected)


@pytest.mark.parametrize(
    ("rows", "planned", "problems", "expected"),
    [
        (
            [row(Verdict.PASS, 12.3)],
            1,
            0,
            "pair survives what it must: all 1 scenarios were survived, the longest outage "
            "was 12.3 s of 45 s, and no mistake can be seen in its configuration.",
        ),
        ([row(Verdict.PASS)], 1, 0, "no client saw an outage"),
        (
            [row(Verdict.PASS, 12.3), row(Verdict.PASS, 207.5, expected=True)],
            2,
            0,
            "the longest outage was 12.3 s of 45 s",
        ),
        (
            [row(Verdict.PASS), row(Verdict.FAIL)],
            2,
            1,
            "pair does not survive what it must: 1 of 2 scenarios were not "
            "survived, first of all: the node hangs; 1 mistake can be seen",
        ),
        ([row(Verdict.PASS), row(Verdict.UNKNOWN)], 2, 0, "is not accepted yet: 1 of 2 scenarios were not decided"),
        ([row(Verdict.PASS)], 3, 0, "is not accepted yet: 2 of 3 were not run"),
        ([row(Verdict.PASS)], 1, 2, "survived all 1 scenarios, no client saw an outage; but 2 mistakes"),
    ],
)
def test_the_verdict_is_one_sentence(rows, planned, problems, expected):
    assert expected in summary_sentence("pair", rows, planned, problems, 45.0)


def test_accept_needs_an_adopted_project(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["accept"]) == 2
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
    assert main(["accept", *arguments]) == 2
    assert passed[2:] == xdist_options


def test_adopt_prints_diagnostics_and_the_path_of_adoption_md(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name, text in {**CLEAN["pacemaker"], "crm.txt": BANNED}.items():
        (tmp_path / name).write_text(text)
    assert main(["adopt", "crm.txt", "corosync.conf"]) == 0
    out = capsys.readouterr().out
    assert "crm.txt:19: cli-ban-g-on-two was left" in out and "1 problem;" in out and "pair/adoption.md" in out
    assert "failover budget: token 3 s + consensus 3.6 s" in out
    assert main(["adopt", "crm.txt", "corosync.conf"]) == 1
    assert "pair already exists" in capsys.readouterr().err


def test_incomplete_run_is_ignored(project):
    base = project / "reports" / "a"
    (base / "runs" / "half").mkdir(parents=True)
    (base / "runs" / "half" / "events.jsonl").write_text("{")
    assert acceptance.write_report(project, base).summary.startswith("pair was not tried")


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
    text = (project / "adoption.md").read_text()
    assert "with the test cluster's user and password" in text
