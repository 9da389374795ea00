"""Configuration of Pacemaker Remote nodes, which run resources without being Corosync members.

A member holds the connection to each remote node. A lost remote node is fenced like any other node.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from fenceline.applications.seeding import seed_daemon
from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import address
from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.elements import add_attributes, add_operation

_AUTHKEY = "/etc/pacemaker/authkey"


def seed_authkey(topology: Topology, secret: str, seed: SeedDisk) -> None:
    """Add the key that members and remote nodes share. The controller reads it as the user hacluster."""
    if topology.nodes_with("remote"):
        seed.add(_AUTHKEY, secret, 0o640)
        seed.setup.append(f"chgrp haclient {_AUTHKEY}")


def seed_remote(topology: Topology, secret: str, seed: SeedDisk) -> None:
    """Add to ``seed`` what makes its node a remote node that waits for the cluster at every boot."""
    seed_authkey(topology, secret, seed)
    for name in topology.services:
        seed_daemon(seed, topology, name)
    seed.setup.append("mkdir -p /var/log/pacemaker /var/lib/nginx /var/log/nginx")
    seed.late.append(seed.enable("pacemaker_remote"))


def add_connections(resources: ET.Element, topology: Topology) -> None:
    """Add a connection resource for each remote node, named like the node.

    A remote node gets no ``node`` entry. A listed node that was never seen is unclean, so the cluster would fence it at
    startup.
    """
    network = topology.networks_with("heartbeat")[0]
    for node in topology.nodes_with("remote"):
        primitive = ET.SubElement(
            resources, "primitive", {"id": node, "class": "ocf", "provider": "pacemaker", "type": "remote"}
        )
        # The members connect as soon as they run, and retry until the remote node has booted.
        add_attributes(
            primitive,
            "instance_attributes",
            f"{node}-parameters",
            {"server": str(address(topology, node, network)), "reconnect_interval": "5s"},
        )
        operations = ET.SubElement(primitive, "operations")
        add_operation(operations, node, "monitor", 2, 5)
        add_operation(operations, node, "start", 0, 60)
        add_operation(operations, node, "stop", 0, 60)
