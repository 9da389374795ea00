"""``pytest --fenceline-scheduler``: the scenarios of a session on many hypervisors, by the fleet that chaos has too; or
on one that SSH leads to (``fenceline.chaos.hypervisor``).

Scenarios of one feature file stay together, a few at a time: they can use one cluster after the other. A worker gets
the project's texts (features, topologies, conftest, settings), runs pytest on them, and gives back pytest's reports,
the run folders and Allure's results.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from itertools import count, groupby
from pathlib import Path
from typing import Annotated, Any, Literal

import pytest
from pydantic import AfterValidator, BaseModel, Field, ValidationError

from fenceline.chaos.archive import BadArchiveError, packed, unpack
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, WorkerMessage, Job
from fenceline.chaos.fleet import is_cancelled, running_job
from fenceline.chaos.worker_answer import PYTEST_ORIGIN, redraw_page
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError, reporting_full_disk, require_space
from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.trust import PERMISSIONS
from fenceline.core.wait import Deadline
from fenceline.host.process import signal_child
from fenceline.report.untrusted import import_allure_results, printable
from fenceline.scenario.featurefile import FeatureFile
from fenceline.scenario.shown import FIGURES

#: So many scenarios at the most are given to a worker at once: what is lost with it is run again.
TOGETHER = 6
#: So long (s) a scenario may take, on average of those that are given together, before its worker's pytest is ended.
_SCENARIO_WITHIN = 900.0
#: Where the pytest on a worker writes its reports (``told``).
_REPORTS = "FENCELINE_REPORTS"
#: Endings and names of the files that a project's scenarios may need; what else there is stays where it is.
_TEXTS = (".feature", ".yaml", ".yml", ".py", ".ini", ".toml", ".cfg", ".conf", ".xml", ".sh", ".txt")
_NOT_OURS = ("reports", "node_modules", "__pycache__", "build", "dist", "allure-results")
#: A folder with one of these files is a virtual environment, a run or a campaign.
_NOT_OURS_MARKS = ("pyvenv.cfg", "run.json", "campaign.sqlite")
#: `fenceline adopt` keeps the source configuration, with its passwords, in this folder, beside one of these.
_CONFIG, _ADOPTED_MARKS = "config", ("adopted", "adoption.json", "adoption.md")
_LARGEST = 1 << 20  # bytes of such a file


# -- on a hypervisor -------------------------------------------------------------------------------------------


def run_here(order: dict[str, Any], output: int | None = None) -> dict[str, str]:
    """Run the scenarios of a job of ``spread`` and return the answer that ``worker_answer.receive`` takes.

    Args:
        order: The job.
        output: A descriptor for pytest's output. Without one, the end of the output is part of the answer.
    """
    job, session = json.loads(order["schedule"]), order.get("session", "")
    if is_cancelled(session):
        return {"error": "it was cancelled"}
    try:
        with running_job(), tempfile.TemporaryDirectory(prefix="fenceline-features-") as base:
            project, left, reports, log = (Path(base) / name for name in ("project", "left", "reports", "output"))
            unpack(job["project"], project)
            left.mkdir()
            words = [sys.executable, "-m", "pytest", "-p", __name__, "-p", "no:cacheprovider", f"--rootdir={project}",
                     f"--fenceline-runs-dir={left / 'runs'}", f"--fenceline-history={Path(base) / 'history.sqlite'}",
                     *job["options"], *([f"--alluredir={left / 'allure'}"] if job["allure"] else []), *job["scenarios"]]
            with log.open("wb") as file:
                process = subprocess.Popen(words, cwd=project, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT,
                                           stdout=file if output is None else output,
                                           env={**os.environ, _REPORTS: str(reports)})
            note = _wait_for(process, order["within"], session)
            lines = reports.read_text().splitlines(keepends=True) if reports.exists() else []
            return {"outcome": json.dumps({"reports": [json.loads(line) for line in lines if line.endswith("\n")],
                                           "said": note + log.read_text(errors="replace")[-4000:]}),
                    "folder": packed(left)}
    except (OSError, BadArchiveError) as error:
        return {"error": f"the worker failed: {error}"}


def _wait_for(process: subprocess.Popen, within_s: float, session: str) -> str:
    """Wait for pytest. If it is too slow or is cancelled, let it remove its machines and return the reason."""
    deadline = Deadline(HOST_CLOCK, within_s)
    while deadline.remaining_s > 0 and not is_cancelled(session):
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(0.2)
            return ""
    signal_child(process, signal.SIGTERM)
    try:
        process.wait(STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        signal_child(process, signal.SIGKILL)
        process.wait()
    return "cancelled\n" if is_cancelled(session) else f"ended, as it took longer than {within_s:g} s\n"


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """On a worker: ignore trust options in the project's ``addopts``. The worker's own are in its environment."""
    for permission in PERMISSIONS:
        setattr(config.option, permission.variable, None)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """On a worker, where this module is a plugin of pytest: each report as a line of JSON, at once."""
    path = os.environ.get(_REPORTS)
    if path is not None:
        fields = {name: getattr(report, name) for name in ("nodeid", "when", "outcome", "sections", "duration")}
        fields |= {"longrepr": report.longrepr if isinstance(report.longrepr, tuple) else report.longreprtext,
                   "wasxfail": getattr(report, "wasxfail", None),
                   "figures": [value for name, value in report.user_properties if name == FIGURES]}
        with open(path, "a") as file:
            file.write(json.dumps(fields, ensure_ascii=False).encode(errors="replace").decode() + "\n")


# -- where pytest was called -----------------------------------------------------------------------------------


_Text = Annotated[str, AfterValidator(printable)]
_Seconds = Annotated[float, Field(ge=0, le=1e9)]


class _Report(BaseModel):
    """One phase of a scenario, as ``pytest_runtest_logreport`` wrote it on a worker."""

    nodeid: str
    when: Literal["setup", "call", "teardown"]
    outcome: Literal["passed", "failed", "skipped"]
    longrepr: _Text | tuple[_Text, int | None, _Text] | None = None
    sections: list[tuple[_Text, _Text]] = []
    duration: _Seconds = 0.0
    wasxfail: _Text | None = None
    figures: list[tuple[_Text, _Text, _Seconds]] = []

    def for_item(self, item: pytest.Item) -> pytest.TestReport:
        """Return it as pytest's own report of ``item``."""
        longrepr = self.longrepr or None
        if self.outcome == "skipped" and self.wasxfail is None:  # pytest insists on a location and a reason
            longrepr = longrepr if isinstance(longrepr, tuple) else (str(item.path), None, str(longrepr))
        elif self.outcome == "failed":
            longrepr = str(longrepr)
        return pytest.TestReport(item.nodeid, item.location, dict.fromkeys(item.keywords, 1), self.outcome, longrepr,
                                 self.when, self.sections, self.duration,
                                 user_properties=[(FIGURES, figure) for figure in self.figures],
                                 **({} if self.wasxfail is None else {"wasxfail": self.wasxfail}))


