"""Preparations before a cluster's machines start: secrets, folder, sessions, and the machines' seeds and disks.

A seed is a disk with the files and boot commands of one machine, as in cloud-init; it is not a random seed. The fabric
is the virtual network between the machines. A session runs commands on one machine.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

from fenceline.applications import tables
from fenceline.applications.address_responder import seed_address_responders
from fenceline.applications.iscsi_client import seed_initiators
from fenceline.bring_up.access import close_ssh_connections
from fenceline.bring_up.balancer import seed_balancer
from fenceline.bring_up.cached_disks import copy_disk, make_root_disk, root_disk, seed_stock_boot
from fenceline.core.clock import Clock
from fenceline.core.key_derivation import derive_bytes
from fenceline.fencing.bmc import bmc_settings
from fenceline.guest import fence
from fenceline.guest.cloud_init import cloud_seed_disk, login_user, write_nocloud_disk
from fenceline.guest.common_setup import add_rc_local, add_usual_boot, create_seed_disk
from fenceline.guest.seed import SeedDisk
from fenceline.guest.ssh import KEY_BYTES, KeyPair, Session, make_key, write_private_key
from fenceline.journal.journal import Journal, run_folder
from fenceline.machines.image.guest_image import GuestImage
from fenceline.machines.network.protocols import Networks
from fenceline.machines.protocol import Driver, MachineSpec, Nic
from fenceline.model.addressing import management_address
from fenceline.model.daemon import DAEMON_KINDS
from fenceline.model.installation.provision import Provision
from fenceline.model.installation.provision_cache import ProvisionResult
from fenceline.model.load import dump_topology
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.stacks import own_files
from fenceline.storage.local_disks import make_local_disks, seed_local_disks

_FENCE_AGENT = Path(fence.__file__)
#: The image ends a stop that hangs sooner than systemd's default, which would shorten an outage.
_DEFAULT_STOP_TIMEOUT = "sed -i /^DefaultTimeoutStopSec/d /etc/systemd/system.conf.d/fenceline.conf"


@dataclass(frozen=True)
class Secrets:
    """The SSH keys and the BMC and storage passwords of one cluster, all derived from ``secret``."""

    secret: bytes = field(repr=False)
    key: KeyPair = field(init=False)
    host_key: KeyPair = field(init=False)
    bmc_password: str = field(init=False)
    storage: str = field(init=False)

    def __post_init__(self) -> None:
        for name, value in (
            ("key", make_key(derive_bytes(self.secret, "key", KEY_BYTES))),
            ("host_key", make_key(derive_bytes(self.secret, "host key", KEY_BYTES))),
            ("bmc_password", derive_bytes(self.secret, "devices", 8).hex()),
            ("storage", derive_bytes(self.secret, "storage", 16).hex()),
        ):
            object.__setattr__(self, name, value)


def make_folder(topology: Topology, identity: str, journal: Journal, secrets: Secrets, undo: ExitStack) -> Path:
    """Create the cluster's folder with its SSH key. ``undo`` closes the SSH connections and removes the folder."""
    folder = run_folder(identity, journal, undo)
    undo.callback(close_ssh_connections, folder)
    write_private_key(secrets.key, folder / "id_ed25519")
    (folder / "topology.yaml").write_text(dump_topology(topology))
    return folder


def make_sessions(
    topology: Topology, driver: Driver, fabric: Networks, secrets: Secrets, clock: Clock, undo: ExitStack
) -> dict[str, Session]:
    """Return a session for each node. Each connects on first use, and ``undo`` closes them."""
    sessions = {}
    for node in topology.nodes:
        # A driver's own session has the same methods as an SSH session.
        sessions[node] = cast("Session | None", driver.session(node)) or Session(
            node,
            _ssh_connector(topology, fabric, node),
            secrets.key,
            secrets.host_key,
            clock,
            login_user(topology, node),
        )
        undo.callback(sessions[node].close)
    return sessions


def _ssh_connector(topology: Topology, fabric: Networks, node: str) -> Callable[[float], socket.socket]:
    """Return a function that connects to the SSH server of ``node``, given a timeout in seconds."""
    address = (str(management_address(topology, node)), 22)

    def connect(timeout: float) -> socket.socket:
        sock = fabric.tcp_socket()
        sock.settimeout(timeout)
        try:
            sock.connect(address)
        except OSError:
            sock.close()
            raise
        return sock

    return connect


