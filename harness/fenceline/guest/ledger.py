"""The server of the append workload. It appends numbered records to a file, and acknowledges each once it is on disk.

It runs in a guest under Debian's ``python3 -S`` with only the standard library.

Usage: ledger.py FILE PORT PIDFILE SYNC SHARED

    POST /append   body: the record's number; appends "NUMBER NODE SEQUENCE", calls fsync, then replies 200
    GET /ledger    the whole file
    GET /          a health check: 200 once the file system has responded

On SIGUSR1 it writes to PIDFILE.reply, which shows the resource agent that it does not hang.

SYNC 0 skips the fsync, so that acknowledged records can be lost. Tests of the judge use it.

SHARED 1 means that FILE is on a cluster file system and other nodes append to it too. Two things then change:

- Each record is first written to a new temporary file. Creating a file needs new cluster locks, so no record is written
  while the lock manager grants none. With only the locks that it already holds, a node could legitimately keep writing.
- The append holds an flock, which GFS2 and OCFS2 take from the lock manager, and which a dead node loses with its other
  locks. O_APPEND alone is not atomic between nodes: GFS2 looks up the end of the file, releases its lock and then
  writes, so simultaneous appends from two nodes can overwrite each other.
"""

import fcntl
import os
import signal
import socket
import sys
import threading

MAX_REQUEST_BYTES = 65536
MAX_CONCURRENT_REQUESTS = 64


class Ledger:
    """The file of records. Appends are serialized."""

    def __init__(self, path, sync, shared=False):
        self._lock = threading.Lock()
        self._sync = sync
        self._shared = shared
        self._node = socket.gethostname()
        self._sequence = 0
        self.path = path
        self._temporary_prefix = f"{path}.{self._node}."
        if shared:  # remove temporary files that this node left at a power cut
            folder = os.path.dirname(path)
            for name in os.listdir(folder):
                if f"{folder}/{name}".startswith(self._temporary_prefix):
                    os.unlink(f"{folder}/{name}")
        self._fd = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_APPEND, 0o644)
        if sync:  # make the directory entry durable too
            folder = os.open(os.path.dirname(path), os.O_RDONLY)
            os.fsync(folder)
            os.close(folder)

    def append(self, number):
        """Append a record. Raise OSError if it did not reach the disk."""
        with self._lock:
            self._sequence += 1
            line = b"%d %s %d\n" % (number, self._node.encode(), self._sequence)
            if self._shared:
                self._write_temporary_file(line)
                fcntl.flock(self._fd, fcntl.LOCK_EX)
            try:
                written = os.write(self._fd, line)
                if written != len(line):
                    if written:  # the disk is full; remove the partial line, or the next record would continue it
                        os.ftruncate(self._fd, os.lseek(self._fd, 0, os.SEEK_CUR) - written)
                    raise OSError("a part of the record was written")
            finally:
                if self._shared:
                    fcntl.flock(self._fd, fcntl.LOCK_UN)
            if self._sync:
                os.fsync(self._fd)

    def _write_temporary_file(self, line):
        name = f"{self._temporary_prefix}{self._sequence}"
        fd = os.open(name, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644)
        try:
            os.write(fd, line)
        finally:
            os.close(fd)
            os.unlink(name)

    def read(self):
        """Return the whole file, as the storage has it."""
        with self._lock, open(self.path, "rb") as file:
            # The page cache still has records that an NFS server or a disk acknowledged and then lost.
            if self._sync:  # otherwise this would write the records that are meant to stay unwritten
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return file.read()


def handle_request(ledger, method, path, body):
    """Return (status, body) for a request."""
    try:
        if method == b"POST" and path == b"/append":
            ledger.append(int(body))
            return 200, b""
        if method == b"GET" and path == b"/ledger":
            return 200, ledger.read()
        if method == b"GET" and path == b"/":
            os.statvfs(os.path.dirname(ledger.path))  # never served from a cache, not even by NFS
            return 200, b""
        return 404, b""
    except ValueError:
        return 400, b""
    except OSError as error:
        return 500, str(error).encode()


def serve(peer, ledger, node):
    """Serve one request on the connection ``peer``."""
    with peer:
        peer.settimeout(5)
        try:
            raw = b""
            while b"\r\n\r\n" not in raw and len(raw) < MAX_REQUEST_BYTES:
                chunk = peer.recv(4096)
                if not chunk:
                    return
                raw += chunk
            head, _, body = raw.partition(b"\r\n\r\n")
            lines = head.split(b"\r\n")
            length = 0
            for line in lines[1:]:
                name, _, value = line.partition(b":")
                if name.strip().lower() == b"content-length":
                    length = min(int(value), MAX_REQUEST_BYTES)
            while len(body) < length:
                chunk = peer.recv(4096)
                if not chunk:
                    return
                body += chunk
            method, path = lines[0].split()[:2]
            status, text = handle_request(ledger, method, path, body)
            head = b"HTTP/1.0 %d x\r\nContent-Length: %d\r\nX-Node: %s\r\n\r\n" % (status, len(text), node)
            peer.sendall(head + text)
        except (OSError, ValueError):
            pass


def main():
    path, port, pidfile, sync, shared = sys.argv[1:]
    with open("/proc/self/comm", "w") as file:
        file.write("ledger")  # so that pgrep -x finds it as "ledger" and not as python3
    server = socket.create_server(("", int(port)), backlog=256)
    ledger = Ledger(path, sync == "1", shared == "1")

    def write_pid(path):
        with open(path, "w") as file:
            file.write(f"{os.getpid()}\n")

    signal.signal(signal.SIGUSR1, lambda *_: write_pid(f"{pidfile}.reply"))
    write_pid(pidfile)
    node = socket.gethostname().encode()
    # If the file system hangs, every thread hangs. The limit makes further clients wait in the backlog.
    slots = threading.BoundedSemaphore(MAX_CONCURRENT_REQUESTS)

    def work(peer):
        try:
            serve(peer, ledger, node)
        finally:
            slots.release()

    while True:
        slots.acquire()
        peer = server.accept()[0]
        threading.Thread(target=work, args=(peer,), daemon=True).start()


if __name__ == "__main__":
    main()
