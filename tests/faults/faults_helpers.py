"""What test_faults.py shares with other tests."""

from __future__ import annotations

from fenceline.faults import ActiveFault, FaultControl, make_fault
from fenceline.machines.protocol import Power

NODE = "rs-01"


def ticking(cluster, node=NODE, while_off=False):
    """Make the node's agent tick while its machine runs."""

    def tick():
        if while_off or cluster.machines[node].power() is Power.ON:
            cluster.log.record("guest", node, "tick", {})

    return cluster.clock.every(0.25, tick)


def inject(cluster, name, **parameters):
    """Inject a fault without confirming it, and return the fault and its start time."""
    fault, since = make_fault(name, **parameters), cluster.clock.now_ns()
    fault.inject(cluster)
    return fault, since


def heal(cluster, fault):
    """Heal a fault that the controller has not injected, with its power, units and cables, but do not confirm that."""
    FaultControl(cluster)._undo(ActiveFault(0, fault, 0, cluster.clock.now_ns()))
