"""``When`` steps that wait, compute the parameters of a fault, or combine several faults.

Steps that inject exactly one fault are generated in ``fenceline.steps.faults``.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable
from typing import Any

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import NUMBER, networks, phrase, when
from fenceline.chaos.executor import run_chaos, step_schedule
from fenceline.chaos.generation.footprints import Footprints
from fenceline.chaos.generation.survivability import Survivability
from fenceline.chaos.schedule import resolve_roles
from fenceline.core.errors import FaultError
from fenceline.faults.base import Fault, make_fault
from fenceline.faults.network import shapes
from fenceline.model.event import Cleanup, View, is_fencing
from fenceline.model.topology import Topology
from fenceline.model.totem import Totem
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import DrawnFaults, draws, injects, needs, plans
from fenceline.scenario.watcher import await_recovery

_LOSSES = "packet-drop", "packet-size-drop", "packet-loss-bursts", "one-way"


@when(phrase(r"as many of the packets on the <network> are dropped as the cluster tolerates"))
@needs("quorum")
@injects("packet-drop")
def as_many_dropped_as_tolerated(context: ScenarioContext, network: str) -> None:
    """Drop the largest share of packets that Corosync is expected to tolerate for 15 s (see ``Totem``)."""
    share = Totem.of(context.cluster.topology).tolerated_loss_rate(15)
    context.progress(f"  {100 * share:.1f} % of the packets")
    for name in networks(context.cluster.topology, network):
        context.faults.inject("packet-drop", network=name, percent=round(100 * share, 1))


@when(phrase(rf"the packets on the <network> are (?P<delay>{NUMBER}) ms late"))
@injects("packet-delay")
def all_packets_late(context: ScenarioContext, network: str, delay: str) -> None:
    topology = context.cluster.topology
    for name in networks(topology, network):
        for node in (node for node in topology.nodes if name in topology.networks_of(node)):
            context.faults.inject("packet-delay", node=node, network=name, delay=float(delay) / 1000)


@when(phrase(r"the <network> splits at random, seed (?P<seed>\d+), for <seconds>"))
@injects("partition")
def split_at_random(context: ScenarioContext, network: str, seed: str, seconds: str) -> None:
    topology = context.cluster.topology
    groups = shapes.random_groups(topology.cluster_nodes, int(seed))
    active = context.faults.inject("partition", groups=groups, networks=networks(topology, network))
    context.clock.sleep(float(seconds))
    context.faults.end_timed([active])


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
    Scenario(context).heal()


@when(phrase("the <network> is restored"))
def network_restored(context: ScenarioContext, network: str) -> None:
    """Heal all faults of the network: cuts, partitions, loss and delay."""
    _heal_on(context, network, lambda fault: True, "fault")


@when(phrase("the packet loss on the <network> is removed"))
@when(phrase("the packet loss of <node> on the <network> is removed"))
def loss_removed(context: ScenarioContext, network: str, node: str | None = None) -> None:
    name = node and context.node(node)
    _heal_on(context, network, lambda fault: fault.name in _LOSSES and name in (None, *fault.targets), "packet loss")


def _heal_on(context: ScenarioContext, network: str, is_meant: Callable[[Fault], bool], what: str) -> None:
    named, chosen = set(networks(context.cluster.topology, network)), []
    for fault in filter(is_meant, (active.fault for active in context.cluster.faults.active)):
        affected = {*getattr(fault, "networks", ()), getattr(fault, "network", None)} - {None}
        if affected & named and not affected <= named:
            raise FaultError(f"{fault.name} affects other networks too, so write: When all faults are healed")
        if affected & named:
            chosen.append((fault.name, vars(fault)))
    if not chosen:
        raise FaultError(f"no {what} is active on the {network}, so there is nothing to heal")
    context.faults.heal_any(chosen)


@when("failed actions are cleaned up")
def cleaned_up(context: ScenarioContext) -> None:
    """Run the cluster's cleanup command. A fence device that has failed too often stays stopped until then."""
    context.cluster.waits.clean_up_failed_actions()
    context.run.log.add(Cleanup())


@when(phrase(r"<other> has lost sight of <node> within <seconds>"))
def lost_sight(context: ScenarioContext, other: str, node: str, seconds: str) -> None:
    observer, missing = context.node(other), context.node(node)
    context.await_event(
        lambda event: isinstance(event, View) and event.node == observer and missing not in event.members,
        float(seconds),
        f"{observer} to lose sight of {missing}",
    )


@when(phrase(r"somebody is fenced within <seconds>"))
def somebody_is_fenced(context: ScenarioContext, seconds: str) -> None:
    context.await_event(is_fencing, float(seconds), "somebody to be fenced")


def _chaos_faults(topology: Topology, service: str, profile: str, seconds: str, seed: str) -> DrawnFaults:
    schedule = step_schedule(topology, service, profile, float(seconds), int(seed))
    footprints = Footprints(Survivability(topology), service)
    actions = [(str(action), footprints.faults(action)) for action in schedule.actions]
    return DrawnFaults(schedule.mode == "survivable", actions)


@when(phrase(r'chaos of the profile "(?P<profile>[^"]+)" runs for <seconds>, seed (?P<seed>\d+)'))
@draws(_chaos_faults)
def chaos_runs(context: ScenarioContext, profile: str, seconds: str, seed: str) -> None:
    """Generate a schedule from the profile and seed, run it, and heal its faults. The schedule is saved in the run
    folder.
    """
    run_chaos(context, profile, float(seconds), int(seed))


@when(phrase(r'the fault "(?P<fault>[^"]+)" is healed'))
def fault_is_healed(context: ScenarioContext, fault: str) -> None:
    Scenario(context).heal(fault)


def _fault_parameters(context: ScenarioContext, fault: str, parameters: str) -> dict[str, Any]:
    arguments = dict(assignment.partition("=")[::2] for assignment in shlex.split(parameters))
    return resolve_roles(fault, arguments, context.node)


@when(phrase(r'the fault "(?P<fault>[^"]+)" is injected with (?P<parameters>(?!.*\sfor\s\d)\S+=.+|\'.+)'))
@plans(lambda context, texts: [make_fault(texts["fault"], **_fault_parameters(context, **texts))])
def fault_is_injected(context: ScenarioContext, fault: str, parameters: str) -> None:
    """Inject a fault with parameters written as for ``cluster fault inject``, if none of its own steps can express
    them.
    """
    context.faults.inject(fault, **_fault_parameters(context, fault, parameters))


@when(phrase(r"the cluster software is restarted on one node after the other, recovering within <seconds> each time"))
@injects("software-stop")
def software_restarted_one_by_one(context: ScenarioContext, seconds: str) -> None:
    software_restarted_in_batches(context, "1", seconds)


@when(
    phrase(
        r"the cluster software is restarted on (?P<count>\d+) nodes at a time, recovering within <seconds> "
        r"each time"
    )
)
@injects("software-stop")
def software_restarted_in_batches(context: ScenarioContext, count: str, seconds: str) -> None:
    members, size = tuple(context.cluster.topology.cluster_nodes), int(count)
    if not size:
        raise FaultError("the number of nodes to restart at a time must be 1 or more")
    for first in range(0, len(members), size):
        context.faults.inject("software-stop", nodes=members[first : first + size])
        context.faults.heal("software-stop", nodes=members[first : first + size])
        await_recovery(context, float(seconds))
