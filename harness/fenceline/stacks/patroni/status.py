"""The command that queries a Patroni member, and the parser of its output."""

from __future__ import annotations

import json

from fenceline.core.errors import UnreadableOutput
from fenceline.stacks.patroni.config import API_PORT
from fenceline.stacks.replicating import MemberStatus
from fenceline.stacks.status_sections import ADDRESSES_COMMAND, parse_addresses, split_sections

#: Patroni reads the cluster from etcd for this request, so it answers only if etcd has quorum.
COMMAND = f"echo; echo -- cluster; curl -sm 3 http://127.0.0.1:{API_PORT}/cluster; echo; {ADDRESSES_COMMAND}"
_RUNNING = ("running", "streaming")


def parse(node: str, text: str, is_synchronous: bool) -> MemberStatus:
    """Parse the output of ``COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    _, sections = split_sections(text)
    try:
        reply, addresses = "".join(sections["cluster"]), parse_addresses(sections["addresses"])
        cluster = json.loads(reply) if reply.startswith("{") else {}
        roles = {member["name"]: member.get("role") for member in cluster.get("members", [])}
        online = frozenset(member["name"] for member in cluster.get("members", []) if member.get("state") in _RUNNING)
    except (KeyError, ValueError, TypeError, AttributeError) as error:
        raise UnreadableOutput(f"{node}: cannot parse Patroni's status: {error!r}", text[:500]) from error
    lacks_standby = is_synchronous and "sync_standby" not in roles.values()
    return MemberStatus(
        running="members" in cluster,
        quorate="members" in cluster,
        primary=next((name for name, role in roles.items() if role == "leader"), None),
        online=online,
        addresses=addresses,
        is_paused=bool(cluster.get("pause")),
        redundancy_problems=("Patroni has no synchronous standby",) if lacks_standby else (),
    )
