"""The sites of a topology. A site is whatever fails together: its machines, their fence devices, and its links."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address
from typing import TYPE_CHECKING

from fenceline.model.addressing import bmc_address, pdu_address
from fenceline.model.site_link import SiteLink

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields

#: The place of the clients that are in no site, among them those that measure the failover time.
OUTSIDE = ""
#: One direction between two places: (sender, receiver). Each is a site or ``OUTSIDE``.
Path = tuple[str, str]


def link_between(topology: TopologyFields, first: str, second: str) -> SiteLink:
    """Return the link between two sites."""
    own = (link for link in topology.site_links if link.between in ((first, second), (second, first)))
    common = (link for link in topology.site_links if link.between is None)
    return next(own, None) or next(common, SiteLink())


def machines_in(topology: TopologyFields, site: str) -> tuple[str, ...]:
    """Return the machines in ``site``, which may be ``OUTSIDE``."""
    return tuple(name for name, node in topology.nodes.items() if (node.site or OUTSIDE) == site)


def cards_in(topology: TopologyFields, site: str) -> Iterator[tuple[str, str]]:
    """Yield (machine, network) for the network cards in ``site``. The ``OUTSIDE`` has only the service network."""
    for node in machines_in(topology, site):
        for network in topology.networks_of(node):
            if site != OUTSIDE or topology.networks[network].role == "service":
                yield node, network


def fence_devices_in(topology: TopologyFields, site: str) -> list[IPv4Address]:
    """Return the addresses of the BMCs and PDUs in ``site``."""
    nodes = [node for node in machines_in(topology, site) if node in topology.service_nodes]
    pdus = [name for name, pdu in topology.fencing.pdus.items() if set(pdu.outlets.values()).intersection(nodes)]
    return [*(bmc_address(topology, node) for node in nodes), *(pdu_address(topology, pdu) for pdu in pdus)]


def paths_between(first: str, second: str) -> frozenset[Path]:
    """Return both directions between two places."""
    return frozenset({(first, second), (second, first)})


def paths_of(topology: TopologyFields, site: str) -> frozenset[Path]:
    """Return all paths to and from ``site``."""
    others = (other for other in (*topology.sites, OUTSIDE) if other != site)
    return frozenset(path for other in others for path in paths_between(site, other))
