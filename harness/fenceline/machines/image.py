"""The guest image: one Debian root file system with its kernel and those of some drivers, built once and cached.

Everything that decides what is in it lies in ``recipe/``; a hash over that folder is the
image's key, so a changed recipe makes a new image and an old one is never mistaken for it.
A build happens in a temporary folder of the cache and becomes visible by one rename.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.core import lock
from fenceline.core.cache import file_sizes, has_sizes, is_truncated
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.paths import remove_folder
from fenceline.core.places import cache_dir, search_path
from fenceline.host import rootless
from fenceline.host.sandbox import require_sandbox
from fenceline.machines.apt import debian_source, read_host
from fenceline.machines.kinds import BootsOwnKernel, kinds_with
from fenceline.machines.rootfs import OUTPUTS, RECIPE, ROOTFS_SIZE, ImageError, deb_files, make_rootfs, release_files
from fenceline.model.guest import Guest

FORMAT = 1  # raise it when the layout of a finished image folder changes
SPACE_NEEDED = 6 * 2**30  # bytes that a build wants free in the cache
STALE = "build-"  # temporary folders begin with this
_QCOW2 = b"QFI\xfb"  # how such a file begins: QEMU, docs/interop/qcow2
_EXTERNAL_DATA_FILE = 1 << 2  # among its incompatible features
PLAIN = Guest()  # what every cluster has that asks for nothing else


@dataclass(frozen=True)
class GuestImage:
    """A finished image; every path in it is read-only to its users. One that boots by itself is a disk of the user's
    own: only ``rootfs`` is there."""

    key: str  # hash of the recipe
    rootfs: Path  # raw ext4 file, the base of every node's disk; never written again
    qemu_kernel: Path | None  # vmlinuz for QEMU's direct kernel boot; None: it boots by itself
    qemu_initrd: Path | None
    packages: Path | None  # text, "package=version" of everything in the image
    facts: Mapping[str, Any] = field(default_factory=dict, hash=False)  # what was written down when it was built

    @property
    def boots_itself(self) -> bool:
        """Whether it is a disk of the user's own."""
        return self.qemu_kernel is None

    def versions(self) -> dict[str, str]:
        """{package: version} of all that is known to be in it."""
        lines = self.packages.read_text().splitlines() if self.packages else []
        return dict(line.partition("=")[::2] for line in lines)

    @property
    def folder(self) -> Path:
        """All that it is of."""
        return self.rootfs.parent


def _recipe_files() -> list[Path]:
    skip = {"__pycache__"}
    files = [p for p in RECIPE.rglob("*") if not skip & set(p.parts) and not p.is_dir()]
    return sorted(files, key=lambda p: p.relative_to(RECIPE).as_posix())


def recipe_key(guest: Guest = PLAIN) -> str:
    """Hash over every file of the recipe (name and content), the format and the release; and over what ``guest`` has
    beside, so that nobody else's image is another one.

    Raises:
        ImageError: a file that ``guest`` names is not there.
    """
    digest = hashlib.sha256(f"format {FORMAT} {guest.release} {ROOTFS_SIZE}\n".encode())
    files = [(path, path.relative_to(RECIPE).as_posix()) for path in _recipe_files()]
    files += [(path, path.name) for path in release_files(guest.release)]
    for path, name in [*files, *((path, path.name) for path in deb_files(guest))]:
        content = path.read_bytes()
        digest.update(f"{name}\0{len(content)}\n".encode())
        digest.update(content)
    if guest.packages:
        digest.update(f"packages {' '.join(sorted(guest.packages))}\n".encode())
    for name, kind in kinds_with(BootsOwnKernel).items():
        if kind.recipe:
            digest.update(f"kernel {name} {kind.recipe}\n".encode())
    for name in ("sources", "files", "run"):
        if said := getattr(guest, name):
            digest.update(f"{name} {json.dumps(said)}\n".encode())
    return digest.hexdigest()[:16]


def _is_complete(folder: Path, facts: Mapping[str, Any]) -> bool:
    # A driver's kernel is in a folder of its name. It has no recorded size: patchelf changes that when the cache moves.
    kernels = [folder / driver for driver in kinds_with(BootsOwnKernel)]
    if any(is_truncated(path) for kernel in kernels for path in (*kernel.glob("*"), *kernel.glob("lib/*"))):
        return False
    if "sizes" in facts:
        return has_sizes(folder, facts["sizes"])
    # built before sizes were recorded
    rootfs = folder / "rootfs.ext4"
    is_rootfs_cut = rootfs.exists() and rootfs.stat().st_size < ROOTFS_SIZE
    return not is_rootfs_cut and not any(is_truncated(folder / name) for name in OUTPUTS)


