"""The checks of ``fenceline doctor``. They are quick and change nothing.

Each check is a function that takes a ``HostInfo`` (which tests replace) and returns one ``Check``. Checks that concern
only one machine driver come from its ``DriverKind.checks``. In the messages, the "fabric" is a cluster's virtual
network: a network namespace with bridges and taps.
"""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.core.trust import NO_SANDBOX
from fenceline.host.rootless import missing_capabilities
from fenceline.journal.journal import state_dir
from fenceline.machines.doctor.host_info import HostInfo
from fenceline.machines.image.guest_image import SPACE_NEEDED, recipe_key
from fenceline.machines.kinds import DRIVERS, BootsOwnKernel, kinds_with

GIB = 2**30
# for the topology web-iscsi: two nodes of 512 MiB, a storage host of 256 MiB, the harness
MEMORY_NEEDED = 3 * GIB // 2
_MEMORY_RECOMMENDED_BYTES = 3 * GIB
_TMP_NEEDED_BYTES = GIB
_STATE_NEEDED_BYTES = 16 * 2**20

#: Values of ``Check.needed_by``: every run, and building an image. A driver's name is a valid value too.
RUN, BUILD = "run", "build"


class State(StrEnum):
    """The outcome of a check."""

    OK = "OK"
    MISSING = "missing"
    NOTE = "note"


@dataclass(frozen=True, slots=True)
class Check:
    """One line of the doctor's report.

    Attributes:
        fix: The command or action that supplies a missing requirement.
        needed_by: The activities that cannot work without it: ``RUN``, ``BUILD`` or names of drivers.
        packages: The Debian packages that supply it.
    """

    name: str
    state: State
    text: str
    fix: str = ""
    needed_by: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()


def check_root(host: HostInfo) -> Check:
    """Check for the privileges that creating namespaces and taps requires."""
    missing = missing_capabilities(host.capabilities())
    if host.euid() == 0 and not missing:
        return Check("root", State.OK, "root, can create namespaces")
    if obstacles := host.rootless_obstacles():
        identity, remedy = (
            ("not root", "run it with sudo")
            if host.euid()
            else (f"root without {', '.join(missing)}", "start the container with --privileged")
        )
        return Check(
            "root",
            State.MISSING,
            f"{identity}, and this host does not let ordinary users create the fabric",
            f"{remedy}, or fix: {'; '.join(obstacles)}",
            (RUN,),
        )
    return Check("root", State.OK, "not needed: clusters run in user namespaces")


def check_tun(host: HostInfo) -> Check:
    """Check for /dev/net/tun, because machines connect through tap devices."""
    problem = host.tun_problem()
    if problem:
        fix = (
            "run it with sudo, or chmod 666 /dev/net/tun"
            if host.euid()
            else "modprobe tun; in a container: --device /dev/net/tun"
        )
        return Check("/dev/net/tun", State.MISSING, problem, fix, (RUN,))
    return Check("/dev/net/tun", State.OK, "can be opened")


def check_sandbox(host: HostInfo) -> Check:
    """Check for the sandbox, in which guests and other untrusted code run unless the user opts out."""
    if NO_SANDBOX.is_given:
        return Check("sandbox", State.NOTE, "switched off: guests and commands from input have all of your rights")
    if problem := host.sandbox_problem():
        return Check(
            "sandbox",
            State.MISSING,
            "not available: guests and other untrusted code are refused",
            f"{problem}; or, only for input that you trust: {NO_SANDBOX.usage}",
            (RUN,),
            () if host.which("bwrap") else ("bubblewrap",),
        )
    return Check("sandbox", State.OK, "guests and other untrusted code run unprivileged, in bubblewrap")


def program_check(name: str, package: str, purpose: str, *needed_by: str) -> Callable[[HostInfo], Check]:
    """Return a check for the program ``name``, which comes from the Debian ``package`` and serves ``purpose``."""

    def check(host: HostInfo) -> Check:
        path = host.which(name)
        if path is None:
            return Check(name, State.MISSING, purpose, f"apt-get install {package}", needed_by, tuple(package.split()))
        return Check(name, State.OK, path)

    check.__doc__ = f"{name} ({package}): {purpose}."
    return check


PROGRAM_CHECKS = (
    program_check("ip", "iproute2", "creates the fabric", RUN),
    program_check("nft", "nftables", "drops packets between the machines", RUN),
    program_check("ipmitool", "ipmitool", "confirms faults of the fencing devices", RUN),
    program_check("ssh", "openssh-client", "for `fenceline cluster ssh`", RUN),
    program_check("mmdebstrap", "mmdebstrap", "builds the guest image", BUILD),
    program_check("mkfs.ext4", "e2fsprogs", "builds the guest image", BUILD),
    program_check("patchelf", "patchelf", "builds the guest image", BUILD),
)


def check_netem(host: HostInfo) -> Check:
    """Check whether the host's kernel can delay and reorder packets in the fabric."""
    if host.has_module("sch_netem"):
        return Check("sch_netem", State.OK, "delay, jitter and reordering can be injected between the machines")
    return Check("sch_netem", State.NOTE, "not in the host's kernel: delay and jitter are injected inside the guests")


def check_image(host: HostInfo) -> Check:
    """Check whether the guest image has been built."""
    cached_image = host.image()
    if cached_image is None:
        return Check(
            "guest image",
            State.NOTE,
            f"{recipe_key()} is not in the cache: built at the first run (some minutes), or now: fenceline image build",
        )
    kernels = [kind.describe_kernel(cached_image) for kind in kinds_with(BootsOwnKernel).values()]
    return Check("guest image", State.OK, ", ".join([str(cached_image.folder), *kernels]))


