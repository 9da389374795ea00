"""Invariant: a service that is required to run is back within its failover budget.

The budget is the longest outage that the topology allows after a fault. A service is exempt while the active faults
leave too little of the cluster to run it. ``timeline`` is the combined impact of those faults over time, and
``Outage.plus_minus`` is the error bound of an outage in seconds.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, replace

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import TRUSTED_LATE_NS, Tally
from fenceline.judge.exemptions.causes import Causes
from fenceline.judge.exemptions.expected_outages import expected_outages, unexpected_outages
from fenceline.judge.exemptions.host_load import NEGLIGIBLE_S, host_delay_s
from fenceline.judge.exemptions.survivability import (
    affects_service,
    exemption_reason,
    legitimate_victims,
    spans_nodes,
    surviving_partitions,
)
from fenceline.judge.invariants.partial_outages import judge_partial_outages
from fenceline.judge.invariants.unexplained_outages import judge_each_node, judge_unexplained_outages
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records, serves_clients
from fenceline.judge.timeline.history import OFF, ON, POWER_CUT_ACTIONS, History, node_of, slowdown
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline, impairments_during
from fenceline.judge.timeline.node_losses import fencing_outcome
from fenceline.judge.timeline.outages import exceeds_client_outages, outages, write_outages
from fenceline.judge.timeline.ownership import first_owned_ns, interruptions, ownership_keys, was_interrupted
from fenceline.judge.timeline.requests import LONG_GAP_NS, availability_requests
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Outage, Verdict

#: If the last request to a service ended longer than this before the end, its final state is unknown.
_FRESH_NS = 2 * SECOND
#: The harness waits this much longer than the budget, so that no error bound leaves the result open.
BUDGET_MARGIN_NS = SECOND // 2


@invariant(
    "liveness at the end",
    order=230,
    violated_when=(
        "A service was down for longer than its `failover_budget` (plus any delay that the active faults declare), "
        "although enough of the cluster was left to run it. Outages after the same fault share one budget. Outages "
        "that no fault explains may last only 2 s in total. A service also counts as down while it acknowledges no "
        "writes, while no node runs all of its resources, and while it keeps failing a share of the requests. "
        "Despite the name, this applies to the whole run, not only to its end."
    ),
)
def liveness(history: History) -> CheckResult:
    """Check that every outage was within its service's budget, and that every service answered at the end.

    The budget is ``failover_budget`` plus the delay that the active faults declare. It also applies to times when no
    write of a client was acknowledged. A service is exempt while too little of the cluster is left to run it, and the
    result then says so. An outage that the scenario expects is exempt from the first fault until the cluster has
    recovered.

    When an exemption ends, the service gets time to recover (see ``_recovery_s``), plus the budget. All outages
    between one fault (or healing) and the next share one budget. A fault without impact does not start a new budget.
    """
    tally = Tally("liveness at the end")
    client_outages, unacknowledged, unowned = outages(history), write_outages(history), ownership_outages(history)
    expected = expected_outages(history)
    timeline, causes = impairment_timeline(history), Causes(history)
    notes = []
    for name, service in history.topology.services.items():
        if not serves_clients(service):
            notes += _judge_unprobed(history, tally, name, unowned, timeline)
            continue
        required = unexpected_outages(history, (outage for outage in client_outages if outage.service == name))
        if name in expected:
            notes.append(f"the outage of {name} is expected" + (f" ({expected[name]})" if expected[name] else ""))
            if not required:
                continue
        exemptions = [
            exemption for outage in required if (exemption := _judge_outage(history, tally, outage, timeline))
        ]
        notes += [f"{name} is exempt: {exemption}" for exemption in dict.fromkeys(exemptions)]
        _judge_incidents(history, tally, required, timeline)
        judge_unexplained_outages(history, tally, required, causes, timeline, slowdown(history))
        for outage in unexpected_outages(history, (outage for outage in unacknowledged if outage.service == name)):
            _judge_outage(history, tally, outage, timeline, "acknowledged no record")
        for outage in unexpected_outages(history, (outage for outage in unowned if outage.service == name)):
            _judge_outage(history, tally, outage, timeline, "was fully running on no node")
        if service.active == "all" and name not in expected:
            judge_each_node(history, tally, name, causes, slowdown(history))
        if name not in expected:
            judge_partial_outages(history, tally, name, timeline, slowdown(history))
        _judge_final_state(history, tally, name)
        longest = max((outage.seconds for outage in required), default=None)
        if longest is None:
            notes.append(f"{name} had no outage")
        elif not exemptions:
            notes.append(f"{name} was back within {longest:.3f} s, budget {service.failover_budget:g} s")
    return tally.result("; ".join(notes) or "there is no service that clients can probe")


def ownership_outages(history: History) -> list[Outage]:
    """Return the times since the cluster was ready in which no node ran all resources of a service.

    These are the outages of a service that no client can probe, such as a file system and an address without a managed
    application. For other services, such a time counts only if clients were answered while a node was seen to run just
    some of the resources. That can happen because clients probe only one of a service's addresses.
    """
    result = []
    for name, service in history.topology.services.items():
        if service.active != "one" or not ownership_keys(history, name):
            continue
        ready_ns, since_ns = history.ready_ns() or history.start_ns, first_owned_ns(history, name)
        gaps: list[tuple[int, int | None, str | None, str | None]] = (
            [(ready_ns, since_ns, None, None)] if since_ns != ready_ns else []
        )
        gaps += [
            (interruption.begin_ns, interruption.end_ns, interruption.old_owner, interruption.new_owner)
            for interruption in interruptions(history, name)
        ]
        for begin_ns, until_ns, old, new in gaps:
            end_ns = history.end_ns if until_ns is None else until_ns
            outage = Outage(
                name,
                begin_ns,
                until_ns,
                (end_ns - begin_ns) / SECOND,
                2 * TRUSTED_LATE_NS / SECOND,
                owner_before=old,
                owner_after=new,
            )
            if begin_ns < end_ns and (
                not serves_clients(service)
                or (exceeds_client_outages(history, outage) and _was_partly_running(history, name, end_ns))
            ):
                result.append(outage)
    return result


def _was_partly_running(history: History, name: str, end_ns: int) -> bool:
    """Return whether a running node held a resource of the service until ``end_ns``, so that the rest was missing."""
    return any(
        held.start.latest_ns < end_ns
        and (held.end is None or held.end.latest_ns >= end_ns)
        and history.power_at(held.node, end_ns - 1) == ON
        for key in ownership_keys(history, name)
        for held in history.facts.get(key, ())
    )


def _judge_unprobed(
    history: History, tally: Tally, name: str, incomplete: list[Outage], timeline: list[tuple[int, Impairment]]
) -> list[str]:
    """Judge the outages of the service ``name``, which no client can probe, and return notes for the result's text."""
    required = unexpected_outages(history, (outage for outage in incomplete if outage.service == name))
    exemptions = [
        exemption
        for outage in required
        if (exemption := _judge_outage(history, tally, outage, timeline, "was on no node"))
    ]
    if exemptions:
        return [f"{name} is exempt: {exemption}" for exemption in dict.fromkeys(exemptions)]
    if not required:
        return []
    return [
        f"{name}, which no client can probe, was on a node again within "
        f"{max(outage.seconds for outage in required):.3f} s, budget "
        f"{history.topology.services[name].failover_budget:g} s"
    ]


