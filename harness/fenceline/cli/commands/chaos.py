"""The commands ``chaos run``, ``shrink`` and ``coverage``.

A schedule is a list of faults with their times, generated from a seed and a profile (weights of faults). An episode is
one run of a schedule on a cluster. A soak test runs many episodes on the same cluster, and samples figures such as
memory use after each. Shrinking reduces a failing schedule to a smaller one that still fails for the same cause.

The history is an SQLite database of earlier episodes. ``--keep`` selects a soak test.
"""

from __future__ import annotations

import argparse
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.arguments.base import LATEST
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.cli.commands.formatting import print_json
from fenceline.cli.commands.runs import latest_run, reading_run
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError, reporting_full_disk
from fenceline.core.errors import FencelineError, HostError
from fenceline.core.lock import mark_in_use
from fenceline.core.paths import write_output
from fenceline.core.places import documentation
from fenceline.core.project import Project, current_project
from fenceline.core.repetition import RUNS_PER_BOOT

if TYPE_CHECKING:
    from fenceline.chaos.episode import EpisodeRunner
    from fenceline.chaos.outcome import Outcome
    from fenceline.chaos.schedule import Schedule
    from fenceline.chaos.soak import Soak
    from fenceline.scenario.pool import ClusterPool

#: Exit statuses.
VIOLATED, INCONCLUSIVE, INTERRUPTED = 1, 3, 130
#: How often a schedule is repeated before and after shrinking, on a driver that is not deterministic.
_REPETITIONS = 5


class ChaosError(FencelineError):
    """The arguments of a chaos command are invalid."""

    status = 2


def output_folder(project: Project, chosen: str | None, name: str) -> Path:
    """Create and return the output folder: ``chosen``, or a new one in reports/chaos whose name ends in ``name``.

    Raises:
        HostError: If it cannot be created.
    """
    from fenceline.model.run_folder import record_name

    if chosen:
        folder = Path(chosen).absolute()
    else:
        folder = project.campaigns / f"{datetime.now(UTC).strftime('%Y%m%dT%H%M%S')}-{name}"
    try:
        folder.mkdir(parents=True, exist_ok=True)
        mark_in_use(folder)  # until the command exits
        if not chosen:
            record_name(folder)
    except OSError as error:
        raise HostError(f"{folder}: {error.strerror}; name another folder with --output") from error
    return folder


@contextmanager
def console_runner(
    folder: Path,
    project: Project,
    driver: str,
    uri: str | None = None,
    history: Path | None = None,
    is_soak: bool = False,
    time_scale: float | None = None,
) -> Iterator[EpisodeRunner]:
    """Yield an episode runner that prints its progress, and cleans up on SIGTERM and SIGHUP too."""
    from fenceline.chaos import local_runner

    interrupt_on_termination()
    with (
        reporting_full_disk(folder),
        local_runner.episode_runner(folder, project, driver, uri, history, log_progress, is_soak, time_scale) as runner,
    ):
        yield runner


def profile_folders(project: Project) -> tuple[Path, ...]:
    """Return the folders of the project's own profiles."""
    from fenceline.chaos.profile import PROFILES

    return (project.root / PROFILES,)


