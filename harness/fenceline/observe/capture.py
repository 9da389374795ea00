"""Packet captures of the heartbeat and service networks, as size-limited pcap files in the run folder.

They let a reader verify a verdict, and nothing else depends on them. Except in the simulation, capturing needs tcpdump.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from fenceline.core.errors import HostError
from fenceline.machines.network.protocols import Networks
from fenceline.model.topology import Topology

FILE_SIZE_MB = 8  # per file; the last two files are kept
_SNAP_BYTES = 160  # per packet: all headers, and the start of an HTTP response
ROLES = ("heartbeat", "service")


class Capture:
    """The packet captures of one run. ``start`` and ``stop`` may be called repeatedly."""

    def __init__(self, fabric: Networks, topology: Topology) -> None:
        self._fabric, self._topology = fabric, topology
        self._running: list[Any] = []

    def start(self, folder: Path) -> bool:
        """Capture into ``folder``/NETWORK.pcap0 and .pcap1 until ``stop``. Return whether that is possible."""
        self.stop()
        for name, network in self._topology.networks.items():
            if network.role in ROLES:
                capture = self._fabric.capture(name, folder / f"{name}.pcap", _SNAP_BYTES, FILE_SIZE_MB * 1_000_000)
                if capture is None:
                    return False
                self._running.append(capture)
        return True

    def move_to(self, folder: Path) -> None:
        """In the fork of a simulation, go on in ``folder``, which has copies of the files."""
        for capture in self._running:
            capture.move_to(folder)

    def stop(self) -> None:
        """End the captures.

        Raises:
            HostError: If a capture cannot be stopped. All others have been stopped.
        """
        running, self._running = self._running, []
        errors = []
        for capture in running:
            try:
                capture.stop()
            except HostError as error:
                errors.append(error)
        if errors:
            raise errors[0]
