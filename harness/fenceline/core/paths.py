"""Paths that came from input: every read and write of one goes through ``confined``."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path, PurePath, PurePosixPath

from fenceline.core.errors import FencelineError


class UnsafePathError(FencelineError):
    """A path from input leads out of the folder that it belongs in."""

    status = 2


def confined(folder: Path, name: str | PurePath) -> Path:
    """Return ``folder / name``, provided that it stays inside ``folder``.

    A ``..`` is refused even where it would stay inside: ``files/../conftest.py`` must not name a project's own file.

    Args:
        folder: A folder that the user named or that Fenceline created. It may itself be a symbolic link.
        name: A relative path from input. It need not exist.

    Raises:
        UnsafePathError: If ``name`` is absolute, has a ``..`` or a NUL, or leads outside through a symbolic link.
    """
    relative = PurePosixPath(name)
    if relative.is_absolute() or ".." in relative.parts or "\0" in str(name):
        raise UnsafePathError(f"{str(name)!r} is not a path inside {folder}: use a relative path without '..'")
    path = folder / relative
    if not Path(os.path.realpath(path)).is_relative_to(os.path.realpath(folder)):
        raise UnsafePathError(f"{path} is a symbolic link that leads out of {folder}: replace it with a copy")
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


def replace_file(path: Path, content: str | bytes) -> Path:
    """Write ``content`` to ``path`` completely or not at all, and return ``path``. Text is written as UTF-8.

    A symbolic link at ``path`` is replaced, not followed.

    Raises:
        OSError: If the file cannot be written. An earlier file at ``path`` is then unchanged.
    """
    try:
        with replacing(path) as partial:
            create_file(partial.parent, partial.name, content)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from None
    return path


def remove_folder(folder: Path) -> None:
    """Remove a folder that untrusted code has written to, as far as possible. Links and mounts are not followed.

    ``shutil.rmtree`` is recursive in Python 3.11, and a guest can nest folders deeper than Python's stack.
    """
    subprocess.run(["rm", "-rf", "--one-file-system", "--", str(folder)], stdin=subprocess.DEVNULL, check=False)
