"""Checks that the host and the guest kernel support a fault, before any cluster is built.

A fault class lists these requirements in ``needs``:

- ``program NAME``: a program on the host. A driver with its own networks and devices needs none.
- ``guest module NAME``: a module of the guest kernel.
- ``netem``: netem in the host kernel or, failing that, in the guest kernel.
- ``panic``: a way to make a machine panic from outside.
- ``virtual time``: simulated hardware.

The built-in features of the host kernel cannot be listed on every host. A fault that needs one other than netem reports
its absence when it is injected.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from fenceline.core.errors import HostError
from fenceline.faults.base import FAULTS
from fenceline.faults.compatibility import environment_needs
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.image import debugfs
from fenceline.machines.image.guest_image import GuestImage

#: The Debian package that provides each program.
PACKAGES = {"ipmitool": "ipmitool", "uml_mconsole": "uml-utilities", "tc": "iproute2", "nft": "nftables"}


@dataclass(frozen=True)
class Environment:
    """The host and driver with which faults are injected.

    Attributes:
        driver: Name of the machine driver.
        guest_modules: Modules of the guest kernel; None if unknown because no image has been built yet.
    """

    driver: str
    host: HostInfo
    guest_modules: frozenset[str] | None

    def missing_for(self, requirement: str) -> str | None:
        """Return what is missing for a requirement and how to fix it, or None if the requirement is met."""
        from fenceline.machines.drivers import DRIVERS, is_repeatable

        driver = DRIVERS.find(self.driver)
        if requirement == "virtual time":
            if is_repeatable(self.driver):
                return None
            return (
                f"it needs the simulated hardware of virtual time, which the driver {self.driver} does not have: "
                "try another --driver"
            )
        *kind, name = requirement.split()
        if kind != ["guest", "module"] and not driver.has_bridges:
            return None  # a driver that simulates its networks and devices needs nothing from the host
        if requirement == "panic":
            return self._check_program(driver.panic_program) if driver.panic_program else None
        if requirement == "netem":
            if self.host.has_module("sch_netem") or self._has_in_guest("sch_netem"):
                return None
            return "neither this host's kernel nor the guests' has netem (module sch_netem)"
        checks: dict[str, Callable[[str], str | None]] = {
            "program": self._check_program,
            "guest module": self._check_guest_module,
        }
        return checks[" ".join(kind)](name)

    def _check_program(self, name: str) -> str | None:
        return None if self.host.which(name) else f"this host has no {name}: apt-get install {PACKAGES[name]}"

    def _has_in_guest(self, name: str) -> bool:
        return self.guest_modules is None or name in self.guest_modules

    def _check_guest_module(self, name: str) -> str | None:
        return (
            None
            if self._has_in_guest(name)
            else (f"the guest kernel of the driver {self.driver} has no module {name}: try another --driver")
        )


def local_environment(driver: str, uri: str | None = None, host: HostInfo | None = None) -> Environment:
    """Describe this host with the given driver, which may be "auto"."""
    from fenceline.machines.drivers import resolve_driver_name

    host = host or HostInfo()
    image, name = host.image(), resolve_driver_name(driver, uri)
    return Environment(name, host, guest_modules(image, name) if image else None)


@functools.cache
def guest_modules(image: GuestImage, driver: str) -> frozenset[str] | None:
    """Return the built-in and loadable modules of the kernel that a driver boots, or None if they cannot be read."""
    from fenceline.machines.drivers import DRIVERS

    version = DRIVERS.find(driver).kernel(image)
    paths = [f"/usr/lib/modules/{version}/{name}" for name in ("modules.dep", "modules.builtin")]
    try:
        text = "".join(debugfs.read_file(image.rootfs, path) for path in paths)
    except HostError:
        return None
    # Each line starts with a path such as kernel/drivers/md/dm-flakey.ko. Names are valid with either "-" or "_".
    modules = {
        line.split(":")[0].rpartition("/")[2].partition(".ko")[0].replace("_", "-") for line in text.splitlines()
    }
    return frozenset(modules | {name.replace("-", "_") for name in modules}) if text else None


def unmet_requirements(names: Iterable[str], environment: Environment) -> list[str]:
    """Return one message for each requirement of the named faults that the environment does not meet."""
    problems = []
    for name in dict.fromkeys(names):
        for requirement in environment_needs(FAULTS.get(name)):
            missing = environment.missing_for(requirement)
            if missing:
                problems.append(f"the fault {name} can't be injected: {missing}")
    return problems
