"""The scheduler's side of User-Mode Linux's time-travel protocol (``time-travel=ext:NUMBER:SOCKET``).

The scheduler (``Calendar``) lets a kernel run with a RUN message. The kernel's *turn* lasts until it sends WAIT.

This is the shared-memory variant, defined in include/uapi/linux/um_timetravel.h of Linux 6.11 or later. Each kernel has
its own shared memory and believes that it is the only client, so several can run in parallel, each at its own time.
Times are virtual nanoseconds since the simulation began.
"""

from __future__ import annotations

import fcntl
import mmap
import os
import socket
import struct
from collections.abc import Callable, Iterable, Sequence

from fenceline.core.errors import MachineError
from fenceline.host.process import SIGNAL_TIMEOUT_S

# enum um_timetravel_ops
ACK, START, REQUEST, WAIT, GET, UPDATE, RUN, FREE_UNTIL, GET_TOD, BROADCAST = range(10)
FORK = 100  # kernel/patches/0019
MESSAGE = struct.Struct("<IIQ")  # struct um_timetravel_msg: op, seq, time
# struct um_timetravel_schedshm: a header, then one block per client. A name that ends in _WORD is an index into the
# memory as 8-byte words. _RUNNING_HALF, the running client's id, is an index into it as 2-byte words.
_VERSION = 2
FREE_UNTIL_WORD, NOW_WORD, _RUNNING_HALF = 1, 2, 12
_HEADER_BYTES, _CLIENT_BYTES = 4096, 128
_CALENDAR, _KERNEL, _CLIENTS = 0, 1, 2  # two client ids, and the number of clients
_FLAGS_WORD = (_HEADER_BYTES + _CLIENT_BYTES * _KERNEL) // 8
_REQUESTED_TIME_WORD = _FLAGS_WORD + 1
_SLOWNESS_WORD = _FLAGS_WORD + 8  # the factor of ``slow`` in thousandths; 0 means 1000 (kernel/patches/0001)
BUSY_UNTIL_WORD = _FLAGS_WORD + 9  # the time until which a busy machine may run (kernel/patches/0012)
_CHARGED_WORD = _FLAGS_WORD + 10  # the sum of all charges for work (kernel/patches/0022)
_WANTS_RUN = 1 << 32  # UM_TIMETRAVEL_SCHEDSHM_FLAGS_REQ_RUN in the word of capabilities and flags
_CAN_SHARE = 1  # UM_TIMETRAVEL_SCHEDSHM_CAP_TIME_SHARE
NEVER = 1 << 62  # later than any event; a machine that sleeps without a timer requests 2**63 - 1

_CREDENTIALS = struct.Struct("iII")  # struct ucred: pid, uid, gid

Job = Callable[[], None]


def shared_file(name: str, size: int) -> int:
    """Return the descriptor of a new file in memory, with ``size`` zero bytes, to share with a kernel."""
    fd = os.memfd_create(name, os.MFD_CLOEXEC | os.MFD_ALLOW_SEALING)
    os.ftruncate(fd, size)
    # If the kernel could truncate it, the next access would kill this process with SIGBUS.
    fcntl.fcntl(fd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK | fcntl.F_SEAL_GROW)
    return fd


