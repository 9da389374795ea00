"""The command that queries a Patroni member, and the parser of its output."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping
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
#: The roles and states of /cluster (cluster_as_json in patroni/utils.py).
_LEADER_ROLES, _SYNCHRONOUS_ROLES = ("leader", "standby_leader"), ("sync_standby", "quorum_standby")
_RUNNING, _IN_ARCHIVE_RECOVERY = ("running", "streaming"), "in archive recovery"

_Members = Mapping[str, Mapping[str, Any]]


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
        leader = next((name for name, member in members.items() if member.get("role") in _LEADER_ROLES), None)
        streaming = {row["application_name"] for row in local.get("replication", []) if row["state"] == "streaming"}
        problems = list(_replication_problems(node, members, leader, streaming)) if leader else []
        ineligible = {name for name, member in members.items() if _is_never_promoted(member.get("tags", {}))}
        preferred = {name for name, member in members.items() if _is_preferred_standby(member.get("tags", {}))}
        online = frozenset(name for name, member in members.items() if _is_online(member))
    except (KeyError, ValueError, TypeError, AttributeError) as error:
        raise UnreadableOutput(f"{node}: cannot parse Patroni's status: {error!r}", text[:500]) from error
    synchronous = frozenset(name for name, member in members.items() if member.get("role") in _SYNCHRONOUS_ROLES)
    is_standby_cluster = any(member.get("role") == "standby_leader" for member in members.values())
    if is_synchronous and not is_standby_cluster:  # Patroni ignores the mode in a standby cluster
        if synchronous and synchronous <= ineligible and preferred - {leader}:  # Patroni is about to choose again
            problems.insert(0, f"the synchronous standby {min(synchronous)} may not be promoted")
        ineligible |= members.keys() - synchronous
        if not synchronous:
            problems.insert(0, "Patroni has no synchronous standby")
    if local.get("watchdog_failed"):
        ineligible.add(node)
    return MemberStatus(
        running="members" in cluster,
        quorate="members" in cluster,
        primary=leader,
        online=online,
        addresses=addresses,
        is_paused=bool(cluster.get("pause")),
        redundancy_problems=tuple(problems),
        ineligible=frozenset(ineligible),
        synchronous=synchronous,
    )


def _is_online(member: Mapping[str, Any]) -> bool:
    return member.get("state") in _RUNNING or _follows_archive(member)


def _follows_archive(member: Mapping[str, Any]) -> bool:
    """Return whether ``member`` restores archived WAL by design, and not because it has failed to stream."""
    is_intended = member.get("role") == "standby_leader" or member.get("tags", {}).get("nostream")
    return bool(is_intended) and member.get("state") == _IN_ARCHIVE_RECOVERY


def _is_preferred_standby(tags: Mapping[str, Any]) -> bool:
    """Return whether Patroni takes such a member as synchronous standby in place of one with ``nofailover``."""
    return not (_is_never_promoted(tags) or tags.get("nosync") or tags.get("replicatefrom") or tags.get("nostream"))


def _is_never_promoted(tags: Mapping[str, Any]) -> bool:
    """Return whether ``tags`` forbid a promotion. ``nofailover`` overrides the priority (patroni/tags.py)."""
    if tags.get("nofailover") is not None:
        return bool(tags["nofailover"])
    return re.fullmatch(r"0+|-\d+", str(tags.get("failover_priority"))) is not None


def _replication_problems(node: str, members: _Members, leader: str, streaming: Collection[str]) -> Iterator[str]:
    """Yield the members that do not get the leader's changes, as far as ``node`` can tell.

    Patroni before 3.0.4 calls a replica "running" even if it does not replicate. So each member is asked which
    replicas are ``streaming`` from it.
    """
    has_replication_states = any(member.get("state") == "streaming" for member in members.values())
    for name, member in members.items():
        if _follows_archive(member):
            continue
        is_idle = has_replication_states and member.get("state") != "streaming"
        if name == leader:
            if member["role"] == "standby_leader" and is_idle:
                yield f"the standby leader {name} does not replicate from its primary"
            continue
        source = _source(name, members, leader)
        if not _leads_to_leader(name, members, leader):
            yield f"{name} does not replicate from {leader}, because the tags replicatefrom form a loop"
        elif (source == node and name not in streaming) or (source != leader and is_idle):
            yield f"{name} does not replicate from {source}"


def _source(replica: str, members: _Members, leader: str) -> str:
    """Return the member that ``replica`` should follow (get_node_to_follow in patroni/ha.py)."""
    named = members[replica].get("tags", {}).get("replicatefrom")
    return str(named) if named in members and named != replica else leader


def _leads_to_leader(name: str, members: _Members, leader: str) -> bool:
    for _ in members:
        name = _source(name, members, leader)
        if name == leader:
            return True
    return False


def _reply(lines: list[str]) -> dict[str, Any]:
    text = "".join(lines)
    return json.loads(text) if text.startswith("{") else {}
