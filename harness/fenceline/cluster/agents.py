"""What the agents in a cluster's guests last told."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.machines.protocol import AgentStream
from fenceline.observe.guests import GuestObserver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop


class Agents:
    """The agents of ``nodes``, one in each guest."""

    def __init__(self, nodes: Iterable[str], log: EventLog, loop: ObserverLoop) -> None:
        self._observers = {node: GuestObserver(node, log, loop) for node in nodes}

    def attach(self, node: str, stream: AgentStream) -> None:
        """Listens to the agent of ``node`` by ``stream`` from now on."""
        self._observers[node].attach(stream)

    def baseline(self, node: str) -> None:
        """Records anew what ``node`` has told: for a log that has just begun."""
        self._observers[node].baseline()

    def quorum_of(self, node: str) -> dict | None:
        """What ``node`` itself last said of quorum: {quorate, members}; None where it has said nothing."""
        return self._observers[node].current.get(("quorum",))

    def drbd_of(self, node: str, resource: str) -> dict:
        """What DRBD on ``node`` last said of ``resource``: {role, connection, peer_role, disk, peer_disk, replication,
        kib}; empty where it has said nothing."""
        told: dict = {}
        for kind in ("drbd.role", "drbd.connection", "drbd.disk", "drbd.oos"):
            told |= self._observers[node].current.get((kind, resource), {})
        return told

    def shut_out(self, host: str) -> list[tuple[str, str]]:
        """(node, disk) of those who may not write to what ``host`` exports: their key is not registered."""
        return [(data["node"], data["lun"]) for (kind, *_), data in self._observers[host].current.items()
                if kind == "scsi.key" and not data["writes"]]

    def holdings_of(self, node: str) -> list[str]:
        """The parts of services that ``node`` holds: mounts, addresses and open ports."""
        return [f"{kind} {key[0]}" for (kind, *key), data in self._observers[node].current.items()
                if data.get("mounted") or (kind in ("address", "listen") and data["present"])]
