"""What keeps a live run harmless: its settings, its checks, its choice of faults and devices, and the lease."""

from __future__ import annotations

import ast
import io
import json
import subprocess
import sys
import zipfile
from types import SimpleNamespace

import pytest
import yaml

from fenceline.attach import programs
from fenceline.attach.agent import agent_archive
from fenceline.attach.audit import AuditLog
from fenceline.attach.backend.packet_filter import rules_for
from fenceline.attach.cleanup import NodeJournal, live_journals, undo_actions
from fenceline.attach.firewall import FIREWALLS, Iptables, Nftables, Rule
from fenceline.attach.live_topology import live_topology
from fenceline.attach.offered_faults import LIVE_FAULTS, live_refusal
from fenceline.attach.power import PowerSwitch
from fenceline.attach.programs import relay
from fenceline.attach.settings import FILE, AttachError, PowerAgent, load_settings
from fenceline.attach.supervision import abort_probe_problem
from fenceline.cli import main
from fenceline.core.errors import MachineError
from fenceline.core.progress import Progress
from fenceline.faults import FAULTS, make_fault
from fenceline.journal.journal import Journal
from fenceline.machines.reaper import reap
from fenceline.model.load import TopologyError, load_topology, load_with_overrides
from fenceline.stacks.attached import Site
from fenceline.stacks.pacemaker.attached import AttachedPacemaker
from fenceline.stacks.state import ClusterState, MemberState
from tests.attach.sample import VIP, raw_settings, settings
from tests.clocks import eventually
from tests.fakecluster import ROOT
from tools.reference import attach as reference

MEMBERS = {"rs-01": "one", "rs-02": "two"}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"ssh": "-oProxyCommand=reboot"}, "nodes.rs-01.ssh"),
        ({"host_key": None}, "nodes.rs-01.host_key"),
        ({"networks": {"service": {"device": "eth0; reboot", "address": VIP}}}, "service.device"),
        ({"power": {"agent": "/sbin/reboot", "parameters": {}}}, "power.agent"),
    ],
)
def test_invalid_settings_are_refused(tmp_path, change, message):
    raw = raw_settings()
    raw["nodes"]["rs-01"] |= change
    (tmp_path / FILE).write_text(yaml.safe_dump(raw))
    with pytest.raises(AttachError, match=message):
        load_settings(tmp_path)


def test_the_settings_must_name_every_member(web):
    assert live_topology(web, settings()).attached
    with pytest.raises(AttachError, match="it names rs-01, but the topology web-iscsi has rs-01, rs-02"):
        live_topology(web, settings(nodes={"rs-01": raw_settings()["nodes"]["rs-01"]}))


def test_a_topology_file_cannot_claim_to_be_attached():
    with pytest.raises(TopologyError, match="only Fenceline sets this field"):
        load_with_overrides("web-iscsi", (), {"attached": True}, "the scenario")


def test_a_destination_cannot_be_an_option_of_ssh(capsys):
    assert main(["attach", "root@-oProxyCommand=reboot"]) == 2
    assert "is not [USER@]HOST" in capsys.readouterr().err


@pytest.mark.parametrize(
    "name",
    ["configuration-lost", "configuration-spoilt", "drbd-split-brain", "drbd-resync", "disk-full", "config-change"],
)
def test_destructive_faults_are_not_offered(name):
    assert name in FAULTS and "not offered" in live_refusal(SimpleNamespace(name=name), None)


def test_the_offered_faults_are_registered():
    assert set(LIVE_FAULTS) <= set(FAULTS)


def test_power_is_cut_only_if_something_can_restore_it():
    def refusal(switch, *nodes):
        machines = dict.fromkeys(MEMBERS, SimpleNamespace(switch=switch))
        cluster = SimpleNamespace(nodes=machines, is_running=lambda node: True)
        return live_refusal(make_fault("power-off-several", nodes=",".join(nodes)), cluster)

    assert refusal(None, "rs-01") is refusal(None, *MEMBERS) is None  # with SysRq
    assert refusal(SimpleNamespace(runs_on_controller=False), "rs-01") is None
    assert "no member would be left" in refusal(SimpleNamespace(runs_on_controller=False), *MEMBERS)
    assert refusal(SimpleNamespace(runs_on_controller=True), *MEMBERS) is None