def _judge_outage(
    history: History, tally: Tally, outage: Outage, timeline: list[tuple[int, Impairment]], symptom: str = "was down"
) -> str | None:
    """Judge one outage, and return the reason for its exemption if it has one.

    ``symptom`` describes the outage in the result's text, such as "was down".
    """
    end_ns = outage.end_ns or history.end_ns
    spans = list(_exemption_spans(history, outage, end_ns, timeline))
    first_exemption = next((exemption for _, _, exemption in spans if exemption), None)
    for index, (begin_ns, until_ns, exemption) in enumerate(spans):
        if exemption:
            continue
        is_last = index == len(spans) - 1
        limit_s = _limit_s(history, outage, begin_ns if index else None, timeline)
        _judge_span(history, tally, outage, begin_ns, until_ns, limit_s, is_last, symptom)
    return first_exemption


def outage_deadline_ns(history: History, outage: Outage, timeline: list[tuple[int, Impairment]]) -> int | None:
    """Return when an ongoing ``outage`` has certainly used up its budget, or None while it is exempt."""
    spans = list(_exemption_spans(history, outage, outage.end_ns or history.end_ns, timeline))
    begin_ns, _, exemption = spans[-1]
    if exemption:
        return None
    limit_s = _limit_s(history, outage, begin_ns if len(spans) > 1 else None, timeline)
    return begin_ns + round((limit_s + outage.plus_minus) * SECOND) + BUDGET_MARGIN_NS


