"""Track which node holds a VIP, to find the node behind a reply that does not name it."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.model.event import Address, Event, Paused, Request, Resumed
from fenceline.model.topology import Service
from fenceline.observe.log import EventLog

_KINDS = frozenset({"address", "power.off", "power.paused", "power.resumed"})


class VipTracker:
    """Follows the address ``vip`` in a growing ``log``."""

    def __init__(self, log: EventLog, vip: str) -> None:
        self._log, self._vip = log, vip
        self._seen, self._changes = 0, list[Event]()

    def holder_at(self, ns: int) -> str | None:
        """Return the running node that held the address at ``ns``, or the latest to take it if several did.

        A paused node does not count, but holds the address again when it resumes.
        """
        events = self._log.events()
        self._changes += [
            event
            for event in events[self._seen :]
            if event.kind in _KINDS and (not isinstance(event, Address) or event.ip == self._vip)
        ]
        self._seen = len(events)
        holders, paused = dict[str | None, None](), set[str | None]()
        for event in self._changes:
            if event.t_ns > ns:
                continue
            if isinstance(event, Paused):
                paused.add(event.node)
                continue
            paused.discard(event.node)
            if not isinstance(event, Resumed):
                holders.pop(event.node, None)
            if isinstance(event, Address) and event.present:
                holders[event.node] = None
        return next((node for node in reversed(holders) if node not in paused), None)


def responders(log: EventLog, service: Service) -> Callable[[Event], str | None]:
    """Return a function that gives the node which served a reply of ``service``, or None if that is unknown.

    That is the holder of the VIP if the reply comes from a real server, or if it names no node, as with a TCP probe.
    """
    tracker = VipTracker(log, str(service.vip.address)) if service.vip else None

    def responder(reply: Event) -> str | None:
        if not isinstance(reply, Request):
            return None
        named = None if service.real_servers else reply.sender or reply.recipient
        return named or (tracker.holder_at(reply.sent_ns) if tracker else None)

    return responder
