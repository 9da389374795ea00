"""What else the real cluster loses with the clients' network. Its virtual copy gives each link a network of its own."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.describe.membership import Membership
from fenceline.config.formats.ha_cf import MEDIA, parse_ha_cf
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.topology import Topology


@dataclass(frozen=True)
class ServiceCable:
    """A node's cable to the clients.

    Attributes:
        links: The heartbeat networks of the copy that run over this cable in the real cluster.
        unplaced_links: Those of which the input does not say where they run.
        has_stubbed_monitor: Whether a stub replaces the resource that would notice its loss.
    """

    links: tuple[str, ...] = ()
    unplaced_links: tuple[str, ...] = ()
    has_stubbed_monitor: bool = False


def service_cable(config: SourceConfig, topology: Topology) -> ServiceCable:
    """Return the cable of the cluster in ``config``, whose copy is ``topology``."""
    links = topology.networks_with("heartbeat")
    if config.cluster_conf is not None:  # cman uses the addresses of the members' names
        return ServiceCable(unplaced_links=links)
    if config.cib is not None:
        layout = Layout(config, Membership(config), Dispositions())
        rings = dict(zip(links, (network for network, _ in layout.rings), strict=False))
        return ServiceCable(
            tuple(link for link, network in rings.items() if network and network.overlaps(layout.service)),
            tuple(link for link, network in rings.items() if network is None),
            any(resource.type == "ethmonitor" for resource in config.cib.resources),
        )
    return _heartbeat_cable(config, topology) if config.ha_cf else ServiceCable()


def _heartbeat_cable(config: SourceConfig, topology: Topology) -> ServiceCable:
    settings = parse_ha_cf(config.ha_cf[0].source)
    peers: dict[str, list[str]] = {}  # by interface, in the order of the copy's links
    for medium in MEDIA:
        for words in (line.text.split() for line in settings.get(medium, ())):
            for interface in words if medium == "bcast" else words[:1]:
                peers.setdefault(interface, []).extend(words[1:] if medium == "ucast" else ())
    service = topology.networks[topology.networks_with("service")[0]]
    addresses = set(map(str, service.subnet))
    shared, unplaced = [], []
    for link, interface in zip(topology.networks_with("heartbeat"), peers, strict=False):
        if interface == service.device or addresses.intersection(peers[interface]):
            shared.append(link)
        elif service.device is None and not peers[interface]:
            unplaced.append(link)
    return ServiceCable(tuple(shared), tuple(unplaced))
