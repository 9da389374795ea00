"""A figure that leaves out time, or that another machine has caused, gives no PASS."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fenceline.diagnosis.result_text import headline, lead_text
from fenceline.judge import History
from fenceline.judge.expectations.decision import decide
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.verdict import judge
from fenceline.model.event import EndpointReply, Expectation, Reply, repeatable_lines, trace_hash
from fenceline.model.impact import Impact
from fenceline.model.load import parse_topology
from fenceline.model.verdict import Verdict
from fenceline.report.tables import conditions_text, downtime_text, failover_durations
from tests.judge.logs import VIP, A, B, Log, green, ns, topology


def computing(seconds: float, at_s: float = 10.0) -> Log:
    """Return a run with an outage from 7.1 s to 10.2 s, and a budget of 10 s."""
    return green().add(at_s, "host", B, "host.uncharged", period_s=0.5, seconds=seconds)


def judged(log: Log):
    return judge(log.events, log.topology)


@pytest.mark.parametrize(
    ("seconds", "at_s", "verdict"), [(6, 10, Verdict.PASS), (7, 10, Verdict.UNKNOWN), (7, 3, Verdict.PASS)]
)
def test_the_computing_of_an_outage_must_fit_into_the_budget(seconds, at_s, verdict):
    assert judged(computing(seconds, at_s)).verdict is verdict


def test_computing_leaves_no_doubt_about_clients_that_only_shared_an_outage():
    log = green(topology(budget=2)).add(10, "host", B, "host.uncharged", period_s=0.5, seconds=1)
    log.routed_replies(0.1, 7.1, A).routed_replies(7.1, 10.1, None).routed_replies(10.3, 25, B)
    assert log.check("failover budget").verdict is Verdict.FAIL
    assert log.check("clients behind a router").verdict is Verdict.PASS


def test_a_downtime_without_its_computing_is_shown_as_a_lower_bound():
    assert "3.12 s, or up to 6.0 s longer on real CPUs" in headline(judged(computing(6)))


def test_a_long_computation_may_hide_a_timeout():
    log = computing(6, 20).add(20.5, "host", B, "host.uncharged", period_s=0.5, seconds=6)
    assert judged(log).verdict is Verdict.UNKNOWN and "rs-02 computed for 12.0 s" in judged(log).reason


def step_verdict(log: Log, predicate: str, since_s: float, **arguments) -> Verdict:
    """Return the verdict of a step that expects ``predicate`` of web from ``since_s`` until 23 s."""
    window = dict.fromkeys(("since_ns", "earliest_ns", "acted_ns", "begun_ns"), ns(since_s))
    step = {"id": 1, "text": "", "predicate": predicate, "mode": "always", "seconds": None, "since": "the cut"}
    expectation = Expectation(t_ns=ns(23), arguments={"service": "web", **arguments}, **step, **window)
    return decide(History(log.events, log.topology), expectation).verdict


@pytest.mark.parametrize(("seconds", "verdict"), [(0.5, Verdict.PASS), (6, Verdict.UNKNOWN)])
def test_computing_on_the_serving_node_may_hide_a_stall(seconds, verdict):
    assert step_verdict(computing(seconds, 20), "uninterrupted", 15) is verdict
    assert step_verdict(computing(seconds, 20), "downtime at most", 15, limit_s=4) is verdict
    log = green(topology(budget=4)).add(20, "host", B, "host.uncharged", period_s=0.5, seconds=seconds)
    assert judged(log).verdict is verdict


def test_computing_may_hide_a_short_timeout_that_the_topology_states():
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"][2]["extra"] = {"operations": {"start": {"timeout": "5s"}}}
    log = green(parse_topology(raw, "a test")).add(10, "host", B, "host.uncharged", period_s=0.5, seconds=5.4)
    assert judged(log).verdict is Verdict.UNKNOWN and judged(computing(5.4)).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("predicate", "seconds", "arguments"), [("fails over", 7, {}), ("downtime at most", None, {"limit_s": 5})]
)
def test_the_computing_must_fit_into_the_limit_of_a_step(predicate, seconds, arguments):
    window = dict.fromkeys(("since_ns", "earliest_ns", "acted_ns", "begun_ns"), ns(5))
    expectation = Expectation(
        t_ns=ns(20),
        id=1,
        text="",
        predicate=predicate,
        arguments={"service": "web", **arguments},
        mode="eventually" if seconds else "always",
        seconds=seconds,
        since="the cut",
        **window,
    )
    verdicts = [decide(History(log.events, log.topology), expectation).verdict for log in map(computing, (1, 3))]
    assert verdicts == [Verdict.PASS, Verdict.UNKNOWN]


def test_what_the_host_has_measured_is_no_part_of_the_trace():
    first, second = green().events, computing(1).events
    assert trace_hash(first) == trace_hash(second)
    assert repeatable_lines("\n".join(event.to_json() for event in second)) == [event.to_json() for event in first]


@pytest.mark.parametrize("sender", [None, A], ids=["another machine", "a cache"])
def test_replies_that_no_running_member_can_have_sent_make_the_run_invalid(sender):
    log = Log().baseline().ready(2).ticks(0.1, 5, A).ticks(0.1, 25, B).fault(5, "power-off", A).off(5, A, "power_off")
    log.mount(20, B).vip(21, B).listen(22, B).good(0.1, 22, sender).good(22, 25, sender and B).end(25)
    result = judged(log).deciding_result
    assert result.verdict is Verdict.INVALID and "the probe of web (http / at 192.168.98.244 port 80)" in result.reason


def test_replies_without_a_name_are_valid_while_a_member_has_the_vip():
    log = green()
    log.events = [replace(each, node=None, sender=None) if isinstance(each, Reply) else each for each in log.events]
    assert judged(log).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("probe", "verdict"),
    [
        ({}, Verdict.UNKNOWN),
        ({"tcp": "unconfirmed"}, Verdict.UNKNOWN),
        ({"tcp": ""}, Verdict.PASS),
        ({"http": "/"}, Verdict.PASS),
    ],
)
def test_a_probe_that_only_connects_meets_no_budget_unless_the_user_chose_it(probe, verdict):
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"][-1] = {"kind": "resource", "agent": "systemd:app", "port": 80, "probe": probe}
    judgement = judged(green(parse_topology(raw, "a test")))
    assert judgement.verdict is verdict
    assert ("which only connects" in conditions_text(judgement)) == ("http" not in probe)


@pytest.mark.parametrize(
    ("settings", "boot_s", "cut_s", "text"),
    [
        ({}, 30, 1, "hardware: server;"),
        ({"hardware": "virtual-machine"}, 0, 0, "hardware: virtual-machine;"),
        ({"boot_time": 0, "cpu_cost": "free"}, 0, 1, "hardware: server with boot_time 0s, cpu_cost free;"),
        ({"fencing": {"method": "ipmi", "cut_time": 0}}, 30, 0, "hardware: server with cut_time 0s;"),
    ],
)
def test_the_hardware_is_a_server_unless_the_topology_says_otherwise(settings, boot_s, cut_s, text):
    raw = topology().model_dump(mode="json", exclude_unset=True, exclude={"hardware"})
    cluster = parse_topology(raw | settings, "a test")
    assert (cluster.timing.boot_s, cluster.timing.cut_s) == (boot_s, cut_s)
    assert conditions_text(judged(green(cluster))).startswith(text)


@pytest.mark.parametrize(("burst_s", "node", "verdict"), [(10, A, "UNKNOWN"), (5, A, "FAIL"), (10, B, "FAIL")])
def test_only_a_stall_that_begins_with_a_burst_does_not_fail_a_step(burst_s, node, verdict):
    """While a membership forms, Corosync can spin on a guest's only CPU. A server's application would not feel it."""
    log = Log().baseline().ready(2).good(0.1, 10, A).add(burst_s, "machine", node, "burst")
    log.bad(10, 13).good(13, 20, A).end(20)
    window = dict.fromkeys(("since_ns", "earliest_ns", "acted_ns", "begun_ns"), ns(9))
    step = {"id": 1, "text": "", "predicate": "stays", "mode": "always", "seconds": 3, "since": "the cut"}
    expectation = Expectation(t_ns=ns(12), arguments={"service": "web", "node": A}, **step, **window)
    assert decide(History(log.events, log.topology), expectation).verdict == verdict


def test_light_computing_over_minutes_hides_no_timeout():
    log = Log().baseline().ready(2).ticks(0.1, 130, A, B).good(0.1, 130, A)
    for half_second in range(10, 250):
        log.add(half_second / 2, "host", A, "host.uncharged", period_s=0.5, seconds=0.05)
    assert judged(log.end(130)).verdict is Verdict.PASS


def with_front_ends(probe: dict[str, str], *addresses: str) -> Log:
    """Return a green run of a service with a budget of 10 s that also declares the port 443, and further VIPs."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    application = {"kind": "resource", "agent": "systemd:shop", "port": 80, "probe": {"http": "/"}}
    vips = [{"kind": "vip", "address": address} for address in addresses]
    raw["services"]["web"]["group"][2:] = [*vips, application | {"other_ports": {443: probe}}]
    return green(parse_topology(raw, "a test"))


