"""Captures a simulated network into pcap files with virtual timestamps."""

from __future__ import annotations

import os
import struct
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.network.frames import Frame
from fenceline.machines.virtual.network.switch import Port, Switch

_MAGIC_NS = 0xA1B23C4D  # the pcap format with nanosecond timestamps
_ETHERNET = 1


class PcapFile:
    """Writes the first ``snap_length`` bytes of each frame that passes ``switch``, until ``stop``.

    Two files, ``path`` followed by 0 and 1, are written in rotation. The next one begins after ``size`` bytes.
    """

    def __init__(self, calendar: Calendar, switch: Switch, path: Path, snap_length: int, size: int) -> None:
        self._calendar, self._switch, self._path = calendar, switch, path
        self._snap_length, self._size = snap_length, size
        self._number = 0
        self._error: OSError | None = None
        path.parent.mkdir(0o700, parents=True, exist_ok=True)
        self._open()
        switch.passing.append(self._write_frame)

    def _current_path(self) -> Path:
        return self._path.with_name(f"{self._path.name}{self._number % 2}")

    def move_to(self, folder: Path) -> None:
        """In a forked process, go on in ``folder``, which has copies of the files. Raise OSError if that fails."""
        self._path = folder / self._path.name
        with self._current_path().open("ab") as copy:
            os.dup2(copy.fileno(), self._file.fileno(), inheritable=False)  # buffered frames belong to both files

    def _open(self) -> None:
        self._file = self._current_path().open("wb")
        # magic number, version 2.4, two reserved fields, snap length, link type
        self._file.write(struct.pack("<IHHiIII", _MAGIC_NS, 2, 4, 0, 0, self._snap_length, _ETHERNET))

    def _write_frame(self, port: Port, frame: Frame) -> None:
        seconds, nanoseconds = divmod(self._calendar.epoch + self._calendar.now, 1_000_000_000)
        data = frame.data[: self._snap_length]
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
        """Close the file. Idempotent.

        Raises:
            HostError: If the capture is incomplete because it could not be written.
        """
        if self._write_frame in self._switch.passing:
            self._switch.passing.remove(self._write_frame)
            try:
                self._file.close()
            except OSError as error:
                self._error = error
            if self._error is not None:
                raise HostError(f"{self._path}: can't write the capture: {self._error.strerror}") from self._error
