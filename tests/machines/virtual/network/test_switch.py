"""The simulated switch and its packet faults, with frames between fake ports."""

from __future__ import annotations

import pytest
import yaml

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.machines.drivers import make_fabric
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.fabric import VirtualFabric
from fenceline.machines.virtual.network.frames import HEADER, Frame
from fenceline.machines.virtual.network.switch import LATENCY, NS_PER_BYTE, Port, Rule, Switch
from fenceline.model.load import TopologyError, dump_topology, load_with_overrides, parse_topology

A, B, C = (bytes.fromhex(f"52540000000{number}") for number in (1, 2, 3))
EVERYBODY = b"\xff" * 6


class Card(Port):
    def __init__(self, calendar, mac):
        super().__init__(mac.hex())
        self.mac, self.received, self._calendar = mac, [], calendar

    def deliver(self, frame):
        self.received.append((self._calendar.now, frame.data))


@pytest.fixture
def lan(calendar):
    switch = Switch(calendar, "lan", seed=1)
    cards = [Card(calendar, mac) for mac in (A, B, C)]
    for card in cards:
        switch.plug_in(card)
        switch._port_by_mac[card.mac] = card
    return switch, *cards


def frame(source, target, body=bytes(86)):
    return Frame(target + source + b"\x88\xb5" + body)


def payloads(card):
    return [data[14:] for _, data in card.received]


def test_a_frame_to_an_unknown_card_reaches_all_and_one_to_a_known_card_only_that(lan, calendar):
    switch, a, b, c = lan
    switch._port_by_mac.clear()
    switch.send(a, frame(A, B))
    calendar.run_until(10**6)
    assert len(b.received) == len(c.received) == 1 and not a.received
    switch.send(b, frame(B, A))
    calendar.run_until(2 * 10**6)
    assert len(a.received) == 1 and len(c.received) == 1


def test_a_frame_takes_its_latency_and_its_length(lan, calendar):
    switch, a, b, _ = lan
    switch.send(a, frame(A, EVERYBODY))
    switch.send(a, frame(A, EVERYBODY))  # the cable carries one at a time
    calendar.run_until(10**6)
    assert [when for when, _ in b.received] == [LATENCY + 100 * NS_PER_BYTE, LATENCY + 200 * NS_PER_BYTE]


def test_a_seed_has_its_own_jitter_and_no_frame_overtakes_another(calendar):
    def arrivals(seed):
        switch, started_at = Switch(calendar, "lan", seed, jitter=20_000), calendar.now
        a, b = Card(calendar, A), Card(calendar, B)
        switch.plug_in(a)
        switch.plug_in(b)
        for number in range(50):
            switch.send(a, frame(A, B, bytes([number])))
        calendar.run_until(calendar.now + 10**9)
        assert payloads(b) == [bytes([number]) for number in range(50)]
        return [when - started_at for when, _ in b.received]

    assert arrivals(1) == arrivals(1) != arrivals(2)
    assert min(arrivals(1)) > LATENCY
    assert max(arrivals(1)) <= LATENCY + 20_000 + 50 * 15 * NS_PER_BYTE  # the cable is as fast as without


def test_a_pulled_cable_sends_nothing(lan, calendar):
    switch, a, b, _ = lan
    a.is_up = False
    switch.send(a, frame(A, EVERYBODY))
    calendar.run_until(10**6)
    assert not b.received


def test_a_cut_is_one_way_and_ends_with_its_rule(lan, calendar):
    switch, a, b, c = lan
    switch.add(Rule("cut", frozenset((A,)), frozenset((B,)), loss=1))
    switch.send(a, frame(A, EVERYBODY))
    switch.send(b, frame(B, EVERYBODY))
    calendar.run_until(10**6)
    assert not b.received and len(c.received) == 2 and len(a.received) == 1
    switch.remove("cut")
    switch.send(a, frame(A, B))
    calendar.run_until(2 * 10**6)
    assert len(b.received) == 1


def test_a_rule_for_one_kind_of_packet_leaves_others_alone(lan, calendar):
    switch, a, b, _ = lan
    udp = bytes.fromhex("45000020000040004011000001020304050607081535153600080000") + bytes(40)
    packet = Frame(B + A + b"\x08\x00" + udp)
    switch.add(Rule("totem", match=lambda frame: frame.data[34:38] == bytes.fromhex("15351536"), loss=1))
    switch.send(a, packet)
    switch.send(a, frame(A, B))
    calendar.run_until(10**6)
    assert len(b.received) == 1 and switch.rules[0].lost == 1


