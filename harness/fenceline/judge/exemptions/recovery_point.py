"""The exemption for writes that asynchronous replication may lose."""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.ownership import interruptions_during
from fenceline.judge.timeline.records import lost_series
from fenceline.judge.timeline.resources import LEADER
from fenceline.model.event import Request
from fenceline.model.verdict import ExemptionUse

WITHIN_RPO = Exemption(
    "within the RPO",
    "With asynchronous replication, a failover loses the writes that had not reached the new primary.",
    "The service declares an `rpo`. Each series of lost writes spans no more than that, and ends with the last write "
    "before another node was promoted. The data from before the run has survived.",
)


def within_rpo(
    history: History, service: str, rpo_s: float, lost: list[Request], acknowledged: list[Request]
) -> tuple[list[ExemptionUse], str]:
    """Return an exemption for each series of the ``lost`` writes, or no exemption and the reason."""
    uses = []
    for series, survivor in lost_series(lost, acknowledged):
        window = Span(series[0].t_ns, series[-1].t_ns)
        if window.seconds > rpo_s:
            return [], f"they span {window.seconds:.3f} s, and the RPO is {rpo_s:g} s"
        if not _ends_with_promotion(history, series, survivor):
            return [], "the RPO covers only the last writes before another node was promoted"
        uses += WITHIN_RPO.over(history, window, f"up to {rpo_s:g} s are allowed", service=service)
    return uses, ""


def _ends_with_promotion(history: History, series: list[Request], survivor: Request | None) -> bool:
    """Return whether another node took over between the lost ``series`` and the next write that survived."""
    last, until_ns = series[-1], survivor.t_ns if survivor else history.log_end_ns
    if history.topology.stack.leader_command and last.sender:
        written = Span(series[0].sent_ns, last.t_ns)
        if not any(held.possible.touches(written) for held in history.held(LEADER, last.sender)):
            return False  # a replica has acknowledged them
    interruptions = interruptions_during(history, last.service, Span(series[0].t_ns, until_ns))
    moves = [move for move in interruptions if move.new_owner and not move.is_in_place]
    if survivor and last.sender and survivor.sender not in (None, last.sender):
        return bool(interruptions)  # the clients may reach the new primary before it is seen to own the service
    return any(last.sender in (None, move.old_owner) and last.sent_ns <= move.span.end_ns <= until_ns for move in moves)
