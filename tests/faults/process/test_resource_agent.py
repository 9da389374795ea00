"""Failing and slow resource agents, busy mounts, stopped components and node maintenance.

Where possible, the guest's shell scripts run on the host.
"""

from __future__ import annotations

import shlex
import signal
import subprocess

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.process import resource_agent
from fenceline.machines.protocol import Power
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.faults.faults_helpers import NODE, heal, inject, ticking

FAILS = ("agent-fails", {"service": "web"})
SLOW = ("agent-slow", {"service": "web", "seconds": 10})


def probe(cluster, status, seconds):
    cluster.sessions[NODE].answer = lambda command: (
        (0, f"{status} {int(seconds * 1e9)}\n") if "fenceline" in str(command) and "timeout" in str(command) else 0
    )


@pytest.mark.parametrize(
    ("name", "parameters", "seen"),
    [
        (*FAILS, (42, 0.1)),
        (*SLOW, (124, 2.0)),
        ("agent-slow", {"service": "web", "seconds": 0.5}, (42, 0.6)),
        ("agent-fails", {"service": "web", "action": "start"}, (42, 0.1)),
    ],
)
def test_agent_is_replaced_until_healed(cluster, name, parameters, seen):
    probe(cluster, *seen)
    active = cluster.faults.inject(make_fault(name, node=NODE, **parameters))
    assert "mount --bind /run/fenceline-agent-web/program /usr/lib/ocf/resource.d/heartbeat/nginx" in str(
        cluster.sessions[NODE].commands[0]
    )
    with pytest.raises(FaultError, match="still replaced"):
        active.fault._confirm_undone(cluster)
    probe(cluster, 3, 0.05)
    with ticking(cluster):
        cluster.faults.heal(active)
    assert "umount -l /usr/lib/ocf/resource.d/heartbeat/nginx" in " ".join(map(str, cluster.sessions[NODE].commands))
    assert not any(call.startswith("cleanup") for call in cluster.stack.calls)  # it would hide other failures


def test_the_failures_that_the_fault_caused_are_cleaned_up_on_its_node(cluster):
    cluster.sessions[NODE].answer = lambda command: (0, "failed.77\n") if str(command).startswith("ls ") else 0
    with ticking(cluster):
        make_fault(FAILS[0], node=NODE, **FAILS[1]).heal(cluster)
    assert f"cleanup {NODE} web" in cluster.stack.calls


@pytest.mark.parametrize(
    ("name", "parameters", "seen"),
    [
        (*FAILS, (3, 0.1)),
        (*FAILS, (1, 0.1)),
        (*FAILS, (124, 2.0)),
        (*SLOW, (3, 0.1)),
        (*SLOW, (42, 0.1)),
        (*SLOW, (3, 2.5)),
    ],
)
def test_original_agent_does_not_confirm_the_fault(cluster, name, parameters, seen):
    probe(cluster, *seen)
    with pytest.raises(FaultError, match="not confirmed"):
        cluster.faults.inject(make_fault(name, node=NODE, **parameters))


@pytest.mark.parametrize(("status", "words"), [(3, "has such a fault already"), (1, "can't be replaced")])
def test_agent_that_cannot_be_replaced_is_an_error(cluster, status, words):
    cluster.sessions[NODE].answer = lambda command: status if "mount --bind" in str(command) else 0
    with pytest.raises(FaultError, match=words):
        cluster.faults.inject(make_fault(FAILS[0], node=NODE, **FAILS[1]))


def test_a_delayed_action_survives_the_healing(tmp_path):
    (restored := tmp_path / "nginx").write_text('#!/bin/sh\necho "restored: $1"\n')
    restored.chmod(0o755)
    fault = make_fault("agent-slow", node=NODE, service="web", seconds=0.5)
    text = fault._wrapper_script(str(restored), load_topology("web-iscsi")).replace("/run/", f"{tmp_path}/gone/")
    assert subprocess.check_output(["sh", "-c", text, "nginx", "stop"], text=True) == "restored: stop\n"


