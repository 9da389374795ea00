"""The commands ``chaos nightly`` and ``chaos triage``: they run episodes, triage the findings, and write a report.

A campaign is a long, resumable series of chaos episodes, which are runs with generated faults. A finding is one cause
of failures on one topology. The baseline lists the findings that are accepted.
"""

from __future__ import annotations

import argparse
import contextlib
import functools
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import STORE_FILE, CampaignStore, Episode
from fenceline.chaos.experiment import Experiment, ExperimentPlan, OutOfTime, Trials
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.findings.finding import save_findings
from fenceline.chaos.findings.scenario_experiments import ScenarioExperiments
from fenceline.chaos.findings.triage import Triage, confirm
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.history import KnownFinding, open_chaos_history
from fenceline.chaos.plan import Plan, load_plan
from fenceline.chaos.profile import load_profile
from fenceline.chaos.results.allure import write_allure
from fenceline.chaos.results.page import campaign_page
from fenceline.chaos.results.summary import CampaignSummary, junit
from fenceline.chaos.run_to_schedule import schedule_of_run
from fenceline.chaos.scenario_trials import ScenarioTrials
from fenceline.chaos.schedule import SCHEDULE_FILE, dump_schedule, parse_schedule, topology_of
from fenceline.chaos.search.campaign import SearchCampaign, coverage_lines, searches_of
from fenceline.chaos.topology_key import topology_key
from fenceline.chaos.workers import process
from fenceline.chaos.workers.fleet import Fleet
from fenceline.chaos.workers.identity import identity
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.cli.arguments.base import LATEST
from fenceline.cli.commands import baseline as baselines
from fenceline.cli.commands.chaos import (
    INCONCLUSIVE,
    INTERRUPTED,
    VIOLATED,
    ChaosError,
    checked_schedule,
    note_other_defaults,
    output_folder,
    profile_folders,
    reap_dead,
)
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.cli.commands.runs import latest_run, reading_run
from fenceline.core.disk_space import reporting_full_disk, require_space
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import confined, replace_file
from fenceline.core.project import Project, current_project
from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import load_run_record
from fenceline.judge.timeline.fault_records import COMMAND, fault_records
from fenceline.machines.drivers import is_repeatable
from fenceline.model.documents import parse_yaml
from fenceline.model.load import load_with_overrides, name_for_schedules
from fenceline.model.run_folder import check_hashes
from fenceline.model.topology import Topology
from fenceline.model.variation import varied_changes
from fenceline.replay.saved_run import trusted_test
from fenceline.report.allure_html import RESULTS
from fenceline.report.explanation.commands import pytest_options
from fenceline.report.history import NAME
from fenceline.report.retention import delete_expired
from fenceline.scenario.project_topologies import tested_topology_names


