"""What is still open in a log that goes on: an outage, a fencing, a fault that can't have shown yet.

Each matter is due at a moment that follows from the topology. Who plays waits for it before the log is closed; a matter
that is past its moment is none: then the checks have all that they need to decide. Times in ns of the host's
CLOCK_MONOTONIC.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import reduce
from operator import or_

from fenceline.core.clock import SECOND
from fenceline.judge.agreed import expected_outages, owed
from fenceline.judge.announcements import awaited
from fenceline.judge.exemptions.survivability import partition_victims, has_quorum, exemption_reason, unfenceable_nodes
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.failback import staying
from fenceline.judge.timeline.fault_records import FaultRecord, scheduled_end_ns, fault_records, serves_clients, targets_were_powered_off
from fenceline.judge.timeline.history import OFF, ON, History
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline
from fenceline.judge.liveness import apart, due_ns, slowdown
from fenceline.judge.timeline.outages import outages, write_outages
from fenceline.judge.remotes import CONNECTION_S
from fenceline.judge.timeline.requests import Request, availability_requests
from fenceline.judge.routed import still_away
from fenceline.judge.unfenced import unfenced
from fenceline.model.impact import Impact
from fenceline.model.event import Event
from fenceline.model.fencing import SBD
from fenceline.model.topology import Topology

#: What a client waits for an answer, and a little more (ns): a service that hangs shows by then.
SHOWN_NS = 3 * SECOND // 2
#: What the cluster software takes (s) from a lost node to its first act, beside its own timers.
_ACT_S = 2.0
#: What a guest takes (s) from its first instruction until its cluster software runs, and more on a busy host.
_BOOT_S = 20.0
#: What a node that hears nobody at its start waits (s) until it is the coordinator: Pacemaker's dc-deadtime.
_ALONE_S = 20.0
#: Events that may close a matter, or open one, beside good answers.
_TELLING = frozenset({"power.on", "power.off", "power.paused", "power.resumed", "bmc.request", "bmc.done", "quorum",
                      "mount", "address", "arp.sent", "listen", "agent.start", "fault.healed", "drbd.role",
                      "drbd.disk", "scsi.key"})


@dataclass(frozen=True, slots=True)
class Matter:
    """``what`` is open, in words, and worth waiting for until ``due_ns``, or until ``service`` answers."""

    what: str
    due_ns: int
    service: str | None = None


def open_matters(history: History, now_ns: int) -> list[Matter]:
    """What is open at ``now_ns``, the end of ``history``; empty where everything has settled."""
    impaired = impairment_timeline(history)[-1][1]
    records = _made(history)
    found = [*unshown_matters(history, now_ns), *_timed(history, records), *_returning(history, records),
             *_listening(history),
             *_unanswered(history, records, impaired), *_away(history),
             *_unreached(history, records, impaired.impact), *_unconnected(history, records, impaired.impact),
             *_unfenced(history),
             *(Matter(f"the return of {stay.service} to {stay.preferred}", stay.due_ns) for stay in staying(history)),
             *(Matter(f"the announcement of {ip} by {node}", due_ns) for ip, node, due_ns in awaited(history))]
    return [matter for matter in found if matter.due_ns > now_ns]


def unshown_matters(history: History, now_ns: int) -> list[Matter]:
    """What the faults so far may yet cause at ``now_ns``, and has not shown: before that the cluster is as it was."""
    found = [*_unshown(history, _made(history)), *_fencings(history, impairment_timeline(history)[-1][1]), *_stopped(history)]
    return [matter for matter in found if matter.due_ns > now_ns]


def _made(history: History) -> list[FaultRecord]:
    return [record for record in fault_records(history) if record.injected_ns is not None and not record.unconfirmed]


def tells(event: Event, matters: Collection[Matter]) -> bool:
    """Whether ``event`` may have closed one of ``matters``, or opened another one."""
    return event.kind in _TELLING or (event.kind in ("reply", "reply.routed", "append") and bool(event.data["ok"])
                                      and any(matter.service == event.data["service"] for matter in matters))


def detection_s(topology: Topology) -> float:
    """Within what time (s) the cluster of ``topology`` notices that a member is gone, and begins to act."""
    return topology.stack.detection_s + _ACT_S


def _timed(history: History, records: Iterable[FaultRecord]) -> Iterable[Matter]:
    """Faults that end by themselves, and have not."""
    for record in records:
        end_ns = scheduled_end_ns(record)
        if end_ns is not None and record.healed_ns is None and not targets_were_powered_off(history, record):
            yield Matter(f"{record.title}, which lasts {float(record.begin.data['lasts_s']):g} s", end_ns)


def _unshown(history: History, records: Iterable[FaultRecord]) -> Iterable[Matter]:
    """Faults so young that what they do can't have shown: who was lost is not yet missed, nor fenced."""
    topology = history.topology
    scale = slowdown(history)
    for record in records:
        since_ns, cost = record.injected_ns or 0, record.impact
        fenced = {node for node in topology.cluster_nodes if _was_fenced(history, node, since_ns)}
        gone = _gone(topology, cost, fenced)
        moves = cost.left | cost.unfit | {node for _, node in cost.unfit_for}
        if not (gone or moves or cost.disturbed or cost.stopped):
            continue
        waits = [SHOWN_NS] + [_fenced_by(topology, node, scale) for node in gone]
        if moves:
            waits.append(round(detection_s(topology) * scale * SECOND))
        yield Matter(f"{record.title}, which may not have shown yet", since_ns + max(waits))


