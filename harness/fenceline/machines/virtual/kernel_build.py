"""Builds the kernel for virtual time: Debian's ``linux-source`` with Fenceline's patches and configuration.

Debian's UML binary has no time-travel support, so this kernel is compiled once and cached. The recipe is the folder
``kernel``. It holds ``patches`` (each explains itself; licensed like the kernel, GPL-2.0) and ``guest.config``, which
overrides UML's default configuration. ``precompiled`` speeds up the compiler. The build installs nothing on the host
and needs no root. Its tree is kept, so a changed patch recompiles only the files that depend on it.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

from fenceline.core.cache import file_sizes, has_sizes, is_truncated
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.machines.image.apt import require_apt
from fenceline.machines.image.build_log import ToolError, run_logged
from fenceline.machines.image.debs import LOCAL_VARIABLE, Deb, fetch_deb
from fenceline.machines.image.guest_image import builder_lock
from fenceline.machines.virtual.kernel_source import (
    PINNED_SOURCES,
    VERSION_VARIABLE,
    apply_patches,
    check_patches,
    is_selected,
    patch_error,
    source_candidates,
    substitute_warning,
    unpack,
)

RECIPE = Path(__file__).with_name("kernel")
DEFAULT_CONFIG = "arch/um/configs/x86_64_defconfig"  # UML's defaults, in the kernel's sources
#: The Debian package of each build tool (the kernel's Documentation/process/changes.rst).
TOOLS = {
    "gcc": "gcc",
    "make": "make",
    "flex": "flex",
    "bison": "bison",
    "bc": "bc",
    "patch": "patch",
    "xz": "xz-utils",
}
SPACE_NEEDED = 2 * 2**30  # bytes: the sources, their package, and what is compiled
_STAMP = ".unpacked"  # a file in the build tree that says what the tree was made from
_PRECOMPILED = "kernel/precompiled"  # in the build tree; make only builds below the folders that it knows
#: A fixed build time, host and user. They feed the kernel's random numbers, so each build would otherwise simulate
#: differently (the kernel's Documentation/kbuild/reproducible-builds.rst).
_REPRODUCIBLE_BUILD = (
    "KBUILD_BUILD_TIMESTAMP=@0",
    "KBUILD_BUILD_USER=fenceline",
    "KBUILD_BUILD_HOST=fenceline",
    "KBUILD_BUILD_VERSION=1",
)
#: setpriv ends make if Fenceline is killed, so that it cannot disturb the next build.
_MAKE = ("setpriv", "--pdeathsig", "TERM", "make", "ARCH=um", f"CC=bash {_PRECOMPILED}/cc.sh", *_REPRODUCIBLE_BUILD)
_OUTPUTS = ("linux", "config")
_APPROXIMATE_FILE_COUNT = 1450  # for progress messages


class KernelBuildError(HostError):
    """The kernel cannot be built. The message gives the cause and the remedy. The verdict is BROKEN."""


@dataclass(frozen=True)
class VirtualKernel:
    """A built kernel in the cache."""

    binary: Path  # needs no modules: everything is built in
    source: str  # Debian's version of the sources, such as 7.2.13-1
    recipe: str  # the recipe's key

    def options(self) -> frozenset[str]:
        """Return the options that it was built with, as CONFIG_X."""
        text = self.binary.with_name("config").read_text()
        return frozenset(re.findall(r"^(CONFIG_\w+)=y$", text, re.M))

    def compiler(self) -> str:
        """Return the name and version of the compiler that built it."""
        text = self.binary.with_name("config").read_text()
        return "".join(re.findall(r'^CONFIG_CC_VERSION_TEXT="(.*)"$', text, re.M))


def patch_files() -> list[Path]:
    """Return the recipe's patches, in order."""
    return sorted(RECIPE.glob("patches/*.patch"))


def recipe_key() -> str:
    """Return a hash of the recipe and the pinned source. With the source version, it names a kernel in the cache."""
    files = [*patch_files(), RECIPE / "guest.config", *sorted(RECIPE.glob("precompiled/*"))]
    return hashlib.sha256(f"{PINNED_SOURCES[0].sha256} {_hash_files(files)}".encode()).hexdigest()[:16]


def _hash_files(files: Iterable[Path]) -> str:
    digest = hashlib.sha256()
    for path in files:
        content = path.read_bytes()
        digest.update(f"{path.name}\0{len(content)}\n".encode() + content)
    return digest.hexdigest()


