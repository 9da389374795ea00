"""Registers the virtual-time driver."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, cast

from fenceline.core.errors import HostError
from fenceline.machines.kinds import DRIVERS

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.journal.journal import Journal
    from fenceline.machines.doctor.checks import Check
    from fenceline.machines.doctor.host_info import HostInfo
    from fenceline.machines.image.guest_image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext
    from fenceline.machines.virtual.clock import VirtualClock
    from fenceline.machines.virtual.kernel_build import VirtualKernel
    from fenceline.model.topology import Topology


class Virtual:
    """The virtual-time driver's ``machines.drivers.DriverKind``. It also implements ``kinds.CompilesKernel``.

    It is never selected automatically, because its measurements are not comparable with those in real time.
    """

    name = "virtual"
    title = "machines in virtual time"
    has_bridges = False
    uses_virtual_time = True
    panic_program = ""

    def preference(self, uri: str | None) -> int:
        return 0

    def kernel(self, image: GuestImage) -> str:
        built = self.compiled_kernel()
        return f"{built.source} {built.recipe}" if built else ""

    def compile_kernel(self, progress: Callable[[str], None]) -> VirtualKernel:
        from fenceline.machines.virtual.kernel_build import ensure_kernel

        return ensure_kernel(progress)

    def compiled_kernel(self) -> VirtualKernel | None:
        from fenceline.machines.virtual.kernel_build import find_kernel

        return find_kernel()

    def kernel_key(self) -> str:
        from fenceline.machines.virtual.kernel_build import recipe_key

        return recipe_key()

    def check_patches(self, series: str, progress: Callable[[str], None]) -> str:
        from fenceline.machines.virtual.kernel_build import check_series

        return check_series(series, progress)

    def clock(self, seed: int) -> Clock:
        from fenceline.machines.virtual.clock import VirtualClock
        from fenceline.machines.virtual.network.sockets import VirtualPoller

        return VirtualClock(seed, make_poller=VirtualPoller)

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Any:
        from fenceline.machines.virtual.network.fabric import VirtualFabric

        virtual_clock = cast("VirtualClock", clock)
        return VirtualFabric(virtual_clock, topology, virtual_clock.seed)

    def checks(self) -> Sequence[Callable[[HostInfo], Check]]:
        from fenceline.machines.virtual.checks import CHECKS

        return CHECKS

    def describe_mode(self, checks: Iterable[Check]) -> str:
        return self.name

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        from fenceline.machines.virtual.driver import VirtualDriver

        kernel = self.compiled_kernel()
        if kernel is None:  # compiling must happen before the simulation pins this process to one CPU
            raise HostError(
                "the virtual driver's kernel is not built yet: fenceline kernel build (5 to 10 minutes, once)"
            )
        missing = missing_kernel_feature(context.fabric.topology, kernel.options())
        if missing:
            raise HostError(
                f"{context.fabric.topology.name} can't run in virtual time: its kernel has no {missing}: "
                "try another --driver"
            )
        return VirtualDriver(context, kernel)


def missing_kernel_feature(topology: Topology, options: frozenset[str]) -> str:
    """Return a kernel feature that ``topology`` needs and ``options`` (CONFIG_...) lack, or an empty string."""
    nfs = topology.storage.nfs
    needs_nfs_4_2 = (nfs is not None and nfs.version == "4.2") or any(
        service.nfs_client for service in topology.services.values()
    )
    if needs_nfs_4_2 and "CONFIG_NFS_V4_2" not in options:
        return "NFS 4.2 (CONFIG_NFS_V4_2)"
    return ""


DRIVERS.register(Virtual.name, Virtual())
