"""The topology settings of the Pacemaker and Corosync stack."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, ClassVar, Literal, Self, cast

from pydantic import Field

from fenceline.impacts.common_impacts import MONITOR_TIMEOUT_S
from fenceline.model.declared_daemons import Options
from fenceline.model.log_format import LogFormat
from fenceline.model.stack import Quorum, StackModel
from fenceline.model.stack_protocols import DEFAULT_FENCING_ATTEMPTS, usual_start_attempts
from fenceline.model.storage import storage_kinds_in
from fenceline.model.strict import Name, NodeName, SingleLine, Strict
from fenceline.model.topology_view import TopologyView
from fenceline.model.units import Duration, MillisecondSetting, parse_duration
from fenceline.stacks.pacemaker.logs import BEFORE_EXIT_STATUS, LOG_FORMAT, PACEMAKER_LOG

_TOKEN_COEFFICIENT_S = 0.65  # corosync.conf(5)
#: How long a node is avoided after a service with the policy "relocate" failed on it. rgmanager forgets a failure at
#: once, whereas Pacemaker would remember it until a cleanup.
RELOCATE_FAILURE_TIMEOUT = "60s"


class Dlm(Strict):
    """Settings of dlm_controld, the lock manager of cluster file systems."""

    post_join_delay: Duration = Field(
        30.0, description="how long after its start DLM waits before it fences a lost node; locks stay frozen meanwhile"
    )
    fencing: bool = Field(
        True, description="wait until a lost node is fenced; otherwise two nodes can hold the same lock"
    )


class Ping(Strict):
    """A ping clone on all members, and a location rule that keeps services off poorly connected nodes."""

    hosts: tuple[NodeName, ...] = Field(
        min_length=1, description="the machines to ping; 'client' is Fenceline's own address in the service network"
    )
    rule: Literal["must", "prefer", "relocate"] = Field(
        "must",
        description=(
            "must: a service does not run on a node that reaches fewer than `min_reachable` hosts, even if no "
            "other node does; prefer: a service prefers nodes that reach more hosts; relocate: a service leaves a "
            "node that has reported too few hosts, and only for one that has reported enough"
        ),
    )
    min_reachable: int = Field(1, ge=1)
    services: tuple[Name, ...] = Field((), description="the services that the rule applies to; empty: all")
    multiplier: int = Field(
        1,
        ge=1,
        description="score for each reachable host; with prefer, a score above the service's stickiness moves it",
    )
    attempts: int = Field(3, ge=1)
    timeout: Duration = Field(2.0, ge=1, description="timeout of one ping, in whole seconds")
    dampen: Duration = Field(5.0, description="how long a change waits for the same change on other nodes")
    monitor: Duration = Field(10.0, ge=1)


class PacemakerSettings(StackModel):
    """The ``stack`` section for Pacemaker and Corosync, and the values that derive from it."""

    is_default: ClassVar[bool] = True
    #: See ``GeneratesFiles``.
    generated_files: ClassVar[Mapping[str, str]] = {
        "corosync.conf": r"stack\.(token|consensus|join|secauth|quorum\.(?!without_quorum)\w+)|nodes\.[^.]+\.votes",
        "dlm.conf": r"stack\.dlm",
        "sbd": r"fencing\.sbd",
    }
    #: "service switch": a service can be turned off and on. "configuration": cluster properties can be set.
    abilities: ClassVar[frozenset[str]] = frozenset(
        {
            "ban",
            "configuration",
            "fail counts",
            "fencing by hand",
            "maintenance",
            "move",
            "node maintenance",
            "service switch",
            "standby",
            "quorum",
            "restart",
        }
    )
    manages_resources: ClassVar[bool] = True
    has_leader: ClassVar[bool] = True
    on_corosync: ClassVar[bool] = True
    supports_ipv6: ClassVar[bool] = True
    heartbeat_kbit: ClassVar[int] = 200
    package_groups: ClassVar[frozenset[str]] = frozenset({"pacemaker"})
    packets: ClassVar[str] = "totem"
    tunable: ClassVar[tuple[str, ...]] = ("consensus", "join")
    #: pacemakerd respawns a daemon 100 times. When systemd restarts it, it adopts those that run, and starts the rest.
    revive_command: ClassVar[str] = (
        f"grep -qs 'respawn count exceeded by {{daemon}}' {PACEMAKER_LOG} && pkill -KILL -x pacemakerd"
    )
    #: The process names are cut to 15 characters, as the kernel does.
    known_daemons: ClassVar[Mapping[str, str]] = {
        "corosync": "corosync",
        "pacemakerd": "pacemakerd",
        "pacemaker-controld": "pacemaker-contr",
        "pacemaker-based": "pacemaker-based",
        "pacemaker-fenced": "pacemaker-fence",
        "pacemaker-execd": "pacemaker-execd",
        "pacemaker-remoted": "pacemaker-remot",
        "pacemaker-schedulerd": "pacemaker-sched",
        "pacemaker-attrd": "pacemaker-attrd",
    }
    remote_daemons: ClassVar[frozenset[str]] = frozenset({"pacemaker-remoted"})
    remote_units: ClassVar[tuple[str, ...]] = ("pacemaker_remote",)
    base_units: ClassVar[tuple[str, ...]] = ("corosync", "pacemaker")
    first_process: ClassVar[str] = "pacemakerd"
    log_format: ClassVar[LogFormat] = LOG_FORMAT
    membership: ClassVar[Path] = Path(__file__).with_name("membership.py")
    #: The message that the DC's scheduler logs in each transition (pe_fence_node in lib/pengine/unpack.c).
    unclean_log: ClassVar[tuple[str, str]] = (
        PACEMAKER_LOG,
        r"(?:Cluster|Remote) node (?P<target>\S+) (?:will be fenced|is unclean): (?P<why>.+)",
    )
    #: The message that the executor logs (log_execute in daemons/execd/execd_commands.c).
    start_log: ClassVar[tuple[str, str]] = (
        PACEMAKER_LOG,
        r"executing - rsc:(?P<resource>\S+) action:(?:start|promote) ",
    )
    stop_log: ClassVar[tuple[str, str]] = (PACEMAKER_LOG, r"executing - rsc:(?P<resource>\S+) action:stop ")
    #: The messages that the controller logs (log_executor_event in daemons/controld/controld_execd.c, and
    #: handle_fence_notification in controld_fencing.c). 1 is a generic error, and 7 is "not running".
    failure_log: ClassVar[tuple[str, str]] = (
        PACEMAKER_LOG,
        r"Result of monitor operation for (?P<resource>\S+) on \S+: "
        rf"(?:{BEFORE_EXIT_STATUS}[17]\b|Timed [Oo]ut)",
    )
    fenced_log: ClassVar[tuple[str, str]] = (PACEMAKER_LOG, r"Peer (?P<target>\S+) was terminated \(")
    #: The default of dc-deadtime.
    election_s: ClassVar[float] = 20.0
    #: Pacemaker tries to move, stop and start the connection, and then fences the node (measured: 107 s).
    remote_timeout_s: ClassVar[float] = 120.0
    #: Twice the ``reconnect_interval`` that Fenceline configures.
    remote_reconnect_s: ClassVar[float] = 10.0

    kind: Literal["pacemaker"] = "pacemaker"
    token: MillisecondSetting = Field(
        3.0,
        ge=0.1,
        description="Corosync's token timeout, for any size; absent: 3s, plus 650ms for each member beyond two",
    )
    consensus: MillisecondSetting | None = Field(None, description="absent: 1.2 x token, corosync's own default")
    join: MillisecondSetting | None = Field(
        None,
        ge=0.001,
        description=(
            "Corosync's join timeout: the interval between join messages while a membership forms; absent: 50 ms"
        ),
    )
    dc_deadtime: Duration = 20.0
    quorum: Quorum = Quorum()
    resource_stickiness: int | None = Field(None, description="absent: Pacemaker's own, 1 for clones and otherwise 0")
    migration_threshold: int = Field(0, ge=0, description="0: never")
    start_failure_is_fatal: bool = True
    secauth: bool = Field(True, description="authenticated and encrypted totem (knet aes256/sha256)")
    corosync: Options = Field(
        default_factory=dict,
        description=(
            "settings of corosync.conf by their path, passed through as they are: totem.config_version, "
            "totem.interface.knet_ping_interval, ..."
        ),
    )
    properties: Options = Field(
        default_factory=dict, description="cluster properties, passed through as they are: node-health-strategy, ..."
    )
    resource_defaults: Options = Field(
        default_factory=dict, description="default meta attributes of all resources (rsc_defaults)"
    )
    operation_defaults: Options = Field(
        default_factory=dict, description="default attributes of all operations (op_defaults)"
    )
    ping: Ping | None = Field(None, description="connectivity monitoring with ocf:pacemaker:ping")
    config: SingleLine | None = Field(
        None,
        description=(
            "a folder, relative to this file, with the cluster's own configuration, which runs unchanged: cib.xml, "
            "corosync.conf, files/ (copied onto every member), setup.sh (run on every member at boot) and repair.sh "
            "(run on every member after a scenario; it prints what it repaired); the "
            "timing, quorum and fencing settings here then describe that configuration and must match it"
        ),
    )
    resource_ids: dict[Name, str] = Field(
        default_factory=dict,
        description="with config: {service: the id of its group or resource in the CIB}, where the two differ",
    )
    promoted_clones: dict[Name, str] = Field(
        default_factory=dict,
        description="with config: {service: the id of the clone whose promoted instance it follows}",
    )
    avoids: dict[Name, list[Name]] = Field(
        default_factory=dict,
        description="with config: {service: the services whose node it leaves, if it has another}",
    )
    cloned_ports: list[int] = Field(
        default_factory=list,
        description="with config: the ports of applications that a clone runs on every member",
    )
    expected_down: list[str] = Field(
        default_factory=list,
        description=(
            "with config: resources and members that the configuration keeps stopped, banned from all nodes or in "
            "standby; the cluster is healthy without them"
        ),
    )
    links: tuple[Name, ...] = Field(
        (),
        exclude_if=lambda links: not links,
        description="with provision: the networks of Corosync's links; default: those with the role heartbeat",
    )
    dlm: Dlm = Field(Dlm(), description="used if the topology has a cluster file system")

    def for_members(self, count: int) -> Self:
        if "token" in self.model_fields_set:
            return self
        return self.model_copy(update={"token": round(self.token + _TOKEN_COEFFICIENT_S * max(0, count - 2), 3)})

    @property
    def pinged(self) -> tuple[str, ...]:
        return () if self.ping is None else self.ping.hosts

    def stopped_without(self, topology: TopologyView, pinged: Collection[str]) -> frozenset[str]:
        ping = self.ping
        if ping is None or ping.rule != "must" or len(set(ping.hosts) - set(pinged)) >= ping.min_reachable:
            return frozenset()
        return frozenset(ping.services or topology.services)

    @property
    def ping_loss_timeout_s(self) -> float:
        # The agent's result takes effect only if it outlasts ``dampen``. A loss is tolerated if the next monitor, with
        # all its attempts, sees the host again before that.
        ping = self.ping
        return 0.0 if ping is None else max(0.0, ping.dampen - ping.monitor - ping.attempts * ping.timeout)

    def heartbeat_networks(self, topology: TopologyView) -> tuple[str, ...]:
        return self.links or super().heartbeat_networks(topology)

    def _monitors(self, topology: TopologyView, service: str) -> list[tuple[float, float]]:
        """Return the interval and the timeout, in seconds, of each monitor of ``service``."""
        monitors = []
        for resource in topology.services[service].group:
            monitors += self._monitors_of(resource) if hasattr(resource, "monitor") else []
        return monitors

    def _monitors_of(self, resource: Any) -> list[tuple[float, float]]:
        options = {**self.operation_defaults, **resource.extra.operations.get("monitor", {})}
        interval_s = _seconds(options.get("interval"), resource.monitor)
        deep_s = getattr(resource, "deep_monitor", 0.0)  # its timeout equals its interval
        return [(interval_s, _seconds(options.get("timeout"), MONITOR_TIMEOUT_S)), (deep_s, deep_s)]

    def monitor_s(self, topology: TopologyView, service: str) -> float:
        ping = self.ping
        ping_s = 0.0 if ping is None else ping.monitor + ping.attempts * ping.timeout * len(ping.hosts) + ping.dampen
        monitors_s = (interval_s + timeout_s for interval_s, timeout_s in self._monitors(topology, service))
        return max(self.notice_s, ping_s, *monitors_s)

    def check_interval_s(self, topology: TopologyView) -> float:
        intervals_s = (interval_s for name in topology.services for interval_s, _ in self._monitors(topology, name))
        return max([self.ping.monitor if self.ping else 0.0, *intervals_s])

    def shortest_timeout_s(self, topology: TopologyView) -> float:
        resources = (resource for service in topology.services.values() for resource in service.group)
        stated = (
            each for resource in resources if hasattr(resource, "extra") for each in resource.extra.operations.values()
        )
        timeouts = (options.get("timeout") for options in (self.operation_defaults, *stated))
        return min(MONITOR_TIMEOUT_S, *(_seconds(timeout, MONITOR_TIMEOUT_S) for timeout in timeouts))

    def timeouts_s(self, topology: TopologyView) -> tuple[float, ...]:
        return self.token, self.notice_s, self.dc_deadtime, self.shortest_timeout_s(topology)

    def with_timeout(self, timeout_s: float) -> dict[str, float]:
        # corosync.conf(5): consensus is at least 1.2 x token.
        return {"token": timeout_s} | ({"consensus": round(1.2 * timeout_s, 3)} if self.consensus else {})

    def placement_s(self, topology: TopologyView, service: str) -> float:
        # Only the next monitor updates a promotion score or the ping attribute.
        replicated = topology.services[service].group if topology.is_replicated(service) else ()
        disks = (clone.managed for kind in storage_kinds_in(topology) for clone in kind.promotables(topology))
        monitors_s = [action.interval for disk in disks for action in disk.actions]
        monitors_s += [getattr(resource, "monitor", 0.0) for resource in replicated]
        return max([self.notice_s, self.ping.monitor + self.ping.dampen if self.ping else 0.0, *monitors_s])

    def clears_failures(self, topology: TopologyView, service: str) -> bool:
        return self.runs_own_configuration or bool(self._failure_timeouts(topology, service))

    def failure_timeout_s(self, topology: TopologyView, service: str) -> float:
        return max((_seconds(value, 0.0) for value in self._failure_timeouts(topology, service)), default=0.0)

    def _failure_timeouts(self, topology: TopologyView, service: str) -> list[Any]:
        settings = topology.services[service]
        resources = (resource for resource in settings.group if hasattr(resource, "extra"))
        meta_sets = (settings.meta, self.resource_defaults, *(resource.extra.meta for resource in resources))
        values = [meta["failure-timeout"] for meta in meta_sets if "failure-timeout" in meta]
        return [*values, RELOCATE_FAILURE_TIMEOUT] if settings.recovery == "relocate" else values

    def start_attempts(self, topology: TopologyView, service: str) -> float:
        usual = usual_start_attempts(self, topology, service)
        return usual if self.start_failure_is_fatal else max(usual, self.migration_threshold or math.inf)

    @property
    def max_fencing_attempts(self) -> float:
        text = str(self.properties.get("stonith-max-attempts", "")).lstrip("+")
        attempts = float(text) if text.isdecimal() or text == "INFINITY" else 0
        return attempts or DEFAULT_FENCING_ATTEMPTS  # Pacemaker replaces a value below 1 by the default

    @property
    def displaces_services(self) -> bool:
        return self.properties.get("placement-strategy", "default") != "default"

    def follows_promoted_clone(self, service: str) -> bool:
        return service in self.promoted_clones

    def avoided_by(self, service: str) -> frozenset[str]:
        return frozenset(self.avoids.get(service, ()))

    @property
    def ports_on_every_member(self) -> frozenset[int]:
        return frozenset(self.cloned_ports)

    @property
    def kept_stopped(self) -> frozenset[str]:
        return frozenset(self.expected_down)

    @property
    def member_timeout_s(self) -> float:
        return self.token

    @property
    def safe_pause_s(self) -> float:
        return self.notice_s - self.token / 2  # the token may have been held, and must go round again

    @property
    def notice_s(self) -> float:
        return self.token + (1.2 * self.token if self.consensus is None else self.consensus)

    @property
    def takeover_timeout_s(self) -> float:
        return self.notice_s  # a member that answers before the consensus timeout stays in the new membership

    @property
    def forming_s(self) -> float:
        return self.notice_s

    def daemons(self, topology: TopologyView) -> dict[str, str]:
        """Return the members' daemons, and the ``remote_daemons`` too if ``topology`` has remote nodes."""
        return {
            name: process
            for name, process in self.known_daemons.items()
            if name not in self.remote_daemons or topology.nodes_with("remote")
        }

    def member_units(self, topology: TopologyView) -> tuple[str, ...]:
        first, *others = self.base_units
        return (first, *(["corosync-qdevice"] if self.quorum.policy == "qdevice" else []), *others)


def _seconds(duration: object, default_s: float) -> float:
    """Return the seconds of an operation's ``duration``, or ``default_s`` if it is absent or in another notation."""
    try:
        return parse_duration(str(duration))
    except ValueError:
        return default_s


def settings_of(topology: TopologyView) -> PacemakerSettings:
    """Return the ``stack`` section of ``topology``, which must use this stack."""
    return cast(PacemakerSettings, topology.stack)
