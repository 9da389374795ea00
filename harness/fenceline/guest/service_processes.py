"""Signals the processes of one service on this machine, and prints the state letter of each.

    python3 -S - NAME PORT [SIGNAL [SIGNAL]]

The service consists of the processes called NAME that listen on PORT, their ancestors of the same name, and all
descendants of these. A process with the same name and another port is not included. Each process gets the first signal
before its children are listed, so a stopped process cannot fork new ones. All processes then get the second signal. The
exit status is 1 if there are none.

This is a single program because a shell pipeline would take longer than the cluster needs to notice the fault. It
has no annotations, which Python 3.6 on an attached cluster would not understand.
"""

import contextlib
import os
import signal
import sys

_LISTENING = "0A"  # in the fourth column of /proc/net/tcp, see the kernel's Documentation/networking/proc_net_tcp.rst


def _process_table():
    """Return {pid: (name, parent pid, state)}."""
    table = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/stat") as file:
                head, _, rest = file.read().rpartition(")")
        except OSError:  # it has just exited
            continue
        fields = rest.split()
        table[int(pid)] = head.partition("(")[2], int(fields[1]), fields[0]
    return table


def _listening_sockets(port):
    """Return the sockets that listen on ``port``, named like the links in /proc/PID/fd."""
    sockets = set()
    for table in filter(os.path.exists, ("/proc/net/tcp", "/proc/net/tcp6")):
        with open(table) as file:
            lines = [line.split() for line in file]
        sockets |= {
            f"socket:[{line[9]}]" for line in lines if line[3] == _LISTENING and line[1].endswith(f":{port:04X}")
        }
    return sockets


def _has_socket(pid, sockets):
    folder = f"/proc/{pid}/fd"
    try:
        return any(os.readlink(f"{folder}/{fd}") in sockets for fd in os.listdir(folder))
    except OSError:
        return False


def _root_pids(name, port):
    table, sockets, roots = _process_table(), _listening_sockets(port), set()
    for pid in [
        pid for pid, (process_name, _, _) in table.items() if process_name == name and _has_socket(pid, sockets)
    ]:
        while table.get(table[pid][1], ("",))[0] == name:
            pid = table[pid][1]
        roots.add(pid)
    return roots


def _send(signals, pids):
    for signal_number in signals:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal_number)


def main():
    signals = [signal.Signals[name] for name in sys.argv[3:]]
    service_pids = set()
    new_pids = _root_pids(sys.argv[1], int(sys.argv[2]))
    while new_pids:
        _send(signals[:1], new_pids)
        service_pids |= new_pids
        new_pids = {pid for pid, (_, parent, _) in _process_table().items() if parent in service_pids} - service_pids
    _send(signals[1:], service_pids)
    print(*(state for pid, (_, _, state) in _process_table().items() if pid in service_pids))
    return not service_pids


sys.exit(main())
