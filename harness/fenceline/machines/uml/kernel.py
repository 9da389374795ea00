"""The User-Mode Linux kernel that the nodes run: the newest that Debian offers.

Since Linux 6.16, UML runs guest processes under seccomp instead of ptrace, which makes forks about seven times faster.
Debian's stable releases are older. So the package comes from ``unstable``, together with the C library that it was
linked against. Both are unpacked into the cache, not installed, and patchelf points the kernel at that library.

With ``FENCELINE_UML_KERNEL=own`` the nodes run the kernel from ``fenceline kernel build`` instead.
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
from fenceline.machines.image.debs import SUITE, private_apt, run_logged
from fenceline.machines.kinds import kernel_compiler
from fenceline.machines.uml.verification import UmlKernelError, verify_kernel

if TYPE_CHECKING:
    from fenceline.machines.image.guest_image import GuestImage

PACKAGES = ("user-mode-linux", "libc6")
FOLDER = "uml"  # in a guest image's folder on the host
HOST_BINARY = Path("/usr/bin/linux.uml")
HOST_MODULES = Path("/usr/lib/uml/modules")
KERNEL_VARIABLE = "FENCELINE_UML_KERNEL"
_DEBIAN, _COMPILED = "debian", "own"
_DRAFT_PREFIX = "draft-"
_LOADER = "lib/ld-linux-x86-64.so.2"  # relative to the kernel's folder


@dataclass(frozen=True)
class UmlKernel:
    """A UML kernel in a folder of its own."""

    binary: Path  # runs as is
    modules: Path  # holds kernel/, modules.dep, ...: goes to the guest's /usr/lib/modules
    version: str  # `uname -r` in the guest; for a compiled kernel, the source version and the build settings' key
    package: str  # Debian's version of user-mode-linux
    source: str  # "unstable", "kept" (an earlier download), "host" or "own" (compiled here)
    seccomp: bool  # True if it was seen to boot with seccomp=on


def kernel_in(image: GuestImage) -> UmlKernel:
    """Return the UML kernel of ``image``. Its modules are in the root file system."""
    folder, facts = image.folder / FOLDER, image.facts
    return UmlKernel(
        folder / "linux.uml",
        folder / "modules",
        facts["uml_kernel_version"],
        facts.get("uml_package", ""),
        facts.get("uml_source", ""),
        facts["uml_is_seccomp"],
    )


def is_compiled_kernel_selected() -> bool:
    """Return whether the environment selects the kernel from ``fenceline kernel build``.

    Raises:
        HostError: If the variable has an invalid value.
    """
    choice = os.environ.get(KERNEL_VARIABLE) or _DEBIAN
    if choice not in (_DEBIAN, _COMPILED):
        raise HostError(f"{KERNEL_VARIABLE}={choice}: expected {_DEBIAN} or {_COMPILED}")
    return choice == _COMPILED


def kernel_for(image: GuestImage) -> UmlKernel:
    """Return the kernel that machines of ``image`` boot.

    That is the image's kernel, unless the environment selects the compiled one, which needs no modules and starts
    programs faster.

    Raises:
        HostError: If the selection is invalid, or the compiled kernel has not been built.
    """
    debian_kernel = kernel_in(image)
    if not is_compiled_kernel_selected():
        return debian_kernel
    compiled = kernel_compiler().compiled_kernel()
    if compiled is None:
        raise HostError(
            f"{KERNEL_VARIABLE}={_COMPILED}: it is not built yet: fenceline kernel build (10 to 20 minutes, once)"
        )
    return replace(
        debian_kernel,
        binary=compiled.binary,
        version=f"{compiled.source} {compiled.recipe}",
        package="",
        source=_COMPILED,
        seccomp=True,
    )


def relocate_kernel(image: GuestImage) -> None:
    """Point the kernel of ``image`` at its C library in the cache's current location.

    Without this, a kernel does not start after the cache has been moved, copied or restored.

    Raises:
        HostError: If the kernel's folder cannot be written.
    """
    location = image.folder / FOLDER
    binary, loader = location / "linux.uml", location / _LOADER
    if not loader.is_file() or not shutil.which("patchelf"):  # the host's kernel uses the host's library
        return
    interpreter = subprocess.run(["patchelf", "--print-interpreter", binary], capture_output=True, text=True)
    if interpreter.returncode or interpreter.stdout.strip() == str(loader):
        return
    try:
        with tempfile.TemporaryDirectory(prefix=_DRAFT_PREFIX, dir=location) as draft:
            shutil.copy2(binary, draft)
            _set_library_path(Path(draft), location, Path(draft) / "log")
            (Path(draft) / binary.name).replace(binary)  # atomically: another run may be starting it
    except OSError as error:
        raise HostError(
            f"the UML kernel in {location} was built for another path, and can't be changed there: {error.strerror}; "
            "build your own with FENCELINE_CACHE=FOLDER fenceline image build"
        ) from error


def _fetch(work: Path, log: Path) -> tuple[Path, str]:
    """Download and unpack the packages. Return their folder and Debian's version of the kernel."""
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


