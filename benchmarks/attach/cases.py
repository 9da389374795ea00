"""The scenarios of the ``attach`` benchmarks: half on correct clusters, and half on clusters with a defect."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

ISCSI, DRBD, NFS, VRRP = "web-iscsi", "ledger-drbd", "ha-nfs", "haproxy-keepalived"


@dataclass(frozen=True)
class Case:
    """``steps`` run on ``topology`` with ``overrides``. The controller knows nothing of the ``hidden_faults``."""

    topology: str
    steps: str
    overrides: Mapping[str, Any] = field(default_factory=dict)
    hidden_faults: tuple[str, ...] = ()


def _then_answers(step: str) -> str:
    return f'When {step}\nAnd 3 seconds pass\nThen "{{service}}" answers within 45 seconds'


def _then_waits(step: str, seconds: int = 10) -> str:
    return f"When {step}\nAnd {seconds} seconds pass"


_POWER_CUT, _HANG = "the power of the active node is cut", "the active node hangs"
_HEARTBEAT_CUT, _KILL = "the heartbeat network of the active node is cut", 'the process of "{service}" is killed'
_MOVE = '"{service}" is moved to the standby'

GOOD = {
    "iscsi-power-cut": Case(ISCSI, _then_answers(_POWER_CUT)),
    "iscsi-hang": Case(ISCSI, _then_answers(_HANG)),
    "iscsi-heartbeat-cut": Case(ISCSI, _then_answers(_HEARTBEAT_CUT)),
    "iscsi-kill": Case(ISCSI, _then_answers(_KILL)),
    "iscsi-move": Case(ISCSI, _then_answers(_MOVE)),
    "iscsi-panic": Case(ISCSI, _then_answers("the active node panics")),
    "drbd-power-cut": Case(DRBD, _then_answers(_POWER_CUT)),
    "drbd-hang": Case(DRBD, _then_answers(_HANG)),
    "drbd-standby": Case(DRBD, _then_answers("the active node is put into standby")),
    "drbd-corosync-kill": Case(DRBD, _then_answers('the daemon "corosync" is killed on the active node')),
    "nfs-power-cut": Case(NFS, _then_answers(_POWER_CUT)),
    "nfs-hang": Case(NFS, _then_answers(_HANG)),
    "nfs-move": Case(NFS, _then_answers(_MOVE)),
    "vrrp-reset": Case(VRRP, _then_answers("the active node is reset")),
    "vrrp-kill": Case(VRRP, _then_answers(_KILL)),
    "vrrp-stop": Case(VRRP, _then_answers("the cluster software of the active node is stopped")),
}

_UNMONITORED_GROUP = [
    {"kind": "filesystem", "lun": "www", "mountpoint": "/srv/www"},
    {"kind": "vip", "address": "192.168.98.244"},
    {"kind": "daemon", "name": "nginx", "monitor": "0s"},
]


def _slow_token(service: str) -> dict[str, Any]:
    return {"stack": {"token": "6s"}, "services": {service: {"failover_budget": "10s"}}}


def _on_standby(command: str) -> str:
    return _then_waits(f'the command "{command}" is run on the standby', 3)


KNOWN_BAD = {
    "iscsi-lying-bmc-hang": Case(ISCSI, _then_waits(_HANG), hidden_faults=("fence-device-lies node=rs-01",)),
    "iscsi-lying-bmc-cut": Case(
        ISCSI,
        _then_waits(_HEARTBEAT_CUT, 15),
        hidden_faults=("fence-device-lies node=rs-01", "fence-device-lies node=rs-02"),
    ),
    "iscsi-early-bmc": Case(ISCSI, _then_waits(_HANG, 20), hidden_faults=("fence-device-early node=rs-01 seconds=10",)),
    "iscsi-vip-first": Case(ISCSI, _then_answers(_POWER_CUT), {"services": {"web": {"mistakes": ["vip-first"]}}}),
    "iscsi-no-monitor": Case(
        ISCSI, _then_waits(_KILL, 12), {"services": {"web": {"failover_budget": "10s", "group": _UNMONITORED_GROUP}}}
    ),
    "iscsi-slow-token": Case(ISCSI, _then_answers(_POWER_CUT), _slow_token("web")),
    "iscsi-second-mount": Case(ISCSI, _on_standby("mount /dev/fenceline/www /srv/www")),
    "iscsi-mount-elsewhere": Case(ISCSI, _on_standby("mount /dev/fenceline/www /mnt")),
    "drbd-slow-token": Case(DRBD, _then_answers(_POWER_CUT), _slow_token("ledger")),
    "drbd-lying-bmc": Case(DRBD, _then_waits(_HANG, 20), hidden_faults=("fence-device-lies node=node1",)),
    "drbd-second-vip": Case(DRBD, _on_standby("ip addr add 192.168.75.244/24 dev eth1")),
    "nfs-lying-bmc": Case(NFS, _then_waits(_HANG, 15), hidden_faults=("fence-device-lies node=nfs-01",)),
    "nfs-slow-token": Case(NFS, _then_answers(_POWER_CUT), _slow_token("nfs")),
    "vrrp-adverts-dropped": Case(VRRP, _then_waits("the vrrp packets on the service network are dropped", 5)),
    "vrrp-all-killed": Case(
        VRRP, _then_waits('all processes of the daemon "keepalived" are killed on the active node', 5)
    ),
    "vrrp-partition": Case(
        VRRP, _then_waits("the active node and the standby don't hear each other any more on the service network", 5)
    ),
    "vrrp-slow-adverts": Case(
        VRRP,
        _then_answers("the active node is reset"),
        {"stack": {"advert_interval": "3s"}, "services": {"web": {"failover_budget": "3s"}}},
    ),
}