def _store() -> Path:
    return cache_dir() / "kernels"


def find_kernel() -> VirtualKernel | None:
    """Return the cached kernel of the current recipe. Of several versions, prefer the pinned, then the last built."""
    candidates = []
    for metadata_file in _store().glob(f"*-{recipe_key()}/kernel.json"):
        try:
            metadata = json.loads(metadata_file.read_text())
            is_incomplete = any(is_truncated(metadata_file.with_name(name)) for name in _OUTPUTS)
            # An older kernel.json records no file sizes.
            if is_incomplete or not has_sizes(metadata_file.parent, metadata.get("sizes", {})):
                continue
            kernel = VirtualKernel(metadata_file.with_name("linux"), metadata["source"], metadata["recipe"])
            if is_selected(kernel.source):
                rank = (kernel.source == PINNED_SOURCES[0].version, metadata_file.stat().st_mtime)
                candidates.append((rank, kernel))
        except (OSError, ValueError, KeyError, AttributeError):
            continue
    return max(candidates, key=lambda candidate: candidate[0])[1] if candidates else None


def ensure_kernel(progress: Callable[[str], None]) -> VirtualKernel:
    """Return the kernel of the current recipe, and build it (5 to 10 minutes) unless it is cached.

    Raises:
        KernelBuildError: If a tool, disk space or the sources are missing, a patch does not apply, the sources do not
            know an option, or the compiler fails.
    """
    kernel = find_kernel()
    if kernel is None:
        try:
            _store().mkdir(parents=True, exist_ok=True)
            with builder_lock(_store(), progress, "the virtual machines' kernel"):
                kernel = find_kernel() or _build(progress)  # another process may have built it during the wait
        except ToolError as error:
            raise KernelBuildError(f"can't build the virtual machines' kernel: {error}") from error
        except OSError as error:
            raise KernelBuildError(
                f"can't use the cache {cache_dir()}: {error}; set FENCELINE_CACHE to another folder"
            ) from error
    if warning := substitute_warning(kernel.source):
        progress(warning)
    return kernel


def check_series(series: str, progress: Callable[[str], None]) -> str:
    """Try the recipe's patches on a series of Linux. See ``kernel_source.check_patches``."""
    require_apt()
    log = _store() / "check.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    log.write_text("")
    return check_patches(patch_files(), series, log, progress)


def _check_host(store: Path) -> None:
    require_apt()
    missing = sorted({package for tool, package in TOOLS.items() if not shutil.which(tool)})
    if missing:
        raise KernelBuildError(
            "can't build the virtual machines' kernel: not installed: "
            f"{', '.join(missing)}; try: apt-get install {' '.join(missing)}"
        )
    free = shutil.disk_usage(store).free
    if free < SPACE_NEEDED:
        raise KernelBuildError(
            f"can't build the virtual machines' kernel: {free / 2**30:.1f} GiB free in {store}, "
            f"{SPACE_NEEDED / 2**30:.0f} GiB needed; free some space, or set FENCELINE_CACHE"
        )


def _build(progress: Callable[[str], None]) -> VirtualKernel:
    _check_host(_store())
    start_s = HOST_CLOCK.now()
    log = _store() / f"{recipe_key()}.log"  # outlives a failed build
    log.write_text("")
    progress(f"building the virtual machines' kernel (once, 5 to 10 minutes); log: {log}")
    reasons = []
    for source in source_candidates(log, progress):
        try:
            _unpack_unless_kept(source, log, progress)
        except ToolError as error:
            reasons.append(str(error))
        else:
            try:
                _compile(source, log, progress)
                return _install(source, log, progress, start_s)
            except ToolError as error:
                if source in PINNED_SOURCES:  # the recipe or the host is at fault, so other sources would not help
                    raise
                reasons.append(f"{source.version}: {error}")
        progress(f"{reasons[-1]}; trying another version")
    if not reasons:
        supported = " or ".join(source.series for source in PINNED_SOURCES)
        raise ToolError(f"Debian has no sources that match {VERSION_VARIABLE}; unset it, or set it to {supported}")
    raise ToolError(f"{'; '.join(reasons)}; see {log}, or name a copy of the package in {LOCAL_VARIABLE}")


def build_tree() -> Path:
    """Return the folder with the sources and objects of the last build. It may be deleted between builds."""
    return cache_dir() / "kernel-tree"


