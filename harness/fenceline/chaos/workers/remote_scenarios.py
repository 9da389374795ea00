"""Runs the scenarios of a pytest session on a fleet (workers under a dask scheduler), or on one host over SSH.

Scenarios of one feature file are sent in small batches, so that they can share a cluster. A worker gets the project's
text files and runs pytest on them. It returns pytest's reports, the run folders and the Allure results.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from itertools import count, groupby
from pathlib import Path
from typing import Annotated, Any, Literal, cast

import pytest
from pydantic import AfterValidator, BaseModel, Field, ValidationError

from fenceline.chaos.workers.answer import PYTEST_ORIGIN, regenerate_page
from fenceline.chaos.workers.archive import BadArchiveError, packed, unpack
from fenceline.chaos.workers.fleet import is_cancelled, running_job
from fenceline.chaos.workers.pool import STOP_TIMEOUT_S, Job, WorkerMessage
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.disk_space import DiskFullError, reporting_full_disk, require_space
from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import UnusablePathError, real_path
from fenceline.core.project import CONFIG_FOLDER
from fenceline.core.terminal import printable
from fenceline.core.trust import PERMISSIONS
from fenceline.core.wait import Deadline
from fenceline.host.process import signal_child
from fenceline.journal.journal import temporary_folder
from fenceline.model.private_files import move_into_runs, move_out_of_run
from fenceline.report.untrusted import import_allure_results
from fenceline.scenario.names import is_scenario
from fenceline.scenario.result_output import FAILOVER_PROPERTY

#: The maximum number of scenarios in one job. A job is repeated if its worker is lost.
BATCH_SIZE = 6
#: A job's timeout is this times the number of its scenarios.
_SCENARIO_TIMEOUT_S = 900.0
#: The environment variable that names the file to which a worker's pytest writes its reports.
_REPORTS_VARIABLE = "FENCELINE_REPORTS"
#: Only files with these suffixes are sent.
_SENT_SUFFIXES = (".feature", ".yaml", ".yml", ".py", ".ini", ".toml", ".cfg", ".conf", ".xml", ".sh", ".txt")
_SKIPPED_FOLDERS = ("reports", "node_modules", "__pycache__", "build", "dist", "allure-results")
#: A folder with one of these files is a virtual environment, a run or a campaign.
_SKIPPED_FOLDER_MARKS = ("pyvenv.cfg", "run.json", "campaign.sqlite")
#: `fenceline adopt` keeps the source configuration, with its passwords, in this folder, beside one of these.
_ADOPTED_MARKS = ("adopted", "adoption.json", "adoption.md")
_MAX_FILE_BYTES = 1 << 20


# On a worker's host.


def run_scenario_job(job: dict[str, Any], output: int | None = None) -> dict[str, str]:
    """Run the scenarios of a job from ``run_remotely`` and return the answer that ``answer.receive`` takes.

    Args:
        job: The job. Its "schedule" is JSON with the project, the scenarios and pytest's options. "within" is its
            timeout in seconds, and "session" identifies the client that sent it.
        output: A descriptor for pytest's output. Without one, the end of the output is part of the answer.
    """
    request, session = json.loads(job["schedule"]), job.get("session", "")
    if is_cancelled(session):
        return {"error": "it was cancelled"}
    try:
        with running_job(), temporary_folder() as base:
            project, results, reports, log = (base / name for name in ("project", "results", "reports", "output"))
            unpack(request["project"], project)
            results.mkdir()
            command = [
                sys.executable,
                "-m",
                "pytest",
                "-p",
                __name__,
                "-p",
                "no:cacheprovider",
                f"--rootdir={project}",
                f"--fenceline-runs-dir={results / 'runs'}",
                f"--fenceline-history={base / 'history.sqlite'}",
                *request["options"],
                *([f"--alluredir={results / 'allure'}"] if request["allure"] else []),
                *request["scenarios"],
            ]
            with log.open("wb") as file:
                process = subprocess.Popen(
                    command,
                    cwd=project,
                    stdin=subprocess.DEVNULL,
                    stderr=subprocess.STDOUT,
                    stdout=file if output is None else output,
                    env={**os.environ, _REPORTS_VARIABLE: str(reports)},
                )
            stop_reason = _wait_for(process, job["within"], session)
            move_into_runs(results)
            lines = reports.read_text().splitlines(keepends=True) if reports.exists() else []
            return {
                "outcome": json.dumps(
                    {
                        "reports": [json.loads(line) for line in lines if line.endswith("\n")],
                        "said": stop_reason + log.read_text(errors="replace")[-4000:],
                    }
                ),
                "folder": packed(results),
            }
    except (OSError, BadArchiveError) as error:
        return {"error": f"the worker failed: {error}"}


def _wait_for(process: subprocess.Popen, timeout_s: float, session: str) -> str:
    """Wait for pytest. If it is too slow or is cancelled, let it remove its machines and return the reason."""
    deadline = Deadline(HOST_CLOCK, timeout_s)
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
    return "cancelled\n" if is_cancelled(session) else f"ended, as it took longer than {timeout_s:g} s\n"


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """On a worker: ignore ``--allow-path`` and the like in the project's ``addopts``.

    Only the worker's own environment variables can grant these permissions.
    """
    for permission in PERMISSIONS:
        setattr(config.option, permission.variable, None)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """On a worker, where this module is a pytest plugin: append each report to a file as one line of JSON."""
    path = os.environ.get(_REPORTS_VARIABLE)
    if path is not None:
        fields = {name: getattr(report, name) for name in ("nodeid", "when", "outcome", "sections", "duration")}
        fields |= {
            "longrepr": report.longrepr if isinstance(report.longrepr, tuple) else report.longreprtext,
            "wasxfail": getattr(report, "wasxfail", None),
            "figures": [value for name, value in report.user_properties if name == FAILOVER_PROPERTY],
        }
        with open(path, "a") as file:
            file.write(json.dumps(fields, ensure_ascii=False).encode(errors="replace").decode() + "\n")


# On the client.


_Text = Annotated[str, AfterValidator(printable)]
_Seconds = Annotated[float, Field(ge=0, le=1e9)]


class _Report(BaseModel):
    """One phase of a scenario, as ``pytest_runtest_logreport`` wrote it on a worker.

    ``figures`` holds the values of ``FAILOVER_PROPERTY``.
    """

    nodeid: str
    when: Literal["setup", "call", "teardown"]
    outcome: Literal["passed", "failed", "skipped"]
    longrepr: _Text | tuple[_Text, int | None, _Text] | None = None
    sections: list[tuple[_Text, _Text]] = []
    duration: _Seconds = 0.0
    wasxfail: _Text | None = None
    figures: list[tuple[_Text, _Text, _Seconds, bool, _Seconds]] = []

    def for_item(self, item: pytest.Item) -> pytest.TestReport:
        """Return it as pytest's own report of ``item``."""
        longrepr = self.longrepr or None
        if self.outcome == "skipped" and self.wasxfail is None:  # pytest insists on a location and a reason
            longrepr = longrepr if isinstance(longrepr, tuple) else (str(item.path), None, str(longrepr))
        elif self.outcome == "failed":
            longrepr = str(longrepr)
        extra: dict[str, Any] = {} if self.wasxfail is None else {"wasxfail": self.wasxfail}
        # pytest accepts None as the line number of a skip, although its annotation does not.
        return pytest.TestReport(
            item.nodeid,
            item.location,
            dict.fromkeys(item.keywords, 1),
            self.outcome,
            cast("str | tuple[str, int, str] | None", longrepr),
            self.when,
            self.sections,
            self.duration,
            user_properties=[(FAILOVER_PROPERTY, figure) for figure in self.figures],
            **extra,
        )


