"""Reads a node's spooled observations, and puts them on the controller's clock."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Mapping
from typing import Any

from fenceline.attach.clock_offset import ClockOffset
from fenceline.attach.relay import Request
from fenceline.model.documents import parse_json
from fenceline.observe.guests import GuestObserver


class SpoolReader:
    """Passes the spool lines of one node to ``observer``.

    Args:
        observer: Turns the agent's reports into events.
        names: {name of a node on the real cluster: its name in the topology}.
        drbd_names: The same for DRBD resources.
        on_contradiction: Is called with the reason if the spool disproves what the log says, or cannot be placed.

    Attributes:
        offsets: {boot id: the bytes of its spool that have been read}.
        log_paths: See ``AttachedStack.log_paths``.
        heard_ns: The node's reports are complete until this time on the controller's clock.
    """

    def __init__(
        self,
        observer: GuestObserver,
        names: Mapping[str, str],
        drbd_names: Mapping[str, str],
        on_contradiction: Callable[[str], None],
    ) -> None:
        self._observer, self._names, self._drbd_names = observer, names, drbd_names
        self._on_contradiction = on_contradiction
        self.offsets: dict[str, int] = {}
        self.log_paths: dict[str, str] = {}
        self.heard_ns = 0
        self._clocks: dict[str, ClockOffset] = {}
        self._off_ns: dict[str, int] = {}
        self._last_ns: dict[str, int] = {}

    def measure(self, boot: str, poll: Request) -> ClockOffset:
        """Add the clock reading in the reply to ``poll``, and return the offset since the previous reading.

        Raises:
            KeyError, TypeError, ValueError, OverflowError: If the reply is malformed.
        """
        assert poll.reply is not None
        reading = ClockOffset.measured(poll.sent_ns, int(poll.reply["ns"]), poll.ended_ns)
        between, self._clocks[boot] = self._clocks.get(boot, reading).combined(reading)
        return between

    def end_boot(self, boot: str, off_ns: int) -> None:
        """Note that the log says that ``boot`` had ended by ``off_ns``."""
        self._off_ns[boot] = off_ns

    def read(self, boot: str, poll: Request) -> None:
        """Record the lines in the reply to ``poll``, which the node sent during ``boot``. Errors: see ``measure``."""
        assert poll.reply is not None
        clock = self.measure(boot, poll)
        spools = {str(name): str(text) for name, text in dict(poll.reply["spools"]).items()}
        for name in sorted(spools, key=lambda name: name == boot):  # earlier boots first
            self.offsets[name] = self.offsets.get(name, 0) + len(spools[name])
            for line in spools[name].splitlines():
                with contextlib.suppress(ValueError, KeyError, TypeError, OverflowError):  # a reset tears the last one
                    if name in self._clocks:
                        self._read_line(name, parse_json(line), clock if name == boot else self._clocks[name])
                    else:
                        self._read_unseen_boot(parse_json(line), poll.ended_ns)

    def _read_unseen_boot(self, record: dict[str, Any], now_ns: int) -> None:
        """Read a line from a boot that ended before the node was reached, as when a fencing was still pending.

        The log says that the node was off. That is harmless unless it has joined the cluster or held a resource.
        """
        kind, data = str(record["kind"]), dict(record["data"])
        if any(map(data.get, ("mounted", "present", "quorate"))) or data.get("role") == "Primary":
            self._on_contradiction("it booted, took part in the cluster and stopped again before it could be reached")
        elif kind == "log.lines":
            line = json.dumps({"kind": kind, "data": self._with_topology_names(kind, data)})
            self._observer.add_line(line.encode(), now_ns, 0, 0)

    def _read_line(self, boot: str, record: dict[str, Any], clock: ClockOffset) -> None:
        node_ns, kind = int(record["ns"]), str(record["kind"])
        if kind == "agent.end":
            self._on_contradiction("its agent has ended the faults, because it was stopped or its lease expired")
            return
        t_ns, error_ns = clock.convert(node_ns)
        earliest_ns = t_ns - error_ns
        silence_ns, self._last_ns[boot] = node_ns - self._last_ns.get(boot, node_ns), node_ns
        if (off_ns := self._off_ns.get(boot)) is not None:
            if earliest_ns > off_ns:
                self._on_contradiction("it was taken for off, but its agent ran on")
                return
            t_ns = min(t_ns, off_ns - 1)
        line = json.dumps({"kind": kind, "data": self._with_topology_names(kind, dict(record["data"]))})
        self._observer.add_line(line.encode(), t_ns, silence_ns, max(t_ns - earliest_ns, 0))
        self.heard_ns = max(self.heard_ns, earliest_ns)

    def _with_topology_names(self, kind: str, data: dict[str, Any]) -> dict[str, Any]:
        if "target" in data:
            data["target"] = self._names.get(data["target"], data["target"])
        if kind == "log.lines":
            data["file"] = {real: usual for usual, real in self.log_paths.items()}.get(data["file"], data["file"])
        if "members" in data:
            data["members"] = [self._names.get(name, name) for name in data["members"]]
        if kind.startswith("drbd."):
            data["resource"] = self._drbd_names[data["resource"]]
        return data
