"""``chaos``: episodes from a seed, and what becomes of what they find."""

from __future__ import annotations

import argparse
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import end_as_by_ctrl_c, say
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError, reporting_full_disk
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.project import Project, current_project

if TYPE_CHECKING:
    from fenceline.chaos.episode import EpisodeRunner
    from fenceline.chaos.outcome import Outcome
    from fenceline.chaos.schedule import Schedule
    from fenceline.chaos.soak import Soak
    from fenceline.scenario.pool import ClusterPool

PROMISE_BROKE, PROVEN_TOO_LITTLE, INTERRUPTED = 1, 3, 130
#: So often a schedule is repeated before it is shrunk and afterwards, where chance takes part.
_TIMES = 5


class ChaosError(FencelineError):
    """What was asked of chaos makes no sense."""

    status = 2


def base_of(project: Project, chosen: str | None, name: str) -> Path:
    """A new folder for what a command of chaos leaves.

    Raises:
        HostError: it can't be made.
    """
    if chosen:
        folder = Path(chosen).absolute()
    else:
        folder = project.root / "reports" / "chaos" / f"{datetime.now(UTC).strftime('%Y%m%dT%H%M%S')}-{name}"
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise HostError(f"{folder}: {error.strerror}; name another folder with --output") from error
    return folder


@contextmanager
def on_stage(folder: Path, project: Project, driver: str, uri: str | None = None,
             history: Path | None = None, reuse_worlds: bool = False) -> Iterator[EpisodeRunner]:
    """As ``fenceline.chaos.local_runner.episode_runner``; what stands is taken down by Ctrl-C too."""
    from fenceline.chaos import local_runner

    end_as_by_ctrl_c()
    with reporting_full_disk(folder), local_runner.episode_runner(folder, project, driver, uri, history, say,
                                                     reuse_worlds) as found:
        yield found


def profiles_of(project: Project) -> tuple[Path, ...]:
    """The folders of the project's own profiles."""
    from fenceline.chaos.profile import PROFILES

    return (project.root / PROFILES,)


def run(args: argparse.Namespace) -> int:
    """Draws and plays episodes on one topology until the time is over."""
    import random

    from fenceline.chaos.random_stream import RandomStream
    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.generation.guide import Guide
    from fenceline.chaos.history import open_chaos_history
    from fenceline.chaos.profile import load_profile
    from fenceline.chaos.schedule import dump_schedule
    from fenceline.chaos.soak import Soak
    from fenceline.model.load import load_topology, name_for_schedules
    from fenceline.report.history import NAME

    project = current_project()
    topology = load_topology(args.topology, project.topologies)
    repertoire = ScheduleGenerator(topology, load_profile(args.profile, profiles_of(project)), args.service, args.profile,
                            topology_name=name_for_schedules(args.topology, project.topologies))
    seed = random.SystemRandom().randrange(2**32) if args.seed is None else args.seed
    # each further episode has a seed of its own, by which it can be drawn alone
    more = RandomStream(seed, "episodes")
    first = repertoire.generate(seed, args.length, args.driver)
    if not first.actions:
        raise ChaosError(f"with seed {seed} no fault of the profile {args.profile} fits into {args.length:g} s: "
                         "give an episode more time with --length")
    if args.dry_run:
        print(dump_schedule(first), end="")
        return 0
    folder, history = base_of(project, args.output, topology.name), project.runs.parent / NAME
    soak = Soak(folder / "soak.csv") if args.keep else None
    guide = None
    if args.guided:
        with reporting_full_disk(history.parent), open_chaos_history(history) as memory:
            guide = Guide(memory.hits(repertoire.topology_name), memory.corpus(repertoire.topology_name))
    say(f"chaos of the profile {args.profile} on {topology.name}, seed {seed}; {folder}")
    begun, outcomes, status = HOST_CLOCK.now(), [], 0
    try:
        with on_stage(folder, project, args.driver, args.libvirt_uri, history, reuse_worlds=args.keep) as stage:
            # a soak's hours are its cluster's own: in virtual time the host's would say little
            while not outcomes or (soak.lasted_s if soak else HOST_CLOCK.now() - begun) < args.time:
                drawn = seed if not outcomes else more.below(2**32)
                schedule = (guide.schedule(repertoire, drawn, args.length, args.driver) if guide else
                            repertoire.generate(drawn, args.length, args.driver))
                say(f"episode {len(outcomes) + 1}, seed {drawn}: {len(schedule.actions)} actions, "
                    f"{len(outcomes) * 3600 / max(1.0, HOST_CLOCK.now() - begun):.0f} an hour so far")
                outcomes.append(stage.run(schedule, f"fenceline chaos run {topology.name} --seed {drawn}"))
                if soak and not looked_at(soak, stage.pool, outcomes[-1]):
                    break
                if guide and guide.learn(schedule, outcomes[-1].hits, outcomes[-1].course):
                    say("a course that was new: further schedules grow from it")
    except (KeyboardInterrupt, DiskFullError) as cause:
        status = _stopped(cause, outcomes)
    except FencelineError as error:  # a cluster that could not be taken down must not cost what was found before
        if not outcomes:
            raise
        say(error.message)
    for line in soak.trends() if soak else ():
        print(line)
    return _exit_status(told(outcomes), status)


