"""The balancer through which clients reach a service in place of a floating address, as in a cloud."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from pydantic import Field

from fenceline.model.strict import NodeName, Strict
from fenceline.model.units import Duration

if TYPE_CHECKING:
    from fenceline.model.topology_fields import TopologyFields


class Balancer(Strict):
    """Forwards each connection to the own address of a node that passes the health probe."""

    node: NodeName = Field(description="a machine with the role balancer; clients connect to its address")
    probe_port: int | None = Field(None, ge=1, le=65535, description="the port of the probe; default: the service's")
    probe_path: str | None = Field(
        None,
        pattern=r"^/[A-Za-z0-9/._~?&=%-]{0,200}$",
        description="an HTTP path that must return 200; default: the probe only connects",
    )
    interval: Duration = Field(5.0, ge=0.1, le=300, description="time between two probes, and the timeout of each")
    threshold: int = Field(2, ge=1, le=10, description="the probes in a row after which a node is taken in or out")

    @property
    def reaction_s(self) -> float:
        """The longest time until it follows a change. A probe that gets no reply takes a whole interval more."""
        return 2 * self.threshold * self.interval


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
