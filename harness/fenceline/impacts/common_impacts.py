"""Impacts that several faults share: the loss of machines, links and disks.

An ``Impact`` says what a fault takes from the cluster, and thus which reactions the judge accepts. Its fields are
described in ``fenceline.model.impact``.

The functions are pure and tolerate unknown names. A fault rejects an unknown name in its own check, with its own
message.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING

from fenceline.model.booleans import PACEMAKER
from fenceline.model.fencing import SBD, SCSI
from fenceline.model.impact import ANY_NODE, Impact, Link
from fenceline.model.storage import StorageKind, storage_kinds, storage_kinds_in

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

#: Sequential round trips to the disk in a takeover: journal replay, mount and application start.
TAKEOVER_TRIPS = 100
#: CPU seconds that a takeover needs on a machine at normal speed (benchmarks/work_costs.py).
TAKEOVER_WORK_S = 0.2
#: A node that is slowed down by this factor may miss heartbeats.
STARVATION_FACTOR = 20.0
#: Round trips and timeout in seconds of a file system monitor that writes (OCF_CHECK_LEVEL 20). A stop has twice as
#: much of both. Measured: nothing fails at a disk latency of 3 s, the stop fails at 3.5 s, and the monitor at 5 s.
MONITOR_TRIPS, MONITOR_TIMEOUT_S = 6, 20.0
#: A pause of this fraction of the member timeout can already exceed it, because the last heartbeat precedes the pause.
MEMBER_TIMEOUT_FRACTION = 0.8
#: IPMI commands per fencing action. fence_ipmilan queries the power, switches it off, and queries until it is off. For
#: a reboot it also switches it on and queries again. The cluster waits for all of them. Counted at the virtual BMCs.
FENCING_COMMANDS = {"off": 3, "reboot": 5}


def heartbeat_networks(topology: Topology) -> tuple[str, ...]:
    """Return the networks that carry the members' heartbeats."""
    return topology.stack.heartbeat_networks(topology)


def member_timeout_s(topology: Topology) -> float:
    """Return the seconds that a member may be silent before the others declare it dead."""
    return topology.stack.member_timeout_s


def services_of(topology: Topology, host: str | None) -> frozenset[str]:
    """Return the services whose file system is on the storage host ``host``."""
    return frozenset(name for name in topology.services if topology.storage_host(name) == host)


def _kinds_on(topology: Topology, host: str) -> list[StorageKind]:
    return [kind for kind in storage_kinds_in(topology) if kind.host(topology) == host]


def services_on(topology: Topology, disk: str) -> frozenset[str]:
    """Return the services whose file system is on the shared block device ``disk``."""
    disk_fields = [kind.disk_field for kind in storage_kinds() if kind.is_block]
    return frozenset(
        name
        for name, service in topology.services.items()
        if any(disk == filesystem.disks.get(field) for filesystem in service.filesystems for field in disk_fields)
    )


def domain_nodes(topology: Topology, services: Iterable[str]) -> frozenset[str]:
    """Return the nodes that may run any of ``services``."""
    return frozenset(node for service in services for node in topology.preferred_nodes(service))


def services_slowed(services: Iterable[str], seconds: float, node: str = ANY_NODE) -> Impact:
    """Return the impact of a failover of ``services`` taking ``seconds`` longer, if it involves ``node``."""
    return Impact(slower_for=frozenset((name, node, round(seconds, 3)) for name in services if seconds))


def action_slowed(service: str, node: str, action: str, seconds: float) -> Impact:
    """Return the impact of the ``action`` ("start" or "stop") of ``service`` on ``node`` taking ``seconds`` longer."""
    return Impact(slower_actions=frozenset({(service, node, action, seconds)}))


def _io_blocked(topology: Topology) -> Impact:
    """Return the impact of I/O that blocks until the storage's own timeout makes it fail."""
    return Impact(io_timeout_s=max((kind.io_timeout_s(topology) for kind in storage_kinds_in(topology)), default=0.0))


# -- machines ----------------------------------------------------------------------------------------------


def machine_lost(topology: Topology, node: str) -> Impact:
    """Return the impact of ``node`` being off, hung or unreachable.

    A node that has mounted a file system of a lost storage host may fail to stop it, and be fenced for that.
    """
    if node not in topology.nodes:
        return Impact()
    impact = Impact(
        lost=frozenset({node}),
        quorum_device=node == topology.stack.quorum.device,
        victims=domain_nodes(topology, services_of(topology, node)),
    )
    if services_of(topology, node):
        impact |= _io_blocked(topology)
    if any(kind.is_scsi for kind in _kinds_on(topology, node)) and topology.fencing.is_in_every_level(SCSI):
        # a key cannot be preempted on a disk that is gone
        impact |= Impact(unfenceable=frozenset(topology.service_nodes))
    return impact | sbd_disks_lost(
        topology, [disk.name for kind in _kinds_on(topology, node) if kind.is_scsi for disk in kind.disks(topology)]
    )


