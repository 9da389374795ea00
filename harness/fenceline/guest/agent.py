r"""The guest agent: reports changes on its node to the host, as JSON lines over a serial port.

It needs only the standard library of Python 3.6, for attached clusters. It is installed from the node's seed disk,
which holds the files and boot commands of one node, as in cloud-init. The seed disk adds these modules where the
topology needs them: ``membership`` (from the stack), ``drbdwatch`` and ``machinewatch``.

Each observation is one line {"kind", "data"} without a time; the host timestamps it on arrival. Every 250 ms the agent
also sends a tick, which shows that the node is running and that the agent gets CPU time. It has no data, except
``logs_behind`` while log lines are waiting to be read or sent.

Usage: agent.py [CONFIG], where CONFIG is a JSON file (default /etc/fenceline/agent.json):

    {"device": null, "mountpoints": ["/srv/www"], "addresses": ["192.168.98.244"], "ports": [80],
     "programs": {"80": ["nginx"]},
     "logs": {"files": ["/var/log/corosync/corosync.log"], "kernel": true, "omitted": "debug:",
              "saved_files": {"/var/lib/pacemaker/pengine": "pe-input-.*"}},
     "lines": {"unclean": ["/var/log/pacemaker/pacemaker.log", "node (?P<target>\S+) will be fenced: (?P<why>.+)"]},
     "keys": {"disks": {"www": "/sys/kernel/config/target/core/iblock_0/www/pr"},
              "initiators": {"iqn.2026-01.io.fenceline:web:node1": "node1"}},
     "leader": "curl -fs http://127.0.0.1:8008/primary",
     "membership": {"kind": "pacemaker", "self": "rs-01", "nodes": ["rs-01", "rs-02"]}}

Without a "device", the agent uses the serial line that the machine's driver provides.
On a port with "programs", a listener does not count if it is on a loopback address and belongs to another program.

The kernel or Corosync pushes changes of mounts, addresses, quorum and DRBD states. Listening ports and, on the target,
persistent reservation keys are polled every 100 ms. The patterns in "lines" and DRBD's out-of-sync count are polled
every 250 ms, and the command "leader" every 500 ms. If the kernel signals changes of its listening sockets,
ports are polled only after such a signal.

The "logs" are streamed as they are written, so that the last lines of a node that is fenced survive. With
"journal", they include the journal. With "from_boot", that and the kernel log are read from their first line.
"""

import binascii
import contextlib
import ctypes
import errno
import json
import os
import re
import select
import signal
import socket
import struct
import sys
import termios
import threading
import time
import tty
from collections import deque

CONFIG = "/etc/fenceline/agent.json"
LISTENERS_FILE = "/sys/kernel/tcp_listeners"  # exists only in virtual time (kernel patch 0017)
TICK_S = 0.250
PORT_POLL_S = 0.100
LEADER_POLL_S, LEADER_TIMEOUT_S = 0.5, 3
SYSFS, DEVICES, PROC = "/sys", "/dev", "/proc"
#: (offset of the magic number, the magic number, offset of the UUID) in the superblocks of ext2/3/4, XFS and Btrfs.
SUPERBLOCKS = ((0x438, b"\x53\xef", 0x468), (0, b"XFSB", 32), (0x10040, b"_BHRfS_M", 0x10020))
KERNEL_LOG, JOURNAL = "/dev/kmsg", "journal"
KERNEL_RECORDS_PER_READ = 4096
DROP_NOTE = "[fenceline: {} lines dropped]"
LOG_SIZES_FILE = "/run/fenceline-log-sizes"  # the output of `wc -c` for the log files, at the start of this boot
LOG_PAUSE_S = 0.020  # between two reads of the logs, so that a burst of lines does not wake the agent for each
LOG_BYTES_PER_S, LOG_BURST_BYTES = 64 * 1024, 1024 * 1024  # for each log; lines beyond these limits are dropped
LOG_MIN_LINE_BYTES = 100  # a shorter line counts as this long: parsing it costs the host as much
LOG_CHUNK_BYTES = 1500  # an observation waits on the serial line for one such piece at most
IN_MODIFY, IN_CLOSE_WRITE = 0x2, 0x8  # sys/inotify.h
LOG_LINE_LENGTH = 3000  # characters
SOFT_LIMIT = 64 * 1024  # queued bytes above which ticks and notes are dropped
HARD_LIMIT = 4 * SOFT_LIMIT  # queued bytes above which everything is dropped, and reported again later
RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR = 0x10, 0x100
IFA_F_DADFAILED, IFA_F_TENTATIVE = 0x08, 0x40  # linux/if_addr.h
NLMSG_ERROR, NLMSG_DONE = 2, 3
SOCK_DIAG_BY_FAMILY = 20  # linux/sock_diag.h
TCP_LISTEN = 10
RTM_NEWADDR, RTM_DELADDR, RTM_GETADDR = 20, 21, 22
IFA_LOCAL, IFA_ADDRESS = 2, 1


# Parsers


def parse_mountinfo(text, mountpoints):
    """Return {mountpoint: (source, fstype)} for the ``mountpoints`` that appear in the ``text`` of
    /proc/self/mountinfo.

    Of several mounts on one mountpoint, the last is returned, because it hides the others.
    """
    mounts = {}
    for line in text.splitlines():
        left, separator, right = line.partition(" - ")
        fields, rest = left.split(), right.split()
        if not separator or len(fields) < 6 or len(rest) < 2:
            raise ValueError(f"not a line of mountinfo: {line[:120]!r}")
        mountpoint = unescape(fields[4])
        if mountpoint in mountpoints:
            mounts[mountpoint] = (unescape(rest[1]), rest[0])
    return mounts