class _Result(BaseModel):
    """The outcome of a job: pytest's reports, and the end of its output."""

    reports: list[_Report] = []
    said: _Text


def texts_of(root: Path) -> Iterator[Path]:
    """Yield the files below ``root`` that its scenarios may need, relative to it.

    Left out are an adopted project's ``config/``, hidden files, keys, the output of earlier runs, and symbolic links
    to anything that is not sent itself.
    """
    root = root.resolve()
    candidates = []
    for folder, folders, files in os.walk(root):
        here = Path(folder)
        folders[:] = sorted(name for name in folders if _is_sent(here / name, root))
        candidates += [here / name for name in sorted(files) if name.endswith(_TEXTS) and not name.startswith(".")]
    texts = {path for path in candidates if not path.is_symlink() and _is_text(path)}
    yield from (path.relative_to(root) for path in candidates if Path(os.path.realpath(path)) in texts)


def _is_sent(folder: Path, root: Path) -> bool:
    if folder.name == _CONFIG:
        return folder.parent != root and not any((folder.parent / mark).exists() for mark in _ADOPTED_MARKS)
    if folder.name.startswith(".") or folder.name in _NOT_OURS:
        return False
    return not any(os.path.exists(folder / mark) for mark in _NOT_OURS_MARKS)


def _is_text(path: Path) -> bool:
    if not path.is_file() or path.stat().st_size > _LARGEST:
        return False
    return not path.read_bytes().lstrip().startswith(b"-----BEGIN ")  # PEM (RFC 7468), whatever the file is called


def pack_project(root: Path) -> str:
    """The texts of the project in ``root``, packed for a worker."""
    return packed(root, texts_of(root))


def together(items: Sequence[pytest.Item]) -> Iterator[list[pytest.Item]]:
    """``items`` as they are given to workers."""
    for _, group in groupby(items, lambda item: item.parent.nodeid):
        found = list(group)
        for begin in range(0, len(found), TOGETHER):
            yield found[begin:begin + TOGETHER]


