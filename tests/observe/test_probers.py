"""The PostgreSQL, Redis, TCP and command probes, with complete, fragmented and invalid replies."""

from __future__ import annotations

import contextlib
import socket
import struct
import weakref
from types import SimpleNamespace as Thing

import pytest
import scramp

from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.client import ClientObserver
from fenceline.observe.dialogue import Answer, HttpDialogue
from fenceline.observe.pgsql import PgsqlDialogue
from fenceline.observe.probers import PROBERS
from fenceline.observe.redis import RedisDialogue
from fenceline.observe.text import TextDialogue
from tests.clocks import WAIT_TIMEOUT_S
from tests.observe.mysql_helpers import run_dialogue
from tests.observe.pgsql_helpers import ONE_COLUMN, READY, message

LOGIN = message(b"R", b"\0\0\0\0") + message(b"S", b"server_version\x0015.10\0") + message(b"K", b"12345678") + READY
ROW = ONE_COLUMN + message(b"D", struct.pack("!Hi", 1, 5) + b"db-01") + message(b"C", b"SHOW\0") + READY
ERROR = message(b"E", b"SFATAL\0C57P03\0Mthe database system is starting up\0\0")


@pytest.mark.parametrize("step", [1, 7, 1000])
def test_a_complete_dialogue_with_postgresql(step):
    dialogue = PgsqlDialogue("pgsql", "show cluster_name")
    assert dialogue.opening[:8] == struct.pack("!II", len(dialogue.opening), 196608)
    assert b"user\0postgres\0database\0postgres\0" in dialogue.opening
    assert run_dialogue(dialogue, LOGIN, step) == (message(b"Q", b"show cluster_name\0"), None)
    assert run_dialogue(dialogue, ROW, step) == (b"", Answer(True, "db-01"))


def test_a_null_value_names_no_node():
    dialogue = PgsqlDialogue("pgsql")
    dialogue.feed(LOGIN)
    assert dialogue.feed(ONE_COLUMN + message(b"D", struct.pack("!Hi", 1, -1)) + READY) == Answer(True, None)


@pytest.mark.parametrize(
    ("raw", "error"),
    [
        (ERROR, "error 57P03: the database system is starting up"),
        (LOGIN + ERROR, "error 57P03: the database system is starting up"),
        (message(b"R", b"\0\0\0\x0a"), "PostgreSQL wants a password: give the application a login"),
    ],
)
def test_postgresql_errors(raw, error):
    assert run_dialogue(PgsqlDialogue("pgsql"), raw, 1000)[1] == Answer(
        False, error=error, needs_login="password" in error
    )


@pytest.mark.parametrize(("raw", "is_ready"), [(message(b"R", b"\0\0\0\x0a"), True), (ERROR, False)])
def test_a_postgresql_that_wants_a_password_is_ready_and_one_that_starts_is_not(raw, is_ready):
    assert run_dialogue(PROBERS["ready"].dialogue("pgsql", "pgsql"), raw, 1000)[1].ok is is_ready


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        ([b""], "closed before"),
        ([LOGIN, b""], "closed before"),
        ([b"HTTP/1.0 400"], "not an answer"),
        ([b"R\0\0\0\0"], "not an answer"),
        ([message(b"S", bytes(1 << 19))] * 3, "too long"),
    ],
)
def test_invalid_postgresql_replies(parts, words):
    dialogue = PgsqlDialogue("pgsql")
    with pytest.raises(ValueError, match=words):
        for part in parts:
            dialogue.feed(part)


def test_postgresql_gets_a_farewell_only_after_a_login():
    assert run_dialogue(PgsqlDialogue("pgsql"), LOGIN + ROW, 1)[1].farewell == message(b"X", b"")
    assert PgsqlDialogue("pgsql").feed(message(b"R", b"\0\0\0\x05salt")).farewell == b""


def scram_exchange() -> tuple[PgsqlDialogue, scramp.core.ScramServer, bytes]:
    """Return a probe with the password "pencil" that has begun to log in, its server, and its first message."""
    mechanism = scramp.ScramMechanism()
    server = mechanism.make_server(lambda user: mechanism.make_auth_info("pencil"))
    dialogue = PgsqlDialogue("pgsql", login=Login(password="pencil"))
    first = dialogue.feed(message(b"R", b"\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0"))
    server.set_client_first(first.partition(b"SCRAM-SHA-256\0")[2][4:].decode())
    return dialogue, server, first


def test_a_login_with_scram_is_the_same_each_time():
    dialogue, server, first = scram_exchange()
    proof = dialogue.feed(message(b"R", b"\0\0\0\x0b" + server.get_server_first().encode()))
    server.set_client_final(proof[5:].decode())
    final = message(b"R", b"\0\0\0\x0c" + server.get_server_final().encode())
    assert dialogue.feed(final + LOGIN + ROW) == Answer(True, "db-01")
    assert scram_exchange()[2] == first


def test_scram_refuses_a_server_that_asks_for_endless_work():
    dialogue, server, _ = scram_exchange()
    challenge = server.get_server_first().replace("i=4096", "i=9000000")
    assert "9000000 iterations" in dialogue.feed(message(b"R", b"\0\0\0\x0b" + challenge.encode())).error


def test_postgresql_without_tls_fails_a_probe_that_requires_it():
    assert PgsqlDialogue("pgsql", login=Login(tls=True)).feed(b"N") == Answer(False, error="PostgreSQL offers no TLS")