def _limit_s(
    history: History, outage: Outage, exempt_until_ns: int | None, timeline: list[tuple[int, Impairment]]
) -> float:
    """Return how long a span of ``outage`` may last. After an exemption, the cluster also gets time to recover."""
    budget_s = history.topology.services[outage.service].failover_budget + _declared_delay_s(
        outage, outage.end_ns or history.end_ns, timeline
    )
    return budget_s if exempt_until_ns is None else budget_s + _recovery_s(history, outage, exempt_until_ns, timeline)


def _unfenced_remark(history: History, outage: Outage, until_ns: int) -> str:
    """Return a remark for the result if the cluster lost the service's owner and never fenced it, or else ""."""
    topology, node = history.topology, outage.owner_before
    if topology.fencing.method == "none" or node not in topology.service_nodes:
        return ""
    quorate_views = (event for event in history.by_kind.get("quorum", ()) if event.data.get("quorate"))
    was_lost = any(
        event.node != node
        and node not in (event.data.get("members") or ())
        and outage.start_ns <= event.t_ns <= until_ns
        for event in quorate_views
    )
    is_fenced, refused = fencing_outcome(history, node, outage.start_ns, until_ns)
    return f"; its owner {node} was lost and never fenced{refused}" if was_lost and not is_fenced else ""


def _judge_span(
    history: History,
    tally: Tally,
    outage: Outage,
    begin_ns: int,
    until_ns: int,
    limit_s: float,
    is_last: bool,
    symptom: str,
) -> None:
    seconds = (until_ns - begin_ns) / SECOND
    is_open = outage.end_ns is None and is_last
    subject = f"{outage.service} {symptom} from {history.at(begin_ns)}"
    until = "to the end" if is_open else f"to {history.at(until_ns)}"
    delay_s = host_delay_s(history.events_of("host.waited"), begin_ns, until_ns)
    if seconds - outage.plus_minus - delay_s > limit_s:
        host = f"; the host caused {delay_s:.1f} s of delay" if delay_s >= NEGLIGIBLE_S else ""
        tally.add(
            Verdict.FAIL,
            begin_ns,
            f"{subject} {until}: {seconds:.3f} s, budget {limit_s:g} s{host}"
            f"{_unfenced_remark(history, outage, until_ns)}",
        )
    elif seconds - outage.plus_minus > limit_s:
        tally.add(
            Verdict.UNKNOWN,
            begin_ns,
            f"{subject} {until}: {seconds:.3f} s, budget {limit_s:g} s; but machines waited {delay_s:.1f} s for a "
            "host CPU",
        )
    elif is_open:
        tally.add(
            Verdict.UNKNOWN,
            begin_ns,
            f"{subject} to the end; the log ends after {seconds:.3f} s, before its budget of {limit_s:g} s was used up",
        )
    elif seconds > limit_s:
        tally.add(
            Verdict.UNKNOWN,
            begin_ns,
            f"{subject} for {seconds:.3f} s, budget {limit_s:g} s, which is within the error bound of "
            f"{outage.plus_minus:.3f} s",
        )


