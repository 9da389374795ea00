"""The event log: what happened, and when. Each kind of event has a class, whose fields are the keys of its data.

Every event has a timestamp in nanoseconds on the run's clock, taken when the observation reached the harness. In real
time that clock is the *host's* ``CLOCK_MONOTONIC``. ``late_ns`` is the error bound: the event really happened within
``[t_ns - late_ns, t_ns]``. The guests' own clocks are used only on an attached cluster, with measured offsets.

The source ``fabric`` is the cluster's virtual network, and ``wire`` is packet capture on it. ``guest`` is the guest
agent, Fenceline's observer inside each node, and ``stack`` is a status query to the cluster software. Records are the
numbered writes of a test client.
"""

from __future__ import annotations

import hashlib
import inspect
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields
from sys import intern
from typing import Any, ClassVar, NamedTuple, TypeGuard, TypeVar, dataclass_transform

from fenceline.model.documents import parse_json
from fenceline.model.impact import Impact

E = TypeVar("E", bound="Event")

#: The version of the log's format, which its first event carries. A new kind or optional key does not change it.
LOG_VERSION = 1
#: Values of ``why`` in ``power.off`` that mean fencing: by a fence device, the watchdog or an SBD poison pill.
FENCING_REASONS = frozenset({"fence", "watchdog", "sysrq"})
#: The fence device actions that cut a node's power.
POWER_CUT_ACTIONS = frozenset({"off", "cycle", "reset"})
#: In the data of a report that a node of an attached cluster timed itself: the part of ``late_ns`` that is due to the
#: offset of its clock.
CLOCK_ERROR = "clock_error_ns"
#: The source of the events that record the stack's decisions.
DECISION_SOURCE = "log"
#: A failed precondition is logged as an unconfirmed fault with this name.
AWAITED = "awaited"
#: The timestamp of an event that ``EventLog.add`` is to stamp.
NOW = -(2**63)
#: The class of each kind of event.
EVENT_TYPES: dict[str, type[Event]] = {}

_CONVERTERS: dict[str, Callable[[Any], Any]] = {
    "bool": bool,
    "int": int,
    "float": float,
    "str": str,
    "Sequence[Any]": list,
    "Sequence[str]": lambda values: tuple(map(str, values)),
    "frozenset[str]": lambda values: frozenset(map(str, values)),
    "Mapping[str, Any]": dict,
    "Mapping[str, float]": lambda values: {key: float(value) for key, value in values.items()},
    "Impact": Impact.from_dict,
}


class _Field(NamedTuple):
    convert: Callable[[Any], Any]
    is_required: bool
    may_be_none: bool


@dataclass(frozen=True, init=False)
class Event:
    """One observation about ``node``, or about no node. ``data`` holds the fields of its kind, as JSON values.

    ``Event(...)`` returns an instance of the class of its ``kind``, or a ``MalformedEvent``. The subclasses take their
    fields as keywords, and know their kind and source. A plug-in's own kind stays a plain ``Event``.
    """

    t_ns: int = NOW
    source: str = ""
    node: str | None = None
    kind: str = ""
    data: dict[str, Any] = field(default_factory=dict)
    late_ns: int = 0

    _fields: ClassVar[Mapping[str, _Field]] = {}

    def __new__(
        cls,
        t_ns: int = NOW,
        source: str = "",
        node: str | None = None,
        kind: str = "",
        data: dict[str, Any] | None = None,
        late_ns: int = 0,
        **values: Any,
    ) -> Event:
        kind, source = kind or cls.kind, source or cls.source
        # Whatever its kind, nothing from a node's log can pass for an observation.
        actual = Decision if source == DECISION_SOURCE and kind != "log" else EVENT_TYPES.get(kind, Event)
        if values or data is None:
            data = (data or {}) | actual._as_data(values)
        try:
            attributes = actual._from_data(node, data)
        except (ValueError, TypeError, AttributeError, ArithmeticError) as error:
            actual, attributes = MalformedEvent, {"problem": str(error)}
        event = object.__new__(actual)
        vars(event).update(attributes, t_ns=t_ns, source=source, node=node, kind=kind, data=data, late_ns=late_ns)
        return event

    def __reduce__(self) -> tuple[Any, ...]:
        return Event, (self.t_ns, self.source, self.node, self.kind, self.data, self.late_ns)

    @classmethod
    def _as_data(cls, values: Mapping[str, Any]) -> dict[str, Any]:
        if unknown := values.keys() - cls._fields.keys():
            raise TypeError(f"{cls.__name__} has no field {min(unknown)}")
        return {
            name: _as_json(value)
            for name, value in values.items()
            if value is not None or getattr(cls, name, None) is not None
        }

    @classmethod
    def _from_data(cls, node: str | None, data: Mapping[str, Any]) -> dict[str, Any]:
        if node is None and issubclass(cls, NodeEvent):
            raise ValueError("it names no node")
        attributes = {}
        for name, (convert, is_required, may_be_none) in cls._fields.items():
            if (value := data.get(name)) is not None:
                attributes[name] = convert(value)
            elif is_required:
                raise ValueError(f"it has no {name}")
            elif may_be_none and name in data:
                attributes[name] = None
        return attributes

    def to_json(self) -> str:
        """Return the event as one JSON line, without the newline."""
        return json.dumps(
            {
                "t_ns": self.t_ns,
                "late_ns": self.late_ns,
                "source": self.source,
                "node": self.node,
                "kind": self.kind,
                "data": self.data,
            },
            separators=(",", ":"),
            sort_keys=False,
        )

    @staticmethod
    def from_json(line: str) -> Event:
        """Parse one line of an event log.

        Raises:
            ValueError: If the line is not an event.
        """
        try:
            raw = parse_json(line)
            t_ns, late_ns = int(raw["t_ns"]), int(raw.get("late_ns", 0))
            source, node, kind, data = raw["source"], raw["node"], raw["kind"], raw["data"]
        except (KeyError, TypeError, OverflowError) as error:
            raise ValueError(f"not an event: {line[:120]!r} ({error!r})") from error
        has_names = isinstance(source, str) and isinstance(kind, str) and isinstance(node, str | None)
        if not has_names or not isinstance(data, dict):
            raise ValueError(f"not an event: {line[:120]!r} (source, node and kind are strings, data is a mapping)")
        # A long log repeats a few words, whose copies would take a third of its memory.
        data = {intern(name): intern(value) if isinstance(value, str) else value for name, value in data.items()}
        return Event(t_ns, intern(source), node and intern(node), intern(kind), data, late_ns)


