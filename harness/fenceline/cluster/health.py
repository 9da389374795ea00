"""Health checks: whether a cluster is formed, healthy and answering.

This is the precondition of every scenario, and of reusing a cluster.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from fenceline.core.errors import FailoverUnknown, FencelineError
from fenceline.judge.timeline.resources import serves_clients
from fenceline.machines.protocol import Power
from fenceline.model.cluster_status import status_problems, unmanaged_problems
from fenceline.model.event import FaultBegin, is_event
from fenceline.model.storage import storage_kinds_in
from fenceline.stacks.state import ClusterState

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle


def health_problems(cluster: ClusterHandle) -> list[str]:
    """Return the health problems of ``cluster`` as messages, causes before their effects. Empty if it is healthy."""
    problems = [
        f"{node} is {machine.power()}" for node, machine in cluster.machines.items() if machine.power() is not Power.ON
    ]
    if cluster.faults:
        problems += [f"the fault {active.fault.name} is still active" for active in cluster.faults.blocking_recovery]
    if problems:
        return problems
    problems += _membership_problems(cluster) if cluster.topology.stack.is_known else []
    if problems:
        return problems
    try:
        state = cluster.state()
        if cluster.topology.stack.leader_command and (leaders := cluster.agents.leaders()) != [state.coordinator]:
            return [f"{' and '.join(leaders)} all lead" if len(leaders) > 1 else "no member is the leader"]
        problems += state_problems(cluster, state)
        # a node that has just resumed does not know yet about the fencing that another node has requested
        for node in sorted(_nodes_that_requested_fencing(cluster) - {state.seen_by}):
            problems = problems or state_problems(cluster, cluster.state(node))
        for kind in storage_kinds_in(cluster.topology):
            problems += kind.health_problems(cluster)
    except FencelineError as error:
        return [error.message]
    # services without an address or an application are not probed
    problems += [
        f"{name} does not answer on "
        + ("every node" if service.active == "all" else " or ".join(service.fronts) or "its VIP")
        for name, service in cluster.topology.services.items()
        if serves_clients(service) and not cluster.services.is_answering(name)
    ]
    if any(service.guarantees for service in cluster.topology.services.values()):
        problems += cluster.register_clients.problems()
    try:
        # last, because they run commands on the members
        problems = problems or _file_system_problems(cluster)
        problems = problems or cluster.stack.redundancy_problems() or _failover_problems(cluster, state)
        return problems or (cluster.stack.fencing_problems(state) if _should_check_fencing(cluster) else [])
    except FencelineError as error:
        return [error.message]


def _file_system_problems(cluster: ClusterHandle) -> list[str]:
    """Return a problem for each mounted file system that an I/O error has aborted. Reads may still come from the cache.

    It changes the time of the mount point, so it runs only after a fault, and never on someone else's machines.
    It does so twice, because ext4 turns read-only at the first write, and reports that at the next.
    """
    topology = cluster.topology
    if not topology.has_fabric or not any(map(is_event(FaultBegin), cluster.log.events())):
        return []
    filesystems = (each for service in topology.services.values() for each in service.filesystems)
    folders = [
        each.mountpoint
        for each in filesystems
        if topology.filesystem_type(each) in ("ext4", "xfs") and "ro" not in each.options.split(",")
    ]
    return [
        f"{folder} takes no writes on {node}: {result.err.rpartition(': ')[2].strip()[:200]}"
        for node in topology.service_nodes
        for folder in folders
        if f"mount {folder}" in cluster.agents.holdings_of(node)
        and not (result := cluster.session(node).run(["touch", "-c", folder, folder], within=20, check=False)).ok
    ]


def _should_check_fencing(cluster: ClusterHandle) -> bool:
    """Return whether there were faults or commands, and no active one slows a fence device."""
    faults = cluster.faults.active if cluster.faults else ()
    is_slowed = any(active.fault.impact(cluster.topology).fencing_slower for active in faults)
    return not is_slowed and any(map(is_event(FaultBegin), cluster.log.events()))


def _failover_problems(cluster: ClusterHandle, state: ClusterState) -> list[str]:
    """Return a problem for each service that could fail over when the cluster was first healthy, and cannot now."""
    try:
        obstacles = cluster.stack.failover_obstacles(state)
    except FailoverUnknown as error:
        if cluster.pinned_services is not None:
            raise
        # A configuration that the tool never accepts must not keep the cluster from being tested.
        cluster.failover_doubt = error.message
        return []
    if cluster.pinned_services is None:
        if cluster.failover_doubt and obstacles:  # they may or may not have been there at the start
            return []
        cluster.pinned_services, cluster.failover_doubt = frozenset(obstacles), ""
    return [
        f"{service} can no longer fail over: {reason}"
        for service, reason in obstacles.items()
        if service not in cluster.pinned_services
    ]


def _nodes_that_requested_fencing(cluster: ClusterHandle) -> set[str]:
    """Return the nodes that have logged, as DC, that another node is unclean and will be fenced."""
    return {cast(str, event.node) for event in cluster.log.events() if event.kind == "unclean"}


def is_quorate_and_complete(cluster: ClusterHandle, node: str) -> bool:
    """Return whether Fenceline's guest agent on ``node`` reports that the node has quorum and sees every member."""
    quorum = cluster.agents.quorum_of(node)
    return quorum is not None and quorum["quorate"] and set(quorum["members"]) == cluster.stack.members_seen_by(node)


def _membership_problems(cluster: ClusterHandle) -> list[str]:
    """Return the nodes without quorum, and then those that have quorum but miss a member."""
    outside, incomplete = [], []
    for node in cluster.topology.cluster_nodes:
        quorum, expected = cluster.agents.quorum_of(node), cluster.stack.members_seen_by(node)
        if quorum is None or not quorum["members"]:
            outside.append(f"{node} has not joined: its cluster software reports no membership")
        elif not quorum["quorate"]:
            outside.append(f"{node} has no quorum")
        elif missing := expected - set(quorum["members"]):
            incomplete.append(f"{node} does not see {', '.join(sorted(missing))}")
        elif strangers := set(quorum["members"]) - expected:
            incomplete.append(f"{node} has unexpected members: {', '.join(sorted(strangers))}")
    return outside + incomplete


def state_problems(cluster: ClusterHandle, state: ClusterState) -> list[str]:
    """Return the problems in the ``state`` that the cluster reports."""
    topology, problems = cluster.topology, []
    for service in topology.services:
        owner = state.owner(service)
        if owner is not None and owner not in topology.preferred_nodes(service):
            problems.append(f"{service} runs on {owner}, outside of its failover domain")
    status = state.as_dict()
    # the user's own configuration may leave resources unmanaged, which is no reason to wait
    unmanaged = [] if topology.stack.runs_own_configuration else unmanaged_problems(topology, status)
    return problems + status_problems(topology, status) + unmanaged
