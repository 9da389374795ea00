"""A fault that did no harm never turns a bad history into a PASS, whatever it declares."""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from itertools import product

import pytest

from fenceline.impacts.survivability import affects_service, legitimate_victims, unfenceable_nodes
from fenceline.judge import History, check
from fenceline.judge.timeline.intervals import to_ns
from fenceline.model.verdict import Verdict
from tests.corpus import runs
from tests.judge.added_faults import AddedFault, catalogue, is_survivable_addition
from tests.judge.episode_builder import Episode
from tests.judge.logs import SAN, A, B, C, Log, as_generated, ns, topology

BUDGET = "failover budget"
#: (injected, healed): before or during the harm, which begins at 10 s. None stands for a fault that lasts.
TIMES = ((4, None), (4, 7), (16, None), (16, 52))


def cluster(nodes: int) -> Episode:
    return Episode(topology(nodes)).add(0.1, "guest", B, "unclean.watch").status(0.5)


def hung(nodes: int) -> Episode:
    log = cluster(nodes).inject(10, "hang", node=A).hangs(10, A)
    return log.sees(11.2, *log.topology.cluster_nodes[1:])


def fenced_in_time() -> Episode:
    return hung(2).unclean(12, A).fenced(13, A).add(13.5, "guest", B, "fenced", target=A)


def late_takeover() -> Log:
    return answered(fenced_in_time().starts(54, B), B)


def slow_start() -> Log:
    log = fenced_in_time().mount(14, B).vip(14.2, B).add(14.5, "guest", B, "start.begin", resource="web-daemon")
    return answered(log.listen(54.5, B), B)


def slow_fencing() -> Log:
    log = hung(3).unclean(12, A).fenced(52, A).add(52.5, "guest", B, "fenced", target=A)
    return answered(log.starts(54, B), B)


def late_restart() -> Log:
    log = cluster(2).inject(10, "service-kill", node=A, service="web")
    return answered(log.listen(10.1, A, False).listen(54.5, A), A)


def slow_recovery() -> Log:
    """The storage is back at 20 s, and the service only 35 s later."""
    log = cluster(2).inject(10, "power-off", 18, node=SAN).off(10, SAN, "power_off").stops(11, A)
    return answered(log.power(18, SAN, "on").add(20, "guest", SAN, "agent.start").starts(54, A), A)


def expected_slow_recovery() -> Log:
    return slow_recovery().expect_outage()


def never_fenced() -> Log:
    return hung(3).unclean(12, A).ticks(0, 10, A).ticks(298, 300, B, C).end(300)


def serves_without_quorum() -> Log:
    log = cluster(3).inject(10, "network-cut", node=A, networks="heartbeat")
    return log.sees(11.2, A, quorate=False).sees(11.2, B, C).ticks(0, 60, A).end(60)


def answered(log: Log, node: str) -> Log:
    """Let the service be down from 10 s to 55 s, and then answer on ``node``."""
    log.good(8, 10, A, interval_s=0.1).bad(10, 55, took=0.001, interval_s=1)
    return log.good(55, 67, node, interval_s=0.1).end(67)


@cache
def faults_of(nodes: int) -> list[AddedFault]:
    return catalogue(topology(nodes), "web")


def any_fault(log: Log, fault: AddedFault) -> bool:
    """The log shows no obstacle, so not even a fault that claims to stop the service may excuse it."""
    return True


def survivable(log: Log, fault: AddedFault) -> bool:
    """The log shows a wait, which a fault that leaves the service no way to run may have caused."""
    return is_survivable_addition(History(log.events, log.topology), "web", fault)


def sparing_the_service(log: Log, fault: AddedFault) -> bool:
    """The scenario expects the outage for as long as any fault hits the node of the service."""
    victims = legitimate_victims(log.topology, fault.impact)
    is_hit = affects_service(log.topology, "web", A, replace(fault.impact, disturbed=frozenset()), victims)
    return not is_hit and survivable(log, fault)


def sparing_the_fencing(log: Log, fault: AddedFault) -> bool:
    """The log shows that the fencing waits, which a dead device explains. A disabled fencing is not required."""
    impact = fault.impact
    return not (A in unfenceable_nodes(log.topology, impact) or impact.unable_to_fence or impact.assumed_fenced)


@pytest.mark.parametrize(
    ("build", "invariant", "is_generated", "is_harmless"),
    [
        (slow_fencing, BUDGET, False, any_fault),
        (expected_slow_recovery, BUDGET, False, sparing_the_service),
        (late_takeover, BUDGET, True, any_fault),
        (late_restart, BUDGET, True, any_fault),
        (slow_recovery, BUDGET, True, any_fault),
        (slow_start, BUDGET, True, survivable),
        (slow_fencing, BUDGET, True, survivable),
        (never_fenced, "lost member is fenced", False, sparing_the_fencing),
        (serves_without_quorum, "no service without quorum", False, any_fault),
    ],
)
def test_no_harmless_fault_turns_a_bad_history_green(build, invariant, is_generated, is_harmless):
    log = build().generated().add(3, "scenario", None, "chaos") if is_generated else build()
    assert log.check(invariant).verdict is Verdict.FAIL
    faults = [fault for fault in faults_of(len(log.topology.cluster_nodes)) if is_harmless(log, fault)]
    assert len(faults) > 40
    green = []
    for fault, (begin_s, healed_s) in product(faults, TIMES):
        added = fault.events(ns(begin_s), healed_s and ns(healed_s), is_generated)
        if check(invariant, History([*log.events, *added], log.topology)).found_nothing:
            green.append(f"{fault} from {begin_s} to {healed_s}")
    assert not green, "; ".join(green)


@pytest.mark.parametrize(
    ("run", "fault", "begin_s"),
    [
        # The last director withdraws because its HAProxy is dead, and not because it is slow.
        ("57b176", "cpu-slow on lb1", 211.8),
        # Each node shoots the other. The link is cut once more while the first victim is off.
        ("d77b68", "network-cut on rs-02", 17.3),
    ],
)
def test_a_machine_is_not_down_because_of_a_fault_that_changed_nothing(run, fault, begin_s):
    (archive,) = runs.RUNS.rglob(f"*{run}*")
    events, topology = runs.load(archive)
    events = as_generated([event for event in events if event.kind != "expect"])
    history = History(events, topology)
    faults = [each for each in catalogue(topology, "web") if str(each) == fault]
    span = to_ns(begin_s), to_ns(begin_s + 20)
    added = [each.events(*span, True) for each in faults if is_survivable_addition(history, "web", each)]
    assert {check(BUDGET, History([*events, *each], topology)).verdict for each in added} == {Verdict.FAIL}
