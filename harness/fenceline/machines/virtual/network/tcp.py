"""The client side of a simulated TCP connection: the subset of RFC 9293 that the harness needs.

Retransmission follows Linux: a SYN after 1, 3, 7 ... s, and data after 0.2, 0.6 ... s. Out-of-order segments are
discarded, so the peer retransmits them. The harness sends too little to fill a window, so windows are ignored.
"""

from __future__ import annotations

import errno
import struct
from collections.abc import Callable

from fenceline.machines.virtual.network.host import ACK, FIN, PSH, RST, SYN, TCP, Host, segment

_MSS = 1460  # bytes of data in one Ethernet frame
_SYN_TIMEOUT_NS, _DATA_TIMEOUT_NS = 1_000_000_000, 200_000_000  # Linux's TCP_TIMEOUT_INIT and TCP_RTO_MIN
_MAX_RETRIES = 6  # Linux's net.ipv4.tcp_syn_retries
_SEQUENCE_MODULUS = 1 << 32


class Connection:
    """A connection from ``host`` to ``port`` of ``address``. The constructor sends the SYN.

    ``changed`` is called by the simulation's scheduler (``Calendar``) whenever the state may have changed.

    Attributes:
        received: Data that has arrived and has not been ``read``.
        ended: Whether the peer has closed its side.
        error: An errno, or 0.
    """

    def __init__(self, host: Host, address: str, port: int, changed: Callable[[], None]) -> None:
        self._host, self._changed = host, changed
        self._key = (host.source_for(address), host.new_port(), address, port)  # the local end, then the peer's
        self.is_open = self.ended = False
        self.error = 0
        self.received = b""
        self._unacknowledged = b""  # sent data from ``_first_unacknowledged`` on
        # The initial sequence number is the port times an arbitrary prime. It need not be random: a port is reused only
        # after 28,000 connections, so old segments cannot be mistaken for this connection's.
        self._first_unacknowledged = self._key[1] * 100_003 % _SEQUENCE_MODULUS
        self._expected = 0  # the peer's next sequence number
        self._retries, self._timer = 0, 0  # incrementing ``_timer`` cancels the retransmission timer
        self._finished = False
        host.segments[self._key] = self._handle_segment
        self._emit(SYN, self._first_unacknowledged)
        self._start_retransmit_timer(_SYN_TIMEOUT_NS)

    def send(self, data: bytes) -> int:
        """Send all of ``data``, and return its length.

        Raises:
            OSError: If the connection is not open.
        """
        if self.error:
            raise OSError(self.error, "the connection was lost")
        if not self.is_open:
            raise OSError(errno.ENOTCONN, "not connected")
        sequence = self._first_unacknowledged + len(self._unacknowledged)
        was_idle = not self._unacknowledged
        self._unacknowledged += data
        self._emit_data(data, sequence)
        if was_idle:
            self._retries = 0
            self._start_retransmit_timer(_DATA_TIMEOUT_NS)
        return len(data)

    def read(self, size: int) -> bytes:
        """Return up to ``size`` received bytes, or b"" at the end.

        Raises:
            BlockingIOError: If no data has arrived.
            OSError: If the connection was lost.
        """
        if self.received:
            data, self.received = self.received[:size], self.received[size:]
            return data
        if self.error:
            raise OSError(self.error, "the connection was lost")
        if not self.ended:
            raise BlockingIOError(errno.EAGAIN, "nothing there yet")
        return b""

    def close(self, resets: bool = True) -> None:
        """Close the connection with a RST, which leaves no state at the peer, or with a FIN. Idempotent."""
        if self._finished:
            return
        if self.is_open and not self.error:
            flags = RST | ACK if resets else FIN | ACK
            self._emit(flags, self._first_unacknowledged + len(self._unacknowledged))
        self._finish()

    def _finish(self) -> None:
        self._finished = True
        self._timer += 1
        self._host.segments.pop(self._key, None)

    def _fail(self, error: int) -> None:
        self.error, self.is_open = error, False
        self._finish()
        self._changed()

    def _start_retransmit_timer(self, delay: int) -> None:
        self._timer += 1
        timer = self._timer
        self._host.calendar.after(delay << self._retries, lambda: self._retransmit() if timer == self._timer else None)

    def _retransmit(self) -> None:
        self._retries += 1
        if self._retries > _MAX_RETRIES:
            self._fail(errno.ETIMEDOUT)
        elif not self.is_open:
            self._emit(SYN, self._first_unacknowledged)
            self._start_retransmit_timer(_SYN_TIMEOUT_NS)
        elif self._unacknowledged:
            self._emit_data(self._unacknowledged[:_MSS], self._first_unacknowledged)
            self._start_retransmit_timer(_DATA_TIMEOUT_NS)

    def _emit_data(self, data: bytes, sequence: int) -> None:
        for begin in range(0, len(data), _MSS):
            self._emit(PSH | ACK, sequence + begin, data[begin : begin + _MSS])

    def _emit(self, flags: int, sequence: int, data: bytes = b"") -> None:
        source, source_port, target, port = self._key
        options = struct.pack("!BBH", 2, 4, _MSS) if flags & SYN else b""  # the MSS option: kind 2, length 4
        self._host.send(
            source,
            target,
            TCP,
            segment(source, source_port, target, port, flags, sequence, self._expected, options, data),
        )

    def _handle_segment(self, body: bytes) -> None:
        sequence, acknowledged, offset, flags = struct.unpack_from("!IIBB", body, 4)
        data = body[(offset >> 4) * 4 :]
        if not self.is_open:
            if acknowledged != (self._first_unacknowledged + 1) % _SEQUENCE_MODULUS:
                return
            if flags & RST:
                self._fail(errno.ECONNREFUSED)
            elif flags & SYN and flags & ACK:
                self._first_unacknowledged, self._expected = acknowledged, (sequence + 1) % _SEQUENCE_MODULUS
                self.is_open = True
                self._timer += 1
                self._retries = 0
                self._emit(ACK, self._first_unacknowledged)
                self._changed()
            return
        if flags & RST:
            if (sequence - self._expected) % _SEQUENCE_MODULUS < 0x10000:  # within the receive window
                self._fail(errno.ECONNRESET)
            return
        if flags & SYN:  # a repeated SYN-ACK: the ACK was lost
            self._emit(ACK, self._first_unacknowledged + len(self._unacknowledged))
            return
        self._acknowledge(acknowledged)
        overlap = (self._expected - sequence) % _SEQUENCE_MODULUS
        has_fin = bool(flags & FIN)
        if not data and not has_fin:
            return
        if overlap > len(data) or overlap >= 1 << 31:
            data, has_fin = b"", False  # a duplicate, or an earlier segment is missing
        else:
            data = data[overlap:]
            self.received += data
            self._expected = (self._expected + len(data) + has_fin) % _SEQUENCE_MODULUS
            self.ended = self.ended or has_fin
        self._emit(ACK, self._first_unacknowledged + len(self._unacknowledged))
        if data or has_fin:
            self._changed()

    def _acknowledge(self, acknowledged: int) -> None:
        newly_acknowledged = (acknowledged - self._first_unacknowledged) % _SEQUENCE_MODULUS
        if 0 < newly_acknowledged <= len(self._unacknowledged):
            self._unacknowledged = self._unacknowledged[newly_acknowledged:]
            self._first_unacknowledged = acknowledged
            self._retries = 0
            if self._unacknowledged:
                self._start_retransmit_timer(_DATA_TIMEOUT_NS)
            else:
                self._timer += 1
