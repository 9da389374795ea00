"""The data that the lanes (rows) of the timeline picture show, read from the event log.

Nothing is drawn here. All times are nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import permutations

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.records import lost_records
from fenceline.judge.timeline.resources import addresses, exclusive_mounts
from fenceline.model.event import DECISION_SOURCE, Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement

LONG_LOG_S = 30.0  # a longer log is cropped to its interesting part
WRITES_APART_S = 0.5  # writes at most this far apart are drawn as one bar
MARGIN_S = 5.0  # shown before the first fault and after the last recovery


@dataclass(frozen=True, slots=True)
class Span:
    """A ``state`` that lasted from ``start_ns`` to ``end_ns``, with an optional ``label`` for the reader."""

    start_ns: int
    end_ns: int
    state: str
    label: str = ""


@dataclass(frozen=True, slots=True)
class FaultSpan:
    """The time during which a fault was active. ``healed`` is false if the log ends before it was healed."""

    fault: str
    targets: tuple[str, ...]
    start_ns: int
    end_ns: int
    healed: bool
    note: str = ""


@dataclass(frozen=True, slots=True)
class Window:
    """The part of the log that is shown. ``zero_ns`` is the start of the log and the origin of the time axis."""

    zero_ns: int
    start_ns: int
    end_ns: int
    log_end_ns: int

    @property
    def is_cut(self) -> bool:
        """Whether a part of the log is left out."""
        return self.start_ns > self.zero_ns or self.end_ns < self.log_end_ns

    def has(self, span: Span | FaultSpan) -> bool:
        """Return whether ``span`` overlaps the window."""
        return span.end_ns >= self.start_ns and span.start_ns <= self.end_ns

    def seconds(self, t_ns: int) -> float:
        """Return ``t_ns`` in seconds since the start of the log."""
        return (t_ns - self.zero_ns) / SECOND


def in_order(events: Iterable[Event]) -> list[Event]:
    """Return ``events`` in time order, without the stack's decisions. Equal timestamps keep their log order."""
    return sorted((event for event in events if event.source != DECISION_SOURCE), key=lambda event: event.t_ns)


def is_flagged(result: CheckResult) -> bool:
    """Return whether the timeline marks ``result``: it did not pass, or is an expected violation."""
    return not result.found_nothing or result.is_expected_violation


def window_of(events: Sequence[Event], judgement: Judgement) -> Window:
    """Return the part of the sorted ``events`` to show.

    A short log is shown in full. A long one is shown from 5 s before the first fault to 5 s after the last recovery.
    Violations and outages are always included.
    """
    if not events:
        return Window(0, 0, SECOND, SECOND)
    zero, end = events[0].t_ns, max(events[-1].t_ns, events[0].t_ns + SECOND)
    moments = [event.t_ns for event in events if event.kind.startswith("fault.")]
    for outage in judgement.outages:
        moments += [outage.start_ns, end if outage.end_ns is None else outage.end_ns]
    moments += [result.at_ns for result in judgement.results if result.at_ns is not None and is_flagged(result)]
    if not moments or end - zero <= LONG_LOG_S * SECOND:
        return Window(zero, zero, end, end)
    margin = int(MARGIN_S * SECOND)
    shown_end = min(end, max(moments) + margin)
    start = min(max(zero, min(moments) - margin), shown_end - SECOND)
    return Window(zero, start, shown_end, end)


def scenario_of(events: Iterable[Event]) -> dict[str, object]:
    """Return the data of the ``scenario.begin`` event (name, feature, tags, seed), or an empty dict."""
    return next((event.data for event in events if event.kind == "scenario.begin"), {})


