"""The interface through which faults and health checks use a cluster.

These protocols keep both independent of the code that builds the cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, Protocol, runtime_checkable

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.faults.claims import Part
    from fenceline.fencing.bmc import BmcRack
    from fenceline.fencing.pdu import PduRack
    from fenceline.journal.journal import Journal
    from fenceline.machines.network.packets import Packets, Shaping
    from fenceline.machines.network.protocols import Networks
    from fenceline.machines.protocol import Machine, PowerSwitchable, Session
    from fenceline.model.impact import Impact
    from fenceline.model.topology import Topology
    from fenceline.observe.log import EventLog
    from fenceline.observe.register_clients import RegisterClients
    from fenceline.stacks.attached import AttachedStack, Change
    from fenceline.stacks.base import Stack
    from fenceline.stacks.state import ClusterState


class DescribedFault(Protocol):
    """The part of ``fenceline.faults.Fault`` that other faults and the health checks read."""

    @property
    def name(self) -> str: ...
    @property
    def targets(self) -> tuple[str, ...]: ...
    def impact(self, topology: Topology) -> Impact: ...


class InjectedFault(Protocol):
    """The part of ``fenceline.faults.ActiveFault`` that faults use."""

    fault: DescribedFault
    begun_ns: int


class WantedState(Protocol):
    """Implemented and documented in ``fenceline.faults.state``."""

    def holder_of(self, resource: Part | str) -> InjectedFault | None: ...
    def keeping_down(self, node: str) -> InjectedFault | None: ...
    def restore(self, parts: Iterable[Part]) -> object: ...
    def release(self, parts: Sequence[Part]) -> None: ...


class Faults(Protocol):
    """The active faults. Implemented by ``fenceline.faults.FaultControl``."""

    @property
    def active(self) -> Sequence[InjectedFault]: ...
    @property
    def blocking_recovery(self) -> Sequence[InjectedFault]: ...
    def active_by_name(self, name: str) -> Sequence[InjectedFault]: ...
    @property
    def state(self) -> WantedState: ...


class Agents(Protocol):
    """The latest reports of the guest agents. Implemented in ``fenceline.cluster.agents``."""

    def quorum_of(self, node: str) -> dict | None: ...
    def leaders(self) -> list[str]: ...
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


class Effect(Protocol):
    """Packet filter rules or a load. Creating one changes nothing. ``Fault`` explains the methods."""

    def inject(self, cluster: ClusterHandle) -> None: ...
    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, object]: ...
    def heal(self, cluster: ClusterHandle) -> None: ...
    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, object]: ...


class Cables(Effect, Protocol):
    """Cut cables, which can also flap."""

    def switch(self, cluster: ClusterHandle, is_down: bool) -> None:
        """Begin one phase of the flapping, whatever the state of the node."""

    def confirm_flapping(self, cluster: ClusterHandle, since_ns: int, down: float, up: float) -> dict[str, object]:
        """Like ``confirm``, for phases of ``down`` and ``up`` seconds."""


class PacketFilter(Protocol):
    """Rules that drop packets. ``table`` identifies them, so that an equal effect can heal them."""

    def cables(self, table: str, node: str, networks: Sequence[str]) -> Cables:
        """Drop everything to and from ``node``."""

    def links(self, table: str, networks: Sequence[str], links: Collection[tuple[str, str]]) -> Effect:
        """Drop everything on ``links``, which are (sender, receiver)."""

    def lossy_link(
        self, table: str, networks: Sequence[str], links: Collection[tuple[str, str]], percent: float
    ) -> Effect:
        """Drop a random share on the only link in ``links``."""

    def packets(self, table: str, network: str, packets: Packets, percent: float) -> Effect:
        """Drop a random share of all packets, or of one protocol."""

    def large_packets(self, table: str, network: str, size: int) -> Effect:
        """Drop the IP packets of more than ``size`` bytes."""

    def replication(self, table: str, resource: str, network: str, port: int) -> Effect:
        """Drop the packets of the DRBD ``resource``. ``network`` and ``port`` are those in the topology."""

    def firewall(
        self, node: str, table: str, networks: Sequence[str], peers: Sequence[str], is_inbound: bool, rejects: bool
    ) -> Effect:
        """Block IP packets in the firewall of ``node``. The peer "*" stands for all, including clients."""

    def port(self, node: str, table: str, service: str, rejects: bool) -> Effect:
        """Block the port of ``service`` in the firewall of ``node``."""


class TrafficShaper(Protocol):
    """netem for the traffic of ``node`` in ``network``. The methods raise ``FencelineError`` if they fail."""

    def add(self, cluster: ClusterHandle, node: str, network: str, shaping: Shaping) -> None: ...
    def remove(self, cluster: ClusterHandle, node: str, network: str) -> None: ...
    def device(self, cluster: ClusterHandle, node: str, network: str) -> str:
        """Return the name of the node's interface."""

    def location(self, cluster: ClusterHandle, node: str, network: str) -> Literal["host", "switch"] | None:
        """Return what shapes the packets that the node receives. None if at most the node shapes what it sends."""


