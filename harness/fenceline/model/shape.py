"""What a topology's YAML file may say: the models of its parts, and what follows from them.

Every model here is frozen and forbids unknown fields. What a single field can't know (that a service names a disk which
exists, that a two-node quorum has two nodes) is checked in ``consistency.py``, of a ``Topology`` as a whole.
"""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network
from typing import Annotated, Literal, Union

from pydantic import Field

from fenceline.model.declared import AgentPart
from fenceline.model.fencing import Fencing
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.guest import Guest
from fenceline.model.machines import machine_packages
from fenceline.model.service import Filesystem, Service
from fenceline.model.stack import STACKS, default_stack
from fenceline.model.storage import Disk, StorageKind, storage_kinds_in, storage_kinds, storage_model
from fenceline.model.strict import Name, Strict
from fenceline.model.units import Bandwidth, Duration, Size

#: The storage of a topology: of every kind that there is.
Storage = storage_model()
#: The cluster software of a topology: one of all kinds that there are, told apart by ``kind``.
Stack = Annotated[Union[tuple(STACKS.values())], Field(discriminator="kind")]  # noqa: UP007 - not known before
NodeRole = Literal["cluster", "remote", "storage", "quorum-device", "real-server", "client"]
NetworkRole = Literal["heartbeat", "service", "storage", "management"]


class Node(Strict):
    """A machine. ``cluster`` nodes are members; ``remote`` ones run services without being members (pacemaker_remote);
    the others serve them."""

    role: NodeRole = "cluster"
    votes: int = Field(1, ge=0, le=16, description="in its cluster's quorum")
    memory: Size = Field(512 * 2**20, description="memory of the machine, for example 512M")
    slowness: float = Field(1.0, ge=0.1, le=1000, description="how many times as long all work of its CPU takes, as an "
                                                              "old standby's; only machines in virtual time can be so")
    rc_local: tuple[str, ...] = Field((), description="shell lines that its administrator lets run at a boot's end; "
                                                      "for planting mistakes that real clusters have")
    guest: Guest | None = Field(None, description="what its guest has otherwise than the topology's: its release, and "
                                                  "more packages, files, ...")
    networks: tuple[Name, ...] | None = Field(None, description="what it is plugged into; absent: as its role needs")
    addresses: dict[Name, IPv4Address] = Field(default_factory=dict, description="its address by network, where it is "
                                               "not the one that its role and place in the file give it")
    bmc: IPv4Address | None = Field(None, description="its BMC's address in the management network; absent: its own "
                                                      "there, and 100 more")


class Line(Strict):
    """What a frame takes from one card of a network to another: by default that of a server room, with a switch and two
    kernels on its way. Only a network in virtual time can be otherwise."""

    latency: Duration = Field(0.0001, ge=0.0001, le=1, description="one way")
    jitter: Duration = Field(0.00002, le=1, description="a frame takes up to so much longer, as the seed will have it; "
                                                        "the frames of one card keep their order")
    bandwidth: Bandwidth = Field(10**9, description="of each card's cable, for example 100Mbit")


class Network(Strict):
    """A layer 2 segment: one bridge in the fabric."""

    role: NetworkRole
    subnet: IPv4Network
    device: Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_.-]{0,14}$")] | None = Field(
        None, description="how the nodes' card in it is called in the guest; absent: eth0, eth1, ... in the file's "
                          "order")
    line: Line | None = Field(None, description="latency, jitter and bandwidth, as between two sites; only machines in "
                                                "virtual time can have one")


