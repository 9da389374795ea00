"""Reports to the guest agent whether this node runs a virtual machine.

A machine counts as running only while its CPUs run, not while QEMU waits for an incoming migration or has completed an
outgoing one. QEMU pushes each change through its QMP socket in ``FOLDER``.

The node's seed disk (its files and boot commands, as in cloud-init) installs this module next to agent.py, so it may
use only the standard library.
"""

import json
import socket
import threading
import time

FOLDER = "/run/fenceline-machines"
_PAUSE = 0.02  # seconds between connection attempts; no longer than the latency of a pushed change
_STATUS_QUERY = b'{"execute": "qmp_capabilities"}\n{"execute": "query-status"}\n'


def parse(line):
    """Return whether the QMP message ``line`` says that the machine runs, or None if it does not say."""
    message = json.loads(line)
    if message.get("event") in ("RESUME", "STOP", "SHUTDOWN"):
        return message["event"] == "RESUME"
    result = message.get("return")
    return result.get("running") if isinstance(result, dict) else None


class MachineWatch(threading.Thread):
    """Calls ``report`` with whether the machine ``name`` runs on this node, whenever that changes."""

    def __init__(self, name, report, folder=FOLDER):
        super().__init__(daemon=True)
        self._path, self._report, self._runs = f"{folder}/{name}", report, False

    def run(self):
        while True:
            try:
                with socket.socket(socket.AF_UNIX) as monitor:
                    monitor.connect(self._path)
                    monitor.sendall(_STATUS_QUERY)
                    for line in monitor.makefile("rb"):
                        self._take(parse(line))
            except (OSError, ValueError):
                pass  # QEMU is not running, or has just exited
            self._take(False)
            time.sleep(_PAUSE)

    def _take(self, runs):
        if runs is not None and runs != self._runs:
            self._runs = runs
            self._report(runs)
