"""Records a step's shell command, which may change the cluster, for the judge."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import COMMAND
from fenceline.judge.timeline.history import History
from fenceline.model.event import FaultBegin, FaultConfirmed, FaultHealed, FaultInjected
from fenceline.model.impact import Impact
from fenceline.model.stack_protocols import pinged_hosts
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog


@contextmanager
def manual_action(log: EventLog, topology: Topology, node: str, command: str) -> Iterator[None]:
    """Record the ``with`` block as a fault whose effect is unknown.

    It may interrupt each service once, within the failover budget. In a cluster that is not reacting to any fault, it
    may also place services anywhere and get nodes fenced. Otherwise it would hide how the cluster handles that fault.

    A command on a client machine is no fault. It may only interrupt the services that are probed through that machine.
    """
    now_ns = log.clock.now_ns()
    if node in topology.nodes_with("client") and node not in pinged_hosts(topology.stack):
        is_alone = False
        disturbed = [name for name, each in topology.services.items() if each.client and each.client.node == node]
    else:
        causes = causes_of(History(log.events(), topology)).active_at(now_ns)
        is_alone = all(cause.record.begin.fault == COMMAND for cause in causes)
        disturbed = list(topology.services)
    if not disturbed:
        yield
        return
    impact = Impact(
        disturbed=frozenset(disturbed),
        victims=frozenset(topology.service_nodes if is_alone else ()),
        unstable_membership=is_alone,
    )
    fault_id, params = f"{COMMAND} {now_ns}", {"node": node, "command": command}
    log.add(FaultBegin(id=fault_id, fault=COMMAND, params=params, impact=impact, is_manual=is_alone))
    log.add(FaultInjected(id=fault_id))
    log.add(FaultConfirmed(id=fault_id, evidence={"step": "the command was run"}))
    try:
        yield
    finally:
        log.add(FaultHealed(id=fault_id))
