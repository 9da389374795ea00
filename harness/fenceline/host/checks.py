"""What this host can do, and what is missing: quick looks, no changes.

Each check is a function of a ``Host`` (which tests replace) that gives one ``Check``. A check that is
``missing`` has a way out in ``fix``; whether that stops anybody is decided by ``needed_by``, the parts that
can't do without. What only the machines of one driver need, that driver's kind checks
(``fenceline.machines.drivers``).
"""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from fenceline.core.places import cache_dir
from fenceline.core.trust import NO_SANDBOX
from fenceline.host.info import Host
from fenceline.host.rootless import lacking_capabilities
from fenceline.journal.journal import state_dir
from fenceline.machines.image import SPACE_NEEDED, recipe_key
from fenceline.machines.kinds import BootsOwnKernel, kinds_that

GIB = 2**30
MEMORY_NEEDED = 3 * GIB // 2  # web-iscsi: two nodes of 512 MiB, a storage host of 256 MiB, and ourselves
_MEMORY_WANTED = 3 * GIB
_TMP_NEEDED = GIB
_STATE_NEEDED = 16 * 2**20

#: What needs a check: each run, or the building of an image; else a driver of machines, by its name.
RUN, BUILD = "run", "build"


class State(StrEnum):
    """How a check came out."""

    OK = "OK"
    MISSING = "missing"
    NOTE = "note"


@dataclass(frozen=True, slots=True)
class Check:
    """One line of the report. ``fix`` is the command or the way out where something is missing, ``packages`` which of
    Debian's bring it."""

    name: str
    state: State
    text: str
    fix: str = ""
    needed_by: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()


def root(host: Host) -> Check:
    """Namespaces and taps are root's to make."""
    lacking = lacking_capabilities(host.capabilities())
    if host.euid() == 0 and not lacking:
        return Check("root", State.OK, "root, may make namespaces")
    if hindrances := host.without_root():
        who, way = (("not root", "run it with sudo") if host.euid() else
                    (f"root without {', '.join(lacking)}", "start the container with --privileged"))
        return Check("root", State.MISSING, f"{who}, and this host lets no ordinary user make the fabric",
                     f"{way}, or mend: {'; '.join(hindrances)}", (RUN,))
    return Check("root", State.OK, "not needed: clusters are made in user namespaces, by UML")


def tun(host: Host) -> Check:
    """Machines are plugged in through taps."""
    why = host.open_tun()
    if why:
        fix = ("run it with sudo, or chmod 666 /dev/net/tun" if host.euid()
               else "modprobe tun; in a container: --device /dev/net/tun")
        return Check("/dev/net/tun", State.MISSING, why, fix, (RUN,))
    return Check("/dev/net/tun", State.OK, "can be opened")


def sandbox(host: Host) -> Check:
    """Guests and other foreign content run only in the sandbox, unless the user says otherwise."""
    if NO_SANDBOX.is_given:
        return Check("sandbox", State.NOTE, "switched off: guests and commands from input have all of your rights")
    if problem := host.sandbox_problem():
        return Check("sandbox", State.MISSING, "not available: guests and other foreign content are refused",
                     f"{problem}; or, only for input that you trust: {NO_SANDBOX.usage}", (RUN,),
                     () if host.which("bwrap") else ("bubblewrap",))
    return Check("sandbox", State.OK, "guests and other foreign content run unprivileged, in bubblewrap")


def program(name: str, package: str, what: str, *needed_by: str) -> Callable[[Host], Check]:
    """The check for the program ``name``, which is in the Debian ``package`` and does ``what``."""
    def check(host: Host) -> Check:
        path = host.which(name)
        if path is None:
            return Check(name, State.MISSING, what, f"apt-get install {package}", needed_by, tuple(package.split()))
        return Check(name, State.OK, path)

    check.__doc__ = f"{name} ({package}): {what}."
    return check


PROGRAMS = (
    program("ip", "iproute2", "makes the fabric", RUN),
    program("nft", "nftables", "drops packets in the fabric", RUN),
    program("ipmitool", "ipmitool", "proves faults of the fencing devices", RUN),
    program("ssh", "openssh-client", "for `fenceline ssh`", RUN),
    program("mmdebstrap", "mmdebstrap", "builds the guest image", BUILD),
    program("mkfs.ext4", "e2fsprogs", "builds the guest image", BUILD),
    program("patchelf", "patchelf", "builds the guest image", BUILD),
)


def netem(host: Host) -> Check:
    """Delay and reordering in the fabric."""
    if host.has_module("sch_netem"):
        return Check("sch_netem", State.OK, "delay, jitter and reordering can be made in the fabric")
    return Check(
        "sch_netem", State.NOTE, "not in the host's kernel: delay and jitter are made inside the guests"
    )


