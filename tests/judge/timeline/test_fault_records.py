"""A fault ends when the log shows that it is over, whether or not it was healed."""

from __future__ import annotations

import pytest

from fenceline.judge import History
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.judge.timeline.redundancy import redundancy
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.judge.episode_builder import Episode
from tests.judge.logs import A, B, Log, ns, topology


def end_ns(log: Log) -> int:
    return fault_records(History(log.end(100).events, log.topology))[0].span.end_ns


def standby_off() -> Episode:
    return Episode(topology()).inject(10, "power-off", node=B).cut(10, B).sees(11.2, A)


def killed() -> Episode:
    return Episode(topology()).inject(10, "service-kill", node=A, service="web").listen(10.1, A, False)


def test_a_power_cut_ends_when_the_node_is_a_member_again():
    assert end_ns(standby_off().boots(20, B)) == ns(35)


def test_a_power_cut_lasts_while_the_node_is_off_or_booting():
    assert end_ns(standby_off()) == FOREVER
    assert end_ns(standby_off().power(90, B, "on").agent(98, B)) == FOREVER


def test_a_kill_ends_when_the_process_runs_again():
    assert end_ns(killed().listen(17, A)) == ns(17)
    assert end_ns(killed()) == FOREVER


@pytest.mark.parametrize("is_generated", [False, True])
def test_a_node_that_came_back_between_two_power_cuts_restored_the_redundancy(is_generated):
    log = standby_off().boots(20, B).add(37, "stack", None, "health", asked_ns=ns(36), problems=[])
    log.inject(45, "power-off", node=A).cut(45, A).sees(46.2, B).end(90)
    events = log.generated().events if is_generated else log.events
    figure = redundancy(History(events, log.topology))
    assert (figure["lost_s"], figure["seconds"]) == pytest.approx((45, 45))


@pytest.mark.parametrize(("is_restarted", "generated"), [(True, Verdict.FAIL), (False, Verdict.UNKNOWN)])
def test_a_killed_proxy_that_runs_again_is_required_to_take_over(is_restarted, generated):
    log = Episode(load_topology("haproxy-keepalived")).inject(5, "service-kill", node="lb2", service="web")
    port = log.topology.services["web"].daemon.port
    log.add(0.02, "guest", "lb2", "listen", port=port, present=True)
    log.add(5.1, "guest", "lb2", "listen", port=port, present=False)
    if is_restarted:
        log.add(9, "guest", "lb2", "listen", port=port, present=True)
    log.inject(25, "reset", node="lb1").cut(25, "lb1", "reset").boots(40, "lb1").starts(56, "lb1")
    assert log.finish(90).verdicts() == (Verdict.FAIL, generated)