class _Tracker:
    """Collects the spans of one lane. ``set`` ends the previous span, and the state None means unknown."""

    def __init__(self) -> None:
        self.spans: list[Span] = []
        self._open: tuple[int, str, str] | None = None

    def set(self, t_ns: int, state: str | None, label: str = "") -> None:
        if self._open is not None:
            start, old, old_label = self._open
            if (old, old_label) == (state, label):
                return
            if t_ns > start:
                self.spans.append(Span(start, t_ns, old, old_label))
        self._open = None if state is None else (t_ns, state, label)

    def done(self, end_ns: int) -> list[Span]:
        # A state that begins with the very last event must still be visible.
        self.set(max(end_ns, self._open[0] + 1) if self._open else end_ns, None)
        return self.spans


def power_spans(events: Sequence[Event], node: str, end_ns: int) -> list[Span]:
    """Return the "on", "paused" and "off" spans of ``node``. The label of an "off" span gives the reason."""
    tracker = _Tracker()
    for event in events:
        if event.node != node:
            continue
        if event.kind in ("power.on", "power.resumed"):
            tracker.set(event.t_ns, "on")
        elif event.kind == "power.paused":
            tracker.set(event.t_ns, "paused", "paused")
        elif event.kind == "power.off":
            why = event.data.get("why")
            tracker.set(event.t_ns, "off", f"off ({why})" if why else "off")
    return tracker.done(end_ns)


def link_spans(events: Sequence[Event], node: str, end_ns: int) -> list[Span]:
    """Return the "cut" spans in which any link of ``node`` was down. The label names the networks."""
    tracker = _Tracker()
    cut: list[str] = []
    for event in events:
        if event.node != node or event.kind not in ("link.down", "link.up"):
            continue
        network = str(event.data.get("network", "?"))
        cut = [name for name in cut if name != network] + ([network] if event.kind == "link.down" else [])
        tracker.set(event.t_ns, "cut" if cut else None, f"{', '.join(cut)} cut" if cut else "")
    return tracker.done(end_ns)


def _resets_agent_state(event: Event, node: str) -> bool:
    """Return whether ``event`` invalidates the guest agent's reports: it restarted, or its machine stopped."""
    return event.node == node and event.kind in ("agent.start", "power.off")


def quorum_spans(events: Sequence[Event], node: str, end_ns: int) -> list[Span]:
    """Return the "quorate" and "inquorate" spans as ``node`` saw them. The label names the members."""
    tracker = _Tracker()
    for event in events:
        if _resets_agent_state(event, node):
            tracker.set(event.t_ns, None)
        elif event.kind == "quorum" and event.node == node:
            members = [str(name) for name in event.data.get("members") or ()]
            quorate = bool(event.data.get("quorate"))
            tracker.set(
                event.t_ns, "quorate" if quorate else "inquorate", " ".join(members) if quorate else "no quorum"
            )
    return tracker.done(end_ns)


def guest_spans(events: Sequence[Event], node: str, kind: str, key: str, value: object, end_ns: int) -> list[Span]:
    """Return the "yes" spans in which the guest agent on ``node`` reported a resource as present.

    ``kind`` is "mount", "address" or "listen", and the resource is the one with ``data[key] == value``.
    """
    tracker, flag = _Tracker(), "mounted" if kind == "mount" else "present"
    for event in events:
        if _resets_agent_state(event, node):
            tracker.set(event.t_ns, None)
        elif event.kind == kind and event.node == node and event.data.get(key) == value:
            tracker.set(event.t_ns, "yes" if event.data.get(flag) else None)
    return tracker.done(end_ns)


def arp_owner_spans(events: Sequence[Event], node: str, ip: str, end_ns: int) -> list[Span]:
    """Return the "yes" spans in which the latest ARP packet named ``node`` as the owner of ``ip``."""
    tracker = _Tracker()
    for event in events:
        if event.kind == "arp" and event.data.get("ip") == ip:
            tracker.set(event.t_ns, "yes" if event.node == node else None)
    return tracker.done(end_ns)


