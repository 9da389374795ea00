"""The end of a pytest session: the trend page's sentence and table, for the scenarios that ran."""

from __future__ import annotations

from collections import UserString
from collections.abc import Generator
from pathlib import Path

import pytest

from fenceline.core.project import edited_inputs
from fenceline.core.terminal import one_line
from fenceline.model.verdict import Verdict
from fenceline.scenario.result_output import history_file

#: The attribute of a test report that names the folder of its judged run. pytest-xdist passes it on.
RUN_FOLDER = "fenceline_run_folder"
#: The attribute that marks the reports of a scenario.
IS_SCENARIO = "fenceline_is_scenario"


class SessionSummary:
    """A pytest plugin that prints the table for the runs in ``folders``, wherever they ran."""

    def __init__(self) -> None:
        self.folders: list[Path] = []
        self._failures = 0
        self._had_internal_error = False

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Note the run of a scenario."""
        if folder := getattr(report, RUN_FOLDER, None):
            self.folders.append(Path(folder))
        has_failed = report.failed or (report.skipped and hasattr(report, "wasxfail"))
        self._failures += has_failed and hasattr(report, IS_SCENARIO)

    @pytest.hookimpl(tryfirst=True)
    def pytest_internalerror(self) -> None:
        """Note an error of pytest or of a plugin."""
        self._had_internal_error = True

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail after such an error in a worker. pytest-xdist would exit with 0, whatever results were lost."""
        if self._had_internal_error and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.INTERNAL_ERROR

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # around pytest's own summary
    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> Generator[None]:
        """Print the table last. ``-qq`` leaves it out, as it does pytest's totals."""
        for report in terminalreporter.getreports("failed"):
            if hasattr(report, IS_SCENARIO) and isinstance(report.longrepr, str):
                # pytest's list of failed tests repeats an explanation that is a str, and in CI all its lines.
                report.longrepr = UserString(report.longrepr)
        result = yield
        if self.folders and terminalreporter.verbosity >= -1:
            terminalreporter.section("failover times")
            terminalreporter.write_line(self._text(history_file(terminalreporter.config, self.folders[0].parent)))
        if edited := edited_inputs(terminalreporter.config.rootpath):
            terminalreporter.write_line(
                f"fenceline: the edits of {one_line(', '.join(edited))} were NOT tested, because the machines run "
                "adopted/. To test them: fenceline adopt FILES... --into NEW",
                red=True,
            )
        return result

    def _text(self, path: Path) -> str:
        from fenceline.report import history
        from fenceline.report.overview import overview

        try:
            table = overview(history.load(path), only=self.folders)
        except (OSError, ValueError) as error:
            return f"The history {path} could not be read: {error}"
        runs = [run for row in table.rows for run in row.latest.runs]
        lines = [table.text()] if runs else []
        if (unrecorded := len(self.folders) - len(runs)) > 0:
            lines.append(f"Runs that are missing from the history, and so from this table: {unrecorded}.")
        shown = sum(run.verdict != Verdict.PASS for run in runs) + sum(row.has_failed_gate for row in table.rows)
        if (others := self._failures - shown) > 0:
            lines.append(f"Failures that this table does not show: {others}. See above.")
        return "\n".join(lines)
