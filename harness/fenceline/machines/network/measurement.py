"""Measures traffic on a cluster's virtual switch (a bridge): counts frames on tap devices, and sends test frames.

The measurements are independent of the rules that drop or delay frames. A tap shows what a guest sends before any rule
applies, and what it receives after all of them.
"""

from __future__ import annotations

import contextlib
import functools
import selectors
import socket
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, cast

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import Deadline
from fenceline.machines.network import frame_layout as layout
from fenceline.machines.network.packets import Packets

MARKER_ETHERTYPE = b"\x88\xb5"  # for local experiments (IEEE 802), so guests ignore it
BROADCAST = b"\xff" * 6
_MAX_QUEUED_FRAMES = 50_000  # more than a socket holds; a busy network never runs out of frames


@dataclass(frozen=True, slots=True)
class Watch:
    """Selects the frames to count at ``tap``.

    A frame counts if it comes from the MAC address ``source``, goes to ``target`` or a multicast address, and matches
    ``packets``. A ``target`` of None accepts every destination.
    """

    tap: str
    source: str
    target: str | None = None
    packets: Packets = Packets()

    def counts(self, frame: bytes) -> bool:
        """Return whether ``frame``, seen at the tap, counts."""
        if frame[layout.SOURCE_MAC] != mac_bytes(self.source):
            return False
        is_multicast = bool(frame[0] & 1)
        is_for_target = self.target is None or frame[layout.DESTINATION_MAC] == mac_bytes(self.target) or is_multicast
        return is_for_target and self.packets.matches(frame, len(frame) - layout.ETHERNET_HEADER_BYTES)


@functools.cache
def mac_bytes(text: str) -> bytes:
    """Convert a MAC address such as "52:54:00:.." to its six bytes."""
    return bytes.fromhex(text.replace(":", ""))


def count_frames(
    fabric: Any, watches: Sequence[Watch], seconds: float, provoke: Callable[[], None] | None = None
) -> list[int]:
    """Return how many frames each of ``watches`` matches while ``provoke`` runs and for ``seconds`` after it.

    ``fabric`` is the cluster's ``Fabric``, and ``provoke`` is a function that causes traffic. A tap that is listed
    earlier is opened earlier and read later. List the receivers first, so that they miss no frame that was counted at
    its sender.
    """
    counts = [0] * len(watches)
    by_tap: dict[str, list[tuple[int, Watch]]] = {}
    for number, watch in enumerate(watches):
        by_tap.setdefault(watch.tap, []).append((number, watch))

    def read(sock: socket.socket, tap_watches: Sequence[tuple[int, Watch]]) -> None:
        for frame, _ in _queued_frames(sock):
            for number, watch in tap_watches:
                counts[number] += watch.counts(frame)

    sockets: list[tuple[socket.socket, list[tuple[int, Watch]]]] = []
    with selectors.DefaultSelector() as selector:
        try:
            for tap, tap_watches in by_tap.items():
                sock = fabric.packet_socket(tap)
                sockets.append((sock, tap_watches))
                selector.register(sock, selectors.EVENT_READ, tap_watches)
            if provoke is not None:
                provoke()
            deadline = Deadline(HOST_CLOCK, seconds)
            while (remaining_s := deadline.remaining_s) > 0:
                for key, _ in selector.select(remaining_s):
                    read(cast(socket.socket, key.fileobj), key.data)
            for sock, tap_watches in reversed(sockets):
                read(sock, tap_watches)
            # A sender's last frame may still be inside the switch, on another CPU. Closing a packet socket waits for
            # all such frames (``synchronize_net`` in Linux's ``packet_release``).
            fabric.packet_socket("lo").close()
            for sock, tap_watches in sockets:
                late = [frame for frame, is_delivered in _queued_frames(sock) if is_delivered]
                for number, watch in tap_watches:
                    counts[number] += any(map(watch.counts, late))  # further ones were sent after the count
        finally:
            for sock, _ in sockets:
                sock.close()
    return counts


def _queued_frames(sock: socket.socket) -> Iterator[tuple[bytes, bool]]:
    """Yield the start of each frame that waits in a tap's ``sock``, and whether it went to the machine."""
    with contextlib.suppress(BlockingIOError):  # the queue is empty
        for _ in range(_MAX_QUEUED_FRAMES):
            frame, address = sock.recvfrom(64, socket.MSG_DONTWAIT)
            yield frame, address[2] == socket.PACKET_OUTGOING


def flood(
    fabric: Any, network: str, target: str, tap: str, rate: float, seconds: float, size: int = 1000
) -> tuple[int, int]:
    """Send test frames of ``size`` bytes to the MAC address ``target`` at ``rate`` bytes/s for ``seconds``.

    Returns:
        The bytes sent, and the bytes that left the switch at ``tap`` in that time.
    """
    # The frames are sent from the bridge device itself, which is the harness's side of the switch.
    with fabric.packet_socket(fabric.bridge(network)) as sender, fabric.packet_socket(tap) as receiver:
        sender_mac = sender.getsockname()[4]
        frame = mac_bytes(target) + sender_mac + MARKER_ETHERTYPE + bytes(size - layout.ETHERNET_HEADER_BYTES)
        deadline = Deadline(HOST_CLOCK, seconds)
        sent = delivered = 0
        while (elapsed_s := deadline.elapsed_s) < seconds:
            if sent < rate * elapsed_s:
                sender.send(frame)
                sent += size
            delivered += _drain_marked_bytes(receiver, size)
            if sent >= rate * elapsed_s:
                HOST_CLOCK.sleep(0.001)
        return sent, delivered + _drain_marked_bytes(receiver, size)


def _drain_marked_bytes(sock: socket.socket, size: int) -> int:
    count = 0
    while True:
        try:
            if sock.recv(64, socket.MSG_DONTWAIT)[layout.ETHERTYPE] == MARKER_ETHERTYPE:
                count += size
        except BlockingIOError:
            return count
