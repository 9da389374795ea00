"""Answers the controller's requests on one node. It runs from memory, and ends with its SSH connection.

Requests and replies are JSON lines with an ``id``. A request's ``operation`` is a function in ``OPERATIONS``, and its
other keys are the arguments. One process serves them all, because a login and sudo for each would take too long.
"""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time

#: Once the controller polls, this long without a poll means that it has lost its network.
IDLE_TIMEOUT_S = 25
MAX_READ_BYTES = 1 << 20
PROBE_TIMEOUT_S = 1.0
GREETING_TIMEOUT_S = 2.0
#: A frozen node still needs these processes to accept a login and to be thawed.
NEVER_FROZEN = (
    *("ssh", "sudo", "systemd", "(sd-pam)", "dbus", "agetty"),
    *("sssd", "nscd", "nslcd", "winbind", "auditd", "fapolicyd"),
)
PF_KTHREAD = 0x200000  # linux/sched.h

output_lock = threading.Lock()
probe_results: list = []


def now_ns():
    """Return the time since the boot, on the clock that NTP never adjusts."""
    return int(time.clock_gettime(time.CLOCK_MONOTONIC_RAW) * 1e9)


def read_text(path):
    with contextlib.suppress(OSError), open(path, errors="replace") as file:
        return file.read()
    return ""


