"""Undoing live faults: the real scripts and programs run in a folder of the test, against stub commands."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from fenceline.attach import agent
from fenceline.attach.audit import AuditLog
from fenceline.attach.backend import shaper
from fenceline.attach.firewall import FIREWALLS, Rule
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.programs import recorder, relay
from fenceline.attach.settings import AttachError
from fenceline.attach.spool import SpoolReader
from fenceline.attach.stop import LiveLog
from fenceline.attach.takeover import TakeoverGuard
from fenceline.core.errors import FaultError, FencelineError, MachineError
from fenceline.guest.ssh import Result
from fenceline.model.load import load_with_overrides
from fenceline.stacks.attached import Site, start_units_script
from fenceline.stacks.pacemaker.attached import AttachedPacemaker
from fenceline.stacks.state import ClusterState, MemberState
from tests.attach import stub_cibadmin
from tests.attach.sample import settings
from tests.clocks import eventually

BAN = '<rsc_location id="cli-ban-web-on-two" rsc="web" node="two" score="-INFINITY" />'
ONLY_RS_02 = {"nodes": ["rs-02"], "restricted": True}
CIB = (
    '<cib have-quorum="1"><configuration><crm_config><cluster_property_set id="options">'
    '<nvpair id="mode" name="maintenance-mode" value="false" /></cluster_property_set></crm_config>'
    '<nodes><node id="1" uname="one" /><node id="2" uname="two" /></nodes><resources><group id="web">'
    '<primitive id="ip"><meta_attributes id="meta"><nvpair id="role" name="target-role" value="Started" />'
    f"</meta_attributes></primitive></group></resources><constraints>{BAN}</constraints></configuration>"
    '<status><node_state join="member" /></status></cib>'
)


def use(mountpoint, is_present=True, uuid="shared"):
    """Return the data of a ``filesystem`` report."""
    return {"filesystem": uuid, "mountpoint": mountpoint, "present": is_present}


def shell(script):
    return subprocess.run(["bash", "-c", script], check=False).returncode


@pytest.fixture
def stub(tmp_path, monkeypatch):
    """A function that replaces a command with a shell script."""
    (folder := tmp_path / "bin").mkdir()
    monkeypatch.setenv("PATH", str(folder), prepend=":")

    def write(name, script):
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)

    return write


# -- only our own changes ----------------------------------------------------------------------------------


@pytest.fixture
def cib(tmp_path, stub):
    (path := tmp_path / "cib.xml").write_text(CIB)
    stub("cibadmin", f'CIB_file={path} exec {sys.executable} -IS {stub_cibadmin.__file__} "$@"')
    return path


@pytest.fixture
def stack(web, cib):
    stack = AttachedPacemaker(web, {}, lambda node: True, Site("shop", {"rs-01": "one", "rs-02": "two"}, {}))
    stack.command = partial(subprocess.check_output, text=True)
    stack.read_configuration()
    return stack


@pytest.mark.integration
@pytest.mark.parametrize(
    ("change", "subject", "inject", "effect"),
    [
        ("maintenance-mode", "", lambda stack: stack.set_property("maintenance-mode", "true"), 'mode" value="true"'),
        ("standby", "rs-01", lambda stack: stack.standby("rs-01", True), 'name="standby" value="on"'),
        (
            "target-role",
            "web",
            lambda stack: stack.switch_service("web", False),
            '"role" name="target-role" value="Sto',
        ),
        ("constraints", "web", lambda stack: stack.ban("web", "rs-01"), 'node="one" score="-INFINITY"'),
    ],
)
def test_a_script_undoes_our_change_but_not_the_same_one_by_the_administrator(
    stack, cib, change, subject, inject, effect
):
    script = stack.restore_script(change, subject)
    inject(stack)
    theirs = cib.read_text().replace("fenceline-", "cli-")
    assert effect in theirs and shell(script) == 0 and cib.read_text() == CIB
    cib.write_text(theirs)
    assert shell(script) == 0 and cib.read_text() == theirs


def test_a_value_that_the_administrator_set_during_the_scenario_stays(stack, cib):
    stack.set_property("maintenance-mode", "true")
    cib.write_text(cib.read_text().replace('"true"', '"yes"'))
    stack.set_property("maintenance-mode", "false")
    assert cib.read_text() == CIB.replace('"false"', '"yes"')
    with pytest.raises(FaultError, match="somebody else has changed maintenance-mode"):
        stack.set_property("maintenance-mode", "true")


@pytest.mark.integration
def test_a_node_that_has_not_joined_does_not_change_its_outdated_cib(stack, cib):
    stack.standby("rs-01", True)
    cib.write_text(outdated := cib.read_text().replace('join="member"', 'join="down"'))
    assert shell(stack.restore_script("standby", "rs-01")) == 1 and cib.read_text() == outdated


def test_the_original_value_of_a_property_is_that_of_the_real_cluster(stack):
    stack.set_property("maintenance-mode", "true")
    assert stack.original_property("maintenance-mode") == "false"


@pytest.mark.parametrize("status", [0, 124])
def test_pacemaker_is_idle_only_if_the_wait_for_its_actions_ends(stack, stub, status):
    stub("crm_resource", f"exit {status}")
    assert stack.is_idle() is (status == 0)


def test_a_move_never_lifts_a_ban(stack, cib):
    assert "cli-ban-web-on-two" in stack.move_refusal("web", "rs-02") and not stack.move_refusal("web", "rs-01")
    stack.move("web", "rs-02")
    assert stack.has_moves("web") and BAN in cib.read_text()
    stack.clear_moves("web")
    assert cib.read_text() == CIB


def test_a_move_grants_no_permission_that_an_opt_in_cluster_withholds(stack):
    stack.topology = load_with_overrides("web-iscsi", (), {"services": {"web": {"domain": ONLY_RS_02}}}, "test")
    assert "does not let web run on rs-01" in stack.move_refusal("web", "rs-01")


@pytest.mark.parametrize(
    ("stopped_s", "result", "starts"), [(100, "success", 1), (110, "success", 0), (110, "signal", 1)]
)
def test_software_that_the_administrator_stopped_is_not_started(stub, stopped_s, result, starts):
    stub("systemctl", f'case "$*" in *Result) echo {result} ;; show*) echo {stopped_s}000000 ;; *) exit 1 ;; esac')
    assert shell(f"injected_s=100; {start_units_script(['pacemaker'])}") == starts


# -- the agent ---------------------------------------------------------------------------------------------


class Node:
    """An installed agent whose paths, including the SysRq trigger, are in ``root``. It is also the agent's session."""

    node, relay = "rs-01", SimpleNamespace(python=sys.executable, boot=recorder.boot_id())

    def __init__(self, root, topology):
        self.root, self.agent = root, agent.NodeAgent(self, "ours")
        self.folder, self.volatile, self.sysrq = root / "lib", root / "run", root / "sysrq"
        manager = Path("/proc/self/comm").read_text().strip()
        config = agent.agent_config(topology, "rs-01", [], {})
        self.agent.install(topology, config | {"manager": manager, "takeover_s": 30})
        program = self._confined(Path(recorder.__file__).read_text()).replace("RESET_DELAY_S = 2", "RESET_DELAY_S = 0")
        assert "sysrq-trigger" not in program
        (self.folder / "agent.pyz").write_text(program)
        (self.volatile / "lease").write_text(str(recorder.now_ns()))

    def _confined(self, text):
        paths = {agent.FOLDER: self.folder, agent.VOLATILE_FOLDER: self.volatile, recorder.SYSRQ_TRIGGER: self.sysrq}
        for real, own in (paths | {"/etc/systemd/system": self.root}).items():
            text = text.replace(real, str(own))
        return text

    def run(self, command, within=30, check=True, text=""):
        arguments = ["bash", "-c", self._confined(command)]
        result = subprocess.run(arguments, input=text, capture_output=True, text=True, check=check)
        return Result(command, result.returncode, result.stdout, result.stderr, 0.0)

    def isolate(self, seconds, is_frozen=False, members=1, is_mounted=True, uses=()):
        self.agent.hold("cut", f"touch {self.root}/undone", isolates=True)
        marker = self.volatile / "isolations/cut"
        marker.write_text(str(float(marker.read_text().split()[0]) - seconds))
        if is_frozen:
            (self.volatile / "frozen").touch()
        reports = [
            {"ns": -(10**18), "kind": "quorum", "data": {"members": ["a"] * members}},
            {"ns": 0, "kind": "mount", "data": {"mountpoint": "/srv/www", "mounted": is_mounted}},
            *({"ns": 0, "kind": "filesystem", "data": use} for use in uses),
            {"ns": 10**18, "kind": "tick", "data": {}},
        ]
        (self.folder / "spool" / recorder.boot_id()).write_text("".join(f"{json.dumps(each)}\n" for each in reports))

    def run_agent(self, terminate=False):
        command = [sys.executable, "-IS", self.folder / "agent.pyz", self.folder / "agent.json"]
        with subprocess.Popen(command, stderr=subprocess.PIPE) as process:
            process.stderr.readline()  # its recording fails here, after it has set its signal handler
            with contextlib.suppress(FileNotFoundError):  # an agent that was released may have ended already
                process.terminate() if terminate else (self.volatile / "lease").write_text(str(-(10**18)))
            process.communicate(timeout=60)

    @property
    def outcome(self):
        return [name for name in ("sysrq", "undone") if (self.root / name).exists()]


