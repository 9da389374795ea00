"""Tests whether KVM can really run a guest on this host.

Opening /dev/kvm proves little: some nested variants create VMs and CPUs without error, and then hang in
the kernel's first milliseconds. So the guest image's kernel is booted for a few seconds, without disk or network. The
result is cached until the host reboots.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import selectors
import shutil
import subprocess
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.places import cache_dir
from fenceline.core.trust import NO_SANDBOX
from fenceline.host.sandbox import Sandbox, sandbox_problem
from fenceline.machines.image.guest_image import GuestImage

EMULATOR = "qemu-system-x86_64"
#: The time allowed until the kernel's first line. It takes a second on hardware, and far longer with nested KVM.
PROBE_TIMEOUT_S = 60.0
_FIRST_LINE = b"Linux version"
DEVICE = Path("/dev/kvm")
_CPU_INFO = Path("/proc/cpuinfo")
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def kvm_usable(image: GuestImage) -> tuple[bool, str]:
    """Return whether KVM boots the kernel of ``image``, and the reason.

    The first call on a host takes up to ``PROBE_TIMEOUT_S``. Later calls read the cached result.
    """
    if not DEVICE.exists():
        return False, "there is no /dev/kvm: the CPU or the underlying hypervisor offers no virtualisation"
    if {"vmx", "svm"}.isdisjoint(_CPU_INFO.read_text().split()):
        # Such a /dev/kvm is paravirtual (PVM). It runs only kernels that were built for it, and Debian's hangs.
        return False, "/dev/kvm is there, but the CPU offers neither VT-x nor AMD-V, which the guests' kernel needs"
    if not os.access(DEVICE, os.R_OK | os.W_OK):
        return False, "/dev/kvm can't be opened: add the user to the group kvm"
    if image.boots_itself:
        return True, "/dev/kvm can be opened; a bootable disk has no separate kernel to test it with"
    emulator = shutil.which(EMULATOR)
    if emulator is None:
        return False, f"{EMULATOR} is not installed: apt-get install qemu-system-x86"
    if sandbox_problem() and not NO_SANDBOX.is_given:
        return False, "it cannot be tried without the sandbox"
    kernel = image.qemu_kernel
    assert kernel is not None  # only an image that boots itself has none
    cache_file = cache_dir() / "kvm" / f"{_cache_key(kernel, Path(emulator))}.json"
    with contextlib.suppress(OSError, ValueError, KeyError):
        cached = json.loads(cache_file.read_text())
        return bool(cached["usable"]), str(cached["reason"])
    usable, reason = probe(
        [emulator, *qemu_arguments(kernel, "kvm", "host")], PROBE_TIMEOUT_S, Sandbox(cached=[kernel], devices=[DEVICE])
    )
    with contextlib.suppress(OSError):  # if the result cannot be cached, the next call probes again
        cache_file.parent.mkdir(parents=True, exist_ok=True)
        for old in cache_file.parent.glob("*.json"):  # from earlier boots of the host
            old.unlink(missing_ok=True)
        draft = cache_file.with_suffix(f".{os.getpid()}")
        draft.write_text(json.dumps({"usable": usable, "reason": reason}))
        draft.replace(cache_file)
    return usable, reason


def _cache_key(kernel: Path, emulator: Path) -> str:
    stats = [path.stat() for path in (kernel, emulator)]
    facts = [_BOOT_ID.read_text().strip(), str(kernel), *(f"{stat.st_size} {stat.st_mtime_ns}" for stat in stats)]
    return hashlib.sha256("\n".join(facts).encode()).hexdigest()[:16]


def qemu_arguments(kernel: Path, accelerator: str, cpu_model: str) -> list[str]:
    """Return the arguments that boot ``kernel`` without disk or network, with its console on standard output."""
    return [
        "-nodefaults",
        "-no-user-config",
        "-display",
        "none",
        "-nic",
        "none",
        "-accel",
        accelerator,
        "-cpu",
        cpu_model,
        "-m",
        "256",
        "-no-reboot",
        "-kernel",
        str(kernel),
        "-append",
        "console=ttyS0 panic=-1",
        "-serial",
        "stdio",
    ]


def probe(command: list[str], timeout_s: float, sandbox: Sandbox) -> tuple[bool, str]:
    """Run ``command`` in ``sandbox`` for at most ``timeout_s``. Return whether a kernel started, and the reason."""
    with sandbox.running(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as child:
        assert child.stdout is not None
        output, has_ended = read_until(child.stdout.fileno(), _FIRST_LINE, HOST_CLOCK.now() + timeout_s)
    if _FIRST_LINE in output:
        return True, "KVM booted the guest image's kernel"
    last_line = output.decode(errors="replace").strip().splitlines()[-1:]
    failure = "QEMU fails with it" if has_ended else f"the guest image's kernel hangs with it ({timeout_s:g} s)"
    return False, (
        f"/dev/kvm is there, but {failure}" + (f"; its last output: {last_line[0].strip()}" if last_line else "")
    )


def read_until(fd: int, marker: bytes, deadline: float) -> tuple[bytes, bool]:
    """Read ``fd`` until ``marker`` or the ``deadline``. Return the data, and whether end of file was reached."""
    output = b""
    with selectors.DefaultSelector() as selector:
        selector.register(fd, selectors.EVENT_READ)
        while marker not in output and (remaining_s := deadline - HOST_CLOCK.now()) > 0:
            if selector.select(remaining_s):
                chunk = os.read(fd, 65536)
                if not chunk:
                    return output, True
                output += chunk
    return output, False
