"""What test_restart.py shares with other tests."""

from __future__ import annotations

import contextlib

from fenceline.machines.protocol import Power
from tests.faults.faults_helpers import NODE


@contextlib.contextmanager
def booting(cluster, node=NODE, boot_s=0.0):
    """Make the node's agent start ``boot_s`` seconds after its machine is switched on or resumed."""

    def boots():
        if cluster.machines[node].power() is Power.ON:
            cluster.log.record("guest", node, "agent.start", {})

    def on_event(event):
        if event.kind in ("power.on", "power.resumed") and event.node == node:
            cluster.clock.soon(boot_s, boots)

    cluster.log.listeners.append(on_event)
    try:
        yield
    finally:
        cluster.log.listeners.remove(on_event)
