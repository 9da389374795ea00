"""Whether a cluster is whole: formed, healthy, answering. The precondition of every scenario, and of reuse."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fenceline.core.errors import FencelineError
from fenceline.judge.timeline.fault_records import serves_clients
from fenceline.judge.timeline.cluster_status import unmanaged_problems, status_problems
from fenceline.machines.protocol import Power
from fenceline.model.storage import storage_kinds_in
from fenceline.stacks.state import ClusterState

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle


def problems_of(cluster: ClusterHandle) -> list[str]:
    """What is wrong with ``cluster``, in words, the cause before its effects; empty if it is whole."""
    found = [f"{node} is {machine.power()}" for node, machine in cluster.machines.items()
             if machine.power() is not Power.ON]
    found += [f"the fault {active.fault.name} is still in force" for active in (
        cluster.faults.blocking_recovery if cluster.faults else ())]
    if found:
        return found
    found += [f"{node} has not joined: its agent reports no quorum" for node in cluster.topology.cluster_nodes
              if not is_quorate_and_complete(cluster, node)]
    if found:
        return found
    try:
        state = cluster.state()
        found += state_problems(cluster, state)
        # one that has just woken up knows nothing yet of the fencing that another one has ordered
        for node in sorted(_who_wanted_to_fence(cluster) - {state.seen_by}):
            found = found or state_problems(cluster, cluster.state(node))
    except FencelineError as error:
        return [error.message]
    found += [problem for kind in storage_kinds_in(cluster.topology) for problem in kind.health_problems(cluster)]
    # one without an address, or with nothing behind it, is asked by nobody
    found += [f"{name} does not answer on {'every node' if service.active == 'all' else 'its VIP'}"
              for name, service in cluster.topology.services.items()
              if serves_clients(service) and not cluster.services.is_answering(name)]
    return found


def _who_wanted_to_fence(cluster: ClusterHandle) -> set[str]:
    return {event.node for event in cluster.log.events() if event.kind == "unclean"}


def is_quorate_and_complete(cluster: ClusterHandle, node: str) -> bool:
    """Whether ``node`` itself sees every member and quorum."""
    quorum = cluster.agents.quorum_of(node)
    return quorum is not None and quorum["quorate"] and set(quorum["members"]) == cluster.stack.members_seen_by(node)


def state_problems(cluster: ClusterHandle, state: ClusterState) -> list[str]:
    """What the cluster's own view says is wrong."""
    topology, found = cluster.topology, []
    for service in topology.services:
        owner = state.owner(service)
        if owner is not None and owner not in topology.preferred_nodes(service):
            found.append(f"{service} runs on {owner}, outside of its failover domain")
    told = state.as_dict()
    # a configuration that somebody brought may have been left so: its mistake, and no reason to wait
    return found + status_problems(topology, told) + (
        [] if topology.stack.runs_own_configuration else unmanaged_problems(topology, told))
