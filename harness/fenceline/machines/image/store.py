"""Lists, locks and prunes the finished images in the cache."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import struct
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from fenceline.core import lock
from fenceline.core.places import cache_dir
from fenceline.machines.image.guest_image import GuestImage, ImageError, builder_lock, remove_tree

_FLOCK = "hhqqi"  # struct flock of a 64-bit Linux: type, whence, start, length, pid


@dataclass(frozen=True)
class CachedImage:
    """An image in the cache.

    Attributes:
        size: Its disk usage in bytes.
        used_ns: When a cluster last used it, in ns since the epoch.
        keep_reason: Why it must stay, or an empty string if it may be pruned.
    """

    key: str
    folder: Path
    release: str
    size: int
    used_ns: int
    keep_reason: str


@contextlib.contextmanager
def using_image(image: GuestImage) -> Iterator[None]:
    """Protect ``image`` from pruning during the block. The kernel releases the lock if the process dies.

    Raises:
        ImageError: If the image has just been pruned.
    """
    if image.boots_itself:  # a user-supplied disk is not in the cache
        yield
        return
    folder = image.folder
    try:
        fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as error:
        raise ImageError(f"the guest image {folder}: {error.strerror}; was it just pruned? try again") from error
    try:
        fcntl.flock(fd, fcntl.LOCK_SH)
        if not (folder / "image.json").is_file():
            raise ImageError(f"the guest image {image.key} was just pruned: try again")
        with contextlib.suppress(OSError):  # the cache may belong to another user and be read-only
            os.utime(folder / "image.json")
        yield
    finally:
        os.close(fd)


def is_in_use(folder: Path) -> bool:
    """Return whether a cluster has locked the image in ``folder``, or orphaned machines still have its disk open."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if not lock.try_lock(fd):
            return True
    finally:
        os.close(fd)
    # UML and QEMU lock the base file of their disks.
    return any(_is_locked(path) for path in folder.glob("*.ext4"))


def _is_locked(path: Path) -> bool:
    with path.open("rb") as disk:
        lock_info = fcntl.fcntl(disk, fcntl.F_GETLK, struct.pack(_FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    return struct.unpack(_FLOCK, lock_info)[0] != fcntl.F_UNLCK


def list_images(wanted: Collection[str]) -> list[CachedImage]:
    """Return the cached images, most recently used first.

    An image gets a ``keep_reason`` if it is in use or its key is in ``wanted``, the images that the current
    project's topologies need ("wanted here").
    """
    images = []
    for metadata_file in (cache_dir() / "images").glob("*/image.json"):
        folder = metadata_file.parent
        try:
            metadata = json.loads(metadata_file.read_text())
            used_ns = metadata_file.stat().st_mtime_ns
        except (OSError, ValueError):
            continue
        keep_reason = "wanted here" if folder.name in wanted else "in use" if is_in_use(folder) else ""
        images.append(
            CachedImage(
                folder.name,
                folder,
                metadata.get("guest", {}).get("release", "bookworm"),
                disk_usage(folder),
                used_ns,
                keep_reason,
            )
        )
    return sorted(images, key=lambda image: (-image.used_ns, image.key))


def disk_usage(folder: Path) -> int:
    """Return the bytes that ``folder`` occupies on disk. The file systems in it are sparse files."""
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


def prune(images: Collection[CachedImage]) -> list[CachedImage]:
    """Remove the ``images`` that need not be kept, and return them. An image that has come into use is skipped.

    Raises:
        ImageError: If something is mounted in one of them.
    """
    removed = []
    with builder_lock(cache_dir() / "images", lambda _: None, "an image"):
        for image in images:
            if not image.keep_reason and image.folder.is_dir() and not is_in_use(image.folder):
                # Invalidate the image first, so that nothing finds it half removed.
                (image.folder / "image.json").unlink(missing_ok=True)
                remove_tree(image.folder)
                image.folder.with_suffix(".log").unlink(missing_ok=True)
                removed.append(image)
    return removed
