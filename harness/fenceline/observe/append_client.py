"""The append workload: write numbered records through a service, one after the other, and read them back.

A record number is never reused. An append without a reply may or may not have happened, and only acknowledged records
must survive. The service is a database, an application that declares its ``records``, or the ledger: Fenceline's small
HTTP server that appends to a file.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Protocol

from fenceline.core.errors import ClusterError, Timeout
from fenceline.core.wait import Deadline
from fenceline.machines.network.protocols import Sockets
from fenceline.model.event import Append, Event, ReadBack, RecordsUnread, events_of, is_event
from fenceline.model.topology import Topology
from fenceline.observe.appends import AppendRecorder
from fenceline.observe.database_client import Database, DatabaseWriter
from fenceline.observe.database_sessions import SESSIONS
from fenceline.observe.declared_records import DeclaredWriter, Nodes, leader_address, serving_node
from fenceline.observe.http_writer import HttpWriter
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.targets import Target, all_targets


class Writer(Protocol):
    """Appends records to one target of a service."""

    def start(self) -> None:
        """Start writing. Idempotent."""

    def stop(self) -> None:
        """Stop writing. An append in progress gets no event. Idempotent."""

    def read(self, within: float) -> tuple[str | None, list[list[Any]]]:
        """Return (answering node, [[record number, writing node, sequence], ...]) with all stored records in order.

        The sequence is the server's own counter of appends. ``within`` is the timeout of each network operation, in
        seconds.

        Raises:
            OSError, ValueError: If the records cannot be read or parsed.
        """


class AppendClient:
    """Appends to every service that supports it, and records an ``append`` event for each record.

    A service that is active on all nodes is written to on each concurrently, and the event's ``to`` names the node.
    Each service's records are numbered from ``first_record``. Only ``records`` and ``provision`` need the ``cluster``.
    """

    def __init__(
        self,
        fabric: Sockets,
        topology: Topology,
        log: EventLog,
        loop: ObserverLoop,
        first_record: int = 1,
        cluster: Nodes | None = None,
    ) -> None:
        self._numbers: dict[str, Iterator[int]] = {}
        self._log = log
        self._nodes = set(topology.nodes)
        self._writers: dict[str, dict[Target, Writer]] = {}
        for name, targets in all_targets(topology).items():
            service = topology.services[name]
            if not service.supports_appends:
                continue
            numbers = self._numbers[name] = itertools.count(first_record)
            self._writers[name] = {}
            for target in targets:
                appends = AppendRecorder(target, numbers, log, self._nodes, *_locators(cluster, topology, name))
                if service.records is not None:
                    assert cluster is not None
                    self._writers[name][target] = DeclaredWriter(target, appends, cluster, fabric, log, loop)
                elif service.protocol in SESSIONS:
                    nodes, balancer = tuple(topology.nodes), target.address if service.balancer else None
                    database = Database(service.protocol, fabric, log.clock, service.login, nodes, balancer)
                    self._writers[name][target] = DatabaseWriter(database, appends)
                else:
                    self._writers[name][target] = HttpWriter(appends, fabric.tcp_socket, log, loop)

    @property
    def services(self) -> tuple[str, ...]:
        """The services that are written to."""
        return tuple(self._writers)

    def unused_record(self) -> int:
        """Return a record number above all that were used so far. Call it while the client is stopped."""
        return max((next(numbers) for numbers in self._numbers.values()), default=1)

    def continue_numbering(self, within: float = 10.0) -> None:
        """Number the records of each service from above those that it holds. Call it before ``start``.

        Raises:
            ClusterError: If they cannot be read.
        """
        for service, writers in self._writers.items():
            try:
                _, records = next(iter(writers.values())).read(within)
            except (OSError, ValueError) as error:
                raise ClusterError(f"the records of {service} cannot be read: {error}") from None
            used = max((number for number, _, _ in records), default=0)
            next(itertools.islice(self._numbers[service], used, used), None)

    def start(self) -> None:
        """Start writing. Idempotent."""
        for writer in self._all_writers():
            writer.start()

    def stop(self) -> None:
        """Stop writing. Idempotent."""
        for writer in self._all_writers():
            writer.stop()

    def wait_acknowledged(self, within: float) -> None:
        """Wait until every service has acknowledged a record from now on, on each node if it is active on all.

        Raises:
            Timeout: If that takes longer than ``within`` seconds. The message has the last error.
        """
        deadline = Deadline(self._log.clock, within)
        for writers in self._writers.values():
            for target in writers:
                self._wait_acknowledged(target, deadline)

    def _wait_acknowledged(self, target: Target, deadline: Deadline) -> None:
        is_result = is_event(Append, service=target.service, recipient=target.node)
        last_error = "no write was completed"

        def is_acknowledged(event: Event) -> bool:
            nonlocal last_error
            if not is_result(event):
                return False
            last_error = event.error or ""
            return event.ok

        what = f'"{target.service}" to acknowledge a write' + (f" on {target.node}" if target.node else "")
        try:
            self._log.wait_for(is_acknowledged, deadline.remaining_s, what, deadline.start_ns)
        except Timeout as timeout:
            raise Timeout(f"{timeout.message}; last: {last_error}", timeout.waited) from None

    def _all_writers(self) -> list[Writer]:
        return [writer for writers in self._writers.values() for writer in writers.values()]

    def read_back(self, service: str, within: float = 10.0) -> bool:
        """Read the records of ``service`` through each of its addresses, and return whether any read succeeded.

        Each read is recorded as a ``ledger.read`` event, or as ``ledger.unread`` if it failed.
        """
        return any([self._read(target, writer, within) for target, writer in self._writers[service].items()])

    def read_inherited(self, within: float = 10.0) -> None:
        """Record ``ledger.inherited`` for each service that was written to before this log began."""
        fresh = {append.service for append in events_of(Append, self._log.events()) if append.id == 1}
        for service, writers in self._writers.items():
            if service not in fresh:
                target, writer = next(iter(writers.items()))
                self._read(target, writer, within, "ledger.inherited")

    def _read(self, target: Target, writer: Writer, within: float, kind: str = "ledger.read") -> bool:
        sent_ns = self._log.clock.now_ns()
        try:
            node, records = writer.read(within)
        except (OSError, ValueError) as error:
            self._log.add(RecordsUnread(service=target.service, error=str(error), recipient=target.node))
            return False
        self._log.add(
            ReadBack(
                kind=kind,
                node=node if node in self._nodes else None,
                service=target.service,
                sent_ns=sent_ns,
                sender=node,
                recipient=target.node,
                records=records,
            )
        )
        return True


def _locators(cluster: Nodes | None, topology: Topology, name: str) -> list[Callable[[str], str | None]]:
    """Return the arguments ``owner`` and ``leader_address`` of an ``AppendRecorder``, as far as it needs them."""
    service = topology.services[name]
    if not cluster or (topology.installer.sets_up_software and not service.records):
        return []  # Fenceline's own applications and databases name their node in each reply
    if getattr(service.daemon, "client_port", None):  # a proxy, which finds the leader itself
        return [partial(serving_node, cluster, True)]
    return [partial(serving_node, cluster, bool(service.records)), partial(leader_address, cluster)]
