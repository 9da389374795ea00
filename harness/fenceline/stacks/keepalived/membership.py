"""Polls keepalived's process and the state files of its notify script for the guest agent.

This module runs in the guests next to agent.py, so it may use only the standard library.
"""

import contextlib
import os
import threading
import time

POLL_INTERVAL_S = 0.100  # s
#: Without the usual PID file, all processes are searched at every tenth poll.
_POLLS_PER_SEARCH = 10


class KeepalivedWatch(threading.Thread):
    """Reports whether keepalived runs and all its instances are MASTER or BACKUP, as its notify script records.

    VRRP has no membership, so a node lists only itself.
    """

    def __init__(self, config, report, folder="/run/fenceline", pid="/run/keepalived.pid", proc="/proc"):
        super().__init__(daemon=True)
        self._node, self._instances = config["self"], config["instances"]
        self._report, self._folder, self._pid = report, folder, pid
        self._proc, self._polls = proc, 0
        self._found = None  # the process that the last search found

    def run(self):
        while True:
            self.look()
            time.sleep(POLL_INTERVAL_S)

    def look(self):
        """Report the current state."""
        is_running = process_exists(self._pid) or self._runs_with_another_pid_file()
        is_up = is_running and all(self._state(name) in ("MASTER", "BACKUP") for name in self._instances)
        late_s = POLL_INTERVAL_S * (_POLLS_PER_SEARCH if self._found else 1)
        self._report({"quorate": is_up, "members": [self._node] if is_up else [], "late_s": late_s}, None)

    def _runs_with_another_pid_file(self):
        """Return whether a keepalived runs. The user's options, configuration or build may name another PID file."""
        if self._instances:  # the configuration is generated
            return False
        if self._found and not self._is_keepalived(self._found):
            self._found, self._polls = None, 0
        if not self._found and self._polls % _POLLS_PER_SEARCH == 0:
            self._found = next(filter(self._is_keepalived, filter(str.isdigit, os.listdir(self._proc))), None)
        self._polls += 1
        return self._found is not None

    def _is_keepalived(self, pid):
        with contextlib.suppress(OSError), open(f"{self._proc}/{pid}/comm", "rb") as file:
            return file.read() == b"keepalived\n"
        return False

    def _state(self, name):
        with contextlib.suppress(OSError), open(f"{self._folder}/vrrp-{name}") as file:
            return file.read().strip()
        return ""


def process_exists(path):
    """Return whether the process in the PID file ``path`` exists."""
    with contextlib.suppress(OSError, ValueError), open(path) as file:
        return os.path.exists(f"/proc/{int(file.read().strip())}")
    return False


def watch(config, report):
    """Return the watch thread, which calls ``report(state, problem)``."""
    return KeepalivedWatch(config, report)
