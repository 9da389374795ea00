"""Records a manual reboot or shutdown of a node as a fault.

In a scenario, a node that goes down without a fault is a violation. On a cluster of ``cluster up``, somebody may
simply have typed ``reboot -f``.
"""

from __future__ import annotations

import itertools
import threading

from fenceline.cluster.cluster import Cluster
from fenceline.impacts.common_impacts import machine_lost
from fenceline.model.event import (
    AgentStart,
    Event,
    FaultBegin,
    FaultConfirmed,
    FaultHealed,
    FaultInjected,
    PoweredOff,
    is_self_shutdown,
)
from fenceline.observe.log import EventLog


class ManualRebootWatcher:
    """Watches the log of ``cluster`` for nodes that reboot or shut down by themselves.

    If no fault is active, that is logged as the fault "by-hand". It is healed when the node's guest agent restarts.
    """

    def __init__(self, cluster: Cluster, log: EventLog) -> None:
        self._cluster, self._log = cluster, log
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()
        self._down_nodes: dict[str, str] = {}  # {node: id of its fault}
        log.listeners.append(self._on_event)

    def _on_event(self, event: Event) -> None:
        if is_self_shutdown(event):
            self._record_shutdown(event)
        elif isinstance(event, AgentStart) and event.node is not None:
            with self._lock:
                fault_id = self._down_nodes.pop(event.node, None)
            if fault_id is not None:
                self._log.add(FaultHealed(t_ns=event.t_ns, id=fault_id, evidence={"agent": "speaks again"}))

    def _record_shutdown(self, event: PoweredOff) -> None:
        with self._lock:
            # An injected fault may be the cause.
            if self._cluster.faults.active or event.node in self._down_nodes:
                return
            fault_id = self._down_nodes[event.node] = f"by hand {next(self._numbers)}"
        self._log.add(
            FaultBegin(
                t_ns=event.t_ns - 1,  # the cause must precede the shutdown in the log
                id=fault_id,
                fault="by-hand",
                targets=[event.node],
                params={"node": event.node, "what": event.why},
                impact=machine_lost(self._cluster.topology, event.node),
            )
        )
        self._log.add(FaultInjected(t_ns=event.t_ns, id=fault_id))
        self._log.add(FaultConfirmed(t_ns=event.t_ns, id=fault_id, evidence={"power": "its guest ended by itself"}))
