"""A cluster that Fenceline builds from a topology.

It consists of the machines, their virtual network (the fabric), storage, the cluster software (the stack), virtual
fence devices, and the observers that write the event log. Its journal is a file that lists how to undo each change to
the host, for ``fenceline reap``.
"""

from __future__ import annotations

import contextlib
import json
import secrets
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, cast

from fenceline.bring_up.access import write_access
from fenceline.bring_up.builder import MachinePlan, Secrets, make_folder, make_sessions
from fenceline.bring_up.cached_disks import cached_result, keep_in_cache, not_provisioned
from fenceline.bring_up.filled_disks import filled_disks
from fenceline.bring_up.guests import Guests, changed_versions
from fenceline.bring_up.name_server import serve_names
from fenceline.bring_up.rollout import Rollout
from fenceline.bring_up.sites import connect_sites
from fenceline.bring_up.snapshots import SavedState, Snapshot, configuration_hash
from fenceline.bring_up.topology_secrets import topology_secrets
from fenceline.bring_up.upgrade_plan import upgrade_plan
from fenceline.bring_up.variation import VariedCluster
from fenceline.cluster.agents import Agents
from fenceline.cluster.cluster import Cluster
from fenceline.cluster.cold_start import ColdStart
from fenceline.core.disk_space import is_caused_by_full_disk
from fenceline.core.errors import ClusterError, FencelineError, HostError, MachineError
from fenceline.core.progress import Progress
from fenceline.faults.base import FaultControl
from fenceline.faults.built import BUILT
from fenceline.fencing.bmc import BmcRack
from fenceline.fencing.pdu import PduRack
from fenceline.fencing.progress import is_being_fenced
from fenceline.fencing.virsh import VirshServer
from fenceline.host.sandbox import require_sandbox
from fenceline.journal.journal import open_journal, run_folder
from fenceline.machines.drivers import (
    ensure_driver_kernel,
    make_driver,
    make_fabric,
    needs_network,
    resolve_driver_name,
)
from fenceline.machines.image.store import using_image
from fenceline.machines.network.protocols import HostNetworks, Router
from fenceline.machines.protocol import DriverContext, ForksMachines, HasListCommand, Machine, Power, SavesMachines
from fenceline.machines.supported_host import require_supported_host
from fenceline.model.addressing import hypervisor_address
from fenceline.model.fencing import VIRSH
from fenceline.model.topology import Topology
from fenceline.observe.append_client import AppendClient
from fenceline.observe.capture import Capture
from fenceline.observe.client import ClientObserver, RoutedClientObserver
from fenceline.observe.host import HostObserver
from fenceline.observe.kept_connections import KeptConnections
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.register_clients import RegisterClients
from fenceline.observe.site_clients import SiteClientObserver
from fenceline.observe.wire import WireObserver
from fenceline.observe.workloads.running import Workloads
from fenceline.observe.writes import WriteObserver
from fenceline.stacks.base import make_stack

if TYPE_CHECKING:
    from fenceline.machines.network.fabric import Fabric


_SHUTDOWN_TIMEOUT_S = 300.0


@dataclass(frozen=True)
class ClusterOptions:
    """Options for building a cluster.

    Attributes:
        driver: The name of the machine driver.
        uri: The libvirt URI, for the libvirt driver.
        debs: Package files, or folders of them, to install in every guest.
        time_scale: The factor by which all clocks are slowed down, or None for the driver's default.
        root_disks: For a blank topology: the folder for the root disks that its machines write to.
        is_empty: Whether the services start without their ``data``.
    """

    driver: str = "auto"
    uri: str | None = None
    debs: tuple[str, ...] = ()
    time_scale: float | None = None
    root_disks: Path | None = None
    is_empty: bool = False


def _with_password(topology: Topology, password: str) -> Topology:
    """Return ``topology`` with the discovered ``password`` in each login that has none."""
    if not password:
        return topology
    raw = json.loads(topology.model_dump_json())
    for resource in (resource for service in raw["services"].values() for resource in service["group"]):
        if "login" in resource:
            resource["login"]["password"] = resource["login"]["password"] or password
    return Topology.model_validate(raw)


