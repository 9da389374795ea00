"""The exemption for writes that asynchronous replication may lose."""

from __future__ import annotations

from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.events import Request
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.ownership import interruptions_during
from fenceline.judge.timeline.records import loss_windows
from fenceline.model.verdict import ExemptionUse

WITHIN_RPO = Exemption(
    "within the RPO",
    "With asynchronous replication, a failover loses the writes that had not reached the new primary.",
    "The service declares an `rpo`. Each series of lost writes spans no more than that, and the service was "
    "interrupted or moved between the series and the next write that survived.",
)


def within_rpo(
    history: History, service: str, rpo_s: float, lost: list[Request], acknowledged: list[Request]
) -> tuple[list[ExemptionUse], str]:
    """Return an exemption for each series of the ``lost`` writes, or no exemption and the reason."""
    uses = []
    for window, next_write_ns in loss_windows(lost, acknowledged):
        if window.seconds > rpo_s:
            return [], f"they span {window.seconds:.3f} s, and the RPO is {rpo_s:g} s"
        if not interruptions_during(history, service, Span(window.start_ns, next_write_ns)):
            return [], "the RPO does not cover this, because there was no failover"
        uses += WITHIN_RPO.over(history, window, f"up to {rpo_s:g} s are allowed", service=service)
    return uses, ""
