"""Tests of the invariant "placement"."""

from __future__ import annotations

import pytest

from fenceline.impacts.survivability import exemption_reason
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.invariants.placement_helpers import Two, apart, log, web_up
from tests.judge.logs import A, B, C, Log, pass_if_not_applicable, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def after() -> Two:
    return log(after=["web"])


def beside() -> Two:
    return web_up(log(colocated_with=["web"]), 1)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("first one, then the other", lambda: web_up(after(), 1).app(3, A), PASS),
        ("on another node", lambda: web_up(after(), 1).app(3, B), PASS),
        ("before it", lambda: web_up(after().app(1, A), 3), FAIL),
        ("while its daemon starts", lambda: after().vip(1, A).app(1.5, A).listen(3, A), FAIL),
        ("the other never", lambda: after().app(3, A), FAIL),
        ("the other had stopped", lambda: web_up(after(), 1).listen(3, A, False).vip(4, A, False).app(6, B), FAIL),
        (
            "at once, reported in order by one agent",
            lambda: after().vip(1, A).listen(3, A, late=0.12).app(3.007, A, late=0.02),
            PASS,
        ),
        (
            "at once, reported by two agents",
            lambda: after().vip(1, A).listen(3, A, late=0.12).app(3.007, B, late=0.02),
            UNKNOWN,
        ),
        ("too close to tell", lambda: after().vip(1, A).listen(3, A, late=2).app(2, A, late=1.5), UNKNOWN),
        (
            "stopped in reverse",
            lambda: web_up(after(), 1).app(3, A).app(5, A, False).listen(6, A, False).vip(7, A, False),
            PASS,
        ),
        (
            "stopped in the wrong order",
            lambda: web_up(after(), 1).app(3, A).listen(6, A, False).vip(7, A, False).app(9, A, False),
            FAIL,
        ),
        ("both lost with their node", lambda: web_up(after(), 1).app(3, A).off(5, A), PASS),
        ("there when the log began", lambda: web_up(log(after=["web"]).app(-4.9, A), -4.8), PASS),
    ],
)
def test_order_constraint(case, build, verdict):
    result = build().end(60).check("placement")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("on two nodes", lambda: apart().app(3, B), PASS),
        ("on one", lambda: apart().app(3, A), FAIL),
        ("one after the other", lambda: apart().listen(5, A, False).vip(6, A, False).app(8, A), PASS),
        ("at the same moment", lambda: apart().vip(6, A, False, late=2).app(5.5, A, late=1.5), UNKNOWN),
    ],
)
def test_anti_colocation(case, build, verdict):
    result = build().end(60).check("placement")
    assert result.verdict is verdict, result.reason


def test_anti_colocation_may_stop_a_service_on_the_last_node():
    topology, lost = apart().topology, Impact(lost=frozenset({A}))
    assert exemption_reason(topology, "app", Impact()) is None
    assert (
        exemption_reason(topology, "app", lost)
        == f"only {B} is left, and is needed for web, which must run on a different node"
    )
    assert exemption_reason(topology, "app", lost | Impact(stopped=frozenset({"web"}))) is None, "nobody else wants it"
    assert exemption_reason(topology, "web", lost) is None


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("on one node", lambda: beside().app(3, A), PASS),
        ("on two", lambda: beside().app(3, B), FAIL),
        (
            "moved together",
            lambda: web_up(beside().app(3, A).app(8, A, False).listen(8, A, False).vip(9, A, False), 10, B).app(11, B),
            PASS,
        ),
        ("left behind", lambda: web_up(beside().app(3, A).listen(8, A, False).vip(9, A, False), 10, B), FAIL),
        (
            "left behind for a moment",
            lambda: web_up(beside().app(3, A).listen(8, A, False).vip(9, A, False), 10, B).app(12, A, False).app(13, B),
            PASS,
        ),
    ],
)
def test_colocation(case, build, verdict):
    result = build().end(60).check("placement")
    assert result.verdict is verdict, result.reason


def test_the_reason_names_the_violated_constraint():
    result = apart().app(3, A).end(60).check("placement")
    assert f"app and web were both on {A} at 8.000 s" in result.reason
    assert Log().end(5).check("placement").verdict is Verdict.NOT_APPLICABLE


@pytest.mark.parametrize(("restricted", "to", "verdict"), [(True, B, PASS), (True, C, FAIL), (False, C, PASS)])
def test_a_service_must_stay_in_its_restricted_domain(restricted, to, verdict):
    raw = topology(3).model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["domain"] = {"nodes": [A, B], "restricted": restricted}
    run_log = (
        Log(parse_topology(raw, "a test"))
        .baseline()
        .ready(1)
        .fault(5, "standby", B, impact=Impact(ineligible=frozenset({B})))
    )
    run_log.off(10, A).mount(12, to).vip(13, to).listen(14, to)
    result = run_log.end(60).check("placement")
    assert result.verdict is verdict, result.reason


def taken_over(node: str, settings: dict | None = None, before=lambda log: log) -> Log:
    """rs-01, which has the service, loses its power, and ``node`` takes over; rs-02 comes first in the domain."""
    raw = topology(3).model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"] |= settings or {}
    run_log = before(Log(parse_topology(raw, "a test")).baseline().ready(1))
    run_log.fault(60, "power-cut", A, impact=Impact(lost=frozenset({A}))).off(60, A, "power_off")
    run_log.quorum(62, B, True, B, C).quorum(62, C, True, B, C)
    return run_log.mount(64, node).vip(65, node).listen(66, node).end(90)


