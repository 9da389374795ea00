"""Who could have run a service that was interrupted, and which of them it had to come to."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.causes import Causes
from fenceline.judge.exemptions.survivability import coupled_services, exemption_reason
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import Impairment
from fenceline.judge.liveness import slowdown
from fenceline.judge.timeline.ownership import Interruption, LostBy, interruptions, ownership_keys
from fenceline.model.topology import Topology
from fenceline.model.verdict import Verdict

#: Who has been a member for so long (ns), and fit, has its resource manager, too, and is known to be so: a ping that
#: failed counts until the next one, and its damping.
_KNOWN_NS = 30 * SECOND


def could_run(history: History, when: list[tuple[int, Impairment]], one: Interruption) -> Iterator[str]:
    """The members but ``one.old`` that could have run it from ``one.begin_ns`` to ``one.end_ns``, best first: they may,
    they executed and had quorum all the time, and nothing in force made them unfit."""
    topology = history.topology
    states = [impairment.impact for index, (at_ns, impairment) in enumerate(when) if at_ns <= one.end_ns
              and (when[index + 1][0] if index + 1 < len(when) else history.log_end_ns) >= one.begin_ns]
    if any(exemption_reason(topology, one.service, state) for state in states):
        return
    for node in topology.preferred_nodes(one.service):
        if node == one.old_owner or node not in topology.cluster_nodes or any(
                node in state.lost | state.left | state.unfit or (one.service, node) in state.unfit_for
                for state in states):
            continue
        if history.ran_throughout(node, one.begin_ns, one.end_ns) and any(
                quorate.value and quorate.spans(one.begin_ns, one.end_ns) for quorate in history.quorum.get(node, ())):
            yield node


def judge_preference(history: History, tally: Tally, name: str, when: list[tuple[int, Impairment]],
                     causes: Causes) -> None:
    """A service that leaves its node comes to the one that its failover domain prefers, of those that could run it.

    Not judged where something else decides, too: it is bound to other services, an administrator has sent it somewhere,
    it had failed on the better node since that one booted, or that one has only just joined, or become fit.
    """
    domain = history.topology.services[name].domain
    found = list(interruptions(history, name))
    for one in found:
        if one.new_owner in (None, one.old_owner) or _was_sent(history, causes, one):
            continue
        since_ns = max(history.ready_ns() or history.start_ns, one.begin_ns - round(_KNOWN_NS * slowdown(history)))
        for node in could_run(history, when, replace(one, begin_ns=min(since_ns, one.begin_ns))):
            if (domain.prefers(node, one.new_owner) and _is_member(history, node, one)
                    and not had_failed(history, causes, found, node, one)):
                tally.add(Verdict.FAIL, one.end_ns, f"{name} left {one.old_owner} at {history.at(one.begin_ns)} and came to "
                          f"{one.new_owner} at {history.at(one.end_ns)}, though its failover domain prefers {node}, which "
                          "was fit to run it all the time", *one.events)
                break


def is_free(history: History, name: str) -> bool:
    """Whether its failover domain alone says which of several nodes the service ``name`` goes to. By VRRP who is first
    to miss the master may win; and by a cluster's own configuration two nodes may be as good, which no domain tells."""
    topology = history.topology
    return (bool(topology.services[name].domain.nodes) and len(topology.service_nodes) > 2
            and not (topology.stack.moves_addresses_only or topology.stack.runs_own_configuration)
            and stands_alone(topology, name))


def stands_alone(topology: Topology, name: str) -> bool:
    """Whether no other service, and no ping, has a say in where the service ``name`` runs, on one node."""
    stack, service = topology.stack, topology.services[name]
    return (service.active == "one" and not (stack.displaces_services or stack.ping_loss_timeout_s)
            and coupled_services(topology, name) == {name}
            and not (service.apart_from or any(name in other.apart_from for other in topology.services.values())))


def _was_sent(history: History, causes: Causes, one: Interruption) -> bool:
    """Whether somebody had told the cluster where to have it, or to leave it alone."""
    return any(cause.begin_ns <= (one.end_ns or one.begin_ns) and cause.until_ns >= one.begin_ns
               and one.service in cause.cost.disturbed | cause.cost.unmanaged | cause.cost.stopped
               for cause in causes.faults)


def _is_member(history: History, node: str, one: Interruption) -> bool:
    """Whether ``node`` was a member for who got the service."""
    told = [event for event in history.by_kind.get("quorum", ()) if event.node == one.new_owner and event.t_ns <= one.end_ns]
    return not told or node in (told[-1].data.get("members") or ())


def had_failed(history: History, causes: Causes, found: list[Interruption], node: str, one: Interruption) -> bool:
    """Whether it had failed on ``node`` since that one booted, or may have: the cluster counts that, and stays away."""
    booted_ns = max((event.t_ns for event in history.by_kind.get("power.on", ())
                     if event.node == node and event.t_ns <= one.begin_ns), default=history.start_ns)
    tried = any(held.node == node and one.begin_ns < held.start.latest_ns < one.end_ns
                for key in ownership_keys(history, one.service) for held in history.facts.get(key, ()))
    return tried or any(
        other.old_owner == node and other.how is LostBy.RELEASED and booted_ns <= other.begin_ns < one.begin_ns
        for other in found) or any(
        booted_ns <= cause.until_ns and cause.begin_ns <= one.end_ns
        and ((one.service, node) in cause.cost.unfit_for or node in cause.cost.victims or
             one.service in cause.cost.disturbed | cause.cost.stopped) for cause in causes.faults)