def wrapped_agent(tmp_path, fault, topology=None):
    """Put the fault's wrapper in front of an agent that prints its arguments."""
    agent = tmp_path / "nginx"
    agent.write_text('#!/bin/sh\necho "the real one: $1"\n[ $1 != fenceline ] || exit 3\n')
    agent.chmod(0o755)
    program = tmp_path / "program"
    text = fault._wrapper_script("/x/nginx", topology or load_topology("web-iscsi"))
    program.write_text(text.replace("/resource.d/original/", "/").replace("/run/fenceline-agent-web", str(tmp_path)))
    program.chmod(0o755)

    # a fake sleep that prints its duration
    sleep = tmp_path / "bin" / "sleep"
    sleep.parent.mkdir(exist_ok=True)
    sleep.write_text('#!/bin/sh\necho "slept $*"\n')
    sleep.chmod(0o755)

    def run(action, instance="web-daemon"):
        done = subprocess.run(
            [program, action],
            env={"PATH": f"{sleep.parent}:/usr/bin:/bin"} | ({"OCF_RESOURCE_INSTANCE": instance} if instance else {}),
            capture_output=True,
            text=True,
            check=False,
            timeout=WAIT_TIMEOUT_S,
        )
        return done.returncode, done.stdout.strip()

    return run


@pytest.mark.parametrize("action", ["start", "stop"])
def test_only_the_chosen_action_and_service_fail(tmp_path, action):
    run = wrapped_agent(tmp_path, make_fault("agent-fails", node=NODE, service="web", action=action))
    other = {"start": "stop", "stop": "start"}[action]
    assert run("fenceline") == (42, "") and not list(tmp_path.glob("failed.*"))
    assert run(action) == (1, "") and run(action, "web-daemon:0") == (1, "") and run(action, None) == (1, "")
    assert list(tmp_path.glob("failed.*"))
    for other_action in (other, "monitor", "meta-data"):
        assert run(other_action) == (0, f"the real one: {other_action}")
    assert run(action, "mail-daemon") == (0, f"the real one: {action}")


def test_declared_and_user_configured_resources_fail_too(tmp_path):
    fault = make_fault("agent-fails", node=NODE, service="web", action="start")
    assert wrapped_agent(tmp_path, fault)("start", "web-resource-2") == (1, "")
    web = load_topology("web-iscsi")
    user_configured = web.model_copy(update={"stack": web.stack.model_copy(update={"config": "/x"})})
    run = wrapped_agent(tmp_path, fault, user_configured)
    assert run("start", "p-apache") == (1, "") and run("stop", "p-apache") == (0, "the real one: stop")


def test_slow_agent_eventually_runs_the_action(tmp_path):
    run = wrapped_agent(tmp_path, make_fault("agent-slow", node=NODE, service="web", seconds=90))
    assert run("stop") == (0, "slept 90\nthe real one: stop") and run("fenceline") == (42, "slept 90")
    assert run("start") == (0, "the real one: start") and not list(tmp_path.glob("failed.*"))


@pytest.mark.parametrize(("topology", "service"), [("web-iscsi", "mail"), ("haproxy-keepalived", "web")])
def test_service_without_an_agent_is_refused(cluster, topology, service):
    cluster.topology = load_topology(topology)
    with pytest.raises(FaultError, match=f"no service {service!r} with an agent"):
        make_fault("agent-fails", node=NODE, service=service).inject(cluster)


def test_impact_of_agent_faults(web):
    def impact_of(name, **parameters):
        return make_fault(name, node=NODE, service="web", **parameters).impact(web)

    def slower(action, seconds):
        return {"slower_actions": frozenset({("web", NODE, action, seconds)})}

    fenced = {"victims": frozenset({NODE}), "disturbed": frozenset({"web"})}
    assert impact_of("agent-fails") == Impact(**fenced)
    unable = frozenset({("web", NODE)})
    assert impact_of("agent-fails", action="start") == Impact(ineligible_for=unable)
    assert impact_of("agent-slow", seconds=10) == Impact(**slower("stop", 10))
    assert impact_of("agent-slow", seconds=60) == Impact(reaction_s=40, **fenced)
    assert impact_of("agent-slow", action="start", seconds=60) == Impact(ineligible_for=unable, reaction_s=40)
    assert impact_of("mount-busy") == Impact(**slower("stop", 5))
    assert impact_of("mount-busy", by="kernel") == Impact(reaction_s=40, **fenced)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("agent-fails", {"action": "promote"}, "not one of start, stop"),
        ("agent-slow", {"seconds": 0.1}, "from 0.5"),
        ("mount-busy", {"by": "magic"}, "not one of process, kernel"),
        ("component-stop", {"how": "burn"}, "stop, kill"),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    service = {} if name == "component-stop" else {"service": "web"}
    with pytest.raises(FaultError, match=message):
        make_fault(name, node=NODE, **service, **parameters)


