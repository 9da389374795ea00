"""The supervisor as a process of its own, with a cluster that has no machines; and its protocol."""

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
from tests.clocks import PATIENCE, FakeClock, eventually
from tests.fakecluster import COMMAND, ROOT
from tests.judge.logs import topology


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


def order(tmp_path: Path, name: str = "web", what: str = "") -> ClusterSpec:
    raw = json.loads(topology().model_dump_json()) | {"description": what}
    run = tmp_path / f"run-{name}"
    run.mkdir()
    return ClusterSpec(name, raw, str(run), "uml")


def brought_up(tmp_path: Path, name: str = "web", what: str = "") -> control.ClusterInfo:
    return launch(order(tmp_path, name, what), lambda line: None, COMMAND)


def is_gone(pid: int) -> bool:
    with suppress(ChildProcessError):
        os.waitpid(pid, os.WNOHANG)
    return not Path(f"/proc/{pid}").exists()


def test_up_tells_progress_and_down_gives_the_verdict_and_leaves_nothing(tmp_path, state):
    said = []
    entry = launch(order(tmp_path), said.append, COMMAND)
    assert said == ["machines are booting"]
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
    entry = brought_up(tmp_path)
    control.request(entry, "down")
    kinds = [json.loads(line)["kind"] for line in (Path(entry.run) / "events.jsonl").read_text().splitlines()]
    assert kinds == ["scenario.begin", "ready", "ledger.unread", "scenario.end"]


def test_a_run_of_up_has_what_a_scenarios_run_has(tmp_path):
    entry = brought_up(tmp_path)
    control.request(entry, "down")
    run = Path(entry.run)
    info = json.loads((run / "run.json").read_text())
    assert (info["driver_used"], info["versions"]) == ("fake", {"pacemaker": "2.1.5"})
    assert (run / "captures").is_dir() and (run / "stopped").exists()
    assert (run / "report.html").is_file() and (run / "timeline.svg").read_text().startswith("<svg")


def test_a_cluster_that_does_not_come_up_is_an_error_and_leaves_nothing(tmp_path, state):
    with pytest.raises(FencelineError, match="rs-01 has not joined") as caught:
        brought_up(tmp_path, what="fail")
    assert "panic" in caught.value.detail
    assert (tmp_path / "run-web" / "down").exists()
    assert json.loads((tmp_path / "run-web" / "verdict.json").read_text())["verdict"] == "BROKEN"
    assert list((state / "clusters").iterdir()) == []


def test_a_supervisor_that_dies_is_said_and_its_name_is_free_again(tmp_path, state):
    with pytest.raises(FencelineError, match="fenceline reap"):
        brought_up(tmp_path, what="die")
    assert control.running_clusters() == []
    assert control.dead_names() == ["web"]
    with pytest.raises(control.ControlError, match="was killed.*fenceline reap"):
        control.find(None)
    assert control.remove_dead() == ["web"]
    assert list((state / "clusters").iterdir()) == []


def test_a_killed_supervisor_does_not_stop_the_next_up(tmp_path):
    entry = brought_up(tmp_path)
    os.kill(entry.pid, signal.SIGKILL)
    eventually(lambda: control.running_clusters() == [], "the dead to be noticed")
    (tmp_path / "second").mkdir()
    again = brought_up(tmp_path / "second")
    assert control.request(again, "status")["pid"] == again.pid != entry.pid
    control.request(again, "down")


def test_its_own_log_tells_of_no_mistake(tmp_path):
    """The end of the control socket raised one each time, where nobody looked."""
    entry = brought_up(tmp_path)
    control.request(entry, "down")
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert "Traceback" not in (Path(entry.run) / "supervisor.log").read_text()


def test_sigterm_takes_the_cluster_down(tmp_path, state):
    entry = brought_up(tmp_path)
    os.kill(entry.pid, signal.SIGTERM)
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")
    assert (Path(entry.run) / "down").exists() and (Path(entry.run) / "verdict.json").exists()
    assert list((state / "clusters").iterdir()) == []


