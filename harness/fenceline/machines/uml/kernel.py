"""The User-Mode Linux kernel that the nodes run: the newest that Debian offers.

Since Linux 6.16 UML runs guest processes under seccomp rather than ptrace, which makes
forks about seven times faster; Debian's stable releases lag behind.  So the package is
taken from ``unstable``, together with the C library it was linked against, unpacked into
the cache (nothing is installed on the host) and pointed at that library with patchelf.

With ``FENCELINE_UML_KERNEL=own`` they run the one of ``fenceline kernel build`` instead.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.machines.debs import SUITE, private_apt, run_logged
from fenceline.machines.kinds import kernel_compiler
from fenceline.machines.uml.proof import UmlKernelError, prove

if TYPE_CHECKING:
    from fenceline.machines.image import GuestImage

PACKAGES = ("user-mode-linux", "libc6")
FOLDER = "uml"  # its place in a guest image
HOST_BINARY = Path("/usr/bin/linux.uml")
HOST_MODULES = Path("/usr/lib/uml/modules")
CHOICE = "FENCELINE_UML_KERNEL"
_DEBIAN, _OWN = "debian", "own"
_DRAFT = "draft-"
_LOADER = "lib/ld-linux-x86-64.so.2"  # beside the kernel


@dataclass(frozen=True)
class UmlKernel:
    """A UML kernel in a folder of its own."""

    binary: Path  # runs as is
    modules: Path  # holds kernel/, modules.dep, ...: goes to the guest's /usr/lib/modules
    version: str  # what `uname -r` says in the guest
    package: str  # Debian's version of user-mode-linux
    source: str  # "unstable", "kept" (an earlier one of that), "host" or "own"
    seccomp: bool  # True if it was seen to boot with seccomp=on


def kernel_in(image: GuestImage) -> UmlKernel:
    """The one that ``image`` has; its modules are in the root file system."""
    folder, facts = image.folder / FOLDER, image.facts
    return UmlKernel(folder / "linux.uml", folder / "modules", facts["uml_kernel_version"],
                     facts.get("uml_package", ""), facts.get("uml_source", ""), facts["uml_is_seccomp"])


def is_own_wanted() -> bool:
    """Whether the environment asks for the kernel of ``fenceline kernel build``.

    Raises:
        HostError: it asks for what there is not.
    """
    choice = os.environ.get(CHOICE) or _DEBIAN
    if choice not in (_DEBIAN, _OWN):
        raise HostError(f"{CHOICE}={choice}: say {_DEBIAN} or {_OWN}")
    return choice == _OWN


def kernel_for(image: GuestImage) -> UmlKernel:
    """The one that machines of ``image`` boot: that has it, unless the environment asks for our own, which has all
    built in, and starts programs faster.

    Raises:
        HostError: it asks for what there is not.
    """
    debians = kernel_in(image)
    if not is_own_wanted():
        return debians
    own = kernel_compiler().compiled_kernel()
    if own is None:
        raise HostError(f"{CHOICE}={_OWN}: it is not built yet: fenceline kernel build (10 to 30 minutes, once)")
    return replace(debians, binary=own.binary, version=f"{own.source} {own.recipe}", package="", source=_OWN,
                   seccomp=True)


def settle(image: GuestImage) -> None:
    """Has the kernel of ``image`` find its C library where the cache is now. One that was built under another path, and
    then copied or restored, does not start.

    Raises:
        HostError: that folder can't be written to.
    """
    place = image.folder / FOLDER
    binary, loader = place / "linux.uml", place / _LOADER
    if not loader.is_file() or not shutil.which("patchelf"):  # the host's own kernel has the host's library
        return
    told = subprocess.run(["patchelf", "--print-interpreter", binary], capture_output=True, text=True)
    if told.returncode or told.stdout.strip() == str(loader):
        return
    try:
        with tempfile.TemporaryDirectory(prefix=_DRAFT, dir=place) as draft:
            shutil.copy2(binary, draft)
            _point(Path(draft), place, Path(draft) / "log")
            (Path(draft) / binary.name).replace(binary)  # at once: another run may be starting it
    except OSError as error:
        raise HostError(f"the UML kernel in {place} was built for another path, and can't be changed there: "
                        f"{error.strerror}; FENCELINE_CACHE=FOLDER fenceline image build makes one of your own"
                        ) from error


def _fetch(work: Path, log: Path) -> tuple[Path, str]:
    """Download and unpack the packages; gives the folder and Debian's version."""
    options = private_apt(work, log)
    apt = work / "apt"
    run_logged(
        ["apt-get", *options, "download", *PACKAGES],
        log,
        f"downloading {', '.join(PACKAGES)} of Debian {SUITE}",
        cwd=apt / "debs",
    )
    root = work / "root"
    package = ""
    for deb in sorted((apt / "debs").glob("*.deb")):
        if deb.name.startswith("user-mode-linux_"):
            package = deb.name.split("_")[1].replace("%3a", ":")
        run_logged(["dpkg-deb", "-x", str(deb), str(root)], log, f"unpacking {deb.name}")
    return root, package


