"""``chaos nightly``: a plan's episodes, what was found played again, and the night's report."""

from __future__ import annotations

import argparse
import contextlib
import functools
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.chaos import INTERRUPTED, PROMISE_BROKE, base_of, profiles_of, reap_dead
from fenceline.cli.commands.cluster import end_as_by_ctrl_c, say
from fenceline.core.disk_space import reporting_full_disk, require_space
from fenceline.core.errors import HostError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import confined, replace_file
from fenceline.core.project import Project, current_project

if TYPE_CHECKING:
    from fenceline.chaos.confirmation import FindingKey
    from fenceline.chaos.workers.pool import WorkerPool
    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.generation.guide import Guide
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.results.summary import CampaignSummary
    from fenceline.chaos.plan import Plan


def nightly(args: argparse.Namespace) -> int:
    """Plays a plan's episodes until its time is over, or goes on with a campaign, and writes its report."""
    from fenceline.chaos.campaign import Campaign
    from fenceline.chaos.workers.pool import WorkerPool
    from fenceline.chaos.campaign_store import CampaignStore
    from fenceline.chaos.plan import load_plan
    from fenceline.chaos.workers.process import worker_command
    from fenceline.report.history import NAME

    project, plan = current_project(), load_plan(args.plan)
    if args.jobs:
        plan = plan.model_copy(update={"clusters": args.jobs})
    if args.seed is not None:
        plan = plan.model_copy(update={"seed": args.seed})
    folder = base_of(project, args.output, Path(args.plan).stem)
    require_space(folder)
    history = project.runs.parent / NAME
    repertoire = _repertoires(plan, project)
    guide = _guide(plan, history, project) if plan.guided else None
    ledger = CampaignStore(folder, plan)
    ledger.check(project.topologies)
    if args.scheduler:
        from fenceline.chaos.workers.fleet import Fleet
        from fenceline.chaos.workers.identity import identity
        crew = Fleet(args.scheduler, identity(), say, certificates=args.certificates)
    else:
        crew = WorkerPool(worker_command(plan.driver, history, plan.reuse), plan.clusters)
    end_as_by_ctrl_c()
    say(f"{folder}: go on with it by: fenceline chaos nightly {args.plan} --output {folder}")
    campaign = Campaign(folder, plan, ledger, crew, repertoire, guide, reap_dead, say,
                        on_stop=lambda: say("stopping: the running episodes are ended and their machines are removed"))
    again: dict[FindingKey, str] = {}
    is_interrupted = False
    try:
        campaign.run()
        for driver, times in plan.confirm.items():
            # machines of another driver may need all of this host
            confirming = WorkerPool(worker_command(driver, history), plan.clusters if driver == plan.driver else 1)
            confirm(folder, plan, ledger, confirming, driver, times, again)
    except KeyboardInterrupt:
        is_interrupted = True
        say(f"interrupted: finished episodes are kept; the same command with --output {folder} goes on")
    finally:
        with uninterrupted(), contextlib.closing(ledger):
            status = write_night(folder, ledger, history, plan.least, again)
    return INTERRUPTED if is_interrupted and status != PROMISE_BROKE else status


def _repertoires(plan: Plan, project: Project) -> Callable[[str, str], ScheduleGenerator]:
    """What may be drawn, by topology and profile. All that the plan names are read at once: what is wrong with one is
    said before anything is built."""
    from fenceline.chaos.generation.generator import ScheduleGenerator
    from fenceline.chaos.profile import load_profile
    from fenceline.model.load import load_topology, name_for_schedules

    @functools.cache
    def repertoire(topology: str, profile: str) -> ScheduleGenerator:
        return ScheduleGenerator(load_topology(topology, project.topologies), load_profile(profile, profiles_of(project)),
                          title=profile, topology_name=name_for_schedules(topology, project.topologies))
    for topology in plan.topologies:
        for profile in plan.profiles:
            repertoire(topology, profile)
    return repertoire


def _guide(plan: Plan, history: Path, project: Project) -> Guide:
    from fenceline.chaos.generation.guide import Guide
    from fenceline.chaos.history import open_chaos_history
    from fenceline.model.load import name_for_schedules

    with reporting_full_disk(history.parent), open_chaos_history(history) as memory:
        return Guide(memory.hits(), [one for topology in plan.topologies
                                     for one in memory.corpus(name_for_schedules(topology, project.topologies))])


def confirm(folder: Path, plan: Plan, ledger: CampaignStore, crew: WorkerPool, driver: str, times: int,
            again: dict[FindingKey, str]) -> None:
    """Has ``crew`` play what was found ``times`` times on machines of ``driver``; adds to ``again`` how often it broke.
    """
    from fenceline.chaos.confirmation import Confirmation, ConfirmPlan, first_episode_per_finding, confirmation_schedules, confirmation_summaries
    from fenceline.chaos.campaign_store import CampaignStore

    found = first_episode_per_finding(ledger.episodes())
    if not found:
        return
    own = ConfirmPlan(driver, plan.length, plan.disk, plan.hang)
    place = confined(folder, f"again-{driver}")
    played = CampaignStore(place, own)
    played.check(current_project().topologies, [topology for topology, _ in found])
    schedules = confirmation_schedules((schedule for schedule, _ in found.values()), driver, times,
                        [entry.schedule for entry in played.episodes()])
    say(f"what was found is played again on {driver}: {len(schedules)} episodes")
    try:
        Confirmation(place, replace(own, episodes=len(schedules)), played, crew, lambda *_: None, None, reap_dead, say,
                     origin="fenceline chaos nightly, played again", schedules=schedules).run()
    finally:
        for kind, words in confirmation_summaries(found, driver, played.episodes()).items():
            again[kind] = f"{again[kind]}; {words}" if kind in again else words
        played.close()


def write_night(folder: Path, ledger: CampaignStore, history: Path, least: int, again: dict[FindingKey, str]) -> int:
    """Writes the report of the campaign in ``folder`` beside it; returns the exit status.

    Raises:
        HostError: If the history or the report cannot be written. The results are printed all the same.
    """
    from fenceline.chaos.history import open_chaos_history
    from fenceline.chaos.results.summary import CampaignSummary, junit, summarize
    from fenceline.chaos.results.allure import write_allure
    from fenceline.chaos.results.page import campaign_page

    entries = list(ledger.episodes())
    night = CampaignSummary(folder.name, tuple(entries), (), (), least)
    try:
        with reporting_full_disk(history.parent), open_chaos_history(history) as memory:
            night = summarize(folder.name, entries, memory, least, again)
            page = campaign_page(night, memory, folder)
        with reporting_full_disk(folder):
            replace_file(folder / "junit.xml", junit(night))
            replace_file(folder / "report.html", page)
            write_allure(night, folder)
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; what was played is in {ledger.path}") from error
    finally:
        _print_night(night)
    print(folder / "report.html")
    return night.status


def _print_night(night: CampaignSummary) -> None:
    for finding in night.findings:
        print(f"{'new' if finding.is_new else 'known':6}{finding.count:>4} {finding.topology}: {finding.kind}\n"
              f"           {finding.folder}" + (f"\n           played again, {finding.confirmation}" if finding.confirmation else ""))
    for finding in night.vanished:
        print(f"gone       {finding.topology}: {finding.kind}, last in {finding.last}")
    print(night.tally)
    if night.inconclusive_reason:
        print(f"too little was proven: {night.inconclusive_reason}")
