"""When: what is no single fault's own sentence (those are in ``fenceline.steps.faults``): waits, and faults of which
something must be found out first, or of which there are several."""

from __future__ import annotations

import shlex

from fenceline.chaos.executor import run_chaos
from fenceline.chaos.schedule import resolve_roles
from fenceline.core.errors import FaultError
from fenceline.faults import shapes
from fenceline.model.event import is_fencing
from fenceline.model.totem import Totem
from fenceline.scenario.step_requirements import injects, needs
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.words import networks, phrase, when


@when(phrase(r"as many of the packets on the <network> are dropped as the cluster tolerates"))
@needs("quorum")
@injects("packet-drop")
def as_many_dropped_as_tolerated(context: ScenarioContext, network: str) -> None:
    """As harness/fenceline/model/totem.py says, for 15 s."""
    share = Totem.of(context.cluster.topology).tolerated_loss_rate(15)
    context.progress(f"  {100 * share:.1f} % of the packets")
    for name in networks(context.cluster.topology, network):
        context.faults.inject("packet-drop", network=name, percent=round(100 * share, 1))


@when(phrase(r"the <network> splits at random, seed (?P<seed>\d+), for <seconds>"))
@injects("partition")
def split_at_random(context: ScenarioContext, network: str, seed: str, seconds: str) -> None:
    topology = context.cluster.topology
    context.faults.inject("partition", groups=shapes.random_groups(topology.cluster_nodes, int(seed)),
                        networks=networks(topology, network))
    context.clock.sleep(float(seconds))  # so long it lasts
    context.faults.heal("partition")


@when(phrase(r"the <network> of <node> is cut for <seconds>"))
@injects("network-cut")
def cut_for_a_while(context: ScenarioContext, network: str, node: str, seconds: str) -> None:
    """As long as a bond takes to change over, or somebody to put the cable in again."""
    cables = {"node": context.node(node), "networks": networks(context.cluster.topology, network)}
    began = context.clock.now()
    context.faults.inject("network-cut", **cables)
    context.clock.sleep(max(0.0, began + float(seconds) - context.clock.now()))  # its confirmation has taken some of it
    context.faults.heal("network-cut", **cables)


@when("the cluster software is stopped on one node after the other")
@injects("software-stop")
def software_stopped_one_by_one(context: ScenarioContext) -> None:
    for node in context.cluster.topology.cluster_nodes:
        context.faults.inject("software-stop", nodes=(node,))


@when("the cluster software is started on one node after the other")
def software_started_one_by_one(context: ScenarioContext) -> None:
    for node in context.cluster.topology.cluster_nodes:
        context.faults.heal("software-stop", nodes=(node,))


@when("all faults are healed")
def all_healed(context: ScenarioContext) -> None:
    context.faults.heal_all()


@when("failed actions are cleaned up")
def cleaned_up(context: ScenarioContext) -> None:
    """By the cluster's own command, as who has mended a fencing device does: one that failed too often stays off."""
    context.cluster.waits.cleaned_up()


@when(phrase(r"<other> has lost sight of <node> within <seconds>"))
def lost_sight(context: ScenarioContext, other: str, node: str, seconds: str) -> None:
    seer, seen = context.node(other), context.node(node)
    context.await_event(lambda event: event.kind == "quorum" and event.node == seer
                      and seen not in event.data["members"], float(seconds), f"{seer} to lose sight of {seen}")


@when(phrase(r"somebody is fenced within <seconds>"))
def somebody_is_fenced(context: ScenarioContext, seconds: str) -> None:
    context.await_event(is_fencing, float(seconds), "somebody to be fenced")
    context.moments.mark_awaited()


@when(phrase(r'chaos of the profile "(?P<profile>[^"]+)" runs for <seconds>, seed (?P<seed>\d+)'))
def chaos_runs(context: ScenarioContext, profile: str, seconds: str, seed: str) -> None:
    """What is drawn of the profile from that seed is done, and healed; the schedule is in the run folder."""
    run_chaos(context, profile, float(seconds), int(seed))


@when(phrase(r'the fault "(?P<fault>[^"]+)" is healed'))
def fault_is_healed(context: ScenarioContext, fault: str) -> None:
    """Each of that name that is in force."""
    context.faults.heal_any([(fault, {})])


@when(phrase(r'the fault "(?P<fault>[^"]+)" comes with (?P<parameters>\S+=.+|\'.+)'))
def fault_comes(context: ScenarioContext, fault: str, parameters: str) -> None:
    """One that no sentence of its own can say so: its parameters as for `fenceline fault inject`."""
    given = dict(word.partition("=")[::2] for word in shlex.split(parameters))
    context.faults.inject(fault, **resolve_roles(fault, given, context.node))


@when(phrase(r"the cluster software is restarted on one node after the other, whole again within <seconds> each time"))
@injects("software-stop")
def software_restarted_one_by_one(context: ScenarioContext, seconds: str) -> None:
    software_restarted_in_batches(context, "1", seconds)


@when(phrase(r"the cluster software is restarted on (?P<count>\d+) nodes at a time, whole again within <seconds> "
             r"each time"))
@injects("software-stop")
def software_restarted_in_batches(context: ScenarioContext, count: str, seconds: str) -> None:
    members, size = tuple(context.cluster.topology.cluster_nodes), int(count)
    if not size:
        raise FaultError("0 nodes at a time restart nobody: say 1 or more")
    for first in range(0, len(members), size):
        context.faults.inject("software-stop", nodes=members[first:first + size])
        context.faults.heal("software-stop", nodes=members[first:first + size])
        context.since_fault.expect_healthy(float(seconds))
