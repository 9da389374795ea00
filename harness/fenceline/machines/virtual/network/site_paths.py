"""The rules of simulated switches for a path between two sites."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Protocol

from fenceline.core.clock import SECOND
from fenceline.machines.network import frame_layout as layout
from fenceline.machines.network.measurement import mac_bytes
from fenceline.machines.network.packets import Packets, PathShaping, Shaping
from fenceline.machines.virtual.network.frames import Frame
from fenceline.machines.virtual.network.host import Host
from fenceline.machines.virtual.network.switch import Rule
from fenceline.model.addressing import mac
from fenceline.model.sites import OUTSIDE, Path, cards_in, fence_devices_in
from fenceline.model.topology import Topology


class _Fabric(Protocol):
    topology: Topology
    hosts: dict[str, Host]
    routers: dict[str, Host]
    site_clients: dict[str, dict[str, Host]]


def _macs(fabric: _Fabric, site: str) -> frozenset[bytes]:
    topology = fabric.topology
    clients = [fabric.hosts, fabric.routers] if site == OUTSIDE else [fabric.site_clients[site]]
    of_clients = (hosts[network].mac for hosts in clients for network in topology.networks_with("service"))
    return frozenset((*of_clients, *(mac_bytes(mac(topology, *card)) for card in cards_in(topology, site))))


def path_rules(fabric: _Fabric, name: str, path: Path, shaping: PathShaping) -> Iterator[Rule]:
    """Yield the rules that apply ``shaping`` to ``path``. Each belongs in all switches, which then share its rate."""
    topology = fabric.topology
    senders, receivers = (_macs(fabric, site) for site in path)

    def rule(
        part: str, sources: frozenset[bytes], targets: frozenset[bytes], match: Callable[[Frame], bool] | None
    ) -> Rule:
        return Rule(
            f"{name} {part}",
            sources,
            targets,
            match,
            loss=shaping.loss / 100,
            delay=round(shaping.delay * SECOND),
            rate=shaping.rate // 8 or None,
            queue=round(Shaping.QUEUE * SECOND),
        )

    def has_device(site: str, field: slice) -> Callable[[Frame], bool]:
        addresses = {address.packed for address in fence_devices_in(topology, site)}
        return lambda frame: frame.data[layout.ETHERTYPE] == layout.IPV4 and frame.data[field] in addresses

    if shaping.packets != Packets():
        yield rule("some", senders, receivers, lambda frame: shaping.packets.matches(frame.data, frame.packet_length))
        return
    yield rule("machines", senders, receivers, None)
    if OUTSIDE not in path:  # the fence devices are addresses of the harness's own port
        harness = frozenset(fabric.hosts[network].mac for network in topology.networks_with("management"))
        yield rule("requests", senders, harness, has_device(path[1], layout.IP_DESTINATION))
        yield rule("replies", harness, receivers, has_device(path[0], layout.IP_SOURCE))
