"""Then: what must have happened, and what must not. Each has a deadline, counted from the last fault."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Sequence
from dataclasses import asdict

from fenceline.core.errors import ClusterSilent
from fenceline.faults.cluster_software import configuration_digests
from fenceline.guest import audit
from fenceline.judge.registry import INVARIANTS
from fenceline.machines.protocol import Power
from fenceline.model.event import Event, good_reply, is_event, is_fencing
from fenceline.model.verdict import Outage, Verdict
from fenceline.scenario.timed_assertions import DeadlineMissed
from fenceline.scenario.step_requirements import needs
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.vip_tracker import VipTracker
from fenceline.stacks.state import ClusterState
from fenceline.steps.words import phrase, then, when


def was_fenced(node: str | None = None):
    """A predicate: ``node`` (or any) was made safe: its BMC cut its power, its watchdog or a poison pill reset it."""
    return lambda event: is_fencing(event) and (node is None or event.node == node)


def was_found_off(context: ScenarioContext, node: str):
    """A predicate: ``node``'s fencing device told a member that it is off, as it had lost its power: there is nothing
    left to be cut, and for the cluster it is fenced."""
    def told(event: Event) -> bool:
        if event.kind != "bmc.done" or event.node != node or not event.data["ok"]:
            return False
        power = [one.kind for one in context.cluster.log.events()
                 if one.node == node and one.kind in ("power.on", "power.off") and one.t_ns <= event.t_ns]
        return power[-1:] == ["power.off"]
    return told


def failed_reply(service: str, since_ns: int, kinds: Collection[str] = ("reply",)):
    """A predicate: a client, one of those whose answers are of ``kinds``, got none to what it asked after
    ``since_ns``."""
    return lambda event: (event.kind in kinds and event.data["service"] == service and not event.data["ok"]
                          and event.data["sent_ns"] > since_ns)


@then(phrase(r"<node> is fenced within <seconds>"))
@needs("fencing")
def is_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    cut, off = was_fenced(name), was_found_off(context, name)
    context.since_fault.expect_event(lambda event: cut(event) or off(event), float(seconds), f"{name} fenced",
                            context.moments.fault_step_start_ns)


@then(phrase(r"somebody is fenced within <seconds>"))
@needs("fencing")
def somebody_fenced(context: ScenarioContext, seconds: str) -> None:
    """In a split that either side may survive."""
    context.since_fault.expect_event(was_fenced(), float(seconds), "somebody fenced", context.moments.fault_step_start_ns)


@then(phrase(r"<node> is not fenced for <seconds>"))
def is_not_fenced(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    context.since_when_steps.expect_no_event(was_fenced(name), float(seconds), f"{name} was fenced")


@then("nobody is fenced")
def nobody_fenced(context: ScenarioContext) -> None:
    context.wait_for_fault_effects()
    context.since_when_steps.expect_no_event(was_fenced(), 0.0, "a node was fenced")


@then(phrase(r"nobody is fenced for <seconds>"))
def nobody_fenced_for(context: ScenarioContext, seconds: str) -> None:
    context.since_when_steps.expect_no_event(was_fenced(), float(seconds), "a node was fenced")


def _was_back(context: ScenarioContext, service: str) -> str:
    """That ``service`` is on a node again which went off and was back at once, in words; empty where it is not."""
    events, since_ns = context.cluster.log.events(), context.moments.fault_injected_ns
    found = next(filter(good_reply(service, since_ns), reversed(events)), None)
    boots = [event for event in events if found and event.kind == "power.on" and event.node == found.data["from"]
             and since_ns < event.t_ns < found.t_ns]
    if not boots or context.cluster.topology.boot_time:
        return ""
    return (f"; {found.data['from']} has it, which started again {(boots[0].t_ns - since_ns) / 1e9:.1f} s after the "
            "fault. Machines boot in seconds here, and servers in minutes: the topology's boot_time: 30s holds them")


@then(phrase(r"<service> relocates to <node> within <seconds>"))
@needs("failover {service}")
def relocates(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    name = context.node(node)
    settings = context.cluster.topology.services[service]
    if not settings.real_servers:
        try:
            context.since_fault.expect_event(good_reply(service, context.moments.fault_injected_ns, name), float(seconds),
                                    f"{service} answered by {name}")
        except DeadlineMissed as error:
            raise DeadlineMissed(f"{error}{_was_back(context, service)}") from None
        return
    # the answer comes from a real server: the node is the one that had the address when it was asked
    way, good = VipTracker(context.cluster.log, str(settings.vip.address)), good_reply(service, context.moments.fault_injected_ns)
    context.since_fault.expect_event(lambda event: good(event) and way.holder_at(event.data["sent_ns"]) == name, float(seconds),
                            f"{service} answered by way of {name}")


@then(phrase(r"<service> answers within <seconds>"))
def answers(context: ScenarioContext, service: str, seconds: str) -> None:
    """What was asked once the fault was in force, by a node that is not lost to it."""
    good = good_reply(service, context.moments.fault_injected_ns)
    context.since_fault.expect_event(lambda event: good(event) and not context.faults.is_lost(event.data["from"]), float(seconds),
                            f"{service} answering")


@then(phrase(r"<service> stops answering within <seconds>"))
def stops_answering(context: ScenarioContext, service: str, seconds: str) -> None:
    made_ns = context.moments.fault_step_start_ns
    context.since_fault.expect_event(failed_reply(service, made_ns), float(seconds), f"{service} not answering", made_ns)


@then(phrase(r"<service> stays on <node> for <seconds>"))
def stays(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """From now on: where it was before is no matter."""
    name = context.node(node)
    settings = context.cluster.topology.services[service]
    if settings.real_servers:
        # whoever answers, it is by way of the node with the address
        vip = str(settings.vip.address)
        context.from_now.expect_no_next_event(lambda since: lambda event: (
            event.kind == "address" and event.data["ip"] == vip and event.data["present"] and event.node != name),
            float(seconds), f"{vip} on another node than {name}")
        held = context.cluster.agents.holdings_of(name)
        assert f"address {vip}" in held, f"{name} has not got {vip}; it has {', '.join(held) or 'nothing'}"
        context.from_now.expect_reply(service)
        return

    only_answered_by(context, service, name, float(seconds), "node")


def only_answered_by(context: ScenarioContext, service: str, name: str, seconds: float, what: str) -> None:
    """Nobody but ``name`` answers for ``service`` from now on; others are told of as another ``what``."""
    context.from_now.expect_no_next_event(lambda since: lambda event: (good_reply(service, since)(event)
                                                          and event.data["from"] != name),
                             seconds, f"{service} was answered by another {what} than {name}")
    # silence is no proof: it must answer, from there, now
    context.from_now.expect_reply(service, name)


@then(phrase(r"<service> does not answer for <seconds>"))
def stays_away(context: ScenarioContext, service: str, seconds: str) -> None:
    context.from_now.expect_no_next_event(lambda since: good_reply(service, since), float(seconds), f"{service} answered")


@then(phrase(r"<service> is restarted in place on <node> within <seconds>"))
@needs("restart")
def restarted_in_place(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    name = context.node(node)
    settings = context.cluster.topology.services[service]
    context.since_fault.expect_event(is_event("listen", name, port=settings.daemon.port, present=True), float(seconds),
                            f"{service}'s daemon restarted on {name}")
    context.since_fault.expect_event(
        good_reply(service, context.moments.fault_injected_ns, None if settings.real_servers else name), float(seconds),
        f"{service} answered by {name}")


@then(phrase(r"<node> loses quorum within <seconds>"))
@needs("quorum")
def loses_quorum(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    context.since_fault.expect_event(is_event("quorum", name, quorate=False), float(seconds), f"{name} without quorum")


@then("the surviving partition has quorum")
@needs("quorum")
def survivors_have_quorum(context: ScenarioContext) -> None:
    # a fenced node that is back within seconds survived nothing: corosync has taken it in, its Pacemaker not yet
    started = {event.node for event in context.run.log.events()
               if event.kind == "power.on" and event.t_ns >= context.moments.last_fault_ns}
    survivors = [node for node in context.cluster.topology.cluster_nodes
                 if context.cluster.is_running(node) and node not in started]
    quorate = [node for node in survivors if (context.cluster.agents.quorum_of(node) or {}).get("quorate")]
    assert quorate, f"no node that ran all the time has quorum; these did: {', '.join(survivors) or 'none'}"
    seen: list[ClusterState] = []

    def is_told() -> bool:
        # Pacemaker learns it from corosync, and is asked after that: it may be a moment behind
        seen[:] = [_told_by(context, quorate)]
        return seen[0].quorate
    with contextlib.suppress(DeadlineMissed):
        context.cluster.poll(is_told, 5.0, f"Pacemaker on {quorate[0]} to know of its quorum", DeadlineMissed)
    assert seen[0].quorate, f"{quorate[0]} has quorum, but the partition of its DC {seen[0].coordinator} does not"


def _told_by(context: ScenarioContext, nodes: Sequence[str]) -> ClusterState:
    """The cluster as the first of ``nodes`` sees it whose cluster software tells: where Pacemaker alone was stopped,
    its node votes on and can't."""
    for node in nodes[:-1]:
        with contextlib.suppress(ClusterSilent):
            return context.cluster.stack.state(node)
    return context.state(nodes[-1])


