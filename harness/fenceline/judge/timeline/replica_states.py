"""DRBD replicas that cannot be promoted for now: Inconsistent, or Outdated and without a peer.

The disk states that DRBD reports decide this, not the faults. A replica is outdated after every absence of its node,
and eligible again as soon as it has caught up.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from fenceline.core.clock import SECOND
from fenceline.impacts import common_impacts
from fenceline.model.event import Drbd, DrbdDisk
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

#: A resync has begun and not finished, so the disk holds a mix of old and new data.
_INCONSISTENT = "Inconsistent"
#: The replica knows that its peer continued without it.
_OUTDATED = "Outdated"


@dataclass(slots=True)
class ReplicaStates:
    """Tracks the disk state of each replica, keyed by (node, resource), while the log is read.

    A disconnected replica considers itself up to date, so ``peer_views`` also keeps the state that its peer reports for
    it.
    """

    disks: dict[tuple[str, str], str] = field(default_factory=dict)
    peer_views: dict[tuple[str, str], str] = field(default_factory=dict)
    #: Since when each outdated replica has been able to catch up.
    can_sync_since_ns: dict[tuple[str, str], int] = field(default_factory=dict)

    def apply(self, event: Drbd, topology: Topology) -> bool:
        """Apply ``event``, and return whether it changed a state."""
        before = dict(self.disks), dict(self.peer_views)
        resource, disk = event.resource, event.disk
        self.disks[event.node, resource] = disk
        if event.replication != "Off":
            self.peer_views.pop((event.node, resource), None)  # it is connected, so it knows its own state
        for node in topology.cluster_nodes:
            if node != event.node and (peer_disk := _reported_disk(event, node)) in (_INCONSISTENT, _OUTDATED):
                self.peer_views[node, resource] = peer_disk
        return before != (self.disks, self.peer_views)

    def ineligibility(self, topology: Topology, impact: Impact, at_ns: int) -> Impact:
        """Return the nodes that cannot run the services on their replica at ``at_ns``, under ``impact``.

        A replica that is still outdated after it had time to catch up gives no exemption: that is the
        cluster's own failure.
        """
        ineligible = set()
        connect_intervals_ns = {drbd.name: round(drbd.connect_int * SECOND) for drbd in topology.storage.drbd}
        for key in self.disks | self.peer_views:
            node, resource = key
            # Replicas that all call each other outdated have each gone on alone, so none was kept from running.
            is_split = all(self.peer_views.get((each, resource)) == _OUTDATED for each in topology.cluster_nodes)
            states = {self.disks.get(key), None if is_split else self.peer_views.get(key)}
            services = common_impacts.services_on(topology, resource)
            if _OUTDATED not in states:
                self.can_sync_since_ns.pop(key, None)
            elif not services & impact.disturbed and self._has_peer(key, impact):
                self.can_sync_since_ns.setdefault(key, at_ns)
            elif at_ns - self.can_sync_since_ns.get(key, at_ns) <= connect_intervals_ns.get(resource, 0):
                # It cannot catch up now, and has not had more than DRBD's connect-int to do so.
                self.can_sync_since_ns.pop(key, None)
                ineligible |= {(service, node) for service in services}
            if _INCONSISTENT in states:
                ineligible |= {(service, node) for service in services}
        return Impact(ineligible_for=frozenset(ineligible))

    def _has_peer(self, key: tuple[str, str], impact: Impact) -> bool:
        """Return whether the replica ``key`` is up, and has a peer from which it can catch up."""
        up = {node for node, resource in self.disks if resource == key[1]} - impact.lost - impact.left
        return key[0] in up and len(up) > 1


def _reported_disk(event: Drbd, peer: str) -> str:
    """Return the state that ``event`` reports for the disk of the member ``peer``, or "" if it may be another's."""
    if isinstance(event, DrbdDisk) and len(set(event.peers.values())) > 1:
        return str(event.peers.get(peer, ""))
    return event.peer_disk
