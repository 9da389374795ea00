"""Then steps about fencing, failover, quorum and recovery. "Within" counts from the last fault or healing."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import asdict
from typing import cast

from fenceline.core.errors import ClusterSilent, Undecided
from fenceline.faults.admin.cluster_software import configuration_digests
from fenceline.faults.node import lost_power_since
from fenceline.guest import audit
from fenceline.judge.registry import INVARIANTS
from fenceline.machines.protocol import Power
from fenceline.model.event import (
    Address,
    Audit,
    ConsideredFenced,
    DeviceReply,
    Event,
    FaultBegin,
    Listen,
    PoweredOn,
    Request,
    View,
    good_reply,
    is_event,
    is_fencing,
)
from fenceline.model.topology import Daemon
from fenceline.model.verdict import Harm, Verdict
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.scenario.timed_assertions import DeadlineMissed
from fenceline.scenario.vip_tracker import responders
from fenceline.stacks.state import ClusterState
from fenceline.steps.patterns import phrase, then, when


def was_fenced(node: str | None = None):
    """Return a predicate for events in which ``node``, or any node, is fenced by its BMC, its watchdog or a poison
    pill.
    """
    return lambda event: is_fencing(event) and (node is None or event.node == node)


def was_already_off(context: ScenarioContext, node: str):
    """Return a predicate for events in which a fence device reports success for a node that had already lost power.

    No power is cut in that case, but the cluster regards the node as fenced.
    """

    def matches(event: Event) -> bool:
        if context.cluster.topology.attached and is_event(ConsideredFenced, target=node)(event):
            # Nothing observes the fence devices, so the cluster's own log has to do.
            return lost_power_since(context.cluster, node, context.moments.when_steps_start_ns)
        if not isinstance(event, DeviceReply) or event.node != node or not event.ok:
            return False
        power_events = [
            earlier.kind
            for earlier in context.cluster.log.events()
            if earlier.node == node and earlier.kind in ("power.on", "power.off") and earlier.t_ns <= event.t_ns
        ]
        return power_events[-1:] == ["power.off"]

    return matches


def failed_reply(service: str, since_ns: int, kinds: Collection[str] = ("reply",)):
    """Return a predicate for failed requests that were sent after ``since_ns``. ``kinds`` are the event kinds to
    consider.
    """
    return lambda event: (
        isinstance(event, Request)
        and event.kind in kinds
        and event.service == service
        and not event.ok
        and event.sent_ns > since_ns
    )


@then(phrase(r"<node> is fenced within <seconds>"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def is_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    is_cut, is_already_off = was_fenced(name), was_already_off(context, name)
    context.since_fault.expect_event(
        lambda event: is_cut(event) or is_already_off(event),
        float(seconds),
        f"{name} fenced",
        context.moments.fault_step_start_ns,
    )


@then(phrase(r"somebody is fenced within <seconds>"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def somebody_fenced(context: ScenarioContext, seconds: str) -> None:
    """Assert that any node is fenced, for a split that either side may win."""
    context.since_fault.expect_event(
        was_fenced(), float(seconds), "somebody fenced", context.moments.fault_step_start_ns
    )


@then(phrase(r"<node> is not fenced for <seconds>"))
@detects(Harm.INTERRUPTION)
def is_not_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    context.since_when_steps.expect_no_event(was_fenced(name), float(seconds), f"{name} was fenced")


@then("nobody is fenced")
@detects(Harm.INTERRUPTION)
def nobody_fenced(context: ScenarioContext) -> None:
    context.wait_for_fault_effects()
    context.since_when_steps.expect_no_event(was_fenced(), 0.0, "a node was fenced")


@then(phrase(r"nobody is fenced for <seconds>"))
@detects(Harm.INTERRUPTION)
def nobody_fenced_for(context: ScenarioContext, seconds: str) -> None:
    context.since_when_steps.expect_no_event(was_fenced(), float(seconds), "a node was fenced")


def _quick_reboot_hint(context: ScenarioContext, service: str) -> str:
    """Return a hint if the service is back on a node that rebooted before it could fail over; otherwise ""."""
    events, since_ns = context.cluster.log.events(), context.moments.fault_injected_ns
    last_reply = next(filter(good_reply(service, since_ns), reversed(events)), None)
    boots = [
        event
        for event in events
        if last_reply
        and isinstance(event, PoweredOn)
        and event.node == last_reply.sender
        and since_ns < event.t_ns < last_reply.t_ns
    ]
    if last_reply is None or not boots or context.cluster.topology.boot_time:
        return ""
    return (
        f"; it runs on {last_reply.sender}, which started again {(boots[0].t_ns - since_ns) / 1e9:.1f} s after "
        "the fault. These machines boot in seconds, whereas servers take minutes: set boot_time: 30s in the "
        "topology to delay them"
    )


@then(phrase(r"<service> relocates to <node> within <seconds>"))
@needs("failover {service}")
@detects(Harm.DOWNTIME)
def relocates(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """Assert that ``node`` takes the service over. If it was serving before the fault, the service must leave first."""
    name, since_ns = context.node(node), context.moments.fault_injected_ns
    if _was_serving(context, service, name):
        start_ns = context.moments.when_steps_start_ns
        is_good, responder = good_reply(service, start_ns), _responders(context, service)
        left = context.since_fault.expect_event(
            lambda event: is_good(event) and responder(event) not in (None, name),
            float(seconds),
            f"{service} leaving {name}, where it ran already before the fault",
            start_ns,
        )
        since_ns = max(since_ns, cast(Request, left).sent_ns)
    expect_served_by(context, service, name, float(seconds), since_ns)


def _was_serving(context: ScenarioContext, service: str, node: str) -> bool:
    """Return whether ``node`` gave the last good reply before the last fault, and before the last When steps."""
    events, is_served = context.run.log.events()[::-1], _served_by(context, service, -1, node)
    fault_ns = next(
        (event.t_ns for event in events if isinstance(event, FaultBegin)), context.moments.fault_injected_ns
    )
    replies = list(filter(good_reply(service, -1), events))
    return all(
        next((is_served(reply) for reply in replies if reply.t_ns <= ns), False)
        for ns in (fault_ns, context.moments.when_steps_start_ns)
    )


def expect_served_by(context: ScenarioContext, service: str, node: str, within: float, since_ns: int) -> None:
    """Assert that ``node`` steadily serves requests sent after ``since_ns``, ``within`` seconds after the fault."""
    how = "by way of" if context.cluster.topology.services[service].real_servers else "by"
    try:
        is_served = _served_by(context, service, since_ns, node)
        expect_return(context, service, is_served, within, f"{service} answered {how} {node}")
    except DeadlineMissed as error:
        raise DeadlineMissed(f"{error}{_quick_reboot_hint(context, service)}") from None


def expect_return(
    context: ScenarioContext, service: str, is_served: Callable[[Event], bool], within: float, what: str
) -> None:
    """Assert that a reply matches ``is_served``, and that the outage is over, ``within`` seconds after the fault."""
    reply = context.since_fault.expect_event(is_served, within, what)
    context.since_fault.expect_in_time(
        lambda due_ns: context.judge.steady_since_ns(service, reply.t_ns, due_ns),
        within,
        f"{what}, with steady reads and writes",
    )


def _served_by(context: ScenarioContext, service: str, since_ns: int, node: str) -> Callable[[Event], bool]:
    """Return a predicate for good replies that ``node`` served, to requests that were sent after ``since_ns``."""
    is_good, responder = good_reply(service, since_ns), _responders(context, service)
    return lambda event: is_good(event) and responder(event) == node


def _responders(context: ScenarioContext, service: str) -> Callable[[Event], str | None]:
    return responders(context.cluster.log, context.cluster.topology.services[service])


@then(phrase(r"<service> answers within <seconds>"))
@detects(Harm.DOWNTIME)
def answers(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert that a node which the fault did not take out answers, and that any outage is over by the deadline.

    The fault need not cause an outage, and may cause one only after some good replies.
    """
    is_good_reply, responder = good_reply(service, context.moments.fault_injected_ns), _responders(context, service)
    since_fault = context.since_fault
    reply = since_fault.expect_event(
        lambda event: is_good_reply(event) and not context.faults.is_lost(event.sender or responder(event)),
        float(seconds),
        f"{service} answering",
    )
    context.wait_for_interruptions(float(seconds))
    since_fault.expect_in_time(
        lambda due_ns: context.judge.last_return_ns(service, reply.t_ns, due_ns),
        float(seconds),
        f"{service} answering, with steady reads and writes",
    )