def machine_left(topology: Topology, node: str) -> Impact:
    """Return the impact of a clean stop of ``node`` or of its cluster software."""
    return Impact(left=frozenset({node})) if node in topology.service_nodes else machine_lost(topology, node)


def node_evacuated(topology: Topology, node: str) -> Impact:
    """Return the impact of ``node`` having to stop all its resources, including its connections to remote nodes."""
    holders = topology.cluster_nodes if topology.nodes_with("remote") else ()
    return Impact(ineligible=frozenset({node}), unable_to_connect=frozenset({node}).intersection(holders))


def node_starved(topology: Topology, node: str) -> Impact:
    """Return the impact of ``node`` getting no CPU time for a while.

    A node that runs services may be fenced or may carry on. Its services must stay available in both cases.
    """
    if node not in topology.service_nodes:
        return machine_lost(topology, node)
    return Impact(victims=frozenset({node}), unstable_membership=node in topology.cluster_nodes)


def node_slowed(topology: Topology, node: str, factor: float) -> Impact:
    """Return the impact of all work on ``node`` taking ``factor`` times as long.

    Failovers take longer. A node that is so slow that it misses heartbeats may be fenced.
    """
    impact = Impact(slower_s=round(TAKEOVER_WORK_S * (factor - 1), 3))
    return impact | node_starved(topology, node) if factor >= STARVATION_FACTOR else impact


def may_be_fenced(topology: Topology, node: str) -> Impact:
    """Return the impact of a problem for which ``node`` may be fenced. Only members and remote nodes can be."""
    return Impact(victims=frozenset({node}) & frozenset(topology.service_nodes))


def node_exhausted(topology: Topology, node: str) -> Impact:
    """Return the impact of ``node`` running out of processes or open files: it may be fenced, and can run nothing."""
    return may_be_fenced(topology, node) | Impact(
        ineligible_for=frozenset((name, node) for name in topology.services if node in topology.preferred_nodes(name))
    )


def daemon_failed(topology: Topology, node: str, daemon: str) -> Impact:
    """Return the impact of a dead or hung daemon of the cluster software.

    The node is fenced or the daemon is restarted. Without fencing neither happens, so the node is lost.
    """
    if daemon in topology.stack.optional_daemons:
        return Impact()
    if daemon in topology.stack.serving_daemons:
        return Impact(ineligible=frozenset({node}))
    return machine_lost(topology, node) if topology.fencing.method == "none" else may_be_fenced(topology, node)


def application_failed(topology: Topology, node: str, service: str) -> Impact:
    """Return the impact of a dead or hung application. A stack that only moves addresses never restarts it."""
    if not topology.stack.is_known:  # the application is the cluster software
        return Impact(disturbed=frozenset({service})) | machine_lost(topology, node)
    stays_down = {(service, node)} if topology.stack.moves_addresses_only else set()
    return Impact(disturbed=frozenset({service}), ineligible_for=frozenset(stays_down))


def node_paused(topology: Topology, node: str, seconds: float) -> Impact:
    """Return the impact of pausing ``node`` for ``seconds``.

    The node is not listed as lost, because the judge sees the pause in the events ``power.paused`` and
    ``power.resumed``. It may be fenced only if the pause comes close to the member timeout.
    """
    return (
        may_be_fenced(topology, node) if seconds >= MEMBER_TIMEOUT_FRACTION * member_timeout_s(topology) else Impact()
    )


def changed_by_hand(topology: Topology) -> Impact:
    """Return the impact of changes from outside Fenceline, which may repeatedly stop or move services and fence
    nodes."""
    services, nodes = frozenset(topology.services), frozenset(topology.service_nodes)
    return Impact(stopped=services, disturbed=services, unmanaged=services, victims=nodes, unstable_membership=True)


# -- networks ----------------------------------------------------------------------------------------------


def links_of(topology: Topology, network: str, node: str | None = None) -> frozenset[Link]:
    """Return all links of ``network`` in both directions, or only those of ``node``."""
    connected = [name for name in topology.nodes if network in topology.networks_of(name)]
    return frozenset(
        (network, sender, receiver)
        for sender in connected
        for receiver in connected
        if sender != receiver and node in (None, sender, receiver)
    )


