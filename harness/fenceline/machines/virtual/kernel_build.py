"""Builds the kernel for virtual time: Debian's ``linux-source`` with Fenceline's patches and configuration.

Debian's UML binary has no time-travel support, so this kernel is compiled once and cached. The recipe is the folder
``kernel``. It holds ``patches`` (each explains itself; licensed like the kernel, GPL-2.0) and ``guest.config``, which
overrides UML's default configuration. The build installs nothing on the host and needs no root.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from fenceline.core.cache import file_sizes, has_sizes, is_truncated
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.places import cache_dir
from fenceline.machines.image.debs import ToolError, private_apt, run_logged
from fenceline.machines.image.guest_image import builder_lock, find_any_image
from fenceline.machines.uml.kernel import kernel_in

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
    "apt-get": "apt",
    "dpkg-deb": "dpkg",
    "xz": "xz-utils",
}
SPACE_NEEDED = 4 * 2**30  # bytes: sources 1.7 GB unpacked, their package, and what is compiled
_DRAFT_PREFIX = "building-"
#: A fixed build time, host and user. They feed the kernel's random numbers, so each build would otherwise simulate
#: differently (the kernel's Documentation/kbuild/reproducible-builds.rst).
_REPRODUCIBLE_BUILD = (
    "KBUILD_BUILD_TIMESTAMP=@0",
    "KBUILD_BUILD_USER=fenceline",
    "KBUILD_BUILD_HOST=fenceline",
    "KBUILD_BUILD_VERSION=1",
)
#: Large folders that a UML kernel does not use.
_UNUSED_SOURCES = ("*/drivers/gpu/drm/amd/include", "*/arch/*/boot/dts", "*/tools/perf")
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


def recipe_files() -> list[Path]:
    """Return the files of the recipe: the patches in order, then the configuration."""
    return [*sorted((RECIPE / "patches").glob("*.patch")), RECIPE / "guest.config"]


def recipe_key() -> str:
    """Return a hash of the patches and configuration. With the source version, it names a kernel in the cache."""
    digest = hashlib.sha256()
    for path in recipe_files():
        content = path.read_bytes()
        digest.update(f"{path.name}\0{len(content)}\n".encode() + content)
    return digest.hexdigest()[:16]


def _store() -> Path:
    return cache_dir() / "kernels"


def find_kernel() -> VirtualKernel | None:
    """Return the cached kernel of the current recipe. Of several source versions, return the one built last."""
    candidates = []
    for metadata_file in _store().glob(f"*-{recipe_key()}/kernel.json"):
        try:
            metadata = json.loads(metadata_file.read_text())
            is_incomplete = any(is_truncated(metadata_file.with_name(name)) for name in _OUTPUTS)
            # An older kernel.json records no file sizes.
            if is_incomplete or not has_sizes(metadata_file.parent, metadata.get("sizes", {})):
                continue
            candidates.append(
                (
                    metadata_file.stat().st_mtime,
                    VirtualKernel(metadata_file.with_name("linux"), metadata["source"], metadata["recipe"]),
                )
            )
        except (OSError, ValueError, KeyError, AttributeError):
            continue
    return max(candidates, key=lambda candidate: candidate[0])[1] if candidates else None


def ensure_kernel(progress: Callable[[str], None]) -> VirtualKernel:
    """Return the kernel of the current recipe, and build it (10 to 20 minutes) unless it is cached.

    Raises:
        KernelBuildError: If a tool, disk space or the sources are missing, a patch does not apply, the sources do not
            know an option, or the compiler fails.
    """
    if cached := find_kernel():
        return cached
    store = _store()
    try:
        store.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise KernelBuildError(
            f"can't use the cache {store}: {error.strerror}; set FENCELINE_CACHE to another folder"
        ) from error
    with builder_lock(store, progress, "the virtual machines' kernel"):
        if cached := find_kernel():  # another process built it during the wait
            return cached
        for leftover in store.glob(f"{_DRAFT_PREFIX}*"):
            progress(f"removing {leftover.name}, left by an interrupted build")
            shutil.rmtree(leftover, ignore_errors=True)
        _check_host(store)
        work = Path(tempfile.mkdtemp(prefix=_DRAFT_PREFIX, dir=store))
        try:
            return _build(store, work, progress)
        except ToolError as error:
            raise KernelBuildError(f"can't build the virtual machines' kernel: {error}") from error
        finally:
            shutil.rmtree(work, ignore_errors=True)


def _check_host(store: Path) -> None:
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


def _build(store: Path, work: Path, progress: Callable[[str], None]) -> VirtualKernel:
    start_s = HOST_CLOCK.now()
    key = recipe_key()
    log = store / f"{key}.log"  # outlives a failed build
    log.write_text("")
    progress(f"building the virtual machines' kernel (once, 10 to 20 minutes); log: {log}")
    archive, version = fetch_source(work, log, progress)
    tree = work / "tree"
    tree.mkdir()
    progress(f"unpacking the sources of Linux {version}")
    options = ["--use-compress-program=xz -T0", "--strip-components=1", *(f"--exclude={p}" for p in _UNUSED_SOURCES)]
    run_logged(["tar", "-xf", str(archive), "-C", str(tree), *options], log, "unpacking the sources")
    apply_patches(tree, log)
    configure(tree, log)
    progress(f"compiling with {_jobs()} jobs")
    run_logged(
        ["make", "ARCH=um", f"-j{_jobs()}", *_REPRODUCIBLE_BUILD, "linux"],
        log,
        "compiling the kernel",
        cwd=tree,
        on_tick=lambda: progress(f"compiled {compiled_files(log)} of some {_APPROXIMATE_FILE_COUNT} files"),
    )
    result = work / "result"
    result.mkdir()
    # Keep the symbols for gdb (`fenceline replay`).
    run_logged(
        ["strip", "--strip-debug", "-o", str(result / "linux"), str(tree / "linux")], log, "stripping the kernel"
    )
    shutil.copy2(tree / ".config", result / "config")
    facts = {
        "source": version,
        "recipe": key,
        "sizes": file_sizes(result, _OUTPUTS),
        "build_seconds": round(HOST_CLOCK.now() - start_s, 1),
    }
    (result / "kernel.json").write_text(json.dumps(facts, indent=2) + "\n")
    final = store / f"{version}-{key}"
    shutil.rmtree(final, ignore_errors=True)
    result.rename(final)
    progress(f"built in {facts['build_seconds']:.0f} s: {final / 'linux'}")
    return VirtualKernel(final / "linux", version, key)


def compiled_files(log: Path) -> int:
    """Return how many files have been compiled, according to make's output in ``log``."""
    return len(re.findall(rb"^  CC ", log.read_bytes(), re.M))


