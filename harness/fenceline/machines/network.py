"""What a cluster's networks are to whoever uses them: faults, observers, clients, fencing devices, captures. Each
driver of machines brings networks of its own, and nobody asks more of them than this."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Protocol

from fenceline.machines.frames import Watch
from fenceline.machines.packets import Drop, Shaping
from fenceline.machines.sockets import Wanted


class Sockets(Protocol):
    """Where connections into a cluster begin: its networks, or a router in front of them. What only looks like a socket
    does for its callers what one does."""

    def tcp_socket(self) -> socket.socket:
        """One that is not connected yet."""


class Router(Sockets, Protocol):
    """The host behind which clients sit that never ask again who has an address. Not usable before ``create``."""

    def create(self) -> None: ...
    def forget(self) -> None:
        """It knows nobody any more, as after its start."""
    def close(self) -> None:
        """May be repeated."""


class Networks(Sockets, Protocol):
    """The networks of one cluster: a switch each, and the cables of the machines. Not usable before ``create``.
    Whatever has a ``name`` is taken away by that. ``is_of_host``: they are ``HostNetworks``."""

    is_of_host: bool

    def create(self) -> None: ...
    def close(self) -> None:
        """Nothing is left of them. May be repeated."""

    # who is in them

    def bridge(self, network: str) -> str:
        """What the switch of ``network`` is called, for a machine's card (``Nic``)."""
    def tap(self, node: str, network: str) -> str:
        """Likewise its port for ``node``."""
    def mac(self, node: str, network: str) -> str: ...
    def plug_in(self, name: str, network: str) -> Any:
        """A port for a host that is no machine: ``send(frame)``, ``receive(within)``."""
    def unplug(self, name: str) -> None: ...
    def is_plugged(self, name: str) -> bool: ...
    def router(self) -> Router: ...

    # sockets

    def entered(self) -> contextlib.AbstractContextManager[None]:
        """The calling thread is inside: what connects by itself does so from there."""
    def udp_socket(self, own: str, port: int) -> socket.socket:
        """For datagrams to ``port`` of the harness's own address ``own``. Raises HostError."""
    def frames(self, network: str, wanted: Wanted, node: str | None = None) -> Any:
        """The frames that pass ``network``, or that ``node`` sends: ``read()`` gives each with its stamp (ns)."""
    def capture(self, network: str, path: Path, snap: int, size: int) -> Any:
        """What passes ``network``, as files for Wireshark, until it is ended; None: the host can't."""

    # cables

    def set_link(self, node: str, network: str, up: bool) -> None:
        """Plugs the cable of ``node`` in or out. May be repeated."""
    def link_is_up(self, node: str, network: str) -> bool: ...
    def answers_arp(self, node: str, network: str, within: float) -> bool:
        """Whether ``node`` answers an ARP probe within so many seconds: an observation, whatever cut the cable."""

    # what the switch does with frames

    def lose(self, name: str, links: Sequence[tuple[str, str, str]], percent: float = 100.0) -> None:
        """So many of the frames of each (network, sender, receiver) are lost."""
    def drop(self, name: str, drops: Sequence[Drop], percent: float = 100.0) -> None:
        """So many of the packets of each of ``drops`` are dropped."""
    def dropped(self, name: str) -> tuple[int, int]:
        """How many packets such rules saw, and how many they dropped."""
    def has_rules(self, name: str) -> bool: ...
    def remove_rules(self, name: str) -> None: ...
    def shape(self, node: str, network: str, shaping: Shaping) -> None:
        """``shaping`` holds for what ``node`` receives. Raises HostError."""
    def is_shaped(self, node: str, network: str, discipline: str) -> bool: ...
    def unshape(self, node: str, network: str, discipline: str) -> None:
        """May be repeated."""
    def count_frames(self, watches: Sequence[Watch], seconds: float,
                     provoke: Callable[[], None] | None = None) -> list[int]:
        """How many frames each of ``watches`` saw within ``seconds``, and while ``provoke`` made somebody send them."""
    def flood(self, node: str, network: str, rate: float, seconds: float, size: int) -> tuple[int, int]:
        """Sends ``node`` frames of ``size`` bytes at ``rate`` bytes/s; returns the bytes sent, and those that left the
        switch for it."""


class HostNetworks(Networks, Protocol):
    """Networks in a network ``namespace`` of this host, in which its own programs run."""

    namespace: str

    def command(self, arguments: Sequence[str]) -> list[str]:
        """``arguments`` so that they run inside, with the same pid."""
    def run(self, arguments: Sequence[str], text: str | None = None) -> str:
        """Runs a command inside, with ``text`` as its input; returns its output. Raises HostError."""
