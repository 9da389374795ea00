"""The harness's sockets in a cluster's network namespace on the host."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import socket
import struct
import time
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.machines.network import frame_layout as layout

ETH_P_ALL, _ETH_P_IP, ETH_P_ARP, _ETH_P_IPV6 = 0x0003, 0x0800, 0x0806, 0x86DD  # linux/if_ether.h
_SO_TIMESTAMPNS = 35  # asm-generic/socket.h, the form with 64-bit time on 64-bit machines
_SO_ATTACH_FILTER, _SO_RCVBUFFORCE = 26, 33
_PACKET_ADD_MEMBERSHIP, _PACKET_MR_PROMISC = 1, 1  # linux/if_packet.h
_SOL_PACKET = 263  # linux/socket.h
_SIOCGIFINDEX = 0x8933  # linux/sockios.h
_RECEIVE_BUFFER_BYTES = 8 << 20
_MAX_FRAME_BYTES = 65600  # with segmentation offload a guest sends frames above the MTU
_MAX_SAMPLE_GAP_NS = 100_000  # two clock readings this close count as simultaneous
_SAMPLE_ATTEMPTS = 20  # attempts to read both clocks simultaneously
_MAX_AGE_NS = 5_000_000_000  # limits the effect of a step of the wall clock on a frame's timestamp

#: Instructions of classic BPF: code, jump if true, jump if false, value.
BpfProgram = tuple[tuple[int, int, int, int], ...]
#: A program prefix that rejects frames going to the machine (outgoing, from the switch's side).
_FROM_MACHINE: BpfProgram = (
    (0x20, 0, 0, 0xFFFFF004),  # load the packet's type
    (0x15, 0, 1, 4),  # is it PACKET_OUTGOING?
    (0x06, 0, 0, 0),  # reject
)


@dataclass(frozen=True, slots=True)
class ArpFrames:
    """A filter that accepts every ARP frame."""

    protocol = ETH_P_ARP

    @property
    def program(self) -> BpfProgram:
        return (
            (0x28, 0, 0, 12),  # load the EtherType
            (0x15, 0, 1, ETH_P_ARP),  # drop any other type
            (0x06, 0, 0, 0xFFFF),  # accept
            (0x06, 0, 0, 0),  # reject
        )

    def matches(self, frame: bytes) -> bool:
        """Return whether the filter accepts ``frame``."""
        return frame[layout.ETHERTYPE] == layout.ARP


@dataclass(frozen=True, slots=True)
class TcpTo:
    """A filter that accepts TCP over IPv4 to one of ``ports``. The server's replies are never copied to the harness."""

    ports: tuple[int, ...]
    protocol = _ETH_P_IP

    @property
    def program(self) -> BpfProgram:
        """The program that `tcpdump -dd` generates for: tcp dst port A or B or ..."""
        count = len(self.ports)
        return (
            (0x28, 0, 0, 12),  # load the EtherType
            (0x15, 0, count + 7, _ETH_P_IP),  # reject all but IPv4
            (0x30, 0, 0, 23),  # load the IP protocol
            (0x15, 0, count + 5, 6),  # reject all but TCP
            (0x28, 0, 0, 20),  # load the fragment offset
            (0x45, count + 3, 0, 0x1FFF),  # reject later fragments
            (0xB1, 0, 0, 14),  # load the length of the IP header
            (0x48, 0, 0, 16),  # load the destination port
            *(
                (0x15, remaining, int(not remaining), port)  # accept on a match; reject if the last port differs too
                for remaining, port in zip(range(count)[::-1], self.ports, strict=True)
            ),
            (0x06, 0, 0, 0x40000),  # accept
            (0x06, 0, 0, 0),  # reject
        )

    def matches(self, frame: bytes) -> bool:
        """Return whether the filter accepts ``frame``."""
        is_ipv4 = frame[layout.ETHERTYPE] == layout.IPV4 and len(frame) >= layout.MIN_BYTES_WITH_PORTS
        if not is_ipv4 or frame[layout.IP_PROTOCOL] != socket.IPPROTO_TCP:
            return False
        port_offset = layout.ip_payload_offset(frame) + 2
        return int.from_bytes(frame[port_offset : port_offset + 2], "big") in self.ports