def parse_block_mounts(text, mountpoints):
    """Return {(the kernel's name of a block device, its mountpoint)} for the ``text`` of /proc/self/mountinfo.

    Further mounts of a device are left out, unless they put its whole file system on one of ``mountpoints``.
    """
    mounts, seen = set(), set()
    for line in text.splitlines():
        number, root, mountpoint = map(unescape, line.split()[2:5])
        source = unescape(line.partition(" - ")[2].split()[1])
        is_anonymous = number.startswith("0:")  # Btrfs, and file systems without a device
        is_wanted = number not in seen or (root == "/" and mountpoint in mountpoints)
        if is_wanted and (not is_anonymous or source.startswith("/dev/")):
            link = source if is_anonymous else f"{SYSFS}/dev/block/{number}"
            mounts.add((os.path.basename(os.path.realpath(link)), mountpoint))
        seen.add(number)
    return mounts


def read_filesystem_id(device):
    """Return the UUID of the file system on the block ``device``, or else the device's own id, or else its name."""
    with contextlib.suppress(OSError), open(f"{DEVICES}/{device}", "rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)  # no readahead
        for magic_offset, magic, uuid_offset in SUPERBLOCKS:
            if os.pread(file.fileno(), len(magic), magic_offset) == magic:
                return os.pread(file.fileno(), 16, uuid_offset).hex()
    for attribute in ("dm/uuid", "device/wwid", "wwid"):
        with contextlib.suppress(OSError, ValueError), open(f"{SYSFS}/class/block/{device}/{attribute}") as text:
            return text.read().strip() or device
    return device


def shortened(line):
    """Return a log ``line``. One that is cut counts as dropped, because a search could miss its end."""
    return line if len(line) <= LOG_LINE_LENGTH else f"{line[:LOG_LINE_LENGTH]} {DROP_NOTE.format(1)}"


def journal_records(entry):
    """Return the lines of an ``entry`` from ``journalctl --output=json``, in the form of the kernel log's records."""
    if entry.get("_TRANSPORT") == "kernel":
        return []
    if "N_DROPPED" in entry:  # journald's rate limit
        return [DROP_NOTE.format(entry["N_DROPPED"])]
    message = entry.get("MESSAGE") or ""
    if isinstance(message, list):  # it has control characters, or is not UTF-8
        message = bytes(message).decode("utf-8", "replace")
    program = re.sub(r"[^\w.@-]", "", str(entry.get("SYSLOG_IDENTIFIER") or entry.get("_COMM") or JOURNAL))
    prefix = f"{entry.get('PRIORITY', 6)},0,{entry['__MONOTONIC_TIMESTAMP']},-;{program}[0]: "
    return [prefix + shortened(line) for line in message.splitlines()]


def unescape(text):
    """Decode the octal escapes that mountinfo uses for blanks and backslashes."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match.group(1), 8)), text)


def netlink_messages(data):
    """Yield (type, message including its header) for each netlink message in ``data``.

    Raises:
        ValueError: If a message is truncated.
    """
    offset = 0
    while offset + 16 <= len(data):
        length, kind = struct.unpack_from("=IH", data, offset)
        if length < 16 or offset + length > len(data):
            raise ValueError(f"netlink message of {length} bytes where {len(data) - offset} are left")
        yield kind, data[offset : offset + length]
        offset += (length + 3) & ~3


def parse_addresses(data):
    """Return (ip, interface index, present) for each RTM_NEWADDR and RTM_DELADDR message in ``data``.

    An IPv6 address is present once its duplicate address detection has passed. If that has failed, ``present`` is None.
    The end of a dump appears in the list as None.

    Raises:
        ValueError: If a message is truncated.
    """
    changes = []
    for kind, message in netlink_messages(data):
        if kind == NLMSG_DONE:
            changes.append(None)
        if kind in (RTM_NEWADDR, RTM_DELADDR):
            family, flags, index = struct.unpack_from("=BxBxI", message, 16)
            attributes = parse_attributes(message[24:])
            # On a point-to-point link IFA_ADDRESS is the peer's address, so prefer IFA_LOCAL.
            raw = attributes.get(IFA_LOCAL, attributes.get(IFA_ADDRESS, b""))
            if family == socket.AF_INET and len(raw) == 4:
                changes.append((socket.inet_ntoa(raw), index, kind == RTM_NEWADDR))
            elif family == socket.AF_INET6 and len(raw) == 16:
                is_added = kind == RTM_NEWADDR
                present = None if is_added and flags & IFA_F_DADFAILED else is_added and not flags & IFA_F_TENTATIVE
                changes.append((socket.inet_ntop(family, raw), index, present))
    return changes


def parse_attributes(data):
    """Return {type: value} for the netlink attributes in ``data``."""
    attributes, offset = {}, 0
    while offset + 4 <= len(data):
        length, kind = struct.unpack_from("=HH", data, offset)
        if length < 4:
            break
        attributes[kind] = data[offset + 4 : offset + length]
        offset += (length + 3) & ~3
    return attributes


def parse_listening(data, ports):
    """Parse a sock_diag(7) reply. Return the listeners on ``ports``, and whether the reply is complete.

    A listener is (port, the inode of its socket if that is bound to a loopback address, or else None).

    Raises:
        OSError: If the kernel rejected the request.
        ValueError: If a message is truncated.
    """
    listening = set()
    for kind, message in netlink_messages(data):
        if kind == NLMSG_DONE:
            return listening, True
        if kind == NLMSG_ERROR:
            code = -struct.unpack_from("=i", message, 16)[0]
            raise OSError(code, f"the kernel can't list listening sockets: {os.strerror(code)} (CONFIG_INET_DIAG)")
        if kind == SOCK_DIAG_BY_FAMILY:  # struct inet_diag_msg: family, state, timer, retransmissions, source port
            (port,) = struct.unpack_from("!H", message, 20)
            if port in ports:
                address, inode = struct.unpack_from("=16s44xI", message, 24)
                listening.add((port, inode if _is_loopback(message[16], address) else None))
    return listening, False


def _is_loopback(family, address):
    if family == socket.AF_INET:
        return address[0] == 127
    return address == bytes(15) + b"\x01" or address.startswith(bytes(10) + b"\xff\xff\x7f")  # ::1, ::ffff:127.x.x.x


def belongs_to_another_program(inode, names):
    """Return whether the socket ``inode`` is certainly held only by programs that have none of the ``names``.

    The ancestors of a process count too, because an application may start a helper that listens for it. Init is no
    other program, because it listens for the units that a socket activates.
    """
    holders = [pid for pid in os.listdir(PROC) if pid.isdigit() and f"socket:[{inode}]" in _open_files(pid)]
    try:
        return bool(holders) and "1" not in holders and all(_program_names(pid).isdisjoint(names) for pid in holders)
    except OSError:  # a process has just exited
        return False


def _open_files(pid):
    with contextlib.suppress(OSError):
        for fd in os.listdir(f"{PROC}/{pid}/fd"):
            with contextlib.suppress(OSError):
                yield os.readlink(f"{PROC}/{pid}/fd/{fd}")


def _program_names(pid):
    """Return the process names and the executables of ``pid`` and its ancestors. They differ for a link like mysqld."""
    names = set()
    while int(pid) > 1:
        with open(f"{PROC}/{pid}/stat", errors="replace") as file:
            head, _, rest = file.read().rpartition(")")
        names |= {head.partition("(")[2], os.path.basename(os.readlink(f"{PROC}/{pid}/exe"))[:15]}
        pid = rest.split()[1]
    return names


def parse_registered(text, initiators):
    """Return the nodes whose keys LIO's ``res_pr_registered_i_pts`` lists. ``initiators`` maps iSCSI names to nodes."""
    if "SPC-3 PR Registrations" not in text:
        raise ValueError(f"not a list of registrations: {text[:80]!r}")
    return {initiators[name] for name in re.findall(r" Node: (\S+?)(?:,i,\S+)? Key: ", text) if name in initiators}


# Output


class Outbox:
    """The queue of lines for the serial port. It never blocks.

    If the host does not read, ticks and notes are dropped first. Eventually everything is dropped and ``lost`` is
    set, which means that the whole state must be reported again.
    """

    def __init__(self, fd):
        self.fd = fd
        self.lost = False
        self.size = 0
        self._lines = deque()

    def put(self, kind, data):
        """Queue a line."""
        line = (json.dumps({"kind": kind, "data": data}, separators=(",", ":")) + "\n").encode()
        if self.size + len(line) > SOFT_LIMIT and kind in ("tick", "log"):
            return
        if self.size + len(line) > HARD_LIMIT:
            self.clear()
            self.lost = True
            return
        self._lines.append(line)
        self.size += len(line)

    def clear(self):
        """Drop all lines except the first, which may be partly written."""
        head = self._lines[0] if self._lines else None
        self._lines.clear()
        if head is not None:
            self._lines.append(head)
        self.size = len(head or b"")

    def flush(self):
        """Write as much as the port accepts now."""
        while self._lines:
            try:
                written = os.write(self.fd, self._lines[0])
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in (errno.EIO, errno.EAGAIN, errno.EINTR):  # the host is not connected at the moment
                    return
                raise
            self.size -= written
            if written < len(self._lines[0]):
                self._lines[0] = self._lines[0][written:]
                return
            self._lines.popleft()


class LogTail:
    """Follows a file across rotation and truncation, starting at the byte ``offset`` or else at its current end."""

    def __init__(self, path, offset=None):
        self.path = path
        self.has_more = False  # whether the last read stopped before the end
        self._fd = -1
        self._rest = b""
        self._open(offset)

    def _open(self, offset=0):
        with contextlib.suppress(OSError):
            self._fd = os.open(self.path, os.O_RDONLY | os.O_NONBLOCK)
            self._inode = os.fstat(self._fd).st_ino
            self._rest = b""
            os.lseek(self._fd, offset or 0, os.SEEK_END if offset is None else os.SEEK_SET)

    def read(self):
        """Return the complete lines that were added since the last call."""
        if self._fd < 0:
            self._open()
            if self._fd < 0:
                return []
        lines = self._read_new_lines()
        with contextlib.suppress(OSError):
            status = os.stat(self.path)
            if status.st_ino != self._inode and not self.has_more:  # rotated; the old file has been read to its end
                os.close(self._fd)
                self._fd = -1
                self._open()
                lines += self._read_new_lines()
            elif status.st_ino == self._inode and status.st_size < os.lseek(self._fd, 0, os.SEEK_CUR):
                os.lseek(self._fd, 0, os.SEEK_SET)
                self._rest = b""
                lines += self._read_new_lines()
        return lines

    def _read_new_lines(self):
        lines = []
        for _ in range(16):  # at most 1 MiB per call, so that a flood does not starve the other checks
            chunk = os.read(self._fd, 65536) if self._fd >= 0 else b""
            self.has_more = bool(chunk)
            if not chunk:
                break
            *complete_lines, self._rest = (self._rest + chunk).split(b"\n")
            self._rest = self._rest[-4096:]
            lines += [shortened(line.decode("utf-8", "replace")) for line in complete_lines]
        return lines


class KernelTail:
    """Follows the kernel log, to which our guests forward the journal. It starts at the boot, or else at the end."""

    path = KERNEL_LOG

    def __init__(self, from_boot):
        self.fd = os.open(KERNEL_LOG, os.O_RDONLY | os.O_NONBLOCK)
        self._is_booting = from_boot
        self._last_number = None
        self.has_more = True
        while not from_boot and self.has_more:  # seeking would not tell the number of the last record
            self.read()

    def read(self):
        """Return the new records. Of the kernel's hundreds of boot messages, only warnings and errors are returned."""
        records = []
        while len(records) < KERNEL_RECORDS_PER_READ:
            try:
                record = os.read(self.fd, 8192).partition(b"\n")[0].decode("utf-8", "replace")
            except BrokenPipeError:  # records were overwritten; the next number tells how many
                continue
            except BlockingIOError:
                break
            number = int(record.split(",", 2)[1])
            if self._last_number is not None and number > self._last_number + 1:
                records.append(DROP_NOTE.format(number - self._last_number - 1))
            self._last_number = number
            if not (self._is_booting and record[:2] in ("5,", "6,", "7,")):
                records.append(shortened(record))
        self._is_booting, self.has_more = False, len(records) >= KERNEL_RECORDS_PER_READ
        return records


class JournalTail:
    """Follows the journal with journalctl. It starts at the boot, or else at the last entry."""

    path = JOURNAL

    def __init__(self, from_boot):
        self.fd, self._output = os.pipe()
        os.set_blocking(self.fd, False)
        self._position = ["--boot", "--no-tail"] if from_boot else ["--lines=1"]
        self.has_more, self.process, self._rest = False, None, b""

    def read(self):
        """Return the new records. Start journalctl if it is not running."""
        try:
            chunk = os.read(self.fd, 65536)
        except BlockingIOError:
            chunk = b""
            if self.process is None or self.process.poll() is not None:
                self._start()
        self.has_more = len(chunk) == 65536
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        records = []
        for line in lines:
            try:
                entry = json.loads(line.decode("utf-8", "replace"))
                self._position = ["--no-tail", "--after-cursor=" + entry["__CURSOR"]]
                records += journal_records(entry)
            except (ValueError, KeyError, TypeError):
                records.append(DROP_NOTE.format(1))
        return records

    def _start(self):
        import subprocess  # slow to import, and our own guests do not need it

        self._rest = b""
        command = ["journalctl", "--follow", "--quiet", "--all", "--output=json", *self._position]
        with contextlib.suppress(OSError):  # the host notices that its marker line does not arrive
            self.process = subprocess.Popen(command, stdout=self._output, stderr=subprocess.DEVNULL)


class LogStream:
    """Cuts the new lines of the node's logs, and the files that the cluster saves, into small reports.

    ``config`` is the entry "logs" of the agent's configuration. Call ``read`` when one of ``fds`` is readable.
    """

    def __init__(self, config):
        self.pending = deque()
        sizes = take_log_sizes()
        self._tails = [LogTail(path, None if sizes is None else sizes.get(path, 0)) for path in config.get("files", [])]
        self._omitted = re.compile(config.get("omitted") or "(?!)")
        self._saved_files = config.get("saved_files", {})
        self._libc = ctypes.CDLL(None)
        self._inotify = self._libc.inotify_init1(os.O_NONBLOCK)
        self._unwatched = {os.path.dirname(tail.path): IN_MODIFY for tail in self._tails}
        self._unwatched.update(dict.fromkeys(self._saved_files, IN_CLOSE_WRITE))
        self._folders = {}  # by watch descriptor
        self.fds = [self._inotify]
        for key, tail_class in (("kernel", KernelTail), ("journal", JournalTail)):
            if config.get(key):
                self._tails.append(tail_class(from_boot=config.get("from_boot", sizes is not None)))
                self.fds.append(self._tails[-1].fd)
        self._read_at = 0.0
        # Bytes for each log, so that a flood in one does not silence the others. None stands for the saved files.
        self._budgets = dict.fromkeys([None, *self._tails], LOG_BURST_BYTES)
        self.unreported_drops = {}  # {log: number of lines}

    def watch_new_folders(self):
        """Watch the folders that did not exist before. Return whether there were any."""
        count = len(self._unwatched)
        for folder, mask in list(self._unwatched.items()):
            descriptor = self._libc.inotify_add_watch(self._inotify, os.fsencode(folder), mask)
            if descriptor >= 0:
                self._folders[descriptor] = folder
                del self._unwatched[folder]
        return len(self._unwatched) < count

    def read(self):
        """Queue everything new."""
        now, since = time.monotonic(), self._read_at
        self._read_at = now
        for key, budget in self._budgets.items():
            self._budgets[key] = min(LOG_BURST_BYTES, budget + (now - since) * LOG_BYTES_PER_S)
        written = self._written_files()
        for tail in self._tails:
            lines = self._within_budget(tail, [line for line in tail.read() if line and not self._omitted.search(line)])
            chunk, size = [], 0
            for number, line in enumerate(lines, 1):
                chunk.append(line)
                size += len(line)
                if size >= LOG_CHUNK_BYTES or number == len(lines):
                    self.pending.append(("log.lines", {"file": tail.path, "text": "\n".join(chunk)}, (now, since)))
                    chunk, size = [], 0
        for path in written:
            with contextlib.suppress(OSError), open(path, "rb") as file:
                self._queue_file(os.path.basename(path), file.read(LOG_BURST_BYTES))

    def is_behind(self):
        """Return whether something is left to read or to send. No descriptor signals the rest of a large write."""
        return bool(self.pending or self.unreported_drops) or any(tail.has_more for tail in self._tails)

    def _within_budget(self, tail, lines):
        kept, total = [], len(lines) + self.unreported_drops.pop(tail, 0)
        if total and len(self.pending) * LOG_CHUNK_BYTES > 4 * LOG_BURST_BYTES:  # the host does not read
            self.unreported_drops[tail] = total
            return []
        for line in lines:
            cost = max(len(line), LOG_MIN_LINE_BYTES)
            if cost > self._budgets[tail]:
                break
            self._budgets[tail] -= cost
            kept.append(line)
        return kept if len(kept) == total else [*kept, DROP_NOTE.format(total - len(kept))]

    def _written_files(self):
        try:
            data = os.read(self._inotify, 65536)
        except BlockingIOError:
            return []
        paths, offset = [], 0
        while offset < len(data):  # struct inotify_event
            descriptor, _, _, length = struct.unpack_from("=iIII", data, offset)
            folder, name = self._folders.get(descriptor), data[offset + 16 : offset + 16 + length].rstrip(b"\0")
            if folder in self._saved_files and re.fullmatch(self._saved_files[folder], os.fsdecode(name)):
                paths.append(os.path.join(folder, os.fsdecode(name)))
            offset += 16 + length
        return paths

    def _queue_file(self, name, content):
        if len(content) > self._budgets[None] or len(self.pending) * LOG_CHUNK_BYTES > 4 * LOG_BURST_BYTES:
            return
        self._budgets[None] -= len(content)
        for offset in range(0, len(content), LOG_CHUNK_BYTES):
            text = binascii.b2a_base64(content[offset : offset + LOG_CHUNK_BYTES], newline=False).decode()
            self.pending.append(("file.part", {"name": name, "offset": offset, "content": text}, None))

    def take(self):
        """Return the next report as (kind, data).

        Lines come with ``clock_s``, the present reading of the clock that timestamped them, and with ``age_s``, the
        least and the greatest age that they can have.
        """
        kind, data, read_times = self.pending.popleft()
        if read_times:
            now, wall = time.monotonic(), time.time()
            clock_s = now if data["file"] in (KERNEL_LOG, JOURNAL) else (wall + time.localtime(wall).tm_gmtoff) % 86400
            data.update(clock_s=round(clock_s, 4), age_s=[round(now - read_at, 4) for read_at in read_times])
        return kind, data


def take_log_sizes():
    """Return {log file: its size when the machine booted}, or None if an earlier agent of this boot has taken them."""
    try:
        with open(LOG_SIZES_FILE) as file:
            sizes = {path: int(size) for size, path in (line.strip().split(None, 1) for line in file)}
        os.unlink(LOG_SIZES_FILE)
    except OSError:
        return None
    return sizes


# The agent


class FilesystemWatch:
    """Reports each mounted file system except the root by its id, so that the host recognizes it at any path.

    ``put`` takes a report's data. ``call_from_thread`` has the agent's main thread call a function with arguments.
    """

    def __init__(self, put, call_from_thread):
        self._put, self._call_from_thread = put, call_from_thread
        self.reported = set()  # (id, mountpoint)
        self._mounts, self._pathless = set(), set()  # (device, mountpoint)
        self._ids = {}  # by device; None while it is being read
        self._folders = [f"{SYSFS}/fs/ext4", f"{SYSFS}/fs/xfs"]

    def set_mounts(self, mounts):
        """Take the result of ``parse_block_mounts``."""
        self._mounts = mounts
        self._report()

    def check_pathless(self):
        """Look for file systems that are mounted in another namespace, or still in use after a lazy unmount."""
        in_use, visible = set(), {device for device, _ in self._mounts}
        for folder in self._folders:
            with contextlib.suppress(OSError):
                in_use.update(os.listdir(folder))
        self._pathless = {(device, "") for device in in_use - visible - {"features", "stats", "debug"}}
        self._ids = {device: value for device, value in self._ids.items() if device in in_use or device in visible}
        self._report()

    def _report(self):
        mounts = [(device, path) for device, path in self._mounts | self._pathless if (device, "/") not in self._mounts]
        for device in sorted({device for device, _ in mounts} - set(self._ids)):
            self._ids[device] = None
            # A read blocks while the storage is unreachable.
            threading.Thread(target=self._identify, args=(device,), daemon=True).start()
        current = {(self._ids[device], path) for device, path in mounts if self._ids[device]}
        for filesystem_id, path in sorted(current ^ self.reported):
            data = {"filesystem": filesystem_id, "mountpoint": path, "present": (filesystem_id, path) in current}
            self._put(data if path else dict(data, late_s=2 * TICK_S))
        self.reported = current

    def _identify(self, device):
        self._call_from_thread(self._set_id, device, read_filesystem_id(device))

    def _set_id(self, device, filesystem_id):
        self._ids[device] = filesystem_id
        self._report()


def watch_leader(command, report):
    """Run the shell ``command`` again and again, and ``report`` the data of each change of its success."""
    import subprocess  # slow to import

    limited = ["timeout", "--signal=KILL", str(LEADER_TIMEOUT_S), "sh", "-c", command]
    previous, previous_start = None, time.monotonic()
    while True:
        start = time.monotonic()
        try:
            present = subprocess.call(limited, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) == 0
            state = {"present": present, "timed_out": not present and time.monotonic() - start >= LEADER_TIMEOUT_S}
        except OSError:  # a fault has used up the processes or the files, so the command gave no answer either
            state = {"present": False, "timed_out": True}
        if state != previous:
            report(dict(state, late_s=round(time.monotonic() - previous_start, 3)))
        previous, previous_start = state, start
        time.sleep(LEADER_POLL_S)


class Agent:
    """Watches one node according to ``config``, and writes its reports to ``fd``."""

    def __init__(self, config, fd):
        self.out = Outbox(fd)
        self.mountpoints = config.get("mountpoints", [])
        # A cluster's configuration may name a link to a mount point, but the kernel lists the link's target.
        self._links = {os.path.realpath(path): path for path in self.mountpoints if os.path.realpath(path) != path}
        self.filesystems = FilesystemWatch(lambda data: self.out.put("filesystem", data), self._call_from_thread)
        self.addresses = set(config.get("addresses", []))
        self.ports = {int(port) for port in config.get("ports", [])}
        self._programs = {int(port): names for port, names in config.get("programs", {}).items()}
        self._is_foreign = {}  # {listener: whether it is another program's}, to search /proc only once for each
        self.logs = LogStream(config.get("logs", {}))
        self._logs_paused_until = None  # the logs are not watched before this time
        self.lines = {}  # {file: (its tail, {kind: pattern})}
        for kind, (path, pattern) in config.get("lines", {}).items():
            if path not in self.lines:
                self.lines[path] = LogTail(path), {}
            self.lines[path][1][kind] = re.compile(pattern)
        self.keys = config.get("keys") or {"disks": {}, "initiators": {}}
        self.registered = {}  # {(disk, node): (its key is registered, it may write)}
        self.mounts, self.devices, self.listening, self.quorum = {}, {}, None, None
        self._dump, self._is_first_dump = None, True
        self._pending = deque()
        self._poll = select.poll()
        self._wake_in, self._wake_out = os.pipe()
        for end in (self._wake_in, self._wake_out):
            os.set_blocking(end, False)
        self._poll.register(self._wake_in, select.POLLIN)
        self._mountinfo = os.open("/proc/self/mountinfo", os.O_RDONLY)
        self._poll.register(self._mountinfo, select.POLLPRI | select.POLLERR)
        self._netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
        self._netlink.bind((0, RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR))
        self._poll.register(self._netlink, select.POLLIN)
        self._diag = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 4)  # NETLINK_SOCK_DIAG
        self._listeners, self._ports_may_have_changed = None, True
        with contextlib.suppress(FileNotFoundError):
            self._listeners = os.open(LISTENERS_FILE, os.O_RDONLY)
            self._poll.register(self._listeners, select.POLLPRI)
        if config.get("membership"):
            from membership import watch  # type: ignore[import-not-found]

            watch(config["membership"], self._quorum_from_thread).start()
        self.leader = None
        if config.get("leader"):
            arguments = config["leader"], lambda data: self._call_from_thread(self._report_leader, data)
            threading.Thread(target=watch_leader, args=arguments, daemon=True).start()
        self.machines = {
            name: {**settings, "present": False} for name, settings in (config.get("machines") or {}).items()
        }
        if self.machines:
            from machinewatch import MachineWatch  # type: ignore[import-not-found]

            for name in self.machines:
                MachineWatch(
                    name, lambda runs, name=name: self._call_from_thread(self._report_machine, name, runs)
                ).start()
        self.drbd = None
        if config.get("drbd"):
            from drbdwatch import DrbdState, DrbdWatch  # type: ignore[import-not-found]

            self.drbd = DrbdState(config["drbd"], (config.get("membership") or {}).get("nodes"))
            DrbdWatch(lambda line: self._call_from_thread(self._report_drbd, line)).start()

    def report_all(self):
        """Report the complete state, as at the start."""
        self.out.put("agent.start", {})
        self.mounts, self.devices, self.listening = {}, {}, None
        self.filesystems.reported = set()
        current = parse_mountinfo(self._read_mountinfo(), self.mountpoints)
        for mountpoint in self.mountpoints:
            if mountpoint not in current:
                self._put_mount(mountpoint, "", "", False)
        self.check_mounts()
        self._is_first_dump = True
        self._request_address_dump()
        self.check_ports()
        self.registered = {}
        self.check_keys()
        for name, state in self.machines.items():
            self._report_machine(name, state["present"])
        if any("unclean" in patterns for _, patterns in self.lines.values()):
            self.out.put("unclean.watch", {})
        if self.quorum is not None:
            self.out.put("quorum", self.quorum)
        if self.leader is not None:
            self.out.put("leader", self.leader)
        if self.drbd is not None:
            for kind, data in self.drbd.snapshot():
                self.out.put(kind, data)

    def request_report(self, *_):
        """Handle SIGUSR1: report the complete state again, for a host that has restored the node from a snapshot."""
        self._call_from_thread(self.report_all)

    def run(self):
        """Watch the node forever."""
        self.report_all()
        self.logs.watch_new_folders()
        self.check_logs()
        next_tick = next_ports = time.monotonic()
        while True:
            self.out.flush()
            if self.out.lost and self.out.size < SOFT_LIMIT:
                self.out.lost = False
                self.report_all()
                continue
            if self.out.size or self.logs.pending:
                self._poll.register(self.out.fd, select.POLLOUT)
            else:
                with contextlib.suppress(KeyError):
                    self._poll.unregister(self.out.fd)
            needs_polling = self.ports and self._ports_may_have_changed or self.keys["disks"]
            due = min(next_tick, next_ports) if needs_polling else next_tick
            due = min(due, self._logs_paused_until or due)
            self._dispatch(self._poll.poll(max(0.0, (due - time.monotonic()) * 1000)))
            now = time.monotonic()
            if self._logs_paused_until and now >= self._logs_paused_until:
                self._logs_paused_until = None
                for fd in self.logs.fds:
                    self._poll.register(fd, select.POLLIN)
            if not needs_polling:
                # Wait a little: programs like `nginx -t` listen briefly without serving.
                next_ports = now + PORT_POLL_S / 2
            elif now >= next_ports:
                self.check_ports()
                self.check_keys()
                next_ports = now + PORT_POLL_S
            if now >= next_tick:
                is_behind = self.logs.is_behind()
                self.out.put("tick", {"logs_behind": True} if is_behind else {})
                if self.logs.watch_new_folders() or is_behind:
                    self.check_logs()
                self.check_lines()
                self.check_drbd()
                if self.mountpoints:
                    self.filesystems.check_pathless()
                next_tick = now + TICK_S

    def _dispatch(self, ready):
        for fd, events in ready:
            if fd == self._mountinfo:
                self.check_mounts()
            elif fd == self._netlink.fileno():
                self._check_addresses()
            elif fd == self._listeners:
                os.pread(fd, 1, 0)  # sysfs keeps signalling until the file is read
                self._ports_may_have_changed = True
            elif fd == self._wake_in:
                with contextlib.suppress(BlockingIOError):
                    os.read(self._wake_in, 4096)
                while self._pending:
                    action, *arguments = self._pending.popleft()
                    action(*arguments)
            elif fd in self.logs.fds:
                self.check_logs()
            elif events & (select.POLLERR | select.POLLHUP):
                time.sleep(0.05)  # the serial port has no host; avoid spinning
            elif self.logs.pending and not self.out.size:  # the port is idle, and no observation is waiting
                self.out.put(*self.logs.take())

    def _read_mountinfo(self):
        os.lseek(self._mountinfo, 0, os.SEEK_SET)
        chunks = []
        while True:
            chunk = os.read(self._mountinfo, 65536)
            if not chunk:
                break
            chunks.append(chunk)
        text = b"".join(chunks).decode("utf-8", "replace")
        for target, link in self._links.items():
            text = text.replace(f" {target} ", f" {link} ")
        return text

    def check_mounts(self):
        text = self._read_mountinfo()
        current = parse_mountinfo(text, self.mountpoints)
        for mountpoint, (source, fstype) in self.mounts.items():
            if current.get(mountpoint) != (source, fstype):
                self._put_mount(mountpoint, source, fstype, False)
        for mountpoint, (source, fstype) in current.items():
            if self.mounts.get(mountpoint) != (source, fstype):
                self._put_mount(mountpoint, source, fstype, True)
        self.mounts = current
        if self.mountpoints:
            self.filesystems.set_mounts(parse_block_mounts(text, self.mountpoints))

    def _put_mount(self, mountpoint, source, fstype, mounted):
        self.out.put("mount", {"source": source, "mountpoint": mountpoint, "fstype": fstype, "mounted": mounted})

    def _request_address_dump(self):
        self._dump = set()
        request = struct.pack("=IHHII", 24, RTM_GETADDR, 0x301, 1, 0)  # NLM_F_REQUEST | NLM_F_DUMP
        self._netlink.send(request + struct.pack("=BBBBI", socket.AF_UNSPEC, 0, 0, 0, 0))

    def _check_addresses(self):
        while True:
            try:
                data = self._netlink.recv(65536)
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                self._request_address_dump()  # messages were lost
                continue
            for change in parse_addresses(data):
                if change is None:
                    self._end_of_dump()
                elif change[0] in self.addresses:
                    self._check_address(*change)

    def _check_address(self, ip, index, present):
        key = (ip, index)
        try:
            device = socket.if_indextoname(index)
        except OSError:  # the device has been removed
            device = self.devices.get(key, str(index))
        if present is None:
            self.out.put("dad.failed", {"ip": ip, "device": device})
        if bool(present) != (key in self.devices):
            self.out.put("address", {"ip": ip, "device": device, "present": bool(present)})
        if present:
            self.devices[key] = device
        else:
            self.devices.pop(key, None)
        if self._dump is not None:
            (self._dump.add if present else self._dump.discard)(key)

    def _end_of_dump(self):
        if self._dump is None:
            return
        for key in [key for key in self.devices if key not in self._dump]:  # the notification of its removal was lost
            self._check_address(*key, False)
        self._dump = None
        if self._is_first_dump:
            self._is_first_dump = False
            for ip in sorted(self.addresses - {ip for ip, _ in self.devices}):
                self.out.put("address", {"ip": ip, "device": "", "present": False})

    def check_ports(self):
        if not self.ports:
            return
        self._ports_may_have_changed = self._listeners is None
        current = self._listening_ports()
        if self.listening is not None:
            # Report pending changes first, so that an address or mount reported after a port really came after it.
            self._dispatch(self._poll.poll(0))
        for port in sorted(self.ports if self.listening is None else current ^ self.listening):
            self.out.put("listen", {"port": port, "present": port in current})
        self.listening = current

    def _listening_ports(self):
        """Return the watched ports that have a listening socket, unless that is another program's.

        /proc/net/tcp is not used: reading it scans the whole connection table, which grows with the memory size, and
        took a sixth of a node's CPU time.
        """
        listening = set()
        for family in (socket.AF_INET, socket.AF_INET6):
            # struct inet_diag_req_v2: family, protocol, extensions, states, any socket
            request = struct.pack("=BBBxI48x", family, socket.IPPROTO_TCP, 0, 1 << TCP_LISTEN)
            self._diag.send(struct.pack("=IHHII", 16 + len(request), SOCK_DIAG_BY_FAMILY, 0x301, 0, 0) + request)
            is_end = False
            while not is_end:
                listeners, is_end = parse_listening(self._diag.recv(65536), self.ports)
                listening |= listeners
        self._is_foreign = {listener: self._is_foreign_listener(*listener) for listener in listening}
        return {port for (port, _), is_foreign in self._is_foreign.items() if not is_foreign}

    def _is_foreign_listener(self, port, inode):
        if inode is None or port not in self._programs:
            return False
        if (port, inode) in self._is_foreign:
            return self._is_foreign[port, inode]
        return belongs_to_another_program(inode, self._programs[port])

    def check_keys(self):
        """Report which nodes may write to each exported disk: all nodes, or if it is reserved, the registered ones."""
        for disk, folder in self.keys["disks"].items():
            try:
                with open(folder + "/res_holder") as file:
                    is_reserved = not file.read().startswith("No ")
                with open(folder + "/res_pr_registered_i_pts") as file:
                    registered = parse_registered(file.read(), self.keys["initiators"])
            except OSError:  # the target is still being set up
                continue
            for node in self.keys["initiators"].values():
                current = node in registered, node in registered or not is_reserved
                previous = self.registered.get((disk, node))
                if current != previous:
                    self.registered[disk, node] = current
                    self.out.put(
                        "scsi.key",
                        {
                            "lun": disk,
                            "node": node,
                            "registered": current[0],
                            "writes": current[1],
                            "preempted": bool(previous and previous[0]) and not current[1],
                        },
                    )

    def check_logs(self):
        self.logs.read()
        self._logs_paused_until = time.monotonic() + LOG_PAUSE_S
        for fd in self.logs.fds:
            self._poll.register(fd, 0)

    def check_lines(self):
        for tail, patterns in self.lines.values():
            for line in tail.read():
                for kind, pattern in patterns.items():
                    match = pattern.search(line)
                    if match:
                        self.out.put(kind, match.groupdict())

    def check_drbd(self):
        if self.drbd is None:
            return
        with contextlib.suppress(OSError), open("/proc/drbd") as file:  # missing if the module is not loaded
            for kind, data in self.drbd.look(file.read()):
                self.out.put(kind, data)

    def _report_machine(self, name, is_running):
        """Report the address and port of a virtual machine resource, which are present wherever it runs."""
        state = self.machines[name]
        state["present"] = is_running
        self.out.put("address", {"ip": state["ip"], "device": name, "present": is_running})
        self.out.put("listen", {"port": state["port"], "present": is_running, "machine": name})

    def _report_drbd(self, line):
        if line is None:
            before = self.drbd.snapshot()
            self.drbd.lost()
            events = [event for event in self.drbd.snapshot() if event not in before]
        else:
            try:
                events = self.drbd.feed(line)
            except ValueError as error:
                events = [("log", {"file": "agent", "line": str(error)})]
        for kind, data in events:
            self.out.put(kind, data)

    def _call_from_thread(self, *call):
        self._pending.append(call)
        with contextlib.suppress(BlockingIOError):
            os.write(self._wake_out, b"x")

    def _report_leader(self, data):
        self.leader = data
        self.out.put("leader", data)

    def _quorum_from_thread(self, state, problem):
        self._call_from_thread(self._report_quorum, state, problem)

    def _report_quorum(self, state, problem):
        if problem:
            self.out.put("log", {"file": "agent", "line": "quorum can't be watched: " + problem})
        if state != self.quorum:
            self.quorum = state
            self.out.put("quorum", state)


