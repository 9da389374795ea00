"""The moments of a failover (events such as "fencing starts") that a chaos episode may wait for to inject a fault."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from fenceline.chaos.generation.survivability import Footprint
from fenceline.impacts.survivability import partition_victims
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import missing_capabilities_reason

#: Seconds from a moment to the fault: at once, during the activity that starts there, or just after it.
DELAYS_S = (0.0, 0.05, 0.2, 0.5, 1.0, 2.0)


@dataclass(frozen=True)
class _Reaction:
    """What happens in a cluster, by the nodes to which it happens."""

    is_fencing: bool
    fenced: Collection[str]
    taking_over: Collection[str]
    cut_off: Collection[str]
    booting: Collection[str]
    is_replica_away: bool


def failover_moments(topology: Topology, service: str) -> tuple[str, ...]:
    """Return the moments that can occur when ``service`` fails over, as ``fenceline.scenario.anchors`` parses them."""
    nodes, members = topology.preferred_nodes(service), topology.cluster_nodes
    return _moments(topology, service, _Reaction(True, nodes, nodes[1:], members, members, True))


def moments_caused_by(cause: Footprint, topology: Topology, service: str, length_s: float) -> tuple[str, ...]:
    """Return the moments that the timed action ``cause`` is expected to bring about before ``length_s``.

    An action waits for the first occurrence of its moment, so ``service`` is taken to be where it began.
    """
    impact, noticed_s = cause.impacts[0], cause.begin_s + topology.stack.detection_s
    if noticed_s >= length_s:
        return ()
    active, *standbys = topology.preferred_nodes(service)
    is_noticed = cause.end_s > noticed_s
    split = partition_victims(topology, impact) if is_noticed else frozenset()
    cut_off = split if len(split) == 1 else frozenset()  # otherwise a race decides who loses
    gone = impact.lost.intersection(topology.service_nodes) | cut_off
    away = [node for node in (active, *standbys) if node in gone or (is_noticed and impact.bars(service, node))]
    reaction = _Reaction(
        is_fencing=bool(gone or split),
        fenced=gone,
        taking_over=[node for node in standbys if node not in away][:1] if active in away else (),
        cut_off=cut_off,
        booting=gone if max(cause.end_s, noticed_s) + topology.timing.boot_s < length_s else (),
        is_replica_away=bool(away),
    )
    return _moments(topology, service, reaction)


def _moments(topology: Topology, service: str, reaction: _Reaction) -> tuple[str, ...]:
    possible: list[str] = []
    nodes, members = topology.preferred_nodes(service), topology.cluster_nodes
    if topology.fencing.method != "none" and reaction.is_fencing:
        possible += ["fencing starts", *(f"node {node} has been fenced" for node in nodes if node in reaction.fenced)]
    settings = topology.services[service]
    if settings.active != "all":
        if settings.filesystem is not None:
            # The start of a mount can be seen only in the traffic to a shared disk.
            if any(kind.is_block and kind.wire_protocol(topology) for kind in storage_kinds_in(topology)):
                possible += [f"node {node} starts to mount" for node in reaction.taking_over]
            possible += [f"node {node} has mounted" for node in reaction.taking_over]
        if settings.vip is not None:
            possible += [f"node {node} has the VIP" for node in reaction.taking_over]
    if missing_capabilities_reason(topology, ["quorum"]) is None and len(members) > 2:
        possible += [f"node {node} loses quorum" for node in members if node in reaction.cut_off]
    possible += [f"node {node} boots" for node in members if node in reaction.booting]
    if any(kind.promotes for kind in storage_kinds_in(topology)):
        possible += [f"node {node} is promoted" for node in nodes[1:2] if node in reaction.taking_over]
        possible += [f"the replica is {blocks} blocks behind" for blocks in (1, 50) if reaction.is_replica_away]
    elif reaction.taking_over and settings.active != "all" and _has_leader(topology, service):
        possible.append(f"node {nodes[0]} has a successor")  # an election decides who that is
    return tuple(possible)


def _has_leader(topology: Topology, service: str) -> bool:
    return topology.is_replicated(service) or bool(topology.stack.leader_command)
