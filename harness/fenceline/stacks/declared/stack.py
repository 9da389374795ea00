"""The ``Stack`` implementation for a declared stack. It runs the user's commands on the members."""

from __future__ import annotations

import shlex
from dataclasses import replace
from typing import cast

from fenceline.core.errors import ClusterError
from fenceline.core.terminal import one_line
from fenceline.guest.seed import SeedDisk
from fenceline.stacks.declared.settings import DeclaredSettings
from fenceline.stacks.replicating import MemberStatus, ReplicatingStack, cluster_state
from fenceline.stacks.state import ClusterState
from fenceline.stacks.status_sections import ADDRESSES_COMMAND, parse_addresses, split_sections

_COMMAND_TIMEOUT_S = 8


class DeclaredStack(ReplicatingStack):
    """A member is online while all its units are active."""

    name = "declared"
    logs = ()

    @property
    def _settings(self) -> DeclaredSettings:
        return cast(DeclaredSettings, self.topology.stack)

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Do nothing: the user's playbook or script has set the member up."""

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return what all members say about themselves. See ``Stack``."""
        statuses, seen_by = self._query_members(lambda name: self._status(name, within), node, "no member answers")
        leaders = [name for name, status in statuses.items() if status.primary]
        online = frozenset(name for name, status in statuses.items() if status.running)
        view = replace(statuses[seen_by], primary=leaders[0] if len(leaders) == 1 else None, online=online)
        return cluster_state(self.topology, statuses | {seen_by: view}, seen_by)

    def redundancy_problems(self) -> list[str]:
        """Return the members on which ``stack.ready`` fails. See ``Stack``."""
        if self._settings.ready is None:
            return []
        command = _limited(self._settings.ready)
        results = {node: self._sessions[node].run(command, check=False) for node in self.topology.cluster_nodes}
        return [
            f"stack.ready fails on {node}: {one_line(result.err[-200:].strip()) or f'exit status {result.status}'}"
            for node, result in results.items()
            if not result.ok
        ]

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return none: only the software knows."""
        return {}

    def _status(self, node: str, within: float) -> MemberStatus:
        command = (
            f"echo; echo -- units; systemctl is-active {shlex.join(self._settings.units)}; echo -- leader; "
            f"{_limited(self._settings.leader)} >/dev/null 2>&1; echo $?; {ADDRESSES_COMMAND}"
        )
        _, sections = split_sections(self._sessions[node].run(command, within=within).out)
        return MemberStatus(
            running=set(sections.get("units", ())) == {"active"},
            quorate=True,
            primary=node if sections.get("leader") == ["0"] else None,
            online=frozenset(),
            addresses=parse_addresses(sections.get("addresses", [])),
        )

    def _switch_over(self, primary: str, target: str) -> None:
        raise ClusterError("a declared stack offers no move")


def _limited(command: str) -> str:
    return f"timeout --signal=KILL {_COMMAND_TIMEOUT_S} sh -c {shlex.quote(command)}"
