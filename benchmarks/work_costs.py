"""Measure how long CPU work takes in a guest, and fit the virtual driver's work costs to the result.

    .venv/bin/python -m benchmarks.work_costs [--driver host] [--runs 5]     # time each kind of work
    .venv/bin/python -m benchmarks.work_costs --fit FIGURES.json             # fit the costs to those times

The host itself, or an idle guest (the storage host of web-iscsi), repeats each kind of work. The minimum of ``--runs``
measurements counts, because host load only makes them longer.

``--fit`` reads the output of the first form. It repeats the work in virtual
time with one cost raised at a time, which shows how often each kind of work incurs each cost. It then prints the costs
that minimise the relative error.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import fields, replace
from pathlib import Path

from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
from fenceline.core.progress import Progress
from fenceline.machines.drivers import make_clock
from fenceline.machines.virtual.work_costs import PROFILES, WorkCosts
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog

HOST = "san-01"
#: Runs in the guest and prints the microseconds per operation for each kind of work.
SCRIPT = r"""
import json, mmap, os, socket, subprocess, time
def took(count, do):
    begun = time.monotonic_ns()
    do(count)
    return (time.monotonic_ns() - begun) / 1000 / count
def calls(count):
    for _ in range(count): os.getppid()
def forks(count):
    for _ in range(count):
        pid = os.fork()
        if not pid: os._exit(0)
        os.waitpid(pid, 0)
def programs(count):
    for _ in range(count): os.waitpid(os.posix_spawn("/bin/true", ["true"], {}), 0)
def pages(count):
    with mmap.mmap(-1, 4096 * count, flags=mmap.MAP_PRIVATE) as memory:
        for at in range(0, 4096 * count, 4096): memory[at] = 1
def shells(count):
    for _ in range(count): subprocess.run(["bash", "-c", "x=$(echo a | tr a b); [ $x = b ]"])
def pythons(count):
    for _ in range(count): subprocess.run(["python3", "-c", "import json, socket, subprocess"])
here, there = socket.socketpair(socket.AF_UNIX)
a, b = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
b.bind(("127.0.0.1", 0)); a.connect(b.getsockname())
def packets(count):
    for _ in range(count): a.send(b"x"); b.recv(9)
kinds = {"system call": (calls, 20000), "page": (pages, 5000), "packet on lo": (packets, 2000), "fork": (forks, 100),
         "program": (programs, 50), "shell with a pipe": (shells, 10), "Python": (pythons, 5)}
print(json.dumps({name: min(took(count, do) for _ in range(RUNS)) for name, (do, count) in kinds.items()}))
"""


def measure(driver: str, runs: int, prepare: Callable[[BuiltCluster], None] = lambda cluster: None) -> dict[str, float]:
    """Return the microseconds per operation for each kind of work on a guest of ``driver``, or on the "host"."""
    script = SCRIPT.replace("RUNS", str(runs))
    if driver == "host":  # Debian's own Python, as in a guest
        return json.loads(subprocess.check_output(["python3", "-c", script], env={"PATH": "/usr/bin:/bin"}))
    with tempfile.TemporaryDirectory() as folder:
        log = EventLog(Path(folder) / "events.jsonl", make_clock(driver, seed=1))
        cluster = BuiltCluster(
            load_topology("web-iscsi"),
            log,
            Path(folder) / "consoles",
            ClusterOptions(driver),
            Progress(lambda line: print(line, file=sys.stderr)),
        )
        try:
            cluster.up()
            prepare(cluster)
            output = cluster.session(HOST).run(["python3", "-c", script], within=600).out
        finally:
            cluster.down()
    return json.loads(output)


def fit(measured_us: dict[str, float]) -> WorkCosts:
    """Return the costs that best reproduce ``measured_us``, the microseconds for each kind of work."""
    free_costs = PROFILES["free"]
    names = [field.name for field in fields(WorkCosts) if field.name not in ("clock", "block")]
    # Raise each cost by 100 microseconds. Costs are in nanoseconds.
    raised = {name: getattr(free_costs, name) + 100_000 for name in names}

    def times(work: WorkCosts) -> dict[str, float]:
        PROFILES["server"] = work  # the profile of the topology
        return measure("virtual", 1)

    base = times(free_costs)
    counts = {
        name: {
            kind: (time_us - base[kind]) / 100 for kind, time_us in times(replace(free_costs, **{name: cost})).items()
        }
        for name, cost in raised.items()
    }  # how often one operation of each kind incurs each cost
    fixed = {
        kind: base[kind] - sum(counts[name][kind] * getattr(free_costs, name) / 1000 for name in names) for kind in base
    }
    costs = dict.fromkeys(names, 0.0)  # microseconds
    for _ in range(2000):  # coordinate descent on the relative error, with non-negative costs
        for name in names:
            norm = sum(weight * weight for weight in (counts[name][kind] / measured_us[kind] for kind in measured_us))
            if not norm:
                continue
            residual = sum(
                counts[name][kind]
                / measured_us[kind]
                * (1 - (fixed[kind] + sum(counts[other][kind] * costs[other] for other in names)) / measured_us[kind])
                for kind in measured_us
            )
            costs[name] = max(0.0, costs[name] + residual / norm)
    for kind, time_us in measured_us.items():
        fitted_us = fixed[kind] + sum(counts[name][kind] * costs[name] for name in names)
        print(f"{kind:20} wanted {time_us:10.1f} us, fitted {fitted_us:10.1f} us, free {base[kind]:10.1f} us")
    return replace(free_costs, **{name: round(cost * 1000) for name, cost in costs.items()})


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--driver", default="host")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--fit", metavar="FILE", type=Path)
    options = parser.parse_args()
    if options.fit:
        print(fit(json.loads(options.fit.read_text())))
    else:
        print(json.dumps(measure(options.driver, options.runs), indent=1))
    return 0


if __name__ == "__main__":
    sys.exit(main())