def _stopped(cause: KeyboardInterrupt | DiskFullError, outcomes: list[Outcome]) -> int:
    """Say why the episodes stopped early and return the exit status. Raise ``cause`` if no episode finished.

    An episode that was judged just before Ctrl-C is added to ``outcomes``.
    """
    from fenceline.chaos.outcome import InterruptedAfterVerdict

    if isinstance(cause, InterruptedAfterVerdict):
        outcomes.append(cause.outcome)
    if not outcomes:
        raise cause
    if isinstance(cause, DiskFullError):
        say(f"fenceline: {cause.message}")
        return cause.status
    say("interrupted: what was found so far")
    return INTERRUPTED


def _exit_status(of_verdicts: int, of_stop: int) -> int:
    """A violated invariant comes first, then the reason for stopping early."""
    return of_verdicts if of_verdicts == PROMISE_BROKE else of_stop or of_verdicts


def looked_at(soak: Soak, pool: ClusterPool, outcome: Outcome) -> bool:
    """Has ``soak`` look at the cluster of ``pool`` after an episode; False where it is not the first one any more:
    then the soak is over."""
    hours = soak.hours(pool.log.clock.now())
    if pool.cluster is None or pool.built > 1:
        say(f"the soak ends after {hours:.2f} h: the cluster "
            f"{'was rebuilt' if pool.cluster else 'could not be kept'}: {outcome.verdict}: {outcome.reason}")
        return False
    for problem in soak.sample(pool.cluster, hours, outcome.failovers_s):
        say(f"not looked at: {problem}")
    return True


def replay(args: argparse.Namespace) -> int:
    """Plays a schedule again, so many times."""
    from fenceline.chaos.schedule import check_schedule, topology_of
    from fenceline.report.history import NAME

    project, schedule = current_project(), schedule_in(args.schedule)
    check_schedule(schedule, topology_of(schedule, project.topologies), args.schedule)
    folder, outcomes, status = base_of(project, args.output, "replay"), [], 0
    try:
        with on_stage(folder, project, args.driver or schedule.driver, args.libvirt_uri,
                      project.runs.parent / NAME) as stage:
            for number in range(args.times):
                say(f"{number + 1} of {args.times}")
                outcomes.append(stage.run(schedule, f"fenceline chaos replay {args.schedule}"))
    except (KeyboardInterrupt, DiskFullError) as cause:
        status = _stopped(cause, outcomes)
    return _exit_status(told(outcomes), status)


def schedule_in(name: str) -> Schedule:
    """The schedule that ``name`` means: a file, the run folder of an episode, or that of a scenario.

    Raises:
        ScheduleError: it is none of these.
        ChaosError: it is a feature, which has to be played first.
        ProjectError: the user stands in the run folder, outside any project.
        TopologyError: its topology is missing, or lies outside the folders that the user named.
    """
    from fenceline.chaos.run_to_schedule import schedule_of_run
    from fenceline.chaos.schedule import SCHEDULE, check_topology_path, load_schedule
    from fenceline.model.run_folder import run_file

    path, project = Path(name), current_project()
    if path.suffix == ".feature":
        raise ChaosError(f"{name}: play the scenario first (pytest {name} -k WORD), then name its run folder")
    file = run_file(path, SCHEDULE) if path.is_dir() else path
    if (file.parent / "events.jsonl").exists():
        project.check_outside(file.parent)
    is_saved = file == path or file.is_file()
    schedule = load_schedule(file) if is_saved else schedule_of_run(path)
    check_topology_path(schedule, file, project.topologies)
    if is_saved:
        return schedule
    say("the scenario's faults as a schedule (what its steps did otherwise is left out):")
    for action in schedule.actions:
        say(f"  {action}")
    return schedule