# -- busy mounts ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("by", "out", "is_seen"),
    [
        ("process", "16\n 123  77\n77\n", True),
        ("kernel", "16\n 123\n77\n", True),
        ("kernel", "16\n\n77\n", True),
        ("process", "16\n 123\n77\n", False),
        ("kernel", "16\n 77\n77\n", False),
        ("kernel", "11\n\n77\n", False),
        ("process", "16\n\n", False),
        ("kernel", "16\n\n", False),
        ("kernel", "", False),
    ],
)
def test_busy_mount_is_confirmed_by_ebusy(cluster, by, out, is_seen):
    cluster.sessions[NODE].answer = lambda command: (0, out) if "fuser" in str(command) else 0
    fault = make_fault("mount-busy", node=NODE, service="web", by=by)
    if is_seen:
        assert cluster.faults.inject(fault).evidence["umount"] == "EBUSY"
    else:
        with pytest.raises(FaultError, match="not confirmed"):
            cluster.faults.inject(fault)


@pytest.mark.parametrize(("status", "words"), [(3, "already"), (4, "/srv/www is not mounted on rs-01"), (5, "started")])
def test_mount_that_cannot_be_made_busy_is_an_error(cluster, status, words):
    cluster.sessions[NODE].answer = lambda command: status
    with pytest.raises(FaultError, match=words):
        make_fault("mount-busy", node=NODE, service="web").inject(cluster)


def test_healing_kills_the_holder(cluster):
    fault = make_fault("mount-busy", node=NODE, service="web")
    cluster.sessions[NODE].answer = lambda command: 1 if str(command).startswith("[ ! -e") else 0
    with ticking(cluster), pytest.raises(FaultError, match="is still running"):
        fault.confirm_healed(cluster)
    cluster.sessions[NODE].answer = lambda command: 0
    with ticking(cluster):
        heal(cluster, fault)
        assert fault.confirm_healed(cluster)["process"] == "gone"
    assert any("kill -KILL" in str(command) for command in cluster.sessions[NODE].commands)


@pytest.mark.parametrize(
    ("command", "is_holder"),
    [
        (["sleep", "1000000"], True),
        (["python3", "-S", "-c", resource_agent._HIDDEN_HOLDER_SCRIPT, ".", "unused"], True),
        (["sleep", "600"], False),
    ],
)
def test_healing_spares_a_process_that_reuses_the_holders_pid(cluster, tmp_path, monkeypatch, command, is_holder):
    fault, pid_file = make_fault("mount-busy", node=NODE, service="web"), tmp_path / "pid"
    monkeypatch.setattr(type(fault), "_pid_file", str(pid_file))
    with subprocess.Popen(command, cwd=tmp_path) as process:
        try:
            pid_file.write_text(str(process.pid))
            subprocess.run(["sh", "-c", fault._undo_command(cluster)], check=True, timeout=WAIT_TIMEOUT_S)
        finally:
            process.terminate()
    assert -process.returncode == (signal.SIGKILL if is_holder else signal.SIGTERM)
    assert not pid_file.exists()


def test_hidden_holder_has_no_visible_descriptor(tmp_path):
    """The kernel holds the file, so /proc shows no holder."""
    pid_file = tmp_path / "pid"
    holder = subprocess.Popen(
        ["python3", "-S", "-c", resource_agent._HIDDEN_HOLDER_SCRIPT, str(tmp_path), str(pid_file)]
    )
    try:
        eventually(lambda: pid_file.exists() and pid_file.read_text())
        links = subprocess.run(
            ["sh", "-c", f"ls -l /proc/{holder.pid}/fd /proc/{holder.pid}/cwd"],
            capture_output=True,
            text=True,
            check=False,
        ).stdout
        assert pid_file.read_text() == str(holder.pid) and str(tmp_path) not in links
    finally:
        holder.kill()
        holder.wait()


