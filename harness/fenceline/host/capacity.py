"""The cores and the memory that this process may use, also in a container with limits."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path


def usable_cores(root: Path = Path("/")) -> int:
    """Return the number of CPUs, or the whole CPUs of the cgroup's quota if that is less."""
    limits = [len(os.sched_getaffinity(0))]
    for folder in _cgroups(root, "cpu"):
        words = _words(folder / "cpu.max") or _words(folder / "cpu.cfs_quota_us") + _words(folder / "cpu.cfs_period_us")
        if len(words) == 2 and words[0].isdigit():  # "max" or -1 means no limit
            limits.append(int(words[0]) // int(words[1]))
    return max(1, min(limits))


def usable_memory(root: Path = Path("/")) -> int:
    """Return the available memory in bytes, or the cgroup's limit if that is less."""
    meminfo = _words(root / "proc/meminfo")
    limits = [int(meminfo[meminfo.index("MemAvailable:") + 1]) * 1024 if "MemAvailable:" in meminfo else 0]
    for folder in _cgroups(root, "memory"):
        words = _words(folder / "memory.max") or _words(folder / "memory.limit_in_bytes")
        limits += [int(word) for word in words if word.isdigit()]
    return min(limits)


def _cgroups(root: Path, controller: str) -> Iterator[Path]:
    """Yield the folders of this process's cgroup and of its ancestors, in version 1 and 2 (cgroups(7))."""
    for line in _words(root / "proc/self/cgroup"):
        controllers, _, path = line.partition(":")[2].partition(":")
        if controller in controllers.split(",") or not controllers:
            own = Path(path.lstrip("/"))
            yield from (root / "sys/fs/cgroup" / controllers / each for each in (own, *own.parents))


def _words(path: Path) -> list[str]:
    with contextlib.suppress(OSError):
        return path.read_text().split()
    return []