class MalformedEvent(Event):
    """An event whose data does not fit its kind, because of ``problem``. It makes a run BROKEN."""

    problem: str


def _as_json(value: Any) -> Any:
    if isinstance(value, Impact):
        return value.as_dict()
    return sorted(value) if isinstance(value, frozenset) else list(value) if isinstance(value, tuple) else value


@dataclass_transform(kw_only_default=True, frozen_default=True)
def event_type(kind: str = "", source: str = "") -> Callable[[type[E]], type[E]]:
    """Return a class decorator that makes a subclass of ``Event`` the class of ``kind``, or else a base class.

    ``source`` is the usual source of its events.
    """

    def register(cls: type[E]) -> type[E]:
        common = {each.name for each in fields(Event)}
        own = {
            name: _Field(_CONVERTERS[text.removesuffix(" | None")], name not in vars(cls), text.endswith(" | None"))
            for name, text in inspect.get_annotations(cls).items()
            if name not in common
        }
        for name, value in {"_fields": {**cls._fields, **own}, "kind": kind, "source": source or cls.source}.items():
            setattr(cls, name, value)
        if kind:
            EVENT_TYPES[kind] = cls
        return cls

    return register


@event_type()
class NodeEvent(Event):
    """An event that concerns one machine. A ``baseline`` event only states how things are at the start of a log."""

    node: str
    baseline: bool = False


# -- machines and links --


@event_type(source="machine")
class Power(NodeEvent):
    """A change of a machine's power state."""


@event_type("power.on")
class PoweredOn(Power):
    """The machine began to execute."""


@event_type("power.off")
class PoweredOff(Power):
    """The machine stopped.

    It was stopped if ``why`` is power_off, reset, crash, panic or fence. It stopped by itself if that is watchdog,
    sysrq (after an SBD poison pill), reboot or poweroff.
    """

    why: str = ""

    @property
    def description(self) -> str:
        """What happened to the machine, to follow its name: "was switched off by its fence device"."""
        return _STOP_DESCRIPTIONS.get(self.why, "is off")


_STOP_DESCRIPTIONS = {
    "power_off": "lost its power",
    "reset": "was reset",
    "crash": "crashed",
    "panic": "had a kernel panic",
    "fence": "was switched off by its fence device",
    "watchdog": "was reset by its watchdog",
    "sysrq": "reset itself with SysRq",
    "reboot": "rebooted",
    "poweroff": "shut down",
}
#: The values of ``PoweredOff.why`` after a fault that stops a machine.
FAULT_STOPS = ("power_off", "reset", "panic", "poweroff")


@event_type("power.paused")
class Paused(Power):
    """The machine's CPUs stopped."""


@event_type("power.resumed")
class Resumed(Power):
    """The machine's CPUs continued."""


@event_type("burst", source="machine")
class Burst(Event):
    """In virtual time, a program computed for so long that the run may not be reproducible from here on."""


@event_type("disk.torn", source="machine")
class TornWrite(NodeEvent):
    """The power failed while the disks flushed their caches. ``written`` sectors got their new content."""

    lost: int
    written: int


@event_type(source="fabric")
class LinkChange(NodeEvent):
    """The node's cable in ``network`` was cut or restored."""

    network: str = ""


