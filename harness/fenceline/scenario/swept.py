"""A scenario that is played at every moment between two of its course: "at every moment between fencing starts and NODE
has the VIP: SENTENCE".

It is played once without that sentence, and then once more for each point of its course in between: the same up to
there to the nanosecond, and just after it what the sentence says. So it needs machines in virtual time.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.event import Event
from fenceline.scenario.anchors import Predicate, moment
from fenceline.scenario.points import JUST_AFTER, between, spread


@dataclass(frozen=True)
class Span:
    """From the first event since ``since_ns`` that ``first`` is true of, to the first one after it that ``last`` is
    true of; ``most`` points of it at most, or all (0). ``words`` are those of the two moments."""

    first: Predicate
    last: Predicate
    words: tuple[str, str]
    since_ns: int
    most: int

    def points(self, events: Sequence[Event]) -> list[int]:
        """When (ns) there is a point of the course that ``events`` tell.

        Raises:
            FaultError: one of the moments did not come, or nothing happened between them.
        """
        start = self._first(events, self.first, self.since_ns, self.words[0])
        stop = self._first(events, self.last, start, self.words[1])
        found = [event.t_ns for _, event in between(events, start, stop)]
        if not found:
            raise FaultError(f"nothing happened between the moments {' and '.join(map(repr, self.words))}")
        return spread(found, self.most)

    @staticmethod
    def _first(events: Sequence[Event], predicate: Predicate, since_ns: int, words: str) -> int:
        for event in events:
            if event.t_ns >= since_ns and predicate(event):
                return event.t_ns
        raise FaultError(f"the moment {words!r} did not come in the course of the scenario")


def is_swept(sentence: str) -> bool:
    """Whether ``sentence`` has its scenario played at every moment between two."""
    return re.match(r"at (every moment|\d+ moments) between ", sentence) is not None


def arm(context: Any, first: str, last: str, most: int, action: Callable[[], Any], what: str) -> None:
    """In the first play remembers the moments for ``points``; in each further one has ``action`` done at its point.

    Raises:
        ClusterError: the course of a scenario is not the same again on these machines, or it has two such sentences.
        FaultError: there is no such moment.
    """
    if not context.clock.is_repeatable:
        raise ClusterError("at every moment: the course must be the same each time, as only machines in virtual time "
                           "take it: another --driver, and a tag for it on the scenario")
    if context.span is not None:
        raise ClusterError("only one sentence of a scenario may be done at every moment")
    context.span = Span(moment(first, context.node), moment(last, context.node), (first, last), context.clock.now_ns(), most)
    point = context.run.info.point_ns
    if point is not None:
        context.anchors.after_event(lambda event: event.t_ns == point, JUST_AFTER, action, what)
