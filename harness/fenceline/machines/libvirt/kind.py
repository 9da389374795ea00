"""Registers the libvirt driver."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from fenceline.machines.kinds import DRIVERS, RealTimeKind

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.machines.doctor.checks import Check
    from fenceline.machines.doctor.host_info import HostInfo
    from fenceline.machines.image.guest_image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext

_KERNEL_PACKAGE_PREFIX = "linux-image-"
_PREFERRED_TO_UML = 2  # the UML driver's preference is 1


class Libvirt(RealTimeKind):
    """The libvirt driver's ``DriverKind``, with several of the optional capabilities in ``machines.kinds``.

    It is selected automatically only with working KVM or a libvirt URI.
    """

    name = "libvirt"
    title = "libvirt machines"
    panic_program = ""  # no extra host program is needed to make a guest panic
    entry_kinds = frozenset({"domain"})
    boots_disks = True

    def preference(self, uri: str | None) -> int:
        from fenceline.machines.image.guest_image import find_any_image
        from fenceline.machines.libvirt.kvm import kvm_usable

        if uri:
            return _PREFERRED_TO_UML
        image = find_any_image()
        return _PREFERRED_TO_UML if image is not None and kvm_usable(image)[0] else 0

    def scaled_clock(self, time_scale: float | None, uri: str | None) -> Clock:
        from fenceline.machines.libvirt.time_scale import scaled_clock

        return scaled_clock(time_scale, uri)

    def snapshot_settings(self, clock: Clock) -> str:
        from fenceline.machines.libvirt.time_scale import emulation_settings

        return emulation_settings(clock)

    def kernel(self, image: GuestImage) -> str:
        return next(
            (
                name.removeprefix(_KERNEL_PACKAGE_PREFIX)
                for name in image.versions()
                if name.startswith(_KERNEL_PACKAGE_PREFIX)
            ),
            "",
        )

    def checks(self) -> Sequence[Callable[[HostInfo], Check]]:
        from fenceline.machines.libvirt.checks import CHECKS

        return CHECKS

    def describe_mode(self, checks: Iterable[Check]) -> str:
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