@event_type("link.down")
class LinkDown(LinkChange):
    """The cable was cut."""


@event_type("link.up")
class LinkUp(LinkChange):
    """The cable was restored."""


@event_type("boot.skipped", source="machine")
class BootSkipped(NodeEvent):
    """The final healing left out ``seconds`` of the node's boot time, while all services worked."""

    seconds: float


@event_type("bystander.off", source="fabric")
class BystanderOff(NodeEvent):
    """The fence ``device`` of ``node`` was found off while that node ran, so it supplies another machine."""

    device: str


@event_type("host.waited", source="host")
class HostWait(Event):
    """For how many seconds of the preceding period each machine was runnable, but waited for a host CPU."""

    period_s: float = 0.0
    waits_s: Mapping[str, float] = {}


@event_type("host.uncharged", source="host")
class Uncharged(NodeEvent):
    """In virtual time, the programs of ``node`` computed for ``seconds`` longer than the preceding period shows.

    The host measures this, so it differs between two runs that are otherwise identical.
    """

    period_s: float
    seconds: float


# -- fence devices --


@event_type(source="bmc")
class DeviceEvent(NodeEvent):
    """A message to or from the BMC of ``node`` or the PDU ``device``. ``action`` is on, off, cycle, reset or status."""

    action: str = ""
    device: str | None = None

    @property
    def cuts_power(self) -> bool:
        """Whether the action cuts the node's power."""
        return self.action in POWER_CUT_ACTIONS


@event_type("bmc.request")
class DeviceRequest(DeviceEvent):
    """A request to a fence device, from the address ``sender``."""

    sender: str = "somebody"


@event_type("bmc.done")
class DeviceReply(DeviceEvent):
    """A fence device's reply. ``mode`` is set if the BMC misbehaves."""

    ok: bool = False
    error: str | None = None
    mode: str | None = None


@event_type("bmc.lamp", source="machine")
class Lamp(NodeEvent):
    """The BMC of the node ``by`` lit this machine's identification lamp."""

    by: str


@event_type("outlet", source="bmc")
class OutletSwitched(NodeEvent):
    """A PDU switched one of the node's power supplies."""

    device: str
    outlet: int
    on: bool


@event_type("scsi.key", source="storage")
class ScsiKey(NodeEvent):
    """Whether the node's key is registered for a disk, whether it may write, and whether it was just fenced from it."""

    lun: str
    registered: bool
    writes: bool
    preempted: bool


# -- reports of the guest agent --


@event_type("agent.start", source="guest")
class AgentStart(NodeEvent):
    """The guest agent started, as it does at each boot. Its earlier reports no longer apply."""


@event_type("tick", source="guest")
class Tick(NodeEvent):
    """The guest agent's sign of life, four times a second. With ``logs_behind``, it has log lines yet to send."""

    logs_behind: bool = False


@event_type("mount", source="guest")
class Mount(NodeEvent):
    """A file system was mounted or unmounted."""

    mountpoint: str
    mounted: bool


@event_type("filesystem", source="guest")
class FilesystemUse(NodeEvent):
    """The file system with the UUID or device id ``filesystem`` was mounted or unmounted.

    ``mountpoint`` is "" in another mount namespace, and after a lazy unmount.
    """

    filesystem: str
    mountpoint: str
    present: bool

    @property
    def key(self) -> tuple[str, str]:
        """The key of this mount's intervals."""
        return "filesystem", f"{self.filesystem} {self.mountpoint}"


@event_type("address", source="guest")
class Address(NodeEvent):
    """An address was added or removed."""

    ip: str
    present: bool


@event_type("dad.failed", source="guest")
class DuplicateAddress(NodeEvent):
    """Another host has the IPv6 address, so the node cannot use it."""

    ip: str


@event_type("listen", source="guest")
class Listen(NodeEvent):
    """A port was opened or closed."""

    port: int
    present: bool


@event_type("leader", source="guest")
class Leader(NodeEvent):
    """The stack's command began or ceased to say that the node leads. If it ``timed_out``, it said nothing."""

    present: bool
    timed_out: bool = False


@event_type("quorum", source="guest")
class View(NodeEvent):
    """A member's view of the membership ``ring``. ``members`` is empty while its cluster stack is not running."""

    quorate: bool
    members: frozenset[str] = frozenset()
    ring: str = ""


@event_type("unclean.watch", source="guest")
class UncleanWatch(NodeEvent):
    """From here on, the node reports when its cluster stack wants to fence a node."""


@event_type("unclean", source="guest")
class Unclean(NodeEvent):
    """The cluster stack wants to fence ``target``. This is repeated with each such log line."""

    target: str
    why: str = ""


@event_type("fenced", source="guest")
class ConsideredFenced(NodeEvent):
    """The cluster stack considers ``target`` fenced."""

    target: str


