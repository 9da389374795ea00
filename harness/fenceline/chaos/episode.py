"""Runs one episode: a schedule (a list of timed faults) on a cluster from the pool.

An episode is an ordinary scenario with a schedule in place of its steps, so it is built, healed and judged in the same
way.

In virtual time, episodes with the same boot seed start from one template, the formed cluster. Episodes that also begin
alike, as in a sweep or while shrinking, start from a second template: a forked process that has run their common
beginning, the *prefix*.
"""

from __future__ import annotations

import contextlib
import json
import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from fenceline.chaos.core_healing import heal_down_to_core
from fenceline.chaos.executor import ScheduleExecutor
from fenceline.chaos.findings.incidents import findings_of
from fenceline.chaos.history import ChaosHistory
from fenceline.chaos.outcome import Failover, InterruptedAfterVerdict, Outcome, Reaction
from fenceline.chaos.schedule import (
    Schedule,
    check_schedule,
    save_schedule,
    service_of,
    topology_of,
)
from fenceline.core.disk_space import DiskFullError, is_full, reporting_full_disk, require_space
from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import replace_file
from fenceline.host.fork import ForkDied, ForkedProcess, InterruptedWithResult, abort_fork
from fenceline.judge.timeline.fencings import cut_requests, fencings
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.host_load import longest_starvation_s
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.resources import all_resource_keys, describe_start
from fenceline.judge.verdict import load_run
from fenceline.model.event import (
    CoreHealing,
    EpisodeAction,
    EpisodeEnd,
    Event,
    FaultBegin,
    FaultConfirmed,
    Healing,
    PoweredOff,
    events_of,
    is_event,
    is_self_shutdown,
)
from fenceline.model.load import load_with_overrides
from fenceline.model.topology import Topology
from fenceline.model.verdict import Incident, Judgement, Verdict
from fenceline.report.availability import availability_of
from fenceline.report.tables import failover_durations, redundancy_duration
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.run import Run, RunInfo

#: A shorter prefix takes less time to run than to copy.
_MIN_PREFIX_S = 3


def title_of(schedule: Schedule) -> str:
    """Return the episode's title.

    A profile is a YAML file that says which faults to generate. Its episodes share one title, so that campaigns can be
    compared.
    """
    return f"chaos: {schedule.profile or 'by hand'}"


