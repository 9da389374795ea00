"""Impacts of packet loss, delay and rate limits.

An ``Impact`` says what a fault takes from the cluster, and thus which reactions the judge accepts. Its fields are
described in ``fenceline.model.impact``.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING

from fenceline.impacts.common_impacts import (
    FENCING_COMMANDS,
    TAKEOVER_TRIPS,
    disk_delayed,
    external_access_lost,
    fencing_slower,
    heartbeat_networks,
    links_lost,
    links_of,
    member_timeout_s,
    services_of,
    services_slowed,
)
from fenceline.model.addressing import ping_address
from fenceline.model.impact import ANY_NODE, Impact, Link
from fenceline.model.stack import STACKS
from fenceline.model.stack_protocols import pinged_hosts
from fenceline.model.storage import storage_kinds_in
from fenceline.model.totem import Totem

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: A network that loses this percentage of its packets counts as cut.
CUT_PERCENT = 50.0
#: Every stack tolerates this percentage of loss. Corosync is the most sensitive: according to
#: ``fenceline.model.totem``, two members with a token of 1 s split within a minute with a probability of 1 % at 1 %
#: loss, and of 9 % at 2 % loss. Heartbeat must miss six packets in a row, and VRRP three.
TOLERATED_PERCENT = 1.0
#: Round trips of a client from its ARP request to the service's reply.
CLIENT_TRIPS = 5
#: A client's timeout for one round trip, in seconds.
CLIENT_TIMEOUT_S = 1.0
#: TCP's approximate retransmission timeout, in seconds.
TCP_RETRANSMIT_S = 0.3
#: The amount that a node reads from its disk in a takeover, in kbit.
TAKEOVER_KBIT = 8 * 4096
#: Below this rate in kbit/s, some of the clients' 125 probes per second are lost.
CLIENTS_KBIT = 500
HTTP_PORT = 80
#: Packets of one BMC command in both directions, and ipmitool's retry interval in seconds.
IPMI_PACKETS, IPMI_RETRY_S = 14, 2.0


def packets_lost(
    topology: Topology, network: str, percent: float, node: str | None = None, burst_length: float = 1.0
) -> Impact:
    """Return the impact of losing ``percent`` of the packets in ``network``, or only of those of ``node``.

    ``burst_length`` is the average number of consecutive packets that are lost.
    """
    if network not in topology.networks or node not in (None, *topology.nodes):
        return Impact()
    links = links_of(topology, network, node)
    if percent >= CUT_PERCENT:
        impact = links_lost(topology, links) | Impact(
            unstable_membership=network in heartbeat_networks(topology) and percent < 100
        )
        if node is not None:
            return impact | external_access_lost(topology, node, [network])
        role = topology.networks[network].role
        return impact | Impact(
            stopped=frozenset(topology.services if role == "service" else ()),
            unfenceable=nodes_fenced_over(topology, network),
        )
    # one burst can hit a token and all its retransmissions
    if percent <= TOLERATED_PERCENT and burst_length < 2:
        # The cluster must not react, but each lost SYN still holds a client up for a second (RFC 6298).
        has_clients = topology.networks[network].role == "service"
        return _retransmissions(topology, network, percent, node) if has_clients else Impact()
    unreliable = links_unreliable(topology, links, percent if burst_length < 2 else 0)
    return unreliable | _retransmissions(topology, network, percent, node) | _pings_unreliable(topology, network)


def _pings_unreliable(topology: Topology, network: str) -> Impact:
    """Return the impact of losing some pings in ``network``: services may move to a node that has lost none."""
    addresses = filter(None, (ping_address(topology, host) for host in pinged_hosts(topology.stack)))
    is_pinged = any(address in topology.networks[network].subnet for address in addresses)
    return Impact(disturbed=frozenset(topology.services if is_pinged else ()))


def nodes_fenced_over(topology: Topology, network: str) -> frozenset[str]:
    """Return the nodes that cannot be fenced without ``network``."""
    is_needed = network in topology.networks_with("management") and topology.fencing.needs_network
    return frozenset(topology.service_nodes if is_needed else ())


def _retransmissions(topology: Topology, network: str, percent: float, node: str | None = None) -> Impact:
    """Return the delay that retransmissions by TCP or ipmitool add to a failover."""
    trips = {"storage": TAKEOVER_TRIPS, "service": CLIENT_TRIPS}.get(topology.networks[network].role, 0)
    ipmi_delay_s = ipmi_retry_delay_s(topology, percent) if nodes_fenced_over(topology, network) else 0.0
    tcp_delay_s = trips * TCP_RETRANSMIT_S * percent / 100
    return _users_slowed(topology, network, tcp_delay_s, node) | Impact(slower_s=ipmi_delay_s)


def _users_slowed(topology: Topology, network: str, seconds: float, node: str | None) -> Impact:
    """Return the impact of a delay of ``seconds`` for the services that use ``network``, at the link of ``node``."""
    is_storage = topology.networks[network].role == "storage"
    services = [name for name, service in topology.services.items() if service.filesystem or not is_storage]
    # Only the link of a node that runs services can be irrelevant to a failover. A replica's link never is.
    is_replicated = is_storage and any(kind.promotes for kind in storage_kinds_in(topology))
    is_local = node is not None and node in topology.service_nodes and not is_replicated
    return services_slowed(services, seconds, str(node) if is_local else ANY_NODE)


def ipmi_retry_delay_s(topology: Topology, percent: float) -> float:
    """Return the seconds that a fencing takes longer if ``percent`` of the IPMI packets are lost."""
    return round(FENCING_COMMANDS[topology.fencing.action] * IPMI_PACKETS * IPMI_RETRY_S * percent / 100, 3)


def links_unreliable(topology: Topology, links: Iterable[Link], percent: float = 0) -> Impact:
    """Return the impact of heartbeats over ``links`` being lost or late from time to time.

    A remote node uses only the first heartbeat network. If ``percent`` of the packets are lost independently, the Totem
    model gives the expected rate of membership losses. A ``percent`` of 0 means that this rate is unknown.
    """
    members, remotes = set(topology.cluster_nodes), set(topology.nodes_with("remote"))
    heartbeat_links = frozenset(link for link in links if link[0] in heartbeat_networks(topology))
    splits_per_minute = (
        Totem.of(topology).expected_splits(percent / 100, 60) if heartbeat_links and topology.stack.on_corosync else 0.0
    )
    affected_remotes = frozenset(
        node
        for network, *pair in heartbeat_links
        if network == heartbeat_networks(topology)[0] and set(pair) - remotes <= members
        for node in remotes & set(pair)
    )
    return Impact(
        lossy_links=frozenset(link for link in heartbeat_links if set(link[1:]) <= members),
        losses_per_minute=round(splits_per_minute, 3),
        victims=affected_remotes,
    )


def packets_delayed(topology: Topology, network: str, node: str, seconds: float) -> Impact:
    """Return the impact of delaying the packets that ``node`` receives in ``network`` by ``seconds``.

    With Corosync, where each heartbeat is answered, a delay of half the member timeout counts as total loss. With any
    stack, a delay of a quarter makes the links unreliable.
    """
    if node not in topology.nodes or network not in topology.networks_of(node):
        return Impact()
    links, impact = links_of(topology, network, node), Impact()
    heartbeat_links = frozenset(link for link in links if link[0] in heartbeat_networks(topology))
    if 2 * seconds >= member_timeout_s(topology) and topology.stack.on_corosync:
        impact |= links_lost(topology, heartbeat_links) | Impact(unstable_membership=bool(heartbeat_links))
    elif 4 * seconds >= member_timeout_s(topology):
        impact |= links_unreliable(topology, heartbeat_links)
    role = topology.networks[network].role
    if role == "service" and node in topology.service_nodes:
        impact |= Impact(ineligible=frozenset({node} if 2 * seconds >= CLIENT_TIMEOUT_S else ()))
        impact |= _users_slowed(topology, network, CLIENT_TRIPS * seconds, node)
    elif role == "storage":
        services = services_of(topology, node) or frozenset(
            name for name, service in topology.services.items() if service.filesystem
        )
        impact |= disk_delayed(topology, services, seconds, node if node in topology.service_nodes else ANY_NODE)
    elif role == "management" and topology.fencing.needs_network and node in topology.service_nodes:
        # each packet of a command waits for the reply to the previous packet
        impact |= fencing_slower(
            topology.service_nodes, FENCING_COMMANDS[topology.fencing.action] * IPMI_PACKETS / 2 * seconds
        )
    return impact


def rate_limited(topology: Topology, network: str, node: str, kbit: float) -> Impact:
    """Return the impact of limiting what ``node`` receives in ``network`` to ``kbit`` kbit/s."""
    if node not in topology.nodes or network not in topology.networks_of(node):
        return Impact()
    links = links_of(topology, network, node)
    impact = links_unreliable(topology, links) if kbit < topology.stack.heartbeat_kbit else Impact()
    role = topology.networks[network].role
    if role == "storage":
        impact |= _users_slowed(topology, network, TAKEOVER_KBIT / kbit, node)
    elif role == "service" and node in topology.service_nodes and kbit < CLIENTS_KBIT:
        impact |= Impact(ineligible=frozenset({node}))
    return impact


def traffic_lost(topology: Topology, network: str, kind: str, percent: float) -> Impact:
    """Return the impact of losing ``percent`` of one ``kind`` of traffic (``fenceline.faults.network.traffic``) in
    ``network``."""
    if network not in topology.networks:
        return Impact()
    if kind == "arp":
        # an unanswered ARP request is repeated at once, so only near-total loss has an effect
        return packets_lost(topology, network, percent) if percent >= CUT_PERCENT else Impact()
    if any(kind == model.packets for model in STACKS.values()):
        heartbeat_links = links_of(topology, network) if network in heartbeat_networks(topology) else frozenset()
        if percent >= CUT_PERCENT:
            return links_lost(topology, heartbeat_links) | Impact(
                unstable_membership=bool(heartbeat_links) and percent < 100
            )
        return links_unreliable(topology, heartbeat_links, percent) if percent > TOLERATED_PERCENT else Impact()
    if kind == "ipmi":
        affected_nodes = nodes_fenced_over(topology, network)
        if percent >= CUT_PERCENT:
            return Impact(unfenceable=affected_nodes)
        return (
            fencing_slower(affected_nodes, ipmi_retry_delay_s(topology, percent))
            if percent > TOLERATED_PERCENT
            else Impact()
        )
    if kind == "http":
        is_cut = network in topology.networks_with("service") and percent >= CUT_PERCENT
        is_delayed = topology.networks[network].role == "service" and TOLERATED_PERCENT < percent < CUT_PERCENT
        services = frozenset(
            name
            for name, service in topology.services.items()
            if service.protocol == "http" and service.port == HTTP_PORT
        )
        if is_delayed:
            return services_slowed(services, CLIENT_TRIPS * TCP_RETRANSMIT_S * percent / 100)
        return Impact(stopped=services if is_cut else frozenset())
    if network not in topology.networks_with("storage"):
        return Impact()
    return _disk_packets_lost(topology, network, kind, percent)


def _disk_packets_lost(topology: Topology, network: str, packets: str, percent: float) -> Impact:
    if percent < CUT_PERCENT:
        return _retransmissions(topology, network, percent) if percent > TOLERATED_PERCENT else Impact()
    if len(topology.networks_with("storage")) > 1:  # it is one of several paths
        return links_lost(topology, links_of(topology, network))
    return reduce(
        or_, (kind.packets_lost(topology) for kind in storage_kinds_in(topology) if kind.packets == packets), Impact()
    )