@pytest.fixture
def node(tmp_path, stub, web):
    stub("systemctl", '[ "$1" != is-system-running ] || echo running')
    stub("sync", "")
    return Node(tmp_path, web)


def test_the_script_of_a_healed_fault_is_dropped(node):
    node.agent.hold("start", f"touch {node.root}/undone")
    node.agent.drop("start")
    node.agent.remove(print)
    assert node.outcome == [] and not node.folder.exists()


def test_stopping_the_unit_undoes_the_faults(node):
    node.isolate(0)
    node.run_agent(terminate=True)
    assert node.outcome == ["undone"] and not node.folder.exists()


def test_the_agent_outlasts_a_shutdown(node, stub):
    stub("systemctl", "echo stopping")
    node.run_agent(terminate=True)
    assert node.folder.exists()


@pytest.mark.parametrize("survives_reboot", [False, True])
def test_a_failed_undo_is_reported_and_can_be_repeated(node, survives_reboot):
    node.agent.hold("stuck", f"[ -e {node.root}/repaired ]", survives_reboot)
    with pytest.raises(agent.UndoFailed, match="a fault is still on rs-01 .*undo/stuck"):
        node.agent.remove(print)
    (node.root / "repaired").touch()
    node.agent.remove(print)
    assert not node.folder.exists()


