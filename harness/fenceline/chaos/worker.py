"""A process that plays episodes on clusters of its own: one that hangs or dies takes nothing else with it.

It reads a line of JSON for each episode ({number, schedule, folder, origin}) and writes lines: {say} and {number,
outcome}. What an episode came to is in its folder before it is told, so that a campaign that dies in between knows it.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

from fenceline.chaos.outcome import InterruptedAfterVerdict, Outcome, outcome_to_json
from fenceline.chaos.schedule import Schedule, parse_schedule
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import replace_file
from fenceline.core.progress import Progress
from fenceline.machines.drivers import needs_network, ensure_driver_kernel
from fenceline.model.documents import parse_yaml
from fenceline.model.load import TopologyError
from fenceline.model.verdict import Verdict

OUTCOME = "outcome.json"
_REUSE = "reuse"
_PR_SET_PDEATHSIG = 1  # of linux/prctl.h
#: Plays a schedule, with run folders below a folder; says of what it is.
Play = Callable[[Schedule, Path, str], Outcome]


def serve(play: Play, commands: IO[str], answers: IO[str]) -> None:
    """Plays what ``commands`` say, one after the other, until they end."""
    for line in commands:
        order = json.loads(line)
        folder = Path(order["folder"])
        try:
            schedule = parse_schedule(parse_yaml(order["schedule"]), order["origin"])
            outcome = play(schedule, folder, order["origin"])
        except InterruptedAfterVerdict as interrupt:
            _report(answers, order["number"], folder, interrupt.outcome)
            raise
        except (FencelineError, TopologyError, OSError) as error:
            outcome = Outcome(Verdict.BROKEN, getattr(error, "message", None) or str(error))
        _report(answers, order["number"], folder, outcome)


def _report(answers: IO[str], number: int, folder: Path, outcome: Outcome) -> None:
    with uninterrupted():
        keep(folder, outcome)
        tell(answers, number=number, outcome=outcome_to_json(outcome))


def keep(folder: Path, outcome: Outcome) -> None:
    """Writes ``outcome`` into ``folder``: whole, or not at all. A full disk loses only what a restart would know."""
    with contextlib.suppress(OSError):
        folder.mkdir(parents=True, exist_ok=True)
        replace_file(folder / OUTCOME, outcome_to_json(outcome))


def tell(answers: IO[str], **words: Any) -> None:
    """Writes one line."""
    answers.write(json.dumps(words) + "\n")
    answers.flush()


def die_with_parent() -> None:
    """SIGTERM ends this process as Ctrl-C would, and comes when the parent dies, however it does: whoever goes on with
    the campaign plays this episode again."""
    def stop(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # who is asked twice is still at it
        raise KeyboardInterrupt
    signal.signal(signal.SIGTERM, stop)
    ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM)
    if os.getppid() == 1:
        stop()


def worker_command(driver: str, history: Path, reuse: bool = False) -> tuple[str, ...]:
    """What starts a worker on this host, with machines of ``driver``; with ``reuse`` it uses a cluster again in virtual
    time, too. Their kernel is compiled first, where it is not in the cache: a worker would seem to hang.

    Raises:
        HostError: it can't be.
    """
    ensure_driver_kernel(driver, None, Progress())
    return sys.executable, "-m", "fenceline.chaos.worker", driver, str(history), *([_REUSE] if reuse else [])


def main(argv: list[str] | None = None) -> int:
    """The worker of a campaign on this host, as ``worker_command`` starts it."""
    from fenceline.chaos.local_runner import episode_runner
    from fenceline.core.project import current_project
    from fenceline.host import rootless

    driver, history, *reuse = argv or sys.argv[1:]
    try:
        if argv is None and needs_network(driver):
            rootless.reexec_if_unprivileged(sys.orig_argv)  # as the campaign, it may be an ordinary user's
    except HostError as error:
        print(f"fenceline: {error.message}", file=sys.stderr)
        return error.status
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # nobody else may write among the answers
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is the campaign's: it tells us by closing our input

    try:
        die_with_parent()
        with episode_runner(Path("."), current_project(), driver, None, Path(history),
                      lambda line: tell(answers, say=line), reuse_worlds=reuse == [_REUSE]) as stage:
            def play(schedule: Schedule, folder: Path, origin: str) -> Outcome:
                stage.base = folder
                return stage.run(schedule, origin)
            serve(play, sys.stdin, answers)
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
