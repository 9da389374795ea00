"""The guest image: a Debian root file system with its kernel and the drivers' kernels, built once and cached.

The folder ``recipe/`` determines the image's contents. A hash of that folder is the image's key, so a changed recipe
gives a new image. A build runs in a temporary folder in the cache and becomes visible through one rename.

The recipe's large packages are in optional groups. In this module, ``groups`` names those that a topology needs,
and None means all. A build starts from the largest cached layer and keeps its groups, so each image of a guest contains
the earlier ones. A topology uses the smallest that has its groups, which therefore stays the same.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import itertools
import json
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.core import lock
from fenceline.core.cache import file_sizes, has_sizes, is_truncated
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.paths import confined, remove_folder
from fenceline.core.places import cache_dir, search_path
from fenceline.host import rootless
from fenceline.host.sandbox import require_sandbox
from fenceline.machines.image import debugfs
from fenceline.machines.image.apt import require_apt
from fenceline.machines.image.cloud_image import find_cloud_image
from fenceline.machines.image.rootfs import (
    LAYER,
    OUTPUTS,
    RECIPE,
    ROOTFS_SIZE,
    ImageError,
    deb_files,
    make_rootfs,
    package_groups,
    release_files,
)
from fenceline.machines.kinds import BootsOwnKernel, kinds_with
from fenceline.model.guest import Guest

FORMAT = 1  # increase it when the layout of a finished image folder changes
SPACE_NEEDED = 6 * 2**30  # free bytes that a build needs in the cache
DRAFT_PREFIX = "build-"  # of the temporary folders of unfinished builds
DEFAULT_GUEST = Guest()


@dataclass(frozen=True)
class GuestImage:
    """A finished image. Its files are read-only. For a cloud image, only ``rootfs`` is set."""

    key: str  # hash of the recipe
    rootfs: Path  # raw ext4 file, the base of every node's disk; never written again
    qemu_kernel: Path | None  # vmlinuz for QEMU's direct kernel boot; None for a bootable disk
    qemu_initrd: Path | None
    packages: Path | None  # text, "package=version" of everything in the image
    facts: Mapping[str, Any] = field(default_factory=dict, hash=False)  # metadata recorded by the build
    base_folder: Path | None = None  # for a provisioned ``rootfs``: the folder of the image that it was made from

    @property
    def boots_itself(self) -> bool:
        """Whether this is a cloud image, which has its own boot loader and kernel."""
        return self.qemu_kernel is None

    def versions(self) -> dict[str, str]:
        """Return {package: version} for all packages known to be in the image."""
        lines = self.packages.read_text().splitlines() if self.packages else []
        return dict(line.partition("=")[::2] for line in lines)

    @property
    def folder(self) -> Path:
        """The folder that holds the image's files."""
        return self.base_folder or self.rootfs.parent


def _recipe_files() -> list[Path]:
    skip = {"__pycache__"}
    files = [path for path in RECIPE.rglob("*") if not skip & set(path.parts) and not path.is_dir()]
    return sorted(files, key=lambda path: path.relative_to(RECIPE).as_posix())