def _load(folder: Path) -> GuestImage | None:
    try:
        facts = json.loads((folder / "image.json").read_text())
    except (OSError, ValueError):
        return None
    if not isinstance(facts, dict) or "key" not in facts or not _is_complete(folder, facts):
        return None
    return GuestImage(
        key=facts["key"],
        rootfs=folder / "rootfs.ext4",
        qemu_kernel=folder / "vmlinuz",
        qemu_initrd=folder / "initrd",
        packages=folder / "packages.txt",
        facts=facts,
    )


def _folder(key: str) -> Path:
    return cache_dir() / "images" / key


def find_image(guest: Guest = PLAIN) -> GuestImage | None:
    """The finished image of today's recipe for ``guest``, if it is in the cache. Raises ImageError: see
    ``recipe_key``."""
    return _load(_folder(recipe_key(guest)))


def ensure_image(progress: Callable[[str], None] = print, guest: Guest = PLAIN) -> GuestImage:
    """The image of today's recipe for ``guest``; built (some minutes) unless it is in the cache.

    Raises:
        ImageError: it can't be built, and what to do.
    """
    if guest.image:
        return _own_disk(guest)
    if found := find_image(guest):
        return found
    key = recipe_key(guest)
    store = _folder(key).parent
    try:
        store.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ImageError(
            f"can't use the cache {store}: {error.strerror}; set FENCELINE_CACHE to another folder"
        ) from error
    with only_builder(store, progress, "the guest image"):
        if found := find_image(guest):  # somebody else built it while we waited
            return found
        _remove_stale(store, progress)
        _check_host(store)
        return _build(key, guest, store, progress)


def unpacked_programs(image: GuestImage) -> Path:
    """Return a folder with the /usr and /etc of ``image``, to run its programs without a machine or a mount.

    The first call unpacks it into the image's folder (some seconds, 750 MiB).

    Raises:
        ImageError: If the image cannot be unpacked.
        OSError: If the image's folder cannot be written.
    """
    folder = image.folder / "programs"
    if folder.is_dir():
        return folder
    with only_builder(image.folder, lambda _: None, "the image's programs"):
        if not folder.is_dir():
            draft = image.folder / f"{STALE}programs"
            remove_tree(draft)
            draft.mkdir()
            done = subprocess.run(["debugfs", "-R", "rdump /usr /etc /bin /sbin /lib /lib64 .", str(image.rootfs)],
                                  cwd=draft, env={"PATH": search_path()}, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, check=False)
            # debugfs always exits with 0. An ordinary user cannot keep the owners, and does not need them.
            errors = [line for line in done.stderr.splitlines()[1:] if "changing ownership" not in line]
            if errors:
                remove_tree(draft)
                raise ImageError(f"can't unpack the guest image {image.rootfs}: {errors[0]}")
            remove_tree(draft / "usr/lib/modules")
            draft.rename(folder)
    return folder


def _own_disk(guest: Guest) -> GuestImage:
    """A disk of the user's own. Its key goes by its size and when it was written: what is in it are many GiB."""
    path = Path(guest.image).expanduser().absolute()
    if guest.debs:
        raise ImageError(f"guest.image: packages can't be laid over {path}: install them in it, or leave --deb out")
    try:
        with path.open("rb") as file:
            header = file.read(80)
        told = path.stat()
    except OSError as error:
        raise ImageError(f"guest.image: {path}: {error.strerror}; name a disk, qcow2 or raw, that boots by itself: see "
                         "docs/own-image.md") from error
    form = "qcow2" if header.startswith(_QCOW2) else "raw"
    if form == "qcow2" and _names_other_file(header):
        raise ImageError(f"guest.image: {path} has a backing file or an external data file, through which the guest "
                         "would read a host file; if you trust it, make it self-contained: qemu-img convert -O qcow2")
    key = hashlib.sha256(f"{path.name}\0{told.st_size}\0{told.st_mtime_ns}".encode()).hexdigest()[:16]
    return GuestImage(key, path, None, None, None, {"format": form})


def _names_other_file(header: bytes) -> bool:
    """Return whether a qcow2 header has a backing file or an external data file (QEMU, docs/interop/qcow2)."""
    version, backing_file_offset, incompatible_features = (
        int.from_bytes(field, "big") for field in (header[4:8], header[8:16], header[72:80]))
    return backing_file_offset != 0 or (version >= 3 and bool(incompatible_features & _EXTERNAL_DATA_FILE))


@contextlib.contextmanager
def only_builder(store: Path, progress: Callable[[str], None], what: str) -> Iterator[None]:
    """One builder at a time; the kernel drops the lock of a builder that died."""
    with (store / "lock").open("a+") as handle:
        if not lock.try_lock(handle.fileno()):
            progress(f"another process is building {what}: waiting for it")
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def _remove_stale(store: Path, progress: Callable[[str], None]) -> None:
    """Remove what interrupted builds left; safe, as we hold the lock."""
    for folder in store.glob(f"{STALE}*"):
        progress(f"removing {folder.name}, left by an interrupted build")
        remove_tree(folder)