@pytest.mark.parametrize("firewall", FIREWALLS.values())
def test_rules_do_not_count_as_removed_if_the_tool_fails(stub, firewall):
    for tool in ("nft", "iptables", "ip6tables"):
        stub(tool, "exit 1")
    assert shell(firewall("fenceline_test").remove_script)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("isolation", "takeover", "outcome"),
    [
        ({"seconds": 60, "is_frozen": True, "members": 2}, None, "sysrq"),
        ({"seconds": 0, "is_frozen": True}, None, "undone"),
        ({"seconds": 60}, None, "sysrq"),
        ({"seconds": 60, "members": 2}, None, "undone"),
        ({"seconds": 60, "is_mounted": False}, None, "undone"),
        ({"seconds": 0, "members": 2, "uses": [use("/srv/www", False), use("")]}, None, "sysrq"),
        (
            {"seconds": 0, "members": 2, "uses": [use("/srv/www", False), use("/boot", uuid="local")]},
            None,
            "undone",
        ),
        ({"seconds": 60}, "no", "undone"),
        ({"seconds": 0}, "yes", "sysrq"),
    ],
)
def test_at_the_end_of_the_lease_a_node_that_may_be_taken_over_resets(node, isolation, takeover, outcome):
    node.isolate(**isolation)
    if takeover:
        relay.release(str(node.folder), f"{node.volatile}/lease.returned", "ours", takeover)
    node.run_agent()
    assert node.outcome == [outcome]


def test_neither_stopping_the_unit_nor_reap_lets_such_a_node_back(node):
    node.isolate(60, is_frozen=True)
    node.run_agent(terminate=True)
    with pytest.raises(agent.UndoFailed, match="stays isolated"):  # this kernel does not reboot
        node.agent.remove(print)
    assert node.outcome == ["sysrq"]
    # A controller that watches this does not take the reset for fencing.
    give_up, last_line = Mock(), (node.folder / "spool" / recorder.boot_id()).read_text().splitlines()[-1]
    poll = SimpleNamespace(sent_ns=0, ended_ns=1, reply={"ns": 0, "spools": {"boot": last_line}})
    SpoolReader(Mock(), {}, {}, give_up).read("boot", poll)
    assert give_up.called


