"""The configuration files that the members get from a converted topology."""

from __future__ import annotations

from fenceline.model.topology import Topology
from fenceline.stacks.keepalived.config import keepalived_conf
from fenceline.storage.drbd.resources import resource_file


def generated_files(topology: Topology) -> dict[str, str]:
    """Return the text of the first member's keepalived.conf and drbd.conf by that name, if it has them."""
    files = {}
    if topology.stack.kind == "keepalived":
        files["keepalived.conf"] = keepalived_conf(topology, topology.cluster_nodes[0])
    if topology.storage.drbd:
        files["drbd.conf"] = "".join(resource_file(topology, mirror.name, "secret") for mirror in topology.storage.drbd)
    return files
