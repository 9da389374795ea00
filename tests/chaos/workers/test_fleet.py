"""A fleet with workers that crash, are cut off, or run different code."""

from __future__ import annotations

import functools
import json
import os
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import load_profile
from fenceline.chaos.workers.archive import packed, unpack
from fenceline.chaos.workers.pool import Job
from fenceline.core.errors import HostError
from fenceline.journal.journal import open_entries
from fenceline.machines.reaper import reap
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.clocks import WAIT_TIMEOUT_S
from tests.fakecluster import ROOT

pytest.importorskip("distributed", reason="pytest-fenceline[fleet] is not installed")

from fenceline.chaos.workers import fleet as fleet_module
from fenceline.chaos.workers.fleet import CLUSTER_RESOURCE, Fleet, identity_mismatch  # noqa: E402

IDENTITY = {"code": "abc", "guest image": "def"}
#: Does what `fenceline fleet worker` does, but with fake workers that need no cluster.
_WORKER = f"""
import asyncio, sys
sys.path.insert(0, {str(ROOT)!r})
from distributed import Worker
from fenceline.chaos.workers.fleet import CLUSTER_RESOURCE, start_worker
start_worker({{"code": sys.argv[3], "guest image": "def"}},
          (sys.executable, "-m", "tests.chaos.fakeworker", sys.argv[2]), 1)
async def go():
    async with Worker(sys.argv[1], nthreads=1, resources={{CLUSTER_RESOURCE: 1}}, name=sys.argv[4], dashboard=False,
                      death_timeout=300, local_directory=sys.argv[2] + ".dask") as worker:
        await worker.finished()
asyncio.run(go())
"""


@functools.cache
def generator_for(topology: str, profile: str) -> ScheduleGenerator:
    return ScheduleGenerator(load_topology(topology), load_profile(profile), title=profile)


@pytest.fixture
def scheduler(monkeypatch, tmp_path):
    """Start a scheduler that drops a worker after 10 s of silence."""
    import dask
    import distributed

    monkeypatch.chdir(ROOT)
    monkeypatch.setattr(fleet_module, "_SCHEDULER_TIMEOUT_S", WAIT_TIMEOUT_S)
    with (
        dask.config.set(
            {
                "distributed.scheduler.worker-ttl": "10s",
                "distributed.admin.log-length": 0,
                "temporary-directory": str(tmp_path),
            }
        ),
        distributed.LocalCluster(n_workers=0, dashboard_address=None) as cluster,
    ):
        yield cluster.scheduler_address


@pytest.fixture
def workers(scheduler, tmp_path, monkeypatch):
    """Return a function that starts a worker process. Afterwards, kill the workers and reap what they left."""
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    started: list[subprocess.Popen] = []

    def start(name: str, script: Path, code: str = "abc") -> subprocess.Popen:
        started.append(
            subprocess.Popen(
                [sys.executable, "-c", _WORKER, scheduler, str(script), code, name], cwd=ROOT, start_new_session=True
            )
        )
        return started[-1]

    yield start
    for process in started:
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            continue
        process.wait()
    assert [problem for done in reap() for problem in done.problems] == []


@pytest.mark.integration
def test_no_episode_is_lost_or_counted_twice_when_workers_die(scheduler, workers, tmp_path):
    """Of three workers, one is killed during an episode and one is frozen."""
    script = tmp_path / "script.json"
    script.write_text(json.dumps({"takes": 0.5}))
    first, second, _ = (workers(name, script) for name in ("one", "two", "three"))
    plan = Plan(topologies=("web-iscsi",), profiles={"power": 1}, time=600, length=20, seed=4, episodes=24)
    store = CampaignStore(tmp_path / "night", plan)
    lines: list[str] = []

    def log_progress(line: str) -> None:
        lines.append(line)
        done = sum(earlier.startswith("episode") for earlier in lines)
        if done == 4:
            os.killpg(first.pid, signal.SIGKILL)
        if done == 8:
            os.killpg(second.pid, signal.SIGSTOP)

    outcomes = Campaign(
        tmp_path / "night",
        plan,
        store,
        Fleet(scheduler, IDENTITY, log_progress),
        generator_for,
        log_progress=log_progress,
    ).run()
    assert [outcome.verdict for outcome in outcomes] == [Verdict.PASS] * 24
    assert sum(line.startswith("episode") for line in lines) == 24
    assert len(list((tmp_path / "night" / "episodes").glob("*/run/schedule.yaml"))) == 24
    run_counts = Counter(int(line.split()[0]) for line in script.with_suffix(".episodes").read_text().splitlines())
    assert set(run_counts) == set(range(24))


