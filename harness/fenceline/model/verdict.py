"""The result of a run: its verdict, check results and outages."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

#: The prefix of a check result's reason when the scenario expected a violation and it occurred.
VIOLATED_AS_EXPECTED = "violated as expected"


class Verdict(StrEnum):
    """The outcome of a run or of a single check. Only PASS counts as success."""

    PASS = "PASS"
    FAIL = "FAIL"  # an invariant was violated
    UNKNOWN = "UNKNOWN"  # the evidence does not decide
    INVALID = "INVALID"  # the precondition did not hold, or the fault never took effect
    BROKEN = "BROKEN"  # the harness or its host failed


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of one check.

    Attributes:
        check: The name of the check, such as "single mount".
        verdict: The outcome of the check.
        reason: One sentence with node names, and with times in seconds since the start of the log.
        at_ns: The moment that decided the verdict.
        evidence: The events that support the verdict.
    """

    check: str
    verdict: Verdict
    reason: str
    at_ns: int | None = None
    evidence: tuple[dict[str, Any], ...] = ()


@dataclass(frozen=True, slots=True)
class Phase:
    """One phase of an outage. ``plus_minus`` is the error bound of ``seconds``, in seconds."""

    name: str
    seconds: float
    plus_minus: float


@dataclass(frozen=True, slots=True)
class Outage:
    """The downtime that a client of ``service`` saw, from the last good reply to the next good reply.

    ``end_ns`` is None if the log ends before a good reply. ``phases`` add up to ``seconds``. ``healing`` is true if the
    outage began while the faults were being healed after the last step. Such an outage is not a failover time.
    """

    service: str
    start_ns: int
    end_ns: int | None
    seconds: float
    plus_minus: float
    phases: tuple[Phase, ...] = ()
    owner_before: str | None = None
    owner_after: str | None = None
    healing: bool = False


@dataclass(frozen=True, slots=True)
class Judgement:
    """The judge's complete answer: the verdict, every check result and every outage.

    ``figures`` holds the run's statistics for reports, such as its duration (see ``fenceline.judge.verdict``).
    """

    verdict: Verdict
    results: tuple[CheckResult, ...] = ()
    outages: tuple[Outage, ...] = ()
    figures: dict[str, Any] = field(default_factory=dict)

    @property
    def failovers(self) -> tuple[Outage, ...]:
        """The outages that the scenario caused, without those that began during the final healing."""
        return tuple(outage for outage in self.outages if not outage.healing)

    @property
    def is_clean(self) -> bool:
        """Whether the run passed without any violation, not even an expected one."""
        return self.verdict is Verdict.PASS and self._has_no_violation

    @property
    def proved_nothing(self) -> bool:
        """Whether all invariants hold, but the run is INVALID because a fault had no effect."""
        return self.verdict is Verdict.INVALID and bool(self.results) and self._has_no_violation

    @property
    def _has_no_violation(self) -> bool:
        return all(
            result.verdict in (Verdict.PASS, Verdict.INVALID) and not result.reason.startswith(VIOLATED_AS_EXPECTED)
            for result in self.results
        )

    @property
    def reason(self) -> str:
        """The check result that decided the verdict. For a pass: the expected violations, if there were any."""
        for result in self.results:
            if result.verdict is self.verdict and result.verdict is not Verdict.PASS:
                return f"{result.check}: {result.reason}"
        violated = [result.check for result in self.results if result.reason.startswith(VIOLATED_AS_EXPECTED)]
        if violated:
            return f"violated as the scenario expected: {', '.join(violated)}; all other invariants hold"
        return "all invariants hold"
