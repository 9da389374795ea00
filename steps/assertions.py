"""Then steps about fencing, failover, quorum and recovery."""

from __future__ import annotations

import contextlib
import hashlib
import re
from collections.abc import Sequence
from dataclasses import asdict

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, then, then_now_or_within, when
from fenceline.core.errors import ClusterSilent, Timeout
from fenceline.core.wait import poll_until
from fenceline.faults.admin.cluster_software import configuration_digests
from fenceline.guest import audit
from fenceline.judge.timeline.resources import ownership_keys
from fenceline.model.event import (
    Audit,
    LoggedLine,
    PoweredOff,
    PoweredOn,
    events_of,
    is_event,
)
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.scenario.watcher import Watcher, await_recovery
from fenceline.scenario.windows import Check
from fenceline.stacks.capabilities import FENCER
from fenceline.stacks.state import ClusterState


@then(phrase(r"<node> is fenced within <seconds>"))
@needs(FENCER)
def is_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect_fenced(node, within_s=float(seconds))


@then(phrase(r"somebody is fenced within <seconds>"))
@needs(FENCER)
def somebody_fenced(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_fenced(within_s=float(seconds))


@then(phrase(r"<node> is not fenced for <seconds>"))
def is_not_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect_not_fenced(node, for_s=float(seconds))


@then("nobody is fenced")
def nobody_fenced(context: ScenarioContext) -> None:
    Scenario(context).expect_not_fenced()


@then(phrase(r"nobody is fenced for <seconds>"))
def nobody_fenced_for(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_not_fenced(for_s=float(seconds))


@then(phrase(r"<service> relocates to <node> within <seconds>"))
@needs("failover {service}")
def relocates(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect_relocation(node, within_s=float(seconds), service=service)


@then(phrase(r"<service> answers within <seconds>"))
def answers(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect_answers(within_s=float(seconds), service=service)


@then(phrase(r"<service> stops answering within <seconds>"))
def stops_answering(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect("stops answering", service=service, within_s=float(seconds))


@then(phrase(r"<service> stays on <node> for <seconds>"))
def stays(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect("stays", service=service, node=node, for_s=float(seconds))


@then(phrase(r"<service> does not answer for <seconds>"))
def stays_down(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect("does not answer", service=service, for_s=float(seconds))


@then(phrase(r"<service> is restarted in place on <node> within <seconds>"))
@needs("restart")
def restarted_in_place(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect("restarted in place", service=service, node=node, within_s=float(seconds))


@then(phrase(r"<node> loses quorum within <seconds>"))
@needs("quorum")
def loses_quorum(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect("loses quorum", node=node, within_s=float(seconds))


@then("the surviving partition has quorum")
@needs("quorum")
@detects(Harm.DOWNTIME)
def survivors_have_quorum(context: ScenarioContext) -> None:
    cluster, since_ns = context.cluster, context.windows.current(Check()).since_ns

    def problem() -> str:
        # A fenced node that is back within seconds is not a survivor. It has joined Corosync, but not yet Pacemaker.
        restarted = {boot.node for boot in events_of(PoweredOn, context.run.log.events()) if boot.t_ns >= since_ns}
        survivors = [
            node for node in cluster.topology.cluster_nodes if cluster.is_running(node) and node not in restarted
        ]
        quorate = [node for node in survivors if (cluster.agents.quorum_of(node) or {}).get("quorate")]
        if not quorate:
            return f"no surviving node has quorum; the survivors are: {', '.join(survivors) or 'none'}"
        try:  # Pacemaker learns about quorum from Corosync, so it may lag briefly.
            poll_until(context.clock, lambda: _first_reported_state(context, quorate).quorate, 5.0, "quorum")
        except Timeout:
            return f"{quorate[0]} has quorum, but the partition of its DC does not"
        return ""

    Scenario(context).expect_state(problem, "the surviving partition with quorum")


def _first_reported_state(context: ScenarioContext, nodes: Sequence[str]) -> ClusterState:
    """Return the cluster state from the first node that can report it.

    A node on which only Pacemaker was stopped still votes, but cannot report a state.
    """
    for node in nodes[:-1]:
        with contextlib.suppress(ClusterSilent):
            return context.cluster.stack.state(node)
    return context.state(nodes[-1])


@then(phrase(r"<service> runs nowhere within <seconds>"))
def runs_nowhere(context: ScenarioContext, service: str, seconds: str) -> None:
    _expect_stopped(context, service, None, float(seconds))


@then(phrase(r"<node> stops <service> within <seconds>"))
def node_stops(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    """Assert that a node releases all resources of a service. Losing them with its power is no stop."""
    _expect_stopped(context, service, context.node(node), float(seconds))


def _expect_stopped(context: ScenarioContext, service: str, node: str | None, within_s: float) -> None:
    def problem() -> str:
        nodes = (name for resource in context.cluster.state().resources_of(service) for name in resource.nodes)
        return next((f"the cluster runs it on {name}" for name in nodes if node in (None, name)), "")

    if ownership_keys(context.cluster.topology, service):
        Scenario(context).expect("stopped", service=service, node=node, within_s=within_s)
    elif node:  # no guest agent can observe its resources
        Scenario(context).expect_state(problem, f"{service} stopped on {node}", within_s=within_s)
    else:
        arguments = {"what": f"{service} stopped on all nodes", "service": service}
        Watcher(context, "sampled stop", within_s, arguments).sampling(problem).run()


@then(phrase(r"<node> rejoins within <seconds>"))
@detects(Harm.NO_RECOVERY)
def rejoins(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a node is online again. The others still list one that failed or restarted a moment ago."""
    name = context.node(node)
    Scenario(context).expect_state(
        lambda: _why_offline(context, name), f"{name} online again", within_s=float(seconds), is_recovery=True
    )


@then_now_or_within("all nodes are online")
@detects(Harm.NO_RECOVERY)
def all_online(context: ScenarioContext, seconds: str | None = None) -> None:
    """Assert that every member is online. Like ``crm_mon``, this does not count one in standby or maintenance."""

    def problem() -> str:
        members = context.cluster.topology.cluster_nodes
        for name in members:
            if why := _why_offline(context, name):
                return f"{name}: {why}"
        for member in context.cluster.state().members:
            if member.name in members and (member.standby or member.maintenance):
                return f"{member.name}: it is in {'standby' if member.standby else 'maintenance'}"
        return ""

    Scenario(context).expect_state(problem, "all members online", within_s=optional_seconds(seconds), is_recovery=True)


def _why_offline(context: ScenarioContext, node: str) -> str:
    cluster = context.cluster
    if not cluster.is_running(node):
        return "it is not running"
    has_vote = cluster.topology.stack.on_corosync and node in cluster.topology.cluster_nodes
    view = cluster.agents.quorum_of(node)
    if (has_vote and not view) or (view and not view["quorate"]):
        if "quorum" in cluster.topology.stack.abilities:
            return "it has no quorum"
        return "its cluster software is not running, or is in a fault state"
    # Pacemaker lists a node as online and pending while only its Corosync runs.
    online = (member.name for member in cluster.state().members if member.online and not member.pending)
    return "" if node in online else "the cluster does not list it as online"


@then(phrase(r"the cluster has recovered within <seconds>"))
def has_recovered(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_recovery(within_s=float(seconds))


@when("the cluster has recovered")
@when(phrase(r"the cluster has recovered within <seconds>"))
def recovery_awaited(context: ScenarioContext, seconds: str | None = None) -> None:
    """Wait for the recovery from the last action. Later deadlines count from the next action, but
    what must never happen still covers the earlier ones.

    Without a deadline, the machines get as long as they had to boot and form the cluster.
    """
    topology = context.cluster.topology
    default_s = topology.timing.boot_s + topology.boot_deadline + topology.form_deadline
    await_recovery(context, default_s if seconds is None else float(seconds))


@then(phrase(r"the outage of <service> was at most <seconds>"))
def outage_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect_downtime(float(seconds), service=service)


@then(phrase("no node has core files, crashes, full disks or empty logs"))
def audited(context: ScenarioContext) -> None:
    Scenario(context).expect_state(lambda: _audit_problem(context), "a clean audit")


def _audit_problem(context: ScenarioContext) -> str:
    cluster = context.cluster
    mountpoints = [each.mountpoint for service in cluster.topology.services.values() for each in service.filesystems]
    audits = [
        audit.parse(node, cluster.session(node).run(audit.command(cluster.stack.logs, mountpoints), within=30).out)
        for node in cluster.topology.cluster_nodes
        if cluster.is_running(node)
    ]
    context.run.log.add(Audit(nodes={node_audit.node: asdict(node_audit) for node_audit in audits}))
    problems = [problem for node_audit in audits for problem in node_audit.problems()]
    if problems:
        return "; ".join(problems)
    if crash := next(filter(is_event(PoweredOff, why="crash"), context.run.log.events()), None):
        return f"{crash.node}: the kernel crashed"
    # A crash often gets its node fenced, and dmesg starts anew with each boot.
    node_logs = context.run.log.node_logs
    if node_logs:
        for line in events_of(LoggedLine, node_logs.lines.events()):
            if re.search(audit.CRASH_PATTERN, line.line):
                return f"{line.node}: a process crashed: {line.line}"
    return ""


@then("all nodes have the same configuration")
@needs("configuration")
def same_configuration(context: ScenarioContext) -> None:
    def problem() -> str:
        digests = configuration_digests(context.cluster)
        if silent := [node for node, digest in digests.items() if digest == hashlib.sha256().hexdigest()]:
            return f"Pacemaker reports no configuration on {', '.join(silent)}"
        listed = ", ".join(f"{node} {digest[:12]}" for node, digest in digests.items())
        return "" if len(set(digests.values())) == 1 else f"the nodes' configurations differ: {listed}"

    Scenario(context).expect_state(problem, "the same configuration on all nodes")


@then(phrase(r'the invariant "(?P<invariant>[^"]+)" is violated within <seconds>'))
def invariant_violated(context: ScenarioContext, invariant: str, seconds: str) -> None:
    Scenario(context).expect("invariant violated", invariant=invariant, within_s=float(seconds))
