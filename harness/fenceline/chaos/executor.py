"""Executes a schedule (a list of timed faults) on a scenario's cluster, with one thread for each action.

An action that is impossible at its time is skipped, for example if its target is powered off. Skipped actions and
faults without effect are recorded in the event log.
"""

from __future__ import annotations

import contextlib
import math
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.profile import PROFILES, load_profile
from fenceline.chaos.schedule import (
    ACTIVE_NODE_NOW,
    Action,
    Schedule,
    resolve_roles,
    save_schedule,
    service_of,
)
from fenceline.chaos.states import StateTracker, track_states
from fenceline.core.clock import Flag, Task
from fenceline.core.errors import ClusterError, CommandIgnored, FaultError, FencelineError
from fenceline.core.project import current_project
from fenceline.faults import ActiveFault, duration_of, make_fault
from fenceline.model.event import EpisodeAction, EpisodeBegin, EpisodeEnd, Event, SkippedAction
from fenceline.model.topology import Topology
from fenceline.scenario.anchors import AnchoredAction, anchor_predicate
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.windows import Change

#: How long the last actions may take to end. Healing may have to wait for a boot, and be repeated. Emulated machines
#: get longer.
_STOP_TIMEOUT_S = 240.0
_OBSTACLE_POLL_S = 0.5
#: Returns why this host cannot inject the fault of that name, or None if it can.
UnsupportedReason = Callable[[str], str | None]


def _always_supported(fault: str) -> str | None:
    return None


