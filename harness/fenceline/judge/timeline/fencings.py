"""The fencings in a log: requests to fence devices, their replies, and the effect on the machine or its disks."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import ALWAYS, History, first, first_ns, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.node_states import OFF
from fenceline.model.event import (
    ConsideredFenced,
    DeviceReply,
    DeviceRequest,
    DiskWrite,
    Event,
    NodeEvent,
    Power,
    PoweredOff,
    ScsiKey,
    is_fencing,
)
from fenceline.model.evidence import Evidence, available_evidence
from fenceline.model.topology import Topology

#: The power may be seen to go off this long before or after a fence device reports it: different threads record them.
DEVICE_TOLERANCE_NS = SECOND


@dataclass(frozen=True, slots=True)
class Fencing:
    """The fencing of ``node``, first requested at ``requested_ns`` and effective at ``at_ns``.

    ``was_off`` is true if the node was already off, so that the device only had to confirm it.
    """

    node: str
    at_ns: int
    requested_ns: int
    events: tuple[Event, ...]
    was_off: bool = False

    @property
    def was_requested(self) -> bool:
        """Whether a request to a fence device or a poison pill was seen before the node stopped."""
        return len(self.events) > 1

    @property
    def span(self) -> Span:
        """The time from the first request to the effect."""
        return Span(self.requested_ns, self.at_ns)


def fencing_within_s(topology: Topology) -> float:
    """Return how many seconds after its cause has ended a fencing may still occur.

    The cluster may detect the cause at the last moment, and each fence device may use its full timeout.
    """
    fencing = topology.fencing
    devices_s = fencing.timeout * max(1, len(fencing.effective_levels))
    return 2 * topology.stack.member_timeout_s + devices_s + fencing.max_delay_s


def cut_requests(history: History, node: str | None = None, during: Span = ALWAYS) -> list[DeviceRequest]:
    """Return the requests to cut the power of ``node``, or of any node."""
    return [request for request in history.of(DeviceRequest, node, during) if request.cuts_power]


def cut_replies(history: History, node: str | None = None, during: Span = ALWAYS, ok: bool = True) -> list[DeviceReply]:
    """Return the replies to such requests that report success, or with ``ok=False`` those that report failure."""
    return [reply for reply in history.of(DeviceReply, node, during) if reply.cuts_power and reply.ok == ok]


def fencing_events(history: History, node: str | None = None, during: Span = ALWAYS) -> list[NodeEvent]:
    """Return the events in which ``node``, or any node, lost its power or its disks to a fencing.

    A fencing that involved several devices or disks is represented by its first event.
    """
    return [event for event in _all_fencing_events(history) if node in (None, event.node) and event.t_ns in during]


@once_per_run
def _all_fencing_events(history: History) -> list[NodeEvent]:
    events: list[NodeEvent] = []
    key_removed_ns: dict[str, int] = {}
    timeout_ns = to_ns(history.topology.fencing.timeout)
    for event in history.events_of("power.off", "scsi.key"):
        if isinstance(event, ScsiKey) and event.registered:
            key_removed_ns.pop(event.node, None)
        elif isinstance(event, ScsiKey) and event.preempted and event.node not in key_removed_ns:
            key_removed_ns[event.node] = event.t_ns
            events.append(event)
        elif isinstance(event, PoweredOff) and is_fencing(event):
            since_ns = key_removed_ns.get(event.node)
            if since_ns is None or event.t_ns - since_ns > timeout_ns:
                events.append(event)
    return events


@once_per_run
def fencings(history: History) -> list[Fencing]:
    """Return all fencings in the log, in time order."""
    result = []
    for event in fencing_events(history):
        request = _first_request(history, event) if isinstance(event, PoweredOff) else None
        events = (request, event) if request else (event,)
        result.append(Fencing(event.node, event.t_ns, events[0].t_ns, events))
    timeout_ns = to_ns(history.topology.fencing.timeout)
    for reply in cut_replies(history):
        spans = (fencing.span for fencing in result if fencing.node == reply.node)
        if not any(reply.t_ns in span.widened(DEVICE_TOLERANCE_NS, timeout_ns) for span in spans):
            result.append(Fencing(reply.node, reply.t_ns, reply.t_ns, (reply,), was_off=True))
    return sorted(result, key=lambda fencing: fencing.at_ns)


def stop_confirmed_by(history: History, report: ConsideredFenced | DeviceReply) -> PoweredOff | None:
    """Return the earlier loss of power, if ``report`` is that of the fencing of a node that was off already."""
    if isinstance(report, ConsideredFenced):
        node, at_ns = report.target, report.t_ns
    elif report.ok and (report.cuts_power or report.action == "on"):
        # To reboot a node that is off, an agent only switches it on. It may be running before the reply.
        node, at_ns = report.node, (history.last(DeviceRequest, report.node, report.t_ns) or report).t_ns
    else:
        return None
    last = history.last(Power, node, at_ns - 1)
    return last if isinstance(last, PoweredOff) and not is_fencing(last) else None


def fenced_nodes(history: History) -> list[tuple[int, str]]:
    """Return (time, node) for each fencing, in order. A node that was off already counts once while it stays off."""
    confirmed: dict[tuple[str, int], int] = {}
    for report in history.events_of("fenced", "bmc.done"):
        if isinstance(report, ConsideredFenced | DeviceReply) and (stop := stop_confirmed_by(history, report)):
            confirmed.setdefault((stop.node, stop.t_ns), report.t_ns)
    found_off = ((at_ns, node) for (node, _), at_ns in confirmed.items())
    return sorted([*((event.t_ns, event.node) for event in fencing_events(history)), *found_off])


def _first_request(history: History, cut: PoweredOff) -> Event | None:
    """Return the first request that led to ``cut``, since the last boot and within the fencing timeout.

    For a node that SBD reset, return the last poison pill that another node wrote.
    """
    fencing = history.topology.fencing
    if fencing.sbd is not None and cut.why == "sysrq":
        return first(poison_pills(history, cut.node, Span(cut.t_ns - to_ns(fencing.sbd.message_wait), cut.t_ns))[::-1])
    boots = history.boots(cut.node, Span(end_ns=cut.t_ns - 1))
    since_ns = max([cut.t_ns - to_ns(fencing.timeout), *(boot.t_ns for boot in boots)])
    return first(cut_requests(history, cut.node, Span(since_ns, cut.t_ns)))


def poison_pills(history: History, node: str, during: Span) -> list[DiskWrite]:
    """Return the writes to an SBD device by nodes other than ``node``.

    When it starts, sbd clears its own slot. That is no pill: nobody is fenced before a new cluster has its first DC.
    """
    luns = history.topology.fencing.required_sbd.luns
    elected_ns = first_ns(decision for decision in history.decisions if decision.kind == "dc.elected")
    writes = history.of(DiskWrite, during=during & Span(elected_ns) if elected_ns < history.ready_ns else during)
    return [write for write in writes if write.node != node and write.lun in luns]


def fencing_outcome(history: History, node: str, during: Span) -> tuple[bool, str]:
    """Return whether the cluster can consider ``node`` fenced within the span, and a remark on any last refusal.

    A fence agent accepts a node that is already off. But a device may refuse to power-cycle such a node.
    """
    refusals = cut_replies(history, node, during, ok=False)
    was_found_off = not refusals and _was_confirmed_off(history, node, during)
    is_fenced = bool(fencing_events(history, node, during) or cut_replies(history, node, during) or was_found_off)
    return is_fenced, "" if is_fenced or not refusals else f': its fence device replied "{refusals[-1].error}"'


def _was_confirmed_off(history: History, node: str, during: Span) -> bool:
    """Return whether a fencing found ``node`` off. The device's monitor sends the same query, and fences nothing."""
    queries = (reply for reply in history.of(DeviceReply, node, during) if reply.ok and reply.action == "status")
    off_ns = first_ns(query for query in queries if history.power_at(node, query.t_ns) == OFF)
    if Evidence.FENCE_DEVICES not in available_evidence(history.topology):
        off_ns = min((off.span.start_ns for off in history.off(node) if off.span.touches(during)), default=FOREVER)
    if not history.has("unclean.watch"):  # the stack's log is not followed
        return off_ns < FOREVER
    return any(claim.target == node for claim in history.of(ConsideredFenced, during=during & Span(off_ns)))


def describe_fencing(history: History, fencing: Fencing) -> str:
    """Describe ``fencing`` for a message."""
    return f"{fencing.node} was fenced at {history.at(fencing.at_ns)}"


def describe_request(history: History, request: DeviceRequest) -> str:
    """Describe a request to a fence device for a message."""
    at = history.at(request.t_ns)
    return f'{request.sender} asked the fence device of {request.node} for "{request.action}" at {at}'


def describe_shutdown(history: History, stop: PoweredOff, again: bool = False) -> str:
    """Describe a reboot or shutdown from inside a machine for a message."""
    verb = "rebooted" if stop.why == "reboot" else "shut down"
    return f"{stop.node} {verb} by itself {'again ' if again else ''}at {history.at(stop.t_ns)}"
