"""The moves of the search, which follow from the description of a cluster."""

from __future__ import annotations

import functools
import operator
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.generation.survivability import Footprint
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action
from fenceline.faults.parameters import DAEMON, DRBD_RESOURCE
from fenceline.model.topology import Topology
from fenceline.scenario.roles import assign_roles

LEADER = "the leader"
#: In this order a pair tries its second moves: after the first, it is the followers that have the service.
TARGETS = ("the followers", "one follower", LEADER)
#: For how long the replicas get nothing before the leader loses its power.
_LAG_S = 5.0


@dataclass(frozen=True, eq=False)
class Move:
    """The ``fault`` with ``parameters`` on each of ``nodes`` at once. ``target`` is one of ``TARGETS``."""

    fault: str
    parameters: Mapping[str, object]
    target: str
    nodes: tuple[str, ...]

    @property
    def component(self) -> str:
        """The daemon or the service that it hits, or "" for the whole node."""
        return str(self.parameters.get("daemon") or self.parameters.get("service") or "")

    def __str__(self) -> str:
        return " ".join(filter(None, (self.fault, self.component, "on", self.target)))

    def actions(self, at_s: float, lasts_s: float | None = None) -> list[Action]:
        """Return its actions. Without ``lasts_s``, they stay until the cluster has settled."""
        return [_action(self.fault, {"node": node, **self.parameters}, at_s, lasts_s) for node in self.nodes]


def moves_of(generator: ScheduleGenerator) -> list[Move]:
    """Return the moves that the topology and the profile of ``generator`` allow, those on the leader first."""
    topology, service = generator.topology, generator.service
    runs_everywhere = topology.is_replicated(service) or topology.services[service].active == "all"
    networks = topology.networks_with("heartbeat") or topology.networks_used_as("heartbeat")
    moves = []
    for target, nodes in _targets(topology, service).items():
        faults: list[tuple[str, Mapping[str, object]]] = []
        if runs_everywhere or target == LEADER:
            faults += [(name, {"service": service}) for name in ("service-hang", "service-kill")]
        for daemon in DAEMON.names_in(topology):
            faults += [(name, {"daemon": daemon}) for name in ("daemon-hang", "daemon-kill", "daemon-respawn-loop")]
        if networks:
            faults.append(("network-cut", {"networks": list(networks)}))
        moves += [Move(fault, parameters, target, nodes) for fault, parameters in faults]
    return [move for move in moves if _is_allowed(generator, move.actions(0.0))]


def _targets(topology: Topology, service: str) -> dict[str, tuple[str, ...]]:
    roles = assign_roles(topology, service, topology.preferred_nodes(service)[0])
    leader, *others = ("the active node", "the standby", "the second standby")
    if leader not in roles:
        leader, *others = ("the first node", "the second node", "the third node")
    followers = tuple(role for role in others if role in roles)
    targets: dict[str, tuple[str, ...]] = {LEADER: (leader,)}
    if followers:
        targets["one follower"] = followers[:1]
    if len(followers) > 1:
        targets["the followers"] = followers
    return targets


def amplifier(generator: ScheduleGenerator, at_s: float) -> list[Action]:
    """Return actions that delay the replicas and then cut the leader's power, or none if that is not allowed.

    They lose acknowledged writes if earlier faults have silently ended synchronous replication.
    """
    lag = list(_lag(generator.topology, generator.service, at_s))
    power_off = [_action("power-off", {"node": ACTIVE_NODE_NOW}, at_s + _LAG_S, None)]
    if lag and _is_allowed(generator, lag) and _is_allowed(generator, power_off, [footprint_of(generator, lag)]):
        return lag + power_off
    return []


def _lag(topology: Topology, service: str, at_s: float) -> Iterator[Action]:
    lasts_s = _LAG_S + 1  # so that nothing arrives before the power is gone
    for resource in DRBD_RESOURCE.names_in(topology):
        yield _action("drbd-link-cut", {"resource": resource}, at_s, lasts_s)
    if topology.is_replicated(service):
        for node in topology.preferred_nodes(service):  # any of them may be a replica by then
            yield _action("replication-lag", {"node": node, "service": service}, at_s, lasts_s)


def _action(fault: str, parameters: Mapping[str, object], at_s: float, lasts_s: float | None) -> Action:
    return Action.model_validate({"fault": fault, "with": parameters, "at": at_s, "for": lasts_s})


def _is_allowed(generator: ScheduleGenerator, actions: Sequence[Action], others: Sequence[Footprint] = ()) -> bool:
    return all(map(generator.allows, actions)) and generator.is_compatible(footprint_of(generator, actions), others)


def footprint_of(generator: ScheduleGenerator, actions: Sequence[Action]) -> Footprint:
    """Return one footprint for simultaneous ``actions``, so that a profile counts them as one fault."""
    footprints = [generator.footprint(action, _LAG_S) for action in actions]
    impact = functools.reduce(operator.or_, (impact for each in footprints for impact in each.impacts))
    return replace(footprints[0], impacts=(impact,), claims=frozenset().union(*(each.claims for each in footprints)))
