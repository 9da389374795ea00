"""Selects a machine driver, and creates its clock, its fabric (the cluster's networks) and the driver object.

A driver is a module that registers one ``DriverKind``. It is found through the entry point group ``fenceline.drivers``.
Throughout this module, ``uri`` is the libvirt URI that the user gave, if any.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from fenceline.core.errors import HostError
from fenceline.machines.kinds import DRIVERS, CompilesKernel, ScalesTime, TakesSnapshots, kinds_with

if TYPE_CHECKING:  # keep imports light: every pytest run loads this module for its options
    from fenceline.core.clock import Clock
    from fenceline.journal.journal import Journal
    from fenceline.machines.doctor.checks import Check
    from fenceline.machines.doctor.host_info import HostInfo
    from fenceline.machines.image.guest_image import GuestImage
    from fenceline.machines.network.protocols import Networks
    from fenceline.machines.protocol import Driver, DriverContext
    from fenceline.model.topology import Topology

#: The driver name that selects the best driver for this host.
AUTO = "auto"
#: The default time scale of emulated machines.
EMULATION_TIME_SCALE = 5.0
MAX_TIME_SCALE = 100


class DriverKind(Protocol):
    """Describes one machine driver, and creates it. It imports its dependencies lazily: they may not be installed.

    Optional capabilities are in ``fenceline.machines.kinds``.

    Attributes:
        title: The name in messages, as in "runs on ... only".
        has_bridges: Whether its networks are host bridges, which host programs can use.
        uses_virtual_time: Whether its machines have a simulated clock instead of the host's. Such a kind is never
            selected automatically.
        panic_program: The host program that makes its machines panic, or an empty string.
    """

    name: str
    title: str
    has_bridges: bool
    uses_virtual_time: bool
    panic_program: str

    def preference(self, uri: str | None) -> int:
        """Return how well the kind suits this host. The highest value is selected automatically; 0 means never."""

    def kernel(self, image: GuestImage) -> str:
        """Return the version of the kernel that its machines boot with ``image``, or an empty string if unknown."""

    def clock(self, seed: int) -> Clock:
        """Return the clock for a new cluster: the host's, or a new simulation clock with the random seed ``seed``."""

    def fabric(self, identity: str, topology: Topology, journal: Journal, clock: Clock) -> Networks:
        """Return the networks for the cluster with the unique id ``identity``. They are not created yet."""

    def checks(self) -> Sequence[Callable[[HostInfo], Check]]:
        """Return the kind's own checks for ``fenceline doctor``. They list the kind's name in ``needed_by``."""

    def describe_mode(self, checks: Iterable[Check]) -> str:
        """Return the name and mode that the results of all ``checks`` imply, such as "libvirt (kvm)"."""

    def make(self, context: DriverContext, uri: str | None) -> Driver:
        """Create the driver for one cluster. ``context.clock`` must come from this kind's ``clock``.

        Raises:
            HostError: If the host cannot run the driver.
        """


def parse_time_scale(text: str) -> float:
    """Return the value of ``--time-scale``.

    Raises:
        argparse.ArgumentTypeError: If ``text`` is not a number from 1 to ``MAX_TIME_SCALE``.
    """
    with contextlib.suppress(ValueError):
        if 1 <= float(text) <= MAX_TIME_SCALE:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text!r} is not a time scale: give a number from 1 to {MAX_TIME_SCALE}")


#: The settings of ``--time-scale``, for pytest and for the commands that start clusters.
TIME_SCALE_OPTION: dict[str, Any] = {
    "type": parse_time_scale,
    "metavar": "FACTOR",
    "help": (
        "for libvirt without KVM: slow down all clocks, so that every timeout, deadline and budget lasts FACTOR times "
        f"as long (default: {EMULATION_TIME_SCALE:g}; `fenceline doctor` suggests a value)"
    ),
}


def driver_names() -> tuple[str, ...]:
    """Return the valid values of ``--driver``."""
    return (AUTO, *DRIVERS)


