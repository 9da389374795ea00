"""Fenceline logs in only where it was told to, acts only on proven members, and asks first."""

from __future__ import annotations

import contextlib
import os
import pty
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
import yaml

from fenceline.attach import discovery, relay
from fenceline.attach.audit import AuditLog
from fenceline.attach.cleanup import undo_actions
from fenceline.attach.cluster import AttachedCluster
from fenceline.attach.identity import require_one_cluster
from fenceline.attach.live_topology import live_topology
from fenceline.attach.programs import vrrp_adverts
from fenceline.attach.settings import FILE, AttachError, WrongMachine
from fenceline.attach.stop import LiveLog
from fenceline.core.progress import Progress
from fenceline.journal.journal import ATTACHED_AGENT, Entry
from fenceline.signoff import live
from tests.attach.sample import raw_settings, settings
from tests.attach.ssh_helpers import host_key  # noqa: F401  (a fixture)
from tests.attach.stub_nodes import StubSession
from tests.config.adopt.acceptance_helpers import project, run_folder  # noqa: F401  (a fixture)
from tests.fabrics import skip_unless
from tests.judge.logs import B, green
from tests.signoff.helpers import subject_of, write_report


def member(folder, node, name="shop", address="10.0.0.2", key="k", ring="1.9", uuid="a" * 36, nodes=""):
    (folder / f"{node}.key").write_text(key)
    keys = (
        f"totem.cluster_name (str) = {name}\ntotem.crypto_hash (str) = sha256\n"
        f"totem.keyfile (str) = {folder}/{node}.key\nnodelist.node.1.ring0_addr (str) = {address}"
    )
    stubs = {
        "corosync-cmapctl": f"echo '{keys}'",
        "corosync-quorumtool": f"echo 'Ring ID:   {ring}'" if ring else "false",
        "cibadmin": f"""echo '<node uname="rs-01"/><node uname="rs-02"/>{nodes}<op transition-key="3:0:7:{uuid}"/>'""",
        "crm_node": f"echo {node}",
    }
    return StubSession(node, folder, stubs)


def discover(monkeypatch, sessions, *destinations):
    monkeypatch.setattr(discovery, "RelaySession", lambda name, *_: {each.node: each for each in sessions}[name])
    with discovery.connected_members(destinations, AuditLog(None), Progress(print)) as members:
        return [each.name for each in members]


@pytest.mark.parametrize(
    ("difference", "message"),
    [
        ({"name": "production"}, "has another cluster name"),
        ({"address": "10.9.0.2"}, "has another list of Corosync addresses"),
        ({"key": "other"}, "has another Corosync key"),
        ({"ring": "1.d"}, "has another Corosync ring"),
        ({"uuid": "b" * 36}, "has another resource history"),  # an exact clone
        ({"ring": ""}, "is not a running member"),
    ],
)
def test_attach_refuses_a_namesake_in_another_cluster(tmp_path, monkeypatch, difference, message):
    with pytest.raises(AttachError, match=f"rs-02 {message}"):
        discover(monkeypatch, [member(tmp_path, "rs-01"), member(tmp_path, "rs-02", **difference)], "rs-01", "rs-02")


def test_attach_logs_in_only_to_the_named_hosts(tmp_path, monkeypatch):
    sessions = [member(tmp_path, "rs-01"), member(tmp_path, "rs-02")]
    with pytest.raises(AttachError, match="name each member"):
        discover(monkeypatch, sessions, "rs-01")
    assert not sessions[1].commands
    assert discover(monkeypatch, sessions, "rs-01", "rs-02") == ["rs-01", "rs-02"]


def test_a_remote_node_is_no_member(tmp_path, monkeypatch):
    remotes = '<node id="r1" type="remote" uname="r1"/><node uname="r2" id="r2" type="remote"></node>'
    sessions = [member(tmp_path, name, nodes=remotes) for name in ("rs-01", "rs-02")]
    assert discover(monkeypatch, sessions, "rs-01", "rs-02") == ["rs-01", "rs-02"]


def test_a_node_of_the_type_member_must_be_named(tmp_path, monkeypatch):
    sessions = [member(tmp_path, name, nodes='<node uname="rs-03" type="member"/>') for name in ("rs-01", "rs-02")]
    with pytest.raises(AttachError, match="has the members rs-01, rs-02, rs-03, but"):
        discover(monkeypatch, sessions, "rs-01", "rs-02")


