"""Outages that no fault explains. The failover budget does not apply to them."""

from __future__ import annotations

from fenceline.impacts.survivability import affects_service, coupled_services, legitimate_victims, spans_nodes
from fenceline.judge.check_results import Tally, judge_duration
from fenceline.judge.exemptions.scenario import declared_outage
from fenceline.judge.timeline.causes import Cause, causes_of, describe_unrelated
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import FOREVER, Ended, Span, to_ns
from fenceline.judge.timeline.obstacles import unsurvivable_times
from fenceline.judge.timeline.outages import service_outages
from fenceline.judge.timeline.ownership import instance_interruptions, interruptions_during
from fenceline.judge.timeline.requests import LONG_GAP_NS, SLOW_NS, outage_gaps, writes_or_probes
from fenceline.model.topology import Topology
from fenceline.model.verdict import Outage

#: The longest total downtime that a service may have without a cause.
MAX_UNEXPLAINED_S = 2.0
#: A smaller share of failures needs no cause, because ordinary packet loss can explain it.
_MIN_FAILED_SHARE = 0.05


def judge_unexplained_outages(history: History, tally: Tally, outages: list[Outage]) -> None:
    """Check the outages in which the service stayed on its node and no related fault was active or had just ended.

    They are limited to ``MAX_UNEXPLAINED_S``, both singly and in total. "moved only for cause" checks services that
    stopped or moved.
    """
    allowed_s = MAX_UNEXPLAINED_S
    short: list[tuple[Span, list[Cause]]] = []
    for outage in (outage for outage in outages if history.is_ready and outage.start_ns >= history.ready_ns):
        span, soon = history.span_of(outage), Span(outage.start_ns, outage.start_ns + to_ns(allowed_s))
        # A stop or a fault that comes later cannot be the cause.
        stopped_ns = min(
            (stop.start_ns for stop in interruptions_during(history, outage.service, span)), default=FOREVER
        )
        span &= Span(end_ns=stopped_ns)
        certain = span.scaled(outage.failed_share).widened(after_ns=-to_ns(outage.plus_minus))
        is_negligible = certain.length_ns <= LONG_GAP_NS or outage.failed_share < _MIN_FAILED_SHARE
        if is_negligible or stopped_ns <= soon.end_ns:
            continue
        nearby = _nearby_faults(history, soon)
        if _is_explained(history, outage, soon, nearby) or unsurvivable_times(history, outage.service) & [soon]:
            continue
        if certain.seconds > allowed_s:
            symptom = f"was down from {history.at(span.start_ns)} for {span.seconds * outage.failed_share:.3f} s"
            _report(history, tally, outage.service, symptom, [certain], allowed_s, nearby)
        else:
            short.append((certain, nearby))
    if spans := [span for span, _ in short]:
        period, seconds = Span(spans[0].start_ns, spans[-1].end_ns), sum(span.seconds for span in spans)
        symptom = f"was down {len(spans)} times {history.from_to(period)}, {seconds:.3f} s in total"
        _report(
            history,
            tally,
            outages[0].service,
            symptom,
            spans,
            allowed_s,
            [cause for _, nearby in short for cause in nearby],
        )


def _is_explained(history: History, outage: Outage, soon: Span, nearby: list[Cause]) -> bool:
    # A node that the service has just left counts as an owner too: the fault there may still explain the outage.
    moves = interruptions_during(history, outage.service, soon.widened(causes_of(history).reaction_ns))
    owners = {outage.owner_before, outage.owner_after, *(move.old_owner for move in moves if move.new_owner)}
    return any(_may_disturb(history.topology, outage.service, owners, cause) for cause in nearby)


