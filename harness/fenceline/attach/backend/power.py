"""Observes shutdowns and pauses of attached nodes, whose agents keep running during a pause."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from fenceline.attach.machine import AttachedMachine
from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.faults.node import lost_power_since


@dataclass(frozen=True)
class NodePowerObserver:
    """Implements ``PowerObserver``."""

    nodes: Mapping[str, AttachedMachine]

    def expect_shutdown(self, node: str) -> None:
        self.nodes[node].expect_stop("poweroff")
        self.nodes[node].watch.may_stall_until_s = math.inf

    def confirm_paused(self, cluster: ClusterHandle, node: str, since_ns: int, brief_s: float = 0.0) -> dict[str, Any]:
        machine, process = self.nodes[node], cluster.topology.stack.first_process
        with contextlib.suppress(FencelineError):  # a watchdog may reset it meanwhile
            states = machine.session.run(["ps", "-o", "state=", "-C", process]).out.split()
            if set(states) == {"T"}:
                return {process: "stopped"}
        is_over = any(
            event.kind == "power.resumed" and event.node == node and event.t_ns > since_ns
            for event in cluster.log.complete_events()
        )
        if is_over or lost_power_since(cluster, node, since_ns):
            return {process: "was sent SIGSTOP; the pause ended before that could be seen"}
        raise FaultError(f"not confirmed: {process} on {node} is not stopped")
