"""Measure how much host memory page sharing and a balloon could save, for ``web-iscsi`` on ``uml``.

    .venv/bin/python -m benchmarks.memory [--balloon 64 128 192]

A machine's memory is a sparse file, so its use of host memory can be read from outside. The benchmark counts duplicate
pages within a member and across both members, which is the most that page merging could save. It then inflates a
balloon (``config mem=-N`` on UML's management console) to each total size in MiB, and moves the service away and back
to check that the cluster still works.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import sys
import tempfile
from pathlib import Path

from benchmarks.bring_up import relocate
from fenceline.core.errors import FencelineError
from fenceline.core.progress import Progress
from fenceline.host.sandbox import program_pid
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from fenceline.provision.cluster import ClusterOptions, ProvisionedCluster

_PAGE, _MIB = 4096, 2**20


def memory_file(pid: int) -> Path:
    """Return the memory file of the machine ``pid``: the largest of its open, unlinked files."""
    return max(
        (path for path in Path(f"/proc/{pid}/fd").iterdir() if not path.stat().st_nlink),
        key=lambda path: path.stat().st_blocks,
    )


def host_memory_mib(pid: int) -> float:
    """Return the host memory that the machine ``pid`` uses, in MiB."""
    return memory_file(pid).stat().st_blocks * 512 / _MIB


def page_digests(pid: int) -> set[bytes]:
    """Return the digests of the allocated memory pages of the machine ``pid``."""
    digests = set()
    with memory_file(pid).open("rb", buffering=0) as file:
        for offset in range(0, os.fstat(file.fileno()).st_size, _PAGE):
            try:
                if file.seek(offset, os.SEEK_DATA) == offset:
                    digests.add(hashlib.sha1(file.read(_PAGE)).digest())
            except OSError:  # only a hole is left
                break
    return digests


def move_and_return(cluster: ProvisionedCluster) -> None:
    """Move the service to the standby and back.

    Raises:
        FencelineError: If the service does not arrive.
    """
    for node in reversed(cluster.topology.preferred_nodes("web")):
        relocate(cluster, node)


def measure(cluster: ProvisionedCluster, balloons: list[int]) -> None:
    """Print a row for each way to save memory."""
    members = [cluster.machines[node] for node in cluster.topology.cluster_nodes]
    pids = [program_pid(member.processes()[0]) for member in members]
    move_and_return(cluster)
    print(
        "| a member of 512M | MiB of host memory |\n|---|---|\n| unchanged | "
        f"{sum(map(host_memory_mib, pids)) / 2:.0f} |"
    )
    first_pages, second_pages = map(page_digests, pids)
    print(
        f"| with its duplicate pages merged | {len(first_pages) * _PAGE / _MIB:.0f} |\n"
        f"| and without pages that the other member has | {len(first_pages - second_pages) * _PAGE / _MIB:.0f} |"
    )
    for before, size in zip([0, *balloons], balloons, strict=False):
        try:
            for member in members:
                # the balloon takes only free pages
                cluster.session(member.name).run("sync; echo 3 > /proc/sys/vm/drop_caches")
                # Run in the fabric's namespace, because the reply goes to an abstract socket.
                cluster.fabric.run(
                    [
                        "uml_mconsole",
                        str(member.spec.folder / member.name / "mconsole"),
                        "config",
                        f"mem=-{size - before}M",
                    ]
                )
            move_and_return(cluster)
        except FencelineError as error:
            print(f"| with a balloon of {size}M | does not work: {error} |")
            break
        print(f"| with a balloon of {size}M | {sum(map(host_memory_mib, pids)) / 2:.0f} |", flush=True)


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--balloon", type=int, nargs="+", default=[64, 128, 192], metavar="MIB")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        cluster = ProvisionedCluster(
            load_topology("web-iscsi"),
            EventLog(Path(folder) / "events.jsonl"),
            Path(folder) / "consoles",
            ClusterOptions("uml"),
            Progress(),
        )
        try:
            cluster.up()
            measure(cluster, sorted(options.balloon))
        finally:
            cluster.down()
    return 0


if __name__ == "__main__":
    sys.exit(main())
