"""The result of a run as sentences and plain-text tables, for the terminal and for the HTML reports.

Figures are shown in hundredths of a second, rounded so that the phases still add up to the total shown.
"""

from __future__ import annotations

import math
import textwrap
from collections import Counter, defaultdict

from fenceline.core.terminal import printable
from fenceline.judge.registry import INVARIANTS
from fenceline.model.verdict import (
    CheckResult,
    ExemptionUse,
    Harm,
    Incident,
    Judgement,
    Outage,
    Verdict,
    time_scale_text,
)
from fenceline.report.stats import Duration

TOLERANCE_S = 0.001  # the largest accepted difference between an outage and the sum of its phases
TEXT_WIDTH = 110  # columns of the terminal's table


def phases_gap(outage: Outage) -> float:
    """Return by how many seconds the sum of the phases differs from the outage: 0.0 if it matches or has none."""
    if not outage.phases:
        return 0.0
    gap = math.fsum(phase.seconds for phase in outage.phases) - outage.seconds
    return gap if abs(gap) > TOLERANCE_S else 0.0


def shown_seconds(outage: Outage) -> list[float]:
    """Return the seconds of each phase, rounded to hundredths.

    The boundaries between phases are rounded, not their lengths. So the values add up to the rounded total, and none is
    off by more than a hundredth.
    """
    shown, total, before = [], 0.0, 0.0
    for phase in outage.phases:
        total += phase.seconds
        shown.append(round(round(total, 2) - before, 2) + 0.0)  # adding 0.0 turns -0.0 into 0.0
        before = round(total, 2)
    return shown


def outage_text(outage: Outage) -> str:
    """Describe an incident or one of its outages, such as "web was down for 14.92 s ± 0.04 s (rs-01 → rs-02)"."""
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
        missing = f", plus up to {outage.uncharged_s:.1f} s of computing that the simulation left out"
        return f"{when}{subject} was down for at least {outage.seconds:.2f} s{owners}{missing}"
    text = f"{when}{subject} was down for {outage.seconds:.2f} s ± {outage.plus_minus:.2f} s{scale}{owners}"
    if isinstance(outage, Incident) and outage.impaired_s > outage.seconds + outage.plus_minus:
        text += f", and degraded for {outage.impaired_s:.1f} s in all"
    return text


def detail_text(incident: Incident) -> str:
    """Describe the reads, the writes and the parts of ``incident``. Return "" for one outage of one kind of request."""
    details = []
    if incident.read_s is not None and incident.write_s is not None:
        so_far = " so far" if incident.end_ns is None else ""
        details.append(f"reads {incident.read_s:.2f} s, writes {incident.write_s:.2f} s{so_far}")
    degraded = [outage for outage in incident.outages if outage.failed_share < 1]
    if (count := len(incident.outages) - len(degraded)) > 1:
        details.append(f"{count} outages")
    if length_s := sum(period.length_s for period in degraded):
        share = sum(period.seconds for period in degraded) / length_s
        details.append(f"degraded: {100 * share:.3g} % of the requests failed for {length_s:.2f} s")
    return "; ".join(details)


def routed_texts(judgement: Judgement) -> list[str]:
    """Describe each incident that the client behind a router saw."""
    scale = time_scale_text(judgement.figures.get("time_scale", 1))
    written = {incident.service for incident in judgement.incidents if incident.write_s is not None}
    return [
        f"{routed['service']} {'was down for' if routed['is_over'] else 'is down, for at least'} "
        f"{routed['seconds']:.2f} s ± {routed['plus_minus']:.2f} s{scale} for clients behind a router"
        + ", which only read"
        * (routed["service"] in written)
        for routed in judgement.figures.get("routed_outages", ())
    ]


def endpoint_texts(judgement: Judgement) -> list[str]:
    """Describe the worst incident at each further address and port that has answered, unless it is a failover."""
    scale = time_scale_text(judgement.figures.get("time_scale", 1))
    shown = {(incident.service, incident.endpoint) for incident in judgement.incidents}
    return [
        unwrapped(
            f"{each['service']} at {each['endpoint']} {'was down for' if each['is_over'] else 'is down, for at least'} "
            f"{each['seconds']:.2f} s ± {each['plus_minus']:.2f} s{scale}"
            if each["seconds"]
            else f"{each['service']} at {each['endpoint']} had no outage"
        )
        for each in judgement.figures.get("endpoints", ())
        if (each["service"], each["endpoint"]) not in shown
    ]


def data_loss_texts(judgement: Judgement) -> list[str]:
    """Describe the data loss of each database that declares guarantees."""
    scale = time_scale_text(judgement.figures.get("time_scale", 1))
    return [
        unwrapped(f"{service}: data loss {loss['writes']} writes in {loss['seconds']:.2f} s{scale}")
        for service, loss in judgement.figures.get("data_loss", {}).items()
    ]


def failover_durations(judgement: Judgement) -> list[Duration]:
    """Return the downtime of each failover."""
    return [Duration(incident.seconds, incident.end_ns is not None) for incident in judgement.failovers]


def redundancy_duration(judgement: Judgement) -> Duration | None:
    """Return the time without redundancy, or None if it was never lost."""
    redundancy = judgement.figures.get("redundancy")
    return Duration(redundancy["seconds"], redundancy["restored_s"] is not None) if redundancy else None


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
    failed.sort(key=lambda result: result.check not in INVARIANTS or INVARIANTS[result.check].harm != Harm.DATA_LOSS)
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


