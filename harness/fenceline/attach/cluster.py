"""A cluster that already exists, reached with SSH and fence agents."""

from __future__ import annotations

import contextlib
from functools import partial
from pathlib import Path
from types import SimpleNamespace

from fenceline.attach import DRIVER
from fenceline.attach.agent import CHECK_ADVICE, NodeResetting, UndoFailed, agent_config
from fenceline.attach.audit import AuditLog
from fenceline.attach.backend.loads import NodeLoads
from fenceline.attach.backend.packet_filter import NodeFilter
from fenceline.attach.backend.power import NodePowerObserver
from fenceline.attach.backend.shaper import NodeShaper
from fenceline.attach.backend.undo import AgentUndo
from fenceline.attach.cleanup import NodeJournal, abort_marker
from fenceline.attach.device_checks import shared_device_problems, wrong_bmc_problems
from fenceline.attach.device_proof import DeviceProver, DeviceStatus, UnprovedDevices, require_proved
from fenceline.attach.identity import require_one_cluster, require_outsiders
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.manual_steps import Rejoiner, StackStarter
from fenceline.attach.offered_faults import LiveFaultControl
from fenceline.attach.power import PowerSwitch
from fenceline.attach.probes import ControllerNetwork, LiveClient, RemoteClient
from fenceline.attach.relay import RelaySession
from fenceline.attach.settings import AttachError, AttachSettings
from fenceline.attach.stop import LiveLog
from fenceline.attach.takeover import TakeoverGuard
from fenceline.attach.watch import MAX_SILENCE_S
from fenceline.cluster.agents import Agents
from fenceline.cluster.cluster import Cluster
from fenceline.cluster.health import health_problems, state_problems
from fenceline.cluster.log_markers import prove_logs
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import ClusterError, FencelineError, HostError, Timeout
from fenceline.core.progress import Progress
from fenceline.core.terminal import one_line
from fenceline.core.wait import poll_until
from fenceline.faults.background import stop_workers
from fenceline.faults.cluster_handle import Backend
from fenceline.journal.journal import open_journal
from fenceline.model.event import BystanderOff, InitialState
from fenceline.model.stack_protocols import Attachable
from fenceline.model.topology import Topology
from fenceline.observe.append_client import AppendClient
from fenceline.observe.loop import ObserverLoop
from fenceline.stacks.attached import AttachedStack, FenceDevice, Site

#: Seconds that a cluster which is in order may take to show that: its agents start, and a transition may be running.
_READY_TIMEOUT_S = 30.0
_REPORT_INTERVAL_S = 30.0
_VERSIONS_COMMAND = '. /etc/os-release; echo "$PRETTY_NAME"; uname -r'


