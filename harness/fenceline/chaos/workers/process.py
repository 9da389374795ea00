"""A worker process that runs episodes on its own clusters, so that a crash or a hang affects nothing else.

It reads one line of JSON for each episode (a run of a chaos schedule): {number, schedule, folder, origin}. It writes
{say: text} for progress and {number, outcome} for a result. The outcome is saved in the episode's folder first, so that
it survives a crash of the campaign.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

from fenceline.chaos.outcome import InterruptedAfterVerdict, Outcome, outcome_to_json
from fenceline.chaos.schedule import Schedule, parse_schedule
from fenceline.core.disk_space import is_caused_by_full_disk
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import replace_file
from fenceline.core.progress import Progress
from fenceline.host.process import signal_on_parent_death
from fenceline.machines.drivers import AUTO, ensure_driver_kernel, needs_network
from fenceline.model.documents import parse_yaml
from fenceline.model.load import TopologyError
from fenceline.model.verdict import Verdict

OUTCOME_FILE = "outcome.json"
#: Runs one episode. Its arguments are the schedule, the parent of the run folder, and a text that says where the
#: schedule came from (its origin).
RunEpisode = Callable[[Schedule, Path, str], Outcome]


def serve(run_episode: RunEpisode, commands: IO[str], answers: IO[str]) -> None:
    """Run the episode on each line of ``commands`` and write its outcome to ``answers``, until the input ends."""
    for line in commands:
        job = json.loads(line)
        folder = Path(job["folder"])
        try:
            schedule = parse_schedule(parse_yaml(job["schedule"]), job["origin"])
            outcome = run_episode(schedule, folder, job["origin"])
        except InterruptedAfterVerdict as interrupt:
            _report(answers, job["number"], folder, interrupt.outcome)
            raise
        except (FencelineError, TopologyError, OSError) as error:
            full_folder = str(folder) if is_caused_by_full_disk(error) else ""
            outcome = Outcome(Verdict.BROKEN, getattr(error, "message", None) or str(error), full_folder=full_folder)
        _report(answers, job["number"], folder, outcome)


def _report(answers: IO[str], number: int, folder: Path, outcome: Outcome) -> None:
    with uninterrupted():
        save_outcome(folder, outcome)
        send(answers, number=number, outcome=outcome_to_json(outcome))


def save_outcome(folder: Path, outcome: Outcome) -> None:
    """Write ``outcome`` into ``folder``, atomically. A failure is ignored, because the file only helps a restart."""
    with contextlib.suppress(OSError):
        folder.mkdir(parents=True, exist_ok=True)
        replace_file(folder / OUTCOME_FILE, outcome_to_json(outcome))


def send(answers: IO[str], **fields: Any) -> None:
    """Write ``fields`` as one line of JSON."""
    answers.write(json.dumps(fields) + "\n")
    answers.flush()


def die_with_parent() -> None:
    """Make SIGTERM act like Ctrl-C, and have the kernel send it when the parent process dies."""

    def stop(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # A second signal must not interrupt the cleanup.
        raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, stop)
    signal_on_parent_death(signal.SIGTERM)
    if os.getppid() == 1:
        stop()


def worker_command(driver: str, history: Path) -> tuple[str, ...]:
    """Return the command that starts a worker, which uses ``driver`` unless a schedule names one.

    ``history`` is the database in which the results of runs are recorded.

    The driver's kernel is built first if necessary, because a worker that compiles it would seem to hang.

    Raises:
        HostError: If the kernel cannot be built.
    """
    ensure_driver_kernel(driver, None, Progress())
    return sys.executable, "-m", "fenceline.chaos.workers.process", driver, str(history)


def main(argv: list[str] | None = None) -> int:
    """Run as the worker that ``worker_command`` starts."""
    from fenceline.chaos.episode import EpisodeRunner
    from fenceline.chaos.local_runner import episode_runner
    from fenceline.core.project import current_project
    from fenceline.host import rootless

    driver, history = argv or sys.argv[1:]
    try:
        if argv is None and needs_network(driver):
            rootless.reexec_if_unprivileged(sys.orig_argv)  # An ordinary user needs a user namespace.
    except HostError as error:
        print(f"fenceline: {error.message}", file=sys.stderr)
        return error.status
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # Keep all other output out of the protocol.
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The campaign handles Ctrl-C, and closes our input.

    try:
        die_with_parent()
        with contextlib.ExitStack() as clusters:
            runners: dict[str, EpisodeRunner] = {}

            def run_episode(schedule: Schedule, folder: Path, origin: str) -> Outcome:
                wanted = driver if schedule.driver == AUTO else schedule.driver
                if wanted not in runners:
                    runners.clear()
                    clusters.close()
                    runners[wanted] = clusters.enter_context(
                        episode_runner(
                            folder, current_project(), wanted, None, Path(history), lambda line: send(answers, say=line)
                        )
                    )
                runner = runners[wanted]
                runner.writes_viewer_on_pass = False  # a campaign deletes the viewer of a pass
                runner.uses_templates, runner.base = True, folder
                return runner.run(schedule, origin)

            serve(run_episode, sys.stdin, answers)
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
