"""A running cluster as steps and faults see it: its machines, its software, its observers and its health.

``fenceline.bring_up`` builds such a cluster, and ``fenceline.attach`` connects to one that already exists.
"""

from __future__ import annotations

import contextlib
import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from fenceline.cluster.agents import Agents
from fenceline.cluster.health import health_problems
from fenceline.cluster.logs import GuestLogs
from fenceline.cluster.services import Services
from fenceline.cluster.waits import Waits
from fenceline.core.clock import Clock
from fenceline.core.errors import ClusterError, ClusterSilent
from fenceline.core.interrupts import uninterrupted
from fenceline.core.progress import Progress
from fenceline.core.wait import POLL_INTERVAL_S, poll_until
from fenceline.faults.base import FaultControl
from fenceline.faults.cluster_handle import Backend, InPlaceUpgrade
from fenceline.fencing.bmc import BmcRack
from fenceline.fencing.pdu import PduRack
from fenceline.journal.journal import Journal
from fenceline.machines.network.protocols import Networks
from fenceline.machines.protocol import Machine, Power, PowerSwitchable, Session
from fenceline.model.event import HealthCheck, Paused, PoweredOff, PoweredOn, Status, UnansweredQuery
from fenceline.model.topology import Topology
from fenceline.observe.append_client import AppendClient
from fenceline.observe.capture import Capture
from fenceline.observe.client import ClientObserver
from fenceline.observe.kept_connections import KeptConnections
from fenceline.observe.log import EventLog
from fenceline.observe.register_clients import RegisterClients
from fenceline.observe.site_clients import SiteClientObserver
from fenceline.observe.workloads.running import Workloads
from fenceline.stacks.base import Stack
from fenceline.stacks.state import ClusterState


