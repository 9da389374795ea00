"""Verifies that a UML kernel boots on this host and has the modules that storage and cluster software need."""

from __future__ import annotations

import re
import tempfile
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.host.process import wait_exit
from fenceline.host.sandbox import Sandbox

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
    if not _has_booted(text) and not _has_booted(text := _boot_without_disk(binary, log)):
        last_line = text.strip().rpartition("\n")[2] or f"no output within {BOOT_TIMEOUT_S:g} s"
        raise UmlKernelError(f"the UML kernel {binary} does not boot: {last_line}; see {log}")
    return False


def _has_booted(text: str) -> bool:
    return "Linux version" in text and "VFS:" in text


def _boot_without_disk(binary: Path, log: Path, *arguments: str) -> str:
    """Boot the kernel without a disk, and return its console output.

    The kernel reports how it runs processes, then fails to find its root, panics and exits.
    """
    command = [str(binary), *arguments, "mem=64M", "con=null", "con0=null,fd:1", "panic=1", "uml_dir=/tmp"]
    with tempfile.NamedTemporaryFile(prefix="fenceline-uml-") as out:
        console = Path(out.name)
        # As for a machine, the sandbox provides the executable memory that a container's /dev/shm does not.
        sandbox = Sandbox(cached=[binary.parent], environment={"TMPDIR": "/tmp"})
        with sandbox.running(command, stdout=out, stderr=out) as child:
            deadline = HOST_CLOCK.now() + BOOT_TIMEOUT_S
            while HOST_CLOCK.now() < deadline and not _has_booted(console.read_text(errors="replace")):
                if wait_exit(child.pid, 0.05):
                    break
        text = console.read_text(errors="replace")
    with log.open("a") as out:
        out.write(f"--- {binary} {' '.join(arguments)}\n{text}\n")
    return text