def test_redis_gets_only_the_login_and_the_command():
    dialogue = RedisDialogue("cache", login=Login(user="app", password="a b"))
    assert dialogue.opening == b"*3\r\n$4\r\nAUTH\r\n$3\r\napp\r\n$3\r\na b\r\n"
    assert dialogue.feed(b"+OK\r\n") == b"PING\r\n"
    refused = RedisDialogue("cache", login=Login(password="wrong"))
    assert refused.feed(b"-WRONGPASS invalid\r\n") == Answer(False, error="WRONGPASS invalid")


@pytest.mark.parametrize("step", [1, 100])
@pytest.mark.parametrize(
    ("raw", "answer"),
    [
        (b"+PONG\r\n", Answer(True, "PONG")),
        (b"$5\r\ndb-01\r\n", Answer(True, "db-01")),
        (b"$-1\r\n", Answer(True)),
        (b":1\r\n", Answer(True)),
        (b"-LOADING Redis is loading\r\n", Answer(False, error="LOADING Redis is loading")),
    ],
)
def test_redis(raw, answer, step):
    dialogue = RedisDialogue("cache")
    assert dialogue.opening == b"PING\r\n" and run_dialogue(dialogue, raw, step) == (b"", answer)


@pytest.mark.parametrize(
    ("parts", "words"),
    [
        ([b""], "closed before"),
        ([b"HTTP/1.0 400\r\n"], "not an answer"),
        ([b"$x\r\n"], "not an answer"),
        ([b"+" + bytes(1 << 20)], "too long"),
        ([b"*1\r\n" * 10000], "not an answer"),
    ],
)
def test_invalid_redis_replies(parts, words):
    dialogue = RedisDialogue("cache")
    with pytest.raises(ValueError, match=words):
        for part in parts:
            dialogue.feed(part)


@pytest.mark.parametrize("make", [PgsqlDialogue, RedisDialogue])
def test_an_abandoned_probe_is_freed(make):
    dialogue = make("db")
    assert dialogue.opening
    client = weakref.ref(dialogue._client)
    del dialogue
    assert client() is None


@pytest.mark.parametrize("step", [1, 100])
def test_a_text_probe_ends_as_soon_as_the_text_has_arrived(step):
    dialogue = TextDialogue("coord", "Mode: ", "srvr")
    assert dialogue.opening == b"srvr"
    assert run_dialogue(dialogue, b"Zxid: 0x0\nMode: follower\n", step) == (b"", Answer(True))


@pytest.mark.parametrize("parts", [[b"not currently serving requests\n", b""], [b""], [b"Mode:", bytes(1 << 16)]])
def test_a_text_probe_fails_without_the_text(parts):
    dialogue = TextDialogue("coord", "Mode: ", "srvr")
    answer = [dialogue.feed(part) for part in parts][-1]
    assert not answer.ok and answer.error.startswith(f"expected 'Mode: ', but the reply is '{parts[0].decode()[:5]}")


def test_a_custom_http_path():
    assert HttpDialogue("web", "/health").opening.startswith(b"GET /health HTTP/1.0\r\n")


def test_a_tcp_probe_only_connects(log, loop):
    with socket.create_server(("127.0.0.1", 0), backlog=128) as server:
        service = Thing(
            vip=Thing(address="127.0.0.1"),
            port=server.getsockname()[1],
            protocol="tcp",
            probe_request=None,
            is_probed=False,
            probe_interval_s=None,
            active="one",
            fronts=(),
            endpoints=(),
            login=DEFAULT_LOGIN,
            client=None,
        )
        observer = ClientObserver(
            Thing(tcp_socket=socket.socket), Thing(services={"x": service}, nodes={}, probe_interval=None), log, loop
        )
        observer.start()
        try:
            observer.wait_answering("x", WAIT_TIMEOUT_S)
        finally:
            observer.stop()
    assert not [event for event in log.events() if event.kind == "broken"]


@pytest.mark.parametrize(
    ("line", "ok", "node", "error"),
    [
        ('echo "rs-02 $ADDRESS:$PORT $SERVICE"', True, "rs-02", None),
        ("echo nobody", True, None, None),
        ("echo no, thanks; exit 3", False, None, "the command ended with 3: no, thanks"),
        ("sleep 30", False, None, "connected, but no answer within 1 s"),
        ("exec >&-; sleep 30", False, None, "connected, but no answer within 1 s"),
    ],
)
def test_a_command_probe(log, loop, line, ok, node, error):
    service = Thing(
        vip=Thing(address="127.0.0.1"),
        port=7,
        protocol="command",
        probe_request=line,
        is_probed=False,
        probe_interval_s=None,
        active="one",
        fronts=(),
        endpoints=(),
        login=DEFAULT_LOGIN,
        client=None,
    )
    inside = Thing(tcp_socket=socket.socket, entered=contextlib.nullcontext)
    observer = ClientObserver(
        inside, Thing(services={"x": service}, nodes={"rs-02": 1}, probe_interval=None), log, loop
    )
    observer.start()
    try:
        event, _ = log.wait_for(lambda event: event.kind == "reply", WAIT_TIMEOUT_S, "an answer")
    finally:
        observer.stop()
    assert (event.data["ok"], event.sender, event.error) == (ok, node, error)
    assert not [event for event in log.events() if event.kind == "broken"]