def run(command, text, timeout_s):
    """Run a shell command with the input ``text``."""
    if not shutil.which("python3"):  # RHEL 8 has only platform-python
        command = 'python3() { "$PYTHON" "$@"; }; ' + command
    result = subprocess.run(  # noqa: UP022 (Python 3.6)
        ["timeout", "--signal=KILL", str(timeout_s), "bash", "-c", command],
        input=text.encode(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    out, err = (data.decode(errors="replace") for data in (result.stdout, result.stderr))
    return {"status": result.returncode if result.returncode >= 0 else 128 - result.returncode, "out": out, "err": err}


def poll(folder, lease, owner, offsets):
    """Renew the ``lease`` if ``owner`` has the lock, and return the clock, new probe results and new spool lines.

    ``offsets`` has the bytes of each boot's spool that were read before.
    """
    reply = {"ns": now_ns(), "spools": {}, "probes": [probe_results.pop(0) for _ in range(len(probe_results))]}
    if read_text(folder + "/owner").split()[:1] != [owner]:
        return reply
    with contextlib.suppress(OSError):
        with open(lease + ".new", "w") as file:
            file.write(str(now_ns()))
        os.rename(lease + ".new", lease)
        reply["has_lease"] = True
    with contextlib.suppress(OSError):
        for boot in os.listdir(folder + "/spool"):
            with open(folder + "/spool/" + boot, "rb") as spool:
                spool.seek(offsets.get(boot, 0))
                data = spool.read(MAX_READ_BYTES)
            if b"\n" in data:
                reply["spools"][boot] = data[: data.rindex(b"\n") + 1].decode("latin-1")
    return reply


def release(folder, path, owner, takeover):
    """End the lease by writing ``takeover`` to ``path``, if ``owner`` has the lock."""
    if read_text(folder + "/owner").split()[:1] == [owner]:
        with open(path + ".new", "w") as file:
            file.write(takeover)
        os.rename(path + ".new", path)
    return {}


def thaw(pid_file):
    """Continue the processes that ``freeze`` has stopped."""
    for pid in read_text(pid_file).split():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGCONT)
    with contextlib.suppress(FileNotFoundError):
        os.remove(pid_file)
    return {}


def freeze(pid_file, unit):
    """Stop all processes except those of ``unit`` and those that a login needs. Each is first added to ``pid_file``."""
    frozen = set()
    with open(pid_file, "a") as file:
        for _ in range(3):  # a process may have forked before it was stopped
            for pid in filter(str.isdigit, os.listdir("/proc")):
                if pid not in frozen and may_freeze(pid, unit):
                    print(pid, file=file, flush=True)
                    frozen.add(pid)
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(int(pid), signal.SIGSTOP)
    return {"count": len(frozen)}


def may_freeze(pid, unit):
    head, _, tail = read_text("/proc/" + pid + "/stat").rpartition(")")
    fields = tail.split()  # proc(5): state, ppid, pgrp, session, tty_nr, tpgid, flags
    if not fields or fields[0] in "TZ" or int(fields[6]) & PF_KTHREAD:
        return False
    is_ours = int(fields[3]) == os.getsid(0) or int(pid) in (1, os.getpid(), os.getppid())
    is_needed = head.partition("(")[2].startswith(NEVER_FROZEN)
    return not (is_ours or is_needed or unit in read_text("/proc/" + pid + "/cgroup") or uses_fanotify(pid))


def uses_fanotify(pid):
    """Return whether every open and exec may have to wait for this process, as for fapolicyd or a virus scanner."""
    folder = "/proc/" + pid + "/fd/"
    with contextlib.suppress(OSError):
        for fd in os.listdir(folder):
            with contextlib.suppress(OSError):
                if os.readlink(folder + fd) == "anon_inode:[fanotify]":
                    return True
    return False


def greeting(address, port):
    """Return the text that a server sends first, if it does so without being asked."""
    with contextlib.suppress(OSError), socket.create_connection((address, port), GREETING_TIMEOUT_S) as connection:
        return {"text": connection.recv(512).decode("latin-1")}
    return {"text": ""}


def start_probes(targets):
    """Probe each of ``targets``, which have service, address, port and interval_s.

    A probe runs the target's command, or else connects, starts TLS if there is a tls_name, and sends any HTTP request.
    """

    def probe_regularly(number, target):
        while not has_ended.wait(target["interval_s"]):
            threading.Thread(target=probe, args=(number, target), daemon=True).start()

    for number, target in enumerate(targets):
        threading.Thread(target=probe_regularly, args=(number, target), daemon=True).start()
    return {}


def probe(number, target):
    result = {"target": number, "sent_ns": now_ns()}
    try:
        result["error"] = command_error(target) if target["command"] else request_error(target, result)
    except OSError as error:
        result["error"] = str(error)
    probe_results.append(dict(result, ns=now_ns()))


def command_error(target):
    status = subprocess.call(
        ["timeout", "--signal=KILL", str(PROBE_TIMEOUT_S), "sh", "-c", target["command"]],
        env=dict(os.environ, ADDRESS=target["address"], PORT=str(target["port"]), SERVICE=target["service"]),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    return f"the command ended with {status}" if status else None


def request_error(target, result):
    """Return what is wrong with the response, or None. Add connect_ns to ``result``."""
    result["connect_ns"] = None
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(socket.create_connection((target["address"], target["port"]), PROBE_TIMEOUT_S))
        result["connect_ns"] = now_ns() - result["sent_ns"]
        if target["tls_name"]:
            import ssl  # slow to import, and only a probe host needs it

            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = stack.enter_context(context.wrap_socket(connection, server_hostname=target["tls_name"]))
        if not target["request"]:
            return None
        connection.sendall(target["request"].encode())
        status = stack.enter_context(connection.makefile("rb")).readline(200).split()[1:2]
    return None if status == [b"200"] else "status " + b"".join(status).decode("latin-1")


OPERATIONS = {function.__name__: function for function in (run, poll, release, freeze, thaw, greeting, start_probes)}
has_ended = threading.Event()


def answer(request):
    number = request.pop("id")
    try:
        reply = OPERATIONS[request.pop("operation")](**request)
    except Exception as error:  # the controller reports it
        reply = {"error": repr(error)}
    with output_lock, contextlib.suppress(OSError):
        print(json.dumps(dict(reply, id=number)), flush=True)


def main():
    os.chdir("/")
    os.environ.update(LC_ALL="C", PYTHON=sys.executable, PATH=os.environ["PATH"] + ":/usr/local/sbin:/usr/sbin:/sbin")
    boot = read_text("/proc/sys/kernel/random/boot_id").strip()
    print(json.dumps({"id": 0, "boot": boot, "python": sys.executable, "ssh": sys.argv[-1]}), flush=True)
    for line in sys.stdin:
        request = json.loads(line)
        if request["operation"] == "poll":
            signal.alarm(IDLE_TIMEOUT_S)  # the signal ends this process
        if request["operation"] == "run":
            threading.Thread(target=answer, args=(request,)).start()
        else:
            answer(request)
    has_ended.set()


if __name__ == "__main__":
    main()
