"""Packs a folder as text, to send it to or from a worker: an xz-compressed tar archive in Base85.

A worker is a process, on this host or another, that runs episodes or scenarios. An archive holds only folders and
regular files. The receiver trusts nothing in it.
"""

from __future__ import annotations

import base64
import io
import lzma
import os
import shutil
import tarfile
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath

from fenceline.core.errors import FencelineError
from fenceline.core.paths import UnsafePathError, confined, create_file

MAX_TEXT_BYTES = 256 * 2**20
MAX_UNPACKED_BYTES = 2**30
MAX_MEMBERS = 10_000
_MAX_DEPTH = 32
_CHUNK_BYTES = 16 * 2**10


class BadArchiveError(FencelineError):
    """An archive is damaged, is too large, or has a member that is not allowed."""


def packed(folder: Path, names: Iterable[Path] | None = None) -> str:
    """Return ``folder`` as an archive.

    Args:
        folder: It need not exist.
        names: The members, relative to ``folder``. By default all folders and regular files that are not hidden. A
            symbolic link to a file inside ``folder`` becomes a copy; other links are left out.

    Raises:
        OSError: If a file cannot be read.
    """
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:xz", preset=1, dereference=True) as archive:
        for name in _contents(folder) if names is None else names:
            archive.add(folder / name, str(name), recursive=False)
    return base64.b85encode(data.getvalue()).decode()


def _contents(folder: Path) -> Iterator[Path]:
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder)
        try:
            confined(folder, name)
        except UnsafePathError:
            continue
        if _is_allowed_name(name.parts) and (path.is_file() or (path.is_dir() and not path.is_symlink())):
            yield name


def _is_allowed_name(parts: tuple[str, ...]) -> bool:
    return len(parts) <= _MAX_DEPTH and all(part.isprintable() and not part.startswith(".") for part in parts)


def unpack(text: str, folder: Path) -> None:
    """Unpack the archive ``text`` into ``folder``. After an error, a ``folder`` that did not exist is removed again.

    Raises:
        BadArchiveError: If ``text`` is no archive, exceeds a limit, or has a link, a device, a hidden file or a name
            that leads out of ``folder``.
        OSError: If a file cannot be written.
    """
    if len(text) > MAX_TEXT_BYTES:
        raise BadArchiveError(f"the archive is larger than {MAX_TEXT_BYTES >> 20} MiB")
    is_new = not os.path.lexists(folder)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        _extract(text, folder)
    except BaseException:
        if is_new:
            shutil.rmtree(folder, ignore_errors=True)
        raise


class _BoundedReader(lzma.LZMAFile):
    """Refuses large reads. tarfile reads an extended header into memory at once, whatever size the header claims."""

    def read(self, size: int | None = -1) -> bytes:
        if size is None or not 0 <= size <= _CHUNK_BYTES or self.tell() > 2 * MAX_UNPACKED_BYTES:
            raise BadArchiveError("the archive has oversized headers")
        return super().read(size)


def _extract(text: str, folder: Path) -> None:
    total_bytes = 0
    try:
        with (
            _BoundedReader(io.BytesIO(base64.b85decode(text))) as stream,
            tarfile.open(fileobj=stream, mode="r:") as archive,
        ):
            for count, member in enumerate(archive):
                total_bytes += abs(member.size)
                if count >= MAX_MEMBERS or total_bytes > MAX_UNPACKED_BYTES:
                    raise BadArchiveError(
                        f"the archive has more than {MAX_MEMBERS} files or {MAX_UNPACKED_BYTES >> 20} MiB"
                    )
                _extract_member(archive, member, folder)
    except UnsafePathError as error:
        raise BadArchiveError(error.message) from error
    except (tarfile.TarError, lzma.LZMAError, EOFError, ValueError, IndexError, RecursionError) as error:
        raise BadArchiveError(f"the archive is damaged: {error}") from error


def _extract_member(archive: tarfile.TarFile, member: tarfile.TarInfo, folder: Path) -> None:
    path = confined(folder, member.name)
    is_file = member.isreg() and not member.issparse() and member.size >= 0
    if not (is_file or member.isdir()) or not _is_allowed_name(PurePosixPath(member.name).parts):
        raise BadArchiveError(f"{member.name[:200]!r} in the archive is not a plainly named file or folder")
    if member.isdir():
        path.mkdir(parents=True, exist_ok=True)
        return
    create_file(folder, member.name, b"", 0o644 if member.mode & 0o044 else 0o600)
    content = archive.extractfile(member)
    assert content is not None  # it is a regular file
    with path.open("ab") as file:
        shutil.copyfileobj(content, file, _CHUNK_BYTES)
