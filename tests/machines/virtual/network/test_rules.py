"""Packet faults in the simulation: the rules that they create, and their effect on frames."""

from __future__ import annotations

from statistics import mean, pstdev
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError, HostError
from fenceline.faults import make_fault
from fenceline.faults.built import BUILT
from fenceline.faults.network.vip import FOREIGN_MAC
from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.packets import Drop, Packets, Shaping
from fenceline.machines.network.sockets import ArpFrames
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.machines.virtual.network.frames import HEADER, Frame
from fenceline.machines.virtual.network.sockets import VirtualPoller
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.machines.virtual.simulation_helpers import Card

MS = 1_000_000
TEST_ETHERTYPE = b"\x88\xb6"


class Faults:
    """A private stub that can be weakly referenced."""


@pytest.fixture
def clock():
    virtual_clock = VirtualClock(seed=5, make_poller=VirtualPoller)
    yield virtual_clock
    virtual_clock.end()


@pytest.fixture
def fabric(clock):
    return VirtualFabric(clock, load_topology("web-iscsi"), seed=5)


@pytest.fixture
def cards(fabric):
    plugged = [Card(fabric, node, "service") for node in ("rs-01", "rs-02")]
    for card in plugged:
        fabric.switches["service"]._port_by_mac[card.mac] = card
    return plugged


@pytest.fixture
def cluster(fabric, clock):
    return SimpleNamespace(
        backend=BUILT,
        fabric=fabric,
        topology=fabric.topology,
        clock=clock,
        log=EventLog(clock=clock),
        faults=Faults(),
    )


def sent(clock, cards, number=400, interval_s=0.005):
    """Send ``number`` frames from the first card to the second. Return their delays in ms, in order of arrival."""
    sent_at, late = {}, []
    sender, other = cards
    arrive = other.deliver

    def deliver(frame):
        if frame.data[12:14] == TEST_ETHERTYPE:
            late.append((int.from_bytes(frame.data[14:18], "big"), clock.now_ns()))

    other.deliver = deliver
    for count in range(number):
        sent_at[count] = clock.now_ns()
        sender.send(other.mac, TEST_ETHERTYPE + count.to_bytes(4, "big"))
        clock.sleep(interval_s)
    clock.sleep(3)
    other.deliver = arrive
    return [(count, (at - sent_at.get(count, at)) / MS) for count, at in late]


def test_delay_jitter_and_order(fabric, cards, clock):
    fabric.shape("rs-02", "service", Shaping(delay=0.05, jitter=0.02))
    arrivals = sent(clock, cards)
    times = [late for _, late in arrivals]
    assert len(arrivals) == 400 and mean(times) == pytest.approx(50.1, abs=2) and 8 < pstdev(times) < 16
    assert [count for count, _ in arrivals] != list(range(400))
    assert [count for count, _ in sent(clock, cards[::-1])] == list(range(400)), "what it sends is not late"
    with pytest.raises(HostError, match="the traffic to rs-02 in service is shaped already"):
        fabric.shape("rs-02", "service", Shaping(rate=100))
    assert fabric.is_shaped("rs-02", "service", "netem") and not fabric.is_shaped("rs-02", "service", "tbf")
    fabric.unshape("rs-02", "service", "netem")
    fabric.unshape("rs-02", "service", "netem")
    assert max(late for _, late in sent(clock, cards)) < 1


def test_duplicates_reordering_and_corruption(fabric, cards, clock):
    fabric.shape("rs-02", "service", Shaping(duplicated=20))
    assert 440 < len(sent(clock, cards)) < 520
    fabric.unshape("rs-02", "service", "netem")
    fabric.shape("rs-02", "service", Shaping(delay=0.02, reordered=30))
    assert 80 < sum(late < 1 for _, late in sent(clock, cards)) < 160
    fabric.unshape("rs-02", "service", "netem")
    fabric.shape("rs-02", "service", Shaping(corrupted=50))
    cards[1].received.clear()
    for _ in range(100):
        cards[0].send(cards[1].mac, TEST_ETHERTYPE + bytes(100))
    clock.sleep(1)
    assert 25 < sum(any(data[16:]) for data in cards[1].received) < 75


def test_losses_come_in_a_row(fabric, cards, clock):
    fabric.shape("rs-02", "service", Shaping(bursts=(5, 20)))
    arrivals = [count for count, _ in sent(clock, cards, 2000)]
    gaps = [after - before - 1 for before, after in zip(arrivals, arrivals[1:], strict=False) if after > before + 1]
    assert 0.12 < 1 - len(arrivals) / 2000 < 0.28 and 3 < mean(gaps) < 7