def test_the_folder_of_a_running_episode_is_in_the_journal(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path))
    monkeypatch.setitem(fleet_module._WORKER, "pool", None)
    seen = []

    def run_in_pool(job):
        seen.extend(entry.undo["path"] for path in (tmp_path / "journal").iterdir() for entry in open_entries(path))
        assert [str(job.folder.parent)] == seen and job.folder.parent.is_dir()
        return "{}"

    monkeypatch.setattr(fleet_module, "_run_in_pool", run_in_pool)
    fleet_module.run_episode_job({"number": 1, "topology": "t", "schedule": "", "origin": "", "within": 1.0})
    assert not Path(seen[0]).exists() and not list((tmp_path / "journal").iterdir())


class _LostResult:
    """A future whose worker died after finishing it. Another worker runs it again, so it has no result yet."""

    status = "lost"

    def __init__(self) -> None:
        self.callback_count = 0

    def result(self, timeout: float) -> dict[str, str]:
        raise TimeoutError

    def add_done_callback(self, callback) -> None:
        self.callback_count += 1


def test_a_result_lost_with_its_worker_is_awaited_again(scheduler, tmp_path):
    fleet = Fleet(scheduler, IDENTITY)
    future = _LostResult()
    job = Job(1, "web-iscsi", "", tmp_path, "here", 60.0)
    assert fleet._message_for(future, job) is None
    assert future.callback_count == 1
    future.status = "cancelled"
    assert fleet._message_for(future, job).has_exited
    fleet.close()


@pytest.mark.integration
def test_a_worker_with_different_code_is_refused(scheduler, workers, tmp_path):
    script = tmp_path / "script.json"
    script.write_text("{}")
    workers("other", script, code="xyz")
    workers("same", script)
    plan = Plan(topologies=("web-iscsi",), profiles={"power": 1}, time=600, length=20, episodes=6)
    lines: list[str] = []
    fleet = Fleet(scheduler, IDENTITY, lines.append)
    fleet._client.wait_for_workers(2, timeout=WAIT_TIMEOUT_S)
    Campaign(tmp_path / "night", plan, CampaignStore(tmp_path / "night", plan), fleet, generator_for).run()
    (refused,) = (line for line in lines if "refused" in line)
    assert "the worker other" in refused and "its code is xyz, here it is abc" in refused
    assert {line.split()[2] for line in script.with_suffix(".episodes").read_text().splitlines()}.__len__() == 1


def test_an_unreachable_scheduler_is_reported(monkeypatch):
    monkeypatch.setattr(fleet_module, "_SCHEDULER_TIMEOUT_S", 0.5)
    with pytest.raises(HostError, match=r"the scheduler tcp://127.0.0.1:1 can't be reached.*fenceline fleet scheduler"):
        Fleet("tcp://127.0.0.1:1", IDENTITY)


def test_a_packed_folder_is_restored(tmp_path):
    (tmp_path / "run" / "logs").mkdir(parents=True)
    (tmp_path / "run" / "logs" / "a").write_text("x")
    unpack(packed(tmp_path / "run"), tmp_path / "back")
    assert (tmp_path / "back" / "logs" / "a").read_text() == "x"


@pytest.mark.parametrize(
    ("identity", "reason"),
    [
        (IDENTITY, None),
        (None, "not started by `fenceline fleet worker`"),
        ({"code": "abc"}, "its guest image is not known, here it is def"),
        ({"code": "x", "guest image": "def"}, "its code is x, here it is abc"),
    ],
)
def test_worker_identities_are_compared(identity, reason):
    mismatch = identity_mismatch(IDENTITY, identity)
    assert (mismatch is None) if reason is None else reason in mismatch
    assert CLUSTER_RESOURCE


def test_a_worker_uses_the_driver_of_the_plan(tmp_path):
    """Only its own driver is named in the worker's command. The unknown one of the schedule must reach the runner."""
    job = {"number": 0, "schedule": "{topology: web-iscsi, driver: other}", "folder": str(tmp_path), "origin": "a test"}
    command = [sys.executable, "-m", "fenceline.chaos.workers.process", "virtual", str(tmp_path / "history.sqlite")]
    done = subprocess.run(command, input=json.dumps(job), capture_output=True, text=True, timeout=120, check=True)
    assert "BROKEN" in done.stdout and "no driver 'other'" in done.stdout
