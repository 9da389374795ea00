"""Gives a new fabric the links between its sites, and keeps each site's subnet in that site."""

from __future__ import annotations

from itertools import combinations, permutations

from fenceline.machines.network.packets import Drop, Packets, PathShaping
from fenceline.machines.network.protocols import Networks
from fenceline.model.sites import cards_in, link_between, paths_between
from fenceline.model.topology import Topology


def connect_sites(fabric: Networks, topology: Topology) -> None:
    """Add the lasting rules of the sites of ``topology``. The ports of the sites' clients must exist."""
    paths_by_shaping: dict[PathShaping, set[tuple[str, str]]] = {}
    for first, second in combinations(topology.sites, 2):
        link = link_between(topology, first, second)
        if (shaping := PathShaping(link.loss, link.latency, link.bandwidth or 0)) != PathShaping():
            paths_by_shaping.setdefault(shaping, set()).update(paths_between(first, second))
    for number, (shaping, paths) in enumerate(paths_by_shaping.items()):
        fabric.shape_paths(f"fl_site_links_{number}", paths, shaping)
    for name, network in topology.networks.items():
        if network.site_subnets:
            _route_between_subnets(fabric, topology, name)


def _route_between_subnets(fabric: Networks, topology: Topology, name: str) -> None:
    """Have the switch of the network ``name`` act as routers between its subnets would.

    No multicast leaves its subnet, and nobody finds an address in a site that does not have its subnet.
    """
    network, drops = topology.networks[name], []
    for site in topology.sites:
        cards = [card for card in cards_in(topology, site) if card[1] == name]
        foreign = (subnet for subnet in network.subnets if subnet != network.subnet_in(site))
        drops += [Drop(Packets("arp", from_subnet=str(subnet)), cards) for subnet in foreign if cards]
    fabric.drop_packets("fl_site_subnets", drops)
    for number, subnet in enumerate(network.subnets):
        pairs = permutations(topology.sites, 2)
        paths = [pair for pair in pairs if network.subnet_in(pair[0]) == subnet != network.subnet_in(pair[1])]
        multicast = Packets(from_subnet=str(subnet), is_multicast=True)
        fabric.shape_paths(f"fl_site_multicast_{number}", paths, PathShaping(loss=100, packets=multicast))