def nightly(args: argparse.Namespace) -> int:
    """Start or resume the campaign of a plan, and write its report."""
    project = current_project()
    plan = load_plan(args.plan, lambda: tested_topology_names(project))
    baseline = baselines.project_baseline(project, args.baseline)
    if args.seed is not None:
        plan = plan.model_copy(update={"seed": args.seed})
    args.jobs = args.jobs or plan.clusters
    folder = output_folder(project, args.output, Path(args.plan).stem)
    delete_expired(project, log_progress)
    require_space(folder)
    history = project.runs.parent / NAME
    generator_for = generators(plan, project)
    store = CampaignStore(folder, plan)
    store.check(project.topologies)
    _check_resumption(store, folder, project)
    interrupt_on_termination()
    given = {"baseline": args.baseline, "seed": args.seed, "alluredir": args.alluredir}
    options = "".join(f" --{name} {value}" for name, value in given.items() if value is not None)
    options += " --fail-on-open" * args.fail_on_open
    log_progress(f"{folder}: to resume: fenceline chaos nightly {args.plan}{options} --output {folder}")
    log_progress(f"topologies: {', '.join(plan.topologies)}")
    known, trials, triage = _known_findings(history), Trials(), None
    searches = searches_of(plan, generator_for, history) if plan.search else []
    is_interrupted, is_complete, episodes_s = False, False, plan.time * (1 - plan.triage)

    def run_episodes(kind: Callable[..., Campaign], share: float) -> None:
        """Run a ``kind`` of episodes until that ``share`` of the time for all episodes is used."""
        own_plan = plan.model_copy(update={"time": episodes_s * share})
        workers = _workers(args, plan.driver, history)
        kind(folder, own_plan, store, workers, generator_for, reap_dead, log_progress, on_stop=_on_stop).run()

    try:
        run_episodes(Campaign, 1 - plan.search)
        if searches:
            run_episodes(functools.partial(SearchCampaign, searches=searches, history=history), 1)
            if store.elapsed_s < episodes_s:  # the search has run out of cases
                run_episodes(Campaign, 1)
        triage = _triage_of(store, baseline, known, trials, project)
        triage_plan = ExperimentPlan(plan.driver, plan.length, plan.time * plan.triage, plan.disk, plan.hang_timeout)
        run_study(triage.study, trials, confined(folder, "triage"), triage_plan, args)
        for driver, seeds in plan.confirm.items():
            cases = triage.unaccepted(triage.study(trials)[0])
            study = functools.partial(confirm, cases, driver, seeds)
            # Another driver may need the whole host for one cluster.
            alone = argparse.Namespace(scheduler=None, jobs=args.jobs if driver == plan.driver else 1)
            confirm_plan = replace(triage_plan, driver=driver, time=float("inf"))
            run_study(study, trials, confined(folder, f"again-{driver}"), confirm_plan, alone)
        is_complete = True
    except KeyboardInterrupt:
        is_interrupted = True
        log_progress(f"interrupted: finished episodes are kept; resume with the same command and --output {folder}")
    finally:
        with uninterrupted(), contextlib.closing(store):
            triage = triage or _triage_of(store, baseline, known, trials, project)
            cases, fixed = triage.results(trials)
            for driver, seeds in plan.confirm.items():
                confirm(triage.unaccepted(cases), driver, seeds, trials)
            summary = CampaignSummary(
                folder.name,
                triage.episodes,
                baseline,
                plan.min_decided,
                cases,
                known,
                fixed,
                _limits(plan, generator_for),
                args.fail_on_open,
                baselines.accept_options(project, folder, baseline.path),
                was_stopped=not is_complete,
                searched=list(coverage_lines(searches)),
            )
            write_reports(folder, summary, history, args.alluredir)
    return INTERRUPTED if is_interrupted and summary.status != VIOLATED else summary.status


def _check_resumption(store: CampaignStore, folder: Path, project: Project) -> None:
    """Refuse to resume if a topology has changed, because the saved results would say nothing about it."""
    episodes = list(store.episodes())
    for episode in {episode.topology: episode for episode in episodes}.values():
        schedule = parse_schedule(parse_yaml(episode.schedule), "campaign")
        current = topology_of(schedule.model_copy(update={"topology_key": None}), project.topologies)
        if schedule.topology_key not in (None, topology_key(current)):
            raise ChaosError(f"{episode.topology} has changed since the campaign in {folder} began: use a new --output")
        note_other_defaults(schedule)
    if episodes:
        log_progress(f"resuming the campaign of {episodes[0].begun}: its episodes so far are not run again")


