"""The kinds of evidence that only some runs can collect. Every run has the nodes' reports and a client's probes."""

from __future__ import annotations

from enum import Enum

from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology


class Evidence(Enum):
    """Something that an invariant may need to see. Each value describes a run that lacks it."""

    DISK_WRITERS = "nothing watches the traffic to the shared disks"
    ARP = "nothing watches the nodes' ARP announcements"
    FENCE_DEVICES = "nothing watches the fence devices"
    ROUTED_CLIENT = "there is only one client"
    CLIENT_WRITES = "no client writes, because attach.yaml has no records"
    CLIENT_LOCKS = "no client locks a file"


def available_evidence(topology: Topology) -> frozenset[Evidence]:
    """Return the evidence that a run on ``topology`` can collect."""
    if not topology.attached:
        return frozenset(Evidence)
    kinds = storage_kinds_in(topology)
    is_collected = {
        Evidence.DISK_WRITERS: kinds and all(kind.promotes for kind in kinds),  # the nodes report their roles
        Evidence.CLIENT_WRITES: any(service.records for service in topology.services.values()),
    }
    return frozenset(filter(is_collected.get, Evidence))
