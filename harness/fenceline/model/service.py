"""A service in a topology: its group of resources, its failover domain and its clients.

``ledger`` is Fenceline's own test application. Clients append numbered records to it and read them back, to detect lost
writes (the append workload).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Literal

from pydantic import AfterValidator, Field, IPvAnyAddress, model_validator

from fenceline.model.balancer import Balancer
from fenceline.model.connections import KEPT_PROTOCOLS, Connections
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind, default_daemon
from fenceline.model.declared_daemons import AgentResource, Extra, LocalDisk, Options, ProbeInterval, Records
from fenceline.model.guarantees import DATABASE_PROTOCOLS, Guarantees
from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.model.service_data import ServiceData
from fenceline.model.storage import storage_kinds, with_disk_fields
from fenceline.model.strict import GuestPath, Mountpoint, Name, NodeName, ServiceMountpoint, SingleLine, Strict
from fenceline.model.units import DecisecondSetting, Duration
from fenceline.model.virtual_machines import PROBE_INTERVAL_S, is_virtual_machine


class Vip(Strict):
    """A floating address of the service network. An IPv6 address needs the network's ``subnet6``."""

    kind: Literal["vip"]
    address: IPvAnyAddress
    probe_port: int | None = Field(
        None,
        ge=1,
        le=65535,
        description=(
            "for a group without an application: every node answers on this port, so that clients can probe the "
            "address itself"
        ),
    )
    monitor: Duration = 5.0
    extra: Extra = Extra()


class _Mounted(Strict):
    kind: Literal["filesystem"]


# The disk fields come from the installed kinds of storage, so a type checker cannot know their names.
if TYPE_CHECKING:

    class _OnADisk(_Mounted):
        def __getattr__(self, disk_field: str) -> str | None: ...
else:
    _OnADisk = with_disk_fields(_Mounted)


class Filesystem(_OnADisk):
    """A file system on a disk of the topology's storage, mounted on the node that runs the service."""

    mountpoint: ServiceMountpoint = "/srv/www"
    options: str = "noatime"
    monitor: Duration = 5.0
    monitor_depth: Literal[0, 10, 20] = Field(
        0, description="OCF_CHECK_LEVEL: 10 reads the device, 20 writes a file (not on a cluster file system)"
    )
    extra: Extra = Extra()

    @property
    def disks(self) -> dict[str, str]:
        """{field: disk name} for each disk field that is set. A valid file system has exactly one."""
        return {
            kind.disk_field: name for kind in storage_kinds() if (name := getattr(self, kind.disk_field)) is not None
        }


def _check_daemon_name(name: str) -> str:
    if name not in DAEMON_KINDS:
        remedy = "for any other application use kind: resource, with a `daemon` such as apache, or an `agent`"
        raise ValueError(f"{DAEMON_KINDS.unknown_message(name)}; {remedy}")
    return name


class Daemon(Strict):
    """An application with built-in support that serves the clients. Other applications use ``kind: resource``."""

    kind: Literal["daemon"]
    name: Annotated[str, AfterValidator(_check_daemon_name)] = Field(
        default_factory=default_daemon,
        json_schema_extra=lambda schema: schema.update(enum=list(DAEMON_KINDS), default=default_daemon()),
    )
    agent: Annotated[
        str,
        Field(
            pattern=r"^(ocf:[a-z0-9]+|systemd|lsb):[A-Za-z0-9_.@-]+$",
            description=(
                "default: the application's usual agent; for ledger also ocf:fenceline:container (a container in "
                "document_root) or ocf:heartbeat:VirtualDomain (a virtual machine whose disk image is there)"
            ),
        ),
    ] = ""
    port: int = Field(80, ge=1, le=65535, description="default: the application's usual port")
    document_root: GuestPath | None = Field(None, description="default: the mountpoint of the group's file system")
    sync: bool = Field(
        True,
        description=(
            "ledger, mariadb: writes are on disk before they are acknowledged; false sets mariadb's "
            "innodb_flush_log_at_trx_commit=0"
        ),
    )
    real_servers: tuple[NodeName, ...] = Field((), description="haproxy: the machines that it forwards requests to")
    grace: Duration = Field(
        90.0,
        ge=10,
        description=(
            "nfs-server: the grace period after a start, in which only former clients are admitted; also the lease time"
        ),
    )
    monitor: Duration = Field(
        2.0, description="the monitor interval; haproxy also checks its real servers at this interval"
    )
    deep_monitor: Duration = Field(
        0.0,
        description=(
            "the OCF agents of nginx, MySQL and the ledger: the interval and timeout of a second monitor, which makes "
            "the application answer (OCF_CHECK_LEVEL 10); 0: none"
        ),
    )
    probe_interval: ProbeInterval = None
    extra: Extra = Extra()

    @model_validator(mode="before")
    @classmethod
    def _apply_kind_defaults(cls, raw: object) -> object:
        if not isinstance(raw, dict) or (kind := DAEMON_KINDS.get(raw.get("name", default_daemon()))) is None:
            return raw
        return {"agent": kind.agent, "port": kind.port} | raw

    @model_validator(mode="after")
    def _check_deep_monitor(self) -> Daemon:
        if self.deep_monitor and self.agent not in (
            "ocf:heartbeat:nginx",
            "ocf:heartbeat:mysql",
            "ocf:fenceline:ledger",
        ):
            raise ValueError(f"deep_monitor: {self.agent} has no such monitor; remove it")
        if self.deep_monitor and self.deep_monitor == self.monitor:
            raise ValueError("deep_monitor: Pacemaker tells monitors apart by their interval; choose another one")
        return self

    @property
    def daemon_kind(self) -> DaemonKind:
        """The plug-in of this application."""
        return DAEMON_KINDS[self.name]

    @property
    def process_name(self) -> str:
        """The process name for ``pgrep -x``."""
        return self.daemon_kind.process or self.name

    @property
    def kill_command(self) -> str:
        """See ``DaemonKind.kill_command``."""
        return self.daemon_kind.kill_command


