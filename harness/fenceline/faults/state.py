"""The state that the active faults need, and the one place that restores power, units and cables.

A fault declares its state with ``claims(topology)``. The wanted state is the union of the active faults' claims, and
everything else is wanted healthy. No fault switches a machine on, starts a unit or plugs a cable in: ``FaultState``
does, if no fault claims it. It acts only when a fault is healed, so it never undoes what the cluster does itself.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, cast

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import (
    CableOf,
    Claim,
    OneShot,
    Part,
    PowerOf,
    UnitOf,
    claims_of,
    healed_inside,
    power_claim,
    software_units,
)
from fenceline.machines.protocol import Power
from fenceline.model.event import FAULT_STOPS, FaultInjected, FaultUnconfirmed, PoweredOff, PoweredOn, Restored

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.stacks.base import StartsApplications

_END_MARGIN_S = 1.0  # time that a time-limited fault may need to start and to end


@dataclass
class ActiveFault:
    """A fault that has been injected.

    Attributes:
        id: Its number in the event log.
        entry: Its entry in the undo journal.
        evidence: The observation that confirmed it; None if it is not confirmed.
        should_end: Whether its healing has begun. Its state is then no longer wanted.
        inherited: The parts that other faults could not restore because of this one. Its healing restores them.
        released: The parts that a step has restored by name, or that systemd has restarted after a kill.
    """

    id: int
    fault: Any
    entry: int
    begun_ns: int
    evidence: dict[str, Any] | None = None
    should_end: bool = False
    healed: bool = False
    inherited: set[Part] = field(default_factory=set)
    released: set[Part] = field(default_factory=set)

    def __str__(self) -> str:
        return f"fault {self.id} ({self.fault.name})"


class FaultState:
    """Derives the wanted state of ``cluster`` from the ``active`` faults, and applies the difference."""

    def __init__(self, cluster: ClusterHandle, active: Sequence[ActiveFault]) -> None:
        self._cluster, self._active = cluster, active

    # -- the wanted state --

    def held_by(self, active: ActiveFault) -> set[Claim]:
        """Return the claims of a fault, without those that its duration, a fencing or a boot has ended."""
        duration_s = getattr(active.fault, "duration_s", None)
        elapsed_s = (self._cluster.clock.now_ns() - active.begun_ns) / 1e9
        if duration_s is not None and elapsed_s > duration_s + _END_MARGIN_S:
            return set()
        claims = claims_of(active.fault, self._cluster.topology)
        if not any(claim.machine for claim in claims):  # no boot ends them, so the log need not be read
            return {claim for claim in claims if claim.resource not in active.released}
        ended: set[Claim] = set()
        is_injecting = True
        for event in self._cluster.log.events():
            if isinstance(event, FaultInjected | FaultUnconfirmed) and event.id == str(active.id):
                is_injecting = False
            elif isinstance(event, PoweredOn | PoweredOff) and event.t_ns > active.begun_ns and not event.baseline:
                on_machine, power = {claim for claim in claims if claim.machine == event.node}, power_claim(event.node)
                if isinstance(event, PoweredOn):
                    ended |= on_machine
                elif event.why not in FAULT_STOPS:
                    ended |= on_machine - {power}
                elif is_injecting:
                    ended.discard(power)  # it had restarted before the fault cut its power
        return {claim for claim in claims - ended if claim.resource not in active.released}

    def _wanted(self, without: ActiveFault | None = None) -> list[tuple[Claim, ActiveFault]]:
        faults = [active for active in self._active if not active.should_end and active is not without]
        return [(claim, active) for active in faults for claim in self.held_by(active)]

    def holder_of(self, resource: Part | str, without: ActiveFault | None = None) -> ActiveFault | None:
        """Return a fault, other than ``without``, that wants ``resource`` faulty, or None."""
        return next((active for claim, active in self._wanted(without) if claim.resource == resource), None)

    def _ended_by_boot(self, node: str, without: ActiveFault | None = None) -> ActiveFault | None:
        lasting = (pair for pair in self._wanted(without) if not pair[0].ends_with_power)
        return next((active for claim, active in lasting if claim.machine == node), None)

    def keeping_down(self, node: str, without: ActiveFault | None = None) -> ActiveFault | None:
        """Return the fault, other than ``without``, because of which ``node`` must stay off or paused, or None."""
        power = self._cluster.machine(node).power()
        holder = None if power is Power.ON else self.holder_of(PowerOf(node), without)
        return holder or (self._ended_by_boot(node, without) if power is Power.OFF else None)

    def release_restarted_units(self, fault: Any) -> None:
        """Before ``fault`` is injected, end the claims of earlier kills on those of its units that are running again.

        Only the node knows whether systemd has restarted a unit, and once ``fault`` has stopped it, nothing does.
        """
        killed = [(claim.resource, active) for claim, active in self._wanted() if isinstance(active.fault, OneShot)]
        for unit, active in killed:
            if isinstance(unit, UnitOf) and unit in self._declared_parts(fault) and self._is_running(unit):
                active.released.add(unit)

    def _is_running(self, unit: UnitOf) -> bool:
        if self._cluster.machine(unit.node).power() is Power.ON:
            with contextlib.suppress(FencelineError):  # a node that does not answer shows no restart
                command = ["systemctl", "is-active", unit.name]
                state = self._cluster.session(unit.node).run(command, within=5, check=False).out.strip()
                return state in ("active", "activating")  # the latter includes the wait for RestartSec
        return False

    # -- changes that would end another fault --

    def conflict(self, fault: Any) -> str | None:
        """Return why injecting a fault would change the state of an active one, or None if it would not."""
        topology = self._cluster.topology
        wanted = claims_of(fault, topology)
        for active in self._active:
            for held in sorted(self.held_by(active), key=str):
                if any(claim.resource == held.resource and not (claim.shared and held.shared) for claim in wanted):
                    return f"{active} already holds {held.resource}: heal it first"
            if getattr(fault, "replaces_system", False) and fault.node in healed_inside(active.fault, topology):
                return f"a new system on {fault.node} would end {active}: heal it first"
        return self._boot_refusal(fault.node) if getattr(fault, "restarts_machine", False) else None

    def _boot_refusal(self, node: str, without: ActiveFault | None = None) -> str | None:
        other = self._ended_by_boot(node, without)
        return f"a boot of {node} would end {other}: heal it first" if other else None

    def heal_obstacle(self, active: ActiveFault) -> str | None:
        """Return why healing ``active`` now would end another fault, or None if it would not."""
        fault, topology = active.fault, self._cluster.topology
        inside = healed_inside(fault, topology)
        with_units = {part.node for part in self.parts_of(active) if isinstance(part, UnitOf)}
        for node in sorted({*inside, *with_units}):
            if other := self.keeping_down(node, active):
                if self._cluster.machine(node).power() is Power.PAUSED:
                    return f"{other} keeps {node} paused: heal it first"
                if node in inside and any(claim.machine is None for claim in claims_of(fault, topology)):
                    return f"{other} keeps {node} off: heal it first"
        for claim in sorted(self.held_by(active), key=str):
            is_off = isinstance(claim.resource, PowerOf) and self._is_off(claim.resource.node)
            if is_off and (refusal := self._boot_refusal(cast(PowerOf, claim.resource).node, active)):
                return refusal
        if hasattr(fault, "is_healed_by_reset") and fault.is_healed_by_reset(topology):
            node = fault.targets[0]
            others = (other for claim, other in self._wanted(active) if claim.machine == node)
            if not self._is_off(node) and (other := next(others, None)):
                return f"a reset of {node} would end {other}: heal it first"
        return None

    def shares_machine(self, active: ActiveFault) -> bool:
        """Return whether another fault acts inside a target of ``active``, where it may make the healing fail."""
        claims = (claim for other in self._active if other is not active for claim in self.held_by(other))
        return any(isinstance(claim.resource, str) and claim.machine in active.fault.targets for claim in claims)

    def _is_off(self, node: str) -> bool:
        return self._cluster.machine(node).power() is Power.OFF

    # -- the difference --

    def parts_of(self, active: ActiveFault) -> set[Part]:
        """Return the parts that are to be healthy once ``active`` is healed, unless another fault claims them."""
        return self._declared_parts(active.fault) | active.inherited

    def _declared_parts(self, fault: Any) -> set[Part]:
        topology = self._cluster.topology
        claimed = {claim.resource for claim in claims_of(fault, topology) if not isinstance(claim.resource, str)}
        others = fault.restores(topology) if hasattr(fault, "restores") else ()
        return {*claimed, *others, *map(PowerOf, healed_inside(fault, topology))}

    def machines_to_switch_on(self, faults: Sequence[ActiveFault]) -> list[PowerOf]:
        """Return the machines that are off, that healing ``faults`` switches on, and whose boot ends no other fault."""
        machines = {part for active in faults for part in self.parts_of(active) if isinstance(part, PowerOf)}
        return [
            part for part in sorted(machines, key=str) if self._is_off(part.node) and not self._boot_refusal(part.node)
        ]

    def restore(self, parts: Iterable[Part]) -> dict[Part, ActiveFault]:
        """Make ``parts`` healthy as far as the wanted state allows, and return the others with the faults that inherit
        them.

        Raises:
            FencelineError: If a machine does not start, or a command fails.
        """
        ordered = sorted(parts, key=str)
        holders: dict[Part, ActiveFault | None] = {}
        holders |= {part: self._plug_in(part) for part in ordered if isinstance(part, CableOf)}
        holders |= {part: self._switch_on(part.node) for part in ordered if isinstance(part, PowerOf)}
        units = [part for part in ordered if isinstance(part, UnitOf)]
        nodes = sorted({unit.node for unit in units})
        for node in nodes:  # first, so that the software starts on all nodes at once
            if self._cluster.machine(node).power() is Power.ON:
                wait_until_booted(self._cluster, node)
        for node in nodes:
            holders |= self._start(node, [unit for unit in units if unit.node == node])
        left = {part: holder for part, holder in holders.items() if holder}
        for part, holder in left.items():
            holder.inherited.add(part)
        return left

    def release(self, parts: Sequence[Part]) -> None:
        """Restore ``parts`` because a step names them, although no fault is healed. The faults lose these claims.

        Raises:
            FaultError: If a boot would end a fault.
        """
        for part in parts:
            if isinstance(part, PowerOf) and (refusal := self._boot_refusal(part.node)):
                raise FaultError(refusal)
            self._cluster.log.add(Restored(node=part.node, part=str(part)))
        for active in self._active:
            active.released.update(parts)
        self.restore(parts)

    def _plug_in(self, cable: CableOf) -> ActiveFault | None:
        holder, link = self.holder_of(cable), self._cluster.hardware(cable.node).link(cable.network)
        if not holder and not link.is_up():
            link.up()
        return holder

    def _switch_on(self, node: str) -> ActiveFault | None:
        holder, machine = self.keeping_down(node), self._cluster.machine(node)
        if not holder and machine.power() is Power.PAUSED:
            machine.resume()
        if not holder and machine.power() is Power.OFF:
            self._cluster.power_on(node)
        return holder

    def _start(self, node: str, units: Sequence[UnitOf]) -> dict[Part, ActiveFault | None]:
        if self._cluster.machine(node).power() is not Power.ON:
            return dict.fromkeys(units, self.keeping_down(node))
        software = software_units(self._cluster.topology, node)
        holders: dict[Part, ActiveFault | None] = {}
        for unit in units:
            # systemd also starts the units that this one requires.
            required = software[: software.index(unit) + 1] if unit in software else [unit]
            holders[unit] = next(filter(None, map(self.holder_of, required)), None)
        free = [unit for unit in units if not holders[unit]]
        if names := [unit.name for unit in software if unit in free]:
            self._cluster.session(node).run(["systemctl", "--no-block", "start", *names], within=20)
        for application in (unit for unit in free if unit not in software):
            cast("StartsApplications", self._cluster.stack).start_daemon(node, application.name)
        return holders
