"""Paths on a member, as the input names them."""

from __future__ import annotations

import re

from pydantic import TypeAdapter, ValidationError

from fenceline.config.source.input_files import InputFile
from fenceline.model.strict import ServiceMountpoint

_GUEST_PATH = re.compile(r"(/(?!\.\.?(/|$))[\w.:@+=,%-]{1,255})+/?")
_MOUNTPOINT = TypeAdapter[str](ServiceMountpoint)
#: Leaves room for a file name within the limit of a topology's guest paths.
_MAX_PATH_LENGTH = 768


def is_guest_path(path: str) -> bool:
    """Return whether ``path`` is absolute, has no ``..``, and needs no quoting in a shell or a unit file."""
    is_short = len(path.encode()) <= _MAX_PATH_LENGTH and all(len(name.encode()) < 256 for name in path.split("/"))
    return bool(_GUEST_PATH.fullmatch(path)) and is_short


def is_mountpoint(path: str) -> bool:
    """Return whether a topology accepts ``path`` as the mountpoint of a service's file system. It may need quoting."""
    try:
        return len(_MOUNTPOINT.validate_python(path).encode()) <= _MAX_PATH_LENGTH
    except ValidationError:
        return False


def installed_path(file: InputFile) -> str | None:
    """Return the path of ``file`` on a node: from a comment at its top, or from its folders in the input."""
    match = re.search(r"(?:^|/)((?:etc|usr|opt)/.+)", file.name)
    return file.path_on_node or (f"/{match[1]}" if match else None)


def files_matching(files: list[InputFile], pattern: str) -> list[InputFile]:
    """Return the ``files`` whose path matches ``pattern``, other than scripts."""
    named = (file for file in files if re.search(pattern, installed_path(file) or file.name))
    return [file for file in named if not file.source.text.startswith("#!")]
