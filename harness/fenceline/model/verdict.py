"""The result of a run: its verdict, check results and outages."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from fenceline.core.clock import SECOND


class Verdict(StrEnum):
    """The outcome of a run or of a single check. Only PASS counts as success."""

    PASS = "PASS"
    FAIL = "FAIL"  # an invariant was violated
    UNKNOWN = "UNKNOWN"  # the evidence does not decide
    INVALID = "INVALID"  # the precondition did not hold, or the fault never took effect
    BROKEN = "BROKEN"  # the harness or its host failed
    NOT_APPLICABLE = "N/A"  # only for a single check: the topology or the run gave it nothing to look at


class Harm(StrEnum):
    """What the failure of a step or an invariant means. It decides where the explanation looks for the cause."""

    DOWNTIME = "downtime"  # a service came back late, or not at all
    INTERRUPTION = "interruption"  # a needless fencing, move or restart
    TWO_OWNERS = "two owners"  # of a disk, an address or the primary role
    DATA_LOSS = "data loss"
    STALE_READ = "stale read"
    NO_FENCING = "no fencing"  # a node was fenced late, or not at all
    NO_RECOVERY = "no recovery"  # a node or a replica did not come back
    PLACEMENT = "placement"  # a service did not move to the node that should have it
    NO_QUORUM = "no quorum"  # a service ran without quorum
    UNANNOUNCED = "unannounced"  # the neighbours did not learn that an address moved


@dataclass(frozen=True, slots=True)
class ExemptionUse:
    """A time in which the exemption ``name`` applied to a ``service``, to some ``nodes``, or to the whole cluster.

    ``detail`` says what was observed. Unless it ``is_observed``, only a fault's declaration supports it.
    """

    name: str
    start_ns: int
    end_ns: int
    detail: str = ""
    service: str | None = None
    nodes: tuple[str, ...] = ()
    is_observed: bool = True

    @property
    def seconds(self) -> float:
        """The time that the exemption covered."""
        return (self.end_ns - self.start_ns) / SECOND


@dataclass(frozen=True, slots=True)
class Problem:
    """One violation that a check found, or one thing that it could not decide.

    Attributes:
        end_ns: Equal to ``start_ns`` for a problem of one moment.
        message: For people. Code decides by the other fields.
        kind: The way in which the invariant was violated, such as "over-budget". Baselines quote it, so keep it stable.
        service: The service that was harmed, if the check knows it.
        nodes: The nodes that did or suffered the harm, in an order that is fixed for each kind.
    """

    start_ns: int
    end_ns: int
    message: str
    kind: str = "violated"
    service: str | None = None
    nodes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of one check.

    Attributes:
        check: The name of the check, such as "single mount".
        verdict: The outcome of the check.
        reason: One sentence with node names, and with times in seconds since the start of the log.
        at_ns: The moment that decided the verdict.
        evidence: The events that support the verdict.
        exemptions: The exemptions that the check used.
        problems: Every problem with this verdict, in time order. ``reason`` shows only the first few.
        caveat: What the reader of a PASS must learn first, such as an expected outage beyond the budget.
        is_expected_violation: The result is PASS because the scenario expected the violation that occurred.
        is_unobservable: The result is N/A because the run could not collect the evidence for it.
    """

    check: str
    verdict: Verdict
    reason: str
    at_ns: int | None = None
    evidence: tuple[dict[str, Any], ...] = ()
    exemptions: tuple[ExemptionUse, ...] = ()
    problems: tuple[Problem, ...] = ()
    caveat: str = ""
    is_expected_violation: bool = False
    is_unobservable: bool = False

    @property
    def found_nothing(self) -> bool:
        """Whether the result is PASS or N/A."""
        return self.verdict in (Verdict.PASS, Verdict.NOT_APPLICABLE)


@dataclass(frozen=True, slots=True)
class Phase:
    """One phase of an outage. ``plus_minus`` is the error bound of ``seconds``, in seconds."""

    name: str
    seconds: float
    plus_minus: float