@dataclass
class ScheduleExecutor:
    """Executes ``schedule`` on the cluster of ``context``.

    Attributes:
        heals_all: Whether faults without a duration are healed when the schedule ends. Otherwise they stay active until
            the scenario ends.
        confirmed: The number of faults that have taken effect.
    """

    context: ScenarioContext
    schedule: Schedule
    unsupported_reason: UnsupportedReason = _always_supported
    heals_all: bool = False
    confirmed: int = 0
    tracker: StateTracker = field(init=False)
    _finished: Flag = field(init=False)
    _should_heal: bool = True
    _start_ns: int | None = None
    _second: int = 0  # the timed actions before it have their threads
    _threads: list[Task] = field(default_factory=list)
    _armed: list[AnchoredAction] = field(default_factory=list)
    _obstructed: list[ActiveFault] = field(default_factory=list)  # at the end of the schedule
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.tracker = StateTracker(self.context.cluster.topology)
        self._finished = Flag(self.context.clock)

    def run(self) -> StateTracker:
        """Execute all actions, and return the tracker with the states that the cluster went through.

        Raises:
            ClusterError: If an action did not end in time.
        """
        log = self.context.run.log
        try:
            with self.context.windows.acting(Change.FAULT):
                self.run_until(self.schedule.last_second)
                self._start_actions_before(math.inf)
                self._wait()
        except KeyboardInterrupt:
            self._should_heal = False  # The cluster is about to be removed, so healing would only waste time.
            raise
        finally:
            self._finished.set()
            self._stop()
            with contextlib.suppress(ValueError):
                log.listeners.remove(self._on_event)
        with self.context.windows.acting(Change.HEAL):  # so that a step can count from here
            log.add(EpisodeEnd(schedule=self.schedule.key, trace=self.tracker.states))
        return self.tracker

    def run_until(self, second: int) -> None:
        """Execute the schedule up to ``second``, which must not be after its ``last_second``.

        Actions are started second by second, so nothing that has happened depends on the later ones. ``schedule`` may
        then be replaced with one that has these seconds in common with it (``Schedule.shared_seconds``).
        """
        if self._start_ns is None:
            self._begin()
        while self._second < second:
            self._start_actions_before(self._second + 1)
            self._second += 1
            self.context.clock.sleep(self._second - self._elapsed_s())

    def _begin(self) -> None:
        log, schedule = self.context.run.log, self.schedule
        self._start_ns = log.add(EpisodeBegin(seed=schedule.seed, profile=schedule.profile, mode=schedule.mode)).t_ns
        with self._lock:
            self.tracker = track_states(log.events(), self.context.cluster.topology)
            log.listeners.append(self._on_event)
        for number, action in enumerate(schedule.actions):
            if action.after is not None:
                self._armed.append(self._arm(number, action))

    def _elapsed_s(self) -> float:
        assert self._start_ns is not None
        return (self.context.clock.now_ns() - self._start_ns) / 1e9

    def _on_event(self, event: Event) -> None:
        with self._lock:
            self.tracker.add_event(event)

    # Threads.

    def _start_actions_before(self, end_s: float) -> None:
        for number, action in enumerate(self.schedule.actions):
            if action.at is not None and self._second <= action.at < end_s:
                run = partial(self._execute_at, action.at, number, action)
                self._threads.append(Task(self.context.clock, run, str(action)))

    def _execute_at(self, at_s: float, number: int, action: Action) -> None:
        if self._finished.wait(max(0.0, at_s - self._elapsed_s())):
            self._skip(number, action, f"the schedule has ended; its `length` is {self.schedule.length:g} s")
        else:
            self._execute_guarded(number, action)

    def _skip(self, number: int, action: Action, reason: str) -> None:
        self.context.run.log.add(SkippedAction(number=number, fault=action.fault, reason=reason))
        self.context.progress(f"  {action.fault}: skipped: {reason}")

    def _arm(self, number: int, action: Action) -> AnchoredAction:
        assert action.after is not None
        return AnchoredAction(
            self.context.run.log,
            anchor_predicate(action.after, self._resolve_node),
            action.delay,
            lambda: self._execute_guarded(number, action),
            str(action),
        )

    def _wait(self) -> None:
        """Wait until all actions are done, or the schedule's length is over."""

        def remaining_s() -> float:
            return max(0.0, self.schedule.length - self._elapsed_s())

        for thread in self._threads:
            thread.join(remaining_s())
        for anchored in self._armed:
            with contextlib.suppress(FaultError):  # The event that it waits for may never occur.
                anchored.wait(remaining_s())
        if self.schedule.full_length:
            self.context.clock.sleep(remaining_s())

    def _stop(self) -> None:
        cluster = self.context.cluster
        extra_times_s = [
            active.fault.heal_timeout_s(cluster)
            for active in cluster.faults.active
            if hasattr(active.fault, "heal_timeout_s")
        ]
        deadline_ns = self.context.clock.now_ns() + round((_STOP_TIMEOUT_S + sum(extra_times_s)) * 1e9)

        def remaining_s() -> float:
            return max(0.0, (deadline_ns - self.context.clock.now_ns()) / 1e9)

        for anchored in self._armed:
            anchored.disarm(remaining_s())
        for thread in self._threads:
            thread.join(remaining_s())
        hung = [thread.name for thread in self._threads if thread.is_alive]
        if hung:
            raise ClusterError(f"an action of the schedule did not end: {'; '.join(hung)}")
        for active in cluster.faults.in_healing_order(self._obstructed):
            self._heal(active)

    def _execute_guarded(self, number: int, action: Action) -> None:
        try:
            self._execute(number, action)
        except Exception as error:  # An error must not vanish with its thread.
            self.context.run.broken(error)

    # One action.

    def _execute(self, number: int, action: Action) -> None:
        fault, reason = self._prepare(action)
        if fault is None:
            self._skip(number, action, reason)
            return
        active = self._inject(number, action, fault)
        if active is None:
            return
        seconds = action.lasts if action.lasts is not None else duration_of(fault) or None
        if seconds is None and not self.heals_all:
            return
        self._finished.wait(self.schedule.length if seconds is None else seconds)
        self._heal_when_possible(active)

    def _heal_when_possible(self, active: ActiveFault) -> None:
        """Heal ``active``. Wait while another fault obstructs that, even if that begins during the healing."""
        cluster, state = self.context.cluster, self.context.cluster.faults.state

        def must_wait() -> bool:
            if state.heal_obstacle(active):
                return True
            if not active.should_end:
                return False
            # An attempt has failed. It may have needed any machine, or a node that can start a program.
            return any(map(state.keeping_down, cluster.machines)) or state.shares_machine(active)

        was_hindered = state.shares_machine(active)  # the other fault may end before the attempt does
        self._heal(active)
        while not active.healed and (was_hindered or must_wait()):
            if self._finished.wait(_OBSTACLE_POLL_S):
                self._obstructed.append(active)
                return
            if not must_wait():
                was_hindered = state.shares_machine(active)
                self._heal(active)

    def _heal(self, active: ActiveFault) -> None:
        if not self._should_heal or self.context.cluster.faults.state.heal_obstacle(active):
            return
        try:
            self.context.cluster.faults.heal(active)
        except FencelineError as error:  # It is logged, and healing is tried again at the end.
            self.context.progress(f"  {active.fault.name}: not healed yet: {error.message}")

    def _prepare(self, action: Action) -> tuple[Any | None, str]:
        """Return (the fault of ``action``, ""), or (None, why it is skipped).

        Roles in its parameters, such as "the standby", are replaced with node names.
        """
        if action.not_converted:
            return None, action.not_converted
        cluster = self.context.cluster
        try:
            fault = make_fault(action.fault, **resolve_roles(action.fault, action.parameters, self._resolve_node))
        except FencelineError as error:
            return None, error.message
        reason = self.unsupported_reason(action.fault) or cluster.faults.refusal_reason(fault)
        off = [node for node in fault.targets if node in cluster.machines and not cluster.is_running(node)]
        if reason is None and off:
            reason = f"{', '.join(off)} is not running"
        # False means that the fault must not target the active node, such as a move to where the service already runs.
        if reason is None and getattr(fault, "on_serving_node", None) is False:
            serving = self._active_node(getattr(fault, "service", self._service))
            reason = f"{serving} is already the active node" if serving in fault.targets else None
        return (None, reason) if reason else (fault, "")

    def _resolve_node(self, text: str) -> str:
        if text != ACTIVE_NODE_NOW:
            name = text.removeprefix("node ")
            return name if name in self.context.cluster.topology.nodes else self.context.node(text)
        active_node = self._active_node(self._service)
        if active_node is None:
            raise FaultError(f"no node is running {self._service} now")
        return active_node

    @property
    def _service(self) -> str:
        return service_of(self.context.cluster.topology, self.schedule.service)

    def _active_node(self, service: str) -> str | None:
        with self._lock:
            return self.tracker.active_node(service)

    def _inject(self, number: int, action: Action, fault: Any) -> ActiveFault | None:
        """Inject ``fault`` and return it. If it is not confirmed, undo it and return None."""
        faults = self.context.cluster.faults
        earlier_ids = [active.id for active in faults.active]
        self._record_situation(number, action, fault)
        self.context.progress(f"  {action.fault} {' '.join(fault.targets)}".rstrip())
        try:
            active = faults.inject(fault, generated=True)
        except FaultError as error:
            self.context.progress(f"  {error.message}")
            if isinstance(error, CommandIgnored):
                with self._lock:
                    self.confirmed += 1
            for leftover in [
                candidate for candidate in faults.active if candidate.id not in earlier_ids and candidate.fault is fault
            ]:
                self._heal_when_possible(leftover)
            return None
        with self._lock:
            self.confirmed += 1
        return active

    def _record_situation(self, number: int, action: Action, fault: Any) -> None:
        """Log the cluster's state, the targets' roles and the active faults just before ``fault`` is injected."""
        with self._lock:
            state, activity = str(self.tracker.state), self.tracker.activity
            roles = {str(node): self.tracker.role(node, action.fault) for node in fault.targets} or {
                "": self.tracker.role(None, action.fault)
            }
        self.context.run.log.add(
            EpisodeAction(
                number=number,
                fault=action.fault,
                when=action.when,
                state=state,
                doing=activity,
                roles=roles,
                active_faults=sorted(active.fault.name for active in self.context.cluster.faults.active),
            )
        )