def test_a_shared_interface_loses_only_the_traffic_of_the_cut_network():
    assert rules_for(settings(), "rs-01", ["storage"], Rule("in")) == [Rule("in", "eth1")]
    assert rules_for(settings(), "rs-01", ["service"], Rule("in")) == [Rule("in", "eth0", local=VIP)]
    assert {rule.ports for rule in rules_for(settings(), "rs-01", ["heartbeat"], Rule("in"))} == {"5404-5412"}
    assert rules_for(settings(), "rs-01", ["heartbeat", "service"], Rule("in")) == [Rule("in", "eth0")]


@pytest.mark.parametrize("firewall", FIREWALLS.values())
def test_ssh_is_exempt_before_anything_is_dropped(firewall):
    script = firewall("fenceline_test").add_script([Rule("in"), Rule("out")], 2222).lower()
    assert script.index("dport 2222") < script.index("drop") < script.index("sport 2222") < script.rindex("drop")


def test_dropped_packets_are_counted():
    assert Nftables.dropped("tcp dport 22 accept\ncounter packets 3 bytes 9 drop\ncounter packets 4 bytes 9 drop") == 7
    assert Iptables.dropped("   90  800 RETURN  tcp\n    5  100 DROP  all\n") == 5
    assert Nftables.dropped("Error: No such file") == Iptables.dropped("   90  800 RETURN  tcp") == 0


def pacemaker(web, properties=None, devices=(("fence_ipmilan", {"pcmk_host_list": "one"}),), standby=False):
    """Return the stack of a cluster with ``properties`` and the fence ``devices``, which are (agent, parameters)."""

    def pairs(values):
        return "".join(f'<nvpair name="{name}" value="{value}"/>' for name, value in values.items())

    primitives = "".join(
        f'<primitive id="d{number}" class="stonith" type="{agent}"><instance_attributes>{pairs(values)}'
        "</instance_attributes></primitive>"
        for number, (agent, values) in enumerate(devices)
    )
    cib = (
        f"<configuration><crm_config><set>{pairs(properties or {})}</set></crm_config>"
        f'<nodes><node uname="one"/><node uname="two"/></nodes><resources>{primitives}</resources></configuration>'
    )
    stack = AttachedPacemaker(web, {}, lambda node: True, Site("shop", MEMBERS, {}))
    stack.command = lambda arguments: cib
    stack.state = lambda: ClusterState("rs-01", True, None, (MemberState("rs-01", True, standby=standby),), (), ())
    return stack


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ({"properties": {"cluster-name": "production"}}, "these machines are the cluster production"),
        ({"properties": {"stonith-enabled": "No"}}, "it has no fencing"),
        ({"properties": {"fencing-enabled": "false"}}, "it has no fencing"),
        ({"devices": ()}, "it has no fencing"),
        ({"standby": True}, "rs-01 is in standby or maintenance"),
    ],
)
def test_a_cluster_that_is_not_ready_is_refused(web, arguments, problem):
    assert pacemaker(web).read_configuration() == []
    assert problem in pacemaker(web, **arguments).read_configuration()[0]


@pytest.mark.parametrize(
    ("agent", "values", "parameters"),
    [
        ("fence_vmware_rest", {"pcmk_host_map": "one:vm-1;two:vm-2", "ip": "a"}, {"ip": "a", "plug": "vm-1"}),
        ("fence_aws", {"action": "reboot", "delay": "9"}, {"plug": "one"}),
        ("fence_ipmilan", {"pcmk_host_list": "two"}, None),
        ("fence_ipmilan", {"pcmk_host_list": "one two"}, None),
        ("fence_ipmilan", {}, None),
        ("fence_sbd", {"pcmk_host_list": "one"}, None),
    ],
)
def test_a_device_is_used_only_if_it_certainly_switches_the_node(web, agent, values, parameters):
    stack = pacemaker(web, devices=[(agent, values)])
    stack.read_configuration()
    assert [device.parameters for [device] in stack.power_levels("rs-01")] == ([parameters] if parameters else [])


