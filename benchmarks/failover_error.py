"""Measure the error of the failover time that the judge reports.

    .venv/bin/python -m benchmarks.failover_error [--count 100] [--seed 1] [--cluster TOPOLOGY]

The benchmark injects outages of known length by dropping the client's packets in the fabric (the run's virtual
network). It prints the median, p95 and maximum error, and whether each error is within its reported bound. The target
is a plain HTTP server in a temporary fabric, or with --cluster the service of a real cluster. The exit status is 1 if
p95 is above 20 ms, an error exceeds its bound, or an outage was missed.
"""

from __future__ import annotations

import argparse
import contextlib
import secrets
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks import calibration
from fenceline.journal.journal import Journal, state_dir
from fenceline.machines.network.fabric import Fabric
from fenceline.model.event import Ready
from fenceline.model.load import load_topology
from fenceline.observe.client import ClientObserver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop

TARGET_P95_S = 0.020


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cluster", metavar="TOPOLOGY", help="measure this topology's first service on UML machines")
    options = parser.parse_args()
    compared = measure(options.count, options.seed, options.cluster)
    summary = calibration.summary(compared)
    print(f"{'known (s)':>10} {'reported (s)':>12} {'error (ms)':>10} {'bound (ms)':>10}")
    for comparison in compared:
        cells = (
            f"{comparison.reported.seconds:12.4f} {comparison.error * 1e3:10.2f} "
            f"{comparison.reported.plus_minus * 1e3:10.2f}"
            if comparison.reported
            else "      missed"
        )
        print(f"{comparison.known.seconds:10.4f} {cells}{'' if comparison.within_bound else '  OUTSIDE'}")
    target = f"service of {options.cluster}" if options.cluster else "plain HTTP server"
    print(
        f"{target}: n={summary['n']:.0f} missed={summary['missed']:.0f} error: median {summary['median'] * 1e3:.1f} "
        "ms, "
        f"p95 {summary['p95'] * 1e3:.1f} ms, max {summary['max'] * 1e3:.1f} ms, bias {summary['bias'] * 1e3:+.1f} ms; "
        f"without the service's own time to answer: median {summary['own_median'] * 1e3:.1f} ms, "
        f"p95 {summary['own_p95'] * 1e3:.1f} ms, max {summary['own_max'] * 1e3:.1f} ms; "
        f"outside of the reported bound (median {summary['bound'] * 1e3:.1f} ms): {summary['outside_bound']:.0f}; "
        f"truth known to {summary['truth_plus_minus'] * 1e3:.2f} ms"
    )
    return int(summary["p95"] > TARGET_P95_S or summary["outside_bound"] > 0 or summary["missed"] > 0)


def measure(count: int, seed: int, cluster: str | None = None) -> list[calibration.Comparison]:
    """Inject ``count`` outages of known length and compare each with the reported one."""
    with contextlib.ExitStack() as stack:
        log, fabric, topology = stack.enter_context(_real_cluster(cluster) if cluster else _plain_http_server())
        service = next(service for service in topology.services.values() if service.vip)
        switch = calibration.Switch(fabric)
        stack.callback(switch.close)
        log.add(Ready(service=next(iter(topology.services))))
        lengths, pause = calibration.lengths_and_pauses(count, seed)
        known = calibration.inject(switch, str(service.vip.address), lengths, pause)
        return calibration.compare(known, log.events(), topology)


@contextlib.contextmanager
def _plain_http_server() -> Iterator[tuple]:
    topology = load_topology("web-iscsi")
    identity, log = secrets.token_hex(4), EventLog()
    journal = Journal(state_dir() / "journal" / f"{identity}.jsonl")
    with contextlib.ExitStack() as stack:
        stack.callback(journal.close, remove=True)
        fabric = Fabric(identity, topology, journal)
        stack.callback(fabric.close)
        fabric.create()
        network = topology.networks_with("service")[0]
        name, service = next(iter(topology.services.items()))
        stack.enter_context(
            calibration.plain_server(fabric, topology.cluster_nodes[0], network, str(service.vip.address))
        )
        loop = ObserverLoop(log, fabric)
        stack.callback(loop.stop)
        client = ClientObserver(fabric, topology, log, loop)
        client.start()
        stack.callback(client.stop)
        client.wait_answering(name, 60.0)
        yield log, fabric, topology


@contextlib.contextmanager
def _real_cluster(name: str) -> Iterator[tuple]:
    from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
    from fenceline.core.progress import Progress

    with TemporaryDirectory(prefix="fl-bench-") as scratch:
        log = EventLog()
        cluster = BuiltCluster(
            load_topology(name),
            log,
            Path(scratch) / "consoles",
            ClusterOptions("uml"),
            Progress(lambda line: print(line, file=sys.stderr)),
        )
        cluster.up()
        try:
            yield log, cluster.fabric, cluster.topology
        finally:
            cluster.down()


if __name__ == "__main__":
    sys.exit(main())