def resolve_driver_name(name: str, uri: str | None = None, progress: Callable[[str], None] | None = None) -> str:
    """Return ``name``, or for "auto" the name of the best driver that can start a machine on this host.

    ``progress`` is told why a better driver was passed over. The last candidate is not tried, and neither is one that
    the user asked for with ``uri``: the run itself reports their errors.

    Raises:
        HostError: If no driver can be selected automatically.
    """
    if name != AUTO:
        return name
    from fenceline.machines.trial import start_problem

    preferences = {driver: value for driver, kind in DRIVERS.items() if (value := kind.preference(uri)) > 0}
    if not preferences:
        raise HostError(
            "no driver can be selected automatically on this host", f"name one of {', '.join(DRIVERS) or 'none'}"
        )
    candidates = sorted(preferences, key=preferences.__getitem__, reverse=True)
    for candidate, following in itertools.pairwise(candidates):
        if uri or not (problem := start_problem(candidate)):
            return candidate
        if progress:
            progress(f"using {following}, because the {candidate} driver cannot start a machine: {problem}")
    return candidates[-1]


def make_driver(name: str, context: DriverContext, uri: str | None = None) -> Driver:
    """Create the driver ``name``, or for "auto" the best one for this host.

    Raises:
        HostError: If there is no such driver, or the host cannot run it.
    """
    return _find_kind(name, uri).make(context, uri)


def ensure_driver_kernel(name: str, uri: str | None, progress: Callable[[str], None]) -> None:
    """Compile the kernel of the driver ``name`` if it needs one that is not in the cache.

    Raises:
        HostError: If there is no such driver, or the kernel cannot be compiled.
    """
    if isinstance(kind := _find_kind(name, uri), CompilesKernel):
        kind.compile_kernel(progress)


def needs_network(name: str | None, uri: str | None = None) -> bool:
    """Return whether the driver ``name`` creates host networks, and so needs root or a user namespace.

    None means "auto".

    Raises:
        HostError: If there is no such driver.
    """
    return _find_kind(name or AUTO, uri).has_bridges


def make_clock(name: str, uri: str | None = None, seed: int = 0, time_scale: float | None = None) -> Clock:
    """Return the clock for a new cluster of the driver ``name``; see ``DriverKind.clock`` and ``ScalesTime``.

    Raises:
        HostError: If there is no such driver, or it does not support ``time_scale``.
    """
    kind = _find_kind(name, uri)
    if isinstance(kind, ScalesTime):
        return kind.scaled_clock(time_scale, uri)
    if time_scale not in (None, 1):
        drivers = " or ".join(f"--driver={name}" for name in kinds_with(ScalesTime))
        raise HostError(f"the {kind.name} driver has no time scale: leave out --time-scale, or use {drivers}")
    return kind.clock(seed)


def snapshot_settings(name: str, uri: str | None, clock: Clock) -> str:
    """Return the settings of the driver ``name`` for snapshots, or "" if it takes none; see ``TakesSnapshots``.

    Raises:
        HostError: If there is no such driver.
    """
    kind = _find_kind(name, uri)
    return kind.snapshot_settings(clock) if isinstance(kind, TakesSnapshots) else ""


def is_repeatable(name: str, uri: str | None = None) -> bool:
    """Return whether the driver ``name`` is deterministic: the same seed gives the same run.

    Raises:
        HostError: If there is no such driver.
    """
    return _find_kind(name, uri).clock(0).is_repeatable


def repeatable_driver() -> str:
    """Return the name of a deterministic driver.

    Raises:
        HostError: If none is installed.
    """
    for name in DRIVERS:
        if is_repeatable(name):
            return name
    raise HostError("no installed driver can reproduce a run from its seed")


def make_fabric(
    name: str, uri: str | None, identity: str, topology: Topology, journal: Journal, clock: Clock
) -> Networks:
    """Return the networks for a cluster of the driver ``name``; see ``DriverKind.fabric``.

    Raises:
        HostError: If there is no such driver.
    """
    return _find_kind(name, uri).fabric(identity, topology, journal, clock)


def _find_kind(name: str, uri: str | None) -> DriverKind:
    try:
        return DRIVERS.find(resolve_driver_name(name, uri))
    except KeyError as unknown:
        raise HostError(unknown.args[0]) from None
