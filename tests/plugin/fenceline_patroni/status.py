"""The command that queries a Patroni member, and the parser of its output."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass

from fenceline.core.errors import UnreadableOutput
from fenceline.model.topology import Topology
from fenceline.stacks.state import ClusterState, MemberState, ResourceState
from fenceline.stacks.status_sections import ADDRESSES_COMMAND, parse_addresses
from fenceline_patroni.config import API_PORT, ETCD_CLIENT_PORT
from fenceline_patroni.membership import RUNNING

COMMAND = (
    f"curl -sm 3 http://127.0.0.1:{API_PORT}/cluster; echo; echo -- health; "
    f"curl -sm 3 http://127.0.0.1:{ETCD_CLIENT_PORT}/health; echo; {ADDRESSES_COMMAND}"
)


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """The status that one member reports. ``states`` maps each member to its state in Patroni's terms."""

    running: bool
    quorate: bool
    leader: str | None
    states: Mapping[str, str]
    paused: bool
    addresses: frozenset[str]


def parse(node: str, text: str) -> MemberStatus:
    """Parse the output of ``COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    cluster_json, *rest = text.split("\n-- ")
    sections = {name: body for name, _, body in (section.partition("\n") for section in rest)}
    if set(sections) != {"health", "addresses"}:
        raise UnreadableOutput(f"{node}: cannot parse Patroni's status", text[:500])
    try:
        cluster = json.loads(cluster_json) if cluster_json.strip().startswith("{") else {}
    except ValueError as error:
        raise UnreadableOutput(f"{node}: Patroni's response is not JSON: {error}", cluster_json[:500]) from error
    members = cluster.get("members", [])
    return MemberStatus(
        "members" in cluster,
        '"true"' in sections["health"],
        next((member["name"] for member in members if member.get("role") in ("leader", "standby_leader")), None),
        {member["name"]: member.get("state", "unknown") for member in members},
        bool(cluster.get("pause")),
        parse_addresses(sections["addresses"].splitlines()),
    )


def cluster_state(topology: Topology, statuses: Mapping[str, MemberStatus], seen_by: str) -> ClusterState:
    """Combine the members' ``statuses`` into a cluster state, with the membership as ``seen_by`` sees it."""
    view = statuses[seen_by]
    online = {name for name, state in view.states.items() if state in RUNNING}
    ((name, service),) = topology.services.items()
    holders = tuple(node for node, status in statuses.items() if str(service.vip.address) in status.addresses)
    leaders = (view.leader,) if view.leader in online else ()
    return ClusterState(
        seen_by,
        view.quorate,
        view.leader,
        tuple(MemberState(node, node in online) for node in topology.cluster_nodes),
        tuple(
            ResourceState(
                f"{name}-{kind}",
                agent,
                "Started" if nodes else "Stopped",
                nodes,
                bool(nodes),
                False,
                not view.paused,
                name,
            )
            for kind, agent, nodes in (("vip", "address", holders), ("leader", "patroni", leaders))
        ),
        maintenance=view.paused,
    )