def recipe_key(guest: Guest = DEFAULT_GUEST) -> str:
    """Return the cache key of the image for ``guest`` with all groups of packages.

    It is a hash of the format, the release, the name and content of every recipe file, and the additions of ``guest``.
    Fields that ``guest`` leaves empty do not affect the key.

    Raises:
        ImageError: If a file that ``guest`` names does not exist.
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
        digest.update(f"kernel {name} {kind.recipe}\n".encode())
    for name in ("sources", "files", "run"):
        if value := getattr(guest, name):
            # Project files count by their name and hash, so that another checkout has the same key.
            text = json.dumps(value, default=lambda files: [Path(files.source).name, files.sha256])
            digest.update(f"{name} {text}\n".encode())
    return digest.hexdigest()[:16]


def _is_complete(folder: Path, facts: Mapping[str, Any]) -> bool:
    # A driver's kernel is in a folder named after the driver. Its size is not recorded, because patchelf changes it
    # when the cache moves.
    kernels = [folder / driver for driver in kinds_with(BootsOwnKernel)]
    if any(is_truncated(path) for kernel in kernels for path in (*kernel.glob("*"), *kernel.glob("lib/*"))):
        return False
    if "sizes" in facts:
        return has_sizes(folder, facts["sizes"])
    # The image was built before sizes were recorded.
    rootfs = folder / "rootfs.ext4"
    is_rootfs_truncated = rootfs.exists() and rootfs.stat().st_size < ROOTFS_SIZE
    return not is_rootfs_truncated and not any(is_truncated(folder / name) for name in OUTPUTS)


def load_image(folder: Path) -> GuestImage | None:
    """Return the image in ``folder``, or None if it is missing or incomplete."""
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


def _image_folder(key: str) -> Path:
    return cache_dir() / "images" / key


def _keys(guest: Guest, groups: Collection[str] | None) -> dict[frozenset[str], str]:
    """Return {its groups: its key} for each possible image of ``guest`` that has ``groups``, from the smallest."""
    complete_key, all_groups = recipe_key(guest), package_groups()
    optional = [] if groups is None else sorted(all_groups - set(groups))
    return {
        all_groups - set(omitted): (
            hashlib.sha256(f"{complete_key} without {omitted}".encode()).hexdigest()[:16] if omitted else complete_key
        )
        for count in range(len(optional), -1, -1)
        for omitted in itertools.combinations(optional, count)
    }


def find_image(guest: Guest = DEFAULT_GUEST, groups: Collection[str] | None = None) -> GuestImage | None:
    """Return the cached image of the current recipe for ``guest``, or None. Raise ImageError as ``recipe_key`` does."""
    return next(filter(None, (load_image(_image_folder(key)) for key in _keys(guest, groups).values())), None)


def find_any_image() -> GuestImage | None:
    """Return a cached image, if possible one without additions, or None. It suits a caller that needs the kernels."""
    others = map(load_image, sorted((cache_dir() / "images").glob("[0-9a-f]" * 16)))
    return find_image(DEFAULT_GUEST, ()) or next(filter(None, others), None)


def required_key(guest: Guest, groups: Collection[str] | None) -> str:
    """Return the key of the image that ``ensure_image`` would return. Raise ImageError as ``recipe_key`` does."""
    cached = find_image(guest, groups)
    return cached.key if cached else _plan(guest, groups).key


@dataclass(frozen=True)
class _Plan:
    """How to build an image: its ``key``, its ``groups``, and the layer that is its ``base``, if there is one."""

    key: str
    groups: frozenset[str]
    base: Path | None


def _plan(guest: Guest, groups: Collection[str] | None) -> _Plan:
    wanted, base = package_groups() if groups is None else package_groups() & set(groups), None
    # A guest's own sources may have other versions of the packages in a layer.
    candidates = {} if guest.sources else _keys(Guest(release=guest.release), ())
    for cached_groups, key in reversed(candidates.items()):
        if (_image_folder(key) / LAYER).is_file() and (image := load_image(_image_folder(key))):
            wanted |= cached_groups
            # The image stays valid without its layer, which only makes later builds faster.
            if (sizes := image.facts.get("layer")) and has_sizes(image.folder, sizes):
                base = image.folder / LAYER
                break
    return _Plan(_keys(guest, wanted)[wanted], wanted, base)


def ensure_image(
    progress: Callable[[str], None] = print, guest: Guest = DEFAULT_GUEST, groups: Collection[str] | None = None
) -> GuestImage:
    """Return the image of the current recipe for ``guest``, and build it (some minutes) unless it is cached.

    Raises:
        ImageError: If it cannot be built. The message gives the remedy.
    """
    if guest.image:
        path, disk_format = find_cloud_image(guest, progress)
        facts = {"format": disk_format, "firmware": guest.firmware}
        return GuestImage(guest.image_key(), path, None, None, None, facts)
    if cached := find_image(guest, groups):
        return cached
    store = cache_dir() / "images"
    try:
        store.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ImageError(
            f"can't use the cache {store}: {error.strerror}; set FENCELINE_CACHE to another folder"
        ) from error
    with builder_lock(store, progress, "the guest image"):
        if cached := find_image(guest, groups):  # another process built it during the wait
            return cached
        _remove_stale(store, progress)
        _check_host(store)
        return _build(_plan(guest, groups), guest, store, progress)


def unpacked_programs(image: GuestImage) -> Path:
    """Return a folder with the /usr and /etc of ``image``, to run its programs without a machine or a mount.

    The first call unpacks it into the image's folder (some seconds, 750 MiB).

    Raises:
        FencelineError: If the image cannot be unpacked.
        OSError: If the image's folder cannot be written.
    """
    folder = image.folder / "programs"
    if folder.is_dir():
        return folder
    with builder_lock(image.folder, lambda _: None, "the image's programs"):
        if not folder.is_dir():
            draft = image.folder / f"{DRAFT_PREFIX}programs"
            remove_tree(draft)
            if errors := debugfs.extract(image.rootfs, ("/usr", "/etc", "/bin", "/sbin", "/lib", "/lib64"), draft):
                remove_tree(draft)
                raise ImageError(f"can't unpack the guest image {image.rootfs}: {errors[0]}")
            remove_tree(confined(draft, "usr/lib/modules"))
            draft.rename(folder)
    return folder


@contextlib.contextmanager
def builder_lock(store: Path, progress: Callable[[str], None], artifact: str) -> Iterator[None]:
    """Allow one builder at a time in ``store``. The kernel releases the lock of a builder that dies."""
    with (store / "lock").open("a+") as handle:
        if not lock.try_lock(handle.fileno()):
            progress(f"another process is building {artifact}: waiting for it")
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def _remove_stale(store: Path, progress: Callable[[str], None]) -> None:
    """Remove the folders of interrupted builds. The caller must hold the builder lock."""
    for folder in store.glob(f"{DRAFT_PREFIX}*"):
        progress(f"removing {folder.name}, left by an interrupted build")
        remove_tree(folder)


def _mounts_below(folder: Path) -> list[Path]:
    """Return the mount points in ``folder``, innermost first."""
    lines = Path("/proc/self/mountinfo").read_text().splitlines()
    # The kernel writes a space in a path as \040, and so on.
    points = [re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), line.split()[4]) for line in lines]
    return sorted((Path(path) for path in points if Path(path).is_relative_to(folder.resolve())), reverse=True)


def remove_tree(folder: Path) -> None:
    """Remove a build's folder, but never anything that is mounted in it.

    mmdebstrap mounts the host's /dev/shm, writable, into the new root. A build has a private mount namespace, so that
    mount should not be visible here. If it were, deleting the folder would empty the host's /dev/shm.

    Raises:
        ImageError: If something is mounted in the folder.
    """
    if mounted := _mounts_below(folder):
        raise ImageError(
            f"won't remove {folder}: something is mounted in it ({mounted[-1]}); "
            f"unmount it first: umount {' '.join(str(mount_point) for mount_point in mounted)}"
        )
    # remove_folder also does not descend into a mount that appears in the meantime.
    remove_folder(folder)


def _check_host(store: Path) -> None:
    require_apt()
    needed = {
        "mmdebstrap": "mmdebstrap",
        "patchelf": "patchelf",
        "mkfs.ext4": "e2fsprogs",
    }
    missing = sorted({package for tool, package in needed.items() if not shutil.which(tool, path=search_path())})
    if missing:
        raise ImageError(
            "can't build the guest image: not installed: "
            f"{', '.join(missing)}; try: apt-get install {' '.join(missing)}"
        )
    require_sandbox()
    if rootless.has_no_network():
        raise ImageError(
            "this needs a guest image that is not in the cache; build it first: fenceline image build --project "
            "(or with the topology's name, and with any --release or --deb of this run)"
        )
    free = shutil.disk_usage(store).free
    if free < SPACE_NEEDED:
        raise ImageError(
            f"can't build the guest image: {free / 2**30:.1f} GiB free in {store}, {SPACE_NEEDED / 2**30:.0f} GiB "
            "needed; free some space, or set FENCELINE_CACHE"
        )
    if os.geteuid() != 0 or (rootless.is_inside() and not rootless.has_subordinate_ids()):
        raise ImageError(
            "building the guest image needs root, or subordinate user ids (apt-get install uidmap, and add a line "
            "for your user to /etc/subuid and /etc/subgid); or build it once as root, with "
            f"FENCELINE_CACHE={cache_dir()} in the environment"
        )


def _build(plan: _Plan, guest: Guest, store: Path, progress: Callable[[str], None]) -> GuestImage:
    key, start_s = plan.key, HOST_CLOCK.now()
    work_folder = Path(tempfile.mkdtemp(prefix=DRAFT_PREFIX, dir=store))
    log = store / f"{key}.log"  # outlives a failed build
    log.write_text("")
    final_folder = _image_folder(key)
    try:
        progress(f"building the guest image {key}, {guest.release} (once, a few minutes); log: {log}")
        result_folder = work_folder / "result"
        result_folder.mkdir()
        kinds = kinds_with(BootsOwnKernel).values()
        with ThreadPoolExecutor(1) as background:  # dpkg uses only one core
            fetched = background.submit(
                lambda: [kind.install_kernel(result_folder, final_folder, log, progress) for kind in kinds]
            )
            make_rootfs(work_folder, result_folder, fetched.result, log, progress, guest, plan.groups, plan.base)
        kernels = fetched.result()
        facts = {
            "key": key,
            "guest": guest.model_dump(mode="json", exclude_defaults=True),
            "groups": sorted(plan.groups),
            **{name: fact for kernel in kernels for name, fact in kernel.facts.items()},
            "sizes": file_sizes(result_folder, OUTPUTS),
            "layer": file_sizes(result_folder, [LAYER]) if (result_folder / LAYER).exists() else None,
            "build_seconds": round(HOST_CLOCK.now() - start_s, 1),
        }
        (result_folder / "image.json").write_text(json.dumps(facts, indent=2) + "\n")
        for kernel in kernels:
            shutil.rmtree(kernel.modules)  # they are in the root file system
        result_folder.chmod(0o755)
        # Flush before the rename, so that a power cut cannot leave an incomplete image under a valid name.
        for path in result_folder.iterdir():
            if path.is_file():
                _flush(path)
        if final_folder.exists():  # it is incomplete, or find_image would have returned it
            remove_tree(final_folder)
        result_folder.rename(final_folder)
    except ImageError:
        raise
    except HostError as error:
        raise ImageError(str(error)) from error
    except OSError as error:
        raise ImageError(f"can't build the guest image: {error}; log: {log}") from error
    finally:
        remove_tree(work_folder)
    progress(f"guest image ready after {HOST_CLOCK.now() - start_s:.0f} s: {final_folder}")
    image = load_image(final_folder)
    assert image is not None
    return image


def _flush(path: Path) -> None:
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
