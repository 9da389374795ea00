"""A private libvirtd that runs inside the cluster's network namespace (the fabric) and leaves nothing behind.

When run by root, libvirtd uses fixed folders (/run/libvirt, /var/lib/libvirt, ...), which it would share with the
host's libvirtd and with other runs. `ip netns exec` gives it a private mount namespace, so private folders are mounted
over these. The only trace on the host is an empty mount point where the folder did not exist.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading
from pathlib import Path

import libvirt

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError, MachineError
from fenceline.core.places import cache_dir, search_path
from fenceline.core.qemu import QEMU_CONF
from fenceline.host import process, rootless
from fenceline.journal.journal import Journal
from fenceline.machines.console import last_lines
from fenceline.machines.libvirt.sandboxed import ensure_wrapper
from fenceline.machines.network.fabric import Fabric

#: The Debian package of each required program.
PACKAGES = {"libvirtd": "libvirt-daemon", "qemu-system-x86_64": "qemu-system-x86", "qemu-img": "qemu-utils"}
START_TIMEOUT_S = 20.0  # it normally takes 50 ms
_USER = "libvirt-qemu"
#: Where the daemon sees QEMU's wrapper. libvirt's AppArmor profile allows a site's scripts only below hooks/.
_WRAPPER_FOLDER = Path("/etc/libvirt/hooks/fenceline")
#: The group id -1, with which libvirt leaves QEMU's groups alone. An ordinary user opens /dev/kvm through one of them.
_UNCHANGED_GROUP = f"+{2**32 - 1}"

_LIBVIRTD_CONF = """\
unix_sock_dir = "/run/libvirt"
auth_unix_rw = "none"
"""
#: Mounts the private folders and starts libvirtd. $1 is the daemon's folder, $2 the cache that all runs share.
_START_SCRIPT = f"""\
set -e
own=$1; cache=$2
mkdir -p /run/libvirt /var/lib/libvirt /var/log/libvirt /var/cache/libvirt /etc/libvirt ||
    {{ echo "without root, these folders must exist: apt-get install libvirt-daemon-system"; exit 1; }}
mount --bind "$cache" /var/cache/libvirt
mount --bind "$own/lib" /var/lib/libvirt
mount --bind "$own/log" /var/log/libvirt
mount --bind "$own/etc" /etc/libvirt
mkdir -p {_WRAPPER_FOLDER}
mount --bind "$cache" {_WRAPPER_FOLDER}
mount --bind "$own/passwd" /etc/passwd
mount --bind "$own/group" /etc/group
mount --bind "$own/run" /run/libvirt
exec libvirtd -f /etc/libvirt/libvirtd.conf -p /run/libvirt/libvirtd.pid
"""


def require_programs() -> None:
    """Check that the driver's programs are installed.

    Raises:
        HostError: If any is missing. The message gives the command that installs all of them.
    """
    missing = [name for name in PACKAGES if shutil.which(name, path=search_path()) is None]
    if missing:
        raise HostError(
            f"the libvirt driver needs {', '.join(missing)}: "
            f"apt-get install {' '.join(PACKAGES[name] for name in missing)}"
        )


_loop_lock = threading.Lock()
_loop: threading.Thread | None = None


def ensure_event_loop() -> None:
    """Start this process's thread for libvirt events. Call it before opening a connection. Idempotent."""
    global _loop
    with _loop_lock:
        if _loop is None:
            # Errors are raised as exceptions, so libvirt need not print them.
            libvirt.registerErrorHandler(lambda _context, _error: None, None)
            libvirt.virEventRegisterDefaultImpl()
            _loop = threading.Thread(target=_run_event_loop, name="libvirt-events", daemon=True)
            _loop.start()


def _run_event_loop() -> None:
    while True:
        with contextlib.suppress(libvirt.libvirtError):
            libvirt.virEventRunDefaultImpl()


def open_connection(uri: str) -> libvirt.virConnect:
    """Open a connection to ``uri`` that delivers events.

    Raises:
        HostError: If libvirt cannot be reached there.
    """
    ensure_event_loop()
    try:
        return libvirt.open(uri)
    except libvirt.libvirtError as error:
        raise HostError(f"can't connect to libvirt at {uri}: {error}") from error


