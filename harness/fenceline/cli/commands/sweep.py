"""The command ``sweep``: it reruns a schedule of faults many times, with a second fault at a different point each time.

A point is an event, such as a mount or a fence request, of the base run: the first run, which has no second fault.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fenceline.chaos.schedule import ScheduleError
from fenceline.cli.commands.chaos import (
    INCONCLUSIVE,
    INTERRUPTED,
    VIOLATED,
    load_schedule_or_run,
    output_folder,
    reap_dead,
)
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress
from fenceline.cli.commands.faults import fault_class, parameters_of
from fenceline.core.errors import HostError
from fenceline.core.paths import replace_file
from fenceline.core.project import Project, current_project
from fenceline.faults.parameters import types_of

if TYPE_CHECKING:
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.outcome import Outcome
    from fenceline.chaos.sweep import Point, SweepPlan
    from fenceline.model.topology import Topology


def sweep(args: argparse.Namespace) -> int:
    """Run the base schedule, then once more for each point with the second fault, and report the violations."""
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.sweep import Sweep, cases_of
    from fenceline.chaos.workers.pool import WorkerPool
    from fenceline.chaos.workers.process import worker_command
    from fenceline.model.verdict import Verdict
    from fenceline.report.history import NAME

    project = current_project()
    plan, topology = _plan(args, project)
    base = plan.base
    folder, history = output_folder(project, args.output, f"sweep-{topology.name}"), project.runs.parent / NAME
    store = CampaignStore(folder, plan)
    store.check(project.topologies, [base.topology])
    interrupt_on_termination()

    def campaign(**overrides: Any) -> Sweep:
        workers = WorkerPool(worker_command(base.driver, history), args.jobs)
        return Sweep(
            folder,
            dataclasses.replace(plan, **overrides),
            store,
            workers,
            generator_for=None,
            reap=reap_dead,
            log_progress=log_progress,
            origin="fenceline chaos sweep",
        )

    log_progress(f"{folder}: to resume, give this folder to --output")
    cases: list = []  # (point, parameters of the second fault) for runs 1, 2, ...; run 0 is the base run
    status = 0
    try:
        base_outcome = campaign(episodes=1, time=float("inf")).run()[0]
        if base_outcome.verdict in (Verdict.BROKEN, Verdict.INVALID):
            raise HostError(f"the base run is inconclusive: {base_outcome.reason}; {base_outcome.folder}")
        if base_outcome.failed:
            log_progress(f"{base_outcome.violated[0]} is violated even without a second fault: {base_outcome.folder}")
        all_points, cases = cases_of(plan, base_outcome, topology)
        log_progress(
            f"{len(all_points)} points between {all_points[0].at_s:.3f} s and {all_points[-1].at_s:.3f} s, "
            f"{len(cases)} runs"
        )
        remaining = campaign(episodes=1 + len(cases))
        remaining.cases = cases
        remaining.run()
    except KeyboardInterrupt:
        if not _keep_for_resuming(folder, store) or not cases:
            return INTERRUPTED
        status = INTERRUPTED
    outcomes = {episode.number: episode.outcome for episode in store.episodes() if episode.outcome is not None}
    store.close()
    return _report(folder, plan, topology, all_points, cases, outcomes) or status


def _keep_for_resuming(folder: Path, store: CampaignStore) -> bool:
    """After Ctrl-C, return whether the sweep can be resumed. If no run had finished, remove its folder."""
    from fenceline.chaos.campaign_store import EPISODES, LOCK_FILE
    from fenceline.model.run_folder import NAME_FILE

    if any(episode.outcome is not None for episode in store.episodes()):
        log_progress(f"interrupted: resume with the same command and --output {folder}")
        return True
    store.close()
    store.path.unlink()
    (folder / LOCK_FILE).unlink()
    with contextlib.suppress(OSError):  # Other files in the folder are not ours to remove.
        (folder / EPISODES).rmdir()
        (folder / NAME_FILE).unlink(missing_ok=True)
        folder.rmdir()
    log_progress("interrupted before the first run finished: nothing is kept")
    return False


def _plan(args: argparse.Namespace, project: Project) -> tuple[SweepPlan, Topology]:
    """Return the plan that ``args`` describe, and its topology.

    Raises:
        ScheduleError: If the schedule or the second fault does not fit the topology.
    """
    from fenceline.chaos.schedule import check_schedule, topology_of
    from fenceline.chaos.sweep import EACH, SweepPlan, check_sweep
    from fenceline.machines.drivers import repeatable_driver

    base = load_schedule_or_run(args.schedule).model_copy(
        update={"driver": repeatable_driver(), "full_length": True} | ({} if args.seed is None else {"seed": args.seed})
    )
    topology = topology_of(base, project.topologies)
    name, *pairs = args.fault
    cls = fault_class(name)
    # `node=each` means every cluster node in turn. It is validated with the first node in its place.
    each = {
        pair.partition("=")[0]: EACH
        for pair in pairs
        if pair.endswith(f"={EACH}") and pair.partition("=")[0] in types_of(cls)
    }
    concrete_pairs = [
        f"{key}={topology.cluster_nodes[0]}" if key in each else pair
        for pair in pairs
        for key in [pair.partition("=")[0]]
    ]
    plan = SweepPlan(
        base,
        name,
        parameters_of(cls, concrete_pairs) | each,
        args.first,
        args.last,
        args.max_runs,
        args.duration,
        args.time,
    )
    if not base.actions:
        raise ScheduleError(f"{args.schedule}: it has no action, so there is no failover to sweep")
    check_schedule(base, topology, args.schedule)
    check_sweep(plan, topology)
    return plan, topology


def _report(
    folder: Path,
    plan: SweepPlan,
    topology: Topology,
    all_points: list[Point],
    cases: list[tuple[Point, dict[str, Any]]],
    outcomes: dict[int, Outcome],
) -> int:
    """Write a feature into ``folder`` for each failing run, print a summary and return the exit status."""
    from fenceline.chaos.sweep import coverage, features_of
    from fenceline.model.verdict import Verdict

    for number, text in features_of(plan, cases, outcomes, topology, folder):
        path = replace_file(folder / f"found-{number:05d}.feature", text)
        point = cases[number - 1][0]
        print(
            f"{outcomes[number].violated[0]}: {point.at_s:.6f} s, "
            f"after {point.description}: {outcomes[number].reason}\n"
            f"    {outcomes[number].folder}\n    {path}"
        )
    counts = {
        str(verdict): sum(outcome.verdict is verdict for number, outcome in outcomes.items() if number)
        for verdict in Verdict
    }
    print(coverage(all_points, cases, outcomes))
    print(", ".join(f"{count} {verdict}" for verdict, count in counts.items() if count) or "nothing was run")
    if counts["FAIL"]:
        return VIOLATED
    return 0 if counts["PASS"] else INCONCLUSIVE