def test_a_signal_that_comes_just_when_the_end_begins_to_be_waited_for_ends_it():
    """Seen on a busy host: the supervisor waited for itself, and stood for ever."""
    made = Supervisor.__new__(Supervisor)
    made._end, made._main, made._is_building = threading.Event(), MainThread(), False
    with made._end._cond:  # as ``wait`` has it for a moment
        made._on_signal(signal.SIGTERM, None)
    assert made._end.wait(PATIENCE)


def test_a_long_step_does_not_keep_a_cluster_from_being_taken_down():
    made = Supervisor.__new__(Supervisor)
    made._end, made.spec = threading.Event(), ClusterSpec("web", {}, "", "virtual")
    made.info = control.ClusterInfo("web", 1, "web-iscsi", "", "", has_own_time=True)
    made._cluster = SimpleNamespace(clock=FakeClock())
    assert made._step(25.5, made._end.is_set) == 25.5
    wait = made._cluster.clock.sleep

    def sleep(seconds: float) -> None:
        wait(seconds)
        made._end.set()
    made._cluster.clock.sleep = sleep
    with pytest.raises(ClusterError, match="web is being taken down"):
        made._step(86400, made._end.is_set)
    assert made._cluster.clock.now() < 60


def test_who_asked_and_left_is_noticed():
    """Seen: after Ctrl-C on `fenceline ssh NODE 'sleep 1000'` a cluster in virtual time answered nobody."""
    here, there = socket.socketpair()
    handler = _Handler.__new__(_Handler)
    handler.request = here
    here.settimeout(10)  # as it has one for the request
    with here:
        assert not handler._has_left()
        there.close()
        assert handler._has_left()


def up_process(tmp_path: Path, what: str) -> tuple[subprocess.Popen, control.ClusterInfo]:
    """``fenceline up`` in a process of its own, until its supervisor is coming up."""
    script = (
        "import json, sys; sys.path.insert(0, sys.argv[1])\n"
        "from fenceline.lab.launch import Order, launch; from tests.fakecluster import COMMAND\n"
        "launch(Order(**json.load(sys.stdin)), print, COMMAND)"
    )
    child = subprocess.Popen(
        [sys.executable, "-c", script, str(ROOT)],
        stdin=subprocess.PIPE,
        text=True,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        # a shell's background job ignores Ctrl-C, and so would what it starts: here it is a terminal's
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    )
    wanted = order(tmp_path, what=what)
    json.dump(
        {"name": wanted.name, "topology": wanted.topology, "run": wanted.run, "driver": "uml"}, child.stdin
    )
    child.stdin.close()
    eventually(lambda: control.running_clusters() and (Path(wanted.run) / "consoles").exists(), "it to come up")
    return child, control.running_clusters()[0]


def test_ctrl_c_during_up_takes_everything_down(tmp_path, state):
    child, entry = up_process(tmp_path, "slow")
    child.send_signal(signal.SIGINT)
    assert child.wait(PATIENCE) != 0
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


def test_who_asks_while_it_comes_up_is_told_to_wait(tmp_path):
    child, entry = up_process(tmp_path, "slow")
    with pytest.raises(control.ControlError, match="still coming up"):
        control.request(entry, "status")
    child.send_signal(signal.SIGINT)
    child.wait(PATIENCE)
    eventually(lambda: is_gone(entry.pid), "the supervisor to end")


def test_what_cannot_be_removed_is_said(tmp_path):
    entry = brought_up(tmp_path, what="stuck")
    assert control.request(entry, "down")["problems"] == ["rs-01 survives SIGKILL"]


