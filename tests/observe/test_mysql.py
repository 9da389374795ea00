"""The MySQL probe against traffic recorded from MariaDB 10.11.19, and the SQL writer against a fake server."""

from __future__ import annotations

import contextlib
import gc
import itertools
import socket
import struct
import threading
import time
import weakref
from types import SimpleNamespace as Thing

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import Timeout
from fenceline.model.daemon import RECORDS_TABLE
from fenceline.observe import database_client
from fenceline.observe.append_client import AppendClient
from fenceline.observe.client import ClientObserver
from fenceline.observe.database_sessions import MysqlSession
from fenceline.observe.dialogue import Answer, ReadinessDialogue
from fenceline.observe.mysql import MysqlDialogue, UnknownUser
from tests.clocks import WAIT_TIMEOUT_S
from tests.observe.mysql_helpers import run_dialogue, topology


def packet(sequence, payload):
    return struct.pack("<I", len(payload) | sequence << 24) + payload


# recorded on node1 of mysql-iscsi
GREETING = bytes.fromhex(
    "640000000a352e352e352d31302e31312e31392d4d6172696144422d302b6465623132753100a1000000277d6151507c447900fef7080200ff"
    "81150000000000001d000000582c7175787c274a7c536a3b006d7973716c5f6e61746976655f70617373776f726400"
)
OK = bytes.fromhex("0700000200000002000000")
HOSTNAME = bytes.fromhex(
    "010000010120000002036465660000000a4040686f73746e616d65000c2d0014000000fd000027000005000003fe0000020006000004056e6f"
    "64653105000005fe00000200"
)
DENIED = bytes.fromhex(
    "49000002ff15042332383030304163636573732064656e69656420666f72207573657220276e6f626f64792740273132372e302e302e312720"
    "287573696e672070617373776f72643a204e4f29"
)
BAD_SQL = bytes.fromhex(
    "2d000001ff1e04233432533232556e6b6e6f776e20636f6c756d6e20276e6f7468696e672720696e202753454c45435427"
)
TOO_MANY = bytes.fromhex("17000000ff1004546f6f206d616e7920636f6e6e656374696f6e73")


@pytest.mark.parametrize("step", [1, 3, 1000])
def test_a_complete_dialogue(step):
    dialogue = MysqlDialogue("mysql")
    login, answer = run_dialogue(dialogue, GREETING, step)
    assert answer is None and login[:4] == struct.pack("<I", len(login) - 4 | 1 << 24) and b"fenceline\0\0" in login
    assert run_dialogue(dialogue, OK, step) == (packet(0, b"\x03SELECT @@hostname"), None)
    assert run_dialogue(dialogue, HOSTNAME, step) == (b"", Answer(True, "node1"))


def answer_to(parts, **options):
    dialogue = MysqlDialogue("mysql", **options)
    return [dialogue.feed(part) for part in parts][-1]


def test_a_probe_logs_out():
    assert answer_to([GREETING, OK, HOSTNAME]).farewell == packet(0, b"\x01")  # COM_QUIT


def test_a_query_without_a_row_fails():
    no_row = HOSTNAME[:-19] + packet(4, b"\xfe\0\0\x02\0")
    assert answer_to([GREETING, OK, no_row]) == Answer(False, error="the query returned no row")


def test_a_probe_without_an_account_gives_up_a_name_with_a_deprecated_plugin():
    user = UnknownUser()
    assert answer_to([GREETING, DENIED], unknown_user=user).needs_login and user.name == "fenceline"
    switch = packet(2, b"\xfesha256_password\0" + b"s" * 20 + b"\0")
    assert answer_to([GREETING, switch, packet(4, DENIED[4:])], unknown_user=user).needs_login
    assert b"fenceline1\0" in answer_to([GREETING], unknown_user=user)


def test_an_abandoned_probe_is_freed():
    dialogue = MysqlDialogue("mysql")
    dialogue.feed(GREETING)
    client = weakref.ref(dialogue._client)
    del dialogue
    gc.collect(0)
    assert client() is None


