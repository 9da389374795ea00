"""The Then steps of ``fenceline.steps.assertions``, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, ClusterSilent, FaultError, Undecided
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology, load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.scenario.timed_assertions import DeadlineMissed
from fenceline.steps import assertions, directors
from tests.fakes import make_cluster, make_context
from tests.steps.colours import SOON, A, B, fault_was, green, keep, red


def test_relocates(stage, reply):
    reply("rs-01")
    red(assertions.relocates, stage, "web", B, SOON, match="web answered by rs-02: not within")
    reply("rs-02", ok=False)
    reply("rs-02", service="other")
    reply("rs-02", asked=60)  # sent before the fault
    red(assertions.relocates, stage, "web", B, "0.1")
    fault_was(stage, 0.01)
    reply("rs-02")
    green(assertions.relocates, stage, "web", B, "5")


def test_failed_relocation_hints_at_boot_time(stage, reply):
    """A fenced node that boots in 3 s can take the service back before the standby is promoted."""
    fault_was(stage, 4)
    stage.run.log.record("machine", "rs-01", "power.on", {})
    reply("rs-01")
    red(assertions.relocates, stage, "web", B, SOON, match="it runs on rs-01, which started again .* boot_time: 30s")


def test_late_relocation_fails(stage, reply):
    fault_was(stage, 40)
    reply("rs-02")
    red(assertions.relocates, stage, "web", B, "30", match="too late, after 40")


def test_answers(stage, reply):
    reply("rs-01", ok=False)
    reply("rs-01", asked=60)
    reply("rs-01", service="other")
    red(assertions.answers, stage, "web", SOON, match="web answering: not within")
    reply(None)
    green(assertions.answers, stage, "web", "5")


def test_answers_by_a_node_that_is_lost_do_not_count(stage, reply):
    log = stage.run.log
    log.record(
        "fault",
        None,
        "fault.begin",
        {"id": 1, "fault": "cut-off", "targets": ["rs-01"], "params": {}, "cost": {"lost": ["rs-01"]}},
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    with keep(stage, reply, "rs-01"):
        red(assertions.answers, stage, "web", "4", match="web answering: not within")
    fault_was(stage, 0)
    with keep(stage, reply, "rs-02"):
        green(assertions.answers, stage, "web", "5")


def test_answers_count_if_all_nodes_are_lost(stage, reply):
    """Lost nodes are known from impacts. If all are lost, impacts cannot say which replies to ignore."""
    log = stage.run.log
    log.record(
        "fault",
        None,
        "fault.begin",
        {
            "id": 1,
            "fault": "meteorite",
            "targets": ["rs-01", "rs-02"],
            "params": {},
            "cost": {"lost": ["rs-01", "rs-02"]},
        },
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    with keep(stage, reply, "rs-01"):
        green(assertions.answers, stage, "web", "5")


def test_stops_answering(stage, reply):
    reply("rs-01")
    reply(None, ok=False, asked=60)
    reply(None, ok=False, service="other")
    red(assertions.stops_answering, stage, "web", SOON, match="web not answering: not within")
    reply(None, ok=False)
    green(assertions.stops_answering, stage, "web", "5")


def test_stays(stage, reply):
    with keep(stage, reply, "rs-01"):
        green(assertions.stays, stage, "web", A, "5")
        reply("rs-02")  # sent before the step, so it does not count
        green(assertions.stays, stage, "web", A, "5")
        stage.clock.soon(4.9, reply, "rs-02")
        red(assertions.stays, stage, "web", A, "5", match="web was answered by a node other than rs-01")


def test_stays_with_real_servers(tmp_path, monkeypatch):
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        vip = {"ip": "192.168.70.200", "device": "eth1"}
        monkeypatch.setattr(cluster.agents, "holdings_of", lambda node: [f"address {vip['ip']}"] * (node == "lb1"))

        def answer():
            data = {
                "service": "web",
                "ok": True,
                "sent_ns": context.clock.now_ns(),
                "from": "www1",
                "status": 200,
                "error": None,
            }
            cluster.log.record("client", "www1", "reply", data)

        context.clock.soon(0.2, answer)
        green(assertions.stays, context, "web", A, "0.1")
        red(assertions.stays, context, "web", B, "0.1", match="lb2 does not have 192.168.70.200; it has nothing")
        red(assertions.stays, context, "web", A, "0.1", match="web answered")
        context.clock.soon(4.9, cluster.log.record, "guest", "lb2", "address", {**vip, "present": True})
        red(assertions.stays, context, "web", A, "5", match="192.168.70.200 on a node other than lb1")


def test_request_sent_during_injection_does_not_count(stage, say, reply):
    """On a busy host, 185 ms can pass between the start of the step and the power cut."""
    fault_was(stage, 5)
    reply("rs-01", asked=4.9)
    reply("rs-02", asked=4.9)
    say(None, "fault.injected", seconds_ago=4.8, id=1)
    say("rs-01", "listen", port=80, present=True)
    red(assertions.answers, stage, "web", "5.2", match="web answering: not within")
    red(assertions.relocates, stage, "web", B, "5.2", match="web answered by rs-02: not within")
    red(assertions.restarted_in_place, stage, "web", A, "5.2", match="web answered by rs-01: not within")
    red(directors.machine_answers, stage, A, "web", "5.2", match="web answered by rs-01: not within")


def test_stays_needs_a_reply(stage, reply):
    reply("rs-01")
    red(assertions.stays, stage, "web", A, "0.05", match="web answered by rs-01")


def test_stays_down(stage, reply):
    reply("rs-01")  # before the step began
    green(assertions.stays_down, stage, "web", "0.1")
    with keep(stage, reply, "rs-02", ok=False):
        green(assertions.stays_down, stage, "web", "5")
    with keep(stage, reply, "rs-02"):
        red(assertions.stays_down, stage, "web", "5", match="web answered")


def test_restarted_in_place(stage, say, reply):
    reply("rs-01")
    say("rs-01", "listen", port=80, present=False)
    say("rs-01", "listen", port=81, present=True)
    say("rs-02", "listen", port=80, present=True)
    red(assertions.restarted_in_place, stage, "web", A, SOON, match="web's daemon restarted on rs-01: not within")
    fault_was(stage, 0)
    say("rs-01", "listen", port=80, present=True)
    red(assertions.restarted_in_place, stage, "web", A, SOON, match="web answered by rs-01: not within")
    fault_was(stage, 0)
    say("rs-01", "listen", port=80, present=True)
    reply("rs-01")
    green(assertions.restarted_in_place, stage, "web", A, "5")


# -- quorum and membership -----------------------------------------------------------------------------------------


def test_loses_quorum(stage, say):
    say("rs-01", "quorum", quorate=True, members=["rs-01"])
    say("rs-02", "quorum", quorate=False, members=["rs-02"])
    red(assertions.loses_quorum, stage, A, SOON, match="rs-01 without quorum: not within")
    say("rs-01", "quorum", quorate=False, members=["rs-01"])
    green(assertions.loses_quorum, stage, A, "5")


def test_survivors_have_quorum(stage):
    cluster = stage.cluster
    cluster.machines["rs-01"].state = Power.OFF
    cluster.quorum["rs-01"] = None
    green(assertions.survivors_have_quorum, stage)
    cluster.stack.changes = {"quorate": False}
    red(assertions.survivors_have_quorum, stage, match="rs-02 has quorum, but the partition of its DC")
    cluster.stack.changes = {}
    cluster.quorum["rs-02"] = {"quorate": False, "members": ["rs-02"]}
    red(assertions.survivors_have_quorum, stage, match="no surviving node has quorum; the survivors are: rs-02")
    cluster.quorum["rs-02"] = None
    red(assertions.survivors_have_quorum, stage)
    cluster.quorum["rs-01"] = {"quorate": True, "members": ["rs-01"]}  # an old report of a node that is off
    red(assertions.survivors_have_quorum, stage)
    cluster.machines["rs-02"].state = Power.PAUSED
    red(assertions.survivors_have_quorum, stage, match="the survivors are: none")


def test_survivor_without_pacemaker_need_not_report(stage, monkeypatch):
    real = stage.cluster.stack.state

    def state(node=None, within=10.0):
        if node == "rs-01":
            raise ClusterSilent("no member reports the cluster's state", nodes=("rs-01",))
        return real(node, within)

    monkeypatch.setattr(stage.cluster.stack, "state", state)
    green(assertions.survivors_have_quorum, stage)
    stage.cluster.stack.changes = {"quorate": False}
    red(assertions.survivors_have_quorum, stage, match="has quorum, but the partition of its DC")


def test_restarted_node_is_not_a_survivor(stage, say):
    stage.cluster.quorum["rs-02"] = {"quorate": False, "members": ["rs-02"]}
    green(assertions.survivors_have_quorum, stage)
    say("rs-01", "power.on")
    red(assertions.survivors_have_quorum, stage, match="the survivors are: rs-02")
    say("rs-02", "power.on")
    red(assertions.survivors_have_quorum, stage, match="the survivors are: none")


def test_runs_nowhere(stage):
    cluster = stage.cluster
    green(assertions.runs_nowhere, stage, "web", SOON)
    cluster.holdings = {"rs-02": ["mount /srv/www"]}
    red(assertions.runs_nowhere, stage, "web", SOON, match="no node to hold a resource of web")
    cluster.machines["rs-02"].state = Power.OFF
    with pytest.raises(
        Undecided, match=r"true [\d.]+ s after the fault, but it is unknown whether it was true within 0.2 s"
    ):
        assertions.runs_nowhere(stage, "web", SOON)
    fault_was(stage, 0)
    green(assertions.runs_nowhere, stage, "web", SOON)


@pytest.mark.parametrize("part", ["mount /srv/www", "address 192.168.98.244", "listen 80"])
def test_every_resource_counts(stage, part):
    stage.cluster.holdings = {"rs-01": [part]}
    red(assertions.runs_nowhere, stage, "web", SOON, match="no node to hold a resource of web")
    fault_was(stage, 0)
    red(assertions.node_stops, stage, A, "web", SOON, match="rs-01 to have stopped web")


def test_resources_of_other_services_do_not_count(tmp_path):
    """Other services are ignored, and no resource of this one is overlooked."""
    with make_cluster(load_topology("services-3"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        services = cluster.topology.services
        mine = services["web"]
        theirs = [
            f"{kind} {value}"
            for name, other_service in services.items()
            if name != "web"
            for kind, value in (
                ("address", other_service.vip and other_service.vip.address),
                ("mount", other_service.filesystem and other_service.filesystem.mountpoint),
                ("listen", other_service.daemon and other_service.daemon.port),
            )
            if value
        ]
        assert theirs
        node = context.node(A)
        cluster.holdings = {name: theirs for name in cluster.topology.cluster_nodes}
        for step in (
            lambda: assertions.runs_nowhere(context, "web", "5"),
            lambda: assertions.node_stops(context, A, "web", "5"),
        ):
            cluster.holdings[node] = theirs
            fault_was(context, 0)
            green(step)
            cluster.holdings[node] = [*theirs, f"address {mine.vip.address}"]
            red(step, match="to hold a resource of web|to have stopped web")


def test_shared_port_counts_for_neither_service(stage):
    web = stage.cluster.topology.services["web"]
    both = stage.cluster.topology.model_copy(update={"services": {"web": web, "other": web}})
    stage.cluster.topology = both
    stage.cluster.holdings = {"rs-01": ["listen 80"]}
    green(assertions.node_stops, stage, A, "web", "5")


def test_service_without_observable_resources_uses_the_cluster_status(tmp_path):
    """An agent without a port, address or disk has no resource that a guest agent could observe."""
    alone = {"services": {"web": {"group": [{"kind": "resource", "agent": "ocf:pacemaker:Dummy"}]}}}
    with make_cluster(load_with_overrides("web-iscsi", [], alone, "a test"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        red(assertions.runs_nowhere, context, "web", SOON, match="no node to hold a resource of web")
        red(assertions.node_stops, context, A, "web", SOON, match="rs-01 to have stopped web")
        cluster.stack.changes = {"resources": ()}
        fault_was(context, 0)
        green(assertions.runs_nowhere, context, "web", "5")
        green(assertions.node_stops, context, A, "web", "5")


def test_node_stops(stage):
    cluster = stage.cluster
    cluster.holdings = {"rs-01": ["address 192.168.98.244"], "rs-02": []}
    red(assertions.node_stops, stage, A, "web", SOON, match="rs-01 to have stopped web")
    fault_was(stage, 0)
    green(assertions.node_stops, stage, B, "web", SOON)
    stage.clock.soon(4.5, cluster.holdings.clear)
    green(assertions.node_stops, stage, A, "web", "5")


def test_rejoins(stage):
    cluster = stage.cluster
    green(assertions.rejoins, stage, A, SOON)
    cluster.machines["rs-01"].state = Power.OFF
    red(assertions.rejoins, stage, A, SOON, match="rs-01 online again")
    cluster.stack.broken = ClusterError("no member reports the cluster's state")
    red(assertions.rejoins, stage, A, SOON, match="rs-01 online again")


def test_has_recovered(stage):
    green(assertions.has_recovered, stage, SOON)
    stage.cluster.answering["web"] = False
    red(assertions.has_recovered, stage, SOON, match="web does not answer on its VIP")
    stage.cluster.answering["web"] = True
    with pytest.raises(Undecided, match="the cluster is healthy: true"):
        assertions.has_recovered(stage, SOON)


def test_same_configuration(stage):
    for session in stage.cluster.sessions.values():
        session.answer = lambda command: (0, "5f1e  -\n")
    green(assertions.same_configuration, stage)
    stage.cluster.sessions["rs-02"].answer = lambda command: (0, "a0b1  -\n")
    red(assertions.same_configuration, stage, match="rs-01 5f1e, rs-02 a0b1")


def test_audited(stage):
    fine = (
        "df Filesystem 1024-blocks Used Available Capacity Mounted on\ndf /dev/root 1000 400 600 40% /\n"
        "df tmpfs 1000 10 990 1% /var/log\nlog /var/log/corosync/corosync.log 812\n"
    )
    for session in stage.cluster.sessions.values():
        session.answer = lambda command: (0, fine)
    green(assertions.audited, stage)
    for line, pattern in (
        ("core /var/lib/pacemaker/cores/core.812", "rs-02: core file .*/core.812"),
        ("crash [ 12.1] corosync[99]: segfault at 0 ip 00", "rs-02: a process crashed: .*segfault"),
        ("df /dev/sdb 100 97 3 97% /srv", "rs-02: /srv has only 3 % free"),
        ("log /var/log/pacemaker/pacemaker.log 0", "rs-02: nothing was logged to .*pacemaker.log"),
    ):
        stage.cluster.sessions["rs-02"].answer = lambda command, line=line: (0, f"{fine}{line}\n")
        red(assertions.audited, stage, match=pattern)


# -- common behaviour ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("words", ["the moon", "node rs-09", 'node "rs 01"', "rs-01", "the second standby"])
def test_an_unknown_node_is_not_the_clusters_failure(stage, words):
    with pytest.raises(ClusterError, match="is not a node of this topology; use the active node"):
        assertions.is_fenced(stage, words, SOON)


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
def test_roles_are_resolved(stage, words, node):
    assert stage.node(words) == node


def test_roles_are_fixed_when_the_scenario_begins(stage):
    stage.cluster.owners["web"] = "rs-02"
    assert stage.node(A) == "rs-01"


def test_unmet_wait_makes_the_run_invalid(stage, say):
    with pytest.raises(FaultError, match="waited .* for the moon"):
        stage.await_event(lambda event: event.kind == "moon", 0.1, "the moon")
    say(None, "scenario.end")
    evidence = stage.judge.check("evidence")
    assert evidence.verdict is Verdict.INVALID
    assert "awaited" in [event["data"].get("fault") for event in evidence.evidence]
    assert [event.data["reason"] for event in stage.run.log.events() if event.kind == "fault.unconfirmed"] == [
        "waited 0.1 s for the moon; it did not happen"
    ]
    say(None, "moon")
    assert stage.await_event(lambda event: event.kind == "moon", 0.1, "the moon") >= 0


def test_missed_deadline_is_a_failed_assertion():
    assert issubclass(DeadlineMissed, AssertionError)
