"""Ctrl-C and SIGTERM end a campaign with a message, lose no finished result and leave nothing behind."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fenceline.core.interrupts import uninterrupted
from fenceline.host import rootless
from fenceline.machines.image.guest_image import find_image
from fenceline.model.private_files import private_folders_in
from tests.chaos.full_disk_helpers import FAKE_FENCELINE, PLAN
from tests.chaos.workers.remote_scenarios_helpers import PATIENT
from tests.chaos.workers.ssh_helpers import PASSING_SCRIPT, uri  # noqa: F401
from tests.chaos.workers.tls_helpers import running_fleet
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.fakecluster import ROOT
from tests.plugin_helpers import CONFTEST, started

pytestmark = pytest.mark.integration


@contextlib.contextmanager
def python_in(folder: Path, *arguments: object, **environment: str) -> Iterator[subprocess.Popen]:
    """Run Python as a terminal would: in a process group of its own, and with Ctrl-C enabled."""
    with subprocess.Popen(
        ["env", "--default-signal=INT", sys.executable, *map(str, arguments)],
        cwd=folder,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
        env={**os.environ, "PYTHONPATH": str(ROOT), "FENCELINE_STATE": str(folder / "state"), **environment},
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def read_until(process: subprocess.Popen, text: str) -> None:
    seen = []
    for line in process.stdout:
        if text in line:
            return
        seen.append(line)
    pytest.fail(f"it ended without {text!r}:\n{''.join(seen)}")


def test_a_signal_waits_for_the_end_of_an_uninterrupted_block():
    steps = []
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), uninterrupted():
            with uninterrupted():
                signal.raise_signal(signal.SIGTERM)
            steps.append("finished")
    finally:
        signal.signal(signal.SIGTERM, before)
    assert steps == ["finished"]


def test_a_campaign_keeps_its_results_and_says_that_it_was_interrupted(tmp_path):
    (tmp_path / "script.json").write_text(json.dumps({"2": "hang"}))
    (tmp_path / "plan.yaml").write_text(PLAN)
    episode_log = tmp_path / "script.episodes"
    with python_in(
        tmp_path, "-c", FAKE_FENCELINE, tmp_path / "script.json", "chaos", "nightly", "plan.yaml", "-o", "night"
    ) as process:
        eventually(
            lambda: (episode_log.exists() and episode_log.read_text().count("\n") == 3) or process.poll() is not None
        )
        os.killpg(process.pid, signal.SIGTERM)
        output = process.communicate(timeout=WAIT_TIMEOUT_S)[0]
    assert process.returncode == 130 and "interrupted" in output and "2 PASS" in output, output
    assert (tmp_path / "night" / "report.html").is_file()
    assert not Path(f"/proc/{episode_log.read_text().split()[-1]}").exists()


#: `fenceline` with fake clusters. SIGTERM comes while the cluster of a judged episode is taken down.
_INTERRUPTED_IN_TEARDOWN = (
    CONFTEST.replace("pathlib.Path(__file__).parent", "pathlib.Path.cwd()")
    + """
import signal, sys, fenceline.chaos.episode, fenceline.cli
fenceline.chaos.episode.ScheduleExecutor.run = lambda self: None
def down(self):
    signal.raise_signal(signal.SIGTERM)
    (HERE / "down").touch()
FakeCluster.down = down
sys.exit(fenceline.cli.main(sys.argv[1:]))
"""
)


def test_an_episode_that_has_its_verdict_is_kept_and_its_teardown_is_finished(tmp_path):
    with python_in(
        tmp_path,
        "-c",
        _INTERRUPTED_IN_TEARDOWN,
        "chaos",
        "run",
        "web-iscsi",
        "--profile=power",
        "--seed=1",
        "--driver=uml",
    ) as process:
        output = process.communicate(timeout=WAIT_TIMEOUT_S)[0]
    assert process.returncode == 130 and "1 episode: 1 PASS" in output, output
    assert (tmp_path / "down").exists()


def _write_long_project(folder: Path) -> None:
    (folder / "conftest.py").write_text(CONFTEST + PATIENT + f"HERE = pathlib.Path({str(folder)!r})\n")
    (folder / "f.feature").write_text(
        PASSING_SCRIPT
        + """
      Scenario: Long
        Given the topology "web-iscsi" is up and "web" is answering
        When it takes long
