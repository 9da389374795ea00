"""What the loss of machines, cables, packets and disks takes away from a topology: the costs that faults share.

Pure, and lenient to names that there are not: a fault that names one is refused by its own check, in its own words.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING

from fenceline.model.cost import Impact, Link
from fenceline.model.fencing import SBD, SCSI
from fenceline.model.storage import StorageKind, kinds_in, storage_kinds

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: Exchanges with the disk, one after the other, that a takeover makes: a journal replayed, a mount, a daemon's start.
TAKEOVER_TRIPS = 100
#: CPU seconds of a takeover, on a machine whose work takes next to nothing (benchmarks/work.py).
TAKEOVER_WORK_S = 0.2
#: A node whose work takes so many times as long may miss its heartbeats.
STARVED_TIMES = 20.0
#: Exchanges of one check of a file system that writes (OCF_CHECK_LEVEL 20), and its timeout (s). A stop has twice of
#: both. Seen: with a disk that is 3 s late nothing fails; at 3.5 s the stop does, at 5 s the check.
CHECK_TRIPS, CHECK_S = 6, 20.0
#: Of the time that the others wait for a silent member: it was not heard at the very moment before.
NEARLY = 0.8
#: Commands of one fencing: fence_ipmilan asks for the power, switches it off, asks until it is off, and to reboot
#: switches it on and asks once more; the cluster waits for its end. Counted at the virtual BMCs in a dozen runs.
FENCING_COMMANDS = {"off": 3, "reboot": 5}


def heartbeats(topology: Topology) -> tuple[str, ...]:
    """The networks over which the members hear each other."""
    return topology.stack.heartbeat_networks(topology)


def patience_s(topology: Topology) -> float:
    """For how long (s) a member may be silent before the others take it for dead."""
    return topology.stack.patience_s


def services_of(topology: Topology, host: str) -> frozenset[str]:
    """The services whose file system is on the storage host ``host``."""
    return frozenset(name for name in topology.services if topology.storage_host(name) == host)


def _kinds_on(topology: Topology, host: str) -> list[StorageKind]:
    return [kind for kind in kinds_in(topology) if kind.host(topology) == host]


def services_on(topology: Topology, disk: str) -> frozenset[str]:
    """The services whose file system is on the block device ``disk`` of the storage."""
    words = [kind.disk_word for kind in storage_kinds() if kind.is_block]
    return frozenset(name for name, service in topology.services.items()
                     if any(disk == part.disks.get(word) for part in service.filesystems for word in words))


def users(topology: Topology, services: Iterable[str]) -> frozenset[str]:
    """The nodes that may run one of ``services``."""
    return frozenset(node for service in services for node in topology.preferred_nodes(service))


# -- machines ----------------------------------------------------------------------------------------------


def machine_lost(topology: Topology, node: str) -> Impact:
    """``node`` is off, hangs, or can't be reached by those who need it. Who has a file system of a lost storage host
    may fail to stop, and be fenced for that."""
    if node not in topology.nodes:
        return Impact()
    cost = Impact(lost=frozenset({node}), quorum_device=node == topology.stack.quorum.device,
                victims=users(topology, services_of(topology, node)))
    if any(kind.is_scsi for kind in _kinds_on(topology, node)) and topology.fencing.is_in_every_level(SCSI):
        # nobody's key can be taken from a disk that is gone
        cost |= Impact(unfenceable=frozenset(topology.service_nodes))
    return cost | pills_lost(topology, [disk.name for kind in _kinds_on(topology, node) if kind.is_scsi
                                        for disk in kind.disks(topology)])


def machine_left(topology: Topology, node: str) -> Impact:
    """``node``, or its cluster software, stops in order."""
    return Impact(left=frozenset({node})) if node in topology.service_nodes else machine_lost(topology, node)


def starved(topology: Topology, node: str) -> Impact:
    """``node`` does not get to do its work for a while. One that runs services may be fenced for it, or go on: the
    service is owed all the same."""
    if node not in topology.service_nodes:
        return machine_lost(topology, node)
    return Impact(victims=frozenset({node}), restless=node in topology.cluster_nodes)


def slow(topology: Topology, node: str, times: float) -> Impact:
    """All work of ``node`` takes ``times`` as long, and so does what it does in a failover; one whose daemons don't get
    round to their heartbeats any more may be fenced."""
    cost = Impact(slower_s=round(TAKEOVER_WORK_S * (times - 1), 3))
    return cost | starved(topology, node) if times >= STARVED_TIMES else cost


def victim(topology: Topology, node: str) -> Impact:
    """Something is wrong in ``node`` that it may be fenced for; of a machine that nobody fences nothing."""
    return Impact(victims=frozenset({node}) & frozenset(topology.service_nodes))


def exhausted(topology: Topology, node: str) -> Impact:
    """``node`` is out of what every program needs: it may be fenced for it, and is no place for a service meanwhile."""
    return victim(topology, node) | Impact(unfit_for=frozenset(
        (name, node) for name in topology.services if node in topology.preferred_nodes(name)))


def daemon_out(topology: Topology, node: str, daemon: str) -> Impact:
    """A daemon of the cluster software is dead, or hangs: its node is fenced, or the daemon started again. Without
    fencing nobody does either."""
    if daemon in topology.stack.spare_daemons:
        return Impact()
    if daemon in topology.stack.serving_daemons:
        return Impact(unfit=frozenset({node}))
    return machine_lost(topology, node) if topology.fencing.method == "none" else victim(topology, node)


def still(topology: Topology, node: str, seconds: float) -> Impact:
    """``node`` stands still for ``seconds``, and goes on: its machine tells when it is out. Only one that is silent for
    (nearly) as long as the others wait may be fenced."""
    return victim(topology, node) if seconds >= NEARLY * patience_s(topology) else Impact()


def anything(topology: Topology) -> Impact:
    """Somebody who is not of Fenceline does what he likes: he may stop services, move them and fence nodes, again and
    again."""
    services, nodes = frozenset(topology.services), frozenset(topology.service_nodes)
    return Impact(stopped=services, disturbed=services, unmanaged=services, victims=nodes, restless=True)


# -- networks ----------------------------------------------------------------------------------------------


def links_of(topology: Topology, network: str, node: str | None = None) -> frozenset[Link]:
    """Every link of ``network``, or those of ``node``, both ways."""
    plugged = [name for name in topology.nodes if network in topology.networks_of(name)]
    return frozenset((network, one, other) for one in plugged for other in plugged
                     if one != other and node in (None, one, other))


def links_lost(topology: Topology, links: Collection[Link]) -> Impact:
    """Nothing that is sent over ``links`` arrives: what that takes away from the machines that speak over them. (Who
    asks from outside, a client, is on none of them.)"""
    members = set(topology.cluster_nodes)
    device = topology.stack.quorum.device
    beats, management = heartbeats(topology), topology.networks_with("management")
    cost = Impact(unheard=frozenset(
        (network, one, other) for network, one, other in links
        if (network in beats and {one, other} <= members)
        or (network in management and device in (one, other) and {one, other} & members)))
    for kind in kinds_in(topology):
        cost |= kind.links_lost(topology, frozenset(links))
    for host in topology.nodes_with("storage"):
        cost |= _host_unreached(topology, host, _partners(host, topology.networks_with("storage")[:1], links))
    for node in topology.nodes_with("remote"):
        # a member holds the connection to it, over the first heartbeat network
        lost = _partners(node, topology.networks_with("heartbeat")[:1], links) & members
        cost |= (Impact(victims=frozenset({node}), unfit=frozenset({node})) if lost == members else
                 Impact(victims=frozenset({node} if lost else ()), unreached=frozenset((one, node) for one in lost)))
    for name, service in topology.services.items():
        behind = set(service.real_servers)
        cost |= Impact(unfit_for=frozenset(
            (name, node) for node in topology.service_nodes
            if behind and behind <= _partners(node, topology.networks_with("service"), links)))
    return cost


def _partners(node: str, networks: Collection[str], links: Collection[Link]) -> frozenset[str]:
    """With whom ``node`` can't speak over ``networks``: what is lost one way is lost for a conversation."""
    return frozenset(one if other == node else other for network, one, other in links
                     if network in networks and node in (one, other))


