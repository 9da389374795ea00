"""Judge the event log while the scenario is still running."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.aliases import current_invariant
from fenceline.core.errors import FencelineError
from fenceline.judge.expectations import check
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.outages import certain_outages, client_outages
from fenceline.model.verdict import CheckResult, Outage, Verdict
from fenceline.scenario.timed_assertions import DeadlineMissed


class InterimJudge:
    """Judges the log of a scenario so far."""

    def __init__(self, context: Any) -> None:
        self._context = context

    def check(self, invariant: str) -> CheckResult:
        """Return the check result for ``invariant``, ignoring whether the scenario expects a violation."""
        events = [event for event in self._context.run.log.complete_events() if event.kind != "expect"]
        # run only this check: it may be called ten times per second, and the observers share the interpreter
        return check(invariant, History(events, self._context.cluster.topology))

    def check_with_state(self, invariant: str) -> CheckResult:
        """Like ``check``, but first query the cluster's status if ``invariant`` cannot be checked without it."""
        invariant = current_invariant(invariant)
        if invariant in INVARIANTS and INVARIANTS[invariant].needs_status:
            with contextlib.suppress(FencelineError):
                self._context.cluster.state()
        return self.check(invariant)

    def decided_check(self, invariant: str) -> CheckResult:
        """Like ``check``, but wait up to 2 s for events that decide an UNKNOWN result."""
        results: list[CheckResult] = []

        def is_decided() -> bool:
            results[:] = [self.check(invariant)]
            return results[0].verdict is not Verdict.UNKNOWN

        with contextlib.suppress(DeadlineMissed):
            self._context.cluster.poll(is_decided, 2.0, f"a check result for {invariant}", DeadlineMissed)
        return results[0]

    def is_violated(self, invariant: str) -> bool:
        """Return whether the log shows a violation of ``invariant``, expected or not."""
        return self.check(invariant).verdict is Verdict.FAIL

    def outages(self, service: str) -> list[Outage]:
        """Return the outages of ``service`` so far."""
        history = History(self._context.run.log.complete_events(), self._context.cluster.topology)
        return list(certain_outages(client_outages(history, service)))
