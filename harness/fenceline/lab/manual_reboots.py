"""Records a manual reboot or shutdown of a node as a fault.

In a scenario, a node that goes down without a fault is a violation. On a cluster of ``fenceline up``, somebody may
simply have typed ``reboot -f``.
"""

from __future__ import annotations

import itertools
import threading
from typing import Any

from fenceline.model.common_impacts import machine_lost
from fenceline.model.event import Event, is_self_shutdown
from fenceline.observe.log import EventLog


class ManualRebootWatcher:
    """Watches the log of ``cluster`` for nodes that reboot or shut down by themselves.

    If no fault is active, that is logged as the fault "by-hand". It is healed when the node's guest agent restarts.
    """

    def __init__(self, cluster: Any, log: EventLog) -> None:
        self._cluster, self._log = cluster, log
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()
        self._down_nodes: dict[str, str] = {}  # {node: id of its fault}
        log.listeners.append(self._on_event)

    def _on_event(self, event: Event) -> None:
        if is_self_shutdown(event):
            self._record_shutdown(event)
        elif event.kind == "agent.start" and event.node is not None:
            with self._lock:
                fault_id = self._down_nodes.pop(event.node, None)
            if fault_id is not None:
                self._record(event.t_ns, "fault.healed", fault_id, evidence={"agent": "speaks again"})

    def _record_shutdown(self, event: Event) -> None:
        assert event.node is not None  # a power event names its machine
        with self._lock:
            # An injected fault may be the cause.
            if self._cluster.faults.active or event.node in self._down_nodes:
                return
            fault_id = self._down_nodes[event.node] = f"by hand {next(self._numbers)}"
        self._record(
            event.t_ns - 1,  # the cause must precede the shutdown in the log
            "fault.begin",
            fault_id,
            fault="by-hand",
            targets=[event.node],
            params={"node": event.node, "what": event.data["why"]},
            cost=machine_lost(self._cluster.topology, event.node).as_dict(),  # the log's key for a fault's impact
        )
        self._record(event.t_ns, "fault.injected", fault_id)
        self._record(event.t_ns, "fault.confirmed", fault_id, evidence={"power": "its guest ended by itself"})

    def _record(self, at_ns: int, kind: str, fault_id: str, **data: Any) -> None:
        self._log.record("fault", None, kind, {"id": fault_id} | data, t_ns=at_ns)
