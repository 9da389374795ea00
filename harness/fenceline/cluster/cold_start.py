"""Runs the command without which some clusters do not form after all of their members were off."""

from __future__ import annotations

import shlex
from typing import Any

from fenceline.core.clock import Task
from fenceline.core.errors import FencelineError
from fenceline.core.terminal import one_line
from fenceline.model.event import AgentStart, Event, Leader, LoggedLine, PoweredOff, PoweredOn
from fenceline.model.stack_protocols import StartsCold


class ColdStart:
    """Acts as the administrator of ``cluster`` once every member has booted since the last one led.

    It never acts earlier, because that would hide a cluster that fails to elect a leader.
    """

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster
        self._booting, self._booted = set[str](), set[str]()

    def start(self) -> None:
        """Watch the event log, if the stack has such a command."""
        stack = self._cluster.topology.stack
        if isinstance(stack, StartsCold) and stack.cold_start_command:
            self._cluster.log.listeners.append(self._on_event)

    def stop(self) -> None:
        """Stop watching. Idempotent."""
        if self._on_event in self._cluster.log.listeners:
            self._cluster.log.listeners.remove(self._on_event)

    def _on_event(self, event: Event) -> None:
        if isinstance(event, PoweredOn) and not event.baseline:
            self._booting.add(event.node)
        elif isinstance(event, PoweredOff):
            self._booted.discard(event.node)
        elif isinstance(event, AgentStart) and event.node in self._booting:
            self._booting.discard(event.node)
            self._booted.add(event.node)
        if isinstance(event, AgentStart | Leader) and self._cluster.agents.leaders():
            self._booted.clear()
        if self._booted.issuperset(self._cluster.topology.cluster_nodes):
            self._booted.clear()
            Task(self._cluster.clock, self._run, "fenceline-cold-start")

    def _run(self) -> None:
        cluster, topology = self._cluster, self._cluster.topology
        start_units = shlex.join(["systemctl", "--no-block", "start", *topology.stack.member_units(topology)])
        for name, command in (("cold_start", topology.stack.cold_start_command), ("systemctl start", start_units)):
            for node in topology.cluster_nodes:
                try:
                    cluster.session(node).wait(cluster.boot_deadline)
                    result = cluster.session(node).run(command, topology.form_deadline, check=False)
                    outcome = f"exit status {result.status} {result.err[-300:]}"
                except FencelineError as error:
                    outcome = error.message
                line = one_line(cluster.log.mask(f"[fenceline: {name}: {outcome.strip()}]"))
                cluster.log.add(LoggedLine(node=node, file="agent", line=line))
