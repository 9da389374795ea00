"""The command ``chaos replay``, which runs a schedule or a scenario over several seeds, and with a variation."""

from __future__ import annotations

import argparse
import contextlib
import tempfile
from pathlib import Path

from fenceline.chaos.experiment import ExperimentPlan, OutOfTime, Trials, comparison, seeded, trial_seed, varied
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.scenario_trials import run_scenario
from fenceline.chaos.schedule import Schedule, topology_of
from fenceline.cli.arguments.base import LATEST
from fenceline.cli.commands import chaos
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress
from fenceline.cli.commands.runs import latest_run
from fenceline.cli.commands.variation import package_settings, provision_variation, variation_settings
from fenceline.core.disk_space import DiskFullError
from fenceline.core.project import Project, current_project
from fenceline.judge.declarations import check, observable_result
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History
from fenceline.judge.verdict import load_run
from fenceline.model.event import Expectation, Step
from fenceline.model.verdict import Verdict
from fenceline.replay.saved_run import NotReplayableError, differences, load_saved
from fenceline.report.history import NAME

#: The seeds of a comparison, unless --times is given. With fewer, no difference is significant.
_COMPARED_SEEDS = 4
#: The exit status with which ``git bisect run`` skips a commit (git-bisect(1)).
_BISECT_SKIP = 125


def replay(args: argparse.Namespace) -> int:
    """Run ``args.schedule`` with ``args.times`` seeds. With a variation, run that too, and compare the two."""
    project, settings = current_project(), variation_settings(args)
    if args.deb and args.scheduler:
        raise chaos.ChaosError("--deb names files on this host, which a fleet's workers lack: leave out --scheduler")
    if args.bisect is not None and args.bisect not in INVARIANTS:
        raise chaos.ChaosError(f"--bisect {args.bisect}: no such invariant: choose from {', '.join(INVARIANTS)}")
    is_compared = bool(settings or args.deb) and not args.bisect
    seeds = args.times or (_COMPARED_SEEDS if is_compared else 1)
    # The outcomes alternate between the unchanged and the varied runs, so that they can be compared at any time.
    outcomes: list[Outcome] = []
    status = 0
    try:
        if args.schedule.partition("::")[0].endswith((".feature", ".py")):
            _run_scenario(args, project, settings, seeds, outcomes)
        else:
            _run_schedules(args, project, _schedules(args, project, settings, seeds), outcomes)
    except (KeyboardInterrupt, DiskFullError) as cause:
        status = chaos.stopped(cause, outcomes)
    if args.bisect:
        chaos.print_outcomes(outcomes)
        return chaos.INTERRUPTED if status else _bisect_status(args.bisect, outcomes)
    if not is_compared:
        return chaos.exit_status(chaos.print_outcomes(outcomes), status)
    print("unchanged:")
    chaos.print_outcomes(outcomes[::2])
    print("varied:")
    verdict_status = chaos.print_outcomes(outcomes[1::2])
    print("\n".join(comparison(outcomes[::2], outcomes[1::2])))
    return chaos.exit_status(verdict_status, status)


def _bisect_status(invariant: str, outcomes: list[Outcome]) -> int:
    """Print whether ``invariant`` held in ``outcomes``, and return the exit status for ``git bisect run``."""
    verdicts = {_invariant_verdict(invariant, outcome) for outcome in outcomes}
    if Verdict.FAIL in verdicts:
        text, status = "violated", chaos.VIOLATED
    else:
        text, status = ("held", 0) if verdicts == {Verdict.PASS} else ("undecided", _BISECT_SKIP)
    print(f"{invariant}: {text}")
    return status


