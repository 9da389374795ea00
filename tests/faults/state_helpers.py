"""What test_state.py shares with other tests."""

from __future__ import annotations

import contextlib
from pathlib import Path

from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import default_of, types_of
from fenceline.model.load import load_topology

THREE_SBD_DISKS = Path(__file__).with_name("three-sbd-disks.yaml")
#: For each fault: a compatible topology, parameters, and optionally a second, overlapping set of parameters.
#: Faults that are not listed use the first compatible topology of FITS_ALL, with names from it.
EXAMPLES: dict[str, tuple[str, dict, dict | None]] = {
    "ban": ("web-iscsi", {"service": "web", "node": "rs-02"}, {"service": "web", "node": "rs-01"}),
    "bond-leg-fails": ("web-bond", {"node": "rs-01", "network": "service"}, None),
    "etcd-lost": ("pgsql-patroni", {}, None),
    "patroni-setting": ("pgsql-patroni", {}, {"value": "5"}),
    "patroni-paused": ("pgsql-patroni", {}, None),
    "replication-lag": ("pgsql-paf", {"node": "db-02", "service": "pgsql"}, None),
    "process-hang": ("web-iscsi", {"node": "rs-01", "named": "iscsid"}, None),
    "process-kill": ("web-iscsi", {"node": "rs-01", "named": "iscsid"}, None),
    "quorum-device-removed": ("web-iscsi-qdevice", {}, None),
    "sbd-disk-removed": (str(THREE_SBD_DISKS), {"lun": "sbd-3"}, {"lun": "sbd-1"}),
    "site-isolated": ("ledger-stretched", {"site": "A"}, {"site": "B"}),
    "site-link-cut": ("ledger-stretched", {"site": "A", "other": "B"}, {"site": "B", "other": "A", "percent": 5}),
    "site-link-slow": ("ledger-stretched", {"site": "A", "other": "B", "latency": 0.1}, None),
    "site-lost": ("ledger-stretched", {"site": "A"}, {"site": "B"}),
    "clock-drift": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "percent": -5}),
    "clock-step": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": -60}),
    "clock-strobe": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": 30}),
    "config-change": ("web-iscsi", {}, {"value": "99s"}),
    "configuration-lost": ("web-iscsi", {"node": "rs-01"}, None),
    "configuration-spoilt": ("web-iscsi", {"node": "rs-01", "service": "web"}, None),
    "cpu-load": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "percent": 50}),
    "cpu-overload": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": 5}),
    "cut-one-by-one": (
        "web-iscsi",
        {"nodes": "rs-01,rs-02", "networks": "heartbeat", "interval": 0.1},
        {"nodes": "rs-02", "networks": "heartbeat,service", "interval": 0.1},
    ),
    "daemon-kill": ("web-iscsi", {"node": "rs-01", "daemon": "corosync"}, None),
    "daemon-respawn-loop": ("web-iscsi", {"node": "rs-01", "daemon": "corosync"}, None),
    "daemon-hang": ("web-iscsi", {"node": "rs-01", "daemon": "corosync"}, None),
    "disk-delay": ("web-iscsi", {"lun": "www"}, {"lun": "www", "delay": 2}),
    "disk-errors": ("web-iscsi", {"lun": "www"}, {"lun": "www", "what": "reads"}),
    "disk-full": ("web-iscsi", {"node": "rs-01", "disk": "service"}, {"node": "rs-02", "disk": "service"}),
    "dns-gone": ("web-iscsi", {"node": "rs-01"}, None),
    "drbd-disk-failure": ("ledger-drbd", {"node": "node1", "resource": "r0"}, None),
    "drbd-link-cut": ("ledger-drbd", {"resource": "r0"}, None),
    "drbd-resync": ("ledger-drbd", {"node": "node2", "resource": "r0"}, None),
    "drbd-split-brain": ("ledger-drbd", {"node": "node2", "resource": "r0"}, {"node": "node1", "resource": "r0"}),
    "expected-votes": ("web-iscsi", {"votes": 3}, {"votes": 2}),
    "fence-device-dead": ("web-iscsi", {"node": "rs-01"}, None),
    "fence-device-lies": ("web-iscsi", {"node": "rs-01"}, None),
    "fence-device-password": ("web-iscsi", {"node": "rs-01"}, None),
    "fence-device-slow": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": 3}),
    "fence-device-wrong-node": ("web-iscsi", {"node": "rs-01", "other": "rs-02"}, None),
    "fence-watchdog-dead": ("web-iscsi-sbd", {"node": "rs-01"}, None),
    "file-exhaustion": ("web-iscsi", {"node": "rs-01"}, None),
    "garp-drop": ("web-iscsi", {"service": "web"}, None),
    "hang": ("web-iscsi", {"node": "rs-01"}, None),
    "io-load": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "workers": 4}),
    "link-flap": (
        "web-iscsi",
        {"node": "rs-01", "networks": "heartbeat"},
        {"node": "rs-01", "networks": "heartbeat,service", "up": 2},
    ),
    "lun-reserved": ("web-iscsi", {"lun": "www"}, None),
    "maintenance": ("web-iscsi", {}, None),
    "manual-fencing": ("web-iscsi", {"node": "rs-01", "by": "rs-02"}, None),
    "memory-pressure": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "percent": 50}),
    "move": ("web-iscsi", {"service": "web", "node": "rs-02"}, {"service": "web", "node": "rs-01"}),
    "near-quorum": ("web-iscsi-3", {"rounds": 1}, {"rounds": 1, "seed": 2}),
    "network-cut": (
        "web-iscsi",
        {"node": "rs-01", "networks": "heartbeat"},
        {"node": "rs-01", "networks": "heartbeat,storage"},
    ),
    "nfs-hang": ("web-nfs-heartbeat", {}, None),
    "nfs-restart": ("web-nfs-heartbeat", {}, {"seconds": 5}),
    "nfs-stale": ("web-nfs-heartbeat", {}, None),
    "one-way": (
        "web-iscsi",
        {"sender": "rs-01", "receiver": "rs-02", "networks": "heartbeat"},
        {"sender": "rs-01", "receiver": "rs-02", "networks": "heartbeat,service"},
    ),
    "packet-damage": (
        "web-iscsi",
        {"node": "rs-01", "network": "heartbeat"},
        {"node": "rs-01", "network": "heartbeat", "percent": 5},
    ),
    "packet-delay": (
        "web-iscsi",
        {"node": "rs-01", "network": "heartbeat"},
        {"node": "rs-01", "network": "heartbeat", "delay": 1},
    ),
    "packet-drop": ("web-iscsi", {"network": "heartbeat", "percent": 10}, {"network": "heartbeat", "percent": 20}),
    "packet-hold": ("web-iscsi", {"node": "rs-01", "network": "heartbeat"}, None),
    "packet-loss-bursts": ("web-iscsi", {"node": "rs-01", "network": "heartbeat"}, None),
    "panic": ("web-iscsi", {"node": "rs-01"}, None),
    "partition": (
        "web-iscsi-3",
        {"groups": "node1|node2,node3", "networks": "heartbeat-a"},
        {"groups": "node1|node2", "networks": "heartbeat-a,heartbeat-b"},
    ),
    "partition-bridge": (
        "web-iscsi-3",
        {"node": "node2", "networks": "heartbeat-a"},
        {"node": "node1", "networks": "heartbeat-a"},
    ),
    "partition-ring": ("web-16", {"networks": "heartbeat"}, None),
    "ping-lost": ("web-iscsi", {"pinged": "san-01"}, None),
    "pdu-dead": ("web-iscsi-levels", {"unit": "pdu-a"}, {"unit": "pdu-b"}),
    "power-off": ("web-iscsi", {"node": "rs-01"}, None),
    "power-off-several": ("web-iscsi", {"nodes": "rs-01,rs-02"}, {"nodes": "rs-02"}),
    "process-exhaustion": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": 5}),
    "quorum-device-stop": ("web-iscsi-qdevice", {}, None),
    "rate-limit": (
        "web-iscsi",
        {"node": "rs-01", "network": "heartbeat"},
        {"node": "rs-01", "network": "heartbeat", "kbit": 200},
    ),
    "reboot": ("web-iscsi", {"node": "rs-01"}, None),
    "reservation-lost": ("web-iscsi", {"lun": "www"}, None),
    "reset": ("web-iscsi", {"node": "rs-01"}, None),
    "service-kill": ("web-iscsi", {"node": "rs-01", "service": "web"}, None),
    "service-hang": ("web-iscsi", {"node": "rs-01", "service": "web"}, None),
    "session-logout": ("web-iscsi", {"node": "rs-01"}, None),
    "session-reset": ("web-iscsi", {"node": "rs-01"}, None),
    "shutdown": ("web-iscsi", {"node": "rs-01"}, None),
    "slow-boot": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "seconds": 5}),
    "software-stop": ("web-iscsi", {"nodes": "rs-01,rs-02"}, {"nodes": "rs-01"}),
    "standby": ("web-iscsi", {"node": "rs-01"}, None),
    "start-interrupted": ("web-iscsi", {"node": "rs-01"}, {"node": "rs-01", "after": 2}),
    "target-stop": ("web-iscsi", {}, None),
    "upgrade": ("web-upgrade", {"node": "rs-01"}, None),
    "vip-stranger": ("web-iscsi", {"service": "web"}, None),
    "write-cache-lies": ("web-iscsi", {"lun": "www"}, None),
}
REAL = sorted(name for name, cls in FAULTS.items() if cls.__module__.startswith("fenceline."))


FITS_ALL = (
    "web-iscsi",
    "web-iscsi-sbd",
    "ledger-drbd",
    "web-nfs-heartbeat",
    "lvs-keepalived",
    "web-iscsi-3",
    "gfs2-iscsi",
    "web-remote",
    "ha-nfs",
)


def derive_example(name: str) -> tuple[str, dict, None] | None:
    """Return an example of a fault, with the first names of the first compatible topology."""
    for topology in map(load_topology, FITS_ALL):
        parameters, used = {}, set()
        for field, kind in types_of(FAULTS[name]).items():
            if default_of(FAULTS[name], field) is None and kind.entity is not None:
                unused_names = [
                    candidate for candidate in kind.entity.names_in(topology) if (kind.entity, candidate) not in used
                ]
                parameters[field] = unused_names[0] if unused_names else "nowhere"
                used.add((kind.entity, parameters[field]))
        with contextlib.suppress(FaultError):
            if incompatibility(make_fault(name, **parameters), topology) is None:
                return topology.name, parameters, None
    return None


EXAMPLES |= {name: example for name in REAL if name not in EXAMPLES and (example := derive_example(name)) is not None}
