"""What test_fencing_causes.py shares with other tests."""

from __future__ import annotations

from fenceline.model.impact import Impact
from tests.judge.logs import A, B, C, Log


def lost_links(*nodes: str, to: tuple[str, ...] = (A, B, C), network: str = "heartbeat") -> Impact:
    """Return the impact of lost links between ``nodes`` and ``to`` on ``network``."""
    return Impact(
        dead_links=frozenset(
            link
            for node in nodes
            for other in to
            if other not in nodes
            for link in ((network, node, other), (network, other, node))
        )
    )


def fence_and_rejoin(log: Log, t: float, node: str, back: float | None = 8.0) -> Log:
    """Fence ``node`` at ``t``. It is a quorate member again ``back`` s later."""
    log.bmc(t - 0.1, node, took=0.2).off(t, node).power(t + 0.1, node, "on")
    if back is not None:
        log.agent(t + 3, node).quorum(t + 3.1, node, False).quorum(t + back, node, True, *log.topology.cluster_nodes)
    return log
