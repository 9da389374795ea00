"""The dead man's switch: the nodes' agents hold the scripts that undo each fault."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from fenceline.attach.backend.effect import key_of
from fenceline.attach.machine import AttachedMachine
from fenceline.faults.cluster_handle import ChangesConfiguration, ClusterHandle, HasUndoScripts
from fenceline.faults.process.hang import ServiceHang
from fenceline.stacks.attached import AttachedStack, RestoresConfiguration


@dataclass(frozen=True)
class AgentUndo:
    """Implements ``Undo``. The scripts find the node's interpreter in $PYTHON."""

    nodes: Mapping[str, AttachedMachine]
    stack: AttachedStack

    def hold(self, cluster: ClusterHandle, fault: object) -> None:
        if isinstance(fault, ChangesConfiguration):
            for node in filter(cluster.is_running, self.nodes):  # any member may be lost
                self.nodes[node].agent.hold(key_of(fault), self._restore_script(fault), survives_reboot=True)
        elif isinstance(fault, HasUndoScripts):
            for node, script in fault.undo_scripts(cluster, self.stack).items():
                python = shlex.quote(self.nodes[node].session.relay.python)
                self.nodes[node].agent.hold(
                    key_of(fault), f"PYTHON={python}\n{script}", isolates=isinstance(fault, ServiceHang)
                )

    def _restore_script(self, fault: ChangesConfiguration) -> str:
        assert isinstance(self.stack, RestoresConfiguration), "the fault would have been refused"
        return self.stack.restore_script(*fault.change())

    def recheck(self, cluster: ClusterHandle, fault: HasUndoScripts, node: str, service: str) -> None:
        if cluster.is_running(node) and not cluster.services.is_answering(service):
            self.nodes[node].agent.undo(key_of(fault))
