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
from dataclasses import dataclass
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
from fenceline.machines.image.rootfs import OUTPUTS, ROOTFS_SIZE
from fenceline.machines.image.store import using_image
from fenceline.machines.kinds import BootsOwnKernel, kernel_compiler, kinds_with

MANIFEST = "manifest.json"
_CHUNK_BYTES = 2**16  # a chunk of zeros becomes a hole in the unpacked file
_MAX_MANIFEST_BYTES = 2**20
_MAX_ENTRY_BYTES = ROOTFS_SIZE + 2**29  # the kernels beside a root file system have less than 100 MiB
_MAX_EXPANSION = 30  # bytes on disk for each byte of the archive; a real image has about 3
_IMAGE_FILES = (*OUTPUTS, "image.json")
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
    return [*(image.folder / name for name in _IMAGE_FILES), *kernels]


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
        raise ArchiveError(f"{archive}: {reason}; name a file from `fenceline image export`") from error
    try:
        with zipped:
            manifest = _read_manifest(archive, zipped)
            _check_contents(zipped, manifest)
            unpacker = _Unpacker(zipped, _MAX_EXPANSION * archive.stat().st_size + 2**20)
            return {entry: _add_entry(unpacker, entry, files, progress) for entry, files in manifest.entries.items()}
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
        raise ArchiveError(f"{archive} has no valid {MANIFEST}; name a file from `fenceline image export`") from error
    if manifest.recipes != _recipes():
        raise ArchiveError(
            f"{archive} is from a version of Fenceline with another guest image or kernel; "
            "install the same version on both hosts, and export it again"
        )
    return manifest


def _check_contents(zipped: zipfile.ZipFile, manifest: Manifest) -> None:
    """Raise BadZipFile if the archive has a name or a size that ``export_cache`` would not write."""
    sizes = {member.filename: member.file_size for member in zipped.infolist()}  # zipfile reads no more than these
    expected = {MANIFEST}
    for entry, files in manifest.entries.items():
        if not re.fullmatch(rf"images/[0-9a-f]{{16}}|kernels/\d.*{re.escape(manifest.recipes['kernel'])}", entry):
            raise zipfile.BadZipFile(f"{entry} does not belong in a cache")
        members = {f"{entry}/{name}" for name in files if _is_built_file(entry, name)}
        if sum(sizes.get(member, 0) for member in members) > _MAX_ENTRY_BYTES:
            raise zipfile.BadZipFile(f"{entry} is too large: the limit is {_MAX_ENTRY_BYTES / 2**30:g} GiB")
        expected |= members
    if unexpected := sizes.keys() - expected:
        raise zipfile.BadZipFile(f"{min(unexpected)} does not belong in a cache")


def _is_built_file(entry: str, name: str) -> bool:
    subfolder, is_nested, _ = name.partition("/")
    if entry.startswith("kernels/"):
        return not is_nested
    return subfolder in kinds_with(BootsOwnKernel) if is_nested else name in _IMAGE_FILES


def _open_member(zipped: zipfile.ZipFile, name: str) -> IO[bytes]:
    try:
        # zipfile expands a block of bzip2 or LZMA in memory at once, whatever its size.
        if zipped.getinfo(name).compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            raise zipfile.BadZipFile(f"{name} has an unsupported compression")
        return zipped.open(name)
    except (KeyError, RuntimeError) as error:  # it is missing, or encrypted
        raise zipfile.BadZipFile(f"{name} cannot be read") from error


def _is_cached(folder: Path) -> bool:
    if folder.parent.name == "images":
        image = load_image(folder)
        return image is not None and image.key == folder.name and all((folder / name).exists() for name in OUTPUTS)
    return kernel_compiler().compiled_kernel() is not None


def _add_entry(unpacker: _Unpacker, entry: str, files: Mapping[str, str], progress: Callable[[str], None]) -> bool:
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
                unpacker.unpack(f"{entry}/{name}", draft / name, checksum)
            for subfolder in filter(Path.is_dir, (draft, *draft.rglob("*"))):
                subfolder.chmod(0o755)  # regardless of the umask: the machines run as another user
            remove_tree(folder)  # an incomplete copy
            draft.rename(folder)
            if not _is_cached(folder):
                remove_tree(folder)
                raise zipfile.BadZipFile(f"{entry} is incomplete")
        finally:
            remove_tree(draft)
    return True


@dataclass
class _Unpacker:
    """Writes the files of an archive, which together may take ``remaining_bytes`` on disk."""

    zipped: zipfile.ZipFile
    remaining_bytes: int

    def unpack(self, member: str, path: Path, checksum: str) -> None:
        """Write ``member`` to ``path`` as a sparse regular file, whatever type the archive gives it."""
        digest, zeros = hashlib.sha256(), bytes(_CHUNK_BYTES)
        path.parent.mkdir(parents=True, exist_ok=True)
        with _open_member(self.zipped, member) as source, path.open("xb") as target:
            while chunk := source.read(_CHUNK_BYTES):
                digest.update(chunk)
                if chunk == zeros:
                    target.seek(len(chunk), os.SEEK_CUR)
                else:
                    self.remaining_bytes -= target.write(chunk)
                if self.remaining_bytes < 0:
                    raise zipfile.BadZipFile(f"{member} is too large: over {_MAX_EXPANSION} times the archive's size")
            target.truncate()
            os.fsync(target.fileno())
        if digest.hexdigest() != checksum:
            raise zipfile.BadZipFile(f"the checksum of {member} is wrong")
        mode = self.zipped.getinfo(member).external_attr >> 16  # zip keeps the Unix mode in the upper half
        path.chmod(0o444 | mode & 0o311)  # never setuid, and never writable by others
