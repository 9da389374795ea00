"""The supervisor process and its protocol, with a cluster that has no machines."""

from __future__ import annotations

import json
import os
import signal
import socket
import stat
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.core.errors import ClusterError, FencelineError
from fenceline.lab import control
from fenceline.lab.launch import ClusterSpec, launch
from fenceline.lab.main_thread import MainThread
from fenceline.lab.server import _Handler
from fenceline.lab.supervisor import Supervisor
from tests.clocks import WAIT_TIMEOUT_S, FakeClock, eventually
from tests.fakecluster import COMMAND, ROOT
from tests.judge.logs import topology

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    """A state folder whose path is too long for a socket's name."""
    folder = tmp_path / ("long" * 30)
    monkeypatch.setenv("FENCELINE_STATE", str(folder))
    yield folder
    monkeypatch.setenv("FENCELINE_STATE", str(folder))
    for entry in control.running_clusters():
        with suppress(ProcessLookupError):
            os.kill(entry.pid, signal.SIGTERM)


def cluster_spec(tmp_path: Path, name: str = "web", behaviour: str = "") -> ClusterSpec:
    raw = json.loads(topology().model_dump_json()) | {"description": behaviour}
    run = tmp_path / f"run-{name}"
    run.mkdir()
    return ClusterSpec(name, raw, str(run), "uml")


def start_cluster(tmp_path: Path, name: str = "web", behaviour: str = "") -> control.ClusterInfo:
    return launch(cluster_spec(tmp_path, name, behaviour), lambda line: None, COMMAND)


def is_gone(pid: int) -> bool:
    with suppress(ChildProcessError):
        os.waitpid(pid, os.WNOHANG)
    return not Path(f"/proc/{pid}").exists()


def test_up_reports_progress_and_down_returns_the_verdict_and_leaves_nothing(tmp_path, state):
    lines = []
    entry = launch(cluster_spec(tmp_path), lines.append, COMMAND)
    assert lines == ["machines are booting"]
    assert (entry.ready, entry.driver, entry.namespace) == (True, "fake", "fl-0badcafe")
    assert stat.S_IMODE((state / "clusters" / "web.sock").stat().st_mode) == 0o600
    result = control.request(entry, "down")
    assert result["problems"] == []
    run = Path(entry.run)
    assert json.loads((run / "verdict.json").read_text()) == result["judgement"]
    assert {path.name for path in run.iterdir()} >= {"events.jsonl", "topology.yaml", "run.json", "down"}
    assert list((state / "clusters").iterdir()) == []
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")


def test_the_log_ends_before_the_machines_do(tmp_path):
    entry = start_cluster(tmp_path)
    control.request(entry, "down")
    kinds = [json.loads(line)["kind"] for line in (Path(entry.run) / "events.jsonl").read_text().splitlines()]
    assert kinds == ["scenario.begin", "ready", "ledger.unread", "scenario.end"]


def test_a_run_of_up_has_the_same_files_as_a_scenario_run(tmp_path):
    entry = start_cluster(tmp_path)
    control.request(entry, "down")
    run = Path(entry.run)
    info = json.loads((run / "run.json").read_text())
    assert (info["driver_used"], info["versions"]) == ("fake", {"pacemaker": "2.1.5"})
    assert (run / "captures").is_dir() and (run / "stopped").exists()
    assert (run / "report.html").is_file() and (run / "timeline.svg").read_text().startswith("<svg")


def test_a_cluster_that_does_not_come_up_is_an_error_and_leaves_nothing(tmp_path, state):
    with pytest.raises(FencelineError, match="rs-01 has not joined") as caught:
        start_cluster(tmp_path, behaviour="fail")
    assert "panic" in caught.value.detail
    assert (tmp_path / "run-web" / "down").exists()
    assert json.loads((tmp_path / "run-web" / "verdict.json").read_text())["verdict"] == "BROKEN"
    assert list((state / "clusters").iterdir()) == []


def test_a_supervisor_crash_is_reported_and_frees_the_name(tmp_path, state):
    with pytest.raises(FencelineError, match="fenceline reap"):
        start_cluster(tmp_path, behaviour="die")
    assert control.running_clusters() == []
    assert control.dead_names() == ["web"]
    with pytest.raises(control.ControlError, match="was killed.*fenceline reap"):
        control.find(None)
    assert control.remove_dead() == ["web"]
    assert list((state / "clusters").iterdir()) == []


