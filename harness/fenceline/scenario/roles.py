"""Map the roles that steps use ("the active node", "the storage host") to nodes."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping

from fenceline.core.errors import ClusterError
from fenceline.model.strict import NODE_NAME
from fenceline.model.topology import Topology

#: Pacemaker's Designated Controller. Only the running cluster knows which node it is.
THE_DC = "the DC"
_ORDINALS = ("first", "second", "third", "fourth")
#: A regular expression for all roles that a topology may have. Its groups are not nested.
ROLE = (
    rf"{THE_DC}|the (?:{'|'.join(_ORDINALS)}) (?:node|standby|replica|follower|real server)|the storage host(?: \d+)?"
    r"|the (?:active node|node that holds the VIP|standby|primary|replica|leader|follower|client|quorum device)"
    r"|the synchronous standby|the balancer"
    r'|the node that serves (?:"[^"]+" )?now'
)


def assign_roles(topology: Topology, service: str, active: str, synchronous: Collection[str] = ()) -> dict[str, str]:
    """Return {role: node} while ``active`` runs ``service``. A service that runs on all nodes has no active node.

    The ``synchronous`` replicas come last, so that a scenario means the same whichever of them the cluster chose.
    """
    preferred = topology.preferred_nodes(service)
    if topology.services[service].active == "all":
        node_by_role = {f"the {ordinal} node": node for ordinal, node in zip(_ORDINALS, preferred, strict=False)}
    else:
        node_by_role = {"the active node": active, "the node that holds the VIP": active}
        others = [node for node in preferred if node != active]
        node_by_role |= zip(("the standby", "the second standby"), others, strict=False)
        if topology.is_replicated(service):
            others.sort(key=lambda node: node in synchronous)
            if others and others[-1] in synchronous:
                node_by_role["the synchronous standby"] = others[-1]
            node_by_role |= zip(("the primary", "the replica", "the second replica"), (active, *others), strict=False)
        if topology.stack.leader_command:
            node_by_role |= zip(("the leader", "the follower", "the second follower"), (active, *others), strict=False)
        if topology.services[service].fronts and not topology.services[service].vip:
            del node_by_role["the node that holds the VIP"]
    for number, node in enumerate(topology.nodes_with("storage"), 1):
        node_by_role["the storage host" if number == 1 else f"the storage host {number}"] = node
    for ordinal, node in zip(_ORDINALS[:3], topology.nodes_with("real-server"), strict=False):
        node_by_role[f"the {ordinal} real server"] = node
    for role in ("client", "balancer", "quorum-device"):
        for node in topology.nodes_with(role)[:1]:
            node_by_role[f"the {role.replace('-', ' ')}"] = node
    return node_by_role


def resolve_node(
    text: str,
    node_by_role: Mapping[str, str],
    topology: Topology,
    serving: Callable[[str | None], str],
    holder: Callable[[str], str],
) -> str:
    """Return the node that ``text`` refers to.

    Args:
        text: A role, ``the node that serves now`` (or ``serves "SERVICE" now``), ``the member with the connection to
            NODE``, ``node NAME`` or ``NAME``.
        node_by_role: The assigned roles.
        topology: The cluster under test.
        serving: Returns the node that serves a service, or the scenario's service for None.
        holder: Returns the member that holds the connection to a remote node.

    Raises:
        ClusterError: If there is no such role, node or service.
    """
    if text in node_by_role:
        return node_by_role[text]
    if text == "the primary" and "the active node" in node_by_role:
        return node_by_role["the active node"]
    serves = re.fullmatch(r'the node that serves (?:"([^"]+)" )?now', text)
    if serves:
        if serves[1] is not None and serves[1] not in topology.services:
            raise ClusterError(f"no service {serves[1]!r}; there are {', '.join(topology.services)}")
        return serving(serves[1])
    connected = re.fullmatch(r"the member with the connection to (.+)", text)
    if connected:
        return holder(resolve_node(connected[1], node_by_role, topology, serving, holder))
    match = re.fullmatch(rf'(?:(?:the )?node )?"?({NODE_NAME})"?', text)
    if match and match[1] in topology.nodes:
        return match[1]
    raise ClusterError(
        f"{text!r} is not a node of this topology; use {', '.join(node_by_role)}, the node that serves now, or node "
        f"NAME with one of {', '.join(topology.nodes)}"
    )
