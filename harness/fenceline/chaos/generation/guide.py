"""Coverage guidance: prefers rare situations, and mutates schedules that led to a new sequence of cluster states.

A situation is a fault, the role of its target, and the state of the cluster when the fault is injected. The guide only
weights the random choices. The same seed and the same history give the same schedule.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from statistics import fmean

from fenceline.chaos.generation.generator import ScheduleGenerator, Situation
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.states import State, sequence_key

#: The share of mutated schedules, once fresh schedules no longer find new state sequences.
MUTATED_SHARE = 0.5


class Guide:
    """Chooses the next schedule from the coverage so far.

    Args:
        situation_counts: How often each situation occurred in earlier campaigns.
        corpus: The schedules that found a new state sequence, each with how often that sequence was seen.
    """

    def __init__(
        self, situation_counts: Counter[Situation] | None = None, corpus: Iterable[tuple[Schedule, int]] = ()
    ) -> None:
        self.situation_counts: Counter[Situation] = Counter(situation_counts or ())
        self._faults: Counter[str] = Counter()
        self._pairs: Counter[tuple[str, str]] = Counter()  # by (fault, another active fault)
        self._triples: Counter[tuple[str, str, str]] = Counter()  # by (state, fault, role)
        self._attempts: Counter[tuple[str, str, str]] = Counter()  # the same, but as predicted for each schedule
        # By (earlier fault, its role, later fault, its role).
        self._successions: Counter[tuple[str, str, str, str]] = Counter()
        for situation, count in list(self.situation_counts.items()):
            self._count(situation, count)
        self._corpus: list[Schedule] = []
        self._sequence_counts: Counter[str] = Counter()
        self._sequence_of: dict[str, str] = {}  # {key of a schedule: key of its state sequence}
        for schedule, seen in corpus:
            self._corpus.append(schedule)
            # The corpus does not include the sequences, so the schedule's key serves as the key of its sequence.
            self._sequence_of[schedule.key] = schedule.key
            self._sequence_counts[schedule.key] = seen

    def prefer(self, situation: Situation) -> float:
        """Return the weight of ``situation``: the rarer it, its fault and its fault combinations, the higher."""
        # Count attempts too. A situation that cannot be reached would otherwise stay the rarest for ever.
        times_tried = max(
            counts[situation.state, situation.fault, situation.role] for counts in (self._triples, self._attempts)
        )
        weight = 1.0 / (1 + times_tried) ** 2 + 0.1 / (1 + self._faults[situation.fault])
        if situation.concurrent_faults:
            weight += max(1.0 / (1 + self._pairs[situation.fault, other]) ** 2 for other in situation.concurrent_faults)
        if situation.earlier_faults:  # Earlier faults may have lasting effects, so prefer rare orders of faults.
            weight *= fmean(1.0 / (1 + self._successions[order]) ** 2 for order in _successions_of(situation))
        # The steady state occurs often enough without guidance.
        return weight if situation.state != State.STEADY or situation.concurrent_faults else 0.3 * weight

    def _count(self, situation: Situation, count: int) -> None:
        self._faults[situation.fault] += count
        self._triples[situation.state, situation.fault, situation.role] += count
        for other in situation.concurrent_faults:
            self._pairs[situation.fault, other] += count

    def schedule(self, generator: ScheduleGenerator, seed: int, length_s: float, driver: str = "auto") -> Schedule:
        """Return the next schedule, and lower the weight of the situations that it is predicted to reach."""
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
        for situation in generator.predicted_situations(schedule):
            self._attempts[situation.state, situation.fault, situation.role] += 1
            self._successions.update(set(_successions_of(situation)))
        return schedule

    def _share_known(self) -> float:
        """Return the probability that the next state sequence is a known one (the Good-Turing estimate)."""
        return sum(seen for seen in self._sequence_counts.values() if seen > 1) / self._sequence_counts.total()

    def learn(self, schedule: Schedule, injections: Sequence[tuple[str, str, str, str]], states: Sequence[str]) -> bool:
        """Add an episode's coverage, and return whether its state sequence is new.

        Args:
            injections: (state, fault, role, other active faults joined by "+") for each injected fault.
        """
        for state, fault, role, concurrent_faults in injections:
            situation = Situation(state, fault, role, tuple(filter(None, concurrent_faults.split("+"))))
            self.situation_counts[situation] += 1
            self._count(situation, 1)
        if not states:
            return False
        key = sequence_key(states)
        self._sequence_counts[key] += 1
        if self._sequence_counts[key] > 1:
            return False
        self._corpus.append(schedule)
        self._sequence_of[schedule.key] = key
        return True


def _successions_of(situation: Situation) -> list[tuple[str, str, str, str]]:
    return [(*earlier, situation.fault, situation.role) for earlier in situation.earlier_faults]
