"""Reassembles one direction of a captured TCP connection, and splits it into protocol messages. No I/O."""

from __future__ import annotations

import socket
import struct
from dataclasses import dataclass
from typing import Any

from fenceline.machines.network import frame_layout as layout

_TCP_HEADER_BYTES = 20  # without options
_SYN = 0x02


@dataclass(frozen=True, slots=True)
class Segment:
    """A TCP segment sent to the server's ``port``. ``is_start`` is true for a SYN."""

    source: str
    source_port: int
    sequence: int
    payload: bytes
    is_start: bool
    port: int


def dissect(frame: bytes, *ports: int) -> Segment | None:
    """Return the TCP segment in an Ethernet ``frame`` if it goes to one of ``ports``, otherwise None.

    A SYN has no payload, but gives the initial sequence number.
    """
    if len(frame) < layout.ETHERNET_HEADER_BYTES + layout.IP_HEADER_BYTES + _TCP_HEADER_BYTES:
        return None
    is_ipv4 = frame[layout.ETHERTYPE] == layout.IPV4 and frame[layout.ETHERNET_HEADER_BYTES] >> 4 == 4
    if not is_ipv4 or frame[layout.IP_PROTOCOL] != socket.IPPROTO_TCP:
        return None
    tcp_offset = layout.ip_payload_offset(frame)
    if len(frame) < tcp_offset + _TCP_HEADER_BYTES or not layout.is_first_fragment(frame):
        return None
    source_port, target_port, sequence, _, data_offset, flags = struct.unpack_from("!HHIIBB", frame, tcp_offset)
    if target_port not in ports:
        return None
    (packet_length,) = struct.unpack_from("!H", frame, layout.ETHERNET_HEADER_BYTES + 2)
    payload = frame[tcp_offset + (data_offset >> 4) * 4 : layout.ETHERNET_HEADER_BYTES + packet_length]
    source = socket.inet_ntoa(frame[layout.IP_SOURCE])
    return Segment(source, source_port, sequence, payload, bool(flags & _SYN), target_port)


class StreamParser:
    """Base class for parsers of the client-to-server direction of one connection.

    Retransmitted bytes are ignored. After a missed segment, parsing resumes at the next segment that starts a message.
    """

    def __init__(self) -> None:
        self.gaps = 0  # how often bytes were missing
        self._next: int | None = None  # the next expected sequence number
        self._skip = 0  # bytes until the next message
        self._header = b""  # an incomplete header, cut by the end of a segment

    def feed(self, segment: Segment) -> list[Any]:
        """Return the items parsed from the message headers that end in ``segment``."""
        if segment.is_start:
            self._next, self._skip, self._header = (segment.sequence + 1) & 0xFFFFFFFF, 0, b""
            return []
        data = segment.payload
        if not data:
            return []
        if self._next is not None:
            ahead = (segment.sequence - self._next) & 0xFFFFFFFF  # sequence numbers wrap at 2**32
            if ahead >= 0x80000000:  # a full or partial retransmission
                data = data[0x100000000 - ahead :]
                if not data:
                    return []
            elif ahead:
                self.gaps += 1
                self._next = None
        if self._next is None:
            if not self._is_message_start(data):
                return []
            self._skip, self._header = 0, b""
        self._next = (segment.sequence + len(segment.payload)) & 0xFFFFFFFF
        return self._parse(data)

    def _parse(self, data: bytes) -> list[Any]:
        items = []
        while data:
            if self._skip:
                taken = min(self._skip, len(data))
                self._skip -= taken
                data = data[taken:]
                continue
            missing = self._header_length(self._header) - len(self._header)
            if missing > 0:
                self._header, data = self._header + data[:missing], data[missing:]
                if self._header_length(self._header) > len(self._header):
                    continue
            header, self._header = self._header, b""
            if not self._is_message_start(header):  # out of sync: resume at the next segment that starts a message
                self.gaps += 1
                self._next = None
                break
            self._skip, new_items = self._parse_header(header)
            items += new_items
        return items

    def _is_message_start(self, data: bytes) -> bool:
        """Return whether ``data`` can be the start of a message."""
        raise NotImplementedError

    def _header_length(self, header: bytes) -> int:
        """Return the length of a message's header in bytes, as far as the partial ``header`` shows it."""
        raise NotImplementedError

    def _parse_header(self, header: bytes) -> tuple[int, list[Any]]:
        """Return the number of message bytes after ``header``, and the items parsed from it."""
        raise NotImplementedError
