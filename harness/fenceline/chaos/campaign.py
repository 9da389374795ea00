"""A campaign: episodes after each other and side by side, for a night; it can be ended at any time, and goes on."""

from __future__ import annotations

import contextlib
import math
import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from fenceline.chaos.crew import Crew, News, Order
from fenceline.chaos.disk import keep_within, trim
from fenceline.chaos.draw import Repertoire
from fenceline.chaos.fleet import Fleet
from fenceline.chaos.guide import Guide
from fenceline.chaos.ledger import EPISODES, Ledger
from fenceline.chaos.outcome import Outcome, checked_outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.schedule import Schedule, dump_schedule, parse_schedule
from fenceline.chaos.worker import OUTCOME, keep
from fenceline.chaos.worker_answer import redraw_page
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import (
    DiskFullError,
    is_full,
    reporting_full_disk,
    reports_full_disk,
    require_space,
    reserved_space,
)
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict

#: So many workers that die in a row, and none that plays, end it: something is wrong with all of them.
_MOST_GONE = 3
#: So often (s) the time that was spent is written down, and what is going on is told.
_TICK_S = 15.0
#: Held while episodes run, so that the last outcomes can be recorded on a disk that they have filled.
_RESERVE_BYTES = 256 * 2**10


@dataclass
class Campaign:
    """The campaign of ``plan`` in ``folder``. ``repertoire(topology, profile)`` gives what is drawn of; ``reap``
    removes what a worker left that was killed; ``say`` takes a line of progress."""

    folder: Path
    plan: Plan
    ledger: Ledger
    crew: Crew | Fleet
    repertoire: Callable[[str, str], Repertoire]
    guide: Guide | None = None
    reap: Callable[[], None] = lambda: None
    say: Callable[[str], None] = lambda line: None
    clock: Callable[[], float] = HOST_CLOCK.now
    origin: str = "fenceline chaos nightly"
    #: Called before running episodes are ended early, which can take a while.
    on_stop: Callable[[], None] = lambda: None
    _ticked: float = 0.0
    _gone: int = 0
    #: Outcomes that are known and not yet in the ledger.
    _unrecorded: dict[int, Outcome] = field(default_factory=dict)

    def run(self) -> list[Outcome]:
        """Plays until the time, or the episodes, are over; returns what all of them came to, of earlier sessions too.
        Ctrl-C ends it, and what is being played is played again when it goes on.

        Raises:
            DiskFullError: If the disk is full. The episodes that it broke are run again when the campaign goes on.
            HostError: If the workers keep dying, or a fleet has none.
        """
        self._ticked = self.clock()
        with reporting_full_disk(self.folder), contextlib.ExitStack() as reserve:
            try:
                reserve.enter_context(reserved_space(self.folder, _RESERVE_BYTES))
                self._run_episodes()
            finally:
                with uninterrupted():
                    self._close(reserve)
        return [entry.outcome for entry in self.ledger.entries() if entry.outcome is not None]

    def _run_episodes(self) -> None:
        waiting = [entry.number for entry in self.ledger.open_ones() if not self._is_known(entry.number)]
        if waiting:
            self.say(f"goes on: {len(waiting)} episodes were begun and are played again")
            self.reap()
        known = [entry for entry in self.ledger.entries() if entry.outcome is not None]
        for entry in known:
            self._learn(entry.schedule, entry.outcome)
        following = self.ledger.next_number
        while True:
            while self.crew.free and (waiting or self._has_more(following)):
                if waiting:
                    self._give(waiting.pop(0))
                else:
                    self._give(following)
                    following += 1
            if not self.crew.busy and not waiting and not self._has_more(following):
                break
            news = self.crew.news(1.0)
            if news is not None:
                with uninterrupted():
                    self._take(news)
            self._tick()
        self._tick(at_once=True)

    def _close(self, reserve: contextlib.ExitStack) -> None:
        """Stop the workers, remove what unfinished episodes left, and record the finished ones in that space."""
        was_busy = bool(self.crew.busy)
        if was_busy:
            with contextlib.suppress(OSError):  # the terminal may be gone, or the output may be on the full disk
                self.on_stop()
        for news in self.crew.close():
            self._unrecorded[news.number] = checked_outcome(news.outcome, self._place(news.number))
        finished = {}
        for entry in self.ledger.open_ones():
            outcome = self._unrecorded.get(entry.number) or self._saved_outcome(entry.number)
            if outcome is not None and not self._is_broken_by_full_disk(entry.number, outcome):
                finished[entry.number] = outcome
        for entry in self.ledger.open_ones():
            if entry.number not in finished:
                shutil.rmtree(self._place(entry.number), ignore_errors=True)  # it is played again
        reserve.close()
        if was_busy:
            self.reap()  # a worker may have been killed, or interrupted between two steps
        for number, outcome in finished.items():
            keep(self._place(number), outcome)  # the next session finds it there if the ledger has no space
        for number, outcome in finished.items():
            self.ledger.end(number, outcome, outcome.seconds)
        self._spend()

    def _has_more(self, number: int) -> bool:
        if self.plan.episodes and number >= self.plan.episodes:
            return False
        return self.ledger.spent + self.clock() - self._ticked < self.plan.time

    # -- one episode ---------------------------------------------------------------------------------------

    def _place(self, number: int) -> Path:
        return self.folder / EPISODES / f"{number:05d}"

    def _give(self, number: int) -> None:
        require_space(self.folder)
        begun = datetime.now(UTC).isoformat(timespec="seconds")
        entry = next((one for one in self.ledger.open_ones() if one.number == number), None)
        if entry is None:
            text = dump_schedule(self._schedule(number))
            self.ledger.begin(number, text, begun)
        else:
            text = entry.schedule
        shutil.rmtree(self._place(number), ignore_errors=True)  # of a try that was cut off
        topology = parse_schedule(parse_yaml(text), "campaign").topology
        self.crew.give(self.crew.best_for(topology), Order(
            number, topology, text, self._place(number), f"{self.origin}, episode {number}",
            self.plan.length + self.plan.hang))

    def _schedule(self, number: int) -> Schedule:
        """What the episode ``number`` is to be."""
        topology, profile, seed = self.plan.what(number)
        repertoire = self.repertoire(topology, profile)
        return (self.guide.schedule(repertoire, seed, self.plan.length, self.plan.driver) if self.guide else
                repertoire.draw(seed, self.plan.length, self.plan.driver))

    def _is_kept(self, number: int) -> bool:
        """Whether all of the episode's folder is needed, though it passed."""
        return False

    def _is_known(self, number: int) -> bool:
        """Whether its outcome is in its folder though the campaign did not live to write it down; it is then."""
        outcome = self._saved_outcome(number)
        if outcome is None or self._is_broken_by_full_disk(number, outcome):
            return False
        return self.ledger.end(number, outcome, outcome.seconds)

    def _saved_outcome(self, number: int) -> Outcome | None:
        try:
            text = (self._place(number) / OUTCOME).read_text()
        except (OSError, ValueError):
            return None
        return checked_outcome(text, self._place(number))

    def _is_broken_by_full_disk(self, number: int, outcome: Outcome) -> bool:
        return outcome.verdict is Verdict.BROKEN and (
            reports_full_disk(outcome.reason, self._place(number)) or is_full(self.folder))

    def _take(self, news: News) -> None:
        """Takes in what a worker told.

        Raises:
            HostError: one worker after the other dies.
        """
        if news.gone:
            self._gone += not news.hung
            if news.number is not None:
                self.say(f"episode {news.number}: {news.say}")
                self.reap()
                self._end(news.number, Outcome(Verdict.BROKEN, news.say, folder=str(self._place(news.number))))
            if self._gone >= _MOST_GONE:
                raise HostError(f"{self._gone} workers after each other ended before they had played: the last one, "
                                f"{news.say}; what was played is kept: {self.folder}")
        elif news.outcome and news.number is not None:
            self._gone = 0
            self._end(news.number, checked_outcome(news.outcome, self._place(news.number)))
        elif news.say:
            self.say(f"  {news.worker}: {news.say}")

    def _end(self, number: int, outcome: Outcome) -> None:
        if self._is_broken_by_full_disk(number, outcome):
            shutil.rmtree(self._place(number), ignore_errors=True)  # it is played again
            raise DiskFullError(self.folder)
        self._unrecorded[number] = outcome
        is_first = self.ledger.end(number, outcome, outcome.seconds)
        del self._unrecorded[number]
        if not is_first:
            return
        entry = next(one for one in self.ledger.entries() if one.number == number)
        is_new = self._learn(entry.schedule, outcome)
        self.say(f"episode {number}: {outcome.verdict}: {outcome.reason}" + (" (a new course)" if is_new else ""))
        if outcome.verdict is Verdict.PASS and not self._is_kept(number):
            trim(self._place(number))
        elif outcome.folder:
            redraw_page(Path(outcome.folder))
        for removed in keep_within(self.folder / EPISODES, self.plan.disk, self._important()):
            self.say(f"  the disk's budget: what was big of episode {removed} is removed")

    def _important(self) -> list[str]:
        """The folders of episodes, what can be spared first: those that passed, then those that failed like others."""
        seen: set[tuple[str, ...]] = set()
        first, repeated, rest = [], [], []
        for entry in self.ledger.entries():
            if entry.outcome is None:
                continue
            name = f"{entry.number:05d}"
            if not entry.outcome.failed:
                rest.append(name)
            elif entry.outcome.broken in seen:
                repeated.append(name)
            else:
                seen.add(entry.outcome.broken)
                first.append(name)
        return [*rest, *repeated, *first]

    def _learn(self, text: str, outcome: Outcome) -> bool:
        if self.guide is None:
            return False
        return self.guide.learn(parse_schedule(parse_yaml(text), "campaign"), outcome.hits, outcome.course)

    # -- what a person sees --------------------------------------------------------------------------------

    def _spend(self) -> None:
        now = self.clock()
        self.ledger.spend(now - self._ticked)
        self._ticked = now

    def _tick(self, at_once: bool = False) -> None:
        if self.clock() - self._ticked < _TICK_S and not at_once:
            return
        self._spend()
        done = [entry.outcome for entry in self.ledger.entries() if entry.outcome is not None]
        spent = self.ledger.spent
        found = len({outcome.broken for outcome in done if outcome.failed})
        running = "; ".join(f"{order.number} on {order.topology}" for order in self.crew.busy.values()) or "nothing"
        left = max(0.0, self.plan.time - spent) / 60
        self.say(f"{len(done)} episodes, {len(done) * 3600 / max(spent, 1.0):.0f} an hour; {found} kinds of findings; "
                 f"running: {running}" + (f"; {left:.0f} min left" if math.isfinite(left) else ""))
