"""Assertions for steps: something happens within a time, or does not happen.

Deadlines usually count from the last fault before the step. A fault that another thread injects while the step waits
moves no deadline. If waiting for host CPUs could explain a missed deadline, the result is undecided.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TYPE_CHECKING

from fenceline.core.errors import CheckFailed, ClusterError, FencelineError, Timeout, Undecided
from fenceline.judge.timeline.history import first_ns
from fenceline.judge.timeline.host_load import NEGLIGIBLE_S, host_delay_s
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Event, FaultBegin, FaultHealed, Request, events_of, good_reply
from fenceline.model.verdict import CheckResult, Verdict
from fenceline.observe.log import EventLog

if TYPE_CHECKING:
    from fenceline.cluster.cluster import Cluster


class DeadlineMissed(CheckFailed):
    """The cluster missed a step's deadline."""


class TimedAssertions:
    """Assertions about the ``log`` of ``cluster``. Deadlines count from ``begin_ns``, usually the last fault."""

    def __init__(self, log: EventLog, cluster: Cluster, begin_ns: int) -> None:
        self._log, self._cluster, self.begin_ns = log, cluster, begin_ns

    def expect_event(self, predicate: Callable[[Event], bool], within: float, what: str, since_ns: int = 0) -> Event:
        """Assert that a matching event occurs within ``within`` seconds, and return it.

        Events count from ``begin_ns``, or from ``since_ns`` if given. That allows for an event during a fault that only
        ended at ``begin_ns``.

        Raises:
            AssertionError: If the event did not occur, or occurred too late.
        """
        try:
            event, _ = self._log.wait_for(
                predicate, max(0.0, within - self._elapsed_s()), what, since_ns or self.begin_ns
            )
        except Timeout:
            raise self._timeout_error(
                f"{what}: not within {within:g} s of the fault", within, self._event_waiter(predicate, what)
            ) from None
        elapsed_s = (event.t_ns - self.begin_ns) / 1e9
        if elapsed_s > within:
            message = f"{what}: too late, after {elapsed_s:.1f} s; {within:g} s were allowed"
            raise self._lateness_error(message, within, event.t_ns)
        self._cluster.progress(
            f"{what}: {elapsed_s:.2f} s after the fault"
            if elapsed_s >= 0
            else f"{what}: {-elapsed_s:.2f} s before the fault was over"
        )
        return event

    def expect_in_time(self, happened_ns: Callable[[int], int | None], within: float, what: str) -> int:
        """Assert that ``what`` happens within ``within`` seconds, and return its time.

        ``happened_ns`` takes the deadline, waits, and returns the time, or None if the deadline has passed.

        Raises:
            AssertionError: If it did not happen, or happened too late.
            Undecided: If the host's load could explain the delay.
        """
        due_ns = self.begin_ns + round(within * 1e9)
        at_ns = happened_ns(due_ns)
        if at_ns is None or at_ns > due_ns:
            message = f"{what}: not within {within:g} s of the fault"
            raise self._lateness_error(message, within, at_ns or self._log.clock.now_ns())
        return at_ns

    def expect_no_event(self, predicate: Callable[[Event], bool], seconds: float, what: str) -> None:
        """Assert that no matching event has occurred since ``begin_ns``, or occurs in the next ``seconds``.

        Raises:
            AssertionError: If one does.
        """
        try:
            event, _ = self._log.wait_for(predicate, seconds, what, self.begin_ns)
        except Timeout:
            return
        elapsed_s = (event.t_ns - self.begin_ns) / 1e9
        raise CheckFailed(f"{what}, {elapsed_s:.1f} s after the fault: {_event_text(event)}")

    def expect_condition(self, condition: Callable[[], bool], within: float, what: str) -> float:
        """Assert that ``condition``, which no event announces, becomes true in time. Return the seconds it took.

        Raises:
            AssertionError: If it did not.
            Undecided: If it is true, but was first checked after the deadline.
        """

        def is_true() -> bool:
            try:
                return condition()
            except FencelineError:
                return False  # a cluster may not report its state during a failover

        first_check_s = self._elapsed_s()
        try:
            self._cluster.poll(is_true, max(0.0, within - first_check_s), what, DeadlineMissed)
        except DeadlineMissed:  # its message has only what was left of the time
            message = f"waited {within:g} s for {what}"
            raise self._timeout_error(message, within, self._condition_waiter(is_true, what)) from None
        return self._check_deadline(first_check_s, within, what)

    def expect_violation(self, invariant: str, within: float, check: Callable[[], CheckResult], since_ns: int) -> None:
        """Assert that the log shows a violation of ``invariant`` within ``within`` seconds. ``check`` judges the log.

        A violation before ``since_ns`` does not count if its faults were healed and others were injected.

        Raises:
            AssertionError: If there is no violation, or it came later.
            Undecided: If the host's load could explain the delay, or the check's result is UNKNOWN.
        """
        results: list[CheckResult] = []

        def is_violated() -> bool:
            results[:] = [check()]
            return results[0].verdict is Verdict.FAIL

        what = f"a violation of the invariant {invariant!r}"
        try:
            # back off: each poll judges the whole log, and ten per second would use more CPU than the cluster
            self._cluster.poll(is_violated, max(0.0, within - self._elapsed_s()), what, DeadlineMissed, backoff=0.2)
        except DeadlineMissed:
            message = f"waited {within:g} s for {what}"
            if results[0].verdict is Verdict.UNKNOWN:
                raise Undecided(f"{message}; the check is undecided: {results[0].reason}") from None
            raise self._timeout_error(message, within, self._condition_waiter(is_violated, what)) from None
        at_ns = results[0].at_ns
        if at_ns is None:
            raise TypeError(f"the violation of {invariant!r} has no time")
        if at_ns < since_ns and self._was_in_an_earlier_round(at_ns):
            raise Undecided(f"{what}: it was violated under earlier faults, and only the first violation is known")
        # an outage starts at the last good reply, before the fault
        elapsed_s = max(0.0, (at_ns - self.begin_ns) / 1e9)
        if elapsed_s > within:
            raise self._lateness_error(
                f"waited for {what}: it came too late, after {elapsed_s:.1f} s; {within:g} s were allowed",
                within,
                at_ns,
            )
        self._cluster.progress(f"{invariant}: violated {elapsed_s:.2f} s after the fault")

    def expect_quiet_period(
        self, predicate: Callable[[int], Callable[[Event], bool]], within: float, quiet: float, what: str
    ) -> float:
        """Assert that a period of ``quiet`` seconds without a matching event starts within ``within`` seconds.

        ``predicate`` makes the event predicate from the start of the period, in nanoseconds. A quiet period
        before a matching event that has occurred already does not count.

        Returns:
            The seconds from ``begin_ns`` to the start of the period.

        Raises:
            AssertionError: If the events continued.
        """
        begin = self.begin_ns
        while (begin - self.begin_ns) / 1e9 <= within:
            try:
                remaining_s = max(0.0, quiet - (self._log.clock.now_ns() - begin) / 1e9)
                event, _ = self._log.wait_for(predicate(begin), remaining_s, what, begin)
            except Timeout:
                return (begin - self.begin_ns) / 1e9
            begin = max(event.t_ns, event.sent_ns + 1 if isinstance(event, Request) else 0)
        raise CheckFailed(f"{what}: not within {within:g} s of the fault")

    def expect_healthy(self, within: float) -> float:
        """Assert that the cluster becomes healthy in time: all members are online, and all services run and answer.

        Raises:
            AssertionError: If it did not.
            Undecided: If it is healthy, but was first checked after the deadline.
        """
        first_check_s = self._elapsed_s()
        try:
            self._cluster.waits.healthy(max(0.0, within - first_check_s))
        except ClusterError as error:
            # The message counts from the start of this wait, but the deadline counts from the fault.
            raise self._timeout_error(
                re.sub(r"after [\d.]+ s", f"after {self._elapsed_s():.1f} s", error.message, count=1),
                within,
                self._condition_waiter(lambda: not self._cluster.problems(), "the cluster is healthy"),
            ) from error
        return self._check_deadline(first_check_s, within, "the cluster is healthy")

    def expect_next_event(self, predicate: Callable[[Event], bool], within: float, what: str) -> None:
        """Assert that a matching event occurs within ``within`` seconds from now.

        ``begin_ns`` should be the present, as it is in ``ScenarioContext.from_now``.

        Raises:
            AssertionError: If none does.
            Undecided: If the host's load could explain the delay.
        """
        try:
            self._log.wait_for(predicate, within, what, self.begin_ns)
        except Timeout as error:
            raise self._timeout_error(error.message, within, self._event_waiter(predicate, what)) from None

    def expect_reply(self, service: str, node: str | None = None) -> None:
        """Assert that a probe of ``service`` sent after ``begin_ns`` succeeds within 2 s from now, on ``node`` if
        given.

        Raises:
            AssertionError: If none does.
            Undecided: If the host's load could explain the delay.
        """
        self.expect_next_event(
            good_reply(service, self.begin_ns, node), 2.0, f"{service} answered{f' by {node}' if node else ''}"
        )

    def expect_no_next_event(
        self, predicate: Callable[[int], Callable[[Event], bool]], seconds: float, what: str
    ) -> None:
        """Assert that no event satisfies ``predicate(begin_ns)`` in the next ``seconds``.

        Raises:
            AssertionError: If one does.
        """
        since = self.begin_ns
        try:
            event, waited = self._log.wait_for(predicate(since), seconds, what, since)
        except Timeout:
            return
        raise CheckFailed(f"{what}, {waited:.1f} s after this step began: {_event_text(event)}")

    def _was_in_an_earlier_round(self, at_ns: int) -> bool:
        """Return whether, after ``at_ns``, a fault was healed and then another one was injected."""
        later = [event for event in self._log.events() if event.t_ns >= at_ns]
        healed_ns = first_ns(events_of(FaultHealed, later))
        return any(fault.t_ns >= healed_ns and not fault.is_manual for fault in events_of(FaultBegin, later))

    def _elapsed_s(self) -> float:
        """Return the seconds since ``begin_ns``."""
        return (self._log.clock.now_ns() - self.begin_ns) / 1e9

    def _check_deadline(self, first_check_s: float, within: float, what: str) -> float:
        """Return the seconds until now, when ``what`` was found true, or raise if they exceed ``within``.

        ``first_check_s`` is the time of the first check. All times count from ``begin_ns``.
        """
        elapsed_s = self._elapsed_s()
        if first_check_s > within:
            raise Undecided(
                f"{what}: true {elapsed_s:.1f} s after the fault, but it is unknown whether it was true within "
                f"{within:g} s, because the earlier steps took longer than that: move this step up"
            )
        if elapsed_s > within:
            raise self._lateness_error(
                f"{what}: seen only after {elapsed_s:.1f} s; {within:g} s were allowed",
                within,
                self._log.clock.now_ns(),
            )
        self._cluster.progress(f"{what}: {elapsed_s:.2f} s after the fault")
        return elapsed_s

    def _lateness_error(self, message: str, within: float, end_ns: int) -> FencelineError | AssertionError:
        """Return the exception for something that took until ``end_ns``, which is longer than ``within`` seconds.

        The cluster has failed, unless waiting for host CPUs explains the excess. In the message, "the host took" is
        the time spent waiting for them.
        """
        elapsed_s, cpu_wait_s = (
            (end_ns - self.begin_ns) / 1e9,
            host_delay_s(self._log.events(), Span(self.begin_ns, end_ns)),
        )
        if elapsed_s - cpu_wait_s <= within:
            return Undecided(
                f"{message}; but for {cpu_wait_s:.1f} s of {elapsed_s:.1f} s the machines waited for a CPU of the host"
            )
        return DeadlineMissed(
            f"{message} (the host took {cpu_wait_s:.1f} s of {elapsed_s:.1f} s)"
            if cpu_wait_s >= NEGLIGIBLE_S
            else message
        )

    def _timeout_error(
        self, message: str, within: float, wait: Callable[[float], bool]
    ) -> FencelineError | AssertionError:
        """Like ``_lateness_error``, for something that has not happened yet.

        While the host's load could still explain the delay, keep waiting with ``wait(seconds)``, up to twice the
        deadline. On a host that is not overloaded this returns at once.
        """
        while True:
            error = self._lateness_error(message, within, self._log.clock.now_ns())
            if isinstance(error, AssertionError) or self._elapsed_s() > 2 * within or wait(0.5):
                return error

    def _event_waiter(self, predicate: Callable[[Event], bool], what: str) -> Callable[[float], bool]:
        def wait(seconds: float) -> bool:
            try:
                self._log.wait_for(predicate, seconds, what, self.begin_ns)
            except Timeout:
                return False
            return True

        return wait

    def _condition_waiter(self, condition: Callable[[], bool], what: str) -> Callable[[float], bool]:
        def wait(seconds: float) -> bool:
            try:
                self._cluster.poll(condition, seconds, what, DeadlineMissed)
            except DeadlineMissed:
                return False
            return True

        return wait


def _event_text(event: Event) -> str:
    details = ", ".join(f"{key} {value}" for key, value in event.data.items() if value and not key.endswith("_ns"))
    return f"{event.node or ''} {event.kind} ({details})".lstrip()
