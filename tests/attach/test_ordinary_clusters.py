"""Clusters that are set up unlike Fenceline's own."""

from __future__ import annotations

import os
import re
import subprocess
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.attach.agent import stack_start_script
from fenceline.attach.live_topology import live_topology
from fenceline.attach.manual_steps import Rejoiner, StackStarter
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.redundancy import redundancy
from fenceline.model.cluster_status import status_problems
from fenceline.model.event import ManualStep, is_event
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from fenceline.stacks.attached import Site
from fenceline.stacks.pacemaker import crm_mon, membership, simulation
from fenceline.stacks.pacemaker.attached import AttachedPacemaker
from tests.attach.sample import raw_settings, settings
from tests.config.adopt.acceptance_helpers import project, run_folder  # noqa: F401  (a fixture)
from tests.config.adopt.runnable_helpers import adopt
from tests.judge.logs import A, B, green
from tests.signoff.helpers import write_report

WEB = load_topology("web-iscsi")
DUMMY = '<primitive id="{}" class="ocf" provider="heartbeat" type="Dummy"/>'
ADDRESS = (
    '<primitive id="{0}" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="{0}-a">'
    '<nvpair id="{0}-ip" name="ip" value="192.168.5.{1}"/></instance_attributes></primitive>'
)


def configuration(resources="", constraints="", nodes=""):
    return (
        f'<configuration><crm_config/><nodes><node id="1" uname="{A}"/><node id="2" uname="{B}"/>{nodes}</nodes>'
        f'<resources><primitive id="fence" class="stonith" type="fence_xvm"/>{ADDRESS.format("web", 50)}{resources}'
        f"</resources><constraints>{constraints}</constraints></configuration>"
    )


def resource(name, node=None, role="Started", agent="ocf:heartbeat:Dummy"):
    state = f'role="{role}" active="true"><node name="{node}"/>' if node else 'role="Stopped">'
    return f'<resource id="{name}" resource_agent="{agent}" managed="true" {state}</resource>'


def status(*resources, nodes="", rest=""):
    return (
        f'<crm_mon><summary><current_dc present="true" name="{A}" with_quorum="true"/></summary><nodes>'
        f'<node name="{A}" online="true"/><node name="{B}" online="true"/>{nodes}</nodes>'
        f"<resources>{''.join(resources)}</resources>{rest}</crm_mon>"
    )


class Pacemaker(AttachedPacemaker):
    """A stack whose members report ``xml`` as their status."""

    def __init__(self, xml, version="2.1.5", topology=WEB):
        session = SimpleNamespace(run=lambda command: SimpleNamespace(out=f"Pacemaker {version}\n"))
        super().__init__(topology, {A: session}, lambda node: True, Site("shop", {A: A, B: B}, {}))
        self.xml, self.words = xml, set()

    def command(self, arguments):
        self.words.update(arguments)
        return {"cibadmin": configuration(), "crm_mon": self.xml}.get(arguments[0], "")

    def _run_with_timeout(self, node, arguments, within):
        return self.command(arguments)

    def problems(self):
        return status_problems(self.topology, self.state().as_dict())


def attached(xml, *parts, **named_parts):
    cib = f'<cib validate-with="pacemaker-3.0">{configuration(*parts, **named_parts)}<status/></cib>'
    return adopt({"cib.xml": cib.replace("><", ">\n<")}, state=crm_mon.parse(A, xml))


# Not enabled at boot


@pytest.mark.parametrize(
    ("has_booted", "unit_file", "started_us", "is_started"),
    [
        (True, "disabled", 0, True),
        (False, "disabled", 0, False),
        (True, "enabled", 0, False),
        (True, "disabled", 70, False),
    ],
)
def test_only_units_that_a_new_boot_left_alone_are_started(tmp_path, has_booted, unit_file, started_us, is_started):
    (tmp_path / "systemctl").write_text(
        f"#!/bin/sh\ncase $1 in show) echo UnitFileState={unit_file}; "
        f"echo InactiveExitTimestampMonotonic={started_us};;\n"
        'is-system-running) echo degraded;; *) echo "$@" >&2;; esac\n'
    )
    (tmp_path / "systemctl").chmod(0o755)
    boot = "earlier" if has_booted else Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    command, path = ["bash", "-c", stack_start_script("one two", boot)], f"{tmp_path}:{os.defpath}"
    result = subprocess.run(command, env={"PATH": path}, capture_output=True, text=True, check=True)
    assert (result.stdout, result.stderr) == (("one two\n", "--no-block start one two\n") if is_started else ("", ""))


