"""The Then steps of ``fenceline.steps.assertions``, passing and failing."""

from __future__ import annotations

import hashlib

import pytest

from fenceline import Scenario, events
from fenceline.core.errors import ClusterError, ClusterSilent, FaultError, Undecided
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology, load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.scenario.windows import Change
from fenceline.stacks.state import MemberState
from fenceline.steps import assertions, directors
from tests.fakes import make_cluster, make_context
from tests.judge.logs import Log
from tests.steps.colours import SOON, A, B, acted, fault_was, green, interim, keep, red


def test_relocates(context, reply):
    reply("rs-01")
    red(assertions.relocates, context, "web", B, SOON, match="web answered by rs-02, but .* within")
    reply("rs-02", ok=False)
    reply("rs-02", service="other")
    reply("rs-02", sent_ago=60)  # sent before the fault
    red(assertions.relocates, context, "web", B, "0.1")
    reply("rs-02")
    green(assertions.relocates, context, "web", B, "5")


def test_failed_relocation_hints_at_boot_time(context, reply):
    """A fenced node that boots in 3 s can take the service back before the standby is promoted."""
    context.cluster.topology = context.cluster.topology.model_copy(update={"hardware": "virtual-machine"})
    fault_was(context, 4)
    context.run.log.record("machine", "rs-01", "power.on", {})
    reply("rs-01")
    red(assertions.relocates, context, "web", B, SOON, match="runs on rs-01, which started again .* hardware: server")


def test_late_relocation_fails(context, reply):
    fault_was(context, 40)
    reply("rs-02")
    red(assertions.relocates, context, "web", B, "30", match="happened after 40")


def test_answers(context, reply):
    reply("rs-01", ok=False)
    reply("rs-01", sent_ago=60)
    reply("rs-01", service="other")
    red(assertions.answers, context, "web", SOON, match="web answering, but .* within")
    reply(None)
    green(assertions.answers, context, "web", "5")


def test_a_service_that_went_down_after_the_fault_does_not_answer(context, reply):
    """As when Patroni loses etcd: the primary answers for a few seconds more, and then demotes itself."""
    reply("rs-01")
    context.clock.sleep(1)
    for _ in range(30):
        reply(None, ok=False)
        context.clock.sleep(1)
    red(assertions.answers, context, "web", "5")


@pytest.mark.parametrize(("down_s", "within", "colour"), [(0, "5", green), (4, "10", green), (20, "10", red)])
def test_answers_waits_for_an_outage_that_has_yet_to_begin(context, reply, down_s, within, colour):
    begin = {"id": 1, "fault": "load", "targets": ["rs-01"], "params": {}, "impact": {"victims": ["rs-01"]}}
    context.run.log.record("fault", None, "fault.begin", begin)
    context.run.log.record("fault", None, "fault.injected", {"id": 1})
    start_s = context.clock.now()

    def probe():
        is_up = not 2 < context.clock.now() - start_s < 2 + down_s
        reply("rs-01" if is_up else None, ok=is_up)

    with context.clock.every(0.1, probe):
        colour(assertions.answers, context, "web", within)