def links_lost(topology: Topology, links: Collection[Link]) -> Impact:
    """Return the impact of ``links`` between machines delivering nothing. Probes from the host are unaffected."""
    members = set(topology.cluster_nodes)
    device = topology.stack.quorum.device
    heartbeats, management = heartbeat_networks(topology), topology.networks_with("management")
    impact = Impact(
        dead_links=frozenset(
            (network, sender, receiver)
            for network, sender, receiver in links
            if (network in heartbeats and {sender, receiver} <= members)
            or (network in management and device in (sender, receiver) and {sender, receiver} & members)
        )
    )
    for kind in storage_kinds_in(topology):
        impact |= kind.links_lost(topology, frozenset(links))
    for host in topology.nodes_with("storage"):
        networks = topology.networks_with("storage")
        paths = frozenset((node, name) for name in networks for node in _unreachable_peers(host, [name], links))
        impact |= paths_lost(topology, host, paths)
    for node in topology.nodes_with("remote"):
        # a member holds the connection to a remote node, over the first heartbeat network
        lost = _unreachable_peers(node, topology.networks_with("heartbeat")[:1], links) & members
        impact |= (
            Impact(victims=frozenset({node}), ineligible=frozenset({node}))
            if lost == members
            else Impact(
                victims=frozenset({node} if lost else ()),
                unreachable_remotes=frozenset((member, node) for member in lost),
            )
        )
    for name, service in topology.services.items():
        real_servers = set(service.real_servers)
        impact |= Impact(
            ineligible_for=frozenset(
                (name, node)
                for node in topology.service_nodes
                if real_servers and real_servers <= _unreachable_peers(node, topology.networks_with("service"), links)
            )
        )
    return impact


def _unreachable_peers(node: str, networks: Collection[str], links: Collection[Link]) -> frozenset[str]:
    """Return the machines that ``node`` cannot talk to over ``networks``. Loss in one direction is enough."""
    return frozenset(
        sender if receiver == node else receiver
        for network, sender, receiver in links
        if network in networks and node in (sender, receiver)
    )


def fence_device_failed(topology: Topology, node: str, device: str) -> Impact:
    """Return the impact of the fence ``device`` (ipmi, sbd or a PDU) not working for ``node``."""
    levels = topology.fencing.levels_of(node) if node in topology.service_nodes else ()
    if all(device in level for level in levels):
        return Impact(unfenceable=frozenset({node}))
    if not any(device in level for level in levels):
        return Impact()
    return Impact(dead_devices=frozenset({(node, device)}))


def paths_lost(topology: Topology, host: str, paths: frozenset[tuple[str, str]]) -> Impact:
    """Return the impact of losing ``paths`` to the storage host ``host``. Each is (node, storage network)."""
    networks = topology.networks_with("storage")
    cut_off = frozenset(node for node, _ in paths if all((node, network) in paths for network in networks))
    remaining = frozenset(path for path in paths if path[0] not in cut_off)
    # I/O waits until the path has timed out, and then takes another.
    switch_s = _io_blocked(topology).io_timeout_s if remaining else 0.0
    return _storage_host_unreachable(topology, host, cut_off) | Impact(lost_paths=remaining, reaction_s=switch_s)


def _storage_host_unreachable(topology: Topology, host: str, machines: frozenset[str]) -> Impact:
    """Return the impact of ``machines`` being unable to reach the storage host ``host``."""
    nodes = machines & frozenset(topology.service_nodes)
    if nodes and nodes >= domain_nodes(topology, topology.services):
        return replace(machine_lost(topology, host), lost=frozenset(), ineligible=frozenset({host}))
    return path_lost(topology, host, nodes)


def path_lost(topology: Topology, host: str, nodes: frozenset[str]) -> Impact:
    """Return the impact of ``nodes``, but not all nodes, losing their path to the storage host ``host``."""
    services = services_of(topology, host)
    impact = (_io_blocked(topology) if nodes else Impact()) | Impact(
        ineligible_for=frozenset((service, node) for service in services for node in nodes),
        victims=nodes & domain_nodes(topology, services),
    )
    if not any(kind.is_scsi for kind in _kinds_on(topology, host)):
        return impact
    if topology.fencing.is_in_every_level(SCSI):
        impact |= Impact(unable_to_fence=nodes)
    if SBD in topology.fencing.devices and topology.fencing.required_sbd.luns:
        # such a node can neither read nor write poison pills
        impact |= Impact(
            victims=nodes, unable_to_fence=nodes if topology.fencing.is_in_every_level(SBD) else frozenset()
        )
    return impact


