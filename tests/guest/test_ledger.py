"""The append workload's server and client, over a real socket."""

from __future__ import annotations

import contextlib
import fcntl
import os
import socket
import subprocess
import sys
import threading
from pathlib import Path
from types import SimpleNamespace as Thing

import pytest

from fenceline.guest.ledger import Ledger, handle_request
from fenceline.model.login import DEFAULT_LOGIN
from fenceline.observe.append_client import AppendClient
from fenceline.observe.http_writer import parse_record, parse_records
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.judge import logs

DAEMON = Path(__file__).parents[2] / "harness" / "fenceline" / "guest" / "ledger.py"


class _Host:
    entered = staticmethod(contextlib.nullcontext)
    tcp_socket = staticmethod(socket.socket)


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


def test_responses(tmp_path):
    ledger = Ledger(str(tmp_path / "ledger.txt"), True)
    assert handle_request(ledger, b"GET", b"/", b"") == (200, b"")
    assert handle_request(ledger, b"POST", b"/append", b"7")[0] == 200
    assert handle_request(ledger, b"POST", b"/append", b"seven")[0] == 400
    assert handle_request(ledger, b"DELETE", b"/", b"")[0] == 404
    assert handle_request(ledger, b"GET", b"/ledger", b"")[1].split() == [b"7", socket.gethostname().encode(), b"1"]


@pytest.mark.parametrize("sync", [True, False])
def test_synced_records_are_read_from_the_storage_and_not_from_the_page_cache(tmp_path, monkeypatch, sync):
    """Regression: durability passed although an async NFS export had lost records."""
    path = tmp_path / "ledger.txt"
    ledger = Ledger(str(path), sync)
    ledger.append(7)

    def reveal_loss(fd, *advice):
        assert advice == (0, 0, os.POSIX_FADV_DONTNEED)
        path.write_bytes(b"")

    monkeypatch.setattr(os, "posix_fadvise", reveal_loss)
    assert (ledger.read() == b"") is sync


def test_a_failed_write_is_not_acknowledged(tmp_path):
    ledger = Ledger(str(tmp_path / "ledger.txt"), True)
    ledger._fd = -1
    assert handle_request(ledger, b"POST", b"/append", b"7")[0] == 500


def test_a_partial_record_is_removed_when_the_disk_is_full(tmp_path, monkeypatch):
    """Regression: a full disk left the partial line '3136 gfs', which no client had written."""
    ledger, write = Ledger(str(tmp_path / "ledger.txt"), True), os.write
    assert handle_request(ledger, b"POST", b"/append", b"7")[0] == 200
    with monkeypatch.context() as full:
        full.setattr(os, "write", lambda fd, data: write(fd, data[:3] if fd == ledger._fd else data))
        assert handle_request(ledger, b"POST", b"/append", b"8")[0] == 500
    assert handle_request(ledger, b"POST", b"/append", b"9")[0] == 200
    assert parse_records(ledger.read().decode()) == [[7, socket.gethostname(), 1], [9, socket.gethostname(), 3]]


def test_a_shared_file_gets_a_temporary_file_per_record_and_cleans_up(tmp_path, monkeypatch):
    """Creating the temporary file needs the lock manager. Leftovers of a dead node are removed at the start."""
    left = tmp_path / f"ledger.txt.{socket.gethostname()}.9"
    left.write_text("x")
    other = tmp_path / "ledger.txt.another-node.9"
    other.write_text("x")
    opened_paths = []
    opened = os.open
    monkeypatch.setattr(os, "open", lambda path, *rest: opened_paths.append(str(path)) or opened(path, *rest))
    ledger = Ledger(str(tmp_path / "ledger.txt"), True, True)
    assert not left.exists() and other.exists()
    assert handle_request(ledger, b"POST", b"/append", b"7")[0] == 200
    opened_paths = [
        path for path in opened_paths if path.startswith(str(tmp_path))
    ]  # another test's thread may open something, too
    assert opened_paths[-1] == str(tmp_path / f"ledger.txt.{socket.gethostname()}.1")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["ledger.txt", other.name]


def test_no_record_is_written_if_its_temporary_file_fails(tmp_path):
    ledger = Ledger(str(tmp_path / "ledger.txt"), True, True)
    ledger._temporary_prefix = str(tmp_path / "no-such-folder" / "x")
    assert handle_request(ledger, b"POST", b"/append", b"7")[0] == 500
    assert handle_request(ledger, b"GET", b"/ledger", b"") == (200, b"")


