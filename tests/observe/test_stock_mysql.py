"""No probe makes a stock MySQL block its address or fill its log. FENCELINE_TEST_MYSQLD names another server."""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pymysql
import pytest

from fenceline.attach.live_topology import live_topology
from fenceline.attach.probes import ControllerNetwork, LiveClient
from fenceline.attach.settings import AttachError
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until
from fenceline.model.event import Request
from fenceline.model.load import load_topology
from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.client import ClientObserver
from tests.attach.sample import VIP, settings
from tests.clocks import WAIT_TIMEOUT_S
from tests.observe.mysql_helpers import topology

MYSQLD = Path(os.environ.get("FENCELINE_TEST_MYSQLD") or Path(sys.prefix, "mysql", "bin", "mysqld"))
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(not MYSQLD.exists(), reason="needs MySQL: run script/install-test-tools"),
]
MAX_CONNECT_ERRORS = 100
#: The server never blocks 127.0.0.1, so each test has an address of its own.
ADDRESSES = (f"127.0.0.{number}" for number in range(2, 255))


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("mysql")
    with socket.create_server(("127.0.0.1", 0)) as sock:
        port = sock.getsockname()[1]
    (folder / "nsswitch.conf").write_text("hosts: files\n")  # or it would ask DNS for its clients' names
    (folder / "init.sql").write_text("CREATE USER app IDENTIFIED BY 'example';\nGRANT SELECT ON *.* TO app;\n")
    command = ["bwrap", "--dev-bind", "/", "/", "--ro-bind", folder / "nsswitch.conf", "/etc/nsswitch.conf"]
    command += ["--die-with-parent", MYSQLD, "--no-defaults", "--user=root", f"--datadir={folder}/data"]
    subprocess.run([*command, "--initialize-insecure"], check=True, capture_output=True)
    command += ["--mysqlx=0", "--socket=socket", f"--port={port}", "--bind-address=127.0.0.1"]
    log, pid_file = folder / "error.log", folder / "pid"
    command += [f"--init-file={folder}/init.sql", f"--log-error={log}", f"--pid-file={pid_file}"]
    log.touch()
    with subprocess.Popen(command) as process:
        try:
            poll_until(HOST_CLOCK, lambda: "ready for connections" in log.read_text(), 120, "MySQL")
            yield SimpleNamespace(port=port, log=log, pid=int(pid_file.read_text()))
        finally:
            process.kill()


@pytest.fixture
def source(monkeypatch):
    """The address from which the test's probes come."""
    address = next(ADDRESSES)

    def tcp_socket(_network, family):
        sock = socket.socket(family)
        sock.bind((address, 0))
        return sock

    monkeypatch.setattr(ControllerNetwork, "tcp_socket", tcp_socket)
    return address


def handshake_errors(server, address):
    with pymysql.connect(host="127.0.0.1", port=server.port, user="app", password="example") as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT count_handshake_errors FROM performance_schema.host_cache WHERE ip = %s", [address])
        return cursor.fetchone()[0]


def attached_client(url, log, loop):
    written = settings(services={"web": {"addresses": {VIP: VIP}, "probe": url, "probe_interval": "10ms"}})
    return LiveClient(live_topology(load_topology("web-iscsi"), written), written, log, loop)


def own_client(port, log, loop, protocol, request=None, login=DEFAULT_LOGIN):
    described = topology(port)
    service = described.services["mysql"]
    service.protocol, service.probe_request, service.login = protocol, request, login
    service.probe_interval_s, service.daemon.process_name = 0.01, "mysqld"
    return ClientObserver(ControllerNetwork(), described, log, loop)


def wait_for_replies(log, count, ok=True):
    numbers, since_ns = itertools.count(1), log.clock.now_ns()

    def is_last(event):
        return isinstance(event, Request) and event.ok == ok and event.sent_ns > since_ns and next(numbers) == count

    log.wait_for(is_last, WAIT_TIMEOUT_S, f"{count} replies")


CLIENTS = {
    "attached": lambda port, *rest: attached_client(f"mysql://127.0.0.1:{port}", *rest),
    "ready": lambda *arguments: own_client(*arguments, "ready", "mysql"),
    "tcp": lambda *arguments: own_client(*arguments, "tcp"),
    "login": lambda *arguments: own_client(*arguments, "mysql", login=Login(user="app", password="example")),
    "tls": lambda *arguments: own_client(*arguments, "mysql", login=Login(user="app", password="example", tls=True)),
}


# An address gets one of three authentication plug-ins at random, so the probe without an account has several.
@pytest.mark.parametrize("kind", [*CLIENTS, *["attached"] * 3])
def test_a_probe_is_neither_blocked_nor_logged(server, source, log, loop, kind):
    lines = server.log.read_text().count("\n")
    client = CLIENTS[kind](server.port, log, loop)
    client.start()
    wait_for_replies(log, MAX_CONNECT_ERRORS + 50)
    client.stop()
    errors = {event.error for event in log.events() if isinstance(event, Request) and not event.ok}
    assert all("within 1 s" in error for error in errors)  # on a busy host
    assert handshake_errors(server, source) < MAX_CONNECT_ERRORS / 4  # the end cuts the open probes off
    assert server.log.read_text().count("\n") - lines < 50


def test_the_probe_fails_while_the_server_hangs(server, source, log, loop):
    client = CLIENTS["attached"](server.port, log, loop)
    client.start()
    wait_for_replies(log, 1)
    os.kill(server.pid, signal.SIGSTOP)
    try:
        wait_for_replies(log, 1, ok=False)
        since_ns = log.clock.now_ns()
        wait_for_replies(log, 60, ok=False)
        assert not any(isinstance(each, Request) and each.ok and each.t_ns > since_ns for each in log.events())
    finally:
        os.kill(server.pid, signal.SIGCONT)
    wait_for_replies(log, 20)
    client.stop()


@contextlib.contextmanager
def slow_route(port, source, delay_s):
    """Yield a port that leads to ``port``, and delays all that the server sends."""

    def copy(sender, recipient, delay_s):
        with contextlib.suppress(OSError):
            while data := sender.recv(65536):
                time.sleep(delay_s)
                recipient.sendall(data)
        with contextlib.suppress(OSError):
            recipient.shutdown(socket.SHUT_RDWR)

    def forward(client):
        with client, socket.create_connection(("127.0.0.1", port), None, (source, 0)) as upstream:
            threading.Thread(target=copy, args=(client, upstream, 0), daemon=True).start()
            copy(upstream, client, delay_s)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=forward, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0), backlog=512) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


def test_probes_that_time_out_on_a_slow_network_are_not_counted(server, source, log, loop, monkeypatch):
    monkeypatch.setattr("fenceline.observe.client.PROBE_TIMEOUT_S", 0.1)
    with slow_route(server.port, source, 0.2) as port:
        client = CLIENTS["attached"](port, log, loop)
        client.start()
        wait_for_replies(log, MAX_CONNECT_ERRORS + 50, ok=False)
        errors = handshake_errors(server, source)
        client.stop()
    assert errors == 0


def test_a_tcp_probe_of_an_attached_mysql_is_refused(server, log, loop):
    with pytest.raises(AttachError, match=r"services\.web\.probe: tcp://.* write mysql://"):
        attached_client(f"tcp://127.0.0.1:{server.port}", log, loop).start()
    assert not log.events()
