"""Where the seconds go until ``web-iscsi`` stands on the driver ``uml``, and until it is ready for the next scenario.

    .venv/bin/python -m benchmarks.bring_up [debian own] [--runs 3] [--also-without-sandbox]

The kernels (``FENCELINE_UML_KERNEL``) take turns, so that a machine whose speed drifts favours none. Each line is the
median of the seconds since the line before it. It wants a host that has nothing else to do.
"""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import tempfile
from pathlib import Path

from fenceline.cluster.cluster import Cluster, ClusterOptions
from fenceline.core.clock import SECOND
from fenceline.core.progress import Progress
from fenceline.core.trust import NO_SANDBOX
from fenceline.machines.uml.kernel import KERNEL_VARIABLE
from fenceline.model.load import load_topology
from fenceline.scenario.pool import ClusterPool

#: What is over with the first event of a kind that has these data, on the node that is to serve.
PARTS = (
    ("disks are made, the machine boots", "agent.start", {}),
    ("Corosync finds its peer", "quorum", {"quorate": True}),
    ("Pacemaker starts, probes, starts the fencing devices", "bmc.request", {}),
    ("the file system is mounted", "mount", {"mounted": True}),
    ("the address is added", "address", {"present": True}),
    ("nginx answers", "reply", {"ok": True}),
)


def relocate(cluster: Cluster, node: str) -> None:
    """Moves "web" to ``node``, and waits until the cluster is whole without a constraint for that.

    Raises:
        FencelineError: it does not get there.
    """
    cluster.stack.move("web", node)
    cluster.services.wait_for_reply_from("web", node)
    cluster.stack.clear_moves("web")
    cluster.waits.healthy(cluster.boot_deadline)


def measure() -> dict[str, float]:
    """Seconds, of one cluster."""
    topology, found = load_topology("web-iscsi"), {}
    home, other = topology.preferred_nodes("web")
    pool = ClusterPool(ClusterOptions("uml"), Progress())
    with tempfile.TemporaryDirectory() as scratch:
        def acquire():
            return pool.acquire(topology, lambda: pool.log.switch(Path(scratch) / f"{pool.built}.jsonl"),
                                Path(scratch) / f"consoles-{pool.built}")
        try:
            clock = pool.log.clock
            begun = before = clock.now_ns()
            cluster = acquire()
            whole = clock.now_ns()
            for name, kind, data in PARTS:
                at = next(event.t_ns for event in pool.log.events()
                          if (event.kind, event.node) == (kind, home) and data.items() <= event.data.items())
                found[name], before = at - before, at
            found["the cluster says that it is whole"], found["bring-up, in all"] = whole - before, whole - begun
            relocate(cluster, other)
            pool.mark_healthy(cluster)
            begun = clock.now_ns()
            acquire()
            found["made ready again, with the walk home"] = clock.now_ns() - begun
        finally:
            pool.close()
    return {name: ns / SECOND for name, ns in found.items()}


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kernels", nargs="*", metavar="KERNEL", default=["debian", "own"])
    parser.add_argument("--runs", type=int, default=3, metavar="N")
    parser.add_argument("--also-without-sandbox", action="store_true", help="add a column for each kernel")
    options = parser.parse_args()
    settings = {kernel: {KERNEL_VARIABLE: kernel, NO_SANDBOX.variable: ""} for kernel in options.kernels}
    if options.also_without_sandbox:
        settings |= {f"{kernel}, no sandbox": {KERNEL_VARIABLE: kernel, NO_SANDBOX.variable: "1"} for kernel in options.kernels}
    runs: dict[str, list[dict[str, float]]] = {column: [] for column in settings}
    for _ in range(options.runs):
        for column, found in runs.items():
            os.environ.update(settings[column])
            found.append(measure())
    print(f"| s, median of {options.runs} | {' | '.join(runs)} |\n|---|{'---|' * len(runs)}")
    for name in runs[options.kernels[0]][0]:
        print(f"| {name} | " + " | ".join(f"{statistics.median(one[name] for one in found):.2f}"
                                           for found in runs.values()) + " |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