@dataclass(frozen=True, slots=True)
class Icmp6Frames:
    """A filter that accepts ICMPv6, which includes neighbour discovery."""

    protocol = _ETH_P_IPV6

    @property
    def program(self) -> BpfProgram:
        return (
            (0x28, 0, 0, 12),  # load the EtherType
            (0x15, 0, 3, _ETH_P_IPV6),  # reject all but IPv6
            (0x30, 0, 0, layout.IPV6_NEXT_HEADER),  # load the protocol
            (0x15, 0, 1, socket.IPPROTO_ICMPV6),  # reject all but ICMPv6
            (0x06, 0, 0, 0xFFFF),  # accept
            (0x06, 0, 0, 0),  # reject
        )

    def matches(self, frame: bytes) -> bool:
        """Return whether the filter accepts ``frame``."""
        is_ipv6 = frame[layout.ETHERTYPE] == layout.IPV6 and len(frame) > layout.IPV6_NEXT_HEADER
        return is_ipv6 and frame[layout.IPV6_NEXT_HEADER] == socket.IPPROTO_ICMPV6


FrameFilter = ArpFrames | Icmp6Frames | TcpTo


class HostSockets:
    """Creates sockets inside a network namespace. A subclass defines how to enter it and names its devices."""

    #: The clock of the timestamps of frames.
    clock: Clock = HOST_CLOCK

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Move the calling *thread* into the namespace during the block. Sockets created there stay in it."""
        raise NotImplementedError
        yield

    def bridge(self, network: str) -> str:
        """Return the name of the bridge of ``network``."""
        raise NotImplementedError

    def tap(self, node: str, network: str) -> str:
        """Return the name of the tap of ``node`` in ``network``."""
        raise NotImplementedError

    def tcp_socket(self, family: int = socket.AF_INET) -> socket.socket:
        """Return an unconnected TCP socket in the cluster's networks."""
        with self.entered():  # entering takes only 16 microseconds
            return socket.socket(family, socket.SOCK_STREAM)

    def udp_socket(self, local_address: str, port: int) -> socket.socket:
        """Return a UDP socket bound to ``port`` of the harness's address ``local_address``.

        Raises:
            HostError: If it cannot be bound.
        """
        with self.entered():
            sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            sock.bind((local_address, port))
        except OSError as error:
            sock.close()
            raise HostError(f"can't listen on {local_address}:{port}: {error.strerror}") from error
        return sock

    def frames(self, network: str, frame_filter: FrameFilter, node: str | None = None) -> FrameSocket:
        """Return a socket for the frames that pass ``network``, including those between guests but not the harness's.

        With ``node``, the socket gets only the frames that this node sends on its cable, before any switch rule.

        Raises:
            OSError: If the process may not open packet sockets.
        """
        if node is None:
            # Binding to a single protocol excludes the frames that the harness sends.
            sock = self.packet_socket(self.bridge(network), frame_filter.protocol, frame_filter.program)
            enable_promiscuous_mode(sock, self.bridge(network))
        else:
            # Bind to all protocols: a single-protocol socket sees a frame only after the bridge, which consumes it.
            sock = self.packet_socket(self.tap(node, network), ETH_P_ALL, _FROM_MACHINE + frame_filter.program)
        sock.setblocking(False)
        return FrameSocket(sock, self.clock)

    def packet_socket(self, device: str, protocol: int = ETH_P_ALL, program: BpfProgram = ()) -> socket.socket:
        """Return a socket for the frames of ``protocol`` on ``device`` that ``program`` accepts.

        The kernel timestamps each frame.

        Raises:
            OSError: If the process may not open packet sockets, or the device does not exist.
        """
        with self.entered():
            # Start with protocol 0, so that nothing from other interfaces is queued before the bind.
            sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        try:
            sock.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
            with contextlib.suppress(PermissionError):  # fall back to the default size
                sock.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _RECEIVE_BUFFER_BYTES)
            if program:
                attach_filter(sock, program)
            sock.bind((device, protocol))
        except BaseException:
            sock.close()
            raise
        return sock


