"""What a cluster costs by its size: time, CPU and memory, in virtual time; and what a larger one would need.

    .venv/bin/python -m benchmarks.sizes [--members 2 4 8] [--for 100] [--idle 10]
    .venv/bin/python -m benchmarks.sizes --members 2 --memory 192M 256M 512M     # what a member can do with

``web-iscsi`` with so many members, one cluster after the other: power-on until it is whole, then ``--idle`` seconds in
which nothing happens. Memory is the median over the members: what the machine takes of the host, and what Corosync
(which locks its own) and all of Pacemaker have within. The last line goes on from the two largest as a power of the
members (time, CPU), or a straight line (memory). The observers' CPU is that of the harness without the world's devices.
Exit status 1 if a size formed with none of the memories.
"""

from __future__ import annotations

import argparse
import math
import statistics
import sys
import tempfile
from itertools import product
from pathlib import Path

from benchmarks.memory import taken_mib
from benchmarks.virtual_time import Run, part
from fenceline.cluster.cluster import Cluster, ClusterOptions
from fenceline.core.errors import ClusterError
from fenceline.core.progress import Progress
from fenceline.machines.drivers import make_clock
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog

_MIB = 1024  # KiB, as /proc counts
_INSIDE = ("for name in corosync pacemaker; do "
           "ps -eo rss=,comm= | awk -v n=$name '$2 ~ n {s += $1} END {print s + 0}'; done")
FIGURES = ("formed s", "real s", "CPU s", "CPU s / s idle", "observers' of it", "machine MiB", "corosync MiB",
           "pacemaker MiB")


def with_members(count: int, memory: str = "512M") -> Topology:
    """``web-iscsi`` with ``count`` members of ``memory``, and Corosync's token for so many, up to sixteen."""
    raw = load_topology("web-iscsi").model_dump(mode="json", exclude_unset=True)
    if count > 8:  # as in web-16.yaml, which says why; a /24 has room for 16
        raw["stack"]["join"], raw["fencing"]["delay"] = 0.5, {}
        for number, network in enumerate(raw["networks"].values()):
            network["subnet"] = f"10.77.{2 * number}.0/23"
        raw["services"]["web"]["group"][1]["address"] = "10.77.2.244"
        raw["services"]["web"]["failover_budget"] = 120
    members = [f"rs-{number:02d}" for number in range(1, count + 1)]
    others = {name: node for name, node in raw["nodes"].items() if node.get("role", "cluster") != "cluster"}
    raw["name"], raw["nodes"] = f"web-{count}", dict.fromkeys(members, {"memory": memory}) | others
    raw["stack"] |= {"token": min(12.0, 3.0 + 0.65 * (count - 2))} | (
        {} if count == 2 else {"quorum": {"policy": "majority"}})
    raw["services"]["web"]["domain"]["nodes"] = members[:4]
    return parse_topology(raw, "benchmarks/sizes.py")


def measure(count: int, memory: str, idle: float) -> tuple[float, ...]:
    """``FIGURES`` of a cluster of ``count`` members with ``memory`` each."""
    run, topology = Run(), with_members(count, memory)
    with tempfile.TemporaryDirectory() as folder:
        log = EventLog(Path(folder) / "events.jsonl", make_clock("virtual", seed=1))
        cluster = Cluster(topology, log, Path(folder) / "consoles", ClusterOptions("virtual"), Progress())
        run.count_steps_of(log.clock.calendar)
        try:
            with part(run, cluster, "formed"):
                cluster.up()
            with part(run, cluster, "idle"):
                cluster.clock.sleep(idle)
            inside = [[int(word) / _MIB for word in cluster.session(node).run(_INSIDE).out.split()]
                      for node in topology.cluster_nodes]
            taken = [taken_mib(cluster.machines[node].pid) for node in topology.cluster_nodes]
        finally:
            cluster.down()
    (_, virtual, real, guests, own, _), (_, _, _, idle_guests, idle_own, idle_world) = run.parts
    return (virtual, real, guests + own, (idle_guests + idle_own) / idle, (idle_own - idle_world) / idle,
            statistics.median(taken), *(statistics.median(one) for one in zip(*inside, strict=True)))


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--members", type=int, nargs="+", default=[2, 4, 8], metavar="N")
    parser.add_argument("--memory", nargs="+", default=["512M"], metavar="SIZE", help="of each member")
    parser.add_argument("--for", dest="wanted", type=int, default=100, metavar="N", help="the size that is estimated")
    parser.add_argument("--idle", type=float, default=10.0, metavar="S")
    options = parser.parse_args()
    print(f"{'members':>9}{'memory':>8}" + "".join(f"{name:>17}" for name in FIGURES), flush=True)
    rows = {}
    for count, memory in product(options.members, options.memory):
        try:
            rows[count] = measure(count, memory, options.idle)
            told = "".join(f"{figure:17.2f}" for figure in rows[count])
        except ClusterError as error:
            told = f"  {error.message}"
        print(f"{count:9}{memory:>8}{told}", flush=True)
    if len(rows) > 1:
        (less, one), (more, other) = sorted(rows.items())[-2:]
        found = []
        for name, before, after in zip(FIGURES, one, other, strict=True):
            if "MiB" in name:
                found.append(after + (after - before) / (more - less) * (options.wanted - more))
            else:
                power = math.log(after / before) / math.log(more / less)
                found.append(after * (options.wanted / more) ** power)
        print(f"{f'~{options.wanted}':>9}{'':8}" + "".join(f"{figure:17.2f}" for figure in found))
    return int(rows.keys() != set(options.members))


if __name__ == "__main__":
    sys.exit(main())
