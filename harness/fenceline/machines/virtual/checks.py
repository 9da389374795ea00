"""The host checks of the virtual-time driver."""

from __future__ import annotations

from fenceline.machines.doctor.checks import Check, State
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.virtual.kernel_build import TOOLS, find_kernel


def check_kernel(host: HostInfo) -> Check:
    """Check whether the driver's kernel has been compiled."""
    built = find_kernel()
    if built is not None:
        return Check("virtual kernel", State.OK, f"{built.binary.parent}, Linux {built.source}")
    missing = sorted({package for tool, package in TOOLS.items() if host.which(tool) is None})
    text = "not in the cache: compiled once, 5 to 10 minutes"
    fix = "fenceline kernel build"
    if missing:
        text, fix = f"{text}; the build tools are missing", f"apt-get install {' '.join(missing)}; then: {fix}"
    return Check("virtual kernel", State.MISSING, text, fix, ("virtual",), tuple(missing))


CHECKS = (check_kernel,)
