"""What machines in virtual time need of a host."""

from __future__ import annotations

from fenceline.machines.doctor.checks import Check, State
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.virtual.build import TOOLS, find_kernel


def kernel(host: HostInfo) -> Check:
    """Their kernel, which is compiled once."""
    found = find_kernel()
    if found is not None:
        return Check("virtual kernel", State.OK, f"{found.binary.parent}, Linux {found.source}")
    lacking = sorted({package for tool, package in TOOLS.items() if host.which(tool) is None})
    text = "not in the cache: compiled once, 10 to 30 minutes"
    fix = "fenceline kernel build"
    if lacking:
        text, fix = f"{text}; what compiles it is not there", f"apt-get install {' '.join(lacking)}; then: {fix}"
    return Check("virtual kernel", State.MISSING, text, fix, ("virtual",), tuple(lacking))


CHECKS = (kernel,)
