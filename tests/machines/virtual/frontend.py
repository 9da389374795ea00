"""A fake kernel side of vhost-user, like drivers/virtio/uml: memory, rings and kicks. A thread acknowledges calls."""

from __future__ import annotations

import mmap
import os
import socket
import struct
import threading

from fenceline.machines.virtual.devices.vhost import _HEADER, Device

SIZE = 1 << 20
_RING = 0x1000  # bytes of the memory for each ring: 64 entries of everything
ENTRIES = 64


class Frontend:
    """A fake guest plugged into ``device``. ``at(n)`` is an address for the test's buffers."""

    def __init__(self, device: Device, rings: int) -> None:
        self.device, self.calendar = device, device.calendar
        self.memfd = os.memfd_create("guest", os.MFD_CLOEXEC | os.MFD_ALLOW_SEALING)
        os.ftruncate(self.memfd, SIZE)
        self.memory = mmap.mmap(self.memfd, SIZE)
        self.calls: list[tuple[int, bytes]] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.socket.connect(str(device.path))
        self.backend_channel, device_end = socket.socketpair()
        threading.Thread(target=self._answer, daemon=True).start()
        # The vhost-user handshake. Requests: 1, 2 GET_, SET_FEATURES; 15, 16 GET_, SET_PROTOCOL_FEATURES;
        # 21 SET_BACKEND_REQ_FD; 5 SET_MEM_TABLE; 8, 9, 10, 18 SET_VRING_NUM, _ADDR, _BASE, _ENABLE.
        self.features = struct.unpack("<Q", self.query(1))[0]
        self.protocol = struct.unpack("<Q", self.query(15))[0]
        self.send(2, struct.pack("<Q", self.features))
        self.send(16, struct.pack("<Q", self.protocol))
        self.send(21, b"", [device_end.fileno()])
        self.send(5, struct.pack("<IIQQQQ", 1, 0, 0, SIZE, 0, 0), [self.memfd])
        self._available, self._used, self._next = [0] * rings, [0] * rings, [0] * rings
        for ring in range(rings):
            base = ring * _RING
            self.send(8, struct.pack("<II", ring, ENTRIES))
            self.send(10, struct.pack("<II", ring, 0))
            self.send(9, struct.pack("<IIQQQQ", ring, 0, base, base + 0x800, base + 0x400, 0))
            self.send(18, struct.pack("<II", ring, 1))
        device_end.close()

    def at(self, number: int) -> int:
        return 0x10000 + number * 0x1000

    def send(self, request: int, payload: bytes, fds: list[int] | None = None) -> bytes:
        """Send a message that needs a reply, let the device handle it, and return the reply."""
        socket.send_fds(self.socket, [_HEADER.pack(request, 1 | 8, len(payload)) + payload], fds or [])
        return self._receive_reply()

    def query(self, request: int, payload: bytes = b"") -> bytes:
        self.socket.sendall(_HEADER.pack(request, 1, len(payload)) + payload)
        return self._receive_reply()

    def _receive_reply(self) -> bytes:
        self.socket.setblocking(False)
        replies: list[bytes] = []

        def has_reply() -> bool:
            try:
                replies.append(self.socket.recv(4096))
            except BlockingIOError:
                return False
            return True

        self.calendar.serve(has_reply, "the test")
        self.socket.setblocking(True)
        return replies[0][_HEADER.size :]

    def offer(self, ring: int, *buffers: tuple[int, int, bool], kick: bool = True) -> int:
        """Make a chain of (address, length, device-writable) available, and return its head."""
        base, first = ring * _RING, self._next[ring]
        self._next[ring] += len(buffers)
        for number, (address, length, writable) in enumerate(buffers, first):
            flags = (2 if writable else 0) | (1 if number < first + len(buffers) - 1 else 0)
            struct.pack_into(
                "<QIHH", self.memory, base + 16 * (number % ENTRIES), address, length, flags, (number + 1) % ENTRIES
            )
        at = base + 0x400
        struct.pack_into("<H", self.memory, at + 4 + 2 * (self._available[ring] % ENTRIES), first % ENTRIES)
        self._available[ring] += 1
        struct.pack_into("<H", self.memory, at + 2, self._available[ring] & 0xFFFF)
        if kick:
            self.send(35, struct.pack("<II", ring, 0))  # VRING_KICK
        return first % ENTRIES

    def used(self, ring: int) -> list[tuple[int, int]]:
        """Return (head, bytes written) for the chains that the device has returned since the last call."""
        at, chains = ring * _RING + 0x800, []
        until = struct.unpack_from("<H", self.memory, at + 2)[0]
        while self._used[ring] < until:
            chains.append(struct.unpack_from("<II", self.memory, at + 4 + 8 * (self._used[ring] % ENTRIES)))
            self._used[ring] += 1
        return chains

    def put(self, address: int, data: bytes) -> None:
        self.memory[address : address + len(data)] = data

    def get(self, address: int, length: int) -> bytes:
        return self.memory[address : address + length]

    def _answer(self) -> None:
        while True:
            try:
                data = self.backend_channel.recv(4096)
            except OSError:
                return
            if not data:
                return
            request, _, size = _HEADER.unpack_from(data)
            self.calls.append((request, data[_HEADER.size : _HEADER.size + size]))
            self.backend_channel.sendall(_HEADER.pack(request, 5, 8) + bytes(8))

    def close(self) -> None:
        self.socket.close()
        self.backend_channel.close()
        os.close(self.memfd)
