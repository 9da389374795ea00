"""Measure time, CPU and memory by cluster size in virtual time, and extrapolate to a larger cluster.

    .venv/bin/python -m benchmarks.cluster_sizes [--members 2 4 8] [--for 100] [--idle 10]
    .venv/bin/python -m benchmarks.cluster_sizes --members 2 --memory 192M 256M 512M   # find the least that works

Each size of ``web-iscsi`` runs from power-on until it is healthy, then for ``--idle`` seconds. Memory is the median
over the members: the host memory that the machine uses, and the resident memory of Corosync (which locks its pages) and
of Pacemaker. The last row extrapolates from the two largest sizes, by a power law for time and CPU and linearly for
memory. Observer CPU time is that of the harness without the simulation. The exit status is 1 if a size did not form
with any memory setting.
"""

from __future__ import annotations

import argparse
import math
import statistics
import sys
import tempfile
from itertools import product
from pathlib import Path

from benchmarks.virtual_time import Run, measure_phase
from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
from fenceline.core.errors import ClusterError
from fenceline.core.progress import Progress
from fenceline.machines.drivers import make_clock
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog

_KIB_PER_MIB = 1024
_RSS_COMMAND = (
    "for name in corosync pacemaker; do ps -eo rss=,comm= | awk -v n=$name '$2 ~ n {s += $1} END {print s + 0}'; done"
)
FIGURES = (
    "formed s",
    "real s",
    "CPU s",
    "CPU s / s idle",
    "observer CPU / s",
    "machine MiB",
    "corosync MiB",
    "pacemaker MiB",
)


def with_members(count: int, memory: str = "512M") -> Topology:
    """Return ``web-iscsi`` with ``count`` members. The token timeout follows Corosync's default, up to 12 s."""
    raw = load_topology("web-iscsi").model_dump(mode="json", exclude_unset=True)
    if count > 8:  # see web-16.yaml for the reasons; a /24 has room for only 16 members
        raw["stack"]["join"], raw["fencing"]["delay"] = 0.5, {}
        for number, network in enumerate(raw["networks"].values()):
            network["subnet"] = f"10.77.{2 * number}.0/23"
        raw["services"]["web"]["group"][1]["address"] = "10.77.2.244"
        raw["services"]["web"]["failover_budget"] = 120
    members = [f"rs-{number:02d}" for number in range(1, count + 1)]
    others = {name: node for name, node in raw["nodes"].items() if node.get("role", "cluster") != "cluster"}
    raw["name"], raw["nodes"] = f"web-{count}", dict.fromkeys(members, {"memory": memory}) | others
    raw["stack"] |= {"token": min(12.0, 3.0 + 0.65 * (count - 2))} | (
        {} if count == 2 else {"quorum": {"policy": "majority"}}
    )
    raw["services"]["web"]["domain"]["nodes"] = members[:4]
    return parse_topology(raw, "benchmarks/cluster_sizes.py")


def measure(count: int, memory: str, idle_s: float) -> tuple[float, ...]:
    """Return the ``FIGURES`` of a cluster with ``count`` members of ``memory`` each."""
    run, topology = Run(), with_members(count, memory)
    with tempfile.TemporaryDirectory() as folder:
        log = EventLog(Path(folder) / "events.jsonl", make_clock("virtual", seed=1))
        cluster = BuiltCluster(topology, log, Path(folder) / "consoles", ClusterOptions("virtual"), Progress())
        run.count_steps_of(log.clock.calendar)
        try:
            with measure_phase(run, cluster, "formed"):
                cluster.up()
            with measure_phase(run, cluster, "idle"):
                cluster.clock.sleep(idle_s)
            guest_mib = [
                [int(kib) / _KIB_PER_MIB for kib in cluster.session(node).run(_RSS_COMMAND).out.split()]
                for node in topology.cluster_nodes
            ]
            host_mib = [host_memory_mib(cluster.machines[node].pid) for node in topology.cluster_nodes]
        finally:
            cluster.down()
    (_, virtual, real, guests, harness, _), (_, _, _, idle_guests, idle_harness, idle_simulation) = run.phases
    return (
        virtual,
        real,
        guests + harness,
        (idle_guests + idle_harness) / idle_s,
        (idle_harness - idle_simulation) / idle_s,
        statistics.median(host_mib),
        *(statistics.median(column) for column in zip(*guest_mib, strict=True)),
    )


def memory_file(pid: int) -> Path:
    """Return the memory file of the machine ``pid``: the largest of its open, unlinked files."""
    return max(
        (path for path in Path(f"/proc/{pid}/fd").iterdir() if not path.stat().st_nlink),
        key=lambda path: path.stat().st_blocks,
    )


def host_memory_mib(pid: int) -> float:
    """Return the host memory that the machine ``pid`` uses, in MiB."""
    return memory_file(pid).stat().st_blocks * 512 / 2**20


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--members", type=int, nargs="+", default=[2, 4, 8], metavar="N")
    parser.add_argument("--memory", nargs="+", default=["512M"], metavar="SIZE", help="memory of each member")
    parser.add_argument("--for", dest="wanted", type=int, default=100, metavar="N", help="the size to extrapolate to")
    parser.add_argument("--idle", type=float, default=10.0, metavar="S")
    options = parser.parse_args()
    print(f"{'members':>9}{'memory':>8}" + "".join(f"{name:>17}" for name in FIGURES), flush=True)
    rows = {}
    for count, memory in product(options.members, options.memory):
        try:
            rows[count] = measure(count, memory, options.idle)
            cells = "".join(f"{figure:17.2f}" for figure in rows[count])
        except ClusterError as error:
            cells = f"  {error.message}"
        print(f"{count:9}{memory:>8}{cells}", flush=True)
    if len(rows) > 1:
        (smaller, smaller_row), (larger, larger_row) = sorted(rows.items())[-2:]
        estimates = []
        for name, before, after in zip(FIGURES, smaller_row, larger_row, strict=True):
            if "MiB" in name:
                estimates.append(after + (after - before) / (larger - smaller) * (options.wanted - larger))
            else:
                power = math.log(after / before) / math.log(larger / smaller)
                estimates.append(after * (options.wanted / larger) ** power)
        print(f"{f'~{options.wanted}':>9}{'':8}" + "".join(f"{figure:17.2f}" for figure in estimates))
    return int(rows.keys() != set(options.members))


if __name__ == "__main__":
    sys.exit(main())
