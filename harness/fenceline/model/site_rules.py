"""Validation of a topology's sites. Each problem starts with the path to its field."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from fenceline.model.addressing import MAX_SITES
from fenceline.model.fencing import VIRSH

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields


def site_problems(topology: TopologyFields) -> Iterator[str]:
    """Yield a line for each inconsistency of the sites, their links and their subnets."""
    yield from _link_problems(topology)
    yield from _subnet_problems(topology)
    if not topology.sites:
        return
    if len(topology.sites) > MAX_SITES:
        yield f"nodes: {len(topology.sites)} sites, at most {MAX_SITES} are supported"
    for name, node in topology.nodes.items():
        if node.site is None and node.role not in ("client", "balancer"):
            yield f"nodes.{name}: give it a site too, even one of its own: otherwise no loss of a site would take it"
    for name, pdu in topology.fencing.pdus.items():
        sites = {topology.nodes[node].site for node in pdu.outlets.values() if node in topology.nodes}
        if len(sites) > 1:
            yield f"fencing.pdus.{name}: it feeds nodes in several sites: give each site its own"
    if VIRSH in topology.fencing.devices:
        yield "fencing.method: virsh needs one hypervisor for all nodes, which no site has: use ipmi in its place"


def _unknown_site(topology: TopologyFields, path: str, site: str) -> Iterator[str]:
    if site not in topology.sites:
        known = f"there are {', '.join(topology.sites)}" if topology.sites else f"write `site: {site}` in nodes"
        yield f"{path}: no machine is in the site {site!r}; {known}"


def _link_problems(topology: TopologyFields) -> Iterator[str]:
    seen: set[frozenset[str]] = set()
    for number, link in enumerate(topology.site_links):
        path, ends = f"site_links.{number}", frozenset(link.between or ())
        for site in sorted(ends):
            yield from _unknown_site(topology, f"{path}.between", site)
        if len(ends) == 1:
            yield f"{path}.between: name two different sites"
        if ends in seen:
            yield f"{path}: an earlier entry is for the same sites: remove one"
        if not ends and len(topology.sites) < 2:
            yield f"{path}: needs two sites: write `site: NAME` in nodes"
        seen.add(ends)


def _subnet_problems(topology: TopologyFields) -> Iterator[str]:
    taken = [network.subnet for network in topology.networks.values()]
    for name, network in topology.networks.items():
        path = f"networks.{name}.site_subnets"
        if not network.site_subnets:
            continue
        if network.role != "service":
            yield f"{path}: only the service network can have them"
        if network.subnet6 is not None or any(map(topology.has_cloud_image, topology.nodes)):
            yield f"{path}: is not supported with subnet6 or guest.image"
        for site, subnet in network.site_subnets.items():
            yield from _unknown_site(topology, f"{path}.{site}", site)
            if subnet.prefixlen != network.subnet.prefixlen or not subnet.is_private or subnet.is_loopback:
                yield f"{path}.{site}: {subnet} is not a private /{network.subnet.prefixlen}, as the network's own is"
            if any(map(subnet.overlaps, taken)):
                yield f"{path}.{site}: {subnet} overlaps with another subnet: choose a free one"
            taken.append(subnet)
