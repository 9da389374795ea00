"""Check whether records are lost when two nodes append to one file on a cluster file system concurrently.

    .venv/bin/python -m benchmarks.concurrent_appends [--records 1000] [--driver uml] [gfs2-iscsi] [gfs2-drbd] ...

Every node appends records as fast as it can with the code of the ``ledger`` application: first with O_APPEND alone,
then with the application's file lock. Each row shows the acknowledged records, those missing from the file, and the
records per second of both nodes together. The exit status is 1 if a record was lost despite the lock.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from fenceline.daemons.ledger import PROGRAM
from fenceline.model.load import load_topology, merged, parse_topology
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.provision.cluster import ClusterOptions, ProvisionedCluster

#: The topology and its overrides, by row name.
FILE_SYSTEMS: dict[str, tuple[str, dict]] = {
    "gfs2-iscsi": ("gfs2-iscsi", {}),
    "gfs2-drbd": ("gfs2-drbd", {}),
    "ocfs2-iscsi": (
        "gfs2-iscsi",
        {"storage": {"iscsi": {"luns": [{"name": "shared", "size": "256M", "filesystem": "ocfs2"}]}}},
    ),
}
#: Runs on each node. It waits until all nodes have created a ready file, then appends and prints the numbers of the
#: acknowledged records.
APPENDER = """\
import importlib.util, os, sys, time
spec = importlib.util.spec_from_file_location("ledger", sys.argv[1])
module = importlib.util.module_from_spec(spec)
spec.loader.exec_module(module)
path, first, count, members, locked = sys.argv[2], *map(int, sys.argv[3:])
if not locked:
    module.fcntl.flock = lambda *_: None
ledger = module.Ledger(path, True, True)
open(f"{path}.ready.{first}", "w").close()
limit = time.monotonic() + 60
while sum(".ready." in name and name.startswith(os.path.basename(path))
          for name in os.listdir(os.path.dirname(path))) < members and time.monotonic() < limit:
    time.sleep(0.01)
for number in range(first, first + count):
    try:
        ledger.append(number)
    except OSError as error:
        print(error, file=sys.stderr)
    else:
        print(number)
"""


@dataclass(frozen=True)
class Row:
    """The result of one round: acknowledged records, lost records and records per second."""

    locked: bool
    acknowledged: int
    lost: int
    rate: float


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file_system", nargs="*", choices=[[], *FILE_SYSTEMS], help="default: all")
    parser.add_argument("--records", type=int, default=1000, help="records per node (default: 1000)")
    parser.add_argument("--driver", default="uml", help="default: uml")
    options = parser.parse_args()
    print(f"{'file system':16} {'appends':16} {'acknowledged':>12} {'lost':>6} {'per s':>9}")
    lost = 0
    for name in options.file_system or FILE_SYSTEMS:
        for row in measure(topology_of(name), options.records, options.driver):
            method = "with the lock" if row.locked else "O_APPEND alone"
            print(f"{name:16} {method:16} {row.acknowledged:12} {row.lost:6} {row.rate:9.1f}", flush=True)
            lost += row.lost if row.locked else 0
    return int(lost > 0)


def topology_of(name: str) -> Topology:
    """Return the topology of the row ``name``."""
    base, changes = FILE_SYSTEMS[name]
    raw = load_topology(base).model_dump(mode="json", exclude_unset=True)
    return parse_topology(merged(raw, changes), name)


def measure(topology: Topology, records: int, driver: str) -> Iterator[Row]:
    """Yield the rows without and with the lock, measured on a new cluster."""
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        cluster = ProvisionedCluster(topology, EventLog(), Path(scratch) / "consoles", ClusterOptions(driver))
        cluster.up()
        try:
            cluster.append_client.stop()  # its records would disturb the measurement
            folder = next(iter(topology.cluster_mountpoints))
            for locked in (False, True):
                yield run_round(cluster, f"{folder}/bench-{int(locked)}.txt", records, locked)
        finally:
            cluster.down()


def run_round(cluster: ProvisionedCluster, path: str, records: int, locked: bool) -> Row:
    """Make every node append ``records`` records to the file ``path``."""
    nodes = cluster.topology.cluster_nodes

    def append_on_node(index: int) -> list[int]:
        node = nodes[index]
        session = cluster.session(node)
        session.run("cat > /tmp/appender.py", text=APPENDER)
        command = [
            "python3",
            "-S",
            "/tmp/appender.py",
            PROGRAM,
            path,
            index * records + 1,
            records,
            len(nodes),
            int(locked),
        ]
        return [int(line) for line in session.run([str(argument) for argument in command], within=600).out.split()]

    start = time.monotonic()
    with ThreadPoolExecutor(len(nodes)) as pool:
        acknowledged = [number for numbers in pool.map(append_on_node, range(len(nodes))) for number in numbers]
    elapsed_s = time.monotonic() - start
    text = cluster.session(nodes[0]).run(["cat", path], within=60).out
    present = {int(fields[0]) for line in text.splitlines() if len(fields := line.split()) == 3 and fields[0].isdigit()}
    return Row(locked, len(acknowledged), len(set(acknowledged) - present), len(acknowledged) / elapsed_s)


if __name__ == "__main__":
    sys.exit(main())
