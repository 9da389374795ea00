"""For how long the availability of a run with a generated schedule was not judged."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.model.verdict import Judgement, Verdict


@dataclass(frozen=True)
class Availability:
    """The ``seconds`` since the start of a schedule, and the part of them in which availability was not judged."""

    seconds: float
    unjudged_s: float

    def __str__(self) -> str:
        judged_percent = 100 * (1 - self.unjudged_s / self.seconds) if self.seconds else 0.0
        if self.unjudged_s:
            judged_percent = min(judged_percent, 99)  # it must not be rounded to all of the time
        return (
            f"availability was judged for {judged_percent:.0f} % of {self.seconds:.1f} s, "
            f"and not for {self.unjudged_s:.1f} s"
        )


def availability_of(judgement: Judgement) -> Availability | None:
    """Return the figure of a run, or None if it had no generated schedule, or is BROKEN or INVALID."""
    figure = judgement.figures.get("availability")
    if not figure or judgement.verdict in (Verdict.BROKEN, Verdict.INVALID):
        return None
    return Availability(figure["seconds"], min(figure["unjudged_s"], figure["seconds"]))


def availability_text(judgement: Judgement) -> str:
    """Say for how long availability was not judged. Return "" for a run without that figure."""
    return str(availability_of(judgement) or "")
