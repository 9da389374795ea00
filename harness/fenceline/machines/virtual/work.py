"""What work takes on a virtual machine: by itself its CPU is infinitely fast, and only waiting takes time.

The prices are boot parameters of our kernel (``kernel/patches``, 0001), which charges them where the work is done; so
they are the same in each run. A node that is ``slowness`` times as slow pays as many times as much.
"""

from __future__ import annotations

from dataclasses import dataclass, fields


@dataclass(frozen=True)
class Work:
    """Virtual ns that each of these takes: a system call, a look at the clock, a new address space by fork and by exec,
    a page fault, 4 KiB from or to a disk, a packet that is received."""

    syscall: int
    clock: int
    fork: int = 0
    exec: int = 0
    fault: int = 0
    block: int = 0
    packet: int = 0

    def arguments(self) -> list[str]:
        """For the kernel's command line."""
        return [f"tt_{field.name}_cost={price}" for field in fields(self) if (price := getattr(self, field.name))]


#: By the name that a topology says as ``work``.
#: free: just so much that a library which waits for a timer in a loop (libqb) gets there.
#: server: by benchmarks/work.py, so that failovers take as long as on the driver uml.
PROFILES = {
    "free": Work(syscall=10_000, clock=1_000),
    "server": Work(syscall=4_170, clock=1_000, fork=2_340_000, exec=1_090_000, fault=9_300, block=5_000,
                   packet=1_600),
}
