"""Which kinds of machines there are, and which of them runs a cluster's.

A driver is a module that registers one ``DriverKind``; it is found through the entry points ``fenceline.drivers``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Protocol

from fenceline.core.errors import HostError
from fenceline.machines.kinds import DRIVERS, CompilesKernel

if TYPE_CHECKING:  # pytest's options name the kinds wherever the plugin is installed
    from fenceline.core.clock import Clock
    from fenceline.host.checks import Check
    from fenceline.host.info import Host
    from fenceline.journal.journal import Journal
    from fenceline.machines.image import GuestImage
    from fenceline.machines.network import Networks
    from fenceline.machines.protocol import Driver, DriverContext
    from fenceline.model.topology import Topology

#: The word for whichever driver suits this host best.
AUTO = "auto"


class DriverKind(Protocol):
    """One kind of machines. What it needs is imported when it is made, not before: it may not be installed.

    ``title`` says whose machines they are, as in "runs on ... only"; ``has_bridges`` whether their networks are
    bridges of this host, in which its programs run; ``has_own_time`` whether their time is another than this host's:
    then they run only where they are named; ``panics_by`` the program of this host that makes them panic, if it is one.
    What only some have is in ``fenceline.machines.kinds``.
    """

    name: str
    title: str
    has_bridges: bool
    has_own_time: bool
    panics_by: str

    def preference(self, uri: str | None) -> int:
        """How well it suits this host: of several the highest is taken by itself; 0: only where it is named."""

    def kernel(self, image: GuestImage) -> str:
        """The version of the kernel in ``image`` that its machines boot; "" where that is not known."""

    def clock(self, seed: int) -> Clock:
        """The clock of one cluster that is about to be made: the host's, or one of its own, which begins anew, and
        in whose world all chance is from ``seed``."""

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Networks:
        """The networks of one cluster, not made yet."""

    def checks(self) -> Sequence[Callable[[Host], Check]]:
        """What its machines alone need of a host, for ``fenceline doctor``; ``needed_by`` them is what has its name."""

    def works_as(self, checks: Iterable[Check]) -> str:
        """Its name, and how it works on the host of which all ``checks`` are: "libvirt (kvm)"."""

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        """The driver of one cluster; ``context.clock`` is one that ``clock`` gave.

        Raises:
            HostError: the host can't run it.
        """


def names() -> tuple[str, ...]:
    """What may be said for a driver."""
    return (AUTO, *DRIVERS)


def resolved_name(name: str, uri: str | None = None) -> str:
    """What ``name`` means on this host, where it is "auto".

    Raises:
        HostError: no driver suits this host by itself.
    """
    if name != AUTO:
        return name
    preferences = {one: kind.preference(uri) for one, kind in DRIVERS.items()}
    best = max(preferences, key=preferences.__getitem__, default="")
    if preferences.get(best, 0) <= 0:
        raise HostError("no driver of machines suits this host by itself",
                        f"name one of {', '.join(DRIVERS) or 'none'}")
    return best


def make_driver(name: str, context: DriverContext, uri: str | None = None) -> Driver:
    """The driver ``name``, or for "auto" the one that suits this host best.

    Raises:
        HostError: no such driver, or the host can't run it.
    """
    return _kind(name, uri).make(context, uri)


def provide_kernel(name: str, uri: str | None, progress: Callable[[str], None]) -> None:
    """Compiles the kernel of the driver ``name``, where it has one that is not in the cache yet.

    Raises:
        HostError: no such driver, or it can't be compiled.
    """
    if isinstance(kind := _kind(name, uri), CompilesKernel):
        kind.compile_kernel(progress)


def needs_network(name: str | None, uri: str | None = None) -> bool:
    """Whether machines of the driver ``name`` (None: "auto") need networks of this host's: root, or a user namespace.

    Raises:
        HostError: see ``make_driver``.
    """
    return _kind(name or AUTO, uri).has_bridges


def make_clock(name: str, uri: str | None = None, seed: int = 0) -> Clock:
    """The clock of one cluster whose machines the driver ``name`` is to run; see ``DriverKind.clock``.

    Raises:
        HostError: see ``make_driver``.
    """
    return _kind(name, uri).clock(seed)


def is_repeatable(name: str, uri: str | None = None) -> bool:
    """Whether the same seed gives the same run with machines of the driver ``name``.

    Raises:
        HostError: see ``make_driver``.
    """
    return make_clock(name, uri).is_repeatable


def repeatable_driver() -> str:
    """The driver with whose machines the same seed gives the same run.

    Raises:
        HostError: none of those that are installed does.
    """
    for name in DRIVERS:
        if is_repeatable(name):
            return name
    raise HostError("no driver of machines that is installed gives the same run again from its seed")


def make_fabric(name: str, uri: str | None, identity: str, topology: Topology, journal: Journal,
                clock: Clock) -> Networks:
    """The networks for machines of the driver ``name``; see ``DriverKind.fabric``.

    Raises:
        HostError: see ``make_driver``.
    """
    return _kind(name, uri).fabric(identity, topology, journal, clock)


def _kind(name: str, uri: str | None) -> DriverKind:
    try:
        return DRIVERS.find(resolved_name(name, uri))
    except KeyError as unknown:
        raise HostError(unknown.args[0]) from None
