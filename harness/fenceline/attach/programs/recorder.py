"""The main program of the node agent: it records observations on disk, and is the dead man's switch.

It is packed into one zip file with ``fenceline.guest.agent`` (as ``agent``) and that module's helpers. Its argument is
a JSON file with the settings of ``agent``, and with these keys:

    folder: Has the script ``remove``, and gets one spool file for each boot. Each line is {"ns", "kind", "data"}.
    lease: A file in a tmpfs, with the time at which the controller was last heard.
    lease_s, boot_grace_s: How long the lease lasts, and how long the controller may take to connect after a boot.
    takeover_s: How long the node may be silent before the others fence it and take over. None without fencing.
    member_count, manager: The size of the cluster, and the name of the process that manages the node's resources.

With the further argument "wake", it only runs ``wake``.
"""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time

CHECK_INTERVAL_S = 0.25
#: A spool without a line for this long no longer shows the node's state.
MAX_SPOOL_AGE_S = 5
#: Lets a controller learn of a reset before the connection goes silent.
RESET_DELAY_S = 2
SYSRQ_TRIGGER = "/proc/sysrq-trigger"
UNDO_FAILED = 3  # systemd does not restart the agent after this exit status
lease_has_expired, is_terminated = threading.Event(), threading.Event()


def now_ns():
    """Return the time since the boot, on the clock that NTP never adjusts."""
    return int(time.clock_gettime(time.CLOCK_MONOTONIC_RAW) * 1e9)


def read_text(path):
    with contextlib.suppress(OSError), open(path, errors="replace") as file:
        return file.read()
    return ""


def boot_id():
    return read_text("/proc/sys/kernel/random/boot_id").strip()


def spool_path(config):
    return config["folder"] + "/spool/" + boot_id()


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

    spool = Spool(spool_path(config))
    config["logs"]["from_boot"] = len(os.listdir(config["folder"] + "/spool")) > 1
    agent = Agent(config, spool.fd)
    agent.out = spool
    in_background(spool.sync_regularly)
    if "NOTIFY_SOCKET" in os.environ:  # sd_notify(3): the cluster software may start now
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))
    agent.run()


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def wait_for_expiry(config):
    """Return when the lease has expired, the controller has given it back, or the agent is terminated."""
    volatile_folder = os.path.dirname(config["lease"])
    has_booted = not os.path.isdir(volatile_folder)
    os.makedirs(volatile_folder + "/undo", 0o700, exist_ok=True)
    expiry_ns = now_ns() + config["boot_grace_s" if has_booted else "lease_s"] * 1e9
    while now_ns() < expiry_ns and not (is_terminated.is_set() or os.path.exists(config["lease"] + ".returned")):
        lease_has_expired.wait(CHECK_INTERVAL_S)
        with contextlib.suppress(OSError, ValueError), open(config["lease"]) as file:
            expiry_ns = int(file.read()) + config["lease_s"] * 1e9


def isolation_s(folder):
    """Return for how long faults have kept the node from its disks, or None if none does."""
    with contextlib.suppress(OSError, ValueError):
        starts_s = [float(text) for name in os.listdir(folder) for text in read_text(folder + "/" + name).split()[:1]]
        return float(read_text("/proc/uptime").split()[0]) - min(starts_s)
    return None


def spooled_reports(config):
    """Yield (time in ns, kind, data) for each report of this boot."""
    with contextlib.suppress(OSError), open(spool_path(config), errors="replace") as lines:
        for line in lines:
            with contextlib.suppress(ValueError, KeyError):
                report = json.loads(line)
                yield report["ns"], report["kind"], report["data"]


def read_spool(config, since_ns):
    """Return whether the node holds resources, and whether it has stayed in a majority since ``since_ns``."""
    holdings, is_in_majority, last_ns = {}, False, 0
    for ns, kind, data in spooled_reports(config):
        if kind == "tick":
            last_ns = ns
        elif kind == "quorum" and (is_in_majority or ns < since_ns):
            is_in_majority = 2 * len(data["members"]) > config["member_count"]
        elif kind in ("mount", "address", "listen", "drbd.role"):
            key = tuple(map(data.get, ("mountpoint", "ip", "port", "resource")))
            holdings[key] = data.get("mounted") or data.get("present") or data.get("role") == "Primary"
    if now_ns() - last_ns > MAX_SPOOL_AGE_S * 1e9:
        return True, False
    return any(holdings.values()) or not holdings, is_in_majority