def _judge_incidents(
    history: History, tally: Tally, required: list[Outage], timeline: list[tuple[int, Impairment]]
) -> None:
    """Check that the outages after one fault are within one budget in total, because clients see a single incident."""
    harmless = {record.id for record in fault_records(history) if record.impact == Impact()}
    incident_starts = sorted(
        {
            event.t_ns
            for event in history.events_of("fault.begin", "fault.healed")
            if str(event.data.get("id")) not in harmless
        }
    )
    incidents: dict[int, list[Outage]] = defaultdict(list)
    for outage in required:
        end_ns = outage.end_ns or history.end_ns
        if not any(exemption for _, _, exemption in _exemption_spans(history, outage, end_ns, timeline)):
            # An outage starts at the last good reply, which precedes the fault.
            incidents[bisect_right(incident_starts, outage.start_ns + LONG_GAP_NS)].append(outage)
    for incident in incidents.values():
        first, last = incident[0], incident[-1]
        seconds = sum(outage.seconds for outage in incident)
        error = sum(outage.plus_minus for outage in incident)
        limit_s = history.topology.services[first.service].failover_budget + max(
            _declared_delay_s(outage, outage.end_ns or history.end_ns, timeline) for outage in incident
        )
        if len(incident) < 2 or seconds <= limit_s:
            continue
        delay_s = sum(
            host_delay_s(history.events_of("host.waited"), outage.start_ns, outage.end_ns or history.end_ns)
            for outage in incident
        )
        host = f"; the host caused {delay_s:.1f} s of delay" if delay_s >= NEGLIGIBLE_S else ""
        tally.add(
            Verdict.FAIL if seconds - error - delay_s > limit_s else Verdict.UNKNOWN,
            first.start_ns,
            f"{first.service} was down {len(incident)} times from {history.at(first.start_ns)} to "
            f"{history.at(last.end_ns or history.end_ns)}, after one fault: {seconds:.3f} s in total (error "
            f"{error:.3f} s), budget {limit_s:g} s{host}",
        )


def _exemption_spans(
    history: History,
    outage: Outage,
    end_ns: int,
    timeline: list[tuple[int, Impairment]],
) -> Iterable[tuple[int, int, str | None]]:
    """Split the outage wherever an exemption begins or ends. Yield (start, end, exemption or None)."""
    tracker = _ExemptionTracker(
        history.topology,
        outage,
        was_interrupted(history, outage.service, outage.start_ns, end_ns),
        _unclean_nodes(history, outage.start_ns, end_ns),
    )
    (_, initial), *later = impairments_during(timeline, outage.start_ns, end_ns)
    begin_ns, current = outage.start_ns, tracker.reason(initial)
    for at_ns, impairment in later:
        exemption = tracker.reason(impairment)
        if (exemption is None) != (current is None):
            yield begin_ns, at_ns, current
            begin_ns, current = at_ns, exemption
    yield begin_ns, end_ns, current


def _declared_delay_s(outage: Outage, end_ns: int, timeline: list[tuple[int, Impairment]]) -> float:
    """Return the largest delay that was declared by the faults active during the outage."""
    return max(impairment.impact.slower_s for _, impairment in impairments_during(timeline, outage.start_ns, end_ns))


