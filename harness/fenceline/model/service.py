"""What a topology's YAML file may say of a service: the parts of its group, where it may run, and who asks it."""

from __future__ import annotations

from ipaddress import IPv4Address
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, model_validator

from fenceline.model.daemon import DAEMON_KINDS, DaemonKind, default_daemon
from fenceline.model.declared import AgentPart, Every, Extra, Words
from fenceline.model.storage import with_disk_fields, storage_kinds
from fenceline.model.strict import GuestPath, Mountpoint, Name, Strict
from fenceline.model.units import Duration


class Vip(Strict):
    """A floating IPv4 address of a service network."""

    kind: Literal["vip"]
    address: IPv4Address
    monitor: Duration = 5.0
    extra: Extra = Extra()


class _Mounted(Strict):
    kind: Literal["filesystem"]


class Filesystem(with_disk_fields(_Mounted)):
    """A file system on a disk of the topology's storage, by the word of one of its kinds, mounted where its service
    runs."""

    mountpoint: Mountpoint = "/srv/www"
    options: str = "noatime"
    monitor: Duration = 5.0
    monitor_depth: Literal[0, 10, 20] = Field(20, description="OCF_CHECK_LEVEL: 10 reads the device, 20 writes a "
                                                              "file; 0 for a cluster file system")
    extra: Extra = Extra()

    @property
    def disks(self) -> dict[str, str]:
        """What it says to be on: {the kind's word: the disk}; one of them, where all is well."""
        return {kind.disk_field: name for kind in storage_kinds()
                if (name := getattr(self, kind.disk_field)) is not None}


def _known(name: str) -> str:
    if name not in DAEMON_KINDS:
        raise ValueError(f"{DAEMON_KINDS.unknown_message(name)}; any other one is a part of the kind resource")
    return name


class Daemon(Strict):
    """A daemon that serves the clients, of a kind that Fenceline knows by itself; any other one is a ``resource``."""

    kind: Literal["daemon"]
    name: Annotated[str, AfterValidator(_known)] = Field(
        default_factory=default_daemon,
        json_schema_extra=lambda schema: schema.update(enum=list(DAEMON_KINDS), default=default_daemon()))
    agent: Annotated[str, Field(pattern=r"^(ocf:[a-z0-9]+|systemd|lsb):[A-Za-z0-9_.@-]+$",
                                description="absent: the daemon's usual one; ledger: ocf:fenceline:container for one "
                                            "in document_root, ocf:heartbeat:VirtualDomain for a virtual machine whose "
                                            "disk image is there")] = ""
    port: int = Field(80, ge=1, le=65535, description="absent: the daemon's usual one")
    document_root: GuestPath | None = Field(None, description="absent: the mountpoint of the group's file system")
    sync: bool = Field(True, description="ledger, mariadb: what is acknowledged is on the disk; mariadb's "
                                         "innodb_flush_log_at_trx_commit=0 if not")
    real_servers: tuple[Name, ...] = Field((), description="haproxy: the machines that it hands requests to")
    grace: Duration = Field(10.0, ge=10, description="nfs-server: how long one that has just started lets only former "
                                                     "clients in; its lease time too")
    monitor: Duration = Field(2.0, description="haproxy: interval of its checks of the real servers, too")
    every: Every = None
    extra: Extra = Extra()

    @model_validator(mode="before")
    @classmethod
    def _own_defaults(cls, raw: object) -> object:
        if not isinstance(raw, dict) or (kind := DAEMON_KINDS.get(raw.get("name", default_daemon()))) is None:
            return raw
        return {"agent": kind.agent, "port": kind.port} | raw

    @property
    def about(self) -> DaemonKind:
        """What its kind says of it."""
        return DAEMON_KINDS[self.name]

    @property
    def process_name(self) -> str:
        """How pgrep -x knows it."""
        return self.about.process or self.name

    @property
    def ended_by(self) -> str:
        """See ``DaemonKind``."""
        return self.about.kill_command


class NfsExport(Strict):
    """The group's file system, exported by its nfs-server to the service network."""

    kind: Literal["export"]
    sync: bool = Field(True, description="the server answers a write only when it is on its disk")
    fsid: int = Field(1, ge=1, description="what file handles begin with; the same wherever the service runs")
    monitor: Duration = 5.0
    extra: Extra = Extra()


class VirtualServer(Strict):
    """An IPVS service on the group's address: the kernel hands connections to real servers."""

    kind: Literal["virtual-server"]
    port: int = Field(80, ge=1, le=65535)
    real_servers: tuple[Name, ...] = Field(min_length=1)
    algorithm: Literal["rr", "wrr", "lc", "wlc", "sh", "dh"] = "rr"
    forwarding: Literal["dr", "nat", "tun"] = Field("dr", description="direct routing; nat: answers go back by way of "
                                                                      "the director; tun: IP in IP")
    check: Literal["http", "tcp"] = "http"
    interval: Duration = Field(1.0, ge=1.0, description="time between two checks of a real server")
    timeout: Duration = Field(1.0, ge=1.0, description="how long a check waits for its connection")
    retries: int = Field(1, ge=0, description="checks that must fail, one a second, after the first that did")


Resource = Annotated[Vip | Filesystem | Daemon | AgentPart | NfsExport | VirtualServer, Field(discriminator="kind")]


class FailoverDomain(Strict):
    """Where a service may run, in RHCS's terms."""

    nodes: tuple[Name, ...] = Field((), description="empty: every cluster node; else in order of preference")
    ordered: bool = Field(True, description="prefer the earlier node")
    restricted: bool = Field(False, description="never run outside of these nodes")
    failback: bool = Field(False, description="go back to a preferred node when it returns")

    def prefers(self, node: str, than: str) -> bool:
        """Within the domain is better than outside of it; where it is ordered, earlier is better than later."""
        nodes = self.nodes
        return node in nodes and (than not in nodes or (self.ordered and nodes.index(node) < nodes.index(than)))


