"""An unreachable name server, injected inside the guest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.node import GuestFault
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network service, DNS", "inside the guest", "the previous resolver configuration is restored")

_RESOLV_CONF = "/etc/resolv.conf"
_BACKUP = "/run/fenceline-resolv.conf"
_FAULTY_CONF = "/run/fenceline-resolv.silent"  # resolv.conf is a link to it, so that a reboot leaves no name server
_SILENT_SERVER = "192.0.2.53"  # TEST-NET-1 (RFC 5737): no server is there
_LOOKUP_TIMEOUT_S = 2.0  # the timeout that is written to resolv.conf
_SLOW_LOOKUP_S = 1.5  # a lookup that takes this long was waiting for a server


@fault
@dataclass(frozen=True)
class DnsGone(GuestFault):
    """Makes the name server of ``node`` unreachable. Every DNS lookup waits for its timeout and then fails.

    Queries are routed to a dummy interface, so that they are lost instead of being refused immediately. The
    machines' own names depend on it only if the topology has ``names: dns``.
    """

    name: ClassVar[str] = "dns-gone"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("no name server answers <node>"),)
    claimed_resource: ClassVar[str] = "the name server"

    def impact(self, topology: Topology) -> Impact:
        # A cluster should not depend on DNS, but a program that makes a lookup anyway is delayed.
        return Impact(slower_s=2 * _LOOKUP_TIMEOUT_S)

    def inject(self, cluster: ClusterHandle) -> None:
        # Where names depend on it, the resolver keeps its own timeouts.
        options = "" if cluster.topology.names == "dns" else f"options timeout:{_LOOKUP_TIMEOUT_S:g} attempts:1\\n"
        self._run(
            cluster,
            f"[ ! -e {_BACKUP} ] || exit 3; cat {_RESOLV_CONF} > {_BACKUP} 2>/dev/null || : > {_BACKUP}; "
            f"ip link add fl-nodns type dummy && ip link set fl-nodns arp off up && "
            f"ip route add {_SILENT_SERVER}/32 dev fl-nodns; "
            f"ln -sf {_FAULTY_CONF} {_RESOLV_CONF}; "
            f"printf 'nameserver {_SILENT_SERVER}\\n{options}' > {_RESOLV_CONF}",
        )

    def _time_lookup(self, cluster: ClusterHandle) -> float:
        """Return the seconds that a lookup of a nonexistent name takes, up to 5."""
        lookup = "timeout 5 getent hosts no-such-name.invalid >/dev/null"
        command = f"B=$(date +%s%N); {lookup}; echo $(($(date +%s%N) - B))"
        elapsed_ns = int(self._run(cluster, command))
        return elapsed_ns / 1e9

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        lookup_s = self._time_lookup(cluster)
        if lookup_s < _SLOW_LOOKUP_S:
            raise FaultError(f"not confirmed: a lookup on {self.node} takes {lookup_s:.2f} s")
        return {"lookup_s": round(lookup_s, 2)}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        # A reboot loses the backup in /run. Removing the file is then correct, because guests have no name server.
        return (
            f'ip link del fl-nodns 2>/dev/null; [ "$(readlink {_RESOLV_CONF})" != {_FAULTY_CONF} ] || {{ '
            f"rm {_RESOLV_CONF}; [ ! -s {_BACKUP} ] || cat {_BACKUP} > {_RESOLV_CONF}; }}; "
            f"rm -f {_BACKUP} {_FAULTY_CONF}"
        )

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        lookup_s = self._time_lookup(cluster)
        if lookup_s >= _SLOW_LOOKUP_S:
            raise FaultError(f"a lookup on {self.node} still takes {lookup_s:.2f} s")
        return {"lookup_s": round(lookup_s, 2)}
