"""A machine's place in the calendar: the time-travel protocol of User-Mode Linux (``time-travel=ext:NUMBER:SOCKET``) in
its shared-memory variant, include/uapi/linux/um_timetravel.h of Linux 6.11 or later.

Each kernel shares a memory of its own with the calendar, and takes itself for the only client: so several can run side
by side, each at its own time. Times are virtual nanoseconds since the world began.
"""

from __future__ import annotations

import mmap
import os
import socket
import struct
from collections.abc import Callable, Iterable

from fenceline.core.errors import MachineError

# enum um_timetravel_ops
ACK, START, REQUEST, WAIT, GET, UPDATE, RUN, FREE_UNTIL, GET_TOD, BROADCAST = range(10)
MESSAGE = struct.Struct("<IIQ")  # struct um_timetravel_msg: op, seq, time
# struct um_timetravel_schedshm: the words of its head (8 bytes each), the running client's id (2 bytes), the clients
_VERSION = 2
FREE_UNTIL_WORD, NOW_WORD, _RUNNING_HALF = 1, 2, 12
_HEAD, _SLOT = 4096, 128
_CALENDAR, _KERNEL, _CLIENTS = 0, 1, 2  # their ids, and how many those are
_FLAGS_WORD = (_HEAD + _SLOT * _KERNEL) // 8
_WISH_WORD = _FLAGS_WORD + 1
_SLOWNESS_WORD = _FLAGS_WORD + 8  # thousandths of its price that work takes, 0: 1000 (our kernel's patch 0001)
BUSY_UNTIL_WORD = _FLAGS_WORD + 9  # until when it may go on while it has work (our kernel's patch 0012)
_WANTS_RUN = 1 << 32  # UM_TIMETRAVEL_SCHEDSHM_FLAGS_REQ_RUN in the word of capabilities and flags
_CAN_SHARE = 1  # UM_TIMETRAVEL_SCHEDSHM_CAP_TIME_SHARE
NEVER = 1 << 62  # later than anything: a machine that sleeps without a timer asks for 2**63 - 1

Job = Callable[[], None]


class Place:
    """Of the kernel at ``connection``, from its START at ``began`` until it ends. ``number`` is the NUMBER of its
    command line, ``epoch`` the time of day (ns) when the world began; ``ended`` is called when it ends by
    itself."""

    def __init__(self, number: int, name: str, connection: socket.socket, began: int, epoch: int, ended: Job) -> None:
        self.number, self.name, self.connection, self.ended = number, name, connection, ended
        self.began, self._epoch = began, epoch  # in messages (not in shared memory) a kernel counts from ``began``
        self.is_alive = True
        self.is_waiting = self.is_paused = self.has_hung_up = self.has_computed = False
        self.local = began  # how far it has come: it may be ahead of the calendar
        self.earliest = 0  # it does not run before: it was paused until then
        self.runs = 0
        self.rank = 0  # among the machines that are due at one instant
        self.asked: list[tuple[int, Job]] = []  # in this turn, of the calendar: when, and what
        self.interrupts: list[Job] = []  # that wait for its next turn
        #: The host's: of its kernel, then those in which its programs run.
        self.processes: Callable[[], Iterable[int]] = tuple
        self._rest = b""
        size = _HEAD + _SLOT * _CLIENTS
        self._memfd = os.memfd_create("fenceline-calendar", os.MFD_CLOEXEC)
        os.ftruncate(self._memfd, size)
        self._memory = mmap.mmap(self._memfd, size)
        struct.pack_into("<II", self._memory, 0, _VERSION, size)
        struct.pack_into("<HH", self._memory, 2 * _RUNNING_HALF, _CALENDAR, _CLIENTS)
        # with it a machine that we interrupt puts its wish into the memory instead of a message
        struct.pack_into("<I", self._memory, _HEAD + _SLOT * _CALENDAR, _CAN_SHARE)
        self.words = memoryview(self._memory).cast("Q")
        self._halves = memoryview(self._memory).cast("H")

    def wish(self) -> int:
        """When it wants to run; ``NEVER`` if it does not, or may not."""
        words = self.words
        if self.is_paused or not words[_FLAGS_WORD] & _WANTS_RUN:
            return NEVER
        return max(words[_WISH_WORD], self.earliest)

    def slow(self, slowness: float) -> None:
        """From now on all its work takes ``slowness`` times as long as it costs."""
        self.words[_SLOWNESS_WORD] = max(1, round(slowness * 1000))

    def interrupt(self, when: int, tell: Job) -> None:
        """Has ``tell`` give it a message at ``when``, or at its own time, where that is ahead."""
        self.words[NOW_WORD] = max(when, self.local)
        tell()

    def begin_turn(self, when: int, free_until: int, busy_until: int) -> None:
        """It is ``when``; it may go on until ``free_until``, and until ``busy_until`` as long as it has work."""
        words = self.words
        words[NOW_WORD], words[FREE_UNTIL_WORD], words[BUSY_UNTIL_WORD] = when, free_until, busy_until
        self._halves[_RUNNING_HALF] = _KERNEL
        self.is_waiting = False

    def welcome(self, seq: int) -> None:
        """Answers its START, whose number was ``seq``: it runs."""
        # without both descriptors the kernel takes whatever numbers lie on its stack
        with open(os.devnull, "wb") as log:
            socket.send_fds(self.connection, [MESSAGE.pack(ACK, seq, _KERNEL)], [self._memfd, log.fileno()])

    def run(self) -> None:
        """Answers its WAIT."""
        self.runs += 1
        self._send(RUN, self.runs & 0xFFFFFFFF, self.words[NOW_WORD] - self.began)

    def end_turn(self) -> None:
        """It has given the right to run back, or has ended."""
        self.local = self.words[NOW_WORD]
        self._halves[_RUNNING_HALF] = _CALENDAR

    def hear(self) -> None:
        """Takes what it has said. Raises MachineError: no kernel says that."""
        try:
            data = self.connection.recv(4096)
        except ConnectionError:
            data = b""
        if len(data) == MESSAGE.size and data[0] == WAIT and not self._rest:  # nearly all that it ever says
            self.is_waiting = True
            return
        if not data:
            self.is_waiting = self.has_hung_up = True
            return
        data = self._rest + data
        whole = len(data) - len(data) % MESSAGE.size
        self._rest = data[whole:]
        for op, seq, value in MESSAGE.iter_unpack(data[:whole]):
            self._message(op, seq, value)

    def close(self) -> None:
        """Its power is gone."""
        self.is_alive = False
        self.connection.close()
        self.words.release()
        self._halves.release()
        self._memory.close()
        os.close(self._memfd)

    def _message(self, op: int, seq: int, value: int) -> None:
        words, answer = self.words, 0
        if op == ACK:
            return
        if op == WAIT:  # the one message that has no ACK when memory is shared
            self.is_waiting = True
            return
        if op == REQUEST:
            words[_WISH_WORD] = min(value + self.began, NEVER)
            words[_FLAGS_WORD] |= _WANTS_RUN
        elif op == GET:
            answer = words[NOW_WORD] - self.began
        elif op == UPDATE:
            words[NOW_WORD] = value + self.began
        elif op == GET_TOD:
            answer = self._epoch + words[NOW_WORD]
        elif op != BROADCAST:
            raise MachineError(f"machine {self.name} sent the calendar a message that no kernel sends: op {op}")
        self._send(ACK, seq, answer)

    def _send(self, op: int, seq: int, value: int) -> None:
        try:
            self.connection.sendall(MESSAGE.pack(op, seq, value))
        except ConnectionError:
            return  # it just ended; the end of its connection is heard next
