"""Refuses a host that cannot run machines, before anything fails on it in a less clear way."""

from __future__ import annotations

import platform

from fenceline.core.errors import HostError

_REMEDY = "use Debian 12 or 13 on x86-64, for example in a virtual machine, which needs no KVM"


def platform_problem() -> str:
    """Return why this operating system or architecture cannot run machines, with the remedy, or an empty string."""
    system, architecture = platform.system(), platform.machine()
    if (system, architecture) == ("Linux", "x86_64"):
        return ""
    return f"{system} on {architecture} is not supported, because the machines need Linux on x86-64: {_REMEDY}"


def require_supported_host() -> None:
    """Check that this kind of host can run machines.

    Raises:
        HostError: If it is not Linux on x86-64, or has neither a guest image nor apt to build one.
    """
    if problem := platform_problem():
        raise HostError(problem)
    from fenceline.machines.image.apt import require_apt
    from fenceline.machines.image.guest_image import find_any_image

    if find_any_image() is None:
        require_apt()
