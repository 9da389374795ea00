"""The fields of a topology file, and the values that derive from them.

Every model is frozen and forbids unknown fields. Rules that span several fields (a service names an existing disk, a
two-node quorum has two nodes) are in ``consistency.py``, and ``Topology`` checks them.
"""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import TYPE_CHECKING, Annotated, Any, Literal, Union

from pydantic import Field

from fenceline.model.alteration import Alteration
from fenceline.model.blank_guest import blank_guest
from fenceline.model.fencing import Fencing
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.guest import Guest
from fenceline.model.hardware import HARDWARE, CpuCost, Hardware, HardwareName
from fenceline.model.installation.installer import Installer, Playbook, SuppliedFiles
from fenceline.model.installation.provision import Provision
from fenceline.model.installation.variation_fields import Variation
from fenceline.model.service import Filesystem, Service
from fenceline.model.site_link import SiteLink
from fenceline.model.stack import STACKS, StackModel, default_stack
from fenceline.model.storage import Disk, StorageKind, storage_kinds, storage_kinds_in, storage_model
from fenceline.model.strict import Name, NodeName, SingleLine, Strict
from fenceline.model.topology_view import NetworkRole, NodeRole
from fenceline.model.units import Bandwidth, Duration, MillisecondSetting, Size
from fenceline.model.upgrade import Upgrade
from fenceline.model.workload import Workload, workload_packages

# Both sections are built from the installed plug-ins, so a type checker sees only what all plug-ins have in common.
if TYPE_CHECKING:

    class Storage(Strict):
        """The ``storage`` section. Each field has the type that its kind declares in ``StorageKind.section``."""

        def __getattr__(self, kind: str) -> Any: ...

    Stack = StackModel
else:
    #: The ``storage`` section, with one field per installed kind.
    Storage = storage_model()
    #: The ``stack`` section: one of the installed kinds, selected by ``kind``.
    Stack = Annotated[Union[tuple(STACKS.values())], Field(discriminator="kind")]  # noqa: UP007


class Node(Strict):
    """A machine. ``cluster`` nodes are members. ``remote`` nodes run services without being members (pacemaker_remote).
    The other roles support the cluster.
    """

    role: NodeRole = "cluster"
    site: Name | None = Field(
        None, exclude_if=lambda site: site is None, description="where it stands, with its BMC; a client may have none"
    )
    votes: int = Field(1, ge=0, le=16, description="the node's quorum votes")
    memory: Size = Field(512 * 2**20, description="memory of the machine, for example 512M")
    cpus: int = Field(1, ge=1, le=64, exclude_if=lambda count: count == 1, description="more than one needs libvirt")
    disk: Size | None = Field(
        None,
        le=2**40,
        exclude_if=lambda size: size is None,
        description="with provision: the size of the root disk, for example 20G; default: 3G, or that of guest.image",
    )
    cpu_slowdown: float = Field(
        1.0,
        ge=0.1,
        le=1000,
        description="the factor by which its CPU is slower, as on an old standby; virtual time only",
    )
    rc_local: tuple[str, ...] = Field(
        (), description="shell commands that run at the end of each boot: local settings, or seeded defects"
    )
    guest: Guest | None = Field(
        None, description="overrides for the topology's guest: another release, more packages, files, ..."
    )
    networks: tuple[Name, ...] | None = Field(
        None, description="the networks that it is connected to; default: those that its role needs"
    )
    addresses: dict[Name, IPv4Address] = Field(
        default_factory=dict,
        description="its address by network; default: derived from its role and its position in the file",
    )
    bmc: IPv4Address | None = Field(
        None, description="its BMC's address in the management network; default: its own address there plus 100"
    )


class LinkQuality(Strict):
    """Latency, jitter and bandwidth between two machines of a network. The defaults model a server room with one
    switch. Other values need virtual time.
    """

    latency: Duration = Field(0.0001, ge=0.0001, le=1, description="one way")
    jitter: Duration = Field(
        0.00002,
        le=1,
        description=(
            "the largest extra delay of a frame, chosen from the seed; the frames of one interface keep their order"
        ),
    )
    bandwidth: Bandwidth = Field(10**9, description="per interface, for example 100Mbit")