def step_schedule(
    topology: Topology,
    service: str,
    profile: str,
    seconds: float,
    seed: int,
    topology_name: str | None = None,
    changes: dict[str, Any] | None = None,
) -> Schedule:
    """Return the schedule of a scenario's chaos step. See ``ScheduleGenerator`` for the last two arguments.

    Raises:
        ProfileError: If there is no such profile.
        FaultError: If no fault of the profile applies to the topology.
    """
    loaded = load_profile(profile, (current_project().root / PROFILES,))
    generator = ScheduleGenerator(topology, loaded, service, profile, changes, topology_name)
    # The scenario's clients are probing already, at their own rate.
    return generator.generate(seed, seconds).model_copy(update={"probe_interval": None})


def run_chaos(context: ScenarioContext, profile: str, seconds: float, seed: int) -> None:
    """Generate a schedule from ``profile``, save it in the run folder, and execute it on the scenario's cluster.

    Raises:
        ProfileError: If there is no such profile.
        FaultError: If no fault of the profile applies to the topology, or none took effect.
    """
    topology = context.written_topology or context.cluster.topology
    schedule = step_schedule(topology, context.service, profile, seconds, seed, *context.given)
    save_schedule(schedule, context.run.folder)
    unsupported_reason = partial(context.pool.unsupported_reason, context.cluster)
    executor = ScheduleExecutor(context, schedule, unsupported_reason, heals_all=True)
    executor.run()
    if not executor.confirmed:
        raise FaultError(f"none of the {len(schedule.actions)} chaos actions took effect")
