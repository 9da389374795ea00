"""Reports to the guest agent whether the node reaches a majority of etcd, and which members have their key there.

This module runs in the guests next to agent.py, so it may use only the standard library.
"""

import base64
import http.client
import json
import os
import threading
import time

ETCD_CLIENT_PORT = 2379
#: It exists if etcd needs TLS, and has the paths of the client's certificate and key.
ETCD_TLS_FILE = "/etc/fenceline/etcd-tls.json"
NAMESPACE, SCOPE = "/service/", "fenceline"
POLL_INTERVAL_S = 1.0
_TIMEOUT_S = 1.0
_LATE_S = POLL_INTERVAL_S + _TIMEOUT_S  # the time between two results if a server is silent
#: Failed requests count as a loss of quorum only after this time, which an election in etcd may take.
GRACE_S = 4.0
_PREFIX = f"{NAMESPACE}{SCOPE}/members/"


def members(text, prefix=_PREFIX):
    """Return the names in etcd's reply to a range request for the members' keys."""
    reply = json.loads(text)
    if "node" in reply:  # version 2 of the API
        return sorted(entry["key"][len(prefix) :] for entry in reply["node"].get("nodes", []))
    return sorted(base64.b64decode(entry["key"]).decode()[len(prefix) :] for entry in reply.get("kvs", []))


def connect(server):
    """Return a connection to etcd on ``server``."""
    if not os.path.exists(ETCD_TLS_FILE):
        return http.client.HTTPConnection(server, ETCD_CLIENT_PORT, timeout=_TIMEOUT_S)
    import ssl  # slow to import

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with open(ETCD_TLS_FILE) as file:
        certificate, key = json.load(file)
    if certificate:
        context.load_cert_chain(certificate, key)
    return http.client.HTTPSConnection(server, ETCD_CLIENT_PORT, timeout=_TIMEOUT_S, context=context)


class EtcdWatch(threading.Thread):
    """Reads the members' keys from any etcd server, as Patroni does. Such a read needs a majority of the servers."""

    def __init__(self, config, report):
        super().__init__(daemon=True)
        self._report, self._nodes = report, config["nodes"]
        self._prefix, self._api = config.get("prefix") or _PREFIX, config.get("api", 3)
        self._servers = sorted(self._nodes, key=lambda node: node != config["self"])
        self._connection, self._answered_at, self._members = None, None, []

    def run(self):
        while True:
            self.look()
            time.sleep(POLL_INTERVAL_S)

    def look(self):
        """Query etcd, and report the result."""
        try:
            self._members = members(self._read_keys(), self._prefix)
            self._answered_at = time.monotonic()
        except (OSError, ValueError, http.client.HTTPException):
            if self._connection is not None:
                self._connection.close()
            self._connection, self._servers = None, [*self._servers[1:], self._servers[0]]
        quorate = self._answered_at is not None and time.monotonic() - self._answered_at < GRACE_S
        # The quorum is etcd's. If few members run Patroni, they would look like a minority that claims quorum.
        has_majority = quorate and 2 * len(self._members) > len(self._nodes)
        self._report({"quorate": quorate, "members": self._members if has_majority else [], "late_s": _LATE_S}, None)

    def _read_keys(self):
        if self._connection is None:
            self._connection = connect(self._servers[0])
        if self._api == 2:
            self._connection.request("GET", f"/v2/keys{self._prefix}?quorum=true")
        else:
            bounds = {"key": self._prefix, "range_end": self._prefix[:-1] + "0"}  # "0" follows "/"
            request = {name: base64.b64encode(key.encode()).decode() for name, key in bounds.items()}
            self._connection.request("POST", "/v3/kv/range", json.dumps({**request, "keys_only": True}).encode())
        response = self._connection.getresponse()
        if response.status != 200:
            raise ValueError(f"status {response.status}")
        return response.read()


def watch(config, report):
    """Return the watch thread, which calls ``report(state, problem)``."""
    return EtcdWatch(config, report)
