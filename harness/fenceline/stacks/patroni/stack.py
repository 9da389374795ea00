"""The ``Stack`` implementation for Patroni."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import cached_property
from typing import cast

from fenceline.core.errors import ClusterError, CommandIgnored, MachineError, Timeout, UnreadableOutput
from fenceline.guest.seed import SeedDisk
from fenceline.stacks.patroni import config, status, watchdog
from fenceline.stacks.patroni.settings import API, CURL, LOG, PatroniSettings
from fenceline.stacks.replicating import MemberStatus, ReplicatingStack

_CURL_HTTP_ERROR = 22  # curl(1): the server answered with a status of 400 or above
#: The request was sent, but no reply came: curl(1) timed out or lost its connection, or the session ended (-1).
_NO_REPLY = (28, 52, 56, -1)
_SWITCHOVER_TIMEOUT_S = 60.0
#: Patroni gives these replies only after it has accepted a switchover (poll_failover_result in patroni/api.py). The
#: first two have the status 503, like the refusal "failed to write failover key into DCS". The third has 200.
_STILL_AT_WORK = "Switchover status unknown"
_GAVE_UP = "Switchover failed"
_CHOSE_ANOTHER = " instead of "


class PatroniStack(ReplicatingStack):
    """Configures, queries and controls a Patroni cluster over SSH."""

    name = "patroni"
    logs = (LOG,)

    def seed_machine(self, node: str, seed: SeedDisk) -> None:
        if not self.topology.has_cloud_image(node):
            seed.setup += watchdog.BOOT_COMMANDS

    def seed_member(self, node: str, seed: SeedDisk) -> None:
        """Add to ``seed`` what makes ``node`` a member that starts etcd and Patroni at every boot."""
        self.seed_machine(node, seed)
        seed.add("/etc/default/etcd", config.etcd_environment(self.topology, node))
        seed.add("/etc/patroni/config.yml", config.patroni_yml(self.topology, node))
        seed.first_boot += [
            watchdog.ADD_RULE,
            "install -d -o postgres -g postgres /var/log/patroni",
            "install -d -o etcd -g etcd -m 700 /var/lib/etcd/fenceline",
        ]
        self._seed_service(node, seed, config.IS_PRIMARY)

    def pause(self, on: bool) -> None:
        self.command(config.api_command("/config", {"pause": on or None}, "PATCH"))

    @cached_property
    def _originals(self) -> dict[str, object]:
        return {}

    def setting(self, key: str) -> object:
        text = self.command([*CURL.split(), "-fsSm", "5", f"{API}/config"])
        try:
            return json.loads(text).get(key)
        except (ValueError, AttributeError) as error:
            raise UnreadableOutput(f"cannot parse Patroni's configuration: {error}", text[:500]) from error

    def original_setting(self, key: str) -> object:
        if key not in self._originals:
            self._originals[key] = self.setting(key)
        return self._originals[key]

    def change_setting(self, key: str, value: object) -> None:
        self.original_setting(key)
        self.command(config.api_command("/config", {key: value}, "PATCH"))

    def _status(self, node: str, within: float) -> MemberStatus:
        settings = cast(PatroniSettings, self.topology.stack)
        output = self._sessions[node].run(status.COMMAND, within=within).out
        member = status.parse(node, output, settings.synchronous_mode != "off")
        return replace(member, is_failsafe=settings.failsafe_mode and not member.quorate)

    def _switch_over(self, primary: str, target: str) -> None:
        synchronous = sorted(self.synchronous_replicas(primary))
        if synchronous and target not in synchronous:
            raise ClusterError(f"Patroni switches over only to a synchronous standby: choose {synchronous[0]}")
        command = config.api_command("/switchover", {"leader": primary, "candidate": target})
        try:
            result = self._sessions[primary].run(command, within=_SWITCHOVER_TIMEOUT_S, check=False)
        except (MachineError, Timeout):
            return  # the primary has just answered, so it was lost during the switchover, such as to its watchdog
        reply = " ".join(result.out.split())
        if _GAVE_UP in reply or _CHOSE_ANOTHER in reply:
            raise CommandIgnored(f"Patroni accepted the switchover to {target}, and then replied: {reply}")
        if _STILL_AT_WORK in reply or result.status in _NO_REPLY:
            return
        if result.status == _CURL_HTTP_ERROR:
            raise ClusterError(f"Patroni refuses to switch over to {target}: {reply}")
        result.checked(primary)
