"""Slows down the clocks of emulated machines.

QEMU's emulation derives all of a guest's timers from the host's clock. libfaketime makes that clock run slower for
QEMU, and Fenceline observes the cluster on a clock that is slowed by the same factor. The guests then seem that much
faster to themselves. Every timeout in them is stretched, although no configuration changes.
"""

from __future__ import annotations

import math
import re
import shutil
import subprocess
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK, Clock, HostClock
from fenceline.core.errors import HostError
from fenceline.core.places import search_path
from fenceline.host.sandbox import Sandbox
from fenceline.machines.drivers import EMULATION_TIME_SCALE, MAX_TIME_SCALE
from fenceline.machines.image.guest_image import find_any_image
from fenceline.machines.libvirt.kvm import DEVICE, EMULATOR, kvm_usable, qemu_arguments, read_until

LIBFAKETIME = Path("/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")
BOOT_TIMEOUT_S = 120.0
#: The result of ``emulated_boot_s`` on the host for which ``EMULATION_TIME_SCALE`` was chosen.
_REFERENCE_BOOT_S = 6.0
_LAST_LINE = b"Unable to mount root"


def scaled_clock(time_scale: float | None, uri: str | None) -> Clock:
    """Return the clock for a cluster. Without a ``time_scale``, it is slowed down only if KVM does not work.

    Raises:
        HostError: If the clock is to be slowed down, and libfaketime is not installed or ``uri`` names the
            user's own libvirt.
    """
    if uri:
        if time_scale not in (None, 1):
            raise HostError("a time scale needs Fenceline's private libvirtd: leave out --time-scale or --libvirt-uri")
        time_scale = 1.0
    elif time_scale is None:
        image = find_any_image()
        has_kvm = DEVICE.exists() if image is None else kvm_usable(image)[0]
        time_scale = 1.0 if has_kvm else EMULATION_TIME_SCALE
    if time_scale != 1 and not LIBFAKETIME.exists():
        raise HostError("emulated machines need libfaketime to slow down their clocks: apt-get install libfaketime")
    return HostClock(time_scale)


def emulation_settings(clock: Clock) -> str:
    """Return what a saved machine depends on, or "" if ``clock`` is not slowed down, and machines boot quickly.

    A guest has calibrated its timers against the cycle counter of the host's processor, at this time scale.
    """
    qemu = shutil.which(EMULATOR, path=search_path())
    if clock.time_scale == 1 or qemu is None:
        return ""
    processors = re.findall(r"^(?:model name|stepping)\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    return f"{clock.time_scale} {Path(qemu).stat().st_mtime_ns} {sorted(set(processors))}"


def qemu_environment(clock: Clock) -> dict[str, str]:
    """Return the variables that make a QEMU which starts now follow ``clock``. See libfaketime's README, 4c and 4d."""
    if clock.time_scale == 1:
        return {}
    # The offset sets the real-time clock of a machine that boots to the time of day that the other machines have.
    offset_s = clock.time_of_day() - HOST_CLOCK.time_of_day()
    return {
        "LD_PRELOAD": str(LIBFAKETIME),
        "FAKETIME": f"{offset_s:+.3f} x{1 / clock.time_scale:.12f}",
    }


def emulated_boot_s(emulator: str, kernel: Path) -> float | None:
    """Return the seconds that ``kernel`` needs under emulation until it looks for its disk, or None if it fails.

    Raises:
        HostError: If the sandbox does not work.
    """
    start_s = HOST_CLOCK.now()
    command = [emulator, *qemu_arguments(kernel, "tcg", "qemu64")]
    with Sandbox(cached=[kernel]).running(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as child:
        assert child.stdout is not None
        output, _ = read_until(child.stdout.fileno(), _LAST_LINE, start_s + BOOT_TIMEOUT_S)
        return HOST_CLOCK.now() - start_s if _LAST_LINE in output else None


def suggested_time_scale(boot_s: float) -> int:
    """Return the time scale for one cluster at a time, on a host whose ``emulated_boot_s`` is ``boot_s``."""
    return min(max(math.ceil(EMULATION_TIME_SCALE * boot_s / _REFERENCE_BOOT_S), 2), MAX_TIME_SCALE)
