"""The clusters of the contract test, and the faults that each one gets.

A reboot would hide a missing undo. Most faults therefore hit something that the cluster can do without.
"""

from __future__ import annotations

from collections.abc import Mapping

from benchmarks.attach.cases import DRBD, VRRP


class Round:
    """``faults`` that are healed one by one, and are then active together when the controller is killed.

    Each is "NAME KEY=VALUE ...". A node may be switched off or fenced only if ``costs_power`` is true.
    """

    def __init__(self, cluster: str, *faults: str, costs_power: bool = False) -> None:
        self.cluster, self.faults, self.costs_power = cluster, faults, costs_power
        self.names = [fault.split()[0] for fault in faults]


# Without a failure-timeout, a failure that nobody cleans up stays.
# A node that is back before its fence agent has finished learns that it was fenced, and shuts Pacemaker down.
_STACK = {"stack": {"token": "5s", "ping": None, "resource_defaults": {"failure-timeout": "0"}}, "boot_time": "10s"}
# Without monitors, the cluster repairs nothing that Fenceline should, and an idle node needs little CPU time.
_GROUP = [
    {"kind": "filesystem", "lun": "www", "mountpoint": "/srv/www", "monitor": "0s"},
    {"kind": "vip", "address": "192.168.30.230", "monitor": "0s"},
    {"kind": "daemon", "name": "nginx", "monitor": "0s", "probe_interval": "250ms"},
]
_WEB = {**_STACK, "services": {"webservice": {"group": _GROUP}}}
#: {name: (shipped topology, overrides)}
CLUSTERS: Mapping[str, tuple[str, Mapping[str, object]]] = {
    "three": ("web-iscsi-3", _WEB),
    "four": ("web-iscsi-3", {**_WEB, "nodes": {"node4": {}}}),
    "drbd": (DRBD, _STACK),
    "vrrp": (VRRP, {"stack": {"advert_interval": "1s"}}),
}
#: These may be over, or be repaired by the cluster, before the state is read. All others must show in the state.
FLEETING = ("cpu-overload", "daemon-kill", "link-flap", "process-kill", "service-kill", "vip-removed")

ROUNDS = (
    Round(
        "three",
        "network-cut node={standby} networks=heartbeat-2",
        "packet-delay node={third} network=storage",
        "standby node={third}",
    ),
    Round(
        "three",
        "packet-damage node={standby} network=heartbeat-2",
        "packet-damage node={standby} network=storage how=duplicated",
        "packet-hold node={standby} network=service",
        "expected-votes votes=4",
        "agent-fails node={standby} service={service} action=start",
        "maintenance",
    ),
    Round(
        "three",
        "packet-damage node={standby} network=storage how=reordered",
        "packet-loss-bursts node={standby} network=service",
        "packet-drop network=heartbeat-2 kind=totem",
        "agent-slow node={standby} service={service}",
        "mount-busy node={active} service={service}",
        "node-maintenance node={third}",
    ),
    Round(
        "three",
        "partition groups={active},{standby}|{third} networks=heartbeat-2",
        "one-way sender={standby} receiver={third} networks=storage",
        "one-way sender={standby} receiver={third} networks=service percent=50",
        "move service={service} node={standby}",
        "memory-pressure node={third} percent=20 seconds=600",
    ),
    Round(
        "three",
        "packet-drop network=heartbeat-2 percent=50",
        "partition-bridge node={active} networks=storage",
        "firewall node={standby} networks=service",
        "port-shut node={active} service={service}",
        "mount-busy node={active} service={service} by=kernel",
        "io-load node={third} workers=1 seconds=600",
    ),
    Round(
        "three",
        "packet-size-drop network=heartbeat-2",
        "cut-one-by-one nodes={standby},{third} networks=service",
        "service-stopped service={service}",
    ),
    Round(
        "three",
        "ban service={service} node={active}",
        "link-flap node={standby} networks=heartbeat-2 down=3",
        "cpu-overload node={third} seconds=3",
    ),
    Round("three", "software-stop nodes={third}", "service-kill node={active} service={service}"),
    Round("three", "component-stop node={third}", "vip-removed node={active} service={service}"),
    Round("three", "start-interrupted node={third} after=5", "service-hang node={active} service={service}"),
    Round(
        "three",
        "process-kill node={standby} named=iscsid",
        "process-hang node={third} named=iscsid",
        "filesystem-freeze node={active} service={service}",
    ),
    Round("three", "near-quorum rounds=1"),
    Round("three", "power-off node={active}", costs_power=True),
    Round("three", "power-off-several nodes={standby},{third}", costs_power=True),
    Round("three", "reset node={third}", costs_power=True),
    Round("three", "panic node={third}", costs_power=True),
    Round("three", "reboot node={third}", "shutdown node={standby}", costs_power=True),
    Round("three", "hang node={active}", costs_power=True),
    Round("three", "network-cut node={active} networks=heartbeat-1,heartbeat-2", costs_power=True),
    Round("three", "component-stop node={third} how=kill", costs_power=True),
    Round("three", "daemon-kill node={third} daemon=corosync", costs_power=True),
    Round("four", "partition-ring networks=heartbeat-2"),
    Round("drbd", "drbd-link-cut resource=r0"),
    # Nothing fences here, so only Fenceline can end these faults.
    Round("vrrp", "service-kill node={active} service={service}", "hang node={standby}"),
    Round("vrrp", "daemon-kill node={active} daemon=keepalived", "stun node={standby} seconds=20"),
    Round("vrrp", "vip-removed node={active} service={service}", "stun-again node={standby} seconds=8 up=1"),
    Round("vrrp", "service-hang node={active} service={service}", "daemon-hang node={standby} daemon=keepalived"),
    Round("vrrp", "daemon-respawn-loop node={active} daemon=keepalived", "file-exhaustion node={standby}"),
)
