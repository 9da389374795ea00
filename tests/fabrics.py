"""A real fabric for tests, and the machine ends of its cables."""

from __future__ import annotations

import contextlib
import fcntl
import os
import secrets
import shutil
import struct
from collections.abc import Iterator

import pytest

from fenceline.journal.journal import open_journal
from fenceline.machines.network.fabric import Fabric
from fenceline.model.topology import Topology

_TUNSETIFF, _IFF_TAP, _IFF_NO_PI = 0x400454CA, 2, 0x1000  # linux/if_tun.h


def skip_unless(*tools: str) -> None:
    """Skip the test unless it runs as root and all ``tools`` are installed."""
    if os.geteuid() != 0:
        pytest.skip("needs root to make a network namespace")
    for tool in tools:
        if shutil.which(tool) is None:
            pytest.skip(f"{tool} is not installed")


@contextlib.contextmanager
def real_fabric(topology: Topology) -> Iterator[Fabric]:
    """Create the fabric of ``topology``, and remove it afterwards. `fenceline reap` does that if the test is killed."""
    identity = f"t{secrets.token_hex(3)}"
    with contextlib.ExitStack() as undo:
        fabric = Fabric(identity, topology, open_journal(identity, undo))
        undo.callback(fabric.close)
        fabric.create()
        yield fabric


def open_tap(fabric: Fabric, node: str, network: str) -> int:
    """Open the machine end of a cable, and return a file descriptor for its frames."""
    with fabric.entered():
        fd = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
        fcntl.ioctl(fd, _TUNSETIFF, struct.pack("16sH", fabric.tap(node, network).encode(), _IFF_TAP | _IFF_NO_PI))
    return fd


@contextlib.contextmanager
def plugged(fabric: Fabric, node: str, network: str) -> Iterator[int]:
    """Yield the result of ``open_tap``, and close it afterwards."""
    fd = open_tap(fabric, node, network)
    try:
        yield fd
    finally:
        os.close(fd)


def arp_answer(frame: bytes, mac: bytes, ip: bytes) -> bytes | None:
    """Return the reply of the card ``mac`` if ``frame`` is an ARP request for ``ip`` (RFC 826), or else None."""
    if frame[12:14] != b"\x08\x06" or frame[20:22] != b"\x00\x01" or frame[38:42] != ip:
        return None
    return frame[6:12] + mac + frame[12:20] + b"\x00\x02" + mac + ip + frame[22:32] + bytes(18)


class Cable:
    """A cable of the cluster's fabric that behaves like a link of the UML driver."""

    def __init__(self, cluster, node: str, network: str) -> None:
        self.cluster, self.node, self.network = cluster, node, network

    def _set(self, up: bool) -> None:
        self.cluster.fabric.set_link(self.node, self.network, up)
        self.cluster.log.record("fabric", self.node, f"link.{'up' if up else 'down'}", {"network": self.network})

    def down(self) -> None:
        self._set(False)

    def up(self) -> None:
        self._set(True)

    def is_up(self) -> bool:
        return self.cluster.fabric.link_is_up(self.node, self.network)
