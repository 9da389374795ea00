"""Measure on real machines how much packet loss the heartbeat network tolerates.

    .venv/bin/python -m benchmarks.packet_loss [--percent 2 --percent 10] [--seconds 60] [--token 1s] [--driver uml]

The cluster has two nodes and no fencing, so it keeps running after a split. Each row shows, for one loss rate: the
packets, the knet link failures that Corosync counted, the splits, and the seconds until the first split. The last
column is the probability of a split according to the model in harness/fenceline/model/totem.py.
"""

from __future__ import annotations

import argparse
import contextlib
import re
import sys
import tempfile
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import Timeout
from fenceline.faults import make_fault
from fenceline.model.event import Event, View
from fenceline.model.load import load_topology, merged, parse_topology
from fenceline.model.totem import Totem
from fenceline.observe.log import EventLog
from fenceline.provision.cluster import ClusterOptions, ProvisionedCluster


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--percent", type=float, action="append", help="default: 1, 2, 5, 10 and 20")
    parser.add_argument("--seconds", type=float, default=60, help="duration of each loss rate (default: 60)")
    parser.add_argument("--token", default="1s", help="default: 1s")
    parser.add_argument("--driver", default="uml", help="default: uml")
    options = parser.parse_args()
    raw = load_topology("web-iscsi").model_dump(mode="json", exclude_unset=True)
    topology = parse_topology(merged(raw, {"fencing": {"method": "none"}, "stack": {"token": options.token}}), "bench")
    totem = Totem(topology.stack.token)
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        cluster = ProvisionedCluster(topology, EventLog(), Path(scratch) / "consoles", ClusterOptions(options.driver))
        cluster.up()
        try:
            print(
                f"{'percent':>8} {'packets':>8} {'per s':>9} {'links down':>11} {'splits':>6} {'first (s)':>10} "
                f"{'model':>8}"
            )
            for percent in options.percent or (1, 2, 5, 10, 20):
                row = measure(cluster, percent, options.seconds)
                print(f"{percent:8g} {row} {totem.split_probability(percent / 100, options.seconds):8.4f}", flush=True)
        finally:
            cluster.down()
    return 0


def measure(cluster: ProvisionedCluster, percent: float, seconds: float) -> str:
    """Apply one loss rate and return the formatted cells of its row."""
    cluster.waits.members(60)
    before, since = links_down(cluster), HOST_CLOCK.now_ns()
    active = cluster.faults.inject(
        make_fault("packet-drop", network=cluster.topology.networks_with("heartbeat")[0], percent=percent)
    )
    remaining_s = seconds - (HOST_CLOCK.now_ns() - since) / 1e9
    with contextlib.suppress(Timeout):
        cluster.log.wait_for(lambda event: False, max(0.0, remaining_s), "the time to be over", HOST_CLOCK.now_ns())
    packets, _ = cluster.fabric.drop_counts(active.fault._table)
    cluster.faults.heal(active)
    members = len(cluster.topology.cluster_nodes)

    def is_split(event: Event) -> bool:
        return isinstance(event, View) and event.t_ns > since and len(event.members) < members

    splits = [event for event in cluster.log.events() if is_split(event)]
    first = f"{(splits[0].t_ns - since) / 1e9:10.1f}" if splits else f"{'-':>10}"
    return f"{packets:8} {packets / seconds:9.1f} {links_down(cluster) - before:11} {len(splits):6} {first}"


def links_down(cluster: ProvisionedCluster) -> int:
    """Return the total number of link failures that Corosync has counted on all nodes."""
    return sum(
        int(count)
        for node in cluster.topology.cluster_nodes
        for count in re.findall(
            r"link\d+\.down_count \(u32\) = (\d+)",
            cluster.session(node).run("corosync-cmapctl -m stats", within=30).out,
        )
    )


if __name__ == "__main__":
    sys.exit(main())
