"""Then steps about fencing, failover, quorum and recovery. "Within" counts from the last fault or healing."""

from __future__ import annotations

import contextlib
import hashlib
import re
from collections.abc import Sequence
from dataclasses import asdict
from typing import cast

from fenceline.api.ownership import expect_recovery, expect_state, powered_nodes, resources_held
from fenceline.api.scenario import Scenario
from fenceline.api.service import expect_not_left, expect_outage, expect_return, only_answered_by, served_by
from fenceline.api.step_patterns import phrase, then, when
from fenceline.core.errors import CheckFailed, ClusterSilent
from fenceline.faults.admin.cluster_software import configuration_digests
from fenceline.guest import audit
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Ended
from fenceline.judge.timeline.ownership import resource_intervals
from fenceline.model.event import (
    Audit,
    Event,
    Listen,
    LoggedLine,
    PoweredOff,
    PoweredOn,
    View,
    events_of,
    good_reply,
    is_event,
)
from fenceline.model.topology import Daemon
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.scenario.timed_assertions import DeadlineMissed
from fenceline.scenario.vip_tracker import responders
from fenceline.stacks.state import ClusterState


@then(phrase(r"<node> is fenced within <seconds>"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def is_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect_fenced(node, within_s=float(seconds))


@then(phrase(r"somebody is fenced within <seconds>"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def somebody_fenced(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_fenced(within_s=float(seconds))


@then(phrase(r"<node> is not fenced for <seconds>"))
@detects(Harm.INTERRUPTION)
def is_not_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect_not_fenced(node, for_s=float(seconds))


@then("nobody is fenced")
@detects(Harm.INTERRUPTION)
def nobody_fenced(context: ScenarioContext) -> None:
    Scenario(context).expect_not_fenced()


@then(phrase(r"nobody is fenced for <seconds>"))
@detects(Harm.INTERRUPTION)
def nobody_fenced_for(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_not_fenced(for_s=float(seconds))


@then(phrase(r"<service> relocates to <node> within <seconds>"))
@needs("failover {service}")
@detects(Harm.DOWNTIME)
def relocates(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect_relocation(node, within_s=float(seconds), service=service)


@then(phrase(r"<service> answers within <seconds>"))
@detects(Harm.DOWNTIME)
def answers(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect_answers(within_s=float(seconds), service=service)


@then(phrase(r"<service> stops answering within <seconds>"))
def stops_answering(context: ScenarioContext, service: str, seconds: str) -> None:
    expect_outage(context, service, float(seconds))


@then(phrase(r"<service> stays on <node> for <seconds>"))
@detects(Harm.INTERRUPTION)
def stays(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """Assert that the service stays on the node from now on, and has not left it while earlier steps waited."""
    name = context.node(node)
    expect_not_left(context, service, name)
    only_answered_by(context, service, name, float(seconds), "node")


@then(phrase(r"<service> does not answer for <seconds>"))
def stays_down(context: ScenarioContext, service: str, seconds: str) -> None:
    context.from_now.expect_no_next_event(
        lambda since: good_reply(service, since), float(seconds), f"{service} answered"
    )


@then(phrase(r"<service> is restarted in place on <node> within <seconds>"))
@needs("restart")
@detects(Harm.DOWNTIME)
def restarted_in_place(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    name = context.node(node)
    settings = context.cluster.topology.services[service]
    daemon = cast(Daemon, settings.daemon)
    start = context.since_fault.expect_event(
        is_event(Listen, name, port=daemon.port, present=True),
        float(seconds),
        f"{service}'s daemon restarted on {name}",
    )
    is_served = served_by(context, service, start.t_ns - start.late_ns, name)
    reply = expect_return(context, service, is_served, float(seconds), f"{service} answered by {name}")
    _require_same_boot(context, name, reply, f"did not restart {service}")
    is_good, responder = good_reply(service, context.moments.fault_step_start_ns), responders(context.run.log, settings)
    for other in filter(is_good, context.run.log.events()) if settings.active == "one" else ():
        # A request that waited for the restart was sent while no node had the VIP.
        if other.t_ns < reply.t_ns and responder(other) not in (None, name):
            raise CheckFailed(f"{service} was not restarted in place: {responder(other)} answered in between")


def _require_same_boot(context: ScenarioContext, node: str, event: Event, failure: str) -> None:
    """Raise ``CheckFailed`` if ``node`` has booted between the last fault and ``event``, which then proves nothing."""
    boots = filter(is_event(PoweredOn, node), context.run.log.events())
    if any(context.moments.fault_step_start_ns <= boot.t_ns <= event.t_ns for boot in boots):
        raise CheckFailed(f"{node} {failure}: it has booted again")


@then(phrase(r"<node> loses quorum within <seconds>"))
@needs("quorum")
def loses_quorum(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    loss = context.since_fault.expect_event(
        is_event(View, name, quorate=False), float(seconds), f"{name} without quorum"
    )
    _require_same_boot(context, name, loss, "did not lose quorum")


@then("the surviving partition has quorum")
@needs("quorum")
@detects(Harm.DOWNTIME)
def survivors_have_quorum(context: ScenarioContext) -> None:
    context.settle()
    # A fenced node that is back within seconds is not a survivor. It has joined Corosync, but not yet Pacemaker.
    restarted = {
        event.node
        for event in context.run.log.events()
        if isinstance(event, PoweredOn) and event.t_ns >= context.moments.last_fault_ns
    }
    survivors = [
        node
        for node in context.cluster.topology.cluster_nodes
        if context.cluster.is_running(node) and node not in restarted
    ]
    quorate = [node for node in survivors if (context.cluster.agents.quorum_of(node) or {}).get("quorate")]
    if not quorate:
        raise CheckFailed(f"no surviving node has quorum; the survivors are: {', '.join(survivors) or 'none'}")
    last_state: list[ClusterState] = []

    def stack_has_quorum() -> bool:
        # Pacemaker learns about quorum from Corosync, so it may lag briefly.
        last_state[:] = [_first_reported_state(context, quorate)]
        return last_state[0].quorate

    with contextlib.suppress(DeadlineMissed):
        context.cluster.poll(stack_has_quorum, 5.0, f"Pacemaker on {quorate[0]} to know of its quorum", DeadlineMissed)
    if not last_state[0].quorate:
        raise CheckFailed(f"{quorate[0]} has quorum, but the partition of its DC {last_state[0].coordinator} does not")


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
    def problem() -> str:
        holders = (node for node in powered_nodes(context) if resources_held(context, node, service))
        return next((f"{node} holds one" for node in holders), "")

    expect_state(context, float(seconds), f"no node to hold a resource of {service}", problem)


@then(phrase(r"<node> stops <service> within <seconds>"))
def node_stops(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    """Assert that a node releases all resources of a service. Losing them with its power is no stop."""
    name = context.node(node)
    what = f"{name} to have stopped {service}"
    expect_state(context, float(seconds), what, lambda: ", ".join(resources_held(context, name, service)))
    history, since_ns = History(context.run.log.events(), context.cluster.topology), context.moments.round_start_ns
    endings = {
        owner: {held.ended for held in resource_intervals(history, service, owner) if held.span.end_ns >= since_ns}
        for owner in (name, *history.topology.service_nodes)
    }
    if endings[name] & {Ended.OFF, Ended.AGENT_RESTARTED}:
        raise CheckFailed(f"{name} did not stop {service}: it still held a resource when it went off")
    if any(endings.values()) and not endings[name]:
        raise CheckFailed(f"{name} did not stop {service}: it was not running it")


@then(phrase(r"<node> rejoins within <seconds>"))
@detects(Harm.NO_RECOVERY)
def rejoins(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a node is online again. The others still list one that failed or restarted a moment ago."""
    name, cluster = context.node(node), context.cluster
    has_vote = cluster.topology.stack.on_corosync and name in cluster.topology.cluster_nodes

    def problem() -> str:
        if not cluster.is_running(name):
            return "it is not running"
        view = cluster.agents.quorum_of(name)
        if (has_vote and not view) or (view and not view["quorate"]):
            return "it has no quorum"
        # Pacemaker lists a node as online and pending while only its Corosync runs.
        online = (member.name for member in cluster.state().members if member.online and not member.pending)
        return "" if name in online else "the cluster does not list it as online"

    expect_state(context, float(seconds), f"{name} online again", problem)


@when(phrase(r"the cluster has recovered within <seconds>"))
@then(phrase(r"the cluster has recovered within <seconds>"))
@detects(Harm.NO_RECOVERY)
def has_recovered(context: ScenarioContext, seconds: str) -> None:
    # The method of ``Scenario`` is always a Then step, so a later "nobody is fenced" would miss the earlier When steps.
    expect_recovery(context, float(seconds))


@then(phrase(r"the outage of <service> was at most <seconds>"))
@detects(Harm.DOWNTIME)
def outage_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect_downtime(float(seconds), service=service)


@then(phrase("no node has core files, crashes, full disks or empty logs"))
def audited(context: ScenarioContext) -> None:
    context.settle()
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
        raise CheckFailed("; ".join(problems))
    if crash := next(filter(is_event(PoweredOff, why="crash"), context.run.log.events()), None):
        raise CheckFailed(f"{crash.node}: the kernel crashed")
    # A crash often gets its node fenced, and dmesg starts anew with each boot.
    node_logs = context.run.log.node_logs
    for line in events_of(LoggedLine, node_logs.lines.events()) if node_logs else ():
        if re.search(audit.CRASH_PATTERN, line.line):
            raise CheckFailed(f"{line.node}: a process crashed: {line.line}")


@then("all nodes have the same configuration")
@needs("configuration")
def same_configuration(context: ScenarioContext) -> None:
    context.settle()
    digests = configuration_digests(context.cluster)
    if silent := [node for node, digest in digests.items() if digest == hashlib.sha256().hexdigest()]:
        raise CheckFailed(f"Pacemaker reports no configuration on {', '.join(silent)}")
    if len(set(digests.values())) != 1:
        raise CheckFailed(
            "the nodes' configurations differ: "
            + ", ".join(f"{node} {digest[:12]}" for node, digest in digests.items())
        )


@then(phrase(r'the invariant "(?P<invariant>[^"]+)" is violated within <seconds>'))
def invariant_violated(context: ScenarioContext, invariant: str, seconds: str) -> None:
    if invariant not in INVARIANTS:
        raise CheckFailed(INVARIANTS.unknown_message(invariant))
    context.since_fault.expect_violation(
        invariant,
        float(seconds),
        lambda: context.judge.check_with_state(invariant),
        context.moments.when_steps_start_ns,
    )
