"""The registry of machine drivers, and their optional capabilities.

A *kind* is the object that a driver registers. Every kind implements ``fenceline.machines.drivers.DriverKind``. Each
optional capability is a small protocol, tested with ``isinstance``.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, cast, runtime_checkable

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.core.registry import Registry

if TYPE_CHECKING:
    from fenceline.journal.journal import Journal
    from fenceline.machines.network.fabric import Fabric
    from fenceline.model.topology import Topology

#: All driver kinds by name: see ``fenceline.machines.drivers.DriverKind``.
DRIVERS: Registry[Any] = Registry("driver")


class RealTimeKind:
    """Base class for kinds whose machines run on the host's clock and connect to bridges."""

    has_bridges = True
    uses_virtual_time = False

    def clock(self, seed: int) -> Clock:
        """Return the host's clock."""
        return HOST_CLOCK

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Fabric:
        """Return the cluster's networks as bridges in a private network namespace.

        Raises:
            HostError: If a network sets ``link_quality`` (latency and bandwidth), which a bridge cannot provide.
        """
        from fenceline.machines.network.fabric import Fabric

        for name, network in topology.networks.items():
            if network.link_quality is not None:
                raise HostError(
                    f"networks.{name}.link_quality: only a network in virtual time has a configurable latency and "
                    "bandwidth: try another --driver, or the faults packet-delay and rate-limit"
                )
        return Fabric(identity, topology, journal, clock)


@dataclass(frozen=True)
class ImageKernel:
    """A driver's kernel in a guest image that is being built.

    Attributes:
        version: The output of ``uname -r``.
        modules: A folder whose contents go into the guest's file system.
        facts: Metadata that is saved with the image.
    """

    version: str
    modules: Path
    facts: Mapping[str, Any]


@runtime_checkable
class BootsOwnKernel(Protocol):
    """A kind whose machines boot a special kernel, stored in the guest image next to the distribution's.

    ``recipe`` identifies that kernel. It becomes part of the image's cache key, so that an image without the kernel is
    not reused.
    """

    recipe: str

    def install_kernel(self, folder: Path, final: Path, log: Path, progress: Callable[[str], None]) -> ImageKernel:
        """Install the kernel into ``folder``, an image under construction that will be renamed to ``final``.

        Raises:
            HostError: If no kernel is available.
        """

    def kernel_packages(self, image: Any) -> Mapping[str, str]:
        """Return {package: version} for the packages that the kernel of ``image`` comes from."""

    def describe_kernel(self, image: Any) -> str:
        """Return a short description of the kernel of ``image`` for ``fenceline doctor``."""


class BuiltKernel(Protocol):
    """A cached kernel, compiled on this host from the version ``source``. ``recipe`` identifies its build settings."""

    binary: Path
    source: str
    recipe: str

    def compiler(self) -> str:
        """Return the name and version of the compiler that built it."""


@runtime_checkable
class CompilesKernel(Protocol):
    """A kind whose machines boot a kernel that is compiled on this host, once."""

    def compile_kernel(self, progress: Callable[[str], None]) -> BuiltKernel:
        """Return the kernel, and compile it first unless it is in the cache.

        Raises:
            HostError: If it cannot be compiled.
        """

    def compiled_kernel(self) -> BuiltKernel | None:
        """Return the kernel if it is in the cache."""

    def kernel_key(self) -> str:
        """Return the cache key of the kernel's build settings."""

    def check_patches(self, series: str, progress: Callable[[str], None]) -> str:
        """Try the kernel's patches on a ``series`` of Linux, such as 7.4, and return a message for a maintainer.

        Raises:
            HostError: If its sources are not available, or a patch does not apply.
        """


@runtime_checkable
class ScalesTime(Protocol):
    """A kind that can slow down the clocks of its machines, so that slow machines keep their timeouts."""

    def scaled_clock(self, time_scale: float | None, uri: str | None) -> Clock:
        """Return a clock whose seconds last ``time_scale`` seconds. None selects the default for this host.

        Raises:
            HostError: If the machines cannot be slowed down on this host.
        """


@runtime_checkable
class TakesSnapshots(Protocol):
    """A kind whose driver implements ``protocol.SavesMachines``."""

    def snapshot_settings(self, clock: Clock) -> str:
        """Return the properties of the host that saved machines depend on, or "" if machines should boot instead."""


@runtime_checkable
class BootsDisks(Protocol):
    """A kind whose machines are like a PC: they can boot a cloud image, have several CPUs, and write a root disk."""

    boots_disks: bool


@runtime_checkable
class WritesRootDisks(Protocol):
    """A kind whose machines support ``MachineSpec.root_disk``, so that they can be provisioned."""

    writes_root_disks: bool


@runtime_checkable
class HasUndoActions(Protocol):
    """A kind whose machines leave more on the host than processes, files and a namespace.

    ``entry_kinds`` names the entries that it writes for those resources to the undo journal, from which
    ``fenceline reap`` cleans up.
    """

    entry_kinds: frozenset[str]

    def remove(self, undo: Mapping[str, Any]) -> str:
        """Remove the resource of a journal entry with the arguments ``undo``, and return its description.

        Raises:
            HostError: If the resource cannot be removed.
        """


T = TypeVar("T")


def kernel_compiler() -> CompilesKernel:
    """Return the driver kind whose kernel is compiled on this host.

    Raises:
        HostError: If no such driver is installed.
    """
    compiler = next(iter(kinds_with(CompilesKernel).values()), None)
    if compiler is None:
        raise HostError("no installed driver compiles a kernel")
    return compiler


def kinds_with(capability: Callable[..., T]) -> dict[str, T]:
    """Return the driver kinds that implement ``capability``, one of this module's protocols."""
    # ``capability`` is not annotated as type[T], for which mypy rejects protocols.
    return {name: cast(T, kind) for name, kind in DRIVERS.items() if isinstance(kind, cast(type, capability))}