def drbd_spans(events: Sequence[Event], node: str, resource: object, end_ns: int) -> list[Span]:
    """Return the "primary", "secondary" and "behind" (not up to date) spans of the replica on ``node``.

    The label also shows when the replica is not connected.
    """
    tracker = _Tracker()
    reported: dict[str, str] = {}
    for event in events:
        if _resets_agent_state(event, node):
            reported.clear()
        elif (
            event.node == node
            and event.data.get("resource") == resource
            and event.kind in ("drbd.role", "drbd.connection", "drbd.disk")
        ):
            reported |= {key: str(event.data.get(key)) for key in ("role", "connection", "disk") if key in event.data}
        else:
            continue
        role, disk = reported.get("role"), reported.get("disk")
        if role not in ("Primary", "Secondary"):
            tracker.set(event.t_ns, None)
            continue
        labels = [
            role.lower(),
            *(
                value
                for value in (disk, reported.get("connection"))
                if value not in ("UpToDate", "Connected", "Unconfigured", None)
            ),
        ]
        standby_state = "secondary" if disk == "UpToDate" else "behind"
        state = "primary" if role == "Primary" else standby_state
        tracker.set(event.t_ns, state, ", ".join(labels))
    return tracker.done(end_ns)


def write_spans(events: Sequence[Event], node: str, lun: object) -> list[Span]:
    """Return the "yes" spans in which ``node`` wrote to ``lun``. The label is the number of writes.

    Writes at most ``WRITES_APART_S`` apart form one span.
    """
    spans: list[Span] = []
    count = 0
    for event in events:
        if event.kind != "write" or event.node != node or event.data.get("lun") != lun:
            continue
        start, number = event.t_ns - event.late_ns, int(event.data.get("count", 1))
        if spans and start - spans[-1].end_ns <= WRITES_APART_S * SECOND:
            start, count = spans.pop().start_ns, count + number
        else:
            count = number
        spans.append(Span(start, event.t_ns, "yes", str(count)))
    return spans


def request_time_ns(request: Event) -> int:
    """Return where a request is drawn: a good one when its reply arrived, and a failed one when it was sent."""
    sent_ns = request.data.get("sent_ns")
    return request.t_ns if request.data.get("ok") or not isinstance(sent_ns, int) else sent_ns


def answering_spans(events: Sequence[Event], service: str) -> list[Span]:
    """Return spans whose state is the node that sent the good replies of ``service``.

    A span ends with the node's last reply before a failed request, a silence or a reply from another node.
    """
    replies = (event for event in events if event.kind == "reply" and event.data.get("service") == service)
    spans: list[Span] = []
    previous = None
    for reply in sorted(replies, key=request_time_ns):
        sender = str(reply.data.get("from") or "?") if reply.data.get("ok") else None
        if sender is not None:
            is_continued = sender == previous and reply.t_ns - spans[-1].end_ns <= SECOND
            spans.append(Span(spans.pop().start_ns if is_continued else reply.t_ns, reply.t_ns, sender, sender))
        previous = sender
    return spans


def overlaps(history: History, judgement: Judgement) -> dict[tuple[str, str, object], list[Span]]:
    """Return {(node, "mount" or "address", value): the spans in which another node held that resource too}.

    Only violated invariants count, because a VRRP handover may overlap briefly.
    """
    flagged = {result.check for result in judgement.results if is_flagged(result)}
    shared: dict[tuple[str, str, object], list[Span]] = defaultdict(list)
    for check, keys, label in (
        ("single mount", exclusive_mounts(history.topology), "also mounted on"),
        ("single VIP owner", addresses(history.topology), "also on"),
    ):
        for key in keys if check in flagged else ():
            for held, other in permutations(history.held(key), 2):
                if held.node != other.node and held.span.overlaps(other.span):
                    both = history.logged(held.span & other.span)
                    span = Span(both.start_ns, both.end_ns, "shared", f"{label} {other.node}")
                    shared[held.node, key[0], key[1]].append(span)
    return dict(shared)