class _Result(BaseModel):
    """The outcome of a job: pytest's ``reports``, and in ``said`` the end of its output or an error message."""

    reports: list[_Report] = []
    said: _Text


def files_to_send(root: Path) -> Iterator[Path]:
    """Yield the files below ``root`` that its scenarios may need, relative to it.

    Left out are ``config/`` in ``root`` or in an adopted project, hidden files, keys, the output of earlier runs, and
    symbolic links to anything that is not sent itself.
    """
    root = real_path(root)
    candidates = []
    for folder, folders, files in os.walk(root):
        here = Path(folder)
        folders[:] = sorted(name for name in folders if _is_sent(here / name, root))
        candidates += [
            here / name for name in sorted(files) if name.endswith(_SENT_SUFFIXES) and not name.startswith(".")
        ]
    texts = {path for path in candidates if not path.is_symlink() and _is_text(path)}
    for path in candidates:
        with contextlib.suppress(UnusablePathError):
            if real_path(path) in texts:
                yield path.relative_to(root)


def _is_sent(folder: Path, root: Path) -> bool:
    if folder.name == CONFIG_FOLDER:
        return folder.parent != root and not any((folder.parent / mark).exists() for mark in _ADOPTED_MARKS)
    if folder.name.startswith(".") or folder.name in _SKIPPED_FOLDERS:
        return False
    return not any(os.path.exists(folder / mark) for mark in _SKIPPED_FOLDER_MARKS)


