"""The steps of the append workload, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, Undecided
from fenceline.steps import append_workload
from tests.steps.colours import green, red


@pytest.fixture
def write(stage):
    class Client:
        services = ("web",)
        records: list = []

        def read_back(self, service):
            stage.run.log.record(
                "client",
                None,
                "ledger.read",
                {"service": service, "sent_ns": stage.clock.now_ns(), "from": None, "records": list(self.records)},
            )

    stage.cluster.append_client = Client()

    def go(number, ok=True):
        stage.run.log.record(
            "client",
            "rs-01" if ok else None,
            "append",
            {
                "service": "web",
                "id": number,
                "ok": ok,
                "sent_ns": stage.clock.now_ns() - 1,
                "from": "rs-01",
                "error": None,
            },
        )
        stage.cluster.append_client.records = [*stage.cluster.append_client.records, [number, "rs-01", number]]

    return go


def test_records_acknowledged(stage, write):
    for number in range(1, 4):
        write(number)
    green(append_workload.records_acknowledged, stage, "3", "web", "0.2")
    with pytest.raises(FaultError, match="4 acknowledged records"):
        append_workload.records_acknowledged(stage, "4", "web", "0.2")


def test_more_records_acknowledged(stage, write):
    for number in range(1, 4):
        write(number)
    red(append_workload.more_records_acknowledged, stage, "1", "web", "0.1", match="1 more acknowledged")
    stage.clock.soon(4.9, write, 4)
    green(append_workload.more_records_acknowledged, stage, "1", "web", "5")


def test_more_records_on_an_overloaded_host(stage, write):
    def late():
        stage.run.log.record("host", None, "host.waited", {"over": 0.5, "seconds": {"rs-01": 0.5}})
        write(7)

    stage.clock.soon(0.3, late)
    stage.clock.soon(0.6, write, 8)
    with pytest.raises(Undecided, match="2 more acknowledged records .* waited for a CPU of the host"):
        append_workload.more_records_acknowledged(stage, "2", "web", "0.4")


def test_repeated_record_counts_once(stage, write):
    write(1)
    event, enough = stage.run.log.events()[-1], append_workload._acknowledged("web", 2)
    assert not enough(event) and not enough(event)


def test_nothing_and_something_lost(stage, write):
    write(1)
    write(2)
    green(append_workload.nothing_lost, stage, "web")
    red(append_workload.something_lost, stage, "web")
    stage.cluster.append_client.records = [[1, "rs-01", 1]]
    red(
        append_workload.nothing_lost,
        stage,
        "web",
        match="no lost acknowledgement: 1 acknowledged records of web were lost",
    )
    green(append_workload.something_lost, stage, "web")