def test_held_frames_arrive_together(fabric, cards, clock):
    fabric.shape("rs-02", "service", Shaping(period=0.4))
    times = [late for _, late in sent(clock, cards)]
    assert len(times) == 400 and mean(times) == pytest.approx(200, abs=15) and 100 < pstdev(times) < 130


def test_a_rate_limits_a_flood(fabric, cards, cluster):
    fault = make_fault("rate-limit", node="rs-02", network="service", kbit=800)
    with pytest.raises(FaultError, match="not confirmed: 84000 of 84000 bytes passed in 0.4 s"):
        fault.confirm(cluster, 0)
    fault.inject(cluster)
    assert 90_000 < fault.confirm(cluster, 0)["passed_bytes_s"] < 125_000
    with pytest.raises(FaultError, match="rs-02 still receives"):
        fault.confirm_healed(cluster)
    fault.heal(cluster)
    fault.heal(cluster)
    cluster.clock.sleep(1)  # deliver the queued frames
    assert fault.confirm_healed(cluster)["passed_bytes_s"] == 210_000


def test_one_kind_is_dropped_at_the_entry_and_counted_once(fabric, cards, clock):
    fabric.drop_packets("kind", [Drop(Packets("arp"), [("rs-01", "service"), ("rs-02", "service")])])
    assert fabric.has_rules("kind") and fabric.drop_counts("kind") == (0, 0)
    frames = fabric.frames("service", ArpFrames())
    assert not fabric.answers_arp("rs-01", "service", 0.35)
    assert fabric.drop_counts("kind") == (4, 4), "its answers; what we asked is not a machine's"
    cards[1].send(body=b"\x08\x06")
    clock.sleep(1)
    assert frames.read() is None, "who looks on sees what passed"
    watch = [Watch(fabric.tap("rs-02", "service"), fabric.mac("rs-01", "service"))]
    assert fabric.count_frames(watch, 1.0, cards[0].send) == [1], "another kind passes"
    fabric.remove_rules("kind")
    assert fabric.answers_arp("rs-01", "service", 0.5) and not fabric.has_rules("kind")


def test_a_share_is_dropped_from_any_sender(fabric, cards, clock):
    fabric.drop_packets("share", [Drop(Packets())], percent=30)
    fabric.flood("rs-01", "service", 100_000, 1.0, 100)
    seen, dropped = fabric.drop_counts("share")
    assert seen == 1000 and 230 < dropped < 370


def test_packet_drop_does_not_spare_the_probing_client(cluster, fabric, cards):
    fault = make_fault("packet-drop", network="service", percent=30)
    fault.inject(cluster)
    fabric.flood("rs-01", "service", 100_000, 1.0, 100)
    assert fabric.drop_counts(fault._table) == (1000, pytest.approx(300, abs=70))


def test_the_length_of_an_offloaded_packet_is_that_of_its_segments():
    header = HEADER.pack(1, 1, 54, 1448, 34, 16, 0)
    complete, cut = Frame(bytes(9014)), Frame(bytes(9014), header)
    assert complete.packet_length == 9000 and cut.packet_length == 1488
    assert Frame(bytes(300), header).packet_length == 286


def test_an_external_host_answers_for_an_address_until_it_is_unplugged(fabric, cards, cluster, clock):
    service, settings = next(iter(cluster.topology.services.items()))
    vip, fault = settings.vip.address, make_fault("vip-stranger", service=service)
    wire = fabric.frames("service", ArpFrames())
    fault.inject(cluster)
    clock.sleep(0.5)
    assert wire.read()[0][22:32] == bytes.fromhex(FOREIGN_MAC.replace(":", "")) + vip.packed
    cards[0].send(body=bytes.fromhex("08060001080006040001") + cards[0].mac + cards[0].ip + bytes(6) + vip.packed)
    clock.sleep(0.5)
    foreign_mac = bytes.fromhex(FOREIGN_MAC.replace(":", ""))
    assert any(data[:6] == cards[0].mac and data[6:12] == foreign_mac for data in cards[0].received)
    with pytest.raises(FaultError, match="still connected"):
        fault.confirm_healed(cluster)
    fault.heal(cluster)
    fault.heal(cluster)
    assert fault.confirm_healed(cluster) == {"stranger": "gone"}


def test_one_harness_address_can_reach_another(fabric, clock):
    host = fabric.hosts["management"]
    first, other = host.addresses[:2]
    with fabric.udp_socket(other, 161) as unit, fabric.udp_socket(first, 0) as sock:
        sock.settimeout(1)
        sock.sendto(b"state?", (other, 161))
        unit.settimeout(1)
        data, client = unit.recvfrom(100)
        unit.sendto(data.upper(), client)
        assert sock.recv(100) == b"STATE?"