@event_type(source="guest")
class ResourceAction(NodeEvent):
    """The cluster stack logged something about ``resource``."""

    resource: str


@event_type("start.begin")
class StartBegin(ResourceAction):
    """The resource is being started or promoted."""


@event_type("stop.begin")
class StopBegin(ResourceAction):
    """The resource is being stopped."""


@event_type("monitor.failed")
class MonitorFailure(ResourceAction):
    """The resource's monitor failed."""


@event_type("nfs.lock", source="guest")
class LockTest(NodeEvent):
    """The NFS client of ``service`` found its file lock "held" or "lost". After a loss it takes a new one."""

    service: str
    state: str
    error: str = ""


@event_type("rc.failed", source="guest")
class FailedBootCommand(NodeEvent):
    """A command of the node's ``rc_local`` failed."""

    command: str
    status: str


@event_type(source="guest")
class Drbd(NodeEvent):
    """A change of a DRBD replica, in DRBD's own terms. Each kind sets only some of the fields."""

    resource: str = ""
    role: str = ""
    connection: str = ""
    disk: str = ""
    peer_disk: str = ""
    replication: str = ""
    helper: str = ""


@event_type("drbd.role")
class DrbdRole(Drbd):
    """The ``role`` changed."""


@event_type("drbd.connection")
class DrbdConnection(Drbd):
    """The state of the ``connection`` changed."""


@event_type("drbd.disk")
class DrbdDisk(Drbd):
    """``disk``, ``peer_disk`` or ``replication`` changed. Each is the worst state of any volume or peer.

    If there are several, ``volumes`` has the disk state of each volume, and ``peers`` the worst of each peer.
    """

    volumes: Mapping[str, Any] = {}
    peers: Mapping[str, Any] = {}


@event_type("drbd.helper")
class DrbdHandler(Drbd):
    """DRBD called the handler ``helper``, or that has exited with ``status``."""

    status: int | None = None


@event_type("drbd.oos", source="guest")
class DrbdBacklog(NodeEvent):
    """The amount that DRBD counts as out of sync with the peer."""

    resource: str = ""
    kib: int


@event_type("log", source="guest")
class LoggedLine(Event):
    """A line of a node's log, or the guest agent's note about ``file``. ``tag`` is the program's word for the level."""

    line: str = ""
    level: str = "info"
    tag: str | None = None
    file: str | None = None


# -- the cluster's own account --


@event_type("state", source="stack")
class Status(Event):
    """The status that the cluster reports. ``fenceline.model.cluster_status`` interprets its data."""

    members: Sequence[Any] = ()
    resources: Sequence[Any] = ()
    coordinator: str | None = None


@event_type("state.unknown", source="stack")
class UnansweredQuery(Event):
    """``nodes`` were reached, but none reported the cluster's status."""

    asked_ns: int | None = None
    nodes: frozenset[str] = frozenset()
    unreachable: frozenset[str] = frozenset()
    error: str = ""


@event_type("health", source="stack")
class HealthCheck(Event):
    """The harness checked the cluster's health, from ``asked_ns`` until now.

    The ``pinned`` services could not fail over even at the start. ``failover_doubt`` says why that is unknown.
    """

    asked_ns: int = 0
    failover_doubt: str = ""
    pinned: Sequence[str] = ()
    problems: Sequence[str] = ()


@event_type("settings", source="stack")
class SettingsRead(Event):
    """The ``settings`` that the software reported when the cluster was new, by its own names, without free text.

    Where the members differ, a value lists all of theirs.
    """

    settings: Mapping[str, Any]


@event_type("initial", source="stack")
class InitialState(Event):
    """An attached cluster counts as healthy with these ``conditions``, such as bans, which it had before the run."""

    conditions: Sequence[str] = ()


@event_type("audit", source="stack")
class Audit(Event):
    """The core files, crashes, full disks and empty logs of each of ``nodes``."""

    nodes: Mapping[str, Any] = {}


#: 7 is "not running", 8 "promoted", and 190 and 191 "degraded" (OCF Resource Agent API 1.1, "Exit Statuses").
_EXPECTED_EXIT_STATUSES = {"monitor": (0, 8, 190, 191), "probe": (0, 7, 8, 190, 191)}


