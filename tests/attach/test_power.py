"""Which fence devices a live run uses, and that it leaves no machine off, whichever machine a device switches."""

from __future__ import annotations

import shlex
from types import SimpleNamespace
from unittest.mock import MagicMock
from xml.etree import ElementTree as ET

import pytest

from fenceline.attach import cleanup, device_checks, fencer, machine
from fenceline.attach.audit import AuditLog
from fenceline.attach.cluster import AttachedCluster
from fenceline.attach.device_proof import UnprovedDevices
from fenceline.attach.live_topology import live_topology
from fenceline.attach.power import PowerSwitch
from fenceline.attach.settings import FILE, AttachError
from fenceline.attach.stop import LiveLog
from fenceline.core.errors import FaultError
from fenceline.core.progress import Progress
from fenceline.core.project import Project
from fenceline.journal.journal import ATTACHED_POWER, open_entries
from fenceline.judge.verdict import judge
from fenceline.machines.protocol import Power
from fenceline.model.verdict import Verdict
from fenceline.scenario import live_pool
from fenceline.stacks.attached import FenceDevice
from fenceline.stacks.pacemaker import fence_devices
from tests.attach.sample import settings
from tests.attach.stub_nodes import StubSession
from tests.judge.logs import green

AGENT_CALL = shlex.join(fencer.command("fence_"))
STOPPED = '<meta_attributes id="m"><nvpair name="target-role" value="Stopped"/></meta_attributes>'


def device(name="d", inside="", password="x"):
    return (
        f'<primitive id="{name}" class="stonith" type="fence_ipmilan">{inside}<instance_attributes>'
        f'<nvpair name="pcmk_host_list" value="one"/><nvpair name="password" value="{password}"/>'
        "</instance_attributes></primitive>"
    )


def levels(resources, rest=""):
    cib = f'<configuration><nodes><node uname="one"/></nodes><resources>{resources}</resources>{rest}</configuration>'
    return fence_devices.power_levels(ET.fromstring(cib), "one")


@pytest.mark.parametrize(
    ("resources", "rest"),
    [
        (device(inside=STOPPED), ""),
        (f"<clone>{STOPPED}<group>{device()}</group></clone>", ""),
        (device(inside='<meta_attributes id-ref="m"/>') + f"<primitive>{STOPPED}</primitive>", ""),
        (device(), f"<rsc_defaults>{STOPPED}</rsc_defaults>"),
        (device(), '<constraints><rsc_location rsc="d" node="one" score="-INFINITY"/></constraints>'),
        (device(), '<fencing-topology><fencing-level target="one" index="1" devices="other"/></fencing-topology>'),
    ],
)
def test_a_device_that_the_cluster_does_not_use_is_not_used(resources, rest):
    assert levels(device()) and not levels(resources, rest)


def test_a_cibsecret_password_is_read_on_the_member_and_masked(tmp_path, monkeypatch):
    monkeypatch.setattr(fence_devices, "_SECRETS_FOLDER", str(tmp_path))
    (tmp_path / "d").mkdir()
    (tmp_path / "d/password").write_text("hunter2\n")
    peer, audit = StubSession("two", tmp_path, {"fence_ipmilan": "grep -qx password=hunter2"}), AuditLog(None)
    assert PowerSwitch("one", levels(device(password="lrm://"))[0], lambda: [peer], audit).is_on()
    assert "hunter2" not in audit.masked("hunter2")


def bmc(address):
    return FenceDevice(f"fence-{address}", "fence_ipmilan", {"ip": address})


@pytest.fixture
def cluster(web, tmp_path, monkeypatch):
    """A cluster whose nodes keep answering. A BMC is off while ``tmp_path`` has a file named after its address."""
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    monkeypatch.setattr(machine, "_STOP_TIMEOUT_S", 0.0)
    cluster = AttachedCluster(live_topology(web, settings()), settings(), LiveLog(), AuditLog(None), Progress(print))
    stubs = {
        "fence_ipmilan": f'eval "$(cat)"; cd {tmp_path}\n'
        "case $action in on) rm -f $ip ;; off) touch $ip ;; *) [ ! -e $ip ] || exit 2 ;; esac",
        "ipmitool": "",
        "python3": "grep -qx ip=10.0.0.1 && echo $UUID1 || echo $UUID2",  # asks a BMC for its UUID
    }
    for number, (name, node) in enumerate(cluster.nodes.items(), 1):
        monkeypatch.setenv(f"UUID{number}", f"4c4c4544-0044-3610-8052-b{number}c04f4e3132")
        stubs["cat"] = f'case "$1" in *product_uuid) echo $UUID{number} ;; *) exec /bin/cat "$@" ;; esac'
        node.session, node.agent = StubSession(name, tmp_path, stubs), MagicMock()
        node.session.relay = SimpleNamespace(server_address="10.1.0.1", boot="1")
        node.agent.isolated_since_ns = None
    cluster.devices = {"rs-01": [bmc("10.0.0.1")], "rs-02": [bmc("10.0.0.2")]}
    cluster.attached_stack = MagicMock(read_configuration=list, power_levels=lambda node: [cluster.devices[node]])
    cluster.client, cluster.connect, cluster._health_problems = MagicMock(), MagicMock(), list
    yield cluster
    cluster.down()


