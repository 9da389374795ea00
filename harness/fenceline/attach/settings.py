"""attach.yaml: the machines of an existing cluster, and how the project's topology maps onto them."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

from pydantic import Field, IPvAnyAddress, ValidationError, model_validator

from fenceline.core.errors import FencelineError
from fenceline.model.declared_daemons import Records
from fenceline.model.documents import errors_text, read_mapping
from fenceline.model.guarantees import DATABASE_PROTOCOLS
from fenceline.model.named_files import is_yaml
from fenceline.model.strict import Name, NodeName, SingleLine, Strict
from fenceline.model.units import Duration

FILE = "attach.yaml"
BOOT_TIMEOUT_S = 600.0
#: In a probe's URL, this stands for each node's own address.
EACH_NODE = "each-node"

HOST_NAME_PATTERN = r"[A-Za-z0-9_][A-Za-z0-9_.:-]*"
DESTINATION_PATTERN = rf"^([A-Za-z0-9_][A-Za-z0-9_.@-]*@)?{HOST_NAME_PATTERN}$"
Destination = Annotated[str, Field(pattern=DESTINATION_PATTERN)]
Word = Annotated[str, Field(pattern=r"^[A-Za-z0-9_][A-Za-z0-9_.:@-]*$")]
ProbeUrl = Annotated[
    str, Field(pattern=r"^(https?://[\w.:\[\]-]+|(tcp|mysql|pgsql|redis)://[\w.:\[\]-]+:\d{1,5})(/\S*)?$")
]
Selector = Annotated[str, Field(pattern=r"^((tcp|udp)/\d{1,5}(-\d{1,5})?|vrrp|[0-9a-f]*[.:][0-9a-f.:]+)$")]


class AttachError(FencelineError):
    """The cluster cannot be reached, is not the one that the project names, or is not ready for a test."""

    status = 2


class WrongMachine(AttachError):
    """A name leads to another machine than before. Trying again would only log in there again."""


class Host(Strict):
    """A machine that is reached with SSH."""

    ssh: Destination = Field(description="[USER@]HOST, as for ssh; a user other than root needs sudo")
    host_key: Annotated[str, Field(pattern=r"^[a-z0-9@.-]+ [A-Za-z0-9+/=]+$")] = Field(
        description="its public SSH key; Fenceline refuses a machine that has another"
    )


class Interface(Strict):
    """A node's connection to one network."""

    device: Word = Field(description="the interface's name")
    address: IPvAnyAddress = Field(description="the node's own address")


class PowerAgent(Strict):
    """A fence agent on the controller that switches one node."""

    agent: Annotated[str, Field(pattern=r"^fence_[a-z0-9_]+$")] = Field(description="such as fence_redfish")
    parameters: dict[Word, SingleLine | int] = Field(
        description="its parameters; the value env:NAME is read from the environment variable NAME"
    )


class AttachedNode(Host):
    """A member of the cluster."""

    name: Word = Field(description="its name in the cluster's configuration")
    identity: Annotated[str, Field(pattern=r"^sha256:[0-9a-f]{64}$")] | None = Field(
        None,
        description="a hash of its hardware UUID (or else its SSH address) and its cluster's name, addresses and key; "
        "it tells a clone from the original, and is checked at every login",
    )
    networks: dict[Name, Interface] = Field(description="its interface in each network of the topology")
    power: PowerAgent | None = Field(
        None, description="default: the cluster's own fence device for the node, run on another member"
    )
    vouched_devices: list[SingleLine] = Field(
        default_factory=list,
        description="the fence devices that you have checked to switch this node and no other machine, as the dry run "
        "prints them; an entry lapses when its device's address or plug changes",
    )