def test_loss_is_from_the_seed_and_near_its_share(calendar):
    def lost(seed):
        switch = Switch(calendar, "lan", seed)
        a, b = Card(calendar, A), Card(calendar, B)
        switch.plug_in(a)
        switch.plug_in(b)
        switch.add(Rule("loss", loss=0.3))
        for number in range(1000):
            switch.send(a, frame(A, B, number.to_bytes(4, "big")))
        calendar.run_until(calendar.now + 10**9)
        return payloads(b)

    assert lost(1) == lost(1) != lost(2)
    assert 640 < len(lost(1)) < 760


def test_delay_jitter_and_reordering(lan, calendar):
    switch, a, b, _ = lan
    rule = Rule("slow", delay=10**7, jitter=10**6)
    switch.add(rule)
    for _ in range(50):
        switch.send(a, frame(A, B))
    calendar.run_until(10**9)
    times = [when for when, _ in b.received]
    assert len(times) == 50 and min(times) >= 9 * 10**6 and max(times) < 12 * 10**6
    switch.add(Rule("slow", delay=10**8, reorder=0.5))
    b.received.clear()
    for number in range(50):
        switch.send(a, frame(A, B, number.to_bytes(1, "big")))
    calendar.run_until(2 * 10**9)
    assert len(payloads(b)) == 50 and payloads(b) != sorted(payloads(b))


def test_duplicates_and_corruption(lan, calendar):
    switch, a, b, _ = lan
    switch.add(Rule("twice", duplicate=1))
    switch.send(a, frame(A, B, b"x" * 50))
    calendar.run_until(10**6)
    assert payloads(b) == [b"x" * 50] * 2
    switch.remove("twice")
    switch.add(Rule("noise", corrupt=1))
    b.received.clear()
    switch.send(a, frame(A, B, b"x" * 50))
    calendar.run_until(2 * 10**6)
    (payload,) = payloads(b)
    assert sum(bin(byte ^ ord("x")).count("1") for byte in payload) == 1


def test_a_rate_spreads_frames_and_drops_what_would_wait_too_long(lan, calendar):
    switch, a, b, _ = lan
    switch.add(Rule("thin", rate=100_000, queue=5 * 10**6))
    for _ in range(20):
        switch.send(a, frame(A, B))  # 1 ms each
    calendar.run_until(10**9)
    assert len(b.received) == 6 and switch.rules[0].lost == 14
    assert b.received[1][0] - b.received[0][0] >= 10**6


def test_held_frames_are_delivered_late_and_in_order(lan, calendar):
    switch, a, b, _ = lan
    rule = Rule("hold", holds=True)
    switch.add(rule)
    for number in range(5):
        switch.send(a, frame(A, B, bytes([number])))
    calendar.run_until(10**9)
    assert not b.received
    switch.release(rule)
    calendar.run_until(2 * 10**9)
    assert payloads(b) == [bytes([number]) for number in range(5)]


def test_an_offloaded_checksum_is_filled_in():
    # checksum over the bytes from 14 on, stored at 14 + 6
    left = Frame(B + A + b"\x08\x00" + bytes.fromhex("0102030405060000"), HEADER.pack(1, 0, 0, 0, 14, 6, 0))
    done = left.with_checksum()
    assert done.data[20:22] != bytes(2) and done.header[0] == 0
    assert done.with_checksum() is done


def test_a_network_between_two_sites_has_its_configured_latency_and_bandwidth():
    topology = load_with_overrides(
        "web-iscsi",
        (),
        {"networks": {"heartbeat": {"link_quality": {"latency": "15ms", "jitter": 0, "bandwidth": "8Mbit"}}}},
        "the test",
    )
    clock = VirtualClock()
    try:
        switches = VirtualFabric(clock, topology).switches
        a, b = Card(clock.calendar, A), Card(clock.calendar, B)
        switches["heartbeat"].plug_in(a)
        switches["heartbeat"].plug_in(b)
        switches["heartbeat"].send(a, frame(A, B))
        clock.sleep(1)
    finally:
        clock.end()
    assert [when for when, _ in b.received] == [15_000_000 + 100_000]  # 100 bytes, a microsecond each
    assert (switches["service"].latency, switches["service"].ns_per_byte) == (LATENCY, NS_PER_BYTE)
    assert parse_topology(yaml.safe_load(dump_topology(topology)), "it") == topology
    with pytest.raises(HostError, match=r"networks\.heartbeat\.link_quality: only a network in virtual time"):
        make_fabric("uml", None, "0", topology, None, HOST_CLOCK)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ({"latency": "0.05ms"}, "latency"),  # a machine that runs ahead would be overtaken
        ({"bandwidth": 1000}, "1000 is not a bandwidth"),
        ({"bandwidth": "100M"}, "write for example 100Mbit"),
        ({"bandwidth": "0Gbit"}, "not a bandwidth"),
    ],
)
def test_a_line_that_makes_no_sense_is_refused(line, expected):
    with pytest.raises(TopologyError, match=expected):
        load_with_overrides("web-iscsi", (), {"networks": {"heartbeat": {"link_quality": line}}}, "the test")
