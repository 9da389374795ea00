"""The rules that a topology with a balancer must follow."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields


def balancer_problems(topology: TopologyFields) -> Iterator[str]:
    """Yield a line for each balancer that cannot work, or behind which an outage would not show."""
    used: dict[tuple[str, int | None], str] = {}
    for name, service in topology.services.items():
        if (balancer := service.balancer) is None:
            continue
        path = f"services.{name}.balancer"
        if balancer.node not in topology.nodes_with("balancer"):
            yield f"{path}.node: add the machine to nodes, as `{balancer.node}: {{role: balancer}}`"
        elif not set(topology.networks_with("service")) <= set(topology.networks_of(balancer.node)):
            yield f"{path}.node: {balancer.node} must be connected to the service network"
        if service.active == "all" or service.real_servers:
            yield f"{path}: is for a service on one member, without real servers or a client machine"
        if service.daemon is None or service.protocol == "tcp":
            yield f"{path}: it accepts every connection, so the application needs a probe that reads a reply"
        if (other := used.setdefault((balancer.node, service.port), name)) != name:
            yield f"{path}.node: {balancer.node} has port {service.port} for {other} already: add a second balancer"
