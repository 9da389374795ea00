"""What of a member's memory the host could do without: by sharing pages, and by a balloon. ``web-iscsi`` on ``uml``.

    .venv/bin/python -m benchmarks.memory [--balloon 64 128 192]

The memory of a machine is a file with holes, so what it takes of the host can be read from outside. Pages are counted
that the member has twice, or that the other member has too: what a host that merges them would save at best. Then the
balloon (``config mem=-N`` of UML's management console) takes so many MiB in all from each member, and the service is
moved there and back: it has to work with what is left.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import sys
import tempfile
from pathlib import Path

from benchmarks.bring_up import relocate
from fenceline.cluster.cluster import Cluster, ClusterOptions
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.host.sandbox import program_pid
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog

_PAGE, _MIB = 4096, 2**20


def memory_file(pid: int) -> Path:
    """The memory of the machine ``pid``: of the files without a name that it has open, the one that takes most."""
    return max((path for path in Path(f"/proc/{pid}/fd").iterdir() if not path.stat().st_nlink),
               key=lambda path: path.stat().st_blocks)


def taken_mib(pid: int) -> float:
    """MiB of the host that the memory of the machine ``pid`` takes."""
    return memory_file(pid).stat().st_blocks * 512 / _MIB


def pages(pid: int) -> set[bytes]:
    """The digests of the pages of the machine ``pid``; holes are none."""
    found = set()
    with memory_file(pid).open("rb", buffering=0) as file:
        for at in range(0, os.fstat(file.fileno()).st_size, _PAGE):
            try:
                if file.seek(at, os.SEEK_DATA) == at:
                    found.add(hashlib.sha1(file.read(_PAGE)).digest())
            except OSError:  # only a hole is left
                break
    return found


def there_and_back(cluster: Cluster) -> None:
    """Moves the service to the standby and home again.

    Raises:
        FencelineError: it does not get there.
    """
    for node in reversed(cluster.topology.preferred_nodes("web")):
        relocate(cluster, node)


def measure(cluster: Cluster, balloons: list[int]) -> None:
    """Prints a line for each way."""
    members = [cluster.machines[node] for node in cluster.topology.cluster_nodes]
    pids = [program_pid(member.processes()[0]) for member in members]
    there_and_back(cluster)
    print(f"| a member of 512M | MiB of the host |\n|---|---|\n| as it is | {sum(map(taken_mib, pids)) / 2:.0f} |")
    one, other = map(pages, pids)
    print(f"| if equal pages of it were one | {len(one) * _PAGE / _MIB:.0f} |\n"
          f"| and without those that the other member has | {len(one - other) * _PAGE / _MIB:.0f} |")
    for before, size in zip([0, *balloons], balloons, strict=False):
        try:
            for member in members:
                cluster.session(member.name).run("sync; echo 3 > /proc/sys/vm/drop_caches")  # it takes free pages only
                # in the fabric's namespace: the answer goes to an abstract socket
                cluster.fabric.run(["uml_mconsole", str(member.spec.folder / member.name / "mconsole"), "config",
                                    f"mem=-{size - before}M"])
            there_and_back(cluster)
        except FencelineError as error:
            print(f"| with a balloon of {size}M | does not work: {error} |")
            break
        print(f"| with a balloon of {size}M | {sum(map(taken_mib, pids)) / 2:.0f} |", flush=True)


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--balloon", type=int, nargs="+", default=[64, 128, 192], metavar="MIB")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(load_topology("web-iscsi"), EventLog(Path(folder) / "events.jsonl"),
                          Path(folder) / "consoles", ClusterOptions("uml"), Progress())
        try:
            cluster.up()
            measure(cluster, sorted(options.balloon))
        finally:
            cluster.down()
    return 0


if __name__ == "__main__":
    sys.exit(main())
