"""Turn the reports of the guest agents into events, timestamped on the run's clock.

The agent (``fenceline.guest.agent``) runs in each node, and writes one JSON line per change to a serial port.
"""

from __future__ import annotations

import contextlib
import threading
from typing import Any

from fenceline.machines.protocol import AgentStream
from fenceline.model.documents import parse_json
from fenceline.model.event import CLOCK_ERROR, Event, LoggedLine
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop

#: How much later than a change its report may arrive, in nanoseconds, for the kinds that the agent polls every 100 or
#: 250 ms. ``PUSHED_LATE_NS`` applies to all other kinds, of which the agent is notified at once.
LATE_NS = dict.fromkeys(("listen", "scsi.key"), 120_000_000) | dict.fromkeys(
    ("log", "unclean", "fenced", "monitor.failed", "start.begin", "stop.begin", "rc.failed", "nfs.lock", "drbd.oos"),
    270_000_000,
)
PUSHED_LATE_NS = 20_000_000
_MAX_CLAIMED_LATE_S = 10.0  # guests are untrusted
_SILENCE_NS = 500_000_000  # two ticks: an agent that was silent for longer did not run, so it reports late
_MAX_LINE_BYTES = 64 * 1024
#: The data that each kind of report must have. ``tick`` is the agent's sign of life. ``unclean`` is the cluster's
#: decision to fence ``target``, and ``unclean.watch`` says that the agent looks for such decisions. ``rc.failed`` is a
#: failed boot command (the topology's ``rc_local``), and ``drbd.oos`` the amount of data that is out of sync.
_REQUIRED_KEYS = {
    "agent.start": (),
    "tick": (),
    "mount": ("source", "mountpoint", "fstype", "mounted"),
    "filesystem": ("filesystem", "mountpoint", "present"),
    "address": ("ip", "device", "present"),
    "dad.failed": ("ip", "device"),
    "listen": ("port", "present"),
    "leader": ("present",),
    "quorum": ("quorate", "members"),
    "log": ("file", "line"),
    "log.lines": ("file", "text", "clock_s", "age_s"),
    "file.part": ("name", "offset", "content"),
    "unclean.watch": (),
    "unclean": ("target", "why"),
    "fenced": ("target",),
    "monitor.failed": ("resource",),
    "start.begin": ("resource",),
    "stop.begin": ("resource",),
    "rc.failed": ("command", "status"),
    "nfs.lock": ("service", "state", "error"),
    "drbd.role": ("resource", "role"),
    "drbd.connection": ("resource", "connection", "peer_role"),
    "drbd.disk": ("resource", "disk", "peer_disk", "replication"),
    "drbd.oos": ("resource", "kib"),
    "drbd.helper": ("resource", "helper", "status"),
    "scsi.key": ("lun", "node", "registered", "writes", "preempted"),
}
_DRBD_KINDS = ("drbd.role", "drbd.connection", "drbd.disk", "drbd.oos")


def late_ns(kind: str, data: dict[str, Any]) -> int:
    """Return the error bound of a report in nanoseconds. A stack's watch that polls gives its delay as ``late_s``."""
    late_s = data.get("late_s")
    if isinstance(late_s, int | float) and 0 < late_s <= _MAX_CLAIMED_LATE_S:
        return PUSHED_LATE_NS + round(late_s * 1e9)
    # The port of a virtual machine resource ("machine") is not polled: it is reported when the machine starts or stops.
    return PUSHED_LATE_NS if "machine" in data else LATE_NS.get(kind, PUSHED_LATE_NS)


def parse_line(line: bytes) -> tuple[str, dict[str, Any]]:
    """Return the kind and the data of an agent's ``line``.

    Raises:
        ValueError: If the line is noise on the serial port, or has an unknown kind or incomplete data.
    """
    try:
        raw = parse_json(line)
        kind, data = raw["kind"], raw["data"]
        missing = [key for key in _REQUIRED_KEYS[kind] if key not in data]
    except (ValueError, KeyError, TypeError) as error:
        raise ValueError(f"not a line of the agent: {line[:80]!r}") from error
    if missing:
        raise ValueError(f"{kind} without {', '.join(missing)}: {line[:80]!r}")
    return kind, data