def test_two_clusters_need_two_names_and_then_a_choice(tmp_path):
    first = brought_up(tmp_path)
    (tmp_path / "b").mkdir()
    with pytest.raises(FencelineError, match="'web' is up already.*--name"):
        brought_up(tmp_path / "b")
    second = brought_up(tmp_path, "other")
    with pytest.raises(control.ControlError, match="2 clusters are up, say which: other, web"):
        control.find(None)
    assert control.find("other") == second
    with pytest.raises(control.ControlError, match="no cluster 'x' is up; there are other, web"):
        control.find("x")
    control.request(first, "down")
    assert control.find(None) == second
    control.request(second, "down")
    with pytest.raises(control.ControlError, match="no cluster is up; bring one up: fenceline up"):
        control.find(None)


@pytest.fixture(scope="class")
def shared(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shared")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FENCELINE_STATE", str(folder))
        entry = brought_up(folder)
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
        """Those in the file, once its writer has caught up."""
        path, count = Path(entry.run) / "events.jsonl", control.request(entry, "status")["events"]
        eventually(lambda: path.read_text().count("\n") >= count)
        return [json.loads(line)["kind"] for line in path.read_text().splitlines()]

    def test_status(self, entry):
        found = control.request(entry, "status")
        assert (found["quorate"], found["coordinator"], found["last_outage"]) == (True, "rs-01", None)
        assert [node["power"] for node in found["nodes"]] == ["on", "on", "on"]
        assert found["services"] == [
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

    def test_a_fault_lives_from_inject_to_heal(self, entry):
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
        with pytest.raises(control.RequestFailedError, match="took no effect: san-01 does not feel it"):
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
            ("network-cut", {"node": "san-01", "networks": "heartbeat"}, "san-01 is not plugged into 'heartbeat'"),
            ("quorum-device-stop", {}, "no quorum device"),
            ("itch", {"node": "rs-01", "seconds": 601}, "601 s is not from 0 to 600"),
            ("itch", {"hand": "left"}, "no parameter hand"),
            ("nonsense", {}, "no fault 'nonsense'"),
        ],
    )
    def test_a_slip_of_the_pen_is_refused_before_it_is_in_the_log(self, entry, fault, parameters, error):
        before = self.events_of(entry).count("fault.begin")
        with pytest.raises(control.RequestFailedError, match=error):
            control.request(entry, "inject", fault=fault, parameters=parameters)
        assert self.events_of(entry).count("fault.begin") == before

    def test_nonsense_does_not_end_it(self, entry, state):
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

    def test_a_status_is_told_while_somebody_says_nothing(self, entry):
        with socket.socket(socket.AF_UNIX) as silent, control._short_path("web") as path:
            silent.connect(path)
            assert control.request(entry, "status", timeout_s=9)["name"] == "web"


def test_what_cannot_be_healed_is_said(tmp_path):
    entry = brought_up(tmp_path)
    control.request(entry, "inject", fault="itch", parameters={"node": "rs-01", "seconds": 600})
    with pytest.raises(control.RequestFailedError, match=r"could not be healed: itch \(fault 1\): it goes on"):
        control.request(entry, "heal", fault="all")
    with pytest.raises(control.RequestFailedError, match=r"no fault 7 is in force; there are: 1 \(itch\)"):
        control.request(entry, "heal", fault="7")
    with pytest.raises(control.RequestFailedError, match=r"no fault hang is in force; there are: 1 \(itch\)"):
        control.request(entry, "heal", fault="hang")


def test_everybody_who_asks_for_the_end_is_answered(tmp_path):
    entry = brought_up(tmp_path, "twice")
    results = []
    threads = [threading.Thread(target=lambda: results.append(control.request(entry, "down"))) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(PATIENCE)
    assert len(results) == 2 and results[0] == results[1]


@pytest.mark.parametrize("name", ["", "a/b", "../x", "a" * 32, "-x", "a\n"])
def test_a_name_that_is_no_name_is_refused(name):
    with pytest.raises(control.ControlError, match="is not a valid cluster name"):
        control.NameLock(name)
