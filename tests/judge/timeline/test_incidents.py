"""Tests of the failover time: which requests count, when an outage ends, and which outages form one incident."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fenceline.judge import History, all_incidents, judge
from fenceline.judge.timeline.outages import routed_outages
from fenceline.model.impact import Impact
from fenceline.model.load import load_with_overrides
from fenceline.model.verdict import Incident, Verdict
from tests.corpus.adversary import flattering_figures
from tests.judge.logs import A, B, Log, ns

HARM = Impact(victims=frozenset({A}))
Failing = Callable[[float], object]


def during(*spans: tuple[float, float], except_every: int = 10**6) -> Failing:
    return lambda t: any(start <= t < end for start, end in spans) and round(t * 100) % except_every


def workload(reads_fail: Failing, writes_fail: Failing | None = None) -> Log:
    """Return 30 s with a read every 10 ms, and a write every 50 ms if ``writes_fail`` is given."""
    log = Log().baseline().ready(0.5)
    for step in range(3000):
        t = step / 100
        log.request(t, 0.002, not reads_fail(t), None if reads_fail(t) else A)
        if writes_fail and step % 5 == 0:
            log.append(t, step, A, ok=not writes_fail(t))
    return log.end(30)


def incidents_in(log: Log) -> tuple[Incident, ...]:
    incidents = all_incidents(History(log.events, log.topology))
    for incident in incidents:
        assert sum(phase.seconds for phase in incident.phases) == pytest.approx(incident.seconds)
    return incidents


@pytest.mark.parametrize(
    ("case", "reads", "writes", "downtime_s", "read_s", "write_s"),
    [
        ("only writes fail", during(), during((5, 16)), 11, 0, 11),
        ("only reads fail", during((5, 9)), during(), 4, 4, 0),
        ("common time counts once", during((5, 9)), during((7, 12)), 7, 4, 5),
        ("outages add up", during((5, 8), (11, 14), (20, 23)), during(), 9, 9, 0),
        ("every second read fails", during((5, 15), except_every=2), during(), 5, 5, 0),
        ("one read in twenty succeeds", during((5, 15), except_every=20), during(), 9.5, 9.5, 0),
        ("every second write fails", during(), during((5, 15), except_every=10), 5, 0, 5),
        ("writes stop while reads are degraded", during((5, 15), except_every=2), during((9, 11)), 6, 5, 2),
    ],
)
def test_downtime_covers_reads_and_writes(case, reads, writes, downtime_s, read_s, write_s):
    (incident,) = incidents_in(workload(reads, writes))
    figures = incident.seconds, incident.read_s, incident.write_s
    assert figures == pytest.approx((downtime_s, read_s, write_s), abs=0.07)


def test_stray_replies_do_not_end_an_outage():
    (incident,) = incidents_in(workload(during((5, 8), (8.02, 11), (11.3, 14))))
    assert [round(outage.seconds, 1) for outage in incident.outages] == [9]
    assert incident.write_s is None


@pytest.mark.parametrize(
    ("reads", "writes"),
    [(during((5, 30)), None), (during((5, 8)), during((5, 30))), (during((5, 30), except_every=3), None)],
)
def test_an_incident_has_no_end_while_requests_fail(reads, writes):
    (incident,) = incidents_in(workload(reads, writes))
    assert incident.end_ns is None


def test_writes_that_fail_from_the_first_one_count():
    log = workload(during()).fault(1, "a fault", A, impact=HARM)
    for number in range(200):
        log.append(1.1 + number / 10, number, A, ok=number >= 100)
    assert incidents_in(log)[0].seconds == pytest.approx(10)


@pytest.mark.parametrize(("recipient", "expected"), [(None, [9]), (B, [])])
def test_failures_of_the_register_workload_count_at_the_vip(recipient, expected):
    log = workload(during(), during())
    for t in range(1, 30):
        operation = {
            "service": "web",
            "client": 0,
            "action": "read",
            "key": 1,
            "sent_ns": ns(t),
            "recipient": recipient,
        }
        log.add(t, "client", None, "register.result", result="failed" if 5 <= t < 15 else "ok", **operation)
    assert [incident.seconds for incident in incidents_in(log)] == expected
    assert not routed_outages(History(log.events, log.topology), "web")


@pytest.mark.parametrize(
    ("case", "healed", "second", "impact", "expected"),
    [
        ("one after the other", 6, 15, HARM, [3, 4]),
        ("overlapping", 16, 15, HARM, [7]),
        ("the second comes during the outage", 6, 7, HARM, [7]),
        ("the second is harmless", 6, 15, Impact(), [7]),
    ],
)
def test_which_faults_share_an_incident(case, healed, second, impact, expected):
    log = workload(during((5, 8), (15, 19))).fault(5, "first", A, impact=HARM, healed=healed)
    log.fault(second, "second", A, id=2, impact=impact, healed=20)
    assert [round(incident.seconds) for incident in incidents_in(log)] == expected


SPANS = st.lists(st.tuples(st.integers(100, 2500), st.integers(1, 300)), max_size=6).map(
    lambda pairs: [(start / 100, (start + length) / 100) for start, length in pairs]
)


@pytest.mark.integration
@settings(max_examples=25, deadline=None)
@given(SPANS, SPANS, st.integers(2, 200))
def test_downtime_is_never_less_than_that_of_either_client(read_spans, write_spans, except_every):
    reads, writes = during(*read_spans, except_every=except_every), during(*write_spans)
    read_s = sum(bool(reads(step / 100)) for step in range(3000)) / 100
    write_s = sum(bool(writes(step / 100)) for step in range(0, 3000, 5)) / 20
    incidents = incidents_in(workload(reads, writes))
    assert sum(incident.seconds + incident.plus_minus for incident in incidents) >= max(read_s, write_s)


def test_the_reference_calculation_notices_a_flattering_judge():
    log = workload(during(), during((5, 20))).fault(5, "a fault", A, impact=HARM)
    honest = judge(log.events, log.topology)

    def complaints(**changes) -> str:
        return "".join(flattering_figures(log.events, log.topology, replace(honest, **changes)))

    assert not complaints()
    assert "no incident" in complaints(incidents=())
    assert "not 14.000 s" in complaints(incidents=(replace(honest.incidents[0], seconds=14),))
    assert "outside all exemptions" in complaints(verdict=Verdict.PASS)


def test_a_stray_reply_does_not_end_an_outage_behind_a_router():
    log = workload(during((5, 8), (8.02, 11)))
    events = [replace(event, kind="reply.routed") if event.kind == "reply" else event for event in log.events]
    assert len(routed_outages(History(events, log.topology), "web")) == 1


DISTURBED = Impact(disturbed=frozenset({"web"}))


def handed_over(log: Log, t: float, old: str, new: str) -> Log:
    for node, at, is_present in ((old, t, False), (new, t + 2.9, True)):
        log.mount(at, node, is_present).vip(at, node, is_present).listen(at, node, is_present)
    return log


@pytest.mark.parametrize(
    ("case", "target", "new_owner", "impact", "second", "expected"),
    [
        ("the move has finished", B, B, DISTURBED, 15, [3, 6]),
        ("it flaps after the move", B, B, DISTURBED, None, [9]),
        ("the second comes during the move", B, B, DISTURBED, 7, [9]),
        ("the service never arrived", B, A, DISTURBED, 15, [9]),
        ("the move bars other nodes", B, B, DISTURBED | Impact(ineligible_for=frozenset({("web", A)})), 15, [9]),
        ("a lasting fault restarted it in place", A, A, DISTURBED, 15, [9]),
        ("a lasting fault drove it away", A, B, DISTURBED, 15, [9]),
    ],
)
def test_a_finished_move_is_an_incident_of_its_own(case, target, new_owner, impact, second, expected):
    log = workload(during((5, 8), (15, 19), (23, 25))).fault(5, "first", target, impact=impact, service="web")
    handed_over(log, 5.05, A, new_owner)
    if second:
        log.fault(second, "second", A, id=2, impact=HARM)
    incidents = incidents_in(log)
    assert [round(incident.seconds) for incident in incidents] == expected
    assert len(incidents) == 1 or incidents[1].faults == (f"second on {A}",)


def test_a_move_does_not_split_the_incident_of_a_lasting_fault():
    log = workload(during((2, 3), (5, 8), (15, 19))).fault(2, "lasting", A, impact=HARM)
    handed_over(log.fault(5, "move", B, id=2, impact=DISTURBED, service="web"), 5.05, A, B)
    assert [round(each.seconds) for each in incidents_in(log.fault(15, "third", B, id=3, impact=HARM))] == [8]


@pytest.mark.parametrize(
    ("case", "first", "down", "expected"),
    [
        ("the command's outages are over", "command", [(5, 8), (10, 11), (15, 19)], [4, 4]),
        ("the next outage is dated before its fault", "command", [(5, 8), (14.99, 19)], [3, 4]),
        ("the command's last outage goes on", "command", [(5, 8), (13, 19)], [9]),
        ("a healing may cause a failback", "another fault", [(5, 8), (15, 19)], [7]),
    ],
)
def test_a_fault_that_begins_as_a_command_returns(case, first, down, expected):
    log = workload(during(*down)).fault(5, first, impact=HARM, healed=15).fault(15, "second", A, id=2, impact=HARM)
    assert [round(incident.seconds) for incident in incidents_in(log)] == expected


@pytest.mark.parametrize(
    ("down", "text"), [([(5, 17)], "was down from 4.99"), ([(5, 11), (15, 21)], "was down 2 times between 4.99")]
)
def test_the_reason_counts_the_outages(down, text):
    assert text in workload(during(*down)).fault(5, "a fault", A, impact=HARM).check("failover budget").reason


@pytest.mark.parametrize(
    ("has_failback", "second", "impact", "expected"),
    [
        (True, "command", HARM, [7]),
        (False, "command", HARM, [3, 4]),
        (True, "a harmless fault", Impact(fencing_slower=frozenset({(B, 0.2)})), [7]),
        (True, "a fault of the new owner", Impact(victims=frozenset({B})), [3, 4]),
    ],
)
def test_only_harm_separates_a_failback_from_its_failover(has_failback, second, impact, expected):
    changes = {"services": {"web": {"domain": {"failback": has_failback}}}}
    log = Log(load_with_overrides("web-iscsi", (), changes, "the test")).baseline().ready(0.5)
    for t in (step / 100 for step in range(3000)):
        is_up = not during((5, 8), (15, 19))(t)
        log.request(t, 0.002, is_up, (B if 8 <= t < 15 else A) if is_up else None)
    log.fault(5, "a fault", A, impact=HARM, healed=10).fault(12, second, id=2, impact=impact, healed=12.1).end(30)
    handed_over(handed_over(log, 5.05, A, B), 15.05, B, A)
    assert [round(incident.seconds) for incident in incidents_in(log)] == expected
