"""Guidance: what has seldom been hit is preferred, and schedules grow from those that took the cluster on a new course.

It only weighs what chance draws: the seed still decides, and the schedule that comes of it is written down whole. The
same seed and the same memory, of what was hit and of what was drawn before, give the same schedule.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from statistics import fmean

from fenceline.chaos.chance import Chance
from fenceline.chaos.draw import Hit, Repertoire
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.states import State, course_key

#: So many of the schedules (share) grow from another, once those that are drawn afresh bring no new courses any more.
GROWN = 0.5


class Guide:
    """``hits`` and ``courses`` are what is known so far: see ``fenceline.chaos.memory``."""

    def __init__(self, hits: Counter[Hit] | None = None, courses: Iterable[tuple[Schedule, int]] = ()) -> None:
        self.hits: Counter[Hit] = Counter(hits or ())
        self._faults: Counter[str] = Counter()
        self._pairs: Counter[tuple[str, str]] = Counter()
        self._triples: Counter[tuple[str, str, str]] = Counter()
        self._aimed: Counter[tuple[str, str, str]] = Counter()
        self._orders: Counter[tuple[str, str, str, str]] = Counter()
        for hit, count in list(self.hits.items()):
            self._count(hit, count)
        self._corpus: list[Schedule] = []
        self._seen: Counter[str] = Counter()
        self._course_of: dict[str, str] = {}
        for schedule, seen in courses:
            self._corpus.append(schedule)
            self._course_of[schedule.key] = schedule.key
            self._seen[schedule.key] = seen

    def prefer(self, hit: Hit) -> float:
        """How much ``hit`` is worth: the less, the more often it, its fault at all, and its fault beside what is in
        force then were hit, and the more often it has come after the same faults."""
        # what is aimed at and never hit would be the rarest of all for ever
        known = max(counts[hit.state, hit.fault, hit.role] for counts in (self._triples, self._aimed))
        worth = 1.0 / (1 + known) ** 2 + 0.1 / (1 + self._faults[hit.fault])
        if hit.beside:
            worth += max(1.0 / (1 + self._pairs[hit.fault, other]) ** 2 for other in hit.beside)
        if hit.after:  # what one fault leaves behind, a later one meets: in whatever state
            worth *= fmean(1.0 / (1 + self._orders[order]) ** 2 for order in _orders_of(hit))
        # at rest everything is hit by itself: what is rare there need not be looked for
        return worth if hit.state != State.STEADY or hit.beside else 0.3 * worth

    def _count(self, hit: Hit, count: int) -> None:
        self._faults[hit.fault] += count
        self._triples[hit.state, hit.fault, hit.role] += count
        for other in hit.beside:
            self._pairs[hit.fault, other] += count

    def schedule(self, repertoire: Repertoire, seed: int, length: float, driver: str = "auto") -> Schedule:
        """The next schedule, from ``seed``; what it aims at is worth less to those after it."""
        chance = Chance(seed, "guide")
        fitting = [one for one in self._corpus if one.topology == repertoire.known_as and one.actions]
        if fitting and chance.is_so(GROWN * self._share_known()):
            # a course that is seldom seen leads to places that others don't
            base = chance.weighed(fitting, [1.0 / self._seen[self._course_of[one.key]] for one in fitting])
            schedule = repertoire.grow(base, seed, self.prefer)
        else:
            schedule = repertoire.draw(seed, length, driver, self.prefer)
        for hit in repertoire.expected(schedule):
            self._aimed[hit.state, hit.fault, hit.role] += 1
            self._orders.update(set(_orders_of(hit)))
        return schedule

    def _share_known(self) -> float:
        """How likely the next course is one that is known: the share of episodes whose course was not the only one of
        its kind (Good and Turing's estimate)."""
        return sum(seen for seen in self._seen.values() if seen > 1) / self._seen.total()

    def learn(self, schedule: Schedule, hits: Sequence[tuple[str, str, str, str]], course: Sequence[str]) -> bool:
        """Takes in what an episode came to; returns whether its course was new here."""
        for state, fault, role, beside in hits:
            hit = Hit(state, fault, role, tuple(filter(None, beside.split("+"))))
            self.hits[hit] += 1
            self._count(hit, 1)
        if not course:
            return False
        key = course_key(course)
        self._seen[key] += 1
        if self._seen[key] > 1:
            return False
        self._corpus.append(schedule)
        self._course_of[schedule.key] = key
        return True


def _orders_of(hit: Hit) -> list[tuple[str, str, str, str]]:
    return [(*before, hit.fault, hit.role) for before in hit.after]
