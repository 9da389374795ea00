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
#: {events2 object: {DRBD's key: our key}}
_EVENT_FIELDS = {
    "resource": {"role": "role"},
    "connection": {"connection": "connection", "role": "peer_role"},
    "device": {"disk": "disk"},
    "peer-device": {"peer-disk": "peer_disk", "replication": "replication"},
}
_ABSENT_FIELDS = {key: value for data in ABSENT.values() for key, value in data.items()}
_DISK_STATES = ("Failed", "Diskless", "*", "Inconsistent", "Outdated", "DUnknown", "Consistent", "UpToDate")
#: {our key: its values, worst first}. "*" stands for all others. A running resync comes before "Off", because it
#: explains why a disk becomes UpToDate.
_WORST_FIRST = {
    "role": ("*",),
    "connection": ("StandAlone", "*", "Connected"),
    "peer_role": ("Primary", "*", "Secondary"),
    "disk": _DISK_STATES,
    "peer_disk": _DISK_STATES,
    "replication": ("SyncTarget", "*", "Off", "Established"),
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


def _worst(key, values):
    """Return the worst of the ``values`` of ``key``, or the value of an unconfigured resource if there are none."""
    order = _WORST_FIRST[key]
    return min(values, key=lambda value: order.index(value if value in order else "*"), default=_ABSENT_FIELDS[key])


class _Resource:
    """The state of each connection, each volume, and each volume of each peer of one resource."""

    def __init__(self, members):
        self._members = {_short_name(member) for member in members or ()}
        self._objects = {}  # {(events2 object, peer, volume): {our key: value}}
        self._tie_breakers = set()
        self.minors = {}  # by volume
        self.out_of_sync_kib = {}  # by (peer, volume)

    def apply(self, action, subject, fields):
        """Apply a line of events2. A destroyed object stays as unconfigured, so that the others do not hide it."""
        peer, volume = _peer(fields), fields.get("volume", "")
        if not peer and subject in ("connection", "peer-device"):
            peer = "peer"  # DRBD 8.4 has one peer of this name, and leaves the name out while it is not configured
        state = self._objects.setdefault((subject, peer, volume), {})
        for key, our_key in _EVENT_FIELDS[subject].items():
            if action == "destroy":
                state[our_key] = _ABSENT_FIELDS[our_key]
            elif key in fields:
                state[our_key] = fields[key]
        if subject == "device" and "minor" in fields:
            self.minors[volume] = int(fields["minor"])
        if fields.get("peer-client") == "yes" and peer not in self._members:
            self._tie_breakers.add(peer)
        elif fields.get("peer-client") == "no":
            self._tie_breakers.discard(peer)
        if (action, subject) == ("destroy", "resource"):  # it may come up again with other volumes and peers
            self._objects = {key: each for key, each in self._objects.items() if not _is_absent(each)}
            self.minors, self.out_of_sync_kib = {}, {}

    def summary(self):
        """Return {event kind: data}, with the worst value of each key.

        If there are several volumes or peers, ``drbd.disk`` also has the disk state of each.
        """
        summary = {kind: {key: self._worst_of(key) for key in keys} for kind, keys in ABSENT.items()}
        volumes = {volume: disk for _, volume, disk in self._values("disk")}
        if len(volumes) > 1:
            summary["drbd.disk"]["volumes"] = volumes
        peers = {}
        for peer, _, disk in self._values("peer_disk"):
            peers[peer] = _worst("peer_disk", [peers.get(peer, disk), disk])
        if len(peers) > 1:
            summary["drbd.disk"]["peers"] = peers
        return summary

    def total_out_of_sync_kib(self):
        return sum(kib for (peer, _), kib in self.out_of_sync_kib.items() if peer not in self._tie_breakers)

    def _worst_of(self, key):
        return _worst(key, [value for _, _, value in self._values(key)])

    def _values(self, key):
        """Yield (peer, volume, value) for each object that has ``key``."""
        for (_, peer, volume), state in self._objects.items():
            if key in state and peer not in self._tie_breakers:
                yield peer, volume, state[key]


def _is_absent(state):
    return all(value == _ABSENT_FIELDS[key] for key, value in state.items())


class DrbdState:
    """The state of the resources in ``minors``, {resource: minor}. ``feed`` and ``look`` return changes as (kind,
    data).

    A resource is as healthy as its worst volume and its worst peer. DRBD's host names need not be those of the
    ``members``, so every peer counts. The exception is a tie-breaker: a peer that is diskless by intent and no member.
    """

    def __init__(self, minors, members=None):
        self._minors, self._members = minors, members
        self._resources = {}
        self._oos_kb = {}
        self.lost()

    def lost(self):
        """Reset all resources to unconfigured, because the event stream has ended."""
        self._resources = {name: _Resource(self._members) for name in self._minors}

    def snapshot(self):
        """Return the complete state as events."""
        events = [event for name in self._resources for event in self._events(name)]
        return events + [("drbd.oos", {"resource": name, "kib": kib}) for name, kib in self._oos_kb.items()]

    def _events(self, name):
        return [(kind, {"resource": name, **data}) for kind, data in self._resources[name].summary().items()]

    def feed(self, line):
        """Process a line of events2."""
        event = parse_event(line)
        if event is None:
            return []
        action, subject, fields = event
        name = fields.get("name")
        if name not in self._resources:
            return []
        resource = self._resources[name]
        if subject == "statistics":  # its other fields may be older than the last event
            resource.out_of_sync_kib[_peer(fields), fields.get("volume")] = int(fields["out-of-sync"])
            return self._set_out_of_sync(name, resource.total_out_of_sync_kib())
        if subject == "helper":
            # The status is a wait(2) status, with the exit code in its second byte.
            status = int(fields["status"]) >> 8 & 0xFF if action == "response" else None
            return [("drbd.helper", {"resource": name, "helper": fields.get("helper", ""), "status": status})]
        if subject not in _EVENT_FIELDS:
            return []
        before = self._events(name)
        resource.apply(action, subject, fields)
        return [event for event in self._events(name) if event not in before]

    def look(self, text):
        """Process the ``text`` of /proc/drbd."""
        now, events = parse_out_of_sync(text), []
        for name, resource in self._resources.items():
            minors = resource.minors.values() or [self._minors[name]]
            counts = [now[minor] for minor in minors if minor in now]
            if counts:
                events += self._set_out_of_sync(name, sum(counts))
        return events

    def _set_out_of_sync(self, name, kib):
        before, self._oos_kb[name] = self._oos_kb.get(name), kib
        return [("drbd.oos", {"resource": name, "kib": kib})] if kib != before else []


def _peer(fields):
    """Return the host at the other end of an event's connection, or "" if it has none. DRBD 8.4 calls it "peer"."""
    return _short_name(fields.get("conn-name", ""))


def _short_name(host):
    """Return ``host`` without its domain. An address stays whole."""
    return host if re.search(r"\d\.\d+\.\d+\.\d", host) else host.partition(".")[0]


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