def _assemble(root: Path, out: Path, log: Path) -> None:
    """Lay out the kernel and its C library in `out`, to be run from there."""
    shutil.move(root / "usr/bin/linux.uml", out / "linux.uml")
    libs = next(p for p in root.glob("**/libc.so.6")).parent
    shutil.copytree(libs, out / "lib", symlinks=False, ignore=shutil.ignore_patterns("gconv"))
    (modules,) = [p for p in (root / "usr/lib/uml/modules").iterdir() if p.is_dir()]
    shutil.move(modules, out / "modules")
    _point(out, out, log)


def _point(out: Path, place: Path, log: Path) -> None:
    """The kernel in `out` will find its C library when it is run from `place`."""
    run_logged(
        [
            "patchelf",
            "--set-interpreter", str(place / _LOADER),
            "--set-rpath", str(place / "lib"),
            str(out / "linux.uml"),
        ],
        log,
        "pointing the UML kernel at its C library",
    )  # fmt: skip


def _version(binary: Path) -> str:
    try:
        answer = subprocess.run(
            [binary, "--version"], stdin=subprocess.DEVNULL, capture_output=True, timeout=20
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise UmlKernelError(f"the UML kernel {binary} does not run: {error}") from error
    version = answer.stdout.decode(errors="replace").strip().splitlines()
    if answer.returncode or not version:
        raise UmlKernelError(f"the UML kernel {binary} does not run: {answer.stderr[-200:]!r}")
    return version[-1].strip()


def fetch_uml_kernel(out: Path, final: Path, log: Path, say: Callable[[str], None]) -> UmlKernel:
    """Put the newest good kernel to be had into `out` (to be renamed to `final` by the caller): unstable's; the last
    one of it that was good here, which is kept in the cache; or the host's own.

    Raises:
        UmlKernelError: none of these is there, or none is good.
    """
    reasons = []
    for source, take in ((SUITE, _newest), ("kept", _kept), ("host", _from_host)):
        shutil.rmtree(out, ignore_errors=True)
        out.mkdir(parents=True)
        try:
            package = take(out, log)
            # It is first tried where it stands, then pointed at its final place.
            version = _version(out / "linux.uml")
            seccomp = prove(out / "linux.uml", out / "modules", log)
        except (HostError, StopIteration, ValueError, OSError) as why:
            reasons.append(f"{source}: {why}")
            say(f"UML kernel not usable ({reasons[-1]}); trying another one")
            continue
        if source == SUITE:
            _keep(out, package)
        if (out / "lib").is_dir():
            _point(out, final, log)
        kernel = UmlKernel(final / "linux.uml", final / "modules", version, package, source, seccomp)
        record = {k: str(v) if isinstance(v, Path) else v for k, v in asdict(kernel).items()}
        (out / "uml-kernel.json").write_text(json.dumps(record, indent=2) + "\n")
        return kernel
    raise UmlKernelError(f"no UML kernel: {'; '.join(reasons)}; install the host's own, too: apt-get install "
                         "user-mode-linux")


def _newest(out: Path, log: Path) -> str:
    work = Path(tempfile.mkdtemp(prefix="uml-", dir=out.parent))
    try:
        root, package = _fetch(work, log)
        _assemble(root, out, log)
    finally:
        shutil.rmtree(work, ignore_errors=True)
    return package


def _store() -> Path:
    return cache_dir() / "uml"


def _keep(out: Path, package: str) -> None:
    """What is good stays in the cache, in the place of the one before: 50 MB."""
    draft = Path(tempfile.mkdtemp(prefix=_DRAFT, dir=_made(_store())))
    for part in ("linux.uml", "lib", "modules"):
        source = out / part
        (shutil.copytree if source.is_dir() else shutil.copy2)(source, draft / part)
    (draft / "package").write_text(package + "\n")
    others = [path for path in _store().iterdir() if path.is_dir() and path != draft]
    for path in others:
        shutil.rmtree(path, ignore_errors=True)
    draft.rename(_store() / "last")


def _made(folder: Path) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def _kept(out: Path, log: Path) -> str:
    last = _store() / "last"
    if not (last / "package").is_file():
        raise UmlKernelError("none was good here before")
    shutil.copytree(last, out, dirs_exist_ok=True)
    (out / "package").unlink()
    _point(out, out, log)
    return (last / "package").read_text().strip()


def _from_host(out: Path, log: Path) -> str:
    modules = sorted(HOST_MODULES.iterdir()) if HOST_MODULES.is_dir() else []
    if not HOST_BINARY.is_file() or not modules:
        raise UmlKernelError("the host has no user-mode-linux package: install it")
    shutil.copy2(HOST_BINARY, out / "linux.uml")
    version = _version(out / "linux.uml")
    matching = [m for m in modules if m.name == version] or modules[-1:]
    shutil.copytree(matching[0], out / "modules", symlinks=True)
    asked = subprocess.run(
        ["dpkg-query", "-W", "-f", "${Version}", "user-mode-linux"], capture_output=True, text=True
    )
    return asked.stdout.strip()
