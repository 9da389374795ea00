"""Makes the private libvirtd run each QEMU in the sandbox.

Two scripts do this. The *launcher* of a machine starts QEMU in a sandbox with that machine's files. The *wrapper* runs
the launcher that an environment variable names. All domains have the one wrapper as their emulator, because libvirt
probes each new emulator path for its capabilities, which takes seconds.
"""

from __future__ import annotations

import hashlib
import os
import shlex
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from fenceline.core.paths import create_file
from fenceline.host.sandbox import GIB, Sandbox

LAUNCHER_VARIABLE = "FENCELINE_LAUNCHER"
#: libvirt keeps a folder for each domain here. It is QEMU's HOME, and has a key that QEMU reads at its start.
_DOMAIN_FOLDERS = Path("/var/lib/libvirt/qemu")
#: In addition to the guest's memory: the code cache of emulation takes 1 GiB, and each thread has a stack.
_QEMU_OVERHEAD_BYTES = 4 * GIB

_WRAPPER = f"""\
#!/bin/sh
# Without a launcher, libvirt only asks QEMU for its features: there is no guest and no disk.
# AppArmor lets libvirtd start the programs in /usr/bin, such as env, but not the launcher.
exec /usr/bin/env ${{{{{LAUNCHER_VARIABLE}:+"${LAUNCHER_VARIABLE}"}}}} {{qemu}} "$@"
"""
# libvirt signals only the process that it started. timeout(1) passes the signal on to its whole process group.
_LAUNCHER = """\
#!/bin/sh
chmod a+rX "$HOME/.." "$HOME" "$HOME/master-key.aes"
exec timeout 0 {sandbox} "$@"
"""


def ensure_wrapper(qemu: Path, folder: Path) -> Path:
    """Return the wrapper for the emulator ``qemu``, and create it in ``folder`` unless it is there.

    An upgraded QEMU gets another wrapper, so that libvirt asks for its features again.
    """
    text = _WRAPPER.format(qemu=shlex.quote(str(qemu)))
    key = hashlib.sha256(f"{text}{qemu.stat().st_ctime_ns}".encode()).hexdigest()[:16]
    wrapper = folder / f"qemu-{key}"
    if not wrapper.is_file() or wrapper.read_text() != text:
        create_file(folder, f"{wrapper.name}.{os.getpid()}", text, 0o755).replace(wrapper)
    return wrapper


def write_launcher(path: Path, memory_bytes: int, access: Sandbox, environment: Mapping[str, str]) -> None:
    """Write the launcher of a guest with ``memory_bytes`` that needs the files and devices of ``access``.

    Only QEMU gets the variables of ``environment``, and not the programs that set up its sandbox.

    Raises:
        HostError: If this host cannot provide the sandbox.
    """
    sandbox = replace(
        access,
        readable=[*access.readable, _DOMAIN_FOLDERS],
        environment={"MALLOC_ARENA_MAX": "2"},
        memory_bytes=memory_bytes + _QEMU_OVERHEAD_BYTES,
        # `fenceline reap` finds leftover processes by the cluster's network namespace.
        shares_network=True,
        # libvirt asks QEMU for the ids of its CPU threads, and then changes the host's threads with those ids.
        shares_pids=True,
    )
    path.unlink(missing_ok=True)
    prefix = [*sandbox.command_prefix(), "env", *(f"{name}={value}" for name, value in environment.items())]
    create_file(path.parent, path.name, _LAUNCHER.format(sandbox=shlex.join(prefix)), 0o700)
