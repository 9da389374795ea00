"""Options of mounts: which of them mean something where another file system is mounted."""

from __future__ import annotations

import re
from typing import Any

from fenceline.model.units import format_duration

#: Those of every file system.
_ANY = frozenset({"defaults", "ro", "rw", "sync", "async", "dirsync", "atime", "noatime", "diratime", "nodiratime",
                  "relatime", "norelatime", "strictatime", "lazytime", "exec", "noexec", "suid", "nosuid", "dev",
                  "nodev", "_netdev", "auto", "noauto", "user", "nouser", "nofail"})


def is_bind(fstype: str, options: str) -> bool:
    """Whether a directory is mounted, not a device."""
    return fstype in ("none", "bind") or bool({"bind", "rbind"} & set(options.split(",")))


def ext4_options(fstype: str, options: str) -> tuple[str, list[str]]:
    """(what is left of the options of a ``fstype`` where ext4 is mounted in its place, what is not). Of the latter
    no values: there may be a password among them."""
    words = [word.strip() for word in options.split(",") if word.strip()]
    if fstype in ("", "auto", "ext2", "ext3", "ext4"):
        return options, []
    return (",".join(word for word in words if word in _ANY),
            [word.partition("=")[0] for word in words if word not in _ANY])


def nfs_options(options: str) -> tuple[str, dict[str, Any]]:
    """(what is left of the mount options of an NFS client, what of them is said in storage.nfs)."""
    rest, told = [], {}
    for word in options.split(","):
        name, _, value = word.partition("=")
        if name in ("vers", "nfsvers", "minorversion"):
            minor = value if name == "minorversion" else value.partition(".")[2]
            told["version"] = "3" if value[:1] == "3" and name != "minorversion" else "4.2" if minor == "2" else "4.1"
        elif word in ("hard", "soft"):
            told["hard"] = word == "hard"
        elif name == "timeo" and re.fullmatch(r"[1-9]\d{0,5}", value):
            told["timeo"] = format_duration(int(value) / 10)
        elif name == "retrans" and re.fullmatch(r"\d{1,4}", value):
            told["retrans"] = int(value)
        elif word != "nolock":
            rest.append(word)
    return ",".join(rest), told
