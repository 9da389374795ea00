"""The moments from which a scenario's steps count: the last fault or heal, and the begin of the ``When`` before a
``Then``."""

from __future__ import annotations

from fenceline.observe.log import EventLog


class Moments:
    """Those of the scenario that ``log`` is about; all in ns of its clock."""

    def __init__(self, log: EventLog) -> None:
        self._log = log
        self._kind = ""
        self._step_ns = self._whens_ns = self._last_fault_ns = self._made_ns = 0

    def step_begins(self, kind: str) -> None:
        """A step begins which is a ``given``, a ``when`` or a ``then``."""
        now = self._log.clock.now_ns()
        if kind == "when" and self._kind != "when":
            self._whens_ns = now
        self._kind, self._step_ns = kind, now if kind == "when" else 0

    def was_awaited(self) -> None:
        """What happened so far is what the scenario waited for: a ``Then`` that forbids it means what comes after."""
        self._whens_ns = self._log.clock.now_ns()

    def fault_now(self) -> None:
        """A fault is made now, or was healed."""
        self.last_fault_ns = self._log.clock.now_ns()

    @property
    def last_fault_ns(self) -> int:
        """When the last fault was made, or healed: what is to come within so many seconds counts from here."""
        return self._last_fault_ns

    @last_fault_ns.setter
    def last_fault_ns(self, ns: int) -> None:
        self._last_fault_ns, self._made_ns = ns, min(ns, self._step_ns or ns)

    @property
    def made_ns(self) -> int:
        """When the step began that made the last fault, or healed it, which takes seconds: what a cable that is cut for
        a moment costs may have come before it was in again."""
        return self._made_ns

    @property
    def in_force_ns(self) -> int:
        """Since when the last fault is in force: what a client asked in the moments that its injection took may still
        have been answered as before it."""
        return max((event.t_ns for event in self._log.events()
                    if event.kind == "fault.injected" and event.t_ns >= self.last_fault_ns), default=self.last_fault_ns)

    @property
    def whens_ns(self) -> int:
        """When the first of the ``When`` before this ``Then`` began, or the last fault, if that was earlier."""
        return min(self._whens_ns or self.last_fault_ns, self.last_fault_ns)