@event_type(source="log")
class Decision(Event):
    """A decision that ``program`` on ``node`` logged in ``line``. It explains a run, and is no evidence.

    An ``end`` event repeats the fields of its ``begin`` event, and has the ``seconds`` since then.

    =================  =========================================================================================
    kind               fields
    =================  =========================================================================================
    config.changed     {change}
    member.lost        {member}
    dc.elected         {}: node became the DC
    transition.action  {action, subject, detail}: one action of the transition that the scheduler is calculating
    transition.begin   {id, input: the name of the saved scheduler input}
    transition.end     {id, result}
    operation.begin    {resource, action, on: the node on which it runs, transition}
    operation.end      {resource, action, on, result, rc: the agent's exit status, if the line has one}
    placement.refused  {resource, why}: the resource may no longer run on some node
    fencing.decided    {target, why}
    fencing.withheld   {target, why}: target is unclean, but will not be fenced
    fencing.disabled   {setting}: the cluster has no fencing, because of that setting if one is given
    fencing.begin      {target, action, id: that of the request, if the line has one}
    fencing.delayed    {target, delay: seconds}
    fencing.end        {target, action, result}
    vrrp.state         {instance, state: MASTER | BACKUP | FAULT}
    vrrp.timeout       {instance}: the master's advertisements have stopped
    vrrp.preempted     {instance, peer}: the master heard a peer with a higher priority
    vrrp.priority      {instance, priority}
    check.failed       {check}: a track script or the health check of a real server failed
    =================  =========================================================================================
    """

    line: str = ""
    program: str = ""
    action: str = ""
    change: str = ""
    check: str = ""
    delay: str = ""
    detail: str = ""
    id: str = ""
    input: str = ""
    instance: str = ""
    member: str = ""
    on: str = ""
    peer: str = ""
    priority: str = ""
    resource: str = ""
    result: str = ""
    setting: str = ""
    state: str = ""
    subject: str = ""
    target: str = ""
    transition: str = ""
    why: str = ""
    rc: int | None = None
    seconds: float | None = None

    @property
    def has_succeeded(self) -> bool:
        """Whether this end of an operation or a fencing reports success. A probe may find nothing running."""
        if self.rc is not None:
            return self.rc in _EXPECTED_EXIT_STATUSES.get(self.action, (0,))
        results = ("ok", "success", "promoted", "now reset", *["not running"] * (self.action == "probe"))
        return self.result.lower().startswith(results)

    @property
    def has_timed_out(self) -> bool:
        """Whether the cluster gave up waiting for this operation."""
        return self.result.lower().startswith("timed out")


# -- clients and packet capture --


@event_type(source="client")
class Request(Event):
    """A client's probe or write, which was answered by the node ``sender`` or failed at ``t_ns``.

    Attributes:
        recipient: The node that it was sent to, if each has an address of its own.
        id: The number of a written record.
        connect_ns: How long the TCP handshake took. None if it failed, and 0 if that is unknown.
    """

    service: str = ""
    ok: bool
    sent_ns: int
    sender: str | None = None
    recipient: str | None = None
    status: int | None = None
    error: str | None = None
    id: int = 0
    connect_ns: int | None = 0


@event_type("reply")
class Reply(Request):
    """The result of a probe."""


@event_type("reply.routed")
class RoutedReply(Request):
    """The result of a probe from behind a router, which learns of a new owner only from announcements."""


@event_type("reply.endpoint")
class EndpointReply(Request):
    """The result of a probe at a further address or port of the service, which ``recipient`` names."""


@event_type("reply.site")
class SiteReply(Request):
    """The result of a probe from the client in the site that ``recipient`` names."""


@event_type("append")
class Append(Request):
    """The result of writing a record."""


@event_type(source="client")
class ReadBack(Event):
    """An attempt to read back all that a client has written. Each of ``records`` is [id, node, sequence]."""

    service: str
    sent_ns: int = 0
    sender: str | None = None
    recipient: str | None = None
    records: Sequence[Any] = ()
    error: str = ""


@event_type("ledger.read")
class RecordsRead(ReadBack):
    """The records were read."""


@event_type("ledger.inherited")
class RecordsInherited(ReadBack):
    """The records were read at the start of a run on a reused or restored cluster."""


@event_type("ledger.unread")
class RecordsUnread(ReadBack):
    """The records could not be read."""


@event_type(source="client")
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
    error: str | None = None


@event_type("register.invoke")
class RegisterInvocation(RegisterOperation):
    """A write is sent."""


@event_type("register.result")
class RegisterResult(RegisterOperation):
    """A read or a write has ended. ``node`` is the server."""


@event_type("connection", source="client")
class KeptConnection(Event):
    """A change at the ``client``, "idle" or "busy", that keeps a connection to ``address``. ``node`` is the server.

    Attributes:
        state: answered, overdue, reset, timed out, closed (in good order), refused or not kept.
        connected_ns: When its latest connection was opened.
        due_ns: When an overdue reply should have come.
        is_acknowledged: Whether the server's TCP had acknowledged the overdue request.
    """

    service: str
    client: str
    state: str
    address: str = ""
    connected_ns: int = 0
    due_ns: int = 0
    is_acknowledged: bool = False
    error: str = ""


@event_type("workload.begin", source="client")
class WorkloadBegin(NodeEvent):
    """A workload of ``service``, started at ``started_ns``, has worked steadily from ``since_ns`` on.

    Attributes:
        rate: The operations per second that were asked for, if any.
        throughput: The operations per second that it has made so far.
        timeout_s: The longest time that an operation, or a pause between two, may take.
    """

    workload: str
    service: str
    started_ns: int
    since_ns: int
    rate: float | None = None
    throughput: float
    timeout_s: float