class FrameSocket:
    """A non-blocking packet socket that returns each frame with its kernel timestamp."""

    def __init__(self, sock: socket.socket, clock: Clock = HOST_CLOCK) -> None:
        self._socket, self._clock = sock, clock

    def fileno(self) -> int:
        """Return the descriptor for a poller."""
        return self._socket.fileno()

    @property
    def mac(self) -> bytes:
        """The device's MAC address."""
        return self._socket.getsockname()[4]

    def read(self) -> tuple[bytes, int] | None:
        """Return the next frame and its time in ns, or None if no frame is queued."""
        try:
            frame, ancillary, _, _ = self._socket.recvmsg(_MAX_FRAME_BYTES, 64)
        except BlockingIOError:
            return None
        except OSError as error:
            if error.errno == errno.ENETDOWN:  # reported once when the bridge goes down; it may come back
                return None
            raise
        return frame, kernel_timestamp_ns(ancillary, self._clock)

    def send(self, frame: bytes) -> None:
        """Send ``frame``. It is silently lost if the network is down or congested."""
        try:
            self._socket.send(frame)
        except OSError as error:
            if error.errno not in (errno.ENETDOWN, errno.ENOBUFS, errno.EAGAIN):
                raise

    def close(self) -> None:
        """Close the socket. Idempotent."""
        self._socket.close()


def attach_filter(sock: socket.socket, program: BpfProgram) -> None:
    """Restrict ``sock`` to the frames that the classic BPF ``program`` accepts."""
    code = b"".join(struct.pack("=HBBI", *line) for line in program)
    buffer = ctypes.create_string_buffer(code)  # must live until setsockopt has copied it
    sock.setsockopt(
        socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HxxxxxxP", len(program), ctypes.addressof(buffer))
    )


def kernel_timestamp_ns(ancillary: list[tuple[int, int, bytes]], clock: Clock = HOST_CLOCK) -> int:
    """Convert a message's kernel timestamp to ns on the real-time ``clock``. Return the current time if it has none.

    The kernel uses CLOCK_REALTIME. The offset between the two clocks is sampled now, just after the timestamp, so a
    step of the wall clock affects only the messages of that moment. The sample is repeated if the thread was preempted
    between the two readings, since that delay would become an error in the result.
    """
    for level, kind, data in ancillary:
        if level == socket.SOL_SOCKET and kind == _SO_TIMESTAMPNS and len(data) >= 16:
            seconds, nanoseconds = struct.unpack("qq", data[:16])
            for _ in range(_SAMPLE_ATTEMPTS):
                before, realtime_ns, after = clock.now_ns(), time.time_ns(), clock.now_ns()
                if after - before < _MAX_SAMPLE_GAP_NS:
                    break
            age_ns = realtime_ns - (seconds * 1_000_000_000 + nanoseconds)
            return after - int(min(max(age_ns, 0), _MAX_AGE_NS) / clock.time_scale)
    return clock.now_ns()


def enable_promiscuous_mode(sock: socket.socket, name: str) -> None:
    """Let the packet socket ``sock`` on the bridge ``name`` also see frames between guests."""
    sock.setsockopt(
        _SOL_PACKET,
        _PACKET_ADD_MEMBERSHIP,
        struct.pack("iHH8s", _interface_index(sock, name), _PACKET_MR_PROMISC, 0, b""),
    )


def _interface_index(sock: socket.socket, name: str) -> int:
    """Return the index of ``name`` in the namespace of ``sock``. if_nametoindex would use the thread's namespace."""
    answer = fcntl.ioctl(sock, _SIOCGIFINDEX, struct.pack("16s16x", name.encode()))
    return int(struct.unpack_from("i", answer, 16)[0])