def test_a_killed_supervisor_does_not_stop_the_next_up(tmp_path):
    entry = start_cluster(tmp_path)
    os.kill(entry.pid, signal.SIGKILL)
    eventually(lambda: control.running_clusters() == [], "the dead to be noticed")
    (tmp_path / "second").mkdir()
    second = start_cluster(tmp_path / "second")
    assert control.request(second, "status")["pid"] == second.pid != entry.pid
    control.request(second, "down")


def test_the_supervisor_log_has_no_traceback(tmp_path):
    """Regression: closing the control socket always raised an exception that nobody saw."""
    entry = start_cluster(tmp_path)
    control.request(entry, "down")
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert "Traceback" not in control.supervisor_log(entry).read_text()


def test_sigterm_takes_the_cluster_down(tmp_path, state):
    entry = start_cluster(tmp_path)
    os.kill(entry.pid, signal.SIGTERM)
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert (Path(entry.run) / "down").exists() and (Path(entry.run) / "verdict.json").exists()
    assert list((state / "clusters").iterdir()) == []


def test_a_signal_at_the_start_of_the_wait_does_not_deadlock():
    """Regression: on a busy host, the signal handler waited for a lock that its own thread held."""
    supervisor = Supervisor.__new__(Supervisor)
    supervisor._shutdown_requested, supervisor._main, supervisor._is_building = threading.Event(), MainThread(), False
    with supervisor._shutdown_requested._cond:  # ``wait`` holds this lock briefly
        supervisor._on_signal(signal.SIGTERM, None)
    assert supervisor._shutdown_requested.wait(WAIT_TIMEOUT_S)


def test_a_long_step_does_not_keep_a_cluster_from_being_taken_down():
    supervisor = Supervisor.__new__(Supervisor)
    supervisor._shutdown_requested, supervisor.spec = threading.Event(), ClusterSpec("web", {}, "", "virtual")
    supervisor.info = control.ClusterInfo("web", 1, "web-iscsi", "", "", has_own_time=True)
    supervisor._cluster = SimpleNamespace(clock=FakeClock())
    assert supervisor._advance(25.5, supervisor._shutdown_requested.is_set) == 25.5
    wait = supervisor._cluster.clock.sleep

    def sleep(seconds: float) -> None:
        wait(seconds)
        supervisor._shutdown_requested.set()

    supervisor._cluster.clock.sleep = sleep
    with pytest.raises(ClusterError, match="web is being taken down"):
        supervisor._advance(86400, supervisor._shutdown_requested.is_set)
    assert supervisor._cluster.clock.now() < 60


def test_a_disconnected_client_is_noticed():
    """Regression: after Ctrl-C on `cluster ssh NODE 'sleep 1000'`, a cluster in virtual time stopped answering."""
    server_end, client_end = socket.socketpair()
    handler = _Handler.__new__(_Handler)
    handler.request = server_end
    server_end.settimeout(10)  # as while reading a request
    with server_end:
        assert not handler._has_disconnected()
        client_end.close()
        assert handler._has_disconnected()