def _gone(topology: Topology, cost: Impact, fenced: Collection[str]) -> frozenset[str]:
    """The members whom the cluster may have to make safe yet, for what a fault ``cost``, after it fenced ``fenced``.

    With them a split is decided: of two that don't hear each other, there is nothing to be done with the one that is
    left.
    """
    apart = partition_victims(topology, cost | Impact(lost=frozenset(fenced)))
    return frozenset(topology.service_nodes) & (cost.lost | cost.victims | apart) - frozenset(fenced)


def _fenced_by(topology: Topology, node: str, scale: float) -> int:
    """Within what time (ns) the fencing of ``node`` shows, if it comes."""
    seconds = detection_s(topology)
    fencing = topology.fencing
    if fencing.method != "none":
        seconds += fencing.delay.get(node, 0.0) + fencing.delay_max + fencing.priority_delay
    if SBD in fencing.devices and fencing.sbd is not None:
        seconds += fencing.sbd.message_wait  # nobody is seen to ask a device: the pill is read, or the watchdog fires
    return round(seconds * scale * SECOND)


def _was_fenced(history: History, node: str, since_ns: int) -> bool:
    return any(event.node == node and event.t_ns >= since_ns for event in history.fencing_events())


def _fencings(history: History, impaired: Impairment) -> Iterable[Matter]:
    """Fencing devices that were told to cut a node's power, which is on still."""
    timeout_ns = round(history.topology.fencing.timeout * slowdown(history) * SECOND)
    last: dict[str, Event] = {}
    for event in history.events_of("bmc.request", "bmc.done", "power.off"):
        if event.kind == "bmc.request" and event.data.get("action") in CUTTING:
            last[str(event.node)] = event
        elif event.kind == "power.off" or (event.data.get("action") in CUTTING and event.data.get("ok")):
            last.pop(str(event.node), None)
    out = unfenceable_nodes(history.topology, impaired.impact)
    for node, event in last.items():
        # one that doesn't work answers nobody: its node is not waited for
        if node not in out and history.power_at(node, history.log_end_ns) != OFF:
            yield Matter(f"the fencing of {node}", event.t_ns + timeout_ns)


def _unfenced(history: History) -> Iterable[Matter]:
    """Members that are missed by one that has to fence them, and has not yet."""
    for loss, _, until_ns in unfenced(history):
        yield Matter(f"the fencing of {loss.lost}, which {loss.survivor} misses", until_ns)


def _returning(history: History, records: Iterable[FaultRecord]) -> Iterable[Matter]:
    """Members that were fenced in a split that goes on, and have quorum alone as soon as they are back: they may fence
    who fenced them, for ever. Once that has begun there is nothing more to be seen."""
    topology, scale = history.topology, slowdown(history)
    if not topology.stack.on_corosync or topology.stack.quorum.wait_for_all or topology.fencing.action != "reboot":
        return
    cost = reduce(or_, (record.impact for record in records if record.healed_ns is None), Impact())
    apart = partition_victims(topology, cost)
    cuts = [event for event in history.fencing_events() if event.node in apart]
    if len(cuts) != 1 or not has_quorum(topology, cost, frozenset({str(cuts[0].node)})):
        return
    began = next((event.t_ns for event in history.by_kind.get("agent.start", ())
                  if event.node == cuts[0].node and event.t_ns > cuts[0].t_ns), None)
    since_ns = began or cuts[0].t_ns + round((topology.boot_time + _BOOT_S) * scale * SECOND)
    yield Matter(f"what {cuts[0].node} does when it is back, alone", since_ns + round(_ALONE_S * scale * SECOND)
                 + max(_fenced_by(topology, node, scale) for node in topology.cluster_nodes))


def _listening(history: History) -> Iterable[Matter]:
    """Directors that have begun again after a fault: each listens for three adverts, and may take the address then."""
    topology, first_ns = history.topology, history.first_fault_ns()
    if not topology.stack.moves_addresses_only or first_ns is None:
        return
    for node, spans in history.quorum.items():
        if len(spans) > 1 and spans[-1].value and (since_ns := spans[-1].start.latest_ns) > first_ns:
            yield Matter(f"what {node} does now that it is back",
                         since_ns + round(detection_s(topology) * slowdown(history) * SECOND))