def begin(cluster):
    cluster.require_ready()
    cluster.up()
    cluster.require_ready()


def test_a_dry_run_names_the_devices_and_runs_none(cluster, tmp_path, monkeypatch):
    (tmp_path / FILE).write_text(settings().model_dump_json())
    monkeypatch.setattr(live_pool, "AttachedCluster", lambda *_: cluster)
    targets = live_pool.LivePool(Project.of(tmp_path, []), Progress(print)).describe_targets()
    assert all(text in targets for text in ("root@node22", "ip=10.0.0.2): proved", "nginx"))
    assert not any(line.startswith(AGENT_CALL) for node in cluster.nodes.values() for line in node.session.commands)


@pytest.mark.parametrize("is_only_the_clusters", [False, True])
def test_nothing_runs_while_a_device_is_unproved(cluster, is_only_the_clusters):
    pdu = FenceDevice("pdu", "fence_apc_snmp", {"ip": "10.0.0.5", "plug": "3"})
    if is_only_the_clusters:
        cluster.attached_stack.fence_devices = lambda node: [pdu] if node == "rs-02" else []
    else:
        cluster.devices["rs-02"] = [pdu]
    with pytest.raises(UnprovedDevices, match=r'nodes\.rs-02\.vouched_devices needs \["pdu \(fence_apc_snmp') as error:
        begin(cluster)
    cluster.down()
    assert list(error.value.entries) == ["rs-02"]
    assert not any(line.startswith(AGENT_CALL) for node in cluster.nodes.values() for line in node.session.commands)


def test_a_cut_that_misses_its_node_is_undone_stops_the_run_and_fails(cluster, tmp_path):
    begin(cluster)
    with pytest.raises(FaultError):
        cluster.nodes["rs-02"].power_off()
    assert not (tmp_path / "10.0.0.2").exists() and "ip=10.0.0.2" in cluster.stop_switch.reason
    [reply] = [event for event in cluster.log.events() if event.source == "bmc"]
    log = green().add(20, reply.source, reply.node, reply.kind, **reply.data).add(21, "scenario", None, "broken")
    assert judge(log.events, log.topology).verdict is Verdict.FAIL


@pytest.mark.parametrize("ending", ["down", "down without a peer", "lease", "reap"])
def test_a_bystander_that_the_cluster_fenced_is_switched_on(cluster, tmp_path, monkeypatch, ending):
    begin(cluster)
    (tmp_path / "10.0.0.2").touch()
    if ending == "lease":
        node = cluster.nodes["rs-02"]
        assert node.session.run(node.agent.hold.call_args.args[1]).ok
    elif ending == "reap":
        monkeypatch.setattr(cleanup, "_session", lambda name, *_: cluster.nodes[name].session)
        for entry in (each for each in open_entries(cluster.journal.path) if each.kind == ATTACHED_POWER):
            cleanup.undo_actions(Progress(print))[ATTACHED_POWER](entry)
    else:
        cluster.nodes["rs-01"].watch.is_up = ending == "down"
        cluster.down()
    assert not (tmp_path / "10.0.0.2").exists()


def test_a_bystander_that_was_off_stays_off(cluster, tmp_path):
    cluster.devices["rs-02"].append(bmc("10.0.0.9"))
    (tmp_path / "10.0.0.9").touch()
    with pytest.raises(AttachError, match="reports it off"):
        begin(cluster)
    cluster.down()
    assert (tmp_path / "10.0.0.9").exists()


def test_two_nodes_cannot_have_one_bmc(cluster):
    cluster.devices["rs-02"] = [bmc("10.0.0.1")]
    with pytest.raises(AttachError, match="the same machine for rs-02 as for rs-01"):
        cluster.require_ready(queries_devices=False)


def test_a_device_must_have_the_address_that_the_node_reports(cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(device_checks, "_BMC_COMMAND", device_checks._BMC_COMMAND.replace("ipmi0", "null"))
    for node, address in {"rs-01": "10.0.0.1", "rs-02": "10.0.0.22"}.items():
        (tmp_path / node / "ipmitool").write_text(f"#!/bin/sh\n[ $3 = 2 ] && echo 'IP Address     : {address}'")
    with pytest.raises(AttachError, match=r"test: the BMC of rs-02 has the address 10\.0\.0\.22"):
        cluster.require_ready(queries_devices=False)


def test_a_device_that_changes_during_the_run_is_not_used(cluster):
    begin(cluster)
    cluster.devices["rs-02"] = [bmc("10.0.0.9")]
    with pytest.raises(AttachError, match="changed during the run"):
        cluster.require_ready()


@pytest.mark.parametrize("is_still_held", [True, False])
def test_a_node_without_a_device_stays_away_until_it_is_switched_on(cluster, is_still_held):
    node = cluster.nodes["rs-01"]
    node.session, node.watch.is_up = MagicMock(), False
    node.power_off()
    first, *_, last = (call.args[0] for call in node.session.run.call_args_list)
    assert machine.HELD_FILE in first and "echo b" in last and node.power() is Power.OFF
    node.start()
    node.session.run.return_value.ok = is_still_held
    assert node.power() is Power.ON
    node._on_power(True)
    assert (cluster.stop_switch.reason is None) is is_still_held
