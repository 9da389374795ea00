"""The steps of the append workload, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, Undecided
from fenceline.steps import append_workload
from tests.judge.register_logs import RegisterLog
from tests.steps.colours import fault_was, green, interim, reads_again, red


@pytest.fixture
def write(context):
    class Client:
        services = ("web",)
        records: list = []

        def read_back(self, service):
            context.run.log.record(
                "client",
                None,
                "ledger.read",
                {"service": service, "sent_ns": context.clock.now_ns(), "sender": None, "records": list(self.records)},
            )

    context.cluster.append_client = Client()

    def record_append(number, ok=True):
        context.run.log.record(
            "client",
            "rs-01" if ok else None,
            "append",
            {
                "service": "web",
                "id": number,
                "ok": ok,
                "sent_ns": context.clock.now_ns() - 1,
                "sender": "rs-01",
                "error": None,
            },
        )
        context.cluster.append_client.records = [*context.cluster.append_client.records, [number, "rs-01", number]]

    return record_append


def test_records_acknowledged(context, write):
    for number in range(1, 4):
        write(number)
    green(append_workload.records_acknowledged, context, "3", "web", "0.2")
    with pytest.raises(FaultError, match="4 acknowledged records"):
        append_workload.records_acknowledged(context, "4", "web", "0.2")


def test_the_wait_for_records_is_longer_if_a_time_scale_slows_the_writer(context, monkeypatch):
    timeouts_s = []
    monkeypatch.setattr(context, "await_event", lambda predicate, timeout_s, what: timeouts_s.append(timeout_s))
    monkeypatch.setattr(context.clock, "time_scale", 8)
    append_workload.records_acknowledged(context, "500", "web", "90")
    assert timeouts_s == [450]


def test_more_records_acknowledged(context, write):
    for number in range(1, 4):
        write(number)
    fault_was(context, 0)
    red(append_workload.more_records_acknowledged, context, "1", "web", "0.1", match="1 more acknowledged")
    context.clock.soon(4, write, 4)
    green(append_workload.more_records_acknowledged, context, "1", "web", "5")


def test_more_records_on_an_overloaded_host(context, write):
    def late():
        context.run.log.record("host", None, "host.waited", {"period_s": 0.5, "waits_s": {"rs-01": 0.5}})
        write(7)

    context.clock.soon(0.3, late)
    context.clock.soon(0.6, write, 8)
    with pytest.raises(Undecided, match="2 more acknowledged records .* waited 0.3 s for a host CPU"):
        append_workload.more_records_acknowledged(context, "2", "web", "0.4")


def test_repeated_record_counts_once(context, write):
    write(1)
    event, enough = context.run.log.events()[-1], append_workload._acknowledged("web", 2)
    assert not enough(event) and not enough(event)


def test_nothing_and_something_lost(context, write):
    write(1)
    write(2)
    green(append_workload.nothing_lost, context, "web")
    red(append_workload.something_lost, context, "web")
    context.cluster.append_client.records = [[1, "rs-01", 1]]
    red(
        append_workload.nothing_lost,
        context,
        "web",
        match="1 acknowledged records of web are lost",
    )
    green(append_workload.something_lost, context, "web")


def test_a_loss_that_the_replication_allows_is_still_a_loss(judged):
    log = RegisterLog(rpo=10)
    for number in (1, 2, 3):
        log.append(number, number, "rs-01")
    context = judged(
        log.off(3.1, "rs-01", "power_off")
        .append(4, 4, "rs-02")
        .read_back(5, *([n, f"rs-0{1 + n // 4}", n] for n in (1, 4)))
    )
    reads_again(context)
    assert interim(context, "durability").found_nothing
    red(append_workload.nothing_lost, context, "web", match="2 acknowledged records of web are lost")
    green(append_workload.something_lost, context, "web")