def probed(log: Log, endpoint: str, *failing_s: tuple[float, float]) -> Log:
    for at_s in (quarter / 4 for quarter in range(1, 100)):
        ok = not any(start_s <= at_s < end_s for start_s, end_s in failing_s)
        data = {"service": "web", "ok": ok, "sent_ns": ns(at_s - 0.001), "error": None if ok else "refused"}
        log.events.append(EndpointReply(t_ns=ns(at_s), recipient=endpoint, **data))
    return log


@pytest.mark.parametrize(
    ("failing_s", "verdict"),
    [((7.1, 10.2), Verdict.PASS), ((7.1, 16), Verdict.PASS), ((7.1, 19), Verdict.FAIL), ((7.1, 99), Verdict.FAIL)],
)
def test_a_further_port_must_be_back_within_the_budget(failing_s, verdict):
    log = probed(with_front_ends({"https": "/"}), f"{VIP} port 443", failing_s)
    assert log.check("every endpoint").verdict is verdict
    assert f"at {VIP} port 443" in downtime_text(judged(log))


def test_a_front_end_that_no_client_reaches_fails():
    result = probed(with_front_ends({"https": "/"}), f"{VIP} port 443", (0, 99)).check("every endpoint")
    assert (result.verdict, result.reason) == (Verdict.FAIL, f"web never answered at {VIP} port 443 (refused)")


