"""Coverage guidance: prefers rare situations, and mutates schedules that led to a new sequence of cluster states.

A situation (``Hit``) is a fault, the role of its target, and the state of the cluster when the fault is injected.
The guide only weights the random choices. The same seed and the same history give the same schedule.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from statistics import fmean

from fenceline.chaos.generation.generator import Hit, ScheduleGenerator
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.states import State, sequence_key

#: The share of mutated schedules, once fresh schedules no longer find new state sequences.
MUTATED_SHARE = 0.5


class Guide:
    """Chooses the next schedule from the coverage so far.

    Args:
        hits: How often each situation was hit in earlier campaigns.
        corpus: The schedules that found a new state sequence, each with how often that sequence was seen.
    """

    def __init__(self, hits: Counter[Hit] | None = None, corpus: Iterable[tuple[Schedule, int]] = ()) -> None:
        self.hits: Counter[Hit] = Counter(hits or ())
        self._faults: Counter[str] = Counter()
        self._pairs: Counter[tuple[str, str]] = Counter()
        self._triples: Counter[tuple[str, str, str]] = Counter()
        self._attempts: Counter[tuple[str, str, str]] = Counter()
        self._successions: Counter[tuple[str, str, str, str]] = Counter()
        for hit, count in list(self.hits.items()):
            self._count(hit, count)
        self._corpus: list[Schedule] = []
        self._sequence_counts: Counter[str] = Counter()
        self._sequence_of: dict[str, str] = {}
        for schedule, seen in corpus:
            self._corpus.append(schedule)
            self._sequence_of[schedule.key] = schedule.key
            self._sequence_counts[schedule.key] = seen

    def prefer(self, hit: Hit) -> float:
        """Return the weight of ``hit``. It falls as the situation, the fault and its combinations become common."""
        # Count attempts too. A situation that cannot be reached would otherwise stay the rarest for ever.
        times_tried = max(counts[hit.state, hit.fault, hit.role] for counts in (self._triples, self._attempts))
        weight = 1.0 / (1 + times_tried) ** 2 + 0.1 / (1 + self._faults[hit.fault])
        if hit.concurrent_faults:
            weight += max(1.0 / (1 + self._pairs[hit.fault, other]) ** 2 for other in hit.concurrent_faults)
        if hit.earlier_faults:  # Earlier faults may have lasting effects, so prefer rare orders of faults.
            weight *= fmean(1.0 / (1 + self._successions[order]) ** 2 for order in _successions_of(hit))
        # The steady state is hit often enough without guidance.
        return weight if hit.state != State.STEADY or hit.concurrent_faults else 0.3 * weight

    def _count(self, hit: Hit, count: int) -> None:
        self._faults[hit.fault] += count
        self._triples[hit.state, hit.fault, hit.role] += count
        for other in hit.concurrent_faults:
            self._pairs[hit.fault, other] += count

    def schedule(self, generator: ScheduleGenerator, seed: int, length_s: float, driver: str = "auto") -> Schedule:
        """Return the next schedule, and lower the weight of the situations that it aims at."""
        stream = RandomStream(seed, "guide")
        parents = [parent for parent in self._corpus if parent.topology == generator.topology_name and parent.actions]
        if parents and stream.happens(MUTATED_SHARE * self._share_known()):
            # A rare state sequence is more likely to lead to new ones.
            base = stream.weighted_choice(
                parents, [1.0 / self._sequence_counts[self._sequence_of[parent.key]] for parent in parents]
            )
            schedule = generator.mutate(base, seed, self.prefer)
        else:
            schedule = generator.generate(seed, length_s, driver, self.prefer)
        for hit in generator.predicted_hits(schedule):
            self._attempts[hit.state, hit.fault, hit.role] += 1
            self._successions.update(set(_successions_of(hit)))
        return schedule

    def _share_known(self) -> float:
        """Return the probability that the next state sequence is a known one (the Good-Turing estimate)."""
        return sum(seen for seen in self._sequence_counts.values() if seen > 1) / self._sequence_counts.total()

    def learn(self, schedule: Schedule, hits: Sequence[tuple[str, str, str, str]], states: Sequence[str]) -> bool:
        """Add an episode's coverage, and return whether its state sequence is new."""
        for state, fault, role, concurrent_faults in hits:
            hit = Hit(state, fault, role, tuple(filter(None, concurrent_faults.split("+"))))
            self.hits[hit] += 1
            self._count(hit, 1)
        if not states:
            return False
        key = sequence_key(states)
        self._sequence_counts[key] += 1
        if self._sequence_counts[key] > 1:
            return False
        self._corpus.append(schedule)
        self._sequence_of[schedule.key] = key
        return True


def _successions_of(hit: Hit) -> list[tuple[str, str, str, str]]:
    return [(*earlier, hit.fault, hit.role) for earlier in hit.earlier_faults]
