"""Paths that came from input: every read and write of one goes through ``confined``."""

from __future__ import annotations

import contextlib
import errno
import os
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path, PurePath, PurePosixPath

from fenceline.core.errors import FencelineError

_NAME_MAX = 255  # bytes in the name of one file
_MAX_LINKS = 40  # Linux follows no more in one path (path_resolution(7))
#: The errors of readlink(2) that prove that there is no link.
_NO_LINK = (errno.EINVAL, errno.ENOENT, errno.ENOTDIR)
#: Ends a journal that names a super-journal (SQLite's src/pager.c, writeSuperJournal).
_SQLITE_JOURNAL_MAGIC = bytes.fromhex("d9d505f920a163d7")


class UnsafePathError(FencelineError):
    """A path from input leads out of the folder that it belongs in."""

    status = 2


class UnusablePathError(UnsafePathError, OSError):
    """A path cannot be shown to be safe. Callers may handle this like any file that cannot be opened."""

    def __init__(self, number: int | None, reason: str, path: str | Path) -> None:
        super().__init__(f"{path}: {reason}")
        self.errno, self.strerror, self.filename = number, reason, str(path)

    def __str__(self) -> str:
        return self.message


def real_path(path: str | Path) -> Path:
    """Return the absolute ``path`` without symbolic links. It need not exist.

    Use this for every decision about trust. ``os.path.realpath`` and ``Path.resolve`` take whatever they cannot examine
    for a plain file, such as a link beyond PATH_MAX, which the kernel still follows (CVE-2025-4517).

    Raises:
        UnusablePathError: If a part of the path cannot be examined, or its links form a loop.
    """
    real, pending, links = Path("/"), str(Path(path).absolute()).split("/")[::-1], 0
    while pending:
        part = pending.pop()
        real = real.parent if part == ".." else real / part
        try:
            target = os.readlink(real)
        except OSError as error:
            if error.errno in _NO_LINK:
                continue
            is_deep = error.errno == errno.ENAMETOOLONG and len(os.fsencode(part)) <= _NAME_MAX
            remedy = ", so a symbolic link cannot be checked: replace it with a copy" if links or is_deep else ""
            raise UnusablePathError(error.errno, f"{error.strerror}{remedy}", path) from None
        links += 1
        if links > _MAX_LINKS:
            raise UnusablePathError(errno.ELOOP, "too many symbolic links: replace them with a copy", path)
        real = Path("/") if target.startswith("/") else real.parent
        pending += target.split("/")[::-1]
    return real


def confined(folder: Path, name: str | PurePath) -> Path:
    """Return ``folder / name``, provided that it stays inside ``folder``.

    A ``..`` is refused even where it would stay inside: ``files/../conftest.py`` must not name a project's own file.

    Args:
        folder: A folder that the user named or that Fenceline created. It may itself be a symbolic link.
        name: A relative path from input. It need not exist.

    Raises:
        UnsafePathError: If ``name`` is absolute, has a ``..`` or a NUL, or may lead outside through a symbolic link.
    """
    relative = PurePosixPath(name)
    if relative.is_absolute() or ".." in relative.parts or "\0" in str(name):
        raise UnsafePathError(f"{str(name)!r} is not a path inside {folder}: use a relative path without '..'")
    path = folder / relative
    if not real_path(path).is_relative_to(real_path(folder)):
        raise UnsafePathError(f"{path} is a symbolic link that leads out of {folder}: replace it with a copy")
    return path


def plain_file(path: Path) -> Path:
    """Return ``path``, provided that it is missing or a regular file, for a file that is changed in place.

    Raises:
        OSError: If it is a symbolic link, a device or the like, or cannot be examined.
    """
    with contextlib.suppress(FileNotFoundError):
        if not stat.S_ISREG(path.lstat().st_mode):
            raise UnusablePathError(errno.EINVAL, "a symbolic link, or not a regular file: use the file itself", path)
    return path


def database_file(path: Path) -> Path:
    """Return ``path``, provided that SQLite changes no other file than this database and its journals.

    Raises:
        OSError: See ``plain_file``. Also if the journal names a super-journal, which SQLite would delete.
    """
    for suffix in ("", "-journal", "-wal", "-shm"):
        plain_file(Path(f"{path}{suffix}"))
    with contextlib.suppress(FileNotFoundError), open(f"{path}-journal", "rb") as journal:
        journal.seek(max(0, journal.seek(0, os.SEEK_END) - len(_SQLITE_JOURNAL_MAGIC)))
        if journal.read() == _SQLITE_JOURNAL_MAGIC:
            raise UnusablePathError(errno.EINVAL, "this journal refers to another file: remove it", journal.name)
    return path


def create_file(folder: Path, name: str | PurePath, content: str | bytes, mode: int = 0o644) -> Path:
    """Create the file ``name`` inside ``folder``, with its parent folders, and return its path.

    The file has ``mode`` from the moment it exists, whatever the umask is. Text is written as UTF-8.

    Raises:
        UnsafePathError: See ``confined``.
        OSError: If the file exists already or cannot be written.
    """
    path = confined(folder, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, mode), "wb") as file:
        os.fchmod(file.fileno(), mode)
        file.write(content.encode(errors="replace") if isinstance(content, str) else content)
    return path


@contextlib.contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Yield a temporary path for a file that replaces ``path`` if the block succeeds, and is removed otherwise."""
    partial = path.with_name(f".{path.name}.{os.getpid()}.partial")
    try:
        partial.unlink(missing_ok=True)
        yield partial
        partial.replace(path)
    except BaseException:
        with contextlib.suppress(OSError):
            partial.unlink()
        raise


def replace_file(path: Path, content: str | bytes, mode: int = 0o644) -> Path:
    """Write ``content`` to ``path`` completely or not at all, and return ``path``. Text is written as UTF-8.

    A symbolic link at ``path`` is replaced, not followed.

    Raises:
        OSError: If the file cannot be written. An earlier file at ``path`` is then unchanged.
    """
    try:
        with replacing(path) as partial:
            create_file(partial.parent, partial.name, content, mode)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from None
    return path


def write_output(path: Path, text: str) -> None:
    """Do ``replace_file`` for a ``path`` that the user may have chosen, and that may thus be /dev/stdout or a pipe."""
    if os.path.dirname(os.path.abspath(path)) in ("/dev", "/dev/fd", "/proc/self/fd"):
        path.write_text(text, encoding="utf-8")
    else:
        replace_file(path, text)


def remove_folder(folder: Path) -> None:
    """Remove a folder that untrusted code has written to, as far as possible. Links and mounts are not followed.

    ``shutil.rmtree`` is recursive in Python 3.11, and a guest can nest folders deeper than Python's stack.
    """
    subprocess.run(["rm", "-rf", "--one-file-system", "--", str(folder)], stdin=subprocess.DEVNULL, check=False)