def test_a_port_need_not_answer_at_every_address_but_that_is_said():
    log = probed(with_front_ends({"https": "/"}, "192.168.98.245"), f"{VIP} port 443", (0, 99))
    result = probed(log, "192.168.98.245 port 443").check("every endpoint")
    assert (result.verdict, result.caveat) == (Verdict.PASS, f"web never answered at {VIP} port 443 (refused)")


def test_a_run_goes_on_while_a_further_port_is_down_within_its_budget():
    log = probed(with_front_ends({"https": "/"}), f"{VIP} port 443", (22, 99))
    assert log.check("every endpoint").verdict is Verdict.UNKNOWN
    awaited = waits(History(log.events, log.topology), ns(25), Until.END)
    assert "web, which is down" in [wait.description for wait in awaited]


def test_a_report_opens_with_a_power_cut_of_another_machine():
    log = green().add(9, "fabric", B, "bystander.off", device="fence-rs-02")
    assert lead_text(judged(log)).startswith("another machine may have lost its power: fence-rs-02 was off while rs-02")


@pytest.mark.parametrize(("failing_s", "verdict"), [((7.1, 10.2), Verdict.PASS), ((16, 22), Verdict.FAIL)])
def test_the_steps_on_downtime_count_a_further_port(failing_s, verdict):
    log = probed(with_front_ends({"https": "/"}), f"{VIP} port 443", failing_s)
    assert step_verdict(log, "uninterrupted", 15) is verdict
    assert step_verdict(log, "downtime at most", 15, limit_s=4) is verdict


