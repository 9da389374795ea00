"""A router whose ARP cache never expires, like the router in front of most clients, which keeps entries for minutes.

It has its own network stack in an unnamed namespace. The namespace and its cable to the cluster's networks (the fabric)
vanish when the last descriptor is closed, even after ``kill -9``. A cache entry changes only when the router receives a
gratuitous ARP, or an ARP request from the address's new owner.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import Any

from fenceline.host.namespace import create_anonymous_namespace, entered_namespace, run_command
from fenceline.machines.network.sockets import HostSockets
from fenceline.model.addressing import ipv6_commands, router_address
from fenceline.model.topology_fields import Network

#: Ten hours, which is longer than any scenario: an entry never becomes stale and is never refreshed.
_NEVER_EXPIRES_MS, _NEVER_EXPIRES_S = "36000000", "36000"
_CARD = "uplink"


def neighbour_folders(network: Network, interface: str) -> list[Path]:
    """Return the folders with the settings of the neighbour caches of ``interface``, which is in ``network``."""
    return [
        Path(f"/proc/sys/net/{family}/neigh/{interface}") for family in ("ipv4", "ipv6")[: 2 if network.subnet6 else 1]
    ]


class StickyRouter(HostSockets):
    """A router in the service networks of ``fabric``. Call ``create`` first.

    Raises:
        HostError: From any method, if the host refuses an operation.
    """

    def __init__(self, fabric: Any) -> None:
        self._fabric = fabric
        self._fd = -1

    def create(self) -> None:
        """Create the namespace, and connect it to the bridge of every service network."""
        self._fd = create_anonymous_namespace()
        try:
            self._plug_in()
        except BaseException:
            self.close()
            raise

    def _plug_in(self) -> None:
        topology, fabric = self._fabric.topology, self._fabric
        fabric_commands, router_commands = [], ["link set lo up"]
        cards = {network: f"{_CARD}{number}" for number, network in enumerate(topology.networks_with("service"))}
        for network, card in cards.items():
            # The namespace has no name, so ip finds it through this process's descriptor.
            fabric_commands += [
                f"link add {card} type veth peer name in-{card} netns /proc/{os.getpid()}/fd/{self._fd}",
                f"link set {card} addrgenmode none",
                f"link set {card} master {fabric.bridge(network)} up",
            ]
            router_commands += [
                f"link set in-{card} addrgenmode none",
                f"link set in-{card} address 52:54:00:00:01:00",  # fixed, for the ARP caches of restored machines
                f"addr add {router_address(topology, network)}/{topology.networks[network].subnet.prefixlen} "
                f"dev in-{card}",
                f"link set in-{card} up",
                *ipv6_commands(topology, network, router_address(topology, network), f"in-{card}"),
            ]
        fabric.ip_batch(fabric_commands)
        with self.entered():
            run_command(["ip", "-batch", "-"], "\n".join(router_commands) + "\n")
            folders = (neighbour_folders(topology.networks[network], f"in-{card}") for network, card in cards.items())
            for folder in chain.from_iterable(folders):
                (folder / "base_reachable_time_ms").write_text(_NEVER_EXPIRES_MS)
                (folder / "delay_first_probe_time").write_text(_NEVER_EXPIRES_S)
                (folder / "gc_stale_time").write_text(_NEVER_EXPIRES_S)
                # for the first request, before an entry exists
                (folder / "retrans_time_ms").write_text(str(round(250 * fabric.clock.time_scale)))
                (folder / "locktime").write_text("0")  # the latest announcement always wins

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Move the calling *thread* into the router's namespace during the block. Sockets created there stay in it."""
        with entered_namespace(self._fd):
            yield

    def flush_neighbours(self) -> None:
        """Empty the ARP cache, as in a router that has just been switched on."""
        with self.entered():
            run_command(["ip", "neigh", "flush", "all"])

    def close(self) -> None:
        """Remove the namespace and its cables. Idempotent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