"""
    )


@pytest.mark.parametrize("route", ["dask", "ssh"])
def test_remote_scenarios_are_stopped_and_finished_ones_are_reported(tmp_path, uri, route):
    _write_long_project(tmp_path)
    with contextlib.ExitStack() as stack:
        option = (
            f"--fenceline-libvirt-uri={uri()}"
            if route == "ssh"
            else f"--fenceline-scheduler={stack.enter_context(running_fleet(tmp_path, 'tcp'))[0]}"
        )
        process = stack.enter_context(started(tmp_path, (option,)))
        stack.callback(process.kill)
        eventually(lambda: (tmp_path / "waiting").exists() or process.poll() is not None, "it to take long")
        process.send_signal(signal.SIGTERM)
        output = process.communicate(timeout=WAIT_TIMEOUT_S)[0]
        assert (tmp_path / "down").exists(), output
    assert process.returncode == pytest.ExitCode.INTERRUPTED and "1 passed" in output, output
    assert len(list(tmp_path.glob("runs/*-passes/verdict.json"))) == 1


def _processes_with(marker: str) -> list[str]:
    pids = []
    for path in Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if marker.encode() in path.read_bytes():
                pids.append(path.parent.name)
    return pids


@pytest.mark.timeout(2 * WAIT_TIMEOUT_S)
def test_ctrl_c_twice_removes_real_machines(tmp_path):
    if find_image() is None or not rootless.is_root():
        pytest.skip("needs root and the guest image: fenceline image build")
    (tmp_path / "plan.yaml").write_text("{topologies: [web-iscsi], profiles: {power: 1}, driver: uml}")
    with python_in(tmp_path, "-m", "fenceline.cli", "chaos", "nightly", "plan.yaml", "-o", "night") as process:
        read_until(process, "machines on uml")
        eventually(
            lambda: (
                sum(path.stat().st_size > 0 for run in private_folders_in(tmp_path) for path in run.glob("consoles/*"))
                == 3
                or process.poll() is not None
            ),
            "three kernels to run",
        )
        (journal,) = (tmp_path / "state" / "journal").iterdir()
        entries = [json.loads(line) for line in journal.read_text().splitlines()]
        os.killpg(process.pid, signal.SIGINT)
        read_until(process, "stopping")
        os.killpg(process.pid, signal.SIGINT)
        output = process.communicate(timeout=WAIT_TIMEOUT_S)[0]
    assert process.returncode == 130 and "interrupted" in output and "Traceback" not in output, output
    undo_actions = [entry["undo"] for entry in entries if entry["op"] == "do"]
    assert not [path for undo in undo_actions if "path" in undo and (path := Path(undo["path"])).exists()]
    assert not [undo["pid"] for undo in undo_actions if "pid" in undo and Path(f"/proc/{undo['pid']}").exists()]
    assert not _processes_with(str(tmp_path)) and not Path(f"/run/netns/fl-{journal.stem}").exists()
    assert not journal.exists() and not list(tmp_path.glob("night/episodes/*"))


def test_a_worker_that_is_stopped_removes_its_machines_first(tmp_path):
    _write_long_project(tmp_path)
    with contextlib.ExitStack() as stack:
        with running_fleet(tmp_path, "tcp") as (address, _):
            client = stack.enter_context(started(tmp_path, (f"--fenceline-scheduler={address}",)))
            stack.callback(client.kill)
            eventually(lambda: (tmp_path / "waiting").exists() or client.poll() is not None, "it to take long")
        assert (tmp_path / "down").exists()
