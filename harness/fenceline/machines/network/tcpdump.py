"""Captures the traffic of a bridge in a cluster's network namespace (the fabric) with tcpdump."""

from __future__ import annotations

import shutil
import signal
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.host.process import signal_child

_EXIT_TIMEOUT_S = 3.0  # after SIGTERM, and again after SIGKILL


class Tcpdump:
    """A running capture of ``bridge``.

    Args:
        in_fabric: Wraps a command line so that it runs in the fabric.
        path: The prefix of two files, ending in 0 and 1, that are written in rotation.
        snap_length: The bytes to keep of each packet.
        size: The size of each file in bytes.
    """

    def __init__(
        self, in_fabric: Callable[[Sequence[str]], list[str]], bridge: str, path: Path, snap_length: int, size: int
    ) -> None:
        path.parent.mkdir(0o700, parents=True, exist_ok=True)
        # tcpdump must die with this process, or its open socket would keep the namespace alive.
        command = [
            "setpriv", "--pdeathsig", "KILL",
            "tcpdump", "-i", bridge, "-n", "-q",
            "-U",  # write each packet at once
            "-s", str(snap_length),
            "-B", "2048",  # the kernel's buffer, in KiB
            "-C", str(size // 1_000_000), "-W", "2",  # rotate between two files of this many MB
            "-Z", "root",  # do not change to the user tcpdump
            "-w", str(path),
        ]  # fmt: skip
        self._process = subprocess.Popen(
            in_fabric(command),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )

    @staticmethod
    def is_available() -> bool:
        """Return whether the required programs are installed."""
        return shutil.which("tcpdump") is not None and shutil.which("setpriv") is not None

    def stop(self) -> None:
        """Stop the capture. The last second may be missing, because the kernel delivers packets once a second.

        Raises:
            HostError: If tcpdump survives SIGKILL.
        """
        signal_child(self._process, signal.SIGTERM)  # makes it flush its buffer
        if not self._wait_for_exit():
            signal_child(self._process, signal.SIGKILL)
            if not self._wait_for_exit():
                raise HostError(f"tcpdump survives SIGKILL for {_EXIT_TIMEOUT_S:g} s: pid {self._process.pid}")

    def _wait_for_exit(self) -> bool:
        try:
            self._process.wait(_EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            return False
        return True
