"""The result of a run as sentences and plain-text tables, for the terminal and for the HTML reports.

Figures are shown in hundredths of a second, rounded so that the phases still add up to the total shown.
"""

from __future__ import annotations

import math
import textwrap
from collections import Counter, defaultdict

from fenceline.core.terminal import printable
from fenceline.diagnosis.result_text import (
    headline,
    outage_text,
    violations,
)
from fenceline.judge.connections.fates import Fate, fates_text
from fenceline.judge.exemptions.registry import EXEMPTIONS
from fenceline.model.verdict import (
    ExemptionUse,
    Incident,
    Judgement,
    Outage,
    Verdict,
    time_scale_text,
)
from fenceline.report.stats import Duration
from fenceline.report.workloads import workload_texts

TOLERANCE_S = 0.001  # the largest accepted difference between an outage and the sum of its phases
#: A larger bound means that nobody checked the cluster for a while, and it only extends downwards.
_MAX_REDUNDANCY_BOUND_S = 3.0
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


def site_texts(judgement: Judgement) -> list[str]:
    """Describe the worst incident that the client in each site saw."""
    scale, texts = time_scale_text(judgement.figures.get("time_scale", 1)), []
    for each in judgement.figures.get("sites", ()):
        text = f"{'was down for' if each['is_over'] else 'is down, for at least'} {each['seconds']:.2f} s"
        text += f" ± {each['plus_minus']:.2f} s{scale}"
        if each["cut_off_s"]:
            text += f", in {each['cut_off_s']:.2f} s of which the site was cut off"
        subject = f"for the reading clients in site {each['site']}, {each['service']}"
        texts.append(f"{subject} {text if each['seconds'] else 'had no outage'}")
    return texts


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


def connection_texts(judgement: Judgement) -> list[str]:
    """Say for each service what became of the connections that clients kept open."""
    by_service: dict[str, list[Fate]] = defaultdict(list)
    for figure in judgement.figures.get("connections", ()):
        by_service[figure["service"]].append(Fate(**figure))
    return [unwrapped(fates_text(fates)) for fates in by_service.values()]


def workload_lines(judgement: Judgement) -> list[str]:
    """Describe the throughput, the latency and the lost writes of each workload."""
    return [unwrapped(f"{name}: {text}") for name, text in workload_texts(judgement).items()]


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
    """Return one line for each exemption that a check used: what was not required, and why."""
    lines = []
    for name, check, scope, seconds, detail in exemption_rows(judgement):
        why = EXEMPTIONS[name].reason.partition(". ")[0].rstrip(".") if name in EXEMPTIONS else name
        length = f" for {float(seconds):.2f} s" if float(seconds) >= 0.005 else " for an instant"
        lines.append(f'"{check}" was not required of {scope}{length}. {why}' + (f" ({detail})." if detail else "."))
    return "\n".join(map(unwrapped, lines))


def conditions_text(judgement: Judgement) -> str:
    """Name the hardware, the clock and the probes in one line."""
    return unwrapped("; ".join(judgement.conditions))


def redundancy_text(judgement: Judgement) -> str:
    """Say for how long the cluster could not have survived another failure. Return "" if it always could."""
    redundancy = judgement.figures.get("redundancy")
    if not redundancy:
        return ""
    longest_s, bound_s, after_heal_s = redundancy["seconds"], redundancy["plus_minus"], redundancy.get("after_heal_s")
    if redundancy["restored_s"] is None:
        length, remark = f"at least {longest_s:.1f} s", ", and was not seen to regain it"
    elif bound_s > _MAX_REDUNDANCY_BOUND_S:
        length, remark = f"between {max(0, longest_s - bound_s):.1f} s and {longest_s:.1f} s", ""
    else:
        length = f"{longest_s:.1f} s ± {bound_s:.1f} s"
        remark = "" if after_heal_s is None else f", of which {after_heal_s:.1f} s followed the last healing"
    if skipped_s := redundancy.get("skipped_boot_s"):
        length += f" ({longest_s - skipped_s:.1f} s in this run, and {skipped_s:.1f} s of boot time that it skipped)"
    if others_s := redundancy.get("other_losses_s"):
        count = "once" if len(others_s) == 1 else f"{len(others_s)} times"
        remark += f". It also lacked it {count} more, for at least {sum(others_s):.1f} s"
    return f"the cluster lacked redundancy for {length}{remark}"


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
    lines += site_texts(judgement)
    lines += [*endpoint_texts(judgement), *workload_lines(judgement), *_longest_routed(judgement, limit)]
    return "\n".join([*lines, *connection_texts(judgement), *data_loss_texts(judgement)])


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
