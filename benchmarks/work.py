"""What a CPU's work takes on the machines of a driver, and what it must cost in virtual time to take as long there.

    .venv/bin/python -m benchmarks.work [--driver uml] [--runs 5]      # what each kind of work takes
    .venv/bin/python -m benchmarks.work --fit FIGURES.json             # the prices that give the same in virtual time

A quiet guest (the storage host of web-iscsi) does each kind of work many times over; the least of ``--runs`` times
counts, as a busy host only makes them longer. ``--fit`` takes what the first form printed for a real driver, plays the
same in virtual time with a price on one thing after the other, which tells how often each kind of work meets each
price, and prints the prices that come nearest to those figures, each kind of work by its share.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
from collections.abc import Callable
from dataclasses import fields, replace
from pathlib import Path

from fenceline.cluster.cluster import Cluster, ClusterOptions
from fenceline.core.progress import Progress
from fenceline.faults import FaultControl
from fenceline.machines.drivers import make_clock
from fenceline.machines.virtual.work_costs import PROFILES, WorkCosts
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog

HOST = "san-01"
#: Runs in the guest; prints us that one of each takes.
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


def measure(driver: str, runs: int, prepare: Callable[[Cluster], None] = lambda cluster: None) -> dict[str, float]:
    """us that one of each kind of work takes on a guest of ``driver``."""
    with tempfile.TemporaryDirectory() as folder:
        log = EventLog(Path(folder) / "events.jsonl", make_clock(driver, seed=1))
        cluster = Cluster(load_topology("web-iscsi"), log, Path(folder) / "consoles", ClusterOptions(driver),
                          Progress(lambda line: print(line, file=sys.stderr)))
        cluster.faults = FaultControl(cluster)
        try:
            cluster.up()
            prepare(cluster)
            said = cluster.session(HOST).run(["python3", "-c", SCRIPT.replace("RUNS", str(runs))], within=600).out
        finally:
            cluster.down()
    return json.loads(said)


def fit(wanted: dict[str, float]) -> WorkCosts:
    """The prices with which each kind of work takes as long as ``wanted`` (us), or as near as they come to it."""
    free = PROFILES["free"]
    names = [field.name for field in fields(WorkCosts) if field.name not in ("clock", "block")]
    raised = {name: getattr(free, name) + 100_000 for name in names}

    def times(work: WorkCosts) -> dict[str, float]:
        PROFILES["free"] = work
        return measure("virtual", 1)
    base = times(free)
    met = {name: {kind: (took - base[kind]) / 100 for kind, took in times(replace(free, **{name: price})).items()}
           for name, price in raised.items()}  # how often one piece of that kind pays that price
    PROFILES["free"] = free
    fixed = {kind: base[kind] - sum(met[name][kind] * getattr(free, name) / 1000 for name in names) for kind in base}
    prices = dict.fromkeys(names, 0.0)  # us
    for _ in range(2000):  # coordinate descent; none may be below nothing, and every kind counts by its share
        for name in names:
            over = sum(weight * weight for weight in (met[name][kind] / wanted[kind] for kind in wanted))
            if not over:
                continue
            slack = sum(met[name][kind] / wanted[kind] * (1 - (fixed[kind] + sum(
                met[other][kind] * prices[other] for other in names)) / wanted[kind]) for kind in wanted)
            prices[name] = max(0.0, prices[name] + slack / over)
    for kind, took in wanted.items():
        made = fixed[kind] + sum(met[name][kind] * prices[name] for name in names)
        print(f"{kind:20} wanted {took:10.1f} us, comes to {made:10.1f} us, free {base[kind]:10.1f} us")
    return replace(free, **{name: round(price * 1000) for name, price in prices.items()})


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--driver", default="uml")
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
