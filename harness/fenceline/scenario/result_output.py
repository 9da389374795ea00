"""Report a scenario's result: on the terminal, as a page in its run folder, in Allure and in the history.

The history is an SQLite file with the figures of all runs. A reporting error never changes the verdict.
"""

from __future__ import annotations

import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import pytest

from fenceline.core.build import build_facts
from fenceline.core.errors import CheckFailed, FencelineError, RunStopped
from fenceline.core.terminal import printable, printable_stream
from fenceline.model.verdict import Judgement, Verdict, time_scale_text
from fenceline.report.availability import availability_text
from fenceline.report.stats import Duration, run_failover_time
from fenceline.scenario.names import example_row
from fenceline.scenario.options import option

if TYPE_CHECKING:
    from _pytest.capture import CaptureManager

    from fenceline.scenario.context import ScenarioContext

#: The test property that carries (test id, title, seconds, is over, seconds that count against the budget) of a run,
#: also from an xdist worker.
FAILOVER_PROPERTY = "fenceline_failover_time"
FAILURE_TEXT = pytest.StashKey[str]()  # why the scenario did not pass


class TerminalWriter:
    """Writes progress lines to the terminal, bypassing pytest's capture. An xdist worker's lines have its name."""

    def __init__(self, config: pytest.Config) -> None:
        self._capture = cast("CaptureManager", config.pluginmanager.get_plugin("capturemanager"))
        worker = getattr(config, "workerinput", {}).get("workerid", "")
        self._prefix = f"  {worker}: " if worker else "  "
        # several workers write at the same time, so they write complete lines only
        self._newline_first = sys.stderr.isatty() and not worker
        self._config = None if worker or self._newline_first else config

    def __call__(self, line: str) -> None:
        line = printable(line)
        with self._capture.global_and_fixture_disabled():
            writer = self._config and self._config.get_terminal_writer()  # not available yet while pytest starts
            if writer and writer.width_of_current_line:  # pytest has printed a file name or a dot
                writer.line()
                writer.flush()
            sys.stderr.write(f"\n{self._prefix}{line}" if self._newline_first else f"{self._prefix}{line}\n")
            sys.stderr.flush()


def is_quiet(config: pytest.Config) -> bool:
    """Return whether each scenario gets only one line: with ``-q``, unless ``-s`` asks for all output."""
    return config.get_verbosity() < 0 and config.getoption("capture") != "no"


def escape_terminal_output(config: pytest.Config) -> None:
    """Make pytest escape control characters in all that it prints from now on. On a terminal, colours stay."""
    if config.pluginmanager.has_plugin("terminalreporter"):
        writer = config.get_terminal_writer()  # pytest has no hook for its output
        writer._file = printable_stream(writer._file, writer.hasmarkup or writer._file.isatty())


def reraise_interrupt(error: BaseException) -> None:
    """Raise the KeyboardInterrupt that caused ``error``, if any.

    Ctrl-C in the middle of a lock operation surfaces as "release unlocked lock", but must still end the session.
    """
    cause = error.__context__
    while cause is not None:
        if isinstance(cause, KeyboardInterrupt):
            raise cause
        cause = cause.__context__


def report_result(item: pytest.Item, context: ScenarioContext, judgement: Judgement, failed: bool) -> None:
    """Report the result of a scenario. If it ``failed``, collect the guests' logs and stash ``FAILURE_TEXT``."""
    from fenceline.diagnosis.run_record import load_run_record
    from fenceline.report.allure_bridge import attach_run
    from fenceline.report.explanation.terminal import failure_text
    from fenceline.report.run_page import write_run_files
    from fenceline.report.tables import conditions_text, downtime_text, exemptions_text, redundancy_text, unwrapped

    folder, progress = context.run.folder, context.pool.progress
    texts = () if failed else (downtime_text, availability_text, exemptions_text, redundancy_text, conditions_text)
    details = [text(judgement) for text in texts]
    reason = "" if failed else f": {judgement.reason}"  # pytest's report of the failure has it
    lines = [unwrapped(f"verdict {judgement.verdict}{reason}"), *details, f"run folder: {folder}"]
    text = "\n".join(filter(None, lines))
    if judgement.verdict is Verdict.PASS:
        item.add_report_section("call", "fenceline", text)
    _record_measurements(item, context, judgement)
    if failed and context.has_cluster:
        context.cluster.guest_logs.collect(folder / "logs")
    for line in text.splitlines():
        progress(line)
    if progress.is_quiet:
        progress.notice(unwrapped(_result_line(item, context, judgement, failed)))
    try:
        run = load_run_record(folder, judgement)
        if judgement.verdict is not Verdict.PASS:
            item.stash[FAILURE_TEXT] = failure_text(run)
        write_run_files(run)
    except Exception as error:  # a rendering error must not cost the verdict
        reraise_interrupt(error)
        progress.notice(f"no report.html in the run folder: {error!r}")
    attach_run(folder, judgement, item.stash.get(FAILURE_TEXT, ""), context.run.log.secrets)


