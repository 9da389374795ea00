"""HAProxy as a service's application. The keepalived stack configures it and starts it on every load balancer."""

from __future__ import annotations

from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.stack import stacks_with
from fenceline.model.topology_view import TopologyView


class HAProxy(DaemonKind):
    """The ``DaemonKind`` for HAProxy."""

    name = "haproxy"
    agent = "systemd:haproxy"
    is_proxy = True
    supports_ipv6 = True

    def problems(self, topology: TopologyView) -> list[str]:
        if topology.stack.moves_addresses_only:
            return []
        return [
            f"{path}.name: {self.name} is for the stack {stacks_with('moves_addresses_only')}"
            for path, _, _ in self.resources(topology)
        ]


DAEMON_KINDS.register(HAProxy.name, HAProxy())
