"""The harness's own look at the switch: frames counted on taps, and marked frames sent to nodes.

Independent of what drops or delays frames: a tap shows what a guest sent before any rule, and what a guest gets
after all of them.
"""

from __future__ import annotations

import contextlib
import functools
import selectors
import socket
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import Deadline
from fenceline.machines.packets import Packets

MARK = b"\x88\xb5"  # EtherType for local experiments (IEEE 802): no guest does anything with it
BROADCAST = b"\xff" * 6
_LATE = 0.5  # s within which frames that wait when a count is over are read: on a busy network there is no end of them


@dataclass(frozen=True, slots=True)
class Watch:
    """Frames from the MAC address ``source`` at ``tap``, those to ``target`` (None: to anybody) or to a group; of them
    the ``packets``."""

    tap: str
    source: str
    target: str | None = None
    packets: Packets = Packets()

    def counts(self, frame: bytes) -> bool:
        """Whether ``frame``, seen at its tap, is one."""
        # the first bit of a MAC address: a group, everybody
        return frame[6:12] == mac_bytes(self.source) and (
            self.target is None or frame[:6] == mac_bytes(self.target) or bool(frame[0] & 1)) and self.packets.matches(
                frame, len(frame) - 14)


@functools.cache
def mac_bytes(text: str) -> bytes:
    """The MAC address ``text`` ("52:54:00:..") as it stands in a frame."""
    return bytes.fromhex(text.replace(":", ""))


def count_frames(fabric: Any, watches: Sequence[Watch], seconds: float,
                 provoke: Callable[[], None] | None = None) -> list[int]:
    """How many frames each of ``watches`` saw within ``seconds``, and while ``provoke`` made somebody send them.

    The earlier a tap is named, the sooner it is looked at and the longer: who names the receivers first misses there
    nothing that was counted where it was sent.
    """
    counts = [0] * len(watches)
    by_tap: dict[str, list[tuple[int, Watch]]] = {}
    for number, watch in enumerate(watches):
        by_tap.setdefault(watch.tap, []).append((number, watch))

    def read(sock: socket.socket, wanted: Sequence[tuple[int, Watch]]) -> None:
        frame = sock.recv(64, socket.MSG_DONTWAIT)
        for number, watch in wanted:
            counts[number] += watch.counts(frame)

    sockets: list[tuple[socket.socket, Sequence[tuple[int, Watch]]]] = []
    with selectors.DefaultSelector() as selector:
        try:
            for tap, wanted in by_tap.items():
                sock = fabric.packet_socket(tap)
                sockets.append((sock, wanted))
                selector.register(sock, selectors.EVENT_READ, wanted)
            if provoke is not None:
                provoke()
            deadline = Deadline(HOST_CLOCK, seconds)
            while (left := deadline.remaining_s) > 0:
                for key, _ in selector.select(left):
                    read(key.fileobj, key.data)
            late = Deadline(HOST_CLOCK, _LATE)
            for sock, wanted in reversed(sockets):
                with contextlib.suppress(BlockingIOError):  # nothing waits any more
                    while not late.has_passed:
                        read(sock, wanted)
        finally:
            for sock, _ in sockets:
                sock.close()
    return counts


def flood(fabric: Any, network: str, target: str, tap: str, rate: float, seconds: float,
          size: int = 1000) -> tuple[int, int]:
    """Sends marked frames of ``size`` bytes to the MAC address ``target`` at ``rate`` bytes/s for ``seconds``;
    returns the bytes sent, and the bytes that left the switch at ``tap`` in that time."""
    # the source's bridge is no port: the frames come from the harness's own side of the switch
    with fabric.packet_socket(fabric.bridge(network)) as out, fabric.packet_socket(tap) as seen:
        frame = mac_bytes(target) + out.getsockname()[4] + MARK + bytes(size - 14)
        deadline = Deadline(HOST_CLOCK, seconds)
        sent = passed = 0
        while (gone := deadline.elapsed_s) < seconds:
            if sent < rate * gone:
                out.send(frame)
                sent += size
            passed += _drained(seen, size)
            if sent >= rate * gone:
                HOST_CLOCK.sleep(0.001)
        return sent, passed + _drained(seen, size)


def _drained(sock: socket.socket, size: int) -> int:
    count = 0
    while True:
        try:
            if sock.recv(64, socket.MSG_DONTWAIT)[12:14] == MARK:
                count += size
        except BlockingIOError:
            return count
