"""What the rest must know of machines from User-Mode Linux."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.machines.kinds import DRIVERS, ImageKernel, RealTime

if TYPE_CHECKING:
    from fenceline.host.checks import Check
    from fenceline.host.info import Host
    from fenceline.machines.image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext


class Uml(RealTime):
    """See ``DriverKind`` and ``BootsOwnKernel``. It runs wherever Fenceline does, faster than what is emulated."""

    name = "uml"
    title = "User-Mode Linux"
    panics_by = "uml_mconsole"
    recipe = ""

    def preference(self, uri: str | None) -> int:
        return 1

    def kernel(self, image: GuestImage) -> str:
        from fenceline.machines.uml.kernel import kernel_for
        return kernel_for(image).version

    def put_kernel(self, folder: Path, final: Path, log: Path, say: Callable[[str], None]) -> ImageKernel:
        from fenceline.machines.uml.kernel import FOLDER, fetch_uml_kernel
        say("fetching the newest UML kernel")
        kernel = fetch_uml_kernel(folder / FOLDER, final / FOLDER, log, say)
        say(f"UML kernel {kernel.version} from {kernel.source}, {'seccomp' if kernel.seccomp else 'ptrace'} mode")
        return ImageKernel(kernel.version, folder / FOLDER / "modules", {
            "uml_kernel_version": kernel.version, "uml_is_seccomp": kernel.seccomp, "uml_package": kernel.package,
            "uml_source": kernel.source})

    def kernel_packages(self, image: GuestImage) -> Mapping[str, str]:
        from fenceline.machines.uml.kernel import PACKAGES, kernel_for
        return {PACKAGES[0]: package} if (package := kernel_for(image).package) else {}

    def describe_kernel(self, image: GuestImage) -> str:
        from fenceline.machines.uml.kernel import kernel_in
        kernel = kernel_in(image)
        return f"UML {kernel.version} ({'seccomp' if kernel.seccomp else 'ptrace: slow'})"

    def checks(self) -> Sequence[Callable[[Host], Check]]:
        from fenceline.machines.uml.checks import CHECKS
        return CHECKS

    def works_as(self, checks: Iterable[Check]) -> str:
        return self.name

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        from fenceline.machines.uml.driver import UmlDriver
        return UmlDriver(context)


DRIVERS.register(Uml.name, Uml())