def _unpack_unless_kept(source: Deb, log: Path, progress: Callable[[str], None]) -> None:
    tree = build_tree()
    # make notices neither a change of cc.sh nor of the lists of headers.
    identity = f"{source.sha256} {_hash_files(sorted(RECIPE.glob('precompiled/*')))}"
    if (tree / _STAMP).is_file() and (tree / _STAMP).read_text() == identity:
        return
    package = fetch_deb(source, log, progress)
    progress(f"unpacking the sources of Linux {source.version}")
    (tree / _STAMP).unlink(missing_ok=True)
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir()
    unpack(package, tree, log)
    shutil.copytree(RECIPE / "precompiled", tree / _PRECOMPILED)
    (tree / _STAMP).write_text(identity)


def _compile(source: Deb, log: Path, progress: Callable[[str], None]) -> None:
    tree = build_tree()
    # After kill -9 or a power cut the stamp is missing, because the tree may then have half-written files.
    suspended_stamp = (tree / _STAMP).replace(tree / f"{_STAMP}.busy")
    try:
        if failed := apply_patches(patch_files(), tree, log):
            raise patch_error(failed, source, log)
        configure(tree, log)
        progress(f"compiling with {_jobs()} jobs")
        headers = [f"{_PRECOMPILED}/{path.stem}.s" for path in sorted(RECIPE.glob("precompiled/*.c"))]
        for targets in (headers, ["linux"]):
            run_logged(
                [*_MAKE, f"-j{_jobs()}", *targets],
                log,
                "compiling the kernel",
                cwd=tree,
                on_tick=lambda: progress(f"compiled {compiled_files(log)} of some {_APPROXIMATE_FILE_COUNT} files"),
            )
    finally:
        suspended_stamp.replace(tree / _STAMP)


def _install(source: Deb, log: Path, progress: Callable[[str], None], start_s: float) -> VirtualKernel:
    """Copy the compiled kernel into the cache. Its kernel.json comes last, and makes it visible."""
    tree, key = build_tree(), recipe_key()
    folder = _store() / f"{source.version}-{key}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    # Keep the symbols for gdb (`fenceline runs replay`).
    run_logged(
        ["strip", "--strip-debug", "-o", str(folder / "linux"), str(tree / "linux")], log, "stripping the kernel"
    )
    shutil.copy2(tree / ".config", folder / "config")
    facts = {
        "source": source.version,
        "recipe": key,
        "sizes": file_sizes(folder, _OUTPUTS),
        "build_seconds": round(HOST_CLOCK.now() - start_s, 1),
    }
    (folder / "kernel.json").write_text(json.dumps(facts, indent=2) + "\n")
    progress(f"built in {facts['build_seconds']:.0f} s: {folder / 'linux'}")
    return VirtualKernel(folder / "linux", source.version, key)


def compiled_files(log: Path) -> int:
    """Return how many files have been compiled, according to make's output in ``log``."""
    return len(re.findall(rb"^  CC ", log.read_bytes(), re.M))


def _jobs() -> int:
    return len(os.sched_getaffinity(0))


def configure(tree: Path, log: Path) -> None:
    """Merge the recipe's options into UML's defaults. Raise ToolError if one does not take effect."""
    wanted = (RECIPE / "guest.config").read_text()
    (tree / ".config").write_text((tree / DEFAULT_CONFIG).read_text() + wanted)
    run_logged([*_MAKE, "-s", "olddefconfig"], log, "configuring the kernel", cwd=tree)
    if differing := config_differences(wanted, (tree / ".config").read_text()):
        raise ToolError(
            "the sources do not give what guest.config "
            f"asks for: {', '.join(differing)}; adapt {RECIPE / 'guest.config'}"
        )


def config_differences(wanted: str, actual: str) -> list[str]:
    """Return the options whose value in ``actual`` differs from ``wanted``, as ``CONFIG_X=n, not y``."""

    def options(text: str) -> dict[str, str]:
        values = dict(re.findall(r"^(CONFIG_\w+)=(.*)$", text, re.M))
        return dict.fromkeys(re.findall(r"^# (CONFIG_\w+) is not set$", text, re.M), "n") | values

    actual_options = options(actual)
    return [
        f"{name}={actual_options.get(name, 'n')}, not {value}"
        for name, value in options(wanted).items()
        if actual_options.get(name, "n") != value
    ]
