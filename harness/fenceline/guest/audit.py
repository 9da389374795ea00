"""Audits a node after a scenario: core files, crashes in the kernel log, free disk space and empty log files.

The module provides the shell command and a parser for its output.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from fenceline.core.errors import ClusterError

_CORE_FOLDERS = (
    "/var/lib/pacemaker/cores",
    "/var/lib/corosync",
    "/var/lib/heartbeat/cores",
    "/var/lib/systemd/coredump",
)
_MIN_FREE_PERCENT = 5
#: Matches the kernel's report of a crashed process.
CRASH_PATTERN = "segfault at|traps: |general protection"


@dataclass(frozen=True, slots=True)
class Audit:
    """The audit of one node.

    Attributes:
        cores: Paths of core files.
        crashes: Kernel log lines that report a crash.
        free: Free space in percent, by mountpoint.
        logs: Sizes in bytes, by path.
    """

    node: str
    cores: tuple[str, ...]
    crashes: tuple[str, ...]
    free: dict[str, int]
    logs: dict[str, int]

    def problems(self) -> list[str]:
        """Return a message for each problem."""
        problems = [f"{self.node}: core file {path}" for path in self.cores]
        problems += [f"{self.node}: a process crashed: {line}" for line in self.crashes]
        problems += [
            f"{self.node}: {mountpoint} has only {free} % free"
            for mountpoint, free in self.free.items()
            if free < _MIN_FREE_PERCENT
        ]
        problems += [f"{self.node}: nothing was logged to {path}" for path, size in self.logs.items() if not size]
        return problems


def command(logs: Sequence[str], mountpoints: Sequence[str]) -> str:
    """Return the shell command for the audit. It also covers the given ``logs`` and ``mountpoints``."""
    return (
        f"find {' '.join(_CORE_FOLDERS)} -name 'core*' -type f 2>/dev/null | sed 's/^/core /'; "
        f"dmesg | grep -E '{CRASH_PATTERN}' | sed 's/^/crash /'; "
        f"df -P / /var/log {shlex.join(mountpoints)} 2>/dev/null | sed 's/^/df /'; "
        f"for f in {' '.join(logs)}; do echo log $f $(stat -c %s $f 2>/dev/null || echo 0); done"
    )


def parse(node: str, text: str) -> Audit:
    """Parse the output of ``command`` from ``node``.

    Raises:
        ClusterError: If the output is not an audit.
    """
    cores, crashes, free, logs = [], [], {}, {}
    for line in text.splitlines():
        tag, _, rest = line.partition(" ")
        fields = rest.split()
        if tag == "core":
            cores.append(rest)
        elif tag == "crash":
            crashes.append(rest)
        elif tag == "df" and len(fields) >= 6:
            used_percent, mountpoint = fields[4].rstrip("%"), " ".join(fields[5:])
            if used_percent.isdigit():  # not the heading
                free[mountpoint] = 100 - int(used_percent)
        elif tag == "log" and len(fields) == 2:
            logs[fields[0]] = int(fields[1])
    if not free:
        raise ClusterError(f"{node}: the audit command gave no usable output", text[:500])
    return Audit(node, tuple(cores), tuple(crashes), free, logs)
