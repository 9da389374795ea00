"""The command ``chaos nightly``: it runs a campaign, confirms its findings and writes its report.

A campaign is a long, resumable series of chaos episodes, which are runs with generated faults. A finding is one
incident with its violations and suspected faults. The baseline lists the findings that are accepted.
"""

from __future__ import annotations

import argparse
import contextlib
import functools
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.baseline import accept_options, project_baseline
from fenceline.cli.commands.chaos import INTERRUPTED, VIOLATED, output_folder, profile_folders, reap_dead
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress, provisioned_topology
from fenceline.core.disk_space import reporting_full_disk, require_space
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import confined, replace_file
from fenceline.core.project import Project, current_project

if TYPE_CHECKING:
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.findings.baseline import Baseline
    from fenceline.chaos.findings.finding import Finding
    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.plan import Plan
    from fenceline.chaos.results.summary import CampaignSummary
    from fenceline.chaos.workers.pool import WorkerPool


def nightly(args: argparse.Namespace) -> int:
    """Start or resume the campaign of a plan, and write its report."""
    from fenceline.chaos.campaign import Campaign
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.plan import load_plan
    from fenceline.chaos.results.summary import CampaignSummary
    from fenceline.chaos.workers.pool import WorkerPool
    from fenceline.chaos.workers.process import worker_command
    from fenceline.report.history import NAME
    from fenceline.report.retention import delete_expired
    from fenceline.scenario.project_topologies import tested_topology_names

    project = current_project()
    plan = load_plan(args.plan, lambda: tested_topology_names(project))
    baseline = project_baseline(project, args.baseline)
    if args.jobs:
        plan = plan.model_copy(update={"clusters": args.jobs})
    if args.seed is not None:
        plan = plan.model_copy(update={"seed": args.seed})
    folder = output_folder(project, args.output, Path(args.plan).stem)
    delete_expired(project, log_progress)
    require_space(folder)
    history = project.runs.parent / NAME
    generator_for = _generators(plan, project)
    store = CampaignStore(folder, plan)
    store.check(project.topologies)
    workers: Fleet | WorkerPool
    if args.scheduler:
        from fenceline.chaos.workers.fleet import Fleet
        from fenceline.chaos.workers.identity import identity

        workers = Fleet(args.scheduler, identity(), log_progress, certificates=args.certificates)
    else:
        workers = WorkerPool(worker_command(plan.driver, history), plan.clusters)
    interrupt_on_termination()
    given = {"baseline": args.baseline, "seed": args.seed, "alluredir": args.alluredir}
    options = "".join(f" --{name} {value}" for name, value in given.items() if value is not None)
    log_progress(f"{folder}: to resume: fenceline chaos nightly {args.plan}{options} --output {folder}")
    log_progress(f"topologies: {', '.join(plan.topologies)}")
    campaign = Campaign(
        folder,
        plan,
        store,
        workers,
        generator_for,
        reap_dead,
        log_progress,
        on_stop=lambda: log_progress("stopping: the running episodes are ended and their machines are removed"),
    )
    confirmations: dict[Finding, str] = {}
    is_interrupted, is_complete = False, False
    try:
        campaign.run()
        for driver, times in plan.confirm.items():
            # Another driver may need the whole host for one cluster.
            confirming_workers = WorkerPool(
                worker_command(driver, history), plan.clusters if driver == plan.driver else 1
            )
            confirm(folder, plan, store, baseline, confirming_workers, driver, times, confirmations)
        is_complete = True
    except KeyboardInterrupt:
        is_interrupted = True
        log_progress(f"interrupted: finished episodes are kept; resume with the same command and --output {folder}")
    finally:
        with uninterrupted(), contextlib.closing(store):
            summary = CampaignSummary(
                folder.name,
                list(store.episodes()),
                baseline,
                plan.min_decided,
                confirmations,
                accept_options(project, folder, baseline.path),
                was_stopped=not is_complete,
            )
            write_reports(folder, summary, history, args.alluredir)
    return INTERRUPTED if is_interrupted and summary.status != VIOLATED else summary.status


def _generators(plan: Plan, project: Project) -> Callable[[str, str], ScheduleGenerator]:
    """Return a cached function from (topology, profile) to a generator.

    All combinations of the plan are loaded now, so that an error is reported before anything is built.
    """
    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.profile import load_profile
    from fenceline.model.load import name_for_schedules

    @functools.cache
    def generator_for(topology: str, profile: str) -> ScheduleGenerator:
        return ScheduleGenerator(
            provisioned_topology(topology),
            load_profile(profile, profile_folders(project)),
            title=profile,
            topology_name=name_for_schedules(topology, project.topologies),
        )

    for topology in plan.topologies:
        for profile in plan.profiles:
            generator_for(topology, profile)
    return generator_for


def confirm(
    folder: Path,
    plan: Plan,
    store: CampaignStore,
    baseline: Baseline,
    workers: WorkerPool,
    driver: str,
    times: int,
    confirmations: dict[Finding, str],
) -> None:
    """Run each finding outside ``baseline`` ``times`` times on ``driver``, and add the result to ``confirmations``."""
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.confirmation import (
        Confirmation,
        ConfirmPlan,
        confirmation_schedules,
        confirmation_summaries,
        schedules_to_confirm,
    )

    findings = schedules_to_confirm(store.episodes(), baseline)
    if not findings:
        return
    confirm_plan = ConfirmPlan(driver, plan.length, plan.disk, plan.hang_timeout)
    confirm_folder = confined(folder, f"again-{driver}")
    confirm_store = CampaignStore(confirm_folder, confirm_plan)
    confirm_store.check(current_project().topologies, [finding.topology for finding in findings])
    schedules = confirmation_schedules(
        findings.values(),
        driver,
        times,
        [episode.schedule for episode in confirm_store.episodes()],
    )
    log_progress(f"confirming the findings on {driver}: {len(schedules)} episodes")
    try:
        Confirmation(
            confirm_folder,
            replace(confirm_plan, episodes=len(schedules)),
            confirm_store,
            workers,
            None,
            reap_dead,
            log_progress,
            origin="fenceline chaos nightly, confirmation",
            schedules=schedules,
        ).run()
    finally:
        for finding, text in confirmation_summaries(findings, driver, confirm_store.episodes()).items():
            confirmations[finding] = f"{confirmations[finding]}; {text}" if finding in confirmations else text
        confirm_store.close()


def write_reports(folder: Path, summary: CampaignSummary, history: Path, allure: Path | None = None) -> None:
    """Write the campaign's reports into ``folder``, and print its summary. Allure's may go to ``allure`` instead.

    Raises:
        HostError: If the history or a report cannot be written. The summary is printed all the same.
    """
    from fenceline.chaos.campaign_store import STORE_FILE
    from fenceline.chaos.findings.finding import save_findings
    from fenceline.chaos.history import open_chaos_history
    from fenceline.chaos.results.allure import write_allure
    from fenceline.chaos.results.page import campaign_page
    from fenceline.chaos.results.summary import junit
    from fenceline.report.allure_html import RESULTS

    try:
        with reporting_full_disk(history.parent), open_chaos_history(history) as chaos_history:
            page = campaign_page(summary, chaos_history, folder)
        with reporting_full_disk(folder):
            save_findings(folder, (item.finding for item in summary.findings))
            replace_file(folder / "junit.xml", junit(summary))
            replace_file(folder / "report.html", page)
            write_allure(summary, allure or confined(folder, RESULTS))
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; the results are in {folder / STORE_FILE}") from error
    finally:
        print(summary.text)
    print(folder / "report.html")
