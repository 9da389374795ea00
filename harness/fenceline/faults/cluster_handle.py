"""The interface through which faults and health checks use a cluster.

These protocols keep both independent of the code that builds the cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.faults.claims import Claim
    from fenceline.guest.ssh import Session
    from fenceline.journal.journal import Journal
    from fenceline.machines.network.protocols import Networks
    from fenceline.machines.protocol import Machine
    from fenceline.model.topology import Topology
    from fenceline.observe.log import EventLog
    from fenceline.stacks.state import ClusterState


class Faults(Protocol):
    """The active faults. Implemented by ``fenceline.faults.FaultControl``."""

    @property
    def active(self) -> Sequence[Any]: ...
    @property
    def blocking_recovery(self) -> Sequence[Any]: ...
    def active_by_name(self, name: str) -> Sequence[Any]: ...
    def is_claimed_by_other(self, fault: Any, claim: Claim) -> bool: ...


class Agents(Protocol):
    """The latest reports of the guest agents. Implemented in ``fenceline.cluster.agents``."""

    def quorum_of(self, node: str) -> dict | None: ...
    def drbd_of(self, node: str, resource: str) -> dict: ...
    def holdings_of(self, node: str) -> list[str]:
        """Return the mounts, addresses and listening ports that ``node`` has."""


class Services(Protocol):
    """Where each service runs, according to the cluster (``owner``) or as clients see it (``serving``).

    Implemented in ``fenceline.cluster.services``.
    """

    def owner(self, service: str) -> str: ...
    def serving(self, service: str) -> str: ...
    def is_answering(self, service: str) -> bool: ...


class ClusterHandle(Protocol):
    """The cluster as a fault sees it. Implemented and documented in ``fenceline.cluster.cluster``."""

    topology: Topology
    log: EventLog
    journal: Journal
    fabric: Networks
    bmc_password: str
    #: The operations differ by stack; see ``fenceline.stacks.capabilities``.
    stack: Any
    driver: Any
    bmcs: Any
    pdus: Any
    register_clients: Any
    failover_doubt: str
    pinned_services: frozenset[str] | None

    @property
    def clock(self) -> Clock: ...
    @property
    def machines(self) -> Mapping[str, Machine]: ...
    @property
    def agents(self) -> Agents: ...
    @property
    def services(self) -> Services: ...
    @property
    def faults(self) -> Faults: ...
    @property
    def boot_deadline(self) -> float: ...
    def machine(self, node: str) -> Machine: ...
    def session(self, node: str) -> Session: ...
    def is_running(self, node: str) -> bool: ...
    def power_on(self, node: str) -> None: ...
    def upgrade(self, node: str) -> dict[str, str]: ...
    def poll(
        self,
        condition: Callable[[], bool],
        within: float,
        what: str,
        error: type[Exception] = ...,
        backoff: float = ...,
    ) -> float: ...
    def state(self, node: str | None = None) -> ClusterState: ...
