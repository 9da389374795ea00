"""Numbering and logging of appends: test writes in which a client adds a numbered record to a service's data."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Set

from fenceline.model.event import Append
from fenceline.observe.log import EventLog
from fenceline.observe.targets import Target

APPEND_INTERVAL_S = 0.050  # the shortest time between a reply and the next append
APPEND_TIMEOUT_S = 2.0  # the time that a reply may take


class AppendRecorder:
    """Numbers and records the appends to ``target``. All targets of a service share the iterator ``numbers``.

    An event names the node that answered (``from``) only if it is one of ``nodes``. If an acknowledgement names
    no such node, ``owner`` may return the one that has the service's VIP.
    """

    def __init__(
        self,
        target: Target,
        numbers: Iterator[int],
        log: EventLog,
        nodes: Set[str],
        owner: Callable[[], str | None] = lambda: None,
    ) -> None:
        self._target, self._numbers, self._log, self._nodes = target, numbers, log, nodes
        self._owner, self._owner_when_sent = owner, owner()

    def next_number(self) -> int:
        """Return an unused record number."""
        self._owner_when_sent = self._owner()  # the node may lose power before its acknowledgement arrives
        return next(self._numbers)

    def record_result(
        self, number: int, sent_ns: int, ok: bool = False, node: str | None = None, error: str | None = None
    ) -> None:
        """Log that record ``number``, sent at ``sent_ns``, was acknowledged by ``node`` or failed with ``error``."""
        known_node = node if node in self._nodes else None
        if ok and known_node is None:
            known_node = self._owner() or self._owner_when_sent
        self._log.add(
            Append(
                node=known_node,
                service=self._target.service,
                id=number,
                ok=ok,
                sent_ns=sent_ns,
                sender=known_node,
                error=error,
                recipient=self._target.node,
            )
        )