def _jobs() -> int:
    return len(os.sched_getaffinity(0))


def fetch_source(work: Path, log: Path, progress: Callable[[str], None]) -> tuple[Path, str]:
    """Download the kernel sources, and return their archive and version.

    The series is that of the guest image's UML kernel or, without an image, that of Debian's current one.
    """
    progress("reading Debian's package list")
    options = private_apt(work, log)
    image = find_any_image()
    series = _series(kernel_in(image).version if image else _candidate_version(options, "user-mode-linux"))
    package = f"linux-source-{series}"
    version = _candidate_version(options, package)
    if not version:
        raise KernelBuildError(
            f"can't build the virtual machines' kernel: Debian has no package {package} (any more), the sources of "
            "the UML kernel of the guest image; rebuild the image: fenceline image build"
        )
    progress(f"downloading {package} {version} (some 170 MB)")
    debs = work / "apt/debs"
    run_logged(["apt-get", *options, "download", package], log, f"downloading {package}", cwd=debs)
    (deb,) = debs.glob("*.deb")
    run_logged(["dpkg-deb", "-x", str(deb), str(work / "root")], log, f"unpacking {deb.name}")
    archives = sorted((work / "root/usr/src").glob("linux-source-*.tar.*"))
    if not archives:
        raise KernelBuildError(f"can't build the virtual machines' kernel: no sources in {deb.name}; see {log}")
    return archives[0], version


def _series(version: str) -> str:
    """Return the series ``7.2`` for ``7.2.13`` (a kernel version) or ``7.2um1`` (a Debian version)."""
    match = re.match(r"\d+\.\d+", version)
    if not match:
        raise KernelBuildError(
            f"can't build the virtual machines' kernel: no version of a UML kernel in "
            f"{version!r}; the guest image has one: fenceline image build"
        )
    return match[0]


def _candidate_version(options: list[str], package: str) -> str:
    """Return the version of ``package`` that apt would install, or an empty string."""
    policy = subprocess.run(["apt-cache", *options, "policy", package], capture_output=True, text=True)
    match = re.search(r"Candidate: (\d\S*)", policy.stdout)
    return match[1] if match else ""


def apply_patches(tree: Path, log: Path) -> None:
    """Apply the recipe's patches to ``tree``. Raise KernelBuildError, naming the patch, if one does not apply."""
    for path in recipe_files():
        if path.suffix != ".patch":
            continue
        try:
            run_logged(["patch", "-p1", "--forward", "--fuzz=0", "-i", str(path)], log, f"patch {path.name}", cwd=tree)
        except ToolError as error:
            raise KernelBuildError(
                f"can't build the virtual machines' kernel: {path.name} does not apply to these "
                f"sources; see {log}, and adapt {path}"
            ) from error


def configure(tree: Path, log: Path) -> None:
    """Merge the recipe's options into UML's defaults. Raise KernelBuildError if one does not take effect."""
    wanted = (RECIPE / "guest.config").read_text()
    (tree / ".config").write_text((tree / DEFAULT_CONFIG).read_text() + wanted)
    run_logged(["make", "-s", "ARCH=um", "olddefconfig"], log, "configuring the kernel", cwd=tree)
    if differing := config_differences(wanted, (tree / ".config").read_text()):
        raise KernelBuildError(
            "can't build the virtual machines' kernel: the sources do not give what guest.config "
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
