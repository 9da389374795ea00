"""Tests of the invariants "start order" and "group together"."""

from __future__ import annotations

import pytest

from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, green, topology

ORDER, TOGETHER = "start order", "group together"
PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def base() -> Log:
    return Log().baseline().ready(1)


def fenced() -> Log:
    return base().off(10, A)


def end_and_check(log: Log, check: str):
    return log.end(60).check(check)


def with_service_settings(**service) -> Log:
    """As ``base``, with the service ``web`` changed."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"] |= service
    return Log(parse_topology(raw, "a test")).baseline().ready(1)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing moved", lambda: base(), PASS),
        ("in order", lambda: fenced().mount(12, B).vip(13, B).listen(14, B), PASS),
        ("the address first", lambda: fenced().vip(12, B).mount(13, B).listen(14, B), FAIL),
        ("the daemon first", lambda: fenced().listen(12, B).mount(13, B).vip(14, B), FAIL),
        ("the address alone, and no more", lambda: fenced().vip(12, B), PASS),
        ("the address, given up before the mount", lambda: fenced().vip(12, B).vip(12.5, B, False).mount(13, B), PASS),
        ("too close to tell", lambda: fenced().vip(12, B).mount(12.01, B), PASS),
        ("the agent was starved", lambda: fenced().vip(12, B).mount(13, B, late=2), UNKNOWN),
        ("starved, and yet certain", lambda: fenced().vip(12, B).mount(15, B, late=2), FAIL),
        ("a port that is reported late", lambda: fenced().mount(12, B).vip(12.05, B).listen(12.1, B, late=0.6), PASS),
        ("the disk remounted in place", lambda: base().mount(20, A, False).mount(21, A), PASS),
        ("the address restarted in place", lambda: base().vip(20, A, False).vip(21, A), PASS),
        ("on the other node only", lambda: base().vip(20, B).listen(21, B), PASS),
        ("the whole failover of the heartbeat cut", green, PASS),
    ],
)
def test_start_order(case, build, verdict):
    result = end_and_check(build(), ORDER)
    assert result.verdict is verdict, result.reason


def test_a_wrong_order_is_named():
    result = end_and_check(fenced().vip(12, B).mount(13.5, B).listen(14, B), ORDER)
    for fragment in (B, "took 192.168.98.244 at 12.000 s", "mounted /srv/www only at 13.500 s", "web"):
        assert fragment in result.reason
    assert [(event["kind"], event["t_ns"]) for event in result.evidence][:1] == [("address", 5_012_000_000_000)]


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing moved", lambda: base(), PASS),
        (
            "a clean relocate",
            lambda: (
                base().listen(10, A, False).vip(11, A, False).mount(12, A, False).mount(13, B).vip(14, B).listen(15, B)
            ),
            PASS,
        ),
        ("the daemon moves alone", lambda: base().listen(10, A, False).listen(12, B), FAIL),
        (
            "the daemon moves alone, for a moment",
            lambda: base().listen(10, A, False).listen(12, B).listen(12.5, B, False).listen(14, A),
            PASS,
        ),
        ("the address moves alone", lambda: base().vip(10, A, False).vip(12, B), FAIL),
        ("the address is on both", lambda: base().vip(12, B), PASS),
        ("the old node was cut off", lambda: base().listen(10, A, False).off(11, A).listen(12, B), PASS),
        ("a split: both have all", lambda: base().mount(10, B).vip(11, B).listen(12, B), PASS),
        ("the whole failover of the heartbeat cut", green, PASS),
    ],
)
def test_group_together(case, build, verdict):
    result = end_and_check(build(), TOGETHER)
    assert result.verdict is verdict, result.reason


def test_the_reason_names_a_split_group():
    result = end_and_check(base().listen(10, A, False).listen(12, B), TOGETHER)
    for fragment in ("web was split over two nodes from 12.000 s to 60.000 s", A, B, "opened port 80"):
        assert fragment in result.reason


def test_keepalived_has_no_groups():
    log = Log(load_topology("haproxy-keepalived")).listen(1, "lb1").listen(1, "lb2")
    log = log.add(2, "guest", "lb1", "address", 0.02, ip="192.168.71.200", device="eth1", present=True).end(9)
    for check in (ORDER, TOGETHER):
        result = log.check(check)
        assert result.verdict is Verdict.NOT_APPLICABLE
        assert result.verdict is Verdict.NOT_APPLICABLE


def test_a_port_shared_by_two_services_is_ignored():
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["other"] = {
        "group": [
            {"kind": "vip", "address": "192.168.98.245"},
            {"kind": "daemon", "name": "nginx", "port": 80, "document_root": "/srv"},
        ],
        "apart_from": ["web"],
    }
    log = Log(parse_topology(raw, "a test")).baseline().ready(1).listen(5, B)
    passing = end_and_check(log.off(10, A).mount(12, B).vip(13, B), ORDER)
    assert passing.verdict is PASS, passing.reason


def test_a_service_that_is_active_on_all_nodes_has_only_an_order():
    def log() -> Log:
        log = fenced().mount(12, B).vip(13, B).listen(14, B).listen(30, A, False).listen(31, B)
        log.topology = log.topology.model_copy(
            update={"services": {"web": log.topology.services["web"].model_copy(update={"active": "all"})}}
        )
        return log

    assert end_and_check(log(), TOGETHER).verdict is Verdict.NOT_APPLICABLE
    assert end_and_check(log(), ORDER).verdict is PASS and "not judged" not in end_and_check(log(), ORDER).reason


@pytest.mark.parametrize(
    ("stack", "starts", "verdict"),
    [
        ({}, ("mount", "listen", "vip"), FAIL),
        ({"config": "adopted"}, ("mount", "listen", "vip"), PASS),
        ({"config": "adopted"}, ("listen", "mount", "vip"), FAIL),
    ],
)
def test_an_adopted_cluster_chooses_the_order_of_its_address_and_its_application(stack, starts, verdict):
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["stack"] |= stack
    log = Log(parse_topology(raw, "a test")).baseline().ready(1).off(10, A)
    for second, start in enumerate(starts, 12):
        getattr(log, start)(second, B)
    assert end_and_check(log, ORDER).verdict is verdict