@dataclass(frozen=True)
class MachinePlan:
    """Builds the machine specifications of ``topology``.

    Disks and seeds go into ``folder``, and console logs into ``consoles``. ``images`` has each node's guest image.
    With ``provision``, the machines either get the disks of its ``result``, or write new root disks in ``root_disks``.
    """

    topology: Topology
    secrets: Secrets
    images: Mapping[str, GuestImage]
    fabric: Networks
    stack: Any
    driver: Driver
    folder: Path
    consoles: Path
    result: ProvisionResult | None = None
    root_disks: Path | None = None
    #: Adds the variation of a node to its seed.
    vary: Callable[[str, SeedDisk], None] = lambda node, seed: None
    #: The folder with the data disks, if they hold the services' ``data``.
    filled: Path | None = None

    def specs(self) -> Iterator[MachineSpec]:
        """Create the disks and the seed of each machine, and yield its specification, in the order of the topology.

        Raises:
            HostError: If a disk cannot be created.
        """
        if tables.has_database(self.topology):
            # MariaDB's initial tables come from the image before any upgrade: a newer server can read older tables
            tables.extract(self.images[self.topology.cluster_nodes[0]].rootfs, self.folder)
        for node in self.topology.nodes:
            yield self._spec(node)

    def _spec(self, node: str) -> MachineSpec:
        topology, settings = self.topology, self.topology.nodes[node]
        disks = tuple(
            path for kind in storage_kinds_in(topology) for path in kind.make_disks(topology, node, self.folder)
        )
        all_disks = (*disks, *make_local_disks(topology, node, self.folder))
        if self.filled:
            for disk in all_disks:
                copy_disk(self.filled / disk.name, disk)
        elif self.result:
            for disk in disks:
                copy_disk(cast(Provision, topology.provision).folder / disk.name, disk)
        root = root_disk(self.root_disks, node) if self.root_disks and node in topology.provisioned_nodes else None
        if root:
            make_root_disk(self.images[node], root, settings.disk)
        if cloud_seed := self.folder / f"{node}.cidata" if self.images[node].boots_itself else None:
            write_nocloud_disk(cloud_seed, topology, node, self.secrets.key, self.secrets.host_key)
        path = self.folder / f"{node}.seed"
        self._seed(node, len(disks)).write(path)
        nics = tuple(
            Nic(network, self.fabric.mac(node, network), self.fabric.bridge(network), self.fabric.tap(node, network))
            for network in topology.networks_of(node)
        )
        # no node name has a dot, so the folder cannot coincide with a file of the cluster or of its driver
        folder = self.folder / f"{node}.d"
        return MachineSpec(
            node,
            settings.memory,
            nics,
            path,
            folder,
            self.consoles / f"{node}.log",
            all_disks,
            topology.boot_time or max(topology.timing.boot_s, self.driver.boot_time),
            self.images[node],
            settings.role == "storage",
            root,
            settings.cpus,
            cloud_seed,
        )

    def _seed(self, node: str, storage_disk_count: int) -> SeedDisk:
        topology, settings, kinds = self.topology, self.topology.nodes[node], storage_kinds_in(self.topology)
        agent_settings = {name: value for kind in kinds for name, value in kind.agent_settings(topology, node).items()}
        is_cloud = self.images[node].boots_itself
        seed = (
            cloud_seed_disk(topology, node, agent_settings)
            if is_cloud
            else create_seed_disk(topology, node, self.secrets.key, self.secrets.host_key, agent_settings)
        )
        if node not in topology.provisioned_nodes:
            for daemon in DAEMON_KINDS.values():
                daemon.seed_helper(topology, node, seed)
        seed_balancer(topology, node, seed)
        seed_address_responders(topology, node, seed)
        seed_initiators(topology, node, seed)
        for kind in kinds:
            kind.seed(topology, node, seed, self.secrets.storage)
        seed_local_disks(topology, node, seed, storage_disk_count)
        if node in topology.provisioned_nodes:
            seed_stock_boot(topology, node, seed, self.result)
        elif node in topology.service_nodes:
            add_usual_boot(seed)
        if topology.stack.runs_own_configuration and not is_cloud:
            seed.first_boot.append(_DEFAULT_STOP_TIMEOUT)
        topology.installer.seed_stack(self.stack, node, seed)
        own_files.seed_files(topology, node, seed, self.secrets.bmc_password)
        bmcs = bmc_settings(topology, self.secrets.bmc_password)
        if node in bmcs and not is_cloud:
            seed.add("/usr/sbin/fence_fenceline", _FENCE_AGENT.read_text(), 0o755)
            seed.add("/etc/fenceline/bmcs.json", json.dumps(bmcs), 0o600)
        self.vary(node, seed)
        if is_cloud and any(".service.d/" in path for path in seed.files):
            seed.setup.append("systemctl daemon-reload")  # systemd has started before the seed was unpacked
        add_rc_local(seed, settings.rc_local)
        self.driver.configure_guest(seed)
        return seed
