"""The events that the judge reads, with a typed field for each key of their data.

``fenceline.model.event`` describes the kinds and their keys.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, fields
from typing import Any, TypeVar, dataclass_transform

from fenceline.model.event import Event
from fenceline.model.impact import Impact

E = TypeVar("E", bound=Event)

#: The fence device actions that cut a node's power.
POWER_CUT_ACTIONS = frozenset({"off", "cycle", "reset"})
#: The type of each kind of event.
EVENT_TYPES: dict[str, type[Event]] = {}
#: The fields that have another name in the event log.
_LOG_KEYS = {
    "sender": "from",
    "recipient": "to",
    "invariant": "break",
    "impact": "cost",
    "tolerated_s": "borne_s",
    "is_generated": "drawn",
    "is_manual": "outsider",
    "was_ignored": "undone",
    "period_s": "over",
    "waits_s": "seconds",
}
_CONVERTERS: dict[str, Callable[[Any], Any]] = {
    "bool": bool,
    "int": int,
    "float": float,
    "str": str,
    "list[Any]": list,
    "tuple[str, ...]": lambda values: tuple(map(str, values)),
    "frozenset[str]": lambda values: frozenset(map(str, values)),
    "dict[str, Any]": dict,
    "dict[str, float]": lambda values: {key: float(value) for key, value in values.items()},
    "Impact": Impact.from_dict,
}
#: By type: (field, key, converter) for each field that comes from the event's data.
_READERS: dict[type[Event], list[tuple[str, str, Callable[[Any], Any]]]] = {}


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(field,))
def event_type(*kinds: str) -> Callable[[type[E]], type[E]]:
    """Return a class decorator that makes a subclass of ``Event`` the type of the events of these ``kinds``."""

    def register(declared: type[E]) -> type[E]:
        cls = dataclass(frozen=True, kw_only=True)(declared)
        _READERS[cls] = [
            (own.name, _LOG_KEYS.get(own.name, own.name), _CONVERTERS[str(own.type).removesuffix(" | None")])
            for own in fields(cls)[len(fields(Event)) :]
        ]
        EVENT_TYPES.update(dict.fromkeys(kinds, cls))
        return cls

    return register


def typed(event: Event) -> Event:
    """Return ``event`` as an instance of its kind's type. An event of another kind is returned as it is.

    Raises:
        ValueError: If its data does not fit the type.
    """
    cls, data = EVENT_TYPES.get(event.kind), event.data
    if cls is None or isinstance(event, cls):
        return event
    if event.node is None and issubclass(cls, NodeEvent):
        raise ValueError("it names no node")
    try:
        values = {name: convert(data[key]) for name, key, convert in _READERS[cls] if data.get(key) is not None}
        return cls(
            event.t_ns, event.source, node=event.node, kind=event.kind, data=data, late_ns=event.late_ns, **values
        )
    except (TypeError, AttributeError, ArithmeticError) as error:
        raise ValueError(str(error)) from error


@event_type()
class NodeEvent(Event):
    """An event that concerns one machine."""

    node: str


# -- machines and links --


@event_type()
class Power(NodeEvent):
    """A change of a machine's power state. A ``baseline`` event only states it, at the start of a log."""

    baseline: bool = False


@event_type("power.on")
class PowerOn(Power):
    """The machine began to execute."""


@event_type("power.off")
class PowerOff(Power):
    """The machine stopped."""

    why: str = ""


@event_type("power.paused")
class Paused(Power):
    """The machine's CPUs stopped."""


@event_type("power.resumed")
class Resumed(Power):
    """The machine's CPUs continued."""


@event_type("link.down", "link.up")
class LinkChange(NodeEvent):
    """The node's cable in ``network`` was cut or restored."""

    network: str = ""


@event_type("host.waited")
class HostWait(Event):
    """For how many seconds of the preceding period each machine waited for a host CPU."""

    period_s: float = 0.0
    waits_s: dict[str, float] = field(default_factory=dict)


# -- fence devices --


@event_type()
class DeviceEvent(NodeEvent):
    """A message to or from the fence device of ``node``."""

    action: str = ""

    @property
    def cuts_power(self) -> bool:
        """Whether the action cuts the node's power."""
        return self.action in POWER_CUT_ACTIONS


@event_type("bmc.request")
class DeviceRequest(DeviceEvent):
    """A request to a fence device."""

    sender: str = "somebody"


@event_type("bmc.done")
class DeviceReply(DeviceEvent):
    """A fence device's reply."""

    ok: bool = False
    error: str = ""
    mode: str = ""


