"""Real runs that once had a wrong or misleading verdict. Their logs are in the corpus."""

from __future__ import annotations

import re
from functools import cache
from operator import attrgetter

import pytest

from fenceline.judge import judge
from fenceline.model.verdict import Judgement, Verdict
from fenceline.report.tables import downtime_text, redundancy_text
from tests.corpus import runs


@cache
def judged(title: str) -> Judgement:
    (archive,) = (runs.RUNS / "cases").glob(f"*{title}*")
    return judge(*runs.load(archive))


def longest_phase(title: str, service: str) -> tuple[str, int]:
    outage = max((outage for outage in judged(title).incidents if outage.service == service), key=attrgetter("seconds"))
    phase = max(outage.phases, key=lambda phase: phase.seconds)
    return phase.name, int(phase.seconds)


@pytest.mark.parametrize(
    ("title", "reason"),
    [
        ("rebooted-earlier", r"failover budget: web was down .*: 43\.\d+ s, budget 30 s[.;] "),
        ("three-nodes-on-one-link", r"failover budget: webservice was down .*: 120\.\d+ s, budget 30 s[.;] "),
        ("start-of-half-a-minute", r"failover budget: big was down .*; small was down .*: 32\.\d+ s, budget 15 s[.;] "),
        ("steps-end-at-once", r"failover budget: web was down .*: at least 3\d\.\d+ s, budget 30 s"),
        ("one-lost-path", r"failover budget: ledger was down .*: 135\.\d+ s, budget 45 s[.;] "),
        ("short-bmc-outage", r"failover budget: web was down .*: 53\.\d+ s, budget 30 s[.;] "),
        ("slow-storage-link", r"failover budget: web was down .*: 54\.\d+ s, budget 30 s[.;] "),
        ("different-scopes", r"NFS locks survive: app-01 lost its lock on nfs"),
        ("does-not-reach", r"fence before takeover: node\d considered node2 fenced at .*, but node2 kept running"),
        ("only-looks-at-the-mount-table", r"failover budget: ledger was down .*: at least 40\.\d+ s"),
    ],
)
def test_the_violation_is_found_for_the_right_reason(title, reason):
    judgement = judged(title)
    assert judgement.verdict is Verdict.FAIL and re.match(reason, judgement.reason), judgement.reason


def test_servers_with_one_scope_keep_the_lock():
    assert judged("one-scope-for-both").is_clean


def test_a_partial_failure_is_reported_with_its_length_and_error_rate():
    assert re.search(r"degraded: 50\S* % of the requests failed for 9\.", downtime_text(judged("one-real-server")))


def test_a_quorum_device_without_a_vote_is_named():
    judgement = judged("port-is-shut")
    assert judgement.verdict is not Verdict.PASS and "the quorum device qnet-01" in judgement.reason


def test_the_phases_blame_what_took_the_time():
    assert longest_phase("rebooted-earlier", "web") == ("fence", 40)
    assert longest_phase("start-of-half-a-minute", "big") == ("service", 35)
    assert longest_phase("start-of-half-a-minute", "small") == ("decide", 31)


def test_a_stall_of_commits_is_downtime_without_guarantees():
    (incident,) = judged("commits-stall-while").failovers
    assert incident.seconds == pytest.approx(3.88, abs=0.01)
    assert incident.read_s < 1 < incident.write_s


def test_a_move_to_a_less_preferred_node_is_not_blamed_on_a_missing_failback():
    assert "its failover domain does not prefer it to host-02" in judged("kvm-machines-chaos-everything-516ef3").reason


def test_a_takeover_may_wait_while_the_fence_device_cannot_complete_a_reboot():
    judgement = judged("podman-iscsi-chaos-everything-32846f")
    assert judgement.verdict is Verdict.PASS
    # The takeover after the fencing, which was reported at 167.2 s, is not exempt.
    assert max(use.end_ns for _, use in judgement.exemptions) / 1e9 == pytest.approx(167.2, abs=0.1)


@pytest.mark.parametrize(
    ("title", "reason"),
    [
        ("change-consumer-is-stuck", r"stack stops on request: move on db-02: requested at"),
        ("bmc-stops-answering", r"failover budget: .* never fenced\. If this outage is intended, add: Given an outage"),
        ("backup-does-not-take-over", r"failover budget: .*: 31\.\d+ s, budget 10 s; .* no node was ready to run it"),
        ("two-data-sites-fails", r"membership settles: "),
        ("duo-earlier-outage", r"failover budget: .*: 22\.\d+ s in total, of which 6\.\d+ s were expected"),
        ("declared-then-slow-failback", r"failover budget: .*: 21\.\d+ s in total, of which 5\.\d+ s were expected"),
        ("commands-and-a-slow-recovery", r"failover budget: .*: 20\.\d+ s, of which 4\.\d+ s were expected"),
        ("duo-partial", r"failover budget: .*: 27\.\d+ s, of which 11\.\d+ s were expected"),
        ("duo-chained", r"failover budget: .*: 38\.\d+ s, of which 6\.\d+ s were expected"),
    ],
)
def test_neither_a_declaration_nor_an_early_end_hides_the_failure(title, reason):
    assert judged(title).verdict is Verdict.FAIL
    assert re.match(reason, judged(title).reason), judged(title).reason


def test_the_maintenance_of_another_node_does_not_make_a_service_unmanaged():
    assert judged("duo-chaos-by-hand-eac524").verdict is Verdict.UNKNOWN


def test_the_fencing_of_an_idle_standby_does_not_excuse_a_closed_port():
    assert judged("duo-chaos-by-hand-c87d08").verdict is Verdict.UNKNOWN


@pytest.mark.parametrize("title", ["a-crash-in-maintenance-mode-dd347f", "keepalived-chaos-everything-ab0f3e"])
def test_an_outage_that_is_expected_or_unavoidable_passes_and_says_so(title):
    assert judged(title).verdict is Verdict.PASS
    assert re.search("were (expected|not judged)", judged(title).caveat)


def test_a_power_cut_ends_when_its_fenced_node_is_back():
    text = redundancy_text(judged("between-two-power-cuts"))
    assert re.search(r"at least 74\.\d s \(46\.\d s in this run.* once more, for at least 36\.\d s$", text), text


def test_the_start_of_a_fence_device_does_not_begin_the_start_of_a_service():
    assert longest_phase("duo-two-healings", "web") == ("decide", 22)


@pytest.mark.parametrize(
    ("title", "obstacle", "end_s"),
    [
        ("web-iscsi-3-chaos-by-hand-9aa365", "machines down", 26.2),
        ("web-iscsi-chaos-by-hand-3db5bc", "unmanaged", 31.7),
    ],
)
def test_the_budget_applies_as_soon_as_the_obstacle_is_seen_to_end(title, obstacle, end_s):
    ((_, use),) = judged(title).exemptions
    assert (use.name, round(use.end_ns / 1e9, 1)) == (obstacle, end_s)


def test_downtime_before_a_deadline_began_does_not_make_a_failback_a_relapse():
    assert judged("misses-a-lost-disk-aae832").verdict is Verdict.PASS