class Cluster(ABC):
    """The cluster of ``topology``. ``up`` makes it usable, and ``down`` undoes everything that ``up`` began.

    Observations go to ``log``. The machines' console output, if there is any, is in ``consoles``/NODE.log.
    """

    # A subclass sets these in ``up`` at the latest.
    faults: FaultControl
    backend: Backend
    journal: Journal
    stack: Stack
    agents: Agents
    client: ClientObserver
    routed_client: ClientObserver
    append_client: AppendClient
    driver: Any
    capture: Capture | None = None
    site_clients: Sequence[SiteClientObserver] = ()
    kept_connections: KeptConnections | None = None
    # Only a built cluster has these.
    fabric: Networks
    bmcs: BmcRack
    pdus: PduRack
    bmc_password: str
    register_clients: RegisterClients

    def __init__(self, topology: Topology, log: EventLog, consoles: Path, progress: Progress | None) -> None:
        self.topology = topology
        self.log = log
        self.progress = progress or Progress()
        self.identity = secrets.token_hex(4)
        self.consoles = consoles.absolute()  # libvirtd opens these files, and has another working directory
        self.machines: Mapping[str, PowerSwitchable] = {}
        self._undo = contextlib.ExitStack()
        self._sessions: Mapping[str, Session] = {}
        self._is_down = False
        #: The services that could not fail over when the cluster was first healthy. None until then.
        self.pinned_services: frozenset[str] | None = None
        #: Whether all members have reached the shared storage. They must then do so whenever the cluster is healthy.
        self.has_storage_everywhere = False
        #: Why the stack could not name those services. It is cleared once all services are shown to be movable.
        self.failover_doubt = ""
        self.services = Services(self)
        self.waits = Waits(self)
        self.guest_logs = GuestLogs(self)
        self.workloads = Workloads(topology, log, self.session)

    @abstractmethod
    def up(self) -> None:
        """Make the cluster usable.

        Raises:
            FencelineError: If that fails. Everything that was begun has then been undone.
        """

    @abstractmethod
    def power_on(self, node: str) -> None:
        """Power ``node`` on, after any fencing of it that is in progress."""

    @abstractmethod
    def versions(self) -> dict[str, str]:
        """Return the versions of the software that affects failover."""

    def upgrade(self, node: str) -> dict[str, str]:
        """Raise ``ClusterError``, unless a subclass can upgrade ``node``."""
        raise ClusterError(f"{node} cannot be upgraded, because Fenceline did not install it")

    @property
    def rollout(self) -> InPlaceUpgrade:
        """The part of an upgrade that is made on the nodes' own disks. Only a subclass has one."""
        raise ClusterError("the nodes cannot be upgraded, because Fenceline did not install them")

    def hardware(self, node: str) -> Machine:
        """Return the machine ``node`` with its cables and disks. Raise ``ClusterError`` unless a driver runs it."""
        raise ClusterError(f"the cables, disks and CPU speed of {node} are out of reach, because no driver runs it")

    def log_files(self, node: str) -> tuple[str, ...]:
        """Return the paths of the stack's logs on ``node``."""
        return self.topology.stack.log_format.files if node in self.topology.service_nodes else ()

    def is_running(self, node: str) -> bool:
        """Return whether ``node`` is powered on and not paused."""
        return self.machines[node].power() is Power.ON

    def machine(self, node: str) -> PowerSwitchable:
        """Return the machine ``node``.

        Raises:
            ClusterError: If there is no such node.
        """
        if node not in self.machines:
            raise ClusterError(f"no node {node!r} in {self.topology.name}; there are {', '.join(self.machines)}")
        return self.machines[node]

    def session(self, node: str) -> Session:
        """Return the session that runs commands on ``node``: over SSH, or over a console in virtual time."""
        self.machine(node)  # raises for an unknown node
        return self._sessions[node]

    @property
    def clock(self) -> Clock:
        """The cluster's clock."""
        return self.log.clock

    @property
    def boot_deadline(self) -> float:
        """Seconds within which a machine must boot."""
        return self.topology.timing.boot_s + self.topology.boot_deadline

    def state(self, node: str | None = None) -> ClusterState:
        """Return the state that the cluster reports, or that ``node`` reports, and record it in the log.

        If no node reports a state, the event ``state.unknown`` is recorded instead. Its ``asked_ns`` is the time of the
        query.

        Raises:
            ClusterError: If no node could be reached.
            ClusterSilent: If no node that was reached reported a state.
        """
        start_ns = self.clock.now_ns()
        try:
            state = self.stack.state(node)
        except ClusterSilent as silent:
            self.log.add(
                UnansweredQuery(
                    node=node,
                    asked_ns=start_ns,
                    nodes=frozenset(silent.nodes),
                    unreachable=frozenset(silent.unreachable),
                    error=str(silent),
                )
            )
            raise
        self.log.add(Status(node=state.seen_by, data=state.as_dict()))
        return state

    def poll(
        self,
        condition: Callable[[], bool],
        within: float,
        what: str,
        error: type[Exception] = ClusterError,
        backoff: float = 0.0,
        interval_s: float = POLL_INTERVAL_S,
    ) -> float:
        """Wait for a ``condition`` that no event announces, and return the seconds waited.

        See ``poll_until`` for ``backoff`` and ``interval_s``.

        Raises:
            error: If the condition is still false after ``within`` seconds.
        """
        return poll_until(self.clock, condition, within, what, lambda text, waited: error(text), interval_s, backoff)

    def problems(self) -> list[str]:
        """Return the cluster's health problems, and record them. Empty if it is formed, healthy and answering."""
        asked_ns, problems = self.clock.now_ns(), health_problems(self)
        pinned, doubt = sorted(self.pinned_services or ()), self.failover_doubt
        self.log.add(HealthCheck(asked_ns=asked_ns, problems=problems, pinned=pinned, failover_doubt=doubt))
        return problems

    def baseline(self) -> None:
        """Record the current power, mounts, addresses and quorum as the first events of a scenario's log."""
        for node, machine in self.machines.items():
            if machine.power() is Power.OFF:
                self.log.add(PoweredOff(node=node, baseline=True, why="baseline"))
            else:
                self.log.add(PoweredOn(node=node, baseline=True))
            if machine.power() is Power.PAUSED:
                self.log.add(Paused(node=node, baseline=True))
            self.agents.baseline(node)

    def down(self) -> None:
        """Undo everything that ``up`` did, in reverse order. Idempotent."""
        with uninterrupted():
            if not self._is_down:
                self._is_down = True
                self._undo.close()
