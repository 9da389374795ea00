"""Numbering and logging of appends: test writes in which a client adds a numbered record to a service's data."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Set

from fenceline.model.event import Append
from fenceline.observe.log import EventLog
from fenceline.observe.targets import Target

APPEND_INTERVAL_S = 0.050  # the shortest time between a reply and the next append
APPEND_TIMEOUT_S = 2.0  # the time that a reply may take


class AppendRecorder:
    """Numbers and records the appends to ``target``. All targets of a service share the iterator ``numbers``.

    An event names the node that answered (``from``) only if it is one of ``nodes``. If an acknowledgement names
    no such node, ``owner`` may return the one that serves at an address. ``leader_address`` takes a replica's
    address, and returns that of the leader. For any other address it returns None.

    Attributes:
        endpoint: (address, port) for the next append. After a failure it is the target's next address.
    """

    def __init__(
        self,
        target: Target,
        numbers: Iterator[int],
        log: EventLog,
        nodes: Set[str],
        owner: Callable[[str], str | None] = lambda address: None,
        leader_address: Callable[[str], str | None] = lambda address: None,
    ) -> None:
        self._leader_address = leader_address
        self._target, self._numbers, self._log, self._nodes = target, numbers, log, nodes
        self._endpoints = itertools.cycle((address, target.port) for address in target.addresses)
        self.endpoint, self._is_served = next(self._endpoints), True
        self._owner, self._owner_when_sent = owner, owner(target.address)

    def endpoint_to_read(self) -> tuple[str, int]:
        """Return where the records are to be read. Raise OSError if that may be a replica which lacks some.

        If the clients use a replica, the leader is read instead: a record that only a replica has will be lost.
        """
        if leader := self._leader_address(self.endpoint[0]):
            return leader, self._target.port
        if not self._is_served and self._target.alternatives:
            raise OSError("no endpoint takes writes")
        return self.endpoint

    def next_number(self) -> int:
        """Return an unused record number."""
        self._owner_when_sent = self._owner(
            self.endpoint[0]
        )  # the node may lose power before its acknowledgement arrives
        return next(self._numbers)

    def record_result(
        self, number: int, sent_ns: int, ok: bool = False, node: str | None = None, error: str | None = None
    ) -> None:
        """Log that record ``number``, sent at ``sent_ns``, was acknowledged by ``node`` or failed with ``error``."""
        known_node = node if node in self._nodes else None
        if ok and known_node is None:
            known_node = self._owner(self.endpoint[0]) or self._owner_when_sent
        self._is_served, self.endpoint = ok, self.endpoint if ok else next(self._endpoints)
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
