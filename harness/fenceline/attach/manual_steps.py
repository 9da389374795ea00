"""What an administrator would do to bring a node back: start its cluster software, and rejoin its applications.

Neither is done during a failover, where it could shorten an outage. Each is recorded as a ``manual`` event.
"""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterable, Mapping
from functools import partial

from fenceline.attach.machine import AttachedMachine
from fenceline.attach.settings import FILE, AttachSettings
from fenceline.core.clock import Flag, Task
from fenceline.core.errors import FencelineError
from fenceline.core.terminal import one_line
from fenceline.model.event import Event, ManualStep
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.stacks.state import ClusterState

_CHECK_INTERVAL_S = 0.5


class StackStarter:
    """Starts the cluster software of ``nodes`` that have booted without it, on request or when the healing begins."""

    def __init__(self, nodes: Mapping[str, AttachedMachine], log: EventLog) -> None:
        self._nodes, self._log = nodes, log
        self._stopping = Flag(log.clock)
        #: {node: the latest boot that needs no start any more}
        self._handled: dict[str, str] = {}
        self._tasks: dict[str, Task] = {}

    def start(self) -> None:
        """Accept requests. The cluster software must be running."""
        self._handled = {name: node.session.relay.boot for name, node in self._nodes.items()}
        self._log.listeners.append(self._on_event)

    def stop(self) -> None:
        """End the threads. The agents start what is still missing when they are removed."""
        self._stopping.set()
        self._log.listeners.remove(self._on_event)

    def request(self, names: Iterable[str]) -> None:
        """Start the cluster software of the nodes ``names`` as soon as they have booted. This does not wait."""
        for name in self._handled.keys() & names:
            node, task = self._nodes[name], self._tasks.get(name)
            is_handled = node.watch.is_up and node.session.relay.boot == self._handled[name]
            if not (is_handled or (task and task.is_alive)):
                self._tasks[name] = Task(self._log.clock, partial(self._start_after_boot, node), f"start of {name}")

    def _on_event(self, event: Event) -> None:
        if event.kind == "healing":  # some faults are healed with a cluster command
            self.request(self._nodes)

    def _start_after_boot(self, node: AttachedMachine) -> None:
        while not self._stopping.wait(_CHECK_INTERVAL_S):
            if not node.watch.is_up or node.is_paused:
                continue
            with contextlib.suppress(FencelineError):  # it may have been fenced again
                boot = node.session.relay.boot
                if node.agent.start_stack():
                    self._log.add(ManualStep(node=node.name, action="start"))
                self._handled[node.name] = boot
                return


class Rejoiner:
    """Runs the ``rejoin`` command of a service once on each node that the service has left."""

    def __init__(
        self, nodes: Mapping[str, AttachedMachine], topology: Topology, settings: AttachSettings, log: EventLog
    ) -> None:
        self._nodes, self._topology, self._settings, self._log = nodes, topology, settings, log
        self.commands = {name: service.rejoin for name, service in settings.services.items() if service.rejoin}
        self._owners: set[tuple[str, str]] = set()

    def due(self, state: ClusterState) -> list[tuple[str, str, str]]:
        """Note the owners in ``state``, and return (service, former owner, owner) for each command that may run.

        Such a command may discard data, so it never runs on a primary, or while there is none.
        """
        owners = {service: owner for service in self.commands if (owner := state.owner(service))}
        self._owners.update(owners.items())
        promoted = {node for resource in state.resources if resource.is_promoted for node in resource.nodes}
        joined = {each.name for each in state.members if each.online and not (each.pending or each.unclean)}
        return [
            (service, node, owners[service])
            for service, node in sorted(self._owners)
            if state.quorate and owners.get(service, node) != node and node in joined - promoted
            if owners[service] in promoted or not resource_manager(self._topology.stack).follows_promoted_clone(service)
        ]

    def run(self, service: str, former: str, owner: str) -> None:
        """Run the command of ``service`` on the node ``former``. If it fails, the run stops as BROKEN."""
        self._owners.remove((service, former))
        node, name = self._nodes[former], shlex.quote(self._settings.nodes[owner].name)
        self._log.add(ManualStep(node=former, action="rejoin"))
        try:
            node.session.run(f"export ACTIVE_NODE={name}; {self.commands[service]}", self._settings.boot_timeout)
        except FencelineError as error:
            node.watch.give_up(one_line(f"services.{service}.rejoin in {FILE} failed: {error.message}"))
