"""What passes a virtual network, as a pcap file with virtual stamps."""

from __future__ import annotations

import struct
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.frames import Frame
from fenceline.machines.virtual.switch import Port, Switch

_MAGIC_NS = 0xA1B23C4D  # stamps with nanoseconds
_ETHERNET = 1


class PcapFile:
    """Frames as they pass ``switch``, until ``stop``; the first ``snap`` bytes of each, and no
    more than ``size`` bytes in all: then the file begins anew, and the one before it is kept beside it."""

    def __init__(self, calendar: Calendar, switch: Switch, path: Path, snap: int, size: int) -> None:
        self._calendar, self._switch, self._path, self._snap, self._size = calendar, switch, path, snap, size
        self._number = 0
        self._error: OSError | None = None
        path.parent.mkdir(parents=True, exist_ok=True)
        self._open()
        switch.passing.append(self._take)

    def _open(self) -> None:
        self._file = self._path.with_name(f"{self._path.name}{self._number % 2}").open("wb")
        self._file.write(struct.pack("<IHHiIII", _MAGIC_NS, 2, 4, 0, 0, self._snap, _ETHERNET))

    def _take(self, port: Port, frame: Frame) -> None:
        seconds, nanoseconds = divmod(self._calendar.epoch + self._calendar.now, 1_000_000_000)
        data = frame.data[:self._snap]
        if self._error is not None:
            return
        try:
            self._file.write(struct.pack("<IIII", seconds, nanoseconds, len(data), len(frame.data)) + data)
            if self._file.tell() > self._size:
                self._file.close()
                self._number += 1
                self._open()
        except OSError as error:  # the switch must go on forwarding
            self._error = error

    def stop(self) -> None:
        """Closes the file. May be repeated.

        Raises:
            HostError: If the capture is incomplete because it could not be written.
        """
        if self._take in self._switch.passing:
            self._switch.passing.remove(self._take)
            try:
                self._file.close()
            except OSError as error:
                self._error = error
            if self._error is not None:
                raise HostError(f"{self._path}: can't write the capture: {self._error.strerror}") from self._error
