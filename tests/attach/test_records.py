"""A client writes to an attached cluster only if attach.yaml says how, and then the judge checks those writes."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.attach.live_topology import live_topology
from fenceline.attach.probes import ControllerNetwork
from fenceline.attach.settings import AttachError
from fenceline.core.errors import ClusterError
from fenceline.model.evidence import Evidence, available_evidence
from fenceline.model.load import load_topology
from fenceline.observe.append_client import AppendClient
from fenceline.observe.log import EventLog
from tests.attach.sample import KEY, VIP, raw_settings, settings
from tests.attach.stub_nodes import StubSession
from tests.clocks import WAIT_TIMEOUT_S

HTTP = {"write": {"http": "/@record@"}, "read": {"http": "/"}}


def attached(records, **changes):
    service = raw_settings()["services"]["web"] | {"records": records} | changes.pop("service", {})
    return live_topology(load_topology("web-iscsi"), settings(services={"web": service}, **changes))


def client_of(tmp_path):
    file = tmp_path / "records"
    topology = attached({"write": {"command": f"echo @record@ >>{file}"}, "read": {"command": f"cat {file}"}})
    agents = SimpleNamespace(holdings_of=lambda node: [f"address {VIP}"], leaders=list)
    session = StubSession("rs-01", tmp_path, {})
    nodes = SimpleNamespace(topology=topology, agents=agents, is_running=bool, session=lambda node: session)
    return AppendClient(ControllerNetwork(), topology, EventLog(), None, cluster=nodes), file


def test_nothing_is_written_by_default():
    topology = attached(None)
    assert not topology.services["web"].supports_appends
    assert Evidence.CLIENT_WRITES not in available_evidence(topology)


def test_declared_writes_are_evidence():
    assert Evidence.CLIENT_WRITES in available_evidence(attached(HTTP))


def test_a_record_of_an_earlier_run_cannot_stand_in_for_a_lost_one(tmp_path):
    client, file = client_of(tmp_path)
    file.write_text("record00000041\nrecord00000007\n")
    client.continue_numbering()
    client.start()
    try:
        client.wait_acknowledged(WAIT_TIMEOUT_S)
    finally:
        client.stop()
    assert file.read_text().split()[2] == "record00000042"


def test_nothing_is_written_unless_the_earlier_records_can_be_read(tmp_path):
    client, file = client_of(tmp_path)
    with pytest.raises(ClusterError, match="the records of web cannot be read: .*No such file"):
        client.continue_numbering()
    assert not file.exists()


@pytest.mark.parametrize(
    ("records", "changes", "message"),
    [
        (HTTP, {"service": {"port": None, "process": None}}, "add addresses and port"),
        (HTTP, {"probe_host": {"ssh": "root@client", "host_key": KEY}}, "a probe_host sends no records"),
        (HTTP | {"read": {"http": "/@adress@"}}, {}, "there is no @adress@"),
    ],
)
def test_records_that_could_not_be_written_are_refused(records, changes, message):
    with pytest.raises((ValueError, AttachError), match=message):
        attached(records, **changes)