class Loads(Protocol):
    """Programs that use up a resource of ``node``, and end by themselves after ``seconds``."""

    def cpu(self, node: str, seconds: float) -> Effect: ...
    def memory(self, node: str, seconds: float, percent: float) -> Effect: ...
    def disk(self, node: str, seconds: float, workers: int) -> Effect: ...


class PowerObserver(Protocol):
    """Observes shutdowns and pauses. The power itself is switched through ``ClusterHandle.machine``."""

    def expect_shutdown(self, node: str) -> None:
        """Note that ``node`` is about to switch itself off."""

    def confirm_paused(
        self, cluster: ClusterHandle, node: str, since_ns: int, brief_s: float = 0.0
    ) -> dict[str, object]:
        """Return evidence of a pause, or raise ``FaultError``. ``brief_s`` is its length, if it may be over already."""


@runtime_checkable
class HasUndoScripts(Protocol):
    """A fault that leaves something on the nodes, apart from an ``Effect``."""

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        """Return {node: an idempotent shell script that ends the fault without the controller}."""


@runtime_checkable
class ChangesConfiguration(Protocol):
    """A fault that changes the cluster's configuration."""

    def change(self) -> tuple[Change, str]:
        """Return what it changes, and of which service or node."""


class Undo(Protocol):
    """Leaves the cluster as it was found, even if the controller is lost (the dead man's switch)."""

    def hold(self, cluster: ClusterHandle, fault: object) -> None:
        """Prepare the nodes to undo ``fault``, which is about to be injected."""

    def recheck(self, cluster: ClusterHandle, fault: HasUndoScripts, node: str, service: str) -> None:
        """Keep ``service`` from staying down, if that matters, because no monitor on ``node`` noticed ``fault``."""


@dataclass(frozen=True)
class Backend:
    """The means by which faults act, where a built and an attached cluster need different ones.

    ``fenceline.faults.built`` and ``fenceline.attach.backend`` implement them, as Jepsen's ``Net`` has several
    implementations. Nodes and networks have their names in the topology, times are in seconds, and shares in percent.
    """

    power: PowerObserver
    undo: Undo
    loads: Loads
    packet_filter: PacketFilter
    shaper: TrafficShaper


class InPlaceUpgrade(Protocol):
    """The part of an upgrade that is made on a node's own disk. See ``fenceline.bring_up.rollout``."""

    def needs_reboot(self, node: str) -> bool: ...
    def install(self, node: str) -> None: ...
    def start_units(self, node: str) -> None: ...
    def finish(self, node: str) -> dict[str, object]: ...


class ClusterHandle(Protocol):
    """The cluster as a fault sees it. Implemented and documented in ``fenceline.cluster.cluster``."""

    topology: Topology
    log: EventLog
    journal: Journal
    backend: Backend
    fabric: Networks
    bmc_password: str
    stack: Stack
    bmcs: BmcRack
    pdus: PduRack
    register_clients: RegisterClients
    failover_doubt: str
    pinned_services: frozenset[str] | None

    @property
    def clock(self) -> Clock: ...
    @property
    def machines(self) -> Mapping[str, PowerSwitchable]: ...
    @property
    def agents(self) -> Agents: ...
    @property
    def services(self) -> Services: ...
    @property
    def faults(self) -> Faults: ...
    @property
    def boot_deadline(self) -> float: ...
    @property
    def rollout(self) -> InPlaceUpgrade: ...
    def machine(self, node: str) -> PowerSwitchable: ...
    def hardware(self, node: str) -> Machine: ...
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