def _invariant_verdict(invariant: str, outcome: Outcome) -> Verdict:
    """Return the verdict on ``invariant`` alone, whether or not the scenario expects its violation."""
    if outcome.verdict in (Verdict.BROKEN, Verdict.INVALID) or not outcome.folder:
        return Verdict.UNKNOWN
    history = History(*load_run(outcome.folder))
    verdict = observable_result(INVARIANTS[invariant].check(history), history).verdict
    # A step that gave up may have ended the scenario before its defect, unless it waited for that very violation.
    waits = {each.id for each in history.of(Expectation) if each.arguments.get("invariant") == invariant}
    is_complete = all(step.status in ("begin", "passed") or step.expectation in waits for step in history.of(Step))
    is_valid = not outcome.is_broken and check("evidence", history).found_nothing
    return verdict if verdict is Verdict.FAIL or (is_complete and is_valid) else Verdict.UNKNOWN


def _schedules(args: argparse.Namespace, project: Project, settings: list[str], seeds: int) -> list[Schedule]:
    arms = [schedule := chaos.checked_schedule(args, project)]
    topology = topology_of(schedule, project.topologies)
    path = latest_run(project.runs) if args.schedule == LATEST else Path(args.schedule)
    with contextlib.suppress(NotReplayableError):  # only a run in virtual time records what it depends on
        for difference in differences(load_saved(path if path.is_dir() else path.parent), topology, log_progress):
            log_progress(f"this installation differs in {difference}")
    # The schedule itself has been checked without the permissions that this grants.
    settings = [*settings, *package_settings(args.deb, topology.guest.debs)]
    if settings:
        provision_variation(schedule.topology, project, schedule.changes, settings)
        arms.append(varied(schedule, settings, project.topologies))
    return [seeded(arm, number) for number in range(seeds) for arm in (arms[-1:] if args.bisect else arms)]


def _run_schedules(
    args: argparse.Namespace, project: Project, schedules: list[Schedule], outcomes: list[Outcome]
) -> None:
    folder, driver = chaos.output_folder(project, args.output, "replay"), schedules[0].driver
    if not (args.jobs or args.scheduler):
        is_varied = args.bisect or schedules[0].key != schedules[-1].key
        history = None if is_varied else project.runs.parent / NAME  # a variation would distort it
        with chaos.console_runner(folder, project, driver, args.libvirt_uri, history, False, args.time_scale) as runner:
            for schedule in schedules:
                log_progress(f"{len(outcomes) + 1} of {len(schedules)}")
                outcomes.append(runner.run(schedule, f"fenceline chaos replay {args.schedule}"))
        return
    from fenceline.cli.commands.nightly import run_study

    if args.libvirt_uri or args.time_scale:
        raise chaos.ChaosError("workers take neither --libvirt-uri nor --time-scale: leave out --jobs and --scheduler")
    interrupt_on_termination()
    trials, plan = Trials(), ExperimentPlan(driver, schedules[0].length)
    try:
        run_study(lambda trials: trials.outcomes(schedules), trials, folder, plan, args)
    finally:
        with contextlib.suppress(OutOfTime):
            for schedule in schedules:
                outcomes += trials.outcomes([schedule])


def _run_scenario(
    args: argparse.Namespace, project: Project, settings: list[str], seeds: int, outcomes: list[Outcome]
) -> None:
    output = chaos.output_folder(project, args.output, "replay")
    output.mkdir(parents=True, exist_ok=True)
    # The feature, the topology or a package may have changed since an earlier run in this folder.
    folder = Path(tempfile.mkdtemp(prefix="runs-", dir=output))
    names = ("driver", "libvirt_uri", "time_scale", "scheduler", "certificates")
    common = [f"--fenceline-{name.replace('_', '-')}={getattr(args, name)}" for name in names if getattr(args, name)]
    variation = [*(f"--fenceline-set={each}" for each in settings), *(f"--fenceline-deb={each}" for each in args.deb)]
    arms = [[], variation] if variation and not args.bisect else [variation]
    interrupt_on_termination()
    for number in range(seeds):
        pair: list[Outcome] = []
        for options in reversed(arms):  # the variation first, because it may be refused
            options = [*common, *options, f"--fenceline-seed={trial_seed(0, number + 1)}"]
            outcome = run_scenario(args.schedule, options, folder)
            if not (outcome.folder or outcomes):
                raise chaos.ChaosError(f"{outcome.reason}: see its messages above, or name one, as FILE::TEST")
            pair.insert(0, outcome)
        outcomes += pair
