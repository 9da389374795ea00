"""Which nodes were eligible to take over an interrupted service, and which of them it should have preferred.

A service's failover domain lists the nodes that may run it, in order of preference.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Causes
from fenceline.judge.exemptions.survivability import coupled_services, exemption_reason
from fenceline.judge.timeline.history import History, slowdown
from fenceline.judge.timeline.impairment import Impairment
from fenceline.judge.timeline.ownership import Interruption, LostBy, interruptions, ownership_keys
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict

#: After this long as an eligible member, a node's resource manager is running and the cluster knows that the node is
#: eligible. This allows for the ping resource, which reports restored connectivity only after its next monitor and its
#: ``dampen`` delay.
_ELIGIBLE_AFTER_NS = 30 * SECOND


def eligible_nodes(
    history: History, timeline: list[tuple[int, Impairment]], interruption: Interruption
) -> Iterator[str]:
    """Yield the members other than the old owner that could have run the service throughout ``interruption``.

    Such a member is in the failover domain, was running and quorate all the time, and no active fault made it
    ineligible. The most preferred member comes first.
    """
    topology = history.topology
    impacts = [
        impairment.impact
        for index, (at_ns, impairment) in enumerate(timeline)
        if at_ns <= interruption.required_end_ns
        and (timeline[index + 1][0] if index + 1 < len(timeline) else history.log_end_ns) >= interruption.begin_ns
    ]
    if any(exemption_reason(topology, interruption.service, impact) for impact in impacts):
        return
    for node in topology.preferred_nodes(interruption.service):
        if node == interruption.old_owner or node not in topology.cluster_nodes:
            continue
        if any(
            node in impact.lost | impact.left | impact.ineligible
            or (interruption.service, node) in impact.ineligible_for
            for impact in impacts
        ):
            continue
        if history.ran_throughout(node, interruption.begin_ns, interruption.required_end_ns) and any(
            quorate.value and quorate.spans(interruption.begin_ns, interruption.required_end_ns)
            for quorate in history.quorum.get(node, ())
        ):
            yield node


def judge_preference(
    history: History, tally: Tally, name: str, timeline: list[tuple[int, Impairment]], causes: Causes
) -> None:
    """Check that a service that leaves its node moves to the most preferred eligible node.

    The check is skipped where something else also decides: an administrator moved the service, it had failed on the
    preferred node since that node booted, or that node had only just joined or become eligible.
    """
    domain = history.topology.services[name].domain
    all_interruptions = list(interruptions(history, name))
    for interruption in all_interruptions:
        if interruption.new_owner in (None, interruption.old_owner) or _was_administered(history, causes, interruption):
            continue
        since_ns = max(
            history.ready_ns() or history.start_ns,
            interruption.begin_ns - round(_ELIGIBLE_AFTER_NS * slowdown(history)),
        )
        for node in eligible_nodes(
            history, timeline, replace(interruption, begin_ns=min(since_ns, interruption.begin_ns))
        ):
            if (
                domain.prefers(node, interruption.new_owner)
                and _is_member(history, node, interruption)
                and not had_failed(history, causes, all_interruptions, node, interruption)
            ):
                tally.add(
                    Verdict.FAIL,
                    interruption.required_end_ns,
                    f"{name} left {interruption.old_owner} at {history.at(interruption.begin_ns)} and moved to "
                    f"{interruption.new_owner} at {history.at(interruption.required_end_ns)}, though its failover "
                    f"domain prefers {node}, which was eligible all the time",
                    *interruption.events,
                )
                break


def is_placed_by_domain(history: History, name: str) -> bool:
    """Return whether the failover domain alone chooses among several nodes for the service ``name``.

    With VRRP, the first node to miss the master may win. A cluster's own configuration may rank two nodes equally,
    which a failover domain cannot express.
    """
    topology = history.topology
    has_choice = bool(topology.services[name].domain.nodes) and len(topology.service_nodes) > 2
    stack_may_choose = topology.stack.moves_addresses_only or topology.stack.runs_own_configuration
    return has_choice and not stack_may_choose and is_independent(topology, name)


def is_independent(topology: Topology, name: str) -> bool:
    """Return whether the service ``name`` runs on one node, and no other service or ping affects its placement."""
    stack, service = topology.stack, topology.services[name]
    stack_may_move_it = stack.displaces_services or stack.ping_loss_timeout_s
    is_anti_colocated = service.apart_from or any(name in other.apart_from for other in topology.services.values())
    is_tied = is_anti_colocated or coupled_services(topology, name) != {name}
    return service.active == "one" and not stack_may_move_it and not is_tied


def _was_administered(history: History, causes: Causes, interruption: Interruption) -> bool:
    """Return whether an administrator had moved, stopped or unmanaged the service at that time."""
    return any(
        cause.begin_ns <= (interruption.end_ns or interruption.begin_ns)
        and cause.until_ns >= interruption.begin_ns
        and interruption.service in cause.impact.disturbed | cause.impact.unmanaged | cause.impact.stopped
        for cause in causes.faults
    )


def _is_member(history: History, node: str, interruption: Interruption) -> bool:
    """Return whether the new owner saw ``node`` as a member."""
    views = [
        event
        for event in history.by_kind.get("quorum", ())
        if event.node == interruption.new_owner and event.t_ns <= interruption.required_end_ns
    ]
    return not views or node in (views[-1].data.get("members") or ())


def had_failed(
    history: History, causes: Causes, all_interruptions: list[Interruption], node: str, interruption: Interruption
) -> bool:
    """Return whether the service may have failed on ``node`` since it booted. The fail count then keeps it away."""
    booted_ns = max(
        (
            event.t_ns
            for event in history.by_kind.get("power.on", ())
            if event.node == node and event.t_ns <= interruption.begin_ns
        ),
        default=history.start_ns,
    )
    start_was_tried = any(
        held.node == node and interruption.begin_ns < held.start.latest_ns < interruption.required_end_ns
        for key in ownership_keys(history, interruption.service)
        for held in history.facts.get(key, ())
    )
    stopped_there_before = any(
        other.old_owner == node and other.how is LostBy.RELEASED and booted_ns <= other.begin_ns < interruption.begin_ns
        for other in all_interruptions
    )
    impacts_since_boot = (
        cause.impact
        for cause in causes.faults
        if booted_ns <= cause.until_ns and cause.begin_ns <= interruption.required_end_ns
    )
    was_hit_by_fault = any(
        (interruption.service, node) in impact.ineligible_for
        or node in impact.victims
        or interruption.service in impact.disturbed | impact.stopped
        for impact in impacts_since_boot
    )
    return start_was_tried or stopped_there_before or was_hit_by_fault