class NfsExport(Strict):
    """The group's file system, exported by its nfs-server to the service network."""

    kind: Literal["export"]
    sync: bool = Field(True, description="the server acknowledges a write only when it is on disk")
    fsid: int = Field(1, ge=1, description="the file system id in file handles, which is the same on every node")
    monitor: Duration = 5.0
    extra: Extra = Extra()


class VirtualServer(Strict):
    """An IPVS service on the group's address: the kernel forwards connections to real servers."""

    kind: Literal["virtual-server"]
    port: int = Field(80, ge=1, le=65535)
    real_servers: tuple[NodeName, ...] = Field(min_length=1)
    algorithm: Literal["rr", "wrr", "lc", "wlc", "sh", "dh"] = "rr"
    forwarding: Literal["dr", "nat", "tun"] = Field(
        "dr", description="dr: direct routing; nat: replies return through the director; tun: IP in IP"
    )
    check: Literal["http", "tcp"] = "http"
    interval: Duration = Field(60.0, ge=1.0, description="time between two checks of a real server")
    timeout: Duration = Field(5.0, ge=1.0, description="the connection timeout of a check")
    retries: int = Field(1, ge=0, description="further checks, one per second, that must fail after the first failure")


Resource = Annotated[Vip | Filesystem | Daemon | AgentResource | NfsExport | VirtualServer, Field(discriminator="kind")]


class FailoverDomain(Strict):
    """Where a service may run, in RHCS's terms."""

    nodes: tuple[NodeName, ...] = Field((), description="nodes in order of preference; empty: every cluster node")
    ordered: bool = Field(True, description="prefer the earlier node")
    restricted: bool = Field(False, description="never run outside of these nodes")
    failback: bool = Field(False, description="move back to a preferred node when it returns")

    def prefers(self, node: str, than: str) -> bool:
        """Return whether ``node`` is preferred to ``than``: it is inside the domain, or earlier in an ordered one."""
        nodes = self.nodes
        return node in nodes and (than not in nodes or (self.ordered and nodes.index(node) < nodes.index(than)))


class NfsClient(Strict):
    """A machine that mounts the service's export and runs the append workload on it, to show what a client sees."""

    node: NodeName = Field(description="a machine with the role client")
    mountpoint: Mountpoint = "/mnt/nfs"
    path: GuestPath | None = Field(
        None, description="with stack.config: the exported path that it mounts; default: that of the group's export"
    )
    port: int = Field(80, ge=1, le=65535, description="the port on which its ledger application is probed")
    timeo: DecisecondSetting = Field(60.0, ge=0.1, description="time until a request is repeated")
    retrans: int = Field(2, ge=0)
    hard: bool = Field(True, description="I/O waits while the server is down; otherwise it fails after timeo x retrans")
    sync: bool = Field(True, description="a record is on the server before it is acknowledged")


_Iqn = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9.:_-]{0,222}$")]


class IscsiClient(Strict):
    """A machine that logs in to the service's iSCSI target and runs the append workload on one of its LUNs."""

    node: NodeName = Field(description="a machine with the role client")
    target: _Iqn
    lun: int = Field(0, ge=0)
    portal_port: int = Field(3260, ge=1, le=65535)
    initiator: _Iqn = "iqn.2024-01.test.fenceline:client"
    chap: tuple[SingleLine, SingleLine] | None = Field(None, description="the user and the password")
    port: int = Field(80, ge=1, le=65535, description="the port on which its ledger application is probed")