def _is_text(path: Path) -> bool:
    if not path.is_file() or path.stat().st_size > _MAX_FILE_BYTES:
        return False
    return not path.read_bytes().lstrip().startswith(b"-----BEGIN ")  # PEM (RFC 7468), whatever the file is called


def pack_project(root: Path) -> str:
    """Return the text files of the project in ``root``, packed for a worker."""
    return packed(root, files_to_send(root))


def _feature_id(item: pytest.Item) -> str:
    assert item.parent is not None
    return item.parent.nodeid


def batches(items: Sequence[pytest.Item]) -> Iterator[list[pytest.Item]]:
    """Yield ``items`` in batches, each from one feature file."""
    for _, group in groupby(items, _feature_id):
        scenarios = list(group)
        for begin in range(0, len(scenarios), BATCH_SIZE):
            yield scenarios[begin : begin + BATCH_SIZE]


def run_remotely(
    items: Sequence[pytest.Item],
    fleet: Any,
    options: Sequence[str],
    runs: Path,
    allure: Path | None,
    on_run_saved: Callable[[Path], None],
) -> None:
    """Run ``items`` on remote workers, and report them as if they had run here.

    After Ctrl-C, the scenarios that had finished are still reported.

    Args:
        fleet: A ``Fleet`` or an ``SshWorker``. It is closed at the end.
        options: Further arguments for the workers' pytest.
        runs: Where the run folders go.
        allure: Where the Allure results go, if anywhere.
        on_run_saved: Called with each run folder.

    Raises:
        HostError: If there has been no eligible worker for too long. Finished scenarios are reported.
        DiskFullError: If there is no space for the results.
    """
    waiting = list(batches(items))
    submitted: dict[int, list[pytest.Item]] = {}
    with temporary_folder() as base:

        def collect(message: WorkerMessage, is_interrupted: bool = False) -> None:
            assert message.number is not None
            with uninterrupted():
                _report_job(
                    submitted.pop(message.number),
                    message,
                    base / str(message.number),
                    runs,
                    allure,
                    on_run_saved,
                    is_interrupted,
                )

        try:
            project = pack_project(items[0].config.rootpath)
            while waiting or submitted:
                while waiting and fleet.free:
                    require_space(runs)
                    number, batch = len(items) - sum(map(len, waiting)), waiting.pop(0)
                    submitted[number] = batch
                    request = {
                        "scenarios": [item.nodeid for item in batch],
                        "options": list(options),
                        "project": project,
                        "allure": allure is not None,
                    }
                    fleet.submit(
                        0,  # the worker's number, which a fleet and an SSH host ignore
                        Job(
                            number,
                            _feature_id(batch[0]),
                            json.dumps(request),
                            base / str(number),
                            PYTEST_ORIGIN,
                            _SCENARIO_TIMEOUT_S * len(batch),
                        ),
                    )
                message = fleet.next_message(1.0)
                if message is not None and message.number in submitted:
                    collect(message)
                if items[0].session.shouldfail:  # as many have failed as --maxfail allows
                    raise items[0].session.Failed(items[0].session.shouldfail)
        finally:
            with uninterrupted():
                for message in fleet.close():
                    if message.number in submitted:
                        collect(message, is_interrupted=True)


