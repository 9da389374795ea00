"""Break down the time that ``web-iscsi`` takes on ``uml`` to come up, and to be ready for the next scenario.

    .venv/bin/python -m benchmarks.bring_up [debian own] [--runs 3] [--also-without-sandbox]

The kernels (``FENCELINE_UML_KERNEL``) alternate, so that drift in the host's speed affects all of them. Each row is the
median of the seconds since the previous row. Run it on an idle host.
"""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import tempfile
from pathlib import Path

from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
from fenceline.core.clock import SECOND
from fenceline.core.progress import Progress
from fenceline.core.trust import NO_SANDBOX
from fenceline.machines.uml.kernel import KERNEL_VARIABLE
from fenceline.model.load import load_topology
from fenceline.scenario.pool import ClusterPool

#: (phase, event kind, event data). A phase ends with the first matching event on the preferred node.
PHASES = (
    ("disks are created, the machine boots", "agent.start", {}),
    ("Corosync finds its peer", "quorum", {"quorate": True}),
    ("Pacemaker starts, probes, starts the fencing devices", "bmc.request", {}),
    ("the file system is mounted", "mount", {"mounted": True}),
    ("the address is added", "address", {"present": True}),
    ("nginx answers", "reply", {"ok": True}),
)


def relocate(cluster: BuiltCluster, node: str) -> None:
    """Move "web" to ``node``, clear the move constraint, and wait until the cluster is healthy.

    Raises:
        FencelineError: If the service does not arrive.
    """
    cluster.stack.move("web", node)
    cluster.services.wait_for_reply_from("web", node)
    cluster.stack.clear_moves("web")
    cluster.waits.healthy(cluster.boot_deadline)


def measure() -> dict[str, float]:
    """Return the seconds of each phase for one new cluster."""
    topology, durations_ns = load_topology("web-iscsi"), {}
    preferred, standby = topology.preferred_nodes("web")
    pool = ClusterPool(ClusterOptions("uml"), Progress())
    with tempfile.TemporaryDirectory() as scratch:

        def acquire():
            return pool.acquire(
                topology,
                lambda: pool.log.switch(Path(scratch) / f"{pool.built}.jsonl"),
                Path(scratch) / f"consoles-{pool.built}",
            )

        try:
            clock = pool.log.clock
            start_ns = previous_ns = clock.now_ns()
            cluster = acquire()
            healthy_ns = clock.now_ns()
            for name, kind, data in PHASES:
                end_ns = next(
                    event.t_ns
                    for event in pool.log.events()
                    if (event.kind, event.node) == (kind, preferred) and data.items() <= event.data.items()
                )
                durations_ns[name], previous_ns = end_ns - previous_ns, end_ns
            durations_ns["the cluster reports that it is healthy"] = healthy_ns - previous_ns
            durations_ns["bring-up, total"] = healthy_ns - start_ns
            relocate(cluster, standby)
            pool.mark_healthy(cluster)
            start_ns = clock.now_ns()
            acquire()
            durations_ns["reuse, including the move back"] = clock.now_ns() - start_ns
        finally:
            pool.close()
    return {name: ns / SECOND for name, ns in durations_ns.items()}


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kernels", nargs="*", metavar="KERNEL", default=["debian", "own"])
    parser.add_argument("--runs", type=int, default=3, metavar="N")
    parser.add_argument("--also-without-sandbox", action="store_true", help="add a column for each kernel")
    options = parser.parse_args()
    settings = {kernel: {KERNEL_VARIABLE: kernel, NO_SANDBOX.variable: ""} for kernel in options.kernels}
    if options.also_without_sandbox:
        settings |= {
            f"{kernel}, no sandbox": {KERNEL_VARIABLE: kernel, NO_SANDBOX.variable: "1"} for kernel in options.kernels
        }
    runs: dict[str, list[dict[str, float]]] = {column: [] for column in settings}
    for _ in range(options.runs):
        for column, results in runs.items():
            os.environ.update(settings[column])
            results.append(measure())
    print(f"| s, median of {options.runs} | {' | '.join(runs)} |\n|---|{'---|' * len(runs)}")
    for name in runs[options.kernels[0]][0]:
        print(
            f"| {name} | "
            + " | ".join(f"{statistics.median(result[name] for result in results):.2f}" for results in runs.values())
            + " |"
        )
    return 0


if __name__ == "__main__":
    sys.exit(main())
