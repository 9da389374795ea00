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
from fenceline.chaos.outcome import Outcome, outcome_from_json
from fenceline.chaos.plan import load_plan
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.cli import main
from fenceline.cli.commands.nightly import write_reports
from fenceline.model.verdict import Verdict
from tests.corpus import ROOT, findings, recording, runs

TODAY = date(2030, 6, 15)
MOUNT = Violation("single mount", "twice", ("hang node=active",))
OUTAGE = Violation("failover budget", "down", ("hang node=active", "later stun node=standby"))
ENTRY = """\
- reason: ticket 7
  topologies: [web-iscsi]
  causes: [hang node=active]
  violations: {single mount: [twice]}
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


def failed(*violations: Violation, **changes) -> Outcome:
    broken = tuple(violation.invariant for violation in violations)
    return replace(Outcome(Verdict.FAIL, "it failed", broken, violations=violations), **changes)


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
        ("ticket 7", "x\n  until: 2020-01-01\n  until: 2040-01-01", "baseline.yaml:8: the key 'until' is repeated"),
        ("- reason", "  reason", "baseline.yaml:6: the key 'reason' is repeated"),
        ("[web-iscsi]", "web-iscsi-3", "topologies: "),
        ("[hang node=active]", "[]", "causes: "),
        ("hang node=active", "''", "causes.0: '' is not a fault"),
        ("hang node=active", "hang on the active node", "causes.0: .*write it like"),
        ("hang node=active", "hnag", "no fault 'hnag'"),
        ("[twice]", "['']", "violations.single mount.0.kind: "),
        ("[twice]", "twice or more", "violations.single mount: "),
        ("single mount", "one mount", "no invariant 'one mount'"),
        ("[web-iscsi]", "[web-iscsi", r"baseline.yaml:\d+: not YAML"),
        ("[twice]", "[{kind: twice, node: active}]", "violations.single mount.0.node: "),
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
    ("cause", "is_accepted"),
    [
        ("hang node=active", True),
        ("later stun node=standby + hang node=active", True),
        ("later stun node=standby", False),
        ("hang node=active + stun node=standby", False),
        ("hang node=active + dns-gone node=active", False),
        ("hang", False),
        ("hang node=*", False),
        ("hang node=any", True),
        ("hang node=any + later stun node=any", True),
        ("later stun node=any", False),
        ("stun node=any", False),
        ("hang other=any", False),
        ("hang node=any networks=any", False),
        ("no fault", False),
    ],
)
def test_a_cause_must_be_among_the_suspects(cause, is_accepted):
    entry = ENTRY.replace("hang node=active", cause).replace("single mount: [twice]", "failover budget: [down]")
    assert baseline_of(entry).accepts(Finding("web-iscsi", (OUTAGE,))) is is_accepted


@pytest.mark.parametrize(
    ("violation", "is_accepted"),
    [
        (replace(MOUNT, kind="three times"), True),
        (replace(MOUNT, kind=""), False),
        (replace(MOUNT, invariant="durability"), False),
        (replace(MOUNT, suspects=("stun node=active",)), False),
    ],
)
def test_any_kind_is_accepted_only_for_its_invariant_and_cause(violation, is_accepted):
    assert baseline_of(ENTRY.replace("twice", "any")).accepts(Finding("web-iscsi", (violation,))) is is_accepted


def test_an_id_is_stable_and_depends_on_every_field():
    assert Finding("web-iscsi", (MOUNT,)).id == "60a4dd5e08"
    others = [replace(MOUNT, invariant="x"), replace(MOUNT, kind="x"), replace(MOUNT, suspects=())]
    assert len({Finding("x", (MOUNT,)).id, *(Finding("web-iscsi", (item,)).id for item in (MOUNT, *others))}) == 5


# --- the exit status and the reports ----------------------------------------------------------------------------------

EXPIRED = f"{ENTRY}  until: 2030-06-14\n"
OLD_FORMAT = '{"verdict": "FAIL", "reason": "", "broken": ["single mount"], "state": "steady", "faults": ["hang"]}'
#: name: (baseline, outcomes, options, exit status, a text that the terminal and the page must show)
CAMPAIGNS = {
    "nothing": ("", [PASSED], {}, 0, "0 outside the baseline"),
    "new": ("", [failed(MOUNT)], {}, 1, f"fenceline chaos accept {Finding('web-iscsi', (MOUNT,)).id} --reason=..."),
    "accepted": (ENTRY, [failed(MOUNT)], {}, 0, "baseline.yaml:1: ticket 7"),
    "last day": (f"{ENTRY}  until: '2030-06-15'\n", [failed(MOUNT)], {}, 0, "(until 2030-06-15)"),
    "expired": (EXPIRED, [failed(MOUNT)], {}, 1, "baseline.yaml:1 (expired after 2030-06-14)"),
    "renewed": (EXPIRED + ENTRY, [failed(MOUNT)], {}, 0, "baseline.yaml:6: ticket 7"),
    "unused": (ENTRY, [PASSED], {}, 0, "matched nothing: baseline.yaml:1: ticket 7"),
    "unused and expired": (EXPIRED, [PASSED], {}, 0, "matched nothing: baseline.yaml:1 (expired after"),
    "another topology": (ENTRY, [failed(MOUNT)], {"topology": "web-iscsi-3"}, 1, "matched nothing"),
    "new consequence": (ENTRY, [failed(MOUNT, OUTAGE)], {}, 1, "single mount: twice (accepted)"),
    "second incident": (
        ENTRY,
        [failed(MOUNT, replace(OUTAGE, incident=1))],
        {},
        1,
        "1 outside the baseline, 1 accepted",
    ),
    "undescribed violation": (ENTRY, [failed(MOUNT, violated=("single mount", "durability"))], {}, 1, "not recorded"),
    "no invariant": (ENTRY, [failed()], {}, 1, "not recorded"),
    "earlier version": (ENTRY, [outcome_from_json(OLD_FORMAT)], {}, 1, "not recorded"),
    "undecided": ("", [PASSED, Outcome(Verdict.INVALID, ""), Outcome(Verdict.UNKNOWN, "")], {}, 0, "1 UNKNOWN"),
    "too few": ("", [PASSED, Outcome(Verdict.INVALID, "")], {"required_episodes": 2}, 3, "requires at least 2"),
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
    assert (1 if '<tr class="bad">' in page else 3 if "inconclusive: " in page else 0) == status
    assert shown in page and shown in capsys.readouterr().out


def test_a_workers_text_is_quoted_in_the_command_and_escaped_on_the_page(tmp_path):
    summary = summary_of("", failed(Violation("<i>", "<i>", ("$(reboot);<i>", "hang"))))
    assert " '--fault=$(reboot);<i>' " in summary.findings[0].command
    write_reports(tmp_path, summary, tmp_path / "history.sqlite")
    assert "<i>" not in Path("report.html").read_text()


@pytest.mark.integration
@pytest.mark.parametrize(
    "options", [[], ["--baseline", "my file.yaml", "-o", "elsewhere"]], ids=["defaults", "options"]
)
def test_a_finding_fails_every_night_until_the_printed_command_accepts_it(options, monkeypatch, capsys):
    Path("script.json").write_text('{"1": "fail"}')
    Path("plan.yaml").write_text("{topologies: [web-iscsi], profiles: {power: 1}, episodes: 2}")
    Path("my file.yaml").touch()
    worker = sys.executable, "-m", "tests.chaos.fakeworker", "script.json"
    monkeypatch.setattr("fenceline.chaos.workers.process.worker_command", lambda *_: worker)

    def nightly(name: str) -> int:
        return main(["chaos", "nightly", "plan.yaml", "-o", f"reports/chaos/{name}", *options])

    assert nightly("1") == nightly("2") == 1
    (command,) = set(re.findall("to accept: fenceline (.*)", capsys.readouterr().out))
    assert main(shlex.split(command)) == 2, "the placeholder is no reason"
    assert main([*shlex.split(command), "--reason=ticket 7", "--until=2030-06-15"]) == 0
    assert nightly("2") == 0
    monkeypatch.setattr("fenceline.cli.commands.baseline.today", lambda: date(2030, 6, 16))
    assert nightly("2") == 1 and "expired finding" in capsys.readouterr().out


def test_a_missing_baseline_is_reported_before_the_campaign_starts(capsys):
    Path("plan.yaml").write_text("topologies: [web-iscsi]")
    assert main(["chaos", "nightly", "plan.yaml", "--baseline", "typo.yaml"]) == 2
    assert "typo.yaml: No such file" in capsys.readouterr().err and not Path("reports").exists()


# --- chaos accept -----------------------------------------------------------------------------------------------------


def accept(violations: list[Violation], *options: str) -> int:
    folder, saved = Path("reports/chaos/night"), [Finding("web-iscsi", (violation,)) for violation in violations]
    folder.mkdir(parents=True, exist_ok=True)
    save_findings(folder, saved)
    return main(["chaos", "accept", *(finding.id for finding in saved), "--reason", "because: #1", *options])


@pytest.mark.parametrize(
    "before", ["", "# only a comment", f"# top\n{ENTRY}# end\n", ENTRY.rstrip() + "  # é", ENTRY.replace("\n", "\r\n")]
)
def test_accept_keeps_the_text_of_the_file(before):
    Path("baseline.yaml").write_bytes(before.encode())
    assert accept([OUTAGE]) == 0
    assert Path("baseline.yaml").read_bytes().startswith(before.encode())
    baseline = load_baseline(Path("baseline.yaml"), TODAY)
    assert baseline.accepts(Finding("web-iscsi", (OUTAGE,))) and baseline.entries[-1][1].reason == "because: #1"
    assert not baseline.accepts(Finding("web-iscsi", (replace(OUTAGE, suspects=OUTAGE.suspects[:1]),)))


def test_findings_with_the_same_cause_share_an_entry_and_are_added_once(capsys):
    assert accept([MOUNT, OUTAGE], "--fault", "hang") == accept([MOUNT]) == 0
    (entry,) = yaml.safe_load(Path("baseline.yaml").read_text())
    assert entry["causes"] == ["hang node=active"] and len(entry["violations"]) == 2
    assert "already accepted by baseline.yaml:1" in capsys.readouterr().out


def test_accept_adds_only_the_new_consequences_of_a_finding():
    Path("baseline.yaml").write_text(ENTRY)
    finding = Finding("web-iscsi", (replace(OUTAGE, service="web", nodes=("active",)), MOUNT))
    save_findings(Path(), [finding])
    assert main(["chaos", "accept", finding.id, "--campaign=.", "--reason=known"]) == 0
    baseline = load_baseline(Path("baseline.yaml"), TODAY)
    assert baseline.accepts(finding) and list(baseline.entries[1][1].violations) == [OUTAGE.invariant]
    for change in {"service": "shop"}, {"nodes": ("standby",)}, {"after_safety_violation": True}:
        assert not baseline.accepts(Finding("web-iscsi", (replace(finding.violations[0], **change), MOUNT)))


def test_a_kind_cannot_add_yaml_to_the_file():
    kind = 'x\'], durability: ["y"] # &a *b !!python/name:os.system'
    assert accept([replace(MOUNT, kind=kind)]) == 0
    assert yaml.safe_load(Path("baseline.yaml").read_text())[0]["violations"] == {
        "single mount": [{"kind": kind, "after_safety_violation": False}]
    }


@pytest.mark.parametrize(
    ("before", "violation", "options", "message"),
    [
        ("", MOUNT, ["0123456789"], "no finding '0123456789'"),
        ("", MOUNT, ["--campaign=nowhere"], "nowhere/findings.json: No such file"),
        ("", MOUNT, ["--until=2030-06-14"], "is in the past"),
        ("", MOUNT, ["--reason="], "say in words"),
        ("", MOUNT, ["--fault=stun"], "has no fault 'stun': it has hang node=active"),
        ("", OUTAGE, ["--fault=stun"], "began after the violation"),
        ("", Violation("single mount"), [], "was not recorded"),
        ("", replace(MOUNT, kind="a\nb"), [], "not a list of findings"),
        ("", replace(MOUNT, suspects=("no fault",)), [], "not a list of findings"),
        ("[]\n", MOUNT, [], "cannot be appended"),
        ("- reason: x\n", MOUNT, [], "baseline.yaml:1: "),
    ],
)
def test_accept_refuses_and_changes_nothing(before, violation, options, message, capsys):
    Path("baseline.yaml").write_text(before)
    assert accept([violation], *options) == 2
    assert message in capsys.readouterr().err and Path("baseline.yaml").read_text() == before


def test_an_id_that_two_findings_share_is_refused(monkeypatch, capsys):
    monkeypatch.setattr(Finding, "id", "same")
    assert accept([MOUNT, OUTAGE]) == 2 and "different findings" in capsys.readouterr().err


# --- script/nightly ---------------------------------------------------------------------------------------------------


def test_the_shipped_plan_has_all_topologies_but_the_largest():
    topologies = set(load_plan(ROOT / "nightly" / "plan.yaml").topologies)
    assert topologies == set(recording.TOPOLOGIES) - {"web-16", "web-remote-30"}
    assert all(set(entry.topologies) <= topologies for _, entry in load_baseline(findings.BASELINE, TODAY).entries)


@pytest.mark.parametrize(
    ("run", "status"),
    [
        ("both-directors-take-the-vip-when-the-switch", 0),
        ("both-directors-take-the-vip-when-vrrp", 0),
        ("cpu-overload-for-more", 0),
        ("a-paused-master-takes-the-vip-back-despite", 0),
        ("mismatched-virtual-router-ids", 1),  # two masters too, from another cause
        ("a-missing-nopreempt", 1),  # an unwanted failback too
    ],
)
def test_the_shipped_baseline_fits_real_runs(run, status):
    """If a kind was renamed, `script/corpus findings ARCHIVE` prints the new violations."""
    summary = findings.summarize(list(runs.RUNS.glob(f"known-bad/lvs-keepalived-{run}*")))
    assert summary.findings and summary.status == status, summary.text


@pytest.mark.integration
@pytest.mark.parametrize(
    "run",
    [
        "haproxy-keepalived-chaos-everything",
        "kvm-ocfs2-chaos-load",
        "ledger-iscsi-chaos-everything",
        "lvs-keepalived-chaos-admin-718cdc",
        "lvs-keepalived-chaos-power",
        "mysql-iscsi-chaos-everything",
        "../cases/haproxy-keepalived-hang-then-stop",
        "../cases/lvs-keepalived-chaos-network-5cb92e",
        "../cases/ledger-drbd-chaos-everything-07561c",
        "../cases/redis-sentinel-chaos-everything-6ea30f",
        "../cases/redis-sentinel-chaos-power-53d1d9",
        "../cases/kvm-machines-chaos-everything-8ac463",
        "../cases/mysql-drbd-heartbeat-chaos-everything-a52a7f",
        "../cases/web-remote-chaos-everything-9aee14",
        "../chaos/services-3-seed-16000",
    ],
)
def test_the_shipped_entries_that_name_a_kind_accept_their_evidence(run):
    summary = findings.summarize(list(runs.RUNS.glob(f"selected/{run}*")))
    assert summary.findings and summary.status == 0, summary.text


@pytest.mark.integration
@pytest.mark.parametrize(
    ("run", "status"),
    [
        ("haproxy-keepalived-chaos-everything-cd09ce", 1),
        ("services-3-chaos-everything-b69777", 3),  # BROKEN, because a healing in it ended a power cut
    ],
)
def test_the_shipped_baseline_rejects_what_a_setting_has_fixed(run, status):
    assert findings.summarize([runs.RUNS / "cases" / f"{run}.json.xz"]).status == status
