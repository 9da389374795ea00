"""A virtio network card (virtio specification 1.2, 5.1), connected to a simulated switch."""

from __future__ import annotations

import struct
from collections import deque
from pathlib import Path
from typing import ClassVar

from fenceline.machines.network.frame_layout import ETHERNET_HEADER_BYTES
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.devices.vhost import Device
from fenceline.machines.virtual.network.frames import HEADER, Frame
from fenceline.machines.virtual.network.switch import Port, Switch

# VIRTIO_NET_F_: CSUM, GUEST_CSUM, MAC, GUEST_TSO4, HOST_TSO4, MRG_RXBUF, STATUS
_FEATURES = sum(1 << bit for bit in (0, 1, 5, 7, 11, 15, 16))
_RECEIVE, _SEND = 0, 1
_REFILL_LATENCY_NS = 1_000  # until the card uses new receive buffers
_MAX_QUEUED_FRAMES = 1000  # while the guest has no receive buffers; further frames are lost
#: How long (ns) a cable must stay out or in before the guest is notified. A shorter interruption only loses frames, as
#: with the other drivers. Linux handles carrier changes at most once a second, and would stretch each to a second.
CARRIER_DELAY = 300_000_000


class NetworkCard(Device, Port):
    """A card with the address ``mac``. ``is_up`` is the state of its cable, which the guest sees after a delay."""

    virtio_id: ClassVar[int] = 1
    ring_count: ClassVar[int] = 2
    features = _FEATURES

    def __init__(self, calendar: Calendar, name: str, path: Path, switch: Switch, mac: str) -> None:
        self.mac = bytes.fromhex(mac.replace(":", ""))
        self.lost = 0  # frames dropped because the guest had no receive buffers
        self._has_carrier = True  # the state last reported to the guest
        self._changes = 0
        self._waiting: deque[Frame] = deque()
        Port.__init__(self, name)
        Device.__init__(self, calendar, name, path)
        self.switch = switch
        switch.plug_in(self)

    def config(self) -> bytes:
        return self.mac + struct.pack("<H", self._has_carrier)

    def set_link(self, is_up: bool) -> None:
        """Connect or disconnect the cable."""
        if is_up == self.is_up:
            return
        self.is_up = is_up
        self._changes += 1
        number = self._changes
        if self.memory is None:  # the machine is off, and reads the state when it boots
            self._has_carrier = is_up
        else:
            self.after(CARRIER_DELAY, lambda: self._report_carrier() if number == self._changes else None)

    def _report_carrier(self) -> None:
        if self._has_carrier != self.is_up:
            self._has_carrier = self.is_up
            self.config_changed()

    def unplugged(self) -> None:
        self._has_carrier = self.is_up
        self._waiting.clear()

    def kicked(self, ring: int) -> None:
        if ring == _RECEIVE:  # the guest added receive buffers
            if self._waiting:
                self.after(_REFILL_LATENCY_NS, self._flush)
            return
        send_ring, frames = self.rings[_SEND], []
        for head, chain in self.take_all(send_ring):
            data = self.gather(chain)
            self.give(send_ring, head, 0)
            if len(data) > HEADER.size + ETHERNET_HEADER_BYTES:
                frames.append(Frame(data[HEADER.size :], data[: HEADER.size]))
        # Defer sending: the guest may be ahead of the calendar, and its cable or power may be cut before that time.
        self.after(0, lambda: self._send(frames))

    def _send(self, frames: list[Frame]) -> None:
        for frame in frames:
            self.switch.send(self, frame)
        self.call(_SEND)

    def deliver(self, frame: Frame) -> None:
        if not self.is_up or not self.is_ready(_RECEIVE):
            return
        if len(self._waiting) >= _MAX_QUEUED_FRAMES:
            self.lost += 1
            return
        self.calendar.record_traffic(frame.data)
        self._waiting.append(frame)
        self._flush()

    def _flush(self) -> None:
        if not self.is_ready(_RECEIVE):
            return
        delivered = False
        while self._waiting and self._put(self._waiting[0]):
            self._waiting.popleft()
            delivered = True
        if delivered:
            self.call(_RECEIVE)

    def _put(self, frame: Frame) -> bool:
        """Write one frame into as many receive buffers as it needs. Return False if there are too few."""
        ring = self.rings[_RECEIVE]
        before, used = ring.taken, []  # used: (head of the chain, bytes written, offset of its first buffer)
        rest = frame.header[:10] + b"\1\0" + frame.data  # the header's last field, num_buffers, starts as 1
        while rest:
            taken = self.take(ring)
            if taken is None:
                ring.taken = before
                return False
            head, chain = taken
            if chain[0][1] < HEADER.size:
                raise self._guest_error("offered a receive buffer that is smaller than a header")
            written = self.scatter(chain, rest)
            rest = rest[written:]
            used.append((head, written, chain[0][0]))
        if len(used) > 1:  # correct num_buffers
            struct.pack_into("<H", self.require_memory, used[0][2] + 10, len(used))
        for head, written, _ in used:
            self.give(ring, head, written)
        return True