def _assemble(root: Path, folder: Path, log: Path) -> None:
    """Arrange the kernel and its C library in ``folder``, so that it runs from there."""
    shutil.move(root / "usr/bin/linux.uml", folder / "linux.uml")
    libs = next(path for path in root.glob("**/libc.so.6")).parent
    shutil.copytree(libs, folder / "lib", symlinks=False, ignore=shutil.ignore_patterns("gconv"))
    (modules,) = [path for path in (root / "usr/lib/uml/modules").iterdir() if path.is_dir()]
    shutil.move(modules, folder / "modules")
    _set_library_path(folder, folder, log)


def _set_library_path(folder: Path, location: Path, log: Path) -> None:
    """Patch the kernel in ``folder`` to find its C library when it runs from ``location``."""
    run_logged(
        [
            "patchelf",
            "--set-interpreter", str(location / _LOADER),
            "--set-rpath", str(location / "lib"),
            str(folder / "linux.uml"),
        ],
        log,
        "pointing the UML kernel at its C library",
    )  # fmt: skip


def _version(binary: Path) -> str:
    try:
        result = subprocess.run([binary, "--version"], stdin=subprocess.DEVNULL, capture_output=True, timeout=20)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise UmlKernelError(f"the UML kernel {binary} does not run: {error}") from error
    version = result.stdout.decode(errors="replace").strip().splitlines()
    if result.returncode or not version:
        raise UmlKernelError(f"the UML kernel {binary} does not run: {result.stderr[-200:]!r}")
    return version[-1].strip()


def fetch_uml_kernel(folder: Path, final: Path, log: Path, progress: Callable[[str], None]) -> UmlKernel:
    """Put the newest working kernel into ``folder``, which the caller renames to ``final``.

    The sources are tried in order: Debian unstable, the last working download in the cache, and the host's package.

    Raises:
        UmlKernelError: If no source has a working kernel.
    """
    reasons = []
    for source, install in ((SUITE, _from_unstable), ("kept", _from_fallback), ("host", _from_host)):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        try:
            package = install(folder, log)
            # Test it in this folder first, then point it at its final location.
            version = _version(folder / "linux.uml")
            seccomp = verify_kernel(folder / "linux.uml", folder / "modules", log)
        except (HostError, StopIteration, ValueError, OSError) as error:
            reasons.append(f"{source}: {error}")
            progress(f"UML kernel not usable ({reasons[-1]}); trying another one")
            continue
        if source == SUITE:
            _save_as_fallback(folder, package)
        if (folder / "lib").is_dir():
            _set_library_path(folder, final, log)
        kernel = UmlKernel(final / "linux.uml", final / "modules", version, package, source, seccomp)
        record = {name: str(value) if isinstance(value, Path) else value for name, value in asdict(kernel).items()}
        (folder / "uml-kernel.json").write_text(json.dumps(record, indent=2) + "\n")
        return kernel
    raise UmlKernelError(
        f"no UML kernel: {'; '.join(reasons)}; install the host's as a fallback: apt-get install user-mode-linux"
    )


def _from_unstable(folder: Path, log: Path) -> str:
    work = Path(tempfile.mkdtemp(prefix="uml-", dir=folder.parent))
    try:
        root, package = _fetch(work, log)
        _assemble(root, folder, log)
    finally:
        shutil.rmtree(work, ignore_errors=True)
    return package


def _fallback_store() -> Path:
    return cache_dir() / "uml"


def _save_as_fallback(folder: Path, package: str) -> None:
    """Keep a working kernel (50 MB) in the cache, replacing the previous one."""
    draft = Path(tempfile.mkdtemp(prefix=_DRAFT_PREFIX, dir=_ensure_folder(_fallback_store())))
    for part in ("linux.uml", "lib", "modules"):
        source = folder / part
        (shutil.copytree if source.is_dir() else shutil.copy2)(source, draft / part)
    (draft / "package").write_text(package + "\n")
    others = [path for path in _fallback_store().iterdir() if path.is_dir() and path != draft]
    for path in others:
        shutil.rmtree(path, ignore_errors=True)
    draft.rename(_fallback_store() / "last")


def _ensure_folder(folder: Path) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def _from_fallback(folder: Path, log: Path) -> str:
    last = _fallback_store() / "last"
    if not (last / "package").is_file():
        raise UmlKernelError("no earlier download worked here")
    shutil.copytree(last, folder, dirs_exist_ok=True)
    (folder / "package").unlink()
    _set_library_path(folder, folder, log)
    return (last / "package").read_text().strip()


def _from_host(folder: Path, log: Path) -> str:
    modules = sorted(HOST_MODULES.iterdir()) if HOST_MODULES.is_dir() else []
    if not HOST_BINARY.is_file() or not modules:
        raise UmlKernelError("the host has no user-mode-linux package: install it")
    shutil.copy2(HOST_BINARY, folder / "linux.uml")
    version = _version(folder / "linux.uml")
    matching = [candidate for candidate in modules if candidate.name == version] or modules[-1:]
    shutil.copytree(matching[0], folder / "modules", symlinks=True)
    result = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", "user-mode-linux"], capture_output=True, text=True)
    return result.stdout.strip()
