"""A service that fails a part of what it is asked, again and again: a director still sends clients to a real server
that is dead. Between two good answers no outage is long, and for those clients there is none that ends."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.survivability import affects_service, legitimate_victims
from fenceline.judge.check_results import Tally
from fenceline.judge.timeline.history import History
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.timeline.impairment import Impairment, impairments_during
from fenceline.judge.timeline.requests import SLOW_NS, Request, availability_requests
from fenceline.judge.timeline.ownership import owner_at

#: Who fails nothing for so long (ns) has recovered.
_WELL_NS = 2 * SECOND
#: A smaller share of failures than this has other causes: a network may lose so much, and nobody minds.
_SHARE = 0.05


def judge_partly(history: History, tally: Tally, name: str, when: list[tuple[int, Impairment]],
                 slowdown: float) -> None:
    """No service fails a part of what it is asked for longer than its budget. Not judged while a fault hits who has it,
    or makes things slower: then it may be the answers that are lost, or late."""
    budget_s = history.topology.services[name].failover_budget * slowdown
    for begin_ns, end_ns, failed, answered in _spells(history, name):
        seconds = (end_ns - begin_ns) / SECOND
        if (seconds <= budget_s or failed < _SHARE * (failed + answered)
                or _is_hit(history, name, begin_ns, end_ns, when)):
            continue
        verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, budget_s)
        tally.add(verdict, begin_ns,
                  f"{name} failed {failed} of {failed + answered} requests from {history.at(begin_ns)} to "
                  f"{history.at(end_ns)}, all the time: {seconds:.3f} s, budget {budget_s:g} s{doubt}")


def _spells(history: History, name: str) -> Iterator[tuple[int, int, int, int]]:
    """Each time in which requests failed again and again between good answers: (from, to, how many failed, how many
    did not). Without those of an outage, in which none is answered for a second."""
    ready_ns = history.ready_ns() or history.start_ns
    requests = [request for request in availability_requests(history, name) if request.sent_ns > ready_ns]
    good = sorted(request.t_ns for request in requests if not _is_lost(request))
    found: list[list[int]] = []
    for sent_ns in sorted(request.sent_ns for request in requests if _is_lost(request)):
        after = bisect_right(good, sent_ns)
        if not 0 < after < len(good) or good[after] - good[after - 1] > SLOW_NS:
            continue
        if found and sent_ns - found[-1][1] <= _WELL_NS:
            found[-1][1:] = sent_ns, found[-1][2] + 1
        else:
            found.append([sent_ns, sent_ns, 1])
    for begin_ns, end_ns, failed in found:
        yield begin_ns, end_ns, failed, bisect_right(good, end_ns) - bisect_left(good, begin_ns)


def _is_lost(request: Request) -> bool:
    return not request.ok or request.slow


def _is_hit(history: History, name: str, begin_ns: int, end_ns: int, when: list[tuple[int, Impairment]]) -> bool:
    """Whether something in force has to do with who has the service, or with all that is slow."""
    topology, who = history.topology, owner_at(history, name, begin_ns)
    nodes = [who] if who is not None else topology.preferred_nodes(name)
    return any(now.impact.slower_s or now.impact.restless or any(
        affects_service(topology, name, node, now.impact, legitimate_victims(topology, now.impact)) for node in nodes)
        for _, now in impairments_during(when, begin_ns, end_ns))
