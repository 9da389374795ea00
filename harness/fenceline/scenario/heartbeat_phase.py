"""The phase of a cluster's heartbeat, on which its failover time depends.

The timeout of a lost node runs from its last heartbeat. A fault just after a heartbeat therefore takes longer to notice
than one just before the next.
"""

from __future__ import annotations

from fenceline.core.repetition import phase_of
from fenceline.model.topology import Topology


def heartbeat_interval_s(topology: Topology) -> float:
    """Return the longest time since the active node's last heartbeat that may count towards its timeout."""
    return topology.stack.takeover_timeout_s - max(topology.stack.safe_pause_s, 0.0)


def start_delay_s(topology: Topology, repetition: int) -> float:
    """Return how long ``repetition`` waits before its first step, so that its faults meet another phase."""
    return phase_of(repetition) * heartbeat_interval_s(topology)
