"""Replicas that can't be promoted for now: half filled from the other one, or behind and without it.

What the disks themselves say counts, not what a fault may do to them: a replica is behind after every absence of its
node, and fit again as soon as it has caught up.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from fenceline.core.clock import SECOND
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.model.event import Event
from fenceline.model.topology import Topology

#: A resync has begun, and has not come to its end: what is there is of two times.
_HALF = "Inconsistent"
#: It has been told that the other one went on without it.
_BEHIND = "Outdated"


@dataclass(slots=True)
class Replicas:
    """What is said of the replicas while the log is read: (node, resource) -> the state of its disk. One that is cut
    off takes itself for good: that it is behind the other one knows."""

    disks: dict[tuple[str, str], str] = field(default_factory=dict)
    told: dict[tuple[str, str], str] = field(default_factory=dict)
    #: Since when (ns) one that is behind might have caught up.
    free: dict[tuple[str, str], int] = field(default_factory=dict)

    def take(self, event: Event, topology: Topology) -> bool:
        """Whether ``event`` has changed anything of that."""
        if event.kind != "drbd.disk" or event.node is None:
            return False
        before = dict(self.disks), dict(self.told)
        resource, disk, theirs = (str(event.data.get(word, "")) for word in ("resource", "disk", "peer_disk"))
        self.disks[event.node, resource] = disk
        if event.data.get("replication") != "Off":
            self.told.pop((event.node, resource), None)  # it hears the other one, and knows itself
        if theirs in (_HALF, _BEHIND):
            self.told |= {(node, resource): theirs for node in topology.cluster_nodes if node != event.node}
        return before != (self.disks, self.told)

    def unfit(self, topology: Topology, cost: Impact, at_ns: int) -> Impact:
        """Which nodes can't run what is on their replica at ``at_ns``, while ``cost`` is in force. One that is behind
        though it had the time to catch up is the cluster's own mistake."""
        found = set()
        connects = {one.name: round(one.connect_int * SECOND) for one in topology.storage.drbd}
        for key in self.disks | self.told:
            node, resource = key
            said = {self.disks.get(key), self.told.get(key)}
            services = common_impacts.services_on(topology, resource)
            if _BEHIND not in said:
                self.free.pop(key, None)
            elif not services & cost.disturbed and self._has_another(key, cost):
                self.free.setdefault(key, at_ns)
            elif at_ns - self.free.get(key, at_ns) <= connects.get(resource, 0):
                self.free.pop(key, None)
                found |= {(service, node) for service in services}
            if _HALF in said:
                found |= {(service, node) for service in services}
        return Impact(unfit_for=frozenset(found))

    def _has_another(self, key: tuple[str, str], cost: Impact) -> bool:
        """Whether the replica ``key`` and another one are there, from which it may catch up."""
        there = {node for node, resource in self.disks if resource == key[1]} - cost.lost - cost.left
        return key[0] in there and len(there) > 1
