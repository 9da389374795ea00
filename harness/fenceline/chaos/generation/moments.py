"""The moments of a failover (events such as "fencing starts") that a chaos episode may wait for to inject a fault."""

from __future__ import annotations

from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import missing_capabilities_reason

#: Seconds from a moment to the fault: at once, during the activity that starts there, or just after it.
DELAYS_S = (0.0, 0.05, 0.2, 0.5, 1.0, 2.0)


def failover_moments(topology: Topology, service: str) -> tuple[str, ...]:
    """Return the moments that can occur when ``service`` fails over, as ``fenceline.scenario.anchors`` parses them."""
    possible: list[str] = []
    nodes = topology.preferred_nodes(service)
    if topology.fencing.method != "none":
        possible += ["fencing starts", *(f"node {node} has been fenced" for node in nodes)]
    settings = topology.services[service]
    if settings.active != "all":
        standbys = nodes[1:]
        if settings.filesystem is not None:
            # The start of a mount can be seen only in the traffic to a shared disk.
            if any(kind.is_block and kind.wire_protocol(topology) for kind in storage_kinds_in(topology)):
                possible += [f"node {node} starts to mount" for node in standbys]
            possible += [f"node {node} has mounted" for node in standbys]
        if settings.vip is not None:
            possible += [f"node {node} has the VIP" for node in standbys]
    if missing_capabilities_reason(topology, ["quorum"]) is None and len(topology.cluster_nodes) > 2:
        possible += [f"node {node} loses quorum" for node in topology.cluster_nodes]
    possible += [f"node {node} boots" for node in topology.cluster_nodes]
    if any(kind.promotes for kind in storage_kinds_in(topology)):
        possible += [f"node {node} is promoted" for node in nodes[1:2]]
        possible += [f"the replica is {blocks} blocks behind" for blocks in (1, 50)]
    return tuple(possible)
