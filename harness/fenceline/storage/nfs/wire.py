"""Decoder that finds the write operations in captured NFS traffic. It does no I/O.

Calls over TCP are records with a four-byte header (RFC 5531). Linux sends each record as one fragment. In version 3
(RFC 1813) a call is one procedure whose first argument is a file handle. In version 4 (RFC 8881, RFC 7862) a call is a
compound of operations, and the decoder knows those that Linux sends before a change. The file handles of an export
start with its ``fsid``, which our server sets to a number.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass

from fenceline.machines.network.tcp_stream import Segment, StreamParser

_LAST_FRAGMENT = 0x80000000  # flag in the record header
_NFS_CALL = (0, 2, 100003)  # the start of an RPC message: the type "call", RPC version 2, the NFS program
_COMPOUND = 1  # the procedure of version 4 that carries operations
_OPEN_CREATE = 1  # the opentype of an OPEN that may create its file
_MAX_RECORD_BYTES = 1 << 22
_HEAD_BYTES = 1024  # the decoder reads only this much of a record
#: Version 3: SETATTR, WRITE, CREATE, MKDIR, SYMLINK, MKNOD, REMOVE, RMDIR, RENAME, LINK.
_V3_WRITE_PROCEDURES = frozenset({2, 7, 8, 9, 10, 11, 12, 13, 14, 15})
#: Version 4: CREATE, LINK, REMOVE, RENAME, SETATTR, WRITE, ALLOCATE, COPY, DEALLOCATE, WRITE_SAME, CLONE.
_V4_WRITE_OPERATIONS = frozenset({6, 11, 28, 29, 34, 38, 59, 60, 62, 70, 71})
_SEQUENCE, _PUTFH, _PUTROOTFH, _SAVEFH, _RESTOREFH, _OPEN = 53, 22, 24, 32, 31, 18
_FSID_NUMBER = 1  # the file handle type, in the third byte of the handle


@dataclass(frozen=True, slots=True)
class Change:
    """A call that modifies the export ``fsid``. The fsid is None if the file handle does not contain one."""

    fsid: int | None


class _XdrReader:
    """A sequential reader of XDR data. Reading past the end raises ``IndexError``."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0

    def number(self) -> int:
        if self._at + 4 > len(self._data):
            raise IndexError
        (value,) = struct.unpack_from("!I", self._data, self._at)
        self._at += 4
        return value

    def skip(self, size: int) -> None:
        self._at += size

    def opaque(self) -> bytes:
        size = self.number()
        begin = self._at
        self._at += (size + 3) // 4 * 4  # padded to four bytes
        if self._at > len(self._data):
            raise IndexError
        return self._data[begin : begin + size]


class Stream(StreamParser):
    """One TCP connection from a client to the server."""

    def feed(self, segment: Segment) -> list[Change]:
        """Return the changes of the calls whose first ``_HEAD_BYTES`` end in ``segment``."""
        return super().feed(segment)

    def _is_message_start(self, data: bytes) -> bool:
        """Return whether ``data`` starts an NFS call: a last fragment of plausible length."""
        if len(data) < 20:
            return False
        header, _, kind, version, program = struct.unpack_from("!5I", data)
        if not header & _LAST_FRAGMENT or header & ~_LAST_FRAGMENT >= _MAX_RECORD_BYTES:
            return False
        # At a known record boundary, the record may also be a reply to a callback from the server.
        return self._next is not None or (kind, version, program) == _NFS_CALL

    def _header_length(self, head: bytes) -> int:
        if len(head) < 4:
            return 4
        return max(20, min(_HEAD_BYTES, 4 + (int.from_bytes(head[:4]) & ~_LAST_FRAGMENT)))

    def _parse_header(self, head: bytes) -> tuple[int, list[Change]]:
        rest = 4 + (int.from_bytes(head[:4]) & ~_LAST_FRAGMENT) - len(head)
        return max(0, rest), changes(head[4:])


def changes(call: bytes) -> list[Change]:
    """Return the changes that the RPC message ``call`` makes. The message may be truncated."""
    reader = _XdrReader(call)
    try:
        _, kind, version, program, nfs_version, procedure = (reader.number() for _ in range(6))
        if (kind, version, program) != _NFS_CALL:
            return []
        for _ in range(2):  # credentials and verifier
            reader.number()
            reader.opaque()
        if nfs_version == 3:
            return [Change(_fsid(reader.opaque()))] if procedure in _V3_WRITE_PROCEDURES else []
        return _compound_changes(reader) if nfs_version == 4 and procedure == _COMPOUND else []
    except IndexError:
        return []


def _compound_changes(reader: _XdrReader) -> list[Change]:
    reader.opaque()  # tag
    reader.number()  # minor version
    handle: bytes | None = None
    for _ in range(reader.number()):
        operation = reader.number()
        if operation in _V4_WRITE_OPERATIONS:
            return [Change(_fsid(handle))]
        if operation == _SEQUENCE:
            reader.skip(32)  # session id, sequence id, slot ids and a flag
        elif operation == _PUTFH:
            handle = reader.opaque()
        elif operation == _OPEN:
            return [Change(_fsid(handle))] if _open_creates(reader) else []
        elif operation not in (_PUTROOTFH, _SAVEFH, _RESTOREFH):
            return []
    return []


def _open_creates(reader: _XdrReader) -> bool:
    """Return whether the arguments of OPEN ask to create the file, which may also truncate an existing one."""
    reader.skip(12)  # seqid, share_access, share_deny
    reader.skip(8)  # client
    reader.opaque()  # owner
    return reader.number() == _OPEN_CREATE


def _fsid(handle: bytes | None) -> int | None:
    """Return the fsid of the export that ``handle`` belongs to, or None."""
    if handle is None or len(handle) < 8:
        return None
    handle_version, handle_type = handle[0], handle[2]
    if handle_version != 1 or handle_type != _FSID_NUMBER:
        return None
    return int.from_bytes(handle[4:8], "little")  # the server's native byte order