def run(args: argparse.Namespace) -> int:
    """Generate and run episodes on one topology until the time is up."""
    import random

    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.profile import load_profile
    from fenceline.chaos.random_stream import RandomStream
    from fenceline.chaos.schedule import dump_schedule
    from fenceline.chaos.soak import Soak
    from fenceline.model.load import name_for_schedules
    from fenceline.report.history import NAME
    from fenceline.report.retention import delete_expired

    project = current_project()
    topology = provisioned_topology(args.topology)
    generator = ScheduleGenerator(
        topology,
        load_profile(args.profile, profile_folders(project)),
        args.service,
        args.profile,
        topology_name=name_for_schedules(args.topology, project.topologies),
    )
    seed = random.SystemRandom().randrange(2**32) if args.seed is None else args.seed
    seeds = RandomStream(seed, "episodes")
    first = generator.episode(seed, seed, args.length, args.driver)
    if not first.actions:
        raise ChaosError(
            f"with seed {seed} no fault of the profile {args.profile} fits into {args.length:g} s: "
            "give an episode more time with --length"
        )
    if args.dry_run:
        print(dump_schedule(first), end="")
        return 0
    folder, history = output_folder(project, args.output, topology.name), project.runs.parent / NAME
    delete_expired(project, log_progress)
    soak = Soak(folder / "soak.csv") if args.keep else None
    log_progress(f"chaos of the profile {args.profile} on {topology.name}, seed {seed}; {folder}")
    outcomes: list[Outcome] = []
    start_s, status = HOST_CLOCK.now(), 0
    try:
        with console_runner(
            folder, project, args.driver, args.libvirt_uri, history, args.keep, args.time_scale
        ) as runner:
            runner.uses_templates = args.time > 0
            # A soak's duration is measured on the cluster's clock, which may be virtual.
            while not outcomes or (soak.elapsed_s if soak else HOST_CLOCK.now() - start_s) < args.time:
                episode_seed = seed if not outcomes else seeds.below(2**32)
                if len(outcomes) % RUNS_PER_BOOT == 0:
                    boot_seed = episode_seed
                schedule = generator.episode(episode_seed, seed if soak else boot_seed, args.length, args.driver)
                if soak:  # it keeps one cluster, and so one hardware
                    schedule = schedule.booted_with(episode_seed)
                log_progress(
                    f"episode {len(outcomes) + 1}, seed {episode_seed}: {len(schedule.actions)} actions, "
                    f"{len(outcomes) * 3600 / max(1.0, HOST_CLOCK.now() - start_s):.0f} an hour so far"
                )
                origin = f"fenceline chaos run {topology.name} --seed {seed}"
                outcomes.append(runner.run(schedule, f"{origin}, episode {len(outcomes) + 1}" if outcomes else origin))
                if soak and not sample_soak(soak, runner.pool, outcomes[-1]):
                    break
    except (KeyboardInterrupt, DiskFullError) as cause:
        status = stopped(cause, outcomes)
    except FencelineError as error:  # A failed teardown must not lose the earlier results.
        if not outcomes:
            raise
        log_progress(error.message)
    if soak:
        for line in soak.trends():
            print(line)
    return exit_status(print_outcomes(outcomes), status)


def stopped(cause: KeyboardInterrupt | DiskFullError, outcomes: list[Outcome]) -> int:
    """Say why the episodes stopped early and return the exit status. Raise ``cause`` if no episode finished.

    An episode that was judged just before Ctrl-C is added to ``outcomes``.
    """
    from fenceline.chaos.outcome import InterruptedAfterVerdict

    if isinstance(cause, InterruptedAfterVerdict):
        outcomes.append(cause.outcome)
    if not outcomes:
        raise cause
    if isinstance(cause, DiskFullError):
        log_progress(f"fenceline: {cause.message}")
        return cause.status
    log_progress("interrupted; the results so far:")
    return INTERRUPTED


def exit_status(verdict_status: int, stop_status: int) -> int:
    """Combine two exit statuses. A violated invariant takes precedence over the reason for stopping early."""
    return verdict_status if verdict_status == VIOLATED else stop_status or verdict_status


def sample_soak(soak: Soak, pool: ClusterPool, outcome: Outcome) -> bool:
    """Sample the pool's cluster after an episode. Return False if the cluster was lost or rebuilt, which ends the
    soak."""
    hours = soak.hours(pool.log.clock.now())
    if pool.cluster is None or pool.built > 1:
        log_progress(
            f"the soak ends after {hours:.2f} h: the cluster "
            f"{'was rebuilt' if pool.cluster else 'could not be kept'}: {outcome.verdict}: {outcome.reason}"
        )
        return False
    for problem in soak.sample(pool.cluster, hours, outcome.failovers):
        log_progress(f"not sampled: {problem}")
    return True


