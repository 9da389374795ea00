"""The times from which a scenario's steps count: the last fault or healing, and the start of the last When steps."""

from __future__ import annotations

from fenceline.judge.timeline.causes import COMMAND
from fenceline.judge.timeline.intervals import to_ns
from fenceline.model.event import FaultBegin, FaultHealed, HealthCheck, events_of
from fenceline.observe.log import EventLog


class ReferenceTimes:
    """The reference times of a scenario, in nanoseconds on the clock of ``log``."""

    def __init__(self, log: EventLog) -> None:
        self._log = log
        self._kind, self._awaited_ns = "", 0
        self._step_ns = self._when_steps_start_ns = self._last_fault_ns = self._fault_step_start_ns = 0
        #: {service: when it last arrived at a node, as a step had expected}
        self.arrivals_ns: dict[str, int] = {}

    def mark_step_start(self, kind: str) -> None:
        """Note the start of a step of ``kind``: given, when or then."""
        now = self._log.clock.now_ns()
        if kind == "when" and self._kind != "when":
            self._when_steps_start_ns = now
        self._kind, self._step_ns = kind, now if kind == "when" else 0

    def mark_awaited_fencing(self) -> None:
        """Note that a When step has just waited for a fencing."""
        self._awaited_ns = self._log.clock.now_ns()

    def mark_healing(self, start_ns: int) -> None:
        """Note the start of the last healing since ``start_ns``. Its confirmation may have taken as long as a boot."""
        starts_ns = (healed.t_ns - to_ns(healed.seconds) for healed in events_of(FaultHealed, self._log.events()))
        self.last_fault_ns = max([start_ns, *starts_ns])

    def mark_fault(self) -> None:
        """Note that a fault is injected now."""
        self.last_fault_ns = self._log.clock.now_ns()

    @property
    def last_fault_ns(self) -> int:
        """When the last injection or healing began. "Within N seconds" counts from here."""
        return self._last_fault_ns

    @last_fault_ns.setter
    def last_fault_ns(self, ns: int) -> None:
        self._last_fault_ns, self._fault_step_start_ns = ns, min(ns, self._step_ns or ns)

    @property
    def fault_step_start_ns(self) -> int:
        """When the step began that injected or healed the last fault.

        Such a step can take seconds: the effect of a briefly cut cable may come before the cable is restored.
        """
        return self._fault_step_start_ns

    @property
    def fault_injected_ns(self) -> int:
        """When the injection of the last fault finished. Probes sent during the injection may still have succeeded."""
        return max(
            (
                event.t_ns
                for event in self._log.events()
                if event.kind == "fault.injected" and event.t_ns >= self.last_fault_ns
            ),
            default=self.last_fault_ns,
        )

    @property
    def when_steps_start_ns(self) -> int:
        """When the When steps before the current Then step began, or the time of the last fault if that is earlier."""
        return min(self._when_steps_start_ns or self.last_fault_ns, self.last_fault_ns)

    @property
    def unawaited_fencings_start_ns(self) -> int:
        """Like ``when_steps_start_ns``, but after a fencing that a When step awaited, if another action followed."""
        return max(self.when_steps_start_ns, min(self._awaited_ns, self.last_fault_ns))

    @property
    def round_start_ns(self) -> int:
        """Like ``when_steps_start_ns``, without earlier rounds. An action after a healing or a recovery begins a round.

        A failover or a failback in an earlier round proves nothing about the last one.
        """
        start_ns, has_ended = self.when_steps_start_ns, False
        for event in [event for event in self._log.events() if event.t_ns >= start_ns]:
            if isinstance(event, FaultBegin) and has_ended:
                start_ns, has_ended = event.t_ns, False
            elif isinstance(event, FaultHealed):
                has_ended |= not str(event.id).startswith(COMMAND)  # a command is over as soon as it returns
            elif isinstance(event, HealthCheck):
                has_ended |= not event.problems
        return start_ns
