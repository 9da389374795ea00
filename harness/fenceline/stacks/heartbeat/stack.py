"""The ``Stack`` implementation for Heartbeat in haresources mode."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fenceline.applications.seeding import agent_parameters, seed_daemon
from fenceline.core.key_derivation import derive_bytes
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import Session
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks.base import SessionStack
from fenceline.stacks.heartbeat import config, status
from fenceline.stacks.heartbeat.settings import settings_of
from fenceline.stacks.state import ClusterState

_TOOLS = "/usr/share/heartbeat"


class HeartbeatStack(SessionStack):
    """Configures, queries and controls a Heartbeat cluster over SSH."""

    name = "heartbeat"
    logs = (config.LOG, config.DEBUG_LOG)

    def __init__(
        self,
        topology: Topology,
        sessions: Mapping[str, Session],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> None:
        super().__init__(topology, sessions, is_reachable)
        self._bmc_password = bmc_password
        self._secret = derive_bytes(bmc_password, "heartbeat", 20).hex()
        # Heartbeat records neither moves nor standbys, so this object remembers them.
        self._moved: dict[str, str] = {}  # {service: the target of its last move}
        self._on_standby: set[str] = set()

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a cluster member that starts Heartbeat at every boot."""
        topology = self.topology
        seed.add("/etc/ha.d/ha.cf", config.ha_cf(topology, node, self._bmc_password), 0o600)
        seed.add("/etc/ha.d/authkeys", config.authkeys(settings_of(topology).auth, self._secret), 0o600)
        seed.add("/etc/ha.d/haresources", config.haresources(topology))
        # Debian's default path is one level too deep for Heartbeat's OCF wrapper.
        seed.add("/etc/sysconfig/heartbeat", "OCF_AGENTS=/usr/lib/ocf/resource.d\n")
        for name, service in topology.services.items():
            seed_daemon(seed, self.topology, name)
            if service.daemon and service.daemon.agent.startswith("ocf:"):
                agent, text = config.ocf_conf(service.daemon, agent_parameters(self.topology, name))
                seed.add(config.OCF_CONF.format(agent=agent, instance=config.ocf_instance(name, service.daemon)), text)
            if service.filesystem:
                seed.setup.append(f"mkdir -p {service.filesystem.mountpoint}")
        # When Heartbeat restarts itself, for example after a split brain, the unit's main process exits. Without this
        # setting, ExecStop would then stop the new process.
        seed.add("/etc/systemd/system/heartbeat.service.d/fenceline.conf", "[Service]\nRemainAfterExit=yes\n")
        # Start a new log at each boot, because the guest agent reads the membership from it.
        seed.setup.append(f"rm -f {config.LOG} {config.DEBUG_LOG}")
        for kind in storage_kinds_in(topology):
            seed.late += kind.boot_commands(topology)
        if topology.stack.start == "boot":
            seed.late.append(seed.enable("heartbeat"))

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Do nothing: a ping node needs no configuration."""

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the cluster state as seen by ``node``, or by the first member on which Heartbeat runs.

        Raises:
            ClusterError: If no member answers.
        """
        statuses, seen_by = self._query_members(
            lambda name: self._status(name, within), node, "no member reports the cluster's state"
        )
        return status.cluster_state(self.topology, statuses, seen_by, frozenset(self._on_standby))

    def _status(self, node: str, within: float = 10.0) -> status.NodeStatus:
        return status.parse(node, self._sessions[node].run(status.COMMAND, within=within).out)

    def move(self, service: str, target: str) -> None:
        """Move ``service`` with ``hb_takeover`` to ``target``.

        All services with the same preferred node move too, because Heartbeat can only move them together.
        """
        scope = "local" if config.preferred_node(self.topology, service) == target else "foreign"
        self.command([f"{_TOOLS}/hb_takeover", scope], node=target)
        self._moved[service] = target

    def clear_moves(self, service: str) -> None:
        """Forget the move. It leaves nothing behind in the cluster."""
        self._moved.pop(service, None)

    def has_moves(self, service: str) -> bool:
        """Return whether the target of the last move reports that it holds the service."""
        target = self._moved.get(service)
        return target is not None and status.holds_service(
            self._status(target), config.preferred_node(self.topology, service)
        )

    def standby(self, node: str, on: bool) -> None:
        """Make ``node`` give up all services (``hb_standby``), or take back its own.

        Heartbeat does not remember the standby: the node still takes over when its peer dies.
        """
        if on:
            self.command([f"{_TOOLS}/hb_standby", "all"], node=node)
            self._on_standby.add(node)
        else:
            self._on_standby.discard(node)
            if config.auto_failback(self.topology):
                self.command([f"{_TOOLS}/hb_takeover", "local"], node=node)

    def cleanup(self, node: str | None = None, service: str | None = None) -> None:
        """Forget moves and standbys. Heartbeat itself keeps no record of failures."""
        self._moved.clear()
        self._on_standby.clear()
