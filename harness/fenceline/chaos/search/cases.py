"""The cases of the search on one cluster, in the order in which they are tried.

Each move first runs alone, and stays until the cluster has settled. That run tells for how long to hold it in the
others. Pairs with the same first move begin alike, so in virtual time they start from a fork of that beginning.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from functools import cached_property

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.history import SearchResult
from fenceline.chaos.schedule import Action, Schedule
from fenceline.chaos.search.moves import LEADER, TARGETS, Move, amplifier, footprint_of, moves_of
from fenceline.judge.settling import quiet_s

#: The profile that a schedule of the search names.
SEARCH = "search"
_FIRST_S = 1.0
#: A move is held for a multiple of this time, so that more pairs begin alike.
_HOLD_STEP_S = 10
_MAX_HOLD_S = 120
#: An episode ends with its last action. Its limit is a multiple of this, because a fork needs equal limits.
_LENGTH_STEP_S = 600


@dataclass(frozen=True)
class Case:
    """One move, or two of which the first ``is_released_first`` or last. The amplifier may follow."""

    moves: tuple[Move, ...]
    is_amplified: bool = False
    is_released_first: bool = False

    @property
    def name(self) -> str:
        """Its key in the history."""
        marks = {"amplified": self.is_amplified, "the first released first": self.is_released_first}
        return ", ".join([" + ".join(map(str, self.moves)), *(text for text, applies in marks.items() if applies)])


@dataclass
class Search:
    """The search on the cluster of ``generator``. ``results`` has those of the finished cases, by their names."""

    generator: ScheduleGenerator
    base: Schedule
    results: dict[str, SearchResult] = field(default_factory=dict)

    @cached_property
    def moves(self) -> list[Move]:
        """All moves."""
        return moves_of(self.generator)

    @cached_property
    def _allowed_pairs(self) -> list[tuple[Move, Move]]:
        footprints = {move: footprint_of(self.generator, move.actions(0.0)) for move in self.moves}
        return [
            (first, second)
            for first, second in itertools.permutations(self.moves, 2)
            if self.generator.is_compatible(footprints[second], [footprints[first]])
        ]

    @cached_property
    def _can_amplify(self) -> bool:
        return bool(amplifier(self.generator, 0.0))

    def next_case(self, started: Collection[str]) -> Case | None:
        """Return the first case that has no result, and whose name is not among ``started``."""
        return next(
            (case for case in self._cases() if case.name not in self.results and case.name not in started), None
        )

    def _cases(self) -> Iterator[Case]:
        """Yield the cases, the most promising first."""
        yield from sorted(self._known_cases(), key=self._stage)

    def _stage(self, case: Case) -> int:
        """Put the leader first, and then what can make a former leader act on stale knowledge.

        That is to release it while its followers are paused. A leader that is fenced forgets what it knew.
        """
        *first, last = case.moves
        is_pause = last.fault.endswith("-hang") and last.target == self.moves[-1].target != LEADER
        is_pause &= self.generator.topology.fencing.method == "none"
        if not first:
            return 0 if last.target == LEADER or (is_pause and not case.is_amplified) else 2
        is_replaced = first[0].target == LEADER and self.results[str(first[0])].has_reacted
        return 1 if is_replaced and is_pause and case.is_released_first else 2

    def _known_cases(self) -> Iterator[Case]:
        """Yield the moves alone, and then the cases whose moves are known to take effect."""
        yield from (Case((move,)) for move in self.moves)
        alone = {move: result for move in self.moves if (result := self.results.get(str(move))) and result.took_effect}
        if self._can_amplify:
            yield from (Case((move,), is_amplified=True) for move, result in alone.items() if not result.failed)
        # A state that looks like an earlier one may still differ within a daemon, so it is only postponed.
        first_in_state = {(move.component, move.target, alone[move].state): move for move in reversed(alone)}.values()

        def rank(case: Case) -> tuple[int, ...]:
            first, second = case.moves
            promise = not alone[first].has_reacted, first not in first_in_state, TARGETS.index(second.target)
            return *promise, self.moves.index(first), self._hold_s(second), not case.is_released_first

        pairs = (pair for pair in self._allowed_pairs if alone.keys() >= set(pair))
        yield from sorted((case for pair in pairs for case in self._orders(pair)), key=rank)

    def _orders(self, pair: tuple[Move, Move]) -> list[Case]:
        return [Case(pair, self._can_amplify, is_released_first) for is_released_first in (True, False)]

    def _hold_s(self, move: Move) -> int:
        steps = max(math.ceil(self.results[str(move)].settled_s / _HOLD_STEP_S), 1)
        return min(steps * _HOLD_STEP_S, _MAX_HOLD_S)

    def schedule(self, case: Case) -> Schedule:
        """Return the schedule of ``case``."""
        first, *others = case.moves
        gap_s = math.ceil(quiet_s(self.generator.topology))
        actions: list[Action]
        if others:
            second_s, hold_s = _FIRST_S + self._hold_s(first), self._hold_s(others[0])
            actions = first.actions(_FIRST_S, self._hold_s(first) + hold_s + gap_s * (not case.is_released_first))
            actions += others[0].actions(second_s, hold_s + gap_s * case.is_released_first)
        else:
            actions = first.actions(_FIRST_S, self._hold_s(first) if case.is_amplified else None)
        if case.is_amplified:
            footprints = [self.generator.footprint(action, math.inf) for action in actions]
            actions += amplifier(self.generator, max(max(each.recovered_s, each.end_s + gap_s) for each in footprints))
        end_s = max((action.at or 0.0) + (action.lasts or 0.0) for action in actions)
        length_s = float((end_s // _LENGTH_STEP_S + 1) * _LENGTH_STEP_S)
        return self.base.model_copy(update={"actions": tuple(actions), "profile": SEARCH, "length": length_s})

    @property
    def coverage(self) -> str:
        """What has been tried so far, such as "all 27 actions, 12 of 690 pairs"."""
        known = {move: self.results[str(move)] for move in self.moves if str(move) in self.results}
        idle = {move for move, result in known.items() if not result.took_effect}
        pairs = [pair for pair in self._allowed_pairs if idle.isdisjoint(pair)]
        done = sum(all(case.name in self.results for case in self._orders(pair)) for pair in pairs)
        text = _share(len(known), len(self.moves), "actions") + (f" ({len(idle)} without effect)" if idle else "")
        return f"{text}, {_share(done, len(pairs), 'pairs')}"


def _share(done: int, total: int, noun: str) -> str:
    return f"all {total} {noun}" if 0 < done == total else f"{done} of {total} {noun}"
