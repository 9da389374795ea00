"""The ``Stack`` implementation for Patroni."""

from __future__ import annotations

from fenceline.core.errors import ClusterError
from fenceline.daemons.seeding import seed_daemon
from fenceline.guest.seed import SeedDisk
from fenceline.stacks.base import SessionStack
from fenceline.stacks.state import ClusterState
from fenceline_patroni import config, status

_UNIT = """\
[Service]
# The callbacks add the VIP to an interface.
AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW
# If Patroni is killed, the watchdog resets the node. Patroni starts again at boot.
Restart=no
"""


class PatroniStack(SessionStack):
    """Configures, queries and controls a Patroni cluster over SSH."""

    name = "patroni"
    logs = ("/var/log/patroni/patroni.log",)
    _moved: str | None = None

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a member that starts etcd and Patroni at every boot."""
        seed.add("/etc/default/etcd", config.etcd_environment(self.topology, node))
        seed.add("/etc/patroni/config.yml", config.patroni_yml(self.topology, node))
        seed.add("/etc/systemd/system/patroni.service.d/fenceline.conf", _UNIT)
        seed.add(config.CALLBACK, config.callback(self.topology, node), 0o755)
        for name, service in self.topology.services.items():
            seed_daemon(seed, name, service)
        # On UML the first watchdog is UML's own, which resets nothing. Use the last one, which is softdog.
        seed.setup += [
            "modprobe softdog; mkdir -p /dev/fenceline; for w in /dev/watchdog[0-9]*; do "
            "ln -sfn $w /dev/fenceline/watchdog; chown postgres $w; done",
            "install -d -o postgres -g postgres /run/postgresql /var/log/patroni /var/lib/patroni",
            "install -d -o etcd -g etcd -m 700 /var/lib/etcd/fenceline",
        ]
        # etcd is ready only when a majority has started. Patroni waits for that by itself.
        seed.late += ["systemctl start --no-block etcd.service", "systemctl start --no-block patroni.service"]

    def seed_helper(self, node: str, seed: SeedDisk) -> None:
        """Do nothing: Patroni has no helper machines."""

    def state(self, node: str | None = None, within: float = 10.0) -> ClusterState:
        """Return the cluster state as seen by ``node``, or by the first member whose Patroni answers.

        Raises:
            ClusterError: If no member answers.
        """
        statuses, seen_by = self._query_members(
            lambda name: self._status(name, within), node, "no member reports the cluster's state"
        )
        return status.cluster_state(self.topology, statuses, seen_by)

    def _status(self, node: str, within: float = 10.0) -> status.MemberStatus:
        return status.parse(node, self._sessions[node].run(status.COMMAND, within=within).out)

    def move(self, service: str, target: str | None) -> None:
        """Switch over to ``target``, or to a member that Patroni chooses."""
        leader = self.state().coordinator
        if leader is None:
            raise ClusterError("Patroni has no leader to switch over from")
        request = {"leader": leader} | ({"candidate": target} if target else {})
        self._moved = target
        self.command(config.api_command("/switchover", request), leader)

    def clear_moves(self, service: str) -> None:
        """Forget the switchover. It leaves nothing behind in the cluster."""
        self._moved = None

    def has_moves(self, service: str) -> bool:
        """Return whether the target of the last switchover is the leader."""
        return self._moved is not None and self.state().coordinator == self._moved

    def standby(self, node: str, on: bool) -> None:
        """Raise ``ClusterError``: Patroni has no standby mode."""
        raise ClusterError("the patroni stack offers no standby")

    def start_daemon(self, node: str, daemon: str) -> None:
        """Start the systemd unit of ``daemon``."""
        self._sessions[node].run(["systemctl", "start", f"{daemon}.service"], within=60)

    def cleanup(self) -> None:
        """Do nothing: Patroni keeps no record of failures."""