class Shape(Strict):
    """A whole cluster: what its file says, and what follows. Whether that is consistent, ``Topology`` checks."""

    name: Name
    description: str = ""
    mistakes: tuple[Name, ...] = Field((), description="wrong values that are meant, as people have them: each is "
                                                       "refused unless it is named here, and the message says its name")
    guest: Guest = Field(Guest(), description="what all machines' guests are made of")
    upgrade: Guest | None = Field(None, description="what is laid over a machine's guest when it is upgraded")
    journal: Literal["volatile", "persistent"] = Field("volatile", description="persistent: journald's log "
                                                                               "outlives a machine's reboots")
    nodes: dict[Name, Node] = Field(min_length=1)
    networks: dict[Name, Network] = Field(min_length=1)
    storage: Storage = Storage()
    stack: Stack = default_stack()
    fencing: Fencing = Fencing()
    services: dict[Name, Service] = Field(default_factory=dict)
    survivor: Literal["any", "serving"] = Field("any", description="who survives a split that either side may survive; "
                                                                   "serving: the side that has the services")
    boot_time: Duration = Field(0.0, le=3600, description="how long a machine takes from its power-on until its guest "
                                                          "executes, as a server needs minutes for it; each time but "
                                                          "the first")
    work: Literal["free", "server"] = Field("free", description="what the CPU's work takes in virtual time: next to "
                                                                "nothing, or what it takes on a server; elsewhere it "
                                                                "takes what it takes")
    side_by_side: bool | None = Field(None, description="in virtual time the machines share several CPUs of the host, "
                                                        "and their interrupts come up to 1 ms late; absent: where "
                                                        "there are twelve or more")
    boot_deadline: Duration = Field(120.0, description="a machine answers by then, once its guest executes (x 5 where "
                                                       "it is emulated)")
    form_deadline: Duration = Field(120.0, description="the cluster is healthy and answers by then (x 5 likewise)")

    def nodes_with(self, role: NodeRole) -> tuple[str, ...]:
        """Names of the machines with ``role``, in the file's order."""
        return tuple(name for name, node in self.nodes.items() if node.role == role)

    @property
    def packages(self) -> frozenset[str]:
        """What its guests need beside what every guest image has."""
        found = {package for service in self.services.values() for part in service.group
                 if isinstance(part, AgentPart) for package in part.packages}
        found |= machine_packages(self) | ({"snmp"} if self.fencing.pdus else set())
        return frozenset(found | set(self.stack.packages))

    def guest_of(self, node: str) -> Guest:
        """What ``node``'s guest is made of."""
        base, own = self.guest.with_packages(self.packages), self.nodes[node].guest
        return own.over(base) if own is not None else base

    def upgraded_guest_of(self, node: str) -> Guest:
        """What ``node``'s guest is made of once it has been upgraded: what it is now, where no upgrade is said."""
        return self.upgrade.over(self.guest_of(node)) if self.upgrade else self.guest_of(node)

    @property
    def guests(self) -> list[Guest]:
        """What the machines' guests are and may become; some may be equal."""
        return [guest for node in self.nodes for guest in (self.guest_of(node), self.upgraded_guest_of(node))]

    @property
    def cluster_nodes(self) -> tuple[str, ...]:
        """The members."""
        return self.nodes_with("cluster")

    def votes_of(self, nodes: Iterable[str]) -> int:
        """How many votes ``nodes`` have together, the quorum device's not counted."""
        return sum(self.nodes[node].votes for node in nodes)

    @property
    def device_votes(self) -> int:
        """The votes of the quorum device: one, or so many that one member is enough with it (lms); 0 without one."""
        quorum = self.stack.quorum
        if quorum.policy != "qdevice":
            return 0
        return len(self.cluster_nodes) - 1 if quorum.algorithm == "lms" else 1

    @property
    def expected_votes(self) -> int:
        """All votes that there are."""
        return self.votes_of(self.cluster_nodes) + self.device_votes

    @property
    def service_nodes(self) -> tuple[str, ...]:
        """Where services can run: the members, and remote nodes. Each has a fencing device."""
        return self.cluster_nodes + self.nodes_with("remote")

    def networks_with(self, role: NetworkRole) -> tuple[str, ...]:
        """Names of the networks with ``role``, in the file's order."""
        return tuple(name for name, network in self.networks.items() if network.role == role)

    def nodes_in(self, network: str) -> tuple[str, ...]:
        """The machines that are plugged into ``network``, in the file's order."""
        return tuple(node for node in self.nodes if network in self.networks_of(node))

    def networks_of(self, node: str) -> tuple[str, ...]:
        """The networks that ``node`` is plugged into, in the file's order."""
        wanted = self.nodes[node].networks
        if wanted is not None:
            return tuple(name for name in self.networks if name in wanted)
        if self.nodes[node].role in ("cluster", "remote"):
            return tuple(self.networks)
        # a storage or quorum host has no business on the heartbeat or the clients' network
        roles = {"storage": {"management", "storage"}, "real-server": {"management", "service"},
                 "client": {"management", "service"}}.get(self.nodes[node].role, {"management"})
        return tuple(name for name, network in self.networks.items() if network.role in roles)

    def filesystem_type(self, part: Filesystem) -> str | None:
        """What ``part`` is a file system of: ext4, nfs, gfs2, ...; None where its disk has none."""
        found = self.disk_of(part)
        return found[0].fstype(found[1]) if found else None

    def disk_of(self, part: Filesystem) -> tuple[StorageKind, Disk] | None:
        """The disk that ``part`` is on, and its kind; None where there is none of that name."""
        return next(((kind, disk) for kind in storage_kinds() if (name := getattr(part, kind.disk_field)) is not None
                     for disk in kind.disks(self) if disk.name == name), None)

    @property
    def cluster_mountpoints(self) -> frozenset[str]:
        """Where cluster file systems are mounted: on every node at once, by design."""
        return frozenset(part.mountpoint for service in self.services.values() for part in service.group
                         if isinstance(part, Filesystem) and self.filesystem_type(part) in CLUSTER_FILESYSTEMS)

    def storage_host(self, service: str) -> str | None:
        """The machine that ``service``'s file system is on; None where it has none, or it is on the nodes' own."""
        part = self.services[service].filesystem
        found = self.disk_of(part) if part is not None else None
        return found[0].host(self) if found else None

    @property
    def has_storage(self) -> bool:
        """Whether it has any."""
        return bool(storage_kinds_in(self))

    def preferred_nodes(self, service: str) -> tuple[str, ...]:
        """Where ``service`` may run, best first."""
        domain = self.services[service].domain
        rest = () if domain.restricted and domain.nodes else tuple(
            node for node in self.service_nodes if node not in domain.nodes)
        return domain.nodes + rest
