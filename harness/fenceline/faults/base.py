"""The fault protocol, the fault registry, and the controller that injects and heals faults.

A fault goes through five stages: entry in the undo journal (for cleaning up after a crash), inject, confirm, heal,
confirm healed.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import MISSING, asdict, dataclass, fields
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, cast

from fenceline.core.errors import (
    ClusterError,
    CommandIgnored,
    FaultError,
    FencelineError,
    MachineError,
    Timeout,
    UnreadableOutput,
)
from fenceline.core.interrupts import interruptible_only_at_waits
from fenceline.core.registry import Registry
from fenceline.faults.claims import OneShot, PowerOf, UnitOf, claims_of, ended_by_restart_of, healed_inside
from fenceline.faults.parameters import Node, parse_parameters, types_of
from fenceline.faults.state import ActiveFault, FaultState
from fenceline.faults.step_text import StepText
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.model.event import (
    FaultBegin,
    FaultConfirmed,
    FaultHealed,
    FaultInjected,
    FaultUnconfirmed,
    FaultUnhealed,
    PoweredOff,
    events_of,
    is_event,
)

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.impact import Impact
    from fenceline.model.topology import Topology


class Fault(Protocol):
    """A fault with its parameters, its impact and the action that undoes it.

    A fault class is a frozen dataclass with the ``@fault`` decorator. Its fields are the parameters (see
    ``fenceline.faults.parameters``), and the first paragraph of its docstring is its entry in the user reference.

    Required members:
        name: The name in commands, schedules and the event log.
        targets: The machines that the fault acts on.
        impact: What the cluster loses while the fault is active. The judge derives from it what to require of the
            cluster. It must not raise if a parameter names an unknown node; ``inject`` reports that.
        inject: Cause the fault.
        confirm: Observe the effect independently of the command that caused it, and return the evidence. Raise
            ``FaultError`` if there is no effect. It must not need the cluster's reaction, which is under test (see
            ``wait_for_reaction``). Raise ``CommandIgnored`` if the cluster does not carry out an accepted command.
        heal: Undo the fault, apart from power, units and cables, which ``fenceline.faults.state`` restores afterwards.
            It must be idempotent, and must not disturb a node that has rebooted or recovered meanwhile.
        confirm_healed: Like ``confirm``, for the end of the effect.

    Optional members:
        inject_steps, heal_steps: The Gherkin steps that inject and heal it (``fenceline.faults.step_text``).
        claims(topology): The state that it needs, such as an unplugged cable (``fenceline.faults.claims``).
        restores(topology): The power and units that it does not claim, but may leave down, such as a killed daemon.
        healed_inside(topology): The machines in which ``heal`` runs commands. They are switched on first.
        restarts_machine, replaces_system, is_healed_by_reset(topology): True if it does that to its ``node``, which
            may end other faults.
        needs: Its requirements on the topology (``fenceline.faults.compatibility``) and on the host and guests
            (``fenceline.faults.requirements``).
        incompatibility(topology): Why it cannot be injected, if ``needs`` cannot express that; otherwise None.
        duration_s: Seconds after which it ends by itself.
        tolerated_s(topology): Seconds for which the cluster tolerates it without any impact.
        heal_timeout_s(cluster): Seconds that healing may take, if that can be longer than a boot.
        heal_untracked(cluster, **parameters): Called when a heal step finds no matching active fault. It undoes the
            same effect from another cause, such as fencing, and returns whether it could.
        undo_scripts, change: How an attached node undoes it by itself (``fenceline.faults.cluster_handle``).
        affected_part: The part of its targets that it affects, if not the whole machine: "fencing device".
        samples: Example parameters, from which chaos starts (``fenceline.faults.samples``).
        not_in_chaos: Why chaos generates it only for a profile that names it, if that is so.
        chaos_exclusion(topology): Why chaos never generates it with these parameters; otherwise None.
        on_serving_node: True if chaos campaigns must inject it on the node that currently runs the service, because
            it has no effect elsewhere. False if they must never do so.
    """

    __dataclass_fields__: ClassVar[dict[str, Any]]
    name: ClassVar[str]

    @property
    def targets(self) -> tuple[str, ...]: ...
    def impact(self, topology: Topology) -> Impact: ...
    def inject(self, cluster: ClusterHandle) -> None: ...
    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]: ...
    def heal(self, cluster: ClusterHandle) -> None: ...
    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]: ...


@dataclass(frozen=True)
class OnNode:
    """Base class of faults that target one machine, ``node``."""

    node: Node

    @property
    def targets(self) -> tuple[str, ...]:
        return (self.node,)


class TimeLimited:
    """Mixin for faults that end after their ``seconds`` parameter, even if they are not healed."""

    seconds: float

    @property
    def duration_s(self) -> float:
        """Seconds after which the fault ends."""
        return self.seconds


class OnCluster:
    """Mixin for faults that target no particular machine."""

    @property
    def targets(self) -> tuple[str, ...]:
        return ()


class HasEffect:
    """Mixin for faults that consist of one effect of the back end."""

    def effect(self, cluster: ClusterHandle) -> Effect:
        """Return the effect, from ``cluster.backend``."""
        raise NotImplementedError

    def inject(self, cluster: ClusterHandle) -> None:
        self.effect(cluster).inject(cluster)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self.effect(cluster).confirm(cluster, since_ns)

    def heal(self, cluster: ClusterHandle) -> None:
        self.effect(cluster).heal(cluster)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self.effect(cluster).confirm_healed(cluster)


def duration_of(fault: Fault) -> float | None:
    """Return the seconds after which a fault ends by itself, or None if only healing ends it."""
    return getattr(fault, "duration_s", None)


def affected_part_of(name: str) -> str:
    """Return the part of its targets that the named fault affects ("fencing device"), or "" for the whole machine."""
    return getattr(FAULTS.get(name), "affected_part", "")


def ending_fields(fault: Fault, topology: Topology) -> dict[str, Any]:
    """Return the fields of the ``fault.begin`` event that describe how a fault ends if it is not healed.

    Returns:
        The keys that apply, out of ``tolerated_s`` (seconds that the cluster tolerates it), ``lasts_s`` (seconds until
        it ends), ``once`` (it is over as soon as it is injected) and ``gone_with`` (the machines whose restart ends
        it).
    """
    event_fields: dict[str, Any] = {}
    tolerated_s = fault.tolerated_s(topology) if hasattr(fault, "tolerated_s") else 0.0
    if tolerated_s:
        event_fields["tolerated_s"] = tolerated_s
    if duration_of(fault) is not None:
        event_fields["lasts_s"] = duration_of(fault)
    if isinstance(fault, OneShot):
        event_fields["once"] = True
    elif machines := ended_by_restart_of(fault, topology):
        event_fields["gone_with"] = list(machines)
    return event_fields


#: All faults that can be injected, by name.
FAULTS: Registry[type[Fault]] = Registry("fault")


def fault(cls: type) -> type:
    """Class decorator that registers a fault under its ``name``.

    Raises:
        TypeError: If the name is taken or the class does not implement ``Fault``. Checking at import time avoids a
            failure after a cluster has been built.
    """
    name = getattr(cls, "name", None)
    subject = f"{cls.__name__}: the fault {name!r}"
    if not isinstance(name, str):
        raise TypeError(f'{cls.__name__}: a fault needs a name: add name: ClassVar[str] = "..."')
    if "__dataclass_fields__" not in vars(cls):
        raise TypeError(f"{subject} is not a dataclass: write @dataclass(frozen=True) between @fault and the class")
    if cast(str, cls.__doc__).startswith(f"{cls.__name__}("):  # the default docstring of a dataclass
        raise TypeError(f"{subject} has no docstring: add one, it becomes the entry in the fault reference")
    if not callable(getattr(cls, "impact", None)):
        raise TypeError(
            f"{subject} does not declare its impact: add impact(topology) -> Impact, so that the judge knows what to "
            "require of the cluster while the fault is active"
        )
    missing = [
        member for member in ("targets", "inject", "confirm", "heal", "confirm_healed") if not hasattr(cls, member)
    ]
    if missing:
        raise TypeError(f"{subject} has no {', no '.join(missing)}")
    for attribute in ("inject_steps", "heal_steps"):
        step_texts = getattr(cls, attribute, ())
        if not isinstance(step_texts, tuple) or not all(isinstance(step_text, StepText) for step_text in step_texts):
            raise TypeError(f'{subject}: {attribute} must be a tuple: (StepText("..."),)')
    types_of(cls)  # raises if a parameter has no type
    return FAULTS.register(name, cls)


def family_of(cls: type) -> tuple[str, str, str]:
    """Return the ``FAMILY`` of the module that defines a fault class: (title, how it is injected, how it is healed).

    The title up to its first comma, in lower case, is the family's key in chaos profiles.
    """
    return getattr(sys.modules[cls.__module__], "FAMILY", (cls.__module__, "by a plug-in", "see the plug-in"))


def make_fault(name: str, **parameters: Any) -> Fault:
    """Create the named fault from parameters as a user writes them.

    Raises:
        FaultError: If the fault or a parameter is unknown, or a value is out of range.
    """
    cls = FAULTS.get(name)
    if cls is None:
        raise FaultError(FAULTS.unknown_message(name))
    known = [field.name for field in fields(cls)]
    unknown = sorted(set(parameters) - set(known))
    if unknown:
        raise FaultError(f"fault {name}: no parameter {', '.join(unknown)}; there are {', '.join(known)}")
    required = (field.name for field in fields(cls) if field.default is field.default_factory is MISSING)
    if missing := [parameter for parameter in required if parameter not in parameters]:
        raise FaultError(f"fault {name}: give the missing parameter {', '.join(missing)}")
    try:
        return cls(**parse_parameters(cls, parameters))
    except (TypeError, ValueError) as error:
        raise FaultError(f"fault {name}: {error}") from error


_MAX_HEAL_RETRIES = 2  # a node that is fenced more often than this during healing is in a fence loop
_POWER_OFF_DELAY_S = 5.0  # a command fails as soon as its machine dies, but the driver reports that later


class FaultControl:
    """Injects and heals the faults of one cluster, and records them in the journal and the event log.

    ``before_change`` is called just before each injection and each healing.
    """

    def __init__(self, cluster: ClusterHandle, before_change: Callable[[], None] = lambda: None) -> None:
        self._cluster, self._before_change = cluster, before_change
        self._ids = itertools.count(1)
        self.active: list[ActiveFault] = []
        self.state = FaultState(cluster, self.active)

    @interruptible_only_at_waits()
    def inject(self, fault: Fault, generated: bool = False) -> ActiveFault:
        """Inject a fault and wait until it is confirmed.

        Args:
            fault: The fault to inject.
            generated: Whether a chaos campaign generated it. A generated fault is one of many, so the run stays valid
                if it has no effect.

        Raises:
            CommandIgnored: If the cluster accepts the fault's command and does not carry it out.
            FaultError: If the fault is refused, cannot be injected or has no effect. The run is then INVALID.
        """
        self._before_change()
        self.state.release_restarted_units(fault)
        log = self._cluster.log
        parameters = asdict(fault)
        refusal = self.refusal_reason(fault)
        if refusal is not None:
            # Nothing was injected, so there is no impact and nothing to heal. The judge must still see the attempt.
            fault_id = next(self._ids)
            log.add(
                FaultBegin(
                    id=str(fault_id),
                    fault=fault.name,
                    targets=list(fault.targets),
                    params=parameters,
                )
            )
            log.add(FaultUnconfirmed(id=str(fault_id), reason=refusal))
            raise FaultError(refusal)
        entry = self._cluster.journal.begin("fault", name=fault.name, parameters=parameters)
        fault_id = next(self._ids)
        begin_event = log.add(
            FaultBegin(
                id=str(fault_id),
                fault=fault.name,
                targets=list(fault.targets),
                params=parameters,
                impact=fault.impact(self._cluster.topology),
                is_generated=generated,
                **ending_fields(fault, self._cluster.topology),
            )
        )
        active = ActiveFault(fault_id, fault, entry, begin_event.t_ns)
        self.active.append(active)
        try:
            self._cluster.backend.undo.hold(self._cluster, fault)
            fault.inject(self._cluster)
            log.add(FaultInjected(id=str(fault_id)))
            active.evidence = fault.confirm(self._cluster, begin_event.t_ns)
        except FencelineError as error:
            log.add(
                FaultUnconfirmed(id=str(fault_id), reason=error.message, was_ignored=isinstance(error, CommandIgnored))
            )
            raise self._unconfirmed_error(active, error) from error
        log.add(FaultConfirmed(id=str(fault_id), evidence=active.evidence))
        return active

    def _unconfirmed_error(self, active: ActiveFault, error: FencelineError) -> FaultError:
        fault = active.fault
        subject = f"{fault.name} on {', '.join(fault.targets) or 'the cluster'}"
        if isinstance(error, CommandIgnored):
            return CommandIgnored(f"the cluster accepted {subject}, but did not complete it: {error.message}")
        for event in events_of(PoweredOff, self._cluster.log.events()):
            if event.node in fault.targets and event.t_ns >= active.begun_ns:
                return FaultError(
                    f"the fault {subject} was not confirmed, although {event.node} {event.description}: {error.message}"
                )
        return FaultError(f"the fault {subject} had no effect: {error.message}")

    def refusal_reason(self, fault: Fault) -> str | None:
        """Return why a fault cannot be injected into this cluster now, or None if it can."""
        from fenceline.faults.compatibility import incompatibility

        return incompatibility(fault, self._cluster.topology) or self.state.conflict(fault)

    @interruptible_only_at_waits()
    def heal(self, active: ActiveFault) -> None:
        """Heal one fault. Do nothing if it is already healed.

        Raises:
            FaultError: If that would end another fault. Nothing has changed then.
            FencelineError: If healing fails. The failure is logged, and the machines must not be reused.
        """
        self._before_change()  # first, because another thread may heal the fault meanwhile
        if active.healed:
            return
        if obstacle := self.state.heal_obstacle(active):
            raise FaultError(f"{active} cannot be healed now: {obstacle}")
        active.should_end = True
        log = self._cluster.log
        start_s = log.clock.now()
        try:
            evidence = self._heal_and_confirm(active)
        except FencelineError as error:
            log.add(FaultUnhealed(id=str(active.id), reason=error.message))
            raise
        active.healed = True
        self.active.remove(active)
        self._cluster.journal.done(active.entry)
        seconds = round(log.clock.now() - start_s, 3)
        log.add(FaultHealed(id=str(active.id), evidence=evidence, seconds=seconds))

    def _heal_and_confirm(self, active: ActiveFault) -> dict[str, Any]:
        """Heal a fault and return the evidence.

        Retry if a machine loses power meanwhile, because the cluster may still be fencing in response to the fault.
        """
        retries = _MAX_HEAL_RETRIES
        while True:
            start_ns = self._cluster.log.clock.now_ns()
            try:
                if heirs := self._undo(active):
                    # "left_to": the faults that still need the same state, the last of which will restore it.
                    return {"left_to": sorted({f"{heir.id} ({heir.fault.name})" for heir in heirs})}
                return active.fault.confirm_healed(self._cluster)
            except FencelineError as error:
                retries -= 1
                if retries >= 0 and self._has_lost_a_machine(active, start_ns, error):
                    continue
                if isinstance(error, CommandIgnored) and len(self.active) == 1:
                    # The fault is gone and no other hinders the cluster, so this is for the recovery check.
                    return {"not_recovered": error.message}
                raise

    def _undo(self, active: ActiveFault) -> list[ActiveFault]:
        """Bring the cluster to the state without ``active``. Return the faults that keep its effect from ending."""
        fault, state, topology = active.fault, self.state, self._cluster.topology
        claimed = {claim.resource for claim in claims_of(fault, topology)}
        # Nothing is left to undo in a machine that stays off, or of a setting that another fault has taken over.
        heirs = list(state.restore(map(PowerOf, healed_inside(fault, topology))).values())
        if heirs and not ended_by_restart_of(fault, topology) and claimed:
            raise FaultError(f"{heirs[0]} has taken its machine down meanwhile")
        heirs += filter(None, (state.holder_of(resource) for resource in claimed if isinstance(resource, str)))
        try:
            if not heirs:
                fault.heal(self._cluster)
        except FencelineError:
            with contextlib.suppress(FencelineError):  # a failed worker must not leave a pause or a cut behind
                state.restore(resource for resource in claimed if not isinstance(resource, str))
            raise
        for part, heir in state.restore(state.parts_of(active)).items():
            if isinstance(part, UnitOf) or (isinstance(part, PowerOf) and part in claimed):
                heirs.append(heir)
        return heirs

    def _has_lost_a_machine(self, active: ActiveFault, since_ns: int, error: FencelineError) -> bool:
        if self.state.machines_to_switch_on([active]):  # a power cut before the kernel has started leaves no event
            return True
        within = 0.0 if isinstance(error, FaultError) else _POWER_OFF_DELAY_S
        try:
            self._cluster.log.wait_for(is_event(PoweredOff), within, "a machine to lose power", since_ns)
        except Timeout:
            return False
        return True

    def heal_all(self) -> list[str]:
        """Heal all active faults, and return one message for each that could not be healed.

        A fault that fails to heal is retried after an older one has been healed, because the older one may have been
        the obstacle (for example, a node that is too slow to join).
        """
        problems: list[str] = []
        should_retry = False
        for active in self.in_healing_order(self.active):
            try:
                self.heal(active)
                should_retry = bool(problems)
            except FencelineError as error:
                problems.append(f"{active.fault.name}: {error.message}")
        return self.heal_all() if should_retry else problems

    def in_healing_order(self, faults: Iterable[ActiveFault]) -> Iterator[ActiveFault]:
        """Yield ``faults`` while the caller heals them: each time the newest one that no other fault obstructs."""
        remaining = sorted(faults, key=lambda active: -active.id)
        while remaining:
            chosen = next((active for active in remaining if not self.state.heal_obstacle(active)), remaining[0])
            remaining.remove(chosen)
            yield chosen

    @property
    def blocking_recovery(self) -> list[ActiveFault]:
        """The active faults that keep the cluster from recovering.

        These have a lasting impact and have not ended by themselves. A slow fence device or a moved service does not
        count.
        """
        topology = self._cluster.topology
        lasting = (active for active in self.active if not active.fault.impact(topology).is_transient)
        faults = [active for active in lasting if isinstance(active.fault, OneShot) or self.state.held_by(active)]
        records = fault_records(History(self._cluster.log.events(), topology)) if faults else ()
        over = {record.begin.id for record in records if record.span.end_ns < FOREVER}
        return [active for active in faults if str(active.id) not in over]

    def active_by_name(self, name: str) -> list[ActiveFault]:
        """Return the active faults with the given name."""
        return [active for active in self.active if active.fault.name == name]


def wait_for_event(cluster: ClusterHandle, predicate: Callable, within: float, what: str, since_ns: int) -> float:
    """Wait for an event that confirms a fault, and return the seconds waited.

    Args:
        cluster: The cluster whose event log is watched.
        predicate: Selects the event.
        within: Timeout in seconds.
        what: Description of the event, for the error message.
        since_ns: Earlier events are ignored.

    Raises:
        FaultError: If no such event arrives in time.
    """
    try:
        return cluster.log.wait_for(predicate, within, what, since_ns)[1]
    except Timeout as error:
        raise FaultError(f"not confirmed: {error.message}") from error


def wait_until_shown(
    cluster: ClusterHandle, is_shown: Callable[[], bool], within: float, what: str, error: type[FaultError] = FaultError
) -> float:
    """Wait until the cluster shows the result of a command, and return the seconds waited.

    A query that fails is repeated, because a node may hang or be fenced while it carries the command out.

    Raises:
        error: If ``is_shown`` is not true within ``within`` seconds.
    """

    def is_answered_and_shown() -> bool:
        try:
            return is_shown()
        except UnreadableOutput:
            raise
        except (ClusterError, MachineError, Timeout):
            return False

    return cluster.poll(is_answered_and_shown, within, what, error)


def wait_for_reaction(cluster: ClusterHandle, has_reacted: Callable[[], bool], within: float) -> bool:
    """Give the cluster ``within`` seconds to react to a fault before the next step, and return whether it did.

    A missing reaction is no error of the fault. The steps and the invariants judge it.
    """
    try:
        cluster.poll(has_reacted, within, "the cluster to react", FaultError)
    except (FaultError, ClusterError, MachineError, Timeout):  # a node may be fenced while it is asked
        return False
    return True
