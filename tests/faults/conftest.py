"""A fixture with a real fabric and no machines."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.faults import FaultControl
from fenceline.faults.built import BUILT, links, packets
from fenceline.faults.network import traffic
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.fabrics import Cable, real_fabric, skip_unless
from tests.faults.tapnet import TapGuest

#: Shorter measurement windows, in seconds. Guests that send 200 frames a second need no more.
SHORT_WINDOWS = (
    (links, "_COUNT_WINDOW_S", 0.15),
    (links, "_GENERATED_TRAFFIC_WINDOW_S", 0.3),
    (traffic, "_MAX_FLOOD_S", 0.3),
    (packets, "_ARP_TIMEOUT_S", 0.2),
)


class PacedLog(EventLog):
    """An event log whose timeouts are scaled by ``pace``, for tests that expect a timeout."""

    pace = 1.0

    def wait_for(self, predicate, within, what, since_ns=0):
        return super().wait_for(predicate, within * self.pace, what, since_ns)


@pytest.fixture(scope="module")
def net():
    """Yield ``cluster``, with a real fabric of web-iscsi-3, and its tap ``guests`` by (node, network)."""
    skip_unless("ip", "nft", "tc")
    with pytest.MonkeyPatch.context() as patch:
        for module, name, seconds in SHORT_WINDOWS:
            patch.setattr(module, name, seconds)
        yield from _net()


def _net():
    topology = load_topology("web-iscsi-3")
    with real_fabric(topology) as fabric:
        heartbeat_networks = topology.networks_with("heartbeat")
        guests = {
            (node, network): TapGuest(fabric, node, network, network in heartbeat_networks)
            for node in topology.nodes
            for network in topology.networks_of(node)
        }

        def session_of(node):
            """Return a session in which every command makes the node send frames."""

            def run(*_, **__):
                for network in topology.networks_of(node):
                    guests[node, network].talk()

            return SimpleNamespace(run=run)

        cluster = SimpleNamespace(
            topology=topology,
            backend=BUILT,
            fabric=fabric,
            log=PacedLog(),
            clock=HOST_CLOCK,
            boot_deadline=3.0,
            is_running=lambda node: True,
            session=session_of,
            machine=lambda node: SimpleNamespace(power=lambda: Power.ON),
            hardware=lambda node: SimpleNamespace(link=lambda network: Cable(cluster, node, network)),
        )
        cluster.faults = FaultControl(cluster)
        try:
            yield SimpleNamespace(cluster=cluster, guests=guests)
        finally:
            for guest in guests.values():
                guest.close()
