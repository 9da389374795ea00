"""Measures what the phases of a simulation cost."""

from __future__ import annotations

import contextlib
import os
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.bring_up.cluster import BuiltCluster
from fenceline.machines.virtual.calendar import Calendar

_TICKS_PER_S = os.sysconf("SC_CLK_TCK")


@dataclass
class Run:
    """The measurements of one run: a row for each phase, and a fingerprint that identical runs share."""

    #: (name, virtual s, real s, guest CPU s, harness CPU s, simulation CPU s)
    phases: list[tuple[str, float, float, float, float, float]] = field(default_factory=list)
    fingerprint: tuple = ()
    simulation_cpu_s: float = 0.0  # seconds so far

    def count_steps_of(self, calendar: Calendar) -> None:
        """Add the CPU time of each calendar step, where all simulation work happens, to ``simulation_cpu_s``."""
        step = calendar.step

        def timed() -> bool:
            start = time.thread_time()
            try:
                return step()
            finally:
                self.simulation_cpu_s += time.thread_time() - start

        calendar.step = timed


def guest_cpu_seconds(cluster: BuiltCluster) -> Counter[int]:
    """Return the CPU seconds used by each running machine, by process group."""
    groups = {os.getpgid(machine.pid) for machine in cluster.machines.values() if machine.pid}
    cpu_s: Counter[int] = Counter()
    for entry in os.listdir("/proc"):
        with contextlib.suppress(OSError):
            if entry.isdigit():
                # After the command name, field 2 is the process group and 11 to 14 are the CPU times (proc(5)).
                stat_fields = Path(f"/proc/{entry}/stat").read_text().rpartition(")")[2].split()
                if int(stat_fields[2]) in groups:
                    cpu_s[int(stat_fields[2])] += sum(map(int, stat_fields[11:15])) / _TICKS_PER_S
    return cpu_s


@contextlib.contextmanager
def measure_phase(run: Run, cluster: BuiltCluster, name: str) -> Iterator[None]:
    """Measure one phase. Guest CPU time counts only machines that still run at its end."""
    clock, guests, harness = cluster.clock, guest_cpu_seconds(cluster), time.process_time()
    virtual, real, simulation = clock.now(), time.monotonic(), run.simulation_cpu_s
    yield
    cpu_s = sum(seconds - guests[pid] for pid, seconds in guest_cpu_seconds(cluster).items())
    run.phases.append(
        (
            name,
            clock.now() - virtual,
            time.monotonic() - real,
            cpu_s,
            time.process_time() - harness,
            run.simulation_cpu_s - simulation,
        )
    )
