"""The baseline file, ``fenceline chaos accept``, and the exit status and reports of a campaign that has a baseline."""

from __future__ import annotations

import json
import re
import shlex
import sys
import xml.etree.ElementTree as ET
from dataclasses import replace
from datetime import date
from pathlib import Path

import pytest
import yaml

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.findings.baseline import BaselineError, load_baseline
from fenceline.chaos.findings.finding import Finding, Violation, save_findings
from fenceline.chaos.findings.incidents import findings_of
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import load_plan
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.cli import main
from fenceline.cli.commands.nightly import write_reports
from fenceline.model.verdict import Verdict
from tests.corpus import ROOT, causes

TODAY = date(2030, 6, 15)
TWICE, DOWN = Violation("single mount", "twice", 4.0), Violation("failover budget", "over-budget", 40.0)
MOUNT = Finding((TWICE,), "fence-race", faults=("hang node=active",), topology="web-iscsi")
OUTAGE = Finding((DOWN,), "no-quorum", True, ("hang node=active", "stun node=standby"), topology="web-iscsi")
ENTRY = """\
- reason: ticket 7
  topologies: [web-iscsi]
  cause: fence-race
  harm: {single mount: {twice: 10s}}
"""
PASSED = Outcome(Verdict.PASS, "all invariants hold")


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch):
    (tmp_path / "features").mkdir()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT / 'harness'}:{ROOT}")  # for the fake workers
    monkeypatch.setattr("fenceline.cli.commands.baseline.today", lambda: TODAY)


def baseline_of(text: str):
    Path("baseline.yaml").write_text(text)
    return load_baseline(Path("baseline.yaml"), TODAY)


def failed(*findings: Finding, **changes) -> Outcome:
    broken = tuple(violation.invariant for finding in findings for violation in finding.violations)
    return replace(Outcome(Verdict.FAIL, "it failed", broken, findings=findings), **changes)


def summary_of(text: str, *outcomes: Outcome | None, topology: str = "web-iscsi", **options) -> CampaignSummary:
    episodes = [
        Episode(number, f"topology: {topology}", "2030-06-15T01:00:00", outcome, 1.0)
        for number, outcome in enumerate(outcomes)
    ]
    return CampaignSummary("night", episodes, baseline_of(text), **options)


# --- the file ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("- reason: ticket 7\n ", "-", "baseline.yaml:6: .*\n  reason: is missing"),
        ("ticket 7", "' '", "baseline.yaml:6: .*\n  reason: say in words"),
        ("ticket 7", '"a\\e[2J"', "reason: .*control character"),
        ("ticket 7", "x\n  until: soon", "until: "),
        ("ticket 7", "x\n  until: 1893456000", "until: "),
        ("ticket 7", "x\n  untill: 2020-01-01", "untill: "),
        (
            "ticket 7",
            "x\n  until: 2020-01-01\n  until: 2040-01-01",
            "baseline.yaml:8: not YAML: the key 'until' is in line 7 too",
        ),
        ("- reason", "  reason", "baseline.yaml:6: not YAML: the key 'reason' is in line"),
        ("[web-iscsi]", "web-iscsi-3", "topologies: "),
        ("fence-race", "''", "cause: "),
        ("cause: fence-race", "causes: [hang node=active]", "causes: there is no such field"),
        ("10s", "long", "harm.single mount.twice: "),
        ("{twice: 10s}", "[any]", "harm.single mount: "),
        ("single mount", "one mount", "no invariant 'one mount'"),
        ("[web-iscsi]", "[web-iscsi", r"baseline.yaml:\d+: not YAML"),
        (ENTRY, "- text", "baseline.yaml:6: "),
    ],
)
def test_a_bad_entry_is_refused_with_its_line(old, new, message):
    with pytest.raises(BaselineError, match=message):
        baseline_of(f"# comment\n{ENTRY}{ENTRY.replace(old, new)}")


def test_a_file_that_is_no_list_is_refused():
    with pytest.raises(BaselineError, match=r"baseline\.yaml:2: expected a list"):
        baseline_of("\naccepted: all\n")


