"""Delays frames and limits their rate, as a link between two sites does. It needs no netem in the host's kernel.

``SitePaths`` runs it in the fabric as ``python -m fenceline.machines.network.delay_line SETTINGS``. It makes one tap
device for each way, prints a line, and sends what the devices get out of their switch ports. It ends with its input.
"""

from __future__ import annotations

import contextlib
import fcntl
import heapq
import itertools
import json
import os
import select
import socket
import struct
import sys
from typing import NamedTuple

from fenceline.core.clock import HOST_CLOCK

_TUNSETIFF, _IFF_TAP_NO_PI = 0x400454CA, 0x1002  # linux/if_tun.h
_MAX_FRAME_BYTES = 65536
#: After so many frames from one device, the frames that are due have their turn.
_MAX_BATCH = 64


class Way(NamedTuple):
    """The frames that the tap ``device`` gets leave the switch at ``port``, with the firewall ``mark``.

    All ways of one ``path`` share its rate.
    """

    device: str
    port: str
    mark: int
    path: int


class Line:
    """When frames arrive that take ``delay_s``, at ``bytes_per_s`` (0: any rate), with a queue of ``queue_s``."""

    def __init__(self, delay_s: float, bytes_per_s: float, queue_s: float) -> None:
        self._delay_s, self._bytes_per_s, self._queue_s = delay_s, bytes_per_s, queue_s
        self._free_s: dict[int, float] = {}

    def arrival_s(self, path: int, size: int, now_s: float) -> float | None:
        """Return when a frame of ``size`` bytes arrives that enters ``path`` now, or None if its queue is full."""
        if not self._bytes_per_s:
            return now_s + self._delay_s
        begin_s = max(now_s, self._free_s.get(path, 0.0))
        if begin_s - now_s > self._queue_s:
            return None
        self._free_s[path] = begin_s + size / self._bytes_per_s
        return self._free_s[path] + self._delay_s


def _open(way: Way) -> tuple[int, socket.socket]:
    tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH22x", way.device.encode(), _IFF_TAP_NO_PI))
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK)
    port.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, way.mark)
    port.bind((way.port, 0))
    return tap, port


def run(line: Line, ways: list[Way]) -> None:
    """Forward the frames of ``ways`` until the standard input ends, and those that are under way have arrived."""
    poller, ends, numbers = select.epoll(), {}, itertools.count()
    for way in ways:
        tap, port = _open(way)
        ends[tap] = port, way.path
        poller.register(tap, select.EPOLLIN)
    print(flush=True)
    under_way: list[tuple[float, int, socket.socket, bytes]] = []
    inputs = [poller.fileno(), sys.stdin.fileno()]
    while inputs or under_way:
        # Unlike epoll, select waits for fractions of a millisecond.
        wait_s = max(0.0, under_way[0][0] - HOST_CLOCK.now()) if under_way else None
        if sys.stdin.fileno() in select.select(inputs, [], [], wait_s)[0]:
            inputs = []
        for tap, _ in poller.poll(0):
            port, path = ends[tap]
            with contextlib.suppress(BlockingIOError):
                for _ in range(_MAX_BATCH):
                    frame = os.read(tap, _MAX_FRAME_BYTES)
                    if (arrival_s := line.arrival_s(path, len(frame), HOST_CLOCK.now())) is not None:
                        heapq.heappush(under_way, (arrival_s, next(numbers), port, frame))
        while under_way and under_way[0][0] <= HOST_CLOCK.now():
            _, _, port, frame = heapq.heappop(under_way)
            with contextlib.suppress(OSError):  # its machine is off, or takes no more
                port.send(frame)


if __name__ == "__main__":
    _settings = json.loads(sys.argv[1])
    run(Line(*_settings["line"]), [Way(*way) for way in _settings["ways"]])