def has_stray_mount(config):
    """Return whether a file system has left a service's mount point, but is still in use elsewhere on the node.

    The cluster takes it for unmounted, and so mounts it on another node without any fencing.
    """
    reports = (data for _, kind, data in spooled_reports(config) if kind == "filesystem")
    mounts = {(data["filesystem"], data["mountpoint"]): data["present"] for data in reports}
    left = {uuid for (uuid, path), is_present in mounts.items() if path in config["mountpoints"] and not is_present}
    return any(is_present and uuid in left for (uuid, _), is_present in mounts.items())


def may_be_taken_over(config):
    """Return whether the node is isolated, and nothing shows that its resources are still its own."""
    volatile_folder = os.path.dirname(config["lease"])
    seconds = isolation_s(volatile_folder + "/isolations")
    if seconds is None or config["takeover_s"] is None:
        return False
    takeover = read_text(config["lease"] + ".returned")  # the controller can ask the other members
    if takeover in ("yes", "no"):
        return takeover == "yes"
    if has_stray_mount(config):
        return True
    if seconds < config["takeover_s"]:
        return False
    if os.path.exists(volatile_folder + "/frozen"):
        return True
    has_resources, is_in_majority = read_spool(config, now_ns() - seconds * 1e9)
    # Pacemaker exits when it learns that its own node was fenced.
    is_managed = any(read_text("/proc/" + pid + "/comm").strip() == config["manager"] for pid in os.listdir("/proc"))
    return has_resources and not (is_in_majority and is_managed)


def reset(config):
    """Reboot at once. A sync would write the outdated cache to the shared disk. Return only if the kernel refuses."""
    note = config["folder"] + ".reset"
    message = "Fenceline reset this node, whose resources may have been taken over: check the shared file systems"

    def write_note():
        with open(note, "w") as file:
            print(boot_id(), message, file=file, flush=True)
            os.fsync(file.fileno())

    in_background(write_note)  # the disk may be full, or hang
    lease_has_expired.wait(RESET_DELAY_S)  # a plain delay: the event is set only after `wake`
    with contextlib.suppress(OSError), open(SYSRQ_TRIGGER, "w") as trigger:
        trigger.write("b")
    with contextlib.suppress(OSError):
        os.remove(note)


def wake(config):
    """Thaw the node, or reset it if it must not get back to its disks. Return only if its faults may be undone.

    This starts no program, because that might wait for a frozen process.
    """
    if may_be_taken_over(config):
        announce_end(config)
        reset(config)
        print("it stays isolated, as its resources may have been taken over: cut its power", file=sys.stderr)
        sys.exit(UNDO_FAILED)
    volatile_folder = os.path.dirname(config["lease"])
    for pid in read_text(volatile_folder + "/frozen").split():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGCONT)
    with contextlib.suppress(OSError):
        os.remove(volatile_folder + "/frozen")


def announce_end(config):
    """Tell a controller that is still watching that what follows is not the cluster's doing."""
    with contextlib.suppress(OSError):
        spool = Spool(spool_path(config))
        spool.put("agent.end", {})
        in_background(os.fdatasync, spool.fd)


def is_shutting_down():
    state = subprocess.run(["systemctl", "is-system-running"], stdout=subprocess.PIPE).stdout.strip()
    return state not in (b"initializing", b"starting", b"running", b"degraded", b"maintenance")


def main():
    with open(sys.argv[1]) as file:
        config = json.load(file)
    if sys.argv[2:] == ["wake"]:
        wake(config)
        return
    signal.signal(signal.SIGTERM, lambda *_: is_terminated.set())
    # The dead man's switch has the main thread, so that it works even if the recording fails, as on a full disk.
    in_background(record, config)
    wait_for_expiry(config)
    wake(config)
    if is_terminated.is_set() and is_shutting_down():
        return  # the agent is needed again after the boot
    announce_end(config)
    lease_has_expired.set()
    os.execv("/bin/bash", ["bash", config["folder"] + "/remove", "stopping" if is_terminated.is_set() else "expired"])


if __name__ == "__main__":
    main()
