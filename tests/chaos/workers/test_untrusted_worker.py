"""Whatever a worker returns is untrusted, and a worker gets only what it needs."""

from __future__ import annotations

import base64
import io
import json
import lzma
import os
import shlex
import tarfile
import xml.etree.ElementTree as ET
from collections import Counter
from pathlib import Path

import pytest

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.outcome import Outcome, checked_outcome, outcome_to_json
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.chaos.workers import archive
from fenceline.chaos.workers.answer import receive
from fenceline.chaos.workers.archive import BadArchiveError, packed, unpack
from fenceline.chaos.workers.fleet import CLUSTER_RESOURCE, Fleet
from fenceline.chaos.workers.pool import Job
from fenceline.chaos.workers.remote_scenarios import pack_project
from fenceline.cli.commands.nightly import write_reports
from fenceline.model.verdict import Verdict
from fenceline.report.allure_files import RUN_FOLDER, WITHOUT_TREND, hidden_parameter, run_folders
from fenceline.report.coverage import coverage_svg
from fenceline.report.untrusted import import_allure_results, safe_svg
from tests.chaos.campaign_helpers import NO_BASELINE, PLAN, generator_for
from tests.chaos.workers.ssh_helpers import PASSING_SCRIPT, uri  # noqa: F401
from tests.plugin_helpers import CONFTEST, session

SCRIPT = "alert(1)"
HOSTILE_SVG = (
    f'<svg xmlns="http://www.w3.org/2000/svg" onload="{SCRIPT}"><script>{SCRIPT}</script>'
    f'<a href="javascript:{SCRIPT}"/><foreignObject><img onerror="{SCRIPT}"/></foreignObject>'
    f'<rect fill="url(//example.invalid/{SCRIPT})"/><text>harmless</text></svg>'
)


