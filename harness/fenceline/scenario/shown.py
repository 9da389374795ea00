"""What a scenario came to, for people: on the terminal, as a page in its run folder, in Allure's report and in the
history. What can't be shown never costs the verdict."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from fenceline.model.verdict import Judgement, Verdict
from fenceline.scenario.names import row_of
from fenceline.scenario.options import option

FIGURES = "fenceline_outage_s"  # the name of the property that carries a scenario's figure, also from a worker


class Say:
    """Progress lines on the terminal, past pytest's capture; those of a worker of pytest-xdist with its name."""

    def __init__(self, config: pytest.Config) -> None:
        self._capture = config.pluginmanager.get_plugin("capturemanager")
        worker = getattr(config, "workerinput", {}).get("workerid", "")
        self._begin = f"  {worker}: " if worker else "  "
        # several workers write at the same time: whole lines only
        self._on_top = sys.stderr.isatty() and not worker
        self._config = None if worker or self._on_top else config

    def __call__(self, line: str) -> None:
        with self._capture.global_and_fixture_disabled():
            pytests = self._config and self._config.get_terminal_writer()  # which is not there yet while pytest starts
            if pytests and pytests.width_of_current_line:  # a file's name, or a dot
                pytests.line()
                pytests.flush()
            sys.stderr.write(f"\n{self._begin}{line}" if self._on_top else f"{self._begin}{line}\n")
            sys.stderr.flush()


def go_on_unless_interrupted(error: BaseException) -> None:
    """Ctrl-C between the two halves of a lock comes out as "release unlocked lock". It ends the session too."""
    before = error.__context__
    while before is not None:
        if isinstance(before, KeyboardInterrupt):
            raise before
        before = before.__context__


def show(item: pytest.Function, context: object, judgement: Judgement, failed: bool) -> None:
    """Tells what ``scene`` came to everywhere: ``failed`` runs with every finding, and with the guests' logs."""
    from fenceline.report.allure_bridge import attach_run
    from fenceline.report.html import write_run_page
    from fenceline.report.tables import closing_text, findings_table_text, outages_text
    verdict = findings_table_text(judgement) if failed else f"verdict {judgement.verdict}: {judgement.reason}"
    text = "\n".join([verdict, outages_text(judgement), closing_text(judgement), f"run folder: {context.run.folder}"])
    item.add_report_section("call", "fenceline", text)
    _remember(item, context, judgement)
    if failed and context.has_cluster:
        context.cluster.guest_logs.collect(context.run.folder / "logs")
    for line in text.splitlines():
        if line.strip():
            context.say(line)
    try:
        write_run_page(context.run.folder)
    except Exception as error:  # a page that can't be drawn must not cost the verdict
        go_on_unless_interrupted(error)
        context.say(f"no report.html in the run folder: {error!r}")
    attach_run(context.run.folder, judgement)


def failover_times(reports: Iterable[pytest.TestReport], seed: int) -> list[str]:
    """A line for each scenario that ran more than once among ``reports``, one row of an outline on one topology: how
    its failover times (s) are distributed; ``seed`` is that of the intervals' chance."""
    found: dict[tuple[str, str], list[float]] = {}
    for report in reports:
        for name, value in report.user_properties:
            if name == FIGURES:
                test, title, seconds = value
                found.setdefault((test, title), []).append(seconds)
    repeated = [(title, values) for (_, title), values in found.items() if len(values) > 1]
    if not repeated:
        return []
    from fenceline.report.stats import distribution
    lines = []
    for title, values in repeated:
        known = distribution(values, seed=seed)
        lines.append(f"{title}: n={known.n} median {known.median:.2f} s (95 % interval {known.low:.2f} to "
                     f"{known.high:.2f}), p95 {known.p95:.2f} s, {known.least:.2f} to {known.most:.2f} s")
    return lines


def _remember(item: pytest.Function, context: object, judgement: Judgement) -> None:
    """The run's figures into the history, and those of what is repeated for the summary."""
    outage = max(judgement.failovers, key=lambda one: one.seconds, default=None)
    if judgement.verdict is Verdict.PASS and outage is not None and outage.end_ns is not None:
        item.user_properties.append((FIGURES, (item.nodeid.partition("[")[0], _title(item, context), outage.seconds)))
    into_history(item.config, context.run.folder, context.say)


def into_history(config: pytest.Config, folder: Path, say: Callable[[str], None]) -> None:
    """The figures of the run in ``folder`` into the history of ``config``'s project; ``say`` tells why not."""
    import sqlite3

    from fenceline.report import history
    path = option(config, "history") or folder.parent.parent / history.NAME
    try:
        with history.opened(path) as db:
            history.record_run(db, folder)
    except (sqlite3.Error, OSError, history.NoRunFolder) as error:  # must not cost the verdict
        say(f"not in the history {path}: {error}")


def _title(item: pytest.Item, context: object) -> str:
    """The scenario with what tells it from the other rows of its outline, and its topology."""
    told = [*map(str, row_of(item).values())]
    if context.run.topology is not None and context.run.topology.name not in told:
        told.append(context.run.topology.name)
    return f"{context.run.info.scenario} ({', '.join(told)})" if told else context.run.info.scenario
