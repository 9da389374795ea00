"""Quorum and ping node faults: the output of corosync-quorumtool and ping that confirms them."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.admin.quorum import parse_device_votes, parse_expected
from fenceline.model.load import load_topology
from tests.fakes import make_cluster

# output on rs-01 of web-iscsi-qdevice
WITH_DEVICE = """\
Quorum information
------------------
Date:             Sat Nov 21 07:43:27 2026
Quorum provider:  corosync_votequorum
Nodes:            2
Node ID:          1
Ring ID:          1.9
Quorate:          Yes

Votequorum information
----------------------
Expected votes:   3
Highest expected: 3
Total votes:      3
Quorum:           2  
Flags:            Quorate Qdevice 

Membership information
----------------------
    Nodeid      Votes    Qdevice Name
         1          1    A,V,NMW rs-01 (local)
         2          1    A,V,NMW rs-02
         0          1            Qdevice
"""  # noqa: W291
WITHOUT = WITH_DEVICE.replace(
    "         0          1            Qdevice\n", "         0          0            Qdevice (votes 1)\n"
)
PING = "4 packets transmitted, {} received, 0% packet loss, time 609ms\n"


@pytest.fixture
def device(tmp_path):
    with make_cluster(load_topology("web-iscsi-qdevice"), tmp_path) as fake_cluster:
        yield fake_cluster


def script_output(cluster, text, *nodes):
    for node in nodes or cluster.topology.cluster_nodes:
        cluster.sessions[node].answer = lambda command: (0, text)


def test_quorumtool_output_is_parsed():
    assert parse_expected(WITH_DEVICE) == 3 and parse_device_votes(WITH_DEVICE) == 1
    assert parse_device_votes(WITHOUT) == 0
    assert parse_expected("Cannot initialize CMAP service") is None and parse_device_votes("") is None


def test_a_stopped_device_is_confirmed_whether_or_not_the_members_notice(device):
    fault = make_fault("quorum-device-stop")
    fault.inject(device)
    assert device.sessions["qnet-01"].commands[-1] == ["systemctl", "stop", "corosync-qnetd.service"]
    script_output(device, WITH_DEVICE)
    script_output(device, WITHOUT, "rs-01")
    script_output(device, "70", "qnet-01")
    with pytest.raises(FaultError, match="corosync-qnetd still runs"):
        fault.confirm(device, 0)
    script_output(device, "", "qnet-01")
    assert not fault.confirm(device, 0)["vote_is_gone"]
    script_output(device, WITHOUT)
    assert fault.confirm(device, 0)["vote_is_gone"]
    fault.heal(device)
    assert device.sessions["qnet-01"].commands[-1] == ["systemctl", "start", "corosync-qnetd.service"]
    with pytest.raises(FaultError, match="to have the quorum device's vote again"):
        fault.confirm_healed(device)
    script_output(device, WITH_DEVICE)
    assert fault.confirm_healed(device)


def test_empty_output_does_not_confirm(device):
    script_output(device, "")
    stop, votes = make_fault("quorum-device-stop"), make_fault("expected-votes", votes=5)
    for check in (stop.confirm_healed, votes.confirm_healed, lambda cluster: votes.confirm(cluster, 0)):
        with pytest.raises(FaultError, match="they report"):
            check(device)


def test_missing_quorum_device_is_refused(cluster):
    with pytest.raises(FaultError, match="web-iscsi has no quorum device"):
        make_fault("quorum-device-stop").inject(cluster)


def test_every_member_must_expect_the_new_votes(device):
    fault = make_fault("expected-votes", votes="7")
    fault.inject(device)
    assert device.sessions["rs-01"].commands[-1] == ["corosync-quorumtool", "-e", "7"]
    script_output(device, WITH_DEVICE.replace("Expected votes:   3", "Expected votes:   7"), "rs-01")
    script_output(device, WITH_DEVICE, "rs-02")
    with pytest.raises(FaultError, match="every member to expect 7 votes"):
        fault.confirm(device, 0)
    script_output(device, WITH_DEVICE.replace("Expected votes:   3", "Expected votes:   7"))
    assert fault.confirm(device, 0)
    with pytest.raises(FaultError, match="every member to expect 3 votes again"):
        fault.confirm_healed(device)
    fault.heal(device)
    assert device.sessions["rs-01"].commands[-1] == ["corosync-quorumtool", "-e", "3"]
    script_output(device, WITH_DEVICE)
    assert fault.confirm_healed(device)


@pytest.mark.parametrize("votes", [0, 65, "many"])
def test_votes_out_of_range(votes):
    with pytest.raises(FaultError, match="votes: "):
        make_fault("expected-votes", votes=votes)


@pytest.fixture
def pinged(tmp_path):
    with make_cluster(load_topology("web-nfs-heartbeat"), tmp_path) as fake_cluster:
        fake_cluster.tables = ""
        fake_cluster.fabric.answer = lambda arguments: fake_cluster.tables
        yield fake_cluster


def test_lost_ping_node_is_confirmed(pinged):
    fault = make_fault("ping-lost", pinged="client")
    fault.inject(pinged)
    ((_, rules),) = pinged.fabric.commands
    assert "ip daddr 192.168.60.9 icmp type echo-request counter name dropped drop" in rules
    script_output(pinged, PING.format(0))
    assert fault.confirm(pinged, 0) == {"answers_to_4_pings": {"node1": 0, "node2": 0}}
    script_output(pinged, PING.format(1), "node2")
    with pytest.raises(FaultError, match="client still answers pings: .*'node2': 1"):
        fault.confirm(pinged, 0)
    script_output(pinged, "ping: command not found")
    with pytest.raises(FaultError, match="node1 can't ping"):
        fault.confirm(pinged, 0)


def test_ping_node_is_healed_when_it_answers(pinged):
    fault = make_fault("ping-lost", pinged="client")
    pinged.tables = "table bridge fl_ping_client\n"
    with pytest.raises(FaultError, match="still there"):
        fault.confirm_healed(pinged)
    fault.heal(pinged)
    assert pinged.fabric.commands[-1][0] == ("nft", "delete", "table", "bridge", "fl_ping_client")
    pinged.tables = ""
    script_output(pinged, PING.format(4))
    assert fault.confirm_healed(pinged)
    script_output(pinged, PING.format(0), "node1")
    with pytest.raises(FaultError, match="client does not answer pings"):
        fault.confirm_healed(pinged)


def test_unknown_ping_node_is_refused(pinged):
    with pytest.raises(FaultError, match="'moon' is in no network that all members share; there are client, node1"):
        make_fault("ping-lost", pinged="moon").inject(pinged)
