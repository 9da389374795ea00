"""Decoder that finds the SCSI commands in captured iSCSI traffic. It does no I/O.

Each PDU has a 48-byte header, additional headers, and data padded to four bytes (RFC 7143, 11). Our target negotiates
no digests. The decoder follows the TCP stream, so it sees commands in the middle of a segment and does not mistake data
for a command.
"""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.machines.network.tcp_stream import Segment, StreamParser

HEADER = 48  # bytes of a basic header segment
_SCSI_COMMAND = 0x01
#: The opcodes of an initiator: NOP-Out, SCSI command, task management, login, text, data-out, logout, SNACK.
_INITIATOR_OPCODES = frozenset({0x00, 0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x10})
#: SCSI commands that change the medium: WRITE, WRITE AND VERIFY, WRITE SAME, UNMAP, COMPARE AND WRITE.
WRITES = frozenset({0x0A, 0x2A, 0xAA, 0x8A, 0x2E, 0xAE, 0x8E, 0x41, 0x93, 0x42, 0x89})
_DATA_LENGTH_LIMIT = 1 << 24


@dataclass(frozen=True, slots=True)
class Command:
    """A SCSI command from an initiator: the LUN number and the operation code."""

    lun: int
    operation: int

    @property
    def writes(self) -> bool:
        """Whether the command changes the medium."""
        return self.operation in WRITES


class Stream(StreamParser):
    """One TCP connection from an initiator to the target."""

    def feed(self, segment: Segment) -> list[Command]:
        """Return the commands whose headers end in ``segment``."""
        return super().feed(segment)

    def _is_message_start(self, data: bytes) -> bool:
        """Return whether ``data`` starts an initiator's PDU: a known opcode, a plausible length and no reserved bit."""
        return (
            len(data) >= 8
            and not data[0] & 0x80
            and data[0] & 0x3F in _INITIATOR_OPCODES
            and int.from_bytes(data[5:8]) < _DATA_LENGTH_LIMIT - 1
            and data[4] < 64
        )

    def _header_length(self, head: bytes) -> int:
        return HEADER

    def _parse_header(self, head: bytes) -> tuple[int, list[Command]]:
        skip = head[4] * 4 + -(-int.from_bytes(head[5:8]) // 4) * 4
        return skip, [Command((head[8] & 0x3F) << 8 | head[9], head[32])] if head[0] & 0x3F == _SCSI_COMMAND else []