@event_type("workload.operations", source="client")
class WorkloadOperations(Event):
    """The next operations of a workload. All that ended until ``until_ns`` are in the log now.

    Attributes:
        operations: Each is [its end, its latency in ns, None or an index of ``problems``, its client, its key].
        error_ns: Their ends may have been this much earlier.
    """

    workload: str
    until_ns: int
    error_ns: int
    operations: Sequence[Any]
    problems: Sequence[str]


@event_type("workload.read", source="client")
class WorkloadRead(Event):
    """The ``keys`` of the writes that a workload's service has stored, unless reading them ended with an ``error``."""

    workload: str
    sent_ns: int
    keys: Sequence[str]
    error: str = ""


@event_type("workload.error", source="client")
class WorkloadError(Event):
    """A workload printed something that is no operation. Nothing more of it is known."""

    workload: str
    reason: str


@event_type("observer.stall", source="client")
class Stall(Event):
    """The observer did not run during the preceding ``seconds``."""

    seconds: float = 0.0


@event_type("wire.watch", source="wire")
class WireWatch(Event):
    """From here on, every cable is watched for announcements of ``addresses``."""

    addresses: Sequence[str] = ()


@event_type(source="wire")
class Arp(Event):
    """A claim of an address by ARP or a neighbour advertisement. ``node`` is None for a foreign machine."""

    ip: str
    mac: str = ""
    how: str = "gratuitous"


@event_type("arp")
class ArpSeen(Arp):
    """The claim reached the clients. ``how`` is "gratuitous" or "reply"."""


@event_type("arp.sent")
class ArpSent(Arp):
    """The node announced the address on its own cable, whether or not the switch forwarded that."""


@event_type("dad", source="wire")
class AddressProbe(Event):
    """The node asked whether an IPv6 address is free (duplicate address detection)."""

    ip: str
    mac: str = ""


@event_type("write", source="storage")
class DiskWrite(Event):
    """Write commands to a shared disk, from ``t_ns - late_ns`` to ``t_ns``."""

    lun: str = ""
    count: int = 1


@event_type("quiet", source="scenario")
class Thinned(Event):
    """Stands for the repetitive events since ``since_ns``, which the log of a long run omits.

    Throughout, ``nodes`` reported, ``services`` answered, and ``records`` ({service: [first, last]}) were acknowledged.
    """

    since_ns: int
    nodes: frozenset[str] = frozenset()
    services: frozenset[str] = frozenset()
    records: Mapping[str, Any] = {}


# -- faults --


@event_type("fault.begin", source="fault")
class FaultBegin(Event):
    """A fault begins.

    Attributes:
        impact: What the cluster lacks meanwhile.
        tolerated_s: The fault has no impact if it ends within this time.
        lasts_s: It ends by itself after this time.
        once: It is a one-off action.
        gone_with: It ends when these machines have rebooted.
        is_generated: A chaos campaign generated it, so it need not take effect.
        is_manual: It stands for changes that a person made outside Fenceline.
    """

    id: str
    fault: str
    targets: Sequence[str] = ()
    params: Mapping[str, Any] = {}
    impact: Impact = Impact()
    tolerated_s: float = 0.0
    lasts_s: float | None = None
    once: bool = False
    gone_with: Sequence[str] = ()
    is_generated: bool = False
    is_manual: bool = False


@event_type(source="fault")
class FaultStage(Event):
    """The fault ``id`` reached a stage, as ``evidence`` shows, or did not, for ``reason``."""

    id: str
    evidence: Mapping[str, Any] = {}
    reason: str = ""


@event_type("fault.injected")
class FaultInjected(FaultStage):
    """The injection is complete."""


@event_type("fault.confirmed")
class FaultConfirmed(FaultStage):
    """The fault was observed."""


@event_type("fault.unconfirmed")
class FaultUnconfirmed(FaultStage):
    """The fault was not observed. ``was_ignored`` marks a command that the cluster did not carry out."""

    was_ignored: bool = False


@event_type("fault.healed")
class FaultHealed(FaultStage):
    """The healing was confirmed. It began ``seconds`` earlier, which is unknown for a person's own change."""

    seconds: float | None = None


@event_type("fault.unhealed")
class FaultUnhealed(FaultStage):
    """The fault could not be healed."""


@event_type("restored", source="fault")
class Restored(NodeEvent):
    """A step restores ``part``, the node's power or one of its units, without healing a fault."""

    part: str = ""


@event_type("anchor", source="fault")
class AnchorFired(Event):
    """The scheduled action ``what`` runs ``after_s`` after an ``event`` of this kind, for a delay of ``wanted_s``."""

    what: str = ""
    after_s: float = 0.0
    wanted_s: float = 0.0
    event: str = ""


# -- the scenario --


