"""Impacts of the loss of a site, and of faults on the links between sites.

None of them says that a node cannot be fenced. A cluster across sites needs a way to fence that survives their loss.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING

from fenceline.impacts.common_impacts import (
    TAKEOVER_TRIPS,
    heartbeat_networks,
    links_lost,
    machine_lost,
    member_timeout_s,
    services_slowed,
)
from fenceline.impacts.packet_impacts import (
    CUT_PERCENT,
    TAKEOVER_KBIT,
    TCP_RETRANSMIT_S,
    TOLERATED_PERCENT,
    links_unreliable,
)
from fenceline.model.fencing import SBD, SCSI
from fenceline.model.impact import Impact, Link
from fenceline.model.sites import OUTSIDE, Path, cards_in, machines_in, paths_of

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


def _links(topology: Topology, paths: Collection[Path]) -> frozenset[Link]:
    return frozenset(
        (network, sender, receiver)
        for sending_site, receiving_site in paths
        for sender, network in cards_in(topology, sending_site)
        for receiver, other_network in cards_in(topology, receiving_site)
        if network == other_network
    )


def _unreachable_devices(topology: Topology, paths: Collection[Path]) -> Impact:
    """Return the fence devices that no member in another site reaches, of the nodes that have another level."""
    dead = set()
    for node in topology.service_nodes:
        site, levels = topology.nodes[node].site, topology.fencing.levels_of(node)
        other_sites = {topology.nodes[member].site for member in topology.cluster_nodes} - {site}
        if all((other, site) in paths for other in other_sites) and any(set(each) <= {SBD, SCSI} for each in levels):
            dead |= {(node, device) for level in levels for device in level if device not in (SBD, SCSI)}
    return Impact(dead_devices=frozenset(dead))


def paths_cut(topology: Topology, paths: frozenset[Path]) -> Impact:
    """Return the impact of ``paths`` delivering nothing."""
    without_clients = (node for site, other in paths if other == OUTSIDE for node in machines_in(topology, site))
    serving = (node for node in without_clients if topology.nodes[node].role not in ("storage", "quorum-device"))
    impact = Impact(ineligible=frozenset(serving), dead_paths=paths)
    return impact | links_lost(topology, _links(topology, paths)) | _unreachable_devices(topology, paths)


def site_lost(topology: Topology, site: str) -> Impact:
    """Return the impact of ``site`` losing its power and its links."""
    paths = paths_of(topology, site)
    machines = (machine_lost(topology, node) for node in machines_in(topology, site))
    return reduce(or_, machines, Impact(dead_paths=paths) | _unreachable_devices(topology, paths))


def paths_lossy(topology: Topology, paths: frozenset[Path], percent: float) -> Impact:
    """Return the impact of ``paths`` losing ``percent`` of their packets."""
    if percent >= CUT_PERCENT:
        return paths_cut(topology, paths) | Impact(unstable_membership=percent < 100)
    if percent <= TOLERATED_PERCENT:
        return Impact()
    retransmissions = services_slowed(topology.services, TAKEOVER_TRIPS * TCP_RETRANSMIT_S * percent / 100)
    return links_unreliable(topology, _links(topology, paths), percent) | retransmissions


def paths_slow(topology: Topology, paths: frozenset[Path], latency_s: float, kbit: float) -> Impact:
    """Return the impact of ``paths`` having ``latency_s``, and a limit of ``kbit`` kbit/s unless that is 0."""
    round_trip_s, timeout_s = 2 * latency_s, member_timeout_s(topology)
    impact = services_slowed(topology.services, TAKEOVER_TRIPS * round_trip_s + (kbit and TAKEOVER_KBIT / kbit))
    heartbeats = frozenset(link for link in _links(topology, paths) if link[0] in heartbeat_networks(topology))
    if 2 * round_trip_s >= timeout_s and topology.stack.on_corosync:
        return impact | links_lost(topology, heartbeats) | Impact(unstable_membership=bool(heartbeats))
    if 4 * round_trip_s >= timeout_s or 0 < kbit < topology.stack.heartbeat_kbit:
        return impact | links_unreliable(topology, heartbeats)
    return impact
