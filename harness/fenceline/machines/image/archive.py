"""Moves guest images and the virtual driver's kernel between the caches of two hosts, as one zip file.

The archive has the cache's own layout (``images/KEY/...``, ``kernels/NAME/...``), and a manifest with the SHA-256
checksum of every file. The checksums detect damage. They do not show who made the archive.
"""

from __future__ import annotations

import hashlib
import os
import re
import tempfile
import zipfile
import zlib
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import IO, Annotated

from pydantic import BaseModel, StringConstraints, ValidationError

from fenceline.core.errors import FencelineError, HostError
from fenceline.core.paths import replacing
from fenceline.core.places import cache_dir
from fenceline.machines.image.guest_image import (
    DRAFT_PREFIX,
    GuestImage,
    builder_lock,
    load_image,
    recipe_key,
    remove_tree,
)
from fenceline.machines.image.rootfs import OUTPUTS
from fenceline.machines.image.store import using_image
from fenceline.machines.kinds import BootsOwnKernel, kernel_compiler, kinds_with

MANIFEST = "manifest.json"
_CHUNK_BYTES = 2**16  # a chunk of zeros becomes a hole in the unpacked file
_MAX_MANIFEST_BYTES = 2**20
_NAME = r"\w[\w.+~:-]*"  # cannot be "..", and covers Debian's version numbers
_Entry = Annotated[str, StringConstraints(pattern=re.compile(rf"\A(images|kernels)/{_NAME}\Z", re.ASCII))]
_File = Annotated[str, StringConstraints(pattern=re.compile(rf"\A{_NAME}(/{_NAME}){{0,4}}\Z", re.ASCII))]


class ArchiveError(FencelineError):
    """The file is not a cache archive, is damaged, or does not fit this version of Fenceline."""

    status = 2


class Manifest(BaseModel):
    """The contents of an archive.

    Attributes:
        recipes: The output of `fenceline image key` and `fenceline kernel key` on the exporting host.
        entries: {folder in the cache: {file in that folder: SHA-256 in hex}}.
    """

    recipes: dict[str, str]
    entries: dict[_Entry, dict[_File, str]]


def _recipes() -> dict[str, str]:
    return {"image": recipe_key(), "kernel": kernel_compiler().kernel_key()}


def export_cache(archive: Path, images: Iterable[GuestImage], progress: Callable[[str], None]) -> list[str]:
    """Write ``images`` and, if it is built, the virtual driver's kernel to ``archive``. Return the entries' names.

    Raises:
        HostError: If a file cannot be read or written. An earlier file at ``archive`` is then unchanged.
    """
    manifest = Manifest(recipes=_recipes(), entries={})

    def add(folder: Path, files: Iterable[Path]) -> None:
        entry = folder.relative_to(cache_dir()).as_posix()
        progress(f"packing {entry}")
        checksums = manifest.entries[entry] = {}
        for path in sorted(filter(Path.is_file, files)):
            name = path.relative_to(folder).as_posix()
            zipped.write(path, f"{entry}/{name}")
            with path.open("rb") as file:
                checksums[name] = hashlib.file_digest(file, "sha256").hexdigest()

    try:
        archive.parent.mkdir(parents=True, exist_ok=True)
        with (
            replacing(archive) as partial,
            zipfile.ZipFile(partial, "w", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as zipped,
        ):
            for image in images:
                with using_image(image):
                    add(image.folder, _built_files(image))
            if kernel := kernel_compiler().compiled_kernel():
                add(kernel.binary.parent, kernel.binary.parent.iterdir())
            zipped.writestr(MANIFEST, manifest.model_dump_json(indent=2))
    except OSError as error:
        raise HostError(f"can't write {archive}: {error}") from error
    return list(manifest.entries)


def _built_files(image: GuestImage) -> list[Path]:
    """Return the files that the build of ``image`` made. Others in its folder are derived from these on first use."""
    kernels = [path for driver in kinds_with(BootsOwnKernel) for path in (image.folder / driver).rglob("*")]
    return [*(image.folder / name for name in (*OUTPUTS, "image.json")), *kernels]


def import_cache(archive: Path, progress: Callable[[str], None]) -> dict[str, bool]:
    """Unpack ``archive`` into the cache. Each entry appears completely or not at all.

    An entry that the cache already has is kept, because saved runs replay only with the build that they ran on.

    Returns:
        {entry: whether it was added}.

    Raises:
        ArchiveError: If ``archive`` cannot be read or used.
        HostError: If the cache cannot be written.
    """
    try:
        zipped = zipfile.ZipFile(archive)
    except (OSError, zipfile.BadZipFile) as error:
        reason = error.strerror if isinstance(error, OSError) else "not a zip file, or cut short"
        raise ArchiveError(f"{archive}: {reason}; name a file from `fenceline cache export`") from error
    try:
        with zipped:
            manifest = _read_manifest(archive, zipped)
            return {entry: _add_entry(zipped, entry, files, progress) for entry, files in manifest.entries.items()}
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError) as error:
        raise ArchiveError(f"{archive} is damaged: {error}; copy or export it again") from error
    except OSError as error:
        raise HostError(
            f"can't unpack into {cache_dir()}: {error.strerror}; free some space, or set FENCELINE_CACHE"
        ) from error


