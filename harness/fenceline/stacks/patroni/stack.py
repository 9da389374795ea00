"""The ``Stack`` implementation for Patroni."""

from __future__ import annotations

from typing import cast

from fenceline.core.errors import ClusterError, CommandFailed, CommandIgnored
from fenceline.guest.seed import SeedDisk
from fenceline.stacks.patroni import config, status
from fenceline.stacks.patroni.settings import LOG, PatroniSettings
from fenceline.stacks.replicating import MemberStatus, ReplicatingStack

_CURL_HTTP_ERROR = 22  # curl(1): the server answered with a status of 400 or above
#: These guests run no udev. Without a rule of the user's, Patroni cannot open the watchdog, as on a real machine.
_APPLY_WATCHDOG_RULE = (
    "if grep -qsE '^[^#]*watchdog.*(postgres|666)' /etc/udev/rules.d/*.rules /usr/lib/udev/rules.d/*.rules; "
    "then chown postgres /dev/watchdog*; fi"
)


class PatroniStack(ReplicatingStack):
    """Configures, queries and controls a Patroni cluster over SSH."""

    name = "patroni"
    logs = (LOG,)

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a member that starts etcd and Patroni at every boot."""
        if self.topology.stack.provisioned:
            seed.setup += [] if self.topology.has_cloud_image(node) else [_APPLY_WATCHDOG_RULE]
            return
        seed.add("/etc/default/etcd", config.etcd_environment(self.topology, node))
        seed.add("/etc/patroni/config.yml", config.patroni_yml(self.topology, node))
        seed.add("/etc/udev/rules.d/61-watchdog.rules", 'KERNEL=="watchdog*", OWNER="postgres"\n')
        seed.setup += [
            # On UML the first watchdog is UML's own, which resets nothing. Use the last one, which is softdog.
            "modprobe softdog; mkdir -p /dev/fenceline; "
            f"for w in /dev/watchdog[0-9]*; do ln -sfn $w {config.WATCHDOG}; done",
            _APPLY_WATCHDOG_RULE,
        ]
        seed.first_boot += [
            "install -d -o postgres -g postgres /var/log/patroni",
            "install -d -o etcd -g etcd -m 700 /var/lib/etcd/fenceline",
        ]
        self._seed_service(node, seed, config.IS_PRIMARY)

    def pause(self, on: bool) -> None:
        self.command(config.api_command("/config", {"pause": on or None}, "PATCH"))

    def _status(self, node: str, within: float) -> MemberStatus:
        is_synchronous = cast(PatroniSettings, self.topology.stack).synchronous_mode != "off"
        return status.parse(node, self._sessions[node].run(status.COMMAND, within=within).out, is_synchronous)

    def _switch_over(self, primary: str, target: str) -> None:
        synchronous = sorted(self.synchronous_replicas(primary))
        if synchronous and target not in synchronous:
            raise ClusterError(f"Patroni switches over only to a synchronous standby: choose {synchronous[0]}")
        try:
            self.command(config.api_command("/switchover", {"leader": primary, "candidate": target}), primary)
        except CommandFailed as error:
            if error.returncode != _CURL_HTTP_ERROR:
                raise
            reply = " ".join(error.detail.split())
            raise CommandIgnored(f"Patroni refuses to switch over to {target}: {reply}") from error