def parts_held(context: ScenarioContext, node: str, service: str) -> list[str]:
    """What ``node`` holds of ``service``: its mount, its address, the port of its daemon where the cluster starts that
    and no other service has the same. Of one that has nothing of that to be seen by, what the cluster says."""
    topology = context.cluster.topology
    settings = topology.services[service]
    parts = {f"mount {part.mountpoint}" for part in settings.filesystems}
    parts |= {f"address {part.address}" for part in settings.vips}
    if settings.daemon and not topology.stack.runs_everywhere and not any(
            other.daemon and other.daemon.port == settings.daemon.port
            for name, other in topology.services.items() if name != service):
        parts.add(f"listen {settings.daemon.port}")
    if not parts:
        return sorted(part.name for part in context.cluster.state().parts(service) if node in part.nodes)
    return sorted(parts & set(context.cluster.agents.holdings_of(node)))


@then(phrase(r"<service> runs nowhere within <seconds>"))
def runs_nowhere(context: ScenarioContext, service: str, seconds: str) -> None:
    cluster = context.cluster

    def holders() -> list[str]:
        return [node for node in cluster.topology.service_nodes
                if cluster.machine(node).power() is Power.ON and parts_held(context, node, service)]
    context.since_fault.expect_condition(lambda: not holders(), float(seconds), f"no node to hold a part of {service}")


