"""The vhost-user protocol, which connects a User-Mode Linux kernel (``virtio_uml.device=SOCKET:ID``) to a device.

A device listens on a socket. The kernel connects at boot, shares its memory, and then sends a "kick" message whenever a
ring has new requests. The device acknowledges the kick at once, while the kernel runs. It schedules the work for later,
as a job of the ``Calendar``, the simulation's scheduler. That job sends the interrupt (a "call"). A machine's
"turn" is a period in which the calendar lets its kernel run.

See QEMU's docs/interop/vhost-user.rst, and the virtio specification 1.2, 2.7 "Split Virtqueues".
"""

from __future__ import annotations

import contextlib
import fcntl
import mmap
import os
import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from fenceline.core.errors import MachineError
from fenceline.machines.virtual.calendar import NO_MACHINE, Calendar

# The values of VhostUserRequest that the kernel's arch/um/drivers/virtio_uml.c sends
(_GET_FEATURES, _SET_FEATURES, _SET_OWNER, _RESET_OWNER, _SET_MEM_TABLE) = range(1, 6)
(_SET_VRING_NUM, _SET_VRING_ADDR, _SET_VRING_BASE, _GET_VRING_BASE) = range(8, 12)
_SET_VRING_KICK, _SET_VRING_CALL, _SET_VRING_ERR, _GET_PROTOCOL_FEATURES, _SET_PROTOCOL_FEATURES = range(12, 17)
_GET_QUEUE_NUM, _SET_VRING_ENABLE = 17, 18
_SET_BACKEND_REQ_FD, _GET_CONFIG, _SET_CONFIG, _VRING_KICK = 21, 24, 25, 35
# VhostUserBackendRequest
_CONFIG_CHANGED, _VRING_CALL = 2, 4
_HEADER = struct.Struct("<III")  # request, flags, size of what follows
_VERSION, _IS_REPLY, _NEEDS_REPLY = 1, 4, 8  # flags of the header
_VERSION_1, _PROTOCOL = 1 << 32, 1 << 30  # VIRTIO_F_VERSION_1, VHOST_USER_F_PROTOCOL_FEATURES
#: REPLY_ACK, BACKEND_REQ, CONFIG and INBAND_NOTIFICATIONS, all of which the kernel needs for virtual time.
_PROTOCOL_FEATURES = 1 << 3 | 1 << 5 | 1 << 9 | 1 << 14
_DESCRIPTOR = struct.Struct("<QIHH")  # address, length, flags, next
_NEXT, _WRITABLE, _INDIRECT = 1, 2, 4  # flags of a descriptor
_NO_INTERRUPT = 1  # a flag of the available ring
_MAX_DESCRIPTORS = 1024  # in a ring and in a chain, as QEMU's VIRTQUEUE_MAX_SIZE
_MAX_PAYLOAD_BYTES = 4096  # the kernel's largest message has less than 300
_REPLY_TIMEOUT = struct.pack("ll", 1, 0)  # struct timeval: 1 s
_IGNORED_REQUESTS = frozenset((_SET_OWNER, _RESET_OWNER, _SET_VRING_KICK, _SET_VRING_CALL, _SET_VRING_ERR, _SET_CONFIG))

#: One buffer of a descriptor chain: (offset in the memory, length, whether the device may write to it).
Buffer = tuple[int, int, int]


@dataclass
class Ring:
    """One virtqueue: the offsets of its parts in the guest's memory, and the device's position in it."""

    size: int = 0
    descriptors: int = 0
    available: int = 0
    used: int = 0
    taken: int = 0  # the index into the available ring, modulo 2**16
    given: int = 0  # the index into the used ring, modulo 2**16
    enabled: bool = False
    called_after: int | None = None  # how often the calendar had let the machine run, at the last interrupt