class TimeTravelClient:
    """One kernel as the calendar sees it, from its START message until it exits.

    Args:
        number: The NUMBER on its command line.
        began: The time of its START.
        epoch: The time of day in ns at which the simulation began.
        ended: Called if it exits by itself.
    """

    def __init__(self, number: int, name: str, connection: socket.socket, began: int, epoch: int, ended: Job) -> None:
        self.number, self.name, self.connection, self.ended = number, name, connection, ended
        # times in messages, unlike those in shared memory, count from ``began``
        self.began, self._epoch = began, epoch
        self.is_alive = True
        self.is_waiting = self.is_paused = self.has_hung_up = False
        self.had_cpu_burst = False  # a program used so much host CPU in this turn that the run may not be reproducible
        self.local = began  # its own time, which may be ahead of the calendar
        self.earliest = 0  # the end of its last pause; it does not run earlier
        self.runs = 0  # the number of RUN messages so far
        self.rank = 0  # its order among machines that are due at the same instant
        self.deferred_jobs: list[tuple[int, Job]] = []  # (time, job) scheduled during the current turn
        self.interrupts: list[Job] = []  # to deliver at its next turn
        #: Returns host pids: first the kernel's, then those that run its programs.
        self.processes: Callable[[], Iterable[int]] = tuple
        self._rest = b""
        size = _HEADER_BYTES + _CLIENT_BYTES * _CLIENTS
        self._share_memory(bytes(size))
        struct.pack_into("<II", self._memory, 0, _VERSION, size)
        struct.pack_into("<HH", self._memory, 2 * _RUNNING_HALF, _CALENDAR, _CLIENTS)
        # With this capability, an interrupted machine writes its requested time to memory instead of sending a message.
        struct.pack_into("<I", self._memory, _HEADER_BYTES + _CLIENT_BYTES * _CALENDAR, _CAN_SHARE)

    def _share_memory(self, content: bytes) -> None:
        self._memfd = shared_file("fenceline-calendar", len(content))
        self._memory = mmap.mmap(self._memfd, len(content))
        self._memory[:] = content
        self.words = memoryview(self._memory).cast("Q")
        self._halves = memoryview(self._memory).cast("H")

    def fork(self, memory: int, other_fds: Sequence[int]) -> int:
        """Have the waiting kernel start a copy of itself, and talk to the copy from now on. Return its host pid.

        Args:
            memory: The empty file for the copy's memory.
            other_fds: The descriptors from NEW_CONSOLE on, in the order of kernel/patches/0019.

        Raises:
            OSError: If the copy did not start.
        """
        template, content = self.connection, self._memory[:]
        self._release_memory()
        self._share_memory(content)
        self.connection, theirs = socket.socketpair()
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, True)
        with template, theirs:  # one message, so that the template is not left waiting if this process is killed
            socket.send_fds(template, [MESSAGE.pack(FORK, 0, 0)], [theirs.fileno(), memory, self._memfd, *other_fds])
        self.connection.settimeout(SIGNAL_TIMEOUT_S)
        reply, control, _, _ = self.connection.recvmsg(MESSAGE.size, socket.CMSG_SPACE(_CREDENTIALS.size))
        if reply != MESSAGE.pack(ACK, 0, 0):
            raise OSError("its kernel did not answer")
        self.connection.settimeout(None)
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, False)
        return _CREDENTIALS.unpack(control[0][2])[0]

    def requested_time(self) -> int:
        """Return when the machine wants to run next, or ``NEVER`` if it does not or is paused."""
        words = self.words
        if self.is_paused or not words[_FLAGS_WORD] & _WANTS_RUN:
            return NEVER
        return max(words[_REQUESTED_TIME_WORD], self.earliest)

    @property
    def charged_ns(self) -> int:
        """The virtual time that its work has cost since it started."""
        return self.words[_CHARGED_WORD]

    def slow(self, slowness: float) -> None:
        """Make all further work of the machine take ``slowness`` times the normal virtual time."""
        self.words[_SLOWNESS_WORD] = max(1, round(slowness * 1000))

    def interrupt(self, when: int, send_message: Job) -> None:
        """Set the machine's clock to ``when``, unless it is already past that, and call ``send_message``."""
        self.words[NOW_WORD] = max(when, self.local)
        send_message()

    def begin_turn(self, when: int, free_until: int, busy_until: int) -> None:
        """Set the time to ``when``. The machine may run until ``free_until``, or until ``busy_until`` if it is busy."""
        words = self.words
        words[NOW_WORD], words[FREE_UNTIL_WORD], words[BUSY_UNTIL_WORD] = when, free_until, busy_until
        self._halves[_RUNNING_HALF] = _KERNEL
        self.is_waiting = False

    def acknowledge_start(self, seq: int) -> None:
        """Acknowledge the START message ``seq``, which lets the kernel run."""
        # Always send both descriptors, or the kernel uses uninitialized numbers from its stack.
        with open(os.devnull, "wb") as log:
            socket.send_fds(self.connection, [MESSAGE.pack(ACK, seq, _KERNEL)], [self._memfd, log.fileno()])

    def run(self) -> None:
        """Reply to the kernel's WAIT with RUN."""
        self.runs += 1
        self._send(RUN, self.runs & 0xFFFFFFFF, self.words[NOW_WORD] - self.began)

    def end_turn(self) -> None:
        """Record that the kernel is waiting again, or has exited."""
        self.local = self.words[NOW_WORD]
        self._halves[_RUNNING_HALF] = _CALENDAR

    def receive(self) -> None:
        """Read and handle the kernel's messages. Raise MachineError for an unknown message."""
        try:
            data = self.connection.recv(4096)
        except ConnectionError:
            data = b""
        if len(data) == MESSAGE.size and data[0] == WAIT and not self._rest:  # fast path for nearly all messages
            self.is_waiting = True
            return
        if not data:
            self.is_waiting = self.has_hung_up = True
            return
        data = self._rest + data
        complete_length = len(data) - len(data) % MESSAGE.size
        self._rest = data[complete_length:]
        for op, seq, value in MESSAGE.iter_unpack(data[:complete_length]):
            self._handle_message(op, seq, value)

    def close(self) -> None:
        """Release the connection and the shared memory after a power-off."""
        self.is_alive = False
        self.connection.close()
        self._release_memory()

    def _release_memory(self) -> None:
        self.words.release()
        self._halves.release()
        self._memory.close()
        os.close(self._memfd)

    def _handle_message(self, op: int, seq: int, value: int) -> None:
        words, reply = self.words, 0
        if op == ACK:
            return
        if op == WAIT:  # the one message that has no ACK when memory is shared
            self.is_waiting = True
            return
        if op == REQUEST:
            words[_REQUESTED_TIME_WORD] = min(value + self.began, NEVER)
            words[_FLAGS_WORD] |= _WANTS_RUN
        elif op == GET:
            reply = words[NOW_WORD] - self.began
        elif op == UPDATE:
            words[NOW_WORD] = value + self.began
        elif op == GET_TOD:
            reply = self._epoch + words[NOW_WORD]
        elif op != BROADCAST:
            raise MachineError(f"machine {self.name} sent the calendar a message that no kernel sends: op {op}")
        self._send(ACK, seq, reply)

    def _send(self, op: int, seq: int, value: int) -> None:
        try:
            self.connection.sendall(MESSAGE.pack(op, seq, value))
        except ConnectionError:
            return  # it has just exited; the next read sees the closed connection
