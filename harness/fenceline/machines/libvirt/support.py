"""Support for libvirt machines: the shared connection, the state of one boot, and disk images."""

from __future__ import annotations

import contextlib
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import libvirt

from fenceline.core.cache import has_sizes
from fenceline.core.errors import HostError, MachineError
from fenceline.machines.console import FileTail
from fenceline.machines.libvirt.daemon import Libvirtd
from fenceline.machines.libvirt.domain import Hypervisor
from fenceline.machines.protocol import DriverContext

#: The time that libvirt may take to notice that a QEMU has exited.
STOP_TIMEOUT_S = 10.0
_OVMF = Path("/usr/share/ovmf/OVMF.fd")


@dataclass(frozen=True, slots=True)
class HypervisorConnection:
    """The state that all machines of a driver share.

    Attributes:
        daemon: Fenceline's private libvirtd, or None if the user's own libvirt runs the machines.
    """

    context: DriverContext
    connection: libvirt.virConnect
    kind: Hypervisor
    uri: str
    daemon: Libvirtd | None


@dataclass(slots=True, eq=False)
class Boot:
    """One boot of a domain, from its start to its stop.

    Attributes:
        console: Its console output.
        pid: QEMU's pid, or None if unknown.
        started: QEMU's start time in clock ticks, or None if unknown.
        entries: The ids of its open entries in the undo journal, the list of what `fenceline reap` must clean up.
        gone: Set by libvirt's event thread when the domain has stopped.
        panicked: Set by libvirt's event thread when the guest has panicked.
    """

    domain: libvirt.virDomain
    console: FileTail
    pid: int | None = None
    started: int | None = None
    entries: list[int] = field(default_factory=list)
    gone: threading.Event = field(default_factory=threading.Event)
    panicked: threading.Event = field(default_factory=threading.Event)


@contextlib.contextmanager
def machine_errors(message: str, detail: Callable[[], str] = lambda: "") -> Iterator[None]:
    """Translate libvirt's errors into a ``MachineError`` that begins with ``message`` and has ``detail()``."""
    try:
        yield
    except libvirt.libvirtError as error:
        raise MachineError(f"{message}: {error}", detail()) from error


def base_image(rootfs: Path) -> Path:
    """Return QEMU's own copy of the raw image ``rootfs``. It is made once per image (some seconds, 1 GB).

    A UML node locks its entire base file. QEMU mistakes that lock for a writer and refuses to start.

    Raises:
        HostError: If the image cannot be copied.
    """
    copy = rootfs.with_name(f"{rootfs.stem}.qemu{rootfs.suffix}")
    if not has_sizes(copy.parent, {copy.name: rootfs.stat().st_size}):
        draft = copy.with_name(f"{copy.name}.{os.getpid()}.{threading.get_ident()}")
        try:
            copy_file(rootfs, draft)
            draft.chmod(0o444)  # regardless of the umask: QEMU runs as another user
            draft.replace(copy)
        finally:
            draft.unlink(missing_ok=True)
    return copy


def copy_file(source: Path, target: Path) -> None:
    """Copy a file, keeping it sparse and sharing blocks where the file system can.

    Raises:
        HostError: If the copy fails or takes more than ten minutes.
    """
    run_tool(["cp", "--reflink=auto", "--sparse=always", str(source), str(target)], f"can't copy {source}")


def run_tool(command: list[str], message: str) -> None:
    """Run ``command`` to completion.

    Raises:
        HostError: If it fails. The text begins with ``message``.
    """
    try:
        result = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise HostError(f"{message}: {error}") from error
    if result.returncode:
        raise HostError(f"{message}: {result.stderr.strip()}")


def make_overlay(overlay: Path, rootfs: Path) -> None:
    """Create a qcow2 file backed by the raw image ``rootfs``.

    Raises:
        HostError: If qemu-img fails.
    """
    size = str(rootfs.stat().st_size)
    # With -u, it does not open the base, whose content a guest may have written.
    command = ["qemu-img", "create", "-q", "-u", "-f", "qcow2", "-F", "raw", "-b", str(rootfs), str(overlay), size]
    run_tool(command, f"can't make the disk {overlay}")


def uefi_firmware() -> Path:
    """Return the file of OVMF, which keeps no variables. Raise HostError if it is not installed."""
    if not _OVMF.exists():
        raise HostError("a cloud image needs UEFI firmware: apt-get install ovmf, or set guest.firmware: bios")
    return _OVMF
