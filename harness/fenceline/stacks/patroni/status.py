"""The command that queries a Patroni member, and the parser of its output."""

from __future__ import annotations

import json
from typing import Any

from fenceline.core.errors import UnreadableOutput
from fenceline.stacks.patroni.settings import API, CURL
from fenceline.stacks.replicating import MemberStatus
from fenceline.stacks.status_sections import ADDRESSES_COMMAND, parse_addresses, split_sections

#: Patroni reads the cluster from etcd for /cluster, so it answers only if etcd has quorum. /patroni is about the
#: member itself.
COMMAND = (
    f"echo; echo -- cluster; {CURL} -sm 3 {API}/cluster; echo; echo -- member; {CURL} -sm 3 {API}/patroni; echo; "
    f"{ADDRESSES_COMMAND}"
)
_RUNNING = ("running", "streaming")


def parse(node: str, text: str, is_synchronous: bool) -> MemberStatus:
    """Parse the output of ``COMMAND`` on ``node``.

    Raises:
        UnreadableOutput: If ``text`` is not such output.
    """
    _, sections = split_sections(text)
    try:
        addresses = parse_addresses(sections["addresses"])
        cluster, local = _reply(sections["cluster"]), _reply(sections.get("member", []))
        members = {member["name"]: member for member in cluster.get("members", [])}
        roles = {name: member.get("role") for name, member in members.items()}
        # Patroni before 3.0.4 calls a replica "running" even if it does not replicate, so ask the leader.
        streaming = {row["application_name"] for row in local.get("replication", []) if row["state"] == "streaming"}
        ineligible = {name for name, member in members.items() if member.get("tags", {}).get("nofailover")}
    except (KeyError, ValueError, TypeError, AttributeError) as error:
        raise UnreadableOutput(f"{node}: cannot parse Patroni's status: {error!r}", text[:500]) from error
    problems = ["Patroni has no synchronous standby"] if is_synchronous and "sync_standby" not in roles.values() else []
    if roles.get(node) == "leader":
        problems += [f"{name} does not replicate from {node}" for name in members if name not in {node, *streaming}]
    if is_synchronous:
        ineligible |= {name for name, role in roles.items() if role != "sync_standby"}
    if local.get("watchdog_failed"):
        ineligible.add(node)
    return MemberStatus(
        running="members" in cluster,
        quorate="members" in cluster,
        primary=next((name for name, role in roles.items() if role == "leader"), None),
        online=frozenset(name for name, member in members.items() if member.get("state") in _RUNNING),
        addresses=addresses,
        is_paused=bool(cluster.get("pause")),
        redundancy_problems=tuple(problems),
        ineligible=frozenset(ineligible),
        synchronous=frozenset(name for name, role in roles.items() if role == "sync_standby"),
    )


def _reply(lines: list[str]) -> dict[str, Any]:
    text = "".join(lines)
    return json.loads(text) if text.startswith("{") else {}