def default_device(cpuinfo, exists=os.path.exists):
    """Return the agent's serial line.

    That is the first virtio console in virtual time, ttyS0 with UML, and the second serial port under QEMU, whose first
    is the console.
    """
    if exists("/dev/hvc0"):
        return "/dev/hvc0"
    return "/dev/ttyS0" if "User Mode Linux" in cpuinfo else "/dev/ttyS1"


def open_port(path):
    """Open ``path`` for non-blocking writes, and put it into raw mode if it is a terminal. Tests pass other files."""
    fd = os.open(path, os.O_WRONLY | os.O_NOCTTY | os.O_NONBLOCK)
    if os.isatty(fd):
        tty.setraw(fd)
        settings = termios.tcgetattr(fd)
        settings[2] |= termios.CLOCAL  # no modem: don't wait for a carrier
        settings[4] = settings[5] = termios.B115200
        termios.tcsetattr(fd, termios.TCSANOW, settings)
    return fd


def main():
    with open(sys.argv[1] if len(sys.argv) > 1 else CONFIG) as file:
        config = json.load(file)
    with open("/proc/cpuinfo") as file:
        device = config.get("device") or default_device(file.read())
    agent = Agent(config, open_port(device))
    signal.signal(signal.SIGUSR1, agent.request_report)
    agent.run()


if __name__ == "__main__":
    main()
