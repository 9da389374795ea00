"""Percentile gates: a limit for a percentile of the failover times of a repeated scenario.

A scenario gets a gate from a tag such as ``@p95(10s)``, or from ``--fenceline-gate p95=10s``. Each gate is reported as
a test of its own after all scenarios have run.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Generator, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import pytest

from fenceline.model.verdict import Verdict
from fenceline.report.stats import Duration, duration_percentile, run_failover_time
from fenceline.scenario.names import GATE, marker_options
from fenceline.scenario.options import option
from fenceline.scenario.result_output import history_file, reported_failover_times
from fenceline.scenario.session_summary import RUN_FOLDER

_TAG, _OPTION = r"p([1-9]\d?)\((\d+(?:\.\d+)?)s\)", r"p([1-9]\d?)=(\d+(?:\.\d+)?)s?"


@dataclass(frozen=True, order=True)
class Gate:
    """The ``percent``-th percentile of the failover time may be at most ``limit_s``.

    Downtime that is expected or not judged does not count, just as for the failover budget.
    """

    percent: int
    limit_s: float

    @staticmethod
    def parse(text: str, pattern: str = _TAG) -> Gate | None:
        """Return the gate of a tag without its @, or None if it is no gate."""
        match = re.fullmatch(pattern, text)
        return Gate(int(match[1]), float(match[2])) if match else None

    def __str__(self) -> str:
        return f"p{self.percent}({self.limit_s:f}s)"

    @property
    def min_runs(self) -> int:
        """The fewest runs of which one is expected to be above the percentile: 20 for p95."""
        return math.ceil(100 / (100 - self.percent))

    def check(self, times: list[Duration], counted: list[Duration], unmeasured: int) -> tuple[Verdict, str]:
        """Return the gate's verdict, and why.

        Args:
            times: The failover time of each run.
            counted: The same without the downtime that was expected or not judged.
            unmeasured: The number of further runs that failed without a failover time.
        """
        name = f"p{self.percent} of {len(times)} runs"
        if unmeasured:
            return (
                Verdict.UNKNOWN,
                f"UNKNOWN: {name} says nothing, because {unmeasured} further runs measured no failover time",
            )
        if len(times) < self.min_runs:
            return Verdict.UNKNOWN, f"UNKNOWN: {name} says nothing; it needs {self.min_runs}"
        whole = duration_percentile(times, self.percent / 100)
        measured = duration_percentile(counted, self.percent / 100)
        text = f"{name} is {measured.text()} s, and may be at most {self.limit_s:g} s"
        if whole != measured:
            text += f"; with the downtime that was expected or not judged, it is {whole.text()} s"
        if unfinished := sum(not time.is_over for time in times):
            text = f"the service never came back in {unfinished} of {len(times)} runs; {text}"
        is_met = measured.seconds <= self.limit_s and not unfinished
        return (Verdict.PASS, text) if is_met else (Verdict.FAIL, f"FAIL: percentile gate: {text}")


def option_gates(config: pytest.Config) -> list[Gate]:
    """Return the gates of the command line.

    Raises:
        pytest.UsageError: If one is malformed.
    """
    return _parsed(option(config, "gate"))


def _parsed(texts: Iterable[str]) -> list[Gate]:
    gates = {text: Gate.parse(text, _OPTION) for text in texts}
    if malformed := [text for text, gate in gates.items() if gate is None]:
        raise pytest.UsageError(f"fenceline: {malformed[0]!r} is no gate; write for example p95=10s")
    return [gate for gate in gates.values() if gate]


def gates_of(node: pytest.Item) -> list[Gate]:
    """Return the gates of a scenario."""
    tagged = (marker.args[0] for marker in node.iter_markers(GATE))
    own = (gate for texts in marker_options(node, "gates") for gate in _parsed(texts or ()))
    return [*tagged, *own, *option_gates(node.config)]


class GateChecker:
    """A pytest plugin that collects the failover times, wherever the scenarios ran, and reports each gate."""

    def __init__(self) -> None:
        self._times: dict[tuple[str, Gate], list[Duration]] = defaultdict(list)
        self._counted: dict[tuple[str, Gate], list[Duration]] = defaultdict(list)
        self._unmeasured: dict[tuple[str, Gate], int] = defaultdict(int)
        self._lines: list[str] = []
        self._last_runs: dict[str, Path] = {}

    @staticmethod
    def announce(items: Iterable[pytest.Item]) -> None:
        """Put the gates of each scenario among its keywords, which are part of its reports."""
        for item in items:
            item.keywords.update(dict.fromkeys(map(str, gates_of(item)), True))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record the failover time of a run."""
        gates = list(filter(None, map(Gate.parse, report.keywords)))
        if not gates:
            return
        from fenceline.model.run_folder import without_repetition

        if folder := getattr(report, RUN_FOLDER, None):
            self._last_runs[without_repetition(report.nodeid)] = Path(folder)
        has_not_run = report.skipped and not hasattr(report, "wasxfail")
        if has_not_run or not (report.when == "call" or (report.when == "setup" and report.failed)):
            return
        reported = reported_failover_times(report)
        time = run_failover_time([whole for whole, _ in reported], report.passed)
        counted = run_failover_time([part for _, part in reported], report.passed)
        for gate in gates:
            key = without_repetition(report.nodeid), gate
            self._times[key] += [time] if time else []
            if counted:
                self._counted[key].append(counted)
            self._unmeasured[key] += time is None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Report the gates after the last scenario."""
        result = yield
        for (test, gate), times in sorted(self._times.items()):
            verdict, text = gate.check(times, self._counted[test, gate], self._unmeasured[test, gate])
            if verdict is Verdict.PASS:  # pytest reports the others as failures
                self._lines.append(f"{test}: {text}")
            elif test in self._last_runs:
                self._record(session.config, self._last_runs[test], verdict)
            session.testscollected += 1  # for pytest's progress
            _report(
                session.config,
                f"{test} p{gate.percent} at most {gate.limit_s:g} s",
                verdict,
                text,
                self._last_runs.get(test),
            )
        return result

    def _record(self, config: pytest.Config, folder: Path, verdict: Verdict) -> None:
        """Without this, the trend and the job summary would say that the scenario passed."""
        import sqlite3

        from fenceline.report import history

        try:
            with history.opened(history_file(config, folder.parent)) as db:
                history.record_failed_gate(db, folder, verdict)
        except (sqlite3.Error, OSError) as error:
            self._lines.append(f"a gate that was not met could not be recorded in the history: {error}")

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the result of each gate that was met."""
        if self._lines:
            terminalreporter.section("percentile gates")
            terminalreporter.write_line("\n".join(self._lines))


def _report(config: pytest.Config, nodeid: str, verdict: Verdict, text: str, last_run: Path | None) -> None:
    from fenceline.report.allure_bridge import report_gate

    location = nodeid.partition("::")[0], None, nodeid.partition("::")[2]
    phases: tuple[Literal["setup", "call", "teardown"], ...] = ("setup", "call", "teardown")
    for when in phases:
        has_failed = when == "call" and verdict is not Verdict.PASS
        outcome: Literal["failed", "passed"] = "failed" if has_failed else "passed"
        report = pytest.TestReport(nodeid, location, {}, outcome, text if has_failed else None, when)
        config.hook.pytest_runtest_logreport(report=report)
    report_gate(nodeid, verdict, text, last_run)