class AttachedCluster(Cluster):
    """The cluster that ``settings`` name. ``topology`` comes from ``live_topology``.

    ``connect`` and ``require_ready`` change nothing on the nodes. ``up`` installs the agents; ``down`` removes them.

    Attributes:
        nodes: The members. Unlike ``machines``, this has their full interface.
        device_statuses: Why each fence device may be used, once ``require_ready`` has passed.
        failed_undos: A message for each node on which ``down`` had to leave a fault.
    """

    def __init__(
        self, topology: Topology, settings: AttachSettings, log: LiveLog, audit: AuditLog, progress: Progress
    ) -> None:
        super().__init__(topology, log, Path("/dev/null"), progress)
        self.settings, self._audit, self.stop_switch = settings, audit, log.stop_switch
        self.driver = SimpleNamespace(name=DRIVER)
        self.faults = LiveFaultControl(self)
        self.journal = open_journal(self.identity, self._undo)
        self._undo.callback(abort_marker(self.journal.path).unlink, missing_ok=True)
        self._node_journal = NodeJournal(self.journal, self.identity, settings, audit)
        self._loop = ObserverLoop(log)
        self._undo.callback(self._loop.stop)
        self.agents = Agents(topology.nodes, log, self._loop)
        has_fencing = topology.fencing.method != "none"
        self.nodes = {
            name: AttachedMachine(
                name, settings, self.agents.observer(name), log, audit, self._node_journal, has_fencing
            )
            for name in topology.cluster_nodes
        }
        self._guard = TakeoverGuard(self, self.nodes, self.stop_switch)
        self.failed_undos: list[str] = []
        for name, node in self.nodes.items():
            node.agent.guard = partial(self._guard.require_no_takeover, name)
            node.heartbeat_networks = topology.networks_with("heartbeat")
        self.machines = self.nodes
        self._sessions = {name: node.session for name, node in self.nodes.items()}
        site = Site(
            settings.cluster,
            {name: node.name for name, node in settings.nodes.items()},
            {
                daemon.name: start
                for name, service in topology.services.items()
                if (daemon := service.daemon) and (start := settings.services[name].start)
            },
        )
        if not isinstance(topology.stack, Attachable):
            raise HostError(f"Fenceline cannot attach to a {topology.stack.kind} cluster")
        self.attached_stack: AttachedStack = topology.stack.attach(topology, self._sessions, self._is_reachable, site)
        self.stack = self.attached_stack
        self.backend = Backend(
            NodePowerObserver(self.nodes),
            AgentUndo(self.nodes, self.attached_stack),
            NodeLoads(self.nodes),
            NodeFilter(self.nodes, settings, topology),
            NodeShaper(self.nodes, settings),
        )
        self.append_client = AppendClient(ControllerNetwork(), topology, log, self._loop, cluster=self)
        self.routed_client = LiveClient(topology, settings.model_copy(update={"services": {}}), log, self._loop)
        self.client = LiveClient(topology, settings, log, self._loop)
        self._starter, self._rejoiner = StackStarter(self.nodes, log), Rejoiner(self.nodes, topology, settings, log)
        self._has_agents, self._next_report_s = False, 0.0
        self._known_devices: object = None  # those that have passed all checks
        self.device_statuses: list[DeviceStatus] = []
        self._device_entries: dict[int, tuple[PowerSwitch, FenceDevice]] = {}
        log.wait_for_evidence = self._wait_for_evidence
        log.secrets = audit.secrets

    def connect(self) -> None:
        """Log in to every machine.

        Raises:
            AttachError: If one is unreachable, is another machine or in another cluster, lacks sudo or a firewall, or
                is locked.
        """
        for node in self.nodes.values():
            node.session.connect()
            self._undo.callback(node.session.close)
        sessions = [node.session for node in self.nodes.values()]
        require_one_cluster(sessions, self.topology.stack.on_corosync)
        require_outsiders(sessions, self.settings.probe_host)
        for node in self.nodes.values():
            node.watch.start()
            self._undo.callback(node.watch.stop)
            node.agent.require_unlocked()
            node.require_firewall()

    def require_ready(self, queries_devices: bool = True) -> None:
        """Check that faults may be injected now.

        Only with ``queries_devices`` does this run fence agents, whose parameters can name any program.

        Raises:
            AttachError: If the cluster is another one, is unhealthy or in maintenance, or cannot fence.
            UnprovedDevices: If a fence device may switch another machine than its node.
        """
        try:
            problems = self.attached_stack.read_configuration() or self._choose_switches()
            problems = problems or (self._fencing_problems() if queries_devices else [])
            problems = problems or self._health_problems()
        except UnprovedDevices:
            raise
        except FencelineError as error:
            problems = [error.message]
        if problems:
            raise AttachError(one_line(f"{self.settings.cluster} is not ready for a test: {'; '.join(problems)}"))

    def _choose_switches(self) -> list[str]:
        """Give each node its power switches, and return why they must not be used."""
        levels = {name: self.attached_stack.power_levels(name) for name in self.nodes}
        possible = {name: list(self.attached_stack.fence_devices(name)) for name in self.nodes}
        if self._known_devices is not None:  # the user has agreed to those, and the journal has them
            return (
                [] if (levels, possible) == self._known_devices else ["its fence devices were changed during the run"]
            )
        for name, node in self.nodes.items():
            power = node.settings.power
            node.switches = [PowerSwitch.on_controller(name, power, self._audit)] if power else []
            node.switches += [
                PowerSwitch(name, level, self._reachable_sessions, self._audit, node.settings.name)
                for level in levels[name]
            ]
        problems = shared_device_problems({name: node.devices for name, node in self.nodes.items()})
        problems += [text for node in self.nodes.values() for text in wrong_bmc_problems(node.session, node.devices)]
        if not problems:
            self._prove_devices(possible)
            self._known_devices = levels, possible
        return problems

    def _prove_devices(self, possible: dict[str, list[FenceDevice]]) -> None:
        """Check the devices that Fenceline may run, and the ``possible`` ones, which only the cluster may."""
        prover = DeviceProver(self.settings, {name: node.session for name, node in self.nodes.items()}, self._audit)
        statuses = []
        for name, node in self.nodes.items():
            seen = []
            for switch in [*node.switches, PowerSwitch(name, possible[name], self._reachable_sessions, self._audit)]:
                for device in switch.devices:
                    if device not in seen:
                        seen.append(device)
                        statuses.append(prover.status(name, switch, device))
        require_proved(statuses)
        self.device_statuses = statuses

    def _fencing_problems(self) -> list[str]:
        """Return a problem unless every fence device is on. Raise ``MachineError`` if one does not answer."""
        for name, node in self.nodes.items():
            if off := [device for switch in node.switches for device in switch.devices_off()]:
                self.log.add(BystanderOff(node=name, device=one_line(str(off[0]))))
                return [f"{name} is running, but {off[0]} reports it off: the device may switch another machine"]
            if self._has_agents:
                node.guard_devices()
        return []

    def problems(self) -> list[str]:
        """See ``Cluster.problems``. The caller waits for a recovery, so this also does the manual steps that are due.

        The problems are shown as progress now and then, since a recovery may take minutes.
        """
        self._starter.request(name for name in self.nodes if self.is_running(name))
        problems, now_s = self._rejoin() or super().problems(), self.clock.now()
        if problems and now_s > self._next_report_s:
            self.progress(one_line(f"waiting until the cluster is healthy: {'; '.join(problems)}"))
            self._next_report_s = now_s + _REPORT_INTERVAL_S
        return problems

    def _rejoin(self) -> list[str]:
        """Run a ``rejoin`` command if one is due, and return that as a problem."""
        if not self._rejoiner.commands or self.faults.blocking_recovery:
            return []
        try:
            if not (due := self._rejoiner.due(self.stack.state())):
                return []
            service, former, owner = due[0]
            if self.attached_stack.is_idle() and due == self._rejoiner.due(self.stack.state()):
                self.progress(f"{former}: running the rejoin command of {service}")
                self._rejoiner.run(service, former, owner)
                self.stack.cleanup()
        except FencelineError as error:
            return [error.message]
        return [f"{former} has not rejoined {service} yet"]

    def baseline(self) -> None:
        """See ``Cluster.baseline``. This also records what is unusual about the healthy state."""
        super().baseline()
        if (logs := self.log.node_logs) is not None:  # now, because a node may be off when a step asks about its logs
            logs.unproven = dict.fromkeys(self.nodes, "no marker line could be written")
            prove_logs(self, logs, self.nodes)
        if conditions := self.attached_stack.initial_conditions():
            self.log.add(InitialState(conditions=conditions))
        if self._rejoiner.commands:
            self._rejoiner.due(self.stack.state())

    def _health_problems(self) -> list[str]:
        if not self._has_agents:
            return state_problems(self, self.state())
        problems: list[str] = []

        def is_healthy() -> bool:
            problems[:] = health_problems(self)
            return not problems

        with contextlib.suppress(ClusterError):
            self.poll(is_healthy, _READY_TIMEOUT_S, "the cluster to be healthy")
        return problems

    def up(self) -> None:
        """Install the agents, and start the clients. Call ``connect`` and ``require_ready`` first."""
        self._undo.callback(self._restore_devices, is_final=True)  # the cluster may fence until the faults are undone
        if host := self.settings.probe_host:
            session = RelaySession("probe host", host.ssh, host.host_key, self._audit, needs_root=False)
            session.connect()
            self._undo.callback(session.close)
            self.client = RemoteClient(session, self.topology, self.settings, self.log, self._loop)
        self.client.start()
        self._undo.callback(self.client.stop)
        for name, node in self.nodes.items():
            self._undo.callback(self._remove_agent, node, self._node_journal.note_agent(name))
            node.spool.log_paths = self.attached_stack.log_paths(name)
            config = agent_config(self.topology, name, list(self.settings.drbd.values()), node.spool.log_paths)
            config["membership"]["names"] = self.attached_stack.member_names_by_id()
            node.agent.install(self.topology, config)
            node.watch.has_agent = True
        self._has_agents = True
        self._journal_devices()
        self._undo.callback(self._release_agents)
        self._undo.callback(self._release_held_nodes)
        self._starter.start()
        self._undo.callback(self._starter.stop)
        self._undo.callback(stop_workers, self)  # or one might inject its fault again after the agent has undone it

    def start_writing(self) -> None:
        """Write the services' records, until ``down``. Call it once the agents report a healthy cluster.

        Raises:
            ClusterError: If those of earlier runs cannot be read.
        """
        self.append_client.continue_numbering()
        self.append_client.start()
        self._undo.callback(self.append_client.stop)

    def _release_agents(self) -> None:
        """End all leases before waiting for any agent, whose scripts may need the other members for quorum."""
        for name, node in self.nodes.items():
            node.watch.has_agent, node.watch.is_released = False, True
            with contextlib.suppress(FencelineError):
                node.agent.release(takeover := self._guard.assess(name))
                if takeover == "yes":
                    self._notify(f"the cluster has not fenced {name}, so Fenceline resets it: {CHECK_ADVICE}")
        self._restore_devices(is_final=False)

    def _notify(self, message: str) -> None:
        with contextlib.suppress(OSError):  # the terminal may be gone
            self.progress.notice(message)

    def _remove_agent(self, node: AttachedMachine, entry: int) -> None:
        node.watch.has_agent, node.watch.is_released = False, True
        boot = node.session.relay.boot
        try:
            try:
                node.agent.remove(self._notify)
            except FencelineError as error:
                if not isinstance(error, NodeResetting) and node.session.relay.boot == boot:
                    raise
                self.poll(lambda: node.session.relay.boot != boot, self.settings.boot_timeout, f"{node.name} to boot")
                node.agent.remove(self._notify)
            self.journal.done(entry)
        except UndoFailed as error:
            self.failed_undos.append(error.message)
        except FencelineError as error:
            self.progress(f"{node.name} may still have Fenceline's agent ({error.message}): run `fenceline reap`")

    def _journal_devices(self) -> None:
        """Record that every fence device is on, because any fault may make the cluster use one.

        They are restored in reverse order, so those that need no running member come last.
        """
        switches = [(name, switch) for name, node in self.nodes.items() for switch in node.switches]
        for name, switch in sorted(switches, key=lambda pair: pair[1].runs_on_controller):
            for device in switch.devices:
                self._device_entries[self._node_journal.note_device(name, switch, device)] = switch, device

    def _restore_devices(self, is_final: bool) -> None:
        for entry, (switch, device) in reversed(self._device_entries.items()):
            try:
                if switch.restore(device):
                    self._notify(one_line(f"{device} was off, and is switched on again"))
                if is_final:
                    self.journal.done(entry)
            except FencelineError as error:
                if is_final:
                    self._notify(one_line(f"{device} may be off ({error.message}): run `fenceline reap`"))

    def _release_held_nodes(self) -> None:
        held = [node for node in self.nodes.values() if node.watch.is_held_off]
        for node in held:
            node.start()
        with contextlib.suppress(Timeout):  # the removal of its agent reports a node that is still booting
            poll_until(HOST_CLOCK, lambda: all(node.watch.is_up for node in held), _READY_TIMEOUT_S, "their boot")

    def _reachable_sessions(self) -> list[RelaySession]:
        """Return the sessions that can run a fence agent. A paused node can once its agent has thawed it."""
        answering = [node for node in self.nodes.values() if node.watch.is_up and node.watch.is_answering()]
        return [node.session for node in answering if self._is_down or not node.is_paused]

    def _is_reachable(self, node: str) -> bool:
        return self.is_running(node) and self.nodes[node].watch.is_answering()

    def is_running(self, node: str) -> bool:
        """Return whether ``node`` is a member that has booted and is not paused."""
        return node in self.nodes and self.nodes[node].watch.is_up and not self.nodes[node].is_paused

    def log_files(self, node: str) -> tuple[str, ...]:
        return tuple(self.nodes[node].spool.log_paths.get(path, path) for path in super().log_files(node))

    def power_on(self, node: str) -> None:
        def is_being_fenced() -> bool:
            with contextlib.suppress(FencelineError):
                return any((each["target"], each["status"]) == (node, "pending") for each in self.stack.state().fencing)
            return False

        with contextlib.suppress(ClusterError):
            self.poll(lambda: not is_being_fenced(), self.topology.fencing.timeout, f"the fencing of {node} to finish")
        self.nodes[node].start()
        self._starter.request([node])

    def _wait_for_evidence(self, until_ns: int) -> None:
        for node in self.nodes.values():
            try:
                has_reported = partial(node.watch.has_reported, until_ns)
                poll_until(self.clock, has_reported, MAX_SILENCE_S + 30, "its reports", interval_s=0.05)
            except Timeout:
                node.watch.has_agent = False
                node.watch.give_up("its agent reports nothing")

    def versions(self) -> dict[str, str]:
        node = next(iter(self.nodes.values()))
        lines = map(one_line, node.session.run(_VERSIONS_COMMAND, check=False).out.splitlines())
        return dict(zip(("system", "kernel"), lines, strict=False)) | self.stack.state().versions