@event_type("outlet")
class Outlet(NodeEvent):
    """A PDU switched one of the node's power supplies."""

    device: str
    outlet: int
    on: bool


@event_type("scsi.key")
class ScsiKey(NodeEvent):
    """The state of the node's reservation key on a disk."""

    lun: str
    registered: bool
    writes: bool
    preempted: bool


# -- reports of the guest agent, Fenceline's observer on each node --


@event_type("agent.start")
class AgentStart(NodeEvent):
    """The guest agent started, as it does at each boot."""


@event_type("tick")
class Tick(NodeEvent):
    """The guest agent's sign of life, four times a second."""


@event_type("mount")
class Mount(NodeEvent):
    """A file system was mounted or unmounted."""

    mountpoint: str
    mounted: bool


@event_type("filesystem")
class FilesystemUse(NodeEvent):
    """The file system with the id ``filesystem`` was mounted or unmounted. ``mountpoint`` is "" if it has no path."""

    filesystem: str
    mountpoint: str
    present: bool

    @property
    def key(self) -> tuple[str, str]:
        """The key of this mount's intervals."""
        return "filesystem", f"{self.filesystem} {self.mountpoint}"


@event_type("address")
class Address(NodeEvent):
    """An address was added or removed."""

    ip: str
    present: bool


@event_type("listen")
class Listen(NodeEvent):
    """A port was opened or closed."""

    port: int
    present: bool


@event_type("quorum")
class View(NodeEvent):
    """A member's view of the membership. ``members`` is empty while its cluster stack is not running."""

    quorate: bool
    members: frozenset[str] = frozenset()
    ring: str = ""


@event_type("unclean")
class Unclean(NodeEvent):
    """The cluster stack wants to fence ``target``."""

    target: str


@event_type("fenced")
class ConsideredFenced(NodeEvent):
    """The cluster stack considers ``target`` fenced."""

    target: str


@event_type("start.begin", "stop.begin", "monitor.failed")
class ResourceAction(NodeEvent):
    """The cluster stack began to start or stop a resource, or its monitor failed."""

    resource: str


@event_type("nfs.lock")
class LockTest(NodeEvent):
    """The NFS client of ``service`` found its file lock "held" or "lost"."""

    service: str
    state: str
    error: str = ""


@event_type("rc.failed")
class FailedBootCommand(NodeEvent):
    """A command of the node's ``rc_local`` failed."""

    command: str
    status: str


@event_type("drbd.role", "drbd.connection", "drbd.disk", "drbd.helper")
class Drbd(NodeEvent):
    """A change of a DRBD replica. Each kind has only some of the fields."""

    resource: str = ""
    role: str = ""
    connection: str = ""
    disk: str = ""
    peer_disk: str = ""
    replication: str = ""
    helper: str = ""


@event_type("state")
class Status(Event):
    """The status that the cluster reports. ``fenceline.model.cluster_status`` interprets its data."""

    members: list[Any] = field(default_factory=list)
    resources: list[Any] = field(default_factory=list)


@event_type("state.unknown")
class UnansweredQuery(Event):
    """No member reported the cluster's status."""

    asked_ns: int | None = None
    nodes: frozenset[str] = frozenset()
    unreachable: frozenset[str] = frozenset()


@event_type("health")
class HealthCheck(Event):
    """The harness checked the cluster's health, from ``asked_ns`` until now.

    The ``pinned`` services could not fail over even at the start. ``failover_doubt`` says why that is unknown.
    """

    asked_ns: int = 0
    failover_doubt: str = ""
    pinned: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()


# -- clients and packet capture --


@event_type("reply", "reply.routed", "append")
class Request(Event):
    """A client's probe or write, which was answered by ``sender`` or failed at ``t_ns``. A write has an ``id``."""

    service: str = ""
    ok: bool
    sent_ns: int
    sender: str | None = None
    recipient: str | None = None
    id: int = 0
    #: How long the TCP handshake took, or 0 if it failed or that is unknown.
    connect_ns: int = 0

    @property
    def has_not_connected(self) -> bool:
        """Whether the TCP handshake is known to have failed."""
        return self.data.get("connect_ns", 0) is None


@event_type("ledger.read", "ledger.unread", "ledger.inherited")
class ReadBack(Event):
    """An attempt to read back all records that a client has written."""

    service: str
    sent_ns: int = 0
    sender: str | None = None
    records: list[Any] = field(default_factory=list)
    error: str = ""