@event_type("scenario.begin", source="scenario")
class ScenarioBegin(Event):
    """The first event of a log.

    Attributes:
        version: See ``LOG_VERSION``.
        origin: The test id or the command that started the run.
        boot_seed: The seed until the cluster had formed, if that was another one.
        files: The hashes of the project's files on the nodes.
    """

    version: int = 0
    name: str = ""
    origin: str = ""
    tags: Sequence[str] = ()
    seed: int | None = None
    boot_seed: int | None = None
    files: Sequence[str] = ()


@event_type("ready", source="scenario")
class Ready(Event):
    """The cluster is healthy, answers and acknowledges writes. Each second of the log lasted ``time_scale`` seconds.

    The scenario is about ``service``, and its steps refer to nodes by their ``roles``.
    ``clock`` is the name of the run's clock.
    """

    time_scale: float = 1.0
    clock: str = ""
    service: str | None = None
    roles: Mapping[str, Any] = {}


@event_type("step", source="scenario")
class Step(Event):
    """A step began or ended. ``status`` is begin, passed, failed, undecided or error. For ``harm``, see ``Harm``.

    If it gave up because of an ``expectation``, the judge decides by that and not by the status.
    """

    text: str = ""
    status: str = ""
    error: str | None = None
    harm: str | None = None
    expectation: int | None = None


@event_type("expectation", source="scenario")
class Expectation(Event):
    """The step ``text`` expects that a ``predicate`` holds in a ``mode``: eventually, always or never.

    Its window starts at the action ``since``, at ``since_ns``, and closes with this event.

    Attributes:
        seconds: The deadline of an "eventually". In the other modes, how long the step itself had to last.
        earliest_ns: When the last fault began. No earlier event can be a reaction to it.
        acted_ns: When the last fault or healing was complete.
        phase_ns: When the first action since the service was last expected to run began.
        begun_ns: When the step began.
        later_action: The last action, if the window starts at another one.
        is_named: The scenario has named ``since``.
    """

    id: int
    text: str = ""
    predicate: str
    arguments: Mapping[str, Any] = {}
    mode: str
    seconds: float | None = None
    since: str = ""
    since_ns: int
    earliest_ns: int
    acted_ns: int
    phase_ns: int | None = None
    begun_ns: int
    later_action: str = ""
    is_named: bool = False
    harm: str | None = None


@event_type("sample", source="scenario")
class Sample(Event):
    """From ``asked_ns`` until now, a step looked at the cluster for an ``expectation``. It saw ``problem``, or none.

    With ``is_error`` it could not look. With ``is_exact``, the timestamp is that of the awaited event itself.
    """

    expectation: int = 0
    asked_ns: int
    problem: str = ""
    is_error: bool = False
    is_exact: bool = False


@event_type("command", source="scenario")
class CommandRun(NodeEvent):
    """A step ran a shell command on the node."""

    command: str
    status: int


@event_type("cleanup", source="scenario")
class Cleanup(Event):
    """A step has cleaned up the cluster's failed actions."""


@event_type("expect", source="scenario")
class Declaration(Event):
    """The scenario expects a violation of ``invariant`` (or allows it, unless ``always``), or an ``outage``."""

    invariant: str | None = None
    always: bool = True
    outage: str | None = None
    why: str = ""


@event_type("manual", source="scenario")
class ManualStep(NodeEvent):
    """The harness did an administrator's work: the ``action`` is "start" (the cluster software) or "rejoin"."""

    action: str

    @property
    def description(self) -> str:
        """What was done, for a report."""
        if self.action == "start":
            return f"Fenceline started the cluster software of {self.node}, which is not enabled at boot"
        return f"Fenceline ran the rejoin command on {self.node}"


@event_type("settled", source="scenario")
class Settled(Event):
    """The cluster is quiet, unless the wait for ``restless`` was given up. ``after`` is steps, core or healing."""

    seconds: float = 0.0
    waited_for: Sequence[str] = ()
    after: str = ""
    restless: str = ""


@event_type("healing.core", source="scenario")
class CoreHealing(Event):
    """Of a generated schedule's remaining faults, only ``faults`` are healed. The cluster must survive the others."""

    faults: Sequence[str] = ()


@event_type("healing", source="scenario")
class Healing(Event):
    """From here on, the remaining ``faults`` are healed."""

    faults: Sequence[str] = ()


@event_type("recovery", source="scenario")
class Recovery(Event):
    """After ``seconds`` of the ``within`` allowed, the cluster has recovered, unless there are ``problems``.

    Attributes:
        skipped: Why no recovery was required.
        switched_on: The nodes that the harness switched on. It also ``rebooted`` some.
        cleaned: The failed actions that it cleaned up, between ``cleanup_start_ns`` and ``cleanup_end_ns``.
    """

    seconds: float = 0.0
    within: float = 0.0
    problems: Sequence[str] = ()
    skipped: str = ""
    switched_on: Sequence[str] = ()
    rebooted: Sequence[str] = ()
    cleaned: Sequence[str] = ()
    cleanup_start_ns: int = 0
    cleanup_end_ns: int = 0


