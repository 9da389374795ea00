"""Convert mount options to those of the file system that the topology uses."""

from __future__ import annotations

import re
from typing import Any

from fenceline.model.units import format_duration

#: Options that every file system accepts.
_GENERIC_OPTIONS = frozenset(
    {
        "defaults",
        "ro",
        "rw",
        "sync",
        "async",
        "dirsync",
        "atime",
        "noatime",
        "diratime",
        "nodiratime",
        "relatime",
        "norelatime",
        "strictatime",
        "lazytime",
        "exec",
        "noexec",
        "suid",
        "nosuid",
        "dev",
        "nodev",
        "_netdev",
        "auto",
        "noauto",
        "user",
        "nouser",
        "nofail",
    }
)


def is_bind(fstype: str, options: str) -> bool:
    """Return whether this is a bind mount."""
    return fstype in ("none", "bind") or bool({"bind", "rbind"} & set(options.split(",")))


def ext4_options(fstype: str, options: str) -> tuple[str, list[str]]:
    """Return (the options that also apply to ext4, the names of the dropped options).

    The values of dropped options are omitted because they may contain a password.
    """
    entries = [option.strip() for option in options.split(",") if option.strip()]
    if fstype in ("", "auto", "ext2", "ext3", "ext4"):
        return options, []
    return (
        ",".join(option for option in entries if option in _GENERIC_OPTIONS),
        [option.partition("=")[0] for option in entries if option not in _GENERIC_OPTIONS],
    )


def nfs_options(options: str) -> tuple[str, dict[str, Any]]:
    """Split NFS mount options into (the remaining options, the settings for ``storage.nfs``).

    Versions other than 3 and 4.2 become 4.1. ``nolock`` is dropped, because Fenceline adds it itself for version 3.
    """
    remaining = []
    settings: dict[str, Any] = {}
    for option in options.split(","):
        name, _, value = option.partition("=")
        if name in ("vers", "nfsvers", "minorversion"):
            minor = value if name == "minorversion" else value.partition(".")[2]
            if value[:1] == "3" and name != "minorversion":
                settings["version"] = "3"
            else:
                settings["version"] = "4.2" if minor == "2" else "4.1"
        elif option in ("hard", "soft"):
            settings["hard"] = option == "hard"
        elif name == "timeo" and re.fullmatch(r"[1-9]\d{0,5}", value):
            settings["timeo"] = format_duration(int(value) / 10)  # tenths of a second
        elif name == "retrans" and re.fullmatch(r"\d{1,4}", value):
            settings["retrans"] = int(value)
        elif option != "nolock":
            remaining.append(option)
    return ",".join(remaining), settings
