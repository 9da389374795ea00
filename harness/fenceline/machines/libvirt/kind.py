"""What the rest must know of machines from libvirt."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from fenceline.machines.kinds import DRIVERS, RealTime

if TYPE_CHECKING:
    from fenceline.host.checks import Check
    from fenceline.host.info import Host
    from fenceline.machines.image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext

_KERNEL = "linux-image-"


class Libvirt(RealTime):
    """See ``DriverKind`` and ``LeavesThings``. Without KVM it only emulates: then it must be named, or a libvirt be
    given by its URI."""

    name = "libvirt"
    title = "libvirt machines"
    panics_by = ""
    entries = frozenset({"domain"})
    boots_disks = True

    def preference(self, uri: str | None) -> int:
        from fenceline.host import rootless
        from fenceline.machines.image import find_image
        from fenceline.machines.libvirt.kvm import kvm_usable
        if uri:
            return 2
        if rootless.is_inside():  # a libvirtd of its own wants the host's root
            return 0
        image = find_image()
        return 2 if image is not None and kvm_usable(image)[0] else 0

    def kernel(self, image: GuestImage) -> str:
        return next((name.removeprefix(_KERNEL) for name in image.versions() if name.startswith(_KERNEL)), "")

    def checks(self) -> Sequence[Callable[[Host], Check]]:
        from fenceline.machines.libvirt.checks import CHECKS
        return CHECKS

    def works_as(self, checks: Iterable[Check]) -> str:
        accelerated = any(check.name == "KVM" and check.state == "OK" for check in checks)
        return f"{self.name} ({'kvm' if accelerated else 'tcg'})"

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        from fenceline.machines.libvirt.driver import LibvirtDriver
        return LibvirtDriver(context, uri)

    def remove(self, undo: Mapping[str, Any]) -> str:
        from fenceline.machines.libvirt.driver import undefine_domain
        undefine_domain(**undo)
        return f"domain {undo['name']}"


DRIVERS.register(Libvirt.name, Libvirt())
