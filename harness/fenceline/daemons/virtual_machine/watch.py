"""Tells the agent whether this node runs a virtual machine: while its processors run, not while QEMU only waits for one
that is on its way, or has sent it.

Comes with the seed beside agent.py, only where the topology has some; standard library only. QEMU pushes each change by
its monitor, a socket in ``FOLDER``.
"""

import json
import socket
import threading
import time

FOLDER = "/run/fenceline-machines"
_PAUSE = 0.02  # s until a QEMU that was not there is looked for again: no longer than what is pushed may take
_ASK = b'{"execute": "qmp_capabilities"}\n{"execute": "query-status"}\n'


def parse(line):
    """Whether the machine runs, by a ``line`` of QEMU's monitor; None where it says nothing of that."""
    said = json.loads(line)
    if said.get("event") in ("RESUME", "STOP", "SHUTDOWN"):
        return said["event"] == "RESUME"
    told = said.get("return")
    return told.get("running") if isinstance(told, dict) else None


class MachineWatch(threading.Thread):
    """Calls ``tell`` with whether ``name`` runs here, each time that it changes."""

    def __init__(self, name, tell, folder=FOLDER):
        super().__init__(daemon=True)
        self._path, self._tell, self._runs = f"{folder}/{name}", tell, False

    def run(self):
        while True:
            try:
                with socket.socket(socket.AF_UNIX) as monitor:
                    monitor.connect(self._path)
                    monitor.sendall(_ASK)
                    for line in monitor.makefile("rb"):
                        self._take(parse(line))
            except (OSError, ValueError):
                pass  # it is not there, or has just ended
            self._take(False)
            time.sleep(_PAUSE)

    def _take(self, runs):
        if runs is not None and runs != self._runs:
            self._runs = runs
            self._tell(runs)
