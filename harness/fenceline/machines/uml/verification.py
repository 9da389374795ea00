"""Verifies that a UML kernel boots on this host and has the modules that storage and cluster software need."""

from __future__ import annotations

import re
import signal
import subprocess
import tempfile
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.host.process import signal_group, wait_exit

BOOT_TIMEOUT_S = 30.0  # until the kernel tries to mount its root
#: Required, as modules or built in: iSCSI initiator and target, DRBD, NFS, DLM and its file systems, the watchdog.
MODULES = ("iscsi_tcp", "iscsi_target_mod", "drbd", "nfs", "nfsd", "dlm", "gfs2", "ocfs2", "softdog")
#: The nodes' network cards need this option. Every UML kernel embeds its configuration (--showconfig).
_VECTOR_NETWORK_OPTION = b"CONFIG_UML_NET_VECTOR=y"


class UmlKernelError(HostError):
    """No usable UML kernel was found. The message gives the cause and the remedy."""


def verify_kernel(binary: Path, modules: Path, log: Path) -> bool:
    """Boot the kernel ``binary`` with its output in ``log``, and return whether it supports seccomp=on.

    Raises:
        UmlKernelError: If it does not boot, or lacks a required feature.
    """
    module_index = "".join(
        (modules / name).read_text() for name in ("modules.dep", "modules.builtin") if (modules / name).is_file()
    )
    missing = [name for name in MODULES if f"/{name}.ko" not in module_index]
    if missing:
        raise UmlKernelError(f"the UML kernel {binary} has no {', '.join(missing)}")
    if _VECTOR_NETWORK_OPTION not in binary.read_bytes():
        raise UmlKernelError(f"the UML kernel {binary} has no vector network cards")
    text = _boot_without_disk(binary, log, "seccomp=on")
    if _has_booted(text) and re.search(r"seccomp.*\bOK\b|using seccomp", text, re.IGNORECASE):
        return True
    if not _has_booted(text) and not _has_booted(_boot_without_disk(binary, log)):
        raise UmlKernelError(f"the UML kernel {binary} does not boot within {BOOT_TIMEOUT_S:g} s; see {log}")
    return False


def _has_booted(text: str) -> bool:
    return "Linux version" in text and "VFS:" in text


def _boot_without_disk(binary: Path, log: Path, *arguments: str) -> str:
    """Boot the kernel without a disk, and return its console output.

    The kernel reports how it runs processes, then fails to find its root, panics and exits.
    """
    with tempfile.TemporaryDirectory(prefix="fenceline-uml-") as tmp:
        console = Path(tmp, "console")
        with console.open("wb") as out:
            child = subprocess.Popen(
                [
                    binary,
                    *arguments,
                    "mem=64M",
                    "con=null",
                    "con0=null,fd:1",
                    "panic=1",
                    f"uml_dir={tmp}",
                    "umid=probe",
                ],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                start_new_session=True,
            )
        try:
            deadline = HOST_CLOCK.now() + BOOT_TIMEOUT_S
            while HOST_CLOCK.now() < deadline:
                has_exited = wait_exit(child.pid, 0)
                if _has_booted(console.read_text(errors="replace")) or has_exited:
                    break
                HOST_CLOCK.sleep(0.05)
        finally:
            signal_group(child, signal.SIGKILL)
            child.wait()
        text = console.read_text(errors="replace")
    with log.open("a") as out:
        out.write(f"--- {binary} {' '.join(arguments)}\n{text}\n")
    return text