@pytest.mark.parametrize(
    ("parts", "error"),
    [
        ([TOO_MANY], "error 1040: Too many connections"),
        ([GREETING, DENIED], "error 1045: Access denied for user 'nobody'@'127.0.0.1' (using password: NO)"),
        ([GREETING, OK, BAD_SQL], "error 1054: Unknown column 'nothing' in 'SELECT'"),
    ],
)
def test_server_errors(parts, error):
    dialogue = MysqlDialogue("mysql")
    assert [dialogue.feed(part) for part in parts][-1] == Answer(False, error=error, needs_login="denied" in error)
    without_account = ReadinessDialogue(MysqlDialogue("mysql"))
    assert [without_account.feed(part) for part in parts][-1].ok is ("denied" in error)


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        ([b""], "closed before"),
        ([GREETING, OK, b""], "closed before"),
        ([b"HTTP/1.0 400 Bad Request\r\n\r\n"], "not an answer of MySQL"),
        ([packet(0, b"\x09old")], "not an answer of MySQL"),
        ([packet(0, b"")], "not an answer"),
        ([GREETING, packet(2, b"\x07neither OK nor an error")], "not an answer"),
        ([GREETING, OK, HOSTNAME[:-19] + packet(4, b"\x09short")], "not an answer"),
        ([b"\xff\xff\xff\0", bytes(1 << 20)], "too long"),
    ],
)
def test_invalid_replies(parts, words):
    dialogue = MysqlDialogue("mysql")
    with pytest.raises(ValueError, match=words):
        for part in [*parts, b""]:
            assert not isinstance(dialogue.feed(part), Answer)


class Database:
    """A fake server that behaves like the recorded one. ``rows`` has the inserted rows. If ``silent``, it only
    accepts."""

    def __init__(self) -> None:
        self.rows: list[int] = []
        self.logins: list[bytes] = []
        self.silent = False
        self.socket = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.port = self.socket.getsockname()[1]
        self._peers: list[socket.socket] = []
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                peer = self.socket.accept()[0]
                self._peers.append(peer)
                threading.Thread(target=self._serve, args=(peer,), daemon=True).start()

    def _serve(self, peer: socket.socket) -> None:
        with contextlib.suppress(OSError, struct.error), peer.makefile("rb") as stream:
            if self.silent:
                stream.read(1)
                return
            peer.sendall(GREETING.replace(b"\xfe\xf7", b"\xfe\xff"))  # and offers TLS, as MariaDB 11.4 and later do
            while True:
                length = int.from_bytes(stream.read(3), "little")
                sequence = stream.read(1)
                body = stream.read(length)
                if not sequence:
                    return
                if self.silent:
                    continue
                peer.sendall(self._answer(sequence[0], body))

    def _answer(self, sequence: int, body: bytes) -> bytes:
        if body[:1] != b"\x03":
            self.logins.append(body)
            return packet(sequence + 1, OK[4:])
        if body[1:].startswith(b"SELECT @@hostname"):
            return HOSTNAME
        if body[1:].startswith(b"SELECT id"):
            columns = HOSTNAME[5 : 4 + 1 + 36]
            rows = [
                b"".join(bytes([len(field)]) + field for field in (b"%d" % number, b"node1", b"%d" % index))
                for index, number in enumerate(self.rows, 1)
            ]
            text = columns[4:]
            number = text[:-6] + b"\x08" + text[-5:]  # a column of MYSQL_TYPE_LONGLONG
            parts = [b"\x03", number, text, number, b"\xfe\0\0\x02\0", *rows, b"\xfe\0\0\x02\0"]
            return b"".join(packet(index, part) for index, part in enumerate(parts, 1))
        if body[1:].startswith(b"INSERT"):
            assert f"INSERT INTO {RECORDS_TABLE} ".encode() in body
            self.rows.append(int(body.partition(b"VALUES (")[2].partition(b",")[0]))
        return packet(sequence + 1, OK[4:])

    def close(self) -> None:
        with contextlib.suppress(OSError):  # a second time
            self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()
        for peer in self._peers:
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def database():
    server = Database()
    yield server
    server.close()


class _Host:
    tcp_socket = staticmethod(socket.socket)


def test_the_client_probes_a_database_every_10_ms(log, loop, database):
    observer = ClientObserver(_Host(), topology(database.port), log, loop)
    observer.start()
    try:
        observer.wait_answering("mysql", WAIT_TIMEOUT_S)
        count = itertools.count(1)
        log.wait_for(
            lambda event: event.kind == "reply" and event.data["ok"] and next(count) >= 40, WAIT_TIMEOUT_S, "40 answers"
        )
        database.close()
        # an earlier probe may still have been answered
        refused, _ = log.wait_for(
            lambda event: "refused" in (event.data.get("error") or ""), WAIT_TIMEOUT_S, "a refusal"
        )
        with pytest.raises(Timeout, match="Connection refused"):
            observer.wait_answering("mysql", 0.05, refused.data["sent_ns"])
    finally:
        observer.stop()
    replies = [event for event in log.events() if event.kind == "reply"]
    good = [event for event in replies if event.data["ok"]]
    sent_ns = sorted(event.data["sent_ns"] for event in good)
    assert (sent_ns[-1] - sent_ns[0]) / (len(sent_ns) - 1) > 7e6  # ns; a busy host skips ticks
    assert {event.sender for event in good} == {"node1"}
    assert {event.status for event in replies} == {None}
    assert not [event for event in log.events() if event.kind == "broken"]


def appends(log, ok):
    return [event.data["id"] for event in log.events() if event.kind == "append" and event.data["ok"] is ok]