@pytest.mark.parametrize(("agent", "verdict"), [("systemd:shop", Verdict.PASS), ("ocf:own:shop", Verdict.FAIL)])
def test_only_a_unit_may_open_its_port_after_the_next_resource_has_started(agent, verdict):
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"].insert(1, {"kind": "resource", "agent": agent, "port": 9090})
    log = green(parse_topology(raw, "a test")).add(12, "guest", B, "listen", port=9090, present=True)
    assert log.check("start order").verdict is verdict


def test_the_headline_is_the_worst_endpoint():
    judgement = judged(probed(with_front_ends({"https": "/"}), f"{VIP} port 443", (7.1, 16)))
    assert headline(judgement).startswith(f"web at {VIP} port 443 was down for 9.00 s")
    assert max(each.seconds for each in failover_durations(judgement)) == pytest.approx(9)


@pytest.mark.parametrize(("cut_s", "is_exempt"), [(30, True), (70, False)])
def test_a_rebooted_node_whose_software_stays_down_exempts_no_later_outage(cut_s, is_exempt):
    log = Log().baseline().ready(2).fault(5, "reboot", B, impact=Impact(left=frozenset({B})))
    log.off(6, B, why="poweroff").add(20, "machine", B, "power.on").add(21, "guest", B, "agent.start")
    history = History(log.end(100).events, log.topology)
    assert (B in impact_at(history, ns(cut_s)).unavailable) is is_exempt


@pytest.mark.parametrize(("probe", "verdict"), [({"tcp": "unconfirmed"}, Verdict.UNKNOWN), ({"tcp": ""}, Verdict.PASS)])
def test_a_further_port_that_clients_only_connect_to_meets_no_budget(probe, verdict):
    assert judged(probed(with_front_ends(probe), f"{VIP} port 443", (7.1, 10.2))).verdict is verdict


@pytest.mark.parametrize(("times_s", "verdict"), [((14,), Verdict.PASS), ((14, 18), Verdict.UNKNOWN)])
def test_stalls_after_a_failover_add_to_its_downtime(times_s, verdict):
    log = green()
    for at_s in times_s:
        log.add(at_s, "host", B, "host.uncharged", period_s=0.5, seconds=4)
    assert judged(log).verdict is verdict
    assert step_verdict(log, "downtime at most", 5, limit_s=9) is verdict
    assert f"or up to {4 * len(times_s):.1f} s" in headline(judged(log))


def test_a_load_does_not_hide_an_application_that_computes():
    log = green().fault(6, "cpu-load", B, id=2, healed=21, impact=Impact())
    for half_second in range(30, 42):
        log.add(half_second / 2 + 0.1, "host", B, "host.uncharged", period_s=0.5, seconds=1)
    assert step_verdict(log, "uninterrupted", 15) is Verdict.UNKNOWN


def test_computing_may_hide_the_start_timeout_of_a_unit():
    raw = topology().model_dump(mode="json", exclude_unset=True)
    files = {"/etc/systemd/system/app.service": "[Service]\nType=notify\nTimeoutStartSec=3\n"}
    application = {"kind": "resource", "agent": "systemd:app", "port": 80, "probe": {"http": "/"}, "files": files}
    raw["services"]["web"]["group"][-1] = application
    log = green(parse_topology(raw, "a test")).add(10, "host", B, "host.uncharged", period_s=0.5, seconds=5.4)
    assert judged(log).verdict is Verdict.UNKNOWN
