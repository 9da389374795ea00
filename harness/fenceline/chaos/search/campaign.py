"""The part of a campaign that continues the search where the history says that it has ended."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.history import SearchResult, open_chaos_history
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.search.cases import Case, Search
from fenceline.model.verdict import Verdict


def searches_of(plan: Plan, generator_for: Callable[[str, str], ScheduleGenerator], history: Path) -> list[Search]:
    """Return a search for each variation of each topology, within the profile of ``plan`` that has the most weight.

    Raises:
        sqlite3.Error: If ``history`` cannot be read.
    """
    profile = max(plan.profiles, key=plan.profiles.__getitem__)
    searches = []
    with open_chaos_history(history) as chaos_history:
        for topology in plan.topologies:
            _, seed = plan.episode_settings(topology, 0)
            for generator in generator_for(topology, profile).variants:
                base = generator.generate(seed, plan.length, plan.driver)
                searches.append(Search(generator, base, chaos_history.search_results(str(base.topology_key))))
    return searches


def coverage_lines(searches: Sequence[Search]) -> Iterator[str]:
    """Yield what each of ``searches`` has covered, in all campaigns so far."""
    counts, numbers = Counter(search.base.topology for search in searches), Counter[str]()
    for search in searches:
        numbers[name := search.base.topology] += 1
        variation = f", variation {numbers[name]}" if counts[name] > 1 else ""
        yield f"searched so far on {name}{variation}: {search.coverage}"


@dataclass
class SearchCampaign(Campaign):
    """Runs the cases of ``searches``, a block at a time on the one that has had the fewest, and adds to ``history``."""

    plan: Plan
    searches: Sequence[Search] = ()
    history: Path = Path()
    _started: dict[int, tuple[Search, Case]] = field(default_factory=dict)
    _next: tuple[Search, Case] | None = None

    def _has_more(self, number: int) -> bool:
        if not super()._has_more(number):
            return False
        self._next = self._next or next(self._candidates(), None)
        return self._next is not None

    def _candidates(self) -> Iterator[tuple[Search, Case]]:
        def started(search: Search) -> set[str]:
            return {case.name for each, case in self._started.values() if each is search}

        def blocks(search: Search) -> int:
            return len(started(search) | search.results.keys()) // self.plan.block

        for search in sorted(self.searches, key=blocks):
            if case := search.next_case(started(search)):
                yield search, case

    def _schedule(self, number: int) -> Schedule:
        assert self._next  # ``_has_more`` has said so
        (search, case), self._next = self._next, None
        self._started[number] = search, case
        return search.schedule(case)

    def _record(self, number: int, outcome: Outcome) -> None:
        super()._record(number, outcome)
        self._next = None
        if number in self._started and (result := _result_of(outcome)):
            search, case = self._started[number]
            search.results[case.name] = result
            with open_chaos_history(self.history) as chaos_history:
                chaos_history.record_search(str(search.base.topology_key), case.name, result)


def _result_of(outcome: Outcome) -> SearchResult | None:
    """Return None if the run has decided nothing, so that the next campaign repeats it."""
    has_no_effect = outcome.verdict is Verdict.INVALID and not outcome.confirmed
    if outcome.is_broken or not (has_no_effect or outcome.verdict in (Verdict.PASS, Verdict.FAIL)):
        return None
    state = " > ".join(outcome.trace) + (f"; {outcome.reaction.text}" if outcome.reaction else "")
    has_reacted = bool(outcome.reaction or outcome.failovers)
    return SearchResult(bool(outcome.confirmed), outcome.failed, has_reacted, outcome.settled_s, state)
