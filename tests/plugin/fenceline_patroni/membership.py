"""Reports the membership to the guest agent, from the REST APIs of Patroni and etcd.

This module runs in the guests next to agent.py, so it may use only the standard library.
"""

import http.client
import json
import threading
import time

POLL = 0.5  # s
#: Unanswered requests count as a loss of quorum only after this time, because etcd also fails on a busy machine.
GRACE_S = 4.0
RUNNING = ("running", "streaming")


def members(text):
    """Return the running members in Patroni's /cluster response."""
    return sorted(member["name"] for member in json.loads(text)["members"] if member.get("state") in RUNNING)


def http_get(port, path):
    """Return the body of a local HTTP request, or None if it fails."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        text = answer.read()
        return text if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


class Watch(threading.Thread):
    """A member has quorum if its etcd is healthy and its Patroni answers."""

    def __init__(self, config, report):
        super().__init__(daemon=True)
        self._report = report
        self._half = len(config["nodes"]) // 2
        self._last_answer = None  # when both last answered
        self._members = []

    def run(self):
        while True:
            self.look()
            time.sleep(POLL)

    def look(self):
        """Query etcd and Patroni, and report the result."""
        health, cluster_json = http_get(2379, "/health"), http_get(8008, "/cluster")
        now = time.monotonic()
        if cluster_json is not None:
            self._members = members(cluster_json)
        if health is not None and b'"true"' in health and cluster_json is not None:
            self._last_answer = now
        quorate = self._last_answer is not None and now - self._last_answer < GRACE_S
        # Quorum is etcd's. Report no members until most run Patroni, or at startup they would look like a quorate
        # minority.
        has_majority = quorate and len(self._members) > self._half
        self._report({"quorate": quorate, "members": self._members if has_majority else []}, None)


def watch(config, report):
    """Return the watch thread, which calls ``report(state, problem)``."""
    return Watch(config, report)
