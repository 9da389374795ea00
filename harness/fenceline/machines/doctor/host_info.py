"""Read-only queries about the host, for ``fenceline doctor``."""

from __future__ import annotations

import fcntl
import importlib.metadata
import os
import platform
import shutil
import time
from pathlib import Path

from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.places import search_path
from fenceline.host import rootless, sandbox
from fenceline.journal.journal import state_dir
from fenceline.machines.image.apt import debian_mirrors, without_password
from fenceline.machines.image.guest_image import DEFAULT_GUEST, GuestImage, find_any_image

_LOCK_GRACE_S = 2.0  # the owner of a younger journal may not have locked it yet


class HostInfo:
    """The facts about the host that the checks use. Tests substitute a fake."""

    def euid(self) -> int:
        return os.geteuid()

    def rootless_obstacles(self) -> list[str]:
        """Return the reasons why an ordinary user cannot run clusters here."""
        return rootless.obstacles()

    def sandbox_problem(self) -> str:
        """Return why the sandbox does not work here, with the remedy, or an empty string."""
        return sandbox.sandbox_problem()

    def has_subordinate_ids(self) -> bool:
        """Return whether the user has the subordinate ids that building the guest image requires."""
        return rootless.has_subordinate_ids()

    def capabilities(self) -> int:
        """Return the effective capabilities as a bit mask."""
        return rootless.capabilities()

    def which(self, program: str) -> str | None:
        # Include system programs, even if this login's PATH does not.
        return shutil.which(program, path=search_path())

    def read(self, path: str) -> str:
        """Return the text of a file, or an empty string if it cannot be read."""
        try:
            return Path(path).read_text(errors="replace")
        except OSError:
            return ""

    def tun_problem(self) -> str:
        """Return why /dev/net/tun cannot be opened, or an empty string."""
        try:
            os.close(os.open("/dev/net/tun", os.O_RDWR | os.O_CLOEXEC))
        except OSError as error:
            return error.strerror or str(error)
        return ""

    def image(self) -> GuestImage | None:
        return find_any_image()

    def debian_mirror(self) -> str:
        """Return the address of the mirror that an image build would use. Raise HostError if there is none."""
        return without_password(next(debian_mirrors(DEFAULT_GUEST.release)).uri)

    def exists(self, path: Path) -> bool:
        return path.exists()

    def free_bytes(self, path: Path) -> int:
        """Return the free bytes on the file system that holds or would hold ``path``, or -1 if it is not writable."""
        while not path.exists():
            path = path.parent
        return shutil.disk_usage(path).free if os.access(path, os.W_OK) else -1

    def memory_available(self) -> int:
        """Return the available memory in bytes, or 0 if that is unknown."""
        for line in self.read("/proc/meminfo").splitlines():
            if line.startswith("MemAvailable:"):
                return int(line.split()[1]) * 1024
        return 0

    def cores(self) -> int:
        return len(os.sched_getaffinity(0))

    def has_module(self, name: str) -> bool:
        """Return whether the kernel module ``name`` is built in, loaded or loadable."""
        folder = f"/lib/modules/{platform.release()}"
        return Path("/sys/module", name).is_dir() or any(
            f"/{name}.ko" in self.read(f"{folder}/{file}") for file in ("modules.builtin", "modules.dep")
        )

    def dead_journals(self) -> list[str]:
        """Return the names of the undo journals that killed runs left behind.

        A journal lists a run's changes to the host, for ``fenceline reap`` to undo. A live run locks its journal.
        """
        names = []
        for path in sorted((state_dir() / "journal").glob("*.jsonl")):
            try:
                if time.time() - path.stat().st_ctime < _LOCK_GRACE_S:
                    continue
                fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
            except OSError:
                continue
            try:
                fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
                names.append(path.stem)
            except BlockingIOError:
                pass
            finally:
                os.close(fd)
        return names

    def requirements(self) -> list[str] | None:
        """Return Fenceline's declared Python dependencies, or None if it is not installed as a package."""
        try:
            return [text for text in importlib.metadata.requires(DISTRIBUTION) or [] if "extra ==" not in text]
        except importlib.metadata.PackageNotFoundError:
            return None

    def version(self, package: str) -> str | None:
        try:
            return importlib.metadata.version(package)
        except importlib.metadata.PackageNotFoundError:
            return None
