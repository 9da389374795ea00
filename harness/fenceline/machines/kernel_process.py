"""Starts a User-Mode Linux kernel in the sandbox, for the drivers ``uml`` and ``virtual``.

Root in such a guest can mount hostfs or load a module, and so can do whatever the kernel's process can. The guest is
therefore confined by confining that process.
"""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fenceline.core.paths import create_file
from fenceline.host.sandbox import GIB, Sandbox

#: The exit status of a kernel that reset itself.
RESET_STATUS = 86
#: Each address space in the guest is a process on the host.
_MAX_PROCESSES = 4096


def write_reset_script(folder: Path) -> Path:
    """Create the script in ``folder`` that reports a kernel's reset, unless it exists, and return its path.

    A kernel that resets itself executes its argv[0] again. With this script in that place it exits instead, so the
    driver sees the reset and switches the machine on again.
    """
    with contextlib.suppress(FileExistsError):
        create_file(folder, "reset", f"#!/bin/sh\nexit {RESET_STATUS}\n", 0o755)
    return folder / "reset"


def start_kernel(
    command: Sequence[str], reset_script: Path, memory_bytes: int, access: Sandbox, **options: Any
) -> subprocess.Popen:
    """Start a kernel.

    Args:
        command: The kernel's binary and arguments.
        reset_script: From ``write_reset_script``.
        memory_bytes: The guest's memory.
        access: The files, devices and network that the machine needs.
        options: For ``Sandbox.start``.

    Raises:
        HostError: If this host cannot provide the sandbox.
        OSError: If the sandbox cannot be started.
    """
    binary = Path(command[0])
    libraries = [folder for folder in [binary.with_name("lib")] if folder.is_dir()]
    sandbox = replace(
        access,
        cached=[*access.cached, binary, *libraries],
        readable=[*access.readable, reset_script],
        environment={"TMPDIR": "/dev/shm", **access.environment},
        # The kernel maps the guest's memory a second time for vmalloc, and a guest process may map pages repeatedly.
        memory_bytes=2 * memory_bytes + 2 * GIB,
        processes=_MAX_PROCESSES,
        # Make the kernel's setsid call fail. Otherwise it would leave the process group that is signalled to pause the
        # machine, and the host would schedule it as a separate session.
        keeps_group=True,
    )
    return sandbox.start(["bash", "-c", 'exec -a "$0" "$@"', str(reset_script), *command], **options)
