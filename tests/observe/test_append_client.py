"""The wait for the first acknowledged write."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.errors import Timeout
from fenceline.observe.append_client import AppendClient
from tests.judge.logs import A, B, farm


@pytest.mark.parametrize("is_second_writable", [True, False])
def test_every_node_must_acknowledge_a_new_write(simulation, is_second_writable):
    log = simulation.log
    client = AppendClient(SimpleNamespace(tcp_socket=None), farm(), log, simulation.loop)

    def append(node, ok):
        log.record(
            "client",
            None,
            "append",
            {"service": "web", "recipient": node, "ok": ok, "sent_ns": 0, "error": "status 500"},
        )

    append(B, True)
    simulation.clock.sleep(1)
    simulation.clock.soon(1, append, B, is_second_writable)
    simulation.clock.soon(2, append, A, True)
    if is_second_writable:
        client.wait_acknowledged(5)
    else:
        with pytest.raises(Timeout, match='"web" to acknowledge a write on rs-02.*last: status 500'):
            client.wait_acknowledged(5)


@pytest.mark.parametrize(("first_id", "inherited"), [(1, []), (9, [[[8, A, 1]]])])
def test_records_from_before_the_log_are_read_at_the_start(simulation, monkeypatch, first_id, inherited):
    log = simulation.log
    monkeypatch.setattr("fenceline.observe.http_writer.HttpWriter.read", lambda *_: (A, [[8, A, 1]]))
    log.record("client", A, "append", {"service": "web", "id": first_id, "ok": True, "sent_ns": 0})
    AppendClient(SimpleNamespace(tcp_socket=None), farm(), log, simulation.loop).read_inherited()
    assert [event.data["records"] for event in log.events() if event.kind == "ledger.inherited"] == inherited
