"""How a check collects its problems and the exemptions that it used, and turns them into its result."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from itertools import islice
from typing import Any, TypedDict, Unpack

from fenceline.judge.exemptions.registry import exempt_times
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.host_load import NEGLIGIBLE_S, host_delay_s, starvation_remark, uncharged_s
from fenceline.judge.timeline.intervals import IntervalSet, Key, Span, to_ns
from fenceline.judge.timeline.resources import describe_start
from fenceline.model.event import Event, HostWait, RecordsRead
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.verdict import CheckResult, ExemptionUse, Problem, Verdict

MAX_EVIDENCE = 12
_SHOWN_PROBLEMS = 3
_EVIDENCE_KEYS = ("t_ns", "late_ns", "source", "node", "kind", "data")


def to_evidence(events: Iterable[Event | None]) -> tuple[dict[str, Any], ...]:
    """Return the first ``MAX_EVIDENCE`` distinct events in the form that ``CheckResult.evidence`` holds."""
    distinct = {id(event.data): event for event in events if event is not None}
    return tuple(map(_as_evidence, islice(distinct.values(), MAX_EVIDENCE)))


def _as_evidence(event: Event) -> dict[str, Any]:
    evidence = {key: getattr(event, key) for key in _EVIDENCE_KEYS}
    if isinstance(event, RecordsRead):  # the records would bloat the verdict
        evidence["data"] = event.data | {"records": len(event.records)}
    return evidence


def judge_duration(
    history: History, spans: list[Span], allowed_s: float, error_s: float = 0.0, undecided_s: float = 0.0
) -> tuple[Verdict, str]:
    """Compare the total length of ``spans``, whose error bound is ``error_s``, with ``allowed_s``.

    Returns:
        The verdict, and a clause to append to its reason. An excess is UNKNOWN if it is within the error bound, if
        the host delayed the machines for that long, or if it is within the ``undecided_s`` that a fault may have cost.
    """
    excess_s = sum(span.seconds for span in spans) - allowed_s
    if excess_s <= 0:
        return Verdict.PASS, ""
    if excess_s <= error_s:
        return Verdict.UNKNOWN, f", which is within the error bound of {error_s:.3f} s"
    delay_s = host_delay_s(history.of(HostWait), *spans)
    if excess_s <= error_s + delay_s:
        return Verdict.UNKNOWN, f"; but machines waited {delay_s:.1f} s for a host CPU"
    if to_ns(excess_s) <= to_ns(error_s + delay_s + undecided_s):
        return Verdict.UNKNOWN, f"; the log does not show how much of {undecided_s:.1f} s is due to a fault"
    return Verdict.FAIL, f"; the host caused {delay_s:.1f} s of delay" if delay_s >= NEGLIGIBLE_S else ""


def judge_objective(
    history: History,
    spans: list[Span],
    allowed_s: float,
    error_s: float = 0.0,
    undecided_s: float = 0.0,
    missing_s: float | None = None,
) -> tuple[Verdict, str]:
    """Like ``judge_duration``, for a budget or a deadline.

    The computing that virtual time left out must fit in too: ``missing_s``, or by default that within ``spans``.
    """
    missing_s = uncharged_s(history, *spans) if missing_s is None else missing_s
    if 0 <= allowed_s - sum(span.seconds for span in spans) < missing_s:
        remark = f"; but the simulation left out {missing_s:.1f} s of computing: use a driver in real time"
        return Verdict.UNKNOWN, remark
    return judge_duration(history, spans, allowed_s, error_s, undecided_s)


@dataclass(frozen=True)
class TimeLimit:
    """A limit of ``seconds`` from ``start_ns`` on. The times of observed ``exemptions`` do not count.

    An excess is UNKNOWN if the other exemptions and ``undecided_s`` cover it: a fault may have caused it unobserved.
    """

    start_ns: int
    seconds: float
    exemptions: tuple[ExemptionUse, ...] = ()
    undecided_s: float = 0.0

    @property
    def due_ns(self) -> int:
        """When the time is up."""
        observed = exempt_times(use for use in self.exemptions if use.is_observed)
        return observed.complement().elapsed_ns(self.start_ns, to_ns(self.seconds))

    @property
    def certain_ns(self) -> int:
        """When the time is up even if a fault cost all of ``undecided_s``."""
        return self.due_ns + to_ns(self.undecided_s)


class ProblemFields(TypedDict, total=False):
    """The fields by which code tells problems apart (see ``Problem``). Give each violation at least its ``kind``."""

    kind: str
    service: str | None
    nodes: tuple[str, ...]


class Tally:
    """Collects the problems that the check named ``check`` finds. The earliest of the most severe ones decides.

    The ``standing`` exemptions cover every problem that occurs during them.
    """

    #: In order of increasing severity.
    SEVERITY = (Verdict.NOT_APPLICABLE, Verdict.PASS, Verdict.UNKNOWN, Verdict.FAIL, Verdict.INVALID, Verdict.BROKEN)

    def __init__(self, check: str, standing: Iterable[ExemptionUse] = ()) -> None:
        self.check, self._standing = check, tuple(standing)
        self._problems: list[tuple[Verdict, Problem, tuple[Event | None, ...]]] = []
        self._uses: dict[ExemptionUse, None] = {}

    def use(self, uses: Iterable[ExemptionUse]) -> bool:
        """Record that the check relied on the observed ``uses``, and return whether there were any."""
        new = dict.fromkeys(use for use in uses if use.is_observed)
        self._uses |= new
        return bool(new)

    def add(
        self,
        verdict: Verdict,
        when: int | Span,
        reason: str,
        *events: Event | None,
        unless: Iterable[ExemptionUse] = (),
        **fields: Unpack[ProblemFields],
    ) -> None:
        """Record a problem at a moment in ns or over a span.

        If ``unless`` has an observed exemption, record that instead. One that is only declared makes it UNKNOWN.
        """
        if verdict is Verdict.PASS:
            return
        for use in unless:
            if use.is_observed:
                self.use([use])
                return
            if verdict is Verdict.FAIL:
                verdict = Verdict.UNKNOWN
                reason += f"; {use.detail} may excuse that, but the log does not show it ({use.name})"
        start_ns, end_ns = (when.start_ns, when.end_ns) if isinstance(when, Span) else (when, when)
        if not self.use(use for use in self._standing if use.start_ns <= start_ns <= use.end_ns):
            self._problems.append((verdict, Problem(start_ns, end_ns, reason, **fields), events))

    def fail(
        self,
        when: int | Span,
        reason: str,
        *events: Event | None,
        unless: Iterable[ExemptionUse] = (),
        **fields: Unpack[ProblemFields],
    ) -> None:
        """Record a violation. See ``add``."""
        self.add(Verdict.FAIL, when, reason, *events, unless=unless, **fields)

    def fail_unless_starved(
        self,
        history: History,
        span: Span,
        reason: str,
        *events: Event | None,
        unless: Iterable[ExemptionUse] = (),
        **fields: Unpack[ProblemFields],
    ) -> None:
        """Record an action that the cluster decided on at the start of ``span`` and that took effect at its end.

        It is a violation, or UNKNOWN if the host had just starved a member so that it looked lost or faulty.
        """
        doubt = starvation_remark(history, span.start_ns)
        self.add(
            Verdict.UNKNOWN if doubt else Verdict.FAIL, span.end_ns, reason + doubt, *events, unless=unless, **fields
        )

    def check_limit(
        self,
        history: History,
        limit: TimeLimit,
        end_ns: int,
        reason: str,
        *events: Event | None,
        error_s: float = 0.0,
        **fields: Unpack[ProblemFields],
    ) -> Verdict:
        """Record a problem if ``end_ns`` is past ``limit``, and return the verdict."""
        observed = exempt_times(use for use in limit.exemptions if use.is_observed)
        counted = IntervalSet([Span(limit.start_ns, end_ns)]) - observed
        undecided_s = limit.undecided_s + (counted & exempt_times(limit.exemptions)).seconds
        verdict, remark = judge_duration(history, list(counted), limit.seconds, error_s, undecided_s)
        self.add(verdict, Span(limit.start_ns, end_ns), reason + remark, *events, **fields)
        return verdict

    def require_observed(self, history: History, keys: Collection[Key]) -> str:
        """Return the names of the resources ``keys`` that some node was seen to hold.

        Each of the others is UNKNOWN if the cluster was ready, because it was running then unless it is kept stopped.
        """
        if history.is_ready and not resource_manager(history.topology.stack).kept_stopped:
            for key in (key for key in keys if not history.held(key)):
                self.add(Verdict.UNKNOWN, history.ready_ns, f"no node reported that it {describe_start(key)}")
        return ", ".join(str(key[1]) for key in keys if history.held(key))

    def result(self, pass_reason: str, *, otherwise: str = "") -> CheckResult:
        """Return the check's result.

        If there was no problem, it is PASS with ``pass_reason``. An empty ``pass_reason`` means that the check had
        nothing to look at, and the result is then N/A with the reason ``otherwise``.
        """
        uses = _merged(self._uses)
        if self._problems:
            worst = max((verdict for verdict, _, _ in self._problems), key=self.SEVERITY.index)
            deciding = [(problem, events) for verdict, problem, events in self._problems if verdict is worst]
            deciding.sort(key=lambda entry: entry[0].start_ns)
            problems = tuple(problem for problem, _ in deciding)
            more = len(problems) - _SHOWN_PROBLEMS
            reason = "; ".join(problem.message for problem in problems[:_SHOWN_PROBLEMS])
            reason += f" (and {more} more)" if more > 0 else ""
            evidence = to_evidence(event for _, events in deciding for event in events)
            return CheckResult(self.check, worst, reason, problems[0].start_ns, evidence, uses, problems)
        if not (pass_reason or uses):
            return CheckResult(self.check, Verdict.NOT_APPLICABLE, otherwise)
        exempt = f"exempt: {', '.join(dict.fromkeys(use.name for use in uses))}" if uses else ""
        return CheckResult(self.check, Verdict.PASS, "; ".join(filter(None, (pass_reason, exempt))), exemptions=uses)


def _merged(uses: Iterable[ExemptionUse]) -> tuple[ExemptionUse, ...]:
    """Return ``uses`` in time order. Those that touch each other and differ only in their times become one."""
    spans: dict[ExemptionUse, list[Span]] = {}
    for use in uses:
        spans.setdefault(replace(use, start_ns=0, end_ns=0), []).append(Span(use.start_ns, use.end_ns + 1))
    merged = (
        replace(use, start_ns=span.start_ns, end_ns=span.end_ns - 1)
        for use in spans
        for span in IntervalSet(spans[use])
    )
    return tuple(sorted(merged, key=lambda use: use.start_ns))
