"""A service that is where it was, and does not answer, though no fault has to do with it: a budget is no excuse."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.causes import Cause, Causes
from fenceline.judge.exemptions.survivability import coupled_services, affects_service, legitimate_victims, exemption_reason, spans_nodes
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.exemptions.host_load import NEGLIGIBLE_S, host_delay_s, judge_overrun
from fenceline.judge.timeline.impairment import Impairment, impairments_during
from fenceline.judge.timeline.outages import outages
from fenceline.judge.timeline.requests import LONG_GAP_NS, Request, appends_or_probes, outage_gaps
from fenceline.judge.timeline.ownership import LostBy, interruptions, interruptions_per_node, was_interrupted
from fenceline.model.topology import Topology
from fenceline.model.verdict import Outage, Verdict

#: For longer than this (s) no service may be away for nothing.
CAUSELESS_S = 2.0


def judge_causes(history: History, tally: Tally, found: Iterable[Outage], causes: Causes,
                 when: list[tuple[int, Impairment]], slowdown: float) -> None:
    """A budget is for what befalls a service. One that is where it was, and does not answer though no fault that has to
    do with it is or was just in force, has none: neither at a time, nor again and again. What stopped or moved,
    ``moved_only_for_cause`` judges."""
    allowed_s = CAUSELESS_S * slowdown
    short = []
    for outage in (_until_stopped(history, one, allowed_s) for one in found):
        near = _without_cause(history, outage, causes, when, allowed_s)
        if near is None:
            continue
        seconds, end_ns = outage.seconds - outage.plus_minus, outage.end_ns or history.end_ns
        if seconds > allowed_s:
            _tell(history, tally, f"{outage.service} did not answer", outage.start_ns, end_ns, seconds, allowed_s, near)
        elif seconds * SECOND > LONG_GAP_NS:  # what fails a part of what it is asked is judged as that
            short.append((outage, near))
    seconds = sum(outage.seconds - outage.plus_minus for outage, _ in short)
    if seconds > allowed_s:
        first_ns, last_ns = short[0][0].start_ns, short[-1][0].end_ns or history.end_ns
        took_s = sum(host_delay_s(history.events_of("host.waited"), outage.start_ns, outage.end_ns or history.end_ns)
                     for outage, _ in short)
        tally.add(Verdict.FAIL if seconds - took_s > allowed_s else Verdict.UNKNOWN, first_ns,
                  f"{short[0][0].service} did not answer {len(short)} times from {history.at(first_ns)} to "
                  f"{history.at(last_ns)}, {seconds:.3f} s together, though "
                  f"{_no_reason([cause for _, near in short for cause in near])}, and nothing of it had stopped"
                  + (f"; the host took {took_s:.1f} s of them" if took_s >= NEGLIGIBLE_S else ""))


def _until_stopped(history: History, outage: Outage, allowed_s: float) -> Outage:
    """``outage`` until something of the service stopped, where that was only later: what befell it then is no reason
    for the time before."""
    stopped_ns = next((one.begin_ns for one in interruptions(history, outage.service)
                       if one.overlaps(outage.start_ns, outage.end_ns or history.end_ns)), None)
    if stopped_ns is None or stopped_ns <= outage.start_ns + allowed_s * SECOND:
        return outage
    return replace(outage, end_ns=stopped_ns - 1, seconds=(stopped_ns - outage.start_ns) / SECOND)


def _without_cause(history: History, outage: Outage, causes: Causes, when: list[tuple[int, Impairment]],
                   allowed_s: float) -> list[Cause] | None:
    """The faults that were in force in ``outage``, where none of them has to do with it; None where one has."""
    begin_ns, end_ns, ready_ns = outage.start_ns, outage.end_ns or history.end_ns, history.ready_ns()
    if ready_ns is None or begin_ns < ready_ns:
        return None
    soon_ns = begin_ns + round(allowed_s * SECOND)  # what comes later is no reason
    if any(exemption_reason(history.topology, outage.service, impairment.impact, stays_in_place=True)
           for _, impairment in impairments_during(when, begin_ns, soon_ns)):
        return None
    near = _near(history, causes, begin_ns, soon_ns)
    owners = {outage.owner_before, outage.owner_after}
    # what had it on the move may be felt where it went, too, when it has only just come there
    owners |= {one.old_owner for one in interruptions(history, outage.service)
               if one.end_ns is not None and begin_ns - causes.answer_ns <= one.end_ns and one.begin_ns <= soon_ns}
    if (any(_concerns(history.topology, outage.service, owners, cause) for cause in near)
            or was_interrupted(history, outage.service, begin_ns, end_ns)):
        return None
    return near


def judge_each_node(history: History, tally: Tally, name: str, causes: Causes, slowdown: float) -> None:
    """Of a service that is active on all nodes, the others answer for one that does not; but it is not to be left as it
    is for longer than the budget, while no fault has to do with any of them and nothing stopped there. Who was off owes
    it likewise once it is a member again."""
    ready_ns, budget_s = history.ready_ns(), history.topology.services[name].failover_budget * slowdown
    if ready_ns is None:
        return
    by_node: dict[str, list[Request]] = defaultdict(list)
    for request in appends_or_probes(history, name):
        by_node[str(request.event.data.get("to"))].append(request)
    stopped = [one for found in interruptions_per_node(history, name) for one in found if one.how is not LostBy.OFF]
    for node in sorted(set(by_node) & set(history.topology.service_nodes)):
        for gap in outage_gaps(by_node[node], history.end_ns):
            begin_ns = gap.before.t_ns if gap.before else ready_ns
            end_ns = gap.until.t_ns if gap.until else history.end_ns
            back_ns = max((ns for _, ns in causes.away.get(node, ()) if begin_ns <= ns < end_ns), default=None)
            if back_ns is not None:
                begin_ns = back_ns + causes.answer_ns + 1
            near = _near(history, causes, begin_ns, end_ns)
            if (begin_ns < ready_ns or end_ns - begin_ns <= budget_s * SECOND
                    or any(one.old_owner == node and one.overlaps(begin_ns, end_ns) for one in stopped)
                    or any(_concerns(history.topology, name, {None}, cause) for cause in near)
                    and not _is_left_behind(history, name, node, (begin_ns, end_ns), near, budget_s)
                    or not history.ran_throughout(node, begin_ns, end_ns)):
                continue
            who = node if back_ns is None else f"{node}, a member again since {history.at(back_ns)},"
            _tell(history, tally, f"{name} did not answer on {who}", begin_ns, end_ns, (end_ns - begin_ns) / SECOND,
                  budget_s, near)


def _is_left_behind(history: History, name: str, node: str, gap: tuple[int, int], near: list[Cause],
                    budget_s: float) -> bool:
    """Whether the other nodes have written on for longer than the budget, so that nothing is frozen any more, while no
    fault has to do with ``node`` itself."""
    begin_ns, end_ns = gap
    since_ns = max((outage.end_ns or history.end_ns for outage in outages(history)
                    if outage.service == name and outage.start_ns < end_ns and (outage.end_ns or end_ns) > begin_ns),
                   default=begin_ns)
    since_ns = max([since_ns, *(cause.begin_ns for cause in near)])
    return end_ns - since_ns > budget_s * SECOND and not any(
        _concerns(history.topology, name, {node}, cause, itself=True) for cause in near)


def _near(history: History, causes: Causes, begin_ns: int, end_ns: int) -> list[Cause]:
    """The faults that were in force within the time, or just before it."""
    return [cause for cause in causes.faults if cause.begin_ns <= end_ns and (
        cause.until_ns >= begin_ns or any(causes.lasts(cause, node, begin_ns) for node in history.power))]


def _tell(history: History, tally: Tally, what: str, begin_ns: int, end_ns: int, seconds: float, allowed_s: float,
          near: Iterable[Cause]) -> None:
    verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, allowed_s)
    tally.add(verdict, begin_ns,
              f"{what} from {history.at(begin_ns)} on for {(end_ns - begin_ns) / SECOND:.3f} s, though "
              f"{_no_reason(near)}, and nothing of it had stopped{doubt}")


def _no_reason(near: Iterable[Cause]) -> str:
    titles = " and ".join(dict.fromkeys(cause.title for cause in near))
    return f"{titles} has nothing to do with it" if titles else "no fault was in force"


def _concerns(topology: Topology, name: str, owners: set[str | None], cause: Cause, *, itself: bool = False) -> bool:
    """Whether ``cause`` may keep the service ``name`` from answering though it goes on where it is, on ``owners``
    (None: nobody knows): it hits what that runs on, or makes things slower. What has a replica, or runs, on several
    nodes waits for each of them; where only what hits ``owners`` ``itself`` is asked for, it does not."""
    cost, service, every = cause.cost, topology.services[name], frozenset(topology.service_nodes)
    if cost.affects_only_fencing:
        return False
    is_spread = not itself and (spans_nodes(topology, name) or coupled_services(topology, name) != {name})
    nodes = every if is_spread or None in owners else every & owners
    machines = {*nodes, *service.real_servers, topology.storage_host(name)}
    victims, targets = legitimate_victims(topology, cost), set(cause.record.targets)
    # what makes another member slow keeps a takeover waiting, and nobody who stays where he is
    is_slower = cost.slower_s > 0 and not (targets and targets <= every - nodes)
    return (is_slower or bool(machines & {*targets, *cost.lost, *cost.left, *cost.unfit})
            or any(affects_service(topology, name, node, cost, victims) for node in nodes))