def device_out(topology: Topology, node: str, device: str) -> Impact:
    """The fencing ``device`` (ipmi, sbd, a PDU) does not do what it is told with ``node``. Where there are further
    levels, the fencing takes until the cluster gives the one with it up."""
    levels = topology.fencing.levels_of(node) if node in topology.service_nodes else ()
    if all(device in level for level in levels):
        return Impact(unfenceable=frozenset({node}))
    if not any(device in level for level in levels):
        return Impact()
    slower = topology.fencing.timeout * sum(device in level for level in levels[:-1])
    return Impact(devices_out=frozenset({(node, device)})) | (fencing_slower([node], slower) if slower else Impact())


def _host_unreached(topology: Topology, host: str, by: frozenset[str]) -> Impact:
    """The storage host ``host`` is not reached by the machines ``by``."""
    nodes = by & frozenset(topology.service_nodes)
    if nodes and nodes >= users(topology, topology.services):
        return replace(machine_lost(topology, host), lost=frozenset(), unfit=frozenset({host}))
    return path_lost(topology, host, nodes)


def path_lost(topology: Topology, host: str, nodes: frozenset[str]) -> Impact:
    """``nodes``, not all that there are, have lost their way to what the storage host ``host`` exports."""
    mine = services_of(topology, host)
    cost = Impact(unfit_for=frozenset((service, node) for service in mine for node in nodes),
                victims=nodes & users(topology, mine))
    if not any(kind.is_scsi for kind in _kinds_on(topology, host)):
        return cost
    if topology.fencing.is_in_every_level(SCSI):
        cost |= Impact(disarmed=nodes)
    if SBD in topology.fencing.devices and topology.fencing.sbd.luns:
        # it reads no pill, and writes none
        cost |= Impact(victims=nodes, disarmed=nodes if topology.fencing.is_in_every_level(SBD) else frozenset())
    return cost


