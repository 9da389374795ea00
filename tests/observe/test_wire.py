"""The wire: frames as scapy makes them, then a real bridge."""

from __future__ import annotations

import os
import socket
import struct
import time
from pathlib import Path

import pytest
from scapy.layers.inet6 import ICMPv6ND_NA, ICMPv6ND_NS, IPv6
from scapy.layers.l2 import ARP, Ether

from fenceline.machines.network.sockets import kernel_timestamp_ns
from fenceline.model.load import load_topology
from fenceline.observe.wire import ArpClaim, Throttle, WireObserver, dissect, who_has
from tests.clocks import WAIT_TIMEOUT_S, eventually, now_ns
from tests.fabrics import plugged, real_fabric, skip_unless

TOPOLOGY = Path(__file__).parents[2] / "topologies" / "web-iscsi.yaml"
VIP, MAC, CLIENT = "192.168.98.244", "52:54:00:fe:01:0b", "192.168.98.9"
ALL = "ff:ff:ff:ff:ff:ff"


def frame(dst=ALL, **arp) -> bytes:
    return bytes(Ether(src=MAC, dst=dst) / ARP(hwsrc=MAC, **arp))


@pytest.mark.parametrize(
    "raw, how",
    [
        (frame(op=1, psrc=VIP, pdst=VIP), "gratuitous"),
        (frame(op=2, psrc=VIP, pdst=VIP, hwdst=ALL), "gratuitous"),
        (frame(op=2, psrc=VIP, pdst=CLIENT), "gratuitous"),  # broadcast: Pacemaker's send_arp does this
        (frame(dst="02:00:00:00:00:01", op=2, psrc=VIP, pdst=CLIENT), "reply"),
        (frame(dst="02:00:00:00:00:01", op=2, psrc=VIP, pdst=CLIENT) + bytes(18), "reply"),  # padded to 60 bytes
    ],
)
def test_claims(raw, how):
    assert dissect(raw) == ArpClaim(VIP, MAC, how)


@pytest.mark.parametrize(
    "raw",
    [
        frame(op=1, psrc=VIP, pdst=CLIENT),  # a request is no claim, although it names its sender
        frame(op=1, psrc="0.0.0.0", pdst=VIP),  # an address probe
        frame(op=1, psrc="0.0.0.0", pdst="0.0.0.0"),
        frame(op=2, psrc=VIP, pdst=VIP)[:40],
        bytes(Ether(src=MAC, dst=ALL, type=0x0800)) + bytes(40),
        frame(op=2, psrc=VIP, pdst=VIP, hwtype=6),
        b"",
    ],
)
def test_no_claims(raw):
    assert dissect(raw) is None


@pytest.mark.parametrize(
    ("source", "message", "how"),
    [
        ("fd00::1", ICMPv6ND_NA(tgt="fd00::1000", S=0), "gratuitous"),
        ("fd00::1", ICMPv6ND_NA(tgt="fd00::1000", S=1), "reply"),
        ("::", ICMPv6ND_NS(tgt="fd00::1000"), "dad"),
        ("fd00::1", ICMPv6ND_NS(tgt="fd00::1000"), None),
    ],
    ids=["announcement", "reply", "duplicate address detection", "request"],
)
def test_ipv6_claims(source, message, how):
    raw = bytes(Ether(src=MAC, dst="33:33:00:00:00:01") / IPv6(src=source, dst="ff02::1") / message)
    assert dissect(raw) == (how and ArpClaim("fd00::1000", MAC, how))
    assert dissect(raw[:-1]) is None


def test_scapy_parses_the_neighbour_solicitation():
    raw = who_has("fd00::1000", "fd00::9", bytes.fromhex("020000000001"))
    request = Ether(raw)
    assert (request[IPv6].dst, request[ICMPv6ND_NS].tgt) == ("ff02::1:ff00:1000", "fd00::1000")
    del request[ICMPv6ND_NS].cksum
    assert bytes(request) == raw


def test_scapy_parses_the_arp_request():
    request = Ether(who_has(VIP, CLIENT, bytes.fromhex("020000000001")))
    assert (request.dst, request.src, request[ARP].op) == (ALL, "02:00:00:00:00:01", 1)
    assert (request[ARP].psrc, request[ARP].pdst, request[ARP].hwsrc) == (CLIENT, VIP, "02:00:00:00:00:01")
    assert dissect(bytes(request)) is None


def test_only_changed_claims_are_logged():
    throttle, ms = Throttle(), 1_000_000
    first, second = ArpClaim(VIP, MAC, "reply"), ArpClaim(VIP, "52:54:00:fe:01:0c", "reply")
    assert [throttle.should_log(first, t * ms) for t in (0, 200, 400, 999, 1000, 1200)] == [
        True,
        False,
        False,
        False,
        True,
        False,
    ]
    assert throttle.should_log(second, 1300 * ms)
    assert throttle.should_log(first, 1310 * ms)  # with two owners, every change of owner is logged
    assert throttle.should_log(ArpClaim(VIP, MAC, "gratuitous"), 1320 * ms)
    assert not throttle.should_log(ArpClaim(VIP, MAC, "gratuitous"), 1330 * ms)


def test_kernel_stamps_become_monotonic():
    first, earlier, second = now_ns(), time.time_ns() - 300_000_000, now_ns()
    data = struct.pack("qq", *divmod(earlier, 1_000_000_000))
    stamp = kernel_timestamp_ns([(socket.SOL_SOCKET, 35, data)])
    assert first - 301_000_000 < stamp < second - 299_000_000
    assert second <= kernel_timestamp_ns([]) <= now_ns()
    # a stamp from the future, after a step of the wall clock: not later than now
    future = struct.pack("qq", *divmod(time.time_ns() + 10_000_000_000, 1_000_000_000))
    assert kernel_timestamp_ns([(socket.SOL_SOCKET, 35, future)]) <= now_ns()


