"""The base model and the string types that all topology models use."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

Name = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9-]{0,30}$")]
_LABEL = "[A-Za-z0-9][A-Za-z0-9_-]*"
#: A node's name in a step or a placeholder.
NODE_NAME = rf"{_LABEL}(?:\.{_LABEL})*"
#: It is the node's host name, which may be fully qualified, and is no address. Linux allows 64 bytes for it.
HOST_NAME = rf"^{_LABEL}(?:(?:\.{_LABEL})*\.[A-Za-z][A-Za-z0-9_-]*)?$"
NodeName = Annotated[str, Field(pattern=HOST_NAME, max_length=63)]

#: Limits of a path inside a guest, in bytes. The second is Linux's NAME_MAX. The first keeps a debugfs command within
#: that program's line buffer: the rest of a longer line would be read as another command.
_MAX_PATH_BYTES, _MAX_NAME_BYTES = 1024, 255


def single_line(text: str) -> str:
    """Return ``text`` if it can be one line of a generated script or feature.

    Raises:
        ValueError: If it has a line break or another control character.
    """
    if not text.isprintable():
        raise ValueError(f"{text!r} has a line break or a control character: remove it")
    return text


def guest_path(path: str) -> str:
    """Return ``path`` if it stays inside a guest's file system, even while that is a folder on the host.

    Raises:
        ValueError: If it has a ``..`` or a control character, or is too long.
    """
    names = single_line(path).encode().split(b"/")
    if b".." in names:
        raise ValueError(f"{path!r} may lead out of the guest's file system: write the path without '..'")
    if len(path.encode()) > _MAX_PATH_BYTES or max(map(len, names)) > _MAX_NAME_BYTES:
        raise ValueError(f"the path is too long: use at most {_MAX_PATH_BYTES} bytes, and {_MAX_NAME_BYTES} for a name")
    return path


SingleLine = Annotated[str, AfterValidator(single_line)]
#: A path inside a guest. The forms below add a pattern to the same check.
GuestPath = Annotated[str, AfterValidator(guest_path)]
AbsoluteGuestPath = Annotated[str, Field(pattern=r"^/\S+$"), AfterValidator(guest_path)]
#: Relative to the root of a disk.
RelativeGuestPath = Annotated[str, Field(pattern=r"^[A-Za-z0-9_][A-Za-z0-9_./-]*$"), AfterValidator(guest_path)]
#: Safe to use unquoted in fstab, haresources and shell commands.
Mountpoint = Annotated[str, Field(pattern=r"^/[\w/.-]+$"), AfterValidator(guest_path)]
#: The mountpoint of a service's file system. It may also have single spaces within a name, and so must be quoted.
ServiceMountpoint = Annotated[str, Field(pattern=r"^/[\w/.@+-]+(?: [\w/.@+-]+)*$"), AfterValidator(guest_path)]


class Strict(BaseModel):
    """A frozen model that forbids unknown fields."""

    model_config = ConfigDict(frozen=True, extra="forbid", coerce_numbers_to_str=True)
