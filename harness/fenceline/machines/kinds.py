"""Where kinds of machines are registered, and what some of them bring along beside their driver.

Abilities that only some kinds have are small protocols, asked by ``isinstance``; what all have is ``DriverKind``.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, runtime_checkable

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.core.registry import Registry

if TYPE_CHECKING:
    from fenceline.journal.journal import Journal
    from fenceline.machines.fabric import Fabric
    from fenceline.model.topology import Topology

#: Every kind of machines, by its name: see ``fenceline.machines.drivers.DriverKind``.
DRIVERS: Registry[Any] = Registry("driver")


class RealTime:
    """What kinds have in common whose machines live in the host's time, and are plugged into bridges."""

    has_bridges = True
    has_own_time = False

    def clock(self, seed: int) -> Clock:
        """The host's."""
        return HOST_CLOCK

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Fabric:
        """Bridges in a network namespace of the run's own.

        Raises:
            HostError: a network has a ``line``: a bridge takes the time that it takes.
        """
        from fenceline.machines.fabric import Fabric
        for name, network in topology.networks.items():
            if network.line is not None:
                raise HostError(f"networks.{name}.line: only a network in virtual time has a latency and a bandwidth "
                                "of its own: try another --driver, or the faults packet-delay and rate-limit")
        return Fabric(identity, topology, journal)


@dataclass(frozen=True)
class ImageKernel:
    """A kernel in a guest image that is being built: its ``version`` as ``uname -r`` says it, its ``modules`` (a folder
    whose content goes into the guests' file system), and the ``facts`` that the image keeps of it."""

    version: str
    modules: Path
    facts: Mapping[str, Any]


@runtime_checkable
class BootsOwnKernel(Protocol):
    """A kind whose machines boot a kernel of their own, which is in the guest image beside the distribution's.
    ``recipe`` is of the image's key, so that one without that kernel is not taken; "" where every image has it."""

    recipe: str

    def put_kernel(self, folder: Path, final: Path, log: Path, say: Callable[[str], None]) -> ImageKernel:
        """Puts it into ``folder`` of an image that is being built, which will be renamed to ``final``.

        Raises:
            HostError: there is none to be had.
        """

    def kernel_packages(self, image: Any) -> Mapping[str, str]:
        """The packages that the kernel of ``image`` is from, each with its version."""

    def describe_kernel(self, image: Any) -> str:
        """The kernel of ``image`` in a few words, for ``fenceline doctor``."""


class BuiltKernel(Protocol):
    """A kernel that was compiled on this host, in the cache: the file ``binary``, made of the ``source`` version with
    the ``recipe`` of that key."""

    binary: Path
    source: str
    recipe: str


@runtime_checkable
class CompilesKernel(Protocol):
    """A kind whose machines boot a kernel that is compiled on this host, once."""

    def compile_kernel(self, progress: Callable[[str], None]) -> BuiltKernel:
        """It, compiled unless it is in the cache.

        Raises:
            HostError: it can't be.
        """

    def compiled_kernel(self) -> BuiltKernel | None:
        """It, if it is in the cache."""

    def kernel_key(self) -> str:
        """The key of its recipe."""


@runtime_checkable
class BootsDisks(Protocol):
    """A kind whose machines boot a disk of the user's own, by the kernel that is on it."""

    boots_disks: bool


@runtime_checkable
class LeavesThings(Protocol):
    """A kind whose machines are more to the host than processes, files and a namespace. ``entries`` are the kinds of
    entries that it writes into a run's journal for that."""

    entries: frozenset[str]

    def remove(self, undo: Mapping[str, Any]) -> str:
        """Removes what an entry stands for, with what that has as ``undo``; returns what it was, in words.

        Raises:
            HostError: it can't be removed.
        """


T = TypeVar("T")


def compiling() -> CompilesKernel:
    """The kind of machines whose kernel is compiled here.

    Raises:
        HostError: none is installed.
    """
    found = next(iter(kinds_that(CompilesKernel).values()), None)
    if found is None:
        raise HostError("no driver of machines that is installed has its kernel compiled")
    return found


def kinds_that(ability: type[T]) -> dict[str, T]:
    """The kinds of machines with an ``ability``: one of this module's protocols."""
    return {name: kind for name, kind in DRIVERS.items() if isinstance(kind, ability)}
