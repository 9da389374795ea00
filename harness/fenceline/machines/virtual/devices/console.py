"""A virtio console (virtio specification 1.2, 5.3): /dev/hvcN in the guest, with exact timing in both directions."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.devices.vhost import Device

_RECEIVE, _SEND = 0, 1  # the rings, named from the guest's side
_LATENCY_NS = 10_000  # in either direction


class Console(Device):
    """Calls ``on_output`` with the data that the guest writes. ``calendar``, the scheduler, makes the call."""

    virtio_id: ClassVar[int] = 3
    ring_count: ClassVar[int] = 2

    def __init__(self, calendar: Calendar, name: str, path: Path, on_output: Callable[[bytes], None]) -> None:
        self.on_output = on_output
        self._waiting = b""
        super().__init__(calendar, name, path)

    def write(self, data: bytes) -> None:
        """Send ``data`` to the guest. It is queued until the guest has buffers, and lost if the machine is off."""
        if self.memory is None:
            return
        self.calendar.record_traffic(data)
        self._waiting += data
        self.calendar.after(_LATENCY_NS, self._flush)

    def unplugged(self) -> None:
        self._waiting = b""

    def kicked(self, ring: int) -> None:
        if ring == _RECEIVE:
            if self._waiting:
                self.after(_LATENCY_NS, self._flush)
            return
        send_ring, chunks = self.rings[_SEND], []
        for head, chain in self.take_all(send_ring):
            chunks.append(self.gather(chain))
            self.give(send_ring, head, 0)
        self.after(_LATENCY_NS, lambda: self._deliver_output(b"".join(chunks)))

    def _deliver_output(self, data: bytes) -> None:
        self.call(_SEND)
        if data:
            self.on_output(data)

    def _flush(self) -> None:
        if not self.is_ready(_RECEIVE):
            return
        receive_ring, before = self.rings[_RECEIVE], len(self._waiting)
        while self._waiting and (taken := self.take(receive_ring)) is not None:
            head, chain = taken
            written = self.scatter(chain, self._waiting)
            self._waiting = self._waiting[written:]
            self.give(receive_ring, head, written)
        if len(self._waiting) < before:
            self.call(_RECEIVE)
