"""Reports to the guest agent which Sentinels the local one reaches.

This module runs in the guests next to agent.py, so it may use only the standard library.
"""

import socket
import threading
import time

SENTINEL_PORT, MASTER_NAME = 26379, "fenceline"
POLL_INTERVAL_S = 0.5


def parse_entries(lines):
    """Return a dict for each entry in the strings that ``SENTINEL SENTINELS`` or ``SENTINEL REPLICAS`` returns."""
    entries = []
    for key, value in zip(lines[::2], lines[1::2]):  # noqa: B905 - an empty reply is one empty line
        if key == "name":
            entries.append({})
        entries[-1][key] = value
    return entries


def is_up(entry):
    """Return whether Sentinel considers the server ``entry`` up."""
    return "s_down" not in entry["flags"]


class SentinelWatch(threading.Thread):
    """A member has quorum if its Sentinel reaches a majority, including itself."""

    def __init__(self, config, report):
        super().__init__(daemon=True)
        self._report, self._node, self._stream = report, config["self"], None
        self._nodes = {socket.gethostbyname(node): node for node in config["nodes"]}

    def run(self):
        while True:
            self.look()
            time.sleep(POLL_INTERVAL_S)

    def look(self):
        """Query the local Sentinel, and report the result."""
        try:
            others = {self._nodes[entry["ip"]] for entry in parse_entries(self._other_sentinels()) if is_up(entry)}
            members = sorted({self._node, *others})
        except (OSError, ValueError, LookupError):
            self._stream, members = None, []
        self._report(
            {"quorate": 2 * len(members) > len(self._nodes), "members": members, "late_s": POLL_INTERVAL_S}, None
        )

    def _other_sentinels(self):
        if self._stream is None:
            with socket.create_connection(("127.0.0.1", SENTINEL_PORT), 3) as sock:
                self._stream = sock.makefile("rwb")
        # PONG marks the end of the reply, whose other lines are its strings and their lengths (RESP).
        self._stream.write(f"SENTINEL SENTINELS {MASTER_NAME}\r\nPING\r\n".encode())
        self._stream.flush()
        strings = []
        for line in iter(lambda: self._stream.readline().decode(), "+PONG\r\n"):
            if not line:
                raise OSError("the connection was closed")
            if line[0] not in "*$":
                strings.append(line.strip())
        return strings


def watch(config, report):
    """Return the watch thread, which calls ``report(state, problem)``."""
    return SentinelWatch(config, report)