def check_mirror(host: HostInfo) -> Check:
    """Check that a Debian mirror answers, unless the guest image has been built."""
    if host.image() is not None:
        return Check("Debian mirror", State.OK, "not needed: the guest image is in the cache")
    try:
        return Check("Debian mirror", State.OK, host.debian_mirror())
    except HostError as error:
        return Check("Debian mirror", State.MISSING, "the guest image can't be built", str(error), (BUILD,))


def _space_check(
    name: str, folder: Callable[[], Path], needed: Callable[[HostInfo], int], variable: str, *needed_by: str
) -> Callable[[HostInfo], Check]:
    """Return a check that ``folder`` has the ``needed`` bytes free. The environment ``variable`` moves the folder."""

    def check(host: HostInfo) -> Check:
        path, needed_bytes = folder(), needed(host)
        free = host.free_bytes(path)
        if free < 0:
            return Check(
                name,
                State.MISSING,
                f"{path} can't be written",
                f"set {variable} to another folder",
                needed_by,
            )
        if free < needed_bytes:
            return Check(
                name,
                State.MISSING,
                f"{format_size(free)} free in {path}, {format_size(needed_bytes)} needed",
                f"free some space, or set {variable} to another folder",
                needed_by,
            )
        return Check(name, State.OK, f"{format_size(free)} free in {path}")

    check.__doc__ = f"Check the free space in the {name}."
    return check


def format_size(count: int) -> str:
    """Format ``count`` bytes in GiB or MiB."""
    return f"{count / GIB:.1f} GiB" if count >= GIB else f"{count / 2**20:.0f} MiB"


SPACE_CHECKS = (
    _space_check(
        "cache folder",
        cache_dir,
        lambda host: SPACE_NEEDED if host.image() is None else 0,
        "FENCELINE_CACHE",
        BUILD,
    ),
    _space_check("temporary folder", lambda: Path(tempfile.gettempdir()), lambda _: _TMP_NEEDED_BYTES, "TMPDIR", RUN),
    _space_check("state folder", state_dir, lambda _: _STATE_NEEDED_BYTES, "FENCELINE_STATE", RUN),
)


def check_memory(host: HostInfo) -> Check:
    """Check that the host has enough memory for the machines."""
    available = host.memory_available()
    if available < MEMORY_NEEDED:
        return Check(
            "memory",
            State.MISSING,
            f"{format_size(available)} available, {format_size(MEMORY_NEEDED)} needed by the smallest topology",
            "stop other programs, or use a larger machine",
            (RUN,),
        )
    if available < _MEMORY_RECOMMENDED_BYTES:
        return Check("memory", State.NOTE, f"{format_size(available)} available: enough for two nodes, not for more")
    return Check("memory", State.OK, f"{format_size(available)} available")


def check_cores(host: HostInfo) -> Check:
    """Check the number of CPU cores, which all machines share."""
    count = host.cores()
    if count < 2:
        return Check("cores", State.NOTE, "one core: machines starve each other, times will be long and uneven")
    return Check("cores", State.OK, str(count))


def check_ansible(host: HostInfo) -> Check:
    """Check for Ansible, which only a topology with a playbook needs."""
    if path := host.which("ansible-playbook"):
        return Check("ansible", State.OK, path)
    return Check("ansible", State.NOTE, "needed only for a topology with a playbook: apt-get install ansible")


def check_journals(host: HostInfo) -> Check:
    """Check for leftovers of killed runs."""
    dead = host.dead_journals()
    if dead:
        return Check(
            "leftovers",
            State.NOTE,
            f"{len(dead)} dead run(s) left something ({', '.join(dead[:5])}): remove it with `fenceline reap`",
        )
    return Check("leftovers", State.OK, "no dead run has left anything")


def check_python_packages(host: HostInfo) -> Check:
    """Check for the Python packages that pyproject.toml requires."""
    requirements = host.requirements()
    if requirements is None:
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
    missing = []
    for requirement in map(Requirement, requirements):
        version = host.version(requirement.name)
        if version is None or not requirement.specifier.contains(version, prereleases=True):
            missing.append(f"{requirement.name}{requirement.specifier} ({version or 'not installed'})")
    if missing:
        return Check(
            "python packages",
            State.MISSING,
            ", ".join(missing),
            "pip install /path/to/fenceline; in a checkout: script/bootstrap",
            # Only a driver needs its bindings, so script/features may have left them out.
            tuple(driver for driver in DRIVERS if all(name.startswith(f"{driver}-") for name in missing)) or (RUN,),
        )
    return Check("python packages", State.OK, f"{len(requirements)} of {len(requirements)}")


def check_rootless(host: HostInfo) -> Check:
    """Check whether ordinary users can run clusters."""
    if obstacles := host.rootless_obstacles():
        return Check("without root", State.NOTE, f"ordinary users can't run clusters: {'; '.join(obstacles)}")
    if host.euid() != 0 and not host.has_subordinate_ids():
        return Check(
            "without root",
            State.MISSING,
            "building the guest image and some disks needs subordinate ids",
            "apt-get install uidmap, and add a line for your user to /etc/subuid and /etc/subgid",
            (BUILD,),
        )
    return Check("without root", State.OK, "ordinary users can run clusters")
