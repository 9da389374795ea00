"""Which processes the service faults signal, tested with real processes that have unique names and ports."""

from __future__ import annotations

import contextlib
import subprocess
import sys

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.process.hang import signal_service
from fenceline.guest.ssh import Result
from fenceline.model.declared_daemons import AgentResource
from tests.checks import free_port
from tests.clocks import WAIT_TIMEOUT_S, eventually

pytestmark = pytest.mark.integration

# A daemon with a master and a worker, either of which listens. It prints the pids of the master, the worker,
# and a helper that the worker starts under another name.
_DAEMON = """\
import os, socket, sys, time
name, port, who = sys.argv[1], int(sys.argv[2]), sys.argv[3]
def call(name):
    with open("/proc/self/comm", "w") as file:
        file.write(name)
def listen():
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.bind(("127.0.0.1", port))
    sock.listen()
    return sock
call(name)
sock = listen() if who == "master" else None
worker = os.fork()
if worker == 0:
    if who == "worker":
        sock = listen()
    master, worker = os.getppid(), os.getpid()
    if os.fork() == 0:
        call("fl-helper")
        if sock:
            sock.close()
        print(master, worker, os.getpid(), flush=True)  # once it has its name
        time.sleep(3600)
    time.sleep(3600)
time.sleep(3600)
"""


@contextlib.contextmanager
def daemon(port, listener="master", name="fl-web"):
    """Start the daemon, and return the pids of its master, worker and helper."""
    process = subprocess.Popen(
        [sys.executable, "-S", "-c", _DAEMON, name, str(port), listener], stdout=subprocess.PIPE, text=True
    )
    pids = [int(pid) for pid in process.stdout.readline().split()]
    try:
        yield pids
    finally:
        for pid in pids:
            if alive(pid):
                subprocess.run(["kill", "-KILL", str(pid)], check=False)
        process.wait(WAIT_TIMEOUT_S)
        process.stdout.close()


def alive(pid: int) -> bool:
    """Return whether a process is running, and is neither a zombie nor stopped."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rpartition(")")[2].split()[0] not in "ZXTt"
    except FileNotFoundError:
        return False


@pytest.fixture
def inject_fault(cluster):
    """Inject and return a fault of the service "web" on this machine, with a unique process name and the given port."""

    def run(command, within=30.0, check=True, text=None):
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=WAIT_TIMEOUT_S, check=False)
        return Result(" ".join(command), done.returncode, done.stdout, done.stderr, 0.0)

    def do(name, port):
        web = cluster.topology.services["web"]
        target = AgentResource(kind="resource", agent="systemd:fl-web", port=port)
        group = tuple(target if part.kind == "daemon" else part for part in web.group)
        cluster.topology = cluster.topology.model_copy(
            update={"services": {"web": web.model_copy(update={"group": group})}}
        )
        cluster.sessions["rs-01"].run = run
        fault = make_fault(name, node="rs-01", service="web")
        fault.inject(cluster)
        return fault

    return do


@pytest.mark.parametrize("listener", ["master", "worker"])
def test_kill_hits_the_listening_daemon_and_its_processes(inject_fault, listener):
    port = free_port()
    with daemon(port, listener) as target, daemon(free_port()) as other:
        inject_fault("service-kill", port)
        eventually(lambda: not any(map(alive, target)), "its end")  # a signal takes effect shortly after it is sent
        assert [alive(pid) for pid in other] == [True] * 3


def test_hang_stops_only_that_service_and_is_healed(inject_fault, cluster):
    port = free_port()
    with daemon(port) as target, daemon(free_port()) as other:
        fault = inject_fault("service-hang", port)
        assert fault.confirm(cluster, 0) == {"stopped_processes": 3}
        assert [alive(pid) for pid in other] == [True] * 3
        signal_service(cluster, "rs-01", "web", "SIGCONT")
        assert [alive(pid) for pid in target] == [True] * 3
        with pytest.raises(FaultError, match="not all stopped"):
            fault.confirm(cluster, 0)


@pytest.mark.parametrize("name", ["service-kill", "service-hang"])
def test_process_with_only_the_name_or_the_port_is_spared(inject_fault, name):
    port = free_port()
    with daemon(port, name="fl-stranger") as unrelated, daemon(free_port()) as other:
        with pytest.raises(FaultError, match=f"fl-web does not run on rs-01, or not on port {port}"):
            inject_fault(name, port)
        assert all(alive(pid) for pid in [*unrelated, *other])


def test_a_daemon_is_killed_from_its_youngest_process_to_its_oldest(cluster, tmp_path):
    """Otherwise the supervisor of the oldest process wakes the others for a clean exit."""
    kill_log = tmp_path / "killed"

    def run(command, within=30.0, check=True, text=None):
        logging_command = f'kill() {{ echo "$@" >> {kill_log}; command kill "$@"; }}; {command}'
        done = subprocess.run(
            ["sh", "-c", logging_command], capture_output=True, text=True, timeout=WAIT_TIMEOUT_S, check=False
        )
        return Result(command, done.returncode, done.stdout, done.stderr, 0.0)

    cluster.stack.daemons = {"fl-members": "fl-members"}
    cluster.sessions["rs-01"].run = run
    with daemon(free_port(), name="fl-members") as (master, worker, helper):
        with contextlib.suppress(FaultError):  # a zombie would count as a survivor
            make_fault("daemon-kill", node="rs-01", daemon="fl-members", processes="all").inject(cluster)
        assert kill_log.read_text().splitlines() == [f"-STOP {worker} {master}", f"-KILL {worker} {master}"]
        assert [alive(pid) for pid in (master, worker, helper)] == [False, False, True]
