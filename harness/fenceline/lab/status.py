"""The status of a running cluster as plain data, for ``fenceline cluster status``."""

from __future__ import annotations

import contextlib
from dataclasses import asdict
from typing import Any

from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError
from fenceline.fencing.bmc import bmc_settings
from fenceline.judge import History, all_incidents
from fenceline.lab.control import ClusterInfo
from fenceline.machines.protocol import HasListCommand, Power
from fenceline.model.addressing import free_addresses, management_address
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.stacks.state import ClusterState


def cluster_status(cluster: Cluster, log: EventLog, info: ClusterInfo) -> dict[str, Any]:
    """Return the current status.

    If the cluster software does not answer, its fields are None and ``problem`` says why. ``coordinator`` is
    Pacemaker's DC, and ``seen_by`` is the node that was queried.
    """
    state: ClusterState | None = None
    problem = None
    try:
        state = _best_known_state(cluster)
    except FencelineError as error:
        problem = error.message
    incidents = all_incidents(History(log.events(), cluster.topology))
    return {
        **asdict(info),
        "list_command": cluster.driver.list_command if isinstance(cluster.driver, HasListCommand) else None,
        "quorate": state.quorate if state else None,
        "coordinator": state.coordinator if state else None,
        "seen_by": state.seen_by if state else None,
        "problem": problem,
        "failures": list(state.failures) if state else [],
        "free_addresses": _free_addresses(cluster.topology),
        "nodes": [_node_status(cluster, node, state) for node in cluster.topology.nodes],
        "resources": [asdict(resource) for resource in state.resources] if state else [],
        "services": [_service_status(cluster, service, state) for service in cluster.topology.services],
        "faults": [fault_status(active, cluster.clock.now_ns()) for active in cluster.faults.active],
        "incidents": len(incidents),
        "last_incident": asdict(incidents[-1]) if incidents else None,
        "events": len(log.events()),
    }


def _best_known_state(cluster: Cluster) -> ClusterState:
    """Return the state as a quorate member sees it, if there is one. A node that is booting or cut off knows little."""
    first = cluster.state()
    if first.quorate:
        return first
    for node in cluster.topology.cluster_nodes:
        quorum = cluster.agents.quorum_of(node)
        is_quorate = quorum and quorum["quorate"]
        if node != first.seen_by and is_quorate and cluster.is_running(node):
            with contextlib.suppress(FencelineError):
                return cluster.stack.state(node)
    return first


def _free_addresses(topology: Topology) -> dict[str, dict[str, str]]:
    """Return {network: {"first", "last"}}: the addresses that other tools may use."""
    ranges = {network: free_addresses(topology, network) for network in topology.networks}
    return {
        network: {"first": str(bounds[0]), "last": str(bounds[1])}
        for network, bounds in ranges.items()
        if bounds is not None
    }


def _node_status(cluster: Cluster, node: str, state: ClusterState | None) -> dict[str, Any]:
    member = next((member for member in state.members if member.name == node), None) if state else None
    flags = ("online", "standby", "pending", "unclean", "maintenance")
    return {
        "name": node,
        "role": cluster.topology.nodes[node].role,
        "power": str(cluster.machines[node].power()),
        "address": str(management_address(cluster.topology, node)),
        "bmc": bmc_settings(cluster.topology, cluster.bmc_password).get(node),
        "coordinator": bool(state and state.coordinator == node),
        # The quorum that the node itself last reported. That report is stale if the node is not running.
        "own_quorum": cluster.agents.quorum_of(node) if cluster.is_running(node) else None,
        **{flag: getattr(member, flag) if member else None for flag in flags},
    }


def _service_status(cluster: Cluster, service: str, state: ClusterState | None) -> dict[str, Any]:
    settings = cluster.topology.services[service]
    vip = str(settings.vip.address) if settings.vip else None
    owner = state.owner(service) if state else None
    owners = [owner] if owner else []
    if state and settings.active == "all":
        owners = list(state.owners(service))
    # The last report of a node that is off is stale.
    holders = [
        node
        for node in cluster.topology.cluster_nodes
        if vip
        and cluster.machines[node].power() is not Power.OFF
        and f"address {vip}" in cluster.agents.holdings_of(node)
    ]
    return {
        "name": service,
        "owner": owner,
        "owners": owners,
        "vip": vip,
        "vip_holders": holders,
        "port": settings.port,
        "answers": cluster.services.is_answering(service) if service in cluster.client.services else None,
    }


def fault_status(active: Any, now_ns: int) -> dict[str, Any]:
    """Return an active or just healed fault as plain data. Its ``evidence`` is None if it was not confirmed."""
    return {
        "id": active.id,
        "fault": active.fault.name,
        "targets": list(active.fault.targets),
        "parameters": asdict(active.fault),
        "evidence": active.evidence,
        "healed": active.healed,
        "age_s": round((now_ns - active.begun_ns) / 1e9, 3),
    }
