"""What packets that are lost, late, or held up take away from a topology; see ``fenceline.model.damage``."""

from __future__ import annotations

from collections.abc import Iterable
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING

from fenceline.model.cost import Impact, Link
from fenceline.model.damage import (
    FENCING_COMMANDS,
    TAKEOVER_TRIPS,
    disk_late,
    fencing_slower,
    heartbeats,
    links_lost,
    links_of,
    outside_lost,
    patience_s,
    services_of,
)
from fenceline.model.stack import STACKS
from fenceline.model.storage import kinds_in
from fenceline.model.totem import Totem

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: A network that loses this share of its packets (%) is as good as cut.
CUT_PERCENT = 50.0
#: Up to this share (%) every stack goes on as if nothing was. Corosync is the most sensitive: by its own figures
#: (``fenceline.model.totem``) two members with a token of 1 s lose each other within a minute with a chance of 1 % at
#: 1 %, and of 9 % at 2 %. heartbeat misses six in a row, VRRP three.
BORNE_PERCENT = 1.0
#: Exchanges of a client until it has its answer, from the ARP question on.
CLIENT_TRIPS = 5
#: A client waits so long (s) for one of them.
CLIENT_PATIENCE_S = 1.0
#: TCP sends again what was lost after about so long (s).
RESENT_S = 0.3
#: What (kbit) a node reads from its disk in a takeover.
TAKEOVER_KBIT = 8 * 4096
#: With less (kbit/s) the questions of the clients, 125 a second, don't all arrive.
CLIENTS_KBIT = 500
HTTP = 80
#: Packets of one command to a BMC, there and back, and how long ipmitool waits (s) before it sends one again.
IPMI_PACKETS, IPMI_AGAIN_S = 14, 2.0


def packets_lost(topology: Topology, network: str, percent: float, node: str | None = None, row: float = 1.0) -> Impact:
    """``percent`` of the packets in ``network`` are lost, or of those of ``node`` alone; ``row`` of them one after the
    other, on average."""
    if network not in topology.networks or node not in (None, *topology.nodes):
        return Impact()
    links = links_of(topology, network, node)
    if percent >= CUT_PERCENT:
        cost = links_lost(topology, links) | Impact(restless=network in heartbeats(topology) and percent < 100)
        if node is not None:
            return cost | outside_lost(topology, node, [network])
        role = topology.networks[network].role
        return cost | Impact(stopped=frozenset(topology.services if role == "service" else ()),
                           unfenceable=devices_unreached(topology, network))
    # what comes in a row hits a token, and all that it is sent again by, at once
    if percent <= BORNE_PERCENT and row < 2:
        return Impact()
    return unsteady(topology, links, percent if row < 2 else 0) | Impact(slower_s=_resent(topology, network, percent))


def devices_unreached(topology: Topology, network: str) -> frozenset[str]:
    """The nodes whose fencing devices are reached over ``network``, and are not."""
    is_theirs = network in topology.networks_with("management") and topology.fencing.needs_network
    return frozenset(topology.service_nodes if is_theirs else ())


def _resent(topology: Topology, network: str, percent: float) -> float:
    """For how much longer (s) a failover takes for what TCP, or ipmitool, must send again."""
    trips = {"storage": TAKEOVER_TRIPS, "service": CLIENT_TRIPS}.get(topology.networks[network].role, 0)
    return round(trips * RESENT_S * percent / 100, 3) + (
        ipmi_resent(topology, percent) if devices_unreached(topology, network) else 0.0)


def ipmi_resent(topology: Topology, percent: float) -> float:
    """For how much longer (s) a fencing takes when ``percent`` of the packets to and from its device are lost."""
    return round(FENCING_COMMANDS[topology.fencing.action] * IPMI_PACKETS * IPMI_AGAIN_S * percent / 100, 3)


def unsteady(topology: Topology, links: Iterable[Link], percent: float = 0) -> Impact:
    """Heartbeats over ``links`` are lost, or late, now and then; a remote node is spoken to over the first of their
    networks, and has no other. Of ``percent`` that are lost, each by itself, Corosync's figures say what comes."""
    members, remotes = set(topology.cluster_nodes), set(topology.nodes_with("remote"))
    theirs = frozenset(link for link in links if link[0] in heartbeats(topology))
    often = Totem.of(topology).times_apart(percent / 100, 60) if theirs and topology.stack.on_corosync else 0.0
    return Impact(unsteady=frozenset(link for link in theirs if set(link[1:]) <= members), apart_a_minute=round(often, 3),
                victims=frozenset(node for network, *pair in theirs if network == heartbeats(topology)[0]
                                  and remotes & set(pair) and set(pair) - remotes <= members
                                  for node in remotes & set(pair)))


