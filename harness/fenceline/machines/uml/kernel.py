"""The User-Mode Linux kernel that the nodes run.

Since Linux 6.16, UML runs guest processes under seccomp instead of ptrace, which makes forks about seven times faster.
Debian's stable releases are older. So the package is a pinned one of ``unstable``, with the C library that it was
linked against. Both are unpacked into the cache, not installed, and patchelf points the kernel at that library.

With ``FENCELINE_UML_KERNEL=own`` the nodes run the kernel from ``fenceline kernel build`` instead.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.core.errors import HostError
from fenceline.machines.image.build_log import ToolError, run_logged
from fenceline.machines.image.debs import LOCAL_VARIABLE, Deb, available_debs, fetch_deb
from fenceline.machines.kinds import kernel_compiler
from fenceline.machines.uml.verification import UmlKernelError, verify_kernel

if TYPE_CHECKING:
    from fenceline.machines.image.guest_image import GuestImage

PACKAGE = "user-mode-linux"
PINNED_KERNEL = Deb(
    "pool/main/u/user-mode-linux/user-mode-linux_7.2um1_amd64.deb",
    sha256="f947c9244fd79d481299df2ad68961f6b3b7703bff38c4b0e726f861161da62c",
    sha1="208109fd4d364d1dc9f0473ec63f814f44011cf3",
)
PINNED_LIBC = Deb(
    "pool/main/g/glibc/libc6_2.43-7_amd64.deb",
    sha256="5c71715c51103beb4fbba9fe9f8dff604af6610dfa71c70bff342f54a7860803",
    sha1="d3b47ff25250d1e0065ca0b39417fc55b4e8e341",
)
FOLDER = "uml"  # in a guest image's folder on the host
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
    seccomp: bool  # True if it was seen to boot with seccomp=on


def kernel_in(image: GuestImage) -> UmlKernel:
    """Return the UML kernel of ``image``. Its modules are in the root file system."""
    folder, facts = image.folder / FOLDER, image.facts
    return UmlKernel(
        folder / "linux.uml",
        folder / "modules",
        facts["uml_kernel_version"],
        facts.get("uml_package", ""),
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
            f"{KERNEL_VARIABLE}={_COMPILED}: it is not built yet: fenceline kernel build (5 to 10 minutes, once)"
        )
    return replace(
        debian_kernel,
        binary=compiled.binary,
        version=f"{compiled.source} {compiled.recipe}",
        package="",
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
    if not loader.is_file() or not shutil.which("patchelf"):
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
    """Put a working kernel into ``folder``, which the caller renames to ``final``.

    It is the pinned one, or else another that Debian has and that passes ``verify_kernel``.

    Raises:
        UmlKernelError: If none is reachable and works.
    """
    reasons = []
    for kernel, libc in _candidates(log, progress):
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        try:
            with tempfile.TemporaryDirectory(prefix=_DRAFT_PREFIX, dir=folder) as root:
                for path in [fetch_deb(deb, log, progress) for deb in (kernel, libc)]:
                    run_logged(["dpkg-deb", "-x", str(path), root], log, f"unpacking {path.name}")
                _assemble(Path(root), folder, log)
            # Test it in this folder first, then point it at its final location.
            version = _version(folder / "linux.uml")
            seccomp = verify_kernel(folder / "linux.uml", folder / "modules", log)
        except (ToolError, UmlKernelError, StopIteration, ValueError, OSError) as error:
            reasons.append(f"{kernel.version}: {error}")
            progress(f"UML kernel not usable ({reasons[-1]}); trying another one")
            continue
        if kernel != PINNED_KERNEL:
            progress(f"using {PACKAGE} {kernel.version}, not the pinned {PINNED_KERNEL.version}: times may differ")
        _set_library_path(folder, final, log)
        return UmlKernel(final / "linux.uml", final / "modules", version, kernel.version, seccomp)
    raise UmlKernelError(
        f"no UML kernel: {'; '.join(reasons)}; see {log}, or put {PINNED_KERNEL.file_name} and "
        f"{PINNED_LIBC.file_name} into a folder, and name it in {LOCAL_VARIABLE}"
    )


def _candidates(log: Path, progress: Callable[[str], None]) -> Iterator[tuple[Deb, Deb]]:
    """Yield (kernel, C library): the pinned pair, then the pinned series, then the others from the newest."""
    yield PINNED_KERNEL, PINNED_LIBC
    # The newest C library runs the programs of every suite.
    libc = next(iter(available_debs("libc6", log, progress)), PINNED_LIBC)
    if libc != PINNED_LIBC:
        yield PINNED_KERNEL, libc
    others = [deb for deb in available_debs(PACKAGE, log, progress) if deb != PINNED_KERNEL]
    for kernel in sorted(others, key=lambda deb: deb.series != PINNED_KERNEL.series):
        yield kernel, libc
