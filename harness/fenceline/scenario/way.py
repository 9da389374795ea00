"""By way of which director answers come that real servers give: the one that has the address."""

from __future__ import annotations

from fenceline.model.event import Event
from fenceline.observe.log import EventLog

_KINDS = frozenset({"address", "power.off", "power.paused", "power.resumed"})


class Way:
    """Follows the address ``vip`` in ``log``, while that grows."""

    def __init__(self, log: EventLog, vip: str) -> None:
        self._log, self._vip = log, vip
        self._seen, self._changes = 0, list[Event]()

    def at(self, ns: int) -> str | None:
        """Who had the address at ``ns`` and executed; of several who took it last. Who hangs keeps it, and has it when
        it wakes up."""
        events = self._log.events()
        self._changes += [event for event in events[self._seen:] if event.kind in _KINDS and (
            event.kind != "address" or event.data["ip"] == self._vip)]
        self._seen = len(events)
        holders, hanging = dict[str | None, None](), set[str | None]()
        for event in self._changes:
            if event.t_ns > ns:
                continue
            if event.kind == "power.paused":
                hanging.add(event.node)
                continue
            hanging.discard(event.node)
            if event.kind != "power.resumed":
                holders.pop(event.node, None)
            if event.kind == "address" and event.data["present"]:
                holders[event.node] = None
        return next((node for node in reversed(holders) if node not in hanging), None)
