"""Which partition of the cluster should survive a given impact, and which services it is required to run.

These are pure functions of a topology and the combined ``Impact`` of all active faults, which says what the faults take
from the cluster. In it, ``lost`` nodes are down, ``left`` nodes have left cleanly, ``ineligible`` nodes cannot run
services, and ``dead_links`` deliver nothing.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache
from itertools import combinations
from typing import NamedTuple

from fenceline.impacts import common_impacts
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact, Link
from fenceline.model.stack import NO_QUORUM
from fenceline.model.stack_protocols import moved_with, resource_manager
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology

Partition = frozenset[str]


class Obstacle(NamedTuple):
    """The reason why a service cannot run, with the names of the machines."""

    text: str
    rival: str | None = None  # the service that needs the only eligible node


def exemption_reason(topology: Topology, service: str, impact: Impact, *, stays_in_place: bool = False) -> str | None:
    """Return why ``service`` is not required to run under ``impact``, or None if it is required."""
    obstacle = find_obstacle(topology, service, impact, stays_in_place)
    return obstacle and obstacle.text


def find_obstacle(topology: Topology, service: str, impact: Impact, stays_in_place: bool) -> Obstacle | None:
    """Return what keeps ``service`` from running under ``impact``, or None if nothing does.

    Args:
        topology: The cluster under test.
        service: The name of a service.
        impact: The combined impact of the active faults.
        stays_in_place: Whether the service keeps running on its node, so that no fencing is needed first.
    """
    if service in impact.stopped:
        text = "no node can run it: its disk, export or address is gone, or it was stopped by hand"
        return Obstacle(text)
    host, real_servers = topology.storage_host(service), topology.services[service].real_servers
    if host in impact.unavailable:
        return Obstacle(f"the storage host {host} is unavailable")
    if real_servers and impact.unavailable.issuperset(real_servers):
        role = "client" if topology.services[service].client else "real server"
        return Obstacle(f"no {role} ({', '.join(real_servers)}) is left")
    obstacles = [
        _obstacle_in(topology, service, impact, partition, stays_in_place)
        for partition in surviving_partitions(topology, impact)
    ]
    if not obstacles and topology.stack.quorum is NO_QUORUM:
        return Obstacle("no node of the cluster is left")
    if not obstacles:
        return Obstacle(_no_quorum_reason(topology, impact))
    return None if None in obstacles else obstacles[0]


def _no_quorum_reason(topology: Topology, impact: Impact) -> str:
    """Describe why no partition has quorum: name the missing nodes, or else the partitioned members."""
    device, alive = topology.stack.quorum.device, _live_members(topology, impact)
    missing = (set(topology.cluster_nodes) - alive) or set(partition_victims(topology, impact))
    if device and alive and not any(_reaches_quorum_device(topology, impact, node) for node in alive):
        missing |= {device}
    details = [f"without {', '.join(sorted(missing))}"] if missing else []
    details += [f"where {impact.votes} votes are expected"] if impact.votes else []
    return f"no quorum {' '.join(details)}"


def _obstacle_in(
    topology: Topology, service: str, impact: Impact, partition: Partition, stays_in_place: bool
) -> Obstacle | None:
    """Return why the quorate ``partition`` cannot run ``service``, or None if it can."""
    blocker = None if stays_in_place else _fencing_blocker(topology, impact, partition)
    if blocker:
        return Obstacle(blocker)
    eligible, settings = _eligible_nodes(topology, service, impact, partition), topology.services[service]
    if not eligible:
        domain = ", ".join(topology.preferred_nodes(service))
        return Obstacle(f"no node of its failover domain ({domain}) is eligible to run it")
    if settings.guarantees and len(eligible) < settings.guarantees.write_quorum:
        remaining = ", ".join(sorted(eligible))
        text = f"a write needs {settings.guarantees.write_quorum} nodes, and only {remaining} can take part"
        return Obstacle(text)
    for other in (other for other in settings.apart_from if other not in impact.stopped):
        if len(eligible) == 1 and eligible == _eligible_nodes(topology, other, impact, partition):
            text = f"only {min(eligible)} is left, and is needed for {other}, which must run on a different node"
            return Obstacle(text, other)
    for other in (*settings.after, *settings.colocated_with):
        if obstacle := find_obstacle(topology, other, impact, stays_in_place):
            return Obstacle(f"it needs {other}, and {obstacle.text}", obstacle.rival)
    return None


def _eligible_nodes(topology: Topology, service: str, impact: Impact, partition: Partition) -> frozenset[str]:
    """Return the nodes on which ``partition`` can run ``service``."""
    remotes = topology.nodes_with("remote") if partition - impact.unable_to_connect else ()
    serving = {*partition, *remotes} - impact.unavailable
    return frozenset(
        node
        for node in topology.preferred_nodes(service)
        if node in serving and (service, node) not in impact.ineligible_for
    )


def _fencing_blocker(topology: Topology, impact: Impact, partition: Partition) -> str | None:
    """Return why ``partition`` cannot fence the other nodes, or None if it can."""
    if topology.fencing.method == "none":
        return None
    to_fence = {node for node in topology.service_nodes if node in impact.lost} | (
        _live_members(topology, impact) - partition
    )
    unfenceable = sorted((to_fence | impact.victims) & unfenceable_nodes(topology, impact))
    if unfenceable:
        return f"{', '.join(unfenceable)} can't be fenced"
    if to_fence and partition <= impact.unable_to_fence:
        return f"{', '.join(sorted(partition))} can't fence {', '.join(sorted(to_fence))}: no fence device is reachable"
    return None


def unfenceable_nodes(topology: Topology, impact: Impact) -> frozenset[str]:
    """Return the nodes that cannot be fenced: each fencing level has a failed device, or most SBD devices are gone."""
    without_level = (
        node
        for node, _ in impact.dead_devices
        if all(
            any((node, device) in impact.dead_devices for device in level) for level in topology.fencing.levels_of(node)
        )
    )
    return (
        impact.unfenceable
        | frozenset(without_level)
        | common_impacts.sbd_disks_lost(topology, impact.lost_sbd_disks).unfenceable
    )


def hinders_fencing(topology: Topology, impact: Impact, fencer: str, target: str) -> bool:
    """Return whether ``fencer`` may get no answer from a fence device of ``target``, which stands in its site."""
    sites = {topology.nodes[node].site for node in (fencer, target) if node in topology.nodes}
    return (
        target in impact.unfenceable
        or fencer in impact.unable_to_fence
        or any(node == target for node, _ in impact.dead_devices)
        or any(set(path) == sites for path in impact.dead_paths)
    )


# -- partitions ----------------------------------------------------------------------------------------------


def surviving_partitions(topology: Topology, impact: Impact) -> tuple[Partition, ...]:
    """Return the largest fully connected partitions that have quorum. One of them should survive.

    There are several if they are equal in size, and none if no partition has quorum.
    """
    by_size = sorted(connected_partitions(topology, impact), key=lambda partition: (-len(partition), sorted(partition)))
    quorate = [partition for partition in by_size if has_quorum(topology, impact, partition)]
    return tuple(partition for partition in quorate if len(partition) == len(quorate[0]))


def partition_victims(topology: Topology, impact: Impact) -> frozenset[str]:
    """Return the members that a network partition makes legitimate fencing victims.

    These are the members outside at least one partition that may survive. The set is empty if the cluster is connected.
    """
    connected = connected_partitions(topology, impact)
    alive = _live_members(topology, impact)
    survivors = surviving_partitions(topology, impact) or tuple(connected)
    return frozenset(node for partition in survivors for node in alive - partition)


def possible_survivors(topology: Topology, impact: Impact) -> tuple[Partition, ...]:
    """Return the sides of a split that may survive it. Return nothing if the live members are all connected."""
    victims = partition_victims(topology, impact)
    if not victims:
        return ()
    if surviving := surviving_partitions(topology, impact):
        return surviving
    # No fully connected partition has quorum. But if some member reaches enough others for quorum, or members without
    # quorum reset themselves, then any member that misses another may be fenced.
    connected = connected_partitions(topology, impact)
    reachable = (frozenset().union(*(side for side in connected if node in side)) for node in victims)
    reset_themselves = SBD in topology.fencing.devices or topology.stack.quorum.without_quorum == "suicide"
    if reset_themselves or any(has_quorum(topology, impact, reached) for reached in reachable):
        return (frozenset().union(*connected) - victims,)
    return ()


def poorly_connected(topology: Topology, impact: Impact) -> frozenset[str]:
    """Return the members whose link to another member is so poor that either may be declared dead."""
    bad_links = impact.dead_links | impact.lossy_links
    return frozenset(
        node
        for partition in connected_partitions(topology, impact)
        for pair in combinations(sorted(partition), 2)
        if not _hear_each_other(bad_links, topology, *pair)
        for node in pair
    )


def legitimate_victims(topology: Topology, impact: Impact) -> frozenset[str]:
    """Return the nodes that the cluster may legitimately fence under ``impact``."""
    nodes = frozenset(topology.service_nodes)
    return (
        partition_victims(topology, impact)
        | poorly_connected(topology, impact)
        | (nodes & (impact.lost | impact.victims))
    )


def has_quorum(topology: Topology, impact: Impact, partition: Partition) -> bool:
    """Return whether the members of ``partition`` have quorum together."""
    quorum = topology.stack.quorum
    if not partition:
        return False
    if quorum.without_quorum == "ignore":
        return True
    if impact.two_node or (quorum.policy == "two_node" and impact.votes in (0, topology.expected_votes)):
        return True
    votes = topology.votes_of(partition)
    if any(_reaches_quorum_device(topology, impact, node) for node in partition):
        votes += topology.device_votes
    expected = impact.votes or topology.expected_votes
    # last_man_standing survives successive losses but not simultaneous ones, so it is not required to survive either.
    return 2 * votes > expected or (2 * votes == expected and _tie_breaker(topology) in partition)


def _tie_breaker(topology: Topology) -> str | None:
    """Return the member whose half survives an even split (``auto_tie_breaker``), or None."""
    setting, nodes = topology.stack.quorum.auto_tie_breaker, topology.cluster_nodes
    aliases: dict[str | None, str] = {"lowest": nodes[0], "highest": nodes[-1]}
    return aliases.get(setting, setting)


def _reaches_quorum_device(topology: Topology, impact: Impact, node: str) -> bool:
    """Return whether ``node`` can reach the quorum device."""
    device = topology.stack.quorum.device
    return (
        not impact.quorum_device
        and device not in impact.lost | impact.left
        and not any(
            (network, node, device) in impact.dead_links or (network, device, node) in impact.dead_links
            for network in topology.networks_with("management")
        )
    )


def _live_members(topology: Topology, impact: Impact) -> frozenset[str]:
    return frozenset(topology.cluster_nodes) - impact.lost - impact.left


def connected_partitions(topology: Topology, impact: Impact) -> tuple[Partition, ...]:
    """Return the maximal sets of live members in which every member hears every other."""
    alive = _live_members(topology, impact)
    disconnected = frozenset(
        pair for pair in combinations(sorted(alive), 2) if not _hear_each_other(impact.dead_links, topology, *pair)
    )
    return _cliques(alive, disconnected)


def _hear_each_other(dead_links: Collection[Link], topology: Topology, first: str, second: str) -> bool:
    return any(
        (network, first, second) not in dead_links and (network, second, first) not in dead_links
        for network in common_impacts.heartbeat_networks(topology)
        if network in topology.networks_of(first) and network in topology.networks_of(second)
    )


@lru_cache(maxsize=256)
def _cliques(nodes: Partition, disconnected: frozenset[tuple[str, str]]) -> tuple[Partition, ...]:
    cliques = {nodes} if nodes else set()
    for first, second in sorted(disconnected):
        split = {
            partition - {removed} if {first, second} <= partition else partition
            for partition in cliques
            for removed in (first, second)
        }
        cliques = {partition for partition in split if not any(partition < larger for larger in split)}
    return tuple(sorted(cliques, key=sorted))


# -- what may be interrupted -----------------------------------------------------------------------------------


def affects_service(
    topology: Topology,
    service: str,
    node: str,
    impact: Impact,
    victims: Collection[str] = (),
    *,
    in_place: bool = False,
) -> bool:
    """Return whether ``impact`` justifies interrupting or moving ``service`` while it runs on ``node``.

    ``victims`` are the nodes that the impact makes legitimate fencing targets. With ``in_place``, the question is
    whether a restart on the same node is justified. A dependent service, or the need to make room for the services of a
    lost node, justifies a move but never such a restart.
    """
    host = topology.storage_host(service)
    unavailable = impact.unavailable
    is_node_affected = node in unavailable | impact.victims | set(victims) or (service, node) in impact.ineligible_for
    may_be_displaced = (
        resource_manager(topology.stack).displaces_services
        and not in_place
        and not unavailable.isdisjoint(topology.service_nodes)
    )
    if is_node_affected or may_be_displaced or host in unavailable:
        return True
    related = required_services(topology, service) if in_place else coupled_services(topology, service)
    return bool(related & (impact.disturbed | impact.stopped))


def spans_nodes(topology: Topology, service: str) -> bool:
    """Return whether ``service`` depends on several nodes, because it runs or has a replica on each of them."""
    if topology.services[service].active == "all" or topology.is_replicated(service):
        return True
    return any(
        service in common_impacts.services_on(topology, disk.name)
        for kind in storage_kinds_in(topology)
        if kind.promotes
        for disk in kind.disks(topology)
    )


def coupled_services(topology: Topology, service: str) -> frozenset[str]:
    """Return ``service`` and all services tied to it by ordering, colocation or a VRRP sync group."""
    return _reachable(
        service,
        {
            name: {
                *settings.after,
                *settings.colocated_with,
                *moved_with(topology.stack, topology, name),
                *(
                    other
                    for other, other_settings in topology.services.items()
                    if name in other_settings.colocated_with
                ),
            }
            for name, settings in topology.services.items()
        },
    )


def is_independent(topology: Topology, name: str) -> bool:
    """Return whether the service ``name`` runs on one node, and no other service affects its placement."""
    is_tied = apart_services(topology, name) or coupled_services(topology, name) != {name}
    return (
        topology.services[name].active == "one"
        and not resource_manager(topology.stack).displaces_services
        and not is_tied
    )


def apart_services(topology: Topology, service: str) -> list[str]:
    """Return the services that must not share a node with ``service``."""
    apart_from = topology.services[service].apart_from
    return [name for name, other in topology.services.items() if name in apart_from or service in other.apart_from]


def required_services(topology: Topology, service: str) -> frozenset[str]:
    """Return ``service`` and all services that it cannot run without."""
    return _reachable(
        service, {name: (*settings.after, *settings.colocated_with) for name, settings in topology.services.items()}
    )


def _reachable(start: str, edges: Mapping[str, Iterable[str]]) -> frozenset[str]:
    reached, frontier = {start}, {start}
    while frontier:
        frontier = {other for name in frontier for other in edges.get(name, ())} - reached
        reached |= frontier
    return frozenset(reached)
