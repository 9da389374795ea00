"""Registers the User-Mode Linux driver."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.machines.kinds import DRIVERS, ImageKernel, RealTimeKind

if TYPE_CHECKING:
    from fenceline.machines.doctor.checks import Check
    from fenceline.machines.doctor.host_info import HostInfo
    from fenceline.machines.image.guest_image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext


class Uml(RealTimeKind):
    """The UML driver's ``DriverKind`` and ``BootsOwnKernel``.

    ``fenceline.machines.drivers`` documents the members of the first, and ``fenceline.machines.kinds`` of the second.
    UML runs on every supported host, and is faster than emulation.
    """

    name = "uml"
    title = "User-Mode Linux"
    panic_program = "uml_mconsole"
    writes_root_disks = True

    @property
    def recipe(self) -> str:
        from fenceline.machines.uml.kernel import PINNED_KERNEL

        return PINNED_KERNEL.sha256

    def preference(self, uri: str | None) -> int:
        return 1

    def kernel(self, image: GuestImage) -> str:
        from fenceline.machines.uml.kernel import kernel_for

        return kernel_for(image).version

    def install_kernel(self, folder: Path, final: Path, log: Path, progress: Callable[[str], None]) -> ImageKernel:
        from fenceline.machines.uml.kernel import FOLDER, fetch_uml_kernel

        kernel = fetch_uml_kernel(folder / FOLDER, final / FOLDER, log, progress)
        progress(f"UML kernel {kernel.version}, {'seccomp' if kernel.seccomp else 'ptrace'} mode")
        return ImageKernel(
            kernel.version,
            folder / FOLDER / "modules",
            {
                "uml_kernel_version": kernel.version,
                "uml_is_seccomp": kernel.seccomp,
                "uml_package": kernel.package,
            },
        )

    def kernel_packages(self, image: GuestImage) -> Mapping[str, str]:
        from fenceline.machines.uml.kernel import PACKAGE, kernel_for

        return {PACKAGE: package} if (package := kernel_for(image).package) else {}

    def describe_kernel(self, image: GuestImage) -> str:
        from fenceline.machines.uml.kernel import kernel_in

        kernel = kernel_in(image)
        return f"UML {kernel.version} ({'seccomp' if kernel.seccomp else 'ptrace: slow'})"

    def checks(self) -> Sequence[Callable[[HostInfo], Check]]:
        from fenceline.machines.uml.checks import CHECKS

        return CHECKS

    def describe_mode(self, checks: Iterable[Check]) -> str:
        return self.name

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        from fenceline.machines.uml.driver import UmlDriver

        return UmlDriver(context)


DRIVERS.register(Uml.name, Uml())