@then(phrase(r"<node> stops <service> within <seconds>"))
def node_stops(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    name = context.node(node)
    context.since_fault.expect_condition(lambda: not parts_held(context, name, service), float(seconds),
                              f"{name} to have stopped {service}")


@then(phrase(r"<node> rejoins within <seconds>"))
def rejoins(context: ScenarioContext, node: str, seconds: str) -> None:
    """For the others a node that was just taken is online yet, and so is one that is back before they missed it."""
    name, cluster = context.node(node), context.cluster
    if not _was_away(context, name):
        context.wait_for_fault_effects()

    def is_back() -> bool:
        own = cluster.agents.quorum_of(name)
        return (cluster.is_running(name) and (own is None or own["quorate"])
                and name in cluster.state().online())
    context.since_fault.expect_condition(is_back, float(seconds), f"{name} online again")


def _was_away(context: ScenarioContext, node: str) -> bool:
    """Whether ``node`` was off, or missed by another, since the last fault."""
    return any(event.t_ns >= context.moments.fault_step_start_ns and (
        (event.node == node and event.kind in ("power.off", "power.paused"))
        or (event.node != node and event.kind == "quorum" and node not in event.data["members"]))
        for event in context.run.log.events())


@when(phrase(r"the cluster is whole again within <seconds>"))
@then(phrase(r"the cluster is whole again within <seconds>"))
def whole_again(context: ScenarioContext, seconds: str) -> None:
    context.since_fault.expect_healthy(float(seconds))


@then(phrase(r"the outage of <service> was at most <seconds>"))
def outage_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """One that goes on is waited for until it is over, or too long."""
    context.wait_for_fault_effects()
    found: list[Outage] = []

    def is_decided() -> bool:
        found[:] = context.judge.outages(service)
        return all(outage.end_ns is not None or outage.seconds > float(seconds) for outage in found)
    context.cluster.poll(is_decided, 2 * float(seconds) + 5.0, f"the outage of {service} to be over, or too long")
    longest = max((outage.seconds for outage in found), default=0.0)
    assert longest <= float(seconds), f"{service} was away for {longest:.2f} s, at most {seconds} s were allowed"


def assert_promise(context: ScenarioContext, promise: str) -> None:
    finding = context.judge.decided_check(promise)
    if finding.verdict is not Verdict.PASS:
        # not `assert`: pytest would add the finding's whole evidence to the words
        raise AssertionError(f"{promise}: {finding.reason}")


@then("no node has anything to show that it should not: core files, crashes, full disks, empty logs")
def audited(context: ScenarioContext) -> None:
    cluster = context.cluster
    found = [audit.parse(node, cluster.session(node).run(audit.command(cluster.stack.logs), within=30).out)
             for node in cluster.topology.cluster_nodes if cluster.is_running(node)]
    context.run.log.record("stack", None, "audit", {one.node: asdict(one) for one in found})
    problems = [problem for one in found for problem in one.problems()]
    assert not problems, "; ".join(problems)


@then("all nodes have the same configuration")
@needs("configuration")
def same_configuration(context: ScenarioContext) -> None:
    digests = configuration_digests(context.cluster)
    assert len(set(digests.values())) == 1, "the nodes' configurations differ: " + ", ".join(
        f"{node} {digest[:12]}" for node, digest in digests.items())


@then(phrase(r'the promise "(?P<promise>[^"]+)" is broken within <seconds>'))
def promise_broken(context: ScenarioContext, promise: str, seconds: str) -> None:
    assert promise in INVARIANTS, INVARIANTS.unknown_message(promise)
    context.since_fault.expect_violation(promise, float(seconds), lambda: context.judge.check_with_state(promise))