def rebooted(run_log: Log, at: float) -> Log:
    run_log.off(at, B, "power_off").power(at + 1, B, "on").agent(at + 5, B)
    return run_log.quorum(at + 6, B, True, A, B, C)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("the next of its domain", lambda: taken_over(B), PASS),
        ("another one", lambda: taken_over(C), FAIL),
        ("another one, where that one comes first", lambda: taken_over(C, {"domain": {"nodes": [A, C, B]}}), PASS),
        (
            "one of several that are as good",
            lambda: taken_over(C, {"domain": {"nodes": [A, B, C], "ordered": False}}),
            PASS,
        ),
        ("one outside of its domain", lambda: taken_over(C, {"domain": {"nodes": [A, B], "ordered": False}}), FAIL),
        (
            "the next one is in standby",
            lambda: taken_over(
                C, before=lambda log: log.fault(20, "standby", B, id=2, impact=Impact(ineligible=frozenset({B})))
            ),
            PASS,
        ),
        (
            "the next one was, and is not any more",
            lambda: taken_over(
                C,
                before=lambda log: log.fault(
                    20, "standby", B, id=2, healed=25, impact=Impact(ineligible=frozenset({B}))
                ),
            ),
            FAIL,
        ),
        (
            "only a fault says that it could not be started on the next one",
            lambda: taken_over(
                C,
                before=lambda log: log.fault(
                    20, "agent-fails", B, id=2, healed=25, impact=Impact(ineligible_for=frozenset({("web", B)}))
                ),
            ),
            Verdict.UNKNOWN,
        ),
        ("the next one tried", lambda: taken_over(C, before=lambda log: log.vip(62.5, B).vip(63, B, False)), PASS),
        ("the next one has only just joined", lambda: taken_over(C, before=lambda log: rebooted(log, 50)), PASS),
        (
            "the next one was let in again a moment ago",
            lambda: taken_over(
                C,
                before=lambda log: log.fault(
                    20, "network-cut", B, id=2, healed=58, impact=Impact(ineligible=frozenset({B}))
                ),
            ),
            PASS,
        ),
        ("the next one joined long ago", lambda: taken_over(C, before=lambda log: rebooted(log, 10)), FAIL),
        (
            "the next one is not heard by the other",
            lambda: taken_over(C, before=lambda log: log.quorum(63, C, True, C)),
            PASS,
        ),
        (
            "an administrator has sent it there",
            lambda: taken_over(
                C, before=lambda log: log.fault(20, "move", C, id=2, impact=Impact(disturbed=frozenset({"web"})))
            ),
            PASS,
        ),
        (
            "a fault on the next one may have sent it there",
            lambda: taken_over(
                C, before=lambda log: log.fault(20, "ban", B, id=2, impact=Impact(disturbed=frozenset({"web"})))
            ),
            Verdict.UNKNOWN,
        ),
    ],
)
def test_a_service_must_move_to_the_preferred_node_of_its_domain(case, build, verdict):
    result = build().check("placement")
    assert result.verdict is verdict, result.reason


def test_a_crash_on_the_old_owner_does_not_exempt_the_choice_of_the_new_one():
    crash = Impact(disturbed=frozenset({"web"}))
    run_log = taken_over(C, before=lambda log: log.fault(59, "process-kill", A, id=2, impact=crash))
    assert run_log.check("placement").verdict is FAIL


@pytest.mark.parametrize(
    ("kind", "node", "resource", "verdict"),
    [
        ("monitor.failed", B, "web-daemon", PASS),
        ("start.begin", B, "web-vip", PASS),
        ("monitor.failed", A, "web-daemon", FAIL),
        ("monitor.failed", B, "other-daemon", FAIL),
        ("stop.begin", B, "web-daemon", FAIL),
    ],
)
def test_only_a_logged_failure_lets_a_service_skip_its_preferred_node(kind, node, resource, verdict):
    ban = Impact(ineligible_for=frozenset({("web", B)}))
    run_log = taken_over(C, before=lambda log: log.fault(20, "ban", B, id=2, healed=25, impact=ban))
    run_log.add(22, "guest", node, kind, resource=resource).add(64, "guest", C, "start.begin", resource="web-vip")
    result = run_log.check("placement")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("group", "left", "verdict"), [(["web", "shop"], None, PASS), (["web", "shop"], "shop", FAIL), (None, "shop", PASS)]
)
def test_the_addresses_of_a_sync_group_are_on_one_director(group, left, verdict):
    """If each director has one side of a router, no traffic passes although both addresses answer."""
    raw = load_topology("lvs-keepalived").model_dump(mode="json", exclude_unset=True)
    raw["services"]["shop"] = {
        **raw["services"]["web"],
        "group": [{"kind": "vip", "address": "192.168.70.201"}, *raw["services"]["web"]["group"][1:]],
    }
    raw["stack"]["sync_groups"] = {"front": group} if group else {}
    run_log = Log(parse_topology(raw, "a test"))

    def has(t: float, service: str, node: str, present: bool = True) -> None:
        ip = str(run_log.topology.services[service].vip.address)
        run_log.add(t, "guest", node, "address", 0.02, ip=ip, device="eth1", present=present)

    for service in ("web", "shop"):
        has(1, service, "lb1")
        if service != left:
            has(10, service, "lb2")
            has(10.1, service, "lb1", False)
    result = run_log.end(20).check("placement")
    assert pass_if_not_applicable(result) is verdict, result.reason