def archive_of(*members: tuple[str, bytes, str]) -> str:
    """Each member is (name, tar type, content or link target)."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:xz", preset=0) as tar:
        for name, kind, content in members:
            info = tarfile.TarInfo(name)
            info.type, info.mode = kind, 0o6777
            if kind == tarfile.REGTYPE:
                info.size = len(content)
            else:
                info.linkname = content
            tar.addfile(info, io.BytesIO(content.encode()))
    return base64.b85encode(data.getvalue()).decode()


def file(name: str, content: str = "x") -> tuple[str, bytes, str]:
    return name, tarfile.REGTYPE, content


def outcome(**changes: object) -> str:
    return json.dumps(json.loads(outcome_to_json(Outcome(Verdict.PASS, "fine", folder="/there/run"))) | changes)


def failure(count: int = 1, verdict: str = "FAIL", **changes: object) -> str:
    violation = {"invariant": changes.pop("invariant", "single mount"), "kind": changes.pop("kind", "twice")}
    finding = {"violations": [violation], "faults": ["hang node=active"]} | changes
    return outcome(verdict=verdict, violated=["single mount"], findings=[finding] * count)


BAD_ARCHIVES = {
    "parent": lambda outside: archive_of(file("../marker")),
    "absolute": lambda outside: archive_of(file(f"{outside}/marker")),
    "symbolic link": lambda outside: archive_of(("link", tarfile.SYMTYPE, str(outside)), file("link/marker")),
    "hard link": lambda outside: archive_of(file("a"), ("b", tarfile.LNKTYPE, "a")),
    "fifo": lambda outside: archive_of(("a", tarfile.FIFOTYPE, "")),
    "hidden": lambda outside: archive_of(file(".git/config")),
    "deep": lambda outside: archive_of(file("a/" * 1500 + "b")),
    "huge header": lambda outside: archive_of(file("a" * 100_000)),
    "too many": lambda outside: archive_of(*(file(str(number)) for number in range(11))),
    "too large": lambda outside: archive_of(file("a", "x" * 60_000), file("b", "x" * 60_000)),
    "truncated": lambda outside: archive_of(file("a", os.urandom(9000).hex()))[:5000],
    "no tar": lambda outside: base64.b85encode(lzma.compress(b"x" * 2000)).decode(),
    "no base85": lambda outside: "\u00e9 ",
}


@pytest.mark.parametrize("name", BAD_ARCHIVES)
def test_a_bad_archive_is_refused_and_leaves_nothing(name, tmp_path, monkeypatch):
    monkeypatch.setattr(archive, "MAX_MEMBERS", 10)
    monkeypatch.setattr(archive, "MAX_UNPACKED_BYTES", 100_000)
    with pytest.raises(BadArchiveError):
        unpack(BAD_ARCHIVES[name](tmp_path), tmp_path / "target")
    assert not list(tmp_path.iterdir())


def test_links_are_packed_as_copies_and_only_from_inside(tmp_path):
    (tmp_path / "secret").write_text("secret")
    (tmp_path / "run").mkdir()
    (tmp_path / "run" / "console").write_text("console")
    (tmp_path / "run" / "inside").symlink_to("console")
    (tmp_path / "run" / "outside").symlink_to("../secret")
    os.link(tmp_path / "run" / "console", tmp_path / "run" / "hard")
    unpack(packed(tmp_path / "run"), tmp_path / "back")
    assert {path.name: path.read_text() for path in (tmp_path / "back").iterdir()} == dict.fromkeys(
        ("console", "inside", "hard"), "console"
    )


def test_only_data_comes_back(tmp_path):
    names = ("report.html", "conftest.py", "a.feature", "test.txt", "events.jsonl")
    folder = archive_of(*(file(f"run/{name}") for name in names), file("allure/conftest.py"))
    answer = {"outcome": "x", "folder": folder}
    assert receive(answer, Job(0, "", "", tmp_path / "back", "", 1)).outcome
    kept = list(tmp_path.glob("back/*/*"))
    assert [path.name for path in kept if path.suffix != ".untrusted"] == ["events.jsonl"]
    assert {path.stat().st_mode & 0o7777 for path in kept} == {0o644}


@pytest.mark.parametrize(
    "text",
    [
        "no JSON",
        "[]",
        "[" * 5000,
        outcome(verdict="GREAT"),
        outcome(reason=["x"]),
        outcome(hits=[["a"]]),
        outcome(seconds=float("nan")),
        outcome(seconds=1e308),
        outcome(failovers=[["x", True]]),
        outcome(verdict="FAIL"),
        outcome(trace=["\x1b[2J"]),
        outcome(reason="\ud800"),
        failure(verdict="PASS"),
        outcome(findings=[{"violations": [{"invariant": "single mount"}]}]),
        failure(invariant="durability"),
        failure(kind="a\n- reason: b"),
        failure(faults="hang"),
        failure(violations=[]),
        failure(faults=["hang node=\x1b[2J"]),
        failure(count=1001),
    ],
    ids=range(20),
)
def test_a_malformed_outcome_is_broken(text, tmp_path):
    assert checked_outcome(text, tmp_path).verdict is Verdict.BROKEN


@pytest.mark.parametrize(
    ("seconds", "unjudged_s"), [(60, 61), (60, -1), (1e99, 1), (60, float("nan")), (60, "<b>"), (None, 0)]
)
def test_an_impossible_availability_is_malformed(seconds, unjudged_s, tmp_path):
    text = outcome(availability={"seconds": seconds, "unjudged_s": unjudged_s})
    assert checked_outcome(text, tmp_path).verdict is Verdict.BROKEN


def test_the_availability_of_a_worker_is_kept(tmp_path):
    text = outcome(availability={"seconds": 60, "unjudged_s": 6})
    assert checked_outcome(text, tmp_path).result_text.endswith("90 % of 60.0 s, and not for 6.0 s")


def test_a_well_formed_failure_is_kept(tmp_path):
    assert checked_outcome(failure(), tmp_path).findings[0].faults == ("hang node=active",)


@pytest.mark.parametrize("folder", ["/etc", "..", "/there/..", "\0", "x" * 5000], ids=range(5))
def test_a_worker_cannot_name_a_folder_outside_of_its_episode(folder, tmp_path):
    assert checked_outcome(outcome(folder=folder), tmp_path).folder == str(tmp_path)


def test_bad_answers_break_only_their_episodes_and_no_script_reaches_the_reports(tmp_path, monkeypatch):
    distributed = pytest.importorskip("distributed", reason="pytest-fenceline[fleet] is not installed")
    good = archive_of(file("run/timeline.svg", HOSTILE_SVG))
    answers = [
        {"outcome": outcome(), "folder": archive_of(file("../marker"))},
        {"outcome": outcome(), "folder": "?"},
        {"outcome": "[", "folder": good},
        None,
        {"outcome": 1, "folder": good},
        {"outcome": outcome(reason="<b>\x1b[2J"), "folder": good},
    ]
    monkeypatch.setattr("fenceline.chaos.workers.fleet._WORKER", {"identity": {}})
    campaign_folder, lines = tmp_path / "night", []
    store = CampaignStore(campaign_folder, PLAN)
    with distributed.LocalCluster(
        n_workers=1,
        processes=False,
        protocol="tcp",
        host="127.0.0.1",
        resources={CLUSTER_RESOURCE: 1},
        dashboard_address="127.0.0.1:0",
        local_directory=tmp_path / "dask",
    ) as cluster:
        fleet = Fleet(cluster.scheduler_address, {}, run_job=lambda order: answers[order["number"]])
        outcomes = Campaign(campaign_folder, PLAN, store, fleet, generator_for, log_progress=lines.append).run()
    assert [result.verdict for result in outcomes] == [Verdict.BROKEN] * 5 + [Verdict.PASS]
    write_reports(
        campaign_folder, CampaignSummary("night", list(store.episodes()), NO_BASELINE), tmp_path / "history.sqlite"
    )
    page = (campaign_folder / "report.html").read_text()
    assert "harmless" in page and "<b>" not in page and "\x1b" not in page + "".join(lines)
    assert not [path for path in campaign_folder.rglob("*") if path.is_file() and SCRIPT.encode() in path.read_bytes()]
    assert not list(tmp_path.rglob("marker"))


def test_our_own_svg_files_are_unchanged_by_sanitising(tmp_path):
    (tmp_path / "a.svg").write_text(coverage_svg(Counter({("steady", "<stun>", "serves"): 1}), ["steady"], ["<stun>"]))
    before, after = ET.parse(tmp_path / "a.svg").getroot(), ET.fromstring(safe_svg(tmp_path / "a.svg"))
    assert [(e.tag, e.attrib, e.text) for e in after.iter()] == [(e.tag, e.attrib, e.text) for e in before.iter()]


def test_allure_results_arrive_without_active_content(tmp_path):
    source, target = tmp_path / "source", tmp_path / "target"
    source.mkdir()
    (tmp_path / "secret").write_text(SCRIPT)
    (source / "a-attachment.svg").write_text(HOSTILE_SVG)
    (source / "b-attachment.html").write_text(f"<script>{SCRIPT}</script><tr><td>single mount</td></tr>")
    (source / "other.html").write_text(SCRIPT)
    (source / "c-result.json").write_text(
        json.dumps(
            {
                "descriptionHtml": SCRIPT,
                "links": [{"url": f"javascript:{SCRIPT}"}, {"url": "file:///there/run/report.html"}],
                "parameters": [hidden_parameter(RUN_FOLDER, folder) for folder in ("/there/run", tmp_path)],
                WITHOUT_TREND: {"name": SCRIPT},
                "steps": [
                    {
                        "attachments": [
                            {"source": "a-attachment.svg", "type": "image/svg+xml"},
                            {"source": "b-attachment.html", "type": "text/html"},
                            {"source": "../secret", "type": "text/plain"},
                        ]
                    }
                ],
            }
        )
    )
    import_allure_results(source, target, {"run": tmp_path / "run"})
    files = {path.name: path.read_text() for path in target.iterdir()}
    assert sorted(files) == ["a-attachment.svg", "b-attachment.txt", "c-result.json"]
    assert SCRIPT not in "".join(files.values()) and files["b-attachment.txt"] == "single mount\n"
    result = json.loads(files["c-result.json"])
    assert not result["links"] and run_folders([result]) == [tmp_path / "run"]


@pytest.mark.integration
def test_malformed_answers_over_ssh_break_only_their_scenarios(tmp_path, uri):
    address = uri()
    (tmp_path / "runs" / "old").mkdir(parents=True)
    (tmp_path / "runs" / "old" / "run.json").write_text("mine")
    folder = archive_of(file("runs/old/run.json", "[]"))
    reports = [
        {"nodeid": "f3.feature::test_passes", "when": when, "outcome": "passed"} for when in ("call", "teardown")
    ]
    answers = [
        "no JSON",
        json.dumps({"outcome": '{"reports": [1], "said": ""}', "folder": folder}),
        json.dumps({"outcome": "{}", "folder": archive_of(file("../marker"))}),
        json.dumps({"outcome": json.dumps({"reports": reports, "said": ""}), "folder": folder}),
    ]
    script = "".join(f"read order; printf '%s\\n' {shlex.quote(answer)}\n" for answer in answers)
    (tmp_path / "there").write_text(f"#!/bin/sh\necho '{{}}'\n{script}")
    no_identity_check = "import fenceline.chaos.workers.identity\nfenceline.chaos.workers.identity.identity = dict\n"
    done = session(
        tmp_path,
        *[PASSING_SCRIPT] * 4,
        options=("--fenceline-libvirt-uri", address),
        conftest=CONFTEST + no_identity_check,
    )
    assert "1 passed" in done.output and "3 errors" in done.output and "Traceback" not in done.output, done.output
    assert (tmp_path / "runs" / "old" / "run.json").read_text() == "mine"


def test_a_worker_gets_no_secrets(tmp_path):
    project = tmp_path / "project"
    sent = ["features/a.feature", "adopted/cib.xml", "topologies/config/corosync.conf"]
    withheld = [
        "config/cib.xml",
        "customer/config/drbd.conf",
        "customer/adoption.json",
        ".env",
        ".secrets.yaml",
        "client.key",
        "out/run/run.json",
        "out/run/topology.yaml",
        "../outside.yaml",
    ]
    for name in sent + withheld:
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(name)
    (project / "key.txt").write_text("-----BEGIN PRIVATE KEY-----")
    os.mkfifo(project / "fifo.yaml")
    for name, target in {
        "a.yaml": "../outside.yaml",
        "b.xml": "config/cib.xml",
        "c": "config",
        "d.yaml": "nowhere",
        "copy.xml": "adopted/cib.xml",
    }.items():
        (project / name).symlink_to(target)
    unpack(pack_project(project), tmp_path / "there")
    arrived = {path.relative_to(tmp_path / "there") for path in (tmp_path / "there").rglob("*") if path.is_file()}
    assert arrived == set(map(Path, [*sent, "copy.xml"]))


@pytest.mark.integration
def test_a_remote_worker_does_not_inherit_trust_options(tmp_path, uri):
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --fenceline-no-sandbox\n")
    check = """
from fenceline.core import trust
@given("nothing is trusted")
def nothing_is_trusted():
    assert not (trust.NO_SANDBOX.is_given or trust.ALLOW_EXECUTABLE.is_given or trust.ALLOW_PATH.paths)
"""
    done = session(
        tmp_path,
        PASSING_SCRIPT + "        And nothing is trusted\n",
        conftest=CONFTEST + check,
        options=(
            "--fenceline-libvirt-uri",
            uri(),
            "--fenceline-allow-executable",
            f"--fenceline-allow-path={tmp_path}",
        ),
    )
    assert done.code == 0, done.output
