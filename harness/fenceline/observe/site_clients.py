"""The probes from inside a site."""

from __future__ import annotations

from dataclasses import replace

from fenceline.machines.network.protocols import Sockets
from fenceline.model.event import SiteReply
from fenceline.model.topology import Topology
from fenceline.observe.client import RoutedClientObserver
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.targets import Target, all_targets


class SiteClientObserver(RoutedClientObserver):
    """The client in ``site``. Each result is a ``reply.site`` event.

    It probes as often as the one behind a router. In real time, all sites together probe no more often than the main
    client, because PostgreSQL forks for each probe, which can overload a User-Mode Linux guest.
    Of a service that is active on all nodes, any node will do. One that a client machine mounts is not probed.
    """

    kind = SiteReply.kind

    def __init__(self, site: str, host: Sockets, topology: Topology, log: EventLog, loop: ObserverLoop) -> None:
        self.site = site
        self._sharing = 1 if log.clock.is_repeatable else len(topology.sites)
        super().__init__(host, topology, log, loop)

    def _targets_in(self, topology: Topology) -> dict[str, list[Target]]:
        found = {}
        for name, targets in all_targets(topology).items():
            if topology.services[name].client is None:
                _, *others = (address for target in targets for address in target.addresses)
                found[name] = [replace(targets[0], node=None, site=self.site, alternatives=tuple(others))]
        return found

    def _interval_for(self, target: Target) -> float:
        return max(super()._interval_for(target), self._sharing * self._usual_interval_s[target.service])