def triage(args: argparse.Namespace) -> int:
    """Run a schedule, triage its findings even if the baseline accepts them, and write the report."""
    project = current_project()
    scenario = _scenario_to_repeat(args.schedule, project)
    schedule = checked_schedule(args, project, keeps_steps=bool(scenario))
    folder = output_folder(project, args.output, "triage")
    scenario_trials = None
    if scenario:
        test, pytest_arguments = scenario
        scenario_trials = ScenarioTrials(test, schedule, pytest_arguments, confined(folder, "scenario"), args.time)
    trials = scenario_trials or Trials()
    begun, accepted = (
        datetime.now(UTC).isoformat(timespec="seconds"),
        baselines.project_baseline(project, args.baseline),
    )

    @functools.cache
    def triage_of_run() -> Triage:
        (outcome,) = trials.outcomes([schedule])
        episode = Episode(0, dump_schedule(schedule), begun, outcome, outcome.seconds)
        others = tuple(each for each in accepted.entries if not any(map(each[1].has_cause, episode.findings)))
        return Triage([episode], replace(accepted, entries=others), project.topologies, shrinks=not scenario_trials)

    interrupt_on_termination()
    log_progress(f"to resume: the same command with --output {folder}")
    plan = ExperimentPlan(schedule.driver, schedule.length, args.time)
    experiments = _experiments_on(scenario_trials) if scenario_trials and is_repeatable(schedule.driver, None) else {}
    run_study(lambda trials: triage_of_run().study(trials), trials, folder, plan, args)
    if trials.wanted_by(lambda _: triage_of_run()):
        raise HostError("the time was over before the first run: raise --for")
    episodes, (cases, _) = triage_of_run().episodes, triage_of_run().results(trials)
    if not cases:
        outcome = trials.outcomes([schedule])[0]
        print(f"{outcome.verdict}: {outcome.reason}\nIt did not fail again, so there is nothing to triage.")
        return INCONCLUSIVE
    for case in cases:
        if done := experiments.get(case.finding.key):
            case.notes, case.turning_point = [*done.notes, *case.notes], done.turning_point
            if done.smaller:
                case.folder, finding = done.smaller
                case.finding = replace(finding, topology=case.finding.topology)
                case.schedule = schedule_of_run(Path(case.folder), may_be_empty=True)
    baseline = replace(accepted, entries=())
    options = baselines.accept_options(project, folder, baseline.path)
    # A campaign cannot repeat a step, and would take its failure for fixed.
    history = (folder / "scenario" if scenario_trials else project.runs.parent) / NAME
    summary = CampaignSummary(
        folder.name, episodes, baseline, 1, cases, _known_findings(history), accept_options=options
    )
    write_reports(folder, summary, history)
    return VIOLATED


def _scenario_to_repeat(name: str, project: Project) -> tuple[str, list[str]] | None:
    """Return pytest's test and options if ``name`` is the run of a scenario for which its faults cannot stand."""
    path = latest_run(project.runs) if name == LATEST else Path(name)
    if not (path / "events.jsonl").exists() or (path / SCHEDULE_FILE).exists():
        return None
    project.check_outside(path)
    with reading_run(path):
        check_hashes(path)
        run = load_run_record(path)
    checks = {result.check for result in violations(run.judgement)}
    has_command = any(record.begin.fault == COMMAND for record in fault_records(run.history))
    if checks != {"steps"} and not (checks and has_command):
        return None
    test = trusted_test(run.facts.get("origin", ""), project, path)
    reason = "only a step failed" if checks == {"steps"} else "a step ran a command"
    log_progress(f"{reason}, so the whole scenario is repeated: {test}")
    return test, pytest_options(run.facts, run.history.topology.guest.release)


def _experiments_on(trials: ScenarioTrials) -> dict[str, ScenarioExperiments]:
    """Perform the experiments on each finding of the scenario, and return them by its key."""
    experiments = {}
    with contextlib.suppress(OutOfTime):
        for finding in trials.edited((), None).findings:
            experiments[finding.key] = ScenarioExperiments(finding, trials.edited)
            experiments[finding.key].perform()
    return experiments


def run_study(
    study: Callable[[Trials], object],
    trials: Trials,
    folder: Path,
    plan: ExperimentPlan,
    args: argparse.Namespace,
    log: Callable[[str], None] = log_progress,
) -> None:
    """Run in ``folder`` what ``study`` asks for, on the workers that ``args.jobs`` or ``args.scheduler`` name."""
    if not (wanted := trials.wanted_by(study)):
        return
    with contextlib.closing(CampaignStore(folder, plan)) as store:
        store.check(current_project().topologies, [schedule.topology for schedule in wanted])
        # Variations and repetitions would distort the project's history.
        workers = _workers(args, plan.driver, folder / NAME)
        log(f"experiments on {plan.driver}: {folder}")
        Experiment(
            folder,
            plan,
            store,
            workers,
            None,
            reap_dead,
            log,
            origin="an experiment",
            on_stop=_on_stop,
            study=study,
            trials=trials,
        ).run()


