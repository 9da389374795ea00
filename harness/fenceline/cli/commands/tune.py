"""The command ``tune``, which looks for timeouts that meet an RTO and survive noise."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import json
from collections.abc import Callable
from pathlib import Path

from fenceline.chaos.experiment import ExperimentPlan, OutOfTime, Trials, varied
from fenceline.chaos.schedule import Schedule, check_schedule, service_of
from fenceline.chaos.tuning import report
from fenceline.chaos.tuning.candidates import TuningError, named
from fenceline.chaos.tuning.schedules import MIN_PAUSE_S, Demand
from fenceline.chaos.tuning.search import Row, Tuning, UndecidedError
from fenceline.cli.commands.chaos import INTERRUPTED, VIOLATED, output_folder
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.cli.commands.formatting import table
from fenceline.cli.commands.nightly import run_study
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.paths import confined, replace_file
from fenceline.core.project import Project, current_project
from fenceline.machines.drivers import repeatable_driver
from fenceline.model.load import name_for_schedules
from fenceline.model.stack_protocols import fields_for_timeout
from fenceline.model.topology import Topology

#: The file that marks a folder of runs in real time as useless.
_UNDECIDED = "undecided"
#: The least failover budget of the runs. The RTO is compared with their downtime, and a slow run must not end early.
_BUDGET_S = 180
#: The longest schedule, for the detection of a worker that hangs.
_LENGTH_S = 1200.0
_PROGRESS_INTERVAL_S = 60.0


def tune(args: argparse.Namespace) -> int:
    """Measure candidates, and print their table and the proposal."""
    project = current_project()
    tuning = _tuning(args, project)
    folder = output_folder(project, args.output, f"tune-{Path(args.topology).stem}")
    noise = ", ".join(dict.fromkeys(noise.text for noise in tuning.candidate(()).noises())) or "none"
    log_progress(f"RTO: {args.rto:g} s. Noise that must cause no failover: {noise}")
    log_progress(f"to resume: the same command with --output {folder}")
    interrupt_on_termination()
    try:
        proposal = _run(tuning, folder, args)
    except KeyboardInterrupt:
        log_progress(f"interrupted: finished runs are kept; resume with the same command and --output {folder}")
        return INTERRUPTED
    except UndecidedError:
        if tuning.next_driver != tuning.base.driver:
            replace_file(_real_time_folder(folder) / _UNDECIDED, "")
        raise
    heading, *rows = report.table(tuning, proposal)
    print(*table(heading, rows), "", *report.conclusion(tuning, proposal), sep="\n")
    replace_file(folder / "tune.svg", report.plot_svg(tuning, proposal))
    print(folder / "tune.svg")
    is_split_a_limit = any("split" in limit.faults for limit in tuning.candidate(()).topology.limits)
    return 0 if proposal and (is_split_a_limit or not proposal.old_harm) else VIOLATED


def _tuning(args: argparse.Namespace, project: Project) -> Tuning:
    """Return the tuning that ``args`` ask for. Every mistake in them is reported here, before anything runs."""
    topology = provisioned_topology(args.topology)
    if not args.vary and not fields_for_timeout(topology.stack, 60):
        raise TuningError(f"the timeouts of the stack {topology.stack.kind} are not known: name some with --vary")
    if args.driver == repeatable_driver():
        raise TuningError(f"--driver {args.driver}: name the driver of the check in real time, or leave it out")
    if args.rto <= 0 or 0 < args.pause < MIN_PAUSE_S:
        raise TuningError(f"give an --rto above 0, and a --pause of 0 or at least {MIN_PAUSE_S:g}s")
    service = service_of(topology, args.service)
    base = Schedule(
        topology=name_for_schedules(args.topology, project.topologies),
        service=service,
        driver=repeatable_driver(),
        seed=args.seed,
        profile="tune",
        probe_interval=round(min(max(topology.stack.notice_s / 100, 0.008), 0.1), 3),
    )
    budgets = [f"services.{name}.failover_budget={max(_BUDGET_S, args.rto):g}s" for name in topology.services]
    base = varied(base, [*budgets, *_worst_placement(topology, service)], project.topologies)
    demand = Demand(args.rto, args.pause, args.loss, args.cpu, args.disk_delay)
    tuning = Tuning(
        base, demand, project.topologies, named(topology, args.vary) if args.vary else (), args.seeds, args.driver
    )
    if any("=" not in option for option in args.vary):  # the user did not choose those values
        tuning.named = list(filter(tuning.is_valid, tuning.named)) or tuning.named
    for candidate in map(tuning.candidate, ((), *tuning.named)):
        check_schedule(candidate.check(0).schedule, candidate.topology, "the noise")
    return tuning


def _worst_placement(topology: Topology, service: str) -> list[str]:
    """Return the settings that start ``service`` on the node whose fencing is delayed most, if it starts elsewhere."""
    nodes = topology.preferred_nodes(service)
    order = sorted(nodes, key=lambda node: -topology.fencing.delay.get(node, 0.0))
    if order[0] == nodes[0]:
        return []
    log_progress(f"{service} starts on {order[0]}, because the fencing of that node is delayed most")
    if topology.installer.only_describes(f"services.{service}.domain"):
        return [f"variation.start_on.{service}={order[0]}"]
    return [f"services.{service}.domain.nodes={json.dumps(order)}", f"services.{service}.domain.ordered=true"]


def _run(tuning: Tuning, folder: Path, args: argparse.Namespace) -> Row | None:
    trials = Trials()
    progress = _progress(tuning, trials)

    def study(trials: Trials) -> None:
        with contextlib.suppress(UndecidedError):  # it is raised again below, when the workers have stopped
            tuning.study(trials, driver)

    while True:
        with contextlib.suppress(OutOfTime):
            return tuning.study(trials, "")
        driver = tuning.next_driver
        # A run in real time needs the whole host.
        workers = args if driver == tuning.base.driver else argparse.Namespace(scheduler=None, jobs=1)
        runs = confined(folder, "virtual-time") if driver == tuning.base.driver else _real_time_folder(folder)
        run_study(study, trials, runs, ExperimentPlan(driver, _LENGTH_S), workers, progress)


def _real_time_folder(folder: Path) -> Path:
    """Return the folder of the runs in real time. Those of a session that they left undecided are not used again."""
    folders = (confined(folder, f"real-time-{number}" if number else "real-time") for number in itertools.count())
    return next(each for each in folders if not (each / _UNDECIDED).exists())


def _progress(tuning: Tuning, trials: Trials) -> Callable[[str], None]:
    """Return a replacement for the progress of a campaign, whose failed runs are expected here."""
    last_status, last_s = "", 0.0

    def log(line: str) -> None:
        nonlocal last_status, last_s
        status = f"{tuning.activity}; {trials.count} runs so far"
        if status != last_status or HOST_CLOCK.now() - last_s > _PROGRESS_INTERVAL_S:
            is_starting = status == last_status and not trials.count  # the line says why, such as a kernel's build
            log_progress(f"  {line.strip()}" if is_starting else status)
            last_status, last_s = status, HOST_CLOCK.now()

    return log