def up_process(tmp_path: Path, behaviour: str) -> tuple[subprocess.Popen, control.ClusterInfo]:
    """Start ``fenceline cluster up`` in a subprocess, and wait until its supervisor is starting the cluster."""
    script = (
        "import json, sys; sys.path.insert(0, sys.argv[1])\n"
        "from fenceline.lab.launch import ClusterSpec, launch; from tests.fakecluster import COMMAND\n"
        "launch(ClusterSpec(**json.load(sys.stdin)), print, COMMAND)"
    )
    child = subprocess.Popen(
        [sys.executable, "-c", script, str(ROOT)],
        stdin=subprocess.PIPE,
        text=True,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        # A background job ignores Ctrl-C, and its children inherit that. Restore the default.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    )
    spec = cluster_spec(tmp_path, behaviour=behaviour)
    json.dump({"name": spec.name, "topology": spec.topology, "run": spec.run, "driver": "uml"}, child.stdin)
    child.stdin.close()
    eventually(lambda: control.running_clusters() and (Path(spec.run) / "consoles").exists(), "it to come up")
    return child, control.running_clusters()[0]


def test_ctrl_c_during_up_takes_everything_down(tmp_path, state):
    child, entry = up_process(tmp_path, "slow")
    child.send_signal(signal.SIGINT)
    assert child.wait(WAIT_TIMEOUT_S) != 0
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert (Path(entry.run) / "down").exists()
    assert list((state / "clusters").iterdir()) == []


def test_a_killed_up_takes_everything_down_too(tmp_path, state):
    child, entry = up_process(tmp_path, "slow")
    child.kill()
    child.wait()
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert (Path(entry.run) / "down").exists()
    assert list((state / "clusters").iterdir()) == []


def test_a_request_during_startup_is_refused(tmp_path):
    child, entry = up_process(tmp_path, "slow")
    with pytest.raises(control.ControlError, match="still coming up"):
        control.request(entry, "status")
    child.send_signal(signal.SIGINT)
    child.wait(WAIT_TIMEOUT_S)
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")


def test_a_failed_teardown_is_reported(tmp_path):
    entry = start_cluster(tmp_path, behaviour="stuck")
    assert control.request(entry, "down")["problems"] == ["rs-01 survives SIGKILL"]


def test_two_clusters_need_different_names_and_commands_must_name_one(tmp_path):
    first = start_cluster(tmp_path)
    (tmp_path / "b").mkdir()
    with pytest.raises(FencelineError, match="'web' is up already.*--name"):
        start_cluster(tmp_path / "b")
    second = start_cluster(tmp_path, "other")
    with pytest.raises(control.ControlError, match="2 clusters are up; name one of them: other, web"):
        control.find(None)
    assert control.find("other") == second
    with pytest.raises(control.ControlError, match="no cluster 'x' is up; there are other, web"):
        control.find("x")
    control.request(first, "down")
    assert control.find(None) == second
    control.request(second, "down")
    with pytest.raises(control.ControlError, match="no cluster is up; bring one up: fenceline cluster up"):
        control.find(None)


@pytest.fixture(scope="class")
def shared(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shared")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FENCELINE_STATE", str(folder))
        entry = start_cluster(folder)
    yield folder, entry
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FENCELINE_STATE", str(folder))
        control.request(entry, "down")


class TestRequests:
    """One supervisor, many requests."""

    @pytest.fixture
    def entry(self, state, shared, monkeypatch):
        folder, entry = shared
        monkeypatch.setenv("FENCELINE_STATE", str(folder))
        yield entry
        with suppress(control.RequestFailedError):
            control.request(entry, "heal", fault="all")

    def events_of(self, entry: control.ClusterInfo) -> list[str]:
        """Return the kinds of the events in the log file, once its writer has caught up."""
        path, count = Path(entry.run) / "events.jsonl", control.request(entry, "status")["events"]
        eventually(lambda: path.read_text().count("\n") >= count)
        return [json.loads(line)["kind"] for line in path.read_text().splitlines()]

    def test_status(self, entry):
        status = control.request(entry, "status")
        assert (status["quorate"], status["coordinator"], status["last_incident"]) == (True, "rs-01", None)
        assert [node["power"] for node in status["nodes"]] == ["on", "on", "on"]
        assert status["services"] == [
            {
                "name": "web",
                "owner": "rs-01",
                "owners": ["rs-01"],
                "vip": "192.168.98.244",
                "vip_holders": ["rs-01"],
                "port": 80,
                "answers": True,
            }
        ]

    def test_a_fault_is_active_from_inject_to_heal(self, entry):
        done = control.request(entry, "inject", fault="itch", parameters={"node": "rs-01"})
        first = done["id"]
        assert (done["evidence"], done["healed"]) == ({"itching": True}, False)
        assert [fault["id"] for fault in control.request(entry, "status")["faults"]] == [first]
        control.request(entry, "inject", fault="itch", parameters={"node": "rs-02"})
        assert [fault["id"] for fault in control.request(entry, "heal", fault=str(first))] == [first]
        assert [fault["id"] for fault in control.request(entry, "heal", fault="itch")] == [first + 1]
        assert control.request(entry, "heal", fault="all") == []
        assert "fault.healed" in self.events_of(entry)

    def test_an_unconfirmed_fault_is_refused_and_stays_to_be_healed(self, entry):
        with pytest.raises(control.RequestFailedError, match="had no effect: san-01 does not feel it"):
            control.request(entry, "inject", fault="itch", parameters={"node": "san-01"})
        assert control.request(entry, "status")["faults"][0]["evidence"] is None

    @pytest.mark.parametrize(
        ("fault", "parameters", "error"),
        [
            ("itch", {"node": "rs-09"}, "no node 'rs-09' in web-iscsi; there are rs-01, rs-02, san-01"),
            (
                "network-cut",
                {"node": "rs-01", "networks": ["hartbeat"]},
                "no network 'hartbeat' in web-iscsi",
            ),
            ("service-kill", {"node": "rs-01", "service": "db"}, "no service 'db'"),
            ("power-off-several", {"nodes": ["rs-01", "rs-07"]}, "no node 'rs-07'"),
            ("disk-errors", {"lun": "wwww"}, "no LUN 'wwww' in web-iscsi; there are www"),
            ("partition", {"groups": "rs-01|rs-03", "networks": "heartbeat"}, "no node 'rs-03'"),
            ("manual-fencing", {"node": "rs-01", "by": "rs-08"}, "no node 'rs-08'"),
            ("network-cut", {"node": "san-01", "networks": "heartbeat"}, "san-01 is not connected to 'heartbeat'"),
            ("quorum-device-stop", {}, "no quorum device"),
            ("itch", {"node": "rs-01", "seconds": 601}, "601 s is not from 0 to 600"),
            ("itch", {"hand": "left"}, "no parameter hand"),
            ("nonsense", {}, "no fault 'nonsense'"),
        ],
    )
    def test_an_invalid_fault_is_refused_before_it_is_logged(self, entry, fault, parameters, error):
        before = self.events_of(entry).count("fault.begin")
        with pytest.raises(control.RequestFailedError, match=error):
            control.request(entry, "inject", fault=fault, parameters=parameters)
        assert self.events_of(entry).count("fault.begin") == before

    def test_malformed_requests_do_not_stop_the_supervisor(self, entry, state):
        with pytest.raises(control.RequestFailedError, match="unknown request"):
            control.request(entry, "explode")
        with pytest.raises(control.RequestFailedError, match="TypeError"):
            control.request(entry, "heal", wrong=1)
        for text in (b"\n", b"[1]\n", b"{half", b"\xff\xfe\n"):
            with socket.socket(socket.AF_UNIX) as sock, control._short_path("web") as path:
                sock.connect(path)
                sock.sendall(text)
                sock.shutdown(socket.SHUT_WR)
                assert sock.recv(100) == b""
        assert control.request(entry, "status")["name"] == "web"

    def test_a_silent_client_does_not_block_others(self, entry):
        with socket.socket(socket.AF_UNIX) as silent, control._short_path("web") as path:
            silent.connect(path)
            assert control.request(entry, "status", timeout_s=9)["name"] == "web"


def test_a_failed_healing_is_reported(tmp_path):
    entry = start_cluster(tmp_path)
    control.request(entry, "inject", fault="itch", parameters={"node": "rs-01", "seconds": 600})
    with pytest.raises(control.RequestFailedError, match=r"could not be healed: itch \(fault 1\): it goes on"):
        control.request(entry, "heal", fault="all")
    with pytest.raises(control.RequestFailedError, match=r"no fault 7 is active; active faults: 1 \(itch\)"):
        control.request(entry, "heal", fault="7")
    with pytest.raises(control.RequestFailedError, match=r"no fault hang is active; active faults: 1 \(itch\)"):
        control.request(entry, "heal", fault="hang")


def test_concurrent_down_requests_get_the_same_answer(tmp_path):
    entry = start_cluster(tmp_path, "twice")
    results = []
    threads = [threading.Thread(target=lambda: results.append(control.request(entry, "down"))) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(WAIT_TIMEOUT_S)
    assert len(results) == 2 and results[0] == results[1]


@pytest.mark.parametrize("name", ["", "a/b", "../x", "a" * 32, "-x", "a\n"])
def test_an_invalid_name_is_refused(name):
    with pytest.raises(control.ControlError, match="is not a valid cluster name"):
        control.NameLock(name)