def judge_each_node(history: History, tally: Tally, name: str) -> None:
    """Check each node of a service that is active on all nodes.

    The other nodes answer for a node that does not. Still, that node must answer again within the budget, unless a
    fault affects the service or a resource stopped there. For a node that was off, the time starts when it is a member
    again.
    """
    causes, budget_s = causes_of(history), history.topology.services[name].failover_budget
    if not history.is_ready:
        return
    for node in sorted(history.topology.service_nodes):
        requests = [request for request in writes_or_probes(history, name) if request.recipient == node]
        stops = [stop.span for stop in instance_interruptions(history, name, node) if stop.how is not Ended.OFF]
        for gap in outage_gaps(requests, history.end_ns):
            span = Span(
                gap.before.t_ns if gap.before else history.ready_ns, gap.until.t_ns if gap.until else history.end_ns
            )
            back_ns = max((down.end_ns for down in causes.downtime[node] if span.holds_at(down.end_ns)), default=None)
            span &= Span(back_ns + causes.reaction_ns + 1) if back_ns else span
            if span.start_ns < history.ready_ns or span.seconds <= budget_s or any(map(span.touches, stops)):
                continue
            nearby = _nearby_faults(history, span)
            is_left_behind = history.ran_throughout(node, span) and _is_left_behind(history, name, node, span, nearby)
            if is_left_behind and not tally.use(declared_outage(history, name, span, SLOW_NS)):
                where = f"{node}, a member again since {history.at(back_ns)}," if back_ns else node
                symptom = f"did not answer on {where} from {history.at(span.start_ns)} for {span.seconds:.3f} s"
                _report(history, tally, name, symptom, [span], budget_s, nearby, node)


def _is_left_behind(history: History, name: str, node: str, gap: Span, nearby: list[Cause]) -> bool:
    """Return whether no fault affects the service, or only the other nodes and they have served for a whole budget."""
    topology = history.topology
    if not any(_may_disturb(topology, name, {None}, cause) for cause in nearby):
        return True
    outages = filter(gap.overlaps, map(history.span_of, service_outages(history, name)))
    since_ns = max(gap.start_ns, *(span.end_ns for span in outages), *(cause.span.start_ns for cause in nearby))
    is_overdue = Span(since_ns, gap.end_ns).seconds > topology.services[name].failover_budget
    return is_overdue and not any(_may_disturb(topology, name, {node}, cause, owners_only=True) for cause in nearby)


def _nearby_faults(history: History, span: Span) -> list[Cause]:
    """Return the faults that were a cause during ``span``, or still applied to a machine that they had stopped."""
    causes = causes_of(history)
    return [
        cause
        for cause in causes.faults
        if cause.span.touches(span) or any(causes.applies_to(cause, node, span.start_ns) for node in causes.downtime)
    ]


def _report(
    history: History,
    tally: Tally,
    name: str,
    symptom: str,
    spans: list[Span],
    allowed_s: float,
    nearby: list[Cause],
    *nodes: str,
) -> None:
    verdict, remark = judge_duration(history, spans, allowed_s)
    faults = describe_unrelated(nearby, spans[0].start_ns)
    reason = f"{name} {symptom}, though {faults}, and none of its resources had stopped{remark}"
    kind = "silent-node" if nodes else "unexplained"
    tally.add(verdict, Span(spans[0].start_ns, spans[-1].end_ns), reason, kind=kind, service=name, nodes=nodes)


def _may_disturb(
    topology: Topology, name: str, owners: set[str | None], cause: Cause, owners_only: bool = False
) -> bool:
    """Return whether ``cause`` may keep the service ``name`` from answering while it stays on ``owners``.

    That is so if the fault affects a machine that the service uses, or slows the service down. None in ``owners``
    stands for an unknown owner. A service that runs or has replicas on several nodes depends on all of them, unless
    ``owners_only`` is set.
    """
    impact, all_nodes, coupled = cause.impact, frozenset(topology.service_nodes), coupled_services(topology, name)
    if cause.record.begin.impact.affects_only_fencing or impact.concerns_only_others(coupled):
        return False
    is_spread = not owners_only and (spans_nodes(topology, name) or coupled != {name})
    nodes = all_nodes if is_spread or None in owners else all_nodes & owners
    machines = {*nodes, *topology.services[name].real_servers, topology.storage_host(name)}
    victims, targets = legitimate_victims(topology, impact), set(cause.record.begin.targets)
    # A slow peer delays a takeover, but not a service that stays on its node.
    has_slow_action = any(service in coupled and node in nodes for service, node, *_ in impact.slower_actions)
    is_slower = (has_slow_action or impact.delay_s(coupled, nodes) > 0) and not (
        targets and targets <= all_nodes - nodes
    )
    is_hit = not machines.isdisjoint(targets | impact.unavailable | {node for node, _ in impact.lost_paths})
    return is_slower or is_hit or any(affects_service(topology, name, node, impact, victims) for node in nodes)