def _on_stop() -> None:
    log_progress("stopping: the running episodes are ended and their machines are removed")


def _workers(args: argparse.Namespace, driver: str, history: Path) -> Fleet | WorkerPool:
    if args.scheduler:
        return Fleet(args.scheduler, identity(), log_progress, certificates=args.certificates)
    return WorkerPool(process.worker_command(driver, history), args.jobs or 1)


def _known_findings(history: Path) -> dict[str, KnownFinding]:
    try:
        with reporting_full_disk(history.parent), open_chaos_history(history) as chaos_history:
            return chaos_history.findings()
    except (sqlite3.Error, OSError) as error:
        raise HostError(f"{history}: not a usable history: {error}") from error


def _triage_of(
    store: CampaignStore, baseline: Baseline, known: dict[str, KnownFinding], trials: Trials, project: Project
) -> Triage:
    episodes = list(store.episodes())
    trials.add(episodes)
    topologies = {episode.topology for episode in episodes}
    own = {key: each for key, each in known.items() if each.reproducer and each.reproducer.topology in topologies}
    return Triage(episodes, baseline, project.topologies, own)


def _limits(plan: Plan, generator_for: Callable[[str, str], ScheduleGenerator]) -> dict[str, Sequence[str]]:
    """Return the topologies of ``plan`` for each of their limits, which is described in one line."""
    names = defaultdict(list)
    for name in plan.topologies:
        for limit in generator_for(name, min(plan.profiles)).topology.limits:
            names[f"{', '.join(limit.faults)}. {limit.reason}"].append(name)
    return dict(names)


def generators(plan: Plan, project: Project) -> Callable[[str, str], ScheduleGenerator]:
    """Return a cached function from (topology, profile) to a generator.

    All combinations of the plan are loaded now, so that an error is reported before anything is built.
    """

    @functools.cache
    def variations_of(topology: str) -> list[tuple[Topology, dict[str, Any] | None]]:
        folders = project.topologies
        overrides = [varied_changes(topology, folders, None, each) for each in plan.variations(topology) if each]
        return [(load_with_overrides(topology, folders, each, f"vary.{topology}"), each) for each in overrides]

    @functools.cache
    def generator_for(topology: str, profile: str) -> ScheduleGenerator:
        return ScheduleGenerator(
            provisioned_topology(topology),
            load_profile(profile, profile_folders(project)),
            title=profile,
            topology_name=name_for_schedules(topology, project.topologies),
            variations=variations_of(topology),
        )

    for topology in plan.topologies:
        for profile in plan.profiles:
            generator_for(topology, profile)
    return generator_for


def write_reports(folder: Path, summary: CampaignSummary, history: Path, allure: Path | None = None) -> None:
    """Write the campaign's reports into ``folder``, and print its summary. Allure's may go to ``allure`` instead.

    Raises:
        HostError: If the history or a report cannot be written. The summary is printed all the same.
    """

    try:
        with reporting_full_disk(history.parent), open_chaos_history(history) as chaos_history:
            page = campaign_page(summary, chaos_history, folder)
            now = datetime.now(UTC).isoformat(timespec="seconds")
            fixed = (replace(summary.known[key], reproducer=None, fixed=now) for key in summary.fixed)
            for record in (*(finding.record for finding in summary.findings), *fixed):
                chaos_history.record_finding(record)
        with reporting_full_disk(folder):
            save_findings(folder, (item.case.finding for item in summary.findings))
            replace_file(folder / "junit.xml", junit(summary))
            replace_file(folder / "report.html", page)
            write_allure(summary, allure or confined(folder, RESULTS))
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; the results are in {folder / STORE_FILE}") from error
    finally:
        print(summary.text)
    print(folder / "report.html")