def test_rows_are_committed_and_read_back(log, loop, database):
    client = AppendClient(_Host(), topology(database.port), log, loop)
    assert client.services == ("mysql",)
    client.start()
    try:
        log.wait_for(lambda event: event.kind == "append" and event.data["id"] >= 3, WAIT_TIMEOUT_S, "rows")
        assert client.read_back("mysql")
        read = next(event for event in log.events() if event.kind == "ledger.read")
        assert read.data["records"][:3] == [[1, "node1", 1], [2, "node1", 2], [3, "node1", 3]]
        assert read.node == read.sender == "node1"
        database.close()
        log.wait_for(lambda event: event.kind == "append" and not event.data["ok"], WAIT_TIMEOUT_S, "a failure")
        assert not client.read_back("mysql")
        assert "refused" in next(event for event in log.events() if event.kind == "ledger.unread").error
    finally:
        client.stop()
    assert set(appends(log, True)) <= set(database.rows) and not set(appends(log, True)) & set(appends(log, False))
    assert not [event for event in log.events() if event.kind == "broken"]


def test_a_silent_database_times_out_and_is_disconnected(log, loop, database, monkeypatch):
    monkeypatch.setattr("fenceline.observe.database_client.APPEND_TIMEOUT_S", 0.5)
    client = AppendClient(_Host(), topology(database.port), log, loop)
    client.start()
    try:
        log.wait_for(lambda event: event.kind == "append" and event.data["ok"], WAIT_TIMEOUT_S, "a row")
        database.silent = True
        event, _ = log.wait_for(
            lambda event: event.kind == "append" and not event.data["ok"] and "timed out" in event.error,
            WAIT_TIMEOUT_S,
            "a failure",
        )
        database.silent = False
        log.wait_for(
            lambda later: later.kind == "append" and later.data["ok"] and later.data["id"] > event.data["id"],
            WAIT_TIMEOUT_S,
            "another",
        )
    finally:
        client.stop()


def test_the_end_does_not_wait_for_a_silent_database(log, loop, database, monkeypatch):
    monkeypatch.setattr("fenceline.observe.database_client.APPEND_TIMEOUT_S", 2 * WAIT_TIMEOUT_S)
    client = AppendClient(_Host(), topology(database.port), log, loop)
    client.start()
    try:
        log.wait_for(lambda event: event.kind == "append" and event.data["ok"], WAIT_TIMEOUT_S, "a row")
        database.silent = True
        started_at = time.monotonic()
    finally:
        client.stop()
    assert time.monotonic() - started_at < WAIT_TIMEOUT_S


def test_a_stop_in_the_middle_of_a_connect_ends_that_thread_for_good(database, monkeypatch):
    """Otherwise its late connection would keep writing beside that of the next start."""
    monkeypatch.setattr("fenceline.observe.database_client.APPEND_TIMEOUT_S", 0.1)
    trying, proceed, connections, ended = threading.Event(), threading.Event(), [], []

    def connect(endpoint, within):
        if not connections:
            connections.append(None)
            trying.set()
            assert proceed.wait(WAIT_TIMEOUT_S)
        connections.append(socket.create_connection(("127.0.0.1", database.port), 5))
        return connections[-1]

    numbers = iter(range(1, 10_000))
    done = threading.Event()
    writer = database_client.DatabaseWriter(
        Thing(connect=connect, log_in=MysqlSession, clock=HOST_CLOCK, balancer=None),
        Thing(
            endpoint=("127.0.0.1", database.port),
            next_number=lambda: next(numbers),
            record_result=lambda *row: (ended.append(row), done.set()),
        ),
    )
    writer.start()
    assert trying.wait(WAIT_TIMEOUT_S)
    late = next(thread for thread in threading.enumerate() if thread.name == "fenceline-database")
    writer.stop()
    writer.start()
    assert done.wait(WAIT_TIMEOUT_S)  # the second one writes
    proceed.set()
    late.join(WAIT_TIMEOUT_S)
    assert not late.is_alive()
    (last,) = [thread for thread in threading.enumerate() if thread.name == "fenceline-database"]
    writer.stop()
    last.join(WAIT_TIMEOUT_S)
    assert all(sock.fileno() == -1 for sock in connections if sock)  # nothing is left open
    assert [row[0] for row in ended] == [row[0] for row in ended if row[2]] and 1 not in database.rows


def test_a_login_is_the_same_from_every_process(database, monkeypatch):
    target = ("127.0.0.1", database.port)
    for pid in (9999, 10000):
        monkeypatch.setattr("os.getpid", lambda pid=pid: pid)
        with socket.create_connection(target) as sock:
            MysqlSession(sock, WAIT_TIMEOUT_S)
    assert len(database.logins) == 2 and len(set(database.logins)) == 1
