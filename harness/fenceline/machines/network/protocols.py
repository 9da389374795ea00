"""The interface to a cluster's networks, used by faults, observers, clients, fencing devices and captures.

Each machine driver supplies its own implementation. Code outside the drivers uses only these methods.
"""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import Any, Protocol

from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.packets import Drop, PathShaping, Shaping
from fenceline.machines.network.sockets import FrameFilter


class Sockets(Protocol):
    """A source of connections into a cluster: its networks, or a router in front of them."""

    def tcp_socket(self, family: int = socket.AF_INET) -> socket.socket:
        """Return an unconnected TCP socket, or a simulated one that behaves the same."""


class Router(Sockets, Protocol):
    """A router whose ARP cache never expires, as seen by the clients behind it. Call ``create`` first."""

    def create(self) -> None: ...
    def flush_neighbours(self) -> None:
        """Empty the ARP cache."""

    def close(self) -> None:
        """Remove the router. Idempotent."""


class Networks(Sockets, Protocol):
    """The networks of one cluster: one switch each, and the machines' cables. Call ``create`` first.

    Rules and extra ports are removed by the ``name`` that they were created with. ``is_on_host`` is true for
    implementations of ``HostNetworks``. Other modules call an object of this type the cluster's *fabric*.
    """

    is_on_host: bool

    def create(self) -> None: ...
    def close(self) -> None:
        """Remove all networks. Idempotent."""

    # Ports

    def bridge(self, network: str) -> str:
        """Return the name of the switch of ``network``, for a machine's ``Nic``."""

    def tap(self, node: str, network: str) -> str:
        """Return the name of the switch port of ``node`` in ``network``."""

    def mac(self, node: str, network: str) -> str: ...
    def plug_in(self, name: str, network: str) -> Any:
        """Add a port for a host outside the cluster. The result has ``send(frame)`` and ``receive(within)``."""

    def unplug(self, name: str) -> None: ...
    def is_plugged(self, name: str) -> bool: ...
    def router(self, site: str = "") -> Router:
        """Return the router, or the host of the client in ``site``, whose ARP cache is that of the other probes."""

    # Sockets

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """Move the calling thread into the networks during the block, for libraries that open their own sockets."""

    def udp_socket(self, local_address: str, port: int) -> socket.socket:
        """Return a UDP socket bound to one of the harness's addresses. Raise HostError if it cannot be bound."""

    def frames(self, network: str, frame_filter: FrameFilter, node: str | None = None) -> Any:
        """Return a socket for the frames that pass ``network``, or that ``node`` sends.

        Its ``read()`` returns a frame and its time in ns.
        """

    def capture(self, network: str, path: Path, snap_length: int, size: int) -> Any:
        """Start writing the traffic of ``network`` to two rotating pcap files of ``size`` bytes each.

        Return None if the host lacks the tools.
        """

    # Cables

    def set_link(self, node: str, network: str, up: bool) -> None:
        """Connect or disconnect the cable of ``node``. Idempotent."""

    def link_is_up(self, node: str, network: str) -> bool: ...
    def answers_arp(self, node: str, network: str, within: float) -> bool:
        """Return whether ``node`` answers an ARP probe in ``within`` seconds: proof that its cable works."""

    # Switch rules

    def drop_frames(self, name: str, links: Sequence[tuple[str, str, str]], percent: float = 100.0) -> None:
        """Drop ``percent`` % of the frames on each link (network, sender, receiver)."""

    def drop_packets(self, name: str, drops: Sequence[Drop], percent: float = 100.0) -> None:
        """Drop ``percent`` % of the packets that match one of ``drops``."""

    def drop_counts(self, name: str) -> tuple[int, int]:
        """Return how many packets the ``drop_packets`` rules called ``name`` matched, and how many they dropped."""

    def shape_paths(self, name: str, paths: Collection[tuple[str, str]], shaping: PathShaping) -> None:
        """Apply ``shaping`` to all networks on ``paths``, in addition to other rules. Only a loss can be extended to
        further paths under the same ``name``. The harness's own access through the management network stays.
        """

    def has_rules(self, name: str) -> bool: ...
    def remove_rules(self, name: str) -> None: ...
    def shape(self, node: str, network: str, shaping: Shaping) -> None:
        """Apply ``shaping`` to the traffic that ``node`` receives. Raise HostError if that is not possible."""

    def is_shaped(self, node: str, network: str, discipline: str) -> bool: ...
    def unshape(self, node: str, network: str, discipline: str) -> None:
        """Remove the shaping with the tc qdisc ``discipline`` (see ``Shaping.discipline``). Idempotent."""

    def count_frames(
        self, watches: Sequence[Watch], seconds: float, provoke: Callable[[], None] | None = None
    ) -> list[int]:
        """Return how many frames each of ``watches`` matches while ``provoke`` runs and for ``seconds`` after it."""

    def flood(self, node: str, network: str, rate: float, seconds: float, size: int) -> tuple[int, int]:
        """Send frames of ``size`` bytes to ``node`` at ``rate`` bytes/s. Return the bytes (sent, delivered)."""


class HostNetworks(Networks, Protocol):
    """Networks in a network ``namespace`` of this host, in which host programs can run."""

    namespace: str

    def command(self, arguments: Sequence[str]) -> list[str]:
        """Return the command line that runs ``arguments`` inside the namespace, with the same pid."""

    def run(self, arguments: Sequence[str], text: str | None = None) -> str:
        """Run a command inside the namespace with the input ``text``, and return its output.

        Raises:
            HostError: If the command fails.
        """