def test_answers_by_a_node_that_is_lost_do_not_count(context, reply):
    log = context.run.log
    log.record(
        "fault",
        None,
        "fault.begin",
        {"id": 1, "fault": "cut-off", "targets": ["rs-01"], "params": {}, "impact": {"lost": ["rs-01"]}},
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    with keep(context, reply, "rs-01"):
        red(assertions.answers, context, "web", "4", match="web answering, but .* within")
    fault_was(context, 0)
    with keep(context, reply, "rs-02"):
        green(assertions.answers, context, "web", "5")


def test_answers_count_if_all_nodes_are_lost(context, reply):
    """Lost nodes are known from impacts. If all are lost, impacts cannot say which replies to ignore."""
    log = context.run.log
    log.record(
        "fault",
        None,
        "fault.begin",
        {
            "id": 1,
            "fault": "meteorite",
            "targets": ["rs-01", "rs-02"],
            "params": {},
            "impact": {"lost": ["rs-01", "rs-02"]},
        },
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    with keep(context, reply, "rs-01"):
        green(assertions.answers, context, "web", "5")


def test_stops_answering(context, reply):
    reply("rs-01")
    reply(None, ok=False, sent_ago=60)
    reply(None, ok=False, service="other")
    red(assertions.stops_answering, context, "web", SOON, match="web not answering, but .* within")
    reply(None, ok=False)
    green(assertions.stops_answering, context, "web", "5")


def test_lost_probes_between_good_ones_are_no_outage(context, reply):
    with keep(context, reply, "rs-01"), context.clock.every(0.05, lambda: reply(None, ok=False)):
        red(assertions.stops_answering, context, "web", "5", match="web not answering, but .* within")


def test_stays(context, reply):
    with keep(context, reply, "rs-01"):
        green(assertions.stays, context, "web", A, "5")
        context.clock.soon(4.9, reply, "rs-02")
        red(assertions.stays, context, "web", A, "5", match="web was answered by rs-02")


def test_request_sent_during_injection_does_not_count(context, emit, reply):
    """On a busy host, 185 ms can pass between the start of the step and the power cut."""
    fault_was(context, 5)
    reply("rs-01", sent_ago=4.9)
    reply("rs-02", sent_ago=4.9)
    emit(None, "fault.injected", seconds_ago=4.8, id=1)
    emit("rs-01", "listen", port=80, present=True)
    red(assertions.answers, context, "web", "5.2", match="web answering, but .* within")
    red(assertions.relocates, context, "web", B, "5.2", match="web answered by rs-02, but .* within")
    red(assertions.restarted_in_place, context, "web", A, "5.2", match="web restarted on rs-01, but .* within")
    red(directors.machine_answers, context, A, "web", "5.2", match="web answered by rs-01, but .* within")


def test_stays_needs_a_reply(context, reply):
    reply("rs-01")
    red(assertions.stays, context, "web", A, "0.05", match="web was not answered by rs-01")


def test_stays_down(context, reply):
    reply("rs-01")  # before the fault
    fault_was(context, 0)
    green(assertions.stays_down, context, "web", "0.1")
    with keep(context, reply, "rs-02", ok=False):
        green(assertions.stays_down, context, "web", "5")
    with keep(context, reply, "rs-02"):
        red(assertions.stays_down, context, "web", "5", match="web answered")


def test_restarted_in_place(context, emit, reply):
    reply("rs-01")
    emit("rs-01", "listen", port=80, present=False)
    emit("rs-01", "listen", port=81, present=True)
    emit("rs-02", "listen", port=80, present=True)
    red(assertions.restarted_in_place, context, "web", A, SOON, match="its application did not start")
    fault_was(context, 0)
    emit("rs-01", "listen", port=80, present=True)
    red(assertions.restarted_in_place, context, "web", A, SOON, match="web restarted on rs-01, but .* within")
    fault_was(context, 0)
    emit("rs-01", "listen", port=80, present=True)
    context.clock.sleep(0.1)
    reply("rs-01")
    green(assertions.restarted_in_place, context, "web", A, "5")


@pytest.mark.parametrize("message", ["it has booted again", "rs-02 answered in between"])
def test_a_reboot_or_a_return_is_no_restart_in_place(context, emit, reply, message):
    context.clock.sleep(0.1)
    emit("rs-01", "power.on") if "booted" in message else reply("rs-02")
    emit("rs-01", "listen", port=80, present=True)
    context.clock.sleep(0.1)
    reply("rs-01")
    red(assertions.restarted_in_place, context, "web", A, "5", match=message)


@pytest.mark.parametrize("holder", [None, "rs-02"])
def test_a_reply_without_a_sender_counts_for_the_holder_of_the_vip(context, emit, reply, holder):
    if holder:
        emit(holder, "address", ip=str(context.cluster.topology.services["web"].vip.address), present=True)
    context.clock.sleep(0.1)
    reply(None)
    emit("rs-01", "listen", port=80, present=True)
    context.clock.sleep(0.1)
    reply("rs-01")
    (red if holder else green)(assertions.restarted_in_place, context, "web", A, "5")


# -- quorum and membership -----------------------------------------------------------------------------------------


def test_loses_quorum(context, emit):
    emit("rs-01", "quorum", quorate=True, members=["rs-01"])
    emit("rs-02", "quorum", quorate=False, members=["rs-02"])
    red(assertions.loses_quorum, context, A, SOON, match="rs-01 without quorum, but .* within")
    emit("rs-01", "quorum", quorate=False, members=["rs-01"])
    green(assertions.loses_quorum, context, A, "5")


def test_a_node_that_boots_without_quorum_has_not_lost_it(context, emit):
    emit("rs-01", "power.on")
    emit("rs-01", "quorum", quorate=False, members=[])
    red(assertions.loses_quorum, context, A, "5", match="did not lose quorum: it has booted again")


def test_survivors_have_quorum(context):
    cluster = context.cluster
    cluster.machines["rs-01"].state = Power.OFF
    cluster.quorum["rs-01"] = None
    green(assertions.survivors_have_quorum, context)
    cluster.stack.changes = {"quorate": False}
    red(assertions.survivors_have_quorum, context, match="rs-02 has quorum, but the partition of its DC")
    cluster.stack.changes = {}
    cluster.quorum["rs-02"] = {"quorate": False, "members": ["rs-02"]}
    red(assertions.survivors_have_quorum, context, match="no surviving node has quorum; the survivors are: rs-02")
    cluster.quorum["rs-02"] = None
    red(assertions.survivors_have_quorum, context)
    cluster.quorum["rs-01"] = {"quorate": True, "members": ["rs-01"]}  # an old report of a node that is off
    red(assertions.survivors_have_quorum, context)
    cluster.machines["rs-02"].state = Power.PAUSED
    red(assertions.survivors_have_quorum, context, match="the survivors are: none")


def test_survivor_without_pacemaker_need_not_report(context, monkeypatch):
    real = context.cluster.stack.state

    def state(node=None, within=10.0):
        if node == "rs-01":
            raise ClusterSilent("no member reports the cluster's state", nodes=("rs-01",))
        return real(node, within)

    monkeypatch.setattr(context.cluster.stack, "state", state)
    green(assertions.survivors_have_quorum, context)
    context.cluster.stack.changes = {"quorate": False}
    red(assertions.survivors_have_quorum, context, match="has quorum, but the partition of its DC")


def test_restarted_node_is_not_a_survivor(context, emit):
    context.cluster.quorum["rs-02"] = {"quorate": False, "members": ["rs-02"]}
    green(assertions.survivors_have_quorum, context)
    emit("rs-01", "power.on")
    red(assertions.survivors_have_quorum, context, match="the survivors are: rs-02")
    emit("rs-02", "power.on")
    red(assertions.survivors_have_quorum, context, match="the survivors are: none")


def test_runs_nowhere(context, hold):
    green(assertions.runs_nowhere, context, "web", SOON)
    hold("rs-02", "mount /srv/www")
    red(assertions.runs_nowhere, context, "web", SOON, match="rs-02 holds the mount")
    context.cluster.machines["rs-02"].power_off()
    red(assertions.runs_nowhere, context, "web", SOON, match="happened after 0.7 s")
    green(assertions.runs_nowhere, context, "web", "5")


@pytest.mark.parametrize("part", ["mount /srv/www", "address 192.168.98.244", "listen 80"])
def test_every_resource_counts(context, hold, part):
    hold("rs-01", part)
    red(assertions.runs_nowhere, context, "web", SOON, match="rs-01 holds")
    red(assertions.node_stops, context, A, "web", SOON, match="rs-01 holds")


def test_resources_of_other_services_do_not_count(tmp_path):
    with make_cluster(load_topology("services-3"), tmp_path) as cluster:
        context, services = make_context(cluster, tmp_path, "web"), cluster.topology.services
        node = context.node(A)
        cluster.log.add(events.Address(node=node, ip=str(services["app"].vip.address), present=True))
        green(assertions.runs_nowhere, context, "web", "5")
        green(assertions.node_stops, context, A, "web", "5")
        cluster.log.add(events.Address(node=node, ip=str(services["web"].vip.address), present=True))
        red(assertions.runs_nowhere, context, "web", "5")
        red(assertions.node_stops, context, A, "web", "5")


def test_shared_port_counts_for_neither_service(context, hold):
    web = context.cluster.topology.services["web"]
    other = web.model_copy(update={"group": (web.daemon,)})
    context.cluster.topology = context.cluster.topology.model_copy(update={"services": {"web": web, "other": other}})
    hold("rs-01", "listen 80")
    green(assertions.node_stops, context, A, "web", "5")


def test_service_without_observable_resources_uses_the_cluster_status(tmp_path):
    """An agent without a port, address or disk has no resource that a guest agent could observe."""
    alone = {"services": {"web": {"group": [{"kind": "resource", "agent": "ocf:pacemaker:Dummy"}]}}}
    with make_cluster(load_with_overrides("web-iscsi", [], alone, "a test"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        red(assertions.runs_nowhere, context, "web", SOON, match="the cluster runs it on rs-01")
        red(assertions.node_stops, context, A, "web", SOON, match="the cluster runs it on rs-01")
        cluster.stack.changes = {"resources": ()}
        fault_was(context, 0)
        green(assertions.runs_nowhere, context, "web", "5")
        green(assertions.node_stops, context, A, "web", "5")


def test_node_stops(context, hold):
    hold("rs-01", "address 192.168.98.244")
    red(assertions.node_stops, context, A, "web", SOON, match="rs-01 holds the address")
    fault_was(context, 0)
    context.clock.soon(4.5, lambda: hold("rs-01", "address 192.168.98.244", present=False))
    green(assertions.node_stops, context, A, "web", "5")


def test_a_service_on_a_hung_node_does_not_run_nowhere(context, hold):
    hold("rs-02", "mount /srv/www")
    context.cluster.machines["rs-02"].pause()
    red(assertions.runs_nowhere, context, "web", SOON, match="rs-02 holds the mount")


@pytest.mark.parametrize(("node", "message"), [(A, "when it went off"), (B, "was not running it")])
def test_neither_a_fenced_nor_an_idle_node_stops_a_service(context, emit, node, message):
    emit("rs-01", "listen", port=80, present=True)
    context.clock.sleep(0.1)
    emit("rs-01", "power.off", why="fence")
    red(assertions.node_stops, context, node, "web", "5", match=message)


def test_rejoins(context):
    cluster = context.cluster
    green(assertions.rejoins, context, A, SOON)
    cluster.machines["rs-01"].state = Power.OFF
    red(assertions.rejoins, context, A, SOON, match="rs-01 online again")
    cluster.stack.broken = ClusterError("no member reports the cluster's state")
    red(assertions.rejoins, context, A, SOON, match="rs-01 online again")


def test_a_pending_member_has_not_rejoined(context):
    changes, peer = context.cluster.stack.changes, MemberState("rs-02", online=True)
    changes["members"] = (MemberState("rs-01", online=True, pending=True), peer)
    red(assertions.rejoins, context, A, SOON, match="rs-01 online again")
    changes["members"] = (MemberState("rs-01", online=True), peer)
    fault_was(context, 0)
    green(assertions.rejoins, context, A, SOON)


@pytest.mark.parametrize("state", ["standby", "maintenance"])
def test_an_idle_member_has_rejoined_but_is_not_online(context, state):
    green(assertions.all_online, context, SOON)
    members = MemberState("rs-01", online=True), MemberState("rs-02", online=True, **{state: True})
    context.cluster.stack.changes["members"] = members
    green(assertions.rejoins, context, B, SOON)
    red(assertions.all_online, context, SOON, match=f"rs-02: it is in {state}")


def test_has_recovered(context):
    green(assertions.has_recovered, context, SOON)
    context.cluster.answering["web"] = False
    red(assertions.has_recovered, context, SOON, match="web does not answer on its VIP")
    context.cluster.answering["web"] = True
    with pytest.raises(Undecided, match="move this step up"):
        assertions.has_recovered(context, SOON)


def test_same_configuration(context):
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, "5f1e  -\n")
    green(assertions.same_configuration, context)
    context.cluster.sessions["rs-02"].answer = lambda command: (0, "a0b1  -\n")
    red(assertions.same_configuration, context, match="rs-01 5f1e, rs-02 a0b1")


def test_no_configuration_is_not_the_same_configuration(context):
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, f"{hashlib.sha256().hexdigest()}  -\n")
    red(assertions.same_configuration, context, match="no configuration on rs-01, rs-02")


def test_the_audit_covers_the_file_systems_of_the_services(context):
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, "df /dev/sdb 100 97 3 97% /srv/www" if "/srv/www" in command else "")
    red(assertions.audited, context, match="/srv/www has only 3 % free")


def test_a_service_does_not_stay_on_a_node_that_reboots(context, emit, reply):
    context.clock.soon(1, lambda: emit("rs-01", "power.off", why="fence"))
    with keep(context, reply, "rs-01"):
        red(assertions.stays, context, "web", A, "5", match="rs-01 went off")


def test_audited(context):
    passing = (
        "df Filesystem 1024-blocks Used Available Capacity Mounted on\ndf /dev/root 1000 400 600 40% /\n"
        "df tmpfs 1000 10 990 1% /var/log\nlog /var/log/corosync/corosync.log 812\n"
    )
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, passing)
    green(assertions.audited, context)
    for line, pattern in (
        ("core /var/lib/pacemaker/cores/core.812", "rs-02: core file .*/core.812"),
        ("crash [ 12.1] corosync[99]: segfault at 0 ip 00", "rs-02: a process crashed: .*segfault"),
        ("df /dev/sdb 100 97 3 97% /srv", "rs-02: /srv has only 3 % free"),
        ("log /var/log/pacemaker/pacemaker.log 0", "rs-02: nothing was logged to .*pacemaker.log"),
    ):
        context.cluster.sessions["rs-02"].answer = lambda command, line=line: (0, f"{passing}{line}\n")
        red(assertions.audited, context, match=pattern)