class EpisodeRunner:
    """Runs episodes on the clusters of ``pool``.

    Args:
        base: The parent of the run folders.
        topologies: The project's topology folders.
        unsupported_reason: Returns why this host cannot inject the fault of that name, or None if it can.
        history: The SQLite file in which results are recorded, if any.
    """

    def __init__(
        self,
        pool: ClusterPool,
        base: Path,
        topologies: Sequence[Path] = (),
        unsupported_reason: Callable[[str], str | None] = lambda fault: None,
        history: Path | None = None,
    ) -> None:
        self.pool, self.base, self.topologies, self.unsupported_reason = pool, base, topologies, unsupported_reason
        self.history = history
        #: Whether an episode that passed gets the run viewer. Otherwise it gets only its timeline picture.
        self.writes_viewer_on_pass = True
        #: Whether simulations start from templates. The runs are the same, and faster from the second on.
        self.uses_templates = False
        self._previous: Schedule | None = None
        self._prefix: ForkedProcess | None = None
        self._prefix_s = 0  # how far that process has run
        self._prefix_executor: ScheduleExecutor | None = None  # only in that process

    def run(self, schedule: Schedule, origin: str) -> Outcome:
        """Run ``schedule`` and return its outcome. ``origin`` names what started it.

        Raises:
            ScheduleError, TopologyError: If the schedule does not fit its topology. Nothing was started.
            DiskFullError: If there is no space for the run, or the lack of it broke the run.
            InterruptedAfterVerdict: If Ctrl-C came after the run was judged.
        """
        with reporting_full_disk(self.base):
            require_space(self.base)
            outcome = self._run(schedule, origin)
        if outcome.verdict is Verdict.BROKEN and (outcome.full_folder or is_full(self.base)):
            raise DiskFullError(self.base)
        return outcome

    def close(self) -> None:
        """Remove the templates and the cluster."""
        with contextlib.closing(self.pool):
            self._close_prefix()

    def _run(self, schedule: Schedule, origin: str) -> Outcome:
        topology = topology_of(schedule, self.topologies)
        check_schedule(schedule, topology, origin)
        try:
            if self.uses_templates and (outcome := self._run_forked(schedule, origin)):
                return outcome
        except InterruptedWithResult as interrupt:
            raise InterruptedAfterVerdict(interrupt.result) from None
        except ForkDied as error:
            self.pool.progress.notice(f"{error.message}: running the episode from cold")
            self.close()
        return self._run_here(schedule, origin)

    def _run_forked(self, schedule: Schedule, origin: str) -> Outcome | None:
        """Run ``schedule`` from the latest state that it shares with the previous one. None if there is no template."""
        previous, self._previous = self._previous, schedule
        shared_s = schedule.shared_seconds(previous) if previous else 0
        topology, seed = self._topology_with_probes(schedule), self._info(schedule, origin).first_seed
        if shared_s < self._prefix_s or not self.pool.has_template(topology, seed):
            self._close_prefix()
        if not self.pool.make_template(topology, seed):
            return None
        if shared_s < _MIN_PREFIX_S:
            return self._run_in_copy(schedule, origin)
        self._prefix, self._prefix_s = self._prefix or self.pool.fork(self._serve_from_prefix), shared_s
        return self._prefix.call((schedule, origin, shared_s, self.base))

    def _run_in_copy(self, schedule: Schedule, origin: str) -> Outcome:
        with contextlib.closing(self.pool.fork(lambda _: self._run_here(schedule, origin))) as copy:
            return copy.call()

    def _serve_from_prefix(self, request: tuple[Schedule, str, int, Path]) -> Outcome:
        """In the prefix's process: run the schedule up to the given second, and the rest of it in a copy."""
        schedule, origin, second, self.base = request
        try:
            if self._prefix_executor is None:
                context = self._context(self.pool.scratch_run(self._info(schedule, origin)))
                self._prefix_executor = self._bring_up(context, schedule)
            executor = self._prefix_executor
            executor.schedule = schedule
            executor.run_until(second)
        except FencelineError:  # a run from cold fails in the same way, and saves the evidence
            abort_fork()
        if any(map(is_event(PoweredOff, why="crash"), self.pool.log.events())):
            abort_fork()  # the host may have killed a kernel, which must not show in all later runs
        self.pool.pause(executor.context.run)
        return self._run_in_copy(schedule, origin)

    def _close_prefix(self) -> None:
        prefix, self._prefix, self._prefix_s = self._prefix, None, 0
        if prefix is not None:
            prefix.close()

    def _topology_with_probes(self, schedule: Schedule) -> Topology:
        return load_with_overrides(schedule.topology, self.topologies, schedule.overrides, "the schedule")

    def _info(self, schedule: Schedule, origin: str) -> RunInfo:
        driver = self.pool.options.driver  # --driver overrides the schedule's
        return RunInfo(title_of(schedule), origin, ("chaos",), schedule.seed, driver, boot_seed=schedule.boot_seed)

    def _context(self, run: Run) -> ScenarioContext:
        return ScenarioContext(run, self.pool, self.topologies)

    def _bring_up(self, context: ScenarioContext, schedule: Schedule) -> ScheduleExecutor:
        service = service_of(self._topology_with_probes(schedule), schedule.service)
        context.bring_up(schedule.topology, service, schedule.overrides)
        return ScheduleExecutor(context, schedule, self.unsupported_reason)

    def _run_here(self, schedule: Schedule, origin: str) -> Outcome:
        topology, info = self._topology_with_probes(schedule), self._info(schedule, origin)
        folder = Run.new_folder(self.base, f"{info.scenario} on {topology.name} seed {schedule.seed}")
        save_schedule(schedule.model_copy(update={"driver": info.driver}), folder)
        run, executor = Run(folder, info, self.pool.log), self._prefix_executor
        context = executor.context if executor else self._context(run)
        error: BaseException | None = None
        try:
            if executor:
                context.run = run
                self.pool.resume(run, topology)
            (executor or self._bring_up(context, schedule)).run()
            heal_down_to_core(context.cluster)
        except FencelineError as problem:
            error = problem
        except BaseException as problem:
            context.finish(problem)
            raise
        outcome = None
        try:
            judgement = context.finish(error)
            # Read the log now, because releasing the cluster starts the next episode's log.
            outcome = (
                Outcome(Verdict.BROKEN, str(error), folder=str(folder))
                if judgement is None
                else outcome_of(judgement, context)
            )
            if context.has_cluster:
                self._release(context, judgement)
            if judgement is not None:
                outcome = self._report(context, judgement, schedule, outcome)
        except KeyboardInterrupt:
            if context.run.judgement is None:
                raise
            with uninterrupted():
                outcome = outcome or outcome_of(context.run.judgement, context)
                outcome = self._report(context, context.run.judgement, schedule, outcome)
            raise InterruptedAfterVerdict(outcome) from None
        return replace(outcome, full_folder=str(self.base)) if context.run.hit_full_disk else outcome

    def _release(self, context: ScenarioContext, judgement: Judgement | None) -> None:
        if judgement is not None and judgement.verdict is not Verdict.PASS:
            context.cluster.guest_logs.collect(context.run.folder / "logs")
        problems = self.pool.release(context.cluster, judgement)
        if problems:
            context.progress("the cluster did not recover and was removed: " + "; ".join(problems))

    def _report(self, context: ScenarioContext, judgement: Judgement, schedule: Schedule, outcome: Outcome) -> Outcome:
        """Write the run's report, add it to the history, and return ``outcome`` with its findings.

        An error here must not lose the verdict.
        """
        from fenceline.diagnosis.run_record import load_run_record
        from fenceline.report import history
        from fenceline.report.run_page import write_run_page
        from fenceline.report.timeline import SVG_FILE, timeline_svg

        context.progress(f"verdict {judgement.verdict}: {judgement.reason}")
        try:
            if outcome.failed:  # the diagnosis reads the nodes' settings, which the release has collected
                outcome = replace(outcome, findings=findings_of(load_run_record(context.run.folder, judgement)))
            if self.writes_viewer_on_pass or judgement.verdict is not Verdict.PASS:
                write_run_page(context.run.folder)
            else:
                replace_file(context.run.folder / SVG_FILE, timeline_svg(*load_run(context.run.folder), judgement))
            if self.history is not None:
                with history.opened(self.history) as db:
                    history.record_run(db, context.run.folder)
                    begun = json.loads((context.run.folder / "run.json").read_text())["begun"]
                    ChaosHistory(db).record(schedule, outcome, begun)
        except Exception as problem:
            context.progress(f"the run's report could not be written: {problem!r}")
        return outcome