def _report_job(
    items: Sequence[pytest.Item],
    message: WorkerMessage,
    results: Path,
    runs: Path,
    allure: Path | None,
    on_run_saved: Callable[[Path], None],
    is_interrupted: bool = False,
) -> None:
    """Save a job's files from the folder ``results``, and report its ``items``.

    Of an interrupted job, only finished items are reported. A scenario whose files cannot be saved is BROKEN.
    """
    disk_full = None
    try:
        result = _Result(said=message.text) if message.has_exited else _Result.model_validate_json(message.outcome)
        with reporting_full_disk(runs):
            _save_results(results, runs, allure, on_run_saved)
    except ValidationError:
        result = _Result(said="the worker's answer is malformed")
    except DiskFullError as error:
        result, disk_full = _Result(said=error.message), error
    except Exception as error:  # a worker's files may be malformed in any way
        result = _Result(said=f"its files can't be kept: {error!r}")
    shutil.rmtree(results, ignore_errors=True)
    for item in items:
        reports = [report.for_item(item) for report in result.reports if report.nodeid == item.nodeid]
        is_decided = any(report.when == "call" or not report.passed for report in reports)
        if not (is_decided and any(report.when == "teardown" for report in reports)):
            if is_interrupted and not is_decided:
                continue
            if not is_interrupted:
                reports.append(
                    pytest.TestReport(
                        item.nodeid,
                        item.location,
                        {},
                        "failed",
                        f"BROKEN: no result came back from its worker: {result.said}",
                        "setup",
                    )
                )
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    if disk_full is not None:
        raise disk_full


def _save_results(results: Path, runs: Path, allure: Path | None, on_run_saved: Callable[[Path], None]) -> None:
    """Move a job's run folders into ``runs``, and its Allure results into ``allure``. No existing file is replaced."""
    moved = {}
    for source in sorted(path for path in (results / "runs").glob("*") if path.is_dir()):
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
        move_out_of_run(target)
        moved[source.name] = target
        regenerate_page(target)
        on_run_saved(target)
    if allure is not None:
        import_allure_results(results / "allure", allure, moved)


class RemoteScenarios:
    """A pytest plugin that runs the session's scenarios on the fleet that ``connect`` returns. Other tests run here."""

    def __init__(
        self,
        connect: Callable[[], Any],
        options: Sequence[str],
        runs: Path,
        allure: Path | None,
        on_run_saved: Callable[[Path], None],
    ) -> None:
        self._connect, self._options = connect, options
        self._runs, self._allure, self._on_run_saved = runs, allure, on_run_saved

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        items = list(session.items)
        scenarios = [item for item in items if is_scenario(item)]
        if session.config.option.collectonly or not scenarios:
            return (yield)
        session.items[:] = [item for item in items if item not in scenarios]
        try:
            result = yield
        finally:
            session.items[:] = items
        try:
            with reporting_full_disk(self._runs):
                run_remotely(scenarios, self._connect(), self._options, self._runs, self._allure, self._on_run_saved)
        except DiskFullError as error:
            session.shouldfail = f"fenceline: {error}"
            raise session.Failed(session.shouldfail) from error
        except FencelineError as error:
            raise pytest.UsageError(f"fenceline: {error}") from error
        return result