class Bond(Strict):
    """An active-backup bond of two legs. The first is active whenever the bond considers it working."""

    monitor: Literal["mii", "arp"] = Field(
        "mii", description="mii: a leg works while it has a link; arp: while another member answers ARP through it"
    )
    interval: MillisecondSetting = Field(0.1, ge=0.01, le=10, description="miimon or arp_interval")


class Network(Strict):
    """A layer 2 segment: one virtual switch between the machines."""

    role: NetworkRole
    subnet: IPv4Network
    subnet6: IPv6Network | None = Field(
        None, description="for the service network: a /64 for IPv6 VIPs; each machine gets an address in it too"
    )
    site_subnets: dict[Name, IPv4Network] = Field(
        default_factory=dict,
        exclude_if=lambda subnets: not subnets,
        description="for the service network: the sites that have a routed subnet of their own, instead of subnet",
    )
    bond: Bond | None = Field(None, description="the members connect to this network through a bond of two interfaces")
    device: Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_.-]{0,14}$")] | None = Field(
        None,
        description=(
            "the name of the nodes' interface in this network; default: eth0, eth1, ... in the order of the file"
        ),
    )
    link_quality: LinkQuality | None = Field(
        None, description="latency, jitter and bandwidth between any two machines; virtual time only"
    )

    @property
    def subnets(self) -> tuple[IPv4Network, ...]:
        """Its IPv4 subnets."""
        return self.subnet, *self.site_subnets.values()

    def subnet_in(self, site: str | None) -> IPv4Network:
        """Return the subnet of the machines in ``site``."""
        return self.site_subnets.get(site or "", self.subnet)

    def contains(self, address: IPv4Address | IPv6Address) -> bool:
        """Return whether ``address`` is in one of the network's subnets."""
        return any(address in subnet for subnet in (*self.subnets, self.subnet6) if subnet is not None)


class Limit(Strict):
    """Faults that a cluster is not built to survive."""

    reason: SingleLine
    faults: tuple[Name, ...] = Field(
        min_length=1,
        description=(
            "faults of the nodes that run services, by name; split: whatever keeps running members from hearing each "
            "other"
        ),
    )


