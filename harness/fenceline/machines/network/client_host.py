"""A host for probes, with a port of its own in the service network: a router, or a client in a site.

It has its own network stack in an unnamed namespace. The namespace and its cable to the cluster's networks (the fabric)
vanish when the last descriptor is closed, even after ``kill -9``.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from fenceline.host.namespace import create_anonymous_namespace, entered_namespace, run_command
from fenceline.machines.network.site_paths import client_port
from fenceline.machines.network.sockets import HostSockets
from fenceline.model.addressing import client_address, interface_commands
from fenceline.model.sites import OUTSIDE
from fenceline.model.topology_fields import Network

#: The ARP cache of a probe. Requests are repeated every 100 ms instead of every second, because the measured outage
#: would otherwise include the probe's own delay.
QUICK_ARP = {"retrans_time_ms": 100, "delay_first_probe_time": 1, "base_reachable_time_ms": 2000}
#: The ARP cache of the router in front of most clients, which keeps entries for minutes. Here it is ten hours. An entry
#: changes only with a gratuitous ARP, or an ARP request from the address's new owner, and the latest always wins.
_STICKY_ARP = {
    "base_reachable_time_ms": 36_000_000,
    "delay_first_probe_time": 36_000,
    "gc_stale_time": 36_000,
    "retrans_time_ms": 250,
    "locktime": 0,
}
_MAX_SETTING = 36_000_000


def set_arp_cache(network: Network, interface: str, settings: Mapping[str, int], time_scale: float) -> None:
    """Apply the ``settings`` of the neighbour caches to ``interface``, which is in ``network`` and this namespace."""
    for family in ("ipv4", "ipv6")[: 2 if network.subnet6 else 1]:
        for name, value in settings.items():
            scaled = min(round(value * time_scale), _MAX_SETTING)
            Path(f"/proc/sys/net/{family}/neigh/{interface}/{name}").write_text(str(scaled))


class ClientHost(HostSockets):
    """The client in ``site``, or the router if that is ``OUTSIDE``, in ``fabric``. Call ``create`` first.

    Raises:
        HostError: From any method, if the host refuses an operation.
    """

    def __init__(self, fabric: Any, site: str = OUTSIDE) -> None:
        self._fabric, self._site = fabric, site
        self._fd = -1

    def create(self) -> None:
        """Create the namespace, and connect it to the bridge of the service network."""
        self._fd = create_anonymous_namespace()
        try:
            for network in self._fabric.topology.networks_with("service"):
                self._plug_in(network)
        except BaseException:
            self.close()
            raise

    def _plug_in(self, network: str) -> None:
        topology, fabric, site = self._fabric.topology, self._fabric, self._site
        port, own = client_port(topology, site), client_address(topology, network, site)
        card, number = f"in-{port}", ("", *topology.sites).index(site)
        fabric.ip_batch(
            [
                # The namespace has no name, so ip finds it through this process's descriptor.
                f"link add {port} type veth peer name {card} netns /proc/{os.getpid()}/fd/{self._fd}",
                f"link set {port} addrgenmode none",
                f"link set {port} master {fabric.bridge(network)} up",
            ]
        )
        commands = [
            "link set lo up",
            f"link set {card} addrgenmode none",
            f"link set {card} address 52:54:00:00:01:{number:02x}",  # fixed, for the ARP caches of restored machines
            f"addr add {own}/{topology.networks[network].subnet.prefixlen} dev {card}",
            f"link set {card} up",
            *interface_commands(topology, network, own, card),
        ]
        with self.entered():
            run_command(["ip", "-batch", "-"], "\n".join(commands) + "\n")
            arp = _STICKY_ARP if site == OUTSIDE else QUICK_ARP
            set_arp_cache(topology.networks[network], card, arp, fabric.clock.time_scale)

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Move the calling *thread* into the host's namespace during the block. Sockets created there stay in it."""
        with entered_namespace(self._fd):
            yield

    def flush_neighbours(self) -> None:
        """Empty the ARP cache, as in a host that has just been switched on."""
        with self.entered():
            run_command(["ip", "neigh", "flush", "all"])

    def close(self) -> None:
        """Remove the namespace and its cable. Idempotent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