def _is_listening(path: Path) -> bool:
    """Return whether the Unix socket at ``path`` accepts connections. Its file exists a moment earlier."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        return probe.connect_ex(str(path)) == 0


class Libvirtd:
    """A private libvirtd with all its files in ``folder``. Call ``start`` first.

    Its process and folder are recorded in ``journal``, so that ``fenceline reap`` can remove them after a crash.
    """

    def __init__(self, fabric: Fabric, journal: Journal, folder: Path) -> None:
        self._fabric = fabric
        self._journal = journal
        self.folder = folder
        self._process: subprocess.Popen | None = None
        self._journal_entries: list[int] = []
        self._mount_namespace = ""
        self._log = folder / "libvirtd.log"
        #: The emulator that its domains must name. It is set by ``start``.
        self.emulator: Path | None = None

    @property
    def uri(self) -> str:
        """The connection URI for libvirt clients."""
        return f"qemu+unix:///system?socket={self.folder}/run/libvirt-sock"

    def start(self) -> None:
        """Start the daemon and wait for its socket.

        Raises:
            HostError: If a program is missing or the daemon does not start. The detail has the end of its log.
        """
        require_programs()
        if len(str(self.folder / "run/libvirt-admin-sock")) > 107:  # sizeof(sockaddr_un.sun_path) - 1
            raise HostError(f"{self.folder} is too long a path for a Unix socket: set TMPDIR to a shorter one")
        self._journal_entries.append(self._journal.begin("folder", path=str(self.folder)))
        cache = self._make_files()
        qemu = shutil.which("qemu-system-x86_64", path=search_path())
        assert qemu is not None  # require_programs found it
        self.emulator = _WRAPPER_FOLDER / ensure_wrapper(Path(qemu), cache).name
        # Until an exited QEMU has been waited for, libvirt considers it alive and does not release its domain name.
        process.adopt_orphans()
        with self._log.open("ab") as log:
            # `ip netns exec` and sh both exec, so the pid is libvirtd's. Its domains leave its session by themselves.
            self._process = subprocess.Popen(
                self._fabric.command(["sh", "-c", _START_SCRIPT, "libvirtd", str(self.folder), str(cache)]),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                cwd=self.folder,
                # No system bus: it must not contact the host's systemd, firewalld or polkit.
                env={"PATH": search_path(), "LANG": "C.UTF-8", "DBUS_SYSTEM_BUS_ADDRESS": "unix:path=/nonexistent"},
            )
        pid = self._process.pid
        self._journal_entries.append(
            self._journal.begin("process", pid=pid, start_time=process.start_time(pid), group=False)
        )
        self._wait_for_socket()
        self._mount_namespace = os.readlink(f"/proc/{pid}/ns/mnt")

    def probe_capabilities(self, connection: libvirt.virConnect, kind: str) -> None:
        """Make libvirt probe QEMU's capabilities for the domain type ``kind``, unless an earlier run cached them.

        libvirt starts several QEMU processes for this, and waits up to 40 s for each one that has exited but was not
        reaped. This process has adopted them, so it must reap them. ``libvirtError`` is not caught.
        """
        with process.reaping_orphans("qemu-system-x86_64"):
            connection.getDomainCapabilities(str(self.emulator), "x86_64", None, kind)

    def _make_files(self) -> Path:
        """Create the daemon's folders and configuration, and return its cache folder."""
        for name in ("run", "lib", "log", "etc"):
            (self.folder / name).mkdir(parents=True, exist_ok=True)
        group = _UNCHANGED_GROUP if rootless.is_inside() else "root"
        (self.folder / "etc/qemu.conf").write_text(QEMU_CONF.replace('group = "root"', f'group = "{group}"'))
        (self.folder / "etc/libvirtd.conf").write_text(_LIBVIRTD_CONF)
        # libvirtd refuses to start without the user from libvirt-daemon-system, even if configured to use root.
        for name, line in (
            ("passwd", f"{_USER}:x:0:0::/nonexistent:/usr/sbin/nologin\n"),
            ("group", f"{_USER}:x:0:\n"),
        ):
            text = Path("/etc", name).read_text()
            (self.folder / name).write_text(text if f"\n{_USER}:" in text else text.rstrip("\n") + "\n" + line)
        # Probing QEMU's capabilities takes seconds, so the result is cached across runs.
        cache = cache_dir() / "libvirt"
        cache.mkdir(parents=True, exist_ok=True)
        return cache

    def _wait_for_socket(self) -> None:
        deadline = HOST_CLOCK.now() + START_TIMEOUT_S
        while not _is_listening(self.folder / "run/libvirt-sock"):
            assert self._process is not None
            if self._process.poll() is not None or HOST_CLOCK.now() > deadline:
                raise HostError("libvirtd does not start", last_lines(self._log, "log"))
            HOST_CLOCK.sleep(0.01)

    def qemu_pid(self, domain: str) -> int:
        """Return the pid of the process that libvirt started for ``domain``.

        That is not QEMU itself, but the launcher that runs it in a sandbox and leads its process group.

        Raises:
            MachineError: If the domain has no process.
        """
        path = self.folder / "run/qemu" / f"{domain}.pid"
        try:
            return int(path.read_text())
        except (OSError, ValueError) as error:
            raise MachineError(f"{domain} has no QEMU process: {path}: {error}", self.qemu_log(domain)) from error

    def qemu_log(self, domain: str) -> str:
        """Return the end of QEMU's log for ``domain``, for an error's detail."""
        return last_lines(self.folder / "log/qemu" / f"{domain}.log", "log")

    def stop(self) -> None:
        """Kill the daemon and every process that it started, and remove its folder. Idempotent.

        Raises:
            MachineError: If a process survives.
        """
        if self._process is not None:
            process.signal_child(self._process, signal.SIGKILL)  # it has no state worth saving
            self._process.wait()
            self._process = None
            self._kill_children()
        shutil.rmtree(self.folder, ignore_errors=True)
        while self._journal_entries:
            self._journal.done(self._journal_entries.pop())

    def _kill_children(self) -> None:
        """Kill the daemon's remaining descendants, which are identified by its private mount namespace."""
        process.kill_all(self._children, reap=True)

    def _children(self) -> list[int]:
        pids = []
        for entry in os.listdir("/proc"):
            with contextlib.suppress(OSError):
                if (
                    entry.isdigit()
                    and self._mount_namespace
                    and os.readlink(f"/proc/{entry}/ns/mnt") == self._mount_namespace
                ):
                    pids.append(int(entry))
        return pids
