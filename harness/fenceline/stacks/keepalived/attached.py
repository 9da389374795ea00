"""keepalived on directors that Fenceline did not build. No script reports VRRP's states there, so addresses count."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping

from fenceline.core.errors import ClusterError, UnreadableOutput
from fenceline.guest.ssh import Session
from fenceline.model.topology import Topology
from fenceline.stacks.attached import FenceDevice, Site, start_units_script
from fenceline.stacks.base import SessionStack
from fenceline.stacks.state import ClusterState, MemberState, ResourceState
from fenceline.stacks.status_sections import (
    ADDRESSES_COMMAND,
    SOCKETS_COMMAND,
    listening_ports,
    parse_addresses,
    split_sections,
)

_COMMAND = f"pgrep -x keepalived >/dev/null && echo running || echo stopped; {ADDRESSES_COMMAND}; {SOCKETS_COMMAND}"


class _Director:
    """The parsed ``output`` of the status command on ``node``."""

    def __init__(self, node: str, output: str) -> None:
        head, sections = split_sections(output)
        if set(sections) != {"addresses", "sockets"}:
            raise UnreadableOutput(f"{node}: no status of keepalived", output[:500])
        self.running = ["running"] in head
        self.addresses, self.ports = parse_addresses(sections["addresses"]), listening_ports(sections["sockets"])


class AttachedKeepalived(SessionStack):
    """Implements ``AttachedStack``, and the part of ``Stack`` that needs no change of keepalived.conf."""

    name = "keepalived"
    logs = ()

    def __init__(
        self, topology: Topology, sessions: Mapping[str, Session], is_reachable: Callable[[str], bool], site: Site
    ) -> None:
        super().__init__(topology, sessions, is_reachable)
        self._start_commands = site.start_commands

    def members_seen_by(self, node: str) -> frozenset[str]:
        """Return only ``node`` itself, because VRRP has no membership."""
        return frozenset({node})

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the state of all directors. A standby whose application is down counts as a failure."""
        directors, seen_by = self._query_members(
            lambda name: _Director(name, self._sessions[name].run(_COMMAND, within=within).out),
            node,
            "no director reports its state",
        )
        members = [MemberState(name, name in directors and directors[name].running) for name in self._sessions]
        resources, failures = [], []
        for name, service in self.topology.services.items():
            vip = str(service.required_vip.address)
            holders = tuple(each for each, director in directors.items() if vip in director.addresses)
            role = "Started" if holders else "Stopped"
            resources.append(ResourceState(f"{name}-vip", "address", role, holders, bool(holders), False, True, name))
            if service.daemon and service.daemon.name in self.topology.stack.serving_daemons:
                down = (each for each, director in directors.items() if service.daemon.port not in director.ports)
                failures += [f"{service.daemon.name} does not listen on {each}" for each in down]
        return ClusterState(
            seen_by, directors[seen_by].running, None, tuple(members), tuple(resources), tuple(failures)
        )

    def start_daemon(self, node: str, daemon: str) -> None:
        """Start an application on ``node``, unless it runs."""
        if (script := self.start_script(daemon)) is None:
            raise ClusterError(f"the command that starts {daemon} is unknown")
        self._sessions[node].run(script, within=60)

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Do nothing: keepalived keeps no record of failures."""

    def read_configuration(self) -> list[str]:
        return []

    def initial_conditions(self) -> list[str]:
        return []

    def member_names_by_id(self) -> dict[str, str]:
        return {}

    def log_paths(self, node: str) -> dict[str, str]:
        return {}

    def is_idle(self) -> bool:
        return True

    def power_levels(self, node: str) -> list[list[FenceDevice]]:
        return []

    def fence_devices(self, node: str) -> list[FenceDevice]:
        return []

    def start_script(self, daemon: str = "") -> str | None:
        if daemon in ("", "keepalived"):
            return start_units_script(["keepalived"])
        command = self._start_commands.get(daemon)
        process = next(
            (
                each.daemon.process_name
                for each in self.topology.services.values()
                if each.daemon and each.daemon.name == daemon
            ),
            daemon,
        )
        return command and f"pgrep -x {shlex.quote(process)} >/dev/null || {command}"

    def cleanup_script(self, service: str, node: str) -> str:
        return "true"

    def refresh_script(self, service: str, node: str) -> str:
        return "true"
