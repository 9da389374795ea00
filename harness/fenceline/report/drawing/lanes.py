"""The data that the lanes (rows) of the timeline picture show: the judge's intervals, with labels.

Nothing is drawn here. All times are nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise, permutations

from fenceline.core.clock import SECOND
from fenceline.judge.timeline import intervals
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER, Key
from fenceline.judge.timeline.node_states import ON, POWER, QUORUM
from fenceline.judge.timeline.records import lost_records
from fenceline.judge.timeline.resources import addresses, all_resource_keys, exclusive_mounts
from fenceline.model.event import (
    Address,
    ArpSeen,
    DiskWrite,
    Drbd,
    DrbdRole,
    Event,
    LinkChange,
    PoweredOff,
    Reply,
    Request,
    ScenarioBegin,
    View,
)
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement, Outage, Phase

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
    """The time during which a fault was active. ``healed`` is false if it lasted to the end of the log."""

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


def is_flagged(result: CheckResult) -> bool:
    """Return whether the timeline marks ``result``: it did not pass, or is an expected violation."""
    return not result.found_nothing or result.is_expected_violation


def window_of(events: Sequence[Event], judgement: Judgement) -> Window:
    """Return the part of the sorted ``events`` to show.

    A short log is shown in full. A long one is shown from 5 s before the first fault to 5 s after the last recovery.
    Violations and incidents are always included.
    """
    if not events:
        return Window(0, 0, SECOND, SECOND)
    zero, end = events[0].t_ns, max(events[-1].t_ns, events[0].t_ns + SECOND)
    moments = [event.t_ns for event in events if event.kind.startswith("fault.")]
    for incident in judgement.incidents:
        moments += [incident.start_ns, end if incident.end_ns is None else incident.end_ns]
    moments += [result.at_ns for result in judgement.results if result.at_ns is not None and is_flagged(result)]
    if not moments or end - zero <= LONG_LOG_S * SECOND:
        return Window(zero, zero, end, end)
    margin = int(MARGIN_S * SECOND)
    shown_end = min(end, max(moments) + margin)
    start = min(max(zero, min(moments) - margin), shown_end - SECOND)
    return Window(zero, start, shown_end, end)


def scenario_of(events: Iterable[Event]) -> ScenarioBegin:
    """Return the event that begins the scenario, or an empty one."""
    return next((event for event in events if isinstance(event, ScenarioBegin)), ScenarioBegin())


def phase_times(outage: Outage) -> Iterator[tuple[Phase, int, int]]:
    """Yield (phase, start, end) for each phase of ``outage``. A degraded period is longer than its downtime."""
    end_ns = outage.start_ns
    for phase in outage.phases:
        start_ns, end_ns = end_ns, end_ns + round(phase.seconds / outage.failed_share * SECOND)
        yield phase, start_ns, end_ns


def _labelled(history: History, changes: Iterable[tuple[int, str, str]], until_ns: int = FOREVER) -> list[Span]:
    """Return a span from each of the ``changes`` (time, state, label) to the next. The state "" is not shown."""
    distinct = [next(same) for _, same in groupby(changes, lambda change: change[1:])]
    return [
        # A state that begins with the very last event must still be visible.
        Span(start_ns, min(end_ns, max(history.log_end_ns, start_ns + 1)), state, label)
        for (start_ns, state, label), (end_ns, _, _) in pairwise([*distinct, (until_ns, "", "")])
        if state and end_ns > start_ns
    ]


def _shown(history: History, span: intervals.Span, state: str, label: str = "") -> list[Span]:
    return _labelled(history, [(span.start_ns, state, label)], span.end_ns)


def power_spans(history: History, node: str) -> list[Span]:
    """Return the "on", "paused" and "off" spans of ``node``. The label of an "off" span gives the reason."""
    spans = []
    for held in history.held(POWER, node):
        state, event = str(held.value), held.start.event
        label = event.description if isinstance(event, PoweredOff) else state
        spans += _shown(history, held.span, state, "" if state == ON else label)
    return spans


def link_spans(history: History, node: str) -> list[Span]:
    """Return the "cut" spans in which any link of ``node`` was down. The label names the networks."""
    changes = history.of(LinkChange, node)
    cuts = {name: history.cable_cuts(node, name) for name in dict.fromkeys(change.network for change in changes)}

    def state_at(ns: int) -> tuple[int, str, str]:
        names = ", ".join(name for name, spans in cuts.items() if any(span.holds_at(ns) for span in spans))
        return ns, names and "cut", f"{names} cut"

    return _labelled(history, (state_at(change.t_ns) for change in changes))


def quorum_spans(history: History, node: str) -> list[Span]:
    """Return the "quorate" and "inquorate" spans as ``node`` saw them. The label names the members."""
    spans = []
    for held in history.held(QUORUM, node):
        if held.value:
            views = history.of(View, node, held.span)
            changes = ((view.t_ns, "quorate", " ".join(sorted(view.members))) for view in views)
            spans += _labelled(history, changes, held.span.end_ns)
        else:
            spans += _shown(history, held.span, "inquorate", "no quorum")
    return spans


def resource_spans(history: History, node: str, key: Key) -> list[Span]:
    """Return the "yes" spans in which ``node`` held a resource. ARP stands in for an address that no agent reported."""
    if key[0] == "address" and not any(event.ip == key[1] for event in history.of(Address)):
        packets = (event for event in history.of(ArpSeen) if event.ip == key[1])
        return _labelled(history, ((event.t_ns, "yes" if event.node == node else "", "") for event in packets))
    return [span for held in history.held(key, node) for span in _shown(history, held.span, "yes")]


def replicas(history: History) -> list[str]:
    """Return the DRBD resources in the log."""
    return list(dict.fromkeys(event.resource for event in history.of(DrbdRole)))


def drbd_spans(history: History, node: str, resource: str) -> list[Span]:
    """Return the "primary", "secondary" and "behind" (not up to date) spans that the replica on ``node`` reported.

    The label also shows when the replica is not connected.
    """
    changes, role, disk, connection = [], "", "", ""
    events = history.events_of("drbd.role", "drbd.connection", "drbd.disk", "agent.start", "power.off")
    for event in (event for event in events if event.node == node):
        if not isinstance(event, Drbd):
            role = disk = connection = ""
        elif event.resource == resource:
            role, disk, connection = event.role or role, event.disk or disk, event.connection or connection
        state = {"Primary": "primary", "Secondary": "secondary" if disk == "UpToDate" else "behind"}.get(role, "")
        unusual = (value for value in (disk, connection) if value not in ("UpToDate", "Connected", "Unconfigured", ""))
        changes.append((event.t_ns, state, ", ".join([role.lower(), *unusual])))
    return _labelled(history, changes)


def write_spans(events: Sequence[Event], node: str, lun: object) -> list[Span]:
    """Return the "yes" spans in which ``node`` wrote to ``lun``. The label is the number of writes.

    Writes at most ``WRITES_APART_S`` apart form one span.
    """
    spans: list[Span] = []
    count = 0
    for event in events:
        if not isinstance(event, DiskWrite) or event.node != node or event.lun != lun:
            continue
        start, number = event.t_ns - event.late_ns, event.count
        if spans and start - spans[-1].end_ns <= WRITES_APART_S * SECOND:
            start, count = spans.pop().start_ns, count + number
        else:
            count = number
        spans.append(Span(start, event.t_ns, "yes", str(count)))
    return spans


def request_time_ns(request: Request) -> int:
    """Return where a request is drawn: a good one when its reply arrived, and a failed one when it was sent."""
    return request.t_ns if request.ok else request.sent_ns


def answering_spans(events: Sequence[Event], service: str) -> list[Span]:
    """Return spans whose state is the node that sent the good replies of ``service``.

    A span ends with the node's last reply before a failed request, a silence or a reply from another node.
    """
    replies = (event for event in events if isinstance(event, Reply) and event.service == service)
    spans: list[Span] = []
    previous = None
    for reply in sorted(replies, key=request_time_ns):
        sender = str(reply.sender or "?") if reply.ok else None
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
        if check not in flagged:
            continue
        for key in keys:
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


def fault_spans(history: History) -> list[FaultSpan]:
    """Return a span for each fault, in the order in which they began."""
    return [
        FaultSpan(
            record.begin.fault,
            tuple(record.begin.targets),
            record.span.start_ns,
            history.logged(record.span).end_ns,
            record.span.end_ns < FOREVER,
            "NOT HEALED" if record.unhealed else "NOT CONFIRMED" if record.unconfirmed else "",
        )
        for record in fault_records(history)
    ]


def services_in_log(events: Iterable[Event], topology: Topology) -> list[str]:
    """Return the services that get a client lane: those of the topology, then any others with replies in the log."""
    seen = [str(event.service) for event in events if isinstance(event, Reply)]
    return list(dict.fromkeys([*topology.services, *seen]))


def resource_lanes(topology: Topology) -> dict[Key, str]:
    """Return the lane's name for the leader, and each mount, address and port."""
    names = {"leader": "leader", "mount": "mount", "address": "VIP", "listen": "port"}
    keys = all_resource_keys(topology)
    return {key: f"{name} {key[1]}".strip() for kind, name in names.items() for key in keys if key[0] == kind}


def shown_nodes(events: Sequence[Event], topology: Topology) -> list[tuple[str, bool]]:
    """Return (name, is a cluster member) for each node that gets lanes.

    Other machines, such as a storage host, are shown only if something happened to them.
    """
    affected = {
        event.node for event in events if event.kind in ("power.off", "power.paused", "power.resumed", "link.down")
    }
    return [
        (name, node.role == "cluster")
        for name, node in topology.nodes.items()
        if node.role == "cluster" or name in affected
    ]
