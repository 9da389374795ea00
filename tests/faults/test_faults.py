"""The basic faults: injection, confirmation and healing, and the errors when any of them has no effect."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from fenceline.core.errors import ClusterError, FaultError, MachineError
from fenceline.faults import FAULTS, make_fault
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from tests.fakes import make_cluster
from tests.faults.faults_helpers import NODE, heal, inject, ticking

# -- nodes ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "state", "call"),
    [("power-off", Power.OFF, "power_off power_off"), ("panic", Power.OFF, "panic"), ("hang", Power.PAUSED, "pause")],
)
def test_node_fault_is_injected_and_healed(cluster, name, state, call):
    with ticking(cluster):
        active = cluster.faults.inject(make_fault(name, node=NODE))
        machine = cluster.machines[NODE]
        assert machine.power() is state and machine.calls == [call]
        assert active.fault.targets == (NODE,)
        cluster.faults.heal(active)
        assert machine.power() is Power.ON


@pytest.mark.parametrize("name", ["power-off", "panic", "hang"])
def test_unconfirmed_without_a_power_event(cluster, name):
    cluster.machines[NODE].stuck = "quiet"
    fault, since = inject(cluster, name, node=NODE)
    with pytest.raises(FaultError, match="not confirmed: waited"):
        fault.confirm(cluster, since)


@pytest.mark.parametrize("name", ["power-off", "panic", "hang"])
def test_unconfirmed_while_the_agent_ticks(cluster, name):
    with ticking(cluster, while_off=True):
        fault, since = inject(cluster, name, node=NODE)
        with pytest.raises(FaultError, match="not confirmed: rs-01's agent still runs"):
            fault.confirm(cluster, since)


def test_power_event_of_another_node_does_not_confirm(cluster):
    fault, since = inject(cluster, "power-off", node="rs-02")
    with pytest.raises(FaultError, match="not confirmed"):
        make_fault("power-off", node=NODE).confirm(cluster, since)


def test_power_event_before_the_fault_does_not_confirm(cluster):
    fault, _ = inject(cluster, "power-off", node=NODE)
    with pytest.raises(FaultError, match="not confirmed"):
        fault.confirm(cluster, cluster.clock.now_ns())


@pytest.mark.parametrize("name", ["power-off", "panic", "hang", "cpu-overload"])
def test_node_that_does_not_return_is_not_healed(cluster, name):
    fault = make_fault(name, node=NODE)
    with pytest.raises(FaultError, match="a tick of rs-01's agent"):
        fault.confirm_healed(cluster)


def test_tick_of_another_node_does_not_confirm_healing(cluster):
    with ticking(cluster, "rs-02"), pytest.raises(FaultError):
        make_fault("power-off", node=NODE).confirm_healed(cluster)


@pytest.mark.parametrize("name", ["power-off", "hang"])
def test_healing_leaves_a_running_node_alone(cluster, name):
    """Fencing has already switched it on. Healing must be idempotent."""
    fault = make_fault(name, node=NODE)
    heal(cluster, fault)
    assert cluster.machines[NODE].calls == []


def test_healing_switches_on_a_node_fenced_while_hung(cluster):
    fault, _ = inject(cluster, "hang", node=NODE)
    cluster.machines[NODE].power_off("fence")
    heal(cluster, fault)
    assert cluster.machines[NODE].calls[-1] == "start"


def test_watchdog_of_a_hung_node_keeps_running(tmp_path):
    """Otherwise a hung node of an SBD pair is never reset, and a correct cluster mounts its disk twice."""
    with make_cluster(load_topology("web-iscsi-sbd"), tmp_path) as cluster:
        for node, dead, call in (("rs-01", (), "pause 5"), ("rs-02", ("rs-02",), "pause"), ("san-01", (), "pause")):
            cluster.faults = SimpleNamespace(
                active_by_name=lambda name, dead=dead: [
                    SimpleNamespace(fault=make_fault(name, node=dead_node)) for dead_node in dead
                ]
            )
            make_fault("hang", node=node).inject(cluster)
            assert cluster.machines[node].calls == [call]


def test_a_node_that_can_not_be_switched_on_is_not_healed(cluster):
    fault, _ = inject(cluster, "power-off", node=NODE)
    cluster.machines[NODE].stuck = "start"
    with pytest.raises(MachineError, match="rs-01 does not start"):
        heal(cluster, fault)


@pytest.mark.parametrize("name", ["power-off", "panic", "hang"])
def test_unknown_node_is_refused(cluster, name):
    with pytest.raises(FaultError, match="no node 'moon' in web-iscsi; there are rs-01"):
        cluster.faults.inject(make_fault(name, node="moon"))


# -- networks ------------------------------------------------------------------------------------------------------


def test_cables_are_unplugged_and_plugged_in(cluster):
    active = cluster.faults.inject(make_fault("network-cut", node=NODE, networks=("storage", "heartbeat")))
    assert cluster.machines[NODE].cut == {"storage", "heartbeat"}
    cluster.faults.heal(active)
    assert cluster.machines[NODE].cut == set()


def test_cut_is_unconfirmed_while_arp_is_answered(cluster):
    fault, since = inject(cluster, "network-cut", node=NODE, networks=("storage", "heartbeat"))
    cluster.fabric.arp = {(NODE, "heartbeat"), ("rs-02", "storage")}
    with pytest.raises(FaultError, match="rs-01 still answers ARP on heartbeat$"):
        fault.confirm(cluster, since)


def test_cable_that_stays_unplugged_is_not_healed(cluster):
    fault, _ = inject(cluster, "network-cut", node=NODE, networks=("storage",))
    cluster.machines[NODE].stuck = "link"
    heal(cluster, fault)
    with pytest.raises(FaultError, match="the cables of rs-01 in storage are still unplugged"):
        fault.confirm_healed(cluster)


def test_cable_without_traffic_is_not_healed(cluster):
    fault, _ = inject(cluster, "network-cut", node=NODE, networks=("storage", "heartbeat"))
    heal(cluster, fault)
    cluster.fabric.arp = {(NODE, "heartbeat")}
    with pytest.raises(FaultError, match="rs-01 does not answer ARP on storage$"):
        fault.confirm_healed(cluster)


def test_healing_a_node_that_is_off_checks_only_the_links(cluster):
    fault, _ = inject(cluster, "network-cut", node=NODE, networks=("storage",))
    cluster.machines[NODE].power_off("fence")
    heal(cluster, fault)
    assert fault.confirm_healed(cluster) == {"links": "up", "arp": "rs-01 does not run"}


def test_network_that_the_node_lacks_is_refused(cluster):
    with pytest.raises(FaultError, match="san-01 is not connected to 'service'; its networks are storage, management"):
        cluster.faults.inject(make_fault("network-cut", node="san-01", networks=("storage", "service")))
    assert cluster.machines["san-01"].cut == set()


@pytest.mark.parametrize(("node", "networks"), [("san-01", ("storage", "service")), ("moon", ("storage",))])
def test_healing_a_refused_cut_does_nothing(cluster, node, networks):
    with pytest.raises(FaultError):
        cluster.faults.inject(make_fault("network-cut", node=node, networks=networks))
    assert cluster.faults.heal_all() == []


def test_cables_are_cut_in_order_and_restored_in_reverse(cluster):
    order = []
    for name in (NODE, "rs-02"):
        link = cluster.machines[name].link("heartbeat")

        class RecordingLink(type(link)):
            def down(self):
                super().down()
                order.append(f"{self.machine.name} down")

            def up(self):
                super().up()
                order.append(f"{self.machine.name} up")

        cluster.machines[name].link = lambda network, name=name, link_class=RecordingLink: link_class(
            cluster.machines[name], network
        )
    active = cluster.faults.inject(
        make_fault("cut-one-by-one", nodes="rs-01,rs-02", networks="heartbeat", interval=0.1)
    )
    assert active.evidence["rs-01"] == active.evidence["rs-02"] == "no answer for 300 ms"
    cluster.faults.heal(active)
    assert order == ["rs-01 down", "rs-02 down", "rs-02 up", "rs-01 up"]


def test_one_working_cable_leaves_the_fault_unconfirmed(cluster):
    fault, since = inject(cluster, "cut-one-by-one", nodes="rs-01,rs-02", networks="heartbeat", interval=0.1)
    cluster.fabric.arp = {("rs-02", "heartbeat")}
    with pytest.raises(FaultError, match="rs-02 still answers ARP"):
        fault.confirm(cluster, since)


def test_no_cable_is_cut_if_one_does_not_exist(cluster):
    with pytest.raises(FaultError, match="san-01 is not connected to 'service'"):
        cluster.faults.inject(make_fault("cut-one-by-one", nodes="rs-01,san-01", networks="service"))
    assert cluster.machines["rs-01"].cut == set()


def counters(seen, dropped):
    return json.dumps(
        {
            "nftables": [{"metainfo": {}}]
            + [
                {"counter": {"family": "bridge", "name": name, "packets": packets, "bytes": 0}}
                for name, packets in (("seen", seen), ("all", seen), ("dropped", dropped))
            ]
        }
    )


@pytest.fixture
def nft(cluster):
    """Script the output of nft: counters and tables."""
    state = {"counters": (1000, 100), "tables": "table bridge fl_links\n"}

    def answer(arguments):
        command_line = " ".join(arguments)
        if "counters" in command_line:
            return counters(*state["counters"])
        if "list tables" in command_line:
            return state["tables"]
        return ""

    cluster.fabric.answer = answer
    return state


def test_packets_are_dropped_at_switch_ingress(cluster, nft):
    fault, since = inject(cluster, "packet-drop", network="heartbeat", percent=10)
    ((arguments, rules),) = cluster.fabric.commands
    assert arguments == ("nft", "-f", "-")
    assert "{ t0n0, t1n0 }" in rules and "t2" not in rules  # san-01 is not in this network
    assert "mod 10000 < 1000 counter name dropped drop" in rules
    assert fault.confirm(cluster, since) == {"packets": 1000, "dropped": 100, "percent": 10.0}
    assert fault.targets == ()


@pytest.mark.parametrize(
    ("percent", "seen", "dropped"),
    [(10, 1000, 0), (10, 1000, 200), (10, 1000, 50), (95, 1000, 800), (95, 1000, 1000), (1, 2000, 100)],
)
def test_wrong_loss_rate_is_unconfirmed(cluster, nft, percent, seen, dropped):
    nft["counters"] = (seen, dropped)
    with pytest.raises(FaultError, match=f"not confirmed: .* of {seen} packets dropped, {percent} % wanted"):
        make_fault("packet-drop", network="heartbeat", percent=percent).confirm(cluster, 0)


def test_a_total_loss_needs_few_packets_because_the_senders_give_up(cluster, nft):
    nft["counters"] = (5, 5)
    assert make_fault("packet-drop", network="heartbeat", percent=100).confirm(cluster, 0)["percent"] == 100


@pytest.mark.parametrize(("percent", "seen", "dropped"), [(10, 59, 6), (1, 400, 4), (50, 0, 0), (100, 4, 4)])
def test_too_few_packets_are_unconfirmed(cluster, nft, percent, seen, dropped):
    nft["counters"] = (seen, dropped)
    with pytest.raises(FaultError, match=f"only {seen} packets on heartbeat in 20 s"):
        make_fault("packet-drop", network="heartbeat", percent=percent).confirm(cluster, 0)


@pytest.mark.parametrize(
    ("percent", "seen", "dropped"), [(10, 1000, 100), (10, 1000, 120), (95, 200, 190), (100, 500, 500), (1, 1000, 10)]
)
def test_requested_loss_rate_is_confirmed(cluster, nft, percent, seen, dropped):
    nft["counters"] = (seen, dropped)
    evidence = make_fault("packet-drop", network="heartbeat", percent=percent).confirm(cluster, 0)
    assert evidence["dropped"] == dropped


def test_idle_network_gets_pings(cluster, nft):
    def ping(command):
        nft["counters"] = (1000, 10)
        return 0, ""

    nft["counters"], cluster.sessions[NODE].answer = (3, 0), ping
    assert make_fault("packet-drop", network="management", percent=1).confirm(cluster, 0)["percent"] == 1
    assert cluster.sessions[NODE].commands[-1][:4] == ["ping", "-n", "-c", "1000"]


def test_busy_network_gets_no_pings(cluster, nft):
    nft["counters"] = (100, 1)
    with pytest.raises(FaultError, match="only 100 packets"):
        make_fault("packet-drop", network="heartbeat", percent=1).confirm(cluster, 0)
    assert not cluster.sessions[NODE].commands


def test_remaining_rule_is_not_healed(cluster, nft):
    fault = make_fault("packet-drop", network="heartbeat", percent=10)
    heal(cluster, fault)  # the table does not exist, so nothing is deleted
    assert not any("delete" in arguments for arguments, _ in cluster.fabric.commands)
    assert fault.confirm_healed(cluster) == {"rule": "gone"}
    nft["tables"] += f"table bridge {fault._table}\n"
    heal(cluster, fault)
    assert cluster.fabric.commands[-1][0] == ("nft", "delete", "table", "bridge", fault._table)
    with pytest.raises(FaultError, match="the drop rule on heartbeat is still there"):
        fault.confirm_healed(cluster)


def test_unknown_network_is_refused(cluster):
    with pytest.raises(FaultError, match="no network 'moon' in web-iscsi; there are heartbeat"):
        cluster.faults.inject(make_fault("packet-drop", network="moon", percent=10))
    assert cluster.faults.heal_all() == []


# -- inside the guest ----------------------------------------------------------------------------------------------


def test_overload_is_confirmed_if_the_load_starts_slowly(cluster):
    fault, since = inject(cluster, "cpu-overload", node=NODE, seconds=60)

    def tick_for_two_seconds():
        if cluster.clock.now_ns() < since + 2e9:
            cluster.log.record("guest", NODE, "tick", {})

    with cluster.clock.every(0.25, tick_for_two_seconds):
        fault.confirm(cluster, since)


def test_overload_is_confirmed_by_a_silent_running_machine(cluster):
    fault, since = inject(cluster, "cpu-overload", node=NODE, seconds=5)
    (command,) = cluster.sessions[NODE].commands
    assert "chrt -f 99 python3" in command and "' 5 1)" in command
    fault.confirm(cluster, since)
    with ticking(cluster), pytest.raises(FaultError, match="agent still runs"):
        fault.confirm(cluster, since)
    cluster.machines[NODE].pause()
    with pytest.raises(FaultError, match="rs-01 is paused, not overloaded"):
        fault.confirm(cluster, since)


def test_healing_overload_waits_or_switches_the_node_on(cluster):
    fault = make_fault("cpu-overload", node=NODE, seconds=1)
    with pytest.raises(FaultError, match="a tick of rs-01's agent"):
        heal(cluster, fault)
    with ticking(cluster):
        heal(cluster, fault)
        assert "950000" in cluster.sessions[NODE].commands[-1]
        fault.confirm_healed(cluster)
    cluster.machines[NODE].power_off("fence")
    with ticking(cluster):
        heal(cluster, fault)
    assert cluster.machines[NODE].power() is Power.ON


def test_daemon_kill(cluster):
    cluster.sessions[NODE].answer = lambda command: (1, "") if str(command).startswith("ps ") else (0, "gone 123\n")
    with ticking(cluster):
        active = cluster.faults.inject(make_fault("daemon-kill", node=NODE, daemon="pacemaker-controld"))
        # the kernel truncates process names to 15 characters
        assert "pgrep -o -x pacemaker-contr" in cluster.sessions[NODE].commands[0]
        cluster.faults.heal(active)
        assert ["systemctl", "--no-block", "start", "corosync", "pacemaker"] in cluster.sessions[NODE].commands
        cluster.sessions[NODE].answer = lambda command: 1
        with pytest.raises(FaultError, match=f"pacemaker-controld to run on {NODE}"):
            active.fault.confirm_healed(cluster)
        cluster.machines[NODE].power_off("fence")
        cluster.sessions[NODE].answer = lambda command: 0
        heal(cluster, active.fault)
        assert cluster.machines[NODE].power() is Power.ON


@pytest.mark.parametrize(
    ("status", "wanted"),
    [
        (3, "corosync does not run on rs-01"),
        (4, r"corosync on rs-01 survives SIGKILL \(4\)"),
        (5, r"corosync on rs-01 survives SIGKILL \(5\)"),
        (127, r"survives SIGKILL \(127\)"),
    ],
)
def test_failed_daemon_kill_is_an_error(cluster, status, wanted):
    cluster.sessions[NODE].answer = lambda command: status
    with pytest.raises(FaultError, match=wanted):
        cluster.faults.inject(make_fault("daemon-kill", node=NODE, daemon="corosync"))


def test_daemon_older_than_the_kill_is_unconfirmed(cluster):
    cluster.sessions[NODE].answer = lambda command: (0, "5000\n") if command.startswith("ps ") else (0, "gone 123\n")
    with pytest.raises(FaultError, match="not confirmed: .* every corosync on rs-01 that is older than"):
        cluster.faults.inject(make_fault("daemon-kill", node=NODE, daemon="corosync"))


def test_daemon_kill_with_all_processes(cluster):
    cluster.sessions[NODE].answer = lambda command: (1, "") if command.startswith("ps ") else (0, "gone 1 2 3\n")
    cluster.faults.inject(make_fault("daemon-kill", node=NODE, daemon="corosync", processes="all"))
    assert "pgrep -x corosync" in cluster.sessions[NODE].commands[0]
    with pytest.raises(FaultError, match="processes: 'some' is not one of main, all"):
        make_fault("daemon-kill", node=NODE, daemon="corosync", processes="some")


def test_unknown_daemon_is_refused(cluster):
    with pytest.raises(FaultError, match="no daemon 'ntpd' in web-iscsi; there are corosync, pacemaker"):
        cluster.faults.inject(make_fault("daemon-kill", node=NODE, daemon="ntpd"))
    assert cluster.sessions[NODE].commands == []


def test_daemon_kill_is_not_healed_if_the_node_does_not_return(cluster):
    with pytest.raises(FaultError, match="a tick"):
        make_fault("daemon-kill", node=NODE, daemon="corosync").confirm_healed(cluster)


def test_service_kill(cluster):
    fault, since = inject(cluster, "service-kill", node=NODE, service="web")
    assert cluster.sessions[NODE].commands == [["python3", "-S", "-", "nginx", "80", "SIGSTOP", "SIGKILL"]]
    cluster.log.record("guest", "rs-02", "listen", {"port": 80, "present": False})
    cluster.log.record("guest", NODE, "listen", {"port": 81, "present": False})
    cluster.log.record("guest", NODE, "listen", {"port": 80, "present": True})
    with pytest.raises(
        FaultError, match=r"port 80 of rs-01 to close.*\(it may have restarted too quickly to be observed\)"
    ):
        fault.confirm(cluster, since)
    cluster.log.record("guest", NODE, "listen", {"port": 80, "present": False})
    assert fault.confirm(cluster, since)["port"] == 80
    heal(cluster, fault)
    assert fault.confirm_healed(cluster) == {"healed_by": "nothing: left to the cluster"}


def test_healing_restarts_a_proxy_if_the_stack_only_moves_addresses(tmp_path):
    with make_cluster(load_topology("haproxy-keepalived"), tmp_path) as cluster:
        fault = make_fault("service-kill", node="lb1", service="web")
        heal(cluster, fault)
        assert cluster.stack.calls == ["start_daemon lb1 haproxy"]
        assert fault.confirm_healed(cluster) == {"healed_by": "its start"}


def test_killing_a_service_that_does_not_run_is_an_error(cluster):
    cluster.sessions[NODE].answer = lambda command: 1
    with pytest.raises(FaultError, match="nginx does not run on rs-01"):
        cluster.faults.inject(make_fault("service-kill", node=NODE, service="web"))
    with pytest.raises(FaultError, match="no service 'mail' in web-iscsi; there are web"):
        cluster.faults.inject(make_fault("service-kill", node=NODE, service="mail"))


# -- administration ------------------------------------------------------------------------------------------------


def test_move_is_confirmed_and_healed(cluster):
    active = cluster.faults.inject(make_fault("move", service="web", node="rs-02"))
    assert cluster.stack.calls == ["move web rs-02"] and active.fault.targets == ("rs-02",)
    cluster.faults.heal(active)
    assert cluster.stack.moves == {}


def test_ignored_move_is_unconfirmed(cluster):
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="had no effect: .*web"):
        cluster.faults.inject(make_fault("move", service="web", node="rs-02"))


def test_remaining_move_constraint_is_not_healed(cluster):
    active = cluster.faults.inject(make_fault("move", service="web", node="rs-02"))
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="the constraint from moving web is still there"):
        cluster.faults.heal(active)


def test_standby(cluster):
    active = cluster.faults.inject(make_fault("standby", node=NODE))
    assert active.evidence == {"standby": True}
    cluster.faults.heal(active)
    assert cluster.stack.calls == ["standby rs-01 True", "standby rs-01 False"]


def test_standby_that_is_not_entered_or_left_is_an_error(cluster):
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="for rs-01 to be in standby"):
        cluster.faults.inject(make_fault("standby", node=NODE))
    cluster.faults.active.clear()
    cluster.stack.deaf = False
    active = cluster.faults.inject(make_fault("standby", node=NODE))
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="for rs-01 to be out of standby"):
        cluster.faults.heal(active)


def test_standby_of_a_node_that_the_cluster_does_not_list(cluster):
    cluster.stack.changes = {"members": ()}
    for part in ("confirm_healed", "confirm"):
        with pytest.raises(FaultError):
            getattr(make_fault("standby", node=NODE), part)(*((cluster, 0) if part == "confirm" else (cluster,)))


def test_maintenance_mode_is_set_and_restored(cluster):
    name, key, value, undone = "maintenance", "maintenance-mode", "true", "false"
    active = cluster.faults.inject(make_fault(name))
    assert cluster.stack.properties == {key: value} and active.fault.targets == ()
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match=f"{key} is still {value}"):
        cluster.faults.heal(active)
    cluster.stack.deaf = False
    cluster.faults.heal(active)
    assert cluster.stack.properties == {key: undone}
    cluster.stack.properties.clear()
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match=f"{key} is not set, not {value}"):
        cluster.faults.inject(make_fault(name))


def test_refused_cluster_command_is_an_error(cluster, monkeypatch):
    def refuse(*_, **__):
        raise ClusterError("crm_resource: Permission denied")

    monkeypatch.setattr(cluster.stack, "move", refuse)
    with pytest.raises(FaultError, match="had no effect: crm_resource: Permission denied"):
        cluster.faults.inject(make_fault("move", service="web", node="rs-02"))


def test_basic_faults_are_registered():
    assert {
        "power-off",
        "panic",
        "hang",
        "network-cut",
        "packet-drop",
        "cpu-overload",
        "daemon-kill",
        "service-kill",
        "move",
        "standby",
        "fence-device-dead",
    } <= set(FAULTS)


def test_manual_fencing(cluster):
    cluster.sessions[NODE].answer = lambda command: (0, "1543\n")
    active = cluster.faults.inject(make_fault("manual-fencing", node="rs-02", by=NODE))
    assert "; exec stonith_admin --confirm rs-02 on rs-01" in cluster.stack.calls[0]
    assert active.evidence == {"history": "rs-02 fenced by a human"} and active.fault.targets == ("rs-02",)
    cluster.faults.heal(active)


def test_ignored_manual_fencing_is_unconfirmed(cluster):
    cluster.stack.deaf = True
    cluster.stack.changes["fencing"] = ({"action": "off", "target": "rs-02", "status": "success", "delegate": "rs-01"},)
    with pytest.raises(FaultError, match="to show that a human fenced rs-02"):
        cluster.faults.inject(make_fault("manual-fencing", node="rs-02", by=NODE))


def test_earlier_manual_fencing_does_not_confirm_a_new_one(cluster):
    fault = make_fault("manual-fencing", node="rs-02", by=NODE)
    cluster.sessions[NODE].answer = lambda command: (0, "1543\n")
    cluster.faults.heal(cluster.faults.inject(fault))
    cluster.stack.deaf = True
    cluster.sessions[NODE].answer = lambda command: (0, "1602\n")
    with pytest.raises(FaultError, match="to show that a human fenced rs-02"):
        cluster.faults.inject(fault)