@then(phrase(r"<service> stops answering within <seconds>"))
def stops_answering(context: ScenarioContext, service: str, seconds: str) -> None:
    since_ns = context.moments.fault_step_start_ns
    context.since_fault.expect_event(
        failed_reply(service, since_ns), float(seconds), f"{service} not answering", since_ns
    )


@then(phrase(r"<service> stays on <node> for <seconds>"))
@detects(Harm.INTERRUPTION)
def stays(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """Assert that the service stays on the node from now on, wherever it ran before."""
    name = context.node(node)
    settings = context.cluster.topology.services[service]
    if settings.real_servers:
        # Any real server may answer, but through the director that has the VIP.
        vip = str(settings.required_vip.address)
        context.from_now.expect_no_next_event(
            lambda since: (
                lambda event: isinstance(event, Address) and event.ip == vip and event.present and event.node != name
            ),
            float(seconds),
            f"{vip} on a node other than {name}",
        )
        held = context.cluster.agents.holdings_of(name)
        assert f"address {vip}" in held, f"{name} does not have {vip}; it has {', '.join(held) or 'nothing'}"
        context.from_now.expect_reply(service)
        return

    only_answered_by(context, service, name, float(seconds), "node")


def only_answered_by(context: ScenarioContext, service: str, name: str, seconds: float, noun: str) -> None:
    """Assert that only the machine ``name`` answers for a service from now on. ``noun`` is used in the message."""
    responder = _responders(context, service)

    def is_from_machine(reply: Event) -> bool:
        return isinstance(reply, Request) and (reply.sender or responder(reply)) == name

    context.from_now.expect_no_next_event(
        lambda since: lambda event: good_reply(service, since)(event) and not is_from_machine(event),
        seconds,
        f"{service} was answered by a {noun} other than {name}",
    )
    # The absence of other replies proves nothing unless this machine still answers.
    is_good = good_reply(service, context.clock.now_ns())
    context.from_now.expect_next_event(
        lambda event: is_good(event) and is_from_machine(event), 2.0, f"{service} answered by {name}"
    )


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
    context.since_fault.expect_event(
        is_event(Listen, name, port=daemon.port, present=True),
        float(seconds),
        f"{service}'s daemon restarted on {name}",
    )
    context.since_fault.expect_event(
        _served_by(context, service, context.moments.fault_injected_ns, name),
        float(seconds),
        f"{service} answered by {name}",
    )


@then(phrase(r"<node> loses quorum within <seconds>"))
@needs("quorum")
def loses_quorum(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    context.since_fault.expect_event(is_event(View, name, quorate=False), float(seconds), f"{name} without quorum")


@then("the surviving partition has quorum")
@needs("quorum")
@detects(Harm.DOWNTIME)
def survivors_have_quorum(context: ScenarioContext) -> None:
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
    assert quorate, f"no surviving node has quorum; the survivors are: {', '.join(survivors) or 'none'}"
    last_state: list[ClusterState] = []

    def stack_has_quorum() -> bool:
        # Pacemaker learns about quorum from Corosync, so it may lag briefly.
        last_state[:] = [_first_reported_state(context, quorate)]
        return last_state[0].quorate

    with contextlib.suppress(DeadlineMissed):
        context.cluster.poll(stack_has_quorum, 5.0, f"Pacemaker on {quorate[0]} to know of its quorum", DeadlineMissed)
    assert last_state[0].quorate, (
        f"{quorate[0]} has quorum, but the partition of its DC {last_state[0].coordinator} does not"
    )


def _first_reported_state(context: ScenarioContext, nodes: Sequence[str]) -> ClusterState:
    """Return the cluster state from the first node that can report it.

    A node on which only Pacemaker was stopped still votes, but cannot report a state.
    """
    for node in nodes[:-1]:
        with contextlib.suppress(ClusterSilent):
            return context.cluster.stack.state(node)
    return context.state(nodes[-1])


def resources_held(context: ScenarioContext, node: str, service: str) -> list[str]:
    """Return the resources of a service that a node holds.

    These are the mounts, the VIPs and the application's port. The port counts only if the cluster starts the
    application and no other service uses it. If the service has none of these, use the resources that the cluster
    reports.
    """
    topology = context.cluster.topology
    settings = topology.services[service]
    resources = {f"mount {resource.mountpoint}" for resource in settings.filesystems}
    resources |= {f"address {resource.address}" for resource in settings.vips}
    other_ports = {other.daemon.port for name, other in topology.services.items() if name != service and other.daemon}
    if settings.daemon and not topology.runs_everywhere(service) and settings.daemon.port not in other_ports:
        resources.add(f"listen {settings.daemon.port}")
    if not resources:
        return sorted(
            resource.name for resource in context.cluster.state().resources_of(service) if node in resource.nodes
        )
    return sorted(resources & set(context.cluster.agents.holdings_of(node)))


@then(phrase(r"<service> runs nowhere within <seconds>"))
def runs_nowhere(context: ScenarioContext, service: str, seconds: str) -> None:
    cluster = context.cluster

    def holders() -> list[str]:
        return [
            node
            for node in cluster.topology.service_nodes
            if cluster.machine(node).power() is Power.ON and resources_held(context, node, service)
        ]

    context.since_fault.expect_condition(
        lambda: not holders(), float(seconds), f"no node to hold a resource of {service}"
    )


@then(phrase(r"<node> stops <service> within <seconds>"))
def node_stops(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    context.since_fault.expect_condition(
        lambda: not resources_held(context, name, service), float(seconds), f"{name} to have stopped {service}"
    )


@then(phrase(r"<node> rejoins within <seconds>"))
@detects(Harm.NO_RECOVERY)
def rejoins(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a node is online again.

    The others still list a node that has only just failed, or that returned before they noticed. In that case, first
    give the fault time to take effect.
    """
    name, cluster = context.node(node), context.cluster
    if not _was_absent(context, name):
        context.wait_for_fault_effects()

    def is_back() -> bool:
        quorum = cluster.agents.quorum_of(name)
        if not cluster.is_running(name) or (quorum is not None and not quorum["quorate"]):
            return False
        # Pacemaker lists a node as online and pending while only its Corosync runs.
        return any(member.name == name and member.online and not member.pending for member in cluster.state().members)

    context.since_fault.expect_condition(is_back, float(seconds), f"{name} online again")


def _was_absent(context: ScenarioContext, node: str) -> bool:
    """Return whether a node has been off, paused or missing from another node's membership since the last fault."""
    return any(
        event.t_ns >= context.moments.fault_step_start_ns
        and (
            (event.node == node and event.kind in ("power.off", "power.paused"))
            or (event.node != node and isinstance(event, View) and node not in event.members)
        )
        for event in context.run.log.events()
    )


@when(phrase(r"the cluster has recovered within <seconds>"))
@then(phrase(r"the cluster has recovered within <seconds>"))
@detects(Harm.NO_RECOVERY)
def has_recovered(context: ScenarioContext, seconds: str) -> None:
    context.since_fault.expect_healthy(float(seconds))


@then(phrase(r"the outage of <service> was at most <seconds>"))
@detects(Harm.DOWNTIME)
def outage_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert the failover time of every incident so far, after the faults have had their effects."""
    worst = context.judge.worst_incident(service, float(seconds))
    if worst and worst.seconds > float(seconds):
        bound = "at least " if worst.end_ns is None else ""
        raise AssertionError(f"{service} was down for {bound}{worst.seconds:.2f} s, at most {seconds} s were allowed")


def assert_invariant(context: ScenarioContext, invariant: str, *, may_be_vacuous: bool = False) -> None:
    """Wait until the check of an invariant is decided, and require that it passes.

    Raises:
        Undecided: If the check is UNKNOWN, or had nothing to look at, unless it ``may_be_vacuous``.
        AssertionError: If it found a violation.
    """
    result = context.judge.decided_check(invariant)
    if result.verdict is Verdict.NOT_APPLICABLE and not may_be_vacuous:
        raise Undecided(f"{invariant}: nothing was checked ({result.reason}); remove the step, or change the scenario")
    if result.verdict is Verdict.UNKNOWN:
        raise Undecided(f"{invariant}: {result.reason}")
    if not result.found_nothing:
        # Not `assert`, because pytest would add all the evidence to the message.
        raise AssertionError(f"{invariant}: {result.reason}")


@then(phrase("no node has core files, crashes, full disks or empty logs"))
def audited(context: ScenarioContext) -> None:
    cluster = context.cluster
    audits = [
        audit.parse(node, cluster.session(node).run(audit.command(cluster.stack.logs), within=30).out)
        for node in cluster.topology.cluster_nodes
        if cluster.is_running(node)
    ]
    context.run.log.add(Audit(nodes={node_audit.node: asdict(node_audit) for node_audit in audits}))
    problems = [problem for node_audit in audits for problem in node_audit.problems()]
    assert not problems, "; ".join(problems)


@then("all nodes have the same configuration")
@needs("configuration")
def same_configuration(context: ScenarioContext) -> None:
    digests = configuration_digests(context.cluster)
    assert len(set(digests.values())) == 1, "the nodes' configurations differ: " + ", ".join(
        f"{node} {digest[:12]}" for node, digest in digests.items()
    )


@then(phrase(r'the invariant "(?P<invariant>[^"]+)" is violated within <seconds>'))
def invariant_violated(context: ScenarioContext, invariant: str, seconds: str) -> None:
    assert invariant in INVARIANTS, INVARIANTS.unknown_message(invariant)
    context.since_fault.expect_violation(invariant, float(seconds), lambda: context.judge.check_with_state(invariant))