def test_the_user_is_told_of_a_reset(node):
    node.folder.with_suffix(".reset").touch()
    node.agent.remove(notify := Mock())
    assert "fsck" in notify.call_args.args[0]


@pytest.mark.parametrize("thaw", [relay.thaw, lambda path: recorder.wake({"lease": path})])
def test_thawing_starts_no_program(tmp_path, monkeypatch, thaw):
    with subprocess.Popen(["sh", "-c", "kill -STOP $$"]) as process:
        try:
            os.waitpid(process.pid, os.WUNTRACED)
            (tmp_path / "frozen").write_text(str(process.pid))
            monkeypatch.delattr(subprocess, "Popen")
            thaw(str(tmp_path / "frozen"))
            eventually(lambda: process.poll() == 0)
        finally:
            process.send_signal(signal.SIGKILL)


def test_a_process_that_approves_file_access_is_not_frozen(monkeypatch):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as process:
        assert relay.may_freeze(str(process.pid), agent.UNIT)
        monkeypatch.setattr(os, "readlink", lambda path: "anon_inode:[fanotify]")
        assert not relay.may_freeze(str(process.pid), agent.UNIT)


# -- the controller ----------------------------------------------------------------------------------------

LINKS = """\
2: eth0: <UP> mtu 1500 qdisc mq master bond0 state UP
3: eth1: <UP> mtu 1500 qdisc mq state UP
4: eth2: <UP> mtu 1500 qdisc mq state UP
5: bond0: <UP> mtu 1500 qdisc noqueue state UP
6: bond0.100@bond0: <UP> mtu 1500 qdisc noqueue state UP
"""


@pytest.fixture
def cluster(web):
    """A cluster whose ``machine`` rs-01 records its commands and is guarded. Its peer sees it online."""
    log = LiveLog()
    machine = AttachedMachine("rs-01", settings(), Mock(), log, AuditLog(None), Mock(), True)
    machine.session.connect(Mock(ssh_port=22))
    machine.session.call, machine.session.run = Mock(), Mock(return_value=Result("", 0, LINKS, "", 0.0))
    machine.ssh_device = lambda: "bond0.100"
    later = SimpleNamespace(now_ns=lambda: log.clock.now_ns() + 10**11)
    cluster = Mock(topology=web, log=log, clock=later, machine=machine, poll=lambda is_done, *_: is_done() or is_done())
    cluster.agents.observer.return_value.current = {}
    cluster.stack.state.return_value = peer_view(online=True)
    guard = TakeoverGuard(cluster, {"rs-01": machine, "rs-02": Mock()}, log.stop_switch)
    machine.agent.guard = partial(guard.require_no_takeover, "rs-01")
    return cluster


def peer_view(online, is_fencing=False):
    members = (MemberState("rs-01", online, unclean=is_fencing), MemberState("rs-02", True))
    return ClusterState(
        "rs-02", True, None, members, (), fencing=({"target": "rs-01", "status": "pending"},) * is_fencing
    )


def test_an_interface_below_that_of_ssh_keeps_its_queue(cluster):
    cluster.machine.pause()
    commands = str(cluster.machine.session.run.mock_calls)
    assert "add dev eth1 root" in commands and "dev eth0" not in commands
    netem = shaper.NodeShaper({"rs-01": cluster.machine}, settings())
    assert netem.refusal(cluster, "rs-01", "storage") is None
    cluster.machine.session.run.return_value = Result("", 0, LINKS.replace("eth0", "eth1"), "", 0.0)
    assert "eth1 of rs-01 also carries SSH" in netem.refusal(cluster, "rs-01", "storage")


def test_a_node_that_is_still_a_member_is_woken(cluster):
    cluster.machine.pause()
    cluster.machine.resume()
    assert not cluster.machine.is_paused and cluster.log.stop_switch.reason is None


