"""Part of the liveness invariant: a service that keeps failing a share of its requests.

For example, a director still sends clients to a dead real server. No gap between good replies is long, but for the
affected clients the outage never ends.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.host_load import judge_overrun
from fenceline.judge.exemptions.survivability import affects_service, legitimate_victims
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import Impairment, impairments_during
from fenceline.judge.timeline.ownership import owner_at
from fenceline.judge.timeline.requests import SLOW_NS, Request, availability_requests

#: A service has recovered when no request has failed for this long.
_RECOVERED_AFTER_NS = 2 * SECOND
#: A smaller share of failures is tolerated, because ordinary packet loss can cause it.
_MIN_FAILED_SHARE = 0.05


def judge_partial_outages(
    history: History, tally: Tally, name: str, timeline: list[tuple[int, Impairment]], slowdown: float
) -> None:
    """Check that the service does not fail a share of its requests for longer than its budget.

    The service is exempt while a fault affects its owner or slows the cluster, because replies may then be lost or
    late. ``slowdown`` is the factor by which the run's machines are slower than real ones.
    """
    budget_s = history.topology.services[name].failover_budget * slowdown
    for begin_ns, end_ns, failed, answered in _failure_periods(history, name):
        seconds = (end_ns - begin_ns) / SECOND
        if (
            seconds <= budget_s
            or failed < _MIN_FAILED_SHARE * (failed + answered)
            or _is_affected(history, name, begin_ns, end_ns, timeline)
        ):
            continue
        verdict, doubt = judge_overrun(history.events_of("host.waited"), begin_ns, end_ns, seconds, budget_s)
        tally.add(
            verdict,
            begin_ns,
            f"{name} failed {failed} of {failed + answered} requests from {history.at(begin_ns)} to "
            f"{history.at(end_ns)}: {seconds:.3f} s, budget {budget_s:g} s{doubt}",
        )


def _failure_periods(history: History, name: str) -> Iterator[tuple[int, int, int, int]]:
    """Yield (start, end, failed, answered) for each period in which requests kept failing between good replies.

    Failures during a full outage, without a good reply for a second, are left out.
    """
    ready_ns = history.ready_ns() or history.start_ns
    requests = [request for request in availability_requests(history, name) if request.sent_ns > ready_ns]
    good = sorted(request.t_ns for request in requests if not _is_lost(request))
    periods: list[list[int]] = []  # [start, end, number of failed requests]
    for sent_ns in sorted(request.sent_ns for request in requests if _is_lost(request)):
        next_good = bisect_right(good, sent_ns)
        if not 0 < next_good < len(good) or good[next_good] - good[next_good - 1] > SLOW_NS:
            continue
        if periods and sent_ns - periods[-1][1] <= _RECOVERED_AFTER_NS:
            periods[-1][1:] = sent_ns, periods[-1][2] + 1
        else:
            periods.append([sent_ns, sent_ns, 1])
    for begin_ns, end_ns, failed in periods:
        yield begin_ns, end_ns, failed, bisect_right(good, end_ns) - bisect_left(good, begin_ns)


def _is_lost(request: Request) -> bool:
    return not request.ok or request.slow


def _is_affected(
    history: History, name: str, begin_ns: int, end_ns: int, timeline: list[tuple[int, Impairment]]
) -> bool:
    """Return whether an active fault affects the service's owner or slows the whole cluster."""
    topology, owner = history.topology, owner_at(history, name, begin_ns)
    nodes = [owner] if owner is not None else topology.preferred_nodes(name)
    return any(
        impairment.impact.slower_s
        or impairment.impact.unstable_membership
        or any(
            affects_service(topology, name, node, impairment.impact, legitimate_victims(topology, impairment.impact))
            for node in nodes
        )
        for _, impairment in impairments_during(timeline, begin_ns, end_ns)
    )
