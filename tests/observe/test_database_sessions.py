"""A session tells a request that the database rejected from one whose result is unknown."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.observe.database_sessions import PgsqlSession, RedisSession, Rejected
from fenceline.observe.pgsql import message

READY = message(b"Z", b"I")


def server(*replies: bytes):
    """Return a socket that receives ``replies``, and is then closed."""
    remaining = iter(replies)
    return SimpleNamespace(sendall=lambda request: None, recv=lambda size: next(remaining, b""))


def row(text: bytes) -> bytes:
    return message(b"D", b"\0\1" + len(text).to_bytes(4, "big") + text) + READY


def error(code: bytes) -> bytes:
    return message(b"E", b"C" + code + b"\0Mno\0\0") + READY


def bulk(text: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(text), text)


def pgsql(*replies: bytes) -> PgsqlSession:
    return PgsqlSession(server(message(b"R", bytes(4)) + READY, row(b"db-01\n"), *replies), 1)


def redis(*replies: bytes) -> RedisSession:
    return RedisSession(server(bulk(b"config_file:/etc/redis/db-01.conf\r\n"), *replies), 1)


@pytest.mark.parametrize(("connect", "text", "nothing"), [(pgsql, row, READY), (redis, bulk, b"$-1\r\n")])
def test_reads(connect, text, nothing):
    session = connect(text(b"17"), nothing, text(b"4 db-01,5 db-02"), text(b"damaged"))
    assert (session.node, session.read(1), session.read(2)) == ("db-01", 17, None)
    assert session.records() == [[4, "db-01", 1], [5, "db-02", 2]]
    with pytest.raises(ValueError):
        session.records()


@pytest.mark.parametrize(
    ("connect", "reply", "is_definite"),
    [
        (pgsql, error(b"25006"), True),
        (pgsql, error(b"57P01"), False),  # the server shuts down, perhaps after the commit
        (pgsql, b"", False),
        (redis, b"-READONLY a replica\r\n", True),
        (redis, b"-ERR other\r\n", False),
        (redis, b"", False),
    ],
)
def test_a_failed_write(connect, reply, is_definite):
    with pytest.raises(ValueError) as caught:
        connect(reply).write(1, 17)
    assert isinstance(caught.value, Rejected) is is_definite