def image(host: Host) -> Check:
    """The guest image, which is built once."""
    found = host.image()
    if found is None:
        return Check(
            "guest image",
            State.NOTE,
            f"{recipe_key()} is not in the cache: built at the first run "
            "(some minutes), or now: fenceline image build",
        )
    kernels = [kind.describe_kernel(found) for kind in kinds_that(BootsOwnKernel).values()]
    return Check("guest image", State.OK, ", ".join([str(found.folder), *kernels]))


def _space(
    name: str, folder: Callable[[], Path], needed: Callable[[Host], int], variable: str, *needed_by: str
) -> Callable[[Host], Check]:
    def check(host: Host) -> Check:
        path, wanted = folder(), needed(host)
        free = host.free(path)
        if free < 0:
            return Check(
                name,
                State.MISSING,
                f"{path} can't be written",
                f"set {variable} to another folder",
                needed_by,
            )
        if free < wanted:
            return Check(
                name,
                State.MISSING,
                f"{size(free)} free in {path}, {size(wanted)} needed",
                f"make room, or set {variable} to another folder",
                needed_by,
            )
        return Check(name, State.OK, f"{size(free)} free in {path}")

    check.__doc__ = f"Room for the {name}."
    return check


def size(count: int) -> str:
    """``count`` bytes in words."""
    return f"{count / GIB:.1f} GiB" if count >= GIB else f"{count / 2**20:.0f} MiB"


SPACES = (
    _space(
        "cache folder",
        cache_dir,
        lambda host: SPACE_NEEDED if host.image() is None else 0,
        "FENCELINE_CACHE",
        BUILD,
    ),
    _space("temporary folder", lambda: Path(tempfile.gettempdir()), lambda _: _TMP_NEEDED, "TMPDIR", RUN),
    _space("state folder", state_dir, lambda _: _STATE_NEEDED, "FENCELINE_STATE", RUN),
)


def memory(host: Host) -> Check:
    """Room for the machines."""
    available = host.memory_available()
    if available < MEMORY_NEEDED:
        return Check(
            "memory",
            State.MISSING,
            f"{size(available)} available, {size(MEMORY_NEEDED)} needed by the smallest topology",
            "end other programs, or use a larger machine",
            (RUN,),
        )
    if available < _MEMORY_WANTED:
        return Check(
            "memory", State.NOTE, f"{size(available)} available: enough for two nodes, not for more"
        )
    return Check("memory", State.OK, f"{size(available)} available")


def cores(host: Host) -> Check:
    """Machines share them."""
    count = host.cores()
    if count < 2:
        return Check(
            "cores", State.NOTE, "one core: machines starve each other, times will be long and uneven"
        )
    return Check("cores", State.OK, str(count))


def journals(host: Host) -> Check:
    """What killed runs left."""
    dead = host.dead_journals()
    if dead:
        return Check(
            "leftovers",
            State.NOTE,
            f"{len(dead)} dead run(s) left something ({', '.join(dead[:5])}): "
            "remove it with `fenceline reap`",
        )
    return Check("leftovers", State.OK, "no dead run has left anything")


def packages(host: Host) -> Check:
    """The Python packages that pyproject.toml names."""
    wanted = host.requirements()
    if wanted is None:
        return Check(
            "python packages",
            State.MISSING,
            "fenceline is not installed in this environment",
            "pip install /path/to/fenceline; in a checkout: script/bootstrap",
            (RUN,),
        )
    try:
        from packaging.requirements import Requirement
    except ImportError:
        return Check(
            "python packages",
            State.MISSING,
            "packaging",
            "pip install packaging",
            (RUN,),
        )
    lacking = []
    for requirement in map(Requirement, wanted):
        version = host.version(requirement.name)
        if version is None or not requirement.specifier.contains(version, prereleases=True):
            lacking.append(f"{requirement.name}{requirement.specifier} ({version or 'not there'})")
    if lacking:
        return Check(
            "python packages",
            State.MISSING,
            ", ".join(lacking),
            "pip install /path/to/fenceline; in a checkout: script/bootstrap",
            (RUN,),
        )
    return Check("python packages", State.OK, f"{len(wanted)} of {len(wanted)}")


def without_root(host: Host) -> Check:
    """Whether ordinary users can do it, too."""
    if lacking := host.without_root():
        return Check("without root", State.NOTE, f"ordinary users can't run clusters: {'; '.join(lacking)}")
    if host.euid() != 0 and not host.has_many_ids():
        return Check("without root", State.NOTE, "clusters can be run, but not every disk be made, nor the guest image "
                     "be built: apt-get install uidmap, and a line for you in /etc/subuid and /etc/subgid")
    return Check("without root", State.OK, "ordinary users can run clusters of UML machines")
