"""The register workload: concurrent clients that read and write a few keys of a database, and log each result.

Two clients use the VIP, and one uses each member's own address. Every written value is unique, so a read shows which
write it saw. A write has the result ``indeterminate`` if it may or may not have been executed.
"""

from __future__ import annotations

import itertools
import random
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Any

from fenceline.core.clock import SECOND, paced
from fenceline.machines.network.protocols import Sockets
from fenceline.model.addressing import address
from fenceline.model.event import RegisterInvocation, RegisterResult
from fenceline.model.topology import Topology
from fenceline.observe.database_client import ClientThread, Database
from fenceline.observe.database_sessions import Rejected
from fenceline.observe.declared_records import Nodes, is_balancer, machine_at
from fenceline.observe.log import EventLog
from fenceline.observe.targets import targets_of

KEYS, VIP_CLIENTS = 3, 2
INTERVAL_S = 0.25  # the mean pause of a client between two operations
#: The history cannot be thinned out, so the clients slow down in a cluster in which nothing has happened for long.
IDLE_AFTER_NS, IDLE_INTERVAL_S = 300 * SECOND, 5.0
#: A replica counts as caught up if it has returned one of this many latest values.
_RECENT_VALUES = 12


class RegisterClients:
    """The clients of all services that declare ``guarantees``. They log ``register.invoke`` and ``register.result``."""

    def __init__(self, network: Sockets, topology: Topology, log: EventLog, cluster: Nodes | None = None) -> None:
        self._network, self._topology, self._log, self._cluster = network, topology, log, cluster
        self._threads: list[ClientThread] = []
        self._values = itertools.count(1)
        self._acknowledged = {name: deque[int](maxlen=_RECENT_VALUES) for name in topology.services}
        self._newest_read: dict[tuple[str, str | None], int] = {}
        self._first_keys: dict[int, int] = {}
        self.note_activity()

    def start(self) -> None:
        """Start the clients. Idempotent."""
        topology, clock = self._topology, self._log.clock
        services = {} if self._threads else topology.services
        for name, service in ((name, service) for name, service in services.items() if service.guarantees):
            (vip,), network = targets_of(topology, name, service), topology.networks_with("service")[0]
            own_port = (service.daemon and service.daemon.port) or vip.port
            balancer = vip.address if service.balancer else None
            database = Database(service.protocol, self._network, clock, service.login, tuple(topology.nodes), balancer)
            front_clients = VIP_CLIENTS if service.vip or service.balancer else 0
            for client, node in enumerate([*[None] * front_clients, *topology.cluster_nodes]):
                endpoint = (str(address(topology, node, network)), own_port) if node else vip.endpoint
                randomness = random.Random(clock.random_bytes(8, f"client {client} of {name}"))
                identity = {"service": name, "client": client, "recipient": node}
                act = partial(self._operate, identity, endpoint, itertools.cycle(("write", "read")), randomness)
                self._threads.append(ClientThread(database, act, partial(self._pause_s, randomness)))

    def stop(self) -> None:
        """Stop the clients. An operation in progress gets no result. Idempotent."""
        while self._threads:
            self._threads.pop().end()

    def note_activity(self) -> None:
        """Return to the full rate, because the cluster is about to change."""
        self._active_ns = self._log.clock.now_ns()

    def problems(self) -> list[str]:
        """Return a message for each replica that has not returned a recently written value."""
        if not self._threads:  # while a service's data is written, these clients do not run
            return []
        return [
            f"{node} lags: its copy of {name} lacks the latest writes"
            for name, service in self._topology.services.items()
            if service.guarantees and self._topology.is_replicated(name)
            for node in self._topology.cluster_nodes
            if self._newest_read.get((name, node), 0) < min(tuple(self._acknowledged[name]), default=1)
        ]

    def _pause_s(self, randomness: random.Random) -> float:
        is_idle = self._log.clock.now_ns() - self._active_ns > IDLE_AFTER_NS
        return paced(IDLE_INTERVAL_S if is_idle else INTERVAL_S, self._log.clock) * randomness.uniform(0.5, 1.5)

    def _first_key(self, segment: int) -> int:
        """Return the first key of a scenario. It is new to the database, even if that was restored from a snapshot."""
        if segment not in self._first_keys:
            self.note_activity()
        return self._first_keys.setdefault(segment, self._log.clock.now_ns() // 1_000_000 * 10)

    def _operate(
        self,
        identity: dict[str, Any],
        endpoint: tuple[str, int],
        actions: Iterator[str],
        randomness: random.Random,
        thread: ClientThread,
    ) -> None:
        log, segment, action = self._log, self._log.segment, next(actions)
        key = self._first_key(segment) + randomness.randrange(KEYS)
        value = next(self._values) if action == "write" else None
        request: dict[str, Any] = identity | {"action": action, "key": key, "sent_ns": log.clock.now_ns()}
        node, result, error = None, "ok", None
        try:
            session = thread.session(endpoint)
            # A session stays on its machine, even if that is paused or the address moves on.
            node = session.node = self._node_at(identity["service"], endpoint, session.node)
            if value is None:
                value = session.read(key)
            elif segment == log.segment:
                # If the log ends before the result, a read may still show this value.
                log.add(RegisterInvocation(**request, value=value))
                session.write(key, value)
        except Exception as caught:  # any error becomes the result of this operation
            may_have_run = action == "write" and node is not None and not isinstance(caught, Rejected)
            result, error = "indeterminate" if may_have_run else "failed", str(caught)
            thread.recover_from(caught)
        if thread.stopping.is_set() or segment != log.segment:
            return
        self._track_replication(identity["service"], identity["recipient"], action, value if result == "ok" else None)
        node = node if node in self._topology.nodes else None
        log.add(RegisterResult(node=node, **request, value=value, result=result, error=error))

    def _node_at(self, service: str, endpoint: tuple[str, int], named: str) -> str:
        """Return the node that a server has ``named``, or else the machine at ``endpoint`` unless that is a proxy."""
        daemon = self._topology.services[service].daemon
        if named in self._topology.nodes or not (self._cluster and daemon):
            return named
        is_direct = endpoint[1] == daemon.port and not is_balancer(self._topology, endpoint[0])
        return machine_at(self._cluster, endpoint[0] if is_direct else named) or named

    def _track_replication(self, service: str, node: str | None, action: str, value: int | None) -> None:
        if action == "read":
            self._newest_read[service, node] = value or 0
        elif value is not None:
            self._acknowledged[service].append(value)