@dataclass(frozen=True, slots=True)
class Outage:
    """A time in which the reads or the writes of ``service`` failed, from the last good reply until both were steady.

    Attributes:
        end_ns: None if the log ends first. ``seconds`` is then a lower bound.
        seconds: The downtime: the length times ``failed_share``.
        plus_minus: The error bound of ``seconds``.
        phases: They add up to ``seconds``. An outage repeats them for each move, and an incident has their sums.
        healing: Whether it began while the faults were being healed after the last step.
        time_scale: How many of the host's seconds each of its seconds lasted.
        failed_share: Less than 1 for a degraded period, in which the other requests were answered.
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
    time_scale: float = 1.0
    failed_share: float = 1.0

    @property
    def length_s(self) -> float:
        """Its length in seconds, which is more than ``seconds`` for a degraded period."""
        return self.seconds / self.failed_share if self.failed_share else 0.0


@dataclass(frozen=True, slots=True)
class Incident(Outage):
    """All that one fault, or several overlapping ones, did to ``service``. ``seconds`` is the failover time.

    Attributes:
        outages: Its outages and degraded periods, disjoint and in order. Seconds and phases are their sums.
        faults: The titles of the faults, such as "hang on rs-01".
        read_s: The downtime of the reads alone, or None if no client read.
        write_s: The downtime of the writes alone, or None if no client wrote.
        uncharged_s: The computing that virtual time left out. ``seconds`` is too low by up to this much.
        endpoint: The further address and port at which it was seen, or "" for the service's first.
        expected_s: The part of ``seconds`` that the scenario expects. It does not count against the budget.
        excused_s: The part that an observed obstacle excuses in a generated schedule. Nor does that count.
    """

    outages: tuple[Outage, ...] = ()
    faults: tuple[str, ...] = ()
    read_s: float | None = None
    write_s: float | None = None
    uncharged_s: float = 0.0
    endpoint: str = ""
    expected_s: float = 0.0
    excused_s: float = 0.0

    @property
    def counted_s(self) -> float:
        """The downtime that counts against the failover budget."""
        return max(self.seconds - self.expected_s - self.excused_s, 0.0)

    @property
    def impaired_s(self) -> float:
        """For how long any requests failed: the outages, and the whole length of the degraded periods."""
        return sum(outage.length_s for outage in self.outages)


def time_scale_text(time_scale: float) -> str:
    """Return the words that follow a figure from a run with ``time_scale``, or "" if the run was not scaled."""
    return "" if time_scale == 1 else f" at time scale {time_scale:g}"


@dataclass(frozen=True, slots=True)
class Judgement:
    """The judge's complete answer: the verdict, every check result and every incident.

    ``figures`` holds the run's statistics for reports, such as its duration (see ``fenceline.judge.verdict``).
    """

    verdict: Verdict
    results: tuple[CheckResult, ...] = ()
    incidents: tuple[Incident, ...] = ()
    figures: dict[str, Any] = field(default_factory=dict)
    not_tested: tuple[str, ...] = ()  # the topology's field of that name
    conditions: tuple[str, ...] = ()  # the hardware, the clock and the probes, for every report

    @property
    def exemptions(self) -> list[tuple[str, ExemptionUse]]:
        """(check, use) for each use of an exemption, in time order."""
        uses = [(result.check, use) for result in self.results for use in result.exemptions]
        return sorted(uses, key=lambda entry: entry[1].start_ns)

    @property
    def failovers(self) -> tuple[Incident, ...]:
        """The incidents that the scenario caused, without those that began during the final healing."""
        return tuple(incident for incident in self.incidents if not incident.healing)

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
            (result.found_nothing or result.verdict is Verdict.INVALID) and not result.is_expected_violation
            for result in self.results
        )

    @property
    def deciding_result(self) -> CheckResult | None:
        """The check result that decided the verdict, or None for a pass."""
        deciding = (result for result in self.results if result.verdict is self.verdict)
        return None if self.verdict is Verdict.PASS else next(deciding, None)

    @property
    def caveat(self) -> str:
        """The caveats of all checks, or "" if there are none."""
        return "; ".join(result.caveat for result in self.results if result.caveat)

    @property
    def is_qualified(self) -> bool:
        """Whether the ``reason`` of a pass says more than that all applicable invariants hold."""
        is_partial = any(result.is_expected_violation or result.is_unobservable for result in self.results)
        return bool(is_partial or self.caveat or self.exemptions or self.not_tested)

    @property
    def reason(self) -> str:
        """The check result that decided the verdict. For a pass: its caveats and expected violations."""
        if deciding := self.deciding_result:
            return f"{deciding.check}: {deciding.reason}"
        violated = [result.check for result in self.results if result.is_expected_violation]
        unobservable = sum(result.is_unobservable for result in self.results)
        skipped = sum(result.verdict is Verdict.NOT_APPLICABLE for result in self.results) - unobservable
        relaxed = ", ".join(dict.fromkeys(f'"{check}"' for check, _ in self.exemptions))
        return (
            (self.caveat and f"{self.caveat}; ")
            + (f"violated as the scenario expected: {', '.join(violated)}; " if violated else "")
            + f"all {'other ' if violated else ''}applicable invariants hold"
            + (f" ({skipped} of {len(self.results)} checks do not apply)" if skipped else "")
            + (f"; {unobservable} invariants are not observable on an attached cluster" if unobservable else "")
            + (f"; not required for a part of the run: {relaxed}" if relaxed else "")
            + (f". Not tested: {'; '.join(self.not_tested)}" if self.not_tested else "")
        )
