"""Outages that no fault explains, for ``liveness.py``. The failover budget does not apply to them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Cause, Causes
from fenceline.judge.exemptions.host_load import NEGLIGIBLE_S, host_delay_s, judge_overrun
from fenceline.judge.exemptions.survivability import (
    affects_service,
    coupled_services,
    exemption_reason,
    legitimate_victims,
    spans_nodes,
)
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import Impairment, impairments_during
from fenceline.judge.timeline.outages import outages
from fenceline.judge.timeline.ownership import LostBy, interruptions, interruptions_per_node, was_interrupted
from fenceline.judge.timeline.requests import LONG_GAP_NS, Request, appends_or_probes, outage_gaps
from fenceline.model.topology import Topology
from fenceline.model.verdict import Outage, Verdict

#: The longest total downtime that a service may have without a cause.
MAX_UNEXPLAINED_S = 2.0


def judge_unexplained_outages(
    history: History,
    tally: Tally,
    service_outages: Iterable[Outage],
    causes: Causes,
    timeline: list[tuple[int, Impairment]],
    slowdown: float,
) -> None:
    """Check the outages in which the service stayed on its node and no related fault was active or had just ended.

    The failover budget applies only to outages that a fault caused. Unexplained outages are limited to
    ``MAX_UNEXPLAINED_S``, both singly and in total. ``moved_only_for_cause`` checks services that stopped or moved.
    ``slowdown`` is the factor by which the run's machines are slower than real ones.
    """
    allowed_s = MAX_UNEXPLAINED_S * slowdown
    short = []
    for outage in (_until_stopped(history, candidate, allowed_s) for candidate in service_outages):
        nearby = _unrelated_faults(history, outage, causes, timeline, allowed_s)
        if nearby is None:
            continue
        seconds, end_ns = outage.seconds - outage.plus_minus, outage.end_ns or history.end_ns
        if seconds > allowed_s:
            _report(history, tally, f"{outage.service} was down", outage.start_ns, end_ns, seconds, allowed_s, nearby)
        elif seconds * SECOND > LONG_GAP_NS:  # ``judge_partial_outages`` covers shorter failures
            short.append((outage, nearby))
    seconds = sum(outage.seconds - outage.plus_minus for outage, _ in short)
    if seconds > allowed_s:
        first_ns, last_ns = short[0][0].start_ns, short[-1][0].end_ns or history.end_ns
        delay_s = sum(
            host_delay_s(history.events_of("host.waited"), outage.start_ns, outage.end_ns or history.end_ns)
            for outage, _ in short
        )
        tally.add(
            Verdict.FAIL if seconds - delay_s > allowed_s else Verdict.UNKNOWN,
            first_ns,
            f"{short[0][0].service} was down {len(short)} times from {history.at(first_ns)} to "
            f"{history.at(last_ns)}, {seconds:.3f} s in total, though "
            f"{_describe_unrelated([cause for _, nearby in short for cause in nearby])}, and none of its resources "
            "had stopped" + (f"; the host caused {delay_s:.1f} s of delay" if delay_s >= NEGLIGIBLE_S else ""),
        )


def _until_stopped(history: History, outage: Outage, allowed_s: float) -> Outage:
    """Cut ``outage`` off where a resource stopped, if that was too long after its start to explain it."""
    stopped_ns = next(
        (
            interruption.begin_ns
            for interruption in interruptions(history, outage.service)
            if interruption.overlaps(outage.start_ns, outage.end_ns or history.end_ns)
        ),
        None,
    )
    if stopped_ns is None or stopped_ns <= outage.start_ns + allowed_s * SECOND:
        return outage
    return replace(outage, end_ns=stopped_ns - 1, seconds=(stopped_ns - outage.start_ns) / SECOND)


def _unrelated_faults(
    history: History, outage: Outage, causes: Causes, timeline: list[tuple[int, Impairment]], allowed_s: float
) -> list[Cause] | None:
    """Return the faults active during ``outage`` if none of them explains it. Return None if it is explained."""
    begin_ns, end_ns, ready_ns = outage.start_ns, outage.end_ns or history.end_ns, history.ready_ns()
    if ready_ns is None or begin_ns < ready_ns:
        return None
    soon_ns = begin_ns + round(allowed_s * SECOND)  # a later fault cannot be the cause
    if any(
        exemption_reason(history.topology, outage.service, impairment.impact, stays_in_place=True)
        for _, impairment in impairments_during(timeline, begin_ns, soon_ns)
    ):
        return None
    nearby = _nearby_faults(history, causes, begin_ns, soon_ns)
    owners = {outage.owner_before, outage.owner_after}
    # Count a node that the service has just left as an owner too: the fault there may still explain the outage.
    owners |= {
        interruption.old_owner
        for interruption in interruptions(history, outage.service)
        if interruption.end_ns is not None
        and begin_ns - causes.reaction_ns <= interruption.end_ns
        and interruption.begin_ns <= soon_ns
    }
    if any(_may_disturb(history.topology, outage.service, owners, cause) for cause in nearby) or was_interrupted(
        history, outage.service, begin_ns, end_ns
    ):
        return None
    return nearby


def judge_each_node(history: History, tally: Tally, name: str, causes: Causes, slowdown: float) -> None:
    """Check each node of a service that is active on all nodes.

    The other nodes answer for a node that does not. Still, that node must answer again within the budget, unless a
    fault affects the service or a resource stopped there. For a node that was off, the time starts when it is a member
    again. ``slowdown`` is the factor by which the run's machines are slower than real ones.
    """
    ready_ns, budget_s = history.ready_ns(), history.topology.services[name].failover_budget * slowdown
    if ready_ns is None:
        return
    by_node: dict[str, list[Request]] = defaultdict(list)
    for request in appends_or_probes(history, name):
        by_node[str(request.event.data.get("to"))].append(request)
    stopped = [
        interruption
        for node_interruptions in interruptions_per_node(history, name)
        for interruption in node_interruptions
        if interruption.how is not LostBy.OFF
    ]
    for node in sorted(set(by_node) & set(history.topology.service_nodes)):
        for gap in outage_gaps(by_node[node], history.end_ns):
            begin_ns = gap.before.t_ns if gap.before else ready_ns
            end_ns = gap.until.t_ns if gap.until else history.end_ns
            back_ns = max((ns for _, ns in causes.downtime.get(node, ()) if begin_ns <= ns < end_ns), default=None)
            if back_ns is not None:
                begin_ns = back_ns + causes.reaction_ns + 1
            nearby = _nearby_faults(history, causes, begin_ns, end_ns)
            if begin_ns < ready_ns or end_ns - begin_ns <= budget_s * SECOND:
                continue
            had_stopped = any(
                interruption.old_owner == node and interruption.overlaps(begin_ns, end_ns) for interruption in stopped
            )
            if had_stopped or not history.ran_throughout(node, begin_ns, end_ns):
                continue
            is_disturbed = any(_may_disturb(history.topology, name, {None}, cause) for cause in nearby)
            if is_disturbed and not _is_left_behind(history, name, node, (begin_ns, end_ns), nearby, budget_s):
                continue
            where = node if back_ns is None else f"{node}, a member again since {history.at(back_ns)},"
            _report(
                history,
                tally,
                f"{name} did not answer on {where}",
                begin_ns,
                end_ns,
                (end_ns - begin_ns) / SECOND,
                budget_s,
                nearby,
            )


def _is_left_behind(
    history: History, name: str, node: str, gap: tuple[int, int], nearby: list[Cause], budget_s: float
) -> bool:
    """Return whether the other nodes had been serving again for over ``budget_s``, and no fault affects ``node``."""
    begin_ns, end_ns = gap
    since_ns = max(
        (
            outage.end_ns or history.end_ns
            for outage in outages(history)
            if outage.service == name and outage.start_ns < end_ns and (outage.end_ns or end_ns) > begin_ns
        ),
        default=begin_ns,
    )
    since_ns = max([since_ns, *(cause.begin_ns for cause in nearby)])
    return end_ns - since_ns > budget_s * SECOND and not any(
        _may_disturb(history.topology, name, {node}, cause, owners_only=True) for cause in nearby
    )


def _nearby_faults(history: History, causes: Causes, begin_ns: int, end_ns: int) -> list[Cause]:
    """Return the faults that were active during the span or just before it."""
    return [
        cause
        for cause in causes.faults
        if cause.begin_ns <= end_ns
        and (cause.until_ns >= begin_ns or any(causes.applies_to(cause, node, begin_ns) for node in history.power))
    ]


def _report(
    history: History,
    tally: Tally,
    subject: str,
    begin_ns: int,
    end_ns: int,
    seconds: float,
    allowed_s: float,
    nearby: Iterable[Cause],
) -> None:
    verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, allowed_s)
    tally.add(
        verdict,
        begin_ns,
        f"{subject} from {history.at(begin_ns)} for {(end_ns - begin_ns) / SECOND:.3f} s, though "
        f"{_describe_unrelated(nearby)}, and none of its resources had stopped{doubt}",
    )


def _describe_unrelated(nearby: Iterable[Cause]) -> str:
    titles = " and ".join(dict.fromkeys(cause.title for cause in nearby))
    return f"{titles} does not affect this service" if titles else "no fault was active"


def _may_disturb(
    topology: Topology, name: str, owners: set[str | None], cause: Cause, *, owners_only: bool = False
) -> bool:
    """Return whether ``cause`` may keep the service ``name`` from answering while it stays on ``owners``.

    That is so if the fault affects a machine that the service uses, or slows the cluster down. None in ``owners``
    stands for an unknown owner. A service that runs or has replicas on several nodes depends on all of them, unless
    ``owners_only`` is set.
    """
    impact, service, all_nodes = cause.impact, topology.services[name], frozenset(topology.service_nodes)
    if impact.affects_only_fencing:
        return False
    is_spread = not owners_only and (spans_nodes(topology, name) or coupled_services(topology, name) != {name})
    nodes = all_nodes if is_spread or None in owners else all_nodes & owners
    machines = {*nodes, *service.real_servers, topology.storage_host(name)}
    victims, targets = legitimate_victims(topology, impact), set(cause.record.targets)
    # A slow peer delays a takeover, but not a service that stays on its node.
    is_slower = impact.slower_s > 0 and not (targets and targets <= all_nodes - nodes)
    return (
        is_slower
        or bool(machines & {*targets, *impact.lost, *impact.left, *impact.ineligible})
        or any(affects_service(topology, name, node, impact, victims) for node in nodes)
    )