@pytest.fixture
def power(tmp_path, monkeypatch) -> PowerAgent:
    """A fence agent whose outlet is on while the file ``on`` exists."""
    (agent := tmp_path / "fence_marker").write_text(
        f"#!/bin/sh\ninput=$(cat); cd {tmp_path}\n"
        'case "$input" in *password=right-secret*) ;; *) echo "denied: $input" >&2; exit 1 ;; esac\n'
        'case "$input" in *=on) touch on ;; *=off) rm on ;; *) [ -e on ] || exit 2 ;; esac\n'
    )
    agent.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("BMC", "right-secret")
    return PowerAgent(agent="fence_marker", parameters={"password": "env:BMC"})


def test_a_wrong_password_is_reported_but_not_shown(power, monkeypatch):
    monkeypatch.setenv("BMC", "wrong-secret")
    audit = AuditLog(None)
    with pytest.raises(MachineError, match="check its address, user name and password") as error:
        PowerSwitch.on_controller("rs-01", power, audit).is_on()
    assert "wrong-secret" not in str(error.value) + "".join(audit.entries)


def test_reap_switches_on_a_node_that_a_killed_run_left_off(power, tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    raw, audit = raw_settings(), AuditLog(None)
    raw["nodes"]["rs-01"]["power"] = power
    journal = Journal(tmp_path / "state/journal/run.jsonl")
    switch = PowerSwitch.on_controller("rs-01", power, audit)
    NodeJournal(journal, "0123abcd", settings(**raw), audit).note_device("rs-01", switch, switch.devices[0])
    journal.close(remove=False)
    assert "right-secret" not in journal.path.read_text() and live_journals() == []
    [result] = reap(remote_actions=undo_actions(Progress(print)))
    assert not result.problems and (tmp_path / "on").exists()


def test_the_abort_probe_fails_with_its_command():
    assert (abort_probe_problem("true"), abort_probe_problem("exit 3")) == (
        None,
        "the abort probe exited with status 3",
    )


@pytest.mark.integration
def test_the_agent_undoes_everything_once_its_lease_is_no_longer_renewed(tmp_path):
    lease, marker = tmp_path / "lease", tmp_path / "undone"
    (tmp_path / "remove").write_text(f"touch {marker}")
    (tmp_path / "owner").write_text("ours")
    config = {"folder": str(tmp_path), "lease": str(lease), "lease_s": 3, "responder_ports": []}
    (tmp_path / "agent.json").write_text(json.dumps(config))
    # Its recording fails here, which must not disable the switch.
    command = [sys.executable, "-I", f"{programs.__path__[0]}/recorder.py", tmp_path / "agent.json"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as agent:
        for _ in range(20):
            assert relay.poll(str(tmp_path), str(lease), "ours", {})["has_lease"]
            with pytest.raises(subprocess.TimeoutExpired):
                agent.wait(0.2)
        eventually(lambda: "has_lease" not in relay.poll(str(tmp_path), str(lease), "theirs", {}) and marker.exists())


@pytest.mark.parametrize("name", ["web-iscsi", "ledger-drbd", "haproxy-keepalived"])
def test_programs_for_the_nodes_have_the_syntax_of_python_3_6(name):
    archive = zipfile.ZipFile(io.BytesIO(agent_archive(load_topology(name))))
    with open(relay.__file__, "rb") as file:
        for source in (file.read(), *map(archive.read, archive.namelist())):
            ast.parse(source, feature_version=(3, 6))
            assert b"from __future__ import annotations" not in source


def test_the_reference_is_current():
    assert (ROOT / "docs/reference/attach.md").read_text() == reference.page(), "run script/docs"