class TopologyFields(Strict):
    """The fields of a cluster's topology, without the consistency checks that ``Topology`` adds."""

    name: Name
    description: str = ""
    mistakes: tuple[Name, ...] = Field(
        (),
        description=(
            "defects that are seeded on purpose; a known misconfiguration is refused unless it is listed here, and "
            "the error message gives its name"
        ),
    )
    attached: bool = Field(
        False, description="it describes an existing cluster, and cannot be built; only Fenceline sets this, in a run"
    )
    not_tested: tuple[SingleLine, ...] = Field(
        (),
        exclude_if=lambda entries: not entries,
        description="what differs from the real cluster, or is not observed; every verdict repeats it",
    )
    alterations: tuple[Alteration, ...] = Field(
        (),
        exclude_if=lambda entries: not entries,
        description="the changes of your configuration that could hide a mistake; remove an entry to accept it",
    )
    limits: tuple[Limit, ...] = Field(
        (),
        exclude_if=lambda entries: not entries,
        description="what the cluster is not built to survive; chaos leaves it out, and a campaign's report names it",
    )
    provision: Provision | None = Field(
        None,
        exclude_if=lambda provision: provision is None,
        description="your own playbook or script builds the cluster: see how-to/provision.md in the documentation",
    )
    variation: Variation = Field(
        Variation(),
        exclude_if=lambda variation: variation.is_empty,
        description="what an experiment changes after the installation; --set, --file and --command fill it in",
    )
    guest: Guest = Field(Guest(), description="the guest system of all machines")
    upgrade: Upgrade | None = Field(None, description="what changes on a machine when it is upgraded")
    journal: Literal["volatile", "persistent"] = Field(
        "volatile", description="persistent: journald's log survives reboots"
    )
    names: Literal["hosts", "dns"] = Field(
        "hosts",
        exclude_if=lambda source: source == "hosts",
        description="where the machines look each other up: in /etc/hosts, or at a name server",
    )
    nodes: dict[NodeName, Node] = Field(min_length=1)
    networks: dict[Name, Network] = Field(min_length=1)
    site_links: tuple[SiteLink, ...] = Field(
        (), exclude_if=lambda links: not links, description="latency, bandwidth and loss between the sites of the nodes"
    )
    storage: Storage = Storage()
    stack: Stack = Field(default_stack(), validate_default=True)
    fencing: Fencing = Fencing()
    services: dict[Name, Service] = Field(default_factory=dict)
    workloads: dict[Name, Workload] = Field(
        default_factory=dict,
        exclude_if=lambda workloads: not workloads,
        description="programs on client machines that use the services during every scenario and episode",
    )
    survivor: Literal["any", "serving"] = Field(
        "any",
        description=(
            "which side must survive a split that either side could survive; serving: the side that runs the services"
        ),
    )
    hardware: HardwareName = Field(
        "server",
        description=(
            "the profile that supplies boot_time, fencing.cut_time and cpu_cost. server: 30s, 1s, server; "
            "virtual-machine: 0s, 0s, server"
        ),
    )
    boot_time: Duration | None = Field(
        None,
        le=3600,
        exclude_if=lambda seconds: seconds is None,
        description=(
            "time from power-on until the guest executes, which is minutes on many servers; the first boot has no "
            "delay; default: that of hardware"
        ),
    )
    cpu_cost: CpuCost | None = Field(
        None,
        exclude_if=lambda cost: cost is None,
        description=(
            "the time that CPU work takes in virtual time: free: almost none; server: as on a real server; default: "
            "that of hardware. Other drivers ignore this"
        ),
    )
    parallel_machines: bool | None = Field(
        None,
        description=(
            "in virtual time, run the machines in parallel on several host CPUs, with interrupts up to 1 ms late; "
            "default: on with twelve or more machines"
        ),
    )
    probe_interval: Duration | None = Field(
        None,
        ge=0.008,
        le=0.1,
        exclude_if=lambda seconds: seconds is None,
        description="the least time between two probes of a service that answers; it trades precision for CPU time",
    )
    boot_deadline: Duration = Field(
        120.0, description="time within which a machine must answer once its guest executes"
    )
    form_deadline: Duration = Field(120.0, description="time within which the cluster must be healthy and answer")

    @property
    def installer(self) -> Installer:
        """What sets its machines up."""
        if self.provision is not None:
            return Playbook(self, self.provision)
        return SuppliedFiles(self, folder) if (folder := self.stack.config_folder) else Installer(self)

    @property
    def has_fabric(self) -> bool:
        """Whether Fenceline has built the networks. If not, a network fault consists of rules inside the nodes."""
        return not self.attached

    @property
    def has_virtual_hardware(self) -> bool:
        """Whether Fenceline runs the machines and their fence devices, and so sees and times their power."""
        return not self.attached

    @property
    def is_disposable(self) -> bool:
        """Whether nobody depends on the cluster, so that it may stay down or changed, and its files may be copied."""
        return not self.attached

    @property
    def timing(self) -> Hardware:
        """The profile ``hardware``, with the settings that the topology states in place of its own."""
        profile, cut_s = HARDWARE[self.hardware], self.fencing.cut_time
        boot_s = profile.boot_s if self.boot_time is None else self.boot_time
        return Hardware(boot_s, profile.cut_s if cut_s is None else cut_s, self.cpu_cost or profile.cpu_cost)

    @property
    def hardware_text(self) -> str:
        """The name of the profile, and the settings that differ from it."""
        profile, timing = HARDWARE[self.hardware], self.timing
        changes = [f"boot_time {timing.boot_s:g}s"] * (timing.boot_s != profile.boot_s)
        changes += [f"cut_time {timing.cut_s:g}s"] * (timing.cut_s != profile.cut_s)
        changes += [f"cpu_cost {timing.cpu_cost}"] * (timing.cpu_cost != profile.cpu_cost)
        return self.hardware + (f" with {', '.join(changes)}" if changes else "")

    @property
    def sites(self) -> tuple[str, ...]:
        """The sites of its machines, in the order of the file."""
        return tuple(dict.fromkeys(node.site for node in self.nodes.values() if node.site))

    def nodes_with(self, role: NodeRole) -> tuple[str, ...]:
        """Return the names of the machines with ``role``, in the order of the file."""
        return tuple(name for name, node in self.nodes.items() if node.role == role)

    @property
    def packages(self) -> frozenset[str]:
        """The additional packages that its guests need."""
        return self.installer.packages().union(*(kind.packages(self) for kind in storage_kinds_in(self)))

    @property
    def package_groups(self) -> frozenset[str] | None:
        """The optional groups of packages that its guests need, or None for all if that cannot be known."""
        return self.installer.package_groups()

    def guest_of(self, node: str) -> Guest:
        """Return the guest system of ``node``."""
        base, overrides = self.guest.with_packages(self.packages), self.nodes[node].guest
        guest = overrides.merged_over(base) if overrides is not None else base
        tools = workload_packages(self.workloads, self.nodes_with("client"), node)
        tools |= {"haproxy"} if self.nodes[node].role == "balancer" else set()
        guest = guest.with_packages(tools - set(guest.packages))
        if node in self.provisioned_nodes:
            return guest if guest.image else blank_guest(guest)
        return Guest().with_packages({*self.packages, *tools}) if guest.image else guest

    def has_cloud_image(self, node: str) -> bool:
        """Return whether ``node`` boots the user's image, with its own kernel, udev and network manager."""
        return self.guest_of(node).image is not None

    @property
    def provisioned_nodes(self) -> tuple[str, ...]:
        """The machines that ``provision`` sets up: all but storage hosts, balancers and Fenceline's own client."""
        return self.installer.blank_nodes

    @property
    def is_blank(self) -> bool:
        """Whether it has only machines, because the result of its ``provision`` is not in the cache."""
        return self.provision is not None and not self.services

    @property
    def upgrade_reinstalls(self) -> bool:
        """Whether an upgrade gives a machine another image. The disk that ``provision`` has written is kept."""
        return self.upgrade is not None and bool(self.upgrade.guest_fields) and not self.installer.keeps_disks

    def upgraded_guest_of(self, node: str) -> Guest:
        """Return the guest system of the image that ``node`` has after an upgrade."""
        guest = self.guest_of(node)
        return self.upgrade.merged_over(guest) if self.upgrade and self.upgrade_reinstalls else guest

    @property
    def guests(self) -> list[Guest]:
        """The guests of all machines, before and after an upgrade. The list may have duplicates."""
        return [guest for node in self.nodes for guest in (self.guest_of(node), self.upgraded_guest_of(node))]

    @property
    def cluster_nodes(self) -> tuple[str, ...]:
        """The members."""
        return self.nodes_with("cluster")

    def votes_of(self, nodes: Iterable[str]) -> int:
        """Return the total votes of ``nodes``, without the quorum device's."""
        return sum(self.nodes[node].votes for node in nodes)

    @property
    def device_votes(self) -> int:
        """The quorum device's votes: 1, or with lms enough to give a single member quorum. 0 without a device."""
        quorum = self.stack.quorum
        if quorum.policy != "qdevice":
            return 0
        return len(self.cluster_nodes) - 1 if quorum.algorithm == "lms" else 1

    @property
    def expected_votes(self) -> int:
        """The votes of all members and the quorum device."""
        return self.votes_of(self.cluster_nodes) + self.device_votes

    @property
    def service_nodes(self) -> tuple[str, ...]:
        """The nodes that can run services: members and remote nodes. Each has a fence device."""
        return self.cluster_nodes + self.nodes_with("remote")

    def networks_with(self, role: NetworkRole) -> tuple[str, ...]:
        """Return the names of the networks with ``role``, in the order of the file."""
        return tuple(name for name, network in self.networks.items() if network.role == role)

    def nodes_in(self, network: str) -> tuple[str, ...]:
        """Return the machines that are connected to ``network``, in the order of the file."""
        return tuple(node for node in self.nodes if network in self.networks_of(node))

    def networks_of(self, node: str) -> tuple[str, ...]:
        """Return the networks that ``node`` is connected to, in the order of the file."""
        configured = self.nodes[node].networks
        if configured is not None:
            return tuple(name for name in self.networks if name in configured)
        if self.nodes[node].role in ("cluster", "remote"):
            return tuple(self.networks)
        # storage and quorum hosts stay off the heartbeat and service networks
        roles = {
            "storage": {"management", "storage"},
            "real-server": {"management", "service"},
            "client": {"management", "service"},
            "balancer": {"management", "service"},
        }.get(self.nodes[node].role, {"management"})
        return tuple(name for name, network in self.networks.items() if network.role in roles)

    def filesystem_type(self, filesystem: Filesystem) -> str | None:
        """Return the type of ``filesystem`` (ext4, nfs, gfs2, ...), or None if its disk has no file system."""
        kind_and_disk = self.disk_of(filesystem)
        return kind_and_disk[0].fstype(kind_and_disk[1]) if kind_and_disk else None

    def disk_of(self, filesystem: Filesystem) -> tuple[StorageKind, Disk] | None:
        """Return the storage kind and the disk of ``filesystem``, or None if there is no disk of that name."""
        return next(
            (
                (kind, disk)
                for kind in storage_kinds()
                if (name := getattr(filesystem, kind.disk_field)) is not None
                for disk in kind.disks(self)
                if disk.name == name
            ),
            None,
        )

    @property
    def cluster_mountpoints(self) -> frozenset[str]:
        """The mountpoints of cluster file systems, which all nodes mount at once."""
        return frozenset(
            resource.mountpoint
            for service in self.services.values()
            for resource in service.group
            if isinstance(resource, Filesystem) and self.filesystem_type(resource) in CLUSTER_FILESYSTEMS
        )

    def networks_used_as(self, role: NetworkRole) -> tuple[str, ...]:
        """Like ``networks_with``, but "heartbeat" gives the networks on which the stack really sends its heartbeats."""
        return self.stack.heartbeat_networks(self) if role == "heartbeat" else self.networks_with(role)

    def is_replicated(self, service: str) -> bool:
        """Return whether the application of ``service`` runs on every member, and keeps a copy of its data there."""
        return self.stack.replicates or self.services[service].promotable is not None

    def runs_everywhere(self, service: str) -> bool:
        """Return whether the application of ``service`` runs on every member, not only where its address is."""
        return self.stack.runs_everywhere or self.is_replicated(service)

    def storage_host(self, service: str) -> str | None:
        """Return the host of ``service``'s file system. None if it has no file system, or the disks are local."""
        filesystem = self.services[service].filesystem
        kind_and_disk = self.disk_of(filesystem) if filesystem is not None else None
        return kind_and_disk[0].host(self) if kind_and_disk else None

    @property
    def has_storage(self) -> bool:
        """Whether the topology has any storage."""
        return bool(storage_kinds_in(self))

    def preferred_nodes(self, service: str) -> tuple[str, ...]:
        """Return the nodes that may run ``service``, most preferred first."""
        domain = self.services[service].domain
        rest = (
            ()
            if domain.restricted and domain.nodes
            else tuple(node for node in self.service_nodes if node not in domain.nodes)
        )
        return domain.nodes + rest
