"""The exemption for an NFS client that could not renew its lease."""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, times_of
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.node_states import PAUSED, POWER
from fenceline.judge.timeline.outages import service_outages
from fenceline.judge.timeline.resources import vip_key

LEASE_EXPIRED = Exemption(
    "NFS lease expired",
    "An NFS client loses its locks if it cannot renew its lease (RFC 8881, section 8.4.3).",
    "For as long as the lease, the client was paused or cut off, or its route to the server was blocked.",
)


def nfs_client_isolated(history: History, service: str, client: str) -> IntervalSet:
    """Return the times in which ``client`` was paused or cut off, or its route to the server was blocked.

    A blocking fault counts only while the client's own writes were seen to fail.
    """
    network = history.topology.networks_with("service")[0]
    times = times_of(held for held in history.held(POWER, client) if held.value == PAUSED)
    times |= history.cable_cuts(client, network)
    outages = IntervalSet(map(history.span_of, service_outages(history, service)))
    for record in fault_records(history):
        blocks_route = service in record.impact.stopped and record.begin.params.get("network") == network
        if record.confirmed_ns is not None and (client in record.impact.ineligible or blocks_route):
            times |= outages & [record.span]
    for held in history.held(vip_key(history.topology.services[service])):
        times |= history.cable_cuts(held.node, network) & [held.span]
    return times