class GuestObserver:
    """Reads the reports of one guest's agent.

    ``current`` is the node's last reported state, with keys such as ("mount", mountpoint), ("address", ip, device),
    ("listen", port), ("quorum",) and ("drbd.role", resource). It is cleared when the power goes off or the agent
    restarts. Each change replaces the dictionary, so that a reader in any thread sees a consistent snapshot.

    The events' ``late_ns`` is 20 ms for what the kernel pushes, 120 ms for ports and 270 ms for log patterns. If the
    agent, which ticks 4 times per second, was silent for more than 500 ms, that silence is added.
    """

    def __init__(self, machine_name: str, log: EventLog, loop: ObserverLoop) -> None:
        self.name = machine_name
        self.garbage = 0  # the number of unparsable lines
        self.current: dict[tuple, dict[str, Any]] = {}
        self._lock = threading.Lock()
        self._log, self._loop = log, loop
        self._stream: AgentStream | None = None
        self._partial_line = b""
        self._last_read_ns = 0
        log.listeners.append(self._on_event)
        loop.at_stop.append(self.close)

    def attach(self, stream: AgentStream) -> None:
        """Read from ``stream`` from now on, instead of an earlier one. The observer will close it."""
        self._loop.call(lambda: self._attach(stream))

    def _attach(self, stream: AgentStream) -> None:
        self._detach()
        self._stream, self._partial_line, self._last_read_ns = stream, b"", 0
        self._loop.add(stream, lambda: self._read(stream))

    def detach(self) -> None:
        """Stop reading and close the stream. Idempotent."""
        self._loop.call(self._detach)

    def _detach(self) -> None:
        if self._stream is not None:
            self._loop.remove(self._stream)
            self._stream.close()
            self._stream = None

    def close(self) -> None:
        """Detach, and stop listening to the log."""
        self.detach()
        with contextlib.suppress(ValueError):
            self._log.listeners.remove(self._on_event)

    def baseline(self) -> None:
        """Record the current state again. Call it when the event log starts a new segment for the next scenario."""
        for (kind, *_), data in self.current.items():
            self._record(kind, dict(data), None, late_ns(kind, data))

    def _on_event(self, event: Event) -> None:
        if event.kind == "power.off" and event.node == self.name:
            self._clear_state()

    def _clear_state(self) -> None:
        with self._lock:  # power events arrive outside the loop's thread
            self.current = {}

    def _read(self, stream: AgentStream) -> None:
        try:
            chunk = stream.read(65536)
        except BlockingIOError:
            return
        except OSError:  # EIO: the other end of a pseudo terminal is closed
            chunk = b""
        if not chunk:
            self.detach()
            return
        *lines, self._partial_line = (self._partial_line + chunk).split(b"\n")
        if len(self._partial_line) > _MAX_LINE_BYTES:
            lines.append(self._partial_line)
            self._partial_line = b""
        arrived_ns = self._log.clock.now_ns()
        silence_ns = arrived_ns - self._last_read_ns if self._last_read_ns else 0
        self._last_read_ns = arrived_ns
        for line in lines:
            if line.strip():
                self.add_line(line, arrived_ns, silence_ns)

    def add_line(self, line: bytes, arrived_ns: int, silence_ns: int, clock_error_ns: int | None = None) -> None:
        """Record a ``line`` of the agent, which had been silent for ``silence_ns`` before it.

        ``clock_error_ns`` is given if the agent timed the line itself, and ``arrived_ns`` may be that much too late.
        """
        try:
            kind, data = parse_line(line)
            if self._pass_to_node_logs(kind, data, arrived_ns):
                return
        except (ValueError, TypeError, OverflowError) as error:
            self.garbage += 1
            if self.garbage == 1:  # log only the first; ``garbage`` counts the rest
                self._log.add(LoggedLine(node=self.name, file="agent", line=f"[fenceline: {error}]"))
            return
        self._update_state(kind, data)
        late = late_ns(kind, data) + (silence_ns if silence_ns > _SILENCE_NS else 0) + (clock_error_ns or 0)
        self._record(kind, data if clock_error_ns is None else data | {CLOCK_ERROR: clock_error_ns}, arrived_ns, late)

    def _pass_to_node_logs(self, kind: str, data: dict[str, Any], arrived_ns: int) -> bool:
        """Pass a report on to the run's node logs, if there are any. Return whether it was meant only for them."""
        node_logs = self._log.node_logs
        if node_logs is not None:
            if kind == "log.lines":
                node_logs.add_lines(self.name, data, arrived_ns)
            elif kind == "file.part":
                node_logs.add_file_part(self.name, data)
            elif kind == "agent.start":
                node_logs.forget_begun(self.name)
        return kind in ("log.lines", "file.part")

    def _record(self, kind: str, data: dict[str, Any], at_ns: int | None, late: int) -> None:
        """Record a report. A storage target's ``scsi.key`` belongs to the key's node, and all else to this guest."""
        source, node = "guest", self.name
        if kind == "scsi.key":
            source, node = "storage", data["node"]
            data = {key: value for key, value in data.items() if key != "node"}
        self._log.record(source, node, kind, data, at_ns, late)

    def _update_state(self, kind: str, data: dict[str, Any]) -> None:
        if kind == "agent.start":
            self._clear_state()
        elif kind == "mount":
            self._set(("mount", data["mountpoint"]), data)
        elif kind == "filesystem":
            self._set((kind, str(data["filesystem"]), str(data["mountpoint"])), data)
        elif kind == "address":
            # An address that the node lacked at first was reported with the device "". That entry goes when it appears.
            self._set(
                ("address", data["ip"], data["device"]), data, ("address", data["ip"], "") if data["present"] else None
            )
        elif kind == "listen":
            self._set(("listen", data["port"]), data)
        elif kind in ("quorum", "leader"):
            self._set((kind,), data)
        elif kind in ("unclean.watch", "rc.failed"):
            self._set((kind, *data.values()), data)
        elif kind == "scsi.key":
            self._set((kind, data["lun"], data["node"]), data | {"preempted": False})
        elif kind in _DRBD_KINDS:
            self._set((kind, data["resource"]), data)

    def _set(self, key: tuple, data: dict[str, Any], obsolete: tuple | None = None) -> None:
        with self._lock:
            kept = {old_key: old_data for old_key, old_data in self.current.items() if old_key != obsolete}
            self.current = kept | {key: data}
