"""The judge, asked while a scenario goes on."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.judge.expectations import check
from fenceline.judge.timeline.history import build_history
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.verdict import judge
from fenceline.model.verdict import CheckResult, Outage, Verdict
from fenceline.scenario.demands import NotInTime


class InterimJudge:
    """What the judge says of the log of ``scene`` so far."""

    def __init__(self, context: Any) -> None:
        self._scene = context

    def finding(self, promise: str) -> CheckResult:
        """What it finds on ``promise``, whether the scenario expects it to break or not."""
        events = [event for event in self._scene.run.log.events() if event.kind != "expect"]
        # this check alone: the observers share the interpreter with us, and this may be asked ten times a second
        return check(promise, build_history(events, self._scene.cluster.topology))

    def asked_finding(self, promise: str) -> CheckResult:
        """As ``finding``, for who waits for ``promise`` to break: where that shows only to who asks the cluster for its
        state, it is asked before."""
        if promise in INVARIANTS and INVARIANTS[promise].needs_status:
            with contextlib.suppress(FencelineError):
                self._scene.cluster.state()
        return self.finding(promise)

    def settled_finding(self, promise: str) -> CheckResult:
        """As ``finding``; where that is open, the events of the next 2 s may decide it."""
        found: list[CheckResult] = []

        def is_decided() -> bool:
            found[:] = [self.finding(promise)]
            return found[0].verdict is not Verdict.UNKNOWN
        with contextlib.suppress(NotInTime):
            self._scene.cluster.poll(is_decided, 2.0, f"a finding on {promise}", NotInTime)
        return found[0]

    def is_broken(self, promise: str) -> bool:
        """Whether the log shows ``promise`` to be broken, expected or not."""
        return self.finding(promise).verdict is Verdict.FAIL

    def outages(self, service: str) -> list[Outage]:
        """What the clients of ``service`` lost so far."""
        found = judge(self._scene.run.log.events(), self._scene.cluster.topology).outages
        return [outage for outage in found if outage.service == service]
