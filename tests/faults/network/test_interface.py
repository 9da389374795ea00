"""Interfaces that are taken down in the guest, and paths that drop large packets."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from tests.faults.faults_helpers import NODE, inject, ticking


@pytest.mark.parametrize(
    ("addresses", "down"),
    [("kept", "ip link set dev eth0 down"), ("gone", "ip link set dev eth0 down; ip addr flush dev eth0")],
)
def test_interface_is_taken_down_and_brought_up(cluster, addresses, down):
    fault = make_fault("interface-down", node=NODE, networks="heartbeat", addresses=addresses)
    cluster.fabric.arp = set()
    active = cluster.faults.inject(fault)
    assert cluster.sessions[NODE].commands == [down] and active.evidence["cable"] == "in"
    cluster.fabric.arp = {(NODE, "heartbeat")}
    with ticking(cluster):
        cluster.faults.heal(active)
    assert cluster.sessions[NODE].commands[1:] == ["ip link set dev eth0 up; ip addr replace 10.71.1.11/24 dev eth0"]
    assert cluster.machines[NODE].cut == set()


def test_interface_that_still_answers_is_unconfirmed(cluster):
    cluster.fabric.arp = {(NODE, "heartbeat")}
    with pytest.raises(FaultError, match="rs-01 still answers ARP on heartbeat"):
        cluster.faults.inject(make_fault("interface-down", node=NODE, networks="heartbeat"))


def test_unplugged_cable_does_not_confirm_the_fault(cluster):
    fault, since = inject(cluster, "interface-down", node=NODE, networks="heartbeat")
    cluster.machines[NODE].cut.add("heartbeat")
    with pytest.raises(FaultError, match="the cable of rs-01 in heartbeat is unplugged"):
        fault.confirm(cluster, since)


def test_interface_that_stays_down_is_not_healed(cluster):
    cluster.fabric.arp = set()
    with pytest.raises(FaultError, match="does not answer ARP on heartbeat"):
        make_fault("interface-down", node=NODE, networks="heartbeat").confirm_healed(cluster)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"networks": "management"}, "needs the management network"),
        ({"networks": "moon"}, "no network 'moon' in web-iscsi"),
        ({"networks": "heartbeat", "addresses": "lost"}, "not one of kept, gone"),
    ],
)
def test_refused_parameters(cluster, parameters, message):
    with pytest.raises(FaultError, match=message):
        cluster.faults.inject(make_fault("interface-down", node=NODE, **parameters))
    assert cluster.sessions[NODE].commands == []


PING = "{0} packets transmitted, {1} received, 0% packet loss\nrtt min/avg/max/mdev = 0.1/0.2/0.3/0.1 ms\n"


@pytest.mark.parametrize(("small", "big", "is_seen"), [(5, 0, True), (5, 5, False), (0, 0, False), (5, 1, False)])
def test_big_packets_are_lost_and_small_ones_are_not(cluster, small, big, is_seen):
    def answer(command):
        return 0, PING.format(5, small if command[-1] == "56" else big)

    cluster.sessions[NODE].answer = answer
    fault = make_fault("packet-size-drop", network="storage", size=1000)
    if is_seen:
        assert fault.confirm(cluster, 0) == {"pings": "rs-01 pinged rs-02", "small": "5 of 5", "big": "0 of 5"}
        assert [command[-1] for command in cluster.sessions[NODE].commands] == ["56", "1044"]
    else:
        with pytest.raises(FaultError, match="not confirmed"):
            fault.confirm(cluster, 0)


def test_size_drop_needs_a_second_machine(cluster):
    for node in ("rs-02", "san-01"):
        cluster.machines[node].power_off()
    with pytest.raises(FaultError, match="no other machine is running on storage"):
        make_fault("packet-size-drop", network="storage").confirm(cluster, 0)


def test_impact_of_an_mtu_black_hole(web):
    assert make_fault("packet-size-drop", network="service").impact(web) == Impact()
    assert make_fault("packet-size-drop", network="heartbeat").impact(web).dead_links == frozenset(
        {("heartbeat", "rs-01", "rs-02"), ("heartbeat", "rs-02", "rs-01")}
    )
    assert make_fault("packet-size-drop", network="storage").impact(web).ineligible == frozenset({"san-01"})
    # an NFS client is blocked from its first packet on
    files = load_topology("ha-nfs")
    assert make_fault("packet-size-drop", network="service").impact(files).stopped == frozenset(files.services)


def test_interface_has_the_same_impact_as_its_cable(web):
    down = make_fault("interface-down", node=NODE, networks="heartbeat,service").impact(web)
    assert down == make_fault("network-cut", node=NODE, networks="heartbeat,service").impact(web) != Impact()


@pytest.mark.parametrize("size", [599, 1401, "many"])
def test_sizes_out_of_range(size):
    with pytest.raises(FaultError):
        make_fault("packet-size-drop", network="storage", size=size)
