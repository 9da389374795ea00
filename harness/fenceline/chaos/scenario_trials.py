"""Runs a scenario with all its steps for an experiment, which only pytest can do."""

from __future__ import annotations

import hashlib
import json
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import IO

from fenceline.chaos.episode import saved_outcome
from fenceline.chaos.experiment import OutOfTime, Trials
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, ScheduleError, dump_schedule
from fenceline.core.clock import HOST_CLOCK
from fenceline.host.process import signal_child
from fenceline.model.verdict import Verdict
from fenceline.report.explanation.commands import edit_options
from fenceline.report.history import NAME


def run_pytest(arguments: Sequence[str], output: IO[str] | None = None) -> int:
    """Run pytest quietly, and return its exit status. It writes to ``output``, or else to the terminal."""
    command = [sys.executable, "-m", "pytest", "-q", *arguments]
    # In a session of its own, Ctrl-C reaches pytest only once.
    with subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True) as pytest:
        try:
            return pytest.wait()
        finally:
            signal_child(pytest, signal.SIGTERM)
            pytest.wait()


def run_scenario(test: str, options: Sequence[str], parent: Path) -> Outcome:
    """Run pytest's ``test`` with ``options`` below the folder ``parent``, unless that has such a run already.

    Raises:
        ScheduleError: If ``test`` names no scenario, or several.
    """
    folder = parent / hashlib.sha256(json.dumps([test, *options]).encode()).hexdigest()[:12]

    def finished() -> list[Path]:
        return sorted({path.parent.resolve() for path in folder.glob("*/verdict.json")})

    if not finished():
        # Variations and repetitions would distort the project's history.
        output = [f"--fenceline-runs-dir={folder}", f"--fenceline-history={folder / NAME}"]
        run_pytest([test, *options, *output])
    if len(runs := finished()) > 1:
        raise ScheduleError(f"{test} ran {len(runs)} scenarios: name one, as FILE::TEST")
    return saved_outcome(runs[0]) if runs else Outcome(Verdict.BROKEN, f"pytest ran no scenario for {test}")


class ScenarioTrials(Trials):
    """Runs the scenario ``test`` in place of each repetition or variation of ``schedule``, which has its faults.

    Args:
        options: pytest's options that repeat the original run.
        folder: The parent of the run folders.
        time_s: For how long runs are started.
    """

    def __init__(self, test: str, schedule: Schedule, options: Sequence[str], folder: Path, time_s: float) -> None:
        super().__init__()
        self._test, self._original, self._options, self._folder = test, schedule, options, folder
        self._deadline_s = HOST_CLOCK.now() + time_s

    def outcomes(self, schedules: Sequence[Schedule], can_wait: bool = False) -> list[Outcome]:
        for schedule in schedules:
            text = dump_schedule(schedule)
            if self._is_scenario(schedule) and text not in self._outcomes and HOST_CLOCK.now() < self._deadline_s:
                self._outcomes[text] = run_scenario(self._test, self._options_for(schedule), self._folder)
        return super().outcomes(schedules, can_wait)

    def edited(self, left_out: Sequence[int], heal_at_s: float | None) -> Outcome:
        """Return the outcome of the scenario with the changes of ``edit_options``.

        Raises:
            OutOfTime: If it is too late for the run.
        """
        if not (options := edit_options(left_out, heal_at_s)):
            return self.outcomes([self._original])[0]
        if HOST_CLOCK.now() >= self._deadline_s:
            raise OutOfTime
        return run_scenario(self._test, [*self._options_for(self._original), *options], self._folder)

    def wanted_by(self, study: Callable[[Trials], object]) -> list[Schedule]:
        return [schedule for schedule in super().wanted_by(study) if not self._is_scenario(schedule)]

    def _is_scenario(self, schedule: Schedule) -> bool:
        return (schedule.actions, schedule.length) == (self._original.actions, self._original.length)

    def _options_for(self, schedule: Schedule) -> list[str]:
        options = [*self._options, f"--fenceline-driver={schedule.driver}"]
        options += [f"--fenceline-set={key}={json.dumps(value)}" for key, value in (schedule.changes or {}).items()]
        if schedule.seed != self._original.seed:
            options += [f"--fenceline-seed={schedule.seed}", f"--fenceline-boot-seed={schedule.seed}"]
        return options
