"""Measure the cost of a cluster in virtual time, and check that its runs are identical.

    .venv/bin/python -m benchmarks.virtual_time [--topology web-iscsi] [--seed 1] [--runs 2] [--idle 60]

A run has three phases: power-on until the cluster is healthy, ``--idle`` seconds without faults, and a power cut of the
active node until a client gets a reply again. Each row shows virtual and real seconds, the CPU seconds of the guests
and of the harness, and the simulation's share of all CPU time (the harness without its observers). Later runs are
compared with the first by the steps of the simulation's event queue (the calendar), their digest and the event log. The
exit status is 1 if they differ.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import os
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.core.progress import Progress
from fenceline.machines.drivers import make_clock
from fenceline.machines.virtual.calendar import Calendar
from fenceline.model.event import Reply
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from fenceline.provision.cluster import ClusterOptions, ProvisionedCluster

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


def guest_cpu_seconds(cluster: ProvisionedCluster) -> Counter[int]:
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
def measure_phase(run: Run, cluster: ProvisionedCluster, name: str) -> Iterator[None]:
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


def measure(topology_name: str, seed: int, idle_s: float) -> Run:
    """Run the three phases on a new cluster."""
    run, topology = Run(), load_topology(topology_name)
    with tempfile.TemporaryDirectory() as folder:
        log = EventLog(Path(folder) / "events.jsonl", make_clock("virtual", seed=seed))
        cluster = ProvisionedCluster(topology, log, Path(folder) / "consoles", ClusterOptions("virtual"), Progress())
        run.count_steps_of(log.clock.calendar)
        try:
            with measure_phase(run, cluster, "power-on until healthy"):
                cluster.up()
            with measure_phase(run, cluster, "idle"):
                cluster.clock.sleep(idle_s)
            service = next(iter(topology.services))
            owner, cut_ns = cluster.state().owners(service)[0], cluster.clock.now_ns()
            with measure_phase(run, cluster, "power cut until answered"):
                cluster.machines[owner].power_off()
                log.wait_for(
                    lambda event: isinstance(event, Reply) and event.ok and event.node not in (None, owner),
                    120,
                    "a reply from another node",
                    cut_ns,
                )
            calendar = cluster.clock.calendar
            steps = calendar.steps, f"{calendar.digest:08x}"
        finally:
            cluster.down()
        lines = "\n".join(event.to_json() for event in log.events())
        run.fingerprint = (*steps, hashlib.sha256(lines.encode()).hexdigest()[:16])
    return run


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--topology", default="web-iscsi")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--idle", type=float, default=60.0, metavar="S")
    options = parser.parse_args()
    runs = []
    for _ in range(options.runs):
        runs.append(measure(options.topology, options.seed, options.idle))
        print(f"{'':28}{'virtual s':>10}{'real s':>9}{'guests CPU s':>14}{'harness CPU s':>15}{'sim':>7}")
        for name, virtual, real, guests, harness, simulation in runs[-1].phases:
            print(
                f"{name:28}{virtual:10.3f}{real:9.2f}{guests:14.2f}{harness:15.2f}"
                f"{simulation / (guests + harness):7.0%}"
            )
        print("steps {}, digest {}, event log {}".format(*runs[-1].fingerprint), flush=True)
    differ = [number for number, run in enumerate(runs, 1) if run.fingerprint != runs[0].fingerprint]
    if len(runs) > 1:
        print(f"runs that differ from the first: {', '.join(map(str, differ)) or 'none'}")
    return int(bool(differ))


if __name__ == "__main__":
    sys.exit(main())