def _mounts_below(folder: Path) -> list[Path]:
    """Mount points in the folder, innermost first."""
    lines = Path("/proc/self/mountinfo").read_text().splitlines()
    # The kernel writes a space in a path as \040, and so on.
    points = [re.sub(r"\\([0-7]{3})", lambda m: chr(int(m[1], 8)), line.split()[4]) for line in lines]
    return sorted((Path(p) for p in points if Path(p).is_relative_to(folder.resolve())), reverse=True)


def remove_tree(folder: Path) -> None:
    """Remove a build's folder, never what is mounted in it.

    mmdebstrap mounts the host's own /dev/shm, writable, into the new root. A build has a mount namespace of
    its own, so none of that should be seen here; if it is, deleting would empty the host's.

    Raises:
        ImageError: something is mounted in it.
    """
    if mounted := _mounts_below(folder):
        raise ImageError(
            f"won't remove {folder}: something is mounted in it ({mounted[-1]}); "
            f"unmount it first: umount {' '.join(str(m) for m in mounted)}"
        )
    # A mount that appears meanwhile is not entered either.
    remove_folder(folder)


def _check_host(store: Path) -> None:
    needed = {
        "mmdebstrap": "mmdebstrap",
        "patchelf": "patchelf",
        "mkfs.ext4": "e2fsprogs",
        "apt-get": "apt",
    }
    missing = sorted({package for tool, package in needed.items() if not shutil.which(tool, path=search_path())})
    if missing:
        raise ImageError(
            "can't build the guest image: not installed: "
            f"{', '.join(missing)}; try: apt-get install {' '.join(missing)}"
        )
    require_sandbox()
    if rootless.has_no_network():
        raise ImageError("this needs a guest image that is not in the cache; build it beforehand: fenceline image "
                         "build (with the topology's name, where that says its guest)")
    free = shutil.disk_usage(store).free
    if free < SPACE_NEEDED:
        raise ImageError(
            f"can't build the guest image: {free / 2**30:.1f} GiB free in {store}, "
            f"{SPACE_NEEDED / 2**30:.0f} GiB needed; make room, or set FENCELINE_CACHE"
        )
    if os.geteuid() != 0 or (rootless.is_inside() and not rootless.has_subordinate_ids()):
        raise ImageError(
            "building the guest image needs root, or several user ids of your own (apt-get install uidmap, and a line "
            "for you in /etc/subuid and /etc/subgid); or build it once as root, with "
            f"FENCELINE_CACHE={cache_dir()} in the environment"
        )
    try:
        debian_source(read_host())
    except HostError as error:
        raise ImageError(f"can't build the guest image: {error}") from error


def _build(key: str, guest: Guest, store: Path, progress: Callable[[str], None]) -> GuestImage:
    begun = HOST_CLOCK.now()
    work = Path(tempfile.mkdtemp(prefix=STALE, dir=store))
    log = store / f"{key}.log"  # outlives a failed build
    log.write_text("")
    final = _folder(key)
    try:
        progress(f"building the guest image {key}, {guest.release} (once, some minutes); log: {log}")
        result = work / "result"
        result.mkdir()
        kernels = [kind.install_kernel(result, final, log, progress) for kind in kinds_with(BootsOwnKernel).values()]
        make_rootfs(work, result, kernels, log, progress, guest)
        facts = {
            "key": key,
            "guest": guest.model_dump(mode="json", exclude_defaults=True),
            **{name: fact for kernel in kernels for name, fact in kernel.facts.items()},
            "sizes": file_sizes(result, OUTPUTS),
            "build_seconds": round(HOST_CLOCK.now() - begun, 1),
        }
        (result / "image.json").write_text(json.dumps(facts, indent=2) + "\n")
        for kernel in kernels:
            shutil.rmtree(kernel.modules)  # they are in the root file system
        result.chmod(0o755)
        # On disk before it can be found: a power cut must not leave a hollow image with a good name.
        for path in result.iterdir():
            if path.is_file():
                _flush(path)
        if final.exists():  # incomplete, else it would have been found
            remove_tree(final)
        result.rename(final)
    except ImageError:
        raise
    except HostError as error:
        raise ImageError(str(error)) from error
    except OSError as error:
        raise ImageError(f"can't build the guest image: {error}; log: {log}") from error
    finally:
        remove_tree(work)
    progress(f"guest image ready after {HOST_CLOCK.now() - begun:.0f} s: {final}")
    image = _load(final)
    assert image is not None
    return image


def _flush(path: Path) -> None:
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
