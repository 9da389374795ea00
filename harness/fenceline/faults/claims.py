"""Claims: the resources that an active fault holds, so that healing one fault never undoes another.

A fault class declares them with ``claims(topology)``. A fault is refused before it is injected if an active fault
claims the same resource. If both claims are ``shared``, the faults may overlap and the last one to be healed restores
the resource: a cable stays unplugged while any fault needs that.

A one-shot fault, such as a killed process, claims nothing. A time-limited fault releases its claims when it ends.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any, Protocol

from fenceline.model.event import Event, FaultInjected, FaultUnconfirmed, PoweredOff, PoweredOn

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.model.topology import Topology

_END_MARGIN_S = 1.0  # time that a time-limited fault may need to start and to end


@dataclass(frozen=True, slots=True)
class Claim:
    """A resource that a fault holds.

    Attributes:
        resource: Identifies the resource and appears in messages: "the cable of rs-01 in heartbeat".
        machine: The machine whose restart undoes the fault and releases the claim, if any. This applies to its power
            and to anything that exists only in the guest's memory.
        shared: Whether other faults with a shared claim may hold the resource too.
    """

    resource: str
    machine: str | None = None
    shared: bool = False


def claims_of(fault: Any, topology: Topology) -> frozenset[Claim]:
    """Return the claims of a fault. By default a fault conflicts only with an identical one."""
    if hasattr(fault, "claims"):
        return frozenset(fault.claims(topology))
    return frozenset({Claim(f"{fault.name} {asdict(fault)}")})


def ended_by_restart_of(fault: Any, topology: Topology) -> tuple[str, ...]:
    """Return the machines whose restart undoes a fault completely; empty if any of its effects survives a restart."""
    claims = claims_of(fault, topology)
    machines = {claim.machine for claim in claims}
    return () if None in machines else tuple(sorted(machine for machine in machines if machine is not None))


def cable_claim(node: str, network: str, shared: bool = True) -> Claim:
    """Return the claim on a node's cable in a network."""
    return Claim(f"the cable of {node} in {network}", shared=shared)


def power_claim(node: str) -> Claim:
    """Return the claim on a node's power state, which includes being paused."""
    return Claim(f"the power of {node}", node)


def guest_claim(resource: str, node: str) -> Claim:
    """Return a claim on something inside a guest, which a restart of the machine releases."""
    return Claim(f"{resource} of {node}", node)


class OneShot:
    """Mixin for faults that are over as soon as they are injected. They claim nothing, so they can be repeated at any
    time.
    """

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset()


class InjectedFault(Protocol):
    """The part of ``fenceline.faults.ActiveFault`` that claim tracking uses."""

    id: int
    fault: Any
    begun_ns: int


class ClaimTracker:
    """Tracks which active fault holds which claim. The event log shows the restarts that released claims."""

    def __init__(
        self, topology: Topology, active: Iterable[InjectedFault], events: Callable[[], Iterable[Event]], clock: Clock
    ) -> None:
        self._topology, self._active, self._events, self._clock = topology, list(active), events, clock

    def _held_by(self, active: InjectedFault) -> frozenset[Claim]:
        duration_s = getattr(active.fault, "duration_s", None)
        if duration_s is not None and self._clock.now_ns() > active.begun_ns + (duration_s + _END_MARGIN_S) * 1e9:
            return frozenset()
        claims = claims_of(active.fault, self._topology)
        machine_claims = {claim for claim in claims if claim.machine is not None}
        if not machine_claims:
            return claims
        released: set[Claim] = set()
        is_injecting = True
        for event in self._events():
            # A "baseline" event only repeats the current state at the start of a log.
            if isinstance(event, PoweredOn) and event.t_ns > active.begun_ns and not event.baseline:
                released |= {claim for claim in machine_claims if claim.machine == event.node}
            elif isinstance(event, (FaultInjected, FaultUnconfirmed)) and event.id == str(active.id):
                is_injecting = False
            elif is_injecting and isinstance(event, PoweredOff) and event.why == "power_off":
                released.discard(power_claim(event.node))  # it had restarted before the fault cut its power
        return claims - released

    def has_released(self, active: InjectedFault) -> bool:
        """Return whether a fault had claims and has released them all without being healed."""
        return bool(claims_of(active.fault, self._topology)) and not self._held_by(active)

    def conflict(self, fault: Any) -> str | None:
        """Return why a fault conflicts with the active ones, or None if it does not."""
        for active in self._active:
            for held in sorted(self._held_by(active), key=str):
                for wanted in sorted(claims_of(fault, self._topology), key=str):
                    if wanted.resource == held.resource and not (wanted.shared and held.shared):
                        return f"fault {active.id} ({active.fault.name}) already holds {wanted.resource}: heal it first"
        return None

    def holds(self, active: InjectedFault, claim: Claim) -> bool:
        """Return whether ``active`` currently holds a claim's resource."""
        return any(held.resource == claim.resource for held in self._held_by(active))

    def other_holders(self, active: InjectedFault, claim: Claim) -> list[InjectedFault]:
        """Return the active faults other than ``active`` that currently hold a claim's resource."""
        return [other for other in self._active if other is not active and self.holds(other, claim)]

    def remaining_holders(self, active: InjectedFault) -> list[InjectedFault]:
        """Return the other faults that hold the claims of ``active``, provided that they hold all of them.

        Healing ``active`` then has nothing to undo. The result is empty if ``active`` is the only holder of any claim.
        """
        claims = sorted(claims_of(active.fault, self._topology), key=str)
        holders_by_claim = [self.other_holders(active, claim) for claim in claims]
        if not all(holders_by_claim):
            return []
        distinct_holders = {id(holder): holder for holders in holders_by_claim for holder in holders}
        return list(distinct_holders.values())
