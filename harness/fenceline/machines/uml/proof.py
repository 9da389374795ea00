"""Whether a UML kernel is good for a node: it boots here, and has the modules that storage and clusters take."""

from __future__ import annotations

import re
import signal
import subprocess
import tempfile
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.host.process import signal_group, wait_exit

BOOT_LIMIT = 30.0  # seconds that the kernel may take to look for its root
#: What must be there, as a module or built in: iSCSI both ways, DRBD, NFS, the lock manager and its file systems.
MODULES = ("iscsi_tcp", "iscsi_target_mod", "drbd", "nfs", "nfsd", "dlm", "gfs2", "ocfs2", "softdog")
#: Of the configuration that every UML kernel carries (--showconfig): the network cards that nodes are plugged in by.
_NETWORK = b"CONFIG_UML_NET_VECTOR=y"


class UmlKernelError(HostError):
    """No UML kernel could be had; the message says why and what to do."""


def prove(binary: Path, modules: Path, log: Path) -> bool:
    """Whether the kernel ``binary`` runs with seccomp=on; what it says goes to ``log``.

    Raises:
        UmlKernelError: it does not boot, or lacks what a node needs.
    """
    there = "".join((modules / name).read_text() for name in ("modules.dep", "modules.builtin")
                    if (modules / name).is_file())
    lacking = [name for name in MODULES if f"/{name}.ko" not in there]
    if lacking:
        raise UmlKernelError(f"the UML kernel {binary} has no {', '.join(lacking)}")
    if _NETWORK not in binary.read_bytes():
        raise UmlKernelError(f"the UML kernel {binary} has no vector network cards")
    text = _console(binary, log, "seccomp=on")
    if _booted(text) and re.search(r"seccomp.*\bOK\b|using seccomp", text, re.IGNORECASE):
        return True
    if not _booted(text) and not _booted(_console(binary, log)):
        raise UmlKernelError(f"the UML kernel {binary} does not boot within {BOOT_LIMIT:g} s; see {log}")
    return False


def _booted(text: str) -> bool:
    return "Linux version" in text and "VFS:" in text


def _console(binary: Path, log: Path, *words: str) -> str:
    """What the kernel says when it is booted with no disk.

    It says how it runs processes before it looks for its root, whose absence then makes it panic and exit.
    """
    with tempfile.TemporaryDirectory(prefix="fenceline-uml-") as tmp:
        console = Path(tmp, "console")
        with console.open("wb") as out:
            child = subprocess.Popen(
                [binary, *words, "mem=64M", "con=null", "con0=null,fd:1", "panic=1", f"uml_dir={tmp}", "umid=probe"],
                stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)
        try:
            deadline = HOST_CLOCK.now() + BOOT_LIMIT
            while HOST_CLOCK.now() < deadline:
                ended = wait_exit(child.pid, 0)
                if _booted(console.read_text(errors="replace")) or ended:
                    break
                HOST_CLOCK.sleep(0.05)
        finally:
            signal_group(child, signal.SIGKILL)
            child.wait()
        text = console.read_text(errors="replace")
    with log.open("a") as out:
        out.write(f"--- {binary} {' '.join(words)}\n{text}\n")
    return text