def told(outcomes: list[Outcome]) -> int:
    """Prints what ``outcomes`` come to; returns the exit status."""
    from fenceline.model.verdict import Verdict

    for outcome in outcomes:
        print(f"{outcome.verdict:8}{Path(outcome.folder).name}\n        {outcome.reason}")
    counts = {verdict: sum(one.verdict is verdict for one in outcomes) for verdict in Verdict}
    print(f"{len(outcomes)} episodes: " + ", ".join(f"{count} {verdict}" for verdict, count in counts.items() if count))
    if counts[Verdict.FAIL]:
        return PROMISE_BROKE
    if not counts[Verdict.PASS]:
        print("too little was proven: no episode passed")
        return PROVEN_TOO_LITTLE
    return 0


def coverage(args: argparse.Namespace) -> int:
    """Prints what was hit in which state, and what never, and draws it."""
    from fenceline.chaos.history import open_chaos_history
    from fenceline.chaos.profile import load_profile
    from fenceline.chaos.states import State
    from fenceline.report.coverage import coverage_svg, coverage_text
    from fenceline.report.history import NAME

    project = current_project()
    path = Path(args.history) if args.history else project.runs.parent / NAME
    if not path.is_file():
        raise ChaosError(f"{path}: there is no history yet: fenceline chaos run fills it, or name one with --history")
    try:
        with open_chaos_history(path) as memory:
            counts, episodes = memory.hit_counts(args.topology), memory.episodes()
    except sqlite3.Error as error:
        raise ChaosError(f"{path}: not a usable history: {error}") from error
    if not episodes:
        raise ChaosError(f"{path}: it has no episodes yet: fenceline chaos run adds some")
    faults = list(load_profile(args.profile, profiles_of(project)).weights())
    states = [str(state) for state in State]
    print(f"{len(episodes)} episodes" + (f", shown: {args.topology}" if args.topology else ""))
    print(coverage_text(counts, states, faults))
    picture = Path(args.output) if args.output else path.with_name("coverage.svg")
    try:
        picture.write_text(coverage_svg(counts, states, faults))
    except OSError as error:
        raise HostError(f"{picture}: {error.strerror}; name another file with --output") from error
    print(picture)
    return 0


def shrink(args: argparse.Namespace) -> int:
    """Shrinks a schedule that broke a promise, and writes what is left as a schedule and as a feature."""

    from fenceline.chaos.anchoring import moments_before
    from fenceline.chaos.feature_writer import FailingSchedule, feature_text
    from fenceline.chaos.schedule import SCHEDULE, check_schedule, dump_schedule, topology_of
    from fenceline.chaos.shrink import Shrinker
    from fenceline.machines.drivers import is_repeatable
    from fenceline.report.history import NAME

    project, schedule = current_project(), schedule_in(args.schedule)
    topology = topology_of(schedule, project.topologies)
    check_schedule(schedule, topology, args.schedule)
    folder = base_of(project, args.output, "shrink")
    until = HOST_CLOCK.now() + args.time
    driver = args.driver or schedule.driver
    # in virtual time the second run of a schedule is the first one again
    times = args.times or (1 if is_repeatable(driver, args.libvirt_uri) else _TIMES)
    with on_stage(folder, project, driver, args.libvirt_uri, project.runs.parent / NAME) as stage:
        shrunk = Shrinker(lambda one: stage.run(one, f"fenceline chaos shrink {args.schedule}"),
                          lambda: until - HOST_CLOCK.now(), say,
                          lambda outcome, number: moments_before(outcome, number, schedule.service),
                          times).shrink(schedule, args.promise)
    feature = Path(args.feature) if args.feature else folder / "found.feature"
    notes = [f"shrunk from {args.schedule}: {len(schedule.actions)} actions to {len(shrunk.schedule.actions)} in "
             f"{shrunk.runs} runs" + (", ended by the bound on time" if shrunk.timed_out else "")]
    text = feature_text(FailingSchedule(shrunk.schedule, shrunk.invariant, str(shrunk.after)), topology, notes)
    try:
        (folder / SCHEDULE).write_text(dump_schedule(shrunk.schedule))
        feature.parent.mkdir(parents=True, exist_ok=True)
        feature.write_text(text)
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; name another place with --output or --feature") from error
    print(f"{shrunk.invariant} breaks in {shrunk.before} runs of {len(schedule.actions)} actions, and in {shrunk.after} "
          f"of {len(shrunk.schedule.actions)}:")
    print("\n".join(f"  {action}" for action in shrunk.schedule.actions))
    if shrunk.last_failure is not None:
        print(f"last run folder: {shrunk.last_failure.folder}")
    print(folder / SCHEDULE)
    print(feature)
    return PROMISE_BROKE


def reap_dead() -> None:
    """Removes what a worker left that was killed."""
    from fenceline.journal.reap import reap

    for done in reap():
        for problem in done.problems:
            say(f"{done.journal}: {problem}")