@dataclass(slots=True)
class _ExemptionTracker:
    """Decides whether an outage is exempt, as the impairments during it are visited in order."""

    topology: Topology
    outage: Outage
    stopped: bool  # a resource of the service had stopped and must be started
    unclean: frozenset[str]  # the nodes that the cluster wanted to fence
    was_affected: bool = False  # a fault has affected the service's node since the outage began

    def reason(self, impairment: Impairment) -> str | None:
        """Return why the service is not required to run under ``impairment``, or None if it is required."""
        name, topology = self.outage.service, self.topology
        owner = self.outage.owner_before
        nodes = topology.preferred_nodes(name) if owner is None or spans_nodes(topology, name) else [owner]
        victims = legitimate_victims(topology, impairment.damage_only)
        self.was_affected = self.was_affected or any(
            affects_service(topology, name, node, impairment.damage_only, victims) for node in nodes
        )
        # A victim that cannot be fenced blocks the cluster only if the cluster wants to fence it.
        impact = replace(impairment.impact, victims=impairment.impact.victims & self.unclean)
        exemption = exemption_reason(topology, name, impact, stays_in_place=not (self.was_affected or self.stopped))
        is_unmanaged = name in impairment.impact.unmanaged or any(
            (name, node) in impairment.impact.unmanaged_on for node in nodes
        )
        if exemption is None and self.was_affected and is_unmanaged:
            exemption = "it was unmanaged"
        return (
            f"{exemption} (active faults: {', '.join(impairment.faults)})"
            if exemption and impairment.faults
            else exemption
        )


def _unclean_nodes(history: History, begin_ns: int, end_ns: int) -> frozenset[str]:
    """Return the nodes that the cluster wanted to fence during the span, or earlier without having done so.

    Return all nodes if the stack does not report unclean nodes.
    """
    if "unclean.watch" not in history.by_kind:
        return frozenset(history.topology.service_nodes)
    unclean: set[str] = set()
    for event in history.events_of("unclean", "bmc.request", "power.off"):
        if event.t_ns - event.late_ns > end_ns:
            continue
        if event.kind == "power.off" and event.t_ns <= begin_ns:
            unclean.discard(event.node)
        elif event.kind == "unclean":
            unclean.add(event.data["target"])
        elif event.kind == "bmc.request" and event.data.get("action") in POWER_CUT_ACTIONS:
            unclean.add(node_of(event))
    return frozenset(unclean)


def _recovery_s(
    history: History, outage: Outage, exempt_until_ns: int, timeline: list[tuple[int, Impairment]]
) -> float:
    """Return the time that the cluster gets in addition to the budget after an exemption has ended.

    Operations that were started in vain must time out first: a monitor and a stop, or the fencing of a node that could
    not be fenced. If quorum was lost, that time starts when quorum is back, and the total is capped at
    ``form_deadline``. If a storage host was off, the cluster gets ``form_deadline`` (the exemption already covers the
    boot). A storage host that only hung continues where it was, and adds no time.
    """
    topology = history.topology
    impacts = [
        impairment.impact
        for _, impairment in impairments_during(timeline, outage.start_ns, outage.end_ns or history.end_ns)
    ]
    hosts, scale = set(topology.nodes_with("storage")), slowdown(history)
    deadline_s = topology.form_deadline * scale
    if any(hosts & (impact.lost | impact.left) for impact in impacts) and any(
        off.value == OFF
        and off.start.latest_ns < (outage.end_ns or history.end_ns)
        and (off.end is None or off.end.latest_ns > outage.start_ns)
        for host in hosts
        for off in history.power.get(host, ())
    ):
        return deadline_s
    timeout_s = scale * max(
        common_impacts.MONITOR_TIMEOUT_S + topology.stack.action_timeout_s,
        topology.fencing.timeout * len(topology.fencing.effective_levels),
    )
    if all(surviving_partitions(topology, impact) for impact in impacts):
        return timeout_s
    formed_ns = history.first_quorate_ns(exempt_until_ns)
    return min(
        deadline_s, ((history.log_end_ns if formed_ns is None else formed_ns) - exempt_until_ns) / SECOND + timeout_s
    )


def _judge_final_state(history: History, tally: Tally, service: str) -> None:
    requests = availability_requests(history, service)
    last_ns = max((request.t_ns for request in requests), default=history.start_ns)
    if history.end_ns - last_ns > _FRESH_NS:
        tally.add(
            Verdict.UNKNOWN,
            last_ns,
            f"it is unknown whether {service} answered at the end: the last request ended at {history.at(last_ns)}, "
            f"{(history.end_ns - last_ns) / SECOND:.1f} s earlier",
        )