class BuiltCluster(Cluster):
    """The cluster of ``topology``. ``up`` builds it, and ``down`` removes it completely, even if it is half built.

    Observations go to ``log``, and console output to ``consoles``/NODE.log. With a ``snapshot``, the machines are
    restored from it instead of booted.

    Raises:
        ClusterError: If the snapshot or the provisioned disks cannot be read.
    """

    machines: dict[str, Machine]

    def __init__(
        self,
        topology: Topology,
        log: EventLog,
        consoles: Path,
        options: ClusterOptions | None = None,
        progress: Progress | None = None,
        snapshot: Snapshot | None = None,
    ) -> None:
        super().__init__(topology, log, consoles, progress)
        self.options = options or ClusterOptions()
        self._snapshot, self._saved = snapshot, snapshot.read_state() if snapshot else None
        self._result = cached_result(topology)
        new_secret = bytes.fromhex(self._result.secret) if self._result else log.clock.random_bytes(32, "secrets")
        #: All keys and passwords derive from it.
        self.secret = self._saved.secret if self._saved else new_secret
        self._secrets = Secrets(self.secret)
        self.bmc_password = self._secrets.bmc_password
        log.secrets = topology_secrets(topology)
        log.secrets.add([self.bmc_password, self._secrets.storage])
        self.backend = BUILT
        self._variation = VariedCluster(self)
        self.faults = FaultControl(self, self._prepare_for_change)

    # -- building ------------------------------------------------------------------------------------------

    def up(self) -> None:
        """Build the cluster and wait until it is formed and healthy, and answers both probes and writes.

        Raises:
            FencelineError: If that fails. Everything that was created has then been removed.
        """
        try:
            self._build()
            if self.topology.stack.start == "never":
                for session in self._sessions.values():
                    session.wait(self.boot_deadline)
                return
            # A restored cluster was healthy when it was saved, so it has no failed actions to clean up.
            self.waits.healthy(self.topology.boot_deadline + self.topology.form_deadline, may_clean_up=not self._saved)
            if not self._saved:
                self._variation.apply()
            self._variation.record()
            if not self.options.is_empty:
                self.waits.workload()
        except FencelineError:
            if self._sessions and not self._saved:
                self.progress("the cluster did not come up: saving the guests' logs before taking it down")
                self.guest_logs.collect((self.log.path or self.consoles).parent / "logs")
            self.down()
            raise
        except BaseException:
            self.down()
            raise

    def _build(self) -> None:
        require_supported_host()
        require_sandbox()
        topology = self.topology
        if topology.attached:
            raise ClusterError(f"{topology.name} describes an attached cluster: use the topology in its project")
        if topology.is_blank and not self.options.root_disks:
            raise not_provisioned(topology)
        if self._result:
            keep_in_cache(topology, self._undo)
        self.guests = Guests(topology, self.options.debs, self.progress)
        for image in self.guests.all_images():
            self._undo.enter_context(using_image(image))
        self.guests.check(topology, resolve_driver_name(self.options.driver, self.options.uri, self.progress.notice))
        if VIRSH in topology.fencing.devices and not needs_network(self.options.driver, self.options.uri):
            raise HostError("fencing with virsh does not work in virtual time: try another --driver")
        ensure_driver_kernel(self.options.driver, self.options.uri, self.progress.notice)
        filled = None
        if not self.options.is_empty:
            driver, debs = self.options.driver, self.options.debs
            filled = filled_disks(topology, self.guests.images, driver, debs, self.progress.notice, self._undo)
        # The driver boots with the kernel of one of Fenceline's own images. Prefer that of a cluster node.
        images = [self.guests.images[node] for node in topology.cluster_nodes or topology.nodes]
        image = next(
            (candidate for candidate in (*images, *self.guests.all_images()) if not candidate.boots_itself), images[0]
        )
        self.journal = open_journal(self.identity, self._undo)
        self.folder = make_folder(topology, self.identity, self.journal, self._secrets, self._undo)
        self.consoles.mkdir(0o700, parents=True, exist_ok=True)
        site_hosts = self._build_networks()
        fabric = cast("Fabric", self.fabric)  # each kind of driver makes the fabric that it needs
        context = DriverContext(
            image, fabric, self.journal, self._on_power, self.folder, self.clock, self.progress.notice
        )
        self.driver = make_driver(self.options.driver, context, self.options.uri)
        self._undo.callback(self.driver.close)
        self.progress(f"{topology.name}: {len(topology.nodes)} machines on {self.driver.name}")
        if (time_scale := self.clock.time_scale) != 1:
            self.progress(f"time scale {time_scale:g}: each second in this run and its report lasts {time_scale:g} s")
        if isinstance(self.driver, HasListCommand):
            self.progress(f"to see the machines: {self.driver.list_command}")
        self._sessions = make_sessions(topology, self.driver, self.fabric, self._secrets, self.clock, self._undo)
        self.stack = make_stack(topology, self._sessions, self.bmc_password, self.is_running)
        self.agents = Agents(topology.nodes, self.log, self.loop)
        self._make_machines(filled)
        self.pdus = PduRack(self.fabric, topology, self.log, self.bmc_password, self.machines.__getitem__)
        self._undo.callback(self.pdus.close)
        self.bmcs = BmcRack(
            self.fabric,
            topology,
            self.log,
            self.bmc_password,
            {node: self.machines[node] for node in topology.service_nodes},
            self._press_power,
            self.pdus.has_supply,
        )
        self._undo.callback(self.bmcs.close)
        if VIRSH in topology.fencing.devices:
            self._serve_fence_virsh()
        topology = self.client_topology
        self.client = ClientObserver(self.fabric, topology, self.log, self.loop)
        self.routed_client = RoutedClientObserver(self.router, topology, self.log, self.loop)
        self.site_clients = [SiteClientObserver(*each, topology, self.log, self.loop) for each in site_hosts.items()]
        wire = WireObserver(self.fabric, topology, self.log, self.loop)
        writes = WriteObserver(self.fabric, topology, self.log, self.loop)
        self.capture = Capture(self.fabric, topology)
        self._undo.callback(self._stop_capture)
        first_record = self._saved.next_record if self._saved else 1
        self.append_client = AppendClient(self.fabric, topology, self.log, self.loop, first_record, self)
        self.register_clients = RegisterClients(self.fabric, topology, self.log, self)
        self.kept_connections = KeptConnections(self.fabric, topology, self.log, self.loop)  # each run starts them
        self._undo.callback(self.kept_connections.stop)
        self.workloads = Workloads(topology, self.log, self.session)
        self._undo.callback(self.workloads.stop)
        host = HostObserver(lambda: {node: machine.processes() for node, machine in self.machines.items()}, self.log)
        # The records of these clients would be in the cached disks, where a later run would find them again.
        writers = () if self.options.is_empty else (self.append_client, self.register_clients)
        for observer in (
            self.client,
            self.routed_client,
            *self.site_clients,
            wire,
            writes,
            *writers,
            host,
            ColdStart(self),
        ):
            observer.start()
            self._undo.callback(observer.stop)
        if self._snapshot and self._saved:
            self._restore(self._snapshot, self._saved)
            return
        # start the cluster nodes last: they wait for the storage host
        for node in sorted(topology.nodes, key=lambda name: topology.nodes[name].role == "cluster"):
            self.machines[node].start()

    def _build_networks(self) -> dict[str, Router]:
        """Create the fabric and what Fenceline itself runs in it. Return the host of the client in each site."""
        topology = self.topology
        self.fabric = make_fabric(
            self.options.driver, self.options.uri, self.identity, topology, self.journal, self.clock
        )
        self._undo.callback(self.fabric.close)
        self.fabric.create()
        if needs_network(self.options.driver, self.options.uri):
            write_access(self.folder, topology, self._secrets.host_key, cast(HostNetworks, self.fabric).command([]))
        self.router = self.fabric.router()
        site_hosts = {site: self.fabric.router(site) for site in topology.sites}
        for client_host in (self.router, *site_hosts.values()):
            self._undo.callback(client_host.close)
            client_host.create()
        connect_sites(self.fabric, topology)
        self.loop = ObserverLoop(self.log, self.fabric)
        if topology.names == "dns" and not topology.is_blank:
            self._undo.callback(serve_names(self.fabric, topology, self.loop).close)
        self._undo.callback(self.loop.stop)
        return site_hosts

    @cached_property
    def client_topology(self) -> Topology:
        """The topology, with the password that clients need if that was discovered."""
        return _with_password(self.topology, self._result.password if self._result else "")

    def _prepare_for_change(self) -> None:
        self.register_clients.note_activity()
        self.client.prepare_for_change()

    def _serve_fence_virsh(self) -> None:
        server = VirshServer(
            self.fabric.tcp_socket(),
            str(hypervisor_address(self.topology)),
            self.topology.service_nodes,
            self.bmcs.control,
            self.bmc_password,
            self._secrets.host_key,
            self.clock,
        )
        self._undo.callback(server.close)

    def _make_machines(self, filled: Path | None) -> None:
        plan = MachinePlan(
            self.topology,
            self._secrets,
            self.guests.images,
            self.fabric,
            self.stack,
            self.driver,
            self.folder,
            self.consoles,
            self._result,
            self.options.root_disks,
            self._variation.seed,
            filled,
        )
        for spec in plan.specs():
            machine = self.machines[spec.name] = self.driver.create(spec)
            if (slowness := self.topology.nodes[spec.name].cpu_slowdown) != 1:
                machine.slow_down(slowness)

    # -- snapshots -----------------------------------------------------------------------------------------

    def _configuration_hash(self) -> str:
        return configuration_hash(machine.spec.seed_disk for machine in self.machines.values())

    def save(self) -> Snapshot:
        """Save the healthy cluster in its own folder, and wait until it is healthy again.

        Only a driver whose kind implements ``TakesSnapshots`` supports this.

        Raises:
            FencelineError: If the machines cannot be saved, or the cluster is not healthy afterwards.
            OSError: If the files cannot be written.
        """
        snapshot = Snapshot(self.folder / "snapshot")
        snapshot.folder.mkdir()
        self.append_client.stop()  # a saved database must have no open transaction
        self.register_clients.stop()
        try:
            cast(SavesMachines, self.driver).save(snapshot.folder)
            next_record = self.append_client.unused_record()
            snapshot.write_state(
                SavedState(
                    secret=self._secrets.secret, configuration=self._configuration_hash(), next_record=next_record
                )
            )
        finally:
            self.append_client.start()
            self.register_clients.start()
            self.waits.healthy(self.topology.form_deadline)
            self.waits.workload()
        return snapshot

    def _restore(self, snapshot: Snapshot, saved: SavedState) -> None:
        if saved.configuration != self._configuration_hash():
            raise ClusterError("another version of Fenceline or of a plug-in has saved it")
        cast(SavesMachines, self.driver).restore(snapshot.folder)
        for session in self._sessions.values():
            session.wait(self.boot_deadline)
            session.run("systemctl kill --kill-who=main --signal=USR1 fenceline-agent")  # it reports its state again

    def leave_template(self, consoles: Path, captures: Path) -> None:
        """In a forked process, go on with copies of the machines. From now on, ``down`` removes only those.

        The driver must implement ``ForksMachines``, and the inherited journal must be closed.

        Args:
            consoles: A copy of the folder with the console logs.
            captures: A copy of the folder with the packet captures.

        Raises:
            FencelineError, OSError: If that fails. The process must exit then, and be reaped.
        """
        self._undo, self.identity, self.consoles = contextlib.ExitStack(), secrets.token_hex(4), consoles.absolute()
        assert self.capture is not None
        self.capture.move_to(captures)
        open_journal(self.identity, self._undo, self.journal)
        self.folder = run_folder(self.identity, self.journal, self._undo)
        cast(ForksMachines, self.driver).leave_template(self.folder, self.consoles)
        for close in (self.fabric.close, self.driver.close, self._stop_capture):
            self._undo.callback(close)

    # -- power ---------------------------------------------------------------------------------------------

    def _press_power(self, node: str) -> None:
        """Emulate a short press of the power button, which shuts the node down. No driver has ACPI."""
        with contextlib.suppress(MachineError):  # the connection may close before the command returns
            self._sessions[node].run("systemctl poweroff --no-block", within=10, check=False)

    def _on_power(self, node: str, kind: str, time_ns: int, data: dict) -> None:
        """Log a power or link event from the driver. A shutdown that the node's BMC asked for counts as fencing."""
        if kind == "power.off" and data.get("why") in ("crash", "poweroff") and self.bmcs.has_pressed(node):
            data = {**data, "why": "fence", "how": "it shut itself down, as its fencing device told it to"}
        self.log.record("fabric" if kind.startswith("link") else "machine", node, kind, data, t_ns=time_ns)
        if kind == "power.on":
            stream = self.machines[node].agent_stream()
            if stream is not None:
                self.agents.attach(node, stream)
        elif kind == "power.off":
            self._sessions[node].close()

    def power_on(self, node: str) -> None:
        """Power ``node`` on, unless its BMC does so first.

        This first waits for a fencing in progress. A fence agent that reboots the node polls until the power is off,
        and would never see that if the node were powered on too early.
        """
        with contextlib.suppress(ClusterError):  # if the fence device never finishes, power the node on anyway
            self.poll(
                lambda: self.is_running(node) or not is_being_fenced(self.log.events(), node, self.clock.now_ns()),
                self.topology.fencing.timeout,
                f"the fencing of {node} to finish",
            )
        self.pdus.reset(node)
        try:
            self.machines[node].start()
        except MachineError:
            if not self.is_running(node):
                raise

    # -- use -----------------------------------------------------------------------------------------------

    def hardware(self, node: str) -> Machine:
        """See ``Cluster.hardware``."""
        self.machine(node)  # raises for an unknown node
        return self.machines[node]

    def versions(self) -> dict[str, str]:
        """Return the versions of the image, the kernel and the packages that affect failover."""
        return self.guests.versions(self.driver.name)

    def upgrade(self, node: str) -> dict[str, str]:
        """Install the topology's upgrade on ``node``, which must be off. Return the new versions of what changed.

        Raises:
            ClusterError: If the topology has no upgrade, or ``node`` already has it.
            MachineError: If ``node`` is running.
        """
        newer = self.guests.upgrade_image(node)
        self.hardware(node).reinstall(newer)
        older, self.guests.images[node] = self.guests.images[node], newer
        return changed_versions(older, newer, self.driver.name)

    @cached_property
    def rollout(self) -> Rollout:
        """See ``Cluster.rollout``. It raises FaultError if the topology's upgrade cannot be made."""
        return Rollout(self, upgrade_plan(self.topology, self._secrets), self.guests.upgraded_in_place)

    def baseline(self) -> None:
        """Also clear the router's neighbour cache, because a VIP may have moved unnoticed between two scenarios."""
        self.router.flush_neighbours()
        super().baseline()
        self._variation.record()

    # -- teardown ------------------------------------------------------------------------------------------

    def shut_down(self) -> None:
        """Shut all machines down cleanly: first the clients, then the others together, and last the storage hosts.

        Raises:
            ClusterError: If one of them does not stop in time.
        """
        clients, hosts = self.topology.nodes_with("client"), self.topology.nodes_with("storage")
        others = tuple(node for node in self.topology.nodes if node not in clients + hosts)
        for nodes in (clients, others, hosts):
            for node in nodes:
                with contextlib.suppress(MachineError):  # the connection may close before the command returns
                    self.session(node).run("sync; systemctl poweroff --no-block", 120, check=False)
            self.poll(
                partial(self._are_off, nodes),
                _SHUTDOWN_TIMEOUT_S,
                f"{', '.join(nodes)} to shut down; their consoles are in {self.consoles}",
            )

    def _are_off(self, nodes: tuple[str, ...]) -> bool:
        return all(self.machines[node].power() is Power.OFF for node in nodes)

    def _stop_capture(self) -> None:
        assert self.capture is not None
        try:
            self.capture.stop()
        except HostError as error:
            # a full disk must not abort the teardown; that run gets no verdict anyway
            if not is_caused_by_full_disk(error):
                raise
