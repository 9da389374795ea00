"""The registry of exemptions. No check may let a violation pass except through one of them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import IntervalSet, Span
from fenceline.model.verdict import ExemptionUse

#: All exemptions, by name. It is complete once the invariants have been loaded.
EXEMPTIONS: dict[str, Exemption] = {}


@dataclass(frozen=True)
class Exemption:
    """A reason why an invariant is not required. Creating one registers it.

    Attributes:
        name: The name that verdicts and reports use.
        reason: What is allowed and why, for the generated reference.
        premise: What the log must show. A fault's declared impact alone is never enough.
    """

    name: str
    reason: str
    premise: str

    def __post_init__(self) -> None:
        if EXEMPTIONS.setdefault(self.name, self) != self:
            raise TypeError(f"the exemption {self.name!r} is registered twice")

    def over(
        self,
        history: History,
        span: Span,
        detail: str = "",
        *,
        service: str | None = None,
        nodes: Iterable[str] = (),
        is_observed: bool = True,
    ) -> list[ExemptionUse]:
        """Return a use for ``service`` or ``nodes`` during ``span``, or none if ``history`` disables this exemption.

        The use does not extend beyond the log. ``detail`` says what was observed. A use that is not ``is_observed``
        only turns a violation into UNKNOWN.
        """
        if self.name in history.disabled_exemptions:
            return []
        span = history.logged(span)
        end_ns = max(span.start_ns, span.end_ns)
        return [ExemptionUse(self.name, span.start_ns, end_ns, detail, service, tuple(sorted(nodes)), is_observed)]

    def where_seen(
        self, history: History, declared: Span, seen: IntervalSet, detail: str, node: str
    ) -> list[ExemptionUse]:
        """Return the uses for ``node`` during the ``declared`` span. They are observed at the times ``seen``."""
        uses = []
        for span in seen & [declared]:
            uses += self.over(history, span, detail, nodes=[node])
        for span in IntervalSet([declared]) - seen:
            uses += self.over(history, span, detail, nodes=[node], is_observed=False)
        return uses


def exempt_times(uses: Iterable[ExemptionUse]) -> IntervalSet:
    """Return the times that ``uses`` cover."""
    return IntervalSet(Span(use.start_ns, use.end_ns) for use in uses)
