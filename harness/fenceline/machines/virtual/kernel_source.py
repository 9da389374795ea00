"""The sources of the virtual driver's kernel: which versions to use, and how to unpack and patch them."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.machines.image.build_log import ToolError, run_logged
from fenceline.machines.image.debs import SUITES, Deb, available_debs, fetch_deb, file_hash

#: One tested version of each supported series, the preferred one first. `fenceline kernel check` prints such an entry.
PINNED_SOURCES = (
    Deb(
        "pool/main/l/linux/linux-source-7.2_7.2.13-1_all.deb",
        sha256="30a8c5fc63f9028a62e6d7b3f7f43bee67425dbce2a05fceba83f9b87c92083d",
        sha1="60368f43b412a8b7a3d89caf48222aaa1c434364",
    ),
    Deb(
        "pool/main/l/linux/linux-source-7.3_7.3.8-1~bpo13+1_all.deb",
        sha256="d86f5a6e20a9a19b0c6d35f32c0fba4eb3f4bacf58e316675b0381ffcf2116c7",
        sha1="acb2a14462ea7f873c146193c97426c75ea3f545",
    ),
)
#: The environment variable that restricts the kernel to a series (7.3) or a version (7.2.13-1).
VERSION_VARIABLE = "FENCELINE_KERNEL_VERSION"
#: How many other versions of a series to try. Each is a download of 170 MB.
_MAX_SUBSTITUTES = 2
#: Large folders whose code a UML kernel does not use. Their Kconfig files and Makefiles are needed.
_UNUSED_CODE = (
    "drivers/gpu",
    "drivers/media",
    "drivers/net/ethernet",
    "drivers/net/wireless",
    "drivers/clk",
    "drivers/pinctrl",
    "sound",
)
_UNUSED_FOLDERS = ("arch/*/boot/dts", "Documentation/devicetree", "tools/perf", "tools/testing")
#: A folder in the tree, with the original of each file that was ever patched. It is empty for a new file.
_ORIGINALS = ".originals"


def is_selected(version: str) -> bool:
    """Return whether ``VERSION_VARIABLE`` admits this version of the sources."""
    wanted = os.environ.get(VERSION_VARIABLE)
    return not wanted or version == wanted or version.startswith((f"{wanted}.", f"{wanted}-"))


def source_candidates(log: Path, progress: Callable[[str], None]) -> Iterator[Deb]:
    """Yield the selected sources in the order to try: for each series the pinned version, then Debian's newest."""
    wanted = os.environ.get(VERSION_VARIABLE)
    for pinned in PINNED_SOURCES:
        if is_selected(pinned.version):
            yield pinned
        if not wanted or wanted.startswith(pinned.series):
            available = available_debs(f"linux-source-{pinned.series}", log, progress)
            yield from [deb for deb in available if deb != pinned and is_selected(deb.version)][:_MAX_SUBSTITUTES]


def substitute_warning(version: str) -> str:
    """Return what the user must know about a kernel of this version. That is nothing for the preferred one."""
    preferred = PINNED_SOURCES[0].version
    if version == preferred:
        return ""
    return (
        f"the virtual machines' kernel is Linux {version}, not the pinned {preferred}: seeds may replay differently "
        f"on other hosts (to build the pinned one: {VERSION_VARIABLE}={preferred} fenceline kernel build)"
    )


def unpack(package: Path, tree: Path, log: Path) -> None:
    """Unpack the sources in a linux-source ``package`` into the folder ``tree``. Raise ToolError if that fails."""
    unused = [*_UNUSED_FOLDERS, *(f"{folder}/*.[ch]" for folder in _UNUSED_CODE)]
    exclusions = shlex.join(f"--exclude=linux-source-*[0-9]/{pattern}" for pattern in unused)
    pipeline = (
        f"dpkg-deb --fsys-tarfile {shlex.quote(str(package))} | tar -xO --wildcards '*/linux-source-*.tar.xz' | "
        f"xz -dT0 | tar -x --no-same-owner --strip-components=1 --anchored {exclusions}"
    )
    run_logged(["bash", "-o", "pipefail", "-c", pipeline], log, f"unpacking {package.name}", cwd=tree)


def apply_patches(patches: Sequence[Path], tree: Path, log: Path) -> list[Path]:
    """Give ``tree`` exactly these ``patches``, whichever it had before, and return those that do not apply.

    Only files whose content changes are written, so that make compiles only those. If a patch fails, none changes.
    """
    originals = tree / _ORIGINALS
    for name in [name for patch in patches for name in re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)]:
        if not (originals / name).exists():
            (originals / name).parent.mkdir(parents=True, exist_ok=True)
            (originals / name).write_bytes(_content(tree / name))
    failed = []
    with tempfile.TemporaryDirectory(dir=tree) as folder:
        patched = Path(shutil.copytree(originals, folder, dirs_exist_ok=True))
        for patch in patches:
            try:
                run_logged(["patch", "-p1", "--force", "--fuzz=0", "-i", str(patch)], log, patch.name, cwd=patched)
            except ToolError:
                failed.append(patch)
        if not failed:
            for original in filter(Path.is_file, originals.rglob("*")):
                name = original.relative_to(originals)
                _update(tree / name, _content(patched / name))
    return failed


def _content(path: Path) -> bytes:
    return path.read_bytes() if path.exists() else b""


def _update(path: Path, content: bytes) -> None:
    if not content:
        path.unlink(missing_ok=True)
    elif content != _content(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def check_patches(patches: Sequence[Path], series: str, log: Path, progress: Callable[[str], None]) -> str:
    """Try ``patches`` on Debian's newest sources of ``series``, and return a message with their ``Deb``.

    Raises:
        HostError: If Debian has no such sources, or a patch does not apply.
    """
    available = available_debs(f"linux-source-{series}", log, progress, (*SUITES, "experimental"))
    if not available:
        raise HostError(
            f"Debian has no package linux-source-{series}; name a series such as {PINNED_SOURCES[-1].series}"
        )
    source = available[0]
    package = fetch_deb(source, log, progress)
    with tempfile.TemporaryDirectory(prefix="fenceline-linux-") as tree:
        progress(f"unpacking the sources of Linux {source.version}")
        unpack(package, Path(tree), log)
        if failed := apply_patches(patches, Path(tree), log):
            raise patch_error(failed, source, log)
    pin = Deb(source.path, source.sha256, file_hash(package, "sha1"))
    return f"all {len(patches)} patches apply to Linux {source.version}; to pin it, add to PINNED_SOURCES:\n{pin}"


def patch_error(failed: Sequence[Path], source: Deb, log: Path) -> ToolError:
    """Return the error that names the ``failed`` patches."""
    names = ", ".join(patch.name for patch in failed)
    return ToolError(f"these patches do not apply to Linux {source.version}: {names}; {log} names the hunks")
