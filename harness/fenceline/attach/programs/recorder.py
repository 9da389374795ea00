"""The main program of the node agent: it records observations on disk, and is the dead man's switch.

It is packed into one zip file with ``fenceline.guest.agent`` (as ``agent``) and that module's helpers. Its argument is
a JSON file with the settings of ``agent``, and with these keys:

    folder: Has the script ``remove``, and gets one spool file for each boot. Each line is {"ns", "kind", "data"}.
    lease: A file in a tmpfs, with the time at which the controller was last heard.
    lease_s, boot_grace_s: How long the lease lasts, and how long the controller may take to connect after a boot.
    responder_ports: TCP ports that accept connections, so that clients can probe an address without an application.
"""

import contextlib
import json
import os
import socket
import sys
import threading
import time

CHECK_INTERVAL_S = 0.25
lease_has_expired = threading.Event()


def now_ns():
    """Return the time since the boot, on the clock that NTP never adjusts."""
    return int(time.clock_gettime(time.CLOCK_MONOTONIC_RAW) * 1e9)


class Spool:
    """Replaces the agent's queue for a serial port. It timestamps each report and appends it to a file."""

    lost, size = False, 0

    def __init__(self, path):
        self.fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)

    def put(self, kind, data):
        os.write(self.fd, (json.dumps({"ns": now_ns(), "kind": kind, "data": data}) + "\n").encode())

    def flush(self):
        """Do nothing: ``sync_regularly`` has its own thread, so that a slow disk delays no observation."""

    def sync_regularly(self):
        folder = os.open(os.path.dirname(os.readlink("/proc/self/fd/" + str(self.fd))), os.O_RDONLY)
        os.fsync(folder)
        while not lease_has_expired.wait(CHECK_INTERVAL_S):
            os.fdatasync(self.fd)


def record(config):
    from agent import Agent  # type: ignore[import-not-found]

    with open("/proc/sys/kernel/random/boot_id") as file:
        spool = Spool(config["folder"] + "/spool/" + file.read().strip())
    agent = Agent(config, spool.fd)
    agent.out = spool
    in_background(spool.sync_regularly)
    if "NOTIFY_SOCKET" in os.environ:  # sd_notify(3): the cluster software may start now
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))
    agent.run()


def accept_connections(port):
    server = socket.socket()
    server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    server.bind(("", port))
    server.listen(128)
    while True:
        with contextlib.suppress(OSError):
            server.accept()[0].close()


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def wait_for_expiry(config):
    """Return when the lease has expired, or when the controller has given it back."""
    volatile_folder = os.path.dirname(config["lease"])
    has_booted = not os.path.isdir(volatile_folder)
    os.makedirs(volatile_folder + "/undo", 0o700, exist_ok=True)
    expiry_ns = now_ns() + config["boot_grace_s" if has_booted else "lease_s"] * 1e9
    while now_ns() < expiry_ns and not os.path.exists(config["lease"] + ".returned"):
        lease_has_expired.wait(CHECK_INTERVAL_S)
        with contextlib.suppress(OSError, ValueError), open(config["lease"]) as file:
            expiry_ns = int(file.read()) + config["lease_s"] * 1e9


def main():
    with open(sys.argv[1]) as file:
        config = json.load(file)
    # The dead man's switch has the main thread, so that it works even if the recording fails, as on a full disk.
    in_background(record, config)
    for port in config["responder_ports"]:
        in_background(accept_connections, port)
    wait_for_expiry(config)
    lease_has_expired.set()
    os.execv("/bin/bash", ["bash", config["folder"] + "/remove"])


if __name__ == "__main__":
    main()