def cables_cut(topology: Topology, node: str, networks: Iterable[str]) -> Impact:
    """Return the impact of cutting the cables of ``node`` in ``networks``."""
    if node not in topology.nodes:
        return Impact()
    cut = [name for name in networks if name in topology.networks_of(node)]
    return links_lost(
        topology, frozenset().union(*(links_of(topology, name, node) for name in cut))
    ) | external_access_lost(topology, node, cut)


def external_access_lost(topology: Topology, node: str, cut: Collection[str]) -> Impact:
    """Return the impact of ``node`` losing its clients and fence devices in the networks ``cut``."""
    roles = {topology.networks[name].role for name in cut}
    if node in topology.service_nodes:
        return Impact(
            ineligible=frozenset({node} if "service" in roles else ()),
            unable_to_fence=frozenset({node} if "management" in roles and topology.fencing.needs_network else ()),
        )
    if topology.nodes[node].role in ("real-server", "client") and "service" in roles:
        return Impact(ineligible=frozenset({node}))
    return Impact()


def property_set(topology: Topology, key: str | None, value: str | None) -> Impact:
    """Return the impact of setting a cluster property. Only maintenance mode and disabled fencing have one."""
    if key == "maintenance-mode" and PACEMAKER.is_true(value or ""):
        return Impact(unmanaged=frozenset(topology.services))
    if key == "stonith-enabled" and PACEMAKER.is_false(value or ""):
        # Pacemaker then treats every lost node as fenced, but a lock manager still waits for real fencing
        nodes = frozenset(topology.service_nodes)
        return Impact(unfenceable=nodes) if topology.cluster_mountpoints else Impact(assumed_fenced=nodes)
    return Impact()


# -- storage and fencing -----------------------------------------------------------------------------------


def session_lost(topology: Topology, kind: StorageKind, node: str) -> Impact:
    """Return the impact of ``node`` losing its session with the host of the storage ``kind``."""
    host = kind.host(topology)
    return path_lost(topology, host, frozenset({node})) if host else Impact()


def disk_delayed(topology: Topology, services: frozenset[str], seconds: float, node: str = ANY_NODE) -> Impact:
    """Return the impact of adding ``seconds`` to each round trip from ``node`` to the disk of ``services``.

    If a monitor then times out, the service counts as failed, and its node may be fenced for failing to stop it.
    """
    monitors_fail = MONITOR_TRIPS * seconds >= MONITOR_TIMEOUT_S
    return services_slowed(services, TAKEOVER_TRIPS * seconds, node) | Impact(
        disturbed=services if monitors_fail else frozenset(),
        victims=domain_nodes(topology, services) if monitors_fail else frozenset(),
    )


def storage_lost(topology: Topology, services: frozenset[str]) -> Impact:
    """Return the impact of all nodes losing the disk or export of ``services``. A stop may fail where it is mounted."""
    impact = Impact(stopped=services, victims=domain_nodes(topology, services))
    return impact | _io_blocked(topology) if services else impact


def sbd_disks_lost(topology: Topology, luns: Collection[str]) -> Impact:
    """Return the impact on SBD of all nodes losing ``luns``.

    Without a majority of its disks, SBD cannot fence by poison pill, and nodes may reset themselves.
    """
    if SBD not in topology.fencing.devices or not (sbd := topology.fencing.required_sbd).luns:
        return Impact()
    gone = frozenset(luns) & frozenset(sbd.luns)
    if 2 * len(gone) < len(sbd.luns):
        return Impact(lost_sbd_disks=gone)
    is_required, nodes = topology.fencing.is_in_every_level(SBD), frozenset(topology.service_nodes)
    return Impact(unfenceable=nodes if is_required else frozenset(), victims=nodes, lost_sbd_disks=gone)


def fence_device_delayed(topology: Topology, node: str, seconds: float) -> Impact:
    """Return the impact of the fence device of ``node`` delaying each command by ``seconds``."""
    return fencing_slower([node], FENCING_COMMANDS[topology.fencing.action] * seconds)


def fencing_slower(nodes: Iterable[str], seconds: float) -> Impact:
    """Return the impact of the fencing of each of ``nodes`` taking ``seconds`` longer."""
    return Impact(fencing_slower=frozenset((node, round(seconds, 3)) for node in nodes))