class Service(Strict):
    """A group of resources that start in order and stop in reverse order."""

    group: tuple[Resource, ...] = Field(min_length=1)
    active: Literal["one", "all"] = Field(
        "one",
        description="all: on every cluster node at once (a Pacemaker clone); each node answers on its own address",
    )
    endpoints: tuple[NodeName, ...] = Field(
        (),
        exclude_if=lambda names: not names,
        description=(
            "for a service with a leader and without a vip: the machines whose addresses clients know; a client stays "
            "with one until it fails there"
        ),
    )
    balancer: Balancer | None = Field(
        None, exclude_if=lambda balancer: balancer is None, description="clients connect to it, and not to a vip"
    )
    domain: FailoverDomain = FailoverDomain()
    failover_budget: Duration = Field(45.0, description="the longest downtime that a survivable fault may cause")
    data: ServiceData | None = Field(
        None, exclude_if=lambda data: data is None, description="how much data it holds at the start, for example 2G"
    )
    guarantees: Guarantees | None = Field(
        None, description="for a database that is probed with pgsql, mysql or redis: what its clients may rely on"
    )
    connections: Connections = Field(
        Connections(),
        exclude_if=lambda settings: settings == Connections(),
        description="for http, https, pgsql, mysql and redis: the clients that keep their connection",
    )
    client: NfsClient | IscsiClient | None = Field(
        None, description="for an nfs-server or an iSCSI target: the client machine through which it is probed"
    )
    mistakes: tuple[Literal["vip-first", "not-together", "not-sticky", "sticky", "not-announced"], ...] = Field(
        (),
        description=(
            "defects seeded into the cluster's configuration, while the invariants stay the same. vip-first: the VIP "
            "starts before the rest; not-together: no colocation; not-sticky: no stickiness; sticky: no failback "
            "although the domain has it; not-announced: no gratuitous ARP"
        ),
    )
    recovery: Literal["restart", "relocate", "restart-disable", "disable"] = Field(
        "restart",
        description=(
            "the RHCS recovery policy when a resource fails. restart: in place, then relocate; relocate; "
            "restart-disable: in place, then stop; disable: stop. The services of a lost node are relocated under "
            "every policy"
        ),
    )
    after: tuple[Name, ...] = Field((), description="services that must run before this one starts; it stops first")
    colocated_with: tuple[Name, ...] = Field((), description="services that this one must share a node with")
    apart_from: tuple[Name, ...] = Field((), description="services that this one must not share a node with")
    meta: Options = Field(
        default_factory=dict,
        description="Pacemaker: meta attributes of the group, such as priority, migration-threshold, failure-timeout",
    )
    is_probed: bool | None = Field(
        None,
        exclude_if=lambda value: value is None,
        description="whether attach.yaml has a probe of its application; only Fenceline sets this, in a run",
    )
    attached_probe: SingleLine | None = Field(
        None, exclude_if=lambda value: value is None, description="that probe, for reports; only Fenceline sets this"
    )

    @model_validator(mode="after")
    def _check_connections(self) -> Service:
        if self.connections not in (Connections(), Connections(enabled=False)) and not self.keeps_connections:
            raise ValueError(
                "connections: these settings have no effect. Clients keep a connection only if it is enabled, and the "
                f"service has an address and an application that is probed with {', '.join(KEPT_PROTOCOLS)}"
            )
        return self

    @property
    def vip(self) -> Vip | None:
        """The group's address, if it has one."""
        return next((resource for resource in self.group if isinstance(resource, Vip)), None)

    @property
    def filesystem(self) -> Filesystem | None:
        """The group's file system, if it has one."""
        return next((resource for resource in self.group if isinstance(resource, Filesystem)), None)

    @property
    def vips(self) -> tuple[Vip, ...]:
        """All of the group's addresses. Downtime is measured at the first."""
        return tuple(resource for resource in self.group if isinstance(resource, Vip))

    @property
    def filesystems(self) -> tuple[Filesystem, ...]:
        """All of the group's file systems."""
        return tuple(resource for resource in self.group if isinstance(resource, Filesystem))

    @property
    def daemon(self) -> Daemon | AgentResource | None:
        """The application that clients probe: the first that has a probe, otherwise the first. None if there is
        none."""
        return next(
            (resource for resource in self.daemons if isinstance(resource, Daemon) or resource.probe),
            next(iter(self.daemons), None),
        )

    @property
    def daemons(self) -> tuple[Daemon | AgentResource, ...]:
        """All resources of the group that listen on a port."""
        return tuple(
            resource
            for resource in self.group
            if isinstance(resource, Daemon) or (isinstance(resource, AgentResource) and resource.port is not None)
        )

    @property
    def promotable(self) -> AgentResource | None:
        """The resource that runs on every member and is promoted where the rest of the group runs, if there is one."""
        return next((item for item in self.group if isinstance(item, AgentResource) and item.promotable), None)

    @property
    def local_disk(self) -> LocalDisk | None:
        """The disk on which each member keeps its own copy of the service's data, if there is one."""
        disks = (resource.local_disk for resource in self.group if isinstance(resource, AgentResource))
        return next(filter(None, disks), None)

    @property
    def virtual_server(self) -> VirtualServer | None:
        """The group's IPVS service, if it has one."""
        return next((resource for resource in self.group if isinstance(resource, VirtualServer)), None)

    @property
    def nfs_client(self) -> NfsClient | None:
        """``client``, if it mounts an NFS export."""
        return self.client if isinstance(self.client, NfsClient) else None

    @property
    def export(self) -> NfsExport | None:
        """The group's export, if it has one."""
        return next((resource for resource in self.group if isinstance(resource, NfsExport)), None)

    @property
    def required_vip(self) -> Vip:
        """``vip``, for callers that know that the group has one."""
        vip = self.vip
        assert vip is not None, "the service has no VIP"
        return vip

    @property
    def required_filesystem(self) -> Filesystem:
        """``filesystem``, for callers that know that the group has one."""
        filesystem = self.filesystem
        assert filesystem is not None, "the service has no file system"
        return filesystem

    @property
    def builtin_daemon(self) -> Daemon:
        """``daemon``, for callers that know that it is an application with built-in support."""
        daemon = self.daemon
        assert isinstance(daemon, Daemon), "the service has no built-in application"
        return daemon

    @property
    def port(self) -> int | None:
        """The port that clients probe, or None if nothing answers."""
        if self.client is not None:
            return self.client.port
        resource = self.daemon or self.virtual_server
        if resource is not None:
            return getattr(resource, "client_port", None) or resource.port
        return self.vip.probe_port if self.vip else None

    @property
    def fronts(self) -> tuple[str, ...]:
        """The machines to whose own addresses its clients connect: its balancer, or its ``endpoints``."""
        return (self.balancer.node,) if self.balancer else self.endpoints

    @property
    def has_address(self) -> bool:
        """Whether clients know where to reach it: at a VIP, at its ``fronts``, or on every node."""
        return self.vip is not None or bool(self.fronts) or self.active == "all"

    @property
    def login(self) -> Login:
        """The account of its clients."""
        return getattr(self.daemon, "login", None) or DEFAULT_LOGIN

    @property
    def rpo_s(self) -> float:
        """Seconds of acknowledged writes that a failover may lose."""
        declared = self.guarantees or self.records
        return declared.rpo if declared else 0.0

    @property
    def is_probed_at_vip(self) -> bool:
        """Whether clients probe its VIP. Clients behind a router then depend on its gratuitous ARP."""
        is_direct = self.client is None and self.balancer is None
        return self.vip is not None and self.port is not None and self.active == "one" and is_direct

    @property
    def protocol(self) -> str:
        """The clients' protocol (http, mysql, ...): the name of a prober in ``fenceline.observe.probers``."""
        if isinstance(self.daemon, AgentResource):
            return next(iter(self.daemon.probe), "tcp")
        return self.daemon.daemon_kind.protocol if self.daemon else "http"

    @property
    def keeps_connections(self) -> bool:
        """Whether an idle and a busy client keep a connection to it, on a cluster that Fenceline has built."""
        has_server = self.client is None and (self.daemon or self.virtual_server) is not None
        is_reachable = has_server and self.has_address and self.port is not None
        return self.connections.enabled and is_reachable and self.protocol in KEPT_PROTOCOLS

    @property
    def probe_request(self) -> str | None:
        """The clients' request in that protocol, or None for the protocol's default."""
        return next(iter(self.daemon.probe.values()), None) if isinstance(self.daemon, AgentResource) else None

    @property
    def probe_interval_s(self) -> float | None:
        """Seconds between two probes, or None for the protocol's default."""
        usual_s = PROBE_INTERVAL_S if is_virtual_machine(self) else None
        return (self.daemon.probe_interval or usual_s) if self.daemon else None

    @property
    def records(self) -> Records | None:
        """How clients write and read records, if its application declares that."""
        return self.daemon.records if isinstance(self.daemon, AgentResource) else None

    @property
    def supports_appends(self) -> bool:
        """Whether it supports the append workload: clients commit numbered records and read them back."""
        if isinstance(self.daemon, Daemon) and self.daemon.daemon_kind.supports_appends:
            return True
        if isinstance(self.daemon, AgentResource) and self.daemon.writable and self.protocol in DATABASE_PROTOCOLS:
            return True
        return self.client is not None or self.guarantees is not None or self.records is not None

    @property
    def real_servers(self) -> tuple[str, ...]:
        """The machines that answer probes in place of the node with the VIP: real servers, or the NFS client."""
        if self.client is not None:
            return (self.client.node,)
        resource = self.daemon or self.virtual_server
        return resource.real_servers if isinstance(resource, (Daemon, VirtualServer)) else ()
