"""Reports DRBD's state and its out-of-sync count to the guest agent.

If the topology has DRBD, the node's seed disk (its files and boot commands, as in cloud-init) installs this module next
to agent.py. It may therefore use only the standard library.

The kernel pushes roles, connections, disk states and helper calls (``drbdsetup events2``). It does not push changes of
the out-of-sync count. DRBD 8.4 has that in /proc/drbd, which is read every 250 ms. DRBD 9 has it only in the statistics
of drbdsetup(8), which are read every second.
"""

import contextlib
import re
import subprocess
import threading
import time

_COMMAND = ("drbdsetup", "events2")
_STATISTICS, _STATISTICS_PAUSE_S = (*_COMMAND, "--now", "--statistics"), 1.0
_PAUSE = 0.5  # s until the stream is opened again
_DEVICE = re.compile(r"^\s*(\d+): cs:")
_DRBD_9_PEER = re.compile(r" conn-name:(?!peer\s)")
_OUT_OF_SYNC = re.compile(r"\boos:(\d+)")
#: The state of an unconfigured resource, for which DRBD reports nothing.
ABSENT = {
    "drbd.role": {"role": "Unconfigured"},
    "drbd.connection": {"connection": "Unconfigured", "peer_role": "Unknown"},
    "drbd.disk": {"disk": "Unconfigured", "peer_disk": "DUnknown", "replication": "Off"},
}
#: {events2 object: (our event kind, {DRBD's key: our key})}
_EVENT_FIELDS = {
    "resource": ("drbd.role", {"role": "role"}),
    "connection": ("drbd.connection", {"connection": "connection", "role": "peer_role"}),
    "device": ("drbd.disk", {"disk": "disk"}),
    "peer-device": ("drbd.disk", {"peer-disk": "peer_disk", "replication": "replication"}),
}


def parse_event(line):
    """Parse a line of ``drbdsetup events2`` into (action, object, {key: value}), or None at the end of the first dump.

    Raises:
        ValueError: If the line is not such an event.
    """
    tokens = line.split()
    if tokens[:2] == ["exists", "-"]:
        return None
    if len(tokens) < 3 or tokens[0] not in ("exists", "create", "change", "destroy", "call", "response", "rename"):
        raise ValueError(f"not a line of events2: {line[:120]!r}")
    return tokens[0], tokens[1], dict(token.split(":", 1) for token in tokens[2:] if ":" in token)


def parse_out_of_sync(text):
    """Return {minor: KiB out of sync} for the configured devices in the /proc/drbd ``text``."""
    kib_by_minor, current = {}, None
    for line in text.splitlines():
        match = _DEVICE.match(line)
        if match:
            current = int(match.group(1))
        match = _OUT_OF_SYNC.search(line)
        if match and current is not None:
            kib_by_minor[current] = int(match.group(1))
    return kib_by_minor


class DrbdState:
    """The state of the resources in ``minors``, {resource: minor}. ``feed`` and ``look`` return changes as (kind,
    data).

    DRBD 9 may have further peers, such as a diskless tie-breaker. Only those among the ``members`` count.
    """

    def __init__(self, minors, members=None):
        self._minors, self._members = minors, members
        self._known = {}
        self._oos_kb = {}
        self.lost()

    def lost(self):
        """Reset all resources to unconfigured, because the event stream has ended."""
        self._known = {name: {kind: dict(data) for kind, data in ABSENT.items()} for name in self._minors}

    def snapshot(self):
        """Return the complete state as events."""
        events = [
            (kind, {"resource": name, **data}) for name, kinds in self._known.items() for kind, data in kinds.items()
        ]
        return events + [("drbd.oos", {"resource": name, "kib": kib}) for name, kib in self._oos_kb.items()]

    def feed(self, line):
        """Process a line of events2."""
        event = parse_event(line)
        if event is None:
            return []
        action, subject, fields = event
        name = fields.get("name")
        peer = _peer(fields)
        if name not in self._known or (peer and self._members and peer not in self._members):
            return []
        if subject == "statistics":  # its other fields may be older than the last event
            return self._set_out_of_sync(name, int(fields["out-of-sync"]))
        if subject == "helper":
            # The status is a wait(2) status, with the exit code in its second byte.
            status = int(fields["status"]) >> 8 & 0xFF if action == "response" else None
            return [("drbd.helper", {"resource": name, "helper": fields.get("helper", ""), "status": status})]
        if subject not in _EVENT_FIELDS:
            return []
        kind, names = _EVENT_FIELDS[subject]
        known = self._known[name][kind]
        before = dict(known)
        for key, our_key in names.items():
            if action == "destroy":
                known[our_key] = ABSENT[kind][our_key]
            elif key in fields:
                known[our_key] = fields[key]
        return [(kind, {"resource": name, **known})] if known != before else []

    def look(self, text):
        """Process the ``text`` of /proc/drbd."""
        now = parse_out_of_sync(text)
        counts = ((name, now[minor]) for name, minor in self._minors.items() if minor in now)
        return [event for name, kib in counts for event in self._set_out_of_sync(name, kib)]

    def _set_out_of_sync(self, name, kib):
        before, self._oos_kb[name] = self._oos_kb.get(name), kib
        return [("drbd.oos", {"resource": name, "kib": kib})] if kib != before else []


def _peer(fields):
    """Return the host at the other end of an event's connection, or "" for DRBD 8.4, which calls it "peer"."""
    name = fields.get("conn-name", "peer")
    return "" if name == "peer" else name.partition(".")[0]


class DrbdWatch(threading.Thread):
    """Follows the event stream and reports each line, and None when the stream ends."""

    def __init__(self, report, command=_COMMAND):
        super().__init__(daemon=True)
        self._report, self._command = report, command

    def _poll_statistics(self):
        while True:
            with contextlib.suppress(OSError, subprocess.CalledProcessError):
                for line in subprocess.check_output(_STATISTICS).decode().splitlines():
                    if " out-of-sync:" in line:
                        self._report(line.replace("peer-device", "statistics", 1))
            time.sleep(_STATISTICS_PAUSE_S)

    def run(self):
        statistics = threading.Thread(target=self._poll_statistics, daemon=True)
        while True:
            try:
                with subprocess.Popen(
                    self._command,
                    stdout=subprocess.PIPE,
                    stdin=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    universal_newlines=True,  # noqa: UP021 - Python 3.6 lacks `text`
                ) as process:
                    for line in process.stdout:
                        if statistics.ident is None and _DRBD_9_PEER.search(line):
                            statistics.start()
                        self._report(line)
            except OSError:
                pass  # the resources are then reported as Unconfigured
            self._report(None)
            time.sleep(_PAUSE)
