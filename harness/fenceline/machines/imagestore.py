"""The finished images in the cache: which there are, who uses them, and which may go."""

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
from fenceline.machines.image import GuestImage, ImageError, only_builder, remove_tree

_FLOCK = "hhqqi"  # struct flock of a 64-bit Linux: type, whence, start, length, pid


@dataclass(frozen=True)
class Stored:
    """An image in the cache. ``size``: bytes that it takes on the disk; ``used_ns``: when it was last held by a
    cluster (ns since the epoch); ``kept`` is why it stays, "" if it may go."""

    key: str
    folder: Path
    release: str
    size: int
    used_ns: int
    kept: str


@contextlib.contextmanager
def held(image: GuestImage) -> Iterator[None]:
    """For as long as this lasts nobody prunes ``image``; the kernel lets go of it for a process that dies.

    Raises:
        ImageError: it was removed a moment ago.
    """
    if image.boots_itself:  # it is the user's
        yield
        return
    folder = image.rootfs.parent
    try:
        fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as error:
        raise ImageError(f"the guest image {folder}: {error.strerror}; was it just pruned? try again") from error
    try:
        fcntl.flock(fd, fcntl.LOCK_SH)
        if not (folder / "image.json").is_file():
            raise ImageError(f"the guest image {image.key} was just pruned: try again")
        with contextlib.suppress(OSError):  # somebody else's, which we may only read
            os.utime(folder / "image.json")
        yield
    finally:
        os.close(fd)


def is_in_use(folder: Path) -> bool:
    """Whether a cluster holds the image in ``folder``, or machines that outlived theirs have its disk open."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if not lock.try_lock(fd):
            return True
    finally:
        os.close(fd)
    # UML and QEMU lock the file that is the base of their disks
    return any(_is_locked(path) for path in folder.glob("*.ext4"))


def _is_locked(path: Path) -> bool:
    with path.open("rb") as disk:
        told = fcntl.fcntl(disk, fcntl.F_GETLK, struct.pack(_FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    return struct.unpack(_FLOCK, told)[0] != fcntl.F_UNLCK


def survey(wanted: Collection[str]) -> list[Stored]:
    """The images in the cache, the one that was used last first. Those whose keys are ``wanted`` are kept, and those
    that are in use."""
    found = []
    for record in (cache_dir() / "images").glob("*/image.json"):
        folder = record.parent
        try:
            facts = json.loads(record.read_text())
            used_ns = record.stat().st_mtime_ns
        except (OSError, ValueError):
            continue
        kept = "wanted here" if folder.name in wanted else "in use" if is_in_use(folder) else ""
        found.append(Stored(folder.name, folder, facts.get("guest", {}).get("release", "bookworm"), size_of(folder),
                            used_ns, kept))
    return sorted(found, key=lambda one: (-one.used_ns, one.key))


def size_of(folder: Path) -> int:
    """Bytes that ``folder`` takes on the disk: file systems in it are sparse."""
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


def prune(images: Collection[Stored]) -> list[Stored]:
    """Removes those of ``images`` that need not be kept; returns what was removed: not what somebody began to use
    meanwhile.

    Raises:
        ImageError: something is mounted in one of them.
    """
    removed = []
    with only_builder(cache_dir() / "images", lambda _: None, "an image"):
        for image in images:
            if not image.kept and image.folder.is_dir() and not is_in_use(image.folder):
                # first of all it is none any more
                (image.folder / "image.json").unlink(missing_ok=True)
                remove_tree(image.folder)
                image.folder.with_suffix(".log").unlink(missing_ok=True)
                removed.append(image)
    return removed