def _result_line(item: pytest.Item, context: ScenarioContext, judgement: Judgement, failed: bool) -> str:
    """Return the verdict and the title. A pass also gets its downtime, its budget, and all that qualifies it."""
    from fenceline.diagnosis.result_text import headline, worst_failover
    from fenceline.judge.timeline.resources import serves_clients
    from fenceline.report.tables import connection_texts, data_loss_texts, site_texts

    if failed:
        return f"{'ERROR' if judgement.verdict is Verdict.PASS else judgement.verdict} {_title(item, context)}"
    services = context.run.topology.services if context.run.topology else {}
    downtime = headline(judgement, any(map(serves_clients, services.values())))
    if (worst := worst_failover(judgement)) and worst.service in services:
        downtime += f", budget {services[worst.service].failover_budget:g} s"
    parts = [downtime, *data_loss_texts(judgement), *([judgement.reason] if judgement.is_qualified else [])]
    if availability := availability_text(judgement):
        parts.append(availability)
    parts += site_texts(judgement) + connection_texts(judgement)
    return f"{judgement.verdict} {_title(item, context)}: {'; '.join(parts)}"


def show_failure_text(item: pytest.Item, report: pytest.TestReport, error: BaseException) -> None:
    """Put the explanation of a failed scenario into its ``report``.

    It replaces the traceback, unless ``error`` comes from somebody's own step or is a bug in Fenceline.
    """
    from fenceline.bring_up.on_demand import ProvisionError

    text = printable(error.message) if isinstance(error, ProvisionError) else item.stash.get(FAILURE_TEXT, "")
    if not text:
        return
    module = [frame for frame, _ in traceback.walk_tb(error.__traceback__)][-1].f_globals.get("__name__", "")
    is_explained = isinstance(error, CheckFailed | FencelineError | RunStopped) and module.startswith("fenceline.")
    if is_explained and not item.config.option.fulltrace:
        detail = f"\n\n{printable(error.detail)}" if isinstance(error, FencelineError) and error.detail else ""
        report.longrepr = text + detail
    else:
        report.sections.append(("fenceline", text))


def reported_failover_times(report: pytest.TestReport) -> list[tuple[Duration, Duration]]:
    """Return (failover time, the time that counts against the budget) for each run in ``report`` that has one."""
    values = [cast(tuple[Any, ...], value) for name, value in report.user_properties if name == FAILOVER_PROPERTY]
    return [(Duration(seconds, is_over), Duration(counted_s, is_over)) for _, _, seconds, is_over, counted_s in values]


def _record_measurements(item: pytest.Item, context: ScenarioContext, judgement: Judgement) -> None:
    """Record the run in the history, and its longest failover for the percentile gates."""
    from fenceline.report.tables import failover_durations

    if time := run_failover_time(failover_durations(judgement), judgement.verdict is Verdict.PASS):
        counted_s = max((incident.counted_s for incident in judgement.failovers), default=0.0)
        value = item.nodeid.partition("[")[0], _title(item, context), *time, counted_s
        item.user_properties.append((FAILOVER_PROPERTY, value))
    record_in_history(item.config, context.run.folder, context.pool.progress.notice)


def history_file(config: pytest.Config, runs: Path) -> Path:
    """Return the path of the history for the run folders in ``runs``."""
    from fenceline.report.history import NAME

    return Path(option(config, "history") or runs.parent / NAME)


def record_in_history(config: pytest.Config, folder: Path, progress: Callable[[str], None]) -> None:
    """Record the run in ``folder`` in the project's history. A failure is reported to ``progress`` and not raised."""
    import sqlite3

    from fenceline.report import history

    path = history_file(config, folder.parent)
    try:
        with history.opened(path) as db:
            history.record_run(db, folder, build_facts())
    except (sqlite3.Error, OSError, history.NoRunFolder) as error:  # must not cost the verdict
        progress(f"the run could not be recorded in the history {path}: {error}")


def _title(item: pytest.Item, context: ScenarioContext) -> str:
    """Return the scenario's title with its Examples values, its topology and its time scale."""
    details = [*map(str, example_row(item).values())]
    if context.run.topology is not None and context.run.topology.name not in details:
        details.append(context.run.topology.name)
    title = f"{context.run.info.scenario} ({', '.join(details)})" if details else context.run.info.scenario
    return title + time_scale_text(context.run.log.clock.time_scale)
