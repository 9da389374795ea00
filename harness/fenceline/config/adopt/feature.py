"""The acceptance feature: what a topology must survive, made from what it offers; a person may read, keep and change
it."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from fenceline.config.source.failover_budget import Budget
from fenceline.config.lint.diagnostic import Diagnostic
from fenceline.core.masking import one_line
from fenceline.judge.timeline.fault_records import serves_clients
from fenceline.model.fencing import SBD
from fenceline.model.topology import Service, Topology
from fenceline.stacks.offers import offers
from fenceline.storage.drbd.resources import resource_of

_CHAOS_S = 60
#: A node that hears nobody has begun so long (s) after its start what it does alone: Pacemaker waits for dc-deadtime,
#: 20 s, and fences the others; Heartbeat waits for initdead.
_ALONE_S = 45
#: The scenario that shows what a finding says, by the words of its ``shown_by``.
SHOWS = (
    ("loses its power", "power-active"), ("hangs", "hang-active"), ("heartbeat links are cut", "split"),
    ("heartbeat link is cut", "one-link"), ("is killed", "killed"), ("clean move", "move"), ("standby", "move"),
    ("lost node returns", "return"), ("all nodes lose their power", "dark"), ("replication link", "replication"),
    ("stands still", "stun"), ("can't start", "no-start"), ("any node loses", "power-standby"),
    ("most nodes", "minority"), ("all networks", "cut-off"), ("overloaded", "overload"))


@dataclass(frozen=True, slots=True)
class Scenario:
    """``key`` names its kind; ``steps`` without the Given that all have."""

    key: str
    title: str
    steps: tuple[str, ...]
    given: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()


def feature(topology: Topology, budget: Budget, findings: list[Diagnostic]) -> str:
    """The text of the feature file."""
    name, _ = _watched(topology)
    lines = [f"Feature: {topology.name}, its acceptance",
             "  Made by `fenceline adopt` of what the cluster offers; change it as you like. Beside what a scenario",
             "  names, every promise is judged over its whole run.",
             f"  Budget: {budget.explanation()}.", ""]
    for one, shown in _showing(topology, budget, findings):
        lines += [f"  # shows {told.location}: {told.rule}" for told in shown]
        lines += [f"  @acceptance{''.join(f' @{tag}' for tag in one.tags)}", f"  Scenario: {one.title}",
                  f'    Given the topology "{topology.name}" is up and "{name}" is answering']
        lines += [f"    And {given}" for given in one.given]
        before = ""
        for step in one.steps:
            kind, _, text = step.partition(" ")
            lines.append(f"    {'And' if kind == before else kind} {text}")
            before = kind
        lines.append("")
    return "\n".join(map(one_line, lines))  # a line break in a name from input would begin a step


def shows(finding: Diagnostic) -> list[str]:
    """The keys of the scenarios that show ``finding``."""
    if finding.node:
        return [f"power {finding.node}"]
    return list(dict.fromkeys(key for word, key in SHOWS if word in finding.shown_by))


def shown_by(topology: Topology, budget: Budget, findings: list[Diagnostic]) -> dict[str, list[Diagnostic]]:
    """{title of a scenario: the findings that it shows}."""
    return {one.title: shown for one, shown in _showing(topology, budget, findings)}


def _showing(topology: Topology, budget: Budget, findings: list[Diagnostic]) -> Iterator[tuple[Scenario, list[Diagnostic]]]:
    """What ``topology`` offers, and the loss of each node of which ``findings`` say that it is not survived; each with
    the findings that it shows."""
    mistakes = [one for one in findings if not one.is_note]
    lost = [Scenario(f"power {node}", f"{node} loses its power", (
        f"When the power of node {node} is cut", f"Then node {node} is fenced within {budget.total:g} seconds"))
        for node in dict.fromkeys(one.node for one in mistakes if one.node)]
    for scenario in (*scenarios(topology, *_watched(topology), budget.total), *lost):
        yield scenario, [one for one in mistakes if scenario.key in shows(one)]


def _watched(topology: Topology) -> tuple[str, Service]:
    """The service that scenarios are about: the first that clients ask, else the first."""
    asked = [(name, one) for name, one in topology.services.items() if serves_clients(one)]
    return (asked or list(topology.services.items()))[0]


def scenarios(topology: Topology, name: str, service: Service, budget: float) -> Iterator[Scenario]:
    """All that ``topology`` offers, in the order in which they are run: what breaks most first."""
    for one in _of_one(topology, name, service, budget):
        if not serves_clients(service):
            one = _unasked(one, name, budget)
            if one.steps:
                yield one
        elif service.active == "one":
            yield one
        elif one.key in _ON_ALL:
            yield _on_all(one, name)
            if one.key == "power-active":
                yield _returns(topology, budget)


#: What can be said of a service that every node runs: nobody is its active node.
_ON_ALL = ("power-active", "hang-active", "split", "cut-off", "one-link", "device-dead", "device-password",
           "device-slow", "chaos", "storage-path", "dark", "alone", "hang-standby", "split-standby",
           "power-dc", "hang-dc", "split-dc", "minority", "rolling", "clock", "full-disk", "overload",
           "stun")


def _returns(topology: Topology, budget: float) -> Scenario:
    """What runs on every node goes on there when another one comes back: whatever is interrupted has no cause."""
    return Scenario("return", "The lost node returns", (
        "When the power of the second node is cut", f"When {math.ceil(budget)} seconds pass",
        "When the second node is switched on", f"Then the cluster is whole again within {_whole(topology, budget)} "
        "seconds", "When 5 seconds pass"))


def _whole(topology: Topology, budget: float) -> int:
    """By when (s) a cluster is whole again whose nodes boot."""
    return math.ceil(topology.boot_time + (topology.boot_deadline + topology.form_deadline) / 2 + budget)


def _unasked(one: Scenario, name: str, budget: float) -> Scenario:
    """What can be said where no client asks: what it does is judged, not whether it answers."""
    steps = [step for step in one.steps if f'Then "{name}"' not in step]
    if not any(step.startswith("When") for step in steps) or "the start of" in steps[0] or "is moved" in steps[0]:
        return replace(one, steps=())
    if not any(step.startswith("Then") for step in steps):
        steps.append(f"When {math.ceil(budget)} seconds pass")
    return replace(one, steps=tuple(steps))


def _on_all(one: Scenario, name: str) -> Scenario:
    def said(text: str) -> str:
        return text.replace("the active node", "the second node").replace("the standby", "the first node")
    return replace(one, title=one.title.replace("The node that serves", "A node").replace(
        "the node that serves", "a node").replace("A node that does not serve", "Another node"),
        given=tuple(map(said, one.given)),
        steps=tuple(said(step) for step in one.steps if "was not interrupted" not in step or name not in step))


def _of_one(topology: Topology, name: str, service: Service, budget: float) -> Iterator[Scenario]:
    """Those of a service that one node runs."""
    there = offers(topology)
    within = f"within {budget:g} seconds"
    moves = f"failover {name}" in there
    relocates = f'Then "{name}" relocates to the standby {within}' if moves else f'Then "{name}" answers {within}'
    owner = ("Then the VIP never had two owners",) if service.vip else ()
    mount = ("Then the file system was never mounted on two nodes",) if service.filesystem else ()
    fenced = ("Then nothing was taken over before the fencing",) if "fencing" in there else ()
    safe = (*fenced, *owner, *mount)
    whole = _whole(topology, budget)
    members = len(topology.cluster_nodes)
    back = f'Then "{name}" relocates to the active node {within}' if service.domain.failback else (
        f'Then "{name}" stays on the standby for 5 seconds')
    yield Scenario("power-active", "The node that serves loses its power",
                   ("When the power of the active node is cut", relocates, *safe))
    if "process " + name in there:
        yield Scenario("killed", "The process of the service is killed",
                       (f'When the process of "{name}" is killed', f'Then "{name}" answers {within}', *owner))
    yield Scenario("hang-active", "The node that serves hangs",
                   ("When the active node hangs", relocates, *safe))
    if topology.stack.heartbeat_networks(topology) and members > 1:
        yield Scenario("split", "All heartbeat links of the node that serves are cut",
                       ("When the heartbeat network of the active node is cut", f'Then "{name}" answers {within}',
                        *safe))
    if SBD in topology.fencing.devices:
        # it can't read its pill: its watchdog must have reset it before another one takes over
        yield Scenario("cut-off", "All networks of the node that serves are cut, those to its disks too",
                       ("When all networks of the active node are cut", relocates, *safe))
    if "move" in there and moves:
        yield Scenario("move", "A clean move, and back",
                       (f'When "{name}" is moved to the standby', f'Then "{name}" relocates to the standby {within}',
                        f'When "{name}" is moved to the active node',
                        f'Then "{name}" relocates to the active node {within}', "Then nobody is fenced", *owner))
    calm = f'Then "{name}" stays on the active node for {math.ceil(topology.stack.notice_s + 10)} seconds'
    yield Scenario("power-standby", "A node that does not serve loses its power",
                   ("When the power of the standby is cut", calm))
    yield Scenario("hang-standby", "A node that does not serve hangs",
                   ("When the standby hangs", calm, *safe))
    yield from _others(topology, name, within, safe, there)
    if moves:
        yield Scenario("return", "The lost node returns", (
            "When the power of the active node is cut", relocates, "When the active node is switched on",
            f"Then the cluster is whole again within {whole} seconds", back, *owner))
        yield Scenario("second", "A second failure after the first", (
            "When the power of the active node is cut", relocates, "When the active node is switched on",
            f"When the cluster is whole again within {whole} seconds", "When the power of the standby is cut",
            f'Then "{name}" answers {within}', *owner))
    yield from _links(topology, name)
    yield from _service_faults(topology, name, service, within, moves, there)
    yield from _fencing_faults(topology, there, owner)
    yield from _storage_faults(topology, name, within)
    yield from _whole_cluster(topology, name, whole, budget, there)
    yield from _node_troubles(name, within)
    # that the cluster is whole again is judged at every scenario's end, once what failed meanwhile is cleaned up
    yield Scenario("chaos", "A minute of whatever comes", (
        f'When chaos of the profile "everything" runs for {_CHAOS_S} seconds, seed 1',))


def _others(topology: Topology, name: str, within: str, safe: tuple[str, ...],
            there: frozenset[str]) -> Iterator[Scenario]:
    """What befalls those that don't serve. In a cluster of two it is the same link that is cut, and the DC is one of
    the two that have been lost already."""
    if len(topology.cluster_nodes) < 3 or not topology.stack.heartbeat_networks(topology):
        return
    yield Scenario("split-standby", "All heartbeat links of a node that does not serve are cut",
                   ("When the heartbeat network of the standby is cut", f'Then "{name}" answers {within}', *safe))
    if "DC" in there:
        for key, title, fault in (("power-dc", "The DC loses its power", "the power of the DC is cut"),
                                  ("hang-dc", "The DC hangs", "the DC hangs"),
                                  ("split-dc", "All heartbeat links of the DC are cut",
                                   "the heartbeat network of the DC is cut")):
            yield Scenario(key, title, (f"When {fault}", f'Then "{name}" answers {within}', *safe))


def _links(topology: Topology, name: str) -> Iterator[Scenario]:
    links = topology.networks_with("heartbeat")
    silent = math.ceil(topology.stack.notice_s + 3)
    if len(links) > 1:
        for link in links:
            yield Scenario("one-link", f"The link {link} alone is cut",
                           (f'When the network "{link}" of the active node is cut',
                            f"Then nobody is fenced for {silent} seconds", f'Then "{name}" was not interrupted'))
    if topology.stack.quorum.policy == "qdevice":
        yield Scenario("qdevice", "The quorum device is lost",
                       ("When the quorum device stops", f"Then nobody is fenced for {silent} seconds",
                        f'Then "{name}" was not interrupted'))


def _service_faults(topology: Topology, name: str, service: Service, within: str, moves: bool,
                    there: frozenset[str]) -> Iterator[Scenario]:
    if f"agent {name}" in there and "restart" in there and moves:
        # it is noticed, stopped, started in vain, and only then moved
        twice = f"within {2 * service.failover_budget:g} seconds"
        yield Scenario("no-start", "The service can't start any more where it is",
                       (f'When the start of "{name}" begins to fail on the active node',
                        f'When the process of "{name}" is killed', f'Then "{name}" relocates to the standby {twice}'))
    if "standby" in there and f"process {name}" in there:
        yield Scenario("one-in-standby", "The service dies while the other node is in standby",
                       ("When the standby is put into standby", f'When the process of "{name}" is killed',
                        f'Then "{name}" answers {within}'))
    if "maintenance" in there:
        yield Scenario("maintenance", "Maintenance mode, and out of it",
                       ("When the cluster is put into maintenance mode", "When the cluster is taken out of maintenance "
                        "mode", f'Then "{name}" stays on the active node for 5 seconds', "Then nobody is fenced"))


def _fencing_faults(topology: Topology, there: frozenset[str], owner: tuple[str, ...]) -> Iterator[Scenario]:
    if "BMC" not in there:
        return
    for key, title, given in (
            ("device-dead", "The fencing device of the lost node is dead", "does not answer"),
            ("device-password", "The fencing device of the lost node refuses the password", "refuses the password"),
            ("device-slow", "The fencing device of the lost node is slow", "is 5 seconds slow")):
        yield Scenario(key, title, ("When the power of the active node is cut",
                                    f"When {math.ceil(topology.stack.notice_s + 10)} seconds pass",
                                    "Then nothing was taken over before the fencing", *owner,
                                    # whoever mends a device cleans up after it: until then it may stay stopped
                                    "When the fencing device of the active node works again",
                                    "When failed actions are cleaned up"),
                       (f"the fencing device of the active node {given}",))


def _storage_faults(topology: Topology, name: str, within: str) -> Iterator[Scenario]:
    if topology.storage_host(name):
        yield Scenario("storage-path", "The path of the node that serves to its disk is lost",
                       ("When the storage network of the active node is cut", f'Then "{name}" answers {within}'))
    one = resource_of(topology, name)
    if one is not None:
        yield Scenario("replication", "The replication link is cut, then the power of the node that writes", (
            f'When the replication link of "{one.name}" is cut', "When the power of the active node is cut",
            "Then nothing was taken over before the fencing", "Then no replica had a history of its own"))


def _whole_cluster(topology: Topology, name: str, whole: int, within: float,
                   there: frozenset[str]) -> Iterator[Scenario]:
    away = (f'an outage of "{name}" is expected: no node has power',)
    yield Scenario("dark", "The whole cluster loses its power, and gets it back", (
        "When the power of all cluster nodes is cut at once", "When the cluster nodes are switched on",
        f"Then the cluster is whole again within {whole} seconds"), away)
    members = topology.cluster_nodes
    if len(members) > 1:
        alone, *others = members
        # whether it may serve is its quorum's matter; who knows none must
        served = math.ceil(topology.boot_time + _ALONE_S)
        then: tuple[str, ...] = (f'Then "{name}" answers within {whole} seconds',)
        if "quorum" in there:
            then = (f"When {served} seconds pass", "Then no service ran without quorum")
        elif not serves_clients(topology.services[name]):
            then = (f"When {served} seconds pass",)
        yield Scenario("alone", "The whole cluster loses its power, and one node starts alone", (
            # the last that had power has what was written last
            *(f"When the power of node {node} is cut" for node in (*others, alone)),
            f"When node {alone} is switched on", *then, *(f"When node {node} is switched on" for node in others),
            f"Then the cluster is whole again within {whole} seconds"), away)
    if len(members) > 2 and topology.stack.on_corosync and topology.stack.quorum.policy == "majority":
        lost = members[len(members) // 2:]
        yield Scenario("minority", "Most nodes lose their power, and who is left has no quorum", (
            *(f"When the power of node {node} is cut" for node in lost),
            f"When {math.ceil(topology.stack.notice_s + within)} seconds pass",
            "Then no service ran without quorum"), (f'an outage of "{name}" is expected: most nodes have no power',))
    if topology.stack.manages_resources:
        yield Scenario("rolling", "The cluster software is restarted, node after node", (
            f"When the cluster software is restarted on one node after the other, whole again within {whole} seconds "
            "each time",))


def _node_troubles(name: str, within: str) -> Iterator[Scenario]:
    yield Scenario("clock", "The clock of the node that serves jumps",
                   ("When the clock of the active node jumps forward by 300 seconds",
                    "Then nobody is fenced for 10 seconds", f'Then "{name}" answers {within}'))
    yield Scenario("full-disk", "The log disk of the node that serves is full",
                   ("When the log disk of the active node is full", "Then nobody is fenced for 10 seconds",
                    f'Then "{name}" answers {within}'))
    yield Scenario("overload", "The node that serves is overloaded",
                   ("When the CPU of the active node is overloaded for 5 seconds", f'Then "{name}" answers {within}'))
    yield Scenario("stun", "The node that serves stands still for a moment",
                   ("When the active node hangs for 1 seconds", f'Then "{name}" answers {within}'))
