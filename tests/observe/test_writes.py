"""iSCSI write commands, as the storage bridge shows them."""

from __future__ import annotations

import socket
import struct
from types import SimpleNamespace

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.machines.network.sockets import TcpTo
from fenceline.machines.network.tcp_stream import Segment, dissect
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from fenceline.observe.writes import WriteBatcher, WriteObserver
from fenceline.storage.iscsi.wire import HEADER_BYTES, Stream
from tests.clocks import FakeClock

MS = 1_000_000


def pdu(opcode: int = 0x01, data: int = 0, cdb: int = 0x2A, lun: int = 0, ahs: int = 0) -> bytes:
    head = bytearray(HEADER_BYTES)
    head[0], head[4], head[9], head[32] = opcode, ahs, lun, cdb
    head[5:8] = data.to_bytes(3)
    return bytes(head) + bytes(ahs * 4) + b"\x01" * (-(-data // 4) * 4)


def segment(payload: bytes, sequence: int = 1000, start: bool = False) -> Segment:
    return Segment("10.0.0.11", 40000, sequence & 0xFFFFFFFF, payload, start, 3260)


def writes(stream: Stream, *segments: Segment) -> list[int]:
    return [command.lun for part in segments for command in stream.feed(part) if command.writes]


def test_a_write_is_detected_and_a_read_is_not():
    assert writes(Stream(), segment(pdu(lun=3) + pdu(cdb=0x28) + pdu(cdb=0x8A))) == [3, 0]
    assert writes(Stream(), segment(pdu(0x00) + pdu(0x05, data=4096) + pdu(cdb=0x35))) == []


def test_commands_amid_data_and_split_headers():
    raw = pdu(data=8191) + pdu(ahs=4, data=5, lun=1) + pdu(0x05, data=70000) + pdu(lun=2)
    stream, result = Stream(), []
    for begin in range(0, len(raw), 1009):
        result += writes(stream, segment(raw[begin : begin + 1009], 1000 + begin))
    assert result == [0, 1, 2]
    assert stream.gaps == 0


def test_the_sequence_number_wraps():
    raw = pdu(data=100) + pdu(lun=1)
    begin = 0x100000000 - 60
    assert writes(Stream(), segment(raw[:90], begin), segment(raw[90:], begin + 90)) == [0, 1]


def test_a_retransmission_counts_once():
    stream, raw = Stream(), pdu() + pdu(lun=1)
    assert writes(stream, segment(raw[:60]), segment(raw[:60]), segment(raw, 1000)) == [0, 1]


def test_data_that_looks_like_a_command_is_ignored():
    body = pdu(lun=7) * 4
    head = pdu(0x05, data=len(body))[:HEADER_BYTES]
    assert writes(
        Stream(),
        segment(head),
        segment(body, 1000 + HEADER_BYTES),
        segment(pdu(lun=1), 1000 + HEADER_BYTES + len(body)),
    ) == [1]


def test_the_decoder_resynchronises_after_a_gap():
    stream = Stream()
    assert writes(stream, segment(pdu(data=100)), segment(b"\xff" * 200, 5000), segment(pdu(lun=4), 9000)) == [0, 4]
    assert stream.gaps == 1


def test_a_new_connection_on_the_same_port_begins_anew():
    stream = Stream()
    stream.feed(segment(pdu(data=5000)[:100]))
    stream.feed(segment(b"", 777, start=True))
    assert writes(stream, segment(pdu(lun=5), 778)) == [5]


def frame(port: int = 3260, payload: bytes = b"x" * 10, fragment: int = 0) -> bytes:
    tcp = struct.pack("!HHIIBBHHH", 40000, port, 99, 0, 0x80, 0x18, 1, 0, 0) + bytes(12)
    ip = struct.pack(
        "!BBHHHBBH4s4s",
        0x45,
        0,
        20 + len(tcp) + len(payload),
        1,
        fragment,
        64,
        6,
        0,
        socket.inet_aton("10.0.0.11"),
        socket.inet_aton("10.0.0.41"),
    )
    return bytes(12) + b"\x08\x00" + ip + tcp + payload


def test_frames_are_dissected_without_their_padding():
    result = dissect(frame() + bytes(6), 3260)
    assert result == Segment("10.0.0.11", 40000, 99, b"x" * 10, False, 3260)
    assert dissect(frame(2049), 3260, 2049).port == 2049
    assert dissect(frame(80), 3260) is None
    assert dissect(frame(fragment=5), 3260) is None
    assert dissect(b"\x00" * 20, 3260) is None


def test_the_first_write_is_reported_at_once_and_the_rest_in_a_batch():
    gatherer = WriteBatcher()
    first = gatherer.add("a", "www", 10**9)
    assert first is not None and first.count == 1
    assert gatherer.add("a", "www", 10**9 + 5 * MS) is None
    assert gatherer.add("a", "www", 10**9 + 60 * MS) is None
    ((node, lun, batch),) = gatherer.flush()
    assert (node, lun, batch.count) == ("a", "www", 2)
    assert batch.last_ns - batch.first_ns == 55 * MS
    assert gatherer.flush() == []
    assert gatherer.add("b", "www", 10**9 + 70 * MS) is not None


def passes(program, frame: bytes) -> bool:
    """Run the BPF ``program`` (linux/filter.h), supporting only the instructions that Fenceline uses."""
    value = index = at = 0
    while True:
        code, yes, no, what = program[at]
        at += 1
        if code in (0x28, 0x48):  # load half a word, with and without the index
            begin = what + (index if code == 0x48 else 0)
            value = int.from_bytes(frame[begin : begin + 2])
        elif code == 0x30:
            value = frame[what]
        elif code == 0xB1:  # the index is the length of IP's header
            index = (frame[what] & 15) * 4
        elif code == 0x06:
            return what > 0
        else:
            at += yes if (value == what if code == 0x15 else value & what) else no


@pytest.mark.parametrize("ports", [(3260,), (3260, 2049), (3260, 2049, 5000)])
def test_the_packet_filter_passes_only_the_storage_ports(ports):
    for port in (3260, 2049, 5000, 80):
        for protocol, offset in ((6, 0), (17, 0), (6, 1)):
            head = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 40, 0, offset, 64, protocol, 0, bytes(4), bytes(4))
            frame = bytes(12) + b"\x08\x00" + head + struct.pack("!HH16x", 40000, port)
            assert passes(TcpTo(ports).program, frame) is (protocol == 6 and not offset and port in ports)
    assert not passes(TcpTo(ports).program, bytes(12) + b"\x08\x06" + bytes(46))


@pytest.mark.parametrize(("clock", "late"), [(HOST_CLOCK, 5 * MS), (FakeClock(), 5 * MS), (VirtualClock(), 4 * MS)])
def test_a_write_has_no_error_bound_only_in_virtual_time(clock, late):
    log = EventLog(clock=clock)
    observer = WriteObserver(SimpleNamespace(), load_topology("web-iscsi"), log, SimpleNamespace())
    observer._record("rs-01", "www", SimpleNamespace(count=3, first_ns=6 * MS, last_ns=10 * MS))
    assert log.events()[0].late_ns == late
