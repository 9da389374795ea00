"""Decoder that finds the SCSI commands in captured iSCSI traffic. It does no I/O.

Each PDU has a 48-byte header, additional headers, and data padded to four bytes (RFC 7143, 11). Fenceline's target
negotiates no digests. The decoder follows the TCP stream, so it sees commands in the middle of a segment and does not
mistake data for a command.
"""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.machines.network.tcp_stream import Segment, StreamParser

HEADER_BYTES = 48  # the basic header segment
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
        if len(data) < 8:
            return False
        has_reserved_bit, opcode = data[0] & 0x80, data[0] & 0x3F
        extra_header_words, data_length = data[4], int.from_bytes(data[5:8])
        has_plausible_length = data_length < _DATA_LENGTH_LIMIT - 1 and extra_header_words < 64
        return not has_reserved_bit and opcode in _INITIATOR_OPCODES and has_plausible_length

    def _header_length(self, head: bytes) -> int:
        return HEADER_BYTES

    def _parse_header(self, head: bytes) -> tuple[int, list[Command]]:
        extra_header_bytes = head[4] * 4
        padded_data_bytes = (int.from_bytes(head[5:8]) + 3) // 4 * 4
        is_scsi_command = head[0] & 0x3F == _SCSI_COMMAND
        commands = [Command(lun=(head[8] & 0x3F) << 8 | head[9], operation=head[32])] if is_scsi_command else []
        return extra_header_bytes + padded_data_bytes, commands