@pytest.mark.parametrize(
    ("changes", "is_accepted"),
    [
        ({"faults": ("stun node=standby",)}, True),
        ({"violations": (replace(TWICE, seconds=10.0),)}, True),
        ({"violations": (replace(TWICE, seconds=10.1),)}, False),
        ({"violations": (replace(TWICE, kind="three times"),)}, False),
        ({"violations": (TWICE, Violation("durability", "twice"))}, False),
        ({"cause": "no-fencing"}, False),
        ({"cause": "fence-race+no-fencing"}, False),
        ({"is_symptom": True}, False),
        ({"topology": "web-bond"}, False),
    ],
)
def test_an_entry_accepts_only_its_cause_and_no_greater_harm(changes, is_accepted):
    assert baseline_of(ENTRY).accepts(replace(MOUNT, **changes)) is is_accepted


# --- the exit status and the reports ----------------------------------------------------------------------------------

EXPIRED = f"{ENTRY}  until: 2030-06-14\n"
#: name: (baseline, outcomes, options, exit status, a text that the terminal and the page must show)
CAMPAIGNS = {
    "nothing": ("", [PASSED], {}, 0, "causes: 0 failed, 0 open, 0 accepted"),
    "new": ("", [failed(MOUNT)], {}, 1, f"fenceline chaos accept {MOUNT.id} --reason=..."),
    "no triage": ("", [failed(OUTAGE)], {}, 1, "triage had no time for it"),
    "accepted": (ENTRY, [failed(MOUNT)], {}, 0, "baseline.yaml:1: ticket 7"),
    "last day": (f"{ENTRY}  until: '2030-06-15'\n", [failed(MOUNT)], {}, 0, "(until 2030-06-15)"),
    "expired": (EXPIRED, [failed(MOUNT)], {}, 1, "baseline.yaml:1 (expired after 2030-06-14)"),
    "renewed": (EXPIRED + ENTRY, [failed(MOUNT)], {}, 0, "baseline.yaml:6: ticket 7"),
    "unused": (ENTRY, [PASSED], {}, 0, "matched nothing: baseline.yaml:1: ticket 7"),
    "unused and expired": (EXPIRED, [PASSED], {}, 0, "matched nothing: baseline.yaml:1 (expired after"),
    "another topology": (ENTRY, [failed(MOUNT)], {"topology": "web-iscsi-3"}, 1, "1 failed"),
    "new consequence": (ENTRY, [failed(replace(MOUNT, violations=(TWICE, DOWN)))], {}, 1, "twice, 4.0 s (accepted)"),
    "second incident": (ENTRY, [failed(MOUNT, OUTAGE)], {}, 1, "1 failed, 0 open, 1 accepted"),
    "undescribed violation": (ENTRY, [failed(MOUNT, violated=("single mount", "durability"))], {}, 1, "not recorded"),
    "no invariant": (ENTRY, [failed()], {}, 1, "not recorded"),
    "limit": (
        "",
        [PASSED],
        {"limits": {"split. No fencing.": ["a", "b"]}},
        0,
        "not tested on a, b: split. No fencing.",
    ),
    "undecided": ("", [PASSED, Outcome(Verdict.INVALID, ""), Outcome(Verdict.UNKNOWN, "")], {}, 0, "1 UNKNOWN"),
    "too few": ("", [PASSED, Outcome(Verdict.INVALID, "")], {"required_episodes": 2}, 3, "`min_decided` is 2"),
    "broken": (ENTRY, [PASSED, failed(MOUNT), Outcome(Verdict.BROKEN, "x")], {}, 3, "(BROKEN) in these episodes: 2"),
    "accepted but broken": (ENTRY, [failed(MOUNT, harness_error="x")], {}, 3, "(BROKEN) in these episodes: 0"),
    "new and broken": ("", [failed(MOUNT), Outcome(Verdict.BROKEN, "x")], {}, 1, "(BROKEN) in these episodes: 1"),
    "stopped": ("", [PASSED, None], {"was_stopped": True}, 3, "stopped before its end"),
}


@pytest.mark.parametrize("name", CAMPAIGNS)
def test_all_reports_agree_with_the_exit_status(name, tmp_path, capsys):
    text, outcomes, options, status, shown = CAMPAIGNS[name]
    summary = summary_of(text, *outcomes, **options)
    write_reports(tmp_path, summary, tmp_path / "history.sqlite")
    page, suite = Path("report.html").read_text(), ET.parse("junit.xml").getroot()
    allure = {json.loads(path.read_text())["status"] for path in tmp_path.glob("allure-results/*-result.json")}
    assert summary.status == status
    assert (1 if int(suite.get("failures")) else 3 if int(suite.get("errors")) else 0) == status
    assert (1 if "failed" in allure else 3 if "broken" in allure else 0) == status
    assert (1 if '<summary class="bad">' in page else 3 if "inconclusive: " in page else 0) == status
    assert shown in page and shown in capsys.readouterr().out


