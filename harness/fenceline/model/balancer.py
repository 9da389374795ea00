"""The balancer through which clients reach a service in place of a floating address, as in a cloud."""

from __future__ import annotations

from pydantic import Field

from fenceline.model.strict import NodeName, Strict
from fenceline.model.units import Duration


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