def saved_outcome(folder: Path) -> Outcome:
    """Return the verdict, the findings and the failover times of the run in ``folder``, which may be a scenario's.

    Raises:
        OSError, ValueError, TopologyError: See ``load_run_record``.
    """
    from fenceline.diagnosis.run_record import load_run_record

    run = load_run_record(folder)
    findings = findings_of(run) if run.judgement.verdict is Verdict.FAIL else ()
    failovers = tuple(failover_durations(run.judgement))
    violated = tuple(dict.fromkeys(each.invariant for finding in findings for each in finding.violations))
    verdict, reason = run.judgement.verdict, run.judgement.reason
    availability = availability_of(run.judgement)
    return Outcome(
        verdict,
        reason,
        violated,
        str(folder),
        failovers=failovers,
        findings=findings,
        availability=availability,
        reaction=first_reaction(run.history),
    )


def outcome_of(judgement: Judgement, context: ScenarioContext) -> Outcome:
    """Return the outcome of an episode, from its judgement and its event log."""
    events = context.run.log.events()
    # A safety violation gives FAIL even if the harness failed too. Accepting the violation must not hide that failure.
    results = judgement.results if judgement.verdict is Verdict.FAIL else ()
    violated = tuple(result.check for result in results if result.verdict is Verdict.FAIL)
    history = History(events, context.cluster.topology) if context.has_cluster else None
    return Outcome(
        verdict=judgement.verdict,
        reason=judgement.reason,
        violated=violated,
        folder=str(context.run.folder),
        confirmed=sum(isinstance(event, FaultConfirmed) for event in events),
        hits=tuple(
            (injection.state, injection.fault, role, "+".join(sorted(set(injection.active_faults))))
            for injection in events_of(EpisodeAction, events)
            for role in sorted(set(injection.roles.values()))
        ),
        trace=tuple(next((event.trace for event in reversed(events) if isinstance(event, EpisodeEnd)), ())),
        failovers=tuple(failover_durations(judgement)),
        last_failover=last_failover(judgement.failovers, events),
        counted_s=tuple(incident.counted_s for incident in judgement.failovers),
        availability=availability_of(judgement),
        reaction=first_reaction(history) if history else None,
        starved_s=_starved_s(history) if history else 0.0,
        settled_s=settled_s(events),
        redundancy=redundancy_duration(judgement),
        seconds=float(judgement.figures.get("seconds", 0.0)),
        harness_error="; ".join(
            f"{result.check}: {result.reason}" for result in results if result.verdict is Verdict.BROKEN
        ),
    )