def test_a_workers_text_is_escaped_on_the_page(tmp_path):
    summary = summary_of("", failed(Finding((Violation("<i>", "<i>"),), "<i>", True, ("<i>",), ("<i>",))))
    write_reports(tmp_path, summary, tmp_path / "history.sqlite")
    assert "<i>" not in Path("report.html").read_text()


@pytest.mark.integration
@pytest.mark.parametrize(
    "options", [[], ["--baseline", "my file.yaml", "-o", "elsewhere"]], ids=["defaults", "options"]
)
def test_a_finding_fails_every_night_until_the_printed_command_accepts_it(options, monkeypatch, capsys):
    Path("script.json").write_text('{"1": "fail", "experiments": "fail"}')
    Path("plan.yaml").write_text(
        "{topologies: [web-iscsi], profiles: {power: 1}, episodes: 2, driver: virtual, confirm: {uml: 2}}"
    )
    Path("my file.yaml").touch()
    worker = sys.executable, "-m", "tests.chaos.fakeworker", "script.json"
    monkeypatch.setattr("fenceline.chaos.workers.process.worker_command", lambda *_: worker)

    def nightly(name: str) -> int:
        return main(["chaos", "nightly", "plan.yaml", "-o", f"reports/chaos/{name}", *options])

    assert nightly("1") == nightly("2") == 1
    report = capsys.readouterr().out
    assert "rate: 3 of 3" in report and "on uml it recurs in 2 of 2 runs" in report and "Scenario: " in report
    (command,) = set(re.findall("to accept: fenceline (.*)", report))
    assert main(shlex.split(command)) == 2, "the placeholder is no reason"
    assert main([*shlex.split(command), "--reason=ticket 7", "--until=2030-06-15"]) == 0
    assert nightly("2") == 0
    monkeypatch.setattr("fenceline.cli.commands.baseline.today", lambda: date(2030, 6, 16))
    assert nightly("2") == 1 and "(expired after 2030-06-15)" in capsys.readouterr().out
    monkeypatch.setattr("fenceline.cli.commands.nightly.topology_key", lambda _: "edited")
    assert nightly("2") == 2 and "web-iscsi has changed since the campaign" in capsys.readouterr().err


def test_a_missing_baseline_is_reported_before_the_campaign_starts(capsys):
    Path("plan.yaml").write_text("topologies: [web-iscsi]")
    assert main(["chaos", "nightly", "plan.yaml", "--baseline", "typo.yaml"]) == 2
    assert "typo.yaml: No such file" in capsys.readouterr().err and not Path("reports").exists()


# --- chaos accept -----------------------------------------------------------------------------------------------------


def accept(findings: list[Finding], *options: str) -> int:
    folder = Path("reports/chaos/night")
    folder.mkdir(parents=True, exist_ok=True)
    save_findings(folder, findings)
    return main(["chaos", "accept", *(finding.id for finding in findings), "--reason", "because: #1", *options])


@pytest.mark.parametrize(
    "before", ["", "# only a comment", f"# top\n{ENTRY}# end\n", ENTRY.rstrip() + "  # é", ENTRY.replace("\n", "\r\n")]
)
def test_accept_keeps_the_text_of_the_file(before):
    Path("baseline.yaml").write_bytes(before.encode())
    assert accept([OUTAGE]) == 0
    assert Path("baseline.yaml").read_bytes().startswith(before.encode())
    baseline = load_baseline(Path("baseline.yaml"), TODAY)
    assert baseline.accepts(OUTAGE) and baseline.entries[-1][1].reason == "because: #1"
    assert not baseline.accepts(replace(OUTAGE, faults=OUTAGE.faults[:1]))
    assert not baseline.accepts(replace(OUTAGE, violations=(replace(DOWN, seconds=61),)))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_accept_keeps_the_name_the_encoding_and_the_line_ends(encoding):
    before = f"# café\n{ENTRY}".replace("\n", "\r\n").encode(encoding)
    Path("baseline.yml").write_bytes(before)
    assert accept([OUTAGE]) == 0 and not Path("baseline.yaml").exists()
    after, baseline = Path("baseline.yml").read_bytes(), load_baseline(Path("baseline.yml"), TODAY)
    assert after.startswith(before) and "\n" not in after.decode(encoding).replace("\r\n", "")
    assert baseline.accepts(OUTAGE) and [line for line, _ in baseline.entries] == [2, 7]


