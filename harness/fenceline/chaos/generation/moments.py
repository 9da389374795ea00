"""The moments of a failover (events such as "fencing starts") that a chaos episode may wait for to inject a fault."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.chaos.states import State
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import missing_capabilities_reason

#: Seconds from a moment to the fault: at once, during the activity that starts there, or just after it.
DELAYS_S = (0.0, 0.05, 0.2, 0.5, 1.0, 2.0)


@dataclass(frozen=True)
class Moment:
    """A moment of a failover.

    Attributes:
        text: Its name, as ``fenceline.scenario.anchors`` parses it.
        state: The cluster's state at that moment.
        loss_of: The moment comes only if one of these nodes is lost. If this is empty, it needs no loss.
    """

    text: str
    state: State
    loss_of: tuple[str, ...] = ()


def failover_moments(topology: Topology, service: str) -> tuple[Moment, ...]:
    """Return the moments that can occur when ``service`` fails over in a cluster of ``topology``."""
    possible: list[Moment] = []
    nodes = topology.preferred_nodes(service)
    active_node = tuple(nodes[:1])
    if topology.fencing.method != "none":
        possible.append(Moment("fencing starts", State.FENCING, tuple(nodes)))
        possible += [Moment(f"node {node} has been fenced", State.TAKING_OVER, (node,)) for node in nodes]
    settings = topology.services[service]
    if settings.active != "all":
        standbys = nodes[1:]
        if settings.filesystem is not None:
            # The start of a mount can be seen only in the traffic to a shared disk.
            possible += [
                Moment(f"node {node} starts to mount", State.TAKING_OVER, active_node)
                for node in standbys
                if any(kind.is_block and kind.wire_protocol(topology) for kind in storage_kinds_in(topology))
            ]
            possible += [Moment(f"node {node} has mounted", State.TAKING_OVER, active_node) for node in standbys]
        if settings.vip is not None:
            possible += [Moment(f"node {node} has the VIP", State.TAKING_OVER, active_node) for node in standbys]
    if missing_capabilities_reason(topology, ["quorum"]) is None and len(topology.cluster_nodes) > 2:
        possible += [Moment(f"node {node} loses quorum", State.NO_QUORUM) for node in topology.cluster_nodes]
    possible += [Moment(f"node {node} boots", State.FORMING, (node,)) for node in topology.cluster_nodes]
    if any(kind.promotes for kind in storage_kinds_in(topology)):
        possible += [Moment(f"node {node} is promoted", State.TAKING_OVER, active_node) for node in nodes[1:2]]
        possible += [Moment(f"the replica is {blocks} blocks behind", State.RESYNCING) for blocks in (1, 50)]
    return tuple(possible)