def checked_schedule(args: argparse.Namespace, project: Project, keeps_steps: bool = False) -> Schedule:
    """Return the schedule that ``args.schedule`` names, on the driver ``args.driver`` if that is given.

    Raises:
        FencelineError, TopologyError: See ``load_schedule_or_run``; also if it does not fit its topology.
    """
    from fenceline.chaos.schedule import check_schedule, topology_of
    from fenceline.model.named_files import is_yaml

    schedule = load_schedule_or_run(args.schedule, keeps_steps)
    file = Path(args.schedule) if is_yaml(Path(args.schedule)) else None
    # Check the actions before the topology's key, which only says that something has changed.
    topology = topology_of(schedule.model_copy(update={"topology_key": None}), project.topologies)
    check_schedule(schedule, topology, args.schedule, file)
    topology_of(schedule, project.topologies)
    note_other_defaults(schedule)
    for action in schedule.actions:
        if action.not_converted:
            log_progress(f"skipped: {action}: {action.not_converted}")
    return schedule.model_copy(update={"driver": args.driver or schedule.driver})


def note_other_defaults(schedule: Schedule) -> None:
    """Say so if ``schedule`` was generated with other defaults, which no ``topology_key`` shows."""
    from fenceline.chaos.migrations.schedules import has_defaults_of_1_0

    if has_defaults_of_1_0(schedule.fenceline):
        log_progress(
            f"Fenceline {schedule.fenceline} generated the schedule for {schedule.topology}, with other defaults for "
            "hardware and timeouts. It runs on the topology as it is today, so the result may differ: see "
            f"{documentation('reference/stability.md')}"
        )


def load_schedule_or_run(name: str, keeps_steps: bool = False) -> Schedule:
    """Load the schedule from the file or run folder ``name``. A scenario's run is converted to one.

    With ``keeps_steps``, the caller runs that scenario itself, so it need not have a fault.

    Raises:
        ScheduleError: If it is neither.
        AlteredRunError: If the run does not match its hashes.
        ChaosError: If it is a feature file.
        ProjectError: If the current folder is that run folder, outside any project.
        TopologyError: If its topology is missing, or lies outside the folders that the user named.
    """
    from fenceline.chaos.run_to_schedule import schedule_of_run
    from fenceline.chaos.schedule import SCHEDULE_FILE, check_topology_path, load_schedule, masked_schedule
    from fenceline.model.run_folder import check_hashes, run_file

    project = current_project()
    path = latest_run(project.runs) if name == LATEST else Path(name)
    if path.suffix == ".feature":
        raise ChaosError(f"{name}: run the scenario first (pytest {name} -k WORD), then name its run folder")
    file = run_file(path, SCHEDULE_FILE) if path.is_dir() else path
    if (file.parent / "events.jsonl").exists():
        project.check_outside(file.parent)
        with reading_run(file.parent):
            check_hashes(file.parent)
    is_saved = file == path or file.is_file()
    schedule = load_schedule(file) if is_saved else schedule_of_run(path, may_be_empty=keeps_steps)
    check_topology_path(schedule, file, project.topologies)
    if is_saved or keeps_steps:
        return schedule
    log_progress("the scenario's faults as a schedule (its other steps are left out):")
    for action in masked_schedule(schedule).actions:
        log_progress(f"  {action}")
    return schedule


def print_outcomes(outcomes: list[Outcome]) -> int:
    """Print ``outcomes`` with a summary, and return the exit status."""
    from fenceline.model.verdict import Verdict

    for outcome in outcomes:
        print(f"{outcome.verdict:8}{Path(outcome.folder).name}\n        {outcome.result_text}")
    counts = {verdict: sum(outcome.verdict is verdict for outcome in outcomes) for verdict in Verdict}
    print(
        f"{len(outcomes)} episode{'s' * (len(outcomes) != 1)}: "
        + ", ".join(f"{count} {verdict}" for verdict, count in counts.items() if count)
    )
    if counts[Verdict.FAIL]:
        return VIOLATED
    if not counts[Verdict.PASS]:
        print("inconclusive: no episode passed")
        return INCONCLUSIVE
    return 0


