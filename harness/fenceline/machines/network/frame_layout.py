"""Where the fields are in a raw Ethernet frame that carries ARP (RFC 826) or IPv4 (RFC 791).

All offsets count from the start of the frame, which has no VLAN tag.
"""

from __future__ import annotations

ETHERNET_HEADER_BYTES = 14
MIN_FRAME_BYTES = 60  # without the checksum; a shorter frame is padded with zeros
DESTINATION_MAC, SOURCE_MAC, ETHERTYPE = slice(0, 6), slice(6, 12), slice(12, 14)
#: Values of the field ``ETHERTYPE``.
ARP, IPV4 = b"\x08\x06", b"\x08\x00"

ARP_FRAME_BYTES = 42
ARP_SENDER_MAC, ARP_SENDER_IP, ARP_TARGET_IP = slice(22, 28), slice(28, 32), slice(38, 42)

IP_HEADER_BYTES = 20  # without options
IP_PROTOCOL, IP_SOURCE, IP_DESTINATION = 23, slice(26, 30), slice(30, 34)
#: The shortest frame that contains the two ports of TCP or UDP.
MIN_BYTES_WITH_PORTS = ETHERNET_HEADER_BYTES + IP_HEADER_BYTES + 4


def ip_payload_offset(frame: bytes) -> int:
    """Return the offset of the TCP, UDP or ICMP header in an IPv4 ``frame``."""
    header_words = frame[ETHERNET_HEADER_BYTES] & 0x0F
    return ETHERNET_HEADER_BYTES + header_words * 4


def is_first_fragment(frame: bytes) -> bool:
    """Return whether an IPv4 ``frame`` has the fragment offset 0. Later fragments have no ports or ICMP type."""
    return not int.from_bytes(frame[20:22], "big") & 0x1FFF
