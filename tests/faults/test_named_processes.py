"""The faults of a named process, on processes of the test's own."""

import subprocess
import time
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.process import named
from tests.clocks import eventually


def run(command, within=20, check=True):
    result = subprocess.run(["sh", "-c", command], capture_output=True, text=True, timeout=within, check=False)
    return SimpleNamespace(status=result.returncode, out=result.stdout)


def poll(condition, within, what, error):
    if not any(condition() or time.sleep(0.05) for _ in range(20)):
        raise error(what)


CLUSTER = SimpleNamespace(session=lambda node: SimpleNamespace(run=run), poll=poll, log=SimpleNamespace(events=list))


@pytest.fixture
def processes(tmp_path, monkeypatch):
    """(title, process) of a worker, and of another one whose title only begins alike."""
    monkeypatch.setattr(named._NamedFault, "_file", str(tmp_path / "pids"))
    title = f"app-{uuid.uuid4().hex}: worker (1.*)"
    started = [subprocess.Popen([each, "60"], executable="sleep") for each in (title, f"{title}0")]
    eventually(lambda: all(title in Path(f"/proc/{each.pid}/cmdline").read_text() for each in started))
    yield title, *started
    for each in started:
        each.kill()
        each.wait()


def state(child):
    return Path(f"/proc/{child.pid}/stat").read_text().rpartition(") ")[2][0]


def test_only_the_named_process_hangs_and_then_resumes(processes):
    title, worker, other = processes
    fault = make_fault("process-hang", node="a", named=title)
    fault.inject(CLUSTER)
    assert fault.confirm(CLUSTER, 0) and state(worker) == "T" and state(other) != "T"
    run(fault._undo_command(CLUSTER))
    with pytest.raises(FaultError, match="to stop"):
        fault.confirm(CLUSTER, 0)


def test_only_the_named_process_is_killed(processes):
    title, worker, other = processes
    fault = make_fault("process-kill", node="a", named=title)
    fault.inject(CLUSTER)
    assert fault.confirm(CLUSTER, 0) and worker.wait(5) == -9 and other.poll() is None


def test_a_process_that_lives_on_is_not_confirmed(processes, tmp_path):
    (tmp_path / "pids").write_text(str(processes[1].pid))
    with pytest.raises(FaultError, match="to end"):
        make_fault("process-kill", node="a", named=processes[0]).confirm(CLUSTER, 0)


@pytest.mark.parametrize("kind", ["process", "unit"])
def test_a_name_stays_text_and_must_match_something(processes, tmp_path, kind):
    with pytest.raises(FaultError, match=f"no {kind} .* runs on a"):
        make_fault("process-kill", node="a", named=f"no-such'; touch {tmp_path}/ran; '", kind=kind).inject(CLUSTER)
    assert not (tmp_path / "ran").exists()


def test_a_star_stands_for_any_text_but_not_at_the_start(processes):
    title, worker, other = processes
    make_fault("process-hang", node="a", named=title.replace("worker (1.", "* (")).inject(CLUSTER)
    eventually(lambda: state(worker) == "T")
    assert state(other) != "T"
    with pytest.raises(FaultError, match="starts with"):
        make_fault("process-hang", node="a", named="* worker")
