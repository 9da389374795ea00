"""HAProxy as the service of a cluster. It runs on every director, and whoever moves the address between them writes its
configuration, and starts it."""

from __future__ import annotations

from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.layout import Layout
from fenceline.model.stack import kinds_with


class HAProxy(DaemonKind):
    """See ``DaemonKind``."""

    name = "haproxy"
    agent = "ocf:heartbeat:nginx"  # none starts it; but chaos knows a topology by all of its words, this one too
    hands_on = True

    def problems(self, topology: Layout) -> list[str]:
        return [] if topology.stack.moves_addresses_only else [
            f"{path}.name: {self.name} is for the stack {kinds_with('moves_addresses_only')}"
            for path, _, _ in self.parts(topology)]


DAEMON_KINDS.register(HAProxy.name, HAProxy())
