"""The latest state that the guest agents have reported.

The agent is Fenceline's program in each machine. It reports mounts, addresses, ports, quorum and DRBD's state.
"""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.machines.protocol import AgentStream
from fenceline.observe.guests import GuestObserver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop


class Agents:
    """The guest agents of ``nodes``."""

    def __init__(self, nodes: Iterable[str], log: EventLog, loop: ObserverLoop) -> None:
        self._observers = {node: GuestObserver(node, log, loop) for node in nodes}

    def observer(self, node: str) -> GuestObserver:
        """Return the observer that reads the agent of ``node``."""
        return self._observers[node]

    def attach(self, node: str, stream: AgentStream) -> None:
        """Read the agent of ``node`` from ``stream`` from now on."""
        self._observers[node].attach(stream)

    def baseline(self, node: str) -> None:
        """Record the current state of ``node`` again, at the start of a new log."""
        self._observers[node].baseline()

    def quorum_of(self, node: str) -> dict | None:
        """Return the last quorum report of ``node``, {quorate, members}, or None if there is none."""
        return self._observers[node].current.get(("quorum",))

    def leaders(self) -> list[str]:
        """Return the nodes on which the stack's ``leader_command`` last succeeded."""
        return [node for node, each in self._observers.items() if each.current.get(("leader",), {}).get("present")]

    def drbd_of(self, node: str, resource: str) -> dict:
        """Return the last DRBD state of ``resource`` on ``node``, or {} if there is none.

        The keys are role, connection, peer_role, disk, peer_disk, replication and kib (KiB out of sync).
        """
        state: dict = {}
        for kind in ("drbd.role", "drbd.connection", "drbd.disk", "drbd.oos"):
            state |= self._observers[node].current.get((kind, resource), {})
        return state

    def locked_out_nodes(self, host: str) -> list[tuple[str, str]]:
        """Return (node, LUN) for each node that may not write to a LUN of the storage ``host``.

        Such a node has no registered SCSI reservation key, because it was fenced.
        """
        return [
            (data["node"], data["lun"])
            for (kind, *_), data in self._observers[host].current.items()
            if kind == "scsi.key" and not data["writes"]
        ]

    def holdings_of(self, node: str) -> list[str]:
        """Return the mounts, addresses and listening ports that ``node`` holds, such as "address 10.0.0.1"."""
        return [
            f"{kind} {key[0]}"
            for (kind, *key), data in self._observers[node].current.items()
            if data.get("mounted") or (kind in ("address", "listen") and data["present"])
        ]