def test_busy_check_script_runs():
    compile(resource_agent._IS_BUSY_SCRIPT, "busy", "exec")
    done = subprocess.run(
        ["python3", "-S", "-c", resource_agent._IS_BUSY_SCRIPT, "/nonexistent"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.strip() in ("1", "2")  # EPERM or ENOENT shows that it made the call
    assert shlex.quote(resource_agent._IS_BUSY_SCRIPT)


# -- components of the cluster software ----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("component", "how", "line"),
    [
        ("pacemaker", "stop", "systemctl --no-block stop pacemaker"),
        ("corosync", "stop", "systemctl kill --kill-who=main --signal=TERM corosync"),
        (
            "pacemaker",
            "kill",
            "systemctl mask --runtime --quiet pacemaker.service; systemctl kill --kill-who=all --signal=KILL pacemaker",
        ),
    ],
)
def test_component_is_stopped_and_restarted(cluster, component, how, line):
    cluster.sessions[NODE].answer = lambda command: 1 if "pgrep" in str(command) else 0
    active = cluster.faults.inject(make_fault("component-stop", node=NODE, component=component, how=how))
    assert cluster.sessions[NODE].commands[0] == line and active.evidence == {"component": "gone"}
    cluster.faults.heal(active)
    commands = " ".join(map(str, cluster.sessions[NODE].commands))
    assert "start" in commands and ("unmask" in commands) is (how == "kill")


def test_component_that_keeps_running_is_unconfirmed(cluster):
    fault, since = inject(cluster, "component-stop", node=NODE, component="corosync")
    with pytest.raises(FaultError, match="corosync of rs-01 to end"):
        fault.confirm(cluster, since)
    cluster.machines[NODE].power_off("fence")
    assert fault.confirm(cluster, since) == {"node": "was fenced for it"}
    heal(cluster, fault)
    assert cluster.machines[NODE].power() is Power.ON


@pytest.mark.parametrize(
    ("topology", "component", "words"),
    [
        ("web-iscsi", "heartbeat", "there are corosync, pacemaker"),
        ("web-nfs-heartbeat", "heartbeat", "there are none"),
    ],
)
def test_unknown_component_is_refused(topology, component, words):
    assert words in incompatibility(
        make_fault("component-stop", node=load_topology(topology).cluster_nodes[0], component=component),
        load_topology(topology),
    )


def test_impact_of_a_stopped_component(web):
    def impact_of(component, how):
        return make_fault("component-stop", node=NODE, component=component, how=how).impact(web)

    # if the node is then lost, it is known to be down and is not fenced
    assert impact_of("pacemaker", "stop") == Impact(ineligible=frozenset({NODE}), assumed_fenced=frozenset({NODE}))
    assert impact_of("pacemaker", "kill") == impact_of("corosync", "stop") == Impact(lost=frozenset({NODE}))


# -- node maintenance ----------------------------------------------------------------------------------------------


def test_node_enters_and_leaves_maintenance(cluster):
    active = cluster.faults.inject(make_fault("node-maintenance", node=NODE, services=("web",)))
    assert cluster.stack.maintained == {NODE} and active.evidence == {"maintenance": True}
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="rs-01 to be out of maintenance"):
        cluster.faults.heal(active)
    cluster.stack.deaf = False
    cluster.faults.heal(active)
    assert cluster.stack.maintained == set()


def test_ignored_maintenance_command_is_unconfirmed(cluster):
    cluster.stack.deaf = True
    with pytest.raises(FaultError, match="rs-01 to be in maintenance"):
        cluster.faults.inject(make_fault("node-maintenance", node=NODE))


def test_maintenance_refuses_unknown_services(cluster):
    with pytest.raises(FaultError, match="no service 'mail' in web-iscsi; there are web"):
        cluster.faults.inject(make_fault("node-maintenance", node=NODE, services="mail"))


def test_impact_of_node_maintenance(web):
    def impact_of(**parameters):
        return make_fault("node-maintenance", node=NODE, **parameters).impact(web)

    assert (
        impact_of()
        == impact_of(services="web")
        == Impact(ineligible=frozenset({NODE}), unmanaged_on=frozenset({("web", NODE)}))
    )
    assert impact_of(services=()) == Impact(ineligible=frozenset({NODE}))
