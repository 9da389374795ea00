"""Ethernet frames of IPv6 neighbour discovery (RFC 4861), which does for IPv6 what ARP does for IPv4. No I/O."""

from __future__ import annotations

import struct
from dataclasses import dataclass
from socket import AF_INET6, IPPROTO_ICMPV6, inet_ntop, inet_pton

from fenceline.machines.network import frame_layout as layout

SOLICITATION, ADVERTISEMENT = 135, 136  # ICMPv6 types
_SOLICITED, _OVERRIDE = 0x40, 0x20  # flags of an advertisement
_ICMP = layout.ETHERNET_HEADER_BYTES + layout.IPV6_HEADER_BYTES
_MESSAGE_BYTES = 24  # without options


@dataclass(frozen=True, slots=True)
class Message:
    """A solicitation or an advertisement for the address ``target``, from the address ``source`` at ``mac``."""

    kind: int
    source: str
    target: str
    mac: bytes
    is_solicited: bool

    @property
    def detects_duplicates(self) -> bool:
        """Whether it asks if ``target`` is taken before the sender uses it (RFC 4862, 5.4)."""
        return self.kind == SOLICITATION and self.source == "::"


def parse(frame: bytes) -> Message | None:
    """Return the solicitation or advertisement in ``frame``, or None."""
    if len(frame) < _ICMP + _MESSAGE_BYTES or frame[layout.ETHERTYPE] != layout.IPV6:
        return None
    if frame[layout.IPV6_NEXT_HEADER] != IPPROTO_ICMPV6 or frame[_ICMP] not in (SOLICITATION, ADVERTISEMENT):
        return None
    source, target = frame[layout.IPV6_SOURCE], frame[_ICMP + 8 : _ICMP + _MESSAGE_BYTES]
    addresses = inet_ntop(AF_INET6, source), inet_ntop(AF_INET6, target)
    return Message(frame[_ICMP], *addresses, frame[layout.SOURCE_MAC], bool(frame[_ICMP + 4] & _SOLICITED))


def solicitation(mac: bytes, source: str, target: str) -> bytes:
    """Return the frame in which ``source`` asks for ``target``. It goes to the target's solicited-node group."""
    group = inet_pton(AF_INET6, "ff02::1:ff00:0")[:13] + inet_pton(AF_INET6, target)[13:]
    body = struct.pack("!B7x16sBB6s", SOLICITATION, inet_pton(AF_INET6, target), 1, 1, mac)
    return b"\x33\x33" + group[12:] + mac + layout.IPV6 + _icmp_packet(source, inet_ntop(AF_INET6, group), body)


def advertisement(mac: bytes, request: Message) -> bytes:
    """Return the frame in which the owner at ``mac`` answers ``request``."""
    body = struct.pack(
        "!B3xB3x16sBB6s", ADVERTISEMENT, _SOLICITED | _OVERRIDE, inet_pton(AF_INET6, request.target), 2, 1, mac
    )
    return request.mac + mac + layout.IPV6 + _icmp_packet(request.target, request.source, body)


def ipv6_packet(source: str, target: str, protocol: int, body: bytes) -> bytes:
    """Return an IPv6 packet. Its hop limit is 255, as neighbour discovery requires."""
    addresses = inet_pton(AF_INET6, source) + inet_pton(AF_INET6, target)
    return struct.pack("!IHBB", 6 << 28, len(body), protocol, 255) + addresses + body


def _icmp_packet(source: str, target: str, body: bytes) -> bytes:
    checksum = layout.checksum(layout.pseudo_header(source, target, IPPROTO_ICMPV6, len(body)) + body)
    return ipv6_packet(source, target, IPPROTO_ICMPV6, body[:2] + checksum.to_bytes(2, "big") + body[4:])