def _starved_s(history: History) -> float:
    return max(longest_starvation_s(history, node, Span(0, history.end_ns)) for node in history.topology.cluster_nodes)


def settled_s(events: Sequence[Event]) -> float:
    """Return the seconds from the last action among ``events`` to the healing, or 0 without an action.

    A run that a violation of safety has ended has no healing. Then the end of the log counts.
    """
    since_ns = max((action.t_ns for action in events_of(EpisodeAction, events)), default=math.inf)
    end_ns = max((event.t_ns for event in events), default=0)
    healing_ns = min((event.t_ns for event in events if isinstance(event, CoreHealing | Healing)), default=end_ns)
    return round(max(healing_ns - since_ns, 0) / 1e9, 3)


def last_failover(incidents: Sequence[Incident], events: Sequence[Event]) -> Failover | None:
    """Return the worst of the ``incidents`` that were not over when the last action among ``events`` began."""
    since_ns = max((action.t_ns for action in events_of(EpisodeAction, events)), default=0)
    healing_ns = min((event.t_ns for event in events if isinstance(event, CoreHealing | Healing)), default=math.inf)
    failovers = [
        Failover(
            incident.seconds,
            incident.plus_minus + incident.uncharged_s,
            tuple((phase.name, phase.seconds) for phase in incident.phases),
            incident.end_ns is None or healing_ns < incident.end_ns,
        )
        for incident in incidents
        if incident.end_ns is None or incident.end_ns > since_ns
    ]
    return max(failovers, key=lambda each: (each.needed_healing, each.seconds + each.error_s), default=None)


def first_reaction(history: History) -> Reaction | None:
    """Return the first fencing, reboot or start of a resource since the first action, or None if there is none."""
    actions = [(action.number, action.t_ns) for action in history.of(EpisodeAction)]
    actions = actions or list(enumerate(begin.t_ns for begin in history.of(FaultBegin)))  # a scenario's
    if not actions:
        return None
    reactions = [(fencing.requested_ns, f"{fencing.node} was fenced") for fencing in fencings(history)]
    reactions += [(each.t_ns, f"the fencing of {each.node} was requested") for each in cut_requests(history)]
    reactions += [(stop.t_ns, f"{stop.node} shut down") for stop in filter(is_self_shutdown, history.of(PoweredOff))]
    for held in history.held_any(all_resource_keys(history.topology)):
        reactions.append((held.span.start_ns, f"{held.node} {describe_start(held.key)}"))
    later = [reaction for reaction in reactions if reaction[0] >= actions[0][1]]
    if not later:
        return None
    at_ns, text = min(later, key=lambda reaction: reaction[0])
    return Reaction([number for number, t_ns in actions if t_ns <= at_ns][-1], text)
