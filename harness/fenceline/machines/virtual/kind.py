"""What the rest must know of machines in virtual time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any

from fenceline.core.errors import HostError
from fenceline.machines.kinds import DRIVERS

if TYPE_CHECKING:
    from fenceline.core.clock import Clock
    from fenceline.host.checks import Check
    from fenceline.host.info import Host
    from fenceline.journal.journal import Journal
    from fenceline.machines.image import GuestImage
    from fenceline.machines.protocol import Driver, DriverContext
    from fenceline.machines.virtual.build import VirtualKernel
    from fenceline.model.topology import Topology


class Virtual:
    """See ``DriverKind`` and ``CompilesKernel``. Only where it is named: its times are not a host's, and no figure is
    mixed with theirs."""

    name = "virtual"
    title = "machines in virtual time"
    has_bridges = False
    has_own_time = True
    panics_by = ""

    def preference(self, uri: str | None) -> int:
        return 0

    def kernel(self, image: GuestImage) -> str:
        found = self.compiled_kernel()
        return f"{found.source} {found.recipe}" if found else ""

    def compile_kernel(self, progress: Callable[[str], None]) -> VirtualKernel:
        from fenceline.machines.virtual.build import ensure_kernel
        return ensure_kernel(progress)

    def compiled_kernel(self) -> VirtualKernel | None:
        from fenceline.machines.virtual.build import find_kernel
        return find_kernel()

    def kernel_key(self) -> str:
        from fenceline.machines.virtual.build import recipe_key
        return recipe_key()

    def clock(self, seed: int) -> Clock:
        from fenceline.machines.virtual.clock import VirtualClock
        from fenceline.machines.virtual.sockets import VirtualPoller
        return VirtualClock(seed, make_poller=VirtualPoller)

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Any:
        from fenceline.machines.virtual.fabric import VirtualFabric
        return VirtualFabric(clock, topology, clock.seed)

    def checks(self) -> Sequence[Callable[[Host], Check]]:
        from fenceline.machines.virtual.checks import CHECKS
        return CHECKS

    def works_as(self, checks: Iterable[Check]) -> str:
        return self.name

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        from fenceline.machines.virtual.driver import VirtualDriver
        kernel = self.compiled_kernel()
        if kernel is None:  # it is compiled before the world begins: that keeps to one CPU
            raise HostError("the virtual machines' kernel is not built yet: fenceline kernel build (10 to 30 minutes, "
                            "once)")
        lacking = lacks(context.fabric.topology, kernel.options())
        if lacking:
            raise HostError(f"{context.fabric.topology.name} can't run in virtual time: its kernel has no {lacking}: "
                            "try another --driver")
        return VirtualDriver(context, kernel, context.clock.seed)


def lacks(topology: Topology, options: frozenset[str]) -> str:
    """What ``topology`` needs of a kernel that has these ``options`` (CONFIG_...) and it has not; "" if nothing."""
    nfs = topology.storage.nfs
    mounts = (nfs is not None and nfs.version == "4.2") or any(one.client for one in topology.services.values())
    if mounts and "CONFIG_NFS_V4_2" not in options:
        return "NFS 4.2 (CONFIG_NFS_V4_2)"
    return ""


DRIVERS.register(Virtual.name, Virtual())
