"""What the faults of logs cost that were written before each fault said so itself.

Nothing is added here: a log of today carries its costs. A test holds the table to what the faults themselves say.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Mapping
from functools import reduce
from operator import or_
from typing import Any

from fenceline.model import packet_impacts
from fenceline.model.impact import Impact
from fenceline.model.fencing import IPMI
from fenceline.model.storage import STORAGE
from fenceline.model.topology import Topology

Say = Callable[[Topology, Mapping[str, Any]], Impact]


def old_cost(topology: Topology, name: str, targets: Iterable[str], params: Mapping[str, Any]) -> Impact:
    """What the fault ``name`` with ``params`` costs. One that nobody knows any more, or whose parameters are not those
    it had, costs its ``targets``, and nothing where it had none."""
    targets = list(targets)
    with contextlib.suppress(KeyError):
        return _SAY[name](topology, ({"node": targets[0]} if targets else {}) | dict(params))
    return _all(common_impacts.machine_lost(topology, node) for node in targets)


def once_unsaid(name: str, targets: Iterable[str]) -> Impact:
    """What the fault ``name`` did not say yet in the first logs that carry costs; it says the same itself now."""
    return Impact(said_off=frozenset(targets)) if name == "manual-fencing" else Impact()


def _all(costs: Iterable[Impact]) -> Impact:
    return reduce(or_, costs, Impact())


def _links(topology: Topology, networks: Iterable[str], pairs: Iterable[tuple[str, str]]) -> Impact:
    pairs = list(pairs)
    return common_impacts.links_lost(topology, frozenset((network, *pair) for network in networks for pair in pairs))


def _partition(topology: Topology, params: Mapping[str, Any]) -> Impact:
    # the oldest logs don't say in which networks: in those of the heartbeats
    groups = params.get("groups") or ()
    networks = params.get("networks") or common_impacts.heartbeat_networks(topology)
    return _links(topology, networks, ((a, b) for one in groups for other in groups if one is not other
                                       for a in one for b in other))


def _bridge(topology: Topology, params: Mapping[str, Any]) -> Impact:
    others = [node for node in topology.cluster_nodes if node != params.get("node")]
    middle = len(others) // 2
    return _partition(topology, {"networks": params.get("networks"), "groups": [others[:middle], others[middle:]]})


def _ring(topology: Topology, params: Mapping[str, Any]) -> Impact:
    nodes = topology.cluster_nodes
    count = len(nodes)
    reach = count // 2
    far = [(nodes[j], nodes[i]) for i in range(count) for j in range(count)
           if j not in {(i + step) % count for step in range(-(reach // 2), (reach + 1) // 2 + 1)}]
    return _links(topology, params.get("networks") or common_impacts.heartbeat_networks(topology), far if count > 3 else ())


def _stopped_of(topology: Topology, kind: str) -> Impact:
    if kind == "nfs":
        return common_impacts.storage_lost(topology, common_impacts.services_of(topology, topology.storage.nfs.server)
                                  if topology.storage.nfs else frozenset())
    iscsi = topology.storage.iscsi
    if iscsi is None:
        return Impact()
    return common_impacts.storage_lost(topology, common_impacts.services_of(topology, iscsi.target)) | common_impacts.sbd_disks_lost(
        topology, [lun.name for lun in iscsi.luns])


def _nfs_restart(topology: Topology, params: Mapping[str, Any]) -> Impact:
    own = topology.storage.nfs
    if own is None:
        return Impact()
    return Impact(slower_s=params.get("seconds", 0.0) + own.grace, disturbed=common_impacts.services_of(topology, own.server))


def _session_reset(topology: Topology, params: Mapping[str, Any]) -> Impact:
    iscsi = topology.storage.iscsi
    own = common_impacts.services_of(topology, iscsi.target) if iscsi else frozenset()
    return Impact(disturbed=own, slower_s=5.0 if own else 0.0)


def _near_quorum(topology: Topology, params: Mapping[str, Any]) -> Impact:
    # who was stopped is not in the log: anybody may have been
    return Impact(left=frozenset(topology.cluster_nodes))


def _property(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.property_set(topology, params.get("key"), params.get("value"))


def _disk_full(topology: Topology, params: Mapping[str, Any]) -> Impact:
    if params.get("disk", "logs") == "logs":
        return common_impacts.may_be_fenced(topology, params["node"])
    return Impact(stopped=frozenset(name for name, service in topology.services.items() if service.filesystem))


def _without_replica(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return Impact(unfit_for=frozenset((service, params["node"])
                                    for service in common_impacts.services_on(topology, params["resource"])))


def _nothing(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return Impact()


def _lost(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.machine_lost(topology, params["node"])


def _left(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.machine_left(topology, params["node"])


def _exhausted(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.node_exhausted(topology, params["node"])


def _victim(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.may_be_fenced(topology, params["node"])


def _daemon(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.daemon_failed(topology, params["node"], params["daemon"])


def _cut(topology: Topology, params: Mapping[str, Any]) -> Impact:
    return common_impacts.cables_cut(topology, params["node"], params["networks"])


def _late(topology: Topology, params: Mapping[str, Any], seconds: float) -> Impact:
    return packet_impacts.packets_delayed(topology, params["network"], params["node"], seconds)


def _drop(topology: Topology, params: Mapping[str, Any], **more: Any) -> Impact:
    return packet_impacts.packets_lost(topology, params["network"], float(params.get("percent", 100)), **more)


_SAY: dict[str, Say] = {
    "awaited": _nothing,
    "ban": lambda t, p: Impact(unfit_for=frozenset({(p["service"], p["node"])})),
    "clock-drift": _nothing, "clock-step": _nothing, "clock-strobe": _nothing,
    "config-change": _property,
    "configuration-lost": _left,
    "configuration-spoilt": lambda t, p: Impact(unfit_for=frozenset({(p["service"], p["node"])})),
    "cpu-overload": lambda t, p: common_impacts.node_starved(t, p["node"]),
    "cut-one-by-one": lambda t, p: _all(common_impacts.cables_cut(t, node, p["networks"]) for node in p["nodes"]),
    "daemon-kill": _daemon, "daemon-respawn-loop": _daemon, "daemon-stop": _daemon,
    "disk-delay": lambda t, p: common_impacts.disk_delayed(t, common_impacts.services_on(t, p["lun"]), p["delay"]),
    "disk-errors": lambda t, p: (common_impacts.storage_lost(t, common_impacts.services_on(t, p["lun"]))
                                 | common_impacts.sbd_disks_lost(t, [p["lun"]])),
    "disk-full": _disk_full,
    "dns-gone": lambda t, p: Impact(slower_s=4.0),
    "drbd-disk-failure": _without_replica, "drbd-resync": _nothing, "drbd-split-brain": _nothing,
    "drbd-link-cut": lambda t, p: STORAGE["drbd"].replication_lost(t, p["resource"]),
    "expected-votes": lambda t, p: Impact(votes=p["votes"]),
    "fence-device-dead": lambda t, p: common_impacts.fence_device_failed(t, p["node"], IPMI),
    "fence-device-lies": _nothing,
    "fence-device-password": lambda t, p: common_impacts.fence_device_failed(t, p["node"], IPMI),
    "fence-device-slow": lambda t, p: common_impacts.fence_device_delayed(t, p["node"], p["seconds"]),
    "fence-device-wrong-node": lambda t, p: Impact(victims=frozenset({p["other"]})),
    "fence-watchdog-dead": _nothing,
    "fencing-off": lambda t, p: _property(t, {"key": "stonith-enabled", "value": "false"}),
    "file-exhaustion": _exhausted, "io-load": _victim, "process-exhaustion": _exhausted,
    "garp-drop": lambda t, p: Impact(slower_s=2.0),
    "hang": _lost, "panic": _lost, "power-off": _lost, "reset": _lost, "slow-boot": _lost,
    "link-flap": _cut, "network-cut": _cut,
    "lun-reserved": _nothing, "reservation-lost": _nothing,
    "maintenance": lambda t, p: _property(t, {"key": "maintenance-mode", "value": "true"}),
    "memory-pressure": lambda t, p: common_impacts.may_be_fenced(t, p["node"]) if p["percent"] > 50 else Impact(),
    "manual-fencing": lambda t, p: common_impacts.may_be_fenced(t, p["node"]) | once_unsaid("manual-fencing", [p["node"]]),
    "move": lambda t, p: Impact(disturbed=frozenset({p["service"]})),
    "near-quorum": _near_quorum,
    "nfs-hang": lambda t, p: _stopped_of(t, "nfs"),
    "nfs-restart": _nfs_restart,
    "nfs-stale": lambda t, p: Impact(disturbed=_stopped_of(t, "nfs").stopped, victims=_stopped_of(t, "nfs").victims),
    "one-way": lambda t, p: _links(t, p["networks"], [(p["sender"], p["receiver"])]),
    "packet-corrupt": lambda t, p: _drop(t, p, node=p["node"]),
    "packet-delay": lambda t, p: _late(t, p, p["delay"] + 2 * p.get("jitter", 0.0)),
    "packet-drop": _drop,
    "packet-duplicate": _nothing,
    "packet-hold": lambda t, p: _late(t, p, p["period"]),
    "packet-kind-drop": lambda t, p: packet_impacts.traffic_lost(t, p["network"], p["kind"], float(p.get("percent", 100))),
    "packet-loss-bursts": lambda t, p: _drop(t, p, node=p["node"], row=p["burst"]),
    "packet-reorder": lambda t, p: _late(t, p, 0.02),
    "partition": _partition, "partition-bridge": _bridge, "partition-ring": _ring,
    "ping-lost": _nothing,
    "power-off-several": lambda t, p: _all(common_impacts.machine_lost(t, node) for node in p["nodes"]),
    "quorum-device-stop": lambda t, p: Impact(quorum_device=True),
    "rate-limit": lambda t, p: packet_impacts.rate_limited(t, p["network"], p["node"], p["kbit"]),
    "reboot": _left, "shutdown": _left, "start-interrupted": _left,
    "service-kill": lambda t, p: Impact(disturbed=frozenset({p["service"]})),
    "service-stop": lambda t, p: common_impacts.may_be_fenced(t, p["node"]) | Impact(disturbed=frozenset({p["service"]})),
    "session-logout": lambda t, p: common_impacts.session_lost(t, STORAGE["iscsi"], p["node"]),
    "session-reset": _session_reset,
    "software-stop": lambda t, p: _all(common_impacts.machine_left(t, node) for node in p["nodes"]),
    "standby": lambda t, p: Impact(unfit=frozenset({p["node"]})),
    "target-stop": lambda t, p: _stopped_of(t, "iscsi"),
    "vip-stranger": lambda t, p: Impact(stopped=frozenset({p["service"]})),
    "write-cache-lies": _nothing,
}