def packets_late(topology: Topology, network: str, node: str, seconds: float) -> Impact:
    """What ``node`` is sent in ``network`` comes ``seconds`` late. Heartbeats that are late by half of the time after
    which a member is dead are as good as lost, where each of them is answered as Corosync's; by a quarter, they may
    be."""
    if node not in topology.nodes or network not in topology.networks_of(node):
        return Impact()
    links, cost = links_of(topology, network, node), Impact()
    beats = frozenset(link for link in links if link[0] in heartbeats(topology))
    if 2 * seconds >= patience_s(topology) and topology.stack.on_corosync:
        cost |= links_lost(topology, beats) | Impact(restless=bool(beats))
    elif 4 * seconds >= patience_s(topology):
        cost |= unsteady(topology, beats)
    role = topology.networks[network].role
    if role == "service" and node in topology.service_nodes:
        cost |= Impact(unfit=frozenset({node} if 2 * seconds >= CLIENT_PATIENCE_S else ()),
                     slower_s=round(CLIENT_TRIPS * seconds, 3))
    elif role == "storage":
        own = services_of(topology, node) or frozenset(
            name for name, service in topology.services.items() if service.filesystem)
        cost |= disk_late(topology, own, seconds)
    elif role == "management" and topology.fencing.needs_network and node in topology.service_nodes:
        # each packet of a command waits for the answer to the one before
        cost |= fencing_slower(topology.service_nodes,
                               FENCING_COMMANDS[topology.fencing.action] * IPMI_PACKETS / 2 * seconds)
    return cost


def rate_limited(topology: Topology, network: str, node: str, kbit: float) -> Impact:
    """``node`` receives at most ``kbit`` kbit/s in ``network``."""
    if node not in topology.nodes or network not in topology.networks_of(node):
        return Impact()
    links = links_of(topology, network, node)
    cost = unsteady(topology, links) if kbit < topology.stack.heartbeat_kbit else Impact()
    role = topology.networks[network].role
    if role == "storage":
        cost |= Impact(slower_s=round(TAKEOVER_KBIT / kbit, 3))
    elif role == "service" and node in topology.service_nodes and kbit < CLIENTS_KBIT:
        cost |= Impact(unfit=frozenset({node}))
    return cost


def kind_lost(topology: Topology, network: str, kind: str, percent: float) -> Impact:
    """``percent`` of the packets of one ``kind`` (``fenceline.faults.traffic.KINDS``) are lost in ``network``."""
    if network not in topology.networks:
        return Impact()
    if kind == "arp":
        # who knows its neighbour asks again at once when it does not answer: only what is lost for good tells
        return packets_lost(topology, network, percent) if percent >= CUT_PERCENT else Impact()
    if any(kind == model.packets for model in STACKS.values()):
        beats = links_of(topology, network) if network in heartbeats(topology) else frozenset()
        if percent >= CUT_PERCENT:
            return links_lost(topology, beats) | Impact(restless=bool(beats) and percent < 100)
        return unsteady(topology, beats, percent) if percent > BORNE_PERCENT else Impact()
    if kind == "ipmi":
        unreached = devices_unreached(topology, network)
        if percent >= CUT_PERCENT:
            return Impact(unfenceable=unreached)
        return fencing_slower(unreached, ipmi_resent(topology, percent)) if percent > BORNE_PERCENT else Impact()
    if kind == "http":
        over = network in topology.networks_with("service") and percent >= CUT_PERCENT
        late = topology.networks[network].role == "service" and BORNE_PERCENT < percent < CUT_PERCENT
        return Impact(stopped=frozenset(name for name, service in topology.services.items() if over
                                      and service.protocol == "http" and service.port == HTTP),
                    slower_s=_resent(topology, network, percent) if late else 0.0)
    if network not in topology.networks_with("storage"):
        return Impact()
    return _disk_packets_lost(topology, network, kind, percent)


def _disk_packets_lost(topology: Topology, network: str, packets: str, percent: float) -> Impact:
    if percent < CUT_PERCENT:
        return Impact(slower_s=_resent(topology, network, percent) if percent > BORNE_PERCENT else 0.0)
    return reduce(or_, (kind.packets_lost(topology) for kind in kinds_in(topology) if kind.packets == packets), Impact())