def _read_manifest(archive: Path, zipped: zipfile.ZipFile) -> Manifest:
    try:
        with _open_member(zipped, MANIFEST) as file:
            manifest = Manifest.model_validate_json(file.read(_MAX_MANIFEST_BYTES))
    except (zipfile.BadZipFile, ValidationError) as error:
        raise ArchiveError(f"{archive} has no valid {MANIFEST}; name a file from `fenceline cache export`") from error
    if manifest.recipes != _recipes():
        raise ArchiveError(
            f"{archive} is from a version of Fenceline with another guest image or kernel; "
            "install the same version on both hosts, and export it again"
        )
    return manifest


def _open_member(zipped: zipfile.ZipFile, name: str) -> IO[bytes]:
    try:
        return zipped.open(name)
    except (KeyError, RuntimeError) as error:  # it is missing, or encrypted
        raise zipfile.BadZipFile(f"{name} cannot be read") from error


def _is_cached(folder: Path) -> bool:
    if folder.parent.name == "images":
        return load_image(folder) is not None
    return kernel_compiler().compiled_kernel() is not None


def _add_entry(zipped: zipfile.ZipFile, entry: str, files: Mapping[str, str], progress: Callable[[str], None]) -> bool:
    """Unpack one folder of the cache and return True, or return False if the cache has it already."""
    folder = cache_dir() / entry
    folder.parent.mkdir(parents=True, exist_ok=True)
    with builder_lock(folder.parent, progress, entry):
        if _is_cached(folder):
            return False
        progress(f"unpacking {entry}")
        for leftover in folder.parent.glob(f"{DRAFT_PREFIX}*"):  # of a killed build or import
            remove_tree(leftover)
        draft = Path(tempfile.mkdtemp(prefix=DRAFT_PREFIX, dir=folder.parent))
        try:
            for name, checksum in files.items():
                _unpack_file(zipped, f"{entry}/{name}", draft / name, checksum)
            for subfolder in filter(Path.is_dir, (draft, *draft.rglob("*"))):
                subfolder.chmod(0o755)  # regardless of the umask: the machines run as another user
            remove_tree(folder)  # an incomplete copy
            draft.rename(folder)
        finally:
            remove_tree(draft)
    return True


def _unpack_file(zipped: zipfile.ZipFile, member: str, path: Path, checksum: str) -> None:
    """Write ``member`` to ``path`` as a sparse regular file, whatever type the archive gives it."""
    digest, zeros = hashlib.sha256(), bytes(_CHUNK_BYTES)
    path.parent.mkdir(parents=True, exist_ok=True)
    with _open_member(zipped, member) as source, path.open("xb") as target:
        while chunk := source.read(_CHUNK_BYTES):
            digest.update(chunk)
            if chunk == zeros:
                target.seek(len(chunk), os.SEEK_CUR)
            else:
                target.write(chunk)
        target.truncate()
        os.fsync(target.fileno())
    if digest.hexdigest() != checksum:
        raise zipfile.BadZipFile(f"the checksum of {member} is wrong")
    mode = zipped.getinfo(member).external_attr >> 16  # zip keeps the Unix mode in the upper half
    path.chmod(0o444 | mode & 0o311)  # never setuid, and never writable by others
