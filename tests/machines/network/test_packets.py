"""Packet filters: the nft expression and the Python matcher must agree."""

from __future__ import annotations

import struct

import pytest

from fenceline.machines.network.packets import Packets, Shaping

VIP = "10.0.0.9"


def packet(protocol: int, body: bytes, target: str = "10.0.0.2", fragment: int = 0) -> bytes:
    head = struct.pack(
        "!BBHHHBBH4s4s",
        0x45,
        0,
        20 + len(body),
        0,
        fragment,
        64,
        protocol,
        0,
        bytes((10, 0, 0, 1)),
        bytes(int(part) for part in target.split(".")),
    )
    return bytes(12) + b"\x08\x00" + head + body


def udp(source: int, target: int, fragment: int = 0) -> bytes:
    return packet(17, struct.pack("!HHHH", source, target, 8, 0), fragment=fragment)


def tcp(source: int, target: int) -> bytes:
    return packet(6, struct.pack("!HH", source, target) + bytes(16))


def arp(sender: str, target: str) -> bytes:
    def ip(text: str) -> bytes:
        return bytes(int(part) for part in text.split("."))

    return bytes(12) + bytes.fromhex("08060001080006040002") + bytes(6) + ip(sender) + bytes(6) + ip(target)


TOTEM = Packets("udp", ((5404, 5408),))
ANSWERS = Packets("tcp", ((2049, 2049),), by_source_port=True)
TWO = Packets("tcp", ((80, 80), (7788, 7799)))


@pytest.mark.parametrize(
    ("packets", "nft", "matching", "others"),
    [
        (Packets(), "", [udp(1, 2), arp("1.2.3.4", "1.2.3.4"), bytes(60)], []),
        (
            TOTEM,
            "udp dport 5404-5408",
            [udp(9, 5404), udp(9, 5408)],
            [udp(5404, 9), udp(9, 5403), tcp(9, 5404), arp("1.2.3.4", "1.2.3.4"), udp(9, 5404, fragment=64)],
        ),
        (ANSWERS, "tcp sport 2049", [tcp(2049, 700)], [tcp(700, 2049), udp(2049, 700)]),
        (TWO, "tcp dport { 80, 7788-7799 }", [tcp(1, 80), tcp(1, 7790)], [tcp(1, 81)]),
        (Packets("vrrp"), "ip protocol 112", [packet(112, bytes(20))], [udp(112, 112)]),
        (Packets("arp"), "ether type arp", [arp("1.2.3.4", "1.2.3.5")], [udp(1, 2)]),
        (
            Packets("arp", announces=VIP),
            f"ether type arp arp saddr ip {VIP} arp daddr ip {VIP}",
            [arp(VIP, VIP)],
            [arp(VIP, "10.0.0.1"), arp("10.0.0.1", VIP), arp("10.0.0.1", "10.0.0.1")],
        ),
        (
            Packets("ping", to=VIP),
            f"ip daddr {VIP} icmp type echo-request",
            [packet(1, b"\x08" + bytes(7), VIP)],
            [packet(1, b"\x08" + bytes(7)), packet(1, b"\0" + bytes(7), VIP), packet(17, bytes(8), VIP)],
        ),
    ],
)
def test_filters_match_packets_by_kind(packets, nft, matching, others):
    assert packets.nft == nft
    assert all(packets.matches(frame, len(frame) - 14) for frame in matching)
    assert not any(packets.matches(frame, len(frame) - 14) for frame in others)


def test_filters_match_packets_by_length():
    big = Packets(longer_than=1000)
    assert big.nft == "meta length > 1000"
    assert big.matches(bytes(60), 1001) and not big.matches(bytes(60), 1000)


@pytest.mark.parametrize(
    ("shaping", "words"),
    [
        (Shaping(delay=0.05), "netem limit 10000 delay 50000us"),
        (Shaping(delay=0.05, jitter=0.01), "netem limit 10000 delay 50000us 10000us distribution normal"),
        (Shaping(delay=0.02, reordered=30), "netem limit 10000 delay 20000us reorder 30%"),
        (Shaping(duplicated=20), "netem duplicate 20%"),
        (Shaping(corrupted=0.5), "netem corrupt 0.5%"),
        (Shaping(bursts=(2.5, 20)), "netem loss gemodel 2.500% 20.000%"),
        (Shaping(period=0.5), "netem limit 10000 slot 500000us"),
        (Shaping(rate=800), "tbf rate 800kbit burst 6000 latency 100ms"),
    ],
)
def test_tc_arguments(shaping, words):
    assert " ".join(shaping.tc) == words and shaping.discipline == words.split()[0]