@pytest.mark.parametrize("shared", [True, False])
def test_an_append_to_a_shared_file_holds_the_lock(tmp_path, shared):
    """Two nodes that append at the same moment would overwrite each other's records on GFS2."""
    path = tmp_path / "ledger.txt"
    ledger, answers = Ledger(str(path), True, shared), []
    append = threading.Thread(target=lambda: answers.append(handle_request(ledger, b"POST", b"/append", b"7")))
    with path.open("rb") as other_node:
        fcntl.flock(other_node, fcntl.LOCK_EX)
        append.start()
        append.join(0.3 if shared else WAIT_TIMEOUT_S)
        assert (path.read_bytes() == b"") == shared == (answers == [])
    append.join(WAIT_TIMEOUT_S)
    assert answers == [(200, b"")] and path.read_bytes().startswith(b"7 ")
    with path.open("rb") as other_node:  # the lock has been released
        fcntl.flock(other_node, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_no_record_is_written_without_the_lock_and_a_failure_releases_it(tmp_path, monkeypatch):
    path = tmp_path / "ledger.txt"
    ledger = Ledger(str(path), True, True)
    write = os.write
    monkeypatch.setattr(os, "write", lambda fd, data: 0 if fd == ledger._fd else write(fd, data))
    assert handle_request(ledger, b"POST", b"/append", b"7") == (500, b"a part of the record was written")
    with path.open("rb") as other_node:
        fcntl.flock(other_node, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def refuse(*_):
        raise OSError("no locks available")

    monkeypatch.setattr(fcntl, "flock", refuse)
    assert handle_request(ledger, b"POST", b"/append", b"8") == (500, b"no locks available")
    assert path.read_bytes() == b""


def test_records_are_acknowledged_and_read_back(tmp_path, port):
    daemon = subprocess.Popen(
        [sys.executable, "-S", str(DAEMON), str(tmp_path / "ledger.txt"), str(port), str(tmp_path / "pid"), "1", "0"]
    )
    log = EventLog()
    loop = ObserverLoop(log)
    assert AppendClient(_Host(), logs.topology(), log, loop).services == ()  # nginx is not an append workload
    daemon_settings = Thing(port=port, supports_appends=True)
    service = Thing(
        vip=Thing(address="127.0.0.1"),
        daemon=daemon_settings,
        protocol="http",
        question=None,
        asked_every=None,
        port=port,
        active="one",
        fronts=(),
        endpoints=(),
        login=DEFAULT_LOGIN,
        client=None,
        supports_appends=True,
        records=None,
    )
    client = AppendClient(_Host(), Thing(services={"web": service}, nodes={"rs-01": 1}), log, loop)
    try:
        eventually((tmp_path / "pid").exists, "the daemon to begin")
        assert Path(f"/proc/{daemon.pid}/comm").read_text() == "ledger\n"  # the name by which a fault finds it
        client.start()
        log.wait_for(
            lambda event: event.kind == "append" and event.data["ok"] and event.data["id"] >= 3,
            WAIT_TIMEOUT_S,
            "records",
        )
        assert client.read_back("web")
        read = next(event for event in log.events() if event.kind == "ledger.read")
        assert [record[0] for record in read.data["records"]][:3] == [1, 2, 3]
        daemon.kill()
        daemon.wait(WAIT_TIMEOUT_S)
        log.wait_for(lambda event: event.kind == "append" and not event.data["ok"], WAIT_TIMEOUT_S, "a failure")
        assert not client.read_back("web")
    finally:
        daemon.kill()
        daemon.wait(WAIT_TIMEOUT_S)
        client.stop()
        loop.stop()
    assert log.events()[-1].kind in ("ledger.unread", "append")
    assert not [event for event in log.events() if event.kind == "broken"]


def test_parsing_records():
    assert parse_record("5 rs-01 7") == [5, "rs-01", 7]
    assert parse_record("\x00\x00") == [None, "\x00\x00", None]
    assert parse_records("1 a 1\n" + "\x00" * 300 + "4 a 4\n") == [[1, "a", 1], [None, "\x00" * 200, None], [4, "a", 4]]