def coverage(args: argparse.Namespace) -> int:
    """Print and draw which faults have hit the cluster in which state."""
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
        with open_chaos_history(path) as chaos_history:
            counts, episodes = chaos_history.coverage_counts(args.topology), chaos_history.episodes()
    except sqlite3.Error as error:
        raise ChaosError(f"{path}: not a usable history: {error}") from error
    if not episodes:
        raise ChaosError(f"{path}: it has no episodes yet: fenceline chaos run adds some")
    faults = list(load_profile(args.profile, profile_folders(project)).weights())
    states = [str(state) for state in State]
    if args.json:
        hits = [dict(zip(("state", "fault", "role", "count"), (*key, n), strict=True)) for key, n in counts.items()]
        print_json({"episodes": len(episodes), "states": states, "faults": faults, "hits": hits})
        return 0
    print(f"{len(episodes)} episodes" + (f", shown: {args.topology}" if args.topology else ""))
    print(coverage_text(counts, states, faults))
    picture = Path(args.output) if args.output else path.with_name("coverage.svg")
    try:
        write_output(picture, coverage_svg(counts, states, faults))
    except OSError as error:
        raise HostError(f"{picture}: {error.strerror}; name another file with --output") from error
    print(picture)
    return 0


def shrink(args: argparse.Namespace) -> int:
    """Shrink a failing schedule, and write the result as a schedule and as a feature."""

    from fenceline.chaos.anchoring import moments_before
    from fenceline.chaos.feature_writer import FailingSchedule, feature_text
    from fenceline.chaos.schedule import SCHEDULE_FILE, hidden_schedule, save_schedule, topology_of
    from fenceline.chaos.shrink import Shrinker
    from fenceline.machines.drivers import is_repeatable
    from fenceline.report.history import NAME

    project = current_project()
    schedule = checked_schedule(args, project)
    topology = topology_of(schedule, project.topologies)
    folder = output_folder(project, args.output, "shrink")
    deadline_s = HOST_CLOCK.now() + args.time
    driver = schedule.driver
    # In virtual time a repetition would be identical.
    times = args.times or (1 if is_repeatable(driver, args.libvirt_uri) else _REPETITIONS)
    with console_runner(
        folder, project, driver, args.libvirt_uri, project.runs.parent / NAME, time_scale=args.time_scale
    ) as runner:
        runner.uses_templates = True
        result = Shrinker(
            lambda candidate: runner.run(candidate, f"fenceline chaos shrink {args.schedule}"),
            lambda: deadline_s - HOST_CLOCK.now(),
            log_progress,
            lambda outcome, number: moments_before(outcome, number, schedule.service),
            times,
        ).shrink(schedule, lambda finding: not args.invariant or finding.violates(args.invariant))
    invariant = args.invariant or result.finding.violations[0].invariant
    feature = Path(args.feature) if args.feature else folder / "found.feature"
    notes = [
        f"shrunk from {args.schedule}: {len(schedule.actions)} actions to {len(result.schedule.actions)} in "
        f"{result.runs} runs" + (", until the time limit" if result.timed_out else "")
    ]
    try:
        saved = hidden_schedule(result.schedule, folder)
        text = feature_text(FailingSchedule(saved, invariant, str(result.after)), topology, notes)
        save_schedule(saved, folder)
        feature.parent.mkdir(parents=True, exist_ok=True)
        write_output(feature, text)
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; name another place with --output or --feature") from error
    print(
        f"{invariant} is violated in {result.before} runs with {len(schedule.actions)} actions, and in "
        f"{result.after} with {len(result.schedule.actions)}:"
    )
    print("\n".join(f"  {action}" for action in saved.actions))
    if result.last_failure is not None:
        print(f"last run folder: {result.last_failure.folder}")
    print(folder / SCHEDULE_FILE)
    print(feature)
    return VIOLATED


def reap_dead() -> None:
    """Remove the machines that killed Fenceline processes have left behind."""
    from fenceline.machines.reaper import reap

    for result in reap():
        for problem in result.problems:
            log_progress(f"{result.journal}: {problem}")