def test_a_fenced_node_is_not_started_before_the_healing():
    log, relay, called = EventLog(), SimpleNamespace(boot="first"), threading.Event()
    node = SimpleNamespace(name=A, is_paused=False, watch=SimpleNamespace(is_up=True))
    node.session, node.agent = SimpleNamespace(relay=relay), SimpleNamespace(start_stack=lambda: not called.set())
    starter = StackStarter({A: node}, log)
    starter.start()
    starter.request([A])
    relay.boot = "second"
    assert not called.wait(0.7)
    log.record("scenario", None, "healing", {"faults": []})
    log.wait_for(is_event(ManualStep, A, action="start"), 30, "the start")
    starter.stop()


def started_by_hand(at_s):
    log = green().add(at_s, "scenario", A, "manual", action="start").add(21, "scenario", None, "healing", faults=[])
    return log.add(22, "scenario", None, "recovery", seconds=1, within=60, problems=[])


@pytest.mark.parametrize(("at_s", "verdict"), [(9, Verdict.UNKNOWN), (14, Verdict.PASS)])
def test_a_manual_start_flatters_no_figure(at_s, verdict):
    log = started_by_hand(at_s)
    assert log.check("recovery").verdict is verdict and "not enabled at boot" in log.check("recovery").reason
    assert redundancy(History(log.events, log.topology))["restored_s"] is None


def test_the_report_names_manual_steps_and_the_initial_state(project):
    folder = project / "reports" / "acceptance-1"
    run_folder(
        folder, "One", started_by_hand(14).add(1, "stack", None, "initial", conditions=["old is stopped"]).events
    )
    summary = write_report(project, folder, "One").summary
    assert f"not enabled at boot on {A}" in summary and "taken as healthy: old is stopped" in summary


# A node list without names


def test_members_have_the_names_of_the_cib(tmp_path):
    stack, views = Pacemaker(status()), []
    stack.read_configuration()
    watch = membership.watch({"names": stack.member_names_by_id()}, lambda view, problem: views.append(view))
    watch._conf = tmp_path / "corosync.conf"
    watch._conf.write_text("node {\n ring0_addr: 10.0.0.1\n nodeid: 1\n}\n")
    watch._notified(0, 1, 5, 3, [1, 2, 7])
    assert views[0]["members"] == [A, B, "7"]


# The state at the start


def test_only_the_instances_that_were_stopped_at_the_start_may_be_stopped():
    stack = Pacemaker(status(resource("old"), resource("ping", A), resource("ping")))
    assert stack.read_configuration() == stack.problems() == []
    assert stack.initial_conditions() == ["old is stopped", "ping has a stopped instance"]
    stack.xml = status(resource("old"), resource("ping"), resource("ping"))
    stack.read_configuration()
    assert stack.problems() == ["ping is Stopped"]


@pytest.mark.parametrize(
    ("xml", "problem"),
    [
        (status(resource("web")), "the service web is stopped"),
        (status(resource("fence", agent="stonith:fence_xvm")), "all its fence devices are stopped"),
        (status(resource("old"), rest="<failures><failure/></failures>"), "crm_resource --cleanup"),
    ],
)
def test_some_states_are_never_healthy(xml, problem):
    assert problem in Pacemaker(xml).read_configuration()[0]


def test_a_service_needs_no_address_mount_or_port():
    copy = attached(status(), '<primitive id="jobs" class="systemd" type="nightly-jobs"/>').topology
    services = {name: {"addresses": {}} for name in copy.services}
    nodes = {name: node | {"networks": {}} for name, node in raw_settings()["nodes"].items()}
    assert live_topology(copy, settings(services=services, nodes=nodes)).services["jobs"].is_probed is False


def test_stopped_resources_are_no_services():
    result = attached(
        status(resource("old-ip"), resource("old")),
        f'<group id="retired">{ADDRESS.format("old-ip", 51)}{DUMMY.format("old")}</group>',
        '<rsc_colocation id="c" rsc="retired" with-rsc="web" score="INFINITY"/>',
    )
    assert list(result.topology.services) == ["web"] and "retired" not in result.files["adopted/cib.xml"][0]


@pytest.mark.parametrize(("nodes", "severity"), [((), "warning"), ((A,), "error")])
def test_a_mistake_in_a_stopped_resource_does_not_block_the_acceptance(nodes, severity):
    group = f'<group id="shop">{ADDRESS.format("shop-ip", 52)}<primitive id="a" class="systemd" type="nginx"/></group>'
    result = attached(status(resource("web", *nodes)), group)
    of_web = {each.rule: each.severity for each in result.diagnostics if each.message.startswith("web")}
    assert of_web["no-monitor"] == severity