@pytest.mark.parametrize(
    ("ours", "theirs", "takeover"),
    [
        (use(""), use("/srv/www"), "yes"),
        (use("/srv/www"), use("/mnt"), "yes"),
        (use("", False), use("/srv/www"), "no"),
        (use("/boot"), use("/boot"), "no"),  # cloned machines
    ],
)
def test_a_takeover_is_recognized_by_the_file_systems_uuid(cluster, ours, theirs, takeover):
    cluster.machine.add_rules("cut", [Rule("in", "eth1")], ["storage"])
    cluster.agents.observer = lambda name: SimpleNamespace(current={"": ours if name == "rs-01" else theirs})
    guard = TakeoverGuard(cluster, {"rs-01": cluster.machine, "rs-02": Mock()}, cluster.log.stop_switch)
    assert guard.assess("rs-01") == takeover


@pytest.mark.parametrize(
    ("status", "listing", "is_lost"),
    [
        (0, 'iifname "eth0" counter packets 3 bytes 9 drop', False),
        (1, "", True),
        (0, "Chain cut_in (0 references)\n 3 9 DROP all", True),
        (-1, "", False),  # the node has just been fenced
    ],
)
def test_rules_that_a_reload_has_removed_end_the_run(cluster, status, listing, is_lost):
    cluster.machine.add_rules("cut", [Rule("in", "eth0", "udp")], ["heartbeat"])
    cluster.machine.session.run.return_value = Result("", status, listing, "", 0.0)
    cluster.machine.remove_rules("cut")
    assert ("broken" in [event.kind for event in cluster.log.events()]) == is_lost


@pytest.mark.parametrize(("queue", "is_lost"), [("qdisc netem fe: root", False), ("qdisc mq 0: root", True)])
def test_netem_that_was_removed_ends_the_run(cluster, monkeypatch, queue, is_lost):
    monkeypatch.setattr(shaper, "wait_until_booted", lambda cluster, node: None)
    cluster.session.return_value.run.return_value = Result("", 0, queue, "", 0.0)
    netem = shaper.NodeShaper({"rs-01": cluster.machine}, settings())
    netem.add(cluster, "rs-01", "service", SimpleNamespace(tc=["netem"]))
    netem.remove(cluster, "rs-01", "service")
    assert bool(cluster.log.stop_switch.reason) == is_lost


def test_netem_that_tc_refused_is_not_reported_as_removed(cluster, monkeypatch):
    monkeypatch.setattr(shaper, "wait_until_booted", lambda cluster, node: None)
    cluster.session.return_value.run.return_value = Result("", 2, "", "Exclusivity flag on", 0.0)
    netem = shaper.NodeShaper({"rs-01": cluster.machine}, settings())
    with pytest.raises(FencelineError, match="exit|Exclusivity"):
        netem.add(cluster, "rs-01", "service", SimpleNamespace(tc=["netem"]))
    netem.remove(cluster, "rs-01", "service")
    assert cluster.log.stop_switch.reason is None


@pytest.mark.parametrize("is_frozen", [True, False])
@pytest.mark.parametrize("evidence", ["mount", "log", "state"])
def test_healing_lets_no_node_back_that_was_taken_over(cluster, evidence, is_frozen):
    machine = cluster.machine
    machine.pause() if is_frozen else machine.add_rules("cut", [Rule("in", "eth1")], ["storage"])
    if evidence == "mount":
        cluster.agents.observer.return_value.current = {"": {"mountpoint": "/srv/www", "mounted": True}}
    elif evidence == "log":
        machine.watch.claimed_ns = cluster.clock.now_ns()
    else:
        cluster.stack.state.side_effect = [peer_view(False, is_fencing=True), peer_view(False)]
    machine.session.call = machine.session.run = Mock(side_effect=AssertionError)
    with pytest.raises(MachineError, match="stays isolated"):
        machine.resume() if is_frozen else machine.remove_rules("cut")
    assert [event.kind for event in cluster.log.events()][1:] == ["broken"] and cluster.log.stop_switch.reason


def test_a_node_without_a_firewall_is_refused_with_the_reason(cluster):
    cluster.machine.session.run.return_value = Result("", 127, "", "nft: not found\nmore", 0.0)
    with pytest.raises(AttachError, match=r"rs-01 cannot drop packets \(nft: not found\): install"):
        cluster.machine.require_firewall()