def cables_cut(topology: Topology, node: str, networks: Iterable[str]) -> Impact:
    """The cables of ``node`` in ``networks`` are out."""
    if node not in topology.nodes:
        return Impact()
    cut = [name for name in networks if name in topology.networks_of(node)]
    return (links_lost(topology, frozenset().union(*(links_of(topology, name, node) for name in cut)))
            | outside_lost(topology, node, cut))


def outside_lost(topology: Topology, node: str, cut: Collection[str]) -> Impact:
    """``node`` reaches nobody in the networks ``cut``: neither clients nor fencing devices."""
    roles = {topology.networks[name].role for name in cut}
    if node in topology.service_nodes:
        return Impact(unfit=frozenset({node} if "service" in roles else ()),
                    disarmed=frozenset({node} if "management" in roles and topology.fencing.needs_network else ()))
    if topology.nodes[node].role in ("real-server", "client") and "service" in roles:
        return Impact(unfit=frozenset({node}))
    return Impact()


def property_set(topology: Topology, key: str | None, value: str | None) -> Impact:
    """A property of the cluster is set: that takes nothing away, but for the two that switch something off."""
    if (key, value) == ("maintenance-mode", "true"):
        return Impact(unmanaged=frozenset(topology.services))
    if (key, value) == ("stonith-enabled", "false"):
        # Pacemaker then goes on as if everybody were safe; a lock manager still waits for the fencing that never comes
        nodes = frozenset(topology.service_nodes)
        return Impact(unfenceable=nodes) if topology.cluster_mountpoints else Impact(said_off=nodes)
    return Impact()


# -- storage and fencing -----------------------------------------------------------------------------------


def session_lost(topology: Topology, kind: StorageKind, node: str) -> Impact:
    """``node`` has no session with the host of the storage ``kind``."""
    host = kind.host(topology)
    return path_lost(topology, host, frozenset({node})) if host else Impact()


def disk_late(topology: Topology, services: frozenset[str], seconds: float) -> Impact:
    """Each exchange with the disk of ``services`` takes ``seconds`` longer. It is slow, not gone; when a check takes
    longer than its timeout, the service is taken for failed, and its node may be fenced for not stopping it."""
    checks_fail = CHECK_TRIPS * seconds >= CHECK_S
    return Impact(slower_s=round(TAKEOVER_TRIPS * seconds, 3) if services else 0.0,
                disturbed=services if checks_fail else frozenset(),
                victims=users(topology, services) if checks_fail else frozenset())


def storage_out(topology: Topology, services: frozenset[str]) -> Impact:
    """The disk, or the export, of ``services`` is gone for every node; a stop may fail where it is still mounted."""
    return Impact(stopped=services, victims=users(topology, services))


def pills_lost(topology: Topology, luns: Collection[str]) -> Impact:
    """``luns`` are gone for every node: if most of SBD's pills are on them, nobody is fenced by one, and who can't look
    may reset itself."""
    sbd = topology.fencing.sbd
    if SBD not in topology.fencing.devices or not sbd.luns:
        return Impact()
    gone = frozenset(luns) & frozenset(sbd.luns)
    if 2 * len(gone) <= len(sbd.luns):
        return Impact(pills=gone)
    every, nodes = topology.fencing.is_in_every_level(SBD), frozenset(topology.service_nodes)
    return Impact(unfenceable=nodes if every else frozenset(), victims=nodes)


def device_late(topology: Topology, node: str, seconds: float) -> Impact:
    """The fencing device of ``node`` does each command ``seconds`` late: a fencing takes as much longer as it has
    commands."""
    return fencing_slower([node], FENCING_COMMANDS[topology.fencing.action] * seconds)


def fencing_slower(nodes: Iterable[str], seconds: float) -> Impact:
    """The fencing of each of ``nodes`` takes ``seconds`` longer."""
    return Impact(fencing_slower=frozenset((node, round(seconds, 3)) for node in nodes))