@event_type("register.invoke", "register.result")
class RegisterOperation(Event):
    """A concurrent client's read or write of ``key``, at the node ``recipient`` or else through the VIP.

    ``result`` is "ok", "failed" (it had no effect) or "indeterminate" (it may take effect at any later time).
    """

    service: str
    client: int
    action: str
    key: int
    sent_ns: int
    value: int | None = None
    recipient: str | None = None
    result: str = "indeterminate"
    error: str = ""


@event_type("observer.stall")
class Stall(Event):
    """The observer did not run during the preceding ``seconds``."""

    seconds: float = 0.0


@event_type("arp", "arp.sent")
class Arp(Event):
    """A claim of an address on the wire. ``node`` is None for a machine outside the topology."""

    ip: str
    mac: str = ""
    how: str = "gratuitous"


@event_type("write")
class DiskWrite(Event):
    """Write commands to a shared disk, from ``t_ns - late_ns`` to ``t_ns``."""

    lun: str = ""
    count: int = 1


@event_type("quiet")
class Thinned(Event):
    """Stands for the repetitive events since ``since_ns``, which the log of a long run omits."""

    since_ns: int
    nodes: frozenset[str] = frozenset()
    services: frozenset[str] = frozenset()
    records: dict[str, Any] = field(default_factory=dict)


# -- faults and the scenario --


@event_type("fault.injected", "fault.confirmed", "fault.unconfirmed", "fault.healed", "fault.unhealed")
class FaultStage(Event):
    """A fault reached a stage. ``was_ignored`` marks a command that the cluster did not carry out.

    A healing began ``seconds`` before its event, which follows the confirmation.
    """

    id: str
    reason: str = ""
    seconds: float = 0.0
    was_ignored: bool = False


@event_type("fault.begin")
class FaultBegin(Event):
    """A fault begins.

    Attributes:
        tolerated_s: The fault has no impact if it ends within this time.
        lasts_s: It ends by itself after this time.
        once: It is a one-off action.
        gone_with: It ends when these machines have rebooted.
        is_generated: A chaos campaign generated it, so it need not take effect.
        is_manual: It stands for changes that a person made outside Fenceline.
    """

    id: str
    fault: str
    targets: tuple[str, ...] = ()
    params: dict[str, Any] = field(default_factory=dict)
    impact: Impact = Impact()
    tolerated_s: float = 0.0
    lasts_s: float | None = None
    once: bool = False
    gone_with: tuple[str, ...] = ()
    is_generated: bool = False
    is_manual: bool = False


@event_type("ready")
class Ready(Event):
    """The cluster is healthy and answers. Each second of the log lasted ``time_scale`` seconds.

    The scenario is about ``service``, and its steps refer to nodes by their ``roles``.
    """

    time_scale: float = 1.0
    service: str | None = None
    roles: dict[str, Any] = field(default_factory=dict)


@event_type("step")
class Step(Event):
    """A step of the scenario began or ended."""

    text: str = ""
    status: str = ""
    error: str = "no error given"


@event_type("expect")
class Expectation(Event):
    """The scenario expects a violation of ``invariant`` (or allows it, unless ``always``), or a service's outage."""

    invariant: str | None = None
    always: bool = True
    outage: str | None = None
    why: str = ""


@event_type("settled", "whole")
class FinalWait(Event):
    """The harness waited for the run to settle, or for the cluster to recover (``whole``)."""

    seconds: float = 0.0
    after: str = ""
    within: float = 0.0
    problems: tuple[str, ...] = ()
    skipped: str = ""
    switched_on: tuple[str, ...] = ()
    rebooted: tuple[str, ...] = ()
    cleaned: tuple[str, ...] = ()
    cleanup_start_ns: int = 0
    cleanup_end_ns: int = 0


@event_type("manual")
class ManualStep(NodeEvent):
    """The harness did an administrator's work: the ``action`` is "start" (the cluster software) or "rejoin"."""

    action: str

    @property
    def description(self) -> str:
        """What was done, for a report."""
        if self.action == "start":
            return f"Fenceline started the cluster software of {self.node}, which is not enabled at boot"
        return f"Fenceline ran the rejoin command on {self.node}"


@event_type("initial")
class InitialState(Event):
    """An attached cluster counts as healthy with these ``conditions``, which it had before the run."""

    conditions: tuple[str, ...] = ()


@event_type("chaos")
class EpisodeBegin(Event):
    """A chaos episode begins."""


@event_type("start.failed")
class FailedFirstStart(Event):
    """The cluster did not come up. ``resource`` does not start, or is empty if no resource is to blame."""

    resource: str
    reason: str


@event_type("broken")
class HarnessFailure(Event):
    """The harness or its host failed. ``awaited`` marks a wait for the cluster that timed out."""

    reason: str = "no reason given"
    awaited: bool = False