def test_no_service_is_expected_on_a_node_with_a_ban_or_in_standby():
    result = attached(
        status(),
        constraints=f'<rsc_location id="cli-ban-web-on-{B}" rsc="web" role="Started" node="{B}" score="-INFINITY"/>',
        nodes='<node id="3" uname="rs-03"/><node id="4" uname="rs-04"><instance_attributes id="n">'
        '<nvpair id="s" name="standby" value="on"/></instance_attributes></node>',
    )
    assert list(result.topology.preferred_nodes("web")) == [A, "rs-03"]
    severities = {diagnostic.rule: diagnostic.severity for diagnostic in result.diagnostics}
    assert severities["leftover-location-constraint"] == severities["node-in-standby"] == "warning"


# Bundles


def bundle_status(application_node):
    replica = resource("httpd", application_node) + resource("shop-podman-0", B) + resource("shop-0", A)
    guest = '<node name="shop-0" online="true" type="remote" id_as_resource="shop-podman-0"/>'
    return status(f'<bundle id="shop"><replica id="0">{replica}</replica></bundle>', nodes=guest)


def test_a_resource_in_a_bundle_must_recover():
    stack = Pacemaker(bundle_status("shop-0"))
    assert stack.read_configuration() == stack.problems() == []
    assert stack.state().owner("shop") == B and stack.state().online() == (A, B)
    stack.xml = bundle_status(None)
    assert stack.problems() == ["httpd is Stopped"]


def test_a_bundle_with_one_container_is_a_service():
    bundle = (
        f'<bundle id="shop"><podman image="a"/><network ip-range-start="192.168.5.60"/>{DUMMY.format("httpd")}</bundle>'
    )
    result = attached(bundle_status("shop-0"), bundle)
    assert result.real_addresses[str(result.topology.services["shop"].vip.address)] == "192.168.5.60"


# Pacemaker 2.0, as in tools/crm_mon.c, tools/crm_resource.c and daemons/controld/controld_execd.c of each release


@pytest.mark.parametrize(
    ("version", "options"),
    [
        ("2.0.0", {"--as-xml"}),
        ("2.0.2-3.el8", {"--as-xml", "--fence-history=2"}),
        ("2.0.5+20201202", {"--output-as=xml", "--fence-history=2"}),
        ("3.0.0", {"--output-as=xml", "--fence-history=2"}),
    ],
)
def test_each_release_gets_the_options_that_it_has(version, options):
    promoted = WEB.model_copy(update={"stack": WEB.stack.model_copy(update={"promoted_clones": {"web": "db"}})})
    stack = Pacemaker(status(), version, promoted)
    stack.read_configuration()
    stack.ban("web", A)
    assert re.search('role="Promoted".* [|][|] .*role="Master"', " ".join(stack.words))
    assert {word for word in stack.words if re.match("--(as-|output|fence|master|promoted)", word)} == options
    assert ("--as-xml" in simulation.command(A, False, stack._version)[2]) is ("--as-xml" in options)


def test_the_output_of_old_releases_is_understood():
    history = f'<fence_history><fence_event target="{B}" action="reboot" state="pending"/></fence_history>'
    assert Pacemaker(status(rest=history)).problems() == [f"the fencing of {B} is pending"]
    for result, is_failure in {"7 (not running)": True, "1 (unknown error)": True, "0 (ok)": False}.items():
        assert (
            bool(re.search(WEB.stack.failure_log[1], f"Result of monitor operation for a on b: {result}")) is is_failure
        )


# A manual rejoin


def test_the_rejoin_command_runs_once_and_only_on_the_former_primary():
    commands = []
    node = SimpleNamespace(session=SimpleNamespace(run=lambda command, within: commands.append(command)))
    services = {"web": raw_settings()["services"]["web"] | {"rejoin": "register"}}
    rejoiner = Rejoiner({A: node}, WEB, settings(services=services), EventLog())

    def due(owner, primary):
        return rejoiner.due(crm_mon.parse(A, status(resource("web", owner), resource("db", primary, "Master"))))

    assert due(A, A) == due(None, None) == due(B, A) == []
    assert due(B, B) == [("web", A, B)]
    rejoiner.run("web", A, B)
    assert commands == ["export ACTIVE_NODE=node22.example.org; register"] and due(B, B) == []


def test_a_cluster_with_a_remote_node_is_ready_for_a_live_run():
    stack = Pacemaker(status(nodes='<node name="far" online="true" type="remote"/>'))
    cib, command = configuration(nodes='<node id="far" uname="far" type="remote"/>'), stack.command
    stack.command = lambda arguments: cib if arguments[0] == "cibadmin" else command(arguments)
    assert stack.read_configuration() == []