class AttachedService(Strict):
    """What a service of the topology consists of on the real cluster."""

    addresses: dict[IPvAnyAddress, IPvAnyAddress] = Field(description="{VIP in the topology: the real VIP}")
    probe: ProbeUrl | None = Field(
        None,
        description="http://ADDRESS:PORT/PATH or https://..., which must give status 200; pgsql://ADDRESS:PORT or "
        "mysql://..., which must take logins; redis://..., which must answer PING; or tcp://..., which only connects; "
        f"ADDRESS may be {EACH_NODE}; the certificate is not checked",
    )
    probe_command: SingleLine | None = Field(
        None,
        description="instead of probe: a shell command that must exit with 0 within a second; it gets the VIP as "
        "$ADDRESS and port as $PORT, and runs on probe_host or else in the controller's sandbox",
    )
    probe_interval: Annotated[Duration, Field(ge=0.008, le=0.5)] | None = Field(
        None, description="time between two probes; default: 50ms to 250ms by protocol, and 500ms for a command"
    )
    port: int | None = Field(None, ge=1, le=65535, description="the TCP port of its application")
    process: Annotated[str, Field(pattern=r"^[\w.:+-]{1,15}$")] | None = Field(
        None, description="the name of the process that listens there"
    )
    agent: Word | None = Field(None, description="the application's resource agent, such as ocf:heartbeat:nginx")
    records: Records | None = Field(
        None,
        description="how a client writes records to the real service, and reads them back, as in a topology; requests "
        "come from the controller, and commands run as root on the node with the VIP; the records are not deleted",
    )
    on_every_member: bool = Field(False, description="the port is open on the standby too")
    rejoin: SingleLine | None = Field(
        None,
        description="a command that runs as root on a node that the service has left, and makes it a standby again; "
        "$ACTIVE_NODE names the new owner",
    )
    start: SingleLine | None = Field(None, description="keepalived: the command that starts the application again")

    @model_validator(mode="after")
    def _check_keys(self) -> AttachedService:
        if self.probe and self.probe_command:
            raise ValueError("it has both probe and probe_command: remove one")
        if self.process and not self.port:
            raise ValueError("a process is recognized by its port: add port")
        if self.records and not (self.port and self.addresses):
            raise ValueError("records are written to the VIP and port of the application: add addresses and port")
        return self

    @property
    def has_probe(self) -> bool:
        """Whether clients can measure its downtime."""
        return bool(self.probe or self.probe_command)


class AttachSettings(Strict):
    """The content of attach.yaml."""

    cluster: SingleLine = Field(description="the cluster's name; Corosync's cluster_name must match, if it is set")
    topology: Name = Field(description="the topology in topologies/ that describes the cluster")
    nodes: dict[NodeName, AttachedNode] = Field(min_length=1, description="the members, by their names in the topology")
    services: dict[Name, AttachedService] = Field(description="the services, by their names in the topology")
    traffic: dict[Name, list[Selector]] = Field(
        default_factory=dict,
        description=(
            "the traffic of each network, such as udp/5405, vrrp or a VIP; only this is dropped if the network shares "
            "its interface with one that is not cut"
        ),
    )
    drbd: dict[Name, Word] = Field(default_factory=dict, description="{DRBD resource in the topology: its real name}")
    firewall: Literal["nftables", "iptables"] = Field("nftables", description="the tool that drops packets")
    boot_timeout: Duration = Field(
        BOOT_TIMEOUT_S, ge=10, description="time from power-on until a node must answer on SSH"
    )
    probe_host: Host | None = Field(None, description="the machine from which clients probe; default: the controller")

    @model_validator(mode="after")
    def _check_probe_host(self) -> AttachSettings:
        for name, service in self.services.items():
            if self.probe_host and str(service.probe).startswith(DATABASE_PROTOCOLS):
                raise ValueError(
                    f"services.{name}.probe: a probe_host speaks only HTTP: use probe_command with a client"
                )
            if self.probe_host and service.records and (service.records.write.http or service.records.read.http):
                raise ValueError(f"services.{name}.records: a probe_host sends no records: use commands")
        return self


def load_settings(project: Path) -> AttachSettings:
    """Return the settings in the folder ``project``.

    Raises:
        AttachError: If it has no attach.yaml, or that is invalid.
    """
    path = project / FILE
    if not path.exists():
        path = next(filter(is_yaml, sorted(project.glob(f"{path.stem}.*"))), path)
    if not path.exists():
        raise AttachError(
            f"there is no {FILE} in {project}: create a project with `fenceline attach MEMBER... --into DIR`, and run "
            "this in its folder"
        )
    try:
        return AttachSettings.model_validate(read_mapping(path, AttachError, "cluster, topology, nodes, services"))
    except ValidationError as error:
        raise AttachError(errors_text(str(path), error)) from None