@pytest.fixture
def fabric():
    skip_unless("ip")
    with real_fabric(load_topology(TOPOLOGY)) as created:
        yield created


def test_an_owner_and_its_moves_are_seen(fabric, log, loop):
    """Packet sockets at the far ends of two cables of the service bridge act as the guests."""
    topology = fabric.topology
    bridge = fabric.bridge("service")
    for index, node in enumerate(("rs-01", "rs-02")):
        fabric.ip_batch(
            [
                f"link add g{index} address {fabric.mac(node, 'service')} type veth peer name h{index}",
                f"link set h{index} master {bridge} up",
                f"link set g{index} up",
            ]
        )
    with fabric.entered():
        guests = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) for _ in range(2)]
    for index, guest in enumerate(guests):
        guest.bind((f"g{index}", 0x0806))
        guest.settimeout(WAIT_TIMEOUT_S)
    observer = WireObserver(fabric, topology, log, loop)
    observer.start()
    try:
        request = Ether(guests[0].recv(2048))
        assert (request[ARP].pdst, request[ARP].psrc) == (VIP, CLIENT)
        first, second = (fabric.mac(node, "service") for node in ("rs-01", "rs-02"))
        before = now_ns()
        guests[0].send(
            bytes(Ether(src=first, dst=request.src) / ARP(op=2, hwsrc=first, psrc=VIP, hwdst=request.src, pdst=CLIENT))
        )
        event, _ = log.wait_for(lambda e: e.kind == "arp", WAIT_TIMEOUT_S, "the answer")
        assert (event.node, event.data) == ("rs-01", {"ip": VIP, "mac": first, "how": "reply"})
        assert before <= event.t_ns <= now_ns()
        for _ in range(5):
            guests[1].send(bytes(Ether(src=second, dst=ALL) / ARP(op=1, hwsrc=second, psrc=VIP, pdst=VIP)))
        event, _ = log.wait_for(lambda e: e.kind == "arp" and e.node == "rs-02", WAIT_TIMEOUT_S, "the move")
        assert event.data["how"] == "gratuitous"
        # between two guests: the host's stack would never see it
        guests[0].send(bytes(Ether(src=first, dst=second) / ARP(op=2, hwsrc=first, psrc=VIP, pdst="192.168.98.12")))
        log.wait_for(lambda e: e.kind == "arp" and e.node == "rs-01", WAIT_TIMEOUT_S, "the unicast", event.t_ns + 1)
        log.switch(None)
        guests[0].send(bytes(Ether(src=first, dst=ALL) / ARP(op=1, hwsrc=first, psrc=VIP, pdst=VIP)))
        log.wait_for(lambda e: e.kind == "arp", WAIT_TIMEOUT_S, "the owner in the new segment")
        assert not [e for e in log.events() if e.kind == "broken"]
    finally:
        observer.stop()
        for guest in guests:
            guest.close()


def test_an_announcement_is_seen_on_the_cable_although_the_switch_drops_it(fabric, log, loop):
    """Replies, and announcements that only pass towards this machine, must not be recorded."""
    observer = WireObserver(fabric, fabric.topology, log, loop)
    mac = fabric.mac("rs-02", "service")

    def send_arp(fd, **arp):
        os.write(fd, bytes(Ether(src=mac, dst=ALL) / ARP(hwsrc=mac, psrc=VIP, **arp)))

    observer.start()
    try:
        log.wait_for(
            lambda e: e.kind == "wire.watch" and e.data == {"addresses": [VIP]}, WAIT_TIMEOUT_S, "the watch to begin"
        )
        with plugged(fabric, "rs-01", "service"), plugged(fabric, "rs-02", "service") as second:

            def is_passed_on():  # not until the bridge has seen the carrier of a cable just plugged in
                send_arp(second, op=1, pdst=CLIENT)
                os.write(
                    second,
                    bytes(
                        Ether(src=mac, dst=fabric.mac("rs-01", "service"))
                        / ARP(op=2, hwsrc=mac, psrc=VIP, pdst="192.168.98.11")
                    ),
                )
                return "arp" in [e.kind for e in log.events()]

            eventually(is_passed_on, "the answer")
            fabric.run(
                ["nft", "-f", "-"],
                "table bridge deaf { chain in {\ntype filter hook prerouting priority 0\n"
                f"arp saddr ip {VIP} drop\n}}\n}}\n",
            )
            send_arp(second, op=2, pdst=VIP)
            event, _ = log.wait_for(lambda e: e.kind == "arp.sent", WAIT_TIMEOUT_S, "the announcement on the cable")
            assert (event.node, event.data) == ("rs-02", {"ip": VIP, "mac": mac})
            fabric.run(["nft", "delete", "table", "bridge", "deaf"])
            log.switch(None)
            log.wait_for(lambda e: e.kind == "wire.watch", WAIT_TIMEOUT_S, "the watch in the new segment")
            send_arp(second, op=1, pdst=VIP)
            log.wait_for(
                lambda e: e.kind == "arp" and e.data["how"] == "gratuitous", WAIT_TIMEOUT_S, "it on the bridge"
            )
            sent = [e.node for e in log.events() if e.kind == "arp.sent"]
            assert sent == ["rs-02"]  # not rs-01, to which it was forwarded
    finally:
        observer.stop()