# -- common behaviour ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("words", ["the moon", "node rs-09", 'node "rs 01"', "rs-09", "the second standby"])
def test_an_unknown_node_is_not_the_clusters_failure(context, words):
    with pytest.raises(ClusterError, match="is not a node of this topology; use the active node"):
        assertions.is_fenced(context, words, SOON)


@pytest.mark.parametrize(
    ("words", "node"),
    [
        (A, "rs-01"),
        (B, "rs-02"),
        ("the node that holds the VIP", "rs-01"),
        ("node rs-02", "rs-02"),
        ('the node "san-01"', "san-01"),
        ("the storage host", "san-01"),
    ],
)
def test_roles_are_resolved(context, words, node):
    assert context.node(words) == node


def test_roles_are_fixed_when_the_scenario_begins(context):
    context.cluster.owners["web"] = "rs-02"
    assert context.node(A) == "rs-01"


def test_unmet_wait_makes_the_run_invalid(context, emit):
    with pytest.raises(FaultError, match="waited .* for the moon"):
        context.await_event(lambda event: event.kind == "moon", 0.1, "the moon")
    emit(None, "scenario.end")
    evidence = interim(context, "evidence")
    assert evidence.verdict is Verdict.INVALID
    assert "awaited" in [event["data"].get("fault") for event in evidence.evidence]
    assert [event.data["reason"] for event in context.run.log.events() if event.kind == "fault.unconfirmed"] == [
        "waited 0.1 s for the moon; it did not happen"
    ]
    emit(None, "moon")
    assert context.await_event(lambda event: event.kind == "moon", 0.1, "the moon") >= 0


