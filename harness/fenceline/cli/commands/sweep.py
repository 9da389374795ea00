"""``sweep``: a second fault at every point of a fail-over's course."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fenceline.chaos.schedule import ScheduleError
from fenceline.cli.commands.chaos import INTERRUPTED, PROMISE_BROKE, PROVEN_TOO_LITTLE, base_of, reap_dead, schedule_in
from fenceline.cli.commands.cluster import end_as_by_ctrl_c, say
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
    """Plays the base, then each point of its course with the second fault, and says what broke."""
    from fenceline.chaos.workers.pool import WorkerPool
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.sweep import Sweep, cases_of
    from fenceline.chaos.workers.process import worker_command
    from fenceline.model.verdict import Verdict
    from fenceline.report.history import NAME

    project = current_project()
    plan, topology = _plan(args, project)
    base = plan.base
    folder, history = base_of(project, args.output, f"sweep-{topology.name}"), project.runs.parent / NAME
    ledger = CampaignStore(folder, plan)
    ledger.check(project.topologies, [base.topology])
    end_as_by_ctrl_c()

    def campaign(**more: Any) -> Sweep:
        crew = WorkerPool(worker_command(base.driver, history), args.jobs)
        return Sweep(folder, dataclasses.replace(plan, **more), ledger, crew, lambda *_: None, None, reap_dead, say,
                     origin="fenceline sweep")
    say(f"{folder}: name it with --output to go on with it")
    cases: list = []
    status = 0
    try:
        first = campaign(episodes=1, time=float("inf")).run()[0]
        if first.verdict in (Verdict.BROKEN, Verdict.INVALID):
            raise HostError(f"the base run came to no verdict: {first.reason}; {first.folder}")
        if first.failed:
            say(f"without a second fault {first.broken[0]} breaks already: {first.folder}")
        found, cases = cases_of(plan, first, topology)
        say(f"{len(found)} points between {found[0].at_s:.3f} s and {found[-1].at_s:.3f} s, {len(cases)} runs")
        rest = campaign(episodes=1 + len(cases))
        rest.cases = cases
        rest.run()
    except KeyboardInterrupt:
        if not _goes_on(folder, ledger) or not cases:
            return INTERRUPTED
        status = INTERRUPTED
    outcomes = {entry.number: entry.outcome for entry in ledger.episodes() if entry.outcome is not None}
    ledger.close()
    return _report(folder, plan, topology, found, cases, outcomes) or status


def _goes_on(folder: Path, ledger: CampaignStore) -> bool:
    """After Ctrl-C: says how the sweep in ``folder`` goes on; False where nothing had come to its end: then nothing
    is left of it."""
    from fenceline.chaos.campaign_store import EPISODES

    if any(entry.outcome is not None for entry in ledger.episodes()):
        say(f"interrupted: the same command with --output {folder} goes on where it was")
        return True
    ledger.close()
    ledger.path.unlink()
    with contextlib.suppress(OSError):  # what else is there is not ours
        (folder / EPISODES).rmdir()
        folder.rmdir()
    say("interrupted before the first run came to its end: nothing is kept")
    return False


def _plan(args: argparse.Namespace, project: Project) -> tuple[SweepPlan, Topology]:
    """What is to be played, and on which topology.

    Raises:
        ScheduleError: it makes no sense there.
    """
    from fenceline.chaos.schedule import check_schedule, topology_of
    from fenceline.chaos.sweep import EACH, SweepPlan, check_sweep
    from fenceline.machines.drivers import repeatable_driver

    base = schedule_in(args.schedule).model_copy(
        update={"driver": repeatable_driver(), "stays": True} | ({} if args.seed is None else {"seed": args.seed}))
    topology = topology_of(base, project.topologies)
    name, *pairs = args.fault
    cls = fault_class(name)
    each = {pair.partition("=")[0]: EACH for pair in pairs
            if pair.endswith(f"={EACH}") and pair.partition("=")[0] in types_of(cls)}
    shown = [f"{key}={topology.cluster_nodes[0]}" if key in each else pair
             for pair in pairs for key in [pair.partition("=")[0]]]
    plan = SweepPlan(base, name, parameters_of(cls, shown) | each, args.first, args.last, args.most, args.lasts,
                     args.time)
    if not base.actions:
        raise ScheduleError(f"{args.schedule}: it has no action: there is no fail-over to sweep over")
    check_schedule(base, topology, args.schedule)
    check_sweep(plan, topology)
    return plan, topology


def _report(folder: Path, plan: SweepPlan, topology: Topology, found: list[Point],
          cases: list[tuple[Point, dict[str, Any]]], outcomes: dict[int, Outcome]) -> int:
    """Writes a feature into ``folder`` for each case that broke a promise, and prints what the ``outcomes`` come to;
    returns the exit status."""
    from fenceline.chaos.sweep import coverage, features_of
    from fenceline.model.verdict import Verdict

    for number, text in features_of(plan, cases, outcomes, topology):
        path = replace_file(folder / f"found-{number:05d}.feature", text)
        point = cases[number - 1][0]
        print(f"{outcomes[number].broken[0]}: {point.at_s:.6f} s, after {point.description}: {outcomes[number].reason}\n"
              f"    {outcomes[number].folder}\n    {path}")
    counts = {str(verdict): sum(one.verdict is verdict for number, one in outcomes.items() if number)
              for verdict in Verdict}
    print(coverage(found, cases, outcomes))
    print(", ".join(f"{count} {verdict}" for verdict, count in counts.items() if count) or "nothing was played")
    if counts["FAIL"]:
        return PROMISE_BROKE
    return 0 if counts["PASS"] else PROVEN_TOO_LITTLE
