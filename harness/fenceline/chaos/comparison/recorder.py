"""A pytest plugin that tells ``fenceline compare`` which scenarios there are, and what became of each.

``--fenceline-list FILE`` writes a ``Collection``. ``--fenceline-record FILE`` reads {scenario's id: record file}, and
runs only those scenarios. A record is a list of ``Report``, and is written when its scenario is complete.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Generator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import pytest

from fenceline.core.paths import replace_file
from fenceline.model.run_folder import without_repetition
from fenceline.model.setting_paths import merged
from fenceline.scenario.feature_file import steps_of
from fenceline.scenario.gates import gates_of
from fenceline.scenario.names import (
    FENCELINE,
    example_row,
    is_scenario,
    marker_option,
    marker_options,
    repetition_of,
    title_of,
)
from fenceline.scenario.session_summary import RUN_FOLDER
from fenceline.scenario.step_requirements import given_topology


@dataclass(frozen=True)
class Listed:
    """A scenario, with all its repetitions. ``topology`` is "" if only a run would show it."""

    id: str
    title: str
    file: str
    topology: str = ""
    service: str | None = None
    overrides: dict[str, Any] | None = None


@dataclass(frozen=True)
class Collection:
    """The selected ``scenarios``, and pytest's ``options`` that give another file the project's settings."""

    scenarios: tuple[Listed, ...]
    options: tuple[str, ...]


@dataclass(frozen=True)
class Report:
    """What pytest reported: "passed", "failed", "skipped" or "gate missed". ``folder`` is the name of a judged run."""

    outcome: str
    message: str = ""
    folder: str = ""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--fenceline-list", type=Path)
    parser.addoption("--fenceline-record", type=Path)


def pytest_configure(config: pytest.Config) -> None:
    if path := config.getoption("fenceline_record"):
        config.pluginmanager.register(Recorder(json.loads(path.read_text())), "fenceline-recorder")


def pytest_collection_finish(session: pytest.Session) -> None:
    config = session.config
    if path := config.getoption("fenceline_list"):
        scenarios = {_id_of(item): _listed(item) for item in session.items if is_scenario(item)}
        options = ["-c", str(config.inipath)] if config.inipath else []
        path.write_text(json.dumps(asdict(Collection(tuple(scenarios.values()), tuple(options))), default=str))


def _id_of(item: pytest.Item) -> str:
    return without_repetition(item.nodeid) if repetition_of(item) else item.nodeid


def _listed(item: pytest.Item) -> Listed:
    title = title_of(item)
    if unnamed := [value for value in example_row(item).values() if value not in title]:
        title += f" [{', '.join(unnamed)}]"
    given: tuple[str, str | None, dict[str, Any] | None] | None = given_topology(steps_of(item))
    marker = item.get_closest_marker(FENCELINE)
    if given is None and marker and marker.args:
        overrides: dict[str, Any] = {}
        for patch in marker_options(item, "changes"):
            overrides = merged(overrides, patch or {})
        topology = getattr(getattr(item, "callspec", None), "params", {}).get(FENCELINE, marker.args[0])
        given = topology, marker_option(item, "service"), overrides or None
    return Listed(_id_of(item), title, str(item.path), *given or ("", None, None))


class Recorder:
    """Runs the scenarios that ``records`` has a file for, and writes these files."""

    def __init__(self, records: dict[str, str]) -> None:
        self._records = records
        self._reports: dict[str, list[Report]] = defaultdict(list)
        self._remaining: Counter[str] = Counter()
        self._current: str | None = None

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        """Leave out all other tests."""
        items[:] = [item for item in items if _id_of(item) in self._records]

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # around the reruns of a sweep
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Write the record of a scenario after its last repetition."""
        scenario = self._current = _id_of(item)
        result = yield
        self._current = None
        if item.session.shouldfail:  # a sweep may have ended early
            return result
        self._remaining[scenario] -= 1
        if not (self._remaining[scenario] or gates_of(item)):
            self._write(scenario)
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # around the check of the gates
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Write the records of the scenarios with gates."""
        self._remaining.update(map(_id_of, session.items))
        result = yield
        for scenario in [scenario for scenario in self._reports if not self._remaining[scenario]]:
            self._write(scenario)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Note each run, and each failure or skip without one."""
        outcome = "failed" if report.skipped and hasattr(report, "wasxfail") else report.outcome
        text = report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longreprtext
        lines = [line.removeprefix("E ").strip() for line in text.splitlines() if line.startswith("E ")]
        message = (lines or text.splitlines() or [""])[0][:300]
        if self._current is None:
            gated = [scenario for scenario in self._records if report.nodeid.startswith(f"{scenario} p")]
            for scenario in gated if report.failed else ():
                self._reports[scenario].append(Report("gate missed", message))
        elif report.when == "call" or outcome != "passed":
            self._reports[self._current].append(Report(outcome, message, Path(getattr(report, RUN_FOLDER, "")).name))

    def _write(self, scenario: str) -> None:
        replace_file(Path(self._records[scenario]), json.dumps([asdict(each) for each in self._reports.pop(scenario)]))
