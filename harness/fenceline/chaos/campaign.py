"""A campaign runs episodes (chaos schedules on a cluster) in parallel until its time is up.

It can be interrupted at any time, and resumed. A session is one such period of running.
"""

from __future__ import annotations

import contextlib
import math
from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from statistics import fmean
from typing import cast

from fenceline.chaos.campaign_store import EPISODES, CampaignStore
from fenceline.chaos.disk_limit import enforce_limit, trim
from fenceline.chaos.generation.generator import ScheduleGenerator, as_basic_scenario
from fenceline.chaos.outcome import Outcome, checked_outcome
from fenceline.chaos.plan import CampaignPlan, Plan
from fenceline.chaos.schedule import Schedule, dump_schedule, hidden_schedule, parse_schedule
from fenceline.chaos.workers.answer import regenerate_page
from fenceline.chaos.workers.fleet import Fleet
from fenceline.chaos.workers.pool import Job, WorkerMessage, WorkerPool
from fenceline.chaos.workers.process import OUTCOME_FILE, save_outcome
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import (
    DiskFullError,
    is_full,
    reporting_full_disk,
    require_space,
    reserved_space,
)
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.own_files import delete_own_files

#: This many worker crashes in a row end the campaign, because the cause must be common to all workers.
_MAX_CRASHES = 3
#: The interval at which the elapsed time is saved and progress is printed.
_PROGRESS_INTERVAL_S = 15.0
#: Held while episodes run, so that the last outcomes can be recorded on a disk that they have filled.
_RESERVE_BYTES = 256 * 2**10


def next_topology(topologies: Sequence[str], started: Mapping[int, str], worker_times_s: Mapping[int, float]) -> str:
    """Return the one of ``topologies`` that has had the least time, so that a slow one does not use up a campaign.

    Args:
        started: The topology of each episode so far, by number.
        worker_times_s: How long each finished episode took. An unfinished one counts as the mean of its topology, or
            else of all topologies.
    """

    def used_s(topology: str) -> float:
        numbers = [number for number, name in started.items() if name == topology]
        known_s = [worker_times_s[number] for number in numbers if number in worker_times_s]
        return len(numbers) * fmean(known_s or list(worker_times_s.values()) or [1.0])

    return min(topologies, key=used_s)


