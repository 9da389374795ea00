"""Where the fields are in a raw Ethernet frame that carries ARP (RFC 826), IPv4 (RFC 791) or IPv6 (RFC 8200).

All offsets count from the start of the frame, which has no VLAN tag.
"""

from __future__ import annotations

import socket
import struct

ETHERNET_HEADER_BYTES = 14
MIN_FRAME_BYTES = 60  # without the checksum; a shorter frame is padded with zeros
DESTINATION_MAC, SOURCE_MAC, ETHERTYPE = slice(0, 6), slice(6, 12), slice(12, 14)
#: Values of the field ``ETHERTYPE``.
ARP, IPV4, IPV6 = b"\x08\x06", b"\x08\x00", b"\x86\xdd"

ARP_FRAME_BYTES = 42
ARP_SENDER_MAC, ARP_SENDER_IP, ARP_TARGET_IP = slice(22, 28), slice(28, 32), slice(38, 42)

IP_HEADER_BYTES = 20  # without options
IP_PROTOCOL, IP_SOURCE, IP_DESTINATION = 23, slice(26, 30), slice(30, 34)
#: The shortest frame that contains the two ports of TCP or UDP.
MIN_BYTES_WITH_PORTS = ETHERNET_HEADER_BYTES + IP_HEADER_BYTES + 4

IPV6_HEADER_BYTES = 40
IPV6_NEXT_HEADER, IPV6_SOURCE = 20, slice(22, 38)


def checksum(data: bytes) -> int:
    """Return the Internet checksum of ``data`` (RFC 1071)."""
    if len(data) % 2:
        data += b"\0"
    total = int.from_bytes(data, "big")
    # The ones' complement sum of the words equals the number modulo 0xFFFF, and is 0 only if all words are.
    return -total % 0xFFFF if total else 0xFFFF


def pseudo_header(source: str, target: str, protocol: int, length: int) -> bytes:
    """Return the pseudo header that the checksums of UDP, TCP and ICMPv6 cover.

    IPv6 orders the protocol and the length differently, which gives the same sum.
    """
    family = address_family(source)
    return (
        socket.inet_pton(family, source) + socket.inet_pton(family, target) + struct.pack("!BBH", 0, protocol, length)
    )


def address_family(address: str) -> socket.AddressFamily:
    """Return AF_INET6 for an IPv6 ``address``, and otherwise AF_INET."""
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def ip_payload_offset(frame: bytes) -> int:
    """Return the offset of the TCP, UDP or ICMP header in an IPv4 ``frame``."""
    header_words = frame[ETHERNET_HEADER_BYTES] & 0x0F
    return ETHERNET_HEADER_BYTES + header_words * 4


def is_first_fragment(frame: bytes) -> bool:
    """Return whether an IPv4 ``frame`` has the fragment offset 0. Later fragments have no ports or ICMP type."""
    return not int.from_bytes(frame[20:22], "big") & 0x1FFF