def test_a_relocation_before_the_fault_does_not_count(context, reply):
    reply("rs-02")
    reply(ok=False)  # nor does a restart in place
    context.clock.sleep(0.001)
    acted(context)
    context.clock.sleep(0.001)
    reply("rs-02")
    red(assertions.relocates, context, "web", B, SOON, match="where it ran already")
    reply("rs-01")
    red(assertions.relocates, context, "web", B, "2", match="answered by rs-02")
    reply("rs-02")
    assertions.relocates(context, "web", B, "60")


def test_the_audit_reports_a_kernel_panic(context, emit):
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, "df /dev/root 1000 400 600 40% /")
    emit("rs-02", "power.off", why="crash")
    red(assertions.audited, context, match="rs-02: the kernel crashed")


def test_a_state_with_a_deadline_must_outlast_a_scheduled_step_that_is_due(context, emit, hold):
    context.anchors.after("the standby boots", 5, lambda: hold("rs-02", "mount /srv/www"), "a late step")
    emit("rs-02", "agent.start")
    try:
        red(assertions.runs_nowhere, context, "web", "30")
    finally:
        context.anchors.end()


@pytest.mark.parametrize("within", ["10", "30"])
def test_a_scheduled_step_moves_no_deadline(context, emit, hold, within):
    def mount_for_a_while() -> None:
        with context.windows.acting(Change.FAULT):
            hold("rs-02", "mount /srv/www")
        context.clock.soon(20, lambda: hold("rs-02", "mount /srv/www", present=False))

    context.anchors.after("the standby boots", 20, mount_for_a_while, "a late step")
    emit("rs-02", "agent.start")
    context.clock.sleep(21)
    red(assertions.runs_nowhere, context, "web", within)


def test_a_service_that_came_back_has_not_stayed_whatever_other_steps_expect(context, reply):
    reply("rs-01")
    context.clock.sleep(1)
    acted(context)
    context.clock.sleep(1)
    reply("rs-02")
    context.clock.sleep(1)
    with keep(context, reply, "rs-01"):
        red(assertions.stays, context, "web", A, "1", match="web was answered by rs-02")
        green(assertions.relocates, context, "web", A, "30")
        red(assertions.stays, context, "web", A, "1")


@pytest.mark.parametrize("policy", ["ignore", "freeze"])
def test_quorum_cannot_be_asserted_where_services_may_run_without_it(judged, policy):
    topology = load_with_overrides("web-iscsi", (), {"stack": {"quorum": {"without_quorum": policy}}}, "the test")
    with pytest.raises(FaultError, match="offers no stop without quorum"):
        Scenario(judged(Log(topology))).expect_invariant("no service without quorum")