def spread(items: Sequence[pytest.Item], fleet: Any, options: Sequence[str], runs: Path, allure: Path | None,
           kept: Callable[[Path], None]) -> None:
    """Runs ``items`` on the workers of ``fleet``, a ``Fleet`` or a ``Hypervisor``, and reports them as if they had run
    here.

    ``runs`` is where run folders go, each of which is told to ``kept``; ``allure`` where Allure's results do. ``fleet``
    is closed at the end. After Ctrl-C, the scenarios that had finished are still reported.

    Raises:
        HostError: for too long there is no worker that fits; what ran is reported.
        DiskFullError: If there is no space for the results.
    """
    waiting = list(together(items))
    given: dict[int, list[pytest.Item]] = {}
    with tempfile.TemporaryDirectory(prefix="fenceline-fleet-") as base:
        def take(news: WorkerMessage, is_interrupted: bool = False) -> None:
            with uninterrupted():
                _take(given.pop(news.number), news, Path(base) / str(news.number), runs, allure, kept, is_interrupted)

        try:
            project = pack_project(items[0].config.rootpath)
            while waiting or given:
                while waiting and fleet.free:
                    require_space(runs)
                    number, some = len(items) - sum(map(len, waiting)), waiting.pop(0)
                    given[number] = some
                    job = {"scenarios": [item.nodeid for item in some], "options": list(options), "project": project,
                           "allure": allure is not None}
                    fleet.give(0, Job(number, some[0].parent.nodeid, json.dumps(job), Path(base) / str(number),
                                        PYTEST_ORIGIN, _SCENARIO_WITHIN * len(some)))
                news = fleet.news(1.0)
                if news is not None and news.number in given:
                    take(news)
                if items[0].session.shouldfail:  # as many have failed as --maxfail allows
                    raise items[0].session.Failed(items[0].session.shouldfail)
        finally:
            with uninterrupted():
                for news in fleet.close():
                    if news.number in given:
                        take(news, is_interrupted=True)


def _take(items: Sequence[pytest.Item], news: WorkerMessage, left: Path, runs: Path, allure: Path | None,
          kept: Callable[[Path], None], is_interrupted: bool = False) -> None:
    """Keep the files of a job, which are in ``left``, and report its ``items``; if it was interrupted, only those
    that finished. A scenario whose files cannot be kept is BROKEN."""
    disk_full = None
    try:
        result = _Result(said=news.text) if news.has_exited else _Result.model_validate_json(news.outcome)
        with reporting_full_disk(runs):
            _keep_files(left, runs, allure, kept)
    except ValidationError:
        result = _Result(said="the worker's answer is malformed")
    except DiskFullError as error:
        result, disk_full = _Result(said=error.message), error
    except Exception as error:  # a worker's files may be malformed in any way
        result = _Result(said=f"its files can't be kept: {error!r}")
    shutil.rmtree(left, ignore_errors=True)
    for item in items:
        reports = [report.for_item(item) for report in result.reports if report.nodeid == item.nodeid]
        is_decided = any(report.when == "call" or not report.passed for report in reports)
        if not (is_decided and any(report.when == "teardown" for report in reports)):
            if is_interrupted and not is_decided:
                continue
            if not is_interrupted:
                reports.append(pytest.TestReport(item.nodeid, item.location, {}, "failed", "BROKEN: no result came "
                                                 f"back from its worker: {result.said}", "setup"))
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    if disk_full is not None:
        raise disk_full


def _keep_files(left: Path, runs: Path, allure: Path | None, kept: Callable[[Path], None]) -> None:
    """Move a job's run folders and Allure results to their places. Nothing that is there already is replaced."""
    moved = {}
    for source in sorted(path for path in (left / "runs").glob("*") if path.is_dir()):
        names = (f"{source.name}-{number}" if number > 1 else source.name for number in count(1))
        target = next(runs / name for name in names if not os.path.lexists(runs / name))
        runs.mkdir(parents=True, exist_ok=True)
        try:
            shutil.copytree(source, target, copy_function=shutil.move)
        except OSError:
            try:
                require_space(runs)  # copytree reports errors as text only
            finally:
                shutil.rmtree(target, ignore_errors=True)
            raise
        moved[source.name] = target
        redraw_page(target)
        kept(target)
    if allure is not None:
        import_allure_results(left / "allure", allure, moved)


class Spread:
    """The plugin of a session whose scenarios run elsewhere, on the fleet that ``join`` makes; the rest runs here."""

    def __init__(self, join: Callable[[], Any], options: Sequence[str], runs: Path, allure: Path | None,
                 kept: Callable[[Path], None]) -> None:
        self._join, self._options = join, options
        self._runs, self._allure, self._kept = runs, allure, kept

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Iterator[object]:
        items = list(session.items)
        ours = [item for item in items if isinstance(item.parent, FeatureFile)]
        if session.config.option.collectonly or not ours:
            return (yield)
        session.items[:] = [item for item in items if item not in ours]
        try:
            result = yield
        finally:
            session.items[:] = items
        try:
            with reporting_full_disk(self._runs):
                spread(ours, self._join(), self._options, self._runs, self._allure, self._kept)
        except DiskFullError as error:
            session.shouldfail = f"fenceline: {error}"
            raise session.Failed(session.shouldfail) from error
        except FencelineError as error:
            raise pytest.UsageError(f"fenceline: {error}") from error
        return result
