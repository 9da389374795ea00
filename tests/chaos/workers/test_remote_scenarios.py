"""``--fenceline-scheduler`` runs scenarios on the workers of a fleet and reports them locally."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.machines.reaper import reap
from tests.chaos.workers.remote_scenarios_helpers import FAILS, PATIENT
from tests.fakecluster import ROOT
from tests.plugin_helpers import CONFTEST, session

pytest.importorskip("distributed", reason="pytest-fenceline[fleet] is not installed")

from fenceline.chaos.workers.remote_scenarios import BATCH_SIZE, files_to_send  # noqa: E402

pytestmark = pytest.mark.integration

#: What `fenceline fleet worker` does, on a host that has no guest image.
_WORKER = """
import asyncio, sys
from distributed import Worker
from fenceline.chaos.workers.fleet import CLUSTER_RESOURCE, start_worker
from fenceline.chaos.workers.identity import identity
start_worker(identity(), ("false",), 1)
async def go():
    async with Worker(sys.argv[1], nthreads=1, resources={CLUSTER_RESOURCE: 1}, dashboard=False,
                      death_timeout=300) as worker:
        await worker.finished()
asyncio.run(go())
"""

FEATURE = """
    Feature: Here or there
      @verdict-PASS @away
      Scenario Outline: Passes <number>
        Given the topology "web-iscsi" is up and "web" is answering
        Examples:
          | number |
""" + "".join(f"          | {number} |\n" for number in range(BATCH_SIZE))

#: No scheduler is running, so use a short timeout.
IMPATIENT = """
import fenceline.chaos.workers.fleet
fenceline.chaos.workers.fleet._SCHEDULER_TIMEOUT_S = 0.5
"""

KILLED = """
import os, signal, fenceline.chaos.workers.remote_scenarios
fenceline.chaos.workers.remote_scenarios.pack_project = lambda root: os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.fixture
def scheduler():
    import distributed

    with distributed.LocalCluster(n_workers=0, dashboard_address=None) as cluster:
        yield cluster.scheduler_address


@pytest.fixture
def workers(scheduler):
    """Start two worker processes."""
    started = [
        subprocess.Popen(
            [sys.executable, "-c", _WORKER, scheduler],
            cwd="/",
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            start_new_session=True,
        )
        for _ in range(2)
    ]
    yield started
    for process in started:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def test_scenarios_run_on_workers_and_are_reported_locally(tmp_path, scheduler, workers):
    (tmp_path / "test_own.py").write_text("def test_own(): pass\n")
    done = session(
        tmp_path,
        FEATURE,
        FAILS,
        options=("--fenceline-scheduler", scheduler, "--fenceline-seed=7", f"--alluredir={tmp_path / 'allure'}"),
        conftest=CONFTEST + PATIENT,
    )
    assert done.code == 1 and f"1 failed, {BATCH_SIZE + 1} passed, 1 skipped" in done.output, done.output
    assert "as the tag says (invariant: single mount)" in done.output, done.output
    runs = list((tmp_path / "runs").iterdir())
    assert len(runs) == BATCH_SIZE + 1 and all((run / "verdict.json").is_file() for run in runs)
    assert (tmp_path / "history.sqlite").is_file() and list((tmp_path / "allure").glob("*-result.json"))
    assert "down 3.00 s" in (tmp_path / "allure/environment.xml").read_text()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--fenceline-scheduler=tcp://127.0.0.1:9",), "the scheduler tcp://127.0.0.1:9 can't be reached"),
        (("--fenceline-scheduler=tcp://127.0.0.1:9", "-n2"), "support neither -n"),
    ],
)
def test_a_usage_error_is_one_message(tmp_path, monkeypatch, options, message):
    done = session(tmp_path, FAILS, options=options, conftest=CONFTEST + IMPATIENT)
    assert done.code == pytest.ExitCode.USAGE_ERROR and message in done.output and "Traceback" not in done.output


def test_reap_removes_the_temporary_folder_of_a_killed_session(tmp_path, monkeypatch, scheduler):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    session(tmp_path, FAILS, options=("--fenceline-scheduler", scheduler), conftest=CONFTEST + KILLED)
    assert list(tmp_path.glob("fl-*"))
    reap(tmp_path / "state/journal")
    assert not [*tmp_path.glob("fl-*"), *tmp_path.glob("fenceline-*")]


def test_a_worker_gets_only_the_text_files_of_the_project(tmp_path):
    for name in (
        "features/a.feature",
        "topologies/b.yaml",
        "conftest.py",
        ".git/config.py",
        "reports/runs/x/run.yaml",
        ".venv/x.py",
        "env/pyvenv.cfg",
        "env/lib/y.py",
        "disk.img",
    ):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("")
    (tmp_path / "large.xml").write_bytes(bytes(2**20 + 1))
    assert sorted(files_to_send(tmp_path)) == [
        Path("conftest.py"),
        Path("features/a.feature"),
        Path("topologies/b.yaml"),
    ]
