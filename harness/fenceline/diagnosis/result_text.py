"""The violations and outages of a run, as sentences."""

from __future__ import annotations

from fenceline.model.verdict import (
    CheckResult,
    Incident,
    Judgement,
    Outage,
    Verdict,
    time_scale_text,
)


def outage_text(outage: Outage) -> str:
    """Describe an incident or one of its outages, such as "web was down for 14.92 s ± 0.04 s (rs-01 → rs-02)"."""
    text = _measured_text(outage)
    if isinstance(outage, Incident) and (uncounted := uncounted_text(outage.expected_s, outage.excused_s)):
        text += f", of which {uncounted}"
    return text


def uncounted_text(expected_s: float, excused_s: float) -> str:
    """Name the parts of a downtime that do not count against the budget, such as "62.00 s expected". It may be ""."""
    parts = []
    if expected_s:
        parts.append(f"{expected_s:.2f} s expected")
    if excused_s:
        parts.append(f"{excused_s:.2f} s not judged")
    return ", ".join(parts)


def _measured_text(outage: Outage) -> str:
    owners = (
        f" ({outage.owner_before or '?'} → {outage.owner_after or '?'})"
        if (outage.owner_before or outage.owner_after)
        else ""
    )
    scale = time_scale_text(outage.time_scale)
    subject = outage.service + (f" at {outage.endpoint}" if isinstance(outage, Incident) and outage.endpoint else "")
    when = "while the faults were healed, " if outage.healing else ""
    if outage.end_ns is None:
        owners = (
            f" (on {outage.owner_before})"
            if outage.owner_before and outage.owner_before == outage.owner_after
            else owners
        )
        return f"{when}{subject} did not come back: down for at least {outage.seconds:.2f} s{scale}{owners}"
    if isinstance(outage, Incident) and outage.uncharged_s > outage.plus_minus:
        missing = f", or up to {outage.uncharged_s:.1f} s longer on real CPUs"
        return f"{when}{subject} was down for {outage.seconds:.2f} s{missing}{owners}"
    text = f"{when}{subject} was down for {outage.seconds:.2f} s ± {outage.plus_minus:.2f} s{scale}{owners}"
    if isinstance(outage, Incident) and outage.impaired_s > outage.seconds + outage.plus_minus:
        text += f", and degraded for {outage.impaired_s:.1f} s in all"
    return text


def worst_failover(judgement: Judgement) -> Incident | None:
    """Return the failover with the most downtime, or None. One that never ended counts as the worst."""
    return max(judgement.failovers, key=lambda incident: (incident.end_ns is None, incident.seconds), default=None)


def headline(judgement: Judgement, has_client: bool = True) -> str:
    """Summarise the failover time in one line: the worst incident and the number of others.

    Pass ``has_client=False`` if no client probed, because "no outage" would then be misleading.
    """
    worst = worst_failover(judgement)
    if worst is None and judgement.verdict in (Verdict.INVALID, Verdict.BROKEN):
        return "no downtime was measured"  # the log may end before a fault took effect
    if worst is None:
        return "no outage was seen by the client" if has_client else "no client probed: outages are unknown"
    more = len(judgement.failovers) - 1
    return outage_text(worst) + (f", and {more} more incident{'s' if more > 1 else ''}" if more else "")


def violations(judgement: Judgement) -> list[CheckResult]:
    """Return the violated checks, expected or not. Unexpected ones come first: lost writes, safety, liveness."""
    failed = [result for result in judgement.results if result.verdict is Verdict.FAIL]
    return failed + [result for result in judgement.results if result.is_expected_violation]


def violation_text(result: CheckResult) -> str:
    """Describe the harm that ``result`` found, such as "50 acknowledged records were lost (invariant: durability)"."""
    reason = result.problems[0].message if result.problems else result.reason
    if len(result.problems) > 1:
        reason += f"; and {len(result.problems) - 1} more"
    if result.check == "steps":
        return reason
    return f"{reason} (invariant: {result.check}{', violated as expected' if result.is_expected_violation else ''})"


def bystander_text(judgement: Judgement) -> str:
    """Describe the power cuts that hit another machine than their target. Return "" if there was none."""
    return "; ".join(
        f"another machine may have lost its power: {device} was off while {node} was running"
        for device, node in judgement.figures.get("bystanders", {}).items()
    )


def lead_text(judgement: Judgement, has_client: bool = True) -> str:
    """Return the most important fact about a run: the harm, why it is undecided, or else its failover time."""
    if judgement.verdict not in (Verdict.PASS, Verdict.FAIL):
        text = judgement.reason
    elif violated := violations(judgement):
        text = violation_text(violated[0])
    else:
        text = judgement.caveat or headline(judgement, has_client)
    return "; ".join(filter(None, (bystander_text(judgement), text)))
