"""keepalived with the user's own keepalived.conf. Nothing is added to it or to its unit."""

from __future__ import annotations

from fenceline.applications.seeding import seed_daemon
from fenceline.core.errors import CommandIgnored, Timeout
from fenceline.guest.seed import SeedDisk
from fenceline.model.topology import Service
from fenceline.stacks.keepalived import config, status
from fenceline.stacks.keepalived.stack import KeepalivedStack
from fenceline.stacks.state import ClusterState, MemberState, ResourceState

#: Prints the changes of state in this boot. keepalived logs them to syslog, or with --log-console to its unit's output.
_STATES_COMMAND = (
    "journalctl --quiet --boot --output=cat _COMM=keepalived + _SYSTEMD_UNIT=keepalived.service "
    "+ SYSLOG_IDENTIFIER=Keepalived_vrrp | "
    r"sed -nE 's/.*\((\S+)\):? [Ee]ntering ([A-Z]+) (STATE|state).*/vrrp \1 \2/p'"
)


class OwnKeepalived(KeepalivedStack):
    """Queries and controls directors whose files come from ``stack.config``, or from ``provision``."""

    logs = ()  # it logs to the journal
    _status_command = status.command(":")

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` the start of the applications and of keepalived."""
        seed.setup.append(config.LOAD_IPVS)
        for name, service in self.topology.services.items():
            seed_daemon(seed, self.topology, name)
            seed.late += [f"systemctl start {unit}" for unit in _units(service)]
        if self.topology.stack.start == "boot":
            seed.late.append(seed.enable("keepalived"))

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the state of all directors. A service runs where its address is and its application listens."""
        statuses, seen_by = self._query_members(
            lambda name: self._status(name, within), node, "no director reports its state"
        )
        resources = []
        for name, service in self.topology.services.items():
            holders = [each for each in statuses.values() if str(service.required_vip.address) in each.addresses]
            parts = {"vip": ("address", holders)}
            if service.daemon:
                parts["daemon"] = service.daemon.name, [each for each in holders if service.daemon.port in each.ports]
            for kind, (agent, directors) in parts.items():
                nodes, role = tuple(each.node for each in directors), "Started" if directors else "Stopped"
                resources.append(ResourceState(f"{name}-{kind}", agent, role, nodes, bool(nodes), False, True, name))
        members = (
            MemberState(name, name in statuses and statuses[name].running) for name in self.topology.cluster_nodes
        )
        return ClusterState(seen_by, statuses[seen_by].running, None, tuple(members), tuple(resources))

    def _warm_up_s(self) -> float:
        # A director is in FAULT until its checks have succeeded often enough.
        return max(super()._warm_up_s(), self.topology.stack.notice_s)

    def failover_obstacles(self, state: ClusterState) -> dict[str, str]:
        """Return the services for which every backup director is in FAULT, or lacks the application."""
        command = status.command(_STATES_COMMAND)
        statuses = [
            status.parse(node, self._sessions[node].run(command, within=10).out) for node in self.topology.cluster_nodes
        ]
        return {
            name: "every backup director is in FAULT, or its application does not listen"
            for name, service in self.topology.services.items()
            if not any(
                str(service.required_vip.address) not in director.addresses
                and "FAULT" not in director.vrrp.values()
                and (service.daemon is None or service.daemon.port in director.ports)
                for director in statuses
            )
        }

    def move(self, service: str, target: str) -> None:
        """Stop keepalived on all directors except the target, as an administrator would."""
        self._systemctl(target, "start", "keepalived")
        self._moved[service] = target
        for node in self.topology.cluster_nodes:
            if node != target and self._is_reachable(node):
                try:
                    self._systemctl(node, "stop", "keepalived")
                except Timeout as error:
                    raise CommandIgnored(f"keepalived on {node} does not stop: {error.message}") from error

    def clear_moves(self, service: str) -> None:
        """Start keepalived again."""
        if self._moved.pop(service, None):
            for node in filter(self._is_reachable, self.topology.cluster_nodes):
                self._systemctl(node, "start", "keepalived")

    def has_moves(self, service: str) -> bool:
        """Return whether the target of the last move has the address."""
        target = self._moved.get(service)
        vip = str(self.topology.services[service].required_vip.address)
        return target is not None and vip in self._status(target).addresses

    def start_daemon(self, node: str, daemon: str) -> None:
        """Start the unit of an application."""
        self._systemctl(node, "start", daemon.removeprefix("systemd:"))

    def _systemctl(self, node: str, action: str, unit: str) -> None:
        self._sessions[node].run(["systemctl", action, unit], within=60)


def _units(service: Service) -> list[str]:
    return [entry.agent.removeprefix("systemd:") for entry in service.group if entry.kind == "resource"]