@dataclass
class Campaign:
    """Runs the episodes of a plan.

    Attributes:
        folder: Where the episodes' run folders go.
        generator_for: Returns the schedule generator for a topology name and a profile name. None in a subclass
            that supplies its own schedules.
        reap: Removes the machines that a killed worker left.
        log_progress: Receives each line of progress.
        origin: The command that started the campaign, for each run's records.
    """

    folder: Path
    plan: CampaignPlan
    store: CampaignStore
    workers: WorkerPool | Fleet
    generator_for: Callable[[str, str], ScheduleGenerator] | None
    reap: Callable[[], None] = lambda: None
    log_progress: Callable[[str], None] = lambda line: None
    clock: Callable[[], float] = HOST_CLOCK.now
    origin: str = "fenceline chaos nightly"
    #: Called before running episodes are ended early, which can take a while.
    on_stop: Callable[[], None] = lambda: None
    _last_report_s: float = 0.0
    _crashes: int = 0
    #: Outcomes that are known and not yet in the store.
    _unrecorded: dict[int, Outcome] = field(default_factory=dict)
    #: The topology of each episode, by number.
    _topologies: dict[int, str] = field(default_factory=dict)
    #: When each running episode was submitted, by number.
    _submitted_s: dict[int, float] = field(default_factory=dict)

    def run(self) -> list[Outcome]:
        """Run until the plan's time or episodes are used up, and return all outcomes, those of earlier sessions too.

        Episodes that Ctrl-C interrupts are run again when the campaign is resumed.

        Raises:
            DiskFullError: If the disk is full. The episodes that this broke are run again when the campaign is resumed.
            HostError: If the workers keep crashing, or a fleet has none.
        """
        self._last_report_s = self.clock()
        with reporting_full_disk(self.folder), contextlib.ExitStack() as reserve:
            try:
                reserve.enter_context(reserved_space(self.folder, _RESERVE_BYTES))
                self._run_episodes()
            finally:
                with uninterrupted():
                    self._close(reserve)
        return [episode.outcome for episode in self.store.episodes() if episode.outcome is not None]

    def _run_episodes(self) -> None:
        unfinished = [
            episode.number for episode in self.store.unfinished() if not self._recover_outcome(episode.number)
        ]
        if unfinished:
            self.log_progress(f"resuming: {len(unfinished)} unfinished episodes are run again")
            self.reap()
        next_number = self.store.next_number
        while True:
            while self.workers.free and (unfinished or self._has_more(next_number)):
                if unfinished:
                    self._submit(unfinished.pop(0))
                else:
                    self._submit(next_number)
                    next_number += 1
            if not self.workers.busy and not unfinished and not self._has_more(next_number):
                break
            message = self.workers.next_message(1.0)
            if message is not None:
                with uninterrupted():
                    self._handle(message)
            self._report_progress()
        self._report_progress(force=True)

    def _close(self, reserve: contextlib.ExitStack) -> None:
        """Stop the workers, remove the files of unfinished episodes, and use the freed space to record the others."""
        was_busy = bool(self.workers.busy)
        if was_busy:
            with contextlib.suppress(OSError):  # the terminal may be gone, or the output may be on the full disk
                self.on_stop()
        for message in self.workers.close():
            assert message.number is not None  # it has an outcome
            self._unrecorded[message.number] = checked_outcome(message.outcome, self._episode_folder(message.number))
        finished = {}
        for episode in self.store.unfinished():
            outcome = self._unrecorded.get(episode.number) or self._saved_outcome(episode.number)
            if outcome is not None and not self._is_broken_by_full_disk(episode.number, outcome):
                finished[episode.number] = outcome
        for episode in self.store.unfinished():
            if episode.number not in finished:
                self._discard(episode.number)  # It will be run again.
        reserve.close()
        if was_busy:
            self.reap()  # a worker may have been killed, or interrupted between two steps
        for number, outcome in finished.items():
            # The next session finds the outcome there if the store has no space.
            save_outcome(self._episode_folder(number), outcome)
        for number, outcome in finished.items():
            self.store.end(number, outcome, outcome.seconds)
        self._save_elapsed_time()

    def _has_more(self, number: int) -> bool:
        if self.plan.episodes and number >= self.plan.episodes:
            return False
        return self.store.elapsed_s + self.clock() - self._last_report_s < self.plan.time

    # One episode.

    def _episode_folder(self, number: int) -> Path:
        return self.folder / EPISODES / f"{number:05d}"

    def _discard(self, number: int) -> None:
        with contextlib.suppress(OSError):
            delete_own_files(self._episode_folder(number))

    def _submit(self, number: int) -> None:
        require_space(self.folder)
        begun = datetime.now(UTC).isoformat(timespec="seconds")
        episode = next((episode for episode in self.store.unfinished() if episode.number == number), None)
        if episode is None:
            schedule = self._schedule(number)
            text = dump_schedule(schedule)
            self.store.begin(number, dump_schedule(hidden_schedule(schedule, self.folder)), begun)
        else:
            text = episode.schedule
        self._discard(number)  # Left by an interrupted attempt.
        topology = parse_schedule(parse_yaml(text), "campaign").topology
        self._submitted_s[number] = self.clock()
        self.workers.submit(
            self.workers.best_for(topology),
            Job(
                number,
                topology,
                text,
                self._episode_folder(number),
                f"{self.origin}, episode {number}",
                self.plan.length + self.plan.hang_timeout,
            ),
        )

    def _schedule(self, number: int) -> Schedule:
        """Return the schedule of the episode ``number``."""
        assert self.generator_for is not None
        plan = cast(Plan, self.plan)  # subclasses with another kind of plan override this method
        if not self._topologies:  # the campaign may have been resumed
            self._topologies = {episode.number: episode.topology for episode in self.store.episodes()}
        topology = self._topologies.get(number - 1, "")
        # Each topology gets one episode before any gets a whole block. The seed decides which begins.
        if number <= len(plan.topologies) or list(self._topologies.values()).count(topology) % plan.block == 0:
            first = plan.seed % len(plan.topologies)
            order = (*plan.topologies[first:], *plan.topologies[:first])
            topology = next_topology(order, self._topologies, self.store.worker_times_s())
        index = list(self._topologies.values()).count(topology)
        profile, seed = plan.episode_settings(topology, index)
        _, boot_seed = plan.episode_settings(topology, index - index % plan.block)
        self._topologies[number] = topology
        generator = self.generator_for(topology, profile)
        # Among some hundred faults, a night's random choice would often miss the one that shows a lost defence.
        generators = [self.generator_for(topology, name) for name, weight in plan.profiles.items() if weight > 0]
        basic = ChainMap(*(each.basic_scenarios for each in generators))
        if index % 2 and index // 2 < len(basic):
            # On the topology's own hardware: the instant fencing of a virtual machine would hide a fence race.
            schedule = generator.generate(seed, plan.length, plan.driver).booted_with(boot_seed)
            return as_basic_scenario(schedule, basic[sorted(basic)[index // 2]])
        return generator.episode(seed, boot_seed, plan.length, plan.driver)

    def _needs_full_folder(self, number: int) -> bool:
        """Return whether the episode's run folder must stay complete even if it passed."""
        return False

    def _recover_outcome(self, number: int) -> bool:
        """Record an outcome that an earlier session saved only in the episode's folder. Return whether it exists."""
        outcome = self._saved_outcome(number)
        if outcome is None or self._is_broken_by_full_disk(number, outcome):
            return False
        return self.store.end(number, outcome, outcome.seconds)

    def _saved_outcome(self, number: int) -> Outcome | None:
        try:
            text = (self._episode_folder(number) / OUTCOME_FILE).read_text()
        except (OSError, ValueError):
            return None
        return checked_outcome(text, self._episode_folder(number))

    def _is_broken_by_full_disk(self, number: int, outcome: Outcome) -> bool:
        return outcome.verdict is Verdict.BROKEN and (
            outcome.full_folder == str(self._episode_folder(number)) or is_full(self.folder)
        )

    def _handle(self, message: WorkerMessage) -> None:
        """Handle one message from a worker.

        Raises:
            HostError: If too many workers have crashed in a row.
        """
        if message.has_exited:
            self._crashes += not message.hung
            if message.number is not None:
                self.log_progress(f"episode {message.number}: {message.text}")
                self.reap()
                self._record(
                    message.number,
                    Outcome(Verdict.BROKEN, message.text, folder=str(self._episode_folder(message.number))),
                )
            if self._crashes >= _MAX_CRASHES:
                raise HostError(
                    f"{self._crashes} workers in a row ended without a result. The last one: {message.text}; "
                    f"finished episodes are kept in {self.folder}"
                )
        elif message.outcome and message.number is not None:
            self._crashes = 0
            self._record(message.number, checked_outcome(message.outcome, self._episode_folder(message.number)))
        elif message.text:
            self.log_progress(f"  {message.worker}: {message.text}")

    def _record(self, number: int, outcome: Outcome) -> None:
        if self._is_broken_by_full_disk(number, outcome):
            self._discard(number)  # It will be run again.
            raise DiskFullError(self.folder)
        self._unrecorded[number] = outcome
        is_first = self.store.end(number, outcome, outcome.seconds)
        del self._unrecorded[number]
        if not is_first:
            return
        if number in self._submitted_s:
            self.store.set_worker_time(number, self.clock() - self._submitted_s.pop(number))
        self.log_progress(f"episode {number}: {outcome.verdict}: {outcome.result_text}")
        if outcome.verdict is Verdict.PASS and not self._needs_full_folder(number):
            trim(self._episode_folder(number))
        elif outcome.folder:
            regenerate_page(Path(outcome.folder))
        for removed in enforce_limit(self.folder / EPISODES, self.plan.disk, self._deletion_order()):
            self.log_progress(f"  disk limit reached: removed the large files of episode {removed}")

    def _deletion_order(self) -> list[str]:
        """Return the names of the episodes' folders: passes first, then repeated failures, then first failures."""
        finished = [episode for episode in self.store.episodes() if episode.outcome is not None]
        failed = {episode.number for episode in finished if episode.findings}
        first = {finding.id: episode.number for episode in reversed(finished) for finding in episode.findings}.values()
        numbers = sorted(
            (episode.number for episode in finished), key=lambda number: (number in failed, number in first)
        )
        return [f"{number:05d}" for number in numbers]

    # Progress.

    def _save_elapsed_time(self) -> None:
        now = self.clock()
        self.store.add_elapsed(now - self._last_report_s)
        self._last_report_s = now

    def _report_progress(self, force: bool = False) -> None:
        if self.clock() - self._last_report_s < _PROGRESS_INTERVAL_S and not force:
            return
        self._save_elapsed_time()
        outcomes = [episode.outcome for episode in self.store.episodes() if episode.outcome is not None]
        elapsed_s = self.store.elapsed_s
        failed_count = sum(outcome.failed for outcome in outcomes)
        running = (
            "; ".join(f"episode {job.number} on {job.topology}" for job in self.workers.busy.values()) or "nothing"
        )
        remaining_minutes = max(0.0, self.plan.time - elapsed_s) / 60
        self.log_progress(
            f"{len(outcomes)} episodes, {len(outcomes) * 3600 / max(elapsed_s, 1.0):.0f} an hour; {failed_count} "
            f"failed; running: {running or 'nothing'}"
            + (f"; {remaining_minutes:.0f} min left" if math.isfinite(remaining_minutes) else "")
        )
