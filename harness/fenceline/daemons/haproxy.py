"""HAProxy as the service of a cluster. It runs on every director, and whoever moves the address between them writes its
configuration, and starts it."""

from __future__ import annotations

from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.topology_view import TopologyView
from fenceline.model.stack import stacks_with


class HAProxy(DaemonKind):
    """See ``DaemonKind``."""

    name = "haproxy"
    agent = "ocf:heartbeat:nginx"  # none starts it; but chaos knows a topology by all of its words, this one too
    is_proxy = True

    def problems(self, topology: TopologyView) -> list[str]:
        return [] if topology.stack.moves_addresses_only else [
            f"{path}.name: {self.name} is for the stack {stacks_with('moves_addresses_only')}"
            for path, _, _ in self.resources(topology)]


DAEMON_KINDS.register(HAProxy.name, HAProxy())