class Device:
    """A device at the socket ``path``, plugged into at most one machine at a time.

    A subclass sets ``features`` and ``ring_count``, and implements ``config``, ``kicked`` and ``unplugged``.
    """

    virtio_id: ClassVar[int]  # virtio specification, 5 "Device Types"
    ring_count: ClassVar[int] = 1
    #: The limit on the buffers of one request, which may overlap. None stands for the size of the guest's memory.
    max_chain_bytes: ClassVar[int | None] = 2**19
    features: int = 0

    def __init__(self, calendar: Calendar, name: str, path: Path) -> None:
        self.calendar, self.name, self.path = calendar, name, path
        self.rings: list[Ring] = []
        self.memory: mmap.mmap | None = None
        self.machine = NO_MACHINE  # the number of the machine that it is plugged into
        self.generation = 0  # changes on each connect and disconnect, which cancels older jobs
        self._offset = 0  # added to a guest address, it gives an offset in ``memory``
        self._connection: socket.socket | None = None
        self._backend: socket.socket | None = None
        self._is_set_up = False
        self._rest, self._descriptors = b"", list[int]()  # an incomplete message, and received file descriptors
        self._listen()

    def _listen(self) -> None:
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(str(self.path))
        self._listener.listen(1)
        self.calendar.watch(self._listener, self._accept, self.machine)

    # Hooks for subclasses

    def config(self) -> bytes:
        """Return the device's configuration space."""
        return b""

    def kicked(self, ring: int) -> None:
        """Handle new requests in ``ring``. This runs during the guest's turn, while time does not advance."""
        raise NotImplementedError

    def unplugged(self) -> None:
        """Reset the device's state after its machine was powered off or reset."""

    # Helpers for subclasses

    def is_ready(self, ring: int) -> bool:
        """Return whether the guest's driver has enabled ``ring``."""
        return self.memory is not None and self.rings[ring].enabled

    @property
    def require_memory(self) -> mmap.mmap:
        """The memory of a guest that is known to be running."""
        assert self.memory is not None
        return self.memory

    def take(self, ring: Ring) -> tuple[int, list[Buffer]] | None:
        """Return the head and the buffers of the next available descriptor chain, or None.

        Raises:
            MachineError: If the chain is malformed. Each buffer that is returned has data and lies in the memory.
        """
        memory = self.require_memory
        position = ring.available  # 16-bit words: flags, the guest's index, then the heads of the chains
        waiting = (int.from_bytes(memory[position + 2 : position + 4], "little") - ring.taken) & 0xFFFF
        if not waiting:
            return None
        if waiting > ring.size:
            raise self._guest_error("offered more requests than its ring holds")
        position += 4 + 2 * (ring.taken % ring.size)
        head = number = int.from_bytes(memory[position : position + 2], "little")
        ring.taken = (ring.taken + 1) & 0xFFFF
        table, table_size, chain = ring.descriptors, ring.size, []
        memory_bytes, chain_bytes = len(memory), 0
        for _ in range(_MAX_DESCRIPTORS):
            if number >= table_size:
                raise self._guest_error("named a descriptor outside its table")
            address, length, flags, number = _DESCRIPTOR.unpack_from(memory, table + 16 * number)
            start = address + self._offset
            if not 0 <= start < start + length <= memory_bytes:
                raise self._guest_error("named a buffer that is empty or outside its memory")
            if flags & _INDIRECT:
                table, table_size, number = start, length // 16, 0
                continue
            chain.append((start, length, flags & _WRITABLE))
            chain_bytes += length
            if not flags & _NEXT:
                if chain_bytes > (self.max_chain_bytes or memory_bytes):
                    raise self._guest_error(f"made a request of {chain_bytes} bytes")
                return head, chain
        raise self._guest_error("made an endless descriptor chain")

    def take_all(self, ring: Ring) -> list[tuple[int, list[Buffer]]]:
        """Return what ``take`` does for each available chain, but no more than the ring holds."""
        chains: list[tuple[int, list[Buffer]]] = []
        while len(chains) < ring.size and (chain := self.take(ring)) is not None:
            chains.append(chain)
        return chains

    def give(self, ring: Ring, head: int, length: int) -> None:
        """Return the chain ``head`` to the guest, with ``length`` bytes written to it."""
        # The used ring: 16-bit flags, the device's 16-bit index, then entries of (head, length).
        struct.pack_into("<II", self.require_memory, ring.used + 4 + 8 * (ring.given % ring.size), head, length)
        ring.given = (ring.given + 1) & 0xFFFF
        struct.pack_into("<H", self.require_memory, ring.used + 2, ring.given)

    def call(self, number: int) -> None:
        """Interrupt the guest for the ring ``number``. Call it only from a calendar job.

        Nothing is sent if the guest has suppressed interrupts, or has not run since the last one.
        """
        if self.memory is None:
            return
        ring = self.rings[number]
        if self.memory[ring.available] & _NO_INTERRUPT:
            return
        if (client := self.calendar.machines.get(self.machine)) is not None:
            if ring.called_after == client.runs:
                return
            ring.called_after = client.runs
        self._notify_kernel(_VRING_CALL, struct.pack("<II", number, 0))

    def config_changed(self) -> None:
        """Notify the guest that ``config`` changed. Call it only from a calendar job."""
        self._notify_kernel(_CONFIG_CHANGED, b"")

    def after(self, delay: int, job: Callable[[], None]) -> None:
        """Schedule ``job`` in ``delay`` ns. It is skipped if the machine has been unplugged by then."""
        generation = self.generation

        def run_if_still_plugged() -> None:
            if generation == self.generation and self.memory is not None:
                job()

        self.calendar.after(delay, run_if_still_plugged)

    def gather(self, chain: list[Buffer]) -> bytes:
        """Return the data that the guest wrote into ``chain``."""
        memory = self.require_memory
        return b"".join([memory[position : position + length] for position, length, writable in chain if not writable])

    def scatter(self, chain: list[Buffer], data: bytes) -> int:
        """Write as much of ``data`` as fits into ``chain``, and return the number of bytes written."""
        written = 0
        for position, length, _ in chain:
            part = data[written : written + length]
            self.require_memory[position : position + len(part)] = part
            written += len(part)
            if written == len(data):
                break
        return written

    # Connection handling

    def plug_into(self, number: int) -> None:
        """Assign the device to the machine ``number``, so that it is served during that machine's turns."""
        self.machine = number
        self.calendar.unwatch(self._listener)
        self.calendar.watch(self._listener, self._accept, number)

    def move_to(self, folder: Path) -> None:
        """In a forked process, listen in ``folder``. The template keeps its own socket."""
        self.calendar.unwatch(self._listener)
        self._listener.close()
        self.path = folder / self.path.name
        self._listen()

    def reconnect(self, memory: int) -> list[socket.socket]:
        """In a forked process, change over to a copy of the machine with the file ``memory``.

        Returns:
            The copy's ends of the connection and of the backend channel.

        Raises:
            MachineError: If the guest has not set the device up.
        """
        if self._connection is None or self._backend is None or self.memory is None:
            raise self._guest_error("has not set its device up")
        size = len(self.memory)
        self.calendar.unwatch(self._connection)
        for shared in (self._connection, self._backend, self.memory):
            shared.close()
        self.memory = mmap.mmap(memory, size)
        (self._connection, their_connection), (backend, their_backend) = socket.socketpair(), socket.socketpair()
        self.calendar.watch(self._connection, self._readable, self.machine)
        self._set_backend(backend)
        return [their_connection, their_backend]

    def _set_backend(self, backend: socket.socket) -> None:
        self._backend = backend
        # Python's own timeout would cost one more system call per interrupt.
        backend.setblocking(True)
        backend.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _REPLY_TIMEOUT)

    def unplug(self) -> None:
        """Disconnect from a machine that has lost power. Idempotent."""
        if self._connection is None:
            return
        self.calendar.unwatch(self._connection)
        self._connection.close()
        if self._backend is not None:
            self._backend.close()
        if self.memory is not None:
            self.memory.close()
        for fd in self._descriptors:
            os.close(fd)
        self._connection = self._backend = self.memory = None
        self._rest, self._descriptors = b"", []
        self.generation += 1
        self.unplugged()

    def close(self) -> None:
        """Disconnect, and remove the device's socket. Idempotent."""
        self.unplug()
        if self._listener.fileno() < 0:
            return
        self.calendar.unwatch(self._listener)
        self._listener.close()
        self.path.unlink(missing_ok=True)

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        self.unplug()
        self.generation += 1
        self._is_set_up = False
        self.rings = [Ring() for _ in range(self.ring_count)]
        self._connection = connection
        self.calendar.watch(connection, self._readable, self.machine)

    def _readable(self) -> None:
        assert self._connection is not None
        try:
            if self._is_set_up:  # no more descriptors will come, and checking for them is slow
                data = self._connection.recv(65536)
            else:
                data, descriptors, _, _ = socket.recv_fds(self._connection, 65536, 16)
                self._descriptors += descriptors
        except ConnectionError:
            data = b""
        # The kernel has exited. Do not unplug yet: this moment depends on the host's timing, and would not be
        # reproducible. ``kernel_process.py`` calls ``unplug`` later.
        if not data:
            self.calendar.unwatch(self._connection)
            return
        try:
            self._handle_messages(self._rest + data)
        except (struct.error, IndexError, ValueError, OverflowError, OSError) as error:
            raise self._guest_error(f"broke the vhost-user protocol: {error}") from error

    def _guest_error(self, problem: str) -> MachineError:
        return MachineError(f"the guest at {self.name} {problem}")

    def _handle_messages(self, data: bytes) -> None:
        while len(data) >= _HEADER.size:
            request, flags, size = _HEADER.unpack_from(data)
            if size > _MAX_PAYLOAD_BYTES:
                raise self._guest_error(f"sent a message of {size} bytes")
            if len(data) < _HEADER.size + size:
                break
            payload, data = data[_HEADER.size : _HEADER.size + size], data[_HEADER.size + size :]
            if request == _VRING_KICK:
                if self.memory is None:
                    raise self._guest_error("used a ring before it shared its memory")
                self._is_set_up = True
                self.kicked(int.from_bytes(payload[:4], "little"))
                reply = None
            else:
                reply = self._configure(request, payload)
            if reply is None and flags & _NEEDS_REPLY:
                reply = bytes(8)
            if reply is not None:
                self._reply(request, reply)
        self._rest = data

    def _reply(self, request: int, payload: bytes) -> None:
        assert self._connection is not None
        with contextlib.suppress(ConnectionError):  # it has just exited; the next read sees the closed connection
            message = _HEADER.pack(request, _VERSION | _IS_REPLY, len(payload)) + payload
            self._connection.sendall(message, socket.MSG_DONTWAIT)  # a kernel reads each reply before it goes on

    def _configure(self, request: int, payload: bytes) -> bytes | None:
        """Handle one set-up message, and return its reply payload if it has one."""
        if request == _GET_FEATURES:
            return struct.pack("<Q", self.features | _VERSION_1 | _PROTOCOL)
        if request == _GET_PROTOCOL_FEATURES:
            return struct.pack("<Q", _PROTOCOL_FEATURES)
        if request == _GET_QUEUE_NUM:
            return struct.pack("<Q", self.ring_count)
        if request == _GET_CONFIG:
            offset, size, _ = struct.unpack_from("<III", payload)
            if offset + size > _MAX_PAYLOAD_BYTES:
                raise self._guest_error("read beyond the device's configuration")
            return payload[:12] + self.config().ljust(offset + size, b"\0")[offset : offset + size]
        if request == _SET_MEM_TABLE:
            self._map_memory(payload)
        elif request in (_SET_VRING_NUM, _SET_VRING_BASE, _SET_VRING_ENABLE):
            number, value = struct.unpack("<II", payload)
            ring = self.rings[number]
            if request == _SET_VRING_NUM:
                ring.size = value
                self._check_ring(ring)
            elif request == _SET_VRING_BASE:
                ring.taken = ring.given = value
            else:
                ring.enabled = bool(value)
        elif request == _SET_VRING_ADDR:
            number, _, descriptors, used, available, _ = struct.unpack("<IIQQQQ", payload)
            ring, offset = self.rings[number], self._offset
            ring.descriptors, ring.used, ring.available = descriptors + offset, used + offset, available + offset
            self._check_ring(ring)
        elif request == _SET_BACKEND_REQ_FD:
            self._set_backend(socket.socket(fileno=self._descriptors.pop(0)))
        elif request in _IGNORED_REQUESTS:  # their eventfds are unused: kicks and calls are messages
            while self._descriptors:
                os.close(self._descriptors.pop())
        elif request not in (_SET_FEATURES, _SET_PROTOCOL_FEATURES):
            raise self._guest_error(f"sent a vhost-user request that no such kernel sends: {request}")
        return None

    def _check_ring(self, ring: Ring) -> None:
        if not 0 < ring.size <= _MAX_DESCRIPTORS:
            raise self._guest_error(f"made a ring of {ring.size} descriptors")
        parts = (ring.descriptors, 16 * ring.size), (ring.available, 4 + 2 * ring.size), (ring.used, 4 + 8 * ring.size)
        if self.memory is None or not all(0 <= start <= len(self.memory) - length for start, length in parts):
            raise self._guest_error("put a ring outside its memory")

    def _map_memory(self, payload: bytes) -> None:
        count = int.from_bytes(payload[:4], "little")
        if count != 1 or not self._descriptors:
            raise self._guest_error(f"has {count} memory regions, but only one is supported; give it less memory")
        guest_address, size, _, offset = struct.unpack_from("<QQQQ", payload, 8)
        if self.memory is not None and size + offset < len(self.memory):  # pending requests were checked against it
            raise self._guest_error("shrank its memory")
        fd = self._descriptors.pop(0)
        try:
            # If the guest could truncate the file, the next access would kill this process with SIGBUS.
            fcntl.fcntl(fd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK)
            self.memory = mmap.mmap(fd, size + offset)
        finally:
            os.close(fd)
        self._offset = offset - guest_address

    def _notify_kernel(self, request: int, payload: bytes) -> None:
        """Send the kernel a backend request, and wait for its acknowledgement."""
        if self._backend is not None:
            message = _HEADER.pack(request, _VERSION | _NEEDS_REPLY, len(payload)) + payload
            self.calendar.send_interrupt(self.machine, lambda: self._send_and_wait(message))

    def _send_and_wait(self, message: bytes) -> None:
        if self._backend is None:  # unplugged while it waited for the machine's turn
            return
        try:
            self._backend.sendall(message, socket.MSG_DONTWAIT)
        except BlockingIOError as error:
            raise self._guest_error("does not read its interrupts") from error
        except ConnectionError:
            return  # it has just exited; the next read sees the closed connection
        if not self._was_acknowledged():
            self.calendar.serve(self._was_acknowledged, f"the guest at {self.name}", self.machine)

    def _was_acknowledged(self) -> bool:
        """Return whether the kernel acknowledged within ``_REPLY_TIMEOUT``, or has disconnected."""
        try:
            if self._backend is not None:
                self._backend.recv(4096)
        except BlockingIOError:
            return False
        except ConnectionError:
            pass
        return True
