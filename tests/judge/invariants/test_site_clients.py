"""Tests of the invariant "clients in each site", and of the downtime that is reported for them."""

import pytest

from fenceline.faults import make_fault
from fenceline.judge import History, judge
from fenceline.judge.expectations.decision import decide
from fenceline.judge.expectations.predicates import Mode
from fenceline.model.event import Expectation
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict
from fenceline.report.tables import site_texts
from tests.judge.logs import SAN, A, B, Log, green, ns, topology

CHECK = "clients in each site"
#: The step has until 20 s, and ends at 24.5 s.
EVERY_CLIENT = Expectation(
    t_ns=ns(24.5),
    id=1,
    predicate="answers every client",
    mode=Mode.EVENTUALLY.value,
    arguments={"service": "web"},
    seconds=15,
    since_ns=ns(5),
    earliest_ns=ns(5),
    acted_ns=ns(5),
    begun_ns=ns(11),
)


def in_sites() -> Topology:
    raw = topology().model_dump(mode="json")
    for node, site in {A: "A", B: "B", SAN: "C"}.items():
        raw["nodes"][node]["site"] = site
    return Topology.model_validate(raw)


def probed(fault, down, confirmed=True, healed=None, **parameters) -> Log:
    """rs-01 in site A serves the clients outside throughout. ``down`` has the outage of each site, in seconds."""
    log = Log(in_sites()).baseline().ready(2).good(0.1, 60, A)
    impact = make_fault(fault, **parameters).impact(log.topology)
    log.fault(10, fault, impact=impact, confirmed=confirmed, healed=healed, **parameters)
    for site in "ABC":
        begin, end = down.get(site, (0, 0))
        for sent in (step / 4 for step in range(1, 236)):
            is_ok = not begin <= sent < end
            fields = {"service": "web", "ok": is_ok, "sent_ns": ns(sent), "recipient": site}
            log.add(sent + (0.01 if is_ok else 1), "client", None, "reply.site", 0.001, **fields)
    return log.end(60)


@pytest.mark.parametrize(
    ("link", "down", "healed", "verdict"),
    [
        ("AB", {"B": (10, 60)}, None, Verdict.PASS),
        ("AB", {"B": (10, 32)}, 30, Verdict.PASS),
        ("AB", {"B": (10, 50)}, 30, Verdict.FAIL),  # it stays down after the healing
        ("AB", {"C": (10, 60)}, None, Verdict.FAIL),  # nothing has cut that site off
        ("BC", {"B": (10, 60)}, None, Verdict.FAIL),  # it still reaches the site of the service
    ],
)
def test_only_a_cut_from_the_service_excuses_a_site(link, down, healed, verdict):
    result = probed("site-link-cut", down, healed=healed, site=link[0], other=link[1]).check(CHECK)
    assert result.verdict is verdict, result.reason


def test_a_cut_that_was_not_confirmed_excuses_nothing():
    assert probed("site-isolated", {"B": (10, 60)}, confirmed=False, site="B").check(CHECK).verdict is Verdict.FAIL


@pytest.mark.parametrize("fault", ["site-lost", "site-isolated"])
@pytest.mark.parametrize("site", "AC")
def test_the_loss_of_one_site_does_not_excuse_another(fault, site):
    assert probed(fault, {"B": (10, 60)}, site=site).check(CHECK).verdict is Verdict.FAIL


def test_a_slow_link_excuses_nothing():
    log = probed("site-link-slow", {"B": (10, 60)}, site="A", other="B", latency=0.1)
    assert log.check(CHECK).verdict is Verdict.FAIL


def test_each_site_has_its_whole_downtime_in_the_report():
    log = probed("site-isolated", {"B": (10, 30), "C": (10, 12)}, healed=29, site="B")
    first, second, third = site_texts(judge(log.events, log.topology))
    assert first == "for the reading clients in site A, web had no outage"
    assert "site B, web was down for 20.25 s" in second and "in 19.00 s of which the site was cut off" in second
    assert "site C, web was down for 2.25 s" in third


def test_a_cluster_without_sites_is_not_judged():
    assert green().check(CHECK).verdict is Verdict.NOT_APPLICABLE


@pytest.mark.parametrize(
    ("down", "verdict"),
    [
        ((10, 14), Verdict.PASS),
        ((10, 22), Verdict.FAIL),
        ((10, 60), Verdict.FAIL),
        ((22, 50), Verdict.FAIL),
        ((25, 50), Verdict.PASS),  # it begins after the step
    ],
)
def test_every_client_includes_the_sites_until_the_step_ends(down, verdict):
    log = probed("site-link-slow", {"B": down}, site="A", other="B", latency=0.1)
    assert decide(History(log.events, log.topology), EVERY_CLIENT).verdict is verdict


def test_a_site_is_not_answered_again_before_a_probe_has_shown_it():
    log = probed("site-link-slow", {}, site="A", other="B", latency=0.1)
    events = [event for event in log.events if event.kind != "reply.site" or event.t_ns < ns(10)]
    assert decide(History(events, log.topology), EVERY_CLIENT).verdict is not Verdict.PASS