class NfsClient(Strict):
    """A machine that mounts the service's export and keeps a ledger on it, which tells what a client sees."""

    node: Name = Field(description="a machine with the role client")
    mountpoint: Mountpoint = "/mnt/nfs"
    port: int = Field(80, ge=1, le=65535, description="where the ledger is asked")
    timeo: Duration = Field(1.0, ge=0.1, description="time until a request is repeated")
    retrans: int = Field(2, ge=0)
    hard: bool = Field(True, description="I/O waits for a server that is away; else it fails after timeo x retrans")
    sync: bool = Field(True, description="a record is on the server before it is acknowledged")


class Service(Strict):
    """An ordered group: its parts start in this order and stop in reverse."""

    group: tuple[Resource, ...] = Field(min_length=1)
    active: Literal["one", "all"] = Field("one", description="all: on every cluster node at once (a Pacemaker clone); "
                                                             "each node answers on its own address")
    domain: FailoverDomain = FailoverDomain()
    failover_budget: Duration = Field(45.0, description="the longest outage that a survivable fault may cause")
    client: NfsClient | None = Field(None, description="of an nfs-server: who tells how it fares")
    mistakes: tuple[Literal["vip-first", "not-together", "not-sticky", "sticky", "not-announced"], ...] = Field(
        (), description="planted into the cluster's configuration, while what is promised stays what stands here: the "
                        "VIP starts before the rest, nothing keeps the parts on one node, nothing keeps them where "
                        "they are, they stay where they are though their domain goes back, nobody is told who has the "
                        "VIP")
    recovery: Literal["restart", "relocate", "restart-disable", "disable"] = Field(
        "restart", description="what becomes of it when one of its parts fails, as RHCS says it: restarted in place, "
                               "and relocated if that fails; relocated; restarted in place, and stopped if that "
                               "fails; stopped. A lost node's services are relocated with any of them")
    after: tuple[Name, ...] = Field((), description="services that must run before this one starts; it stops first")
    colocated_with: tuple[Name, ...] = Field((), description="services on whose node this one must be")
    apart_from: tuple[Name, ...] = Field((), description="services on whose node this one must not be")
    meta: Words = Field(default_factory=dict, description="Pacemaker: meta attributes of the group, as priority, "
                                                          "migration-threshold, failure-timeout")

    @property
    def vip(self) -> Vip | None:
        """The group's address, if it has one."""
        return next((part for part in self.group if isinstance(part, Vip)), None)

    @property
    def filesystem(self) -> Filesystem | None:
        """The group's file system, if it has one."""
        return next((part for part in self.group if isinstance(part, Filesystem)), None)

    @property
    def vips(self) -> tuple[Vip, ...]:
        """All of the group's addresses; its clients ask at the first."""
        return tuple(part for part in self.group if isinstance(part, Vip))

    @property
    def filesystems(self) -> tuple[Filesystem, ...]:
        """All of the group's file systems."""
        return tuple(part for part in self.group if isinstance(part, Filesystem))

    @property
    def daemon(self) -> Daemon | AgentPart | None:
        """The daemon that the group's clients ask, if it has one: the first with a question, or the first."""
        return next((part for part in self.daemons if isinstance(part, Daemon) or part.ask),
                    next(iter(self.daemons), None))

    @property
    def daemons(self) -> tuple[Daemon | AgentPart, ...]:
        """All of the group that listens on a port."""
        return tuple(part for part in self.group if isinstance(part, Daemon)
                     or (isinstance(part, AgentPart) and part.port is not None))

    @property
    def virtual_server(self) -> VirtualServer | None:
        """The group's IPVS service, if it has one."""
        return next((part for part in self.group if isinstance(part, VirtualServer)), None)

    @property
    def export(self) -> NfsExport | None:
        """The group's export, if it has one."""
        return next((part for part in self.group if isinstance(part, NfsExport)), None)

    @property
    def port(self) -> int | None:
        """Where clients ask; None where there is nothing that answers."""
        if self.client is not None:
            return self.client.port
        part = self.daemon or self.virtual_server
        return part.port if part else None

    @property
    def asked_at_vip(self) -> bool:
        """Whether its clients ask at its VIP: then those behind a router must hear who has that."""
        return (self.vip is not None and self.port is not None and self.active == "one" and self.client is None)

    @property
    def protocol(self) -> str:
        """What its clients speak: http, mysql, ..., a name in ``fenceline.observe.askers``."""
        if isinstance(self.daemon, AgentPart):
            return next(iter(self.daemon.ask), "tcp")
        return self.daemon.about.protocol if self.daemon else "http"

    @property
    def question(self) -> str | None:
        """What its clients ask in their protocol; None: what is usual there."""
        return next(iter(self.daemon.ask.values()), None) if isinstance(self.daemon, AgentPart) else None

    @property
    def asked_every(self) -> float | None:
        """Time (s) between two questions of its clients; None: what is usual in their protocol."""
        return self.daemon.every if self.daemon else None

    @property
    def is_ledger(self) -> bool:
        """Whether clients can commit numbered records to it and read them back."""
        return self.client is not None or (isinstance(self.daemon, Daemon) and self.daemon.about.supports_appends)

    @property
    def real_servers(self) -> tuple[str, ...]:
        """The machines that answer in the end; empty where the node with the address answers itself."""
        if self.client is not None:
            return (self.client.node,)
        part = self.daemon or self.virtual_server
        return part.real_servers if isinstance(part, (Daemon, VirtualServer)) else ()
