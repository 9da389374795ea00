"""The command that queries a Heartbeat member, and the parser of its output."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from fenceline.core.errors import UnreadableOutput
from fenceline.model.topology import Resource, Topology
from fenceline.stacks.heartbeat.config import preferred_node, resource_specs
from fenceline.stacks.state import ClusterState, MemberState, ResourceState
from fenceline.stacks.status_sections import (
    ADDRESSES_COMMAND,
    SOCKETS_COMMAND,
    listening_ports,
    parse_addresses,
    split_sections,
)

#: cl_status reports the nodes and which resources each should hold. The kernel reports what is actually there.
COMMAND = (
    "echo hb $(cl_status hbstatus 2>&1); for n in $(cl_status listnodes -n 2>/dev/null); do "
    "echo node $n $(cl_status nodestatus $n); done; echo rsc $(cl_status rscstatus 2>&1); "
    f"{ADDRESSES_COMMAND}; echo -- mounts; cat /proc/mounts; {SOCKETS_COMMAND}"
)


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """The status that one member reports.

    Attributes:
        nodes: {node: its state in this member's view}: active, up, dead, ...
        holds: Which resources the member holds: all, local, foreign, none or transition.
    """

    node: str
    running: bool
    nodes: Mapping[str, str]
    holds: str
    addresses: frozenset[str]
    mounts: frozenset[str]
    ports: frozenset[int]


def parse(node: str, text: str) -> NodeStatus:
    """Parse the output of ``COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    head, sections = split_sections(text)
    if not head or head[0][0] != "hb" or set(sections) != {"addresses", "mounts", "sockets"}:
        raise UnreadableOutput(f"{node}: no status of heartbeat", text[:500])
    holds = next((line[1] for line in head if line[0] == "rsc" and len(line) == 2), "unknown")
    return NodeStatus(
        node,
        "running" in head[0] and "stopped" not in head[0],
        {line[1]: line[2] for line in head if line[0] == "node" and len(line) == 3},
        holds,
        parse_addresses(sections["addresses"]),
        frozenset(fields[1] for line in sections["mounts"] if len(fields := line.split()) > 1),
        listening_ports(sections["sockets"]),
    )


def holds_service(status: NodeStatus, preferred: str) -> bool:
    """Return whether the member reports that it holds the services whose preferred node is ``preferred``."""
    return status.holds == "all" or status.holds == ("local" if status.node == preferred else "foreign")


def cluster_state(
    topology: Topology, statuses: Mapping[str, NodeStatus], seen_by: str, on_standby: frozenset[str] = frozenset()
) -> ClusterState:
    """Combine the members' ``statuses`` into a cluster state, with the membership as ``seen_by`` sees it.

    Args:
        on_standby: The nodes that were put into standby. Heartbeat cannot distinguish them from nodes that joined too
            late to get a service.
    """
    view = statuses[seen_by]
    members = tuple(
        MemberState(
            name,
            view.running and view.nodes.get(name) == "active",
            pending=view.nodes.get(name) in ("up", "init"),
            standby=name in on_standby and name in statuses and statuses[name].holds == "none",
        )
        for name in topology.cluster_nodes
    )
    resource_states = []
    for name, service in topology.services.items():
        for resource, agent in zip(service.group, resource_specs(topology, name, service), strict=True):
            if resource.kind == "resource" and resource.port is None:
                continue  # nothing shows where it runs
            nodes = tuple(node for node, status in statuses.items() if _is_running(status, resource))
            resource_states.append(
                ResourceState(
                    name=f"{name}-{resource.kind}",
                    agent=agent.split()[-1].partition("::")[0],  # the script name in the haresources entry
                    role="Started" if nodes else "Stopped",
                    nodes=nodes,
                    active=bool(nodes),
                    failed=False,
                    managed=view.running,
                    group=name,
                )
            )
        preferred = preferred_node(topology, name)
        claiming_nodes = tuple(
            node for node, status in statuses.items() if status.running and holds_service(status, preferred)
        )
        # Add a pseudo-resource for what Heartbeat itself claims. A node claims a service while it is still starting
        # it, so a healthy service must be both claimed and actually present.
        resource_states.append(
            ResourceState(
                name=f"{name}-rscstatus",
                agent="heartbeat",
                role="Started" if claiming_nodes else "Stopped",
                nodes=claiming_nodes,
                active=bool(claiming_nodes),
                failed=False,
                managed=True,
                group=name,
            )
        )
    return ClusterState(seen_by, view.running, None, members, tuple(resource_states), versions={})


def _is_running(status: NodeStatus, resource: Resource) -> bool:
    if resource.kind == "vip":
        return str(resource.address) in status.addresses
    if resource.kind == "filesystem":
        return resource.mountpoint in status.mounts
    assert resource.kind != "export"  # validation refuses it for this stack
    return resource.port in status.ports
