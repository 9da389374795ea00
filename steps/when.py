"""When: what is no single fault's own sentence (those are in ``fenceline.steps.faults``): waits, and faults of which
something must be found out first, or of which there are several."""

from __future__ import annotations

import shlex

from fenceline.chaos.play import play_chaos
from fenceline.chaos.schedule import resolved
from fenceline.core.errors import FaultError
from fenceline.faults import shapes
from fenceline.model.event import is_fencing
from fenceline.model.totem import Totem
from fenceline.scenario.needs import injects, needs
from fenceline.scenario.scene import Scene
from fenceline.steps.words import networks, phrase, when


@when(phrase(r"as many of the packets on the <network> are dropped as the cluster tolerates"))
@needs("quorum")
@injects("packet-drop")
def as_many_dropped_as_tolerated(scene: Scene, network: str) -> None:
    """As harness/fenceline/model/totem.py says, for 15 s."""
    share = Totem.of(scene.cluster.topology).tolerated(15)
    scene.say(f"  {100 * share:.1f} % of the packets")
    for name in networks(scene.cluster.topology, network):
        scene.faults.inject("packet-drop", network=name, percent=round(100 * share, 1))


@when(phrase(r"the <network> splits at random, seed (?P<seed>\d+), for <seconds>"))
@injects("partition")
def split_at_random(scene: Scene, network: str, seed: str, seconds: str) -> None:
    topology = scene.cluster.topology
    scene.faults.inject("partition", groups=shapes.at_random(topology.cluster_nodes, int(seed)),
                        networks=networks(topology, network))
    scene.clock.sleep(float(seconds))  # so long it lasts
    scene.faults.heal("partition")


@when(phrase(r"the <network> of <node> is cut for <seconds>"))
@injects("network-cut")
def cut_for_a_while(scene: Scene, network: str, node: str, seconds: str) -> None:
    """As long as a bond takes to change over, or somebody to put the cable in again."""
    cables = {"node": scene.node(node), "networks": networks(scene.cluster.topology, network)}
    began = scene.clock.now()
    scene.faults.inject("network-cut", **cables)
    scene.clock.sleep(max(0.0, began + float(seconds) - scene.clock.now()))  # its confirmation has taken some of it
    scene.faults.heal("network-cut", **cables)


@when("the cluster software is stopped on one node after the other")
@injects("software-stop")
def software_stopped_one_by_one(scene: Scene) -> None:
    for node in scene.cluster.topology.cluster_nodes:
        scene.faults.inject("software-stop", nodes=(node,))


@when("the cluster software is started on one node after the other")
def software_started_one_by_one(scene: Scene) -> None:
    for node in scene.cluster.topology.cluster_nodes:
        scene.faults.heal("software-stop", nodes=(node,))


@when("all faults are healed")
def all_healed(scene: Scene) -> None:
    scene.faults.heal_all()


@when("failed actions are cleaned up")
def cleaned_up(scene: Scene) -> None:
    """By the cluster's own command, as who has mended a fencing device does: one that failed too often stays off."""
    scene.cluster.waits.cleaned_up()


@when(phrase(r"<other> has lost sight of <node> within <seconds>"))
def lost_sight(scene: Scene, other: str, node: str, seconds: str) -> None:
    seer, seen = scene.node(other), scene.node(node)
    scene.await_event(lambda event: event.kind == "quorum" and event.node == seer
                      and seen not in event.data["members"], float(seconds), f"{seer} to lose sight of {seen}")


@when(phrase(r"somebody is fenced within <seconds>"))
def somebody_is_fenced(scene: Scene, seconds: str) -> None:
    scene.await_event(is_fencing, float(seconds), "somebody to be fenced")
    scene.moments.was_awaited()


@when(phrase(r'chaos of the profile "(?P<profile>[^"]+)" runs for <seconds>, seed (?P<seed>\d+)'))
def chaos_runs(scene: Scene, profile: str, seconds: str, seed: str) -> None:
    """What is drawn of the profile from that seed is done, and healed; the schedule is in the run folder."""
    play_chaos(scene, profile, float(seconds), int(seed))


@when(phrase(r'the fault "(?P<fault>[^"]+)" is healed'))
def fault_is_healed(scene: Scene, fault: str) -> None:
    """Each of that name that is in force."""
    scene.faults.heal_any([(fault, {})])


@when(phrase(r'the fault "(?P<fault>[^"]+)" comes with (?P<parameters>\S+=.+|\'.+)'))
def fault_comes(scene: Scene, fault: str, parameters: str) -> None:
    """One that no sentence of its own can say so: its parameters as for `fenceline fault inject`."""
    given = dict(word.partition("=")[::2] for word in shlex.split(parameters))
    scene.faults.inject(fault, **resolved(fault, given, scene.node))


@when(phrase(r"the cluster software is restarted on one node after the other, whole again within <seconds> each time"))
@injects("software-stop")
def software_restarted_one_by_one(scene: Scene, seconds: str) -> None:
    software_restarted_in_batches(scene, "1", seconds)


@when(phrase(r"the cluster software is restarted on (?P<count>\d+) nodes at a time, whole again within <seconds> "
             r"each time"))
@injects("software-stop")
def software_restarted_in_batches(scene: Scene, count: str, seconds: str) -> None:
    members, size = tuple(scene.cluster.topology.cluster_nodes), int(count)
    if not size:
        raise FaultError("0 nodes at a time restart nobody: say 1 or more")
    for first in range(0, len(members), size):
        scene.faults.inject("software-stop", nodes=members[first:first + size])
        scene.faults.heal("software-stop", nodes=members[first:first + size])
        scene.since_fault.whole(float(seconds))
