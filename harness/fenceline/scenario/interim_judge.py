"""Judge the event log while the scenario is still running."""

from __future__ import annotations

import contextlib
from typing import Any

from fenceline.core.errors import FencelineError, Timeout, Undecided
from fenceline.core.wait import Deadline
from fenceline.judge.declarations import check
from fenceline.judge.exemptions.slowdowns import may_be_degraded_by_fault
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.downtime import RECOVERED_AFTER_NS, STEADY_NS, UNSTEADY_SHARE, steady_ns
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents
from fenceline.judge.timeline.outages import service_outages
from fenceline.judge.timeline.requests import DIRECT, SLOW_NS, WRITES
from fenceline.judge.timeline.resources import serves_clients
from fenceline.model.event import Declaration, Event, Request, is_event
from fenceline.model.verdict import CheckResult, Incident, Outage, Verdict
from fenceline.observe.appends import APPEND_TIMEOUT_S
from fenceline.scenario.timed_assertions import DeadlineMissed

#: The current write may time out, and so may the next one.
_RESULT_TIMEOUT_S = 3 * APPEND_TIMEOUT_S


class InterimJudge:
    """Judges the log of a scenario so far."""

    def __init__(self, context: Any) -> None:
        self._context = context

    def check(self, invariant: str) -> CheckResult:
        """Return the check result for ``invariant``, ignoring whether the scenario expects a violation."""
        events = [event for event in self._context.run.log.complete_events() if not isinstance(event, Declaration)]
        # run only this check: it may be called ten times per second, and the observers share the interpreter
        return check(invariant, History(events, self._context.cluster.topology))

    def check_with_state(self, invariant: str) -> CheckResult:
        """Like ``check``, but first query the cluster's status if ``invariant`` cannot be checked without it."""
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

    def incidents(self, service: str) -> list[Incident]:
        """Return the incidents of ``service``, once the requests that are under way have ended."""
        return incidents(self._history(service, self._context.clock.now_ns() + SLOW_NS), service)

    def _history(self, service: str, known_until_ns: int) -> History:
        """Return the log, once a read and a write sent to ``service`` after ``known_until_ns`` have ended.

        A request that hangs is in the log only when it has timed out.
        """
        log = self._context.run.log
        is_request = is_event(Request, service=service)
        kinds = {event.kind for event in log.events() if is_request(event)}
        for kind in sorted(kinds & {DIRECT, WRITES}):

            def is_result(event: Event, kind: str = kind) -> bool:
                return is_request(event) and event.kind == kind and event.sent_ns > known_until_ns

            with contextlib.suppress(Timeout):  # the check "evidence" reports a client that has stalled
                log.wait_for(is_result, _RESULT_TIMEOUT_S, f"a request to {service} to end", known_until_ns)
        self._context.cluster.client.wait_for_open_probes(service, known_until_ns - STEADY_NS)
        return History(log.complete_events(), self._context.cluster.topology)

    def worst_incident(self, service: str, limit_s: float) -> Incident | None:
        """Return the incident with the most downtime, once ``service`` has recovered or one exceeds ``limit_s``.

        Raises:
            Undecided: If no client probes the service, or it keeps failing too few requests to reach the limit.
        """
        context = self._context
        if not serves_clients(context.cluster.topology.services[service]):
            raise Undecided(f"no client can probe {service}, so its downtime is unknown: give it a port or a probe")
        context.settle()
        deadline = Deadline(context.clock, 2 * limit_s + 2 * _RESULT_TIMEOUT_S)
        while True:
            asked_ns = context.clock.now_ns()
            so_far = self.incidents(service)
            worst = max(so_far, key=lambda incident: incident.seconds, default=None)
            if worst is None or worst.seconds > limit_s:
                return worst
            end_ns = so_far[-1].end_ns
            if end_ns is not None and (end_ns + RECOVERED_AFTER_NS <= asked_ns or not deadline.remaining_s):
                return worst
            if not deadline.remaining_s:
                raise Undecided(f"{service} has been down for {worst.seconds:.2f} s so far, and requests still fail")

    def steady_since_ns(self, service: str, reply_ns: int, due_ns: int) -> int | None:
        """Return when the outage around a good reply at ``reply_ns`` ended, or None if it lasts beyond ``due_ns``.

        That is later than the reply if it was a stray one, or if writes or a share of the reads still failed.
        """
        end_ns: int | None = reply_ns
        watch_ns = steady_ns(self._context.cluster.topology, service)
        while True:
            asked_ns = self._context.clock.now_ns() if end_ns is None else end_ns
            end_ns = _steady_since_ns(self._history(service, asked_ns + watch_ns), service, reply_ns)
            if asked_ns > due_ns or (end_ns is not None and end_ns <= asked_ns):
                return end_ns

    def last_return_ns(self, service: str, reply_ns: int, due_ns: int) -> int | None:
        """Like ``steady_since_ns``, but for the latest outage if one began after the good reply at ``reply_ns``."""
        history = self._history(service, self._context.clock.now_ns())
        starts_ns = (outage.start_ns for outage in _notable_outages(history, service))
        return self.steady_since_ns(service, max([reply_ns, *starts_ns]), due_ns)


def _notable_outages(history: History, service: str) -> list[Outage]:
    return [
        outage
        for outage in service_outages(history, service)
        if outage.failed_share >= UNSTEADY_SHARE and not may_be_degraded_by_fault(history, outage)
    ]


def _steady_since_ns(history: History, service: str, since_ns: int) -> int | None:
    """Return the end of the series of outages and degraded periods around ``since_ns``, or None if it goes on."""
    for outage in _notable_outages(history, service):
        if outage.start_ns < since_ns + steady_ns(history.topology, service):
            if outage.end_ns is None:
                return None
            since_ns = max(since_ns, outage.end_ns)
    return since_ns