def exemption_rows(judgement: Judgement) -> list[tuple[str, str, str, str, str]]:
    """Return (exemption, check, scope, seconds, what was observed) for each exemption that a check used.

    Several uses with the same scope are added up.
    """
    uses: dict[tuple[str, str, str], list[ExemptionUse]] = defaultdict(list)
    for check, use in judgement.exemptions:
        scope = " on ".join(filter(None, (use.service, ", ".join(use.nodes)))) or "the cluster"
        uses[use.name, check, scope].append(use)
    return [(*key, f"{sum(use.seconds for use in same):.3f}", same[0].detail) for key, same in uses.items()]


def exemptions_text(judgement: Judgement) -> str:
    """Return one line for each exemption that a check used."""
    return "\n".join(
        unwrapped(f'exempt from "{check}" for {seconds} s: {scope}, {name}' + (f": {detail}" if detail else ""))
        for name, check, scope, seconds, detail in exemption_rows(judgement)
    )


def closing_text(judgement: Judgement) -> str:
    """Describe when redundancy was restored, and how long settling and recovery took. Return "" if that is unknown.

    Settling is the wait after the scenario's last step, until no check needs further evidence.
    """
    figures = judgement.figures
    lines = [_redundancy_text(figures.get("redundancy"))]
    is_down = any(incident.end_ns is None for incident in judgement.failovers)  # "settled" would read as "recovered"
    if figures.get("settled_s") is not None and not is_down:
        recovered_s = figures.get("whole_again_s")
        lines.append(
            f"settled within {figures['settled_s']:.1f} s after the last step"
            + (f", recovered {recovered_s:.1f} s after the faults were healed" if recovered_s is not None else "")
        )
    return "\n".join(filter(None, lines))


def conditions_text(judgement: Judgement) -> str:
    """Name the hardware, the clock and the probes in one line."""
    return unwrapped("; ".join(judgement.conditions))


def _redundancy_text(redundancy: dict | None) -> str:
    if not redundancy:
        return ""
    if redundancy["restored_s"] is None:
        return (
            f"redundancy was not seen to return by itself: no full standby for at least {redundancy['seconds']:.1f} s"
        )
    after_heal_s = redundancy.get("after_heal_s")
    return f"redundancy was restored after {redundancy['seconds']:.1f} s ± {redundancy['plus_minus']:.1f} s" + (
        f", {after_heal_s:.1f} s after the last fault was healed" if after_heal_s is not None else ""
    )


def gap_text(outage: Outage) -> str:
    """Return a warning if the phases do not add up, or else ""."""
    gap = phases_gap(outage)
    return f"The phases do not add up: they miss the outage by {gap:+.3f} s." if gap else ""


def downtime_text(judgement: Judgement, limit: int = 4) -> str:
    """Describe each of the ``limit`` worst incidents, with its phases and its detail."""
    incidents = judgement.incidents
    worst = sorted(incidents, key=lambda incident: (incident.end_ns is not None, -incident.seconds))[:limit]
    lines = [] if incidents else [headline(judgement)]
    for incident in (incident for incident in incidents if incident in worst):
        parts = [
            f"{unwrapped(phase.name)} {seconds:.2f}"
            for phase, seconds in zip(incident.phases, shown_seconds(incident), strict=True)
            if seconds
        ]
        lines.append(unwrapped(outage_text(incident)) + (f": {' + '.join(parts)}" if parts else ""))
        if detail := detail_text(incident):
            lines.append(f"  {detail}")
    if len(incidents) > limit:
        lines.append(f"and {len(incidents) - limit} shorter")
    return "\n".join(
        [*lines, *endpoint_texts(judgement), *_longest_routed(judgement, limit), *data_loss_texts(judgement)]
    )


def _longest_routed(judgement: Judgement, limit: int) -> list[str]:
    texts = routed_texts(judgement)
    lengths = [routed["seconds"] for routed in judgement.figures.get("routed_outages", ())]
    shown = sorted(sorted(range(len(texts)), key=lambda index: -lengths[index])[:limit])
    more = [f"and {len(texts) - limit} shorter for clients behind a router"] if len(texts) > limit else []
    return [unwrapped(texts[index]) for index in shown] + more


def results_table_text(judgement: Judgement) -> str:
    """Return a table of the violated and undecided checks, wrapped to ``TEXT_WIDTH``, and one line for all others."""
    violated = violations(judgement)
    shown = violated + [result for result in judgement.results if not result.found_nothing and result not in violated]
    width = max([0, *(len(unwrapped(result.check)) for result in shown)])
    lines = []
    for result in shown:
        head = f"  {result.verdict:<8} {unwrapped(result.check):<{width}}  "
        reason = textwrap.wrap(unwrapped(result.reason), max(30, TEXT_WIDTH - len(head))) or [""]
        lines += [(head + reason[0]).rstrip(), *(" " * len(head) + line for line in reason[1:])]
    counts = Counter(result.verdict for result in judgement.results if result not in shown)
    if counts:
        lines.append(f"  {counts[Verdict.PASS]} checks passed, and {counts[Verdict.NOT_APPLICABLE]} do not apply")
    return "\n".join(lines or ["  no check was made"])


def unwrapped(text: str) -> str:
    """Return ``printable(text)`` with one space for each run of white space."""
    return printable(" ".join(text.split()))