@event_type("chaos", source="scenario")
class EpisodeBegin(Event):
    """A chaos schedule starts. ``mode`` limits how much of the cluster its faults may take down."""

    seed: int = 0
    profile: str | None = None
    mode: str = "any"


@event_type("chaos.hit", source="scenario")
class EpisodeAction(Event):
    """The action ``number`` is about to be injected, at its trigger ``when``.

    The cluster is in ``state``, which ``doing`` gives in more detail. ``roles`` has the role of each target.
    """

    number: int
    fault: str = ""
    when: str = ""
    state: str = ""
    doing: str = ""
    roles: Mapping[str, Any] = {}
    active_faults: Sequence[str] = ()


@event_type("chaos.skipped", source="scenario")
class SkippedAction(Event):
    """The action ``number`` was not injected."""

    number: int
    fault: str = ""
    reason: str = ""


@event_type("chaos.end", source="scenario")
class EpisodeEnd(Event):
    """All actions of the schedule with this hash were injected and healed. ``trace`` lists the cluster's states."""

    schedule: str = ""
    trace: Sequence[str] = ()


@event_type("start.failed", source="scenario")
class FailedFirstStart(Event):
    """The cluster did not come up. ``resource`` does not start, or is empty if no resource is to blame."""

    resource: str
    reason: str


@event_type("broken", source="scenario")
class HarnessFailure(Event):
    """The harness or its host failed. ``awaited`` marks a wait for the cluster that timed out."""

    reason: str = "no reason given"
    awaited: bool = False


@event_type("scenario.end", source="scenario")
class ScenarioEnd(Event):
    """The last event of a log. With ``hashed``, run.json has the hashes of the log and of the topology."""

    hashed: bool = False


# -- predicates --


def is_repeatable_line(line: str) -> bool:
    """Return whether a line of an events.jsonl is the same in two identical runs."""
    return f'"{Uncharged.kind}"' not in line


def repeatable_lines(event_log: str) -> list[str]:
    """Return the lines of the text of an events.jsonl that are the same in two identical runs."""
    return list(filter(is_repeatable_line, event_log.splitlines()))


def trace_hash(events: Iterable[Event]) -> str:
    """Return the SHA-256 hash of the events' JSON lines, without the run's command and the host's measurements."""
    digest = hashlib.sha256()
    for event in (event for event in events if not isinstance(event, ScenarioBegin | Uncharged)):
        digest.update(event.to_json().encode() + b"\n")
    return digest.hexdigest()


def is_event(cls: type[E], node: str | None = None, **values: Any) -> Callable[[Event], TypeGuard[E]]:
    """Return a predicate for events of the class ``cls`` that have these field values, and belong to ``node`` if given.

    Raises:
        TypeError: If the class has no such field.
    """
    cls._as_data(values)

    def matches(event: Event) -> TypeGuard[E]:
        if not isinstance(event, cls) or node not in (None, event.node):
            return False
        return all(getattr(event, name) == value for name, value in values.items())

    return matches


def events_of(cls: type[E], events: Iterable[Event]) -> list[E]:
    """Return those of ``events`` that have the class ``cls``."""
    return [event for event in events if isinstance(event, cls)]


def good_reply(
    service: str, since_ns: int, node: str | None = None, cls: type[Request] = Reply
) -> Callable[[Event], TypeGuard[Request]]:
    """Return a predicate for successful requests to ``service``, of the class ``cls``, sent after ``since_ns``.

    If ``node`` is given, the reply must come from that node.
    """

    def is_good(event: Event) -> TypeGuard[Request]:
        if not isinstance(event, cls) or event.service != service:
            return False
        return event.ok and event.sent_ns > since_ns and node in (None, event.sender)

    return is_good


def is_baseline(event: Event) -> bool:
    """Return whether ``event`` is no change, but states how things are at the start of a log."""
    return isinstance(event, NodeEvent) and event.baseline


def is_fencing(event: Event) -> bool:
    """Return whether ``event`` shows that a node was fenced: it was powered off, or its SCSI key was preempted."""
    if isinstance(event, ScsiKey):
        return event.preempted
    return isinstance(event, PoweredOff) and event.why in FENCING_REASONS


def is_split_brain(event: Event) -> TypeGuard[DrbdHandler]:
    """Return whether ``event`` is DRBD's report of a split brain."""
    return isinstance(event, DrbdHandler) and event.helper in ("initial-split-brain", "split-brain")


def is_self_shutdown(event: Event) -> TypeGuard[PoweredOff]:
    """Return whether ``event`` shows that a machine was rebooted or shut down from inside."""
    return isinstance(event, PoweredOff) and event.why in ("reboot", "poweroff")