def _unreached(history: History, records: Iterable[FaultRecord], cost: Impact) -> Iterable[Matter]:
    """Remote nodes whose connection has to move, to a member that does not reach them."""
    since_ns = max((record.injected_ns or 0 for record in records if record.ended_ns is None), default=0)
    for remote in sorted({remote for _, remote in cost.unreached}):
        out = cost.lost | cost.left | cost.unfit | {member for member, other in cost.unreached if other == remote}
        if out.issuperset(history.topology.cluster_nodes) and not _was_fenced(history, remote, since_ns):
            yield Matter(f"the connection to {remote}, which has to move",
                         since_ns + round(CONNECTION_S * slowdown(history) * SECOND))


def _unconnected(history: History, records: Iterable[FaultRecord], cost: Impact) -> Iterable[Matter]:
    """Remote nodes that are well, and to which no member that may have it has a connection, as the cluster told last:
    what keeps it from being made anew, a member's firewall for example, is known to no fault."""
    since_ns = max((record.injected_ns or 0 for record in records), default=0)
    told = history.by_kind.get("state", ())
    if not since_ns or not told or told[-1].t_ns <= since_ns:
        return
    for remote in history.topology.nodes_with("remote"):
        if (any(_is_connected(event, remote) for event in told) and not _is_connected(told[-1], remote)
                and remote not in cost.lost | cost.left and history.power_at(remote, history.log_end_ns) == ON
                and not _was_fenced(history, remote, since_ns)):
            yield Matter(f"the connection to {remote}, which nobody has who may",
                         since_ns + round(CONNECTION_S * slowdown(history) * SECOND))


def _is_connected(state: Event, remote: str) -> bool:
    """Whether a member has the connection to ``remote``, and is not to give it away: one in standby is."""
    leaving = {member["name"] for member in state.data.get("members", ()) if member["standby"]}
    return any(one["name"] == remote and one["active"] and not leaving.issuperset(one["nodes"])
               for one in state.data.get("resources", ()))


def _unanswered(history: History, records: Iterable[FaultRecord], impaired: Impairment) -> Iterable[Matter]:
    """Services whose node was lost to a fault in force, and which nobody who may serve has answered since."""
    out = impaired.impact.lost | impaired.impact.left | impaired.impact.unfit
    excused = expected_outages(history)
    for name, service in history.topology.services.items():
        if not serves_clients(service) or name in excused or exemption_reason(history.topology, name, impaired.impact):
            continue
        requests: list[Request] | None = None
        for record in records:
            if record.healed_ns is not None or record.injected_ns is None:
                continue
            requests = availability_requests(history, name) if requests is None else requests
            owner = _owner(history, name, requests, record.injected_ns)
            if owner not in record.impact.lost | record.impact.left:
                continue
            if not _is_answered(history, name, requests, record.injected_ns, out):
                seconds = service.failover_budget + impaired.impact.slower_s
                yield Matter(f"an answer of {name}, which {owner} had", record.injected_ns + round(seconds * SECOND),
                             name)


def _stopped(history: History) -> Iterable[Matter]:
    """Machines that have stopped so lately that a client of theirs may wait for its answer still."""
    excused = expected_outages(history)
    for event in history.events_of("power.off", "power.paused"):
        due_ns = event.t_ns + SHOWN_NS
        if due_ns <= history.log_end_ns:
            continue
        for name, service in history.topology.services.items():
            if not serves_clients(service) or name in excused:
                continue
            requests, out = availability_requests(history, name), frozenset({event.node})
            if (_owner(history, name, requests, event.t_ns) == event.node
                    and not _is_answered(history, name, requests, event.t_ns, out)):
                yield Matter(f"the end of {event.node}, which may not have shown yet", due_ns, name)


def _owner(history: History, name: str, requests: list[Request], ns: int) -> str | None:
    """Who served ``name`` just before ``ns``."""
    service = history.topology.services[name]
    if service.real_servers and service.vip is not None:
        return history.holder(("address", str(service.vip.address)), ns)
    return next((request.event.data.get("from") for request in reversed(requests)
                 if request.ok and request.t_ns <= ns), None)


def _is_answered(history: History, name: str, requests: list[Request], since_ns: int, out: frozenset[str]) -> bool:
    """Whether somebody who may serve has answered what was asked after ``since_ns``."""
    service = history.topology.services[name]
    if service.real_servers and service.vip is not None:
        director = history.holder(("address", str(service.vip.address)), history.log_end_ns)
        if director is None or director in out:
            return False
    return any(request.ok and not request.slow and request.sent_ns > since_ns
               and request.event.data.get("from") not in out for request in reversed(requests))


def _away(history: History) -> Iterable[Matter]:
    """Outages that have not ended, until their budget is used up."""
    when = impairment_timeline(history)
    for outage in owed(history, (*outages(history), *write_outages(history), *apart(history))):
        if outage.end_ns is None:
            due = due_ns(history, outage, when)
            if due is not None:
                yield Matter(f"{outage.service}, which does not answer", due, outage.service)
    for service, due in still_away(history):
        yield Matter(f"{service}, which does not answer clients behind a router", due, service)