def lost_writes(history: History, judgement: Judgement, service: str) -> list[Event]:
    """Return the acknowledgements of the writes that ``service`` lost, if that violated an invariant."""
    is_violated = any(result.check == "durability" and is_flagged(result) for result in judgement.results)
    return list(lost_records(history, service)) if is_violated else []


def fault_spans(events: Sequence[Event], end_ns: int) -> list[FaultSpan]:
    """Return a span for each fault from its injection to its healing, in order of injection."""
    begun: dict[object, Event] = {}
    injected: dict[object, Event] = {}
    ended: dict[object, Event] = {}
    notes: dict[object, str] = {}
    for event in events:
        if not event.kind.startswith("fault."):
            continue
        fault_id = event.data.get("id")
        if event.kind == "fault.begin":
            begun.setdefault(fault_id, event)
        elif event.kind == "fault.injected":
            injected.setdefault(fault_id, event)
        elif event.kind == "fault.healed":
            ended.setdefault(fault_id, event)
        elif event.kind == "fault.unconfirmed":
            notes[fault_id] = "NOT CONFIRMED"
        elif event.kind == "fault.unhealed":
            notes[fault_id] = "NOT HEALED"
    spans = []
    for fault_id in dict.fromkeys([*begun, *injected]):
        start = injected.get(fault_id) or begun[fault_id]
        data = begun[fault_id].data if fault_id in begun else {}
        end = ended.get(fault_id)
        name = str(data.get("fault") or fault_id or "fault")
        targets = tuple(str(target) for target in data.get("targets") or ())
        spans.append(
            FaultSpan(
                name,
                targets,
                start.t_ns,
                max(end.t_ns if end else end_ns, start.t_ns),
                end is not None,
                notes.get(fault_id, ""),
            )
        )
    return sorted(spans, key=lambda span: span.start_ns)


def services_in_log(events: Iterable[Event], topology: Topology | None) -> list[str]:
    """Return the services that get a client lane: those of the topology, then any others with replies in the log."""
    seen = [str(event.data.get("service")) for event in events if event.kind == "reply"]
    return list(dict.fromkeys([*(topology.services if topology else ()), *seen]))


def resource_lanes(events: Iterable[Event], topology: Topology | None) -> list[tuple[str, str, object, str]]:
    """Return (event kind, data key, value, lane name) for each mount, address and port that gets a lane."""
    events = list(events)
    resources: list[tuple[str, str, object]] = []
    for service in topology.services.values() if topology else ():
        resources += [("mount", "mountpoint", resource.mountpoint) for resource in service.filesystems]
        resources += [("address", "ip", str(resource.address)) for resource in service.vips]
        if service.daemon:
            resources.append(("listen", "port", service.daemon.port))
    if topology is None:
        keys = {"mount": "mountpoint", "address": "ip", "arp": "ip", "listen": "port"}
        for event in events:
            if event.kind in keys:
                key = keys[event.kind]
                resources.append(("address" if event.kind == "arp" else event.kind, key, event.data.get(key)))
    names = {"mount": "mount", "address": "VIP", "listen": "port"}
    order = list(names)
    return [
        (*item, f"{names[item[0]]} {item[2]}")
        for item in sorted(dict.fromkeys(resources), key=lambda item: order.index(item[0]))
    ]


def shown_nodes(events: Sequence[Event], topology: Topology | None) -> list[tuple[str, bool]]:
    """Return (name, is a cluster member) for each node that gets lanes.

    Other machines, such as a storage host, are shown only if something happened to them.
    """
    if topology is None:
        members = {event.node for event in events if event.kind in ("quorum", "mount", "address", "listen", "arp")}
        return [(name, name in members) for name in dict.fromkeys(event.node for event in events if event.node)]
    affected = {
        event.node for event in events if event.kind in ("power.off", "power.paused", "power.resumed", "link.down")
    }
    return [
        (name, node.role == "cluster")
        for name, node in topology.nodes.items()
        if node.role == "cluster" or name in affected
    ]
