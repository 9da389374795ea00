"""The configuration of a machine with the role balancer. The distribution's HAProxy stands in for a cloud's."""

from __future__ import annotations

from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import address
from fenceline.model.balancer import Balancer
from fenceline.model.topology import Topology

_FILE = "/etc/fenceline/balancer.cfg"
#: As Azure's balancer does, it tries no second node, leaves open connections alone, and forgets idle ones after 4 min.
_DEFAULTS = """\
global
    maxconn 2000
    # A node counts as healthy until its first probe, so probe all at once.
    max-spread-checks 1
defaults
    mode tcp
    # With round robin, a periodic client would always reach the same node, and miss a broken one.
    balance hash src_port
    hash-type map-based crc32 avalanche
    retries 0
    timeout connect 10s
    timeout client 4m
    timeout server 4m
"""


def _section(topology: Topology, name: str, balancer: Balancer) -> str:
    port, network = topology.services[name].port, topology.networks_with("service")[0]
    interval = f"{balancer.interval * 1000:.0f}ms"
    lines = [
        f"bind :{port}",
        f"default-server check port {balancer.probe_port or port} inter {interval} "
        f"fall {balancer.threshold} rise {balancer.threshold}",
        *([f"option httpchk GET {balancer.probe_path}", "http-check expect status 200"] if balancer.probe_path else []),
        *(f"server {node} {address(topology, node, network)}:{port}" for node in topology.service_nodes),
    ]
    return f"listen {name}\n" + "".join(f"    {line}\n" for line in lines)


def seed_balancer(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Make ``node`` forward the connections of the services that name it as their balancer."""
    sections = [
        _section(topology, name, service.balancer)
        for name, service in topology.services.items()
        if service.balancer and service.balancer.node == node
    ]
    if sections:
        seed.add(_FILE, _DEFAULTS + "".join(sections))
        seed.late.append(f"systemd-run --unit=fenceline-balancer haproxy -db -f {_FILE}")