def test_a_run_does_nothing_before_the_members_are_proven(web, tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    cluster = AttachedCluster(live_topology(web, settings()), settings(), LiveLog(), AuditLog(None), Progress(print))
    for name in cluster.nodes:
        cluster.nodes[name] = MagicMock()
        cluster.nodes[name].session = member(tmp_path, name, key=name)
    with pytest.raises(AttachError, match="another Corosync key"):
        cluster.connect()
    assert not any(node.mock_calls for node in cluster.nodes.values())
    cluster.down()


@pytest.mark.integration
def test_a_clone_with_the_same_host_key_is_refused_at_a_later_login(host_key, tmp_path, monkeypatch):
    command = relay._IDENTITY_COMMAND.replace("/sys/class/dmi/id", str(tmp_path))
    monkeypatch.setattr(relay, "_IDENTITY_COMMAND", command)
    (tmp_path / "product_uuid").write_text("original")
    with contextlib.closing(relay.RelaySession("rs-01", "node", host_key, AuditLog(None), needs_root=False)) as session:
        session.connect()
        (tmp_path / "product_uuid").write_text("clone")
        session.relay.boot = "earlier"
        with pytest.raises(WrongMachine, match="may be a clone"):
            session.connect()


def test_reap_leaves_a_clone_alone(monkeypatch):
    clone, raw = MagicMock(server_address="10.9.0.1"), raw_settings()
    clone.send.return_value.reply = {"status": 0, "out": "clone"}
    monkeypatch.setattr(relay, "Relay", lambda *_: clone)
    raw["nodes"]["rs-01"]["identity"] = "sha256:" + "0" * 64
    entry = Entry(1, ATTACHED_AGENT, {"node": "rs-01", "settings": raw, "audit": None, "identity": "run"})
    with pytest.raises(WrongMachine):
        undo_actions(Progress(print))[ATTACHED_AGENT](entry)
    assert clone.send.call_count == 1


def test_directors_must_hear_each_other():
    def check(*outputs):
        sessions = [MagicMock(destination=f"lb{number}") for number in range(len(outputs))]
        for session, output in zip(sessions, outputs, strict=True):
            session.run.return_value = SimpleNamespace(out=output)
        require_one_cluster(sessions, on_corosync=False)

    check("received a", "received a", "sent a")
    for outputs in (("sent a", "received b"), ("sent a", "sent a"), ("received a", "received a"), ("", "")):
        with pytest.raises(AttachError, match="lb1 is not in a VRRP group with lb0"):
            check(*outputs)


_ADVERTISE = """
import socket, subprocess, sys, time
subprocess.run("ip link add v0 type veth peer name v1; ip addr add 10.0.0.1/24 dev v0; ip link set v0 up; "
               "ip link set v1 up; ip route add 224.0.0.0/4 dev v0", shell=True, check=True)
listeners = [subprocess.Popen([sys.executable, "-S", sys.argv[1], "1", router], stdout=open(router, "w"))
             for router in ("51", "52")]
while any(listener.poll() is None for listener in listeners):
    socket.socket(socket.AF_INET, socket.SOCK_RAW, 112).sendto(bytes([0x21, 51, 100, 0]), ("224.0.0.18", 0))
    time.sleep(0.2)
"""


@pytest.mark.integration
def test_a_director_reports_only_the_advertisements_of_its_own_routers(tmp_path):
    skip_unless("ip", "unshare")
    subprocess.run(["unshare", "-n", sys.executable, "-c", _ADVERTISE, vrrp_adverts.__file__], cwd=tmp_path, check=True)
    lines = (tmp_path / "51").read_text().splitlines()
    assert any(line.replace("sent", "received") in lines for line in lines if line.startswith("sent"))
    assert not (tmp_path / "52").read_text()


@pytest.mark.integration
def test_only_a_later_pass_clears_a_failed_rehearsal(project, monkeypatch):
    (project / FILE).write_text(yaml.safe_dump(raw_settings()))
    for title in ("Dangerous", "Fixed"):
        run_folder(project / "reports/acceptance-1", title, green().mount(3, B).events)
    run_folder(project / "reports/acceptance-2", "Fixed", green().events)
    given = []

    def run_pytest(project, tests, runs, options):
        given.extend(option for option in options if "exclude" in option)
        run_folder(project / "elsewhere", "Fixed").parent.rename(runs)

    monkeypatch.setattr(live, "run_scenarios", run_pytest)
    folder = live.run_live(subject_of(project, "Dangerous", "Fixed"), [], False)
    report = write_report(project, folder, "Dangerous", "Fixed")
    assert given == ["--fenceline-exclude=Dangerous"] and "failed in rehearsal and were not run: 1" in report.summary


_CONFTEST = """
import pytest
from fenceline.scenario.live_pool import LivePlan, LivePool
LivePool.plan = lambda self, steps: LivePlan([steps[-1].name])
LivePool.describe_targets = lambda self: "the targets"
LivePool.prepare = lambda self: pytest.exit("the run began")
"""
_FEATURE = "Feature: Live\n" + "".join(
    f'  Scenario: {node}\n    Given the topology "web-iscsi" is up and "web" is answering\n    When node {node} hangs\n'
    for node in ("rs-01", "rs-02")
)


@pytest.mark.integration
@pytest.mark.parametrize(("answer", "result"), [(None, "add --yes"), ("y", "not confirmed"), ("shop", "the run began")])
def test_a_live_run_shows_all_plans_and_asks(tmp_path, answer, result):
    files = {FILE: yaml.safe_dump(raw_settings()), "conftest.py": _CONFTEST, "a.feature": _FEATURE, "pytest.ini": ""}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    keyboard, terminal = pty.openpty()
    os.write(keyboard, f"{answer}\n".encode())
    command = [sys.executable, "-m", "pytest", "a.feature", "--driver=attach", "--live"]
    stdin = terminal if answer else subprocess.DEVNULL
    done = subprocess.run(command, cwd=tmp_path, stdin=stdin, capture_output=True, text=True, timeout=300)
    os.close(keyboard)
    os.close(terminal)
    assert "node rs-02 hangs" in done.stderr and "the targets" in done.stderr
    assert result in done.stdout and done.returncode