def test_a_reason_may_have_an_emoji():
    assert baseline_of(ENTRY.replace("ticket 7", "ask \U0001f468\u200d\U0001f3a8")).accepts(MOUNT)


def test_two_baselines_are_refused(capsys):
    for name in ("baseline.yaml", "baseline.yml"):
        Path(name).write_text(ENTRY)
    assert accept([OUTAGE]) == 2 and "are both a baseline" in capsys.readouterr().err


def test_accept_adds_only_the_new_harm_of_a_finding(capsys):
    Path("baseline.yaml").write_text(ENTRY)
    assert accept([MOUNT]) == accept([replace(MOUNT, violations=(TWICE, DOWN))]) == 0
    assert yaml.safe_load(Path("baseline.yaml").read_text())[1]["harm"] == {"failover budget": {"over-budget": "60s"}}
    assert "already accepted by baseline.yaml:1" in capsys.readouterr().out


def test_a_cause_cannot_add_yaml_to_the_file():
    cause = 'x\'], durability: ["y"] # &a *b !!python/name:os.system'
    assert accept([replace(MOUNT, cause=cause)]) == 0
    assert yaml.safe_load(Path("baseline.yaml").read_text())[0]["cause"] == cause


@pytest.mark.parametrize(
    ("before", "finding", "options", "message"),
    [
        ("", MOUNT, ["0123456789"], "no finding '0123456789'"),
        ("", MOUNT, ["--campaign=nowhere"], "nowhere/findings.json: No such file"),
        ("", MOUNT, ["--until=2030-06-14"], "is in the past"),
        ("", MOUNT, ["--reason="], "say in words"),
        ("", replace(MOUNT, cause=""), [], "was not recorded"),
        ("", replace(MOUNT, cause="a\nb"), [], "not a list of findings"),
        ("[]\n", MOUNT, [], "cannot be appended"),
        ("- reason: x\n", MOUNT, [], "baseline.yaml:1: "),
    ],
)
def test_accept_refuses_and_changes_nothing(before, finding, options, message, capsys):
    Path("baseline.yaml").write_text(before)
    assert accept([finding], *options) == 2
    assert message in capsys.readouterr().err and Path("baseline.yaml").read_text() == before


def test_an_id_that_two_findings_share_is_refused(monkeypatch, capsys):
    monkeypatch.setattr(Finding, "id", "same")
    assert accept([MOUNT, OUTAGE]) == 2 and "different findings" in capsys.readouterr().err


# --- script/nightly ---------------------------------------------------------------------------------------------------


def test_the_shipped_plan_has_all_topologies_but_the_largest():
    topologies = set(load_plan(ROOT / "nightly" / "plan.yaml").topologies)
    shipped = {path.stem for path in (ROOT / "topologies").glob("*.yaml")}
    assert topologies == shipped - {"web-16", "web-remote-30"}
    entries = load_baseline(ROOT / "nightly" / "baseline.yaml", TODAY).entries
    assert all(set(entry.topologies) <= topologies for _, entry in entries)


def findings_in(name: str, folder: Path) -> list[Finding]:
    run = causes.load(name, folder)
    return [replace(finding, topology=run.history.topology.name) for finding in findings_of(run)]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "is_accepted"),
    [
        ("hung-nginx", True),
        ("paused-watchdog", True),
        ("remote-exits", True),
        ("takeover-while-joining", True),
        ("sbd-misses-quorum-loss", True),
        ("partial-partition", True),
        ("resumed-node", True),
        ("silent-nfs-server", True),
        ("hung-nginx-unnoticed", False),
        ("strobing-clock", True),  # a second fault took the quorum, which excuses the longer outage
    ],
)
def test_the_shipped_baseline_accepts_only_its_own_causes(tmp_path, name, is_accepted):
    (finding,) = findings_in(name, tmp_path)
    assert load_baseline(ROOT / "nightly" / "baseline.yaml", TODAY).accepts(finding) is is_accepted


@pytest.mark.integration
def test_one_defect_of_a_remote_node_is_not_accepted_as_another(tmp_path):
    """The entry is for a handshake that fails while a member is paused. In this run, the remote node was stopped."""
    (finding,) = findings_in("remote-exits", tmp_path)
    text = ENTRY.replace("fence-race", "fencing-decided after stun node=standby").replace("web-iscsi", "web-remote")
    assert not baseline_of(text.replace("single mount: {twice", "fenced only for cause: {fenced")).accepts(finding)
