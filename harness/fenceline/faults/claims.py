"""Claims, with which a fault declares the state that it needs. See ``fenceline.faults.state``."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fenceline.model.topology import Topology


@dataclass(frozen=True)
class PowerOf:
    """The power of a machine, which includes being paused."""

    node: str

    def __str__(self) -> str:
        return f"the power of {self.node}"


@dataclass(frozen=True)
class UnitOf:
    """A systemd unit of the cluster software, or an application that the stack does not start by itself."""

    node: str
    name: str

    def __str__(self) -> str:
        return f"the unit {self.name} of {self.node}"


@dataclass(frozen=True)
class CableOf:
    """A machine's cable in the fabric."""

    node: str
    network: str

    def __str__(self) -> str:
        return f"the cable of {self.node} in {self.network}"


#: What ``FaultState`` restores.
Part = PowerOf | UnitOf | CableOf


@dataclass(frozen=True, slots=True)
class Claim:
    """Something that a fault keeps in a faulty state.

    Attributes:
        resource: A part, or the name of a device, rule, file or setting that the fault's own ``heal`` restores.
        machine: The machine whose restart undoes the state, if any.
        shared: Whether it may overlap with other shared claims, which want the same state. Otherwise the second fault
            is refused.
        ends_with_power: Whether the state is a process or a cache, which a scenario may end with a power cut.
            Otherwise Fenceline refuses to boot ``machine`` while the fault is active.
    """

    resource: Part | str
    machine: str | None = None
    shared: bool = False
    ends_with_power: bool = False


def claims_of(fault: Any, topology: Topology) -> frozenset[Claim]:
    """Return the claims of a fault. By default a fault conflicts only with an identical one."""
    if hasattr(fault, "claims"):
        return frozenset(fault.claims(topology))
    return frozenset({Claim(f"{fault.name} {asdict(fault)}")})


def ended_by_restart_of(fault: Any, topology: Topology) -> tuple[str, ...]:
    """Return the machines whose restart undoes a fault completely; empty if any of its effects survives a restart."""
    machines = {claim.machine for claim in claims_of(fault, topology)}
    return () if None in machines else tuple(sorted(machine for machine in machines if machine is not None))


def healed_inside(fault: Any, topology: Topology) -> Collection[str]:
    """Return the machines in which a fault's ``heal`` runs commands.

    By default, these are the machines that it has claims in, or its targets if it declares no claims.
    """
    if hasattr(fault, "healed_inside"):
        return fault.healed_inside(topology)
    if not hasattr(fault, "claims"):
        return fault.targets
    claims = claims_of(fault, topology)
    return sorted({claim.machine for claim in claims if claim.machine and isinstance(claim.resource, str)})


def power_claim(node: str) -> Claim:
    """Return the claim on a node's power."""
    return Claim(PowerOf(node), node, ends_with_power=True)


def guest_claim(resource: str, node: str, ends_with_power: bool = False) -> Claim:
    """Return a claim on something inside a guest, which a restart of the machine undoes."""
    return Claim(f"{resource} of {node}", node, ends_with_power=ends_with_power)


def interface_claim(node: str, network: str) -> Claim:
    """Return the claim on a guest's interface in a network."""
    return guest_claim(f"the interface in {network}", node)


def software_units(topology: Topology, node: str) -> list[UnitOf]:
    """Return the units of a node's cluster software, in start order."""
    names = (
        topology.stack.remote_units if node in topology.nodes_with("remote") else topology.stack.member_units(topology)
    )
    return [UnitOf(node, name) for name in names]


class OneShot:
    """Mixin for faults that are over as soon as they are injected, so they can be repeated at any time."""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset()
