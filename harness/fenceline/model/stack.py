"""The plug-in interface for cluster software: its timing, its capabilities and how it can be observed.

Each stack has a model in its own folder, ``fenceline/stacks/<kind>``, and is found through the registry. A topology
selects it with ``stack.kind``. Other packages learn about a stack only through that model, and never name it.

A service's preferred nodes and its failback are set once, in its failover domain. Product settings such as
``auto_failback``, ``nopreempt`` and priorities are derived from the domain.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self

from pydantic import Field

from fenceline.core.errors import HostError
from fenceline.core.registry import Registry, stale_checkout
from fenceline.model.log_format import LogFormat
from fenceline.model.stack_protocols import missing_members
from fenceline.model.stack_timing import StackTiming
from fenceline.model.strict import Name, NodeName, SingleLine, Strict
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration, MillisecondSetting


class Heuristics(Strict):
    """Commands with which a member tests its own health. See corosync-qdevice(8)."""

    mode: Literal["on", "sync", "off"] = Field(
        "sync", description="on: run at an interval and on membership changes; sync: only on membership changes"
    )
    interval: MillisecondSetting = Field(30.0, ge=1, description="time between two runs, in the mode on")
    timeout: MillisecondSetting = Field(5.0, ge=0.1, description="timeout for all commands together")
    sync_timeout: MillisecondSetting = Field(15.0, ge=0.1, description="the same timeout during a membership change")
    commands: dict[Name, Annotated[str, Field(pattern=r"^/\S")]] = Field(
        min_length=1, description="command lines by name; exit status 0 means healthy"
    )


class Quorum(Strict):
    """The rules that decide which partition may carry on after a split."""

    policy: Literal["majority", "two_node", "qdevice"] = "majority"
    device: NodeName | None = Field(None, description="the machine that runs corosync-qnetd, for the policy qdevice")
    algorithm: Literal["ffsplit", "lms"] = "ffsplit"
    tie_breaker: NodeName = Field(
        "lowest",
        description=(
            "the partition that the quorum device prefers in a tie: the one with the lowest or highest node id "
            "(lowest, highest), or with the node of this name"
        ),
    )
    device_timeout: MillisecondSetting = Field(
        10.0, ge=0.1, description="time after which the quorum device's vote counts as lost"
    )
    sync_timeout: MillisecondSetting = Field(
        30.0,
        ge=0.1,
        description=(
            "the same timeout during a membership change; SBD requires it to be shorter than its watchdog timeout"
        ),
    )
    connect_timeout: MillisecondSetting = Field(
        default_factory=lambda fields: 0.8 * fields.get("device_timeout", 0.0),
        ge=0.1,
        description="timeout for connecting to the quorum device; default: 0.8 x device_timeout",
    )
    heuristics: Heuristics | None = Field(
        None, description="health checks on each member; the quorum device prefers the partition that passes them"
    )
    auto_tie_breaker: NodeName | None = Field(
        None,
        description=(
            "without a quorum device: of two equal halves, the one with this node keeps quorum; takes the same "
            "values as tie_breaker"
        ),
    )
    last_man_standing: bool = Field(
        False, description="lower the expected votes after each loss, so that the cluster survives successive losses"
    )
    last_man_standing_window: MillisecondSetting = Field(
        10.0, ge=0.1, description="time from a loss until the expected votes are lowered"
    )
    wait_for_all: bool = Field(
        default_factory=lambda fields: fields.get("policy") == "two_node",
        description=(
            "no quorum until all nodes have been seen once; otherwise the first node to boot fences the others; "
            "default: true for two_node"
        ),
    )
    without_quorum: Literal["stop", "freeze", "ignore", "suicide"] = Field(
        "stop", description="Pacemaker's no-quorum-policy"
    )
    stop_within: Duration = Field(
        20.0, description="time within which a partition that lost quorum must stop its services"
    )


#: For a stack without quorum: every partition carries on.
NO_QUORUM = Quorum(without_quorum="ignore", wait_for_all=False)


#: The field ``config`` of a stack that can run the user's own files. See ``fenceline.stacks.own_files``.
OwnFiles = Annotated[
    SingleLine | None,
    Field(
        exclude_if=lambda folder: folder is None,
        description=(
            "a folder, relative to this file, with the cluster's own files, which run unchanged: files/ (copied onto "
            "every member), setup.sh (run on every member at boot), and nodes/NAME/ with the same for one machine; "
            "the other settings here then only describe those files"
        ),
    ),
]


class StackModel(StackTiming):
    """The ``stack`` section of a topology.

    Each kind adds its own timing fields, and has ``quorum`` either as a field or as a property that returns
    ``NO_QUORUM``. It must define ``problems``, ``make`` and the first two timeouts of ``StackTiming``. All else is
    optional: see ``fenceline.model.stack_protocols`` and ``fenceline.model.installation.configuration``.
    """

    kind: str
    start: Literal["boot", "never"] = Field(
        "boot",
        description=(
            "when a member starts its cluster software; never: you start it by hand, on a cluster from "
            "`fenceline cluster up`"
        ),
    )

    provisioned: bool = Field(
        False,
        exclude_if=lambda value: not value,
        description="it describes what the topology's provision has built; only Fenceline sets this",
    )

    #: Whether this stack applies to a topology that has no ``stack`` section.
    is_default: ClassVar[bool] = False
    #: The capabilities that steps and faults can require of it.
    abilities: ClassVar[frozenset[str]] = frozenset()
    #: Whether it has a resource manager, which supports constraints between services, recovery policies, clones and
    #: remote nodes.
    manages_resources: ClassVar[bool] = False
    #: Whether it only moves addresses and tracks no membership, like keepalived. This implies ``runs_everywhere``.
    moves_addresses_only: ClassVar[bool] = False
    #: Whether a service's applications run on every member, so that only the address has an owner.
    runs_everywhere: ClassVar[bool] = False
    #: Whether it manages a database with a replica on every member, like Patroni. This implies ``runs_everywhere``.
    replicates: ClassVar[bool] = False
    #: Whether Fenceline knows how it works. If not, it reports no membership, and the checks of its decisions are N/A.
    is_known: ClassVar[bool] = True
    #: Whether each member probes the primary on the database's port, and a majority without replies replaces it.
    probes_primary: ClassVar[bool] = False
    #: Whether the members elect a leader that decides for all, such as Pacemaker's DC.
    has_leader: ClassVar[bool] = False
    #: Whether it uses Corosync. It then has ``token`` and ``consensus`` in seconds, its members have votes, and the
    #: guest agent reports quorum.
    on_corosync: ClassVar[bool] = False
    #: Whether it can move an IPv6 address.
    supports_ipv6: ClassVar[bool] = False
    #: Whether a lost member that ran no resources is left unfenced.
    spares_idle: ClassVar[bool] = False
    #: Whether services with the same preferred node always move together.
    moves_by_preferred_node: ClassVar[bool] = False
    #: The rate in kbit/s below which a member misses heartbeats.
    heartbeat_kbit: ClassVar[int] = 20
    #: The kind of traffic (``fenceline.faults.network.traffic``) that carries the heartbeats, or "" if there is none.
    packets: ClassVar[str] = ""
    #: The daemons that a fault may kill, each with its process name for ``pgrep -x`` (at most 15 characters).
    known_daemons: ClassVar[Mapping[str, str]] = {}
    #: Daemons whose loss does not affect a member.
    optional_daemons: ClassVar[frozenset[str]] = frozenset()
    #: A shell command that starts ``{daemon}`` if its supervisor has given up on it. It may fail otherwise.
    revive_command: ClassVar[str] = "false"
    #: Daemons, such as HAProxy, without which a node stays a member but cannot run services.
    serving_daemons: ClassVar[frozenset[str]] = frozenset()
    #: The ``known_daemons`` that run on remote nodes and not on members.
    remote_daemons: ClassVar[frozenset[str]] = frozenset()
    #: The systemd units of the cluster software on a remote node.
    remote_units: ClassVar[tuple[str, ...]] = ()
    #: The systemd units of the cluster software on a member, in start order.
    base_units: ClassVar[tuple[str, ...]] = ()
    #: The main process of the last of ``base_units``, such as pacemakerd, for ``pgrep -x``.
    first_process: ClassVar[str] = ""
    #: A Python file for the guests that uses only the standard library. Its ``watch(config, report)`` creates the
    #: thread that reports membership and quorum to the guest agent. None if the stack has no such program.
    membership: ClassVar[Path | None] = None
    #: Additional Debian packages for the guest image.
    packages: ClassVar[frozenset[str]] = frozenset()
    #: The optional groups in the guest image's recipe (``packages.txt``) that the stack needs. None means all.
    package_groups: ClassVar[frozenset[str] | None] = None
    #: The stack's logs, which the guest agent streams to the host.
    log_format: ClassVar[LogFormat] = LogFormat()
    #: (file, pattern with the groups ``target`` and ``why``) for the log lines in which a member wants to fence a node.
    #: None if the stack logs no such line.
    unclean_log: ClassVar[tuple[str, str] | None] = None
    #: (file, pattern with the group ``resource``) for the log lines in which a node begins to start or stop a resource.
    start_log: ClassVar[tuple[str, str] | None] = None
    stop_log: ClassVar[tuple[str, str] | None] = None
    #: The same for the log lines in which a member reports that the monitor of a resource failed.
    failure_log: ClassVar[tuple[str, str] | None] = None
    #: (file, pattern with the group ``target``) for the log lines in which a member considers a node fenced.
    fenced_log: ClassVar[tuple[str, str] | None] = None
    #: The fields that ``tune`` may vary on request, besides those of ``with_timeout``.
    tunable: ClassVar[tuple[str, ...]] = ()
    #: The least seconds that the software's manual allows for a field. ``tune`` generates no value below them.
    minimums_s: ClassVar[Mapping[str, float]] = {}
    #: The seconds for which a member that starts alone waits for the others, before it decides for itself.
    election_s: ClassVar[float] = 0.0
    #: The seconds that the stack takes to give up the connection to a remote node, and to connect to one that booted.
    remote_timeout_s: ClassVar[float] = 0.0
    remote_reconnect_s: ClassVar[float] = 0.0

    if TYPE_CHECKING:  # at run time, these properties would conflict with the subclasses' fields

        @property
        def quorum(self) -> Quorum:
            """The quorum rules, or ``NO_QUORUM``."""

        @property
        def token(self) -> float:
            """Corosync's token timeout in seconds. Only a stack with ``on_corosync`` has it."""

    def model_post_init(self, context: Any, /) -> None:
        if missing := missing_members(type(self)):
            raise HostError(f"the stack {self.kind} has only a part of a protocol: add {', '.join(missing)}")

    @property
    def runs_own_configuration(self) -> bool:
        """Whether the cluster runs the user's configuration files unchanged, including their mistakes."""
        return self.provisioned or self.config_folder is not None

    @property
    def config_folder(self) -> str | None:
        """The folder with those files, for a stack that has the field ``config``."""
        return getattr(self, "config", None)

    @property
    def leader_command(self) -> str | None:
        """A shell command that succeeds on the member that leads the only service, or None.

        That member then owns the service, and a VIP is only the clients' way in.
        """
        return None

    @property
    def failback_s(self) -> float | None:
        """Seconds that a service with ``failback`` deliberately waits before it returns to its preferred node.

        None if the user's configuration may differ from the failover domain.
        """
        return None if self.runs_own_configuration else 0.0

    def for_members(self, count: int) -> Self:
        """Return these settings with the defaults that depend on the number of members."""
        return self

    def heartbeat_networks(self, topology: TopologyView) -> tuple[str, ...]:
        """Return the networks that carry the members' heartbeats."""
        return topology.networks_with("heartbeat")

    def daemons(self, topology: TopologyView) -> dict[str, str]:
        """Return the ``known_daemons`` that run on every member of ``topology``."""
        return dict(self.known_daemons)

    def member_units(self, topology: TopologyView) -> tuple[str, ...]:
        """Return the systemd units of the cluster software on every member, in start order."""
        return self.base_units

    def problems(self, topology: TopologyView) -> list[str]:
        """Return what the stack does not support in ``topology``. Each line starts with the path to the field."""
        raise NotImplementedError

    def diagnosis(self, failure: Any) -> Any:
        """Return a ``fenceline.diagnosis.base.Diagnosis`` of the ``failure`` of a run, or None."""
        return None

    def make(
        self,
        topology: TopologyView,
        sessions: Mapping[str, Any],
        bmc_password: str,
        is_reachable: Callable[[str], bool],
    ) -> Any:
        """Return the running stack. See ``fenceline.stacks.base.make_stack``."""
        raise NotImplementedError


#: The model of each kind of cluster software, by kind.
STACKS: Registry[type[StackModel]] = Registry("stack", recursive=False)


def stacks_with(trait: str) -> str:
    """Return the stacks whose class attribute ``trait`` is true, as text for a message: "pacemaker"."""
    return " or ".join(name for name, model in STACKS.items() if getattr(model, trait)) or "no stack"


def default_stack() -> StackModel:
    """Return the stack of a topology that has no ``stack`` section.

    Raises:
        HostError: If no installed stack is the default.
    """
    for model in STACKS.values():
        if model.is_default:
            return model.model_validate({})
    raise HostError(
        f"no installed plug-in provides the default stack; there are {', '.join(STACKS) or 'none'}", stale_checkout()
    )
