"""The opening sentences of real failed runs name the cause that was planted, and nothing that the run does not show."""

from __future__ import annotations

import bz2
import shutil
from dataclasses import replace

import pytest
import yaml

from fenceline.diagnosis.base import Diagnosis
from fenceline.diagnosis.failure import failure_of
from fenceline.diagnosis.new_lines import NewLines
from fenceline.diagnosis.node_settings import NodeSettings
from fenceline.diagnosis.opening import diagnose
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Event
from fenceline.report.explanation.account import explain
from tests.corpus import DATA, causes
from tests.judge.logs import A, B, Log, ns
from tests.report.explanation.account_helpers import double_mount, saved

CASES = yaml.safe_load((DATA / "causes.yaml").read_text())


@pytest.mark.integration
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[pytest.mark.xfail(strict=True, reason=case["xfail"])] if "xfail" in case else [])
        for name, case in CASES.items()
    ],
)
def test_the_opening_names_the_planted_cause(tmp_path, name):
    opening = explain(causes.load(name, tmp_path)).opening
    assert len(opening) <= 3
    assert [text for text in CASES[name]["names"] if text not in " ".join(opening[1:])] == [], opening
    assert [text for text in CASES[name].get("omits", ()) if text in " ".join(opening)] == [], opening


def test_the_events_go_on_until_a_late_step_was_met(tmp_path):
    account = explain(causes.load("missed-deadline", tmp_path))
    assert "but that happened after 10.8 s, not within 3 s of" in account.opening[0]
    assert any(link.text.startswith("web-b took the address") for link in account.links)


def test_patroni_is_not_blamed_for_a_missing_fence_device(tmp_path):
    assert not any("fenc" in link.text for link in explain(causes.load("patroni-lag", tmp_path)).links)


@pytest.mark.parametrize("content", [b"not bzip2", bz2.compress(b"<cib"), bz2.compress(b"\xff"), None])
def test_no_constraint_is_named_without_the_schedulers_input(tmp_path, content):
    run = causes.load("leftover-ban", tmp_path)
    for path in tmp_path.glob("cluster/*/*.bz2"):
        path.write_bytes(content or b"")
    if content is None:
        shutil.rmtree(tmp_path / "cluster")
    assert explain(run).opening[1].startswith("The run does not show the cause")


def test_lines_of_unknown_software_rank_by_novelty_and_closeness(tmp_path):
    lines = [
        (2, A, "shop", "error", "cannot reach the metrics server: no such host 10.0.0.1"),
        (10, B, "cron", "error", "job 7 failed"),
        (11, B, "shop", "error", "cannot reach the metrics server: no such host 10.0.0.2"),
        (12, B, "shop", "info", "listening"),
        (13, B, "shop", "info", "the licence has expired"),
        (14, A, "shop", "error", "permission denied"),
    ]
    events = [
        Event(ns(t), source, node, "log", {"level": level, "line": text}) for t, node, source, level, text in lines
    ]
    ranked = NewLines(replace(saved(tmp_path, double_mount()), lines=events), ns(9)).ranked(Span(), B, ["shop"])
    assert [line.data["line"] for line in ranked] == ["the licence has expired", "job 7 failed"]


def with_lines(run, *lines):
    events = [Event(ns(t), source, node, "log", {"level": "error", "line": text}) for t, node, source, text in lines]
    return replace(run, lines=events)


def test_a_cause_quotes_no_line_of_an_unrelated_program(tmp_path):
    lines = (10, B, "cron", "job 7: no such file"), (11, B, "nginx", "bind failed")
    failure = failure_of(with_lines(saved(tmp_path, double_mount()), *lines))
    assert failure.complaint(Span(), B, ["nginx"]) == '; nginx on rs-02 logged "bind failed"'
    assert failure.complaint(Span(), B, ["postgres"]) == ""


def test_without_a_cause_the_opening_shows_what_is_new(tmp_path):
    log = Log().baseline().ready(1).good(1, 20, A).ticks(0.1, 20, A, B).fault(9, "clock-drift", A)
    log.events.append(Event(ns(12), "scenario", None, "step", {"text": "Then it works", "status": "failed"}))
    lines = (2, A, "shop", "no such host"), (10, A, "shop", "no such host"), (11, A, "shop", "the licence has expired")
    opening = explain(with_lines(saved(tmp_path, log.end(20)), *lines, (11, B, "cron", "no such file"))).opening
    assert opening[1:] == (
        "The run does not show the cause.",
        'New since the cluster was healthy: shop on rs-01 logged "the licence has expired".',
    )


def test_time_alone_names_neither_of_two_active_faults(tmp_path):
    log = double_mount().fault(10, "clock-drift", B, id=2)
    diagnosis = Diagnosis(failure_of(saved(tmp_path, log)))
    assert "0.5 s after the fault (network-cut" in diagnosis.since_fault(ns(9.5))
    assert diagnosis.since_fault(ns(11)) == ""


def test_a_setting_comes_from_the_running_software_of_the_right_node(tmp_path):
    for node, text in (
        (A, "/etc/a.conf:token_coefficient: 1\n/etc/a.conf:token: 2\nlive:token 3"),
        (B, "/etc/a.conf:x 1"),
    ):
        (tmp_path / "logs" / node).mkdir(parents=True)
        (tmp_path / "logs" / node / "settings.txt").write_text(text)
    settings = NodeSettings(tmp_path, (A, B))
    assert (settings.quote("", "token"), settings.quote("a.conf", "token")) == ("`token 3`", "`token: 2` in a.conf")
    assert settings.quote("", "token", node=B) == ""


@pytest.mark.integration
def test_each_failover_of_an_incident_has_its_own_waits(tmp_path):
    run = causes.load("switchover-then-cut", tmp_path)
    switchover, cut = run.judgement.incidents
    both = replace(cut, start_ns=switchover.start_ns, outages=switchover.outages + cut.outages)
    cause, _ = diagnose(failure_of(replace(run, judgement=replace(run.judgement, incidents=(both,)))))
    assert cause.text == "for 25.3 s, the replicas waited for the leader key of db1 to expire"


@pytest.mark.integration
def test_the_wait_for_the_key_of_a_leader_that_gave_up_its_address_is_detection(tmp_path):
    _, cut = causes.load("switchover-then-cut", tmp_path).judgement.incidents
    seconds = {phase.name: round(phase.seconds) for phase in cut.phases}
    assert (seconds["detect"], seconds["quorum"]) == (26, 0)


@pytest.mark.integration
def test_a_dead_corosync_is_no_cause_if_a_healthy_peer_did_not_fence_it(tmp_path):
    run = causes.load("corosync-and-controller-die", tmp_path)
    events = [event for event in run.history.events if not (event.source == "fault" and event.data["id"] == "3")]
    cause, _ = diagnose(failure_of(replace(run, history=History(events, run.history.topology))))
    assert cause is None


def test_known_sentinels_are_blamed_only_if_they_outnumber_the_nodes(tmp_path):
    run = causes.load("stale-sentinels", tmp_path)
    topology = run.history.topology
    nodes = topology.nodes | dict.fromkeys(("redis-04", "redis-05"), topology.nodes["redis-01"])
    diagnosis = topology.stack.diagnosis(failure_of(run))
    (lost, *_) = diagnosis.failure.logged("^-failover-abort-not-elected")
    assert "known-sentinel" in diagnosis._not_elected(lost).settings
    diagnosis.topology = topology.model_copy(update={"nodes": nodes})
    assert diagnosis._not_elected(lost).settings == ""
